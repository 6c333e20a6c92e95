//! Bounds an account's resting orders, because one log entry can cancel all those in a cell. Also bounds its
//! orders in a bet delay, which are about to rest and share the cell's capacity for delays.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use stakehold_raft::CellId;

use super::lock;
use crate::{
    api::ApiError,
    domain::{
        base::Needed,
        cell::Cell,
        ordering::instruction::{Action, Instruction},
        types::AccountId,
    },
};

/// The limit in all markets of a cell, as a multiple of the limit in one.
const CELL_FACTOR: usize = 2;
/// An account may always have fewer orders in a market, so ordinary bets need no count.
const COUNTED_FROM: usize = 16;
/// Number of entries at which `room` is emptied.
const ROOMS_MAX: usize = 1 << 16;
const CROWDED: ApiError = ApiError::Busy { retry_after_ms: 1_000 };

pub struct RestingLimit {
    /// In one market. 0 is no limit.
    limit: usize,
    /// Orders that an account may send before its orders in the cell are counted again, which visits every market.
    room: Counts,
    delayed: Arc<Counts>,
}

type Counts = Mutex<BTreeMap<(CellId, AccountId), usize>>;

/// Counts the orders of one instruction as delayed, until it is dropped.
#[derive(Debug)]
pub struct DelayShare {
    delayed: Arc<Counts>,
    key: (CellId, AccountId),
    orders: usize,
}

impl Drop for DelayShare {
    fn drop(&mut self) {
        let mut delayed = lock(&self.delayed);
        let left = delayed.remove(&self.key).unwrap_or(0).saturating_sub(self.orders);
        if left > 0 {
            delayed.insert(self.key, left);
        }
    }
}

impl RestingLimit {
    pub fn new(limit: usize) -> Self {
        Self { limit, room: Mutex::default(), delayed: Arc::default() }
    }

    /// Refuses the new orders of one call, but not a repeat or a change.
    pub fn check(&self, cell: &Cell, instructions: &[Instruction]) -> Result<(), ApiError> {
        let is_new = |first: &&Instruction| matches!(first.action(), Action::Place(_) | Action::Batch(_));
        let Some(first) = instructions.first().filter(is_new).filter(|_| self.limit > 0) else { return Ok(()) };
        let (account, orders) = (first.account(), instructions.iter().map(Instruction::order_count).sum());
        let resting = cell.market(first.market()).map_or(0, |market| market.resting_count(account));
        let is_full = resting >= self.limit || (resting + orders >= COUNTED_FROM && !self.take(cell, account, orders));
        if is_full && matches!(cell.needed(first), Needed::Funds(_)) { Err(CROWDED) } else { Ok(()) }
    }

    /// A share for each instruction of one call, unless the account has half the limit waiting in the cell.
    pub fn delay(&self, cell: &Cell, instructions: &[Instruction]) -> Result<Vec<DelayShare>, ApiError> {
        let Some(first) = instructions.first().filter(|_| self.limit > 0) else { return Ok(Vec::new()) };
        let (key, mut delayed) = ((cell.id(), first.account()), lock(&self.delayed));
        let count = delayed.entry(key).or_default();
        if *count >= self.limit.div_ceil(2) && matches!(cell.needed(first), Needed::Funds(_)) {
            return Err(CROWDED);
        }
        *count += instructions.iter().map(Instruction::order_count).sum::<usize>();
        let share = |orders| DelayShare { delayed: self.delayed.clone(), key, orders };
        Ok(instructions.iter().map(Instruction::order_count).map(share).collect())
    }

    /// The orders that hold a share.
    pub fn delayed(&self) -> usize {
        lock(&self.delayed).values().sum()
    }

    /// False if the account has no room left in the cell.
    fn take(&self, cell: &Cell, account: AccountId, orders: usize) -> bool {
        let mut rooms = lock(&self.room);
        if rooms.len() >= ROOMS_MAX {
            rooms.clear();
        }
        let room = rooms.entry((cell.id(), account)).or_default();
        if *room == 0 {
            *room = self.limit.saturating_mul(CELL_FACTOR).saturating_sub(cell.markets().resting_count(account));
        }
        std::mem::replace(room, room.saturating_sub(orders)) > 0
    }
}
