//! What staff, the operator and customers do beside betting.

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::Request,
    domain::{
        customers::person::Gate,
        types::{AccountId, Actor, MarketId, Minor},
    },
};

/// Unlike a [call](super::PlannedCall), its answer is not judged. The oracles follow what the log made of it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedAct {
    /// The node that is asked first.
    pub node: u16,
    /// A member of staff has every role but `admin`.
    pub by: Actor,
    pub act: Act,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Act {
    Call(Request),
    /// `pick` chooses the bets, the ticket or the runner among those that the market has by then.
    Correct {
        market: MarketId,
        remedy: Remedy,
        pick: u64,
    },
    /// Withdraws all that the account has, so that a correction leaves a debt.
    Empty {
        account: AccountId,
    },
    /// Decides one of the proposals that wait.
    Decide {
        approves: bool,
        pick: u64,
    },
    /// Confirms one of the results that rest.
    Confirm {
        pick: u64,
    },
    Thresholds {
        payments: Minor,
        markets: Minor,
    },
    Register {
        account: AccountId,
        gates: Vec<Gate>,
    },
    Verify {
        account: AccountId,
    },
    /// Sets a new password with a link from an email.
    Recover {
        account: AccountId,
    },
    /// Runs `recover-group` on copies of these nodes' disks.
    RecoverGroup {
        survivors: Vec<u16>,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Remedy {
    VoidBet,
    VoidSpan,
    Factor,
    NonRunner,
    VoidTicket,
    Reprice,
    WriteOff,
}
