//! Bounds an account's resting orders, because one log entry can cancel all those in a cell.

use std::{collections::BTreeMap, sync::Mutex};

use stakehold_raft::CellId;

use super::lock;
use crate::{
    api::ApiError,
    domain::{
        cell::{Cell, views::Needed},
        command::{Action, Instruction},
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
    room: Mutex<BTreeMap<(CellId, AccountId), usize>>,
}

impl RestingLimit {
    pub fn new(limit: usize) -> Self {
        Self { limit, room: Mutex::default() }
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

    /// False if the account has no room left in the cell.
    fn take(&self, cell: &Cell, account: AccountId, orders: usize) -> bool {
        let mut rooms = lock(&self.room);
        if rooms.len() >= ROOMS_MAX {
            rooms.clear();
        }
        let room = rooms.entry((cell.id(), account)).or_default();
        if *room == 0 {
            *room = self.limit.saturating_mul(CELL_FACTOR).saturating_sub(cell.resting_count(account));
        }
        std::mem::replace(room, room.saturating_sub(orders)) > 0
    }
}
