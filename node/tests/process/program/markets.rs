//! Non-runner policies and self-trade prevention, through the front ends of a cluster that `init` made.

use std::process::Command;

use stakehold::client::{Client, ClientError, Target};
use stakehold_actors::{
    api::{ApiError, NewOrder, Request, Response},
    domain::{
        listing::options::{MarketOptions, NonRunners},
        types::{AccountId, EventId, MarketDefinition, MarketId, Minor, OrderId, Reference, Refusal, RunnerId, Side},
    },
};
use stakehold_tools::tools::harness::Cluster;

use crate::support::program;

async fn start(nodes: usize, settings: &[(&str, &str)]) -> Cluster {
    Cluster::start_with_cells(program(), nodes, Some(1), settings).await.unwrap()
}

/// Both protocols at every node, so that some calls are forwarded to the leader.
pub fn clients(cluster: &Cluster) -> Vec<Client> {
    let known = cluster.target();
    let targets = known.nodes.iter().map(|node| Target {
        http: node.http.clone(),
        quic: Some(node.quic.clone()),
        ..known.clone()
    });
    targets.flat_map(|target| [Client::http(&target).unwrap(), Client::quic(&target).unwrap()]).collect()
}

pub fn ctl_command(cluster: &Cluster, line: &str) -> Command {
    let (target, mut command) = (cluster.target(), super::stakehold(&["ctl"]));
    command.args(line.split(' ')).env("STAKEHOLD_URL", target.http).env("STAKEHOLD_TOKEN", target.token.unwrap());
    command
}

/// Runs `ctl`, which must succeed, and returns its output.
pub fn ctl(cluster: &Cluster, line: &str) -> String {
    let output = ctl_command(cluster, line).output().unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

pub fn reference(text: &str) -> Reference {
    Reference::new(text).unwrap()
}

pub async fn create(client: &Client, non_runners: Option<NonRunners>) -> Result<(MarketId, NonRunners), ClientError> {
    let definition = MarketDefinition::win(EventId(1), "race", (1..=3).map(|n| (n, n.to_string())));
    let request = Request::create_market(
        definition,
        MarketOptions { non_runners, ..MarketOptions::default() },
        reference(&format!("{non_runners:?}")),
    );
    let (Response::Market(view), details) = client.call_detailed(request).await? else { panic!("not a market") };
    Ok((view.summary.market, details.non_runners))
}

pub async fn account(client: &Client, number: u64) -> AccountId {
    let account = AccountId(number);
    client.call(Request::CreateAccount { account, name: "bettor".into() }).await.unwrap();
    client.call(Request::Deposit { account, amount: Minor(10_000), reference: reference("in") }).await.unwrap();
    account
}

#[tokio::test]
async fn every_node_and_protocol_reports_policies_and_self_cancels() {
    let cluster = start(3, &[]).await;
    let clients = clients(&cluster);
    let (account, (market, _)) = (account(&clients[0], 1).await, create(&clients[0], None).await.unwrap());
    ctl(&cluster, &format!("markets open {market}"));
    let place = |name, side, price| {
        let orders = vec![NewOrder::plain(RunnerId(1), side, price, Minor(100))];
        Request::Place { account, market, reference: reference(name), orders }
    };
    let id = |n| OrderId::new(0, n);
    // Every client after the first repeats the same references.
    for client in &clients {
        assert_eq!(create(client, None).await, Ok((market, NonRunners::Covered)));
        let (fixed, policy) = create(client, Some(NonRunners::None)).await.unwrap();
        assert_eq!(policy, NonRunners::None);
        let remove =
            Request::RemoveRunner { market: fixed, runner: RunnerId(1), factor: 0, reference: reference("out") };
        assert_eq!(client.call_detailed(remove).await, Err(ApiError::Refused(Refusal::RemovalNotAllowed).into()));
        for (request, cancelled) in [
            (place("a", Side::Lay, 300), None),
            (place("b", Side::Back, 300), Some((id(2), vec![id(1)]))),
            (place("c", Side::Lay, 200), None),
            (
                Request::Replace { account, market, order: id(3), price: 300, reference: reference("d") },
                Some((id(4), vec![id(2)])),
            ),
        ] {
            let (_, details) = client.call_detailed(request).await.unwrap();
            assert_eq!(details.self_cancelled, cancelled.into_iter().collect());
        }
    }
    let placed = ctl(&cluster, &format!("orders place {market} --account 1 --runner 1 --back 1.00 --price 3.00"));
    assert!(placed.contains(&format!("self-trade: {}.", id(4))), "{placed}");
}

#[tokio::test]
async fn only_an_uncovered_market_leaves_a_debt_and_the_audit_warns_of_it() {
    let cluster = start(1, &[]).await;
    let client = &clients(&cluster)[0];
    let json =
        |line: &str| serde_json::from_str::<serde_json::Value>(&ctl(&cluster, &format!("--json {line}"))).unwrap();
    for (policy, first, owes) in [("covered", 1, false), ("uncovered", 3, true)] {
        let (backer, layer) = (account(client, first).await, account(client, first + 1).await);
        let created = json(&format!(
            "markets create --event {first} --name race --runner a --runner b --runner c --open --non-runners {policy}"
        ));
        assert_eq!(created["non_runners"], policy.to_uppercase());
        let market = &created["market"];
        for runner in 1..=3 {
            for (account, side) in [(layer, "lay"), (backer, "back")] {
                json(&format!(
                    "orders place {market} --account {account} --runner {runner} --{side} 10.00 --price 3.00"
                ));
            }
        }
        let Ok(Response::Account(wallet)) = client.call(Request::GetAccount { account: layer }).await else { panic!() };
        json(&format!("accounts withdraw {layer} {}", wallet.available));
        json(&format!("markets remove-runner {market} 3 --factor 20"));
        assert_eq!(json("ledger audit")["warnings"].as_array().unwrap().len(), usize::from(owes));
        assert_eq!(ctl(&cluster, "ledger audit").contains("Warning: Accounts owe 4.00 "), owes);
    }
}
