//! Gives a cell that is raised the state that its older format did not keep.

use std::sync::Arc;

use stakehold_raft::machine::Stamp;

use crate::domain::{
    base::Base,
    corrections::Corrections,
    lifecycle::{self, rule_out, set_missed_start},
    market::Market,
    markets::ArchiveState,
    rules::Rules,
    sportsbook::Sportsbook,
    staff::{self, AdminState, Policy, Safeguards},
    state::Subjects,
    types::MarketStatus,
};

/// The first half of a raise. It stores what the new rules expect, and then puts them in force.
pub(super) fn backfill(base: &mut Base, subjects: &mut Subjects, now: Stamp, rules: &'static Rules) {
    let before = base.rules;
    let gains = |flag: fn(&Rules) -> bool| flag(rules) && !flag(before);
    if gains(|rules| rules.answers_by_market) {
        sort_verdicts(base);
    }
    if gains(|rules| rules.orders_are_filed) {
        backfill_settled_times(base, now);
    }
    if gains(|rules| rules.catalogue) {
        extend_markets(base, now);
        backfill_results(base);
        backfill_locator(base);
    }
    if gains(|rules| rules.filed_when_settled) {
        backfill_sealing(base, now);
    }
    if gains(|rules| rules.market_safeguards) {
        base.markets.iter_mut().for_each(|slot| Arc::make_mut(&mut slot.market).backfill_factors());
        date_ceilings(base, &mut subjects.book);
    }
    if gains(|rules| rules.unpaid_withdrawals) {
        subjects.payments.has_unpaid_withdrawals = subjects.payments.has_unpaid_receipts(base);
    }
    base.rules = rules;
}

/// The second half, for the migrations that write records or send messages.
pub(super) fn adopt_rules(turn: &mut (impl lifecycle::Host + staff::Host), subjects: &mut Subjects, before: &Rules) {
    let rules = turn.rules;
    let gains = |flag: fn(&Rules) -> bool| flag(rules) && !flag(before);
    if gains(|rules| rules.staff_safeguards) {
        adopt_safeguards(turn, &mut subjects.admin);
    }
    if gains(|rules| rules.customer_safeguards) {
        subjects.customers.people.mark_all_unlinked();
    }
    if gains(|rules| rules.known_outcomes) {
        guard_old_markets(turn, &mut subjects.book);
    }
    if gains(|rules| rules.results_rest) {
        follow_scores_again(turn, &subjects.corrections);
    }
    if gains(|rules| rules.bounded_acts) {
        subjects.admin.grant_odds();
        subjects.book.report_open_stakes(turn);
    }
    if gains(|rules| rules.selection_ids) {
        turn.matches.last_old_market = turn.markets.ids_after(None).last();
    }
}

/// Migrates to [`orders_are_filed`](crate::domain::rules::Rules::orders_are_filed). Older formats kept no settlement time, so settled markets get `stamp`.
fn backfill_settled_times(base: &mut Base, stamp: Stamp) {
    for slot in base.markets.iter_mut() {
        let market = &slot.market;
        if market.settlement() > 0 && !market.settling() && !market.finalised() {
            slot.archive = ArchiveState::Settled(stamp);
        }
    }
}

/// Migrates the markets to [`catalogue`](crate::domain::rules::Rules::catalogue).
fn extend_markets(base: &mut Base, now: Stamp) {
    for slot in base.markets.iter_mut() {
        let at = if let ArchiveState::Settled(at) = slot.archive { at } else { now };
        Arc::make_mut(&mut slot.market).backfill_details(at);
    }
}

/// Records the results that an older format paid, in markets that are not final.
fn backfill_results(base: &mut Base) {
    let dated = |id| Some((*base.markets.get(id)?.payout_period(false)?.start(), id));
    let mut closed: Vec<_> = base.markets.live_after(None).filter_map(dated).collect();
    closed.sort_unstable();
    for (at, id) in closed {
        base.record_results(at, id, 0, usize::MAX);
    }
}

/// Migrates to [`answers_by_market`](crate::domain::rules::Rules::answers_by_market), whose snapshots list verdicts in insertion order. A replica restored
/// from an older snapshot does not know that order, so every replica sorts the existing verdicts by key.
fn sort_verdicts(base: &mut Base) {
    base.verdicts.unassigned = base.verdicts.unassigned.in_order();
}

/// Schedules the markets that an older format has paid out.
fn backfill_sealing(base: &mut Base, now: Stamp) {
    for id in base.markets.settled_since(Stamp::MAX).collect::<Vec<_>>() {
        base.schedule_sealing(id, now);
    }
}

/// Migrates the markets of an older format.
fn guard_old_markets(turn: &mut impl lifecycle::Host, book: &mut Sportsbook) {
    for id in Vec::from_iter(turn.markets.ids_after(None)) {
        rule_out(turn, book, id);
        let has_begun = |market: &Market| market.definition().start.is_some_and(|start| start <= turn.now());
        if turn.markets.get(id).is_some_and(|market| market.status() == MarketStatus::Suspended && has_begun(market)) {
            set_missed_start(turn, id, true);
        }
    }
}

/// Indexes the orders that an older format accepted, in markets that are not final.
fn backfill_locator(base: &mut Base) {
    let orders = base.markets.iter().flat_map(|slot| slot.market.order_ids().map(|id| (id, slot.market.id())));
    let mut orders: Vec<_> = orders.collect();
    orders.sort();
    for (order, market) in orders {
        base.index_order(order, market);
    }
}

/// Migrates those of them whose result is still right.
fn follow_scores_again(base: &mut Base, corrections: &Corrections) {
    let right = corrections.strayed(base).filter(|(market, due)| market.result() == Some(due));
    Vec::from_iter(right.map(|(market, _)| market.id())).into_iter().for_each(|id| base.follow_score(id));
}

fn date_ceilings(base: &Base, book: &mut Sportsbook) {
    for id in book.listings.iter().map(|(id, _)| *id).collect::<Vec<_>>() {
        book.listing_mut(base, id).supplement.ceilings_epoch = base.markets.get(id).map_or(0, Market::trading_epoch);
    }
}

/// A policy that the operator has set stays, and so does any policy of a cluster that has staff. Only the home
/// cell knows of those.
fn adopt_safeguards(turn: &mut impl staff::Host, admin: &mut AdminState) {
    let (policy, has_staff) = (admin.policy, !admin.staff.is_empty());
    admin.safeguards = if policy == Policy::default() && !has_staff {
        Safeguards::NEW
    } else {
        Safeguards { is_inherited: !policy.four_eyes, ..Safeguards::default() }
    };
    if has_staff {
        turn.broadcast_policy(policy, Some(admin.safeguards));
    }
}
