//! Corrections in the reference exchange (`docs/operations/corrections.md`). It never files a fill, so it changes them in
//! their list.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::domain::{
    command::Verdict,
    corrections::{Correction, CorrectionMessage, Fix},
    listing::options::NonRunners,
    reads::corrections::Bets,
    sportsbook::SpanLegs,
    types::{AccountId, MarketId, MarketResult, MarketStatus, Reference, Refusal, RunnerId},
};
use stakehold_raft::CellId;

use super::{
    cell::{Cell, Due, MONEY_SAFEGUARDS, Sent},
    lifecycle::Moves,
    lines,
    market::{Fill, HOUSE, Market, worst},
    rules::{reduced, reduced_winnings},
    slices,
};

/// The fills that balance each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Set {
    /// The place of the incoming order.
    Cross(usize),
    Auction(RunnerId),
}

/// A cell's side of the corrections' debts.
#[derive(Debug, Default)]
pub struct Debts {
    /// What the market counts as unpaid, and what is left of it.
    open: BTreeMap<(AccountId, MarketId), (i64, i64)>,
    paid: Vec<(MarketId, AccountId, i64)>,
    pub(super) written_off: BTreeMap<(AccountId, MarketId), i64>,
    last_time: Option<u64>,
}

/// Each fill as it is to be. Without a stake it is void.
type Prices = Vec<Fill>;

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
        let mut fills = self.fills.clone();
        for fill in self.fills.iter().filter(|fill| is_chosen(fill)) {
            let is_with = |other: &Fill| match fill.set {
                Some(Set::Auction(_)) if self.format >= MONEY_SAFEGUARDS => false,
                set => set.is_some() && other.set == set,
            };
            let set = Vec::from_iter(self.fills.iter().copied().filter(is_with));
            let stakes = match self.format >= MONEY_SAFEGUARDS {
                true => slices::standing(&set, &Vec::from_iter(set.iter().map(is_chosen))),
                false => vec![0; set.len()],
            };
            fills.iter_mut().filter(|other| is_with(other)).zip(stakes).for_each(|(other, stake)| other.stake = stake);
        }
        fills.iter_mut().filter(|fill| is_chosen(fill)).for_each(|fill| fill.stake = 0);
        if self.fills.iter().any(is_chosen) { Ok(fills) } else { Err(Refusal::NothingToCorrect) }
    }

    fn prices_by_factors(&self) -> Prices {
        let reduce = |price, runner: &RunnerId| match self.factors[runner] {
            factor if self.definition.winners > 1 => reduced_winnings(price, factor),
            ..2_500 => price,
            factor => reduced(price, factor),
        };
        let price = |fill: &Fill| self.removals[fill.removals..].iter().fold(fill.original, reduce);
        let reduced = |fill: &Fill| match self.removals.contains(&fill.runner) {
            true => Fill { stake: 0, ..*fill },
            false => Fill { price: price(fill), ..*fill },
        };
        self.fills.iter().map(reduced).collect()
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
        let mut changes = Vec::from_iter(self.fills.iter().copied().zip(prices.iter().copied()));
        changes.retain(|(old, new)| (old.stake, old.price) != (new.stake, new.price));
        self.follow_changes(&changes);
        for (old, new) in changes {
            parties.extend(self.parties(&old).map(|(account, _)| account));
            self.count(&old, -1);
            self.count(&new, 1);
            for at in [old.back, old.lay].into_iter().filter(|at| *at != HOUSE) {
                let value = |fill: Fill| i128::from(fill.stake) * i128::from(fill.price);
                self.orders[at].value += value(new) - value(old);
                self.orders[at].void_part += old.stake - new.stake;
                self.touched.push(at);
            }
        }
        (self.fills, self.is_corrected) = (prices.into_iter().filter(|fill| fill.stake > 0).collect(), true);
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
            let best = -match self.definition.winners {
                0 => lines::least_profit(&self.definition, &losses),
                winners => worst(&losses, winners.into(), self.definition.complete),
            };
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
        self.trail.iter_mut().for_each(|trail| trail.asked.extend(collects.iter().map(|(account, _)| *account)));
        if self.holds.values().all(|hold| hold.unpaid == 0) {
            (self.holds, self.trail) = Default::default();
        }
        Moves { collects, is_awaited: true, ..self.release_all() }
    }
}

impl Cell {
    pub(super) fn correct(&mut self, correction: &Correction) -> Result<Verdict, Refusal> {
        correction.validate().map_err(|_| Refusal::InvalidDefinition)?;
        match correction.fix {
            Fix::VoidSpan { event, account, span } => {
                let known = self.events.get(&event).cloned().or(self.event_records.get(&event).map(|_| Vec::new()));
                let markets = known.ok_or(Refusal::UnknownEvent)?.into_iter().filter(|id| !self.markets[id].finalised);
                self.void_span(&SpanLegs { markets: markets.collect(), account, span })?;
            }
            Fix::VoidBets { market, bets: Bets { ref orders, account, span: Some(span) } }
                if orders.is_empty() && self.format >= MONEY_SAFEGUARDS =>
            {
                self.void_span(&SpanLegs { markets: [market].into(), account, span })?;
            }
            Fix::VoidBets { market, .. } | Fix::Factor { market, .. } | Fix::NonRunner { market, .. } => {
                self.market(market)?.clone().corrected_prices(&correction.fix)?;
                let id = self.next_correction();
                self.correct_market(id, market, &correction.fix)?;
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

    fn correct_market(&mut self, id: u64, market: MarketId, fix: &Fix) -> Result<(), Refusal> {
        let mut trial = self.market(market)?.clone();
        let prices = trial.corrected_prices(fix)?;
        for account in trial.reprice(prices) {
            match self.wallet_cell(account) {
                cell if cell == self.id => self.announce(account, id, Some(market), 0),
                cell => self.sent.push((cell, Sent::Notice(market, account, id))),
            }
        }
        let (is_settled, is_score) =
            (trial.result.is_some(), self.format >= MONEY_SAFEGUARDS && self.follows_score(market));
        self.live(market, |market| {
            *market = trial;
            Ok(market.adjust())
        })?;
        self.due.extend(is_settled.then_some((self.stamp, Due::Settlement(market))));
        if is_score {
            self.follow_score(market);
        }
        Ok(())
    }

    fn void_span(&mut self, legs: &SpanLegs) -> Result<(), Refusal> {
        let mut fixes = Vec::new();
        for &market in &legs.markets {
            let fix = Fix::VoidBets {
                market,
                bets: Bets { orders: Vec::new(), account: legs.account, span: Some(legs.span) },
            };
            match self.market(market)?.clone().corrected_prices(&fix) {
                Err(Refusal::NothingToCorrect) => {}
                checked => fixes.push(checked.map(|_| (market, fix))?),
            }
        }
        let cells = BTreeSet::from_iter(legs.markets.iter().flat_map(|market| self.subscribers(*market)));
        if fixes.is_empty() && cells.is_empty() {
            return Err(Refusal::NothingToCorrect);
        }
        let id = self.next_correction();
        fixes.iter().try_for_each(|(market, fix)| self.correct_market(id, *market, fix))?;
        legs.markets.iter().for_each(|market| _ = self.halt(*market));
        for cell in cells {
            match cell == self.id {
                true => self.void_legs(id, legs),
                false => self.sent.extend(legs.markets.iter().map(|market| (cell, Sent::VoidLegs(*market, id)))),
            }
        }
        Ok(())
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
            CorrectionMessage::VoidLegs { correction, legs } => {
                self.raise(MONEY_SAFEGUARDS);
                self.void_legs(correction.0, legs);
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
        let told = (self.format >= MONEY_SAFEGUARDS).then_some(collected - left);
        self.debts.paid.extend(told.map(|paid| (market, account, paid)));
        let debt = self.debts.open.entry((account, market)).or_default();
        *debt = (debt.0 + collected - told.unwrap_or(0), debt.1 + left);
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
                    if *left == 0 || part > 0 && self.format >= MONEY_SAFEGUARDS {
                        self.debts.paid.push((market, debtor, std::mem::replace(collected, *left) - *left));
                    }
                    *left > 0
                });
            }
            let mut paid = std::mem::take(&mut self.debts.paid);
            if paid.is_empty() {
                return;
            }
            paid.sort_unstable();
            for lines in paid.chunk_by(|a, b| a.0 == b.0) {
                match CellId(lines[0].0.cell().expect("it exists")) {
                    cell if cell == self.id => {
                        lines.iter().for_each(|&(market, account, amount)| self.note_paid(market, account, amount));
                        self.end_holds(lines[0].0);
                    }
                    cell => self.sent.extend(
                        lines.iter().map(|&(market, account, amount)| (cell, Sent::Paid(market, account, amount))),
                    ),
                }
            }
        }
    }
}
