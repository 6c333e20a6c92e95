//! The reference's calls with several parts: all-or-nothing batches of orders, and amendments.

use stakehold_actors::{
    api::WhichOrder,
    domain::{
        command::Verdict,
        ordering::{
            batch::{Amendment, Amendments, Batch, BatchOutcome, BatchRefusal},
            instruction::{Instruction, OrderKey},
            starting_price::{OrderType, SpTerms},
        },
        types::{Minor, OrderId, OrderRequest, Refusal},
    },
};

use super::{
    cell::Cell,
    market::{EVENS, Market},
    matching::{No, With},
};

pub(super) const ORDERS_MAX: usize = 200;
const CHANGES_MAX: usize = 60;

/// Each order, with its terms if it is at the starting price.
fn orders(batch: &Batch) -> impl Iterator<Item = (OrderRequest, Option<SpTerms>)> {
    batch.requests().zip(&batch.orders).map(|(order, asked)| {
        let limit = (asked.order_type == OrderType::LimitOnClose).then_some(order.price);
        let terms = (asked.order_type != OrderType::Limit).then_some(SpTerms { limit, liability: order.size });
        (order, terms)
    })
}

/// The keys of an instruction's orders after the first.
pub(super) fn further_keys(instruction: &Instruction) -> impl Iterator<Item = OrderKey> {
    let count = if let Instruction::Batch(batch) = instruction { batch.orders.len() } else { 1 };
    (1..count as u16).map(|index| OrderKey { index, ..instruction.key() })
}

impl Market {
    /// What the account must have put up once all orders rest.
    pub fn after_batch(&self, batch: &Batch, format: u16, has_waited: bool) -> Result<i64, BatchRefusal> {
        self.takes_orders()?;
        let mut more = vec![];
        for (order, sp) in orders(batch) {
            let resting = OrderRequest { fill_or_kill: false, ..order.clone() };
            let checked = match sp {
                Some(_) => self.check_sp_order(&order),
                None if has_waited => self.check_terms(&order),
                None if order.index > 0 => {
                    self.check_terms(&order).and_then(|()| self.check_offers_with(&resting, &[], format))
                }
                None => self.check_terms(&order).and_then(|()| self.check_offers(&resting, format)),
            };
            checked.map_err(|refusal| BatchRefusal { refusal, index: Some(order.index) })?;
            more.push((order.runner, order.side, order.size.0, sp.map_or(order.price, |_| EVENS), order.persistence));
        }
        Ok(self.exposure_with(batch.account, &more, None))
    }

    /// `culprit` becomes the index of the order that breaks a rule, if one does.
    pub fn place_batch(&mut self, batch: &Batch, with: With, culprit: &mut Option<u16>) -> Result<(), No> {
        let after =
            self.after_batch(batch, with.format, self.is_firm()).inspect_err(|refused| *culprit = refused.index);
        let after = after.map_err(|refused| No::Refused(refused.refusal))?;
        self.take_money(batch.account, batch.requests().map(|order| order.size.0).sum(), after, with)?;
        for (order, sp) in orders(batch) {
            let is_killed = sp.is_none() && self.check_offers(&order, with.format).is_err();
            let at = self.enter(&order, OrderId(with.id.0 + u64::from(order.index)), with.stamp);
            self.orders[at].sp = sp;
            if is_killed {
                self.cancel(at, i64::MAX);
            } else if sp.is_none() {
                self.take(at, order.fill_or_kill);
            }
        }
        Ok(())
    }
}

impl Cell {
    /// Why an instruction cannot have the keys of its further orders, if it cannot.
    pub(super) fn taken_key(&self, market: &Market, mut keys: impl Iterator<Item = OrderKey>) -> Option<Refusal> {
        keys.find_map(|key| match self.verdicts.get(&key) {
            Some((_, Err(Refusal::Cancelled))) => Some(Refusal::Cancelled),
            known => (known.is_some() || market.held.contains_key(&key) || market.is_waiting(&key))
                .then_some(Refusal::ReferenceReused),
        })
    }

    /// The whole answer, if the instruction is a batch with a verdict.
    pub fn batch_outcome(&self, batch: &Instruction) -> Option<BatchOutcome> {
        let key = batch.key();
        let is_decided = matches!(batch, Instruction::Batch(_)) && self.verdicts.get(&key)?.0.as_ref() == Some(batch);
        let index = self.culprits.get(&key).copied();
        let outcome = |key| self.verdicts[&key].1.clone().map_err(|refusal| BatchRefusal { refusal, index });
        is_decided.then(|| [key].into_iter().chain(further_keys(batch)).map(outcome).collect())
    }

    pub(super) fn amend(&mut self, call: &Amendments) -> Result<Verdict, Refusal> {
        let Amendments { account, market, .. } = *call;
        if !(1..=CHANGES_MAX).contains(&call.changes.len()) {
            return Err(Refusal::InvalidDefinition);
        }
        if (self.market(market)?.finalised || self.sealed.contains_key(&market)) && call.reference.is_some() {
            return Err(Refusal::MarketFinal);
        }
        let key = call.reference.clone().map(|reference| (account, market, reference));
        if let Some((first, verdict)) = key.as_ref().and_then(|key| self.amendments.get(key)) {
            return if first == call { Ok(verdict.clone()) } else { Err(Refusal::ReferenceReused) };
        }
        let (mut outcomes, mut released) = (vec![], Minor::ZERO);
        for &(order, change) in &call.changes {
            let verdict = match change {
                Amendment::Cancel { reduction } => {
                    self.cancel(account, market, &WhichOrder::Id(order), reduction.map(|amount| amount.0), false)
                }
                Amendment::SetPersistence(persistence) => self.set_persistence(account, market, order, persistence),
            };
            outcomes.push(verdict.map(|verdict| {
                let Verdict::Cancelled { cancelled, released: more, .. } = verdict else { return Minor::ZERO };
                released += more;
                cancelled
            }));
        }
        let key = key.filter(|_| outcomes.iter().any(Result::is_ok));
        let verdict = Verdict::Amended { outcomes, released };
        self.amendments.extend(key.map(|key| (key, (call.clone(), verdict.clone()))));
        Ok(verdict)
    }
}
