//! The network between nodes, modelled on QUIC.
//!
//! On one connection, frames of a class arrive in order or not at all. Packet loss delays a frame. A cut link is silent
//! until the connection times out, loses its frames in flight and is re-established. With a one-way cut, the side that
//! receives nothing times out first. A crash loses the frames that were unsent or awaiting retransmission.
//!
//! `tests/quic.rs` checks the real mesh against this contract. The network is worse only if a plan asks for
//! [`disorder`].

mod bottleneck;
mod disorder;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use stakehold_raft::{NodeId, seam::Class};

use self::bottleneck::Bottleneck;
use crate::{plan::Net, rng};

/// After so much silence a connection is given up (as the mesh's idle time-out says).
const IDLE_US: u64 = 1_500_000;
/// The side that still hears gives it up at least so much later, and up to twice that.
const HALF_OPEN_US: u64 = 800_000;
/// A lost packet costs this much more, and up to four times that.
const RESEND_US: u64 = 20_000;
/// So much later a frame comes at most for that.
pub(crate) const RESENT_WITHIN_US: u64 = RESENDS * RESEND_US;
const RESENDS: u64 = 4;

/// A frame under way.
#[derive(Clone, Debug)]
pub struct Flight {
    pub from: NodeId,
    pub to: NodeId,
    pub class: Class,
    pub frame: Bytes,
    /// The connection it is on; each node has two with each other, one of them for bulk.
    connection: u64,
}

/// Something that the wires tell the driver.
#[derive(Debug, PartialEq, Eq)]
pub enum Change {
    Connected(NodeId, NodeId),
    Disconnected(NodeId, NodeId),
    /// The first has given up its connection with the second, who has not, or has done so before.
    GivenUp(NodeId, NodeId),
    /// The first has lost its connection for bulk with the second; the other one stays.
    BulkLost(NodeId, NodeId),
}

#[derive(Debug, Default)]
struct Pair {
    /// The number of the present connection, if it is up.
    up: Option<u64>,
    /// That for bulk, while the other is up.
    bulk: u64,
    /// Who has not yet noticed that the one for bulk was lost, and when it will.
    bulk_lost: Option<(NodeId, u64)>,
    /// When it will be tried again.
    retry_at: u64,
    /// Since when either side has heard nothing.
    silent_since: Option<u64>,
    /// Who has given it up alone, and when the other will at the latest.
    half_open: Option<(NodeId, u64)>,
    more_us: u64,
    /// Until then frames that were sent while it was slow hold up those behind them.
    late_until: u64,
    /// When the last frame of each direction and class arrives: the next comes no earlier.
    last: [[u64; Class::ALL.len()]; 2],
    /// Frames so far, in each direction.
    sent: [u64; 2],
}

#[derive(Debug)]
pub struct Wires {
    net: Net,
    choices: u64,
    nodes: Vec<NodeId>,
    pairs: BTreeMap<(NodeId, NodeId), Pair>,
    cuts: BTreeSet<(NodeId, NodeId)>,
    alive: BTreeSet<NodeId>,
    /// By arrival; the number keeps the order of sending.
    flights: BTreeMap<(u64, u64), Flight>,
    /// Frames that are stuck behind a cut or before a paused node.
    stuck: BTreeMap<(NodeId, NodeId), Vec<Flight>>,
    /// From whom to whom; none, where links carry any amount.
    bottlenecks: BTreeMap<(NodeId, NodeId), Bottleneck>,
    paused: BTreeSet<NodeId>,
    /// Frames that never arrive, until somebody asks.
    lost: VecDeque<Flight>,
    count: u64,
    connections: u64,
}

fn pair(a: NodeId, b: NodeId) -> (NodeId, NodeId) {
    (a.min(b), a.max(b))
}

/// How long a frame takes on a link that was not made slower.
fn latency_us(net: Net, choice: u64) -> u64 {
    let us = net.least_us + choice % (net.most_us - net.least_us + 1);
    let is_lost = (choice >> 32) % 1_000 < u64::from(net.lost);
    if is_lost { us + RESEND_US * (1 + (choice >> 48) % RESENDS) } else { us }
}

impl Wires {
    pub fn new(net: Net, choices: u64, nodes: impl IntoIterator<Item = NodeId>) -> Self {
        let nodes: Vec<NodeId> = nodes.into_iter().collect();
        let pairs = nodes.iter().flat_map(|a| nodes.iter().filter(move |b| a < b).map(move |b| (*a, *b)));
        Self {
            net,
            choices,
            pairs: pairs.map(|key| (key, Pair::default())).collect(),
            nodes,
            cuts: BTreeSet::new(),
            alive: BTreeSet::new(),
            flights: BTreeMap::new(),
            stuck: BTreeMap::new(),
            bottlenecks: BTreeMap::new(),
            paused: BTreeSet::new(),
            lost: VecDeque::new(),
            count: 0,
            connections: 0,
        }
    }

    pub fn send(&mut self, now: u64, from: NodeId, to: NodeId, class: Class, frame: Bytes) {
        let Some(pair) = self.pairs.get(&pair(from, to)) else { return };
        let connection = pair.connection(class);
        let flight = Flight { from, to, class, frame, connection: connection.unwrap_or(0) };
        match (connection, self.net.kb_per_s) {
            (None, _) => self.lost.push_back(flight),
            (Some(_), None) => self.schedule(now, flight),
            (Some(_), Some(rate)) => {
                self.bottlenecks.entry((from, to)).or_insert_with(|| Bottleneck::new(rate)).push(now, flight)
            }
        }
    }

    /// What has got through its bottleneck goes on its way.
    fn let_through(&mut self, now: u64) {
        while let Some((at, flight)) = self.bottlenecks.values_mut().find_map(|bottleneck| bottleneck.pop(now)) {
            self.schedule(at, flight);
        }
    }

    /// Frames of these classes that have not left one node for the other never will.
    fn lose_the_unsent(&mut self, way: (NodeId, NodeId), classes: &[Class]) {
        if let Some(bottleneck) = self.bottlenecks.get_mut(&way) {
            classes.iter().for_each(|class| self.lost.extend(bottleneck.drain(*class)));
        }
    }

    /// Whether frames wait for their turn between the two.
    fn is_jammed(&self, a: NodeId, b: NodeId) -> bool {
        [(a, b), (b, a)].iter().filter_map(|way| self.bottlenecks.get(way)).any(|bottleneck| !bottleneck.is_empty())
    }

    fn schedule(&mut self, now: u64, flight: Flight) {
        let (from, to) = (flight.from, flight.to);
        let pair = self.pairs.get_mut(&pair(from, to)).expect("both are nodes");
        let way = usize::from(from > to);
        pair.sent[way] += 1;
        let choice = rng::of(self.choices, &[u64::from(from.0), u64::from(to.0), pair.sent[way]]);
        let due = now + latency_us(self.net, choice) + pair.more_us;
        if pair.more_us > 0 {
            pair.late_until = pair.late_until.max(due);
        }
        let last = &mut pair.last[way][flight.class as usize];
        *last = due.max(*last);
        let due = *last;
        if let Some(later_us) = disorder::comes_again_us(self.net, flight.class, choice) {
            self.launch(due + later_us, flight.clone());
        }
        self.launch(due + disorder::held_back_us(self.net, choice), flight);
    }

    fn launch(&mut self, due: u64, flight: Flight) {
        self.count += 1;
        self.flights.insert((due, self.count), flight);
    }

    /// The next frame that has arrived by `now`.
    pub fn arrived(&mut self, now: u64) -> Option<Flight> {
        loop {
            let (due, _) = *self.flights.first_key_value()?.0;
            if due > now {
                return None;
            }
            let (_, flight) = self.flights.pop_first()?;
            let (from, to) = (flight.from, flight.to);
            let connection = self.pairs[&pair(from, to)].connection(flight.class);
            if connection != Some(flight.connection) || !self.alive.contains(&to) {
                self.lost.push_back(flight);
                continue;
            }
            let waiting = self.stuck.get(&(from, to)).is_some_and(|stuck| !stuck.is_empty());
            if self.cuts.contains(&(from, to)) || self.paused.contains(&to) || waiting {
                self.stuck.entry((from, to)).or_default().push(flight);
                continue;
            }
            return Some(flight);
        }
    }

    /// The next frame of which it is known now that it never arrives.
    pub fn lost(&mut self) -> Option<Flight> {
        self.lost.pop_front()
    }

    /// The nodes whose pulse does not reach `to`. A paused node counts as busy.
    pub(super) fn without_pulse(&self, to: NodeId) -> impl Iterator<Item = NodeId> {
        self.nodes.iter().copied().filter(move |from| !self.alive.contains(from) || self.cuts.contains(&(*from, to)))
    }

    /// Whether neither hears the other.
    pub(crate) fn are_apart(&self, a: NodeId, b: NodeId) -> bool {
        self.cuts.contains(&(a, b)) && self.cuts.contains(&(b, a))
    }

    /// Whether anything between the two is not as it should be.
    pub(crate) fn is_bad(&self, a: NodeId, b: NodeId) -> bool {
        self.more_us(a, b) > 0 || self.is_cut(a, b) || self.is_jammed(a, b)
    }

    /// By how much the link between the two was made slower, in virtual microseconds.
    pub(crate) fn more_us(&self, a: NodeId, b: NodeId) -> u64 {
        self.pairs.get(&pair(a, b)).map_or(0, |pair| pair.more_us)
    }

    /// Whether either does not hear the other.
    pub fn is_cut(&self, a: NodeId, b: NodeId) -> bool {
        self.cuts.contains(&(a, b)) || self.cuts.contains(&(b, a))
    }

    /// The number of the connection between the two, if they have one and nothing is wrong with it.
    pub fn open(&self, now: u64, a: NodeId, b: NodeId) -> Option<u64> {
        let is_clear = |pair: &&Pair| pair.half_open.is_none() && pair.late_until <= now;
        self.pairs.get(&pair(a, b)).filter(is_clear)?.up.filter(|_| !self.is_bad(a, b))
    }

    // -- faults --

    pub fn cut(&mut self, now: u64, from: NodeId, to: NodeId) {
        self.cuts.insert((from, to));
        self.silence(now, from, to);
    }

    fn silence(&mut self, now: u64, a: NodeId, b: NodeId) {
        if let Some(pair) = self.pairs.get_mut(&pair(a, b)) {
            pair.silent_since.get_or_insert(now);
        }
    }

    pub(crate) fn heal(&mut self, now: u64, from: NodeId, to: NodeId) {
        self.cuts.remove(&(from, to));
        self.unsilence(now, from, to);
    }

    /// If nothing stands between the two any more, what was stuck goes on.
    fn unsilence(&mut self, now: u64, a: NodeId, b: NodeId) {
        let stands = |from: NodeId, to: NodeId| {
            self.cuts.contains(&(from, to)) || self.paused.contains(&to) || !self.alive.contains(&to)
        };
        if stands(a, b) || stands(b, a) {
            return;
        }
        if let Some(pair) = self.pairs.get_mut(&pair(a, b)) {
            pair.silent_since = None;
        }
        for key in [(a, b), (b, a)] {
            for flight in self.stuck.remove(&key).unwrap_or_default() {
                self.schedule(now, flight);
            }
        }
    }

    pub(crate) fn heal_all(&mut self, now: u64) {
        self.cuts.clear();
        for pair in self.pairs.values_mut() {
            pair.more_us = 0;
        }
        let keys: Vec<_> = self.pairs.keys().copied().collect();
        for (a, b) in keys {
            self.unsilence(now, a, b);
        }
    }

    /// Nothing that is sent from now on is lost, duplicated or reordered.
    pub(crate) fn harm_no_more(&mut self) {
        self.net = Net { lost: 0, duplicated: 0, reordered: 0, ..self.net };
    }

    pub fn slow(&mut self, a: NodeId, b: NodeId, more_us: u64) {
        if let Some(pair) = self.pairs.get_mut(&pair(a, b)) {
            pair.more_us = more_us;
        }
    }

    /// The connection breaks now.
    pub fn reset(&mut self, now: u64, a: NodeId, b: NodeId) -> Option<Change> {
        let retry = now + 1_000 + rng::of(self.choices, &[0xC0, u64::from(a.0), u64::from(b.0), now]) % 50_000;
        let pair = self.pairs.get_mut(&pair(a, b))?;
        pair.up.take()?;
        pair.retry_at = retry;
        (pair.last, pair.late_until) = Default::default();
        let half_open = pair.half_open.take();
        pair.bulk_lost = None;
        for key in [(a, b), (b, a)] {
            self.lost.extend(self.stuck.remove(&key).unwrap_or_default());
            self.lose_the_unsent(key, &Class::ALL);
        }
        Some(match half_open {
            None => Change::Disconnected(a, b),
            Some((first, _)) => Change::GivenUp(if first == a { b } else { a }, first),
        })
    }

    /// The connection for bulk breaks now, and is made anew. One side notices at once.
    pub(crate) fn reset_bulk(&mut self, now: u64, a: NodeId, b: NodeId) -> Option<Change> {
        let choice = rng::of(self.choices, &[0xB01C, u64::from(a.0), u64::from(b.0), now]);
        let (first, second) = if choice.is_multiple_of(2) { (a, b) } else { (b, a) };
        let pair = self.pairs.get_mut(&pair(a, b))?;
        pair.up.filter(|_| pair.half_open.is_none() && pair.bulk_lost.is_none())?;
        self.connections += 1;
        pair.bulk = self.connections;
        pair.bulk_lost = Some((second, now + (choice >> 8) % IDLE_US));
        for way in [(a, b), (b, a)] {
            self.lose_the_unsent(way, &[Class::Bulk]);
        }
        Some(Change::BulkLost(first, second))
    }

    /// After a long silence between two nodes: who hears nothing has given the connection up.
    fn give_up(&mut self, now: u64, a: NodeId, b: NodeId) -> Option<Change> {
        let reachable = |node| self.alive.contains(&node) && !self.paused.contains(&node);
        let deaf = match (self.cuts.contains(&(a, b)), self.cuts.contains(&(b, a))) {
            (true, false) => b,
            (false, true) => a,
            _ => return self.reset(now, a, b),
        };
        if !reachable(a) || !reachable(b) {
            return self.reset(now, a, b);
        }
        let late = rng::of(self.choices, &[0xDEAF, u64::from(a.0), u64::from(b.0), now]) % HALF_OPEN_US;
        let pair = self.pairs.get_mut(&pair(a, b))?;
        pair.half_open = Some((deaf, now + HALF_OPEN_US + late));
        Some(Change::GivenUp(deaf, if deaf == a { b } else { a }))
    }

    /// A node begins to answer. Its peers may still hold connections to its life before: they are
    /// replaced.
    pub fn joined(&mut self, now: u64, node: NodeId) -> Vec<Change> {
        self.alive.insert(node);
        let others: Vec<NodeId> = self.nodes.iter().copied().filter(|other| *other != node).collect();
        let changes: Vec<Change> = others.iter().filter_map(|other| self.reset(now, node, *other)).collect();
        for other in others {
            self.unsilence(now, node, other);
        }
        changes
    }

    /// A node hears and says nothing from now on, and nobody is told.
    pub fn left(&mut self, now: u64, node: NodeId) {
        self.alive.remove(&node);
        self.paused.remove(&node);
        for other in self.nodes.clone() {
            if other != node {
                self.silence(now, node, other);
                self.lose_the_unsent((node, other), &Class::ALL);
            }
        }
        self.lose_the_last(now, node);
    }

    /// Of what a node has sent to each other one, the last frames of each class never arrive.
    fn lose_the_last(&mut self, now: u64, node: NodeId) {
        let mut sent: BTreeMap<(NodeId, Class), Vec<(u64, u64)>> = BTreeMap::new();
        for (place, flight) in self.flights.iter().filter(|(_, flight)| flight.from == node) {
            sent.entry((flight.to, flight.class)).or_default().push(*place);
        }
        for ((to, class), places) in sent {
            let choice = rng::of(self.choices, &[0x1057, u64::from(node.0), u64::from(to.0), class as u64, now]);
            let arrive = choice as usize % (places.len() + 1);
            self.lost.extend(places[arrive..].iter().filter_map(|place| self.flights.remove(place)));
        }
    }

    pub fn pause(&mut self, now: u64, node: NodeId) {
        self.paused.insert(node);
        for other in self.nodes.clone() {
            if other != node {
                self.silence(now, node, other);
            }
        }
    }

    /// The node goes on, and has what arrived meanwhile, as far as there was room for it: the rest is sent again.
    pub fn resume(&mut self, now: u64, node: NodeId) -> Vec<Flight> {
        self.paused.remove(&node);
        let mut arrived = Vec::new();
        for other in self.nodes.clone() {
            if other == node {
                continue;
            }
            if let Some(stuck) = self.stuck.get_mut(&(other, node)).filter(|_| !self.cuts.contains(&(other, node))) {
                let room = rng::of(self.choices, &[0xB0FF, u64::from(other.0), u64::from(node.0), now]);
                arrived.extend(stuck.drain(..room as usize % (stuck.len() + 1)));
            }
            self.unsilence(now, node, other);
        }
        arrived
    }

    /// Connections that were silent for too long are given up; those that can be made are made. Frames leave
    /// whose turn has come.
    pub(crate) fn tend(&mut self, now: u64) -> Vec<Change> {
        self.let_through(now);
        let mut changes = Vec::new();
        let keys: Vec<_> = self.pairs.iter().filter(|(_, pair)| !pair.is_well()).map(|(key, _)| *key).collect();
        for (a, b) in keys {
            let state = &self.pairs[&(a, b)];
            match (state.up, state.silent_since) {
                // Whoever speaks on it again learns that the other side has none.
                (Some(_), since) if state.half_open.is_some_and(|(_, until)| since.is_none() || now >= until) => {
                    changes.extend(self.reset(now, a, b));
                }
                (Some(_), Some(since)) if state.half_open.is_none() && now >= since + IDLE_US => {
                    changes.extend(self.give_up(now, a, b));
                }
                (None, None) if now >= state.retry_at && self.alive.contains(&a) && self.alive.contains(&b) => {
                    self.connections += 1;
                    let pair = self.pairs.get_mut(&(a, b)).expect("it was just there");
                    (pair.up, pair.bulk) = (Some(self.connections), self.connections);
                    changes.push(Change::Connected(a, b));
                }
                _ => {}
            }
            if let Some((second, at)) = self.pairs[&(a, b)].bulk_lost
                && now >= at
            {
                self.pairs.get_mut(&(a, b)).expect("it was just there").bulk_lost = None;
                changes.push(Change::BulkLost(second, if second == a { b } else { a }));
            }
        }
        changes
    }
}

impl Pair {
    /// Whether time alone changes nothing about it.
    fn is_well(&self) -> bool {
        self.up.is_some() && self.silent_since.is_none() && self.half_open.is_none() && self.bulk_lost.is_none()
    }

    /// The number of the connection that frames of a class are on now.
    fn connection(&self, class: Class) -> Option<u64> {
        match class {
            Class::Raft | Class::Request => self.up,
            Class::Bulk => self.up.map(|_| self.bulk),
        }
    }
}

#[cfg(test)]
mod tests;
