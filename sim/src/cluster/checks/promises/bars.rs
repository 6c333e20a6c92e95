//! What must not happen any more: a match on a runner whose fate is certain, a bet or a deposit after an exclusion, a
//! deposit above its limit, a withdrawal after the recovery of a password, and what needs an identity that is not verified.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::domain::{
    command::{AdminCommand, Command, Message},
    customers::{
        login::{Holder, LoginAction},
        person::{Gate, Gates, Identity, PersonAction},
        protection::{LimitKind, ProtectionChange},
    },
    payments::PaymentStatus,
    reads::fills::FillKind,
    types::{AccountId, Flow, Persistence},
};
use stakehold_raft::{CellId, ids::kind};

use super::results::Results;
use crate::{
    books::Books,
    cluster::provider::payments_of,
    oracles::{Violation, ensure, facts::Facts},
};

#[derive(Debug, Default)]
pub struct Bars {
    /// Each exclusion or time-out, with every cell that it has reached. None ends within a run.
    excluded: BTreeSet<(AccountId, CellId)>,
    unverified: BTreeMap<AccountId, Gates>,
    registered: BTreeSet<AccountId>,
    recovered: BTreeSet<AccountId>,
    /// The lowest so far, since an increase takes a day.
    deposit_limits: BTreeMap<AccountId, i64>,
    /// Without a provider.
    deposited: BTreeMap<AccountId, i64>,
}

impl Bars {
    pub fn fills(&self, facts: &Facts<'_>, results: &Results) -> Result<(), Violation> {
        for fill in &facts.fills {
            let is_excluded = self.excluded.contains(&(fill.account, facts.entry.cell));
            // Nothing takes back an order at the starting price, or one in a firm delay.
            let stands = fill.kind == FillKind::StartingPrice
                || fill.taker && facts.undelayed.iter().any(|delayed| delayed.instruction.account() == fill.account);
            ensure!(!is_excluded || stands, "Bars", "{fill:?} follows an exclusion");
            ensure!(!self.needs_identity(fill.account, Gate::Bets), "Bars", "{fill:?} precedes the verification");
            ensure!(!results.is_certain(fill.market, fill.runner), "Bars", "{fill:?} is on a known outcome");
        }
        Ok(())
    }

    fn needs_identity(&self, account: AccountId, gate: Gate) -> bool {
        self.unverified.get(&account).is_some_and(|gates| gates.has(gate))
    }

    pub fn follow(&mut self, cell: CellId, command: &Command) -> Result<(), Violation> {
        match *command {
            Command::Protect { account, change } => match change {
                ProtectionChange::TimeOut { .. } | ProtectionChange::Exclude { .. } => {
                    self.excluded.insert((account, cell));
                }
                ProtectionChange::SetLimit { key, amount: Some(amount) } if key.kind == LimitKind::Deposit => {
                    let lowest = self.deposit_limits.entry(account).or_insert(amount.0);
                    *lowest = amount.0.min(*lowest);
                }
                _ => {}
            },
            Command::Deposit { account, amount, .. } => {
                let total = self.deposited.entry(account).or_default();
                *total += amount.0;
                let is_within = self.deposit_limits.get(&account).is_none_or(|limit| *total <= *limit);
                ensure!(is_within, "Bars", "{command:?} brings the deposits to {total}, above the limit");
                ensure!(!self.excluded.contains(&(account, cell)), "Bars", "{command:?} follows an exclusion");
                ensure!(!self.needs_identity(account, Gate::Deposits), "Bars", "{command:?} precedes the verification");
            }
            Command::Withdraw { account, .. } => {
                ensure!(!self.recovered.contains(&account), "Bars", "{command:?} follows the recovery of a password");
                let is_early = self.needs_identity(account, Gate::Withdrawals);
                ensure!(!is_early, "Bars", "{command:?} precedes the verification");
            }
            Command::Login(ref login) if let Holder::Account(account) = login.holder => match login.action {
                LoginAction::Person(PersonAction::Register { gates, .. }) if self.registered.insert(account) => {
                    self.unverified.insert(account, gates);
                }
                LoginAction::Person(PersonAction::Recover { .. }) => drop(self.recovered.insert(account)),
                _ => {}
            },
            Command::Admin(ref command) => match **command {
                AdminCommand::SetIdentity { account, identity: Identity::Verified, .. } => {
                    self.unverified.remove(&account);
                }
                AdminCommand::ReleaseHold { account } => drop(self.recovered.remove(&account)),
                _ => {}
            },
            _ => {}
        }
        Ok(())
    }

    pub fn hear(&mut self, facts: &Facts<'_>) {
        for taken in &facts.taken {
            if let Message::Barred { account, .. } = taken.message {
                self.excluded.insert((account, facts.entry.cell));
            }
        }
    }

    pub fn at_rest(&self, books: &Books) -> Result<(), Violation> {
        for (account, cell) in self.excluded.iter().flat_map(|(id, _)| books.cells.all().map(|cell| (*id, cell))) {
            ensure!(
                self.excluded.contains(&(account, cell)),
                "Bars",
                "{cell} has not heard that {account} is excluded"
            );
            let cell = books.cell(cell);
            let mut orders = cell.market_ids().flat_map(|market| cell.orders_of(account, Some(market)));
            let resting = orders.find(|it| it.remaining.is_positive() && it.persistence != Persistence::MarketOnClose);
            ensure!(resting.is_none(), "Bars", "{account} is excluded, and still has {resting:?}");
        }
        for account in self.deposit_limits.keys().copied() {
            let home = books.cells.cell_of(kind::ACCOUNT, account.0);
            let (cell, now) = (books.cell(home), books.replica(home).stamp());
            let captured = payments_of(cell)
                .into_iter()
                .filter(|it| (it.id.account, it.flow, it.status) == (account, Flow::Deposit, PaymentStatus::Captured));
            let made = self.deposited.get(&account).unwrap_or(&0) + captured.map(|it| it.amount.0).sum::<i64>();
            let limits = cell.protection(now, account).into_iter().flat_map(|view| view.limits);
            for limit in limits.filter(|limit| limit.key.kind == LimitKind::Deposit) {
                ensure!(limit.used.0 == made, "Shares", "{account} has deposited {made}, and has {limit:?}");
            }
        }
        Ok(())
    }
}
