//! Sealed markets. Their verdicts leave the state machine, and a search of the history must give every one of them.

use stakehold_actors::domain::{
    archive::filed_answers::Answers,
    ordering::{
        batch::BatchRefusal,
        instruction::{Instruction, OrderKey},
    },
    retries::references::Key,
    types::{MarketId, Refusal},
};
use stakehold_raft::{Machine, limit};

use super::{
    Real, Violation,
    batch::further_keys,
    cell::{Cell, Due, Outcome},
    ensure,
};

/// From this format on a market is sealed after its payout.
pub(super) const SEALS: u16 = 11;

impl Cell {
    pub(super) fn seal_later(&mut self, market: MarketId) {
        if self.format >= SEALS {
            self.due.insert((self.stamp.saturating_add(limit!(20_000, miniature = 200)), Due::Seal(market)));
        }
    }

    pub(super) fn seal_paid_markets_later(&mut self) {
        let paid = self.markets.values().filter(|market| market.version > 0 && market.reached.is_none());
        for market in paid.map(|market| market.id).collect::<Vec<_>>() {
            self.seal_later(market);
        }
    }

    pub(super) fn seal(&mut self, market: MarketId) {
        if !self.forgotten(market) {
            let keys = self.forgettable.extract_if(.., |key| key.market == market);
            self.sealed.insert(market, keys.filter_map(|key| self.verdicts.swap_remove_entry(&key)).collect());
        }
    }

    fn filed_outcome(&self, key: &OrderKey, instruction: &Instruction) -> Outcome {
        match self.sealed[&key.market].get(key).or_else(|| self.verdicts.get(key)) {
            None => Err(Refusal::MarketClosed),
            Some((Some(first), _)) if first != instruction => Err(Refusal::ReferenceReused),
            Some((_, outcome)) => outcome.clone(),
        }
    }
}

/// The answer to one instruction, if its market is sealed.
pub(super) fn instruction(naive: &Cell, real: &Real, instruction: &Instruction) -> Result<(), Violation> {
    if !naive.sealed.contains_key(&instruction.market()) {
        return Ok(());
    }
    compare(naive, &search(real, instruction.market(), Key::orders(instruction))?, instruction)
}

/// A market's progress, and all its answers if it is sealed.
pub(super) fn market(naive: &Cell, real: &Real, id: MarketId) -> Result<(), Violation> {
    let (Some(verdicts), Some(market)) = (naive.sealed.get(&id), real.market(id)) else {
        ensure!(!real.markets().is_sealed(id), "Reference", "{id} must not be sealed");
        return Ok(());
    };
    let is_freed = market.is_filed() && market.orders_below(None).next().is_none();
    let goes_on = real.markets().files_orders()
        && real.next_deadline().is_some_and(|due| due <= naive.stamp.saturating_add(naive.step_pause()));
    ensure!(is_freed || goes_on, "Reference", "{id} is sealed, and its filing has stopped");
    let hashed = |key: &OrderKey| Key::of_order(key.account, id, &key.reference, key.index);
    let answers = search(real, id, verdicts.keys().map(hashed))?;
    for (key, (first, outcome)) in verdicts {
        let is = answers.cancel_refusal(hashed(key), None);
        let must = if outcome.is_ok() { Refusal::MarketClosed } else { Refusal::OrderDone };
        ensure!(is == must, "Reference", "a cancel of the filed {key:?} gives {is:?} and must give {must:?}");
        if let Some(first) = first.as_ref().filter(|first| first.key() == *key) {
            compare(naive, &answers, first)?;
        }
    }
    Ok(())
}

fn search(real: &Real, id: MarketId, keys: impl Iterator<Item = Key>) -> Result<Answers, Violation> {
    let answers = real.search_answers(id, &keys.collect::<Vec<_>>()).and_then(|mut search| {
        real.history()?.give(&mut search);
        search.answers()
    });
    answers.ok_or_else(|| Violation::new("Reference", format!("{id} must be sealed, and its answers readable")))
}

fn compare(naive: &Cell, answers: &Answers, instruction: &Instruction) -> Result<(), Violation> {
    let key = instruction.key();
    let (is, must) = (answers.outcome(instruction), naive.filed_outcome(&key, instruction));
    ensure!(is == must, "Reference", "the filed answer to {instruction:?} is {is:?} and must be {must:?}");
    if matches!(instruction, Instruction::CashOut(_)) && must.is_ok() {
        let (is, must) = (answers.cashed_out(instruction), &naive.cash_outs[&key]);
        ensure!(is.as_ref() == Ok(must), "Reference", "the filed answer to {key:?} is {is:?} and must be {must:?}");
    }
    if let Instruction::Batch(batch) = instruction
        && must != Err(Refusal::ReferenceReused)
    {
        let index = naive.culprits.get(&key).copied();
        let outcome = |key| naive.filed_outcome(&key, instruction).map_err(|refusal| BatchRefusal { refusal, index });
        let must: Result<Vec<_>, _> = [key].into_iter().chain(further_keys(instruction)).map(outcome).collect();
        let is = answers.batch_outcome(batch);
        ensure!(is == must, "Reference", "the filed answer to {batch:?} is {is:?} and must be {must:?}");
    }
    Ok(())
}
