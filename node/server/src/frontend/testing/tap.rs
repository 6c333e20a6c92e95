//! Sits between the front ends and the exchange.

use std::{
    collections::VecDeque,
    future::ready,
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
};

use futures::future::BoxFuture;
use stakehold_actors::{
    api::{ApiError, Call, Details, Principal, Response, stats::ClusterStats},
    domain::{
        customers::login::{LoginOutcome, LoginRequest},
        oversight::{AdminOutcome, AdminRequest},
        types::{AccountId, MarketId},
    },
};
use stakehold_raft::Cells;
use tokio::sync::watch;

use super::{Counting, MARKET, exchange, feed::ScriptedFeed, journal::Journal, samples};
use crate::{
    frontend::service::{
        auth::{self, TokenHash},
        backend::{Backend, Gauges, JournalSource, MarketFeed},
    },
    server::gateway::Gateway,
};

type Outcome = Result<(Response, Details), ApiError>;

/// A backend that records calls and passes them on to a real exchange, unless a test has injected something else.
pub struct Tap {
    gateway: Gateway,
    pub calls: Mutex<Vec<Call>>,
    /// Outcomes of the next calls. With `None`, the exchange answers.
    next: Mutex<VecDeque<Option<Outcome>>>,
    /// Calls wait while it is set.
    held: watch::Sender<bool>,
    pub lease: Mutex<Lease>,
    /// Logins cannot be read or changed, as if their cell had no leader.
    pub are_logins_down: AtomicBool,
    /// The node is not ready, and its metrics are the [sample's](samples::gauges).
    is_troubled: AtomicBool,
    feed: OnceLock<ScriptedFeed>,
    pub journal: Arc<Journal>,
}

/// State of the token lease.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Lease {
    Held,
    Lost,
    /// Waiting regains the lease and reveals that this principal's tokens were revoked.
    BackWithout(Principal),
}

impl Tap {
    pub async fn start() -> Arc<Self> {
        let exchange = exchange::start().await;
        Arc::new(Self {
            journal: Arc::new(Journal::new(Gateway(Arc::clone(&exchange)))),
            gateway: Gateway(exchange),
            calls: Mutex::default(),
            next: Mutex::default(),
            held: watch::Sender::new(false),
            lease: Mutex::new(Lease::Held),
            are_logins_down: AtomicBool::new(false),
            is_troubled: AtomicBool::new(false),
            feed: OnceLock::new(),
        })
    }

    /// Answers the next call in place of the exchange, with the [sample details](samples::details).
    pub fn answer_next(&self, answer: Result<Response, ApiError>) {
        self.answer_after(0, answer);
    }

    /// As [`Self::answer_next`], after the exchange has served `calls` calls.
    pub fn answer_after(&self, calls: usize, answer: Result<Response, ApiError>) {
        let outcome = answer.map(|response| {
            let details = samples::details(&response);
            (response, details)
        });
        *self.next.lock().unwrap() = std::iter::repeat_n(None, calls).chain([Some(outcome)]).collect();
    }

    pub fn last(&self) -> Call {
        self.calls.lock().unwrap().last().cloned().expect("no call came")
    }

    pub fn last_write(&self) -> Call {
        self.calls.lock().unwrap().iter().rfind(|call| !call.request.is_read()).cloned().expect("no write came")
    }

    pub fn asked(&self) -> usize {
        self.calls.lock().unwrap().len()
    }

    pub fn hold(&self, held: bool) {
        self.held.send_replace(held);
    }

    pub fn make_trouble(&self) {
        self.is_troubled.store(true, Relaxed);
    }

    /// From the first call on, new feeds of [`MARKET`] follow this script instead of the exchange.
    pub fn scripted_feed(&self) -> &ScriptedFeed {
        self.feed.get_or_init(ScriptedFeed::default)
    }

    /// The account need not exist.
    pub async fn new_token(&self, account: AccountId) -> String {
        let principal = Principal::Account(account);
        let token = auth::new_token(principal, &Counting(AtomicU64::new(account.0 << 8)));
        self.gateway.0.create_token(principal, TokenHash::of(&token).0).await.unwrap();
        token
    }
}

impl Backend for Tap {
    fn call(&self, call: Call, reason: &str) -> BoxFuture<'static, Outcome> {
        self.calls.lock().unwrap().push(call.clone());
        let outcome = match self.next.lock().unwrap().pop_front().flatten() {
            Some(injected) => Box::pin(ready(injected)),
            None => self.gateway.call(call, reason),
        };
        let mut held = self.held.subscribe();
        Box::pin(async move {
            let _ = held.wait_for(|held| !held).await;
            outcome.await
        })
    }

    fn feed(&self, market: MarketId) -> BoxFuture<'static, Result<MarketFeed, ApiError>> {
        self.feed.get().filter(|_| market == MARKET).map_or_else(|| self.gateway.feed(market), ScriptedFeed::open)
    }

    fn journal(&self) -> Option<Arc<dyn JournalSource>> {
        Some(self.journal.clone())
    }

    fn login(&self, request: LoginRequest) -> BoxFuture<'_, Result<LoginOutcome, ApiError>> {
        match self.are_logins_down.load(Relaxed) {
            true => Box::pin(ready(Err(ApiError::Unavailable))),
            false => self.gateway.login(request),
        }
    }

    fn admin(&self, request: AdminRequest) -> BoxFuture<'_, Result<AdminOutcome, ApiError>> {
        self.gateway.admin(request)
    }

    fn cells(&self) -> Option<Cells> {
        self.gateway.cells()
    }

    fn stats(&self, seconds: u64) -> BoxFuture<'_, Result<ClusterStats, ApiError>> {
        self.gateway.stats(seconds)
    }

    fn ticket_key(&self) -> Option<[u8; 32]> {
        self.gateway.ticket_key()
    }

    fn ensure_ticket_key(&self) -> BoxFuture<'_, Result<[u8; 32], ApiError>> {
        self.gateway.ensure_ticket_key()
    }

    fn principal(&self, token_hash: &[u8; 32]) -> Option<Principal> {
        self.gateway.principal(token_hash)
    }

    fn has_token_lease(&self) -> bool {
        *self.lease.lock().unwrap() == Lease::Held
    }

    fn wait_for_token_lease(&self) -> BoxFuture<'static, Result<(), ApiError>> {
        match *self.lease.lock().unwrap() {
            Lease::Held => Box::pin(ready(Ok(()))),
            Lease::Lost => Box::pin(ready(Err(ApiError::Unavailable))),
            Lease::BackWithout(principal) => self.revoke_tokens(principal, None),
        }
    }

    fn issue_token(
        &self,
        principal: Principal,
        hash: [u8; 32],
        by: [u8; 32],
    ) -> BoxFuture<'static, Result<(), ApiError>> {
        self.gateway.issue_token(principal, hash, by)
    }

    fn revoke_tokens(&self, principal: Principal, but: Option<[u8; 32]>) -> BoxFuture<'static, Result<(), ApiError>> {
        self.gateway.revoke_tokens(principal, but)
    }

    fn ready(&self) -> Result<(), String> {
        if self.is_troubled.load(Relaxed) { Err("Two cells have no leader yet.".into()) } else { Ok(()) }
    }

    fn live(&self) -> bool {
        self.gateway.live()
    }

    fn actor_restarts(&self) -> Vec<(&'static str, u64)> {
        if self.is_troubled.load(Relaxed) { vec![("market", 2), ("wallet", 0)] } else { self.gateway.actor_restarts() }
    }

    fn gauges(&self) -> Gauges {
        if self.is_troubled.load(Relaxed) { samples::gauges() } else { self.gateway.gauges() }
    }
}
