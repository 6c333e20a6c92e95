//! Compares the real sportsbook with the reference: after each entry, cell by cell, and across cells at rest.

use std::{
    collections::{BTreeMap, VecDeque},
    mem::take,
};

use stakehold_actors::domain::{
    command::Message,
    sportsbook::{Exposure, OddsView, OfferView, RunnerRisk, Ticket, TicketStatus},
    types::{MarketId, RunnerId, TicketId},
};
use stakehold_raft::CellId;

use super::{
    super::{Real, cell::Cell},
    Note, Standing, returns,
};
use crate::{
    books::{Books, final_tickets},
    oracles::{Violation, ensure, facts::Facts},
};

/// Tickets on a page.
const PAGE: u32 = 5;

/// The notes whose real messages are on their way, by sender and receiver.
pub type InFlight = BTreeMap<(CellId, CellId), VecDeque<Note>>;

/// Compares what an entry has sent and touched, and posts its notes.
pub fn entry(naive: &mut Cell, real: &Real, facts: &Facts<'_>, in_flight: &mut InFlight) -> Result<(), Violation> {
    let mut notes = take(&mut naive.book.sent);
    notes.sort_by_key(|(to, _)| *to);
    let must: Vec<_> = notes.iter().map(|(to, note)| (*to, note.message())).collect();
    let sent = facts.sent.iter().filter_map(|(to, message)| match message {
        Message::Sportsbook(message) => Some((*to, (**message).clone())),
        _ => None,
    });
    let mut is: Vec<_> = sent.collect();
    is.sort_by_key(|(to, _)| *to);
    ensure!(is == must, "Reference", "the sportsbook sent {is:?} and must send {must:?}");
    for (to, note) in notes {
        in_flight.entry((naive.id, to)).or_default().push_back(note);
    }
    for id in take(&mut naive.book.tickets_touched) {
        ticket(naive, real, id)?;
    }
    let mut markets = take(&mut naive.book.listings_touched);
    markets.extend(facts.markets.iter().filter(|market| naive.book.listings.contains_key(market)));
    markets.into_iter().try_for_each(|market| listing(naive, real, market))?;
    let (is, must) =
        ((real.sportsbook().house_terms(), real.sportsbook().house_totals()), (naive.book.terms, naive.book.totals()));
    ensure!(is == must, "Reference", "the sportsbook of {} has {is:?} and must have {must:?}", naive.id);
    Ok(())
}

/// Compares every offer and ticket of a cell.
pub fn cell(naive: &Cell, real: &Real) -> Result<(), Violation> {
    naive.book.listings.keys().try_for_each(|market| listing(naive, real, *market))?;
    naive.book.slips.keys().try_for_each(|id| ticket(naive, real, *id))?;
    for &account in naive.wallets.keys().filter(|_| naive.book.count > 0) {
        let accepted = naive.book.slips.values().filter(|slip| slip.is_accepted()).map(|slip| &slip.ticket);
        let must: Vec<&Ticket> = accepted.chain(&naive.book.filed).filter(|ticket| ticket.account == account).collect();
        let mut is = Vec::new();
        for is_final in [true, false] {
            let mut before = None;
            loop {
                let page = if is_final {
                    final_tickets(real, account, before, PAGE)
                } else {
                    real.sportsbook().tickets(account, before, PAGE)
                };
                is.extend(page.items);
                before = page.next;
                if before.is_none() {
                    break;
                }
            }
        }
        ensure!(
            is.iter().rev().eq(must.iter().copied()),
            "Reference",
            "{account} lists {is:?}, the reverse of {must:?}"
        );
    }
    Ok(())
}

fn ticket(naive: &Cell, real: &Real, id: TicketId) -> Result<(), Violation> {
    let (is, must) = (
        real.sportsbook().ticket(id),
        naive.book.slips.get(&id).map(|slip| slip.refusal.map_or(Ok(&slip.ticket), Err)),
    );
    ensure!(is == must, "Reference", "ticket {id} is {is:?} and must be {must:?}");
    Ok(())
}

fn listing(naive: &Cell, real: &Real, id: MarketId) -> Result<(), Violation> {
    let (market, listing) = (&naive.markets[&id], &naive.book.listings[&id]);
    let must =
        OfferView { market: id, offer: listing.offer.clone(), risks: sums(listing.reserved.iter().map(|leg| leg.1)) };
    let is = real.offer(id).map(|view| OfferView { risks: risks(real, id), ..view });
    ensure!(is.as_ref() == Some(&must), "Reference", "an offer is {is:?} and must be {must:?}");
    let must = OddsView {
        market: id,
        status: market.status,
        epoch: market.epoch,
        sequence: naive.feed(market).map_or(0, |feed| feed.sequence),
        bet_delay_ms: market.delay_ms(),
        each_way: naive.each_way(id, false),
        quotes: market.live.iter().map(|runner| (*runner, naive.quote(market, *runner))).collect(),
        removed: market.definition.runners.iter().map(|r| r.id).filter(|id| market.factors.contains_key(id)).collect(),
    };
    let is = real.odds(naive.stamp, id);
    ensure!(is.as_ref() == Some(&must), "Reference", "the odds are {is:?} and must be {must:?}");
    Ok(())
}

/// Without the runners whose tickets can only return their stake.
fn risks(real: &Real, market: MarketId) -> Vec<(RunnerId, RunnerRisk)> {
    let risks = real.offer(market).into_iter().flat_map(|view| view.risks);
    risks.filter(|(_, risk)| *risk != RunnerRisk::default()).collect()
}

fn sums(legs: impl Iterator<Item = Exposure>) -> Vec<(RunnerId, RunnerRisk)> {
    let mut sums: BTreeMap<RunnerId, RunnerRisk> = BTreeMap::new();
    for leg in legs.filter(|leg| leg.risk.is_positive()) {
        let sum = sums.entry(leg.runner).or_default();
        *(if leg.is_single { &mut sum.singles } else { &mut sum.multiples }) += leg.risk;
    }
    sums.into_iter().collect()
}

/// Each ticket has been paid its return by the markets' own last results, whatever its cell was told. The only risk that
/// is reserved is that of undecided tickets in unsettled markets.
pub fn at_rest(cells: &BTreeMap<CellId, Cell>, books: &Books) -> Result<(), Violation> {
    let standing = |market: MarketId| Standing::of(&cells[&CellId(market.cell().unwrap_or_default())].markets[&market]);
    let mut open = Vec::new();
    for naive in cells.values() {
        for (id, slip) in naive.book.slips.iter().filter(|(_, slip)| slip.refusal.is_none()) {
            let is = books.cell(naive.id).sportsbook().ticket(*id).and_then(Result::ok);
            let Some(mut is) = is.filter(|is| is.status != TicketStatus::Waiting).cloned() else {
                return Err(Violation::new("L1", format!("all is at rest, and ticket {id} is {is:?}")));
            };
            is.legs = slip.judged(standing).legs;
            let (due, paid) = (returns::due(&is), (is.status == TicketStatus::Settled).then_some(is.paid));
            ensure!(paid == due, "Reference", "all is at rest, and {due:?} is due for {is:?}");
            open.extend(slip.exposures().into_iter().filter(|_| slip.holds_stake).map(|(_, leg)| leg));
        }
        for ticket in &naive.book.filed {
            let mut last = ticket.clone();
            // No runner can be removed any more, so the deductions and the terms stand.
            let is_voided = |at: &usize| naive.book.void_legs.contains(&(ticket.ticket, *at));
            let standing_legs = last.legs.iter_mut().enumerate().filter(|(at, _)| !is_voided(at));
            standing_legs.for_each(|(_, leg)| returns::judge(leg, standing));
            let due = returns::due(&last);
            ensure!(due == Some(ticket.paid), "Reference", "{due:?} is due for the final {ticket:?}");
        }
    }
    for naive in cells.values() {
        for &market in naive.book.listings.keys() {
            let legs = open.iter().copied().filter(|leg| leg.market == market && standing(market).result.is_none());
            let (is, must) = (risks(books.cell(naive.id), market), sums(legs));
            ensure!(
                is == must,
                "Reference",
                "all is at rest, and {market} has reserved {is:?} for tickets of {must:?}"
            );
        }
    }
    Ok(())
}
