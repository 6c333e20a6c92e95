//! The allocator of the programs: mimalloc, asked in the way that it is quick for.
//!
//! The wrapper that it is usually taken from (the crate `mimalloc`) names an alignment with each request. Of a size that
//! is no power of two, mimalloc then keeps no free blocks: it takes a larger one, by a detour, each time. A third of
//! what applying a bet asks for is of such a size. But all blocks are aligned to 16 bytes, and nearly all requests need
//! no more: for those it is only asked for a size.

#![expect(unsafe_code, reason = "an allocator gives out memory that nobody has checked")]

use std::{
    alloc::{GlobalAlloc, Layout},
    ffi::{c_int, c_long},
};

use libmimalloc_sys::{
    mi_free, mi_malloc, mi_malloc_aligned, mi_realloc, mi_realloc_aligned, mi_zalloc, mi_zalloc_aligned,
};

/// What every block that is at least as large is aligned to.
const NATURAL: usize = 16;

#[derive(Debug)]
pub struct Allocator;

/// mimalloc's number for the option `purge_delay`, which its bindings do not name: a test looks that it still is.
const PURGE_DELAY: c_int = 15;
/// How long memory that is free is kept, in milliseconds.
const KEPT_MS: c_long = 60_000;

unsafe extern "C" {
    fn mi_option_set_default(option: c_int, value: c_long);
}

/// Has memory that is free given back to the system after a minute and not after a second, unless
/// `MIMALLOC_PURGE_DELAY` says otherwise. A busy node needs it again within that time, and would wait for each of its
/// pages to be cleared. To be called while the program has only one thread.
pub fn keep_free_memory() {
    // SAFETY: it changes one number, and looks whether there is such an option.
    unsafe { mi_option_set_default(PURGE_DELAY, KEPT_MS) }
}

/// Whether a block of this size is aligned well enough by itself.
#[inline]
fn is_natural(size: usize, align: usize) -> bool {
    align <= NATURAL && align <= size
}

// SAFETY: each block comes from mimalloc, which gives out none twice and frees any of its own, and is of the size and
// alignment that were asked for.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let (size, align) = (layout.size(), layout.align());
        // SAFETY: mimalloc takes any size, and any power of two as an alignment.
        unsafe { if is_natural(size, align) { mi_malloc(size) } else { mi_malloc_aligned(size, align) } }.cast()
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        let (size, align) = (layout.size(), layout.align());
        // SAFETY: as above.
        unsafe { if is_natural(size, align) { mi_zalloc(size) } else { mi_zalloc_aligned(size, align) } }.cast()
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, _: Layout) {
        // SAFETY: whoever calls says that the block came from here.
        unsafe { mi_free(block.cast()) }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        let (block, align) = (block.cast(), layout.align());
        // SAFETY: as above, both.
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
    fn it_is_the_delay_that_is_changed() {
        unsafe extern "C" {
            fn mi_option_get(option: c_int) -> c_long;
        }
        // SAFETY: it reads one number, and looks whether there is such an option.
        let delay = || unsafe { mi_option_get(PURGE_DELAY) };
        assert_eq!(delay(), 1_000, "that is how `purge_delay` begins: look for its number in mimalloc.h");
        keep_free_memory();
        assert_eq!(delay(), KEPT_MS);
    }

    #[test]
    fn a_block_is_aligned_as_asked_and_keeps_its_bytes_when_it_grows_or_shrinks() {
        for align in (0..=13).map(|log| 1_usize << log) {
            for size in (1..=80).chain([100, 448, 1_000, 1_025, 5_000, 70_000]) {
                let layout = Layout::from_size_align(size, align).unwrap();
                for new in [size / 2 + 1, size, 2 * size + 7] {
                    // SAFETY: blocks are written and read within their sizes, and given back once.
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
