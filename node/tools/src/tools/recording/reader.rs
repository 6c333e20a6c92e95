//! Reads the lines of a plain or compressed recording. In a JSON array or indented JSON, each message counts as a line.
//!
//! Recordings are user input, so they do not go through the seam as a node's files do.

use std::{
    io::{self, BufRead, Read},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use super::{
    decode::{Stream, decode},
    document::Splitter,
    source::Source,
};

/// An image of a large market is under 1 MB.
const LINE_BYTES_MAX: u64 = 64 << 20;

/// The size of one recording after decompression.
const TEXT_GIB_MAX: u64 = 64;

/// A streaming reader of a recording's lines.
pub struct Lines {
    input: Stream,
    splitter: Option<Splitter>,
    text_bytes: u64,
    line: Vec<u8>,
    number: u64,
    consumed: Arc<AtomicU64>,
    length: u64,
}

impl std::fmt::Debug for Lines {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Lines").field("number", &self.number).finish_non_exhaustive()
    }
}

struct Counting<R> {
    inner: R,
    consumed: Arc<AtomicU64>,
}

impl<R: Read> Read for Counting<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let n = self.inner.read(buffer)?;
        self.consumed.fetch_add(n as u64, Ordering::Relaxed);
        Ok(n)
    }
}

impl Lines {
    /// # Errors
    /// If the file cannot be read, or its compression is not supported.
    pub fn open(source: &Source) -> io::Result<Lines> {
        let consumed = Arc::new(AtomicU64::new(0));
        let decoded = decode(Counting { inner: source.extent.open()?, consumed: consumed.clone() })?;
        let (splitter, length) = (Splitter::detect(&decoded.head), source.extent.length);
        Ok(Lines { input: decoded.stream, splitter, text_bytes: 0, line: Vec::new(), number: 0, consumed, length })
    }

    /// The next line, or `None` at the end.
    ///
    /// # Errors
    /// If the file cannot be read, its compression is corrupt, a line exceeds 64 MiB, or the text exceeds 64 GiB.
    pub fn next_line(&mut self) -> io::Result<Option<&[u8]>> {
        self.line.clear();
        let mut input = (&mut self.input).take(LINE_BYTES_MAX);
        let number = match &mut self.splitter {
            Some(splitter) => splitter.read(&mut input, &mut self.line)?,
            None => input.read_until(b'\n', &mut self.line).map(|_| self.number + 1)?,
        };
        if input.limit() == 0 && self.line.last() != Some(&b'\n') {
            return Err(io::Error::new(io::ErrorKind::InvalidData, format!("line {number} is longer than 64 MB")));
        }
        self.text_bytes += LINE_BYTES_MAX - input.limit();
        if self.text_bytes > TEXT_GIB_MAX << 30 {
            return Err(io::Error::other(format!("it holds more than {TEXT_GIB_MAX} GiB of text; split it")));
        }
        if self.line.is_empty() {
            return Ok(None);
        }
        self.number = number;
        Ok(Some(&self.line))
    }

    /// The number of the line that was read last, counted from 1.
    pub fn number(&self) -> u64 {
        self.number
    }

    /// How many thousandths of the file have been read.
    pub fn progress_permille(&self) -> u64 {
        (self.consumed.load(Ordering::Relaxed) * 1000).checked_div(self.length).unwrap_or(1000)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    fn all(bytes: &[u8]) -> io::Result<Vec<Vec<u8>>> {
        let mut file = tempfile::NamedTempFile::new()?;
        file.write_all(bytes)?;
        let mut lines = Lines::open(&Source::all_in(file.path()).remove(0)?)?;
        let mut all = Vec::new();
        while let Some(line) = lines.next_line()? {
            all.push(line.to_vec());
        }
        Ok(all)
    }

    const TEXT: &[u8] = b"one\ntwo\r\n\nlast";

    fn gz(bytes: &[u8]) -> Vec<u8> {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(bytes).unwrap();
        encoder.finish().unwrap()
    }

    fn bz(bytes: &[u8]) -> Vec<u8> {
        let mut encoder = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::fast());
        encoder.write_all(bytes).unwrap();
        encoder.finish().unwrap()
    }

    #[test]
    fn compression_is_detected_from_the_first_bytes() {
        let plain = all(TEXT).unwrap();
        assert_eq!(plain, [&b"one\n"[..], b"two\r\n", b"\n", b"last"]);
        assert_eq!(all(&gz(TEXT)).unwrap(), plain);
        assert_eq!(all(&bz(TEXT)).unwrap(), plain);
        assert!(all(b"").unwrap().is_empty());
    }

    #[test]
    fn members_one_after_the_other_are_one_recording() {
        assert_eq!(all(&[gz(b"a\n"), gz(b"b\n")].concat()).unwrap(), [b"a\n", b"b\n"]);
        assert_eq!(all(&[bz(b"a\n"), bz(b"b\n")].concat()).unwrap(), [b"a\n", b"b\n"]);
    }

    #[test]
    fn unsupported_compression_is_named() {
        for (bytes, kind) in [(&b"7z\xbc\xaf\x27\x1c and more"[..], "7z"), (&gz(b"\x28\xb5\x2f\xfd"), "zstd")] {
            let error = all(bytes).unwrap_err().to_string();
            assert!(error.contains(kind) && error.contains("unpack it first"), "{error}");
        }
    }

    #[test]
    fn a_damaged_archive_is_an_error_and_not_the_end() {
        let whole = gz(&TEXT.repeat(1000));
        assert!(all(&whole[..whole.len() / 2]).is_err());
        let whole = bz(&TEXT.repeat(1000));
        assert!(all(&whole[..whole.len() / 2]).is_err());
    }
}
