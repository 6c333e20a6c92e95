//! Reads the [cluster's settings](crate::shell::settings) from this node's replica of the meta cell.

use std::sync::{Arc, Mutex, PoisonError, Weak};

use stakehold_raft::{
    CellId, NodeId,
    meta::{Meta, MetaCommand},
    plain,
    topology::NodeRole,
};

use super::ExchangeHost;
use crate::shell::{
    failure::Failure,
    limits::{Limits, Rules},
    settings::{Ballot, Electorate, InForce, Settings},
};

const SPACE: &str = "settings";
const KEY: &[u8] = b"in force";
/// The key is a node's number, little-endian.
pub(in crate::shell) const BALLOTS: &str = "settings.ballot";

impl InForce {
    /// With the version of its record.
    pub fn read(meta: &Meta) -> Option<(Self, u64)> {
        let record = meta.record(SPACE, KEY)?;
        Some((plain::read(&record.value).ok()?, record.version))
    }

    pub(in crate::shell) fn put(&self, expect: Option<u64>) -> MetaCommand {
        MetaCommand::Put { space: SPACE.into(), key: KEY.into(), value: plain::write(self, Vec::new()), expect }
    }
}

impl Ballot {
    pub(in crate::shell) fn all(meta: &Meta) -> impl Iterator<Item = (NodeId, Self)> {
        meta.records(BALLOTS).filter_map(|(key, record)| {
            Some((NodeId(u16::from_le_bytes(key.try_into().ok()?)), plain::read(&record.value).ok()?))
        })
    }

    pub(in crate::shell) fn put(&self, node: NodeId) -> MetaCommand {
        let (key, value) = (node.0.to_le_bytes().into(), plain::write(self, Vec::new()));
        MetaCommand::Put { space: BALLOTS.into(), key, value, expect: None }
    }

    pub(in crate::shell) fn remove(node: NodeId) -> MetaCommand {
        MetaCommand::Remove { space: BALLOTS.into(), key: node.0.to_le_bytes().into() }
    }
}

/// What a node applies: the settings in force, and its own where there are none.
#[derive(Debug)]
pub struct Applied {
    /// Of the record, or 0 if nothing is in force.
    version: u64,
    pub settings: Settings,
    pub rules: Rules,
    pub is_currency_fixed: bool,
}

impl Applied {
    pub fn is_in_force(&self) -> bool {
        self.version > 0
    }
}

pub struct SettingsReader {
    host: Weak<ExchangeHost>,
    pub ballot: Option<Arc<Ballot>>,
    /// From this node's configuration alone.
    pub own: Arc<Applied>,
    latest: Mutex<Arc<Applied>>,
}

impl SettingsReader {
    pub fn new(host: &Arc<ExchangeHost>, limits: &Limits) -> Self {
        let settings = limits.ballot.as_ref().map(|ballot| ballot.uses.clone()).unwrap_or_default();
        let own = Arc::new(Applied {
            version: 0,
            rules: limits.fallback.with(&settings),
            settings,
            is_currency_fixed: false,
        });
        Self { host: Arc::downgrade(host), ballot: limits.ballot.clone(), latest: Mutex::new(own.clone()), own }
    }

    /// `None` for a node without a ballot.
    pub fn read<T>(&self, read: impl FnOnce(&Meta) -> T) -> Option<T> {
        let host = self.ballot.as_ref().and_then(|_| self.host.upgrade())?;
        Some(host.cell(CellId::META)?.read(|replica| read(replica.machine().meta())))
    }

    /// As far as this node knows.
    pub fn applied(&self) -> Arc<Applied> {
        let mut latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
        let is_new = |meta: &Meta| meta.record(SPACE, KEY).is_some_and(|record| record.version != latest.version);
        if let Some((in_force, version)) = self.read(|meta| is_new(meta).then(|| InForce::read(meta))?).flatten() {
            let mut settings = self.own.settings.clone();
            settings.0.extend(in_force.values.0);
            let (rules, is_currency_fixed) = (self.own.rules.with(&settings), in_force.is_currency_fixed);
            *latest = Arc::new(Applied { version, settings, rules, is_currency_fixed });
        }
        latest.clone()
    }

    /// The rules for a new command.
    ///
    /// # Errors
    /// While this node's replica may lack a change of them.
    pub fn rules(&self) -> Result<Rules, Failure> {
        let is_current = || {
            let host = self.host.upgrade()?;
            let is_founded = self.read(|meta| meta.founding().is_some())?;
            Some(is_founded && host.cell(CellId::META)?.is_up_to_date())
        };
        if self.ballot.is_none() || is_current() == Some(true) {
            Ok(self.applied().rules)
        } else {
            Err(Failure::UNAVAILABLE)
        }
    }

    /// Whether this node takes part in an election that has no result yet.
    pub fn is_awaited(&self) -> bool {
        self.ballot.is_some() && !self.applied().is_in_force()
    }

    /// With every node counted as running.
    pub fn electorate(&self) -> Electorate {
        let Some(topology) = self.host.upgrade().map(|host| host.topology()) else { return Electorate::default() };
        let voters = Vec::from_iter(topology.staying(NodeRole::Storage).map(|(node, _)| node));
        let ballots = self.read(|meta| Ballot::all(meta).filter(|(node, _)| voters.contains(node)).collect());
        Electorate { size: voters.len(), ballots: ballots.unwrap_or_default(), ..Electorate::default() }
    }
}
