//! Recorded markets in the exchange-stream format: one JSON `mcm` message per line.
//!
//! - [`mod@find`]: the files in directories, archives and pipes. Each is a [`source`], with its bytes in [`storage`].
//! - [`reader`]: lines of a recording, decompressed by [`mod@decode`]; [`document`] splits JSON arrays.
//! - [`message`]: the message types, parsed by [`json`] without floats ([`decimal`]).
//! - [`survey`]: a first pass that finds a file's markets and which of them can be replayed.
//! - [`book`]: a market's recorded book after each message.
//! - [`generate`]: synthetic recordings from a seed.
//!
//! Nothing here talks to a cluster; [`replay`](super::replay) does.

pub mod book;
mod decode;
mod document;
pub mod find;
pub mod generate;
pub mod json;
pub mod message;
pub(crate) mod reader;
pub mod source;
mod storage;
pub(crate) mod survey;

/// Text from a recording or a file name, with control and other invisible characters escaped.
pub(crate) fn printable(text: impl std::fmt::Display) -> String {
    // Quotes and backslashes are harmless. Restoring them also makes this idempotent.
    text.to_string().escape_debug().to_string().replace("\\\"", "\"").replace("\\'", "'").replace("\\\\", "\\")
}

pub use crate::protocol::decimal;
