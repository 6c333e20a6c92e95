//! Integration tests of the exchange on Raft, with several nodes in one process. Bets are funded across cells, matched
//! and settled through any node, while nodes crash.

mod all_markets;
mod archive;
mod audits;
mod bet_delay;
mod calls;
mod capacity;
mod catalogue;
mod exact_funds;
mod fairness;
mod filed_markets;
mod final_markets;
mod leaders;
mod old_peers;
mod outages;
mod products;
mod statements;
mod supervision;
mod support;
mod tokens;

use std::time::Duration;

use stakehold_actors::{
    api::{
        AccountView, ApiError, BookView, CancelOrder, NewOrder, PlaceReport, Principal, Request, Response, WhichOrder,
    },
    domain::types::{
        AccountId, EventId, MarketDefinition, MarketId, MarketResult, Minor, Reference, Refusal, RunnerId, Side,
        WinFraction,
    },
    shell::{FeedEvent, MarketFeed},
};
use stakehold_raft::{Cells, disk::Faults, ids::kind};
use support::Cluster;
use tokio::time::Instant;

fn reference(text: &str) -> Reference {
    Reference::new(text).unwrap()
}

fn definition(event: u64) -> Box<MarketDefinition> {
    Box::new(MarketDefinition::win(EventId(event), "The 3.30", (1..=3).map(|id| (id, format!("Runner {id}")))))
}

fn order(runner: u64, side: Side, price: u32, size: i64) -> NewOrder {
    NewOrder::plain(RunnerId(runner), side, price, Minor(size))
}

fn winner(runner: u64) -> MarketResult {
    let fraction = |id| WinFraction { numerator: u32::from(id == runner), denominator: 1 };
    MarketResult::Fractions((1..=3).map(|id| (RunnerId(id), fraction(id))).collect())
}

async fn account(cluster: &Cluster, account: u64, money: i64) -> AccountId {
    let account = AccountId(account);
    cluster.call(1, Request::CreateAccount { account, name: format!("account {account}") }).await.expect("created");
    let deposit = Request::Deposit { account, amount: Minor(money), reference: reference("opening") };
    cluster.call(2, deposit).await.expect("deposited");
    account
}

async fn market(cluster: &Cluster, event: u64) -> MarketId {
    let create =
        Request::CreateMarket { definition: definition(event), reference: reference(&format!("market-{event}")) };
    let Ok(Response::Market(view)) = cluster.call(3, create).await else { panic!("a market") };
    let market = view.summary.market;
    cluster.call(1, Request::OpenMarket { market }).await.expect("opens");
    market
}

async fn place(
    cluster: &Cluster,
    node: u16,
    account: AccountId,
    market: MarketId,
    name: &str,
    order: NewOrder,
) -> PlaceReport {
    let request = Request::Place { account, market, reference: reference(name), orders: vec![order] };
    match cluster.call(node, request).await {
        Ok(Response::Placed { mut reports, .. }) => reports.remove(0),
        other => panic!("{other:?}"),
    }
}

async fn wallet(cluster: &Cluster, account: AccountId) -> AccountView {
    match cluster.call(2, Request::GetAccount { account }).await {
        Ok(Response::Account(view)) => view,
        other => panic!("{other:?}"),
    }
}

async fn book(cluster: &Cluster, node: u16, market: MarketId) -> BookView {
    match cluster.call(node, Request::Book { market }).await {
        Ok(Response::Book(book)) => book,
        other => panic!("{other:?}"),
    }
}

/// Retries `look` after every effect or leader change until it returns a value. Panics after `seconds`.
async fn until<T>(cluster: &Cluster, seconds: u64, what: &str, look: impl AsyncFn() -> Option<T>) -> T {
    let looking = async {
        loop {
            let next_event = cluster.next_event();
            if let Some(found) = look().await {
                return found;
            }
            next_event.await;
        }
    };
    tokio::time::timeout(Duration::from_secs(seconds), looking).await.unwrap_or_else(|_| panic!("not in time: {what}"))
}

async fn assert_audit_is_zero(cluster: &Cluster) {
    match cluster.call(3, Request::Audit).await {
        Ok(Response::Audit(audit)) => {
            assert!(audit.conserved && audit.problems.is_empty(), "{audit:?}");
        }
        other => panic!("{other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn a_bet_is_funded_matched_settled_and_paid_across_cells() {
    let cluster = Cluster::start(4).await;
    let back = account(&cluster, 11, 10_000).await;
    let lay = account(&cluster, 12, 10_000).await;
    let market = market(&cluster, 7).await;

    let rested = place(&cluster, 1, lay, market, "l1", order(1, Side::Lay, 300, 1_000)).await.outcome.expect("rests");
    assert_eq!((rested.matched, rested.remaining), (Minor::ZERO, Minor(1_000)));
    assert_eq!(wallet(&cluster, lay).await.available, Minor(8_000));
    assert_eq!(book(&cluster, 2, market).await.runners[0].to_back, [(300, Minor(1_000))]);

    let matched =
        place(&cluster, 3, back, market, "b1", order(1, Side::Back, 300, 1_000)).await.outcome.expect("matches");
    assert_eq!(matched.matched, Minor(1_000));
    assert_eq!(wallet(&cluster, back).await.available, Minor(9_000));
    assert_audit_is_zero(&cluster).await;

    cluster.call(1, Request::SuspendMarket { market }).await.expect("suspends");
    let settle = Request::Settle { market, result: winner(1), reference: reference("result") };
    cluster.call(2, settle).await.expect("settles");
    // 1000 at 3.00 wins 2000, less 5 %.
    let paid = async || (wallet(&cluster, back).await.available == Minor(11_900)).then_some(());
    until(&cluster, 2, "the winner is paid", paid).await;
    assert_eq!(wallet(&cluster, lay).await.available, Minor(8_000));
    assert_audit_is_zero(&cluster).await;
}

#[tokio::test(start_paused = true)]
async fn cap_and_discount_answer_with_the_account() {
    let cluster = Cluster::start(4).await;
    let ada = account(&cluster, 11, 1_000).await;
    let cap = Request::SetAccountCap { account: ada, cap: Some(Minor(500)), reference: reference("cap") };
    let discount = Request::SetAccountDiscount { account: ada, discount_bp: 2_500, reference: reference("discount") };
    for (node, request) in [(1, cap), (2, discount)] {
        let answer = cluster.call(node, request).await;
        assert!(matches!(&answer, Ok(Response::Account(view)) if view.account == ada), "{answer:?}");
    }
    let view = wallet(&cluster, ada).await;
    assert_eq!((view.cap, view.discount_bp), (Some(Minor(500)), 2_500));
}

#[tokio::test(start_paused = true)]
async fn accounts_are_listed_by_their_numbers_whatever_their_cells() {
    let cluster = Cluster::start(4).await;
    let mut numbers = [17, 5, 1_029, 3_000_000_000, 2, 900, 44, 6];
    for number in numbers {
        account(&cluster, number, 1_000).await;
    }
    let market = market(&cluster, 7).await;
    place(&cluster, 1, AccountId(5), market, "b", order(1, Side::Back, 300, 400)).await.outcome.expect("rests");
    let mut listed: Vec<(AccountId, Minor, Minor)> = Vec::new();
    for (node, length) in [(1, 3), (2, 3), (3, 2), (1, 0)] {
        let after = listed.last().map(|(account, ..)| *account);
        match cluster.call(node, Request::ListAccounts { after, limit: 3 }).await {
            Ok(Response::Accounts(page)) => {
                assert_eq!(page.len(), length, "{page:?}");
                listed.extend(page.into_iter().map(|one| (one.account, one.available, one.in_markets)));
            }
            other => panic!("{other:?}"),
        }
    }
    numbers.sort_unstable();
    let expected = numbers.map(|number| {
        let there = Minor(if number == 5 { 400 } else { 0 });
        (AccountId(number), Minor(1_000) - there, there)
    });
    assert_eq!(listed, expected);
}

#[tokio::test(start_paused = true)]
async fn a_page_of_accounts_is_whole_where_one_cell_has_most_of_them() {
    let (cluster, cells) = (Cluster::start(4).await, Cells::new(4).unwrap());
    let of = |cell: u16, count: usize| {
        (1_u64..).filter(move |number| cells.cell_of(kind::ACCOUNT, *number).0 == cell).take(count)
    };
    let mut numbers: Vec<u64> = of(0, 45).chain(of(1, 5)).collect();
    for number in &numbers {
        let create = Request::CreateAccount { account: AccountId(*number), name: "Ada".into() };
        cluster.call(1, create).await.expect("created");
    }
    numbers.sort_unstable();
    match cluster.call(1, Request::ListAccounts { after: None, limit: 50 }).await {
        Ok(Response::Accounts(page)) => assert!(page.iter().map(|one| one.account.0).eq(numbers), "{page:?}"),
        other => panic!("{other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn the_orders_of_a_call_are_carried_out_in_its_order() {
    let cluster = Cluster::start(4).await;
    let other = account(&cluster, 12, 100_000).await;
    for event in 0..4 {
        let ada = account(&cluster, 20 + event, 100_000).await;
        let market = market(&cluster, event + 1).await;
        place(&cluster, 1, other, market, "l", order(1, Side::Lay, 300, 1_000)).await.outcome.expect("rests");
        place(&cluster, 1, ada, market, "b", order(1, Side::Back, 300, 1_000)).await.outcome.expect("matches");
        // The second hedges what is matched and needs no money; those around it do.
        let orders = vec![
            order(2, Side::Back, 500, 700),
            order(1, Side::Lay, 200, 100),
            order(3, Side::Back, 400, 900),
            order(1, Side::Lay, 210, 100),
        ];
        let request = Request::Place { account: ada, market, reference: reference("four"), orders };
        let Ok(Response::Placed { reports, .. }) = cluster.call(2, request).await else { panic!("placed") };
        let numbers: Vec<_> = reports.into_iter().map(|report| report.outcome.expect("accepted").order).collect();
        assert!(numbers.is_sorted(), "{numbers:?}");
    }
    assert_audit_is_zero(&cluster).await;
}

/// Each order's funding is estimated while the earlier ones are still in flight.
#[tokio::test(start_paused = true)]
async fn the_orders_of_a_call_need_no_more_money_than_one_after_the_other() {
    let cluster = Cluster::start(4).await;
    for event in 1..=4 {
        let market = market(&cluster, event).await;
        // Whatever wins, laying all three loses 3,000 at the most, less the stakes on the two others.
        let orders =
            vec![order(1, Side::Lay, 200, 1_000), order(2, Side::Lay, 300, 1_000), order(3, Side::Lay, 400, 1_000)];
        let one = account(&cluster, 100 + event, 3_000).await;
        for (n, order) in orders.iter().enumerate() {
            place(&cluster, 1, one, market, &format!("{n}"), order.clone()).await.outcome.expect("paid for");
        }
        let all = account(&cluster, 200 + event, 3_000).await;
        let request = Request::Place { account: all, market, reference: reference("all"), orders };
        let Ok(Response::Placed { reports, .. }) = cluster.call(2, request).await else { panic!("placed") };
        assert!(reports.iter().all(|report| report.outcome.is_ok()), "{reports:?}");
        let paid =
            async || (wallet(&cluster, all).await.available == wallet(&cluster, one).await.available).then_some(());
        until(&cluster, 2, "what was not needed is back", paid).await;
    }
    assert_audit_is_zero(&cluster).await;
}

#[tokio::test(start_paused = true)]
async fn one_reference_has_one_effect_and_one_answer_through_every_node() {
    let cluster = Cluster::start(4).await;
    let bettor = account(&cluster, 21, 5_000).await;
    let market = market(&cluster, 8).await;
    let first = place(&cluster, 1, bettor, market, "once", order(2, Side::Back, 400, 700)).await;
    for node in 1..=3 {
        assert_eq!(place(&cluster, node, bettor, market, "once", order(2, Side::Back, 400, 700)).await, first);
    }
    let other = place(&cluster, 2, bettor, market, "once", order(2, Side::Back, 400, 800)).await;
    assert_eq!(other.outcome, Err(Refusal::ReferenceReused));
    assert_eq!(wallet(&cluster, bettor).await.available, Minor(4_300));

    let poor = place(&cluster, 2, bettor, market, "poor", order(2, Side::Back, 400, 900_000)).await;
    assert_eq!(poor.outcome, Err(Refusal::InsufficientFunds));
    let request = Request::Deposit { account: bettor, amount: Minor(1_000_000), reference: reference("later") };
    cluster.call(1, request).await.expect("deposited");
    let again = place(&cluster, 3, bettor, market, "poor", order(2, Side::Back, 400, 900_000)).await;
    assert_eq!(again.outcome, Err(Refusal::InsufficientFunds), "a refusal is remembered");
    assert_audit_is_zero(&cluster).await;
}

#[tokio::test(start_paused = true)]
async fn a_longer_batch_under_a_used_reference_places_nothing() {
    let cluster = Cluster::start(4).await;
    let (account, market) = (account(&cluster, 21, 5_000).await, market(&cluster, 8).await);
    let call = async |text: &str, sizes: &[i64]| {
        let orders = sizes.iter().map(|size| order(2, Side::Back, 400, *size)).collect();
        let request = Request::Place { account, market, reference: reference(text), orders };
        let Ok(Response::Placed { reports, .. }) = cluster.call(1, request).await else { panic!("placed") };
        reports.into_iter().map(|report| report.outcome.err()).collect::<Vec<_>>()
    };
    let reused = Some(Refusal::ReferenceReused);

    assert_eq!(call("stored", &[300, 400]).await, [None, None]);
    assert_eq!(call("stored", &[301, 400, 500]).await, [reused, None, reused]);
    assert_eq!(call("stored", &[300, 401, 500]).await, [None, reused, reused]);

    let (first, second) = tokio::join!(biased; call("in-flight", &[200]), call("in-flight", &[201, 500]));
    assert_eq!((first, second), (vec![None], vec![reused, reused]));
    assert_eq!(wallet(&cluster, account).await.available, Minor(4_100));
}

#[tokio::test(start_paused = true)]
async fn a_cancel_gives_the_money_back_before_it_answers() {
    let cluster = Cluster::start(4).await;
    let bettor = account(&cluster, 31, 5_000).await;
    let market = market(&cluster, 9).await;
    place(&cluster, 1, bettor, market, "a", order(1, Side::Back, 400, 1_000)).await.outcome.expect("rests");
    let cancel = CancelOrder { which: WhichOrder::Reference(reference("a"), 0), reduction: Some(Minor(400)) };
    match cluster.call(2, Request::Cancel { account: bettor, market, orders: vec![cancel] }).await {
        Ok(Response::Cancelled { reports, funds_pending }) => {
            assert_eq!(reports[0].outcome, Ok(Minor(400)));
            assert!(!funds_pending);
        }
        other => panic!("{other:?}"),
    }
    assert_eq!(wallet(&cluster, bettor).await.available, Minor(4_400));
}

#[tokio::test(start_paused = true)]
async fn an_account_touches_only_its_own() {
    let cluster = Cluster::start(4).await;
    let (mine, other) = (account(&cluster, 41, 5_000).await, account(&cluster, 42, 5_000).await);
    let market = market(&cluster, 10).await;
    let me = Principal::Account(mine);
    for request in [
        Request::GetAccount { account: other },
        Request::Withdraw { account: other, amount: Minor(1), reference: reference("theirs") },
        Request::Deposit { account: mine, amount: Minor(1), reference: reference("x") },
        Request::CancelAll { account: other, market: Some(market) },
        Request::SuspendMarket { market },
        Request::Audit,
    ] {
        assert_eq!(cluster.call_as(me, 1, request).await, Err(ApiError::Forbidden));
    }
    assert!(cluster.call_as(me, 1, Request::GetAccount { account: mine }).await.is_ok());
    let out = Request::Withdraw { account: mine, amount: Minor(1), reference: reference("mine") };
    assert!(cluster.call_as(me, 1, out).await.is_ok(), "its own money is its own");
}

#[tokio::test(start_paused = true)]
async fn a_feed_from_any_replica_rebuilds_the_book() {
    let cluster = Cluster::start(4).await;
    let (a, b) = (account(&cluster, 51, 900_000).await, account(&cluster, 52, 900_000).await);
    let market = market(&cluster, 11).await;
    let leader = cluster.leader(stakehold_raft::CellId(market.cell().unwrap())).expect("a leader");
    let follower = (1..=3).find(|node| *node != leader).unwrap();
    let mut feed = cluster.exchange(follower).feed(market).expect("a feed");
    let Some(FeedEvent::Image(image)) = feed.next().await else { panic!("an image first") };
    let mut sequence = image.sequence;
    for n in 0..60u32 {
        let (bettor, side) = if n % 2 == 0 { (a, Side::Back) } else { (b, Side::Lay) };
        let order = order(1 + u64::from(n % 3), side, 200 + 2 * (n * 7 % 11), 200 + i64::from(n));
        place(&cluster, 1 + (n % 3) as u16, bettor, market, &format!("o{n}"), order).await.outcome.expect("accepted");
    }
    let target = book(&cluster, leader, market).await;
    let mut last = None;
    while sequence < target.sequence {
        match feed.next().await {
            Some(FeedEvent::Delta(delta)) => {
                assert_eq!(delta.sequence, sequence + 1);
                sequence = delta.sequence;
                last = Some(delta);
            }
            Some(FeedEvent::Image(image)) => sequence = image.sequence,
            None => panic!("the feed ended"),
        }
    }
    assert!(last.is_some());
    assert_audit_is_zero(&cluster).await;
}

/// Reads the feed up to sequence `last`, tracking the position in `seen`.
async fn follow((feed, seen): &mut (MarketFeed, Option<u64>), last: u64) {
    while seen.is_none_or(|seen| seen < last) {
        match feed.next().await.expect("the feed goes on") {
            FeedEvent::Image(image) => *seen = Some(image.sequence),
            FeedEvent::Delta(delta) => {
                assert_eq!(seen.map(|seen| seen + 1), Some(delta.sequence), "an image first, and no gap");
                *seen = Some(delta.sequence);
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_order_for_a_market_that_is_not_there_leaves_nothing_behind() {
    let cluster = Cluster::start(4).await;
    let bettor = account(&cluster, 61, 5_000).await;
    let first = market(&cluster, 11).await;
    let second = MarketId::new(first.cell().unwrap(), first.number().unwrap() + 1);
    let bet = || place(&cluster, 2, bettor, second, "early", order(1, Side::Back, 300, 100));
    assert_eq!(bet().await.outcome, Err(Refusal::UnknownMarket));
    let create = Request::CreateMarket { definition: definition(11), reference: reference("second") };
    match cluster.call(1, create).await {
        Ok(Response::Market(view)) => assert_eq!(view.summary.market, second),
        other => panic!("{other:?}"),
    }
    cluster.call(1, Request::OpenMarket { market: second }).await.expect("opens");
    assert!(bet().await.outcome.is_ok(), "the refusal was not stored");
}

#[tokio::test(start_paused = true)]
async fn a_node_without_a_replica_relays_a_markets_feed() {
    let mut cluster = Cluster::of(5, 4).await;
    let (a, b) = (account(&cluster, 51, 900_000).await, account(&cluster, 52, 900_000).await);
    let market = market(&cluster, 11).await;
    let cell = stakehold_raft::CellId(market.cell().unwrap());
    let outside: Vec<u16> = (1..=5).filter(|node| !cluster.holds(*node, cell)).collect();
    assert_eq!(outside.len(), 2, "three of five have a replica");
    let unknown = MarketId::new(cell.0, 99);
    let mut nothing = cluster.exchange(outside[0]).feed(unknown).expect("the error comes with the first image");
    assert_eq!(nothing.image().await.err(), Some(ApiError::Refused(Refusal::UnknownMarket)));
    // Cell 4 is the first that does not exist.
    let nowhere = Request::Book { market: MarketId::new(4, 1) };
    let asked = Instant::now();
    assert_eq!(cluster.call(1, nowhere).await, Err(ApiError::Refused(Refusal::UnknownMarket)));
    assert_eq!(asked.elapsed(), Duration::ZERO, "the gateway answers locally");

    let feed = |node: u16| (cluster.exchange(node).feed(market).expect("a feed"), None);
    // Two subscribers on one node share a relay.
    let mut feeds = [feed(outside[0]), feed(outside[0]), feed(outside[1])];
    let mut placed = 0;
    let mut bet = async |cluster: &Cluster, count: u32| {
        for n in placed..placed + count {
            let (bettor, side) = if n % 2 == 0 { (a, Side::Back) } else { (b, Side::Lay) };
            let order = order(1 + u64::from(n % 3), side, 200 + 2 * (n * 7 % 11), 200 + i64::from(n));
            place(cluster, outside[0], bettor, market, &format!("o{n}"), order).await.outcome.expect("accepted");
        }
        placed += count;
        book(cluster, outside[0], market).await.sequence
    };
    follow(&mut feeds[0], 1).await;
    let last = bet(&cluster, 30).await;
    for feed in &mut feeds {
        follow(feed, last).await;
    }
    // The relay fails over, whichever replica crashes.
    let replicas: Vec<u16> = (1..=5).filter(|node| cluster.holds(*node, cell)).collect();
    for node in replicas {
        cluster.crash(node).await;
        until(&cluster, 10, "the cell has a leader", async || cluster.leader(cell)).await;
        let last = bet(&cluster, 10).await;
        for feed in &mut feeds {
            follow(feed, last).await;
        }
        cluster.boot(node).await;
    }
    assert_audit_is_zero(&cluster).await;
}

#[tokio::test(start_paused = true)]
async fn nothing_is_lost_or_doubled_when_leaders_die_in_the_middle() {
    let mut cluster = Cluster::start(4).await;
    let accounts = [
        account(&cluster, 61, 1_000_000).await,
        account(&cluster, 62, 1_000_000).await,
        account(&cluster, 63, 1_000_000).await,
    ];
    let market = market(&cluster, 12).await;
    let cell = stakehold_raft::CellId(market.cell().unwrap());
    let mut answers = Vec::new();
    for round in 0..12u32 {
        let leader = until(&cluster, 10, "the cell has a leader", async || cluster.leader(cell)).await;
        let through = (1..=3).find(|node| *node != leader).unwrap();
        for n in 0..10u32 {
            let bettor = accounts[(n % 3) as usize];
            let side = if n % 2 == 0 { Side::Back } else { Side::Lay };
            let order = order(1 + u64::from(n % 3), side, 200 + 2 * (n % 7), 300);
            let name = format!("r{round}-{n}");
            let report = place(&cluster, through, bettor, market, &name, order.clone()).await;
            answers.push((bettor, name, order, report));
        }
        cluster.crash(leader).await;
        // Retries through a survivor return the original verdicts.
        for (bettor, name, order, report) in answers.iter().rev().take(10) {
            assert_eq!(&place(&cluster, through, *bettor, market, name, order.clone()).await, report);
        }
        cluster.boot(leader).await;
    }
    assert_audit_is_zero(&cluster).await;
    let placed = answers.iter().filter(|(.., report)| report.outcome.is_ok()).count();
    let mut listed = 0;
    for bettor in accounts {
        match cluster.call(1, Request::ListOrders { account: bettor, market: None }).await {
            Ok(Response::Orders(orders)) => listed += orders.len(),
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(listed, placed);
}

/// Returns a call's result and its duration in seconds.
async fn timed(cluster: &Cluster, node: u16, request: Request) -> (Result<Response, ApiError>, u64) {
    let asked = Instant::now();
    (cluster.call(node, request).await, asked.elapsed().as_secs())
}

#[tokio::test(start_paused = true)]
async fn without_a_quorum_calls_wait_for_an_election_and_then_no_longer() {
    let mut cluster = Cluster::start(4).await;
    let mut accounts = Vec::new();
    for number in 71..79 {
        accounts.push(account(&cluster, number, 100).await);
    }
    let cell = |account: &AccountId| Cells::new(4).unwrap().cell_of(kind::ACCOUNT, account.0);
    let led_here = accounts.iter().position(|account| cluster.leader(cell(account)) == Some(1)).expect("one of them");
    // The first account's cell is led by the surviving node.
    accounts.swap(0, led_here);
    cluster.crash(2).await;
    cluster.crash(3).await;
    let deposit = |account: &AccountId, name: &str| Request::Deposit {
        account: *account,
        amount: Minor(10),
        reference: reference(name),
    };
    // A leader that has not noticed the loss of its quorum accepts the call, whose outcome is then unknown. A call to a
    // leaderless cell waits for an election.
    let led_elsewhere = accounts.iter().find(|account| cell(account) != cell(&accounts[0])).expect("one of them");
    let (taken_in, waited) = tokio::join!(
        cluster.call(1, deposit(&accounts[0], "first")),
        timed(&cluster, 1, deposit(led_elsewhere, "first")),
    );
    assert_eq!(taken_in, Err(ApiError::Unknown));
    assert_eq!(waited, (Err(ApiError::Unavailable), 3));
    for account in &accounts {
        for request in [deposit(account, "second"), Request::GetAccount { account: *account }] {
            let (answer, seconds) = timed(&cluster, 1, request).await;
            assert_eq!((answer, seconds), (Err(ApiError::Unavailable), 0), "a known outage fails fast");
        }
    }
    cluster.boot(2).await;
    cluster.boot(3).await;
    for account in &accounts {
        for name in ["first", "second", "first"] {
            assert!(matches!(cluster.call(1, deposit(account, name)).await, Ok(Response::Wallet(_))));
        }
        assert_eq!(wallet(&cluster, *account).await.available, Minor(120), "each once");
    }
    assert_audit_is_zero(&cluster).await;
}

#[tokio::test(start_paused = true)]
async fn a_full_disk_refuses_new_orders_and_lets_everything_else_through() {
    let cluster = Cluster::start(4).await;
    let ada = account(&cluster, 1, 100_000).await;
    let market = market(&cluster, 5).await;
    let resting = place(&cluster, 1, ada, market, "resting", order(1, Side::Back, 300, 1_000)).await;
    let resting = resting.outcome.expect("taken").order;
    for node in 1..=3 {
        let disk = cluster.disk(node);
        let used: usize = disk.names().iter().map(|name| disk.contents(name).unwrap().len()).sum();
        disk.set_faults(Faults { capacity: Some(used as u64), ..Faults::default() });
    }
    // Other writes fill the existing log segments.
    let new = |n: u32| Request::Place {
        account: ada,
        market,
        reference: reference(&format!("new-{n}")),
        orders: vec![order(2, Side::Back, 300, 100)],
    };
    let mut written = 0;
    let refused = loop {
        let amount = Request::Deposit { account: ada, amount: Minor(1), reference: reference(&format!("d-{written}")) };
        cluster.call(1, amount).await.unwrap_or_else(|error| panic!("deposit {written}: {error:?}"));
        written += 1;
        if written % 50 == 0
            && let Err(error) = cluster.call(1, new(written)).await
        {
            break error;
        }
        assert!(written < 5_000, "the disk never counts as full");
    };
    assert!(matches!(refused, ApiError::DiskFull { .. }), "{refused:?}");

    assert_eq!(wallet(&cluster, ada).await.owed, Minor(0), "reads are served");
    let orders = vec![CancelOrder { which: WhichOrder::Id(resting), reduction: None }];
    let cancel = cluster.call(2, Request::Cancel { account: ada, market, orders }).await;
    assert!(matches!(cancel, Ok(Response::Cancelled { .. })), "{cancel:?}");
    let settle = Request::Settle { market, result: winner(1), reference: reference("settle") };
    cluster.call(3, settle).await.expect("settles");

    for node in 1..=3 {
        cluster.disk(node).set_faults(Faults::default());
    }
    let other = self::market(&cluster, 6).await;
    let place_again = || {
        let orders = vec![order(2, Side::Back, 300, 100)];
        cluster.call(1, Request::Place { account: ada, market: other, reference: reference("room-again"), orders })
    };
    // Space is free again, so a retry after the advised delay succeeds.
    if let Err(ApiError::DiskFull { retry_after_ms }) = place_again().await {
        tokio::time::sleep(Duration::from_millis(retry_after_ms)).await;
        place_again().await.expect("the order is taken");
    }
    assert_audit_is_zero(&cluster).await;
}
