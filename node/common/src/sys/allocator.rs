//! The global allocator: mimalloc, called through its fast path.
//!
//! The `mimalloc` crate passes an alignment with every request. For sizes that are not a power of two, mimalloc then
//! misses its free lists and over-allocates on a slow path. A third of the allocations in applying a bet have such
//! sizes. Blocks are naturally aligned to 16 bytes, which is enough for nearly all requests, so this wrapper omits the
//! alignment for those.

#![expect(unsafe_code, reason = "`GlobalAlloc` and the mimalloc bindings are unsafe")]

use std::{
    alloc::{GlobalAlloc, Layout},
    ffi::{c_int, c_long},
};

use libmimalloc_sys::{
    mi_free, mi_malloc, mi_malloc_aligned, mi_realloc, mi_realloc_aligned, mi_zalloc, mi_zalloc_aligned,
};

/// Alignment in bytes of every block of at least this size.
const NATURAL_ALIGN: usize = 16;

#[derive(Debug)]
pub struct Allocator;

/// The index of mimalloc's `purge_delay` option, which the bindings do not export. A test checks it.
const PURGE_DELAY_OPTION: c_int = 15;
/// How long freed memory is retained.
const PURGE_DELAY_MS: c_long = 60_000;

unsafe extern "C" {
    fn mi_option_set_default(option: c_int, value: c_long);
}

/// Returns freed memory to the system after a minute instead of a second, unless `MIMALLOC_PURGE_DELAY` is set. A busy
/// node reuses the memory within that time, and would otherwise wait for each page to be zeroed. Call this before
/// starting any thread.
pub fn keep_free_memory() {
    // SAFETY: mimalloc checks the option's index and sets one integer.
    unsafe { mi_option_set_default(PURGE_DELAY_OPTION, PURGE_DELAY_MS) }
}

/// Whether the natural alignment of a block of `size` bytes satisfies `align`.
#[inline]
fn is_natural(size: usize, align: usize) -> bool {
    align <= NATURAL_ALIGN && align <= size
}

// No method is `#[inline]`: the program's own crate is not optimised in the `release` profile, and would compile it.
// SAFETY: mimalloc returns disjoint blocks of the requested size and alignment, and can free any of them.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let (size, align) = (layout.size(), layout.align());
        // SAFETY: mimalloc accepts any size and any power-of-two alignment.
        unsafe { if is_natural(size, align) { mi_malloc(size) } else { mi_malloc_aligned(size, align) } }.cast()
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        let (size, align) = (layout.size(), layout.align());
        // SAFETY: as in `alloc`.
        unsafe { if is_natural(size, align) { mi_zalloc(size) } else { mi_zalloc_aligned(size, align) } }.cast()
    }

    unsafe fn dealloc(&self, block: *mut u8, _: Layout) {
        // SAFETY: the caller guarantees that the block came from this allocator.
        unsafe { mi_free(block.cast()) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        let (block, align) = (block.cast(), layout.align());
        // SAFETY: as in `alloc` and `dealloc`.
        unsafe {
            if is_natural(size, align) { mi_realloc(block, size) } else { mi_realloc_aligned(block, size, align) }
        }
        .cast()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_option_index_is_that_of_purge_delay() {
        unsafe extern "C" {
            fn mi_option_get(option: c_int) -> c_long;
        }
        // SAFETY: mimalloc checks the option's index and reads one integer.
        let delay = || unsafe { mi_option_get(PURGE_DELAY_OPTION) };
        assert_eq!(delay(), 1_000, "not the default of `purge_delay`: check its index in mimalloc.h");
        keep_free_memory();
        assert_eq!(delay(), PURGE_DELAY_MS);
    }

    #[test]
    fn a_block_is_aligned_as_asked_and_keeps_its_bytes_when_it_grows_or_shrinks() {
        for align in (0..=13).map(|log| 1_usize << log) {
            for size in (1..=80).chain([100, 448, 1_000, 1_025, 5_000, 70_000]) {
                let layout = Layout::from_size_align(size, align).unwrap();
                for new in [size / 2 + 1, size, 2 * size + 7] {
                    // SAFETY: all accesses are in bounds, and each block is freed once.
                    unsafe {
                        let zeros = Allocator.alloc_zeroed(layout);
                        assert!(std::slice::from_raw_parts(zeros, size).iter().all(|byte| *byte == 0));
                        let block = Allocator.alloc(layout);
                        assert!(!block.is_null());
                        assert!([zeros, block].iter().all(|block| block.addr().is_multiple_of(align)));
                        block.write_bytes(7, size);
                        zeros.write_bytes(8, size);
                        let moved = Allocator.realloc(block, layout, new);
                        assert!(moved.addr().is_multiple_of(align), "{size} bytes became {new}");
                        assert!(std::slice::from_raw_parts(moved, size.min(new)).iter().all(|byte| *byte == 7));
                        Allocator.dealloc(moved, Layout::from_size_align(new, align).unwrap());
                        Allocator.dealloc(zeros, layout);
                    }
                }
            }
        }
    }
}
