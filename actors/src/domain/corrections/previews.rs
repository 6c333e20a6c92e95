//! What a correction would do now, and the payouts that one could take back. With the wallets' balances, which may be in
//! other cells, those give the winnings that the house could not recover.

use std::collections::BTreeSet;

use super::{Aftermath, Correction, PayoutKey, check_correction, making::Checked};
use crate::domain::{
    base::Base,
    containers::paging::Paged,
    market::Market,
    reads::corrections::{Impact, PREVIEWED_MAX, Preview},
    sportsbook::{LiveTicket, SpanLegs, Sportsbook, VoidedTicket},
    types::{AccountId, MarketId, Minor, Refusal},
    wallet::debts::Debt,
};

/// Payouts in one page.
const PAYOUTS_MAX: u32 = 2_000;

pub(crate) fn revocable_payouts(
    base: &Base,
    book: &Sportsbook,
    after: Option<PayoutKey>,
) -> Paged<(AccountId, Minor), PayoutKey> {
    let tickets = &book.tickets.live;
    let ((market, number), ticket) = match after {
        None => ((MarketId(0), 0), None),
        Some(PayoutKey::Market(market, number)) => ((market, number.saturating_add(1)), None),
        Some(PayoutKey::Ticket(ticket)) => ((MarketId(u64::MAX), 0), Some(ticket)),
    };
    // A market without payouts has one key, so that it counts towards the page's work.
    let keys_of = |(id, first): (MarketId, u32)| {
        let count = base.markets.get(id).map_or(0, Market::accounts_correctable).max(1);
        (first..count).map(move |number| PayoutKey::Market(id, number))
    };
    let markets = std::iter::once((market, number)).chain(base.markets.live_after(Some(market)).map(|id| (id, 0)));
    let keys = markets.flat_map(keys_of).chain(tickets.after(ticket).map(|(id, _)| PayoutKey::Ticket(*id)));
    Paged::scan(keys, PAYOUTS_MAX, |key| {
        let payout = match key {
            PayoutKey::Market(market, number) => base.markets.get(market)?.revocable_payout(number),
            PayoutKey::Ticket(id) => tickets.get(&id).map(|live| (live.ticket.account, live.ticket.paid)),
        };
        payout.filter(|(_, amount)| amount.is_positive())
    })
}

pub(crate) fn preview_correction(base: &Base, book: &Sportsbook, correction: &Correction) -> Result<Preview, Refusal> {
    let alone = |impact| Preview { accounts: vec![impact], ..Preview::default() };
    let plans = match check_correction(base, book, correction)? {
        Checked::Bets(plans, _) => plans,
        Checked::Ticket(live) => return Ok(alone(book.impact_on_ticket(*live))),
        Checked::WriteOff(Debt { account, left, .. }) => {
            return Ok(alone(Impact { account, least: left, most: left, collected: Minor::ZERO }));
        }
    };
    let mut total = Preview::default();
    for (id, plan) in plans {
        let preview = base.markets.get(id).ok_or(Refusal::UnknownMarket)?.preview(plan);
        (total.matches, total.stake) = (total.matches + preview.matches, total.stake + preview.stake);
        total.accounts.extend(preview.accounts);
    }
    Ok(Preview { accounts: Impact::by_account(total.accounts), ..total })
}

pub(crate) fn aftermath(
    base: &Base,
    book: &Sportsbook,
    correction: &Correction,
    debtors: &BTreeSet<AccountId>,
) -> Aftermath {
    let Ok(Checked::Bets(plans, legs)) = check_correction(base, book, correction) else { return Aftermath::default() };
    let mut aftermath = Aftermath { legs, ..Aftermath::default() };
    for (market, plan) in plans.iter().filter_map(|(id, plan)| Some((base.markets.get(*id)?, plan))) {
        let ((least, most), sum) = (market.house_gain(plan), aftermath.house);
        aftermath.house = (sum.0 + least, sum.1 + most);
        if !debtors.is_empty() {
            aftermath.hedges.extend(market.debtors_hedges(plan, debtors));
        }
    }
    aftermath.hedges.truncate(PREVIEWED_MAX);
    aftermath
}

pub(crate) fn voided_tickets(book: &Sportsbook, legs: &SpanLegs) -> (Vec<VoidedTicket>, u64) {
    let row = |live: LiveTicket| VoidedTicket {
        ticket: live.ticket.ticket,
        stake: live.ticket.stake,
        impact: book.impact_on_ticket(live),
    };
    let mut tickets = book.tickets_without(legs);
    (tickets.by_ref().take(PREVIEWED_MAX).map(row).collect(), tickets.count() as u64)
}
