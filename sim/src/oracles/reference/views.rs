//! Compares the exchange's views of wallets, markets and orders with the reference's. [`super::super::i5_book`] checks
//! the prices and sizes on offer.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::{
    api::{AccountView, OrdersPage},
    domain::types::{AccountId, MarketId, Minor, OrderId, OrderView},
};

use super::{
    Real, Violation,
    cell::Cell,
    ensure,
    market::{Market, Order},
    wallet::Wallet,
};

/// Orders on a page.
const PAGE: u32 = 3;

pub(super) fn account(naive: &Cell, real: &Real, id: AccountId) -> Result<(), Violation> {
    let (must, is) = (naive.wallets.get(&id).map(|wallet| wallet.shown(id)), real.account_view(id));
    ensure!(is == must, "Reference", "account {id} is shown as {is:?} and must be shown as {must:?}");
    Ok(())
}

pub(super) fn market(naive: &Cell, real: &Real, id: MarketId) -> Result<(), Violation> {
    let (must, is) = (naive.markets.get(&id).map(Market::shown), real.market_view(id));
    ensure!(is == must, "Reference", "market {id} is shown as {is:?} and must be shown as {must:?}");
    let (Some(must), Some(book)) = (must, real.book(id)) else { return Ok(()) };
    let is = (book.market, book.status, book.in_play);
    let summary = &must.summary;
    ensure!(
        is == (id, summary.status, summary.in_play),
        "Reference",
        "the book of {id} is that of (market, state, in play) {is:?}, and must be that of {summary:?}"
    );
    let is: Vec<_> = book.runners.iter().map(|runner| (runner.runner, runner.last_price, runner.matched)).collect();
    let must: Vec<_> = must.runners.iter().map(|runner| (runner.runner, runner.last_price, runner.matched)).collect();
    ensure!(
        is == must,
        "Reference",
        "the book of {id} has (runner, last price, matched) {is:?} and must have {must:?}"
    );
    Ok(())
}

/// All orders of each account, in each market and together.
pub(super) fn orders(naive: &Cell, real: &Real) -> Result<(), Violation> {
    let shown =
        |market: &Market| market.orders.iter().chain(&market.past).map(|order| order.account).collect::<Vec<_>>();
    let accounts: BTreeSet<AccountId> = naive.markets.values().flat_map(shown).collect();
    for account in accounts {
        let mut together: Vec<OrderView> = vec![];
        for market in naive.markets.values() {
            let of = |orders: &[Order]| -> Vec<OrderView> {
                orders.iter().filter(|order| order.account == account).map(|order| market.view(order)).collect()
            };
            let must = if market.finalised { of(&market.past) } else { of(&market.orders) };
            let is = real.orders_of(account, Some(market.id));
            let id = market.id;
            ensure!(is == must, "Reference", "the orders of {account} in {id} are {is:?} and must be {must:?}");
            together.extend(if market.finalised { of(&market.orders) } else { must });
        }
        let is = real.orders_of(account, None);
        ensure!(is == together, "Reference", "the orders of {account} are {is:?} and must be {together:?}");
    }
    Ok(())
}

/// Every page of each account's orders in markets that are sealed or final: they are looked up in the cell's history.
pub(super) fn pages(naive: &Cell, real: &Real) -> Result<(), Violation> {
    for market in naive.markets.values() {
        let id = market.id;
        let mut lists: BTreeMap<AccountId, Vec<OrderView>> = BTreeMap::new();
        for order in if naive.sealed.contains_key(&id) { &market.orders } else { &market.past } {
            lists.entry(order.account).or_default().push(market.view(order));
        }
        for (account, all) in lists {
            for must in all.chunks(PAGE as usize) {
                // The lowest number that is asked for is that of the first order.
                let after = OrderId(must[0].order.0 - 1);
                let is = real.orders_on(account, id, OrdersPage { open: false, after: Some(after), limit: PAGE });
                ensure!(
                    is == must,
                    "Reference",
                    "{PAGE} orders of {account} in {id} after {after} are {is:?} and must be {must:?}"
                );
            }
            let open = real.orders_on(account, id, OrdersPage { open: true, ..OrdersPage::ALL });
            ensure!(open.is_empty(), "Reference", "{id} is closed, and open orders of {account} there are {open:?}");
        }
    }
    Ok(())
}

impl Wallet {
    fn shown(&self, account: AccountId) -> AccountView {
        AccountView {
            account,
            name: self.name.clone(),
            available: Minor(self.available),
            owed: Minor(self.owed),
            in_markets: Minor(self.in_markets()),
            cap: self.cap.map(Minor),
            discount_bp: self.discount,
            markets: self.markets.keys().copied().collect(),
            heartbeat_ms: self.heartbeat.map_or(0, |(timeout_ms, _)| timeout_ms),
        }
    }
}
