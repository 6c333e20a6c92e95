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
        acts::ActOutcome,
        cell::Cell,
        command::{Command, Verdict},
        corrections::Correction,
        matches::{MatchAction, Scoreboard},
        types::{AccountId, ApprovalId, EventId, MarketId, MarketResult, Minor, Reference, RunnerId},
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
    Deposit {
        account: AccountId,
        amount: Minor,
    },
    Withdrawal {
        account: AccountId,
        amount: Minor,
    },
    Settlement {
        market: MarketId,
        result: MarketResult,
    },
    Correction {
        market: MarketId,
        result: MarketResult,
    },
    NonRunner {
        market: MarketId,
        runner: RunnerId,
        factor: u32,
    },
    /// A score that is final for its period.
    Score {
        event: EventId,
        report: Scoreboard,
    },
    EventVoid {
        event: EventId,
    },
    BetCorrection(Box<Correction>),
    Abandonment {
        event: EventId,
    },
}

/// Collects each act once, without refusals and retries.
#[derive(Debug, Default)]
pub struct LaterActs {
    acts: BTreeMap<(CellId, Option<AccountId>, Reference), LaterAct>,
    proposals: BTreeMap<ApprovalId, Command>,
    /// Approvals without a known verdict. Their proposals may be older than the cut.
    approved: Vec<(ApprovalId, Stamp)>,
}

impl LaterActs {
    pub fn observe(&mut self, Executed { cell, stamp, command, verdict }: Executed<ExchangeMachine>) {
        let MetaOr::Cell(command) = command else { return };
        let command = command.bare().clone();
        let is_confirmed = verdict.is_some();
        match (command, verdict) {
            (_, Some(MetaOr::Cell(Verdict::Refused(_) | Verdict::Forbidden))) => {}
            (_, Some(MetaOr::Cell(Verdict::Decided(approval)))) => {
                if approval.outcome == ActOutcome::Done {
                    self.add(cell, stamp, approval.command, true);
                }
            }
            (command, Some(MetaOr::Cell(Verdict::ApprovalRequired(id)))) => drop(self.proposals.insert(id, command)),
            (Command::Decide(decision), _) if decision.approves => self.approved.push((decision.approval, stamp)),
            (command, _) => self.add(cell, stamp, command, is_confirmed),
        }
    }

    fn add(&mut self, cell: CellId, at: Stamp, command: Command, is_confirmed: bool) {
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
            Command::Correct(correction) => (None, correction.reference.clone(), Act::BetCorrection(correction)),
            Command::Match { call, .. } if call.may_pay() => match (call.event, call.action) {
                (event, MatchAction::Score { report, reference }) => (None, reference, Act::Score { event, report }),
                (event, MatchAction::Void { reference }) => (None, reference, Act::EventVoid { event }),
                (event, MatchAction::Abandon { reference }) => (None, reference, Act::Abandonment { event }),
                _ => return,
            },
            _ => return,
        };
        let key = (cell, owner, reference.clone());
        self.acts.entry(key).or_insert(LaterAct { at, reference, act, is_confirmed });
    }

    /// The acts that the cut lacks, oldest first.
    pub fn missing_from(mut self, cut: &Cut<ExchangeMachine>) -> Vec<LaterAct> {
        for (id, at) in std::mem::take(&mut self.approved) {
            let in_cut = || Some(cut.get(id.cell())?.machine().cell().approval(id)?.command.clone());
            if let Some(command) = self.proposals.remove(&id).or_else(in_cut) {
                self.add(id.cell(), at, command, false);
            }
        }
        let is_known = |cell: &Cell, LaterAct { reference, act, .. }: &LaterAct| match *act {
            Act::Deposit { account, amount } => cell.has_deposited(account, amount, reference),
            Act::Withdrawal { account, amount } => cell.has_withdrawn(account, amount, reference),
            Act::Settlement { .. }
            | Act::Correction { .. }
            | Act::NonRunner { .. }
            | Act::Score { .. }
            | Act::BetCorrection(_)
            | Act::Abandonment { .. }
            | Act::EventVoid { .. } => cell.has_operator_call(reference),
        };
        let is_missing = |cell, act: &LaterAct| cut.get(cell).is_none_or(|cell| !is_known(cell.machine().cell(), act));
        let mut acts: Vec<_> =
            self.acts.into_iter().filter_map(|((cell, ..), act)| is_missing(cell, &act).then_some(act)).collect();
        acts.sort_by_key(|act| act.at);
        acts
    }
}
