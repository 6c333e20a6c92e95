//! Tracks each market's bet delays over time. An order must carry the market and cancel epochs from a full delay before
//! its commit, and its deadline is extended by exactly that delay (architecture, section 2, step 1).

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::domain::{
    cell::Cell,
    command::{Command, Effect},
    market::Market,
    ordering::instruction::{Admission, Instruction},
    types::{AccountId, MarketId},
};
use stakehold_raft::{CellId, replica::Item};

use super::requests::GRAIN_MS;
use crate::{
    books::{Books, Entry},
    cluster::EVEN_PACE,
    table::Table,
};

/// So long after a follower a leader may apply a new bet delay, where it is made to be late twice in a row. Until then it
/// admits orders with the old one, and has told nobody of the new.
pub(super) const APPLIED_LATE_US: u64 = 60_000;

#[derive(Debug, Default)]
pub struct Delays {
    /// Who has ordered something in each market.
    orderers: BTreeMap<MarketId, Table<AccountId, Cancels>>,
    /// How many markets a cell had when it was last looked at, and each that could still change.
    stands: BTreeMap<CellId, (usize, Vec<Stand>)>,
    /// The bet delays of each market in each of its epochs, in milliseconds, and since when, in virtual microseconds.
    epochs: BTreeMap<(MarketId, u64), Vec<(u64, u64)>>,
    /// Their orders reach the log at once, and the cell serves the delay. No plan changes that.
    firm: BTreeSet<MarketId>,
    /// By so many thousandths nodes' timers may run too fast.
    pub drift: u64,
    /// Whether replicas are now and then made to apply late.
    pub applied_late: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Stand {
    market: MarketId,
    epoch: u64,
    delay_ms: u64,
    /// Nothing changes there any more, and it takes no order.
    is_final: bool,
}

/// While a market has a bet delay: how often an account has cancelled all it has there.
#[derive(Debug, Default)]
struct Cancels {
    last: Option<u64>,
    /// Since when it was so often, in virtual microseconds; but for how often it was when the delay began.
    since: BTreeMap<u64, u64>,
}

/// The rule itself, not what nodes make of it.
fn bet_delay_ms(market: &Market) -> u64 {
    u64::from(market.in_play()) * u64::from(market.definition().bet_delay_s) * 1_000
}

/// Not if it has nothing but orders, and nobody's heartbeat has run out by it.
fn may_cancel_all(entry: &Entry<'_>) -> bool {
    !entry
        .items
        .iter()
        .all(|item| matches!(item, Item::Command(Command::Execute { .. } | Command::Fund(_) | Command::FundAll(_))))
        || entry.effects.iter().any(|effect| matches!(effect, Effect::HeartbeatExpired { .. }))
}

impl Delays {
    /// A node is asked for an order.
    pub fn hear(&mut self, instruction: &Instruction) {
        self.orderers.entry(instruction.market()).or_default().entry(instruction.account()).or_default();
    }

    /// The order was admitted with what its client gave it and with what its market was, a bet delay ago.
    /// `asked` are the deadlines of its tries. Returns when that was at the latest, in virtual microseconds.
    ///
    /// # Errors
    /// Why it cannot have been, in a sentence.
    pub fn admitted(
        &self,
        instruction: &Instruction,
        admission: &Admission,
        asked: &[u64],
        now_us: u64,
    ) -> Result<u64, String> {
        let market = instruction.market();
        let first = (admission.epoch == 0).then_some((0, 0));
        // One that its market's change has ended under the last leader serves the new delay under the next.
        // This allows that to any order whose epoch is over: none of those can be accepted.
        let epochs = self.epochs.range((market, admission.epoch)..=(market, admission.epoch + 1));
        let before_the_log = |&(since_us, ms): &(u64, u64)| (since_us, if self.is_firm(market) { 0 } else { ms });
        let delays = epochs.flat_map(|(_, delays)| delays).map(before_the_log);
        let delays: Vec<(u64, u64)> = delays.chain(first).collect();
        if delays.is_empty() {
            return Err("its market has not been so yet".into());
        }
        // What was cancelled in its bet delay must not look as if it came after that.
        let cancelled = self.orderers.get(&market).and_then(|orderers| orderers.get(&instruction.account()));
        let cancelled_us =
            cancelled.and_then(|cancels| cancels.since.get(&admission.cancel_epoch)).copied().unwrap_or(0);
        let served = |(since_us, delay_ms): &(u64, u64)| {
            now_us.saturating_sub(cancelled_us.max(*since_us)).div_ceil(1_000) + GRAIN_MS >= self.at_least(*delay_ms)
                && admission.good_until.checked_sub(*delay_ms).is_some_and(|given| asked.contains(&given))
        };
        if let Some(delay_ms) = delays.iter().copied().filter(served).map(|(_, delay_ms)| delay_ms).min() {
            return Ok(now_us.saturating_sub(self.at_least(delay_ms) * 1_000));
        }
        Err(format!(
            "at {now_us} us, with bet delays (since us, ms) {delays:?}, the last cancel-all at {cancelled_us} us, deadlines \
             that were given are {asked:?}"
        ))
    }

    /// Whether the cell serves the market's delay, by its leaders' clocks.
    pub fn is_firm(&self, market: MarketId) -> bool {
        self.firm.contains(&market)
    }

    /// How long this takes by the fastest timers, in milliseconds.
    fn at_least(&self, ms: u64) -> u64 {
        ms - ms * self.drift / EVEN_PACE
    }

    /// When an order that was first asked for at `since_us` may be taken at the earliest: the bet delay that
    /// its market had at some moment since then has to be over. Virtual microseconds.
    pub fn earliest(&self, market: MarketId, since_us: u64) -> u64 {
        let seen_us = since_us.saturating_sub(if self.applied_late { APPLIED_LATE_US } else { 0 });
        let served = self.delays_since(market, seen_us).into_iter();
        served
            .map(|(from, delay_ms)| {
                since_us.max(from.saturating_sub(GRAIN_MS * 1_000)) + self.at_least(delay_ms) * 1_000
            })
            .min()
            .unwrap_or(since_us)
    }

    /// The longest bet delay that a try of `at_us` may have to wait for, in milliseconds: any that its market has had
    /// since, or the rest of one that a try from `first_us` on has begun, which it joins.
    pub fn longest_delay(&self, market: MarketId, first_us: u64, at_us: u64) -> u64 {
        let delays = self.delays_since(market, first_us);
        let until = delays.iter().skip(1).map(|(from, _)| *from).chain([u64::MAX]);
        let rest = |(&(_, delay_ms), until_us): (&(u64, u64), u64)| {
            delay_ms.saturating_sub(self.at_least(at_us.saturating_sub(until_us) / 1_000))
        };
        delays.iter().zip(until).map(rest).max().unwrap_or(0)
    }

    /// The bet delays that a market has had since then, in milliseconds, and since when.
    fn delays_since(&self, market: MarketId, since_us: u64) -> Vec<(u64, u64)> {
        let delays: Vec<(u64, u64)> =
            self.epochs.range((market, 0)..=(market, u64::MAX)).flat_map(|(_, delays)| delays).copied().collect();
        let until = delays.iter().skip(1).map(|(from, _)| *from).chain([u64::MAX]);
        delays.iter().zip(until).filter(|(_, until)| since_us <= *until).map(|(delay, _)| *delay).collect()
    }

    /// A cell has committed an entry.
    pub fn note_epochs(&mut self, entry: &Entry<'_>, books: &Books, now_us: u64) {
        let cell = books.cell(entry.cell);
        let (ever, stands) = self.stands.entry(entry.cell).or_default();
        stands.retain(|stand| !stand.is_final);
        let known = stands.len();
        // A cell never takes one out, and new ones come last.
        if cell.market_ids().len() > *ever {
            stands.extend(cell.market_ids().skip(*ever).filter_map(|id| Stand::of(cell, id)));
            *ever = cell.market_ids().len();
        }
        let may_cancel = may_cancel_all(entry);
        for (nth, stand) in stands.iter_mut().enumerate() {
            let Some(now) = Stand::of(cell, stand.market) else { continue };
            let changed = std::mem::replace(stand, now) != now || nth >= known;
            if changed {
                self.firm.extend(
                    cell.market(now.market).is_some_and(|market| market.delay_rules().firm).then_some(now.market),
                );
                let delays = self.epochs.entry((now.market, now.epoch)).or_default();
                if delays.last().is_none_or(|(_, last)| *last != now.delay_ms) {
                    delays.push((now_us, now.delay_ms));
                }
            }
            if now.delay_ms == 0 && !changed {
                continue;
            }
            let orderers = self.orderers.get_mut(&now.market).into_iter().flatten();
            for (account, cancels) in orderers.filter(|(_, cancels)| changed || may_cancel || cancels.last.is_none()) {
                match cell.admission(*account, now.market, 0).filter(|_| now.delay_ms > 0) {
                    Some(admission) => cancels.note(admission.cancel_epoch, now_us),
                    None => *cancels = Cancels::default(),
                }
            }
        }
    }
}

impl Stand {
    fn of(cell: &Cell, id: MarketId) -> Option<Self> {
        let market = cell.market(id)?;
        Some(Self { market: id, epoch: market.epoch(), delay_ms: bet_delay_ms(market), is_final: market.finalised() })
    }
}

impl Cancels {
    fn note(&mut self, so_often: u64, now_us: u64) {
        if self.last.replace(so_often).is_some_and(|before| before != so_often) {
            self.since.entry(so_often).or_insert(now_us);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_repeat_waits_for_the_rest_of_a_delay_that_was_shortened() {
        let market = MarketId(1);
        let epochs = [((market, 1), vec![(0, 30_000), (5_000_000, 1_000)])].into();
        let delays = Delays { epochs, ..Delays::default() };
        for (first_s, at_s, waits_ms) in [(4, 4, 30_000), (4, 15, 20_000), (4, 40, 1_000), (6, 15, 1_000)] {
            assert_eq!(delays.longest_delay(market, first_s * 1_000_000, at_s * 1_000_000), waits_ms);
        }
    }

    #[test]
    fn a_longer_delay_holds_at_once_unless_the_leader_may_not_have_applied_it_yet() {
        let (market, raised_us) = (MarketId(1), 5_000_000);
        for (applied_late, after_us, waits_us) in
            [(false, 11_000, 1_000_000), (true, 11_000, 0), (true, 61_000, 1_000_000)]
        {
            let epochs = [((market, 1), vec![(0, 0), (raised_us, 1_000)])].into();
            let delays = Delays { epochs, applied_late, ..Delays::default() };
            assert_eq!(delays.earliest(market, raised_us + after_us), raised_us + after_us + waits_us);
        }
    }
}
