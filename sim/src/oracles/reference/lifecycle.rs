//! The reference market's lifecycle: opening, suspension, in-play turn, non-runners, settlement, correction and
//! finalisation (exchange rules, sections 3 and 6).

use std::collections::BTreeMap;

use stakehold_actors::domain::{
    listing::options::NonRunners,
    types::{AccountId, MarketResult, MarketStatus, OrderId, Persistence, Refusal, RunnerId, Side},
};

use super::{
    auction::Auctions,
    cell::{BET_DELAY_MAX_S, MONEY_SAFEGUARDS, NO_WAY_AROUND_ROUNDING, NON_RUNNER_RULES, SAFEGUARDS},
    lines,
    market::{Market, worst},
    rules::{Ratio, commission, fits, reduced, reduced_winnings, share},
};

/// What a step of a market's life moves between margins and wallets.
#[derive(Clone, Debug, Default)]
pub struct Moves {
    /// Account, what goes to its wallet, and how much less of its money is in the market.
    pub credits: Vec<(AccountId, i64, i64)>,
    pub collects: Vec<(AccountId, i64)>,
    /// Whether gains are held until the collections are paid.
    pub is_awaited: bool,
    /// What the house gets.
    pub commission: i64,
    pub rounding: i64,
    pub cross: i64,
}

impl Market {
    /// Takes every margin down to its exposure.
    pub fn release_all(&mut self) -> Moves {
        let accounts: Vec<AccountId> = self.stakes.iter().map(|stake| stake.account).collect();
        let mut moves = Moves::default();
        for account in accounts {
            let excess = self.release(account);
            if excess > 0 {
                moves.credits.push((account, excess, excess));
            }
        }
        moves
    }

    /// After an operation of the account: what is released, of whomever.
    pub fn released(&mut self, touched: &[AccountId]) -> Moves {
        let mut moves = Moves::default();
        for account in touched {
            let excess = self.release(*account);
            if excess > 0 {
                moves.credits.push((*account, excess, excess));
            }
        }
        moves
    }

    pub fn open(&mut self) -> Result<(), Refusal> {
        match self.status {
            MarketStatus::Closed => Err(Refusal::MarketClosed),
            MarketStatus::Open => Ok(()),
            _ if self.is_reconciling() => Err(Refusal::Reconciling),
            _ if self.missed_start && !self.in_play => Err(Refusal::WrongState),
            MarketStatus::Inactive | MarketStatus::Suspended => {
                (self.status, self.epoch) = (MarketStatus::Open, self.epoch + 1);
                Ok(())
            }
        }
    }

    pub fn is_live(&self) -> Result<(), Refusal> {
        match self.status {
            MarketStatus::Inactive => Err(Refusal::MarketNotOpen),
            MarketStatus::Closed => Err(Refusal::MarketClosed),
            MarketStatus::Open | MarketStatus::Suspended => Ok(()),
        }
    }

    pub fn suspend(&mut self) -> Result<(), Refusal> {
        self.is_live()?;
        self.auctions.reopens = false;
        if self.status == MarketStatus::Open {
            (self.status, self.epoch) = (MarketStatus::Suspended, self.epoch + 1);
        }
        Ok(())
    }

    pub fn turn_in_play(&mut self, bet_delay_s: u16) -> Result<Moves, Refusal> {
        self.is_live()?;
        if !self.catalogue.flags.in_play {
            return Err(Refusal::InPlayNotAllowed);
        }
        if bet_delay_s > BET_DELAY_MAX_S {
            return Err(Refusal::InvalidDefinition);
        }
        if self.offers_starting_price() || self.is_reconciling() {
            self.auctions.reopens |= self.status == MarketStatus::Open;
            self.auctions.bet_delay_s = Some(bet_delay_s);
            return self.reconcile().map(|()| Moves::default());
        }
        self.definition.bet_delay_s = bet_delay_s;
        if self.in_play {
            return Ok(Moves::default());
        }
        (self.in_play, self.epoch) = (true, self.epoch + 1);
        for at in self.all_open() {
            if self.orders[at].persistence == Persistence::Lapse {
                self.lapse(at);
            }
        }
        Ok(self.release_all())
    }

    pub fn remove(&mut self, runner: RunnerId, factor: u32, format: u16) -> Result<Moves, Refusal> {
        if self.status == MarketStatus::Closed {
            return Err(Refusal::MarketClosed);
        }
        if self.is_reconciling() {
            return Err(Refusal::Reconciling);
        }
        if self.non_runners == NonRunners::None {
            return Err(Refusal::RemovalNotAllowed);
        }
        self.runs(runner)?;
        if factor >= 100_000 {
            return Err(Refusal::InvalidFactor);
        }
        if self.status == MarketStatus::Open {
            self.status = MarketStatus::Suspended;
        }
        self.epoch += 1;
        self.drop_claims();
        self.removals.extend((format >= SAFEGUARDS).then_some(runner));
        for at in self.all_open() {
            if self.orders[at].runner == runner {
                self.lapse(at);
            } else if self.orders[at].side == Side::Lay && self.orders[at].sp.is_none_or(|sp| sp.limit.is_some()) {
                self.cancel(at, i64::MAX);
            }
        }
        self.live.retain(|live| *live != runner);
        self.factors.insert(runner, factor);
        let (void, mut fills): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.fills).into_iter().partition(|fill| fill.runner == runner);
        for fill in void {
            self.count(&fill, -1);
            self.orders[fill.back].voided = true;
            self.orders[fill.lay].voided = true;
        }
        if factor >= 2_500 || self.definition.winners > 1 {
            let reduce =
                if self.definition.winners > 1 && format >= NON_RUNNER_RULES { reduced_winnings } else { reduced };
            for fill in &mut fills {
                self.count(fill, -1);
                let less = fill.price - reduce(fill.price, factor);
                fill.price -= less;
                self.count(fill, 1);
                for order in [fill.back, fill.lay] {
                    self.orders[order].value -= i128::from(fill.stake) * i128::from(less);
                }
            }
        }
        self.fills = fills;
        if self.non_runners == NonRunners::Covered {
            return Ok(self.release_all());
        }
        Ok(Moves { collects: self.cover(), ..self.release_all() })
    }

    /// Raises every short margin. Returns what must be collected for that.
    pub fn cover(&mut self) -> Vec<(AccountId, i64)> {
        let mut collects = vec![];
        let accounts: Vec<AccountId> = self.stakes.iter().map(|stake| stake.account).collect();
        for account in accounts {
            if self.exposure_with(account, &[], None) > self.margin(account) {
                self.cancel_all(account);
            }
            let short = self.exposure_with(account, &[], None) - self.margin(account);
            if short > 0 {
                self.stake_mut(account).margin += short;
                collects.push((account, short));
            }
        }
        collects
    }

    // -- the result --

    /// Stores the result, if it fits.
    fn take_result(&mut self, given: &MarketResult) -> Result<(), Refusal> {
        let (winners, mut result, mut finishing_order) = (usize::from(self.definition.winners), given.clone(), vec![]);
        if winners == 0 && *given != MarketResult::Void {
            self.result = Some(
                lines::take(&self.definition, given, self.format >= MONEY_SAFEGUARDS).ok_or(Refusal::InvalidResult)?.1,
            );
            return Ok(());
        }
        if let MarketResult::Score(_) = given {
            return Err(Refusal::InvalidResult);
        }
        if let MarketResult::FinishingOrder(order) = given {
            let named = order.concat();
            let has_gap = order.is_empty() || order[..order.len() - 1].contains(&vec![]);
            if has_gap || self.live.iter().filter(|runner| named.contains(runner)).count() != named.len() {
                return Err(Refusal::InvalidResult);
            }
            result = MarketResult::Fractions(self.live.iter().map(|id| (*id, share(order, winners, *id))).collect());
            finishing_order.clone_from(order);
        }
        if !fits(&result, &self.live, winners, self.definition.complete) {
            return Err(Refusal::InvalidResult);
        }
        (self.result, self.finishing_order) = (Some(result), finishing_order);
        Ok(())
    }

    pub fn settle(&mut self, result: &MarketResult) -> Result<(), Refusal> {
        let fits = match self.status {
            MarketStatus::Open | MarketStatus::Suspended => true,
            MarketStatus::Inactive => *result == MarketResult::Void,
            MarketStatus::Closed => false,
        };
        if !fits {
            return Err(Refusal::WrongState);
        }
        let awaits_auction = self.is_reconciling() || self.all_open().iter().any(|at| self.orders[*at].sp.is_some());
        if awaits_auction && *result != MarketResult::Void {
            return Err(Refusal::NotReconciled);
        }
        self.take_result(result)?;
        if self.is_reconciling() {
            self.auctions = Auctions::default();
        }
        (self.status, self.epoch) = (MarketStatus::Closed, self.epoch + 1);
        for at in self.all_open() {
            self.lapse(at);
        }
        self.drop_claims();
        (self.version, self.reached) = (1, Some(0));
        Ok(())
    }

    /// What the house gives back of the roundings of the settlement before.
    pub fn resettle(&mut self, result: &MarketResult) -> Result<i64, Refusal> {
        if self.version == 0 || self.reached.is_some() || self.finalised {
            return Err(Refusal::WrongState);
        }
        self.take_result(result)?;
        (self.version, self.reached) = (self.version + 1, Some(0));
        let rounding = std::mem::take(&mut self.rounding);
        self.clearing += rounding;
        Ok(rounding)
    }

    /// Pays out the next accounts. Whether none is left.
    pub fn pay(&mut self, accounts: usize) -> (Moves, bool) {
        let mut moves = Moves::default();
        let Some(first) = self.reached else { return (moves, true) };
        let end = self.stakes.len().min(first + accounts);
        moves.is_awaited = !self.holds.is_empty();
        for at in first..end {
            let net = self.net(|runner| self.stakes[at].positions.get(&runner).copied().unwrap_or_default());
            let (rate, stake) = (self.definition.commission_bp, &mut self.stakes[at]);
            let commission = commission(net, rate, if self.catalogue.flags.discount { stake.discount } else { 0 });
            let (net_before, commission_before) = std::mem::replace(&mut stake.settled, (net, commission));
            let margin = std::mem::take(&mut stake.margin);
            let payout = margin + (net - commission) - (net_before - commission_before);
            let hold = self.holds.get(&stake.account).copied().unwrap_or_default();
            stake.margin = (payout - hold.unpaid).clamp(0, hold.gain);
            if payout < 0 {
                moves.collects.push((stake.account, -payout));
                if moves.is_awaited {
                    self.holds.entry(stake.account).or_default().unpaid -= payout;
                    self.trail.iter_mut().for_each(|trail| trail.asked.push(stake.account));
                }
            }
            if payout > stake.margin || margin != stake.margin {
                moves.credits.push((stake.account, (payout - stake.margin).max(0), margin - stake.margin));
            }
            self.clearing += net_before - net;
            moves.commission += commission - commission_before;
        }
        let finished = end == self.stakes.len();
        self.reached = (!finished).then_some(end);
        if finished {
            moves.cross = self.net(|runner| self.house_position(runner)) - self.cross;
            self.cross += moves.cross;
            self.clearing -= moves.cross;
            self.rounding = std::mem::take(&mut self.clearing);
            moves.rounding += self.rounding;
        }
        (moves, finished)
    }

    /// Each live runner's position, unless the result returns the bets on its line.
    fn decided_worth(&self, position: impl Fn(RunnerId) -> (i64, i64)) -> Vec<(i64, i64)> {
        let is_returned = |runner| matches!(&self.result, Some(MarketResult::Fractions(all)) if all.iter().all(|(id, _)| *id != runner));
        self.live.iter().map(|runner| if is_returned(*runner) { (0, 0) } else { position(*runner) }).collect()
    }

    /// Among the accounts that are paid next, each winner gets back the margin that no decided bet has risked.
    pub fn release_unstaked(&mut self, accounts: usize) -> Moves {
        let mut moves = Moves::default();
        let Some(first) = self.reached.filter(|_| self.version == 1 && self.format >= MONEY_SAFEGUARDS) else {
            return moves;
        };
        for at in first..self.stakes.len().min(first + accounts) {
            let position = |runner| self.stakes[at].positions.get(&runner).copied().unwrap_or_default();
            let staked = match self.definition.winners {
                0 => lines::exposure(&self.definition, &self.decided_worth(position)),
                winners => (-worst(&self.decided_worth(position), winners.into(), self.definition.complete)).max(0),
            };
            let (account, excess) = (self.stakes[at].account, self.stakes[at].margin - staked);
            if self.net(position) > 0 && excess > 0 && !self.holds.contains_key(&account) {
                self.stakes[at].margin = staked;
                moves.credits.push((account, excess, excess));
            }
        }
        moves
    }

    /// One floor over the exact values on all runners.
    pub fn net(&self, position: impl Fn(RunnerId) -> (i64, i64)) -> i64 {
        let Some(MarketResult::Fractions(fractions)) = &self.result else { return 0 };
        if self.definition.winners == 0 {
            let stored = MarketResult::Fractions(fractions.clone());
            let (score, _) = lines::take(&self.definition, &stored, true).expect("it was stored");
            return lines::net(&self.definition, score, &self.decided_worth(position));
        }
        let mut exact = Ratio::ZERO;
        for (runner, fraction) in fractions {
            let (win, lose) = position(*runner);
            let share = Ratio::of(*fraction);
            exact = exact.plus(share.times(win)).plus(share.rest().times(lose));
        }
        exact.floor()
    }

    pub fn finalise(&mut self, orders_stay: bool) -> Result<(), Refusal> {
        if self.version == 0 || self.reached.is_some() {
            return Err(Refusal::WrongState);
        }
        if !self.holds.is_empty() {
            return Err(Refusal::CorrectionUnpaid);
        }
        if !self.finalised {
            self.finalised = true;
            let orders = std::mem::take(&mut self.orders);
            self.past = if orders_stay { orders } else { vec![] };
            self.touched.clear();
            self.fills.clear();
            self.stakes.clear();
            self.stake_of.clear();
            self.open.clear();
        }
        Ok(())
    }

    // -- what an account does with its orders --

    /// How much was cancelled.
    pub fn reduce(
        &mut self,
        account: AccountId,
        id: OrderId,
        reduction: Option<i64>,
        format: u16,
    ) -> Result<i64, Refusal> {
        if self.status == MarketStatus::Closed {
            return Err(Refusal::MarketClosed);
        }
        let at = self.own_open(account, id)?;
        let (remaining, price) = (self.orders[at].remaining(), self.orders[at].price);
        let amount = reduction.unwrap_or(remaining).min(remaining);
        if amount <= 0 {
            return Err(Refusal::InvalidReduction);
        }
        let left = remaining - amount;
        let is_large_enough = (format >= stakehold_actors::domain::past::format::CUSTOMER_ALLOWANCES
            && 2 * left >= self.definition.min_stake.0)
            || self.may_be_new(left, price);
        let fits = left == 0 || is_large_enough && super::rules::liability(left, price) > 0;
        let is_judged = format >= NO_WAY_AROUND_ROUNDING && self.orders[at].side == Side::Lay && left > 0;
        if !fits || is_judged && self.pays_too_little(left, price) {
            return Err(Refusal::InvalidReduction);
        }
        Ok(self.cancel(at, amount))
    }

    /// Those that were cancelled, oldest first.
    pub fn cancel_all(&mut self, account: AccountId) -> Vec<(OrderId, i64)> {
        let mut open = self.stake(account).map(|stake| stake.open.clone()).unwrap_or_default();
        open.retain(|at| self.orders[*at].sp.is_none());
        open.into_iter().map(|at| (self.orders[at].id, self.cancel(at, i64::MAX))).collect()
    }

    /// What all fills come to, account by account: what the running sums must be.
    pub fn positions(&self) -> BTreeMap<(AccountId, RunnerId), (i64, i64)> {
        let mut positions: BTreeMap<_, (i64, i64)> = BTreeMap::new();
        for fill in &self.fills {
            let liability = super::rules::liability(fill.stake, fill.price);
            for (account, sign) in self.parties(fill) {
                let (win, lose) = positions.entry((account, fill.runner)).or_default();
                *win += sign * liability;
                *lose -= sign * fill.stake;
            }
        }
        positions
    }
}
