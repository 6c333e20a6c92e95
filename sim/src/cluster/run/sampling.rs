//! Samples node state between windows, mainly leadership. Some samples serve only the trace.

use std::collections::BTreeMap;

use stakehold_actors::{domain::types::Minor, shell::kernel::Kernel};
use stakehold_raft::{CellId, Machine, NodeId};

use super::Run;
use crate::{
    cluster::{EPOCH_MS, node::SimNode},
    oracles::Violation,
};

/// For so long a node may be seen whose log has just failed.
const GOES_ON_US: u64 = 100_000;
/// So late a deadline may fire when nothing gets in its way: its leader proposes it, and a quorum takes it in.
const OVERDUE_MS: u64 = 300;

impl Run {
    /// While nothing gets in the way, what falls due is done.
    fn look_at_deadlines(&self) {
        if self.now >= self.calm_until || self.setup.net.has_late_frames() {
            return;
        }
        if let Some(overdue) = self.overdue() {
            self.watch.violated(Violation::new("L1", format!("{overdue}, and nothing gets in its way")));
        }
    }

    /// A deadline that has not fired by now, by a clock that is right, in a sentence.
    pub(super) fn overdue(&self) -> Option<String> {
        let now_ms = EPOCH_MS + self.now / 1_000;
        let (cell, late) = self.watch.books(|books| {
            let late = |cell| Some((cell, now_ms.checked_sub(books.cell(cell).next_deadline()?)?));
            books.cells.all().filter_map(late).find(|(_, late)| *late > self.setup.tuning.stretched(OVERDUE_MS))
        })?;
        Some(format!("a deadline of {cell} is {late} ms overdue"))
    }

    pub(super) fn look_at_leaders(&mut self) {
        self.look_at_deadlines();
        let (mut leading, mut failing) = (BTreeMap::new(), BTreeMap::new());
        for (id, node) in &self.nodes {
            let Some(kernel) = node.kernel() else { continue };
            self.look_at_room(*id, kernel);
            if self.look_at_disk(*id, node) {
                failing.insert(*id, self.failing.get(id).copied().unwrap_or(self.now));
            }
            for group in kernel.host.replicas() {
                let lead = group.leadership();
                if lead.leading {
                    self.watch.leads(group.id(), lead.term, *id);
                    leading.insert((*id, group.id()), lead.term);
                }
            }
        }
        self.failing = failing;
        self.tell_leads(&leading);
    }

    /// A node whose log could not be written does not go on. Whether this is one, and runs.
    fn look_at_disk(&self, id: NodeId, node: &SimNode) -> bool {
        let runs = node.life.as_ref().is_some_and(|life| !life.paused);
        let failed = node.disk.failed().into_iter().find(|name| runs && name.ends_with(".wal"));
        if let (Some(name), Some(since)) = (&failed, self.failing.get(&id))
            && self.now > since + GOES_ON_US
        {
            let message = format!("{id} goes on, and {name} could not be written since {since} us");
            self.watch.violated(Violation::new("Raft", message));
        }
        failed.is_some()
    }

    /// No cell takes in more than it has room for, and an eighth of that again for what only operators say.
    fn look_at_room(&self, id: NodeId, kernel: &Kernel) {
        let calls = self.setup.tuning.calls_per_cell;
        let most = calls + calls.div_ceil(8);
        if let Some((cell, calls)) = kernel.exchange.under_way().find(|(_, calls)| *calls > most) {
            let message = format!("{id} has {calls} calls under way for {cell}, which has room for {most}");
            self.watch.violated(Violation::new("Gateway", message));
        }
    }

    /// Who leads no longer what it led, and who does so again in the same term.
    fn tell_leads(&mut self, leading: &BTreeMap<(NodeId, CellId), u64>) {
        for ((id, cell), (term, still)) in &mut self.leading {
            let leads = leading.get(&(*id, *cell)) == Some(term);
            if leads != *still {
                let (kind, numbers) = (if leads { "lead" } else { "unlead" }, [u64::from(cell.0), *term]);
                self.watch.note(kind, Some(*id), &numbers, || format!("{cell} in term {term}"));
                *still = leads;
            }
        }
        self.leading.extend(leading.iter().map(|(key, term)| (*key, (*term, true))));
    }

    // -- for whoever reads the trace: nothing here depends on it --

    /// How much has left one cell and is not in another yet, in minor units: collections count −.
    pub(super) fn tell_money(&self) {
        let between = self.config.cells.all().map(|id| self.watch.books(|books| books.cell(id).totals().transit));
        let between = i64::try_from(between.sum::<i128>()).unwrap_or(i64::MAX);
        self.watch.note("money", None, &[between.cast_unsigned()], || format!("{} between cells", Minor(between)));
    }
}
