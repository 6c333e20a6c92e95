//! The thread-local hooks of the disk and core levels, which select the mutant and the rate of `seldom!` branches.
//! Clusters use [`crate::cluster::watch`], which also records events.

use std::{
    cell::{Cell, RefCell},
    panic::Location,
    rc::Rc,
};

use stakehold_raft::{
    CellId, RaftId,
    points::{self, Hooks, Kept, Witness},
    seal::KeyId,
};
use tokio::time::Instant;

use crate::{overlay, rng::Rng, sealing::Nonces};

/// Of so many episodes one is in [miniature](stakehold_raft::limit).
const MINIATURE_EVERY: u64 = 4;

struct Alone {
    mistake: Option<&'static str>,
    /// What happens seldom happens so often in a hundred.
    seldom: u64,
    miniature: bool,
    dice: RefCell<Rng>,
    /// What a wall clock says next: whatever is done again is done later.
    clock: Cell<u64>,
    nonces: Nonces,
}

/// Does the episode of a seed with a known mistake in the code, if one is named, and so much of what happens seldom, in
/// percent.
pub fn with<R>(seed: u64, mistake: Option<&'static str>, seldom: u64, dice: Rng, it: impl FnOnce() -> R) -> R {
    overlay::assert_available(mistake);
    let miniature = seed.is_multiple_of(MINIATURE_EVERY);
    points::attach(Rc::new(Alone {
        mistake,
        seldom,
        miniature,
        dice: RefCell::new(dice),
        clock: Cell::new(0),
        nonces: Nonces::default(),
    }));
    let done = it();
    points::detach();
    done
}

impl Hooks for Alone {
    fn mistake(&self) -> Option<&str> {
        self.mistake
    }

    fn is_miniature(&self) -> bool {
        self.miniature
    }

    fn seldom(&self, _: &'static str) -> bool {
        self.dice.borrow_mut().percent(self.seldom)
    }

    fn reached(&self, _: &'static str) {}

    fn sealed(&self, key: KeyId, nonce: [u8; 24]) {
        self.nonces.record(key, nonce).unwrap_or_else(|repeated| panic!("{repeated}"));
    }

    fn applying(&self, _: Witness<'_>) {}

    fn applied(&self, _: Witness<'_>) {}

    fn kept(&self, _: (CellId, RaftId), _: Kept) {}

    fn waits(&self, _: Instant) {}

    fn timer(&self, _: &'static Location<'static>) {}

    fn now_ms(&self) -> u64 {
        self.clock.replace(self.clock.get() + 1)
    }
}
