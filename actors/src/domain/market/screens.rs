//! Reads of an account's position and of the book's depth.

use super::Market;
use crate::domain::{
    reads::market_data::{DepthView, PositionView, RunnerPosition},
    trading::position::Position,
    types::{AccountId, Minor},
};

impl Market {
    pub fn position(&self, account: AccountId) -> PositionView {
        let unpaid = self.account_number(account).filter(|number| !self.is_paid_out(*number));
        let positions = unpaid.map(|number| self.accounts[number as usize].positions.clone()).unwrap_or_default();
        let all_lose: Minor = positions.iter().map(|(_, position)| position.lose).sum();
        let runners = self.runners.iter().zip(0..).filter(|(runner, _)| runner.is_live()).map(|(runner, number)| {
            let Position { win, lose, .. } = positions.get(number);
            let market_if_win = match self.definition.winners {
                0 => Some(win + positions.get(number ^ 1).lose),
                1 => Some(all_lose - lose + win),
                _ => None,
            };
            RunnerPosition { runner: runner.id, if_win: win, if_lose: lose, market_if_win }
        });
        PositionView { account, market: self.id, exposure: self.exposure(account), runners: runners.collect() }
    }

    /// The best `depth` levels of each side, or all.
    pub fn depth(&self, depth: Option<u32>, with_traded: bool) -> DepthView {
        let mut book = self.book();
        for levels in book.runners.iter_mut().flat_map(|runner| [&mut runner.to_back, &mut runner.to_lay]) {
            levels.truncate(depth.unwrap_or(u32::MAX) as usize);
        }
        let traded = self.runners.iter().filter(|_| with_traded).map(|runner| self.traded(runner.id)).collect();
        DepthView { book, version: self.version(), last_match_at: self.last_match_at, traded }
    }
}
