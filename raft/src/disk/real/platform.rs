//! File operations that differ between systems. Durability depends on none of them.

use std::{fs::File, io};

use rustix::io::Errno;

/// The implementation for the target system.
#[cfg(target_os = "linux")]
pub(super) const NATIVE: &dyn Platform = &linux::Linux;
#[cfg(not(target_os = "linux"))]
pub(super) const NATIVE: &dyn Platform = &Portable;

pub(super) trait Platform: Sync {
    /// Fails, without filling the disk, if there is no space for `len` more bytes at `offset`.
    fn ensure_space(&self, file: &File, offset: u64, len: u64) -> io::Result<()>;

    /// Hints that the page cache should drop the file from `offset` on.
    fn uncache(&self, file: &File, offset: u64);

    /// Hints that an empty file should not be copied on write.
    fn write_in_place(&self, file: &File);

    /// Writes past the page cache, which costs less CPU if a sync follows at once. Returns `false` if that is not
    /// possible, and the caller must write the data. No other thread may use the handle.
    fn write_direct(&self, file: &File, data: &[u8], offset: u64) -> io::Result<bool>;
}

/// Uses only calls that every Unix has, and gives no hints.
#[cfg(any(test, not(target_os = "linux")))]
pub(super) struct Portable;

#[cfg(any(test, not(target_os = "linux")))]
impl Platform for Portable {
    fn ensure_space(&self, file: &File, _offset: u64, len: u64) -> io::Result<()> {
        let volume = rustix::fs::fstatvfs(file)?;
        // Some network file systems report no size. There, the write itself fails.
        if volume.f_blocks > 0 && volume.f_bavail.saturating_mul(volume.f_frsize) < len {
            return Err(Errno::NOSPC.into());
        }
        Ok(())
    }

    fn uncache(&self, _file: &File, _offset: u64) {}

    fn write_in_place(&self, _file: &File) {}

    fn write_direct(&self, _file: &File, _data: &[u8], _offset: u64) -> io::Result<bool> {
        Ok(false)
    }
}

#[cfg(target_os = "linux")]
mod linux {
    use std::os::unix::fs::FileExt as _;

    use rustix::fs::{
        Advice, FallocateFlags, IFlags, OFlags, fadvise, fallocate, fcntl_setfl, ioctl_getflags, ioctl_setflags,
    };

    use super::{Errno, File, Platform, io};

    /// The alignment that direct I/O needs on nearly all disks: of the buffer, the offset and the length.
    const BLOCK: usize = 4096;

    pub(super) struct Linux;

    impl Platform for Linux {
        fn ensure_space(&self, file: &File, offset: u64, len: u64) -> io::Result<()> {
            match rustix::io::retry_on_intr(|| fallocate(file, FallocateFlags::empty(), offset, len.max(1))) {
                Ok(()) | Err(Errno::OPNOTSUPP | Errno::NOSYS) => Ok(()),
                Err(error) => Err(error.into()),
            }
        }

        fn uncache(&self, file: &File, offset: u64) {
            let _ = fadvise(file, offset, None, Advice::DontNeed);
        }

        /// On btrfs, copy-on-write slows every sync, and the log detects torn writes by itself. Other file systems
        /// reject the flag.
        fn write_in_place(&self, file: &File) {
            let _ = ioctl_getflags(file).and_then(|flags| ioctl_setflags(file, flags | IFlags::NOCOW));
        }

        fn write_direct(&self, file: &File, data: &[u8], offset: u64) -> io::Result<bool> {
            let is_aligned = offset.is_multiple_of(BLOCK as u64) && data.len().is_multiple_of(BLOCK);
            if !is_aligned || fcntl_setfl(file, OFlags::DIRECT).is_err() {
                return Ok(false);
            }
            let mut buffer: Vec<u8> = Vec::with_capacity(BLOCK + data.len());
            let start = buffer.as_ptr().addr().wrapping_neg() % BLOCK;
            buffer.resize(start, 0);
            buffer.extend_from_slice(data);
            let written = file.write_all_at(&buffer[start..], offset);
            fcntl_setfl(file, OFlags::empty())?;
            match written {
                // The disk has larger blocks.
                Err(error) if Errno::from_io_error(&error) == Some(Errno::INVAL) => Ok(false),
                written => written.map(|()| true),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::{super::Worker, *};

    #[test]
    fn files_are_created_written_and_extended_alike_on_every_platform() {
        for platform in [NATIVE, &Portable] {
            let dir = tempfile::tempdir().unwrap();
            let mut worker = Worker { root: dir.path().into(), syncs: Arc::default(), open: Vec::new(), platform };
            for name in ["wal/segment", "snapshots/part"] {
                worker.create(name, 4).unwrap();
                worker.write(name, 1, b"ab", true).unwrap();
                worker.create(name, 6).unwrap();
                assert_eq!(worker.read(name, 0, 100).unwrap(), b"\0ab\0\0\0");
            }
        }
    }

    #[test]
    fn the_portable_check_reports_a_full_disk_without_writing() {
        let file = tempfile::tempfile().unwrap();
        assert_eq!(Portable.ensure_space(&file, 0, u64::MAX).unwrap_err().kind(), io::ErrorKind::StorageFull);
        assert_eq!(file.metadata().unwrap().len(), 0);
    }
}
