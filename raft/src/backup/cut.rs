//! All cells of a cluster at a consistent cut, in memory.

use std::collections::BTreeMap;

use crate::{
    ids::CellId,
    machine::{Machine, Out, Stamp},
    replica::{Batch, Item, Origin, Replica},
};

/// Rounds of deliveries after which the cells are taken to send messages for ever.
const ROUNDS_MAX: usize = 10_000;

/// Cells whose streams agree (invariant I3). A message that is on its way is in its sender's outbox.
pub struct Cut<M: Machine> {
    replicas: BTreeMap<CellId, Replica<M>>,
}

impl<M: Machine> std::fmt::Debug for Cut<M> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cut").field("cells", &self.replicas.keys()).finish()
    }
}

impl<M: Machine> Cut<M> {
    /// # Errors
    /// Names a stream whose ends disagree.
    pub fn new(replicas: impl IntoIterator<Item = Replica<M>>) -> Result<Self, String> {
        let replicas: BTreeMap<_, _> = replicas.into_iter().map(|replica| (replica.id(), replica)).collect();
        for (from, sender) in &replicas {
            if let Some(to) = replicas.values().find(|receiver| !sender.agrees_with(receiver.acknowledgement(*from))) {
                return Err(format!("I3: {from} and {} disagree on the stream between them", to.id()));
            }
        }
        Ok(Self { replicas })
    }

    pub fn get(&self, cell: CellId) -> Option<&Replica<M>> {
        self.replicas.get(&cell)
    }

    /// By ascending id.
    pub fn iter(&self) -> impl Iterator<Item = &Replica<M>> {
        self.replicas.values()
    }

    /// Changes every machine outside its log. `change` gets the cell's time, which advances to `now` first.
    pub fn change(&mut self, now: Stamp, mut change: impl FnMut(CellId, Stamp, &mut M, &mut Out<M>)) {
        for (cell, replica) in &mut self.replicas {
            replica.change(now, |stamp, machine, out| change(*cell, stamp, machine, out));
        }
    }

    /// Delivers and acknowledges all messages, without advancing time. The cells can then be grouped in any way.
    ///
    /// # Errors
    /// If a cell refuses a delivery, or the cells do not stop sending.
    pub fn drain(&mut self) -> Result<(), String> {
        for _ in 0..ROUNDS_MAX {
            let waiting = |(from, replica): (&CellId, &Replica<M>)| {
                Vec::from_iter(replica.outbox_depths().map(|(to, ..)| (*from, to)))
            };
            let streams: Vec<(CellId, CellId)> = self.replicas.iter().flat_map(waiting).collect();
            if streams.is_empty() {
                return Ok(());
            }
            for (from, to) in streams {
                self.deliver(from, to).ok_or_else(|| format!("{to} refuses the messages of {from}"))?;
            }
        }
        Err("the cells do not stop sending messages to each other".into())
    }

    fn deliver(&mut self, from: CellId, to: CellId) -> Option<()> {
        let batch = |acks, items| Batch { stamp: 0, origin: Origin::default(), acks, items };
        let delivery = self.replicas[&from].outgoing(to, 0, usize::MAX)?;
        let receiver = self.replicas.get_mut(&to)?;
        receiver.apply(batch(Vec::new(), vec![Item::Deliver(delivery)]));
        let ack = receiver.acknowledgement(from);
        let sender = self.replicas.get_mut(&from)?;
        sender.apply(batch(vec![ack], Vec::new()));
        (sender.last_sent(to) == ack.through).then_some(())
    }
}
