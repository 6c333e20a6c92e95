//! An RFC 6962 Merkle tree that keeps only the roots of whole tiles, and the leaf hashes after the last of them.

use std::collections::BTreeMap;

pub use tlog_tiles::Hash;
use tlog_tiles::{EMPTY_HASH, Error, HashReader, node_hash, split_stored_hash_index};

/// The levels of the tree that one tile spans.
const TILE_HEIGHT: u8 = 8;
/// The hashes in a whole tile.
pub const TILE_WIDTH: u64 = 1 << TILE_HEIGHT;

/// Leaf hashes by the number of their tile.
pub type LeafTiles = BTreeMap<u64, Vec<Hash>>;

#[derive(Clone, Debug, Default)]
pub struct Tree {
    /// The hashes of the tiles at level 1 and above: `upper[0]` has one for every 256 leaves.
    upper: Vec<Vec<Hash>>,
    edge: Vec<Hash>,
}

impl Tree {
    pub fn size(&self) -> u64 {
        self.whole_tiles() * TILE_WIDTH + self.edge.len() as u64
    }

    pub fn whole_tiles(&self) -> u64 {
        self.level(1).len() as u64
    }

    /// The leaf hashes after the last whole tile.
    pub fn edge(&self) -> &[Hash] {
        &self.edge
    }

    /// The hashes of all tiles at a level above 0.
    pub fn level(&self, level: usize) -> &[Hash] {
        level.checked_sub(1).and_then(|above| self.upper.get(above)).map_or(&[], Vec::as_slice)
    }

    /// Appends a leaf's hash. Returns the root of the tile that it completes.
    pub fn push(&mut self, leaf: Hash) -> Option<Hash> {
        self.edge.push(leaf);
        if (self.edge.len() as u64) < TILE_WIDTH {
            return None;
        }
        let root = root_of(&self.edge);
        self.push_tile(root);
        Some(root)
    }

    /// Completes the next tile by its root, which replaces the [edge](Self::edge).
    pub fn push_tile(&mut self, mut root: Hash) {
        self.edge.clear();
        for above in 0.. {
            if above == self.upper.len() {
                self.upper.push(Vec::new());
            }
            let hashes = &mut self.upper[above];
            hashes.push(root);
            if !hashes.len().is_multiple_of(TILE_WIDTH as usize) {
                return;
            }
            root = root_of(&hashes[hashes.len() - TILE_WIDTH as usize..]);
        }
    }

    pub fn root(&self) -> Hash {
        let edge = [(self.whole_tiles(), self.edge.clone())].into();
        self.prefix(self.size(), &edge).root().expect("the edge is the only partial tile")
    }

    /// The tree of the first `size` leaves. `leaves` must have the tile of the last one, and that of any leaf to prove.
    pub fn prefix<'a>(&'a self, size: u64, leaves: &'a LeafTiles) -> Prefix<'a> {
        Prefix { tree: self, size, leaves }
    }
}

/// The root over hashes of equal height.
pub fn root_of(hashes: &[Hash]) -> Hash {
    match hashes {
        [] => EMPTY_HASH,
        [only] => *only,
        _ => {
            let (left, right) = hashes.split_at(hashes.len().next_power_of_two() / 2);
            node_hash(root_of(left), root_of(right))
        }
    }
}

/// An earlier or the present state of a [`Tree`]. Each method returns `None` if it lacks a hash.
#[derive(Clone, Copy, Debug)]
pub struct Prefix<'a> {
    tree: &'a Tree,
    size: u64,
    leaves: &'a LeafTiles,
}

impl Prefix<'_> {
    pub fn root(&self) -> Option<Hash> {
        tlog_tiles::tree_hash(self.size, self).ok()
    }

    pub fn prove_inclusion(&self, index: u64) -> Option<Vec<Hash>> {
        tlog_tiles::prove_record(self.size, index, self).ok()
    }

    /// Needs the tile of the old tree's last leaf.
    pub fn prove_consistency(&self, old_size: u64) -> Option<Vec<Hash>> {
        if old_size == 0 { Some(Vec::new()) } else { tlog_tiles::prove_tree(self.size, old_size, self).ok() }
    }

    fn subtree(&self, height: u8, number: u64) -> Option<Hash> {
        let (level, within) = (height / TILE_HEIGHT, height % TILE_HEIGHT);
        let first = number << within;
        let (hashes, first) = match level {
            0 => (self.leaves.get(&(first / TILE_WIDTH))?.as_slice(), first % TILE_WIDTH),
            _ => (self.tree.level(level.into()), first),
        };
        hashes.get(first as usize..)?.get(..1 << within).map(root_of)
    }
}

impl HashReader for Prefix<'_> {
    fn read_hashes(&self, indexes: &[u64]) -> Result<Vec<Hash>, Error> {
        let subtrees = indexes.iter().map(|index| split_stored_hash_index(*index));
        subtrees.map(|(height, number)| self.subtree(height, number).ok_or(Error::IndexesNotInTree)).collect()
    }
}

/// A tile's place within its level, as in the paths of C2SP `tlog-tiles`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TilePath {
    pub number: u64,
    /// From 1 to 256.
    pub width: u64,
}

impl TilePath {
    /// Reads `x001/x234/067` or `1234067`, optionally followed by `.p/WIDTH`.
    pub fn parse(path: &str) -> Option<Self> {
        let (number, width) = match path.split_once(".p/") {
            Some((number, width)) => (number, super::decimal(width).filter(|width| (1..TILE_WIDTH).contains(width))?),
            None => (path, TILE_WIDTH),
        };
        let digits = match number.rsplit_once('/') {
            None => number.to_owned(),
            Some((high, low)) => {
                let groups = high.split('/').map(|group| group.strip_prefix('x')).chain([Some(low)]);
                groups.map(|group| group.filter(|group| group.len() == 3)).collect::<Option<String>>()?
            }
        };
        let number = digits.parse().ok().filter(|_| digits.bytes().all(|digit| digit.is_ascii_digit()))?;
        Some(Self { number, width })
    }

    /// The numbers of the tile's hashes within their level.
    pub fn range(self) -> std::ops::Range<u64> {
        let first = self.number.saturating_mul(TILE_WIDTH);
        first..first.saturating_add(self.width)
    }
}
