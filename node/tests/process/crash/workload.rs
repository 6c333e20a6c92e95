//! Sets up accounts and markets, and sends bets and transfers for `client`. Operator tasks open and suspend markets,
//! turn them in play, remove runners, settle and resettle.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use stakehold_actors::{
    api::{ClusterStatus, NewOrder, Request, Response},
    domain::types::{
        AccountId, EventId, MarketDefinition, MarketId, MarketResult, Minor, Persistence, Reference, Refusal, RunnerId,
        Side, WinFraction,
    },
};
use stakehold_raft::{CellId, Cells, ids::kind};
use tokio::{task::JoinHandle, time::sleep};

use super::{
    client::Client,
    endpoints::{Endpoints, RETRY, Reply},
    oracle::{BetKey, BetRequest, Oracle, Outcomes, Transfer},
    rng::Rng,
};

/// Valid prices, typical of a race's favourites.
pub const PRICES: [u32; 11] = [150, 180, 200, 220, 250, 300, 350, 400, 500, 600, 800];
pub const RUNNERS: u64 = 5;
/// Small enough that some bets are refused for insufficient funds.
const FIRST_DEPOSIT: Minor = Minor(60_000);
/// Number of concurrent markets.
const SLOTS: usize = 8;
/// Number of those markets that share one cell, making it the busiest.
const BUSY_SLOTS: usize = 3;
/// Attempts before a client abandons an unanswered request.
pub const ATTEMPTS_MAX: u32 = 8;
/// Number of accounts used only for probe bets.
pub const PROBES: u64 = 4;
const FIRST_CLIENT: u64 = 1_000;
const FIRST_PROBE: u64 = 9_000;

pub struct Workload {
    pub endpoints: Arc<Endpoints>,
    pub oracle: Arc<Oracle>,
    pub cells: Cells,
    clients: u64,
    slots: Vec<Mutex<MarketId>>,
    /// One permanently open market per cell, for probe bets.
    probes: Vec<MarketId>,
    references: AtomicU64,
    over: AtomicBool,
}

pub fn reference(text: &str) -> Reference {
    Reference::new(text).expect("short visible ASCII")
}

impl Workload {
    /// Creates funded accounts and open markets.
    pub async fn set_up(endpoints: &Arc<Endpoints>, oracle: &Arc<Oracle>, rng: &mut Rng, clients: u64) -> Arc<Self> {
        let led = |status: ClusterStatus| status.cells.iter().all(|cell| cell.leader.is_some()).then_some(status);
        let status = endpoints.watch(rng, |_| true, led).await.expect("a cluster that starts soon has leaders");
        let meta = CellId::META.to_string();
        let count = status.cells.iter().filter(|cell| cell.cell != meta).count();
        let cells = Cells::new(u16::try_from(count).expect("at most 1024")).expect("a power of two");
        let mut workload = Self {
            endpoints: endpoints.clone(),
            oracle: oracle.clone(),
            cells,
            clients,
            slots: Vec::new(),
            probes: Vec::new(),
            references: AtomicU64::new(0),
            over: AtomicBool::new(false),
        };
        for cell in cells.all() {
            let market = workload.open_market(rng, event_in(cells, cell, 1)).await;
            workload.probes.push(market);
        }
        let busiest = CellId(rng.below(u64::from(cells.count())) as u16);
        for slot in 0..SLOTS {
            let event = workload.event_of(slot, busiest);
            let market = workload.open_market(rng, event).await;
            workload.slots.push(Mutex::new(market));
        }
        let workload = Arc::new(workload);
        let opened = workload.accounts().map(|account| {
            let (workload, mut rng) = (workload.clone(), rng.fork());
            async move {
                let create = Request::CreateAccount { account, name: format!("account {account}") };
                workload.operate(&mut rng, &create).await;
                workload.transfer(&mut rng, account, FIRST_DEPOSIT, u32::MAX).await;
            }
        });
        futures::future::join_all(opened).await;
        workload
    }

    pub fn accounts(&self) -> impl Iterator<Item = AccountId> {
        let clients = (0..self.clients).map(|n| AccountId(FIRST_CLIENT + n));
        clients.chain((0..PROBES).map(|n| AccountId(FIRST_PROBE + n)))
    }

    /// Spawns the clients and operator tasks, which run until [`Workload::stop`].
    pub fn start(self: &Arc<Self>, pause: Duration, rng: &mut Rng) -> Vec<JoinHandle<()>> {
        let clients = (0..self.clients).map(|n| {
            let client = Client { workload: self.clone(), account: AccountId(FIRST_CLIENT + n), rng: rng.fork() };
            tokio::spawn(client.bet(pause))
        });
        let mut tasks: Vec<_> = clients.collect();
        for slot in 0..SLOTS {
            tasks.push(tokio::spawn(self.clone().run_markets(slot, rng.fork())));
        }
        tasks
    }

    pub fn stop(&self) {
        self.over.store(true, Ordering::Relaxed);
    }

    pub fn is_over(&self) -> bool {
        self.over.load(Ordering::Relaxed)
    }

    /// Sleeps for `time`, or until the workload stops.
    async fn rest(&self, time: Duration) {
        let mut left = time;
        while !left.is_zero() && !self.is_over() {
            let nap = left.min(Duration::from_millis(100));
            sleep(nap).await;
            left -= nap;
        }
    }

    pub fn fresh(&self, what: &str) -> Reference {
        reference(&format!("{what}-{}", self.references.fetch_add(1, Ordering::Relaxed)))
    }

    fn event_of(&self, slot: usize, busiest: CellId) -> EventId {
        let spread = CellId((slot as u16 * 3 + 1) % self.cells.count());
        event_in(self.cells, if slot < BUSY_SLOTS { busiest } else { spread }, 1_000_000 * (slot as u64 + 1))
    }

    /// Picks a random market, favouring the busiest cell.
    pub fn market(&self, rng: &mut Rng) -> MarketId {
        let slot = if rng.percent(60) { rng.below(BUSY_SLOTS as u64) } else { rng.below(SLOTS as u64) };
        *self.slots[slot as usize].lock().expect("nothing panics while it holds a slot")
    }

    // -- bets --

    /// Sends a bet until it is answered, at most `calls` times.
    pub async fn send(&self, rng: &mut Rng, key: &BetKey, asked: &BetRequest, calls: u32) -> Option<Outcomes> {
        for _ in 0..calls {
            let node = rng.below(self.endpoints.nodes() as u64) as usize;
            if let Some(outcomes) = self.send_once(key, asked, node, rng.percent(40)).await {
                return Some(outcomes);
            }
            sleep(RETRY).await;
        }
        None
    }

    /// Sends a bet through a node, once.
    pub async fn send_once(&self, key: &BetKey, asked: &BetRequest, node: usize, native: bool) -> Option<Outcomes> {
        let reply = self.endpoints.call(node, native, asked.request(key)).await;
        self.record_reply(key, asked, node, reply)
    }

    /// Reports a bet's result to the oracle.
    pub fn record_reply(&self, key: &BetKey, asked: &BetRequest, node: usize, reply: Reply) -> Option<Outcomes> {
        let outcomes = match reply {
            Reply::Answer(Ok(Response::Placed { reports, market, reference })) => {
                let in_order = reports.iter().zip(0..).all(|(report, index)| report.index == index);
                if !in_order || reports.len() != asked.parts() || market != key.1 || reference != key.2 {
                    self.oracle.wrong(format!("{key:?}: the response does not match the request: {reports:?}"));
                }
                reports.into_iter().map(|report| report.outcome).collect()
            }
            Reply::Answer(Ok(Response::Order(view))) => vec![Ok(view)],
            Reply::Answer(Err(refusal)) => vec![Err(refusal); asked.parts()],
            Reply::Retryable(why) => {
                self.oracle.count(format!("no answer: {}", kind_of(&why)));
                return None;
            }
            other => {
                self.oracle.wrong(format!("{key:?}: {other:?}"));
                return None;
            }
        };
        self.oracle.answered(key, node, outcomes.clone());
        Some(outcomes)
    }

    /// Registers, but does not send, a bet that tests whether `cell` is available.
    pub fn probe(&self, cell: u16, probe: u64, rng: &mut Rng) -> Option<(BetKey, BetRequest)> {
        let market = *self.probes.get(usize::from(cell))?;
        let key = (AccountId(FIRST_PROBE + probe), market, self.fresh("probe"));
        // Backs and lays at one price offset each other, so probes need little money.
        let side = if rng.percent(50) { Side::Back } else { Side::Lay };
        let order = NewOrder { runner: RunnerId(1), side, price: 200, size: Minor(100), ..plain_order() };
        let asked = BetRequest::Place(vec![order]);
        self.oracle.asks(&key, &asked);
        Some((key, asked))
    }

    // -- money --

    pub async fn transfer(&self, rng: &mut Rng, account: AccountId, amount: Minor, calls: u32) {
        let reference = self.fresh("money");
        let transfer = Transfer { amount, answer: None };
        self.oracle.ledger().transfers.insert((account, reference.clone()), transfer.clone());
        let request = transfer.request(account, reference.clone());
        for _ in 0..calls {
            let node = rng.below(self.endpoints.nodes() as u64) as usize;
            match self.endpoints.call(node, rng.percent(30), request.clone()).await {
                Reply::Answer(answer) => return self.oracle.transferred(account, &reference, answer),
                Reply::Retryable(_) => sleep(RETRY).await,
                Reply::Unexpected(why) => return self.oracle.wrong(format!("account {account}, {reference}: {why}")),
            }
        }
    }

    // -- markets --

    /// Retries an operator request until it is answered.
    async fn operate(&self, rng: &mut Rng, request: &Request) -> Option<Result<Response, Refusal>> {
        match self.endpoints.call_with_retries(rng, request).await {
            Ok(answer) => Some(answer),
            Err(message) => {
                self.oracle.wrong(message);
                None
            }
        }
    }

    async fn open_market(&self, rng: &mut Rng, event: EventId) -> MarketId {
        // With the same runners, a market would stay shut after a removal in its predecessor.
        let reference = self.fresh("market");
        let runners = (1..=RUNNERS).map(|n| (n, format!("runner {n} of {reference}")));
        let definition = Box::new(MarketDefinition::win(event, &format!("event {event}"), runners));
        let create = Request::CreateMarket { definition, reference };
        let market = match self.operate(rng, &create).await {
            Some(Ok(Response::Market(view))) => view.summary.market,
            other => panic!("no market could be made: {other:?}"),
        };
        self.oracle.ledger().markets.entry(market).or_default();
        self.operate(rng, &Request::OpenMarket { market }).await;
        market
    }

    /// Takes successive markets in one slot through their lifecycle.
    async fn run_markets(self: Arc<Self>, slot: usize, mut rng: Rng) {
        let rng = &mut rng;
        while !self.is_over() {
            let market = *self.slots[slot].lock().expect("nothing panics while it holds a slot");
            for _ in 0..rng.between(1, 3) {
                self.rest(Duration::from_millis(rng.between(1_000, 5_000))).await;
                if !self.is_over() {
                    self.incident(market, rng).await;
                }
            }
            self.rest(Duration::from_millis(rng.between(1_000, 4_000))).await;
            if self.is_over() {
                return;
            }
            let successor = self.open_market(rng, self.same_event(slot)).await;
            *self.slots[slot].lock().expect("nothing panics while it holds a slot") = successor;
            self.close(market, rng).await;
        }
    }

    fn same_event(&self, slot: usize) -> EventId {
        let busiest = self.slots[0].lock().expect("nothing panics while it holds a slot").cell();
        self.event_of(slot, CellId(busiest.unwrap_or_default()))
    }

    /// Suspends the market, turns it in play or removes a runner, then reopens it.
    async fn incident(&self, market: MarketId, rng: &mut Rng) {
        match rng.below(3) {
            0 => {
                self.operate(rng, &Request::SuspendMarket { market }).await;
                self.rest(Duration::from_millis(rng.between(0, 400))).await;
            }
            1 => {
                self.operate(rng, &Request::TurnInPlay { market, bet_delay_s: 1 }).await;
            }
            _ => {
                let runner = RunnerId(rng.between(2, RUNNERS - 1));
                let factor = rng.between(1, 30) as u32 * 1_000;
                let reference = self.fresh("removal");
                let remove = Request::RemoveRunner { market, runner, factor, reference };
                if let Some(Ok(_)) = self.operate(rng, &remove).await {
                    self.oracle.count("runners removed");
                    let mut ledger = self.oracle.ledger();
                    ledger.markets.entry(market).or_default().removed.insert(runner, factor);
                }
            }
        }
        self.operate(rng, &Request::OpenMarket { market }).await;
    }

    /// Settles a market, then resettles it up to twice.
    async fn close(&self, market: MarketId, rng: &mut Rng) {
        let result = self.result(market, rng);
        self.settle(market, result, false, rng).await;
        for _ in 0..rng.below(3) {
            self.rest(Duration::from_millis(rng.between(100, 1_500))).await;
            let result = self.result(market, rng);
            self.settle(market, result, true, rng).await;
        }
    }

    fn result(&self, market: MarketId, rng: &mut Rng) -> MarketResult {
        if rng.percent(20) {
            return MarketResult::Void;
        }
        let removed = self.oracle.ledger().markets.entry(market).or_default().removed.clone();
        let live: Vec<RunnerId> = (1..=RUNNERS).map(RunnerId).filter(|runner| !removed.contains_key(runner)).collect();
        let winner = rng.pick(&live).copied();
        let dead_heat = rng.percent(15).then(|| live.iter().copied().find(|runner| Some(*runner) != winner)).flatten();
        let share = |runner: RunnerId| {
            let wins = Some(runner) == winner || Some(runner) == dead_heat;
            WinFraction { numerator: u32::from(wins), denominator: if wins && dead_heat.is_some() { 2 } else { 1 } }
        };
        MarketResult::Fractions(live.iter().map(|runner| (*runner, share(*runner))).collect())
    }

    async fn settle(&self, market: MarketId, result: MarketResult, again: bool, rng: &mut Rng) {
        loop {
            let (result, reference) = (result.clone(), self.fresh("settle"));
            let request = match again {
                true => Request::Resettle { market, result: result.clone(), reference },
                false => Request::Settle { market, result: result.clone(), reference },
            };
            match self.operate(rng, &request).await {
                Some(Ok(_)) => {
                    self.oracle.count(if again { "resettlements" } else { "settlements" });
                    let mut ledger = self.oracle.ledger();
                    let history = ledger.markets.entry(market).or_default();
                    (history.result, history.settlements) = (Some(result), history.settlements + 1);
                    return;
                }
                // The previous settlement is still being paid out.
                Some(Err(Refusal::WrongState)) if again => sleep(RETRY).await,
                Some(Err(refusal)) => return self.oracle.wrong(format!("{request:?} was refused: {refusal:?}")),
                None => return,
            }
        }
    }
}

pub fn plain_order() -> NewOrder {
    NewOrder { persistence: Persistence::Persist, ..NewOrder::plain(RunnerId(1), Side::Back, PRICES[0], Minor(100)) }
}

fn event_in(cells: Cells, cell: CellId, from: u64) -> EventId {
    let found = (from..).find(|event| cells.cell_of(kind::EVENT, *event) == cell);
    EventId(found.expect("every cell has events"))
}

/// Strips the numbers from an error message, so that similar errors are counted together.
fn kind_of(why: &str) -> String {
    let words: String = why.chars().filter(|c| !c.is_ascii_digit()).collect();
    words.chars().take(90).collect()
}
