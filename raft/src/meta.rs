//! The meta cell's state machine: members, placement, and small records such as keys, roles and settings.
//!
//! [`WithMeta`] lets one host run the meta cell alongside the cells of any machine. Money, and any state that changes
//! with each bet, belongs in those cells.

use std::{collections::BTreeMap, iter};

use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use smol_str::SmolStr;

use crate::{
    history::History,
    ids::{CellId, Cells, NodeId},
    journal::Journal,
    machine::{Chunks, Coming, Machine, Out, Stamp},
    plain,
};

/// The space of the [topology](crate::topology)'s record.
pub(crate) const TOPOLOGY_SPACE: &str = "cluster";

/// The cluster's initial configuration, which is the meta cell's first command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Founding {
    /// The random cluster id, also stored in each node's certificate and data directory.
    pub cluster: String,
    pub cells: Cells,
    pub members: BTreeMap<NodeId, Member>,
    /// Replicas of each cell, the preferred leader first.
    pub placement: BTreeMap<CellId, Vec<NodeId>>,
}

/// A node's membership record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Increases each time the node rejoins after losing acknowledged data.
    pub incarnation: u32,
    /// The node's failure domain, such as a rack or a datacentre.
    pub zone: String,
    /// Share of the cells, relative to the others; 0 drains the node.
    pub weight: u32,
}

/// A small named value with a version that rises with every change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub version: u64,
    pub value: Vec<u8>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MetaCommand {
    /// Founds the cluster. Repeating the same founding succeeds, and a different one is refused.
    Found(Founding),
    SetMember(NodeId, Member),
    SetPlacement(CellId, Vec<NodeId>),
    /// Writes a record if its version equals `expect`. 0 requires that it does not exist, and `None` skips the check.
    Put {
        space: String,
        key: Vec<u8>,
        value: Vec<u8>,
        expect: Option<u64>,
    },
    Remove {
        space: String,
        key: Vec<u8>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MetaVerdict {
    /// The record's new version (0 after a removal). For other commands, the number of changes so far.
    Done(u64),
    /// The version check failed. Holds the record's current version.
    Conflict(u64),
    /// The command is invalid in this state, for the given reason.
    Refused(String),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Meta {
    founding: Option<Founding>,
    changes: u64,
    records: BTreeMap<Name, Record>,
}

/// A record's space and key. Every token lookup builds one, so a 32-byte hash is stored inline.
type Name = (SmolStr, SmallVec<u8, 32>);

fn name(space: &str, key: &[u8]) -> Name {
    (space.into(), SmallVec::from(key))
}

impl Meta {
    pub fn founding(&self) -> Option<&Founding> {
        self.founding.as_ref()
    }

    pub fn record(&self, space: &str, key: &[u8]) -> Option<&Record> {
        self.records.get(&name(space, key))
    }

    /// Number of records in all spaces.
    pub fn count(&self) -> u64 {
        self.records.len() as u64
    }

    /// All records of a space, in key order.
    pub fn records<'a>(&'a self, space: &'a str) -> impl Iterator<Item = (&'a [u8], &'a Record)> {
        self.records
            .range(name(space, &[])..)
            .take_while(move |((s, _), _)| s == space)
            .map(|((_, key), record)| (key.as_slice(), record))
    }

    /// The first state of a cluster that is restored from this one: it is not founded, and has no topology. Of the
    /// other records it has those whose space and key pass `keep`.
    #[must_use]
    pub fn for_new_cluster(&self, keep: impl Fn(&str, &[u8], &Record) -> bool) -> Self {
        let mut records = self.records.clone();
        records.retain(|(space, key), record| space != TOPOLOGY_SPACE && keep(space, key, record));
        Self { founding: None, changes: 0, records }
    }

    fn apply(&mut self, command: MetaCommand) -> MetaVerdict {
        let verdict = match command {
            MetaCommand::Found(founding) => match &self.founding {
                Some(current) if *current != founding => {
                    return MetaVerdict::Refused(format!("the cluster {} was founded already", current.cluster));
                }
                Some(_) => return MetaVerdict::Done(self.changes),
                None => {
                    self.founding = Some(founding);
                    MetaVerdict::Done(self.changes + 1)
                }
            },
            MetaCommand::SetMember(node, member) => {
                let Some(founding) = &mut self.founding else {
                    return MetaVerdict::Refused("the cluster is not founded yet".into());
                };
                founding.members.insert(node, member);
                MetaVerdict::Done(self.changes + 1)
            }
            MetaCommand::SetPlacement(cell, replicas) => {
                let Some(founding) = &mut self.founding else {
                    return MetaVerdict::Refused("the cluster is not founded yet".into());
                };
                founding.placement.insert(cell, replicas);
                MetaVerdict::Done(self.changes + 1)
            }
            MetaCommand::Put { space, key, value, expect } => {
                let current = self.record(&space, &key).map_or(0, |r| r.version);
                if expect.is_some_and(|expected| expected != current) {
                    return MetaVerdict::Conflict(current);
                }
                let version = current + 1;
                self.records.insert(name(&space, &key), Record { version, value });
                MetaVerdict::Done(version)
            }
            MetaCommand::Remove { space, key } => {
                self.records.remove(&name(&space, &key));
                MetaVerdict::Done(0)
            }
        };
        self.changes += 1;
        verdict
    }
}

/// The machine of a host that runs both the meta cell and cells of `M`.
#[derive(Debug)]
pub enum WithMeta<M> {
    Meta(Meta),
    Cell(M),
}

#[derive(Debug, Serialize, Deserialize)]
pub enum MetaOr<M, C> {
    Cell(C),
    Meta(M),
}

/// A frozen [`WithMeta`].
#[derive(Debug)]
pub enum FrozenWithMeta<F> {
    Meta(Meta),
    Cell(F),
}

impl<M: Machine> WithMeta<M> {
    /// The machine of an ordinary cell.
    ///
    /// # Panics
    /// Panics if this is the meta cell.
    pub fn cell(&self) -> &M {
        match self {
            WithMeta::Cell(machine) => machine,
            WithMeta::Meta(_) => panic!("the meta cell holds no wallets or markets"),
        }
    }

    /// The meta cell's state.
    ///
    /// # Panics
    /// Panics if this is an ordinary cell.
    pub fn meta(&self) -> &Meta {
        match self {
            WithMeta::Meta(meta) => meta,
            WithMeta::Cell(_) => panic!("only the meta cell holds members and records"),
        }
    }
}

impl<M: Machine> Machine for WithMeta<M> {
    type Command = MetaOr<MetaCommand, M::Command>;
    type Verdict = MetaOr<MetaVerdict, M::Verdict>;
    type Message = M::Message;
    /// The meta cell emits no effects.
    type Effect = M::Effect;
    type Frozen = FrozenWithMeta<M::Frozen>;

    fn apply(&mut self, stamp: Stamp, command: Self::Command, out: &mut Out<Self>) -> Self::Verdict {
        match (self, command) {
            (WithMeta::Cell(machine), MetaOr::Cell(command)) => {
                MetaOr::Cell(out.within(|out| machine.apply(stamp, command, out)))
            }
            (WithMeta::Meta(meta), MetaOr::Meta(command)) => MetaOr::Meta(meta.apply(command)),
            (_, MetaOr::Meta(_)) => MetaOr::Meta(MetaVerdict::Refused("this is not the meta cell".into())),
            (_, MetaOr::Cell(command)) => panic!("the meta cell got {command:?}"),
        }
    }

    fn receive(&mut self, stamp: Stamp, from: CellId, message: M::Message, out: &mut Out<Self>) {
        match self {
            WithMeta::Cell(machine) => {
                out.within(|out| machine.receive(stamp, from, message, out));
            }
            WithMeta::Meta(_) => panic!("the meta cell got {message:?} from {from}"),
        }
    }

    fn look_ahead<'a>(&self, coming: impl Iterator<Item = Coming<'a, Self::Command, M::Message>>) {
        if let WithMeta::Cell(machine) = self {
            machine.look_ahead(coming.filter_map(|next| match next {
                Coming::Command(MetaOr::Cell(command)) => Some(Coming::Command(command)),
                Coming::Command(MetaOr::Meta(_)) => None,
                Coming::Message(message) => Some(Coming::Message(message)),
            }));
        }
    }

    fn next_deadline(&self) -> Option<Stamp> {
        match self {
            WithMeta::Cell(machine) => machine.next_deadline(),
            WithMeta::Meta(_) => None,
        }
    }

    fn fire(&mut self, stamp: Stamp, out: &mut Out<Self>) {
        if let WithMeta::Cell(machine) = self {
            out.within(|out| machine.fire(stamp, out));
        }
    }

    fn freeze(&self) -> Self::Frozen {
        match self {
            WithMeta::Cell(machine) => FrozenWithMeta::Cell(machine.freeze()),
            WithMeta::Meta(meta) => FrozenWithMeta::Meta(meta.clone()),
        }
    }

    fn snapshot(frozen: &Self::Frozen) -> Chunks<'_> {
        match frozen {
            FrozenWithMeta::Cell(machine) => M::snapshot(machine),
            FrozenWithMeta::Meta(meta) => Box::new(iter::once_with(|| postcard::to_vec(meta).expect("plain data"))),
        }
    }

    fn restore(&self, bytes: &[u8]) -> Result<Self, String> {
        match self {
            WithMeta::Cell(machine) => machine.restore(bytes).map(WithMeta::Cell),
            WithMeta::Meta(_) => plain::read(bytes)
                .map(WithMeta::Meta)
                .map_err(|e| format!("the meta cell's snapshot is unreadable: {e}")),
        }
    }

    fn digest(&self) -> [u8; 32] {
        match self {
            WithMeta::Cell(machine) => machine.digest(),
            WithMeta::Meta(meta) => blake3::hash(&postcard::to_vec(meta).expect("plain data")).into(),
        }
    }

    fn avoids_hand_over(&self) -> bool {
        matches!(self, WithMeta::Cell(machine) if machine.avoids_hand_over())
    }

    fn history(&self) -> Option<&History> {
        match self {
            WithMeta::Cell(machine) => machine.history(),
            WithMeta::Meta(_) => None,
        }
    }

    fn history_mut(&mut self) -> Option<&mut History> {
        match self {
            WithMeta::Cell(machine) => machine.history_mut(),
            WithMeta::Meta(_) => None,
        }
    }

    fn frozen_history(frozen: &Self::Frozen) -> Option<&History> {
        match frozen {
            FrozenWithMeta::Cell(machine) => M::frozen_history(machine),
            FrozenWithMeta::Meta(_) => None,
        }
    }

    fn journal(&self) -> Option<&Journal> {
        match self {
            WithMeta::Cell(machine) => machine.journal(),
            WithMeta::Meta(_) => None,
        }
    }

    fn journal_mut(&mut self) -> Option<&mut Journal> {
        match self {
            WithMeta::Cell(machine) => machine.journal_mut(),
            WithMeta::Meta(_) => None,
        }
    }

    fn frozen_journal(frozen: &Self::Frozen) -> Option<&Journal> {
        match frozen {
            FrozenWithMeta::Cell(machine) => M::frozen_journal(machine),
            FrozenWithMeta::Meta(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn founding(cluster: &str) -> Founding {
        Founding {
            cluster: cluster.into(),
            cells: Cells::new(4).unwrap(),
            members: BTreeMap::new(),
            placement: BTreeMap::new(),
        }
    }

    #[test]
    fn a_cluster_is_founded_once() {
        let mut meta = Meta::default();
        assert_eq!(meta.apply(MetaCommand::Found(founding("a"))), MetaVerdict::Done(1));
        assert_eq!(meta.apply(MetaCommand::Found(founding("a"))), MetaVerdict::Done(1));
        assert!(matches!(meta.apply(MetaCommand::Found(founding("b"))), MetaVerdict::Refused(_)));
        assert_eq!(meta.founding().unwrap().cluster, "a");
    }

    #[test]
    fn a_record_is_written_only_over_the_version_that_was_expected() {
        let mut meta = Meta::default();
        let put = |value: u8, expect| MetaCommand::Put { space: "s".into(), key: vec![1], value: vec![value], expect };
        assert_eq!(meta.apply(put(7, Some(0))), MetaVerdict::Done(1));
        assert_eq!(meta.apply(put(8, Some(0))), MetaVerdict::Conflict(1));
        assert_eq!(meta.apply(put(9, Some(1))), MetaVerdict::Done(2));
        assert_eq!(meta.record("s", &[1]).unwrap().value, [9]);
        assert_eq!(meta.records("s").count(), 1);
        assert_eq!(meta.records("r").count() + meta.records("t").count(), 0);
        meta.apply(MetaCommand::Remove { space: "s".into(), key: vec![1] });
        assert!(meta.record("s", &[1]).is_none());
    }
}
