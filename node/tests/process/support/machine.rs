//! One read-write lock on the machine. A test holds its turn until its thread ends.

use std::{
    any::Any,
    cell::RefCell,
    sync::{PoisonError, RwLock, RwLockWriteGuard},
};

static MACHINE: RwLock<()> = RwLock::new(());

thread_local! {
    static TURN: RefCell<Option<Box<dyn Any>>> = const { RefCell::new(None) };
}

/// Waits until no test has the machine to itself. Does nothing if this test already has a turn.
pub fn share() {
    TURN.with_borrow_mut(|turn| {
        turn.get_or_insert_with(|| Box::new(MACHINE.read().unwrap_or_else(PoisonError::into_inner)));
    });
}

/// Waits until no other test runs nodes. For tests with many nodes or heavy load, or that depend on a disk's speed.
pub fn take() {
    TURN.with_borrow_mut(|turn| {
        if !turn.as_ref().is_some_and(|turn| turn.is::<RwLockWriteGuard<()>>()) {
            *turn = None;
            *turn = Some(Box::new(MACHINE.write().unwrap_or_else(PoisonError::into_inner)));
        }
    });
}
