//! The event stream's cursor, which is opaque to clients.
//!
//! ```text
//! text = base64url(postcard(version, cluster, [cell, sequence, stamp − previous stamp]) · checksum u32)
//! ```

use std::{collections::BTreeMap, fmt, str::FromStr};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use stakehold_raft::{CellId, journal::Position, plain};
use xxhash_rust::xxh3::xxh3_64;

use super::events::EventsError;

const VERSION: u8 = 1;
/// Enough for 1,024 cells.
const TEXT_BYTES_MAX: usize = 32 << 10;

/// A reader's position in the journal of each cell that it follows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cursor {
    /// A hash of the cluster's id.
    cluster: u64,
    pub positions: BTreeMap<CellId, Position>,
}

impl Cursor {
    pub fn new(cluster: &str, positions: BTreeMap<CellId, Position>) -> Self {
        Self { cluster: xxh3_64(cluster.as_bytes()), positions }
    }

    pub fn is_of(&self, cluster: &str) -> bool {
        self.cluster == xxh3_64(cluster.as_bytes())
    }

    fn decode(text: &str) -> Option<Self> {
        let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
        let (body, _) = bytes.split_last_chunk().filter(|(body, sum)| checksum(body) == **sum)?;
        let (version, cluster, cells): (u8, u64, Vec<(CellId, u64, i64)>) = plain::read(body).ok()?;
        let mut at = 0_u64;
        let positions = cells.iter().map(|&(cell, sequence, step)| {
            at = at.wrapping_add_signed(step);
            (cell, Position { sequence, at })
        });
        (version == VERSION && !cells.is_empty()).then(|| Self { cluster, positions: positions.collect() })
    }
}

/// Tells a mistyped or truncated cursor from one of another history.
fn checksum(body: &[u8]) -> [u8; 4] {
    (xxh3_64(body) as u32).to_le_bytes()
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut previous = 0;
        let mut step = |at: u64| at.wrapping_sub(std::mem::replace(&mut previous, at)).cast_signed();
        let cells: Vec<_> = self.positions.iter().map(|(cell, last)| (cell, last.sequence, step(last.at))).collect();
        let mut bytes = plain::write(&(VERSION, self.cluster, &cells), Vec::with_capacity(24 + 8 * cells.len()));
        bytes.extend(checksum(&bytes));
        f.write_str(&URL_SAFE_NO_PAD.encode(bytes))
    }
}

impl FromStr for Cursor {
    type Err = EventsError;

    fn from_str(text: &str) -> Result<Self, EventsError> {
        Some(text).filter(|text| text.len() <= TEXT_BYTES_MAX).and_then(Self::decode).ok_or(EventsError::InvalidCursor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_round_trips_and_any_damage_is_detected() {
        let positions = [(0, 7, 1_800_000_000_000), (3, 0, 0), (1_023, u64::MAX, u64::MAX)];
        let cursor =
            Cursor::new("a", positions.map(|(cell, sequence, at)| (CellId(cell), Position { sequence, at })).into());
        let text = cursor.to_string();
        assert!(cursor.is_of("a") && !cursor.is_of("b"));
        assert_eq!(text.parse(), Ok(cursor));
        for at in 0..text.len() {
            let other = if &text[at..=at] == "x" { 'y' } else { 'x' };
            for damaged in [text[..at].to_owned(), format!("{}{other}{}", &text[..at], &text[at + 1..])] {
                assert_eq!(damaged.parse::<Cursor>(), Err(EventsError::InvalidCursor), "{damaged}");
            }
        }
    }
}
