//! The converse of I2: an affordable order is not refused for insufficient funds (exchange rules, sections 4 and 5).
//!
//! The check covers accounts that bet in one market, have no ticket and have withdrawn nothing. All that they deposited
//! before their first bet is available to that market, wherever it currently is. Fills and cancels never raise
//! exposure, so they need no more than if all their orders were unmatched. Of the funding protocol, the oracle knows
//! only when it gives up.

use std::collections::BTreeMap;

use stakehold_actors::domain::{
    command::{Command, Effect, Verdict},
    listing::options::NonRunners,
    markets::funding::{CROWD, LAST_UNPAID, MAX_PENDING_MS},
    ordering::instruction::{Action, Admission, OrderKey},
    past::format::WALLET_TELLS_ITS_MEANS,
    types::{AccountId, MarketId, MarketStatus, Minor, OrderRequest, Refusal, RunnerId, Side},
};
use stakehold_raft::{
    machine::Stamp,
    replica::{Item, Outcome},
};

use super::{
    Violation,
    bets::{Pitch, Position, liability},
    ensure,
    facts::Facts,
    i5_book::Pitches,
};
use crate::{
    books::Books,
    table::{Set, Table},
};

#[derive(Debug, Default)]
pub struct Purses {
    purses: Table<AccountId, Purse>,
    /// Who waits for more money, in each market.
    waiting: Table<MarketId, Set<OrderKey>>,
    /// All cells had a format before this entry in which it is promised.
    is_promised: bool,
}

#[derive(Debug, Default)]
struct Purse {
    /// Before its first bet.
    paid_in: Minor,
    /// The lowest that was ever set.
    cap: Option<Minor>,
    market: Option<MarketId>,
    /// It is not known any more what it has, or nothing was promised when it bet.
    is_excused: bool,
    /// After this an order may be refused whatever the account has: its time or its fundings are used up.
    judged_until: Table<OrderKey, Stamp>,
}

impl Purses {
    pub fn entry(&mut self, books: &Books, facts: &Facts<'_>, pitches: &Pitches) -> Result<(), Violation> {
        let entry = facts.entry;
        let mut is_raised = false;
        for (_, account) in &facts.tickets {
            self.purses.entry(*account).or_default().is_excused = true;
        }
        for (number, (item, outcome)) in entry.items.iter().zip(entry.outcomes).enumerate() {
            if let (Item::Command(command), Outcome::Verdict(verdict)) = (item, outcome) {
                self.note(command, facts.first[number] && matches!(verdict, Verdict::Wallet(_)));
                is_raised |= matches!(command, Command::Raise { .. });
            }
        }
        if is_raised {
            self.is_promised = books.cells.all().all(|cell| books.cell(cell).format() >= WALLET_TELLS_ITS_MEANS);
        }
        for effect in entry.effects {
            match effect {
                Effect::OrderPending { key, content, attempt, .. } => self.waits(facts, key, *content, *attempt),
                // Orders in a firm delay take margin, and are not among the bets that are judged here.
                Effect::OrderDelayed { key, .. } => self.purses.entry(key.account).or_default().is_excused = true,
                Effect::OrderDecided { key, content, outcome } if *outcome != Err(Refusal::ReferenceReused) => {
                    if let Some(waiting) = self.waiting.get_mut(&key.market) {
                        waiting.swap_remove(key);
                    }
                    if let Err(refusal @ (Refusal::InsufficientFunds | Refusal::AccountCap)) = outcome {
                        // A reserve exceeds the exposure that is judged here; the reference exchange checks it.
                        let market = books.cell(entry.cell).market(key.market);
                        if market.is_none_or(|market| market.non_runners() != NonRunners::Covered) {
                            self.refused(facts, pitches, key, *content, *refusal)?;
                        }
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn waits(&mut self, facts: &Facts<'_>, key: &OrderKey, content: u64, attempt: u8) {
        self.waiting.entry(key.market).or_default().insert(key.clone());
        let Some(purse) = self.judged(key) else { return };
        let latest = if attempt < LAST_UNPAID - 1 { facts.entry.stamp.saturating_add(MAX_PENDING_MS) } else { 0 };
        let until = purse.judged_until.entry(key.clone()).or_insert(latest);
        *until = came(facts, key, content).map(|(_, came)| came.good_until).fold(latest.min(*until), Stamp::min);
    }

    fn refused(
        &mut self,
        facts: &Facts<'_>,
        pitches: &Pitches,
        key: &OrderKey,
        content: u64,
        refusal: Refusal,
    ) -> Result<(), Violation> {
        let is_crowded = self.waiting.get(&key.market).is_some_and(|waiting| waiting.len() >= CROWD);
        if let Some(purse) = self.judged(key)
            // Once: the same verdict may be told again.
            && purse.judged_until.insert(key.clone(), 0).is_none_or(|until| facts.entry.stamp <= until)
            && !is_crowded
            && let Some((order, _)) = came(facts, key, content).next()
            && let Some(most) = pitches.get(key.market).and_then(|pitch| most_needed(pitch, order))
        {
            let has = if refusal == Refusal::AccountCap { purse.cap } else { Some(purse.paid_in) };
            ensure!(
                has.is_some_and(|has| most > has),
                "I2",
                "{key:?} is refused with {refusal:?}; its account needs {most} at most, and has {}",
                has.map_or_else(|| "no cap".into(), |has| has.to_string())
            );
        }
        Ok(())
    }

    fn note(&mut self, command: &Command, is_carried_out: bool) {
        match command {
            Command::Deposit { account, amount, .. } if is_carried_out => {
                let purse = self.purses.entry(*account).or_default();
                if purse.market.is_none() {
                    purse.paid_in += *amount;
                }
            }
            Command::Withdraw { account, .. } if is_carried_out => {
                self.purses.entry(*account).or_default().is_excused = true;
            }
            Command::Payment(command) => self.purses.entry(command.account()).or_default().is_excused = true,
            Command::SetCap { account, cap: Some(cap), .. } if is_carried_out => {
                let purse = self.purses.entry(*account).or_default();
                purse.cap = Some(purse.cap.map_or(*cap, |lowest| lowest.min(*cap)));
            }
            Command::Fund(_) | Command::FundAll(_) => {
                let fund = &command.fundings()[0];
                let purse = self.purses.entry(fund.instruction.account()).or_default();
                let market = fund.instruction.market();
                purse.is_excused |= *purse.market.get_or_insert(market) != market || !self.is_promised;
            }
            _ => {}
        }
    }

    fn judged(&mut self, key: &OrderKey) -> Option<&mut Purse> {
        self.purses.get_mut(&key.account).filter(|purse| !purse.is_excused)
    }
}

/// A new order, as often as the entry brought it.
fn came<'a>(
    facts: &'a Facts<'_>,
    key: &'a OrderKey,
    content: u64,
) -> impl Iterator<Item = (&'a OrderRequest, &'a Admission)> {
    let all = (0..facts.entry.items.len()).flat_map(|item| facts.instructions(item));
    all.filter_map(move |(instruction, admission)| match instruction.action() {
        Action::Place(order) if instruction.key() == *key && instruction.content() == content => {
            Some((order, admission))
        }
        _ => None,
    })
}

/// The most that an account may need with one more order; unknown after a non-runner or the close.
fn most_needed(pitch: &Pitch, order: &OrderRequest) -> Option<Minor> {
    if pitch.status == MarketStatus::Closed || pitch.runners.values().any(|runner| runner.removed) {
        return None;
    }
    let bets = pitch.bets.values().filter(|bet| bet.account == order.account);
    let bets = bets.map(|bet| (bet.runner, bet.side, bet.risk));
    let risk = if order.side == Side::Back { order.size.0 } else { liability(order.size.0, order.price) };
    let mut positions: BTreeMap<RunnerId, Position> = BTreeMap::new();
    for (runner, side, risk) in bets.chain([(order.runner, order.side, risk)]) {
        let position = positions.entry(runner).or_default();
        match side {
            Side::Back => position.backs += risk,
            Side::Lay => position.lays += risk,
        }
    }
    // It takes a penny to enter a market.
    Some(pitch.exposure_of(&positions).max(Minor(1)))
}
