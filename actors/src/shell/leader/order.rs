//! An order's way: the bet delay, then either one commit in the market's cell (no more money
//! needed), or a commit in the wallet's cell that sends money and order together, and the verdict
//! that comes back from the market's cell (architecture, section 2). In a long call one that needs
//! no money may [take the second way, too](Run::goes_along), and so does one whose [share](Run::share) is nothing.

use std::{sync::Arc, time::Duration};

use stakehold_raft::{machine::Stamp, mistake, reached, taken_in, timer};
use tokio::{sync::oneshot, time::Instant};

use super::{
    admission::{FUNDING_WAITS, Permit},
    desk::{Decision, Desk},
    exchange::Exchange,
    flights::{Landing, OrderReply},
    line::Line,
    wire::Failure,
};
use crate::{
    api::{ApiError, RequestId},
    domain::{
        cell::{Cell, views::Needed},
        command::{Admission, Command, Fund, Instruction, OrderKey, Verdict},
        format,
        market::Forecast,
        types::{Minor, Refusal},
    },
};

/// So many orders at the head of a call never [go along](Run::goes_along): a hedge needs no wallet to be up.
const WAIT_THEIR_TURN: u16 = 8;
/// Time past an order's deadline in which its verdict (EXPIRED, most likely) may still arrive.
pub(super) const VERDICT_GRACE_MS: u64 = 500;

/// What an order has from its call.
#[derive(Clone, Copy)]
pub(super) struct Ticket {
    pub(super) request_id: u64,
    /// When the call came to its gateway, if that has tried before: another leader may have taken it in.
    pub(super) came: Option<Stamp>,
    pub(super) good_until: Stamp,
}

/// An order between its arrival and its verdict.
pub(super) struct Run {
    /// Follows the bet through the logs of both cells.
    request_id: u64,
    instruction: Instruction,
    key: OrderKey,
    /// What the order saw when it arrived; checked again when it is applied.
    admission: Admission,
    delay: Duration,
    line: Line,
    /// Money is held for it, and is too little.
    is_short: bool,
}

impl Run {
    /// Stamps the order with the market as it is now, or was when its call came. The bet delay prolongs its deadline.
    pub(super) fn begin(desk: &Desk, ticket: Ticket, instruction: Instruction, line: Line) -> Self {
        let Ticket { request_id, came, good_until } = ticket;
        taken_in!(request_id);
        let key = instruction.key();
        let (admission, delay_ms) = desk.read(|cell| {
            let delay_ms = cell.market(key.market).map_or(0, |market| market.bet_delay_ms());
            // An unknown market refuses the order whatever it carries.
            let unseen = Admission { epoch: 0, cancel_epoch: 0, good_until };
            let until = if mistake!("order.deadline_not_prolonged") { good_until } else { good_until + delay_ms };
            let admission = match came {
                Some(came) => cell.admission_as_of(came, key.account, key.market, until),
                None => cell.admission(key.account, key.market, until),
            };
            (admission.unwrap_or(unseen), delay_ms)
        });
        Self { request_id, instruction, key, admission, delay: Duration::from_millis(delay_ms), line, is_short: false }
    }

    /// Whether it is to [fly](Self::fly): not if another is in flight under its reference.
    pub(super) fn take_off(&self, desk: &Desk, reply: OrderReply) -> bool {
        desk.flights.take_off(&self.instruction, self.delay.as_millis() as u64, reply)
    }

    pub(super) async fn fly(&mut self, desk: &Desk, exchange: &Arc<Exchange>, permit: &mut Permit) {
        let result = self.decide(desk, exchange, permit).await;
        // What it was given before may decide it yet.
        let result = result.map_err(|why| why.if_open(self.is_short && !mistake!("order.nothing_done_although_short")));
        let (request_id, result_ok) = (RequestId(self.request_id), result.as_ref().map(Result::is_ok));
        tracing::debug!(%request_id, cell = %desk.id, result = ?result_ok, "landed");
        let result = match result {
            Ok(Err(Refusal::MarketChanged)) if mistake!("order.change_told_as_expiry") => Ok(Err(Refusal::Expired)),
            result => result,
        };
        match &result {
            Ok(_) => self.line.begin(),
            Err(why @ Failure::Api(ApiError::Busy { .. })) => self.line.turn_away(why),
            Err(Failure::Api(ApiError::Unknown)) if !mistake!("cancel.given_up_order_not_found") => {
                desk.flights.lose_sight_of(self.key.clone(), desk.steady_ms() + self.verdict_within_ms(desk));
            }
            Err(_) => {}
        }
        desk.flights.land(&self.key, &result);
        self.line.until_passed().await;
        self.line.passed();
    }

    /// What the order needs, as its market is now.
    fn needed(&self, desk: &Desk) -> Needed {
        desk.read(|cell| cell.needed(&self.instruction))
    }

    async fn decide(&mut self, desk: &Desk, exchange: &Arc<Exchange>, permit: &mut Permit) -> Landing {
        let there = || desk.read(|cell| cell.market(self.key.market).is_some());
        let mut needed = self.needed(desk);
        if needed == Needed::Funds(Minor::ZERO) && !there() {
            // Not through the log: it would remember the refusal for good.
            desk.fresh().await?;
            if !there() {
                return Ok(Err(Refusal::UnknownMarket));
            }
            needed = self.needed(desk);
        }
        // A verdict stands: whoever asks for it again does not serve the bet delay again.
        if let Needed::Verdict(outcome) = needed {
            return Ok(outcome);
        }
        if !self.delay.is_zero() && !mistake!("order.bet_delay_skipped") {
            // Nothing is promised meanwhile: no money moves before the delay is over.
            permit.begin_delay();
            timer::sleep(self.delay).await;
            reached!("order.bet_delay_served");
            let (OrderKey { account, market, .. }, before) = (&self.key, self.admission);
            let now = || desk.read(|cell| cell.admission(*account, *market, before.good_until)).unwrap_or(before);
            if mistake!("order.admitted_after_its_delay") {
                self.admission = now();
            } else if mistake!("order.cancel_in_its_delay_overlooked") {
                self.admission.cancel_epoch = now().cancel_epoch;
            }
            self.line.queue(permit).await;
        }
        self.line.until_sent().await;
        // Where nothing was waited for, nothing has changed.
        if !self.delay.is_zero() || self.line.follows_another() {
            needed = self.needed(desk);
        }
        self.find_room(desk, exchange, needed).await
    }

    /// Sets out when it is its turn; after a bet delay again and again, while something on its way is full.
    async fn find_room(&mut self, desk: &Desk, exchange: &Arc<Exchange>, mut needed: Needed) -> Landing {
        let (mut first_try, mut share) = (None, None);
        loop {
            if self.line.is_held_up() {
                self.line.while_held_up().await;
                needed = self.needed(desk);
            }
            let is_free = needed == Needed::Funds(Minor::ZERO);
            let mut goes_along = is_free && self.goes_along(desk);
            if is_free && !goes_along && self.line.follows_another() {
                self.line.until_passed().await;
                needed = self.needed(desk);
            }
            if matches!(needed, Needed::Funds(_)) {
                let is_next = self.line.is_next();
                share = share.or_else(|| self.share(desk, is_next));
                if let Some(share) = share.filter(|_| !is_next) {
                    (needed, goes_along) = (Needed::Funds(share), true);
                }
            }
            // Whoever is turned away without a delay loses nothing by asking again.
            let since = (!self.delay.is_zero()).then(|| *first_try.get_or_insert_with(Instant::now));
            let landing = self.set_out(desk, exchange, needed, goes_along).await;
            let Some(pause) = since.and_then(|since| self.pause_after(desk, &landing, since)) else { return landing };
            reached!("order.tries_again_after_its_delay");
            self.line.hold_up();
            timer::sleep(pause).await;
            needed = self.needed(desk);
        }
    }

    /// Adds the order to its call's [`Forecast`], which begins anew where none is under way: what it needs beyond those
    /// in front of it. `None` where each order asks for itself.
    fn share(&self, desk: &Desk, is_next: bool) -> Option<Minor> {
        let Instruction::Place(order) = &self.instruction else { return None };
        let mut forecast = self.line.forecast()?;
        if is_next {
            *forecast = None;
        }
        desk.read(|cell| {
            // Before, those that a wrong forecast left short could be refused for what the others held.
            let market = cell.market(order.market).filter(|_| cell.format() >= format::WALLET_TELLS_ITS_MEANS)?;
            forecast.get_or_insert_with(|| Forecast::begin(market, order.account)).add(market, order, cell.format())
        })
    }

    /// Whether an order that needs no money follows those in front of it through the wallet's cell. If it waited for
    /// them, so would all behind it, and a call that quotes both sides would take a commit or two for each order.
    fn goes_along(&self, desk: &Desk) -> bool {
        self.key.index >= WAIT_THEIR_TURN
            && !self.line.is_next()
            // Then every node's program knows it.
            && desk.read(Cell::format) >= format::FUNDING_OF_NOTHING
            && !mistake!("order.free_one_holds_up_a_ladder")
    }

    /// How long an order that has served its bet delay waits before another try, if it makes one. Asked for again, it
    /// would serve the delay once more, and its caller may have no time left for that.
    fn pause_after(&self, desk: &Desk, landing: &Landing, since: Instant) -> Option<Duration> {
        let &Err(Failure::Api(ApiError::Busy { retry_after_ms })) = landing else { return None };
        // Another try would make up for the second of these mistakes, and hide it.
        let gives_up = mistake!("order.delay_served_in_vain") || mistake!("admission.funding_turned_away");
        if gives_up || self.line.why_turned_away().is_some() {
            return None;
        }
        let waited = since.elapsed();
        // It grows, since a try may cost the wallet's cell a command in its log.
        let pause = Duration::from_millis(retry_after_ms).max(waited.min(FUNDING_WAITS) / 4);
        let left = Duration::from_millis(self.admission.good_until.saturating_sub(desk.world.clock.now_ms()));
        // To give up on what is half done would make no room: the gateway asks for it again at once.
        let goes_on = waited < FUNDING_WAITS || self.is_short || self.line.is_begun();
        (goes_on && pause < left).then_some(pause)
    }

    /// Goes to the market's cell, by way of the wallet's as often as money is `needed`, or once to go along.
    async fn set_out(&mut self, desk: &Desk, exchange: &Arc<Exchange>, needed: Needed, goes_along: bool) -> Landing {
        let (mut amount, mut attempt) = match needed {
            Needed::Verdict(outcome) => return Ok(outcome),
            Needed::Funds(amount) => (amount, 1),
            Needed::More { short, attempt } => (short, attempt + 1),
        };
        // One for which money is held already has set out before.
        if let Some(why) = self.line.why_turned_away().filter(|_| attempt == 1) {
            return Err(why);
        }
        loop {
            if attempt == 1 && amount == Minor::ZERO && !goes_along {
                // What the rules refuse goes through the log too, to be remembered.
                let command = Command::Execute { instruction: self.instruction.clone(), admission: self.admission };
                let command = desk.enqueue(command);
                if command.is_taken() {
                    self.line.passed();
                }
                match desk.verdict(command).await? {
                    Verdict::Accepted(order) => return Ok(Ok(order)),
                    Verdict::Refused(refusal) => return Ok(Err(refusal)),
                    Verdict::NeedsFunds(more) => amount = more,
                    Verdict::Pending { short, attempt: last } => (amount, attempt) = (short, last + 1),
                    other => unreachable!("an execute was answered with {other:?}"),
                }
                continue;
            }
            if attempt > 1 {
                self.is_short = true;
                // What others of the account's orders did not need is on its way back, and may be what this one needs.
                exchange.has_heard(desk, exchange.wallet_cell(self.key.account)).await;
            }
            let decision = desk.wait_for(&self.instruction);
            let fund = Fund { instruction: self.instruction.clone(), admission: self.admission, attempt, amount };
            // It is under way before whoever waits for this runs.
            self.line.sent();
            match exchange.fund(&fund, self.request_id).await {
                Ok(()) => {
                    self.line.begin();
                    tracing::debug!(request_id = %RequestId(self.request_id), cell = %desk.id, attempt, "funded");
                }
                // Time ran out while the wallet had it. Nobody can ask again now, and the verdict is most likely near.
                Err(Failure::Api(ApiError::Unknown))
                    if desk.world.clock.now_ms() >= self.admission.good_until
                        && !mistake!("order.given_up_just_before_its_verdict") => {}
                Err(why) => return Err(why),
            }
            match self.until_decided(desk, decision).await? {
                Decision::Decided(outcome) => return Ok(outcome),
                Decision::Pending { attempt: last, .. } if mistake!("fund.second_asks_for_all") => attempt = last + 1,
                Decision::Pending { short, attempt: last } => (amount, attempt) = (short, last + 1),
            }
        }
    }

    /// For so long its verdict may still come.
    fn verdict_within_ms(&self, desk: &Desk) -> u64 {
        (self.admission.good_until + VERDICT_GRACE_MS).saturating_sub(desk.world.clock.now_ms())
    }

    async fn until_decided(&self, desk: &Desk, decision: oneshot::Receiver<Decision>) -> Result<Decision, Failure> {
        match timer::timeout(Duration::from_millis(self.verdict_within_ms(desk)), decision).await {
            Ok(Ok(decision)) => Ok(decision),
            // This node no longer leads, or missed the effect: the reference finds the verdict.
            Ok(Err(_)) if mistake!("market.deposed_activation_answers") => Ok(Decision::Decided(Err(Refusal::Expired))),
            Ok(Err(_)) => {
                reached!("order.leadership_lost_in_funding");
                Err(Failure::Api(ApiError::Unknown))
            }
            Err(_) => Err(Failure::Api(ApiError::Unknown)),
        }
    }
}
