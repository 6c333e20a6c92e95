//! CPU cache prefetch hints.
//!
//! A bet chases pointers through about fifty memory locations, and each cache miss costs as much as a thousand
//! instructions. The cell therefore uses group prefetching (`cell/prefetch.rs`): before applying an entry's bets it
//! walks them together, one pointer deeper per pass, so that their misses overlap.
//!
//! By convention, `prefetch(…, depth)` prefetches the data `depth` pointers away and reads only shallower data. It must
//! never change state or panic: a cell behaves the same without any prefetching.

/// Cache line size in bytes.
const LINE: usize = 64;
/// Lines fetched of a large value. They are evenly spaced, like the first probes of a binary search.
const LINES_MAX: usize = 16;

/// Prefetches a value, but not what it points to.
pub(crate) fn value<T: ?Sized>(value: &T) {
    bytes(std::ptr::from_ref(value).cast(), size_of_val(value));
}

/// Prefetches a shared value and its reference counts, which `Arc::make_mut` reads.
pub(crate) fn shared<T>(value: &std::sync::Arc<T>) {
    counts(value);
    self::value::<T>(value);
}

/// Prefetches the reference counts, which precede the value in memory.
pub(crate) fn counts<T: ?Sized>(value: &std::sync::Arc<T>) {
    line(std::sync::Arc::as_ptr(value).cast::<u8>().wrapping_sub(1));
}

/// Prefetches the space for a list's next item.
pub(crate) fn end<T>(list: &[T]) {
    past_end(list, size_of::<T>());
}

/// Prefetches `size` bytes past the end of a list.
pub(crate) fn past_end<T>(list: &[T], size: usize) {
    // An empty list's pointer may dangle, which would waste a page walk.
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
