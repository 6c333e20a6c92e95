//! Moves the orders of one call as far as they can go; see "The path of an order" in `docs/architecture.md`.
//!
//! After the bet delay, an order that needs no money takes one commit in the market's cell. Any other takes a commit in
//! the wallet's cell, which sends money and order together to the market's cell for the verdict. A firm delay comes
//! after those commits instead, and the market's cell serves it.
//!
//! A pass visits the orders by their index, so each knows how far the earlier ones have come.

use std::{mem, sync::Arc, time::Duration};

use futures::{FutureExt, future::BoxFuture, stream::FuturesUnordered};
use stakehold_raft::{machine::Stamp, reached};
use tokio::time::Instant;

use super::{
    Leaders, MostlyOne,
    admission::FUNDING_WAIT_MAX,
    funding,
    order::{Decision, Heard, Order, OrderResult, Progress, Stage},
    order_call::{CallId, Event, OrderCall, Terms},
    orphans::{Orphans, VERDICT_GRACE_MS},
};
use crate::{
    api::{ApiError, RequestId},
    domain::{
        base::Needed,
        command::{Command, Verdict},
        market::Forecast,
        ordering::{
            delay::LATENESS_MS_MAX,
            instruction::{Action, Fund},
        },
        types::{Minor, Refusal},
        wallet::MAX_BALANCE,
    },
    shell::{failure::Failure, replica::CellReplica, trace::Span},
};

/// Orders at the head of a batch that skip the wallet if they need no money, so that a hedge works while it is down.
const DIRECT_ORDERS: u16 = 8;

/// What a market actor waits for. They are first polled in the order in which they were added. A command yields nothing.
pub type Waits = FuturesUnordered<BoxFuture<'static, Option<(CallId, Event)>>>;

pub struct Pass<'a> {
    leaders: &'a Arc<Leaders>,
    replica: &'a Arc<CellReplica>,
    orphans: &'a Orphans,
    waits: &'a Waits,
    now: Instant,
    id: &'a CallId,
    terms: &'a mut Terms,
    is_batch: bool,
    /// That of the present order.
    index: u16,
    /// The least progress of the earlier orders.
    earlier: Progress,
    /// Whether one of them is retrying.
    is_blocked: bool,
    /// Whether one of them has met another call's content under the reference.
    is_reused: bool,
    /// The fundings that go out next, and the span of the first.
    funds: MostlyOne<Fund>,
    funding_span: Span,
}

impl<'a> Pass<'a> {
    /// Returns when the call needs its next pass, if no news comes before.
    pub fn run(
        call: &'a mut OrderCall,
        leaders: &'a Arc<Leaders>,
        replica: &'a Arc<CellReplica>,
        orphans: &'a Orphans,
        waits: &'a Waits,
        now: Instant,
    ) -> Option<Instant> {
        let OrderCall { id, terms, orders, .. } = call;
        let (is_batch, earlier) = (orders.len() > 1, Progress::Ordered);
        let (index, is_blocked, is_reused, funds, funding_span) = Default::default();
        let mut pass = Self {
            leaders,
            replica,
            orphans,
            waits,
            now,
            id,
            terms,
            is_batch,
            index,
            earlier,
            is_blocked,
            is_reused,
            funds,
            funding_span,
        };
        let mut due = None;
        for order in orders {
            pass.advance(order);
            if let Stage::Delayed(at) | Stage::Paused(at) | Stage::Deciding { until: at, .. } = order.stage {
                due = Some(at.min(due.unwrap_or(at)));
            }
            pass.earlier = pass.earlier.min(order.progress);
            pass.is_blocked |= order.is_retrying;
            pass.is_reused |= matches!(order.stage, Stage::Done(Ok(Err(Refusal::ReferenceReused))));
            pass.index += 1;
        }
        pass.send_fundings();
        due
    }

    /// Steps until the order has to wait.
    fn advance(&mut self, order: &mut Order) {
        // The cell's state does not change during a pass.
        let mut needed = None;
        loop {
            match order.stage {
                Stage::Paced => self.await_turn(order),
                Stage::Admitted { is_current } => needed = self.admit(order, is_current),
                Stage::Delayed(until) if until <= self.now => {
                    reached!("order.bet_delay_served");
                    (order.stage, order.step) = (Stage::Served, Span::default());
                }
                // Earlier, it could take the capacity that its predecessor needs.
                Stage::Served if self.earlier >= Progress::Queued => self.await_capacity(order),
                Stage::Paused(until) if until <= self.now => order.stage = Stage::Ready,
                Stage::Behind if self.is_next() => order.stage = Stage::Ready,
                Stage::Ready if self.earlier >= Progress::Sent && !self.is_blocked => {
                    let needed = needed.take().unwrap_or_else(|| self.needed(order));
                    self.submit(order, needed);
                }
                Stage::Unfunded { amount, attempt } => self.fund(order, amount, attempt),
                Stage::Deciding { until, heard: Heard::Nothing, .. } if until > self.now => return,
                Stage::Funded(..) | Stage::Deciding { .. } | Stage::Decided(_) | Stage::Failed(_) => {
                    self.conclude(order)
                }
                _ => return,
            }
        }
    }

    /// Whether no earlier order can be overtaken.
    fn is_next(&self) -> bool {
        self.earlier == Progress::Ordered
    }

    /// What the order needs in the market's current state.
    fn needed(&self, order: &Order) -> Needed {
        self.replica.read(|cell| cell.needed(&order.instruction))
    }

    fn wait(&self, event: impl Future<Output = Event> + Send + 'static) {
        let id = self.id.clone();
        self.waits.push(Box::pin(event.map(|event| Some((id, event)))));
    }

    fn await_stage(&self, order: &mut Order, stage: impl Future<Output = Stage> + Send + 'static) {
        let index = self.index;
        order.stage = Stage::Away;
        self.wait(stage.map(move |stage| Event::Stage(index, Box::new(stage))));
    }

    fn await_turn(&self, order: &mut Order) {
        let (index, turn) = (self.index, order.turn.take().expect("a paced order has a turn"));
        order.stage = Stage::Away;
        self.wait(async move {
            turn.begin().await;
            Event::Turn(index, turn)
        });
    }

    fn await_capacity(&self, order: &mut Order) {
        let (index, mut permit) = (self.index, order.permit.take().expect("an order in flight has a permit"));
        order.reach(Progress::Queued);
        order.stage = Stage::Away;
        self.wait(async move {
            permit.end_delay().await;
            Event::Capacity(index, permit)
        });
    }

    /// Returns what the order needs, if it is ready.
    fn admit(&mut self, order: &mut Order, is_current: bool) -> Option<Needed> {
        let exists = || self.replica.read(|cell| cell.market(order.instruction.market()).is_some());
        match self.needed(order) {
            Needed::Funds(Minor::ZERO) if !exists() => {
                // Refused outside the log, where the refusal would be stored.
                if is_current {
                    self.finish(order, Ok(Err(Refusal::UnknownMarket)));
                } else {
                    let replica = self.replica.clone();
                    self.await_stage(order, async move {
                        replica
                            .read_barrier()
                            .await
                            .map_or_else(Stage::Failed, |()| Stage::Admitted { is_current: true })
                    });
                }
            }
            // A retry gets the stored verdict without another bet delay.
            Needed::Verdict(outcome) => self.finish(order, Ok(outcome)),
            // No money moves before the delay is over.
            _ if self.terms.wait_ms > 0 => {
                self.begin_delay(order);
                order.stage = Stage::Delayed(self.now + Duration::from_millis(self.terms.wait_ms));
            }
            needed => {
                order.stage = Stage::Ready;
                return Some(needed);
            }
        }
        None
    }

    fn begin_delay(&self, order: &mut Order) {
        order.step = order.span.child("bet_delay", self.replica.id);
        order.permit.as_mut().expect("an order in flight has a permit").begin_delay();
    }

    /// Sends the order to the market's cell, directly or through the wallet's.
    fn submit(&mut self, order: &mut Order, mut needed: Needed) {
        let mut via_wallet = false;
        if let Needed::Funds(amount) = &mut needed {
            if *amount == Minor::ZERO && !self.is_next() {
                // If it waited for its predecessors, so would all later orders, and a batch that quotes both sides would
                // take a commit or two per order.
                via_wallet = self.index >= DIRECT_ORDERS;
                if !via_wallet {
                    order.stage = Stage::Behind;
                    return;
                }
            }
            order.share = order.share.or_else(|| self.share(order));
            if let Some(share) = order.share.filter(|_| !self.is_next()) {
                (*amount, via_wallet) = (share, true);
            }
        }
        // Without a bet delay, the client can retry at no cost. Earlier orders of the call may be in a firm one.
        if self.terms.wait_ms > 0 || self.terms.delay_ms > 0 && self.index > 0 {
            order.first_try.get_or_insert(self.now);
        }
        order.stage = match (needed, &self.terms.rejection) {
            (Needed::Verdict(outcome), _) => return self.finish(order, Ok(outcome)),
            (Needed::Delayed(due), _) => Stage::Decided(Decision::Delayed(due)),
            // An order that already holds money is not rejected with its batch.
            (Needed::More { short, attempt }, _) => Stage::Decided(Decision::Pending { short, attempt }),
            // Its own key is free only because the other call was shorter.
            (Needed::Funds(_), _) if self.is_reused => return self.finish(order, Ok(Err(Refusal::ReferenceReused))),
            (Needed::Funds(_), Some(failure)) => Stage::Failed(failure.clone()),
            (Needed::Funds(Minor::ZERO), None) if !via_wallet => return self.execute(order),
            (Needed::Funds(amount), None) => Stage::Unfunded { amount, attempt: 1 },
        };
    }

    /// Adds the order to its batch's [`Forecast`] and returns the money that it needs beyond the earlier orders. The
    /// forecast restarts when none of them is in flight. `None` if each order is funded by itself.
    fn share(&mut self, order: &Order) -> Option<Minor> {
        let (Action::Place(order), true) = (order.instruction.action(), self.is_batch) else { return None };
        if self.is_next() {
            self.terms.forecast = None;
        }
        self.replica.read(|cell| {
            let market = cell.market(order.market)?;
            let begin = || Box::new(Forecast::begin(market, order.account));
            self.terms.forecast.get_or_insert_with(begin).add(market, order, cell.rules())
        })
    }

    /// Refusals go through the log too, so that they are stored.
    fn execute(&self, order: &mut Order) {
        let command = Command::Execute { instruction: order.instruction.clone(), admission: self.terms.admission };
        let (replica, proposal) = match self.replica.enqueue(command) {
            Ok(proposal) => (self.replica.clone(), proposal),
            Err(failure) => return order.stage = Stage::Failed(failure),
        };
        order.reach(Progress::Ordered);
        order.step = order.span.child("commit", replica.id);
        self.await_stage(order, async move {
            Stage::Decided(match replica.verdict(proposal).await {
                Err(failure) => return Stage::Failed(failure),
                Ok(Verdict::NeedsFunds(amount)) => return Stage::Unfunded { amount, attempt: 1 },
                Ok(Verdict::Accepted(order)) => Decision::Decided(Ok(order)),
                Ok(Verdict::Refused(refusal)) => Decision::Decided(Err(refusal)),
                Ok(Verdict::Delayed(due)) => Decision::Delayed(due),
                Ok(Verdict::Pending { short, attempt }) => Decision::Pending { short, attempt },
                Ok(other) => unreachable!("an execute was answered with {other:?}"),
            })
        });
    }

    fn fund(&mut self, order: &mut Order, amount: Minor, attempt: u8) {
        let (instruction, admission) = (order.instruction.clone(), self.terms.admission);
        order.reach(Progress::Sent);
        order.step = order.span.child("funding", self.leaders.router.wallet_cell(instruction.account()));
        order.stage = Stage::Funding(Heard::Nothing);
        if self.funds.is_empty() {
            self.funding_span = order.step.clone();
        }
        // A batch can need more than any wallet holds, which is not a valid funding.
        self.funds.push(Fund { instruction, admission, attempt, amount: amount.min(MAX_BALANCE) });
        // After a bet delay, orders retry rejected fundings. They stay in sequence only if each rejection is reported at
        // once, whereas a combined response waits for the commit of the other fundings.
        if self.terms.delay_ms > 0 {
            self.send_fundings();
        }
    }

    fn send_fundings(&mut self) {
        if !self.funds.is_empty() {
            let request = funding::request(self.leaders.clone(), mem::take(&mut self.funds), self.terms.request_id);
            let span = mem::take(&mut self.funding_span);
            self.wait(span.scope(request).map(Event::Fundings));
        }
    }

    /// Acts on an answer, or on the lack of one.
    fn conclude(&mut self, order: &mut Order) {
        let good_until = self.terms.admission.good_until;
        match mem::replace(&mut order.stage, Stage::Away) {
            Stage::Funded(Ok(()), heard) => {
                self.terms.has_effect = true;
                tracing::debug!(request_id = %RequestId(self.terms.request_id), cell = %self.replica.id, "funded");
                self.await_decision(order, None, heard);
            }
            // The deadline passed during the funding. No retry is possible, and the verdict is probably close.
            Stage::Funded(Err(Failure::Api(ApiError::Unknown)), heard) if self.replica.clock.now_ms() >= good_until => {
                self.await_decision(order, None, heard);
            }
            Stage::Funded(Err(failure), _) | Stage::Failed(failure) => self.retry(order, failure),
            Stage::Decided(Decision::Decided(outcome))
            | Stage::Deciding { heard: Heard::Decision(Decision::Decided(outcome)), .. } => {
                self.finish(order, Ok(outcome));
            }
            Stage::Deciding { heard: Heard::Decision(_), due: Some(due), .. } => self.await_firm_delay(order, due),
            Stage::Deciding { heard: Heard::Decision(decision), .. } => order.stage = Stage::Decided(decision),
            // A retry finds the verdict by reference.
            Stage::Deciding { heard, .. } => {
                reached!("order.leadership_lost_in_funding", matches!(heard, Heard::Interrupted));
                self.finish(order, Err(Failure::UNKNOWN));
            }
            Stage::Decided(Decision::Pending { short, attempt }) => self.top_up(order, short, attempt + 1),
            Stage::Decided(Decision::Delayed(due)) => {
                self.terms.has_effect = true;
                order.reach(Progress::Ordered);
                self.begin_delay(order);
                self.await_firm_delay(order, due);
            }
            _ => unreachable!("no other stage has an answer"),
        }
    }

    /// `due` is the end of a firm delay.
    fn await_decision(&mut self, order: &mut Order, due: Option<Stamp>, heard: Heard) {
        if self.replica.group.is_retired() {
            // No verdict will arrive here.
            return self.finish(order, Err(Failure::UNKNOWN));
        }
        let deadline = due.map_or(self.terms.admission.good_until, |due| due.saturating_add(LATENESS_MS_MAX));
        let within_ms = deadline.saturating_add(VERDICT_GRACE_MS).saturating_sub(self.replica.clock.now_ms());
        if due.is_none() {
            order.step = order.span.child("commit", self.replica.id);
        }
        order.stage = Stage::Deciding { until: self.now + Duration::from_millis(within_ms), due, heard };
    }

    /// The verdict may have come while the order did not listen.
    fn await_firm_delay(&mut self, order: &mut Order, due: Stamp) {
        match self.needed(order) {
            // A market that has dropped its verdicts cannot tell this one.
            Needed::Verdict(Err(Refusal::MarketFinal)) => self.finish(order, Err(Failure::UNKNOWN)),
            Needed::Verdict(outcome) => self.finish(order, Ok(outcome)),
            _ => self.await_decision(order, Some(due), Heard::Nothing),
        }
    }

    /// Money that the account's other orders did not need is on its way back, and this order may need it.
    fn top_up(&self, order: &mut Order, amount: Minor, attempt: u8) {
        let (leaders, replica, account) = (self.leaders.clone(), self.replica.clone(), order.instruction.account());
        order.is_short = true;
        self.await_stage(order, async move {
            leaders.wait_for_releases(&replica, account).await;
            Stage::Unfunded { amount, attempt }
        });
    }

    fn retry(&mut self, order: &mut Order, failure: Failure) {
        let Some(pause) = self.retry_pause(order, &failure) else { return self.finish(order, Err(failure)) };
        reached!("order.tries_again_after_its_delay");
        (order.stage, order.is_retrying, order.step) = (Stage::Paused(self.now + pause), true, Span::default());
    }

    /// The pause before another attempt, while a queue on the order's path is full. A client's retry would wait out the
    /// bet delay again, and may not have the time.
    fn retry_pause(&self, order: &Order, failure: &Failure) -> Option<Duration> {
        let &Failure::Api(ApiError::Busy { retry_after_ms }) = failure else { return None };
        if self.terms.rejection.is_some() {
            return None;
        }
        let waited = self.now - order.first_try?;
        // The pause grows, because an attempt may cost the wallet's cell a log entry.
        let pause = Duration::from_millis(retry_after_ms).max(waited.min(FUNDING_WAIT_MAX) / 4);
        let left = Duration::from_millis(self.terms.admission.good_until.saturating_sub(self.replica.clock.now_ms()));
        // Giving up on a partly executed call would free nothing: the gateway retries it at once.
        let continues = waited < FUNDING_WAIT_MAX || order.is_short || self.terms.has_effect;
        (continues && pause < left).then_some(pause)
    }

    fn finish(&mut self, order: &mut Order, result: OrderResult) {
        order.span.record(&result);
        // Money that the market already holds may still decide the order.
        let result = result.map_err(|failure| failure.or_unknown_if(order.is_short));
        let (request_id, accepted) = (RequestId(self.terms.request_id), result.as_ref().map(Result::is_ok));
        tracing::debug!(%request_id, cell = %self.replica.id, result = ?accepted, "order finished");
        match &result {
            Ok(_) => self.terms.has_effect = true,
            Err(failure @ Failure::Api(ApiError::Busy { .. })) => {
                self.terms.rejection.get_or_insert_with(|| failure.clone());
            }
            Err(Failure::Api(ApiError::Unknown)) => {
                self.orphans.abandon(&order.instruction, self.terms.admission.good_until);
            }
            Err(_) => {}
        }
        if let Some(turn) = order.turn.take() {
            turn.end(&result);
        }
        order.end(Stage::Done(result));
    }
}
