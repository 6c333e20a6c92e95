//! Adapts the node's exchange to the front ends. Contains no protocol handling or exchange rules.
//!
//! Every future and stream of the exchange [hops](hop) to the working thread, because it may spawn tasks and rely on
//! their order.

use std::{pin::pin, sync::Arc};

use futures::{FutureExt, StreamExt, TryFutureExt, future::BoxFuture, stream};
use stakehold_actors::{
    api::{
        ApiError, Call, Details, Principal, Response,
        journal::{JournalError, JournalRead},
        stats::ClusterStats,
    },
    domain::{
        customers::login::{LoginOutcome, LoginRequest},
        oversight::{AdminOutcome, AdminRequest},
        sportsbook::HouseTotals,
        types::MarketId,
    },
    shell::{Applied, Exchange, FeedEvent, bet_delay, settings::Electorate},
};
use stakehold_raft::{CellId, Cells, NodeId, journal::Page, seal::KeyUsage, topology::Topology};

use crate::{
    frontend::service::backend::{
        Backend, CellGauges, ClusterInfo, Distribution, Gauges, JournalSource, Lagged, MarketFeed,
    },
    sys::threads::hop,
};

/// Implements [`Backend`] for an [`Exchange`].
#[derive(Debug)]
pub struct Gateway(pub Arc<Exchange>);

impl Backend for Gateway {
    fn call(&self, call: Call, reason: &str) -> BoxFuture<'static, Result<(Response, Details), ApiError>> {
        let (exchange, reason) = (self.0.clone(), reason.to_owned());
        let call = hop::call(async move { bet_delay::observe(pin!(exchange.call(call, &reason))).await });
        call.map(bet_delay::pass_on).boxed()
    }

    fn feed(&self, market: MarketId) -> BoxFuture<'static, Result<MarketFeed, ApiError>> {
        let exchange = self.0.clone();
        hop::call(async move {
            let mut feed = exchange.feed(market)?;
            let image = (feed.image().await?, feed.definition());
            let deltas = stream::unfold(feed, |mut feed| async move {
                match feed.next().await? {
                    FeedEvent::Delta(delta) => Some((Ok(((*delta).clone(), feed.definition())), feed)),
                    FeedEvent::Image(_) => Some((Err(Lagged), feed)),
                }
            });
            Ok(MarketFeed { image, deltas: deltas.boxed() })
        })
        .map_ok(|MarketFeed { image, deltas }| MarketFeed { image, deltas: hop::stream(deltas) })
        .boxed()
    }

    fn journal(&self) -> Option<Arc<dyn JournalSource>> {
        Some(Arc::new(Self(self.0.clone())))
    }

    fn orders_in_memory(&self) -> Vec<(CellId, u64)> {
        self.0.orders_in_memory()
    }

    fn journal_sizes(&self) -> Vec<(CellId, u64, u64)> {
        self.0.journal_sizes()
    }

    fn topology(&self) -> Option<Arc<Topology>> {
        Some(self.0.topology())
    }

    fn key_usage(&self) -> Option<KeyUsage> {
        Some(self.0.key_usage())
    }

    fn key_usage_of(&self, node: NodeId) -> BoxFuture<'_, Option<KeyUsage>> {
        let exchange = self.0.clone();
        hop::call(async move { exchange.key_usage_of(node).await })
    }

    fn stats(&self, seconds: u64) -> BoxFuture<'_, Result<ClusterStats, ApiError>> {
        let exchange = self.0.clone();
        hop::call(async move { Ok(exchange.stats(seconds).await) })
    }

    fn login(&self, request: LoginRequest) -> BoxFuture<'_, Result<LoginOutcome, ApiError>> {
        let exchange = self.0.clone();
        hop::call(async move { exchange.login(request).await })
    }

    fn admin(&self, request: AdminRequest) -> BoxFuture<'_, Result<AdminOutcome, ApiError>> {
        let exchange = self.0.clone();
        hop::call(async move { exchange.admin(request).await })
    }

    fn cells(&self) -> Option<Cells> {
        self.0.cluster().map(|(_, cells)| cells)
    }

    fn pending_approvals(&self) -> Vec<(CellId, u64)> {
        self.0.pending_approvals()
    }

    fn withheld_offers(&self) -> Vec<(CellId, u64)> {
        self.0.withheld_offers()
    }

    fn feed_counts(&self) -> Vec<(CellId, (u64, u64))> {
        self.0.feed_counts()
    }

    fn correction_counts(&self) -> Vec<(CellId, (u64, u64))> {
        self.0.correction_counts()
    }

    fn result_counts(&self) -> Vec<(CellId, (u64, u64))> {
        self.0.result_counts()
    }

    fn moved_matches(&self) -> Vec<(CellId, u64)> {
        self.0.moved_matches()
    }

    fn identities_pending(&self) -> Vec<(CellId, u64)> {
        self.0.identities_pending()
    }

    fn house_totals(&self) -> Vec<(CellId, HouseTotals)> {
        self.0.house_totals()
    }

    fn integrity_counts(&self) -> Vec<(CellId, [u64; 3])> {
        self.0.integrity_counts()
    }

    fn settings(&self) -> Option<Arc<Applied>> {
        Some(self.0.settings())
    }

    fn has_unwatched_staff(&self) -> bool {
        self.0.has_unwatched_staff()
    }

    fn electorate(&self) -> Electorate {
        self.0.electorate()
    }

    fn ticket_key(&self) -> Option<[u8; 32]> {
        self.0.ticket_key()
    }

    fn ensure_ticket_key(&self) -> BoxFuture<'_, Result<[u8; 32], ApiError>> {
        let exchange = self.0.clone();
        hop::call(async move { exchange.ensure_ticket_key().await })
    }

    fn principal(&self, token_hash: &[u8; 32]) -> Option<Principal> {
        self.0.principal(token_hash)
    }

    fn knows_tokens(&self) -> bool {
        self.0.knows_tokens()
    }

    fn has_token_lease(&self) -> bool {
        self.0.has_token_lease()
    }

    fn wait_for_token_lease(&self) -> BoxFuture<'static, Result<(), ApiError>> {
        let exchange = self.0.clone();
        hop::call(async move { exchange.wait_for_token_lease().await })
    }

    fn issue_token(
        &self,
        principal: Principal,
        hash: [u8; 32],
        by: [u8; 32],
    ) -> BoxFuture<'static, Result<(), ApiError>> {
        let exchange = self.0.clone();
        hop::call(async move { exchange.issue_token(principal, hash, by).await })
    }

    fn revoke_tokens(&self, principal: Principal, but: Option<[u8; 32]>) -> BoxFuture<'static, Result<(), ApiError>> {
        let exchange = self.0.clone();
        hop::call(async move { exchange.revoke_tokens(principal, but).await })
    }

    fn ready(&self) -> Result<(), String> {
        self.0.ready()
    }

    fn caught_up(&self) -> Result<(), String> {
        self.0.caught_up()
    }

    fn live(&self) -> bool {
        true
    }

    fn actor_restarts(&self) -> Vec<(&'static str, u64)> {
        self.0.actor_restarts().into()
    }

    fn gauges(&self) -> Gauges {
        let load = self.0.load();
        let latency = self.0.commit_latency();
        Gauges {
            commit_latency: Distribution {
                sum_seconds: latency.sum_seconds,
                count: latency.count,
                buckets: latency.buckets,
            },
            cells: self
                .0
                .cell_gauges()
                .into_iter()
                .map(|cell| CellGauges {
                    cell: cell.cell.to_string(),
                    leads: cell.leads,
                    apply_lag: cell.apply_lag,
                    outbox_depth: cell.outbox_depth,
                    outbox_age_ms: cell.outbox_age_ms,
                    in_flight: cell.in_flight,
                    conservation: cell.conservation,
                    owed: cell.owed,
                    halted: cell.halted,
                    format: cell.format,
                })
                .collect(),
            queues: vec![
                ("calls".to_owned(), load.calls as u64),
                ("orders_in_bet_delay".to_owned(), load.delayed as u64),
                ("market_actors".to_owned(), load.markets as u64),
                ("wallet_actors".to_owned(), load.wallets as u64),
            ],
            troubles: self.0.troubles().into(),
            fsyncs: load.fsyncs,
            log_bytes: load.log_bytes,
            disk_damage: load.disk_damage,
        }
    }
}

impl JournalSource for Gateway {
    fn cluster(&self) -> Option<ClusterInfo> {
        self.0.cluster().map(|(id, cells)| ClusterInfo { id, cells })
    }

    fn read(&self, cell: CellId, read: JournalRead) -> BoxFuture<'_, Result<Page, JournalError>> {
        let exchange = self.0.clone();
        hop::call(async move { exchange.read_journal(cell, read).await })
    }
}
