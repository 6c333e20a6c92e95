//! Hints to the processor: what it should have in its caches soon.
//!
//! A bet touches some fifty places in a cell's memory, each known only when the one before has come, and to wait for
//! one takes as long as a thousand instructions. So the bets of an entry are looked at together before the first is
//! applied, a pointer deeper each time, and the waits of all of them are one: see `cell/prefetch.rs`.
//!
//! A method `prefetch(…, depth)` asks for what lies so many pointers behind its value, and reads only what lies nearer.
//!
//! What must never be: a `prefetch` that changes anything, or that can panic. Without all of them a cell does the same.

/// Bytes that a processor fetches at once.
const LINE: usize = 64;
/// Of what is larger only so many lines are fetched, evenly spread: where a binary search looks first.
const LINES_MAX: usize = 16;

/// All of a value, but not what it points to.
pub(super) fn value<T: ?Sized>(value: &T) {
    bytes(std::ptr::from_ref(value).cast(), size_of_val(value));
}

/// The same for one that is about to be changed, which looks at the counts before it.
pub(super) fn shared<T>(value: &std::sync::Arc<T>) {
    counts(value);
    self::value::<T>(value);
}

/// What tells whether a snapshot shares it.
pub(super) fn counts<T: ?Sized>(value: &std::sync::Arc<T>) {
    line(std::sync::Arc::as_ptr(value).cast::<u8>().wrapping_sub(1));
}

/// Where the next item of a list goes.
pub(super) fn end<T>(list: &[T]) {
    room(list, size_of::<T>());
}

/// So many bytes behind a list.
pub(super) fn room<T>(list: &[T], size: usize) {
    // An empty one may have no memory, and the processor would look for a page that is not there.
    if !list.is_empty() {
        bytes(list.as_ptr_range().end.cast(), size);
    }
}

fn bytes(start: *const u8, size: usize) {
    if size > 0 {
        (0..size).step_by(LINE.max(size / LINES_MAX)).for_each(|at| line(start.wrapping_add(at)));
        line(start.wrapping_add(size - 1));
    }
}

fn line(at: *const u8) {
    const NEAREST_CACHE: i32 = 0;
    branches::prefetch_read_data::<u8, NEAREST_CACHE>(at);
}
