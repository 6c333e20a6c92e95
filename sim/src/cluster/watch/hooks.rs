//! The observer's implementation of the hooks in [`stakehold_raft::points`].

use std::{collections::BTreeSet, panic::Location};

use stakehold_raft::{
    CellId, RaftId,
    points::{Hooks, Kept, Witness},
    seal::KeyId,
};
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

use super::{ReplicaEntry, Watch, in_its_crate};
use crate::{cluster::timers, marks::SPELLS, oracles::Violation, rng};

/// How long one of the [`SPELLS`] lasts. Another may follow it.
const SPELL_US: u64 = 4_000_000;

impl Hooks for Watch {
    fn mistake(&self) -> Option<&str> {
        self.mistake.as_deref()
    }

    fn is_miniature(&self) -> bool {
        self.miniature
    }

    fn seldom(&self, name: &'static str) -> bool {
        let Some(node) = self.node.get().filter(|_| self.seldom.get() > 0) else { return false };
        if SPELLS.iter().any(|spell| spell.name == name) {
            let choice = |more| rng::of(self.choices, &[0x5BE1, u64::from(node.0), xxh3_64(name.as_bytes()), more]);
            return self.has_spells && choice(1 + (self.now_us.get() + choice(0) % SPELL_US) / SPELL_US) % 3 == 0;
        }
        let mut asked = self.asked.borrow_mut();
        let count = asked.entry((node, name)).or_default();
        *count += 1;
        let choice = rng::of(self.choices, &[0x5E1D, u64::from(node.0), xxh3_64(name.as_bytes()), *count]);
        let happens = choice % 1_000 < u64::from(self.seldom.get());
        if happens {
            self.note_here("seldom", &[xxh3_64(name.as_bytes())], || name.to_owned());
        }
        happens
    }

    fn reached(&self, name: &'static str) {
        match (name, self.node.get()) {
            ("wal.disk_full", Some(node)) => {
                self.full.borrow_mut().entry(node).or_insert(self.now_us.get());
                self.last_full.borrow_mut().insert(node, self.now_us.get());
            }
            ("gateway.busy_when_asked_again", Some(node)) => {
                self.shed.borrow_mut().insert(node, self.now_us.get());
            }
            ("snapshot.received", Some(node)) => {
                self.sent_snapshots.borrow_mut().insert(node);
            }
            ("settle.final_by_itself", _) => self.asked(|asked| asked.finalising(self.clock_ms.get())),
            ("busy.cell_refused", _) => self.refused_us.set(self.now_us.get()),
            ("wal.room_again", Some(node)) => {
                self.full.borrow_mut().remove(&node);
            }
            (_, Some(node)) if name.starts_with("move.") || name.starts_with("split.") => {
                self.stages.borrow_mut().push((node, name));
            }
            _ => {}
        }
        self.mark(name);
    }

    fn sealed(&self, key: KeyId, nonce: [u8; 24]) {
        if let Err(repeated) = self.nonces.record(key, nonce) {
            self.violated(Violation::new("Disk", repeated));
        }
    }

    fn halts(&self, (cell, replica): (CellId, RaftId)) -> bool {
        let mut halting = self.halting.borrow_mut();
        let Some(halted) = halting.get_mut(&(replica.node(), cell)) else { return false };
        *halted = true;
        self.applying.borrow_mut().entry = None;
        self.note_here("halt", &[u64::from(cell.0)], || {
            self.cells_of(cell).iter().map(|cell| cell.to_string()).collect::<Vec<_>>().join(", ")
        });
        true
    }

    fn applying(&self, witness: Witness<'_>) {
        let mut applying = self.applying.borrow_mut();
        let Witness { replica, cell, term, index, .. } = witness;
        applying.entry = Some(ReplicaEntry { node: replica.node(), cell, term, index });
        applying.batch.clear();
        applying.batch.extend_from_slice(witness.batch.unwrap_or_default());
    }

    fn applied(&self, witness: Witness<'_>) {
        self.entry_applied(&witness, witness.batch.map(|_| witness).as_slice());
    }

    fn applied_in_group(&self, entry: Witness<'_>, steps: &[Witness<'_>]) {
        self.entry_applied(&entry, steps);
    }

    fn split(&self, entry: Witness<'_>, cells: &BTreeSet<CellId>) {
        self.split_applied(&entry, cells);
    }

    fn members(&self, entry: Witness<'_>, voters: &[BTreeSet<RaftId>]) {
        let checked = self.replicas.borrow_mut().committed(entry.cell, entry.index, voters);
        checked.unwrap_or_else(|violation| self.violated(violation));
    }

    fn kept(&self, replica @ (group, id): (CellId, RaftId), kept: Kept) {
        match kept {
            Kept::Entries { through: Some(through) } => {
                self.clocks.borrow_mut().kept(self.now_us.get(), group, through)
            }
            Kept::Opened { .. } => {
                if self.replicas.borrow_mut().opened(group, id) && self.is_elastic {
                    self.memory.borrow_mut().allow_new(replica);
                }
            }
            Kept::Deleted => {
                self.note_here("delete", &[u64::from(group.0)], || format!("{id} of {group}"));
                let checked = self.replicas.borrow_mut().deleted(group, id);
                checked.unwrap_or_else(|violation| self.violated(violation));
            }
            Kept::Vote(_) | Kept::Entries { through: None } | Kept::Truncated { .. } => {}
        }
        let heard = self.memory.borrow_mut().hear(replica, kept);
        if let Err(violation) = heard {
            self.violated(violation);
        }
    }

    fn taken_in(&self, request: u64) {
        self.asked(|asked| asked.calls.taken_in(request, self.now_us.get()));
    }

    fn waits(&self, until: Instant) {
        timers::set(until);
    }

    fn timer(&self, set: &'static Location<'static>) {
        // The location stays out of the digest, so that moving code does not change it.
        self.note_here("timer", &[], || format!("set in {}:{}", in_its_crate(set.file()), set.line()));
    }

    fn now_ms(&self) -> u64 {
        self.clock_ms.get()
    }

    fn node_random(&self) -> u64 {
        rng::of(self.choices, &[0x4A4D, self.node.get().map_or(0, |node| u64::from(node.0))])
    }
}
