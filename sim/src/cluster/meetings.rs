//! Counts the pairs of features that have touched one market or one account. What touches a market also touches the
//! accounts that have a bet or a ticket there.

use std::collections::BTreeSet;

use stakehold_actors::domain::{
    command::Command,
    corrections::Fix,
    customers::login::Holder,
    matches::MatchAction,
    reads::fills::FillKind,
    types::{AccountId, MarketId},
};

use super::checks::promises::Deed;
use crate::{
    books::Books,
    oracles::facts::Facts,
    table::{Set, Table},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Feature {
    Orders,
    Products,
    Tickets,
    NonRunners,
    Scores,
    Corrections,
    Payments,
    Registrations,
    Approvals,
    Protection,
}

/// In the order of [`Feature`].
const NAMES: [&str; 10] = [
    "orders",
    "products",
    "tickets",
    "non-runners",
    "scores",
    "corrections",
    "payments",
    "registrations",
    "approvals",
    "protection",
];

/// The names of all pairs.
pub fn all() -> impl Iterator<Item = String> {
    pairs(u16::MAX)
}

fn pairs(features: u16) -> impl Iterator<Item = String> {
    let of = move |from| (from..NAMES.len()).filter(move |at| features >> at & 1 == 1);
    of(0).flat_map(move |first| of(first + 1).map(move |second| format!("{} + {}", NAMES[first], NAMES[second])))
}

/// A bit for each feature.
#[derive(Debug, Default)]
pub struct Meetings {
    markets: Table<MarketId, u16>,
    accounts: Table<AccountId, u16>,
    parties: Set<(MarketId, AccountId)>,
}

impl Meetings {
    pub fn hear(&mut self, books: &Books, facts: &Facts<'_>, deeds: &[Deed<'_>]) {
        let cell = books.cell(facts.entry.cell);
        for fill in &facts.fills {
            let feature = if fill.kind == FillKind::Direct { Feature::Orders } else { Feature::Products };
            self.bet(fill.market, fill.account, feature);
        }
        for cash_out in &facts.cash_outs {
            self.bet(cash_out.market, cash_out.account, Feature::Products);
        }
        for ticket in facts.tickets.iter().filter_map(|(id, _)| cell.sportsbook().ticket(*id)?.ok()) {
            ticket.legs.iter().for_each(|leg| self.bet(leg.market, ticket.account, Feature::Tickets));
        }
        let markets_of = |event| {
            let markets = cell.match_view(facts.entry.stamp, event).map(|view| view.markets).unwrap_or_default();
            Vec::from_iter(markets.iter().map(|market| market.market))
        };
        for deed in deeds {
            let (feature, markets, account) = match deed.command {
                Command::RemoveRunner { market, .. } => (Some(Feature::NonRunners), vec![*market], None),
                Command::Settle { market, .. } | Command::Resettle { market, .. } => (None, vec![*market], None),
                Command::Deposit { account, .. } | Command::Withdraw { account, .. } => (None, vec![], Some(*account)),
                Command::Payment(command) => (Some(Feature::Payments), vec![], Some(command.account())),
                Command::Protect { account, .. } => (Some(Feature::Protection), vec![], Some(*account)),
                Command::Login(command) if let Holder::Account(account) = command.holder => {
                    (Some(Feature::Registrations), vec![], Some(account))
                }
                Command::Match { call, .. } if matches!(call.action, MatchAction::Score { .. }) => {
                    (Some(Feature::Scores), markets_of(call.event), None)
                }
                Command::Correct(correction) => match correction.fix {
                    Fix::VoidSpan { event, .. } => (Some(Feature::Corrections), markets_of(event), None),
                    ref fix => {
                        let ticket = fix.ticket().and_then(|id| cell.sportsbook().ticket(id)?.ok());
                        (Some(Feature::Corrections), Vec::from_iter(fix.market()), ticket.map(|ticket| ticket.account))
                    }
                },
                _ => continue,
            };
            for feature in feature.into_iter().chain(deed.approver.map(|_| Feature::Approvals)) {
                markets.iter().for_each(|market| *self.markets.entry(*market).or_default() |= 1 << feature as u16);
                account.into_iter().for_each(|id| *self.accounts.entry(id).or_default() |= 1 << feature as u16);
            }
        }
    }

    fn bet(&mut self, market: MarketId, account: AccountId, feature: Feature) {
        *self.markets.entry(market).or_default() |= 1 << feature as u16;
        self.parties.insert((market, account));
    }

    pub fn pairs(&self) -> BTreeSet<String> {
        let mut accounts = self.accounts.clone();
        for (market, account) in &self.parties {
            *accounts.entry(*account).or_default() |= self.markets[market];
        }
        let sets = BTreeSet::from_iter(accounts.values().chain(self.markets.values()).copied());
        sets.into_iter().flat_map(pairs).collect()
    }
}
