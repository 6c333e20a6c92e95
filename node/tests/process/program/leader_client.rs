//! The client that sends calls to their market's leader, judged by the nodes' request counters.

use std::time::{Duration, Instant};

use stakehold::client::{Client, ClientError, HttpClient, LeaderClient, Target};
use stakehold_actors::{
    api::{NewOrder, Request},
    domain::types::{MarketId, Minor, RunnerId, Side},
};
use tokio::time::sleep;

use super::{
    LONG, groups,
    markets::{account, create, reference},
    metrics,
};

const BURST: u64 = 6;

/// The bets over HTTP and the calls over QUIC that a node has served.
async fn served(url: &str) -> u64 {
    // A node reuses its rendered metrics for 200 ms.
    sleep(Duration::from_millis(210)).await;
    let counters = [r#"stakehold_http_requests_total{route="place"#, "stakehold_native_calls_total"];
    let text = metrics::of(url).await;
    let samples = text.lines().filter(|line| counters.iter().any(|counter| line.starts_with(counter)));
    samples.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
}

async fn all_succeed(client: &LeaderClient, bet: &Request) -> bool {
    futures::future::try_join_all((0..BURST).map(|_| client.call(bet.clone()))).await.is_ok()
}

/// Waits until a whole burst arrives at the node that the status names as the leader, and returns its index.
async fn reaches_leader(operator: &Target, client: &LeaderClient, market: MarketId, bet: &Request) -> usize {
    let (since, http) = (Instant::now(), HttpClient::new(operator).unwrap());
    loop {
        assert!(since.elapsed() < LONG, "the calls do not go to the leader: {client:?}");
        sleep(Duration::from_millis(50)).await;
        let Ok(status) = http.cluster_status().await else { continue };
        let leader = status.cells[usize::from(market.cell().unwrap())].leader.map(|id| usize::from(id) - 1);
        let Some(leader) = leader.filter(|at| status.nodes[*at].reachable) else { continue };
        let url = &operator.nodes[leader].http;
        let before = served(url).await;
        if all_succeed(client, bet).await && served(url).await == before + BURST {
            return leader;
        }
    }
}

#[tokio::test]
async fn an_accounts_bets_follow_the_leader_among_the_given_nodes() {
    let mut cluster = groups::start(3).await;
    let mut operator = cluster.target();
    let setup = Client::http(&operator).unwrap();
    let (account, (market, _)) = (account(&setup, 1).await, create(&setup, None).await.unwrap());
    setup.call(Request::OpenMarket { market }).await.unwrap();
    let orders = vec![NewOrder::plain(RunnerId(1), Side::Back, 300, Minor(100))];
    let bet = Request::Place { account, market, reference: reference("bet"), orders };
    let mut bettor = Target { token: Some(setup.issue_token(account).await.unwrap()), ..cluster.target() };
    let (http, quic) = (LeaderClient::http(&bettor).unwrap(), LeaderClient::quic(&bettor).unwrap());
    reaches_leader(&operator, &quic, market, &bet).await;
    let leader = reaches_leader(&operator, &http, market, &bet).await;

    let unlisted = bettor.nodes.remove(leader).http;
    assert!(matches!(LeaderClient::sharing(http.leaders(), &bettor, Client::http), Err(ClientError::Setup(_))));
    let (before, partial) = (served(&unlisted).await, LeaderClient::http(&bettor).unwrap());
    partial.leaders().refresh().await;
    assert!(all_succeed(&partial, &bet).await);
    assert_eq!(served(&unlisted).await, before);

    assert!(cluster.stop(leader).await);
    assert!(all_succeed(&http, &bet).await, "calls that could not be sent go to another node");
    operator.http.clone_from(&bettor.nodes[0].http);
    for client in [&http, &quic] {
        assert_ne!(reaches_leader(&operator, client, market, &bet).await, leader);
    }
}
