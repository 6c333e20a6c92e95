//! Reference order validation and matching (exchange rules, section 2). It applies the rules in order and finds the
//! next counterparty by a linear scan.

use stakehold_actors::domain::{
    ordering::instruction::{Action, Instruction, Replacement},
    past::format::BOUNDED_WORK,
    types::{AccountId, MarketStatus, Minor, OrderId, OrderRequest, Persistence, Refusal, RunnerId, Side},
};
use stakehold_raft::machine::Stamp;

use super::{
    cell::{NO_GAIN_BY_ROUNDING, NO_WAY_AROUND_ROUNDING},
    corrections::Set,
    market::{Fill, HOUSE, Market, Order},
    rules::{liability, on_ladder},
};

/// Stake that may ever be in one market.
const VOLUME_MAX: i64 = 9_000_000_000_000_000;

/// Why an order was not taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum No {
    Refused(Refusal),
    Short(i64),
}

/// What came with an order, beside it.
#[derive(Clone, Copy, Debug)]
pub struct With {
    pub stamp: Stamp,
    pub id: OrderId,
    pub money: i64,
    /// The account's exposure in the other markets of the event.
    pub elsewhere: i64,
    /// Whether an order that is placed post-only stays so when it is moved.
    pub stays_post_only: bool,
    /// The cell's: it says which orders that live on rounding are refused.
    pub format: u16,
}

impl Market {
    // -- the rules an order must pass, in their order --

    pub fn takes_orders(&self) -> Result<(), Refusal> {
        match self.status {
            MarketStatus::Open => Ok(()),
            MarketStatus::Inactive => Err(Refusal::MarketNotOpen),
            MarketStatus::Suspended => Err(Refusal::MarketSuspended),
            MarketStatus::Closed => Err(Refusal::MarketClosed),
        }
    }

    pub fn allows(&self, persistence: Persistence) -> Result<(), Refusal> {
        match persistence {
            Persistence::Persist if !self.catalogue.flags.persistence => Err(Refusal::PersistenceNotAllowed),
            Persistence::MarketOnClose if !self.offers_starting_price() => Err(Refusal::StartingPriceNotAvailable),
            _ => Ok(()),
        }
    }

    pub fn may_be_new(&self, size: i64, price: u32) -> bool {
        let d = &self.definition;
        size > 0 && size <= d.max_stake.0 && (size >= d.min_stake.0 || size * i64::from(price) >= 100_000)
    }

    /// Unmatched orders that one of this side and limit could meet.
    pub fn met(&self, runner: RunnerId, side: Side, limit: u32) -> impl Iterator<Item = usize> {
        let open = self.open.get(&runner).into_iter().flatten().copied();
        open.filter(move |at| {
            let resting = &self.orders[*at];
            resting.side != side
                && resting.sp.is_none()
                && match side {
                    Side::Back => resting.price >= limit,
                    Side::Lay => resting.price <= limit,
                }
        })
    }

    pub fn runs(&self, runner: RunnerId) -> Result<(), Refusal> {
        if !self.definition.runners.iter().any(|defined| defined.id == runner) {
            return Err(Refusal::InvalidRunner);
        }
        if self.live.contains(&runner) { Ok(()) } else { Err(Refusal::RunnerRemoved) }
    }

    pub fn check_terms(&self, order: &OrderRequest) -> Result<(), Refusal> {
        self.runs(order.runner)?;
        if self.ruled_out.contains(&order.runner) {
            return Err(Refusal::RunnerRemoved);
        }
        if !on_ladder(order.price) {
            return Err(Refusal::InvalidOdds);
        }
        if !self.may_be_new(order.size.0, order.price) {
            return Err(Refusal::InvalidSize);
        }
        if let Some(least) = order.min_fill
            && (!order.fill_or_kill || least.0 < 1 || least > order.size)
        {
            return Err(Refusal::InvalidMinFill);
        }
        if liability(order.size.0, order.price) == 0 {
            return Err(Refusal::InvalidProfitRatio);
        }
        self.allows(order.persistence)?;
        if order.post_only && order.fill_or_kill {
            return Err(Refusal::Conflict);
        }
        Ok(())
    }

    /// The rules that depend on what the order would meet.
    pub fn check_offers(&self, order: &OrderRequest, format: u16) -> Result<(), Refusal> {
        self.check_offers_with(order, &self.cross_fills(order), format)
    }

    /// `steps` are the order's fills from virtual offers.
    pub fn check_offers_with(&self, order: &OrderRequest, steps: &[Fill], format: u16) -> Result<(), Refusal> {
        let met = || self.met(order.runner, order.side, order.price).map(|at| &self.orders[at]);
        if order.post_only && (met().next().is_some() || !steps.is_empty()) {
            return Err(Refusal::WouldMatch);
        }
        if order.fill_or_kill {
            let direct = met().filter(|other| other.account != order.account).map(Order::remaining);
            if direct.chain(steps.iter().map(|fill| fill.stake)).sum::<i64>() < order.min_fill.unwrap_or(order.size).0 {
                return Err(Refusal::NotFilled);
            }
        }
        if order.side == Side::Lay && format >= NO_GAIN_BY_ROUNDING {
            let backs = met().filter(|back| back.account != order.account || format < NO_WAY_AROUND_ROUNDING);
            let prices =
                [Some(order.price), backs.map(|back| back.price).min(), steps.iter().map(|fill| fill.price).min()];
            if prices.into_iter().flatten().any(|price| self.pays_too_little(order.size.0, price)) {
                return Err(Refusal::InvalidProfitRatio);
            }
        }
        Ok(())
    }

    /// The margin for an order. An account that has nothing here needs a penny of its wallet, whatever the risk.
    pub fn margin_for(&self, account: AccountId, exposure: i64) -> i64 {
        exposure.max(i64::from(self.stake(account).is_none())) + self.kept_of(account).unwrap_or(0)
    }

    /// Checks the caps and the funds for `size` more stake and an exposure of `after`, and books the money.
    pub fn take_money(&mut self, account: AccountId, size: i64, after: i64, with: With) -> Result<(), No> {
        if self.volume + size > VOLUME_MAX {
            return Err(No::Refused(Refusal::MarketCap));
        }
        let margin = self.margin(account);
        let above = |cap: Option<Minor>, exposure: i64| cap.is_some_and(|cap| exposure > cap.0);
        if after > margin {
            if above(self.definition.market_cap, after) {
                return Err(No::Refused(Refusal::MarketCap));
            }
            if above(self.definition.event_cap, after + with.elsewhere) {
                return Err(No::Refused(Refusal::EventCap));
            }
        }
        let short = self.margin_for(account, after) - margin - with.money;
        if short > 0 {
            return Err(No::Short(short));
        }
        self.stake_mut(account).margin += with.money;
        Ok(())
    }

    /// The order's place, if it is the account's and something of it is unmatched.
    pub fn own_open(&self, account: AccountId, id: OrderId) -> Result<usize, Refusal> {
        let at = self.place_of(id).filter(|at| self.orders[*at].account == account).ok_or(Refusal::UnknownOrder)?;
        if self.orders[at].remaining() == 0 {
            return Err(Refusal::OrderDone);
        }
        if self.orders[at].sp.is_some() { Err(Refusal::StartingPriceBinding) } else { Ok(at) }
    }

    /// Whether a layer would pay a fifth less than he owes, or less than that; nothing at all where the smallest stakes
    /// are taken.
    pub fn pays_too_little(&self, size: i64, price: u32) -> bool {
        let (pays, owes) = (i128::from(liability(size, price)) * 100, i128::from(size) * i128::from(price - 100));
        if self.definition.min_stake == Minor(1) { pays == 0 } else { pays * 5 <= owes * 4 }
    }

    /// What the account must have put up once this order rests.
    pub fn after_placing(&self, order: &OrderRequest, format: u16) -> Result<i64, Refusal> {
        self.takes_orders()?;
        self.check_terms(order)?;
        self.check_offers(order, format)?;
        let more = (order.runner, order.side, order.size.0, order.price, order.persistence);
        Ok(self.exposure_with(order.account, &[more], None))
    }

    /// What a valid fill-or-kill order lacks beyond `money`, where cross-matching asks for that before it looks for offers.
    pub fn lacks_first(&self, instruction: &Instruction, money: i64, format: u16) -> Option<i64> {
        let Action::Place(order) = instruction.action() else { return None };
        if !order.fill_or_kill || !self.catalogue.flags.cross_matching || format < BOUNDED_WORK {
            return None;
        }
        self.takes_orders().and_then(|()| self.check_terms(order)).ok()?;
        let more = (order.runner, order.side, order.size.0, order.price, order.persistence);
        let after = self.margin_for(order.account, self.exposure_with(order.account, &[more], None));
        Some(after - self.margin(order.account) - money).filter(|short| *short > 0)
    }

    /// The place of the order that is replaced, its successor, and what the account must have put up then.
    pub fn after_replacing(
        &self,
        replacement: &Replacement,
        format: u16,
    ) -> Result<(usize, OrderRequest, i64), Refusal> {
        self.takes_orders()?;
        let at = self.own_open(replacement.account, replacement.order)?;
        let Order { account, runner, side, persistence, post_only, .. } = self.orders[at];
        let (size, price) = (self.orders[at].remaining(), replacement.price);
        if !on_ladder(price) {
            return Err(Refusal::InvalidOdds);
        }
        if liability(size, price) == 0 {
            return Err(Refusal::InvalidProfitRatio);
        }
        let new = OrderRequest {
            account,
            market: self.id,
            runner,
            side,
            price,
            size: Minor(size),
            persistence,
            fill_or_kill: false,
            min_fill: None,
            post_only,
            reference: replacement.reference.clone(),
            index: 0,
        };
        self.check_offers(&new, format)?;
        Ok((at, new, self.exposure_with(account, &[(runner, side, size, price, persistence)], Some(at))))
    }

    // -- what happens to orders --

    pub fn place(&mut self, order: &OrderRequest, with: With) -> Result<(), No> {
        let after = self.after_placing(order, with.format).map_err(No::Refused)?;
        self.take_money(order.account, order.size.0, after, with)?;
        let at = self.enter(order, with.id, with.stamp);
        self.orders[at].post_only &= with.stays_post_only;
        self.take(at, order.fill_or_kill);
        Ok(())
    }

    pub fn replace(&mut self, replacement: &Replacement, index: u16, with: With) -> Result<(), No> {
        let (old, new, after) = self.after_replacing(replacement, with.format).map_err(No::Refused)?;
        self.take_money(new.account, 0, after, with)?;
        self.cancel(old, i64::MAX);
        let at = self.enter(&OrderRequest { index, ..new }, with.id, with.stamp);
        self.take(at, false);
        Ok(())
    }

    /// Lists a new order as unmatched, and returns its place.
    pub fn enter(&mut self, order: &OrderRequest, id: OrderId, placed: Stamp) -> usize {
        let OrderRequest { account, runner, side, price, size: Minor(size), persistence, post_only, index, .. } =
            *order;
        let at = self.orders.len();
        self.orders.push(Order {
            id,
            account,
            runner,
            side,
            price,
            size,
            persistence,
            post_only,
            sp: None,
            matched: 0,
            value: 0,
            cancelled: 0,
            lapsed: 0,
            voided: false,
            void_part: 0,
            placed,
            reference: order.reference.clone(),
            index,
        });
        self.volume += size;
        self.stake_mut(account).open.push(at);
        self.open.entry(runner).or_default().push(at);
        at
    }

    /// Matches a new order.
    pub fn take(&mut self, at: usize, fill_or_kill: bool) {
        if self.catalogue.flags.cross_matching {
            self.cross_match(at);
        }
        self.match_directly(at, self.orders[at].price);
        if fill_or_kill {
            self.cancel(at, i64::MAX);
        }
    }

    pub fn match_directly(&mut self, at: usize, limit: u32) {
        let Order { account, runner, side, .. } = self.orders[at];
        while self.orders[at].remaining() > 0
            && let Some(maker) = self.met(runner, side, limit).min_by_key(|other| self.orders[*other].priority())
        {
            let other = &self.orders[maker];
            if other.account == account {
                self.cancel(maker, i64::MAX);
            } else {
                self.trade(at, maker, self.orders[at].remaining().min(other.remaining()), other.price);
            }
        }
    }

    /// A public fill.
    pub fn trade(&mut self, at: usize, other: usize, stake: i64, price: u32) {
        let runner = self.orders[at].runner;
        *self.traded.entry(runner).or_default().entry(price).or_default() += stake;
        self.last.insert(runner, price);
        self.fill(at, other, stake, price);
    }

    /// `other` may be the house.
    pub fn fill(&mut self, at: usize, other: usize, stake: i64, price: u32) {
        for at in [at, other].into_iter().filter(|at| *at != HOUSE) {
            let order = &mut self.orders[at];
            order.matched += stake;
            order.value += i128::from(stake) * i128::from(price);
            self.tidy(at);
        }
        let (back, lay) = if self.orders[at].side == Side::Back { (at, other) } else { (other, at) };
        let (runner, removals) = (self.orders[at].runner, self.removals.len());
        let cross = (other == HOUSE).then_some(Set::Cross(self.orders.len() - 1));
        let set = if self.is_reconciling() { Some(Set::Auction(runner)) } else { cross };
        let fill = Fill { runner, price, stake, back, lay, at: self.now, original: price, removals, set };
        self.fills.push(fill);
        self.has_matched = true;
        self.count(&fill, 1);
    }

    /// Adds what a fill is worth to its accounts, or takes it off.
    pub fn count(&mut self, fill: &Fill, times: i64) {
        let liability = liability(fill.stake, fill.price) * times;
        let stake = fill.stake * times;
        for (account, sign) in self.parties(fill) {
            let (win, lose) = self.stake_mut(account).positions.entry(fill.runner).or_default();
            *win += sign * liability;
            *lose -= sign * stake;
        }
    }

    /// Takes so much, or all there is, off what is unmatched. How much that was.
    pub fn cancel(&mut self, at: usize, amount: i64) -> i64 {
        let amount = amount.min(self.orders[at].remaining());
        self.orders[at].cancelled += amount;
        self.volume -= amount;
        self.tidy(at);
        amount
    }

    pub fn lapse(&mut self, at: usize) {
        let amount = self.orders[at].remaining();
        self.orders[at].lapsed += amount;
        self.volume -= amount;
        self.tidy(at);
    }

    /// An order has changed; one with nothing unmatched is in no list of such.
    fn tidy(&mut self, at: usize) {
        self.touched.push(at);
        let Order { account, runner, .. } = self.orders[at];
        if self.orders[at].remaining() == 0 {
            self.stake_mut(account).open.retain(|other| *other != at);
            if let Some(open) = self.open.get_mut(&runner) {
                open.retain(|other| *other != at);
            }
        }
    }

    /// All unmatched orders.
    pub fn all_open(&self) -> Vec<usize> {
        self.open.values().flatten().copied().collect()
    }

    /// Takes an account's margin down to its exposure; what is released.
    pub fn release(&mut self, account: AccountId) -> i64 {
        let Some(kept) = self.stake(account).and(self.kept_of(account)) else { return 0 };
        let exposure = self.exposure_with(account, &[], None) + kept;
        let stake = self.stake_mut(account);
        let excess = (stake.margin - exposure).max(0);
        stake.margin -= excess;
        excess
    }
}
