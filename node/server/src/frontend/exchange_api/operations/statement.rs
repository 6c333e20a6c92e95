//! `getAccountStatement`: deposits, withdrawals, and each market's result and commission, newest first.
//!
//! The published balance includes the money in markets, so the wallet's lines for margin are no items. This merges its
//! other lines with the account's results, and works each balance out backwards from the present one.
//!
//! The sportsbook counts as another wallet: a ticket's stake and return are transfers.

use std::cmp::Reverse;

use stakehold_actors::{
    api::{AccountView, Request, Response},
    domain::{
        reads::cleared::{ClearedKey, ClearedMarket},
        types::Minor,
    },
};

use super::common::{Window, check_wallet};
use crate::{
    frontend::exchange_api::{
        call::{Call, gather, read},
        fault::{Code, Fault},
        wire::{Decimal, Id, Money, Time, TimeRange, market},
    },
    protocol::bounds::STATEMENT_LINES_MAX,
};

const RECORDS_MAX: u32 = 100;
/// Pages of wallet lines and of results, together.
const PAGES_MAX: usize = 100;
/// A search is repeated if the balance changes while it runs.
const ATTEMPTS_MAX: usize = 3;

words! { Include { All, Exchange, PokerRoom, DepositsWithdrawals } }

params! {
    Params {} optional {
        from_record: u32,
        record_count: u32,
        item_date_range: TimeRange,
        include_item: Option<Include>,
        wallet: String,
    }
}

object! { Report { account_statement: Vec<Item>, more_available: bool } }

object! {
    Item {
        ref_id: Id,
        item_date: Time,
        amount: Money,
        balance: Money,
        item_class: &'static str,
        item_class_data: ClassData,
        legacy_data: LegacyData,
    }
}

object! { ClassData { unknown_statement_item: String } }

object! {
    /// Clients require the fields that describe a single bet, which no item here is.
    LegacyData {
        avg_price: Decimal,
        bet_size: Money,
        bet_type: &'static str,
        bet_category_type: &'static str,
        event_id: u64,
        event_type_id: u64,
        full_market_name: String,
        gross_bet_amount: Money,
        market_name: String,
        market_type: &'static str,
        placed_date: Time,
        selection_id: u64,
        start_date: Time,
        transaction_type: &'static str,
        transaction_id: u64,
        win_lose: &'static str,
    }
}

/// A change of the balance.
struct Entry {
    at: u64,
    amount: Minor,
    cause: Cause,
}

enum Cause {
    /// A line that concerns no market, with its number.
    Transfer(u64),
    Result(ClearedMarket),
    Commission(ClearedMarket),
}

pub async fn list(call: &Call<'_>, params: Params) -> Result<Report, Fault> {
    check_wallet(&params.wallet)?;
    let _scan = call.begin_scan()?;
    let window = Window::new(params.from_record, params.record_count, RECORDS_MAX);
    let (mut balance, history) = read_at_one_balance(call, &params, window).await?;
    let (is_cut_short, mut selected) = (!history.reaches(params.item_date_range), Vec::new());
    for entry in history.known() {
        if params.selects(entry) {
            selected.push((entry, balance));
        }
        balance -= entry.amount;
    }
    let more_available = is_cut_short || window.is_exceeded_by(selected.len());
    let items = gather(window.cut(selected).map(|(entry, balance)| item(call, entry, balance))).await?;
    if items.is_empty() && is_cut_short {
        return Err(Fault::new(Code::TooMuchData, "These items are too far back; read the statement through /v1."));
    }
    Ok(Report { account_statement: items, more_available })
}

async fn read_at_one_balance(call: &Call<'_>, params: &Params, window: Window) -> Result<(Minor, History), Fault> {
    for _ in 0..ATTEMPTS_MAX {
        let (balance, mut history) = (read_balance(call).await?, History::default());
        history.read_lines(call).await?;
        history.read_results(call).await?;
        // Later pages are older, so they do not depend on what happens from here on.
        if read_balance(call).await? == balance {
            history.fill(call, params, window).await?;
            return Ok((balance, history));
        }
    }
    Err(Fault::new(Code::ServiceBusy, "The balance keeps changing; try again shortly."))
}

async fn read_balance(call: &Call<'_>) -> Result<Minor, Fault> {
    let AccountView { available, owed, in_markets, .. } = call.funds().await?;
    Ok(available - owed + in_markets - call.in_tickets().await?)
}

impl Params {
    fn selects(&self, entry: &Entry) -> bool {
        let class =
            if matches!(entry.cause, Cause::Transfer(_)) { Include::DepositsWithdrawals } else { Include::Exchange };
        self.item_date_range.contains(entry.at)
            && self.include_item.is_none_or(|wanted| wanted == Include::All || wanted == class)
    }
}

/// The entries read so far, and where each of the two sources continues, unless it has ended.
#[derive(Default)]
struct History {
    entries: Vec<Entry>,
    /// The time and number of the oldest line read.
    lines: Option<(u64, u64)>,
    results: Option<ClearedKey>,
}

impl History {
    /// Entries of this time or earlier may be missing.
    fn horizon(&self) -> Option<u64> {
        self.lines.map(|(at, _)| at).max(self.results.map(|key| key.settled_at))
    }

    fn reaches(&self, range: TimeRange) -> bool {
        self.horizon().is_none_or(|at| range.starts_after(at))
    }

    fn known(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(|entry| Some(entry.at) > self.horizon())
    }

    async fn fill(&mut self, call: &Call<'_>, params: &Params, window: Window) -> Result<(), Fault> {
        for _ in 0..PAGES_MAX {
            let selected = self.known().filter(|entry| params.selects(entry)).count();
            if self.reaches(params.item_date_range) || window.is_exceeded_by(selected) {
                break;
            }
            if self.lines.map(|(at, _)| at) == self.horizon() {
                self.read_lines(call).await?
            } else {
                self.read_results(call).await?
            }
        }
        self.entries.sort_by_key(|entry| (Reverse(entry.at), matches!(entry.cause, Cause::Transfer(_))));
        Ok(())
    }

    async fn read_lines(&mut self, call: &Call<'_>) -> Result<(), Fault> {
        let before = self.lines.map(|(_, number)| number);
        let request = Request::Statement { account: call.account, before, limit: STATEMENT_LINES_MAX };
        let lines = read!(call, request, Response::Statement { lines } => lines)?.unwrap_or_default();
        self.lines = lines.get(STATEMENT_LINES_MAX as usize - 1).map(|last| (last.at, last.number));
        for line in lines {
            if line.market.is_some() || line.amount == Minor::ZERO {
                continue;
            }
            let is_debit = matches!(line.kind.as_str(), "withdraw" | "fund" | "collect" | "reversal");
            let amount = if is_debit { -line.amount } else { line.amount };
            self.entries.push(Entry { at: line.at, amount, cause: Cause::Transfer(line.number) });
        }
        Ok(())
    }

    async fn read_results(&mut self, call: &Call<'_>) -> Result<(), Fault> {
        let page = call.results(self.results).await?;
        self.results = page.next;
        for result in page.items {
            let (at, amounts) = (result.key.settled_at, result.amounts);
            let commission = Entry { at, amount: -amounts.commission, cause: Cause::Commission(result.clone()) };
            let entries = [commission, Entry { at, amount: amounts.net, cause: Cause::Result(result) }];
            self.entries.extend(entries.into_iter().filter(|entry| entry.amount != Minor::ZERO));
        }
        Ok(())
    }
}

async fn item(call: &Call<'_>, entry: &Entry, balance: Minor) -> Result<Item, Fault> {
    let (at, is_credit) = (Time(entry.at), entry.amount.is_positive());
    let transfer = if is_credit { "Deposit" } else { "Withdrawal" };
    let (id, result, win_lose) = match &entry.cause {
        Cause::Transfer(line) => (*line, None, "RESULT_NOT_APPLICABLE"),
        Cause::Commission(result) => (result.key.market.0, Some(result), "RESULT_NOT_APPLICABLE"),
        Cause::Result(result) => {
            (result.key.market.0, Some(result), if is_credit { "RESULT_WON" } else { "RESULT_LOST" })
        }
    };
    let event_type = match result {
        Some(result) => market::event_type(&call.event(result.event).await?).0,
        None => Id(0),
    };
    let legacy_data = LegacyData {
        avg_price: Decimal::ZERO,
        bet_size: Money::default(),
        bet_type: "B",
        bet_category_type: result.map_or("NONE", |_| "E"),
        // As published, this is the market's number.
        event_id: result.map_or(0, |_| id),
        event_type_id: event_type.0,
        full_market_name: result.map_or(transfer.into(), |result| format!("{} / {}", result.event_name, result.name)),
        gross_bet_amount: Money(result.map_or(Minor::ZERO, |result| result.amounts.net)),
        market_name: result.map_or(transfer.to_uppercase(), |result| result.name.clone()),
        market_type: result.map_or("NOT_APPLICABLE", |_| "O"),
        placed_date: at,
        selection_id: 0,
        start_date: at,
        transaction_type: if is_credit { "ACCOUNT_CREDIT" } else { "ACCOUNT_DEBIT" },
        transaction_id: id,
        win_lose,
    };
    let unknown_statement_item = serde_json::to_string(&legacy_data).map_err(|_| Fault::unexpected())?;
    Ok(Item {
        ref_id: Id(id),
        item_date: at,
        amount: Money(entry.amount),
        balance: Money(balance),
        item_class: "UNKNOWN",
        item_class_data: ClassData { unknown_statement_item },
        legacy_data,
    })
}
