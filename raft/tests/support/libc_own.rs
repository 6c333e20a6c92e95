//! Looks up the real libc function behind an interposed one.

#![expect(unsafe_code, reason = "the loader knows it by its name only")]

use std::{
    ffi::c_void,
    ptr,
    sync::atomic::{AtomicPtr, Ordering},
};

/// A function's NUL-terminated name and its cached address.
#[derive(Debug)]
pub struct Libc(&'static str, AtomicPtr<c_void>);

impl Libc {
    pub const fn named(name: &'static str) -> Self {
        Self(name, AtomicPtr::new(ptr::null_mut()))
    }

    /// Returns the function's address. Aborts the process if the symbol is missing.
    pub fn address(&self) -> *mut c_void {
        let known = self.1.load(Ordering::Relaxed);
        if !known.is_null() {
            return known;
        }
        // SAFETY: the name is NUL-terminated.
        let found = unsafe { libc::dlsym(libc::RTLD_NEXT, self.0.as_ptr().cast()) };
        if found.is_null() {
            std::process::abort();
        }
        self.1.store(found, Ordering::Relaxed);
        found
    }
}
