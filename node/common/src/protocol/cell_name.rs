//! The names by which the status and the metrics refer to cells: `c0`, `c1`, … and `meta`.

use stakehold_raft::CellId;

/// The inverse of `CellId`'s `Display`.
pub fn parse(name: &str) -> Option<CellId> {
    if name == "meta" { Some(CellId::META) } else { name.strip_prefix('c')?.parse().ok().map(CellId) }
}
