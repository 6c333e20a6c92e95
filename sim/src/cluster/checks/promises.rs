//! Oracles for what the manual promises to customers and operators. They follow the commands that took effect, and work
//! out the consequences in their own way. Unlike the reference exchange they model no step in between, so they cannot
//! share a wrong one with the cells, and they hold whichever features meet.

mod balances;
mod bars;
mod football;
mod four_eyes;
mod results;

use stakehold_actors::domain::{
    command::{Command, Verdict},
    customers::login::LoginOutcome,
    types::{AccountId, Actor, Reference},
};
use stakehold_raft::{
    CellId,
    replica::{Item, Outcome},
};

use self::{balances::Balances, bars::Bars, four_eyes::FourEyes, results::Results};
use crate::{
    books::Books,
    cluster::meetings::Meetings,
    oracles::{Violation, facts::Facts},
    table::Set,
};

/// A command that has taken effect, and is no repeat.
#[derive(Debug)]
pub struct Deed<'a> {
    pub command: &'a Command,
    pub actor: Option<Actor>,
    pub approver: Option<Actor>,
}

#[derive(Debug, Default)]
pub struct Promises {
    references: Set<(CellId, Option<AccountId>, Reference)>,
    results: Results,
    balances: Balances,
    bars: Bars,
    four_eyes: FourEyes,
    pub meetings: Meetings,
}

impl Promises {
    /// `items` are the entry's own, with their actors.
    pub fn entry(&mut self, books: &Books, facts: &Facts<'_>, items: &[Item<Command>]) -> Result<(), Violation> {
        // An entry does not tell whether its fills came before or after its deeds.
        self.bars.fills(facts, &self.results)?;
        let deeds = self.deeds(facts, items);
        for deed in &deeds {
            let changes_a_result = self.results.follow(books, facts.entry, deed.command);
            self.four_eyes.follow(books, facts.entry, deed, changes_a_result)?;
            self.bars.follow(facts.entry.cell, deed.command)?;
            self.balances.follow(deed.command);
        }
        self.four_eyes.hear(books, facts.entry)?;
        self.bars.hear(facts);
        self.balances.hear(facts, &deeds);
        self.meetings.hear(books, facts, &deeds);
        Ok(())
    }

    pub fn at_rest(&self, books: &Books) -> Result<(), Violation> {
        self.bars.at_rest(books)?;
        self.balances.at_rest(books, &self.results)
    }

    fn deeds<'a>(&mut self, facts: &Facts<'a>, items: &'a [Item<Command>]) -> Vec<Deed<'a>> {
        let mut deeds = Vec::new();
        for (number, (item, outcome)) in items.iter().zip(facts.entry.outcomes).enumerate() {
            let (Item::Command(command), Outcome::Verdict(verdict)) = (item, outcome) else { continue };
            let deed = match verdict {
                _ if let Some((_, approval)) = facts.approved.iter().find(|(item, _)| *item == number) => {
                    Deed { command: &approval.command, actor: Some(approval.proposer), approver: approval.decider }
                }
                _ if matches!(command, Command::Execute { .. } | Command::Fund(_) | Command::FundAll(_)) => continue,
                Verdict::Refused(_)
                | Verdict::Busy
                | Verdict::Forbidden
                | Verdict::ApprovalRequired(_)
                | Verdict::Login(LoginOutcome::Denied) => continue,
                _ => unwrapped(command),
            };
            let key = reference(deed.command).map(|(account, name)| (facts.entry.cell, account, name.clone()));
            if key.is_none_or(|key| self.references.insert(key)) {
                deeds.push(deed);
            }
        }
        deeds
    }
}

fn unwrapped(command: &Command) -> Deed<'_> {
    match command {
        Command::By(act) => Deed { actor: Some(act.actor), ..unwrapped(&act.command) },
        Command::Resting { command, .. } | Command::Tested { command, .. } => unwrapped(command),
        command => Deed { command, actor: None, approver: None },
    }
}

fn reference(command: &Command) -> Option<(Option<AccountId>, &Reference)> {
    match command {
        Command::Deposit { account, reference, .. } | Command::Withdraw { account, reference, .. } => {
            Some((Some(*account), reference))
        }
        Command::Settle { reference, .. }
        | Command::Resettle { reference, .. }
        | Command::RemoveRunner { reference, .. } => Some((None, reference)),
        Command::Correct(correction) => Some((None, &correction.reference)),
        Command::Match { call, .. } => Some((None, call.reference()?)),
        _ => None,
    }
}
