//! The payments and results that a backup has after the cut. The restored exchange has forgotten them, and the world
//! has not.

use std::collections::BTreeMap;

use stakehold_raft::{
    CellId,
    backup::{Cut, Executed},
    machine::Stamp,
    meta::MetaOr,
};

use crate::{
    domain::{
        cell::Cell,
        command::{Command, Verdict},
        types::{AccountId, MarketId, MarketResult, Minor, Reference, RunnerId},
    },
    shell::replica::ExchangeMachine,
};

#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LaterAct {
    pub at: Stamp,
    pub reference: Reference,
    pub act: Act,
    /// False if the backup has the command, but not all that is needed to tell its verdict.
    pub is_confirmed: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Act {
    Deposit { account: AccountId, amount: Minor },
    Withdrawal { account: AccountId, amount: Minor },
    Settlement { market: MarketId, result: MarketResult },
    Correction { market: MarketId, result: MarketResult },
    NonRunner { market: MarketId, runner: RunnerId, factor: u32 },
}

/// Collects each act once, without refusals and retries.
#[derive(Debug, Default)]
pub struct LaterActs(BTreeMap<(CellId, Option<AccountId>, Reference), LaterAct>);

impl LaterActs {
    pub fn observe(&mut self, Executed { cell, stamp, command, verdict }: Executed<ExchangeMachine>) {
        let MetaOr::Cell(command) = command else { return };
        if matches!(verdict, Some(MetaOr::Cell(Verdict::Refused(_)))) {
            return;
        }
        let (owner, reference, act) = match command {
            Command::Deposit { account, amount, reference } => {
                (Some(account), reference, Act::Deposit { account, amount })
            }
            Command::Withdraw { account, amount, reference } => {
                (Some(account), reference, Act::Withdrawal { account, amount })
            }
            Command::Settle { market, result, reference } => (None, reference, Act::Settlement { market, result }),
            Command::Resettle { market, result, reference } => (None, reference, Act::Correction { market, result }),
            Command::RemoveRunner { market, runner, factor, reference } => {
                (None, reference, Act::NonRunner { market, runner, factor })
            }
            _ => return,
        };
        let key = (cell, owner, reference.clone());
        self.0.entry(key).or_insert(LaterAct { at: stamp, reference, act, is_confirmed: verdict.is_some() });
    }

    /// The acts that the cut lacks, oldest first.
    pub fn missing_from(self, cut: &Cut<ExchangeMachine>) -> Vec<LaterAct> {
        let is_known = |cell: &Cell, LaterAct { reference, act, .. }: &LaterAct| match *act {
            Act::Deposit { account, amount } => cell.has_deposited(account, amount, reference),
            Act::Withdrawal { account, amount } => cell.has_withdrawn(account, amount, reference),
            Act::Settlement { .. } | Act::Correction { .. } | Act::NonRunner { .. } => {
                cell.has_operator_call(reference)
            }
        };
        let is_missing = |cell, act: &LaterAct| cut.get(cell).is_none_or(|cell| !is_known(cell.machine().cell(), act));
        let mut acts: Vec<_> =
            self.0.into_iter().filter_map(|((cell, ..), act)| is_missing(cell, &act).then_some(act)).collect();
        acts.sort_by_key(|act| act.at);
        acts
    }
}
