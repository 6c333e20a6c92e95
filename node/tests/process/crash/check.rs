//! The final checks: compares the cluster's state with the recorded responses, and repeats the requests through other
//! nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use futures::{StreamExt as _, stream};
use stakehold_actors::{
    api::{AuditView, ClusterStatus, Request, Response},
    domain::types::{AccountId, MarketId, MarketStatus, Minor, OrderId, OrderView, RunnerId, Side},
};
use tokio::time::{Instant, sleep};

use super::{
    endpoints::{LIVENESS, RETRY},
    oracle::{Bet, BetKey, differs},
    rng::Rng,
    workload::Workload,
};

/// Concurrent requests.
const CONCURRENCY: usize = 48;

type Found = BTreeMap<(AccountId, MarketId), Vec<OrderView>>;

/// Runs all checks and reports violations to the oracle.
pub async fn everything(workload: &Arc<Workload>, rng: &mut Rng) {
    let check = Check { workload };
    check.same_state(rng).await;
    let bets = workload.oracle.ledger().bets.clone();
    let found = check.find_orders(&bets, rng).await;
    check.bets(&bets, &found);
    check.cancels(&found);
    check.orders(&found);
    check.same_answers(&bets, rng).await;
    let first_open: BTreeMap<BetKey, Bet> = bets.into_iter().filter(|(_, bet)| bet.answer.is_none()).collect();
    let answered: BTreeMap<BetKey, Bet> = {
        let ledger = workload.oracle.ledger();
        first_open.keys().filter_map(|key| Some((key.clone(), ledger.bets.get(key)?.clone()))).collect()
    };
    let found = check.find_orders(&answered, rng).await;
    check.bets(&answered, &found);
    check.transfers(rng).await;
    check.markets(rng).await;
    check.same_state(rng).await;
    check.money(rng).await;
}

struct Check<'a> {
    workload: &'a Arc<Workload>,
}

impl Check<'_> {
    fn wrong(&self, message: String) {
        self.workload.oracle.wrong(message);
    }

    async fn ask(&self, rng: &mut Rng, request: Request) -> Option<Response> {
        match self.workload.endpoints.call_with_retries(rng, &request).await {
            Ok(Ok(response)) => Some(response),
            Ok(Err(refusal)) => {
                self.wrong(format!("{request:?} was refused: {refusal:?}"));
                None
            }
            Err(message) => {
                self.wrong(message);
                None
            }
        }
    }

    /// Waits until each cell's replicas have the same applied index and digest, and all outboxes are empty.
    async fn same_state(&self, rng: &mut Rng) {
        let endpoints = &self.workload.endpoints;
        let mut last = "no status".to_owned();
        let agreed = |status| {
            last = difference(&status, endpoints.nodes());
            last.is_empty().then_some(())
        };
        if endpoints.watch(rng, |_| true, agreed).await.is_none() {
            self.wrong(format!("the replicas did not agree within {LIVENESS:?}: {last}"));
        }
    }

    /// Lists each account's orders in every market where it sent a bet.
    async fn find_orders(&self, bets: &BTreeMap<BetKey, Bet>, rng: &mut Rng) -> Found {
        let places: BTreeSet<(AccountId, MarketId)> = bets.keys().map(|key| (key.0, key.1)).collect();
        let asks = places.into_iter().map(|(account, market)| {
            let mut rng = rng.fork();
            async move {
                let request = Request::ListOrders { account, market: Some(market) };
                match self.ask(&mut rng, request).await {
                    Some(Response::Orders(orders)) => ((account, market), orders),
                    _ => ((account, market), Vec::new()),
                }
            }
        });
        stream::iter(asks.collect::<Vec<_>>()).buffer_unordered(CONCURRENCY).collect().await
    }

    /// Each acknowledged bet must exist exactly once and match its request. An unanswered bet may exist at most once.
    fn bets(&self, bets: &BTreeMap<BetKey, Bet>, found: &Found) {
        let mut by_reference: BTreeMap<(BetKey, u16), Vec<&OrderView>> = BTreeMap::new();
        for ((account, market), orders) in found {
            for order in orders {
                let key = ((*account, *market, order.reference.clone()), order.index);
                by_reference.entry(key).or_default().push(order);
            }
        }
        for (key, bet) in bets {
            for index in 0..bet.asked.parts() {
                let there = by_reference.remove(&(key.clone(), index as u16)).unwrap_or_default();
                let answer = bet.answer.as_ref().and_then(|(outcomes, _)| outcomes.get(index));
                match (answer, there.as_slice()) {
                    (Some(Ok(reply)), [order]) => {
                        if reply.order != order.order || (reply.size, reply.placed) != (order.size, order.placed) {
                            self.wrong(format!("{key:?}/{index}: acknowledged {reply:?}, found {order:?}"));
                        }
                    }
                    (Some(Err(_)) | None, []) => {}
                    (None, [_]) => self.workload.oracle.count("bets that are there, and whose answer was lost"),
                    (answer, there) => self.wrong(format!("{key:?}/{index}: told {answer:?}, found {there:?}")),
                }
                for order in there {
                    if let Some(message) = differs(&bet.asked, key, &Ok(order.clone()), index) {
                        self.wrong(message);
                    }
                }
            }
        }
        // On the second pass `bets` is a subset, so compare the remaining orders with all known bets.
        let known = self.workload.oracle.ledger().bets.clone();
        for ((key, index), orders) in by_reference {
            if !known.contains_key(&key) {
                self.wrong(format!("no client sent {key:?}/{index}: {orders:?}"));
            }
        }
    }

    fn cancels(&self, found: &Found) {
        let done = self.workload.oracle.ledger().done.clone();
        for (account, market, order) in done {
            let orders = found.get(&(account, market)).map_or([].as_slice(), Vec::as_slice);
            match orders.iter().find(|view| view.order == order) {
                Some(view) if view.remaining == Minor::ZERO => {}
                other => self.wrong(format!("account {account}: cancelled {order} in {market}, found {other:?}")),
            }
        }
    }

    /// Order ids must be unique, and matched backs must equal matched lays.
    fn orders(&self, found: &Found) {
        let mut numbers: BTreeSet<OrderId> = BTreeSet::new();
        let mut sides: BTreeMap<(MarketId, RunnerId), (i128, i128)> = BTreeMap::new();
        for ((_, market), orders) in found {
            for order in orders {
                if !numbers.insert(order.order) {
                    self.wrong(format!("two orders have the number {}", order.order));
                }
                let entry = sides.entry((*market, order.runner)).or_default();
                let sign = if order.side == Side::Back { 1 } else { -1 };
                entry.0 += i128::from(order.matched.0) * sign;
                entry.1 += order.matched_value * sign;
            }
        }
        for ((market, runner), (size, value)) in sides {
            if (size, value) != (0, 0) {
                self.wrong(format!("backs and lays of runner {runner} in {market} differ by {size} (value {value})"));
            }
        }
        self.workload.oracle.ledger().counts.insert("orders found".into(), numbers.len() as u64);
    }

    /// Resends every bet through another node, which must repeat the first response. Unanswered bets get theirs now.
    async fn same_answers(&self, bets: &BTreeMap<BetKey, Bet>, rng: &mut Rng) {
        let nodes = self.workload.endpoints.nodes();
        let asks = bets.iter().map(|(key, bet)| {
            let mut rng = rng.fork();
            async move {
                let by = bet.answer.as_ref().map_or(0, |(_, node)| *node);
                let started = Instant::now();
                let mut node = by % nodes;
                while self.workload.send_once(key, &bet.asked, node, rng.percent(60)).await.is_none() {
                    if started.elapsed() > LIVENESS {
                        return self.wrong(format!("{key:?}: no answer in {LIVENESS:?} with all nodes up"));
                    }
                    // Alternate between the two nodes that did not give the first response.
                    node = if node == by % nodes { (by + 1) % nodes } else { by % nodes };
                    sleep(RETRY).await;
                }
            }
        });
        stream::iter(asks.collect::<Vec<_>>()).buffer_unordered(CONCURRENCY).collect::<Vec<()>>().await;
    }

    /// Resends every deposit and withdrawal. Each must be answered, and repeat its first response if it had one.
    async fn transfers(&self, rng: &mut Rng) {
        let transfers = self.workload.oracle.ledger().transfers.clone();
        let asks = transfers.into_iter().map(|((account, reference), transfer)| {
            let mut rng = rng.fork();
            async move {
                let request = transfer.request(account, reference.clone());
                match self.workload.endpoints.call_with_retries(&mut rng, &request).await {
                    Ok(answer) => self.workload.oracle.transferred(account, &reference, answer),
                    Err(message) => self.wrong(message),
                }
            }
        });
        stream::iter(asks.collect::<Vec<_>>()).buffer_unordered(CONCURRENCY).collect::<Vec<()>>().await;
    }

    /// Each market must reflect its acknowledged removals and settlements.
    async fn markets(&self, rng: &mut Rng) {
        let markets = self.workload.oracle.ledger().markets.clone();
        for (market, history) in markets {
            let Some(Response::Market(view)) = self.ask(rng, Request::GetMarket { market }).await else { continue };
            let removed: BTreeMap<RunnerId, u32> =
                view.runners.iter().filter_map(|runner| Some((runner.runner, runner.removed?))).collect();
            let closed = view.summary.status == MarketStatus::Closed;
            if (&view.result, view.settlement, closed, &removed)
                != (&history.result, history.settlements, history.result.is_some(), &history.removed)
            {
                self.wrong(format!("market {market} is {view:?}; its operator was told {history:?}"));
            }
        }
    }

    /// The audit must balance, and agree with the acknowledged transfers and the wallets.
    async fn money(&self, rng: &mut Rng) {
        let Some(Response::Audit(audit)) = self.ask(rng, Request::Audit).await else { return };
        println!("audit: {audit:?}");
        let AuditView { sum, conserved, available, margin, held, owed, commission, rounding, .. } = *audit;
        let (clearing, in_flight, external) = (audit.clearing, audit.in_flight, audit.external);
        if sum != 0 || !conserved || !audit.problems.is_empty() {
            self.wrong(format!("the audit says {audit:?}"));
        }
        if (held, clearing, in_flight) != (0, 0, 0) {
            self.wrong(format!("money is still on its way though nothing moves: {audit:?}"));
        }
        if available + margin + held + owed + commission + rounding + clearing + in_flight != external {
            self.wrong(format!("the balances differ from net deposits: {audit:?}"));
        }
        let transfers = self.workload.oracle.ledger().transfers.clone();
        let paid = transfers.values().filter(|transfer| matches!(transfer.answer, Some(Ok(_))));
        let paid: i128 = paid.map(|transfer| i128::from(transfer.amount.0)).sum();
        if paid != external {
            self.wrong(format!("{paid} was deposited less withdrawn, the audit says {external}"));
        }
        let (mut in_wallets, mut debts) = (0, 0);
        for account in self.workload.accounts() {
            let Some(Response::Account(view)) = self.ask(rng, Request::GetAccount { account }).await else { continue };
            in_wallets += i128::from(view.available.0);
            debts += i128::from(view.owed.0);
            if view.available.is_negative() || (view.owed.is_positive() && view.available.is_positive()) {
                self.wrong(format!("account {account} has an impossible balance: {view:?}"));
            }
        }
        if in_wallets != available || debts != owed.abs() {
            self.wrong(format!("the wallets hold {in_wallets} and owe {debts}; the audit: {audit:?}"));
        }
    }
}

/// Describes the cells that have not converged. Empty if all have.
fn difference(status: &ClusterStatus, nodes: usize) -> String {
    let mut different = Vec::new();
    for cell in &status.cells {
        let states: BTreeSet<(u64, &str)> = cell.replicas.iter().map(|r| (r.applied, r.digest.as_str())).collect();
        // A replica omits its digest just after a change, so it is too early to compare.
        let hashed = cell.replicas.iter().all(|r| !r.digest.is_empty());
        let waiting: u64 = cell.outbox.iter().map(|(_, waiting)| waiting).sum();
        if states.len() != 1 || !hashed || cell.replicas.len() != nodes || waiting > 0 || cell.leader.is_none() {
            different.push(format!("{cell:?}"));
        }
    }
    different.truncate(3);
    different.join("; ")
}
