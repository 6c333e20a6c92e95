//! The wire format of a stream between nodes.
//!
//! ```text
//! hello   "SHM1"  class u8  zero u8  groups u16  life u64    once, at the start of a stream
//! frame   length u32  body                                   repeated
//! ```
//!
//! Integers are little-endian. `life` is the start time of the sender's process: if two processes claim the same node
//! id, the newer one wins. `groups` is the number of shared Raft groups, or 0 for one per cell, which is the only value
//! that programs without shared groups accept. Bodies are opaque here; `raft/` and the gateway interpret them.

use bytes::{Buf, Bytes, BytesMut};
use stakehold_raft::seam::Class;

use super::queue::LENGTH_BYTES;

/// Length of a hello.
pub(super) const HELLO_BYTES: usize = 16;
const MAGIC: [u8; 4] = *b"SHM1";

/// The first bytes of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Hello {
    pub class: Class,
    pub groups: Option<u16>,
    pub life: u64,
}

/// A malformed stream.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum FrameError {
    #[error("the stream does not begin as one of this protocol")]
    Hello,
    #[error("a frame of {bytes} bytes is larger than the {max} allowed")]
    TooLarge { bytes: usize, max: usize },
}

impl Hello {
    pub fn encode(self) -> [u8; HELLO_BYTES] {
        let mut bytes = [0; HELLO_BYTES];
        bytes[..4].copy_from_slice(&MAGIC);
        bytes[4] = self.class as u8;
        bytes[6..8].copy_from_slice(&self.groups.unwrap_or(0).to_le_bytes());
        bytes[8..].copy_from_slice(&self.life.to_le_bytes());
        bytes
    }

    /// # Errors
    /// If the magic number, class or padding is invalid.
    pub fn decode(bytes: [u8; HELLO_BYTES]) -> Result<Self, FrameError> {
        let class = Class::ALL.into_iter().find(|c| *c as u8 == bytes[4]);
        match class {
            Some(class) if bytes[..4] == MAGIC && bytes[5] == 0 => {
                let groups = Some(u16::from_le_bytes([bytes[6], bytes[7]])).filter(|groups| *groups > 0);
                Ok(Self { class, groups, life: u64::from_le_bytes(std::array::from_fn(|i| bytes[8 + i])) })
            }
            _ => Err(FrameError::Hello),
        }
    }
}

/// Splits a stream into frames. A frame within a single chunk is not copied.
#[derive(Debug)]
pub(super) struct Deframer {
    frame_max: usize,
    /// The beginning of a frame whose end has not arrived.
    partial: BytesMut,
}

impl Deframer {
    pub fn new(frame_max: usize) -> Self {
        Self { frame_max, partial: BytesMut::new() }
    }

    /// Passes each frame that `chunk` completes to `sink`.
    ///
    /// # Errors
    /// If a frame's length exceeds the limit. The stream is then unusable.
    pub fn push(&mut self, mut chunk: Bytes, mut sink: impl FnMut(Bytes)) -> Result<(), FrameError> {
        while !chunk.is_empty() {
            if self.partial.is_empty() && chunk.len() >= LENGTH_BYTES {
                let length = self.length(&chunk)?;
                if chunk.len() >= LENGTH_BYTES + length {
                    chunk.advance(LENGTH_BYTES);
                    sink(chunk.split_to(length));
                    continue;
                }
            }
            if self.partial.len() < LENGTH_BYTES {
                self.pull(&mut chunk, LENGTH_BYTES);
                if self.partial.len() < LENGTH_BYTES {
                    return Ok(());
                }
            }
            let whole = LENGTH_BYTES + self.length(&self.partial)?;
            self.pull(&mut chunk, whole);
            if self.partial.len() == whole {
                let mut frame = self.partial.split().freeze();
                frame.advance(LENGTH_BYTES);
                sink(frame);
            }
        }
        Ok(())
    }

    fn length(&self, start: &[u8]) -> Result<usize, FrameError> {
        let bytes = u32::from_le_bytes(std::array::from_fn(|i| start[i])) as usize;
        if bytes > self.frame_max {
            return Err(FrameError::TooLarge { bytes, max: self.frame_max });
        }
        Ok(bytes)
    }

    fn pull(&mut self, chunk: &mut Bytes, until: usize) {
        let take = (until - self.partial.len()).min(chunk.len());
        self.partial.extend_from_slice(&chunk.split_to(take));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn wire(frames: &[Vec<u8>]) -> Vec<u8> {
        let mut bytes = Vec::new();
        for frame in frames {
            bytes.extend_from_slice(&(frame.len() as u32).to_le_bytes());
            bytes.extend_from_slice(frame);
        }
        bytes
    }

    proptest! {
        #[test]
        fn frames_survive_any_cut(
            frames in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..40), 0..20),
            cuts in prop::collection::vec(1usize..30, 1..60),
        ) {
            let bytes = Bytes::from(wire(&frames));
            let mut deframer = Deframer::new(64);
            let (mut got, mut at) = (Vec::new(), 0);
            for cut in cuts.iter().cycle() {
                if at == bytes.len() {
                    break;
                }
                let end = (at + cut).min(bytes.len());
                deframer.push(bytes.slice(at..end), |f| got.push(f.to_vec())).unwrap();
                at = end;
            }
            prop_assert_eq!(got, frames);
        }
    }

    #[test]
    fn an_oversized_frame_is_refused_before_it_is_buffered() {
        for cut in 1..5 {
            let mut deframer = Deframer::new(64);
            let bytes = Bytes::from(wire(&[vec![0; 65]]));
            let first = deframer.push(bytes.slice(..cut), |_| panic!("no frame"));
            let error = first.and_then(|()| deframer.push(bytes.slice(cut..), |_| panic!("no frame"))).unwrap_err();
            assert_eq!(error, FrameError::TooLarge { bytes: 65, max: 64 });
        }
    }

    #[test]
    fn a_corrupt_hello_is_refused() {
        let hello = Hello { class: Class::Bulk, groups: Some(300), life: 1_700_000_000_000 };
        assert_eq!(Hello::decode(hello.encode()), Ok(hello));
        assert_eq!(Hello { groups: None, ..hello }.encode()[5..8], [0; 3], "as older programs expect");
        for at in [0, 3, 4, 5] {
            let mut bytes = hello.encode();
            bytes[at] = 9;
            assert_eq!(Hello::decode(bytes), Err(FrameError::Hello), "byte {at}");
        }
    }
}
