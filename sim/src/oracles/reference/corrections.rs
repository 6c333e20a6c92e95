//! Corrections in the reference exchange (`docs/operations/corrections.md`). It never files a fill, so it changes them in
//! their list.

use std::collections::BTreeMap;

use stakehold_actors::domain::{
    command::{CollectKind, CreditKind, Verdict},
    listing::options::NonRunners,
    oversight::corrections::{Bets, Correction, CorrectionMessage, Fix},
    types::{AccountId, MarketId, MarketResult, MarketStatus, Reference, Refusal, RunnerId},
};
use stakehold_raft::CellId;

use super::{
    cell::{Cell, Due, Sent},
    lifecycle::Moves,
    market::{Fill, HOUSE, Market, worst},
    rules::{reduced, reduced_winnings},
};

/// The fills that can be voided only together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Set {
    /// The place of the incoming order.
    Cross(usize),
    Auction(RunnerId),
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Hold {
    pub gain: i64,
    pub unpaid: i64,
}

/// A cell's side of the corrections' debts.
#[derive(Debug, Default)]
pub struct Debts {
    /// What was collected, and what is left of it.
    open: BTreeMap<(AccountId, MarketId), (i64, i64)>,
    paid: Vec<(MarketId, AccountId, i64)>,
    pub(super) written_off: BTreeMap<(AccountId, MarketId), i64>,
    last_time: Option<u64>,
}

/// Each fill's new price, or `None` if it becomes void.
type Prices = Vec<Option<u32>>;

impl Market {
    fn void_prices(&self, bets: &Bets) -> Result<Prices, Refusal> {
        let is_named = |at: &usize| {
            let order = &self.orders[*at];
            (bets.orders.is_empty() || bets.orders.contains(&order.id))
                && bets.account.is_none_or(|id| id == order.account)
        };
        let is_chosen = |fill: &Fill| {
            bets.span.is_none_or(|(from, to)| from <= fill.at && fill.at <= to)
                && [fill.back, fill.lay].iter().filter(|at| **at != HOUSE).any(is_named)
        };
        let has_fill = |id: &_| {
            self.place_of(*id).is_some_and(|at| self.fills.iter().any(|fill| [fill.back, fill.lay].contains(&at)))
        };
        if !bets.orders.iter().all(has_fill) {
            return Err(Refusal::NothingToCorrect);
        }
        let sets = Vec::from_iter(self.fills.iter().filter(|fill| is_chosen(fill)).filter_map(|fill| fill.set));
        let stands = |fill: &Fill| !is_chosen(fill) && fill.set.is_none_or(|set| !sets.contains(&set));
        let prices = Vec::from_iter(self.fills.iter().map(|fill| stands(fill).then_some(fill.price)));
        if prices.contains(&None) { Ok(prices) } else { Err(Refusal::NothingToCorrect) }
    }

    fn prices_by_factors(&self) -> Prices {
        let reduce = |price, runner: &RunnerId| match self.factors[runner] {
            factor if self.definition.winners > 1 => reduced_winnings(price, factor),
            ..2_500 => price,
            factor => reduced(price, factor),
        };
        let price = |fill: &Fill| self.removals[fill.removals..].iter().fold(fill.original, reduce);
        self.fills.iter().map(|fill| (!self.removals.contains(&fill.runner)).then(|| price(fill))).collect()
    }

    /// Changes the factors, and returns the fills' prices.
    fn corrected_prices(&mut self, fix: &Fix) -> Result<Prices, Refusal> {
        match *fix {
            _ if self.finalised => return Err(Refusal::MarketFinal),
            _ if self.is_reconciling() => return Err(Refusal::Reconciling),
            _ if self.reached.is_some() => return Err(Refusal::WrongState),
            _ if self.result == Some(MarketResult::Void) => return Err(Refusal::NothingToCorrect),
            Fix::VoidBets { ref bets, .. } => return self.void_prices(bets),
            Fix::Factor { runner, factor, .. } => match self.runs(runner) {
                Err(Refusal::RunnerRemoved) if self.factors[&runner] != factor => {
                    self.factors.insert(runner, factor);
                }
                Err(Refusal::InvalidRunner) => return Err(Refusal::InvalidRunner),
                _ => return Err(Refusal::NothingToCorrect),
            },
            _ if self.non_runners == NonRunners::None => return Err(Refusal::RemovalNotAllowed),
            Fix::NonRunner { runner, factor, .. } => {
                self.runs(runner)?;
                let Some(MarketResult::Fractions(shares)) = &mut self.result else { return Err(Refusal::WrongState) };
                if shares.iter().any(|(id, share)| *id == runner && share.numerator > 0)
                    || self.finishing_order.concat().contains(&runner)
                {
                    return Err(Refusal::InvalidResult);
                }
                shares.retain(|(id, _)| *id != runner);
                self.factors.insert(runner, factor);
                self.removals.push(runner);
            }
            _ => unreachable!("the others are not a market's"),
        }
        Ok(self.prices_by_factors())
    }

    /// Changes the fills, and returns their parties.
    fn reprice(&mut self, prices: Prices) -> Vec<AccountId> {
        let (before, mut parties) = (self.positions(), Vec::new());
        for (mut fill, price) in std::mem::take(&mut self.fills).into_iter().zip(prices) {
            if price != Some(fill.price) {
                parties.extend(self.parties(&fill).map(|(account, _)| account));
                self.count(&fill, -1);
                for at in [fill.back, fill.lay].into_iter().filter(|at| *at != HOUSE) {
                    let order = &mut self.orders[at];
                    order.value += i128::from(fill.stake) * (i128::from(price.unwrap_or(0)) - i128::from(fill.price));
                    order.void_part += if price.is_none() { fill.stake } else { 0 };
                    self.touched.push(at);
                }
                let Some(price) = price else { continue };
                fill.price = price;
                self.count(&fill, 1);
            }
            self.fills.push(fill);
        }
        parties.sort_unstable();
        parties.dedup();
        let after = self.positions();
        for account in &parties {
            let loss = |runner: &RunnerId| {
                let [old, new] =
                    [&before, &after].map(|all| all.get(&(*account, *runner)).copied().unwrap_or_default());
                (old.0 - new.0, old.1 - new.1)
            };
            let losses = Vec::from_iter(self.live.iter().map(loss));
            let best = -worst(&losses, self.definition.winners.into(), self.definition.complete);
            self.holds.entry(*account).or_default().gain += best.max(0);
        }
        self.live.retain(|runner| !self.removals.contains(runner));
        parties
    }

    /// After the fills have changed.
    fn adjust(&mut self) -> Moves {
        if let Some(result) = self.result.clone() {
            let order = self.finishing_order.clone();
            let result = if order.is_empty() { result } else { MarketResult::FinishingOrder(order) };
            return Moves { rounding: -self.resettle(&result).expect("the result still fits"), ..Moves::default() };
        }
        if self.status == MarketStatus::Open {
            self.status = MarketStatus::Suspended;
        }
        self.epoch += 1;
        self.drop_claims();
        let collects = self.cover();
        collects.iter().for_each(|(account, amount)| self.holds.entry(*account).or_default().unpaid += amount);
        if self.holds.values().all(|hold| hold.unpaid == 0) {
            self.holds.clear();
        }
        Moves { collects, is_awaited: true, ..self.release_all() }
    }
}

impl Cell {
    pub(super) fn correct(&mut self, correction: &Correction) -> Result<Verdict, Refusal> {
        correction.validate().map_err(|_| Refusal::InvalidDefinition)?;
        match correction.fix {
            Fix::VoidBets { market, .. } | Fix::Factor { market, .. } | Fix::NonRunner { market, .. } => {
                let mut trial = self.market(market)?.clone();
                let prices = trial.corrected_prices(&correction.fix)?;
                let id = self.next_correction();
                for account in trial.reprice(prices) {
                    match self.wallet_cell(account) {
                        cell if cell == self.id => self.announce(account, id, Some(market), 0),
                        cell => self.sent.push((cell, Sent::Notice(market, account, id))),
                    }
                }
                let is_settled = trial.result.is_some();
                self.live(market, |market| {
                    *market = trial;
                    Ok(market.adjust())
                })?;
                self.due.extend(is_settled.then_some((self.stamp, Due::Settlement(market))));
            }
            Fix::VoidTicket { ticket, leg } => self.amend_ticket(ticket, leg, None)?,
            Fix::Reprice { ticket, leg, price } => self.amend_ticket(ticket, Some(leg), Some(price))?,
            Fix::WriteOff { account, market } => {
                let (collected, left) = self.debts.open.remove(&(account, market)).ok_or(Refusal::NothingToCorrect)?;
                self.wallet(account)?.owed -= left;
                self.commission -= left;
                *self.debts.written_off.entry((account, market)).or_default() += left;
                self.debts.paid.push((market, account, collected));
                let id = self.next_correction();
                self.announce(account, id, Some(market), left);
            }
        }
        Ok(Verdict::Done)
    }

    pub(super) fn next_correction(&mut self) -> u64 {
        let time = self.debts.last_time.map_or(self.stamp, |last| self.stamp.max(last + 1));
        *self.debts.last_time.insert(time) * 1_024 + u64::from(self.id.0)
    }

    pub(super) fn announce(&mut self, account: AccountId, id: u64, market: Option<MarketId>, amount: i64) {
        let (stamp, reference) = (self.stamp, Reference::new(&format!("correction-{id}")).ok());
        self.wallet(account).expect("it has bet").note(stamp, "correct", amount, market, reference.as_ref());
    }

    pub(super) fn correction_message(&mut self, message: &CorrectionMessage) {
        match message {
            CorrectionMessage::Notice { market, correction, accounts } => {
                accounts.iter().for_each(|account| self.announce(*account, correction.0, Some(*market), 0));
            }
            CorrectionMessage::Paid { market, lines } => {
                lines.iter().for_each(|(account, amount)| self.note_paid(*market, *account, amount.0));
                self.end_holds(*market);
            }
        }
    }

    pub(super) fn open_debt(&mut self, market: MarketId, account: AccountId, collected: i64, left: i64) {
        if left == 0 {
            return self.debts.paid.push((market, account, collected));
        }
        let debt = self.debts.open.entry((account, market)).or_default();
        *debt = (debt.0 + collected, debt.1 + left);
    }

    /// After each command, message and deadline.
    pub fn report_paid_debts(&mut self) {
        loop {
            for account in Vec::from_iter(
                self.wallets_touched
                    .iter()
                    .copied()
                    .filter(|id| self.wallets.get(id).is_some_and(|wallet| wallet.repaid > 0)),
            ) {
                let mut repaid = self.wallets.get_mut(&account).map_or(0, |wallet| std::mem::take(&mut wallet.repaid));
                self.debts.open.retain(|&(debtor, market), (collected, left)| {
                    let part = if debtor == account { repaid.min(*left) } else { 0 };
                    (repaid, *left) = (repaid - part, *left - part);
                    self.debts.paid.extend((*left == 0).then_some((market, debtor, *collected)));
                    *left > 0
                });
            }
            let mut paid = std::mem::take(&mut self.debts.paid);
            if paid.is_empty() {
                return;
            }
            paid.sort_unstable();
            for (market, account, amount) in paid {
                match CellId(market.cell().expect("it exists")) {
                    cell if cell == self.id => {
                        self.note_paid(market, account, amount);
                        self.end_holds(market);
                    }
                    cell => self.sent.push((cell, Sent::Paid(market, account, amount))),
                }
            }
        }
    }

    fn note_paid(&mut self, market: MarketId, account: AccountId, amount: i64) {
        self.market(market).expect("it has collected").holds.get_mut(&account).expect("it waits").unpaid -= amount;
    }

    pub(super) fn end_holds(&mut self, id: MarketId) {
        let Ok(market) = self.market(id) else { return };
        if market.reached.is_some() || market.holds.values().any(|hold| hold.unpaid > 0) {
            return;
        }
        let parties = Vec::from_iter(std::mem::take(&mut market.holds).into_keys());
        if market.result.is_none() {
            let moves = market.released(&parties);
            return self.moved(id, &moves, CreditKind::Release, CollectKind::NonRunner);
        }
        let held = Vec::from_iter(parties.iter().map(|account| std::mem::take(&mut market.stake_mut(*account).margin)));
        for (account, held) in parties.into_iter().zip(held).filter(|(_, held)| *held > 0) {
            self.credit(id, account, held, CreditKind::Correction, held);
        }
    }
}
