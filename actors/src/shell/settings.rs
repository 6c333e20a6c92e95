//! The cluster's settings: those that decide money or rights, and how its storage nodes elect them.
//!
//! Each storage node stores a [`Ballot`] in the meta cell, made from its configuration. The meta cell's leader
//! [tallies](Electorate) them and stores what is [`InForce`]. A cell's leader copies the values that a command needs into
//! that command, so all replicas apply the same ones. Until an upgraded cluster has settings in force, each node uses
//! its own.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    str::FromStr,
};

use serde::{Deserialize, Serialize};
use stakehold_raft::NodeId;

use crate::domain::types::decimals::{Currency, Decimals};

pub const CURRENCY: &str = "currency";
pub const DECIMALS: &str = "currency_decimals";
/// A provider's address is each node's own. The cluster's value is [`SET`] or empty.
pub const PROVIDERS: [&str; 2] = ["payments.stripe_url", "payments.generic_url"];
pub const SET: &str = "set";

/// Values by the setting's name, written as in an environment variable.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings(pub BTreeMap<String, String>);

impl Settings {
    /// Empty if there is no such setting.
    pub fn text(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    pub fn get<T: FromStr>(&self, name: &str) -> Option<T> {
        self.0.get(name)?.parse().ok()
    }

    pub fn set(&mut self, name: &str, value: impl ToString) {
        self.0.insert(name.into(), value.to_string());
    }

    pub fn currency(&self) -> Option<(Currency, Decimals)> {
        Currency::new(self.text(CURRENCY)).zip(self.get(DECIMALS).and_then(Decimals::new))
    }
}

/// What one node's configuration says.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ballot {
    /// Includes the defaults.
    pub uses: Settings,
    pub names: BTreeSet<String>,
    /// The named settings that joining has written. They have no vote until they are changed.
    pub inherited: BTreeSet<String>,
}

impl Ballot {
    pub fn vote(&self, name: &str) -> Option<&str> {
        (self.names.contains(name) && !self.inherited.contains(name)).then(|| self.uses.text(name))
    }

    /// The settings for which the node names another value, or lacks the provider.
    pub fn dissent<'a>(&'a self, values: &'a Settings) -> impl Iterator<Item = (&'a str, &'a str)> {
        values.0.iter().filter_map(|(name, value)| {
            let own = if PROVIDERS.contains(&name.as_str()) { self.uses.0.get(name)? } else { self.vote(name)? };
            (own != value).then_some((name.as_str(), own))
        })
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct InForce {
    pub values: Settings,
    /// Set before the first money comes in.
    pub is_currency_fixed: bool,
}

/// The storage nodes.
#[derive(Clone, Debug, Default)]
pub struct Electorate {
    /// Includes those without a ballot.
    pub size: usize,
    pub ballots: BTreeMap<NodeId, Ballot>,
    pub stopped: BTreeSet<NodeId>,
}

impl Electorate {
    pub fn has_quorum(&self) -> bool {
        2 * self.ballots.len() > self.size
    }

    /// The settings that follow `current`. One that it lacks gets the value that a majority names, or else the default.
    pub fn tally(&self, current: &InForce) -> InForce {
        let mut next = current.clone();
        let is_open = |name: &&str| !current.is_currency_fixed || ![CURRENCY, DECIMALS].contains(name);
        let choose = |name| match current.values.0.contains_key(name) {
            true => self.elected(name),
            false => self.named_by_majority(name),
        };
        for name in self.names().filter(is_open) {
            let default =
                || self.default_of(name).filter(|_| self.has_quorum() && !current.values.0.contains_key(name));
            choose(name).or_else(default).into_iter().for_each(|value| next.values.set(name, value));
        }
        let is_new = next.values.text(CURRENCY) != current.values.text(CURRENCY);
        if let Some(currency) =
            Currency::new(next.values.text(CURRENCY)).filter(|_| is_new && choose(DECIMALS).is_none())
        {
            next.values.set(DECIMALS, Decimals::of(currency).places());
        }
        next
    }

    /// The first settings of a cluster that already has data: what most of its nodes use.
    ///
    /// # Errors
    /// The reason, if the nodes differ on the currency.
    pub fn inherit(&self) -> Result<InForce, String> {
        let money =
            |ballot: &Ballot| format!("{} with {} decimals", ballot.uses.text(CURRENCY), ballot.uses.text(DECIMALS));
        if BTreeSet::from_iter(self.ballots.values().map(money)).len() > 1 {
            let each =
                Vec::from_iter(self.ballots.iter().map(|(node, ballot)| format!("{node} has {}", money(ballot))));
            return Err(format!(
                "the nodes differ on the currency ({}): give all the right `currency` and `currency_decimals`; the format \
                 is not raised until then",
                each.join(", ")
            ));
        }
        let values = self.names().filter_map(|name| Some((name.to_owned(), self.most_used(name)?.to_owned())));
        Ok(InForce { values: Settings(values.collect()), is_currency_fixed: true })
    }

    fn names(&self) -> impl Iterator<Item = &str> {
        BTreeSet::from_iter(self.ballots.values().flat_map(|ballot| ballot.uses.0.keys().map(String::as_str)))
            .into_iter()
    }

    fn votes<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> + Clone {
        self.ballots.values().filter_map(move |ballot| ballot.vote(name))
    }

    fn most_used<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        most_common(self.ballots.values().filter_map(|ballot| ballot.uses.0.get(name).map(String::as_str)))
    }

    /// What the nodes without a vote use. If all have one, what most use.
    fn default_of<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        let silent = self.ballots.values().filter(|ballot| ballot.vote(name).is_none());
        most_common(silent.filter_map(|ballot| ballot.uses.0.get(name).map(String::as_str)))
            .or_else(|| self.most_used(name))
    }

    fn named_by_majority<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        most_common(self.votes(name))
            .filter(|value| 2 * self.votes(name).filter(|vote| vote == value).count() > self.size)
    }

    /// The value that a majority names, unless a running node names another.
    fn elected<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        let value = self.named_by_majority(name)?;
        let mut running = self.ballots.iter().filter(|(node, _)| !self.stopped.contains(node));
        running.all(|(_, ballot)| ballot.vote(name).is_none_or(|own| own == value)).then_some(value)
    }
}

/// The earliest wins a tie.
fn most_common<'a>(values: impl Iterator<Item = &'a str> + Clone) -> Option<&'a str> {
    values.clone().min_by_key(|value| Reverse(values.clone().filter(|other| other == value).count()))
}

#[cfg(test)]
mod tests;
