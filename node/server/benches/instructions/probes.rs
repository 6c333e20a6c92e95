//! What the measured process tells Callgrind.

#![expect(unsafe_code, reason = "`GlobalAlloc` is unsafe")]

use std::{
    alloc::{GlobalAlloc, Layout},
    hint::black_box,
};

use stakehold_common::sys::allocator::Allocator;
use tokio::time::Instant;

pub const OPTIONS: &[&str] = &[
    "--zero-before=begin_period",
    "--dump-before=end_period",
    "--collect-systime=yes",
    // The allocator's slow paths are left out. They depend on the heap's layout, which differs between runs.
    "--toggle-collect=_mi_malloc_generic",
    "--toggle-collect=mi_free_generic_*",
    "--toggle-collect=_mi_page_retire*",
    "--collect-atstart=yes",
];

/// Gives `work` a profile of its own, and returns its duration in virtual seconds.
pub async fn period<T>(work: impl Future<Output = T>) -> (T, f64) {
    let began = Instant::now();
    begin_period();
    let output = work.await;
    end_period();
    (output, began.elapsed().as_secs_f64())
}

#[inline(never)]
#[unsafe(no_mangle)]
fn begin_period() {
    black_box(true);
}

#[inline(never)]
#[unsafe(no_mangle)]
fn end_period() {
    black_box(false);
}

/// Makes a system call for each allocation. The tasks make no others, and Callgrind counts them for every function.
struct Reporting;

#[global_allocator]
static ALLOCATOR: Reporting = Reporting;

// SAFETY: every call is passed on unchanged.
unsafe impl GlobalAlloc for Reporting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        black_box(rustix::process::getpid());
        unsafe { Allocator.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        black_box(rustix::process::getpid());
        unsafe { Allocator.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        black_box(rustix::process::getpid());
        unsafe { Allocator.realloc(block, layout, size) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        unsafe { Allocator.dealloc(block, layout) }
    }
}
