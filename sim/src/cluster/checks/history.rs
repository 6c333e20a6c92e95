//! Records the client-side history for the [linearizability checker](crate::linear), without using committed state.
//!
//! Each attempt is a separate operation. An attempt with an unknown outcome may take effect at any later time.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use stakehold_actors::{
    api::{ApiError, MarketView, Request, Response, StatementLine},
    domain::types::{EventId, MarketDefinition, MarketId, MarketResult, Minor, Refusal},
};

use super::{answers::reports, requests::instructions_of};
use crate::{
    generate::PAYMENT_PREFIX,
    linear::{self, Answer, Call, Line, Object, Op},
    oracles::Violation,
};

#[derive(Debug, Default)]
pub struct History {
    calls: Vec<Call>,
    /// Markets that start by themselves some time.
    starting: BTreeSet<MarketId>,
    /// Markets with a starting price.
    auctioned: BTreeSet<MarketId>,
    /// As first seen.
    definitions: BTreeMap<MarketId, MarketDefinition>,
    /// The model of a market knows no scores, proposals or corrections, so the markets of these events are not checked.
    pub left_out: BTreeSet<EventId>,
    /// Nor are those of matches.
    ruled: BTreeSet<MarketId>,
}

/// A question, and where its answer belongs.
#[derive(Clone, Debug)]
pub struct Asked {
    client: u64,
    invoked: u64,
    calls: Range<usize>,
    /// It creates a market with a starting price.
    is_auctioned: bool,
}

impl History {
    /// A client asks, at `now`.
    pub fn asked(&mut self, client: u16, now: u64, request: &Request) -> Asked {
        let (client, first) = (u64::from(client), self.calls.len());
        let call = |op| Call { client, invoked: now, returned: None, op, answer: None };
        self.calls.extend(ops(request, &self.auctioned).into_iter().map(call));
        let is_auctioned =
            matches!(request, Request::CreateMarketWith { options, .. } if options.catalogue.flags.starting_price);
        Asked { client, invoked: now, calls: first..self.calls.len(), is_auctioned }
    }

    /// The answer has reached the client, at `now`.
    pub fn answered(&mut self, asked: Asked, now: u64, answer: &Result<Response, ApiError>) {
        let Asked { client, invoked, calls, is_auctioned } = asked;
        for (call, nth) in self.calls[calls].iter_mut().zip(0..) {
            call.answer = answer_of(&call.op, nth, answer);
            call.returned = call.answer.is_some().then_some(now);
        }
        if let Ok(Response::Match(view)) = answer {
            self.ruled.extend(view.markets.iter().map(|market| market.market));
        }
        if let Ok(Response::Market(view)) = answer {
            let market = view.summary.market;
            self.definitions.entry(market).or_insert_with(|| view.definition.clone());
            let look = Op::Look { market };
            self.calls.push(Call { client, invoked, returned: Some(now), op: look, answer: Some(shown(view)) });
            if is_auctioned && self.auctioned.insert(market) {
                let op = Op::Reconciled { market };
                self.calls.push(Call { client, invoked: 0, returned: None, op, answer: None });
            }
            // When that is, the clock of its leader decides. Before the market is opened it does nothing.
            if view.definition.start.is_some() && self.starting.insert(market) {
                let op = Op::Start { market };
                self.calls.push(Call { client, invoked: 0, returned: None, op, answer: None });
            }
        }
    }

    /// How many calls of wallets and markets there were.
    pub fn calls(&self) -> usize {
        self.calls.len()
    }

    /// Tells of which wallets and markets it cannot be decided.
    ///
    /// # Errors
    /// When no order of the calls explains what clients were told of some wallet or market.
    pub fn check(&self) -> Result<Vec<Object>, Violation> {
        let is_left_out = |market| {
            self.ruled.contains(&market)
                || self.definitions.get(&market).is_some_and(|it| self.left_out.contains(&it.event))
        };
        let mut calls = [&self.calls[..], &self.related_suspensions()].concat();
        calls.retain(|call| !matches!(call.op.object(), Object::Market(market) if is_left_out(market)));
        linear::check(&calls)
    }

    /// A removal or a result may suspend the event's markets that have the same runners.
    fn related_suspensions(&self) -> Vec<Call> {
        let (mut seen, mut suspensions) = (BTreeSet::new(), Vec::new());
        for call in &self.calls {
            let (Op::Remove { market, .. } | Op::Close { market, void: false, .. }) = &call.op else { continue };
            let Some(own) = self.definitions.get(market).filter(|_| seen.insert(&call.op)) else { continue };
            let is_related = |other: &MarketDefinition| {
                other.event == own.event && other.runners.iter().any(|runner| own.runners.contains(runner))
            };
            let related = self.definitions.iter().filter(|(id, other)| *id != market && is_related(other));
            suspensions.extend(related.map(|(id, _)| Call {
                op: Op::Suspend { market: *id },
                returned: None,
                answer: None,
                ..call.clone()
            }));
        }
        suspensions
    }
}

/// What the request asks of wallets and markets, apart from what every answer shows.
fn ops(request: &Request, auctioned: &BTreeSet<MarketId>) -> Vec<Op> {
    match request {
        Request::Deposit { account, amount, reference: name } => {
            vec![Op::Move { account: *account, reference: name.clone(), change: *amount }]
        }
        Request::Withdraw { account, amount, reference: name } => {
            vec![Op::Move { account: *account, reference: name.clone(), change: Minor(amount.0.saturating_neg()) }]
        }
        // Who asks for no line at all is told nothing.
        Request::Statement { limit: 0, .. } => Vec::new(),
        Request::Statement { account, before: None, .. } => vec![Op::Statement { account: *account }],
        Request::GetAccount { account } => vec![Op::Balance { account: *account }],
        Request::OpenMarket { market } => vec![Op::Open { market: *market }],
        Request::SuspendMarket { market } => vec![Op::Suspend { market: *market }],
        Request::Reconcile { market } | Request::TurnInPlay { market, .. } if auctioned.contains(market) => {
            vec![Op::Reconcile { market: *market, turns: matches!(request, Request::TurnInPlay { .. }) }]
        }
        Request::TurnInPlay { market, .. } => vec![Op::TurnInPlay { market: *market }],
        Request::RemoveRunner { market, reference: name, .. } => {
            vec![Op::Remove { market: *market, reference: name.clone() }]
        }
        Request::Settle { market, result, reference: name } => {
            let void = *result == MarketResult::Void;
            vec![Op::Close { market: *market, reference: name.clone(), void }]
        }
        Request::Place { .. } | Request::PlaceWith { .. } | Request::PlaceBatch(_) => {
            instructions_of(request).iter().map(|order| Op::Place(order.key())).collect()
        }
        // A moved start can suspend the market once more.
        Request::UpdateMarket { market, update, .. } if update.start.flatten().is_some() => {
            vec![Op::Start { market: *market }]
        }
        _ => Vec::new(),
    }
}

/// What was answered to the `nth` thing that was asked; None when it says nothing of it.
fn answer_of(op: &Op, nth: u16, answer: &Result<Response, ApiError>) -> Option<Answer> {
    match (op, answer) {
        (Op::Start { .. }, _) => None,
        (Op::Place(_), Err(ApiError::Refused(refusal))) => order_refused(*refusal),
        (_, Err(ApiError::Refused(refusal))) => refused(*refusal),
        (_, Err(_)) => None,
        (Op::Place(_), Ok(_)) => match reports(answer).into_iter().find(|(index, _)| *index == nth)?.1 {
            Ok(_) => Some(Answer::Accepted),
            Err(refusal) => order_refused(refusal),
        },
        (Op::Move { .. }, Ok(Response::Wallet(receipt))) => Some(Answer::Receipt { available: receipt.available }),
        (Op::Balance { .. }, Ok(Response::Account(view))) => {
            Some(Answer::Balance { available: view.available, owed: view.owed })
        }
        (Op::Statement { .. }, Ok(Response::Statement { lines })) => Some(Answer::Lines {
            count: lines.first().map_or(0, |line| line.number),
            lines: lines.iter().map(line).collect(),
        }),
        (
            Op::Open { .. }
            | Op::Suspend { .. }
            | Op::TurnInPlay { .. }
            | Op::Reconcile { .. }
            | Op::Remove { .. }
            | Op::Close { .. },
            Ok(Response::Market(_) | Response::Done),
        ) => Some(Answer::Done),
        _ => None,
    }
}

/// Another content may be under way under the reference as well, and come to nothing; or it is forgotten what
/// came of it: neither says anything of the order.
fn order_refused(refusal: Refusal) -> Option<Answer> {
    match refusal {
        Refusal::ReferenceReused | Refusal::MarketFinal => None,
        refusal => refused(refusal),
    }
}

/// Where there is no such thing yet, or a hold, nothing is remembered and nothing is told.
fn refused(refusal: Refusal) -> Option<Answer> {
    match refusal {
        Refusal::UnknownAccount | Refusal::UnknownMarket | Refusal::WithdrawalHeld => None,
        refusal => Some(Answer::Refused(refusal)),
    }
}

fn line(line: &StatementLine) -> Line {
    let is_of_provider = line.reference.as_ref().is_some_and(|name| name.as_str().starts_with(PAYMENT_PREFIX));
    let by_client = matches!(line.kind.as_str(), "deposit" | "withdraw") && !is_of_provider;
    let takes = matches!(line.kind.as_str(), "withdraw" | "fund" | "collect" | "reversal");
    Line {
        number: line.number,
        change: if takes { -line.amount } else { line.amount },
        available: line.available,
        owed: line.owed,
        reference: line.reference.clone().filter(|_| by_client),
    }
}

fn shown(view: &MarketView) -> Answer {
    Answer::Market { status: view.summary.status, in_play: view.summary.in_play, epoch: view.epoch }
}
