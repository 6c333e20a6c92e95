//! The operator runs `recover-group` on copies of some nodes' disks, as a power loss would leave them. The cluster itself
//! goes on.
//!
//! A group that is said to have its majority must have all that was committed, and if all have one, the cells must agree.
//! Whatever the command accepts must conserve money, and must not pay a withdrawal twice.

use std::{collections::BTreeMap, sync::Arc};

use stakehold_actors::{
    domain::{cell::Cell, past::format},
    shell::{Hold, kernel::machines, recovery},
};
use stakehold_raft::{
    CellId, HostConfig, NodeId,
    disk::{Faults, MemDisk},
    host::Survivors,
    seam::World,
};

use super::{
    Run, encryption,
    shipper::{
        restores::check_prepared,
        successor::{Successor, apart, lone_world},
    },
};
use crate::{
    cluster::{EPOCH_MS, node::tuned_cell},
    oracles::{Violation, ensure},
    plan::Setup,
    rng,
};

struct Drill<'a> {
    setup: &'a Setup,
    now_us: u64,
    disks: Vec<(NodeId, MemDisk, HostConfig)>,
    /// Each cell's committed postings. `None` if some disk has silently lost what was synced.
    committed: Option<BTreeMap<CellId, u64>>,
    successor: Option<Successor<'a>>,
}

impl Run {
    pub(super) fn recover_group(&mut self, survivors: &[u16]) {
        let seed = rng::of(self.setup.choices, &[0x2EC0, self.now]);
        let nodes = || self.nodes.values().filter(|node| survivors.contains(&node.id.0));
        let disks = nodes().map(|node| {
            let (disk, keys) = (node.disk.copy(), encryption::keys_of(&self.setup, node.id, node.lives));
            disk.set_faults(Faults::default());
            disk.crash(seed);
            (node.id, disk, HostConfig { keys, found: false, ..self.config.clone() })
        });
        let postings = self.watch.books(|books| books.cells.all().map(|id| (id, books.cell(id).postings())).collect());
        let drill = Drill {
            setup: &self.setup,
            now_us: self.now,
            disks: disks.collect(),
            committed: (!self.damaged).then_some(postings),
            successor: self.payers.as_ref().map(|payers| Successor { setup: &self.setup, provider: &payers.provider }),
        };
        self.watch.note("recover-group", None, &[], || format!("from {survivors:?}"));
        match apart(&self.setup, seed, || drill.run(seed)) {
            Ok(mark) => self.watch.mark(mark),
            Err(found) => {
                let message = format!("`recover-group` from the nodes {survivors:?}: {}", found.message);
                self.watch.violated(Violation::new(found.oracle, message));
            }
        }
    }
}

impl Drill<'_> {
    /// Returns the mark of the outcome.
    async fn run(&self, seed: u64) -> Result<&'static str, Violation> {
        let Some((_, _, config)) = self.disks.first() else { return Ok("recover.refused") };
        let refuse = |why: String| match self.committed {
            Some(_) => Err(Violation::new("Backup", why)),
            None => Ok("recover.refused"),
        };
        let mut survivors = Survivors::default();
        for (node, disk, config) in &self.disks {
            let world = World { node: *node, disk: Arc::new(disk.boot()), ..lone_world(seed, self.now_us) };
            if let Err(why) = survivors.add(&world, config).await {
                return refuse(why);
            }
        }
        let journal = self.setup.tuning.journal;
        let make = machines(config.cells, format::NEWEST, move |id, cells| tuned_cell(id, cells, journal));
        let (groups, cut) = match survivors.replay(config, make).await {
            Ok(replayed) => replayed,
            Err(why) => return refuse(why),
        };
        let whole = || groups.iter().filter(|group| group.has_quorum).flat_map(|group| &group.cells);
        let mut cut = match cut {
            Ok(cut) => cut,
            Err(why) if whole().count() > usize::from(config.cells.count()) => return refuse(why),
            Err(_) => return Ok("recover.refused"),
        };
        for (id, committed) in whole().filter_map(|id| Some((*id, *self.committed.as_ref()?.get(id)?))) {
            let found = cut.get(id).map_or(0, |replica| Cell::postings(replica.machine().cell()));
            ensure!(found >= committed, "Backup", "{id} has a majority, and {found} of its {committed} postings");
        }
        let doubtful = groups.iter().filter(|group| !group.has_quorum && group.group != CellId::META);
        let Some(at) = doubtful.map(|group| group.stamp).min() else { return Ok("recover.not_needed") };
        check_prepared(&mut cut, None, &Hold { cluster: String::new(), at }, EPOCH_MS + self.now_us / 1_000)?;
        if let Some(successor) = self.successor {
            recovery::expect_provider(&mut cut);
            match successor.operate(seed, &cut, &survivors).await {
                // A replica that was moving in has the log, and not the archive yet.
                Err(found) if found.message.starts_with("no surviving node has volume") => {
                    return Ok("recover.refused");
                }
                outcome => outcome?,
            }
        }
        Ok("recover.without_a_majority")
    }
}
