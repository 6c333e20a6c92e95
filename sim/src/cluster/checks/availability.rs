//! Checks that clients are served.
//!
//! While no new fault occurs, every request must be answered on time, even with a minority of nodes down, and without
//! waiting for an unrelated timer. A client must never get "outcome unknown" while there is time to retry, or "no
//! leader" while an election may be in progress.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::{
    api::{ApiError, Request, Response},
    domain::types::{AccountId, MarketId},
};
use stakehold_raft::{CellId, Cells, NodeId, ids::kind};

use super::{
    backlog::Backlog,
    capacity::{MISSING_MS, looks_back},
    outages::{Down, Hit, Outages},
    requests::{GRAIN_MS, once},
};
use crate::{
    cluster::EVEN_PACE,
    oracles::Violation,
    plan::{Plan, Tuning},
};

/// After so long without a change everything is led, and leaders are where they stay.
const SETTLED_US: u64 = 3_000_000;
/// Where nothing is in the way, no call takes more turns than this: over the network, to the disk, and to the next
/// window. What takes longer waited for a timer, since nobody woke it. A bet has time for three fundings, and of
/// several in a call each waits for the one before.
const TURNS: u64 = 20;
/// An audit has a longer way. To the first cell's leader and back: 4. A read and three commits in a row (the first
/// marker, its own for every cell, theirs for each other), each behind a round that has just begun: 16. The markers
/// between them: 2. Asking for a part that was just not ready: 3.
const AUDIT_TURNS: u64 = 25;
/// So long an order has its room: to its wallet and back (2), and a commit in either cell, each behind a round that has
/// just begun (8). A message has its place in a stream for as long: the second commit is that of its receipt.
const ROOMFUL_TURNS: u64 = 10;
const WINDOW_US: u64 = 10_000;
/// Whoever waits less may have too little patience for several cells and a slow network.
const PATIENT_MS: u64 = 2_000;
/// By then even the first who asks for a cell that is down has been told so.
const REFUSED_MS: u64 = 5_000;

/// Who has to serve, and since when nothing has changed about that.
#[derive(Clone, Debug)]
pub struct Service {
    cells: Cells,
    tuning: Tuning,
    /// By so much of [`EVEN_PACE`] timers may be slow.
    drift: u64,
    /// So long a cell may be without a leader, in virtual microseconds, and calls have to wait for the next.
    election_us: u64,
    /// So long a turn takes at most; None where some frames are late.
    turn_us: Option<u64>,
    /// Whether no link that a call may take is slow.
    promptly: bool,
    nodes: BTreeSet<NodeId>,
    /// In virtual microseconds; None while something is in the way.
    since: Option<u64>,
    /// When a node that catches up has last said that it cannot serve.
    not_ready: BTreeMap<NodeId, u64>,
    /// When volumes of histories were last slow to get, or not to be had.
    history_out_of_reach: Option<u64>,
    /// When the last call was made that a cell has answered through a node: somebody led the cell then.
    led: BTreeMap<(NodeId, CellId), u64>,
    /// When audits were asked for, the earliest first.
    audits: Vec<u64>,
    outages: Outages,
    backlog: Backlog,
}

/// One try of a call.
#[derive(Clone, Copy, Debug)]
pub struct Try<'a> {
    pub request: &'a Request,
    pub node: NodeId,
    /// When, in virtual microseconds, and how long the client said that it waits.
    pub at: u64,
    pub patience_ms: u64,
}

impl Service {
    pub fn new(plan: &Plan) -> Self {
        let setup = &plan.setup;
        let turn_us = setup.net.most_us + setup.disk.sync_us.1 + setup.disk.write_us.1 + WINDOW_US;
        let cells = Cells::new(setup.cells).expect("the plan was checked");
        Self {
            turn_us: (!setup.net.has_late_frames()).then_some(turn_us),
            cells,
            election_us: plan.quickest_election_ms() * 4 * 1_000,
            tuning: setup.tuning,
            drift: setup.drift.into(),
            promptly: true,
            nodes: BTreeSet::new(),
            since: None,
            not_ready: BTreeMap::new(),
            history_out_of_reach: None,
            led: BTreeMap::new(),
            audits: Vec::new(),
            outages: Outages::new(setup),
            backlog: Backlog::new(cells, setup),
        }
    }

    /// Nothing has changed since this moment: these nodes must answer whatever they are asked, and `promptly` or
    /// just in time.
    pub fn goes_on(&mut self, since: u64, nodes: BTreeSet<NodeId>, promptly: bool) {
        (self.nodes, self.since, self.promptly) = (nodes, Some(since), promptly);
    }

    /// Whoever needs these cells is owed nothing but a refusal.
    pub fn goes_without(&mut self, down: Down) {
        self.outages.down = down;
    }

    /// Something happens, or is in the way.
    pub fn is_disturbed(&mut self) {
        self.since = None;
    }

    /// A node catches up, and says that it cannot serve yet.
    pub fn is_not_ready(&mut self, node: NodeId, now: u64) {
        self.not_ready.insert(node, now);
    }

    /// Whoever looks back may have to wait, and nobody else.
    pub fn history_is_out_of_reach(&mut self, now: u64) {
        self.history_out_of_reach = Some(now);
    }

    /// What is left of a client's patience when slow timers have made a bet delay of `delay_ms` longer than it is.
    fn patience_beside(&self, delay_ms: u64, patience_ms: u64) -> u64 {
        patience_ms.saturating_sub(self.overrun_ms(delay_ms))
    }

    /// The try with what is left of its patience after a bet delay of `delay_ms`, and the queue behind that.
    pub fn after_delay<'a>(&self, asked: Try<'a>, delay_ms: u64) -> Try<'a> {
        let patience_ms = self.patience_beside(delay_ms, asked.patience_ms);
        Try { patience_ms: patience_ms.saturating_sub(self.queued_us(asked, delay_ms) / 1_000), ..asked }
    }

    /// How long it may have [queued](Backlog) by now. Where frames are late, nobody knows how long a roomful takes.
    fn queued_us(&self, asked: Try<'_>, delay_ms: u64) -> u64 {
        if delay_ms == 0 {
            return 0;
        }
        let roomfuls = self.backlog.roomfuls_ahead(asked.request, asked.at + delay_ms * 1_000);
        self.turn_us.unwrap_or(u64::MAX).saturating_mul(roomfuls * ROOMFUL_TURNS)
    }

    fn overrun_ms(&self, delay_ms: u64) -> u64 {
        delay_ms * self.drift / (EVEN_PACE - self.drift)
    }

    fn has_settled(&self, since: u64, at: u64) -> bool {
        at >= since + self.tuning.stretched(SETTLED_US)
    }

    /// Whether a node has to serve at that moment, in virtual microseconds.
    pub fn has_to_serve(&self, node: NodeId, at: u64) -> bool {
        self.since.is_some_and(|since| self.has_settled(since, at))
            && self.nodes.contains(&node)
            && self.not_ready.get(&node).is_none_or(|since| self.has_settled(*since, at))
    }

    fn is_owed(&self, asked: Try<'_>) -> bool {
        let excused = looks_back(asked.request)
            && self.history_out_of_reach.is_some_and(|since| !self.has_settled(since, asked.at));
        !excused && self.has_time_to_serve(asked) && self.outages.hit(asked.request) != Hit::Refused
    }

    fn is_owed_a_refusal(&self, asked: Try<'_>) -> bool {
        let waits = asked.patience_ms >= self.tuning.stretched(REFUSED_MS);
        // An answer that is lost for long leaves the outcome open.
        waits
            && self.turn_us.is_some()
            && self.promptly
            && self.has_time_to_serve(asked)
            && self.outages.is_hopeless(asked.request)
    }

    /// Whether the node has to serve, and the client gives it time enough.
    fn has_time_to_serve(&self, asked: Try<'_>) -> bool {
        asked.patience_ms >= self.tuning.stretched(PATIENT_MS) && self.has_to_serve(asked.node, asked.at)
    }

    /// A client asks.
    pub fn asked(&mut self, request: &Request, now: u64) {
        if matches!(request, Request::Audit) {
            self.audits.push(now);
        }
    }

    /// Audits are made one at a time. Whether another than the one that was asked for `at` may have been under way.
    fn may_be_behind_another_audit(&self, at: u64) -> bool {
        let longest = 2 * TURNS * self.turn_us.unwrap_or_default();
        self.audits.iter().nth_back(1).is_some_and(|other| other + longest >= at)
    }

    /// The client has an answer. Where there was no room (`no_room`) for what was asked again, or for a part of what
    /// must not be, its outcome is open.
    ///
    /// # Errors
    /// When it is none, and nothing was in its way.
    pub fn answered(
        &mut self,
        asked: Try<'_>,
        answer: &Result<Response, ApiError>,
        now: u64,
        no_room: bool,
    ) -> Result<(), Violation> {
        match answer {
            Err(ApiError::Unknown) if no_room => Ok(()),
            Err(ApiError::Unavailable | ApiError::Unknown) if self.is_owed(asked) => {
                Err(self.unserved(asked, &format!("was told {answer:?} after {} us", now - asked.at)))
            }
            Err(ApiError::Unknown) if self.is_owed_a_refusal(asked) => {
                Err(self.unserved(asked, "was taken in by a cell that has no quorum"))
            }
            Err(ApiError::Busy { retry_after_ms: MISSING_MS }) if looks_back(asked.request) && self.is_owed(asked) => {
                Err(self.unserved(asked, "was told that a volume of the history is missing"))
            }
            Ok(_) => {
                self.backlog.served(asked.request, asked.at, now);
                Ok(())
            }
            Err(_) => Ok(()),
        }
    }

    /// The client has an answer, and had a bet delay of `delay_ms` to serve.
    ///
    /// # Errors
    /// When it took far longer than the way there and back, and nothing was in its way.
    pub fn prompt(&self, asked: Try<'_>, now: u64, delay_ms: u64) -> Result<(), Violation> {
        match self.too_long(asked, now, delay_ms) {
            Some(took) if self.is_owed(asked) && self.outages.hit(asked.request) == Hit::Not => {
                Err(self.unserved(asked, &format!("had its answer {took}")))
            }
            _ => Ok(()),
        }
    }

    /// The client is told that nobody leads, and had a bet delay of `delay_ms` to serve.
    ///
    /// # Errors
    /// When it has waited for a cell that the node has long known to be down.
    pub fn prompt_refusal(&mut self, asked: Try<'_>, now: u64, delay_ms: u64) -> Result<(), Violation> {
        let Some(since) = self.since.filter(|_| self.has_time_to_serve(asked)) else { return Ok(()) };
        let known = self.outages.was_known(asked, since, now);
        match self.too_long(asked, now, delay_ms) {
            Some(took) if known => Err(self.unserved(asked, &format!("was refused like many before it, but {took}"))),
            _ => Ok(()),
        }
    }

    /// How long a call has taken, in words, if its way is no reason for that.
    fn too_long(&self, asked: Try<'_>, now: u64, delay_ms: u64) -> Option<String> {
        // A statement also reads the result behind each of its settlements, for up to a second.
        let results_ms = if matches!(asked.request, Request::Statement { .. }) { 1_000 } else { 0 };
        let took = (now - asked.at).saturating_sub((delay_ms + self.overrun_ms(delay_ms) + results_ms) * 1_000);
        let turns = match asked.request {
            Request::Place { orders, .. } => 3 * TURNS * orders.len().max(1) as u64,
            Request::PlaceWith { orders, .. } => 3 * TURNS * orders.len().max(1) as u64,
            Request::Replace { .. } | Request::ReplaceWith { .. } | Request::PlaceBatch(_) | Request::CashOut(_) => {
                3 * TURNS
            }
            Request::ReplaceAll { orders, .. } => 3 * TURNS * orders.len() as u64,
            // A ticket reads its odds twice and has three commits in a row. New terms wait for every cell.
            Request::Sportsbook(_) => 3 * TURNS,
            Request::Audit if self.may_be_behind_another_audit(asked.at) => 2 * TURNS,
            Request::Audit => AUDIT_TURNS,
            _ => TURNS,
        };
        // A full stream excuses a slow answer, but never that there is none.
        let over = (delay_ms > 0).then_some(asked.at + delay_ms * 1_000);
        let streamfuls = over.map_or(0, |over| self.backlog.streamfuls_ahead(asked.request, over));
        let turn_us = self.turn_us?;
        let most = turn_us * turns + self.queued_us(asked, delay_ms).max(turn_us * streamfuls * ROOMFUL_TURNS);
        (took > most && self.promptly).then(|| format!("after {took} us, and {most} are enough"))
    }

    /// A node answers what was asked `at`, with success or not: when it last knew the call's cell to be led. That is
    /// noted as answers leave the node, since one may pass another on its way to the clients.
    pub fn note_answer(&mut self, node: NodeId, request: &Request, at: u64, is_ok: bool) -> Option<u64> {
        let place = (node, decided_in(self.cells, request)?);
        if is_ok {
            self.led.insert(place, at);
        }
        self.led.get(&place).copied()
    }

    /// The client is told that nobody leads, by a node that knew when somebody last [`led`](Self::note_answer).
    ///
    /// # Errors
    /// When it has not waited as long as an election may take, and somebody has led not longer ago.
    pub fn refused(&self, asked: Try<'_>, led: Option<u64>, now: u64) -> Result<(), Violation> {
        let Some(cell) = decided_in(self.cells, asked.request) else { return Ok(()) };
        let time = asked.patience_ms.saturating_sub(GRAIN_MS) * 1_000;
        let waited = now >= asked.at + time.min(self.election_us);
        match led {
            Some(led) if !waited && now < led + self.election_us => {
                let Try { request, node, at, .. } = asked;
                let message = format!(
                    "{request:?} is told after {} us at {node} that nobody leads {cell}, and {} us ago somebody did: an election may take longer",
                    now - at,
                    now - led
                );
                Err(Violation::new("Gateway", message))
            }
            _ => Ok(()),
        }
    }

    /// The client's patience is at its end.
    ///
    /// # Errors
    /// When nothing was in the way of an answer.
    pub fn gave_up(&self, asked: Try<'_>) -> Result<(), Violation> {
        match self.is_owed(asked) || self.is_owed_a_refusal(asked) {
            true => Err(self.unserved(asked, &format!("had no answer in {} ms", asked.patience_ms))),
            false => Ok(()),
        }
    }

    fn unserved(&self, asked: Try<'_>, what: &str) -> Violation {
        let (Self { nodes, since, .. }, Try { request, node, .. }) = (self, asked);
        let since = since.unwrap_or_default();
        Violation::new(
            "L1",
            format!("{request:?} at {node} {what}; {nodes:?} are well, and nothing happens since {since} us"),
        )
    }
}

/// The one cell whose leader answers a call. A bet has two, and where it was decided before, others may say so.
/// The node has such a list, too: an oracle does not ask the code that it judges.
pub fn decided_in(cells: Cells, request: &Request) -> Option<CellId> {
    use Request as R;
    let wallet = |account: &AccountId| Some(cells.cell_of(kind::ACCOUNT, account.0));
    let market = |market: &MarketId| market.cell().filter(|cell| *cell < cells.count()).map(CellId);
    match request {
        R::CreateAccount { account, .. }
        | R::GetAccount { account }
        | R::Deposit { account, .. }
        | R::Withdraw { account, .. }
        | R::SetAccountCap { account, .. }
        | R::SetAccountDiscount { account, .. }
        | R::Statement { account, .. }
        | R::RenewHeartbeat { account, .. }
        | R::Heartbeat { account, .. } => wallet(account),
        R::PutEvent { event, .. } => Some(cells.cell_of(kind::EVENT, event.event.0)),
        R::GetMarket { market: id }
        | R::Book { market: id }
        | R::OpenMarket { market: id }
        | R::SuspendMarket { market: id }
        | R::TurnInPlay { market: id, .. }
        | R::UpdateMarket { market: id, .. }
        | R::Reconcile { market: id }
        | R::Settle { market: id, .. }
        | R::Resettle { market: id, .. } => market(id),
        _ => None,
    }
}

/// That the outcome is open is said of what must not be asked again, and where there is no time left for it or no
/// room (`no_room`).
///
/// # Errors
/// When it is said of anything else.
pub fn is_open(asked: Try<'_>, now: u64, no_room: bool) -> Result<(), Violation> {
    let until = asked.at + asked.patience_ms.saturating_sub(GRAIN_MS) * 1_000;
    if no_room || once(asked.request) || now >= until {
        return Ok(());
    }
    let message =
        format!("the outcome of {:?} is said to be open, with {} us left to ask again", asked.request, until - now);
    Err(Violation::new("Gateway", message))
}

#[cfg(test)]
mod tests {
    use stakehold_actors::domain::types::{AccountId, MarketId};

    use super::*;
    use crate::generate::{self, Scenario, Wish};

    fn plan() -> Plan {
        generate::plan(Scenario::named("quiet-day").expect("it is one"), 7, &Wish::default())
    }

    const READ: Request = Request::GetAccount { account: AccountId(1) };

    fn asked(request: &Request, at: u64) -> Try<'_> {
        Try { request, node: NodeId(1), at, patience_ms: 2_500 }
    }

    #[test]
    fn an_answer_is_owed_where_nothing_has_happened_for_a_while() {
        let mut service = Service::new(&plan());
        let unserved = |service: &Service, asked| service.gave_up(asked).is_err();
        assert!(!unserved(&service, asked(&READ, 9_000_000)));
        service.goes_on(1_000_000, [NodeId(1), NodeId(2)].into(), true);
        assert!(!unserved(&service, asked(&READ, 3_999_999)), "too soon after something has happened");
        assert!(unserved(&service, asked(&READ, 4_000_000)));
        assert!(!unserved(&service, Try { node: NodeId(3), ..asked(&READ, 9_000_000) }), "that one is away");
        assert!(!unserved(&service, Try { patience_ms: 300, ..asked(&READ, 9_000_000) }));
        let mut told = |answer, no_room| service.answered(asked(&READ, 9_000_000), &Err(answer), 9_000_100, no_room);
        assert!(told(ApiError::Unavailable, false).is_err() && told(ApiError::Unknown, false).is_err());
        assert!(told(ApiError::Unavailable, true).is_err() && told(ApiError::Unknown, true).is_ok());
        assert!(told(ApiError::Busy { retry_after_ms: 20 }, false).is_ok());
        service.is_disturbed();
        assert!(!unserved(&service, asked(&READ, 9_000_000)));
    }

    #[test]
    fn an_answer_takes_as_long_as_its_way_and_the_bet_delay() {
        let mut plan = plan();
        let setup = &mut plan.setup;
        (setup.net.most_us, setup.net.lost, setup.disk.sync_us.1, setup.disk.write_us.1) = (4_000, 0, 6_000, 0);
        let mut service = Service::new(&plan);
        let late = |service: &Service, took: u64, delay_ms| {
            service.prompt(asked(&READ, 9_000_000), 9_000_000 + took, delay_ms)
        };
        assert!(late(&service, 500_000, 0).is_ok(), "nobody knows yet who has to serve");
        service.goes_on(1_000_000, [NodeId(1)].into(), true);
        assert!(late(&service, 400_000, 0).is_ok() && late(&service, 400_001, 0).is_err());
        assert!(late(&service, 1_400_000, 1_000).is_ok());
        for (at, most) in [(5_000_000, 500_000), (5_100_000, 800_000), (6_000_000, 500_000)] {
            service.asked(&Request::Audit, at);
            let took = |us: u64| service.prompt(asked(&Request::Audit, at), at + us, 0);
            assert!(took(most).is_ok() && took(most + 1).is_err(), "only behind another an audit has longer");
        }
        plan.setup.net.lost = 1;
        let mut lossy = Service::new(&plan);
        lossy.goes_on(1_000_000, [NodeId(1)].into(), true);
        assert!(late(&lossy, 500_000, 0).is_ok(), "a packet that is lost is sent again some time");
    }

    #[test]
    fn whoever_waits_for_an_election_waits_where_somebody_has_led_until_it() {
        let plan = plan();
        let election = plan.setup.tuning.election_ms.1 * 4 * 1_000;
        let mut service = Service::new(&plan);
        let before = service.note_answer(NodeId(1), &READ, 0, false);
        service.note_answer(NodeId(1), &READ, 5_000, true);
        assert!(service.refused(asked(&READ, 0), before, 10_000).is_ok(), "nobody had led when it was refused");
        let led = service.note_answer(NodeId(1), &READ, 9_000, false);
        assert!(service.refused(asked(&READ, 9_000), led, 10_000).is_err());
        assert_eq!(service.note_answer(NodeId(2), &READ, 9_000, false), None, "another node");
        assert!(service.refused(asked(&READ, 9_000), led, 9_000 + election).is_ok(), "it has waited");
        assert!(service.refused(asked(&READ, 5_000 + election), led, 5_001 + election).is_ok(), "others have");
    }

    #[test]
    fn only_slow_timers_take_a_part_of_a_bet_delay_out_of_the_patience() {
        let mut plan = plan();
        for (drift, left) in [(0, [5_000; 3]), (100, [5_000, 4_889, 1_667])] {
            plan.setup.drift = drift;
            assert_eq!([0, 1_000, 30_000].map(|delay| Service::new(&plan).patience_beside(delay, 5_000)), left);
        }
    }

    #[test]
    fn an_outcome_is_open_where_nobody_can_ask_again() {
        let word = Request::OpenMarket { market: MarketId(1) };
        for (request, now, no_room, right) in [
            (&READ, 1_000_000, false, false),
            (&READ, 1_000_000, true, true),
            (&READ, 2_499_000, false, true),
            (&word, 1_000_000, false, true),
        ] {
            assert_eq!(is_open(asked(request, 0), now, no_room).is_ok(), right, "{request:?} at {now}");
        }
    }
}
