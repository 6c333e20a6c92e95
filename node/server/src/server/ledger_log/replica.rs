//! The Merkle tree of one local replica. It is built from that replica's own records, and reads them again for any leaf
//! hash that it does not keep.
//!
//! A signature needs two replicas. The others rest while the leader sends them the roots of the tiles that it has signed,
//! so they have little to catch up when they are needed.

use std::{
    cell::{Cell, Ref, RefCell},
    collections::btree_map::Entry,
    ops::{ControlFlow, Range},
    rc::Rc,
    sync::atomic::Ordering::Relaxed,
    time::Duration,
};

use stakehold_actors::{
    api::{ApiError, journal::JournalError},
    domain::ledger::log::SaltSecret,
};
use stakehold_raft::{
    CellId,
    journal::{Page, Position, PositionError},
    machine::Stamp,
};
use tlog_tiles::record_hash;
use tokio::time::Instant;

use super::{tree_file::TreeFile, worker::Shared};
use crate::{
    frontend::service::ledger_log::LogError,
    protocol::log::{
        leaf,
        tree::{Hash, LeafTiles, Prefix, TILE_WIDTH, Tree, root_of},
    },
};

/// New tiles after which the file is written, at the latest.
const UNSAVED_TILES_MAX: u64 = 1_024;
/// How long a replica rests after the leader has sent it tiles.
const REST: Duration = Duration::from_secs(10);

pub(super) const UNAVAILABLE: LogError = LogError::Api(ApiError::Unavailable);

pub(super) struct Replica {
    pub cell: CellId,
    pub shared: Rc<Shared>,
    secret: SaltSecret,
    file: TreeFile,
    state: RefCell<State>,
    /// The whole tiles that the file has.
    saved: Cell<u64>,
    save_failed: Cell<bool>,
    rests_until: Cell<Option<Instant>>,
}

#[derive(Default)]
struct State {
    tree: Tree,
    /// The stamp of the last record of each whole tile.
    stamps: Vec<Stamp>,
    end: Position,
}

impl State {
    fn push_tile(&mut self, root: Hash, at: Stamp) {
        self.tree.push_tile(root);
        self.stamps.push(at);
        self.end = Position { sequence: self.tree.size(), at };
    }
}

impl Replica {
    pub fn load(shared: Rc<Shared>, cell: CellId, secret: SaltSecret) -> Self {
        let (file, mut state) =
            (TreeFile::new(shared.settings.directory.join(cell.to_string()), &secret), State::default());
        file.read().for_each(|(root, at)| state.push_tile(root, at));
        let (saved, save_failed) = (Cell::new(state.tree.whole_tiles()), Cell::new(false));
        Self {
            cell,
            shared,
            secret,
            file,
            state: RefCell::new(state),
            saved,
            save_failed,
            rests_until: Cell::default(),
        }
    }

    pub fn tree(&self) -> Ref<'_, Tree> {
        Ref::map(self.state.borrow(), |state| &state.tree)
    }

    /// The position after the tree's last leaf.
    pub fn end(&self) -> Position {
        self.state.borrow().end
    }

    pub fn is_resting(&self) -> bool {
        self.rests_until.get().is_some_and(|until| Instant::now() < until)
    }

    pub fn wake(&self) {
        self.rests_until.take();
    }

    /// The root and the last stamp of each of these whole tiles, as far as the tree has them.
    pub fn tiles(&self, numbers: Range<u64>) -> Vec<([u8; 32], Stamp)> {
        let state = self.state.borrow();
        let tiles = state.tree.level(1).iter().map(|root| root.0).zip(state.stamps.iter().copied());
        tiles.take(numbers.end as usize).skip(numbers.start as usize).collect()
    }

    /// Takes signed tiles from the number `first` on, as far as they extend the tree within a journal of `records`, and
    /// rests. Returns the number of whole tiles.
    pub fn adopt(&self, first: u64, tiles: &[([u8; 32], Stamp)], records: u64) -> u64 {
        for (number, (root, at)) in (first..records / TILE_WIDTH).zip(tiles) {
            let mut state = self.state.borrow_mut();
            if number == state.tree.whole_tiles() {
                state.push_tile(Hash(*root), *at);
            }
        }
        self.save();
        self.rests_until.set(Some(Instant::now() + REST));
        self.tree().whole_tiles()
    }

    /// Adds records until the tree has `size` leaves. A failure leaves the rest for the next call.
    pub async fn catch_up(&self, size: u64) {
        while self.end().sequence < size {
            let Ok(page) = self.page(self.end()).await else { break };
            if page.after == self.end() && self.add(&page).is_err() {
                break;
            }
            if self.tree().whole_tiles() >= self.saved.get() + UNSAVED_TILES_MAX && !self.save_failed.get() {
                self.save();
            }
        }
        self.save();
    }

    fn add(&self, page: &Page) -> Result<(), LogError> {
        let (state, mut leaf) = (&mut *self.state.borrow_mut(), Vec::new());
        for (position, stored) in page.records() {
            leaf::render_into(&mut leaf, &self.secret, position, stored).map_err(|_| UNAVAILABLE)?;
            if state.tree.push(record_hash(&leaf)).is_some() {
                state.stamps.push(position.at);
            }
            state.end = position;
        }
        self.shared.counts.leaves_hashed.fetch_add(state.end.sequence - page.after.sequence, Relaxed);
        Ok(())
    }

    fn save(&self) {
        let (state, first) = (self.state.borrow(), self.saved.get());
        if first == state.tree.whole_tiles() {
            return;
        }
        let (roots, stamps) = (&state.tree.level(1)[first as usize..], &state.stamps[first as usize..]);
        let written = self.file.write(first, roots.iter().copied().zip(stamps.iter().copied()));
        match (&written, self.save_failed.replace(written.is_err())) {
            (Ok(()), _) => self.saved.set(state.tree.whole_tiles()),
            (Err(error), false) => tracing::warn!(cell = %self.cell, %error, "the Merkle tree cannot be saved"),
            (Err(_), true) => {}
        }
    }

    /// Starts again from the first record.
    fn discard(&self) -> LogError {
        tracing::warn!(cell = %self.cell, "the saved Merkle tree does not fit the journal, and is rebuilt");
        self.state.take();
        self.saved.set(0);
        drop(self.file.write(0, std::iter::empty()));
        UNAVAILABLE
    }

    pub fn leaf(&self, position: Position, stored: &[u8]) -> Result<String, LogError> {
        leaf::render(&self.secret, position, stored).map_err(|_| UNAVAILABLE)
    }

    /// The next records. There is at least one.
    async fn page(&self, after: Position) -> Result<Page, LogError> {
        match self.shared.link.read(self.cell, after).await {
            Some(Ok(page)) if page.bytes() > 0 => Ok(page),
            Some(Err(JournalError::Position(PositionError::Mismatch))) => {
                // A replica that is being rebuilt lacks the position too.
                let end = self.shared.link.replica(self.cell).await.and_then(|replica| replica.end);
                Err(if end.is_some_and(|end| end.sequence > after.sequence) { self.discard() } else { UNAVAILABLE })
            }
            _ => Err(UNAVAILABLE),
        }
    }

    /// The first leaf of the earliest tile that can have a record with this stamp. Stamps never fall.
    pub fn search(&self, at: Stamp) -> u64 {
        self.state.borrow().stamps.partition_point(|last| *last < at) as u64 * TILE_WIDTH
    }

    /// Passes the stored records of these leaves to `visit`, until that breaks. The tree must have the leaves.
    pub async fn scan(
        &self,
        leaves: Range<u64>,
        mut visit: impl FnMut(Position, &[u8]) -> ControlFlow<()>,
    ) -> Result<(), LogError> {
        let tile = leaves.start / TILE_WIDTH;
        let at = match tile.checked_sub(1) {
            Some(before) => self.state.borrow().stamps.get(before as usize).copied().ok_or(UNAVAILABLE)?,
            None => 0,
        };
        let mut after = Position { sequence: tile * TILE_WIDTH, at };
        while after.sequence < leaves.end {
            let page = self.page(after).await?;
            for (position, stored) in page.records() {
                after = position;
                if leaves.contains(&(position.sequence - 1)) && visit(position, stored).is_break() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// The hashes of a tile at level 0, as far as the tree has grown.
    pub async fn leaf_hashes(&self, tile: u64) -> Result<Vec<Hash>, LogError> {
        let root = self.tree().level(1).get(tile as usize).copied();
        let Some(root) = root else {
            let tree = self.tree();
            return if tile == tree.whole_tiles() { Ok(tree.edge().to_vec()) } else { Err(UNAVAILABLE) };
        };
        let mut hashes = Vec::new();
        let hash = |position, stored: &[u8]| {
            hashes.extend(self.leaf(position, stored).map(|leaf| record_hash(leaf.as_bytes())));
            ControlFlow::Continue(())
        };
        self.scan(tile * TILE_WIDTH..(tile + 1) * TILE_WIDTH, hash).await?;
        if root_of(&hashes) == root { Ok(hashes) } else { Err(self.discard()) }
    }

    /// Calls `compute` with the tree of the first `size` leaves, ready for proofs that concern the leaves `around`.
    pub async fn with_prefix<T>(
        &self,
        size: u64,
        around: impl IntoIterator<Item = u64>,
        compute: impl FnOnce(Prefix<'_>) -> Option<T>,
    ) -> Result<T, LogError> {
        let mut leaves = LeafTiles::new();
        for tile in around.into_iter().chain(size.checked_sub(1)).map(|index| index / TILE_WIDTH) {
            if let Entry::Vacant(entry) = leaves.entry(tile) {
                entry.insert(self.leaf_hashes(tile).await?);
            }
        }
        compute(self.tree().prefix(size, &leaves)).ok_or(UNAVAILABLE)
    }
}
