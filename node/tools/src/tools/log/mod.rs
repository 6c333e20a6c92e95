//! What outsiders do with the ledger log. [`crate::protocol::log`] has its formats.
//!
//! - [`receipt`]: verifies a customer's receipt.
//! - [`download`]: saves an export from a running cluster.
//! - [`export`]: the files of an export, and reading their events.
//! - [`verify`]: checks an export's trees, and `replay` its postings.
//! - [`witness`]: cosigns checkpoints. `witness_server` serves it over HTTP.

pub mod download;
pub mod export;
pub mod receipt;
mod replay;
pub mod verify;
pub mod witness;
pub mod witness_server;

use std::{fs::File, io::Read as _, path::Path};

pub use self::export::read_export;
use crate::{
    protocol::log::checkpoint::{CHECKPOINT_BYTES_MAX, Checkpoint},
    sys::text,
};

/// Reads a text file, whatever its encoding, line ends and blanks around lines. The result ends with one newline.
pub fn read_text(path: &Path, bytes_max: usize) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(bytes_max as u64 + 1).read_to_end(&mut bytes));
    read.map_err(|error| format!("{} cannot be read: {error}.", path.display()))?;
    if bytes.len() > bytes_max {
        return Err(format!("{} has more than {bytes_max} bytes.", path.display()));
    }
    let text = text::decode(&bytes);
    Ok(text.trim().lines().flat_map(|line| [line.trim(), "\n"]).collect())
}

/// Checks no signature.
pub fn read_checkpoint(path: &Path) -> Result<Checkpoint, String> {
    let text = read_text(path, 4 * CHECKPOINT_BYTES_MAX)?;
    Checkpoint::parse(&text).map_err(|why| format!("The checkpoint {} {why}.", path.display()))
}
