//! Delivers frames, connection events and client requests to the nodes between windows.

use stakehold_actors::api::Request;
use stakehold_raft::seam::Class;
use xxhash_rust::xxh3::xxh3_64;

use super::Run;
use crate::cluster::{
    clients::Ask,
    wires::{Change, Flight},
};

impl Run {
    pub(super) fn changed(&mut self, change: &Change) {
        let (kind, a, b, up) = match *change {
            Change::Connected(a, b) => ("connect", a, b, true),
            Change::Disconnected(a, b) => ("disconnect", a, b, false),
            Change::GivenUp(a, b) => ("give-up", a, b, false),
            Change::BulkLost(a, b) => ("bulk-lost", a, b, false),
        };
        self.watch.note(kind, Some(a), &[u64::from(b.0)], || format!("with {b}"));
        let bulk = matches!(change, Change::BulkLost(..));
        let one = bulk || matches!(change, Change::GivenUp(..));
        let sides = if one { &[(a, b)][..] } else { &[(a, b), (b, a)] };
        let lost: &'static [Class] = if bulk { &[Class::Bulk] } else { &Class::ALL };
        for &(here, there) in sides {
            let Some(life) = self.nodes.get_mut(&here).and_then(|node| node.life.as_mut()) else { continue };
            if !bulk {
                life.plug().set_connected(there, up);
            }
            if !up {
                life.disconnected(there, lost);
            }
        }
    }

    pub(super) fn deliver(&mut self) {
        while let Some(flight) = self.wires.arrived(self.now) {
            self.arrive(flight);
        }
        while let Some(flight) = self.wires.lost() {
            self.note_frame("lost", &flight);
        }
    }

    /// A frame has reached its node.
    pub(super) fn arrive(&mut self, flight: Flight) {
        if self.nodes.get(&flight.to).is_none_or(|node| node.life.is_none()) {
            return;
        }
        self.note_frame("deliver", &flight);
        let Some(node) = self.nodes.get_mut(&flight.to) else { return };
        if let Some(life) = node.life.as_mut().filter(|life| life.kernel().is_some()) {
            if flight.class == Class::Bulk {
                node.bulk_at = self.now;
            }
            life.frame(flight.from, flight.class, flight.frame);
            (node.heard, node.silent_since) = (true, self.now);
        }
    }

    fn note_frame(&self, kind: &'static str, flight: &Flight) {
        let Flight { from, to, class, frame, .. } = flight;
        let numbers = [u64::from(from.0), *class as u64, frame.len() as u64, xxh3_64(frame)];
        self.watch.note(kind, Some(*to), &numbers, || format!("from {from} {class:?}"));
    }

    pub(super) fn ask(&mut self) {
        for ask in self.clients.due(self.now, &self.watch) {
            if self.cut_off.contains(&ask.node) {
                // Silence: the client's patience will end.
                self.watch.note("unheard", Some(ask.node), &[ask.attempt], String::new);
                continue;
            }
            match self.nodes.get_mut(&ask.node).and_then(|node| node.life.as_mut()) {
                // It reads the call when it goes on.
                Some(life) if life.paused => life.unread.push(ask),
                _ => self.call(&ask),
            }
        }
    }

    /// A node reads a client's call.
    pub(super) fn call(&mut self, ask: &Ask) {
        let life = self.nodes.get(&ask.node).and_then(|node| node.life.as_ref());
        let clock_ms = life.map_or(0, |life| life.clock_ms_at(self.now));
        self.watch.enter(Some(ask.node), clock_ms);
        let good_until = clock_ms + ask.patience_ms;
        let serves = life.and_then(|life| life.call(ask.attempt, ask.principal, ask.request.clone(), good_until));
        if ask.intrudes() {
            return;
        }
        if let Some(serves) = serves {
            self.clients.is_served(ask.attempt, serves);
            self.note_request(ask.attempt, &ask.request, good_until, ask.patience_ms);
        } else {
            self.clients.refused(self.now, ask.attempt);
        }
    }

    /// Tells the oracles that a node has got a request.
    pub(super) fn note_request(&self, attempt: u64, request: &Request, good_until: u64, patience_ms: u64) {
        self.watch.asked(|asked| asked.hear(attempt, request, good_until, self.now));
        // Where a queue holds many rounds, the log does not tell when something was taken in.
        if !self.setup.is_narrow() {
            self.watch.overdue(|overdue| overdue.hear(request, self.now + patience_ms * 1_000));
        }
    }
}
