//! A load like an exchange's: makers that requote, takers, readers and followers, mostly on a few hot markets.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    fmt,
    time::Duration,
};

use futures::{StreamExt as _, TryStreamExt as _, future::join_all, stream};
use serde::Serialize;
use stakehold_actors::{
    api::{CancelOrder, NewOrder, Request, Response, WhichOrder},
    domain::types::{OrderId, Side},
};
use tokio::time::{Instant, sleep, timeout};

use super::Bench;
use crate::{
    client::{ClientError, HttpClient, sse::Reader},
    tools::bench::{
        cost::{Cost, Meters},
        http::Answer,
        sample::{BROKEN, Latency},
        setup::insist,
        tokens::Tokens,
        transport::{code_of, native_answer},
        verify::{Checks, calls_at_once},
        workload::{Bet, Workload},
    },
};

const HOT_MARKETS: usize = 5;
/// Of ten quotes, all but one are cancelled, and eight are in a hot market.
const QUOTES: u64 = 10;
const HOT_QUOTES: u64 = 8;
/// A book is read before every second quote.
const QUOTES_PER_READ: u64 = 2;
/// Longer than a request's deadline.
const TIMEOUT: Duration = Duration::from_secs(12);
const PAUSE_AFTER_FAILURE: Duration = Duration::from_millis(10);

#[derive(Clone, Copy, Debug)]
pub struct Options {
    pub clients: u32,
    pub followers: u32,
}

#[derive(Debug, Serialize)]
#[serde(tag = "mode", rename = "mix")]
pub struct Report {
    clients: u32,
    seconds: f64,
    /// Quotes and takers' orders that were found again.
    bets_per_second: f64,
    calls: BTreeMap<Kind, Calls>,
    followers: u32,
    deltas_per_second: f64,
    /// Followers whose feed ended. They do not reconnect.
    disconnected: u32,
    #[serde(flatten)]
    cost: Option<Cost>,
    #[serde(flatten)]
    pub checks: Checks,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    Quotes,
    Cancels,
    Takes,
    Reads,
}

#[derive(Debug, Serialize)]
struct Calls {
    served_per_second: f64,
    refused: BTreeMap<String, u64>,
    /// Of those that were served.
    #[serde(flatten)]
    latency: Latency,
}

/// What the clients of one period have seen.
#[derive(Default)]
struct Tally {
    /// Each call's latency, or the code of its refusal.
    outcomes: BTreeMap<Kind, Vec<Result<Duration, String>>>,
    /// The client, number and order id of each acknowledged bet.
    placed: Vec<(u32, u64, u64)>,
}

struct Clients<'a> {
    workload: &'a Workload,
    nodes: &'a [HttpClient],
    tokens: &'a [String],
    tally: RefCell<Tally>,
}

pub async fn run(bench: &Bench<'_>, tokens: &Tokens, options: Options) -> Result<Report, ClientError> {
    let (Options { clients, followers }, workload, nodes) = (options, bench.workload(), &tokens.nodes()?);
    let tokens = &tokens.issue(workload, workload.wallets, bench.progress).await?;
    let subscribe = |n: usize| async move {
        let market = workload.markets[n % HOT_MARKETS.min(workload.markets.len())];
        nodes[n % nodes.len()].raw_feed(market, None).await.map_err(|error| {
            ClientError::Setup(format!("Follower {} cannot subscribe; check the nodes' limits. {error}", n + 1))
        })
    };
    let feeds: Vec<Reader> = stream::iter(0..followers as usize).map(subscribe).buffered(64).try_collect().await?;
    let (deltas, disconnected) = (&Cell::new(0_u64), &Cell::new(0));
    let following = stream::iter(feeds).for_each_concurrent(None, |mut feed| async move {
        while let Ok(message) = feed.next().await {
            deltas.update(|count| count + u64::from(message.name == "delta"));
        }
        disconnected.update(|count| count + 1);
    });
    let period = async |name, duration| {
        (bench.progress)(name, 0);
        let (first, started) = (bench.load.new_clients(clients), Instant::now());
        let all = Clients { workload, nodes, tokens, tally: RefCell::default() };
        join_all((first..first + clients).map(|client| all.trade(client, started + duration))).await;
        (all.tally.take(), started.elapsed().as_secs_f64())
    };
    let trading = async {
        period("warming up", bench.warm_up).await;
        deltas.set(0);
        let before = Meters::read(&bench.pids);
        let (tally, seconds) = period("measuring", bench.duration).await;
        (Cost::between(before, Meters::read(&bench.pids), tally.placed.len() as u64), tally, seconds)
    };
    let (cost, tally, seconds) = tokio::select! {
        measured = trading => measured,
        never = async { following.await; std::future::pending().await } => never,
    };
    let checks = check(bench, &tally.placed).await?;
    Ok(Report {
        clients,
        seconds,
        bets_per_second: checks.found as f64 / seconds,
        calls: tally.outcomes.into_iter().map(|(kind, outcomes)| (kind, Calls::of(outcomes, seconds))).collect(),
        followers,
        deltas_per_second: deltas.get() as f64 / seconds,
        disconnected: disconnected.get(),
        cost,
        checks,
    })
}

/// Bet `n` of a client. Each run of eleven has ten quotes, which do not cross, and then a taker for the last of them.
fn bet(workload: &Workload, client: u32, n: u64) -> Bet {
    let mut bet = workload.bet(client, n);
    if n % (QUOTES + 1) == QUOTES {
        let quote = self::bet(workload, client, n - 1);
        let side = if quote.side == Side::Back { Side::Lay } else { Side::Back };
        return Bet { account: bet.account, side, ..quote };
    }
    // The size is as random as anything else of the bet.
    let random = bet.size.0 as u64;
    if random % QUOTES < HOT_QUOTES {
        bet.market = workload.markets[(random / QUOTES) as usize % HOT_MARKETS.min(workload.markets.len())];
    }
    bet.price = bet.price % 10 + if bet.side == Side::Back { 210 } else { 200 };
    bet
}

fn place(workload: &Workload, client: u32, n: u64) -> Request {
    let Bet { account, market, runner, side, price, size } = bet(workload, client, n);
    let orders = vec![NewOrder::plain(runner, side, price, size)];
    Request::Place { account, market, reference: workload.reference(client, n), orders }
}

impl Clients<'_> {
    async fn trade(&self, client: u32, end: Instant) {
        for n in (0..).take_while(|_| Instant::now() < end) {
            let (Bet { account, market, .. }, step) = (bet(self.workload, client, n), n % (QUOTES + 1));
            let token = &self.tokens[(account.0 - self.workload.account(1).0) as usize];
            let node = self.nodes[client as usize % self.nodes.len()].with_token(Some(token));
            if step < QUOTES && step.is_multiple_of(QUOTES_PER_READ) {
                self.call(&node, Kind::Reads, Request::Book { market }).await;
            }
            let kind = if step < QUOTES { Kind::Quotes } else { Kind::Takes };
            let Some(order) = self.call(&node, kind, place(self.workload, client, n)).await else { continue };
            self.tally.borrow_mut().placed.push((client, n, order));
            if step < QUOTES - 1 {
                let orders = vec![CancelOrder { which: WhichOrder::Id(OrderId(order)), reduction: None }];
                self.call(&node, Kind::Cancels, Request::Cancel { account, market, orders }).await;
            }
        }
    }

    /// Returns the order, if the call has placed one.
    async fn call(&self, node: &HttpClient, kind: Kind, request: Request) -> Option<u64> {
        let started = Instant::now();
        let outcome = match timeout(TIMEOUT, node.call(request)).await {
            Ok(Ok(Response::Book(_))) => Ok(None),
            Ok(Ok(Response::Cancelled { reports, .. })) => {
                reports.iter().find_map(|report| report.outcome.as_ref().err()).map_or(Ok(None), |no| Err(code_of(no)))
            }
            answer => match answer.ok().and_then(native_answer) {
                Some(Answer::Taken { first, .. }) => Ok(Some(first)),
                Some(Answer::Refused(code)) => Err(code),
                None => {
                    sleep(PAUSE_AFTER_FAILURE).await;
                    Err(BROKEN.into())
                }
            },
        };
        self.tally.borrow_mut().outcomes.entry(kind).or_default().push(outcome.clone().map(|_| started.elapsed()));
        outcome.ok().flatten()
    }
}

async fn check(bench: &Bench<'_>, placed: &[(u32, u64, u64)]) -> Result<Checks, ClientError> {
    (bench.progress)("finding bets again", 0);
    let (workload, exchange, mut checks) = (bench.workload(), &*bench.target.exchange, Checks::default());
    let repeat = |&(client, n, order): &(u32, u64, u64)| async move {
        insist(exchange, place(workload, client, n)).await.map(|answer| (workload.reference(client, n), order, answer))
    };
    let mut repeats = stream::iter(placed).map(repeat).buffer_unordered(calls_at_once(1));
    while let Some((reference, order, answer)) = repeats.try_next().await? {
        checks.count(reference, 1, &Answer::Taken { first: order, last: order }, native_answer(Ok(answer)));
    }
    checks.audit(exchange).await?;
    Ok(checks)
}

impl Calls {
    fn of(outcomes: Vec<Result<Duration, String>>, seconds: f64) -> Self {
        let served = || outcomes.iter().flatten().copied().map(Some);
        let (served_per_second, latency) = (served().count() as f64 / seconds, Latency::of(served()));
        let mut refused = BTreeMap::new();
        outcomes.into_iter().filter_map(Result::err).for_each(|code| *refused.entry(code).or_default() += 1);
        Self { served_per_second, refused, latency }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { clients, seconds, bets_per_second, followers, deltas_per_second, disconnected, .. } = self;
        writeln!(f, "{bets_per_second:.0} bets/s in a mixed load of {clients} clients, for {seconds:.1} s")?;
        for (kind, Calls { served_per_second, refused, latency }) in &self.calls {
            write!(f, "{kind:?}: {served_per_second:.0}/s")?;
            refused.iter().try_for_each(|(code, count)| write!(f, ", {count} {code}"))?;
            writeln!(f, "; {latency}")?;
        }
        writeln!(f, "{followers} followers read {deltas_per_second:.0} deltas/s; {disconnected} feeds ended")?;
        self.cost.iter().try_for_each(|cost| writeln!(f, "{cost}"))?;
        self.checks.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use stakehold_actors::domain::{trading::ladder::Tick, types::MarketId};

    use super::*;

    #[test]
    fn quotes_do_not_cross_and_most_are_in_hot_markets() {
        let markets: Vec<MarketId> = (0..1_000).map(|n| MarketId::new(0, n)).collect();
        let workload = Workload { run: 7, seed: 1, wallets: 100, markets };
        let mut hot = 0;
        for first in (0..11_000).step_by(11) {
            let bets: Vec<Bet> = (first..first + 11).map(|n| bet(&workload, 3, n)).collect();
            for quote in &bets[..10] {
                assert!(Tick::of_price(quote.price).is_some() && (quote.price >= 210) == (quote.side == Side::Back));
                hot += usize::from(workload.markets[..5].contains(&quote.market));
            }
            assert_ne!(bets[10].side, bets[9].side);
            assert_eq!(Bet { account: bets[9].account, side: bets[9].side, ..bets[10] }, bets[9]);
        }
        assert!((7_800..8_200).contains(&hot), "{hot}");
    }
}
