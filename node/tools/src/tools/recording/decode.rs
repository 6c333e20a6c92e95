//! Recognises compression and archives by their first bytes, and decodes what can be streamed.

use std::io::{self, BufRead, BufReader, Cursor, Read};

use crate::sys::text;
use bzip2::bufread::MultiBzDecoder;
use flate2::bufread::MultiGzDecoder;
use lzma_rust2::XzReader;

/// Layers of compression around one file.
const LAYERS_MAX: usize = 4;
/// Memory of an xz decoder. `xz -9` uses a dictionary of 64 MiB.
const XZ_MEMORY_KIB_MAX: u32 = 256 << 10;
const BUFFER_BYTES: usize = 1 << 16;
/// One tar header.
const HEAD_BYTES: u64 = 512;

const UNSUPPORTED: [(&[u8], &str); 4] = [
    (b"7z\xbc\xaf\x27\x1c", "a 7z archive"),
    (b"Rar!\x1a\x07", "a rar archive"),
    (b"\x28\xb5\x2f\xfd", "compressed with zstd"),
    (b"\x04\x22\x4d\x18", "compressed with lz4"),
];

pub(super) type Stream = Box<dyn BufRead + Send>;

/// A file without its compression.
pub(super) struct Decoded {
    pub stream: Stream,
    /// A copy of the stream's first bytes.
    pub head: Vec<u8>,
    pub archive: Option<Archive>,
    pub compressed: bool,
}

#[derive(Clone, Copy)]
pub(super) enum Archive {
    Tar,
    Zip,
}

/// # Errors
/// When the first bytes cannot be read, the format is not supported, or there are too many layers.
pub(super) fn decode(input: impl Read + Send + 'static) -> io::Result<Decoded> {
    let (mut head, mut stream) = peek(input)?;
    for layer in 0..=LAYERS_MAX {
        let compressed = layer > 0;
        // First, because a tar archive begins with a file name, which can look like any signature.
        if head.get(257..263).is_some_and(|magic| magic == b"ustar\0" || magic == b"ustar ") && head.contains(&0) {
            return Ok(Decoded { stream, head, archive: Some(Archive::Tar), compressed });
        }
        if let Some((_, kind)) = UNSUPPORTED.iter().find(|(signature, _)| head.starts_with(signature)) {
            return Err(io::Error::new(io::ErrorKind::Unsupported, format!("it is {kind}; unpack it first")));
        }
        (head, stream) = match head.as_slice() {
            [0x1f, 0x8b, ..] => peek(MultiGzDecoder::new(stream))?,
            [b'B', b'Z', b'h', ..] => peek(MultiBzDecoder::new(stream))?,
            [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => peek(XzReader::new_mem_limit(stream, true, XZ_MEMORY_KIB_MAX))?,
            [b'P', b'K', 3, 4, ..] | [b'P', b'K', 5, 6, ..] => {
                return Ok(Decoded { stream, head, archive: Some(Archive::Zip), compressed });
            }
            _ => {
                return peek(text::reader(stream)).map(|(head, stream)| Decoded {
                    stream,
                    head,
                    archive: None,
                    compressed,
                });
            }
        };
    }
    Err(io::Error::other(format!("it has more than {LAYERS_MAX} layers of compression; unpack it first")))
}

/// The first bytes, and a stream that still begins with them.
fn peek(mut input: impl Read + Send + 'static) -> io::Result<(Vec<u8>, Stream)> {
    let mut head = Vec::new();
    input.by_ref().take(HEAD_BYTES).read_to_end(&mut head)?;
    Ok((head.clone(), Box::new(BufReader::with_capacity(BUFFER_BYTES, Cursor::new(head).chain(input)))))
}
