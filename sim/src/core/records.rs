//! Checks the meta cell against a plain list, with foundings, members, placements and small records repeated in random
//! order. One of its two replicas is occasionally rebuilt from the other's snapshot.
//!
//! It has its own random stream, so it does not affect the rest of the episode.

use stakehold_actors::domain::cell::Cell;
use stakehold_raft::{
    CellId, Cells, NodeId,
    meta::{Founding, Member, Meta, MetaCommand, MetaOr, MetaVerdict, Record, WithMeta},
    replica::{Batch, Item, Origin, Outcome, Replica},
};

use crate::{
    oracles::{Violation, ensure},
    rng::{self, Rng},
};

const COMMANDS: u64 = 150;
/// Names its dice.
const RECORDS: u64 = 0x3E_7A;
/// One begins like another, and so do the keys.
const SPACES: [&str; 3] = ["role", "roles", "token"];
const KEYS: [&[u8]; 4] = [&[], &[0], &[0, 0], &[255]];

type Machinery = WithMeta<Cell>;

/// What the meta cell should hold, written to be obviously right.
#[derive(Default)]
struct Model {
    founding: Option<Founding>,
    records: Vec<(&'static str, &'static [u8], Record)>,
}

/// What is asked of the meta cell.
#[derive(Clone, Debug)]
enum Call {
    Found(Founding),
    Member(NodeId, Member),
    Placement(CellId, Vec<NodeId>),
    Put(&'static str, &'static [u8], u8, Option<u64>),
    Remove(&'static str, &'static [u8]),
}

/// What the answer must be.
#[derive(Debug)]
enum Answer {
    /// The record's version now.
    Version(u64),
    /// It was done; the number of changes is nobody's business.
    Done,
    Conflict(u64),
    Refused,
}

impl Answer {
    fn is(&self, verdict: &MetaVerdict) -> bool {
        match (self, verdict) {
            (Answer::Version(expected), MetaVerdict::Done(version)) => expected == version,
            (Answer::Conflict(expected), MetaVerdict::Conflict(version)) => expected == version,
            (Answer::Done, MetaVerdict::Done(_)) | (Answer::Refused, MetaVerdict::Refused(_)) => true,
            _ => false,
        }
    }
}

impl Model {
    fn version(&self, space: &str, key: &[u8]) -> u64 {
        self.records.iter().find(|(s, k, _)| *s == space && *k == key).map_or(0, |(.., record)| record.version)
    }

    fn told(&mut self, call: &Call) -> Answer {
        match (call, &mut self.founding) {
            (Call::Found(founding), None) => {
                self.founding = Some(founding.clone());
                Answer::Done
            }
            (Call::Found(founding), Some(there)) if founding == there => Answer::Done,
            (Call::Member(node, member), Some(there)) => {
                there.members.insert(*node, member.clone());
                Answer::Done
            }
            (Call::Placement(cell, nodes), Some(there)) => {
                there.placement.insert(*cell, nodes.clone());
                Answer::Done
            }
            (Call::Found(_) | Call::Member(..) | Call::Placement(..), _) => Answer::Refused,
            (Call::Put(space, key, value, expect), _) => {
                let there = self.version(space, key);
                if expect.is_some_and(|expect| expect != there) {
                    return Answer::Conflict(there);
                }
                self.records.retain(|(s, k, _)| (s, k) != (space, key));
                self.records.push((space, key, Record { version: there + 1, value: vec![*value] }));
                Answer::Version(there + 1)
            }
            (Call::Remove(space, key), _) => {
                self.records.retain(|(s, k, _)| (s, k) != (space, key));
                Answer::Version(0)
            }
        }
    }

    /// Everything that can be seen of it.
    fn look(&self, meta: &Meta) -> Result<(), Violation> {
        ensure!(
            meta.founding() == self.founding.as_ref(),
            "Reference",
            "the meta cell's founding is {:?}, and should be {:?}",
            meta.founding(),
            self.founding
        );
        for space in SPACES {
            let mut expected: Vec<(&[u8], &Record)> =
                self.records.iter().filter(|(s, ..)| *s == space).map(|(_, key, record)| (*key, record)).collect();
            expected.sort_by_key(|(key, _)| *key);
            let found: Vec<(&[u8], &Record)> = meta.records(space).collect();
            ensure!(found == expected, "Reference", "the records of {space} are {found:?}, and should be {expected:?}");
            for key in KEYS {
                let (found, listed) = (meta.record(space, key), expected.iter().find(|(k, _)| *k == key));
                let listed = listed.map(|(_, record)| *record);
                ensure!(found == listed, "Reference", "{space} {key:?} is {found:?}, and should be {listed:?}");
            }
        }
        Ok(())
    }
}

fn call(rng: &mut Rng, model: &Model) -> Call {
    let node = NodeId(1 + rng.below(3) as u16);
    let (space, key) = (*rng.pick(&SPACES), *rng.pick(&KEYS));
    match rng.below(20) {
        0 => Call::Found(Founding {
            cluster: rng.pick(&["this one", "another"]).to_string(),
            cells: Cells::new(2).expect("a power of two"),
            members: [].into(),
            placement: [].into(),
        }),
        1 => Call::Member(node, Member { incarnation: 0, zone: "z".into(), weight: rng.below(100) as u32 }),
        2 => Call::Placement(CellId(rng.below(2) as u16), vec![node]),
        3..7 => Call::Remove(space, key),
        _ => {
            let there = model.version(space, key);
            let expect = *rng.pick(&[None, Some(there), Some(there), Some(there + 1), Some(0)]);
            Call::Put(space, key, rng.below(256) as u8, expect)
        }
    }
}

fn command(call: Call) -> MetaCommand {
    let named = |space: &str, key: &[u8]| (space.to_owned(), key.to_owned());
    match call {
        Call::Found(founding) => MetaCommand::Found(founding),
        Call::Member(node, member) => MetaCommand::SetMember(node, member),
        Call::Placement(cell, nodes) => MetaCommand::SetPlacement(cell, nodes),
        Call::Put(space, key, value, expect) => {
            let (space, key) = named(space, key);
            MetaCommand::Put { space, key, value: vec![value], expect }
        }
        Call::Remove(space, key) => {
            let (space, key) = named(space, key);
            MetaCommand::Remove { space, key }
        }
    }
}

fn apply(replica: &mut Replica<Machinery>, call: &Call) -> Option<MetaVerdict> {
    let items = vec![Item::Command(MetaOr::Meta(command(call.clone())))];
    let applied = replica.apply(Batch { stamp: 0, origin: Origin::default(), acks: vec![], items });
    match applied.outcomes.into_iter().next() {
        Some(Outcome::Verdict(MetaOr::Meta(verdict))) => Some(verdict),
        _ => None,
    }
}

/// The meta cell's part of the episode of this seed.
///
/// # Errors
/// The first violation.
pub(super) fn episode(seed: u64) -> Result<(), Violation> {
    let mut rng = Rng::new(rng::of(seed, &[RECORDS]));
    let mut model = Model::default();
    let new = || Replica::new(CellId::META, Machinery::Meta(Meta::default()));
    let mut replicas = [new(), new()];
    let cells = Cells::new(1).expect("a power of two");
    let mut other = Replica::new(CellId(0), Machinery::Cell(Cell::new(CellId(0), cells)));
    for _ in 0..COMMANDS {
        let call = call(&mut rng, &model);
        let answer = model.told(&call);
        for replica in &mut replicas {
            let verdict = apply(replica, &call);
            ensure!(
                verdict.as_ref().is_some_and(|verdict| answer.is(verdict)),
                "Reference",
                "{call:?} was answered with {verdict:?} by the meta cell, and should be with {answer:?}"
            );
            model.look(replica.machine().meta())?;
        }
        let elsewhere = apply(&mut other, &call);
        let refused = matches!(elsewhere, Some(MetaVerdict::Refused(_)));
        ensure!(refused, "Reference", "a cell of wallets and markets answered {call:?} with {elsewhere:?}");
        if rng.percent(5) {
            let [first, second] = &mut replicas;
            let bytes: Vec<u8> = first.freeze().snapshot().flatten().collect();
            *second = second.restore(&bytes).map_err(|error| Violation::new("I7", error))?;
        }
        let [first, second] = &replicas;
        ensure!(first.digest() == second.digest(), "I7", "two replicas of the meta cell differ after {call:?}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_model_and_the_meta_cell_agree() {
        for seed in 0..200 {
            assert_eq!(episode(seed), Ok(()), "seed {seed}");
        }
    }
}
