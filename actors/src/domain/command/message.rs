//! What cells send each other.

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use crate::domain::{
    corrections::CorrectionMessage,
    customers::{credentials::NameKey, links::LinkMessage, restrictions::Standing},
    ordering::{fundings::Fundings, instruction::Funded},
    sportsbook::BookMessage,
    staff::{Claim, Policy, Safeguards},
    types::{AccountId, MarketId, Minor},
    wallet::transfers::{CollectLine, CreditLine},
};

/// A message between cells. The receiver can always apply it, so no business rule blocks a stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// Wallet to market: money and the instruction it is for.
    Funded(Funded),
    /// Market to wallets: releases, refunds and payouts.
    Credits {
        market: MarketId,
        lines: Vec<CreditLine>,
    },
    /// Market to wallets: forced debits. In transit they count as negative amounts.
    Collect {
        market: MarketId,
        lines: Vec<CollectLine>,
    },
    /// Wallet to market: a heartbeat expired, or the account requested a cluster-wide cancel-all.
    CancelAll {
        account: AccountId,
        market: MarketId,
    },
    /// Market to wallets: these accounts have permanently left the market.
    Left {
        market: MarketId,
        accounts: Vec<AccountId>,
    },
    /// The cut of an audit in this stream.
    Marker {
        audit: u64,
    },
    /// Wallet to every other cell: refuse all of the account's orders that are admitted but undecided. Markets that the
    /// account has entered also get [`Message::CancelAll`].
    CancelTakenIn {
        account: AccountId,
    },
    /// Wallet to market, [from format 9 on](crate::domain::rules::Rules::wallet_tells_its_means): an instruction that it could not
    /// pay for, and the account's [means](crate::domain::wallet::Wallet::means) at that moment.
    Unpaid {
        funded: Funded,
        means: Minor,
    },
    /// The [cell of the staff](crate::domain::types::HOME) to every other cell.
    Policy(Policy),
    /// Wallet to every other cell.
    Standing {
        account: AccountId,
        standing: Standing,
    },
    /// Wallet to every other cell: refuse the account's orders before this time.
    Barred {
        account: AccountId,
        until: Stamp,
    },
    /// Between a ticket's cell and those of its legs.
    Sportsbook(Box<BookMessage>),
    /// An erased account's cell to that of one of its hashes: its user name, or its name and date of birth.
    Forget {
        key: NameKey,
        account: AccountId,
    },
    /// An account's cell to all others, when its identity begins or ceases to keep it from betting.
    Unverified {
        account: AccountId,
        is_stopped: bool,
    },
    Correction(Box<CorrectionMessage>),
    /// From format 13 on. It raises its receiver to that format.
    Oversight(Box<Oversight>),
    /// Wallet to market, from format 13 on: as one [`Message::Funded`] for each, all of them paid.
    FundedAll {
        funds: Fundings,
        discount_bp: u32,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Oversight {
    /// From the home cell.
    Rules(Policy, Safeguards),
    /// For the home cell: what has run of a claim.
    Counted(Claim),
    Link(LinkMessage),
    /// For a market's cell: accepted tickets with this total stake depend on the market.
    Staked(MarketId, Minor),
}

impl From<Oversight> for Message {
    fn from(message: Oversight) -> Self {
        Self::Oversight(Box::new(message))
    }
}

impl Message {
    /// The money in the message, signed: a collection is money that must come back.
    pub(crate) fn money(&self) -> i128 {
        match self {
            Message::Funded(funded) => i128::from(funded.amount.0),
            Message::FundedAll { funds, .. } => i128::from(funds.total().0),
            Message::Credits { lines, .. } => lines.iter().map(|line| i128::from(line.amount.0)).sum(),
            Message::Collect { lines, .. } => -lines.iter().map(|line| i128::from(line.amount.0)).sum::<i128>(),
            Message::Unpaid { .. }
            | Message::CancelAll { .. }
            | Message::Left { .. }
            | Message::Marker { .. }
            | Message::Policy(_)
            | Message::Standing { .. }
            | Message::Barred { .. }
            | Message::Forget { .. }
            | Message::Unverified { .. }
            | Message::Sportsbook(_)
            | Message::Correction(_)
            | Message::Oversight(_)
            | Message::CancelTakenIn { .. } => 0,
        }
    }
}
