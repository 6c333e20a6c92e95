//! Starts a one-node exchange with one cell, on a disk in memory.

use std::{sync::Arc, time::Duration};

use stakehold_actors::{
    api::{Call, NewOrder, Principal, Request, Response},
    domain::{
        cell::Cell,
        ordering::order_details::OrderRefs,
        past::format,
        types::{AccountId, Minor, Reference, RunnerId, Side},
    },
    shell::{
        Exchange, Limits,
        kernel::{Kernel, Record},
    },
};
use stakehold_raft::{
    CellId, Cells, HostConfig, NodeId,
    disk::MemDisk,
    seam::{Clock, World},
};
use tokio::time::{Instant, sleep};

use super::{ADA, ADA_TOKEN, Counting, MARKET, OPERATOR_TOKEN, ORDER, START_MS, journal::CLUSTER, samples};
use crate::{
    frontend::service::auth::TokenHash, identity::founding::token_hash, server::seed::NoPeers, sys::world::NodeFate,
};

/// The other side of Ada's bet. It also offers 10.00 at 3.00 to those who back runner 1.
const LAYER: AccountId = AccountId(9);

/// The time of day stands still, so that no deadline passes on a slow machine.
struct Stopped(Instant);

impl Clock for Stopped {
    fn now_ms(&self) -> u64 {
        START_MS
    }

    fn monotonic_ns(&self) -> u64 {
        self.0.elapsed().as_nanos() as u64
    }
}

/// The exchange's tasks run on the caller's runtime, and end with it.
pub async fn start() -> Arc<Exchange> {
    let node = NodeId(1);
    let world = World {
        node,
        clock: Arc::new(Stopped(Instant::now())),
        entropy: Arc::new(Counting::default()),
        disk: Arc::new(MemDisk::new(1).boot()),
        net: Arc::new(NoPeers),
        fate: Arc::new(NodeFate::new().0),
    };
    let config = HostConfig {
        extra: vec![CellId::META],
        oldest_format: format::OLDEST_SERVED,
        format: format::NEWEST,
        segment_bytes: 1 << 20,
        reserve_bytes: 1 << 20,
        ..HostConfig::new(Cells::new(1).unwrap(), [node])
    };
    let (kernel, _) = Kernel::start(world, config, Limits::default(), Cell::new).await.unwrap();
    let operator_token_hash = token_hash(OPERATOR_TOKEN);
    kernel
        .settle(&Record { operator_token_hash, cluster: CLUSTER.into(), members: [(node, String::new())].into() })
        .await;
    while !kernel.exchange.has_format(format::NEWEST) {
        sleep(Duration::from_millis(1)).await;
    }
    populate(&kernel.exchange).await;
    kernel.exchange
}

async fn populate(exchange: &Arc<Exchange>) {
    let call = async |request| {
        let call =
            Call { principal: Principal::Operator, request_id: 0, good_until: exchange.usual_deadline(), request };
        exchange.call(call, "").await.unwrap().0
    };
    let reference = |text: &str| Reference::new(text).unwrap();
    for (account, name) in [(ADA, "Ada"), (LAYER, "Cy")] {
        call(Request::CreateAccount { account, name: name.into() }).await;
        call(Request::Deposit { account, amount: Minor(11_000), reference: reference("opening") }).await;
    }
    exchange.create_token(Principal::Account(ADA), TokenHash::of(ADA_TOKEN).0).await.unwrap();
    let definition = Box::new(samples::market_view().definition);
    call(Request::CreateMarket { definition, reference: reference("market") }).await;
    call(Request::OpenMarket { market: MARKET }).await;
    let place = async |account, side, price: u32, size| {
        let refs = OrderRefs { order_ref: Some(reference("o-1")), strategy_ref: None };
        let orders = vec![(NewOrder::plain(RunnerId(1), side, price, Minor(size)), refs)];
        let placed = call(Request::place(account, MARKET, reference(&format!("at-{price}")), orders, None)).await;
        let Response::Placed { mut reports, .. } = placed else { panic!("{placed:?}") };
        reports.remove(0).outcome.unwrap().order
    };
    place(LAYER, Side::Lay, 355, 300).await;
    assert_eq!(place(ADA, Side::Back, 350, 1_000).await, ORDER);
    place(LAYER, Side::Lay, 300, 1_000).await;
}
