//! Simulated clients. Each sends the plan's requests and, after a timeout, retries at the next node with the same
//! reference until it has a response.
//!
//! A plan identifies a market or an order by the number of the request that creates it (`names`). A request waits until
//! its market exists and the cells know its format. `hang_ups` disconnects clients mid-request.

mod hang_ups;
mod names;

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::{
    api::{ApiError, Principal, Request, Response},
    domain::{
        matches::MatchAction,
        past::format,
        types::{AccountId, EventId, MarketId, OrderId, Reference},
    },
};
use stakehold_raft::NodeId;
use tokio::task::AbortHandle;
use xxhash_rust::xxh3::xxh3_64;

pub(super) use self::names::market_of;
use self::names::{WAIT_US, resolve, with_epoch};
use super::{
    checks::{
        answers,
        availability::{self, Service, Try},
        cancels,
        capacity::{Room, is_order},
        history::{Asked, History},
        requests,
        sportsbook::ticket_of,
    },
    node::Answer,
    watch::Watch,
};
use crate::{
    books::Books,
    oracles::Violation,
    plan::{Fault, Net, Plan, PlannedCall, Tuning},
    rng,
    table::{Set, Table},
};

/// Numbers of markets and orders in a plan are below this: they are those of calls.
pub(crate) const SYMBOLS: u64 = 10_000_000;
/// Of a hundred calls, those that somebody makes as well who may not.
const INTRUDERS: u64 = 8;
/// Marks the attempts of those.
const INTRUDER: u64 = 1 << 62;
/// Tries after which a client is patient.
const OFTEN: u64 = 20;
/// The same after so long: where each try has a bet delay to serve, that many take longer than the cluster has to rest.
const LONG_US: u64 = 20_000_000;
/// How long it waits then.
const PATIENT_MS: u64 = 2_000;
/// And how long before it asks again for a cell that has no leader.
const BACKED_OFF_MS: u64 = 1_000;

/// A client asks a node.
#[derive(Debug)]
pub struct Ask {
    pub attempt: u64,
    pub node: NodeId,
    pub principal: Principal,
    pub request: Request,
    pub patience_ms: u64,
}

impl Ask {
    /// Whoever asks has no right to.
    pub(crate) fn intrudes(&self) -> bool {
        self.attempt & INTRUDER != 0
    }
}

#[derive(Debug)]
enum Todo {
    /// The call's next attempt leaves the client.
    Try(u64),
    /// The same call on a token that does not do for it reaches the node that is asked first.
    Intrude(u64),
    /// It reaches the node.
    Arrive(u64),
    /// An answer reaches the client.
    Answer(u64, Box<Result<Response, ApiError>>),
    /// The client goes away.
    HangUp(u64),
    /// The client's patience is at its end.
    Tire(u64),
    /// The connection broke, or there was none.
    GiveUp(u64),
}

/// By then every cell is led where it belongs, if nothing gets in the way.
const SETTLED_US: u64 = 5_000_000;
/// Whose token does for what everybody may look at.
const ANYBODY: Principal = Principal::Account(AccountId(1));

/// A try of a call that the client still waits for.
#[derive(Debug)]
struct Attempt {
    call: u64,
    node: NodeId,
    asked: Asked,
    /// When, in virtual microseconds.
    at: u64,
    /// The node's task for it, which ends when the client goes away.
    served: Option<AbortHandle>,
    /// When its cell was last led, as far as the node knew when it answered.
    led: Option<u64>,
}

#[derive(Debug)]
struct Call {
    planned: PlannedCall,
    /// What is asked, once its names are known.
    request: Option<Request>,
    /// When its first try was made, in virtual microseconds.
    began: Option<u64>,
    /// It has been tried in vain so often, or for so long, that it can hardly be the faults.
    patient: bool,
    attempts: u64,
    attempt: u64,
    done: bool,
    /// How often its word was committed when it began.
    said: u64,
    /// Since when a bet has to serve its market's delay; None if another call asked for it before.
    delayed_since: Option<u64>,
}

impl Call {
    /// How long it waits for an answer. Some take more round trips than the least patience has time for, and by slow
    /// timers a bet delay may use all of it up.
    fn patience_ms(&self) -> u64 {
        let least = if self.patient { PATIENT_MS } else { 0 };
        self.planned.patience_ms.max(least)
    }
}

/// What became of calls, in numbers.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    pub calls: u64,
    pub answered: u64,
    pub attempts: u64,
    /// Placed orders that were acknowledged as accepted.
    pub bets: u64,
}

#[derive(Debug)]
pub struct Clients {
    net: Net,
    tuning: Tuning,
    choices: u64,
    /// Of a hundred tries, those that a client may not wait to the end for.
    hang_ups: u64,
    /// The nodes that clients ask, in ascending order.
    pub(super) members: Vec<NodeId>,
    calls: Table<u64, Call>,
    /// Those that are under way, by number.
    attempts: BTreeMap<u64, Attempt>,
    /// Calls of which an attempt had no answer in time.
    given_up: BTreeSet<u64>,
    todo: BTreeMap<(u64, u64), Todo>,
    count: u64,
    open: usize,
    markets: BTreeMap<u64, MarketId>,
    orders: Table<u64, OrderId>,
    history: History,
    /// References under which somebody has bet.
    bet: Set<(AccountId, Reference)>,
    /// Until then nothing gets in a call's way: nothing was done to any node or wire, and nothing seldom happens.
    calm_until: u64,
    /// Clocks or timers are not right all the time.
    clocks_wrong: bool,
    room: Room,
    pub(super) service: Service,
    cancels: cancels::ByAnswers,
    /// Calls that are not the plan's, and what they were answered.
    beyond: BTreeMap<u64, Option<Result<Response, ApiError>>>,
    pub counts: Counts,
}

impl Clients {
    pub fn new(plan: &Plan) -> Self {
        let mut clients = Self {
            net: plan.setup.net,
            tuning: plan.setup.tuning,
            choices: plan.setup.choices,
            hang_ups: plan.setup.hang_ups.into(),
            members: (1..=plan.setup.founders.unwrap_or(plan.setup.nodes)).map(NodeId).collect(),
            calls: Table::default(),
            attempts: BTreeMap::new(),
            given_up: BTreeSet::new(),
            todo: BTreeMap::new(),
            count: 0,
            open: 0,
            markets: BTreeMap::new(),
            orders: Table::default(),
            history: History::default(),
            bet: Set::default(),
            calm_until: plan.calm_until(),
            beyond: BTreeMap::new(),
            room: Room::new(&plan.setup, plan.calm_until()),
            service: Service::new(plan),
            cancels: cancels::ByAnswers::new(plan),
            clocks_wrong: plan.setup.drift > 0 || plan.faults().any(|(_, fault)| matches!(fault, Fault::Clock { .. })),
            counts: Counts::default(),
        };
        for (at, planned) in plan.calls() {
            clients.add(at, planned.clone());
        }
        clients
    }

    /// One more call than the plan has, at `at`; its answer is kept.
    pub fn plan(&mut self, at: u64, planned: PlannedCall) {
        self.beyond.insert(planned.id, None);
        self.add(at, planned);
    }

    fn add(&mut self, at: u64, planned: PlannedCall) {
        let id = planned.id;
        let call = Call {
            planned,
            request: None,
            began: None,
            patient: false,
            attempts: 0,
            attempt: 0,
            done: false,
            said: 0,
            delayed_since: None,
        };
        self.calls.insert(id, call);
        self.later(at, Todo::Try(id));
    }

    fn later(&mut self, at: u64, todo: Todo) {
        self.count += 1;
        self.todo.insert((at, self.count), todo);
    }

    fn latency(&self, attempt: u64, way: u64) -> u64 {
        self.net.least_us + rng::of(self.choices, &[0xC11E, attempt, way]) % (self.net.most_us - self.net.least_us + 1)
    }

    /// The markets that clients know of, the newest last.
    pub fn markets(&self) -> impl DoubleEndedIterator<Item = MarketId> + '_ {
        self.markets.values().copied()
    }

    /// Whether clocks or timers are not right all the time.
    pub(crate) fn clocks_wrong(&self) -> bool {
        self.clocks_wrong
    }

    /// What all clients saw together.
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Somebody else sends this request, and tells no client what came of it.
    pub(super) fn note_unanswered(&mut self, now: u64, request: &Request) {
        self.history.asked(u16::MAX, now, request);
    }

    /// See [`History::left_out`].
    pub(super) fn leave_out(&mut self, event: EventId) {
        self.history.left_out.insert(event);
    }

    /// Calls that have begun and have no answer.
    pub fn open(&self) -> usize {
        self.open
    }

    /// Some of those, to name them.
    pub(crate) fn unanswered(&self) -> impl Iterator<Item = &PlannedCall> {
        self.calls.values().filter(|call| call.began.is_some() && !call.done).map(|call| &call.planned)
    }

    /// What a call that is not the plan's was answered.
    pub fn answer(&self, call: u64) -> Option<&Result<Response, ApiError>> {
        self.beyond.get(&call)?.as_ref()
    }

    /// Whether an attempt at this call had no answer in time.
    pub(crate) fn gave_up(&self, call: u64) -> bool {
        self.given_up.contains(&call)
    }

    /// Nothing that has not begun will, and whoever asks from now on waits for the answer.
    pub fn close(&mut self) {
        self.hang_ups = 0;
        let calls = &self.calls;
        self.todo.retain(|_, todo| !matches!(todo, Todo::Try(id) if calls[&*id].began.is_none()));
    }

    /// Does what is due; what is to be asked of nodes now.
    pub fn due(&mut self, now: u64, watch: &Watch) -> Vec<Ask> {
        let mut asks = Vec::new();
        while let Some(entry) = self.todo.first_entry().filter(|entry| entry.key().0 <= now) {
            match entry.remove() {
                Todo::Try(id) => self.attempt(now, id, watch),
                Todo::Intrude(id) => asks.extend(self.intrude(id)),
                Todo::Arrive(attempt) => asks.extend(self.arrive(attempt)),
                Todo::Answer(attempt, answer) => self.hear(now, attempt, *answer, watch),
                Todo::HangUp(attempt) => self.hang_up(now, attempt, watch),
                Todo::Tire(attempt) => self.tire(now, attempt, watch),
                Todo::GiveUp(attempt) => self.give_up(now, attempt),
            }
        }
        asks
    }

    fn attempt(&mut self, now: u64, id: u64, watch: &Watch) {
        let call = self.calls.get_mut(&id).expect("it was planned");
        if call.done {
            return;
        }
        if call.request.is_none() {
            if watch.books(|books| awaits_format(&call.planned.request, books)) {
                return self.later(now + WAIT_US, Todo::Try(id));
            }
            match resolve(&call.planned.request, &self.markets, &self.orders) {
                Ok(request) => call.request = Some(watch.books(|books| with_epoch(request, books))),
                Err(maker) => return self.wait_for_name(now, id, maker),
            }
        }
        let request = call.request.as_ref().expect("its names are known");
        if call.began.is_none() {
            call.began = Some(now);
            self.open += 1;
            self.counts.calls += 1;
            watch.answers(|answers, _| answers.begin(id, request));
            call.said = watch.verdicts(|verdicts| verdicts.said(request));
            if let Some(key) = request.first_order()
                && self.bet.insert((key.account, key.reference.clone()))
                && !watch.verdicts(|verdicts| verdicts.knows(key.account, key.market, &key.reference))
            {
                call.delayed_since = Some(now);
            }
        }
        // Whoever asks again wants to know how things are now.
        watch.reads(|reads, books| reads.begin(id, request, books));
        let intrudes = call.attempts == 0 && rng::of(self.choices, &[0x57A6, id]) % 100 < INTRUDERS;
        call.attempts += 1;
        call.patient = call.attempts > OFTEN || call.began.is_some_and(|began| now >= began + LONG_US);
        self.counts.attempts += 1;
        let attempt = self.counts.attempts;
        call.attempt = attempt;
        let first = self.members.partition_point(|id| id.0 < call.planned.node);
        let node = self.members[(first + call.attempts as usize - 1) % self.members.len()];
        let patience = call.patience_ms() * 1_000;
        watch.note("ask", Some(node), &[id, call.attempts], || format!("client {}: {request:?}", call.planned.client));
        let asked = self.history.asked(call.planned.client, now, request);
        self.service.asked(request, now);
        self.attempts.insert(attempt, Attempt { call: id, node, asked, at: now, served: None, led: None });
        let latency = self.latency(attempt, 0);
        if intrudes {
            self.later(now + latency, Todo::Intrude(id));
        }
        self.later(now + latency, Todo::Arrive(attempt));
        self.may_hang_up(attempt, now + latency, now + patience);
        self.later(now + patience, Todo::Tire(attempt));
    }

    fn intrude(&self, id: u64) -> Option<Ask> {
        let call = &self.calls[&id];
        let request = call.request.clone()?;
        let principal = requests::stranger(&request)?;
        let (attempt, node) = (INTRUDER | id, NodeId(call.planned.node));
        Some(Ask { attempt, node, principal, request, patience_ms: call.patience_ms() })
    }

    fn arrive(&mut self, attempt: u64) -> Option<Ask> {
        let Attempt { call, node, .. } = *self.attempts.get(&attempt)?;
        let call = &self.calls[&call];
        let request = call.request.clone()?;
        self.room.enter(attempt, node, &request);
        let principal = match requests::owner(&request) {
            _ if call.planned.operator => Principal::Operator,
            Some(account) => Principal::Account(account),
            None if requests::stranger(&request).is_none() => ANYBODY,
            None => Principal::Operator,
        };
        Some(Ask { attempt, node, principal, request, patience_ms: call.patience_ms() })
    }

    /// A node has answered: the client hears of it a little later.
    pub fn answered(&mut self, answer: Answer, watch: &Watch) {
        if answer.attempt & INTRUDER != 0 {
            if answer.outcome != Err(ApiError::Forbidden) {
                let asked = self.calls.get(&(answer.attempt & !INTRUDER)).map(|call| &call.planned.request);
                let message =
                    format!("{asked:?} on the token of another account was answered with {:?}", answer.outcome);
                watch.violated(Violation::new("Gateway", message));
            }
            return;
        }
        let congested = |order: &_| watch.asked(|asked| asked.was_congested(order));
        if let Err(violation) = self.room.leave(answer.at, answer.attempt, &answer.outcome, congested) {
            watch.violated(violation);
        }
        if let Some(attempt) = self.attempts.get_mut(&answer.attempt)
            && let Some(request) = &self.calls[&attempt.call].request
        {
            attempt.led = self.service.note_answer(attempt.node, request, attempt.at, answer.outcome.is_ok());
        }
        let latency = self.latency(answer.attempt, 1);
        self.later(answer.at + latency, Todo::Answer(answer.attempt, Box::new(answer.outcome)));
    }

    /// Whether whoever made this attempt is still there for its answer.
    pub(crate) fn waits_for(&self, attempt: u64) -> bool {
        self.attempts.contains_key(&attempt)
    }

    /// The node cannot be connected to: the client notices at once.
    pub fn refused(&mut self, now: u64, attempt: u64) {
        self.later(now + 1_000, Todo::GiveUp(attempt));
    }

    /// The process of a node is gone: whoever is connected to it notices.
    pub fn lost(&mut self, now: u64, node: NodeId) {
        self.room.lost(node);
        let at_it: Vec<u64> =
            self.attempts.iter().filter(|(_, attempt)| attempt.node == node).map(|(id, _)| *id).collect();
        for attempt in at_it {
            self.later(now + 1_000, Todo::GiveUp(attempt));
        }
    }

    /// The client waits no longer, unless his bet has a delay to serve: that comes on top.
    fn tire(&mut self, now: u64, attempt: u64, watch: &Watch) {
        let Some(Attempt { call, node, at, .. }) = self.attempts.get(&attempt) else {
            // Whoever has gone is never answered; everybody else was.
            return self.room.forget(attempt);
        };
        let call = &self.calls[call];
        let Some(request) = &call.request else { return };
        let delay_ms = watch.asked(|asked| asked.delay_ms(request, *at));
        let until = at + (call.patience_ms() + delay_ms) * 1_000;
        if now < until {
            return self.later(until, Todo::Tire(attempt));
        }
        let asked = Try { request, node: *node, at: *at, patience_ms: call.patience_ms() };
        if let Err(violation) = self.service.gave_up(self.service.after_delay(asked, delay_ms)) {
            watch.violated(violation);
        }
        self.give_up(now, attempt);
    }

    fn give_up(&mut self, now: u64, attempt: u64) {
        let Some(Attempt { call: id, .. }) = self.attempts.remove(&attempt) else { return };
        let call = &self.calls[&id];
        if !call.done && call.attempt == attempt {
            self.given_up.insert(id);
            self.again(now, id, 10);
        }
    }

    fn again(&mut self, now: u64, id: u64, least_ms: u64) {
        let attempts = self.calls[&id].attempts;
        let jitter = rng::of(self.choices, &[0xA6A1, id, attempts]) % 40_000;
        self.later(now + least_ms * 1_000 + jitter, Todo::Try(id));
    }

    fn hear(&mut self, now: u64, attempt: u64, answer: Result<Response, ApiError>, watch: &Watch) {
        let Some(Attempt { call: id, asked, at, node, led, .. }) = self.attempts.remove(&attempt) else { return };
        let call = self.calls.get_mut(&id).expect("it was planned");
        let hash = xxh3_64(&postcard::to_vec(&answer).expect("nodes send it so"));
        watch.note("answer", None, &[id, attempt, hash], || format!("client {}: {answer:?}", call.planned.client));
        self.history.answered(asked, now, &answer);
        if call.done {
            return;
        }
        let again = match &answer {
            Err(ApiError::Busy { retry_after_ms } | ApiError::DiskFull { retry_after_ms }) => Some(*retry_after_ms),
            Err(ApiError::Unavailable) if call.patient => Some(BACKED_OFF_MS),
            Err(ApiError::Unavailable | ApiError::Unknown) => Some(20),
            _ => None,
        };
        let request = call.request.as_ref().expect("it was asked");
        let delay_ms = watch.asked(|asked| asked.delay_ms(request, at));
        let tried = self.service.after_delay(Try { request, node, at, patience_ms: call.patience_ms() }, delay_ms);
        let no_room = watch.has_shed(node, at, request);
        let served = self.service.answered(tried, &answer, now, no_room);
        // By whose clock a call has no time left, nobody can say when clocks are wrong.
        let early = match &answer {
            // A gateway does not retry a ticket in doubt once its cell counts as down, or after its bet delay.
            Err(ApiError::Unknown) if ticket_of(request).is_some() => Ok(()),
            Err(ApiError::Unknown) if !self.clocks_wrong => availability::is_open(tried, now, no_room),
            Err(ApiError::Unavailable) if !self.clocks_wrong => self.service.refused(tried, led, now),
            _ => Ok(()),
        };
        let prompt = match &answer {
            Err(ApiError::Unavailable) => self.service.prompt_refusal(tried, now, delay_ms),
            _ => self.service.prompt(tried, now, delay_ms),
        };
        for violation in [served, early, prompt].into_iter().filter_map(Result::err) {
            watch.violated(violation);
        }
        if let Err(error @ (ApiError::Busy { .. } | ApiError::DiskFull { .. } | ApiError::Unavailable)) = &answer
            && let Err(violation) = watch.asked(|asked| asked.not_done(request, error))
        {
            watch.violated(violation);
        }
        // What is left of a full disk is for everything else.
        if !is_order(request) && ticket_of(request).is_none() && matches!(answer, Err(ApiError::DiskFull { .. })) {
            watch.violated(Violation::new("Gateway", format!("{request:?} was answered with {answer:?}")));
        }
        if let Some(wait) = again {
            if call.attempt == attempt {
                self.again(now, id, wait);
            }
            return;
        }
        call.done = true;
        self.open -= 1;
        self.counts.answered += 1;
        if let Err(error @ (ApiError::Forbidden | ApiError::Invalid(_))) = &answer {
            watch.violated(Violation::new("Gateway", format!("{request:?} was answered with {error:?}")));
        }
        let placed: Vec<OrderId> =
            answers::reports(&answer).iter().filter_map(|(_, outcome)| Some(outcome.ok()?.order)).collect();
        if let (Some(since), Some(key), false) = (call.delayed_since, request.first_order(), placed.is_empty()) {
            let (earliest, is_firm) =
                watch.asked(|asked| (asked.delays.earliest(key.market, since), asked.delays.is_firm(key.market)));
            if now < earliest && !(is_firm && self.clocks_wrong) {
                let message = format!("{request:?} was accepted {} us before its bet delay was over", earliest - now);
                watch.violated(Violation::new("I6", message));
            }
        }
        if let Err(violation) = watch.verdicts(|verdicts| verdicts.check(request, call.said, &answer)) {
            watch.violated(violation);
        }
        if call.attempts == 1 && now < self.calm_until {
            let in_order = watch.verdicts(|verdicts| verdicts.in_order(request, &answer));
            let settled = at >= self.tuning.stretched(SETTLED_US);
            let awaited = if settled { answers::money_awaited(request, &answer, now - at) } else { Ok(()) };
            for violation in [in_order, awaited].into_iter().filter_map(Result::err) {
                watch.violated(violation);
            }
        }
        if call.attempts == 1
            && at >= self.tuning.stretched(SETTLED_US)
            && let Err(violation) = self.cancels.hear(request, &answer, at, now < self.calm_until)
        {
            watch.violated(violation);
        }
        let taken = watch.asked(|asked| asked.is_taken(request, &answer));
        for violation in [answers::of_orders(request, &answer), taken].into_iter().filter_map(Result::err) {
            watch.violated(violation);
        }
        if let Err(violation) = watch.answers(|answers, books| answers.end(id, &answer, books)) {
            watch.violated(violation);
        }
        if let Err(violation) = watch.reads(|reads, _| reads.end(id, &answer)) {
            watch.violated(violation);
        }
        if let Some(violation) = answer.as_ref().ok().and_then(audit_fails) {
            watch.violated(violation);
        }
        if let Some(kept) = self.beyond.get_mut(&id) {
            *kept = Some(answer.clone());
        }
        match answer {
            Ok(Response::Audit(view)) => watch.audited(&view),
            Ok(Response::Market(view)) => {
                self.markets.entry(id).or_insert(view.summary.market);
            }
            Ok(Response::Match(view)) => {
                if let Request::Match(call) = request
                    && let MatchAction::Create(fixture) = &call.action
                    && let Some(added) = view.markets.iter().find(|it| it.rule == Some(fixture.markets[0].rule.kind))
                {
                    self.markets.insert(id, added.market);
                }
            }
            Ok(_) if !placed.is_empty() => {
                self.counts.bets += placed.len() as u64;
                self.orders.entry(id).or_insert(placed[0]);
            }
            Ok(Response::Order(view)) => {
                self.orders.entry(id).or_insert(view.order);
            }
            _ => {}
        }
    }
}

/// Whether some cell's format is still too old for the request. Scores are judged by the newest rules.
fn awaits_format(request: &Request, books: &Books) -> bool {
    matches!(request, Request::Match(_)) && books.cells.all().any(|cell| books.cell(cell).format() < format::NEWEST)
}

/// An audit's answer that is not zero.
fn audit_fails(answer: &Response) -> Option<Violation> {
    match answer {
        Response::Audit(audit) if !audit.conserved || audit.sum != 0 => {
            Some(Violation::new("I1", format!("the cluster's own audit finds {} and {:?}", audit.sum, audit.problems)))
        }
        _ => None,
    }
}
