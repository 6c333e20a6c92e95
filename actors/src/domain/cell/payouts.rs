//! Pages through the payouts that a correction could take back. With the wallets' balances, which may be in other
//! cells, they give the winnings that the house could not recover.

use super::Cell;
use crate::domain::{
    containers::paging::Paged,
    market::Market,
    oversight::PayoutKey,
    types::{AccountId, MarketId, Minor},
};

/// Payouts in one page.
const PAYOUTS_MAX: u32 = 2_000;

impl Cell {
    pub(super) fn revocable_payouts(&self, after: Option<PayoutKey>) -> Paged<(AccountId, Minor), PayoutKey> {
        let tickets = &self.sportsbook.tickets.live;
        let ((market, number), ticket) = match after {
            None => ((MarketId(0), 0), None),
            Some(PayoutKey::Market(market, number)) => ((market, number.saturating_add(1)), None),
            Some(PayoutKey::Ticket(ticket)) => ((MarketId(u64::MAX), 0), Some(ticket)),
        };
        // A market without payouts has one key, so that it counts towards the page's work.
        let keys_of = |(id, first): (MarketId, u32)| {
            let count = self.market(id).map_or(0, Market::accounts_correctable).max(1);
            (first..count).map(move |number| PayoutKey::Market(id, number))
        };
        let markets = std::iter::once((market, number)).chain(self.markets.live_after(Some(market)).map(|id| (id, 0)));
        let keys = markets.flat_map(keys_of).chain(tickets.after(ticket).map(|(id, _)| PayoutKey::Ticket(*id)));
        Paged::scan(keys, PAYOUTS_MAX, |key| {
            let payout = match key {
                PayoutKey::Market(market, number) => self.market(market)?.revocable_payout(number),
                PayoutKey::Ticket(id) => tickets.get(&id).map(|live| (live.ticket.account, live.ticket.paid)),
            };
            payout.filter(|(_, amount)| amount.is_positive())
        })
    }
}
