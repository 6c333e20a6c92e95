//! The native protocol, `stakehold-client/1`. One bidirectional QUIC stream carries a sequence of frames in each
//! direction, and each frame holds a batch of messages.
//!
//! ```text
//! frame   = length of the rest (u32, little endian) · message · message · …
//! message = one FromClient or FromServer in postcard
//! ```
//!
//! The client first sends [`FromClient::Hello`] in a frame of at most [`HELLO_MAX`] bytes. The server replies with
//! [`FromServer::Welcome`], or sends [`FromServer::Goodbye`] and closes. Calls are then pipelined, and responses arrive
//! in any order with their call's id. The client chooses ids, which must be unique while in use.
//!
//! Within a protocol version, variants may be appended but never reordered or removed.

use bytes::{Buf as _, Bytes, BytesMut};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use stakehold_actors::{
    api::{ApiError, BookView, Details, MarketDelta, Principal, Request, Response},
    domain::{
        listing::catalogue::MarketState,
        types::{AccountId, MarketId},
    },
};

use super::{
    events::{Event, EventsError, Selection},
    feed::Image,
};

pub const ALPN: &[u8] = b"stakehold-client/1";
/// Maximum size of a client frame, in bytes. 200 orders take 4 KiB.
pub const FRAME_MAX: usize = 1 << 20;
/// Maximum size of a server frame, in bytes. It must hold long lists of markets or orders.
pub const ANSWERS_MAX: usize = 32 << 20;
/// Maximum messages per frame. A decoded message takes more memory than its encoding.
pub const MESSAGES_MAX: usize = 16 << 10;
/// Maximum size of the first frame, in bytes. It is read before authentication.
pub const HELLO_MAX: usize = 1 << 10;
/// Target frame size in bytes. The receiver decodes only whole frames, so larger ones add latency.
pub const FRAME_GOOD: usize = 64 << 10;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum FromClient {
    Hello {
        token: String,
    },
    Call {
        id: u64,
        request: Request,
    },
    /// Issues an additional token for an account. Operator only.
    IssueToken {
        id: u64,
        account: AccountId,
    },
    /// Subscribes to a market until [`FromClient::Unfollow`]: an image, then every delta. Reusing an id restarts that
    /// feed with an image.
    Follow {
        id: u64,
        market: MarketId,
    },
    Unfollow {
        id: u64,
    },
    /// As [`FromClient::Call`]; a success is answered with [`FromServer::Detailed`].
    CallDetailed {
        id: u64,
        request: Request,
    },
    /// As [`FromClient::Follow`], optionally resumed after a sequence number. Images arrive as
    /// [`FromServer::DetailedImage`], and deltas that raise the version as [`FromServer::Redefined`].
    FollowDetailed {
        id: u64,
        market: MarketId,
        after: Option<u64>,
    },
    /// Subscribes to the event stream until [`FromClient::Unfollow`].
    FollowEvents {
        id: u64,
        selection: Selection,
    },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum FromServer {
    Welcome {
        principal: Principal,
    },
    /// The server is closing the connection for this reason.
    Goodbye {
        sentence: String,
    },
    Answer {
        id: u64,
        outcome: Result<Response, ApiError>,
    },
    Token {
        id: u64,
        outcome: Result<String, ApiError>,
    },
    Image {
        id: u64,
        book: BookView,
    },
    Delta {
        id: u64,
        delta: MarketDelta,
    },
    /// The server rejected or ended the feed.
    Ended {
        id: u64,
        error: ApiError,
    },
    Detailed {
        id: u64,
        response: Response,
        details: Details,
    },
    DetailedImage {
        id: u64,
        image: Box<Image>,
    },
    Redefined {
        id: u64,
        delta: MarketDelta,
        definition: Box<MarketState>,
    },
    /// `cursor` resumes after these events. The first batch is empty, and so are heartbeats.
    Events {
        id: u64,
        cursor: String,
        events: Vec<Event>,
    },
    /// The server rejected the selection. Other failures arrive as [`FromServer::Ended`].
    EventsRejected {
        id: u64,
        error: EventsError,
    },
}

/// A protocol violation by the peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    #[error("A frame of {0} bytes is larger than this protocol allows.")]
    TooLarge(usize),
    #[error("A frame holds more than {MESSAGES_MAX} messages.")]
    TooMany,
    #[error("A frame holds something that this version of the protocol does not know.")]
    Malformed,
}

/// Gathers messages into one frame.
#[derive(Debug, Default)]
pub struct FrameWriter(Vec<u8>);

impl FrameWriter {
    pub fn push<T: Serialize>(&mut self, message: &T) {
        if self.0.is_empty() {
            self.0.extend_from_slice(&[0; 4]);
        }
        self.0 = stakehold_raft::plain::write(message, std::mem::take(&mut self.0));
    }

    /// Appends a message unless the frame would exceed [`ANSWERS_MAX`]. Returns whether it did.
    pub fn push_if_it_fits<T: Serialize>(&mut self, message: &T) -> bool {
        let before = self.0.len();
        self.push(message);
        let fits = self.0.len() <= ANSWERS_MAX;
        if !fits {
            self.0.truncate(before);
        }
        fits
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether the frame has reached its target size.
    pub fn is_full(&self) -> bool {
        self.0.len() >= FRAME_GOOD
    }

    /// Returns the frame and resets the writer.
    pub fn finish(&mut self) -> Bytes {
        let mut frame = std::mem::take(&mut self.0);
        let length = u32::try_from(frame.len().saturating_sub(4)).expect("frames are far smaller than 4 GiB");
        if let Some(head) = frame.first_chunk_mut::<4>() {
            *head = length.to_le_bytes();
        }
        frame.into()
    }
}

/// Decodes a byte stream into messages.
#[derive(Debug)]
pub struct FrameReader {
    bytes: BytesMut,
    frame_max: usize,
}

/// A reader for server frames.
impl Default for FrameReader {
    fn default() -> Self {
        Self::new(ANSWERS_MAX)
    }
}

impl FrameReader {
    /// A reader for frames of up to `frame_max` bytes.
    pub fn new(frame_max: usize) -> Self {
        Self { bytes: BytesMut::new(), frame_max }
    }

    /// Changes the size limit for later frames.
    pub fn allow(&mut self, frame_max: usize) {
        self.frame_max = frame_max;
    }

    pub fn feed(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    /// The next frame's messages, or `None` if the frame is incomplete.
    ///
    /// # Errors
    /// A protocol violation, after which the stream is unusable.
    pub fn next_frame<T: DeserializeOwned>(&mut self) -> Result<Option<Vec<T>>, FrameError> {
        let Some(head) = self.bytes.first_chunk::<4>() else { return Ok(None) };
        let length = u32::from_le_bytes(*head) as usize;
        if length > self.frame_max {
            return Err(FrameError::TooLarge(length));
        }
        if self.bytes.len() < 4 + length {
            return Ok(None);
        }
        let mut messages = Vec::new();
        let mut rest = &self.bytes[4..4 + length];
        while !rest.is_empty() {
            let (message, after) = postcard::take_from_bytes(rest).map_err(|_| FrameError::Malformed)?;
            if messages.len() == MESSAGES_MAX {
                return Err(FrameError::TooMany);
            }
            messages.push(message);
            rest = after;
        }
        self.bytes.advance(4 + length);
        Ok(Some(messages))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn follow(id: u64) -> FromClient {
        FromClient::Follow { id, market: MarketId(id * 1000) }
    }

    #[test]
    fn messages_survive_any_cut_of_the_stream() {
        let mut writer = FrameWriter::default();
        let mut stream = Vec::new();
        for id in 0..10 {
            writer.push(&follow(id));
            if id % 3 == 2 {
                stream.extend_from_slice(&writer.finish());
            }
        }
        stream.extend_from_slice(&writer.finish());
        for step in 1..stream.len() {
            let mut reader = FrameReader::default();
            let mut got: Vec<FromClient> = Vec::new();
            for piece in stream.chunks(step) {
                reader.feed(piece);
                while let Some(messages) = reader.next_frame().unwrap() {
                    got.extend(messages);
                }
            }
            assert_eq!(got, (0..10).map(follow).collect::<Vec<_>>(), "step {step}");
        }
    }

    #[test]
    fn invalid_frames_are_rejected() {
        let mut reader = FrameReader::default();
        reader.feed(&u32::MAX.to_le_bytes());
        assert_eq!(reader.next_frame::<FromClient>(), Err(FrameError::TooLarge(u32::MAX as usize)));
        let mut reader = FrameReader::default();
        reader.feed(&[2, 0, 0, 0, 200, 1]);
        assert_eq!(reader.next_frame::<FromClient>(), Err(FrameError::Malformed));
        let (mut reader, mut writer) = (FrameReader::default(), FrameWriter::default());
        (0..=MESSAGES_MAX).for_each(|_| writer.push(&FromClient::Unfollow { id: 0 }));
        reader.feed(&writer.finish());
        assert_eq!(reader.next_frame::<FromClient>(), Err(FrameError::TooMany));
    }
}
