//! Instrumentation points for the simulator.
//!
//! Production code uses these to mark legal behaviour:
//!
//! - [`seldom!`](crate::seldom) lets the simulator force a rare path.
//! - [`limit!`](crate::limit) shrinks a limit that a simulation would otherwise never reach.
//! - [`reached!`](crate::reached) is a coverage mark.
//! - [`kept!`](crate::kept), [`taken_in!`](crate::taken_in), [`crate::timer`] and [`Witness`] report log writes,
//!   admitted requests, timers and applied entries.
//!
//! Only the overlay in `sim/mutants/` uses [`mistake!`](crate::mistake), [`wall_clock!`](crate::wall_clock) and
//! [`node_random!`](crate::node_random). It patches deliberate bugs into a copy of the sources, and the simulator
//! enables one at a time.
//!
//! The points are active only with the `simulation` feature, which only the simulator enables. Without it the macros
//! expand to a constant or to nothing, and a test checks that the node's binary contains no point's name.

use crate::ids::RaftId;

/// Whether the named mutant is enabled. For the overlay only. Always `false` outside the simulator.
#[cfg(not(feature = "simulation"))]
#[macro_export]
macro_rules! mistake {
    ($name:literal) => {
        false
    };
}

/// Whether to take a rare but legal path now. Always `false` outside the simulator.
#[cfg(not(feature = "simulation"))]
#[macro_export]
macro_rules! seldom {
    ($name:literal) => {
        false
    };
}

/// Evaluates to the real limit, or to the small one in a miniature simulation. The choice is the same on all nodes for
/// the whole run, so state machines may use it.
#[cfg(not(feature = "simulation"))]
#[macro_export]
macro_rules! limit {
    ($real:expr, miniature = $small:expr) => {
        $real
    };
}

/// Records a coverage mark, if the optional condition holds. Outside the simulator the condition is not evaluated.
#[cfg(not(feature = "simulation"))]
#[macro_export]
macro_rules! reached {
    ($name:literal) => {};
    ($name:literal, $when:expr) => {
        if false {
            let _ = $when;
        }
    };
}

/// This node's wall clock in milliseconds. For the overlay only.
#[cfg(not(feature = "simulation"))]
#[macro_export]
macro_rules! wall_clock {
    () => {
        0_u64
    };
}

/// A number that differs between nodes, as hash-map order does. For the overlay only.
#[cfg(not(feature = "simulation"))]
#[macro_export]
macro_rules! node_random {
    () => {
        0_u64
    };
}

#[cfg(feature = "simulation")]
#[macro_export]
macro_rules! mistake {
    ($name:literal) => {
        $crate::points::mistake($name)
    };
}

#[cfg(feature = "simulation")]
#[macro_export]
macro_rules! seldom {
    ($name:literal) => {
        $crate::points::seldom($name)
    };
}

#[cfg(feature = "simulation")]
#[macro_export]
macro_rules! limit {
    ($real:expr, miniature = $small:expr) => {
        if $crate::points::is_miniature() { $small } else { $real }
    };
}

#[cfg(feature = "simulation")]
#[macro_export]
macro_rules! reached {
    ($name:literal) => {
        $crate::points::reached($name)
    };
    ($name:literal, $when:expr) => {
        if $when {
            $crate::points::reached($name);
        }
    };
}

/// Reports what a replica's log has acknowledged or recovered (see [`Kept`](crate::points::Kept)). Outside the
/// simulator the arguments are not evaluated.
#[cfg(not(feature = "simulation"))]
#[macro_export]
macro_rules! kept {
    ($replica:expr, $kept:expr) => {
        if false {
            let _ = ($replica, $kept);
        }
    };
}

#[cfg(feature = "simulation")]
#[macro_export]
macro_rules! kept {
    ($replica:expr, $kept:expr) => {
        $crate::points::kept($replica, $kept)
    };
}

/// Reports that a leader has admitted the request with this number, before it reaches any log.
#[cfg(not(feature = "simulation"))]
#[macro_export]
macro_rules! taken_in {
    ($request:expr) => {};
}

#[cfg(feature = "simulation")]
#[macro_export]
macro_rules! taken_in {
    ($request:expr) => {
        $crate::points::taken_in($request)
    };
}

#[cfg(feature = "simulation")]
#[macro_export]
macro_rules! wall_clock {
    () => {
        $crate::points::now_ms()
    };
}

#[cfg(feature = "simulation")]
#[macro_export]
macro_rules! node_random {
    () => {
        $crate::points::node_random()
    };
}

/// Term and index of an entry.
pub type EntryId = (u64, u64);

/// A Raft vote. The vote of an election's winner is `elected`, and supersedes any other vote in that term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Vote {
    pub term: u64,
    pub candidate: RaftId,
    pub elected: bool,
}

/// State that a replica's log has reported to Raft as durable, and that peers may therefore rely on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kept {
    Vote(Vote),
    /// Entries are durable up to `through`. `None` if they were truncated before the write completed.
    Entries {
        through: Option<EntryId>,
    },
    /// Entries above `after` may be discarded.
    Truncated {
        after: Option<u64>,
    },
    /// The state recovered at start-up: the vote, the last entry (or the last purged one) and the purge point.
    Opened {
        vote: Option<Vote>,
        last: Option<EntryId>,
        purged: Option<u64>,
    },
    /// The replica has moved away, and its log is about to be deleted.
    Deleted,
}

#[cfg(feature = "simulation")]
pub use simulated::{
    Hooks, Witness, applied, applied_in_group, applying, attach, detach, halts, is_miniature, kept, members, mistake,
    node_random, now_ms, reached, sealed, seldom, split, taken_in, timer, waits,
};

#[cfg(feature = "simulation")]
mod simulated {
    use std::{
        any::Any,
        cell::{Cell, RefCell},
        collections::BTreeSet,
        panic::Location,
        rc::Rc,
    };

    use tokio::time::Instant;

    use super::Kept;
    use crate::{
        ids::{CellId, RaftId},
        seal::KeyId,
    };

    /// An entry as reported to the hooks just before and just after a replica applies it.
    #[derive(Clone, Copy)]
    pub struct Witness<'a> {
        pub replica: RaftId,
        pub cell: CellId,
        pub term: u64,
        pub index: u64,
        /// The postcard-encoded [`Batch`](crate::replica::Batch). `None` for Raft's own entries.
        pub batch: Option<&'a [u8]>,
        /// The [`Applied`](crate::replica::Applied) result, once a batch has been applied.
        pub applied: Option<&'a dyn Any>,
    }

    impl std::fmt::Debug for Witness<'_> {
        fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            write!(f, "{} applied {}.{} of {}", self.replica, self.term, self.index, self.cell)
        }
    }

    /// Callbacks that a simulation attaches to its thread.
    pub trait Hooks {
        /// The enabled mutant. Must not change while the hooks are attached.
        fn mistake(&self) -> Option<&str>;
        /// Whether [limits](crate::limit) are miniature. Must not change while the hooks are attached.
        fn is_miniature(&self) -> bool;
        fn seldom(&self, name: &'static str) -> bool;
        fn reached(&self, name: &'static str);
        /// Whether to fail an assertion in the entry that this replica is applying, as faulty memory would.
        fn halts(&self, _replica: (CellId, RaftId)) -> bool {
            false
        }
        /// A piece is being sealed with this key and nonce.
        fn sealed(&self, _key: KeyId, _nonce: [u8; 24]) {}
        fn applying(&self, witness: Witness<'_>);
        fn applied(&self, witness: Witness<'_>);
        /// Replaces [`applied`](Self::applied) in a group of several cells. `entry` names the group, and its `batch`
        /// is a list of cells and their batches. `steps` has every batch that a cell applied, in order: first those
        /// of the entry, then the deliveries and acknowledgements within the group.
        fn applied_in_group(&self, _entry: Witness<'_>, _steps: &[Witness<'_>]) {}
        /// Between `applying` and `applied_in_group`: by this entry, `cells` leave the group. They form a group whose
        /// log continues after the entry's term and index.
        fn split(&self, _entry: Witness<'_>, _cells: &BTreeSet<CellId>) {}
        /// After `applying`: the entry changes the membership. A joint one has two sets of voters.
        fn members(&self, _entry: Witness<'_>, _voters: &[BTreeSet<RaftId>]) {}
        fn kept(&self, replica: (CellId, RaftId), kept: Kept);
        /// See [`taken_in!`](crate::taken_in).
        fn taken_in(&self, _request: u64) {}
        /// A task is waiting for a timer that expires at `until`.
        fn waits(&self, until: Instant);
        /// A timer fired. `set` is the source location that created it.
        fn timer(&self, set: &'static Location<'static>);
        /// The wall clock of the running node. Used only by mutants.
        fn now_ms(&self) -> u64;
        /// A number that differs between nodes. Used only by mutants. The default suffices if nodes apply the same
        /// entry at different times.
        fn node_random(&self) -> u64 {
            self.now_ms()
        }
    }

    thread_local! {
        static HOOKS: RefCell<Option<Rc<dyn Hooks>>> = const { RefCell::new(None) };
        /// Whether any mutant is enabled. Cached because it is checked on hot paths and is usually false.
        static HAS_MUTANT: Cell<bool> = const { Cell::new(false) };
        static MINIATURE: Cell<bool> = const { Cell::new(false) };
    }

    pub fn attach(hooks: Rc<dyn Hooks>) {
        HAS_MUTANT.set(hooks.mistake().is_some());
        MINIATURE.set(hooks.is_miniature());
        HOOKS.set(Some(hooks));
    }

    pub fn detach() {
        HAS_MUTANT.set(false);
        MINIATURE.set(false);
        HOOKS.set(None);
    }

    fn hooks() -> Option<Rc<dyn Hooks>> {
        // Destructors may call this during thread exit, after the hooks are gone.
        HOOKS.try_with(|hooks| hooks.borrow().clone()).ok().flatten()
    }

    #[inline]
    pub fn mistake(name: &'static str) -> bool {
        HAS_MUTANT.get() && is_enabled(name)
    }

    #[cold]
    fn is_enabled(name: &str) -> bool {
        hooks().is_some_and(|hooks| hooks.mistake() == Some(name))
    }

    #[inline]
    pub fn is_miniature() -> bool {
        MINIATURE.get()
    }

    pub fn seldom(name: &'static str) -> bool {
        hooks().is_some_and(|hooks| hooks.seldom(name))
    }

    pub fn reached(name: &'static str) {
        if let Some(hooks) = hooks() {
            hooks.reached(name);
        }
    }

    pub fn halts(replica: (CellId, RaftId)) -> bool {
        hooks().is_some_and(|hooks| hooks.halts(replica))
    }

    pub fn applying(witness: Witness<'_>) {
        if let Some(hooks) = hooks() {
            hooks.applying(witness);
        }
    }

    pub fn applied(witness: Witness<'_>) {
        if let Some(hooks) = hooks() {
            hooks.applied(witness);
        }
    }

    pub fn applied_in_group(entry: Witness<'_>, steps: &[Witness<'_>]) {
        if let Some(hooks) = hooks() {
            hooks.applied_in_group(entry, steps);
        }
    }

    pub fn split(entry: Witness<'_>, cells: &BTreeSet<CellId>) {
        if let Some(hooks) = hooks() {
            hooks.split(entry, cells);
        }
    }

    pub fn members(entry: Witness<'_>, voters: &[BTreeSet<RaftId>]) {
        if let Some(hooks) = hooks() {
            hooks.members(entry, voters);
        }
    }

    pub fn kept(replica: (CellId, RaftId), kept: Kept) {
        if let Some(hooks) = hooks() {
            hooks.kept(replica, kept);
        }
    }

    pub fn sealed(key: KeyId, nonce: [u8; 24]) {
        if let Some(hooks) = hooks() {
            hooks.sealed(key, nonce);
        }
    }

    pub fn taken_in(request: u64) {
        if let Some(hooks) = hooks() {
            hooks.taken_in(request);
        }
    }

    pub fn waits(until: Instant) {
        if let Some(hooks) = hooks() {
            hooks.waits(until);
        }
    }

    pub fn timer(set: &'static Location<'static>) {
        if let Some(hooks) = hooks() {
            hooks.timer(set);
        }
    }

    pub fn now_ms() -> u64 {
        hooks().map_or(0, |hooks| hooks.now_ms())
    }

    pub fn node_random() -> u64 {
        hooks().map_or(0, |hooks| hooks.node_random())
    }
}
