//! The public paths of the modules in the subject folders. Code in this crate uses the real paths.

pub use super::{
    archive::{
        filed_answers, filed_details, filed_orders, filed_results, filed_trades, filed_tree, order_locator, statement,
    },
    containers::{buckets, packed, paging},
    listing::{catalogue, events, filters, options, validation},
    money::{ledger, payments, wallet},
    ordering::{batch, cash_out, deadlines, delay, funding, order_details, starting_price},
    oversight::{admin, cases, ledger_log, login, protection},
    reads::{cleared, market_data, views},
    retries::{content, references},
    trading::{book, cross, ladder, position, settlement},
};
#[doc(hidden)]
pub use super::{money::decimals, trading::lines};
