//! One order from admission to verdict; see "The path of an order" in `docs/architecture.md`.
//!
//! After the bet delay, an order that needs no money takes one commit in the market's cell. Any other takes a commit in
//! the wallet's cell, which sends money and order together to the market's cell for the verdict.
//!
//! A firm delay comes after those commits instead, and the market's cell serves it.

use std::{sync::Arc, time::Duration};

use futures::FutureExt;
use stakehold_raft::{machine::Stamp, reached, taken_in, timer};
use tokio::{sync::oneshot, time::Instant};

use super::{
    Leaders,
    admission::{FUNDING_WAIT_MAX, Permit},
    funding,
    funding_batch::FundingBatch,
    in_flight::{Decision, InFlightOrder, OrderResult},
    orphans::VERDICT_GRACE_MS,
    sequencer::BatchSequencer,
};
use crate::{
    api::{ApiError, RequestId},
    domain::{
        base::Needed,
        command::{Command, Verdict},
        market::{Forecast, Market},
        ordering::{
            delay::LATENESS_MS_MAX,
            instruction::{Action, Admission, Fund, Instruction, OrderKey},
        },
        types::{Minor, Refusal},
        wallet::MAX_BALANCE,
    },
    shell::{failure::Failure, replica::CellReplica, trace::Span},
};

/// Orders at the head of a batch that skip the wallet if they need no money, so that a hedge works while it is down.
const DIRECT_ORDERS: u16 = 8;

/// What an order inherits from its call.
#[derive(Clone)]
pub struct CallContext {
    pub request_id: u64,
    /// For a retry, the time of the gateway's first attempt, which another leader may have accepted.
    pub first_sent: Option<Stamp>,
    pub good_until: Stamp,
    pub(in crate::shell) span: Span,
}

/// A future that the market actor polls. It holds the order's permit and its place in the batch until dropped.
pub struct OrderTask {
    leaders: Arc<Leaders>,
    replica: Arc<CellReplica>,
    request_id: u64,
    pub order: Arc<InFlightOrder>,
    pub key: OrderKey,
    /// The epochs and the deadline at arrival. The cell checks them when it applies the order.
    admission: Admission,
    permit: Permit,
    pub sequencer: BatchSequencer,
    /// `None` if the order is funded by itself.
    fundings: Option<FundingBatch>,
    /// The market holds money for the order, but not enough.
    is_short: bool,
    /// The part of the bet delay that this task serves: all, unless it is firm.
    wait_ms: u64,
    /// A retry of its call would serve a bet delay again. Earlier orders of the call may be in a firm one.
    is_costly_to_retry: bool,
    span: Span,
}

impl OrderTask {
    /// Stamps the order with the market's epochs as of its call's first attempt. The bet delay extends the deadline.
    pub fn new(
        leaders: Arc<Leaders>,
        replica: Arc<CellReplica>,
        context: CallContext,
        instruction: Instruction,
        sequencer: BatchSequencer,
        permit: Permit,
        fundings: Option<FundingBatch>,
    ) -> Self {
        let CallContext { request_id, first_sent, good_until, span } = context;
        taken_in!(request_id);
        let key = instruction.key();
        let (admission, delay_ms, wait_ms) = replica.read(|cell| {
            let delay_ms = cell.market(key.market).map_or(0, |market| market.bet_delay_ms());
            let wait_ms = if cell.market(key.market).is_some_and(Market::has_firm_delay) { 0 } else { delay_ms };
            // An unknown market refuses the order whatever it carries.
            let unseen = Admission { epoch: 0, cancel_epoch: 0, good_until };
            let until = good_until + wait_ms;
            let admission = match first_sent {
                Some(first_sent) => cell.admission_as_of(first_sent, key.account, key.market, until),
                None => cell.admission(key.account, key.market, until),
            };
            (admission.unwrap_or(unseen), delay_ms, wait_ms)
        });
        let order = InFlightOrder::new(instruction, delay_ms, admission.good_until);
        let span = span.child("order", replica.id);
        let is_costly_to_retry = wait_ms > 0 || delay_ms > 0 && key.index > 0;
        Self {
            leaders,
            replica,
            request_id,
            order,
            key,
            admission,
            permit,
            sequencer,
            fundings,
            is_short: false,
            wait_ms,
            is_costly_to_retry,
            span,
        }
    }

    pub async fn run(&mut self) -> OrderResult {
        let span = std::mem::take(&mut self.span);
        let result = span.clone().scope(self.decide()).await;
        span.record(&result);
        // Money that the market already holds may still decide the order.
        let result = result.map_err(|failure| failure.or_unknown_if(self.is_short));
        let (request_id, accepted) = (RequestId(self.request_id), result.as_ref().map(Result::is_ok));
        tracing::debug!(%request_id, cell = %self.replica.id, result = ?accepted, "order finished");
        match &result {
            Ok(_) => self.sequencer.record_effect(),
            Err(failure @ Failure::Api(ApiError::Busy { .. })) => self.sequencer.reject(failure),
            Err(_) => {}
        }
        result
    }

    /// What the order needs in the market's current state.
    fn needed(&self) -> Needed {
        self.replica.read(|cell| cell.needed(&self.order.instruction))
    }

    async fn decide(&mut self) -> OrderResult {
        let exists = || self.replica.read(|cell| cell.market(self.key.market).is_some());
        let mut needed = self.needed();
        if needed == Needed::Funds(Minor::ZERO) && !exists() {
            // Refused outside the log, where the refusal would be stored.
            self.replica.read_barrier().await?;
            if !exists() {
                return Ok(Err(Refusal::UnknownMarket));
            }
            needed = self.needed();
        }
        // A retry gets the stored verdict without another bet delay.
        if let Needed::Verdict(outcome) = needed {
            return Ok(outcome);
        }
        if self.wait_ms > 0 {
            let _span = Span::start("bet_delay", self.replica.id);
            // No money moves before the delay is over.
            self.permit.begin_delay();
            timer::sleep(Duration::from_millis(self.wait_ms)).await;
            reached!("order.bet_delay_served");
            self.sequencer.queue(&mut self.permit).await;
        }
        // Awaiting a signal wakes this task even if the signal was already given, and makes the actor yield.
        if self.fundings.is_none() || self.sequencer.until_sent().now_or_never().is_none() {
            self.sequencer.until_sent().await;
        }
        // The state can have changed only if the task has waited.
        if self.wait_ms > 0 || self.sequencer.has_predecessor() {
            needed = self.needed();
        }
        self.submit_with_retries(needed).await
    }

    /// Submits the order in its turn. With a bet delay it retries while a queue on its path is full.
    async fn submit_with_retries(&mut self, mut needed: Needed) -> OrderResult {
        let (mut first_try, mut share) = (None, None);
        loop {
            if self.sequencer.is_blocked() {
                self.sequencer.until_unblocked().await;
                needed = self.needed();
            }
            let needs_no_money = needed == Needed::Funds(Minor::ZERO);
            let mut via_wallet = needs_no_money && self.via_wallet();
            if needs_no_money && !via_wallet && self.sequencer.has_predecessor() {
                self.sequencer.until_ordered().await;
                needed = self.needed();
            }
            if matches!(needed, Needed::Funds(_)) {
                let is_next = self.sequencer.is_next();
                share = share.or_else(|| self.share(is_next));
                if let Some(share) = share.filter(|_| !is_next) {
                    (needed, via_wallet) = (Needed::Funds(share), true);
                }
            }
            // Without a bet delay, the client can retry at no cost.
            let since = self.is_costly_to_retry.then(|| *first_try.get_or_insert_with(Instant::now));
            let result = self.submit(needed, via_wallet).await;
            let Some(pause) = since.and_then(|since| self.retry_pause(&result, since)) else { return result };
            reached!("order.tries_again_after_its_delay");
            self.sequencer.begin_retry();
            timer::sleep(pause).await;
            needed = self.needed();
        }
    }

    /// Adds the order to its batch's [`Forecast`] and returns the money that it needs beyond the earlier orders. The
    /// forecast restarts when none of them is in flight. `None` if each order is funded by itself.
    fn share(&self, is_next: bool) -> Option<Minor> {
        let Action::Place(order) = self.order.instruction.action() else { return None };
        let mut forecast = self.sequencer.forecast()?;
        if is_next {
            *forecast = None;
        }
        self.replica.read(|cell| {
            let market = cell.market(order.market)?;
            forecast.get_or_insert_with(|| Forecast::begin(market, order.account)).add(market, order, cell.rules())
        })
    }

    /// Whether an order that needs no money follows its predecessors through the wallet's cell. If it waited for them,
    /// so would all later orders, and a batch that quotes both sides would take a commit or two per order.
    fn via_wallet(&self) -> bool {
        self.key.index >= DIRECT_ORDERS && !self.sequencer.is_next()
    }

    /// The pause before another attempt, if the order makes one. A client's retry would wait out the bet delay again,
    /// and may not have the time.
    fn retry_pause(&self, result: &OrderResult, since: Instant) -> Option<Duration> {
        let &Err(Failure::Api(ApiError::Busy { retry_after_ms })) = result else { return None };
        if self.sequencer.rejection().is_some() {
            return None;
        }
        let waited = since.elapsed();
        // The pause grows, because an attempt may cost the wallet's cell a log entry.
        let pause = Duration::from_millis(retry_after_ms).max(waited.min(FUNDING_WAIT_MAX) / 4);
        let left = Duration::from_millis(self.admission.good_until.saturating_sub(self.replica.clock.now_ms()));
        // Giving up on a partly executed call would free nothing: the gateway retries it at once.
        let continues = waited < FUNDING_WAIT_MAX || self.is_short || self.sequencer.has_effect();
        (continues && pause < left).then_some(pause)
    }

    /// Sends the order to the market's cell: directly, or through the wallet's cell as often as it needs money.
    async fn submit(&mut self, needed: Needed, via_wallet: bool) -> OrderResult {
        let (mut amount, mut attempt) = match needed {
            Needed::Verdict(outcome) => return Ok(outcome),
            Needed::Delayed(due) => return self.until_delay_ends(due).await,
            Needed::Funds(amount) => (amount, 1),
            Needed::More { short, attempt } => (short, attempt + 1),
        };
        // An order that already holds money is not rejected with its batch.
        if let Some(failure) = self.sequencer.rejection().filter(|_| attempt == 1) {
            return Err(failure);
        }
        loop {
            if attempt == 1 && amount == Minor::ZERO && !via_wallet {
                // Refusals go through the log too, so that they are stored.
                let command =
                    Command::Execute { instruction: self.order.instruction.clone(), admission: self.admission };
                let proposal = self.replica.enqueue(command)?;
                let _span = Span::start("commit", self.replica.id);
                self.sequencer.ordered();
                match self.replica.verdict(proposal).await? {
                    Verdict::Accepted(order) => return Ok(Ok(order)),
                    Verdict::Refused(refusal) => return Ok(Err(refusal)),
                    Verdict::Delayed(due) => return self.until_delay_ends(due).await,
                    Verdict::NeedsFunds(more) => amount = more,
                    Verdict::Pending { short, attempt: last } => (amount, attempt) = (short, last + 1),
                    other => unreachable!("an execute was answered with {other:?}"),
                }
                continue;
            }
            if attempt > 1 {
                self.is_short = true;
                // Money that the account's other orders did not need is on its way back, and this order may need it.
                self.leaders.wait_for_releases(&self.replica, self.key.account).await;
            }
            // A batch can need more than any wallet holds, which is not a valid funding.
            amount = amount.min(MAX_BALANCE);
            let decision = self.order.next_decision();
            let fund = Fund { instruction: self.order.instruction.clone(), admission: self.admission, attempt, amount };
            // The funding is on its way before the successor is polled.
            self.sequencer.sent();
            match funding::request(&self.leaders, self.fundings.as_ref(), &fund, self.request_id).await {
                Ok(()) => {
                    self.sequencer.record_effect();
                    tracing::debug!(request_id = %RequestId(self.request_id), cell = %self.replica.id, attempt, "funded");
                }
                // The deadline passed during the funding. No retry is possible, and the verdict is probably close.
                Err(Failure::Api(ApiError::Unknown)) if self.replica.clock.now_ms() >= self.admission.good_until => {}
                Err(failure) => return Err(failure),
            }
            match self.until_decided(decision, self.admission.good_until).await? {
                Decision::Delayed(due) => return self.until_delay_ends(due).await,
                Decision::Decided(outcome) => return Ok(outcome),
                Decision::Pending { short, attempt: last } => (amount, attempt) = (short, last + 1),
            }
        }
    }

    /// Waits for the verdict of an order that the cell holds in a firm delay.
    async fn until_delay_ends(&mut self, due: Stamp) -> OrderResult {
        let _span = Span::start("bet_delay", self.replica.id);
        self.sequencer.record_effect();
        self.sequencer.ordered();
        self.permit.begin_delay();
        loop {
            let decision = self.order.next_decision();
            // The verdict may have come before the subscription.
            if let Needed::Verdict(outcome) = self.needed() {
                // A market that has dropped its verdicts cannot tell this one.
                return if outcome == Err(Refusal::MarketFinal) { Err(Failure::UNKNOWN) } else { Ok(outcome) };
            }
            if let Decision::Decided(outcome) =
                self.until_decided(decision, due.saturating_add(LATENESS_MS_MAX)).await?
            {
                return Ok(outcome);
            }
        }
    }

    async fn until_decided(&self, decision: oneshot::Receiver<Decision>, deadline: Stamp) -> Result<Decision, Failure> {
        let _span = Span::start("commit", self.replica.id);
        if self.replica.group.is_retired() {
            // No verdict will arrive here.
            return Err(Failure::UNKNOWN);
        }
        let within_ms = deadline.saturating_add(VERDICT_GRACE_MS).saturating_sub(self.replica.clock.now_ms());
        match timer::timeout(Duration::from_millis(within_ms), decision).await {
            Ok(Ok(decision)) => Ok(decision),
            // This node was deposed or missed the effect. A retry finds the verdict by reference.
            Ok(Err(_)) => {
                reached!("order.leadership_lost_in_funding");
                Err(Failure::UNKNOWN)
            }
            Err(_) => Err(Failure::UNKNOWN),
        }
    }
}
