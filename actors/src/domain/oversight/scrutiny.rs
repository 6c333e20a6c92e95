//! Four eyes: the most that each act can move, and whether that needs a second person.

use stakehold_raft::machine::Stamp;

use super::Review;
use crate::domain::{
    command::{AdminCommand, Command},
    customers::person::Identity,
    lifecycle::{amount_at_stake, require_own_names},
    listing::{catalogue::MarketUpdate, events::Event},
    market::Market,
    matches::{MatchAction, MatchCall},
    sportsbook::{BookCommand, Offer},
    staff::{Allowance, Claim, Movement, Policy, Scrutiny, add_capped, supervised_staff},
    types::{AccountId, Actor, EventId, Flow, MarketId, MarketStatus, Minor, Role, content::content},
    wallet::check_amount,
};

pub(super) const ALWAYS_TRADER: Scrutiny = Scrutiny::Always(Role::Trader);

impl Review<'_> {
    /// The role whose approval the command needs, if any.
    pub(crate) fn approver_of(&self, now: Stamp, actor: Actor, scrutiny: Scrutiny, given: Allowance) -> Option<Role> {
        let solo = |movement| {
            let here =
                supervised_staff(self.base, actor).map(|staff| self.subjects.admin.solo.before(now, staff, movement));
            here.unwrap_or_default() + given.elsewhere
        };
        let Policy { payment_threshold, market_threshold, .. } = self.subjects.admin.policy;
        match scrutiny {
            Scrutiny::Always(role) => Some(role),
            Scrutiny::Payment(account, direction, amount) => {
                let total = self.payment_total(now, account, direction, amount, solo(Movement::Payment(direction)))?;
                (total > given.threshold.unwrap_or(payment_threshold)).then_some(Role::Payments)
            }
            Scrutiny::Market(market, amount) => {
                let total = solo(Movement::Market(market)) + amount;
                (total > given.threshold.unwrap_or(market_threshold)).then_some(Role::Trader)
            }
        }
    }

    pub(super) fn needs_second(&self, now: Stamp, command: &AdminCommand) -> bool {
        use AdminCommand as A;
        match *command {
            // Restricting an account or revoking a key must not wait.
            A::SetStanding { account, standing } => self.subjects.customers.standing(account).is_relaxed_by(standing),
            A::ReviewCase { case, ref review } => {
                !review.confirms && self.subjects.customers.cases.get(case).is_some_and(|case| case.holds(now))
            }
            A::SetIdentity { account, check, .. } => {
                check.is_none() && self.subjects.customers.people.identity(account) == Identity::Rejected
            }
            A::RevokeServiceKey { .. } | A::FeedHeartbeat { .. } | A::Note(_) | A::Claim(_) | A::Allow(..) => false,
            // It is the second person's act.
            A::ConfirmResult { .. } => false,
            A::AddStaff { .. }
            | A::SetRoles { .. }
            | A::DisableStaff { .. }
            | A::Reset { .. }
            | A::ReleaseHold { .. }
            | A::SetPolicy(_)
            | A::SetRules(..)
            | A::ReopenLog { .. }
            | A::AddServiceKey { .. }
            | A::AddCountedKey(..)
            | A::DismissNews { .. }
            | A::DismissLostWithdrawal { .. } => true,
        }
    }

    /// The most that someone who knows more than the market can take from it: its accounts' money, and the offer's limits.
    fn amount_exposed(&self, market: &Market) -> Minor {
        market.put_up() + self.subjects.book.offer_in(market.id()).map_or(Minor::ZERO, |offer| most_risk(market, offer))
    }

    /// For an act that lays some of these markets open to such a person. They count together, under the first.
    pub(super) fn exposing(&self, markets: &[MarketId], exposes: impl Fn(&Market) -> bool) -> Option<Scrutiny> {
        let markets = markets.iter().filter_map(|id| self.base.markets.get(*id));
        let trading = markets.filter(|market| matches!(market.status(), MarketStatus::Open | MarketStatus::Suspended));
        together(trading.filter(|market| exposes(market)).map(|market| (market.id(), self.amount_exposed(market))))
    }

    fn is_opened_match(&self, event: EventId) -> bool {
        let mut markets =
            self.base.markets.by_event.get(&event).into_iter().flatten().filter_map(|id| self.base.markets.get(*id));
        self.base.matches.known.get(&event).is_some() && markets.any(|market| market.status() != MarketStatus::Inactive)
    }

    pub(super) fn reopens_revealed(&self, now: Stamp, market: &Market) -> bool {
        self.subjects.lifecycle.revealed.contains(&market.id())
            && self.subjects.lifecycle.require_may_open(self.base, self.approvals, now, market.id()).is_ok()
    }

    /// With swapped names, an honest person would settle on the wrong runner. With a later start, the market takes bets
    /// after the real one.
    pub(super) fn scrutiny_of_update(
        &self,
        market: &Market,
        update: &MarketUpdate,
        is_bounded: bool,
    ) -> Option<Scrutiny> {
        let (id, old) = (market.id(), market.definition());
        require_own_names(self.base, id, update).ok()?;
        let renames_event = update.event_name.as_ref().is_some_and(|name| *name != old.event_name);
        if is_bounded && renames_event && self.is_opened_match(old.event) {
            return Some(ALWAYS_TRADER);
        }
        if renames_event || market.is_renamed_by(update) {
            let exposed = if is_bounded { self.amount_exposed(market) } else { Minor::ZERO };
            return Some(Scrutiny::Market(id, amount_at_stake(self.base, &self.subjects.book, id)?.max(exposed)));
        }
        self.exposing(&[id], |market| is_bounded && update.start.is_some_and(|start| shifts_start(market, start)))
    }

    /// Customers see their bets under the event's name.
    pub(super) fn scrutiny_of_name(&self, new: &Event) -> Option<Scrutiny> {
        let markets = self.base.markets.markets_in(new.event).ok()?.iter().filter_map(|id| self.base.markets.get(*id));
        let recorded = self.base.markets.events.get(&new.event).map(|old| &old.name);
        let mut renamed = markets.filter(|market| *recorded.unwrap_or(&market.definition().event_name) != new.name);
        if self.is_opened_match(new.event) {
            return renamed.next().map(|_| ALWAYS_TRADER);
        }
        let unsettled = renamed.filter(|market| market.result().is_none());
        together(unsettled.filter_map(|it| {
            Some((it.id(), amount_at_stake(self.base, &self.subjects.book, it.id())?.max(self.amount_exposed(it))))
        }))
    }

    pub(super) fn scrutiny_of_match(&self, now: Stamp, call: &MatchCall, is_bounded: bool) -> Option<Scrutiny> {
        let (event, markets) =
            (call.event, self.base.markets.markets_in(call.event).ok().filter(|_| is_bounded).unwrap_or_default());
        match call.action {
            MatchAction::Score { .. } | MatchAction::Void { .. } | MatchAction::Abandon { .. } => {
                let ruling = self.subjects.lifecycle.ruling(self.base, event, &call.action).ok()?;
                let markets = ruling.results.iter().map(|(id, _)| *id).chain(ruling.affected);
                let stakes =
                    together(markets.filter_map(|id| Some((id, amount_at_stake(self.base, &self.subjects.book, id)?))));
                if ruling.is_correction { Some(ALWAYS_TRADER) } else { stakes }
            }
            MatchAction::Open => self.exposing(markets, |market| self.reopens_revealed(now, market)),
            MatchAction::TurnInPlay { bet_delay_s } => {
                self.exposing(markets, |market| hastens(now, market, bet_delay_s))
            }
            // The match stays shut until it is kept, so that is the act that counts.
            MatchAction::Schedule { start, .. }
                if self.subjects.lifecycle.would_wait(self.base, &self.subjects.book, event, start) =>
            {
                None
            }
            MatchAction::Keep { .. } => self.exposing(markets, |_| self.subjects.lifecycle.has_moved(self.base, event)),
            // Customers may have seen the terms of a market that has opened, and an accomplice would be the first to bet.
            MatchAction::SetCommission { markets: ref named, .. } => {
                let changed = self
                    .base
                    .markets
                    .without_orders(event, named)
                    .ok()
                    .filter(|_| is_bounded && call.validate().is_ok())?;
                let has_opened =
                    |id| self.base.markets.get(id).is_some_and(|market| market.status() != MarketStatus::Inactive);
                changed.into_iter().any(has_opened).then_some(ALWAYS_TRADER)
            }
            // Without a start, a match cannot open at all.
            MatchAction::Schedule { start, .. } => match self.base.matches.known.get(&event) {
                Some(known) => {
                    self.exposing(markets, |_| start.is_some_and(|start| start > now) && start > known.start)
                }
                None => self.exposing(markets, |market| shifts_start(market, start)),
            },
            MatchAction::Rename { ref home, ref away, .. } => (call.validate().is_ok()
                && self.subjects.lifecycle.renamable(self.base, &self.subjects.book, event, home, away).is_ok()
                && self.is_opened_match(event))
            .then_some(ALWAYS_TRADER),
            // Only a new match names its event.
            MatchAction::Create(ref fixture) => self
                .scrutiny_of_name(&fixture.event)
                .filter(|_| is_bounded && self.base.matches.known.get(&event).is_none()),
            MatchAction::Suspend => None,
        }
    }

    /// A trader's prices can give an accomplice all that the offer's limits allow, even with a true result.
    pub(super) fn scrutiny_of_book(&self, actor: Actor, command: &BookCommand, is_bounded: bool) -> Option<Scrutiny> {
        let within_limits = |id, offer: &Offer| {
            Some((id, offer.validate().ok().and(self.base.markets.get(id)).map(|market| most_risk(market, offer))?))
        };
        match command {
            BookCommand::SetOffer { market, offer } => {
                let offer = offer.as_ref()?;
                let only_lowers =
                    is_bounded && self.subjects.book.offer_in(*market).is_some_and(|old| offer.only_lowers(old));
                together(within_limits(*market, offer).filter(|_| !only_lowers))
            }
            // Two people have given such a key its role, and approved the limits within which it prices.
            BookCommand::SetOdds { .. } | BookCommand::SetMatchOdds { .. } if actor.service_key().is_some() => None,
            BookCommand::SetOdds { .. } | BookCommand::SetMatchOdds { .. } => {
                let priced = command.odds().filter(|(_, odds)| !is_bounded || !odds.prices.is_empty());
                together(priced.filter_map(|(market, _)| within_limits(market, self.subjects.book.offer_in(market)?)))
            }
            BookCommand::SetTerms(new) => {
                let old = self.subjects.book.house.terms;
                (new.bankroll > old.bankroll || new.max_return > old.max_return).then_some(Scrutiny::Always(Role::Risk))
            }
            BookCommand::Place(_) | BookCommand::Hold(_) | BookCommand::Confirm(_) => None,
        }
    }

    /// What counts against the threshold. `None` for a payment that is certain to be refused, so that it takes no
    /// approver's time. `solo` is what the actor has paid alone.
    fn payment_total(
        &self,
        now: Stamp,
        account: AccountId,
        direction: Flow,
        amount: Minor,
        solo: Minor,
    ) -> Option<Minor> {
        let wallet = self.base.wallets.get(account)?;
        let is_possible = check_amount(amount)
            .and(self.subjects.customers.check_payment(now, account, direction))
            .is_ok()
            && match direction {
                Flow::Deposit => {
                    self.subjects.payments.check_deposit_limit(&self.subjects.customers, now, account, amount).is_ok()
                }
                Flow::Withdrawal => {
                    amount <= wallet.available()
                        && self
                            .subjects
                            .payments
                            .check_holds(
                                self.base,
                                &self.subjects.customers,
                                now,
                                account,
                                amount,
                                self.subjects.admin.rests_instant_withdrawals(),
                            )
                            .is_ok()
                }
            };
        let earlier = self
            .subjects
            .customers
            .restrictions
            .get(&account)
            .map_or(Minor::ZERO, |paid| paid.paid_lately(now, direction));
        is_possible.then(|| earlier.max(solo) + amount)
    }

    pub(crate) fn claim_of(&self, now: Stamp, actor: Actor, command: &Command) -> Option<Claim> {
        self.claim_for(actor, self.scrutiny_of(now, actor, command)?, command)
    }

    pub(crate) fn claim_for(&self, actor: Actor, scrutiny: Scrutiny, command: &Command) -> Option<Claim> {
        let (Actor::Staff(staff), true) = (actor, self.base.rules.staff_safeguards) else { return None };
        let (movement, amount) = scrutiny.movement()?;
        Some(Claim { staff, cell: self.base.id, act: content(command), movement, amount })
    }
}

/// The markets of one call count together, under the first of them.
fn together(amounts: impl IntoIterator<Item = (MarketId, Minor)>) -> Option<Scrutiny> {
    let sum = amounts.into_iter().reduce(|(first, sum), (_, more)| (first, add_capped(sum, more)));
    sum.map(|(first, sum)| Scrutiny::Market(first, sum))
}

fn most_risk(market: &Market, offer: &Offer) -> Minor {
    Minor((offer.singles_limit + offer.multiples_limit).0 * market.most_winners())
}

/// Whether the new start is later, or lets the starting prices be fixed sooner.
fn shifts_start(market: &Market, start: Option<u64>) -> bool {
    let shifts = |old, new| new > old || new < old && market.has_orders_for_auction();
    market.definition().start.is_some_and(|old| start.is_none_or(|new| shifts(old, new)))
}

/// Whether the act shortens the bet delay, or fixes the starting prices before the start.
pub(super) fn hastens(now: Stamp, market: &Market, bet_delay_s: Option<u16>) -> bool {
    let old = market.definition();
    bet_delay_s.is_some_and(|new| new < old.bet_delay_s)
        || market.has_orders_for_auction() && old.start.is_some_and(|start| start > now)
}
