//! Reports the application of an entry to the simulator's [hooks](crate::points).

use std::any::Any;

use bytes::Bytes;
use serde::Serialize;

use super::{applier::Entry, codec::BATCH, state::LogPosition, types::Payload};
use crate::{
    cell_set::{Split, Steps},
    ids::{CellId, RaftId},
    machine::Machine,
    plain,
    points::{self, Witness},
    replica::Batch,
};

pub(super) struct Report {
    replica: (CellId, RaftId),
    at: LogPosition,
    body: Option<Bytes>,
    /// The encoded batch of each step. `None` in a group of one cell, whose only step is the entry.
    batches: Option<Vec<Vec<u8>>>,
}

impl Report {
    pub fn begin(replica: (CellId, RaftId), at: LogPosition, entry: &Entry, is_shared: bool) -> Self {
        let body = match entry {
            Entry::Normal(Payload(body)) if body[0] == BATCH => Some(body.slice(1..)),
            _ => None,
        };
        let report = Self { replica, at, body, batches: is_shared.then(Vec::new) };
        points::applying(report.entry());
        if let Entry::Membership(membership) = entry {
            points::members(report.entry(), membership.get_joint_config());
        }
        report
    }

    fn entry(&self) -> Witness<'_> {
        let ((cell, replica), LogPosition { term, index }) = (self.replica, self.at);
        Witness { replica, cell, term, index, batch: self.body.as_deref(), applied: None }
    }

    /// Reports the group's latest split, if this entry made it.
    pub fn split(&self, latest: Option<&Split>) {
        if let Some(split) = latest.filter(|split| split.index == self.at.index) {
            points::split(self.entry(), &split.cells);
        }
    }

    pub fn step<C: Serialize>(&mut self, batch: &Batch<C>) {
        if let Some(batches) = &mut self.batches {
            batches.push(plain::write(batch, Vec::new()));
        }
    }

    pub fn finish<M: Machine>(self, steps: &Steps<M>) {
        let entry = self.entry();
        let mut steps =
            steps.iter().map(|(cell, applied)| Witness { cell: *cell, applied: Some(applied as &dyn Any), ..entry });
        let Some(batches) = &self.batches else { return points::applied(steps.next().unwrap_or(entry)) };
        let steps: Vec<_> = steps.zip(batches).map(|(step, batch)| Witness { batch: Some(batch), ..step }).collect();
        points::applied_in_group(entry, &steps);
    }
}
