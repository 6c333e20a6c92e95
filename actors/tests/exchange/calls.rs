//! Calls with many orders, and surges, in clusters whose cells share Raft groups and in those whose cells do not.

use futures::future::join_all;
use stakehold_actors::api::Call;
use stakehold_raft::CellId;
use tokio::time::sleep;

use super::support::plain;
use super::*;

const CELLS: u16 = 4;
const MONEY: i64 = 10_000_000;
const STAKE: i64 = 200;
const SYNC: Duration = Duration::from_millis(20);

async fn start(groups: u16) -> Cluster {
    let cluster = Cluster::grouped(3, CELLS, Some(groups)).await;
    let is_settled = || cluster.host(1).placement().iter().all(|(cell, at)| cluster.leader(*cell) == Some(at[0].0));
    until(&cluster, 60, "the preferred leaders lead", async || is_settled().then_some(())).await;
    (1..=3).for_each(|node| cluster.disk(node).set_faults(Faults { sync_delay: (SYNC, SYNC), ..Faults::default() }));
    cluster
}

/// Creates an account and a market in the cell.
async fn populate(cluster: &Cluster, cell: u16) -> (AccountId, MarketId) {
    let id = |kind| (1..1_000).find(|id| Cells::new(CELLS).unwrap().cell_of(kind, *id).0 == cell).unwrap();
    (account(cluster, id(kind::ACCOUNT), MONEY).await, market(cluster, id(kind::EVENT)).await)
}

fn leader(cluster: &Cluster, cell: u16) -> u16 {
    cluster.leader(CellId(cell)).unwrap()
}

/// A cell that has another leader than cell 0.
fn remote_cell(cluster: &Cluster) -> u16 {
    (1..CELLS).find(|cell| leader(cluster, *cell) != leader(cluster, 0)).unwrap()
}

fn backs(account: AccountId, market: MarketId, name: impl ToString, count: usize) -> Request {
    let orders = vec![order(1, Side::Back, 300, STAKE); count];
    Request::Place { account, market, reference: reference(&name.to_string()), orders }
}

/// The ids of the accepted orders.
fn accepted(response: Result<Response, ApiError>) -> Vec<u64> {
    let Ok(Response::Placed { reports, .. }) = response else { panic!("{response:?}") };
    reports.into_iter().filter_map(|report| Some(report.outcome.ok()?.order.0)).collect()
}

#[tokio::test(start_paused = true)]
async fn the_fundings_of_a_call_travel_in_one_request() {
    let cluster = start(CELLS).await;
    let ((_, market), (account, _)) = (populate(&cluster, 0).await, populate(&cluster, remote_cell(&cluster)).await);
    let exchange = cluster.exchange(leader(&cluster, 0));
    // An order on an unknown runner needs no money. It waits for the orders before it, which splits the call.
    for (third_runner, placed, requests) in [(1, 200, 1), (9, 199, 2)] {
        let mut orders = vec![order(1, Side::Back, 300, STAKE); 200];
        orders[2].runner = RunnerId(third_runner);
        let request = Request::Place { account, market, reference: reference(&placed.to_string()), orders };
        let (request_id, good_until) = (0x0123_4567_89ab_cdef, exchange.usual_deadline());
        let call = plain(exchange.call(Call { principal: Principal::Operator, request_id, good_until, request }, ""));
        let (response, sent) = cluster.record_traffic(call).await;
        let (ids, id) = (accepted(response), postcard::to_vec(&request_id).unwrap());
        assert!(ids.len() == placed && ids.is_sorted(), "{ids:?}");
        assert_eq!(sent.windows(id.len()).filter(|bytes| *bytes == id).count(), requests);
    }
}

#[tokio::test(start_paused = true)]
async fn calls_keep_their_order_and_a_cancel_refunds_them_wherever_the_wallet_is() {
    for groups in [CELLS, 3, 1] {
        let cluster = start(groups).await;
        let (_, market) = populate(&cluster, 0).await;
        for cell in 1..CELLS {
            let (account, _) = populate(&cluster, cell).await;
            let call = |(name, count)| cluster.call(leader(&cluster, 0), backs(account, market, name, count));
            let responses = join_all([30, 1, 2, 1, 16].into_iter().enumerate().map(call)).await;
            let ids: Vec<_> = responses.into_iter().flat_map(accepted).collect();
            assert!(ids.len() == 50 && ids.is_sorted(), "{groups} groups, cell {cell}: {ids:?}");
            assert_eq!(wallet(&cluster, account).await.available, Minor(MONEY - 50 * STAKE));
            let cancelled = cluster.call(1, Request::CancelAll { account, market: Some(market) }).await;
            assert!(matches!(cancelled, Ok(Response::Cancelled { funds_pending: false, .. })), "{cancelled:?}");
            assert_eq!(wallet(&cluster, account).await.available, Minor(MONEY));
        }
        assert_audit_is_zero(&cluster).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_is_paid_as_one_unless_the_wallet_lacks_the_sum() {
    let cluster = start(3).await;
    let (local, market) = populate(&cluster, 0).await;
    for account in [local, populate(&cluster, remote_cell(&cluster)).await.0] {
        assert_eq!(accepted(cluster.call(1, backs(account, market, "all", 5)).await).len(), 5);
        let orders = [STAKE, MONEY, STAKE].map(|size| order(1, Side::Back, 300, size)).to_vec();
        cluster.call(1, Request::Place { account, market, reference: reference("some"), orders }).await.unwrap();
        let statement = cluster.call(1, Request::Statement { account, before: None, limit: 10 }).await;
        let Ok(Response::Statement { lines }) = statement else { panic!("{statement:?}") };
        let paid: Vec<i64> = lines.iter().filter(|line| &*line.kind == "fund").map(|line| line.amount.0).collect();
        assert_eq!(paid, [STAKE, STAKE, 5 * STAKE]);
    }
    assert_audit_is_zero(&cluster).await;
}

#[tokio::test(start_paused = true)]
async fn fundings_that_are_lost_with_the_wallets_leader_are_retried_and_charged_once() {
    for groups in [CELLS, 3] {
        let mut cluster = start(groups).await;
        let cell = remote_cell(&cluster);
        let ((_, market), (account, _)) = (populate(&cluster, 0).await, populate(&cluster, cell).await);
        let (exchange, victim) = (cluster.exchange(leader(&cluster, 0)).clone(), leader(&cluster, cell));
        let (request, good_until) = (backs(account, market, "lost", 20), exchange.usual_deadline());
        let call =
            plain(exchange.call(Call { principal: Principal::Operator, request_id: 0, good_until, request }, ""));
        let crash = async {
            sleep(SYNC / 2).await;
            assert_eq!(cluster.exchange(victim).load().calls, 1);
            cluster.crash(victim).await;
        };
        assert_eq!(accepted(tokio::join!(call, crash).0).len(), 20);
        cluster.boot(victim).await;
        let funds = cluster.call(1, Request::GetFunds { account }).await;
        let Ok(Response::Funds { account, .. }) = funds else { panic!("{funds:?}") };
        assert_eq!(account.available, Minor(MONEY - 20 * STAKE));
        assert_audit_is_zero(&cluster).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_sheds_a_surge_across_its_cells_but_serves_cancels_and_quiet_cells() {
    let cluster = start(1).await;
    let cells = join_all((0..4).map(|cell| populate(&cluster, cell))).await;
    let (node, account) = (leader(&cluster, 0), cells[3].0);
    let bet = |cell: usize, name: usize| cluster.call(node, backs(account, cells[cell].1, name, 1));
    // Each of the two cells has capacity for its 1,200 bets.
    let surge = join_all((0..2_400).map(|n| bet(n % 2, n)));
    let others = async {
        sleep(SYNC / 2).await;
        let cancel = Request::CancelAll { account: cells[0].0, market: Some(cells[0].1) };
        tokio::join!(bet(0, 2_400), bet(2, 0), cluster.call(node, cancel))
    };
    let (surge, (hot, quiet, cancel)) = tokio::join!(surge, others);
    assert!(
        matches!((&hot, &quiet, &cancel), (Err(ApiError::Busy { .. }), Ok(_), Ok(_))),
        "{hot:?} {quiet:?} {cancel:?}"
    );
    let admitted = surge.into_iter().filter(|response| !matches!(response, Err(ApiError::Busy { .. })));
    assert_eq!(admitted.flat_map(accepted).count(), 2_048);
    // More than a cell's share, so these need the node's capacity back.
    assert_eq!(join_all((1..=600).map(|n| bet(2, n))).await.into_iter().flat_map(accepted).count(), 600);
}
