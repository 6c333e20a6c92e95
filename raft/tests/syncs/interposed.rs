//! Interposes the libc functions that change files. Each call is forwarded, and recorded if it succeeds under the
//! watched directory.
//!
//! This module holds the unsafe code, and the parent holds the assertions.

#![expect(unsafe_code, reason = "libc's functions can be replaced in no other way")]

use std::{
    ffi::{CStr, OsStr, c_char, c_int, c_void},
    fs,
    mem::transmute,
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
    sync::Mutex,
};

use super::{Change, libc_own::Libc};

/// The watched directory and the changes recorded under it.
static WATCHED: Mutex<Option<(PathBuf, Vec<Change>)>> = Mutex::new(None);

/// Starts recording changes under `root`.
pub fn watch(root: &Path) {
    *WATCHED.lock().unwrap() = Some((root.to_owned(), Vec::new()));
}

/// Returns the changes since the last call, in order.
pub fn take() -> Vec<Change> {
    WATCHED.lock().unwrap().as_mut().map(|(_, changes)| std::mem::take(changes)).unwrap_or_default()
}

fn note(change: Change) {
    let (Change::Written(path) | Change::Synced(path) | Change::Named(path) | Change::Renamed(_, path)) = &change;
    if let Some((root, changes)) = &mut *WATCHED.lock().unwrap()
        && path.starts_with(root)
    {
        changes.push(change);
    }
}

/// Records a change to an open file.
fn opened(file: c_int, change: fn(PathBuf) -> Change) {
    note(change(fs::read_link(format!("/proc/self/fd/{file}")).unwrap_or_default()));
}

/// # Safety
/// `name` must point to a NUL-terminated string.
unsafe fn named(name: *const c_char) -> PathBuf {
    // SAFETY: guaranteed by the caller.
    PathBuf::from(OsStr::from_bytes(unsafe { CStr::from_ptr(name) }.to_bytes()))
}

/// Defines a replacement for a libc function, which forwards the call and runs `$done` on success.
macro_rules! interpose {
    (fn $name:ident($($argument:ident: $type:ty),*) -> $result:ty, $done:expr) => {
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($argument: $type),*) -> $result {
            static LIBC: Libc = Libc::named(concat!(stringify!($name), "\0"));
            // SAFETY: the signature matches libc's, and the arguments are forwarded unchanged.
            let result =
                unsafe { transmute::<*mut c_void, extern "C" fn($($type),*) -> $result>(LIBC.address())($($argument),*) };
            if result >= 0 {
                // Preserve `errno` for the caller.
                let error = std::io::Error::last_os_error();
                $done;
                // SAFETY: `errno` is thread-local.
                unsafe { *libc::__errno_location() = error.raw_os_error().unwrap_or(0) };
            }
            result
        }
    };
}

interpose!(fn write(file: c_int, bytes: *const c_void, len: usize) -> isize, opened(file, Change::Written));
interpose!(fn pwrite64(file: c_int, bytes: *const c_void, len: usize, offset: i64) -> isize, opened(file, Change::Written));
interpose!(fn fsync(file: c_int) -> c_int, opened(file, Change::Synced));
interpose!(fn fdatasync(file: c_int) -> c_int, opened(file, Change::Synced));
interpose!(fn rename(from: *const c_char, to: *const c_char) -> c_int, {
    // SAFETY: libc has just read both.
    let (from, to) = unsafe { (named(from), named(to)) };
    note(Change::Renamed(from, to));
});
interpose!(fn unlink(name: *const c_char) -> c_int, {
    // SAFETY: libc has just read it.
    note(Change::Named(unsafe { named(name) }));
});
interpose!(fn mkdir(name: *const c_char, mode: libc::mode_t) -> c_int, {
    // SAFETY: libc has just read it.
    note(Change::Named(unsafe { named(name) }));
});
