//! The linearizability checker for wallets and markets (I8). Each request must appear to take effect at one instant
//! between its invocation and its return.
//!
//! Objects are independent and are checked separately. `search` is Wing and Gong's algorithm with Lowe's memoisation.
//! `attempts` merges requests that share a reference. `wallet` and `market` are the sequential models.
//!
//! Markets debit and credit a wallet without a client seeing it, so a wallet is modelled as its statement: an
//! append-only list of numbered lines. A deposit or withdrawal appends one line, markets append any number at any time,
//! and a balance is the one after some line. Clients see every change to a market except its scheduled start, the
//! end of its auctions, and a suspension by a related market.
//!
//! The checker uses only the clients' history, never committed entries or node state.

mod attempts;
mod market;
mod search;
#[cfg(test)]
mod tests;
mod wallet;

use std::collections::BTreeMap;

use attempts::{Joined, joined, without_other_markets_refusals};
use market::Market;
use search::{Unexplained, search};
use stakehold_actors::domain::{
    ordering::instruction::OrderKey,
    types::{AccountId, MarketId, MarketStatus, Minor, Reference, Refusal},
};
use wallet::Wallet;

use crate::oracles::Violation;

/// What is checked on its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Object {
    Wallet(AccountId),
    Market(MarketId),
}

/// One call of a client, with whatever repeats the gateway made of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    pub client: u64,
    /// In any unit, as long as it is the same for all; of calls that meet at one instant neither was first.
    pub invoked: u64,
    /// `None` if it never did.
    pub returned: Option<u64>,
    pub op: Op,
    /// `None` when the outcome is not known: then it takes effect at some time after its invocation,
    /// however late, or never.
    pub answer: Option<Answer>,
}

/// What was asked. A history must have every call that can change its objects, from their beginning.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Op {
    /// A deposit (positive) or a withdrawal (negative).
    Move {
        account: AccountId,
        reference: Reference,
        change: Minor,
    },
    Statement {
        account: AccountId,
    },
    Balance {
        account: AccountId,
    },

    Open {
        market: MarketId,
    },
    Suspend {
        market: MarketId,
    },
    TurnInPlay {
        market: MarketId,
    },
    /// A non-runner.
    Remove {
        market: MarketId,
        reference: Reference,
    },
    /// The first settlement.
    Close {
        market: MarketId,
        reference: Reference,
        void: bool,
    },
    /// The market's scheduled start, as a call of nobody's that is invoked then: it suspends the market
    /// if that is open and not in play.
    Start {
        market: MarketId,
    },
    /// A view that comes with another call's answer is a look of its own.
    Look {
        market: MarketId,
    },
    Place(OrderKey),
    /// Starts the auctions of a market with a starting price. With `turns` it turns in-play after them.
    Reconcile {
        market: MarketId,
        turns: bool,
    },
    /// The end of the auctions, which no client asks for.
    Reconciled {
        market: MarketId,
    },
}

/// What was answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// Of a move: what was available right after it.
    Receipt {
        available: Minor,
    },
    /// Of a statement: how many lines there are (the newest one's number), and those that were shown, the
    /// newest among them.
    Lines {
        count: u64,
        lines: Vec<Line>,
    },
    Balance {
        available: Minor,
        owed: Minor,
    },
    /// Of anything that changes a market.
    Done,
    Market {
        status: MarketStatus,
        in_play: bool,
        epoch: u64,
    },
    /// An order was taken.
    Accepted,
    /// That an order's reference is used for another says nothing of either, and is left out.
    Refused(Refusal),
}

/// One line of a statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// From 1 on, without gaps.
    pub number: u64,
    /// Signed: what it brought or took.
    pub change: Minor,
    /// After it.
    pub available: Minor,
    pub owed: Minor,
    /// Of a deposit or a withdrawal.
    pub reference: Option<Reference>,
}

impl Op {
    pub fn object(&self) -> Object {
        match self {
            Op::Move { account, .. } | Op::Statement { account } | Op::Balance { account } => Object::Wallet(*account),
            Op::Open { market }
            | Op::Suspend { market }
            | Op::TurnInPlay { market }
            | Op::Remove { market, .. }
            | Op::Close { market, .. }
            | Op::Start { market }
            | Op::Reconcile { market, .. }
            | Op::Reconciled { market }
            | Op::Look { market } => Object::Market(*market),
            Op::Place(key) => Object::Market(key.market),
        }
    }

    /// Whether nothing can be told from it when its outcome is not known.
    fn only_reads(&self) -> bool {
        matches!(self, Op::Statement { .. } | Op::Balance { .. } | Op::Look { .. })
    }
}

/// Checks the calls of a whole history, whatever their order here. Tells of which objects it cannot be
/// decided: the search may take longer than anybody would wait.
///
/// # Errors
/// For the first object that has no order of its calls that explains all answers.
pub fn check(calls: &[Call]) -> Result<Vec<Object>, Violation> {
    let mut by_object: BTreeMap<Object, Vec<&Call>> = BTreeMap::new();
    for call in without_other_markets_refusals(calls).filter(|call| call.answer.is_some() || !call.op.only_reads()) {
        by_object.entry(call.op.object()).or_default().push(call);
    }
    let mut undecided = Vec::new();
    for (object, calls) in by_object {
        let Joined { calls: joined, several } = joined(&calls);
        let explained = match object {
            Object::Wallet(_) => {
                Wallet::of(&calls, several).map_err(Unexplained::Impossible).and_then(|wallet| search(&wallet, &joined))
            }
            Object::Market(_) => {
                Market::of(&calls, several).map_err(Unexplained::Impossible).and_then(|market| search(&market, &joined))
            }
        };
        match explained {
            Ok(()) => {}
            Err(Unexplained::Undecided) => undecided.push(object),
            Err(Unexplained::Impossible(why)) => {
                return Err(Violation::new("Linearizability", format!("{object:?}: {why}")));
            }
        }
    }
    Ok(undecided)
}
