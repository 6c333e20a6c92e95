//! [`Api`]: the state that front ends share, and the steps that [`RequestContext`](super::RequestContext) runs.

use std::{
    sync::{Arc, OnceLock, Weak, atomic::AtomicBool},
    time::Duration,
};

use futures::future::BoxFuture;
use hyper::header::HeaderValue;
use stakehold_actors::{
    api::{self, ApiError, Call, Details, Principal, payments::PaymentRequest},
    domain::{
        customers::protection::ProtectionChange::{Exclude, TimeOut},
        types::Flow,
    },
    shell::permitted,
};
use stakehold_raft::seam::{Clock, Entropy};
use tokio_util::sync::CancellationToken;

use super::{
    auth::{self, TokenHash},
    backend::Backend,
    backup::BackupSource,
    cached_books::CachedBooks,
    clients::OpenConnections,
    dev::NodeControl,
    effort::Efforts,
    events::Events,
    feed::Feeds,
    forecast::ForecastSource,
    founding::Founder,
    ledger_log::LogService,
    limits::{Buckets, InFlight, Limits, Permit, Share, Shares},
    login::Logins,
    mail::Notice,
    matches::NewRules,
    membership::Membership,
    metrics::Metrics,
    payments::PaymentSource,
    request_id::Ids,
    site::Site,
    unread::Unread,
    upload::Uploads,
    work::Budgets,
};
use crate::{
    config::{access::Access, origins::Origins},
    protocol::bounds,
    sys::threads::{Threads, hop},
};

/// How long authentication waits for a restarted node to catch up on issued tokens.
const TOKEN_WAIT: Duration = Duration::from_secs(2);
const TOKEN_POLL: Duration = Duration::from_millis(10);
const BUSY: ApiError = ApiError::Busy { retry_after_ms: 100 };
/// Bets leave one in this many in-flight slots free, so that a surge does not lock out cancels.
const RESERVE_ONE_IN: usize = 8;
/// Open event streams per account and node. Each can hold a page of every cell.
pub(super) const ACCOUNT_STREAMS_MAX: usize = 32;

/// Everything the front ends of one node share. See [`Api::new`].
pub struct Api {
    pub backend: Arc<dyn Backend>,
    pub clock: Arc<dyn Clock>,
    pub entropy: Arc<dyn Entropy>,
    pub limits: Limits,
    pub feeds: Feeds,
    pub(super) cached_books: CachedBooks,
    pub(super) new_rules: NewRules,
    pub(crate) events: Events,
    pub metrics: Metrics,
    pub in_flight: InFlight,
    /// Requests in flight per account.
    shares: Arc<Shares>,
    /// QUIC connections per account.
    pub connections: Arc<Shares>,
    /// Open feeds per account.
    open_feeds: Arc<Shares>,
    /// Open event streams per account.
    pub(super) open_streams: Arc<Shares>,
    pub(in crate::frontend) uploads: Uploads,
    pub unread: Unread,
    buckets: Buckets,
    pub(super) efforts: Efforts,
    /// Set by [`Api::limit_work`].
    pub(super) work: OnceLock<Budgets>,
    pub(super) logins: Logins,
    /// Set by [`Api::use_access`].
    access: OnceLock<Access>,
    pub(super) addresses: Arc<OpenConnections>,
    /// Remembers a successful [`Api::require_admin_format`].
    pub(super) admin_format_seen: AtomicBool,
    /// Ends feeds when the node drains.
    pub stop: CancellationToken,
    ids: Ids,
    this: Weak<Self>,
    /// Set by [`Api::allow_origins`].
    pub(in crate::frontend) cors_origins: OnceLock<Origins>,
    /// Set by [`Api::announce_http3`].
    pub(in crate::frontend) alt_svc: OnceLock<HeaderValue>,
    /// Set by [`Api::use_threads`].
    threads: OnceLock<Threads>,
    /// Set on a real node.
    pub(crate) membership: OnceLock<Membership>,
    /// Set only under `stakehold dev`.
    pub(crate) node_control: OnceLock<NodeControl>,
    /// Set by [`Api::use_forecast`].
    pub(super) forecast: OnceLock<Arc<dyn ForecastSource>>,
    /// Set by [`Api::use_backup`].
    pub(super) backup: OnceLock<Arc<dyn BackupSource>>,
    pub(super) ledger_log: LogService,
    /// Set by [`Api::use_site`].
    pub(super) site: OnceLock<Site>,
    /// Set by [`Api::use_payments`].
    pub(super) payments: OnceLock<Arc<dyn PaymentSource>>,
    /// Set on a real node that `stakehold serve` runs.
    pub(crate) founder: OnceLock<Box<dyn Founder>>,
}

impl std::fmt::Debug for Api {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Api").field("limits", &self.limits).finish_non_exhaustive()
    }
}

impl Api {
    /// As [`Api::new`], given the metrics, whose labels derive from the HTTP route table.
    pub(in crate::frontend) fn from_parts(
        backend: Arc<dyn Backend>,
        clock: Arc<dyn Clock>,
        entropy: Arc<dyn Entropy>,
        limits: Limits,
        stop: CancellationToken,
        metrics: Metrics,
    ) -> Arc<Self> {
        Arc::new_cyclic(|this| Self {
            this: this.clone(),
            events: Events::new(backend.journal(), metrics.streams()),
            open_streams: Shares::new(ACCOUNT_STREAMS_MAX),
            feeds: Feeds::new(Arc::clone(&backend)),
            cached_books: CachedBooks::default(),
            new_rules: NewRules::default(),
            metrics,
            in_flight: InFlight::new(limits.in_flight_max),
            shares: Shares::new(limits.in_flight_max * 3 / 4),
            connections: Shares::new(limits.connections_max / 4),
            open_feeds: Shares::new(limits.account_feeds),
            uploads: Uploads::new(&limits),
            unread: Unread::new(limits.unread_bytes_max),
            buckets: Buckets::new(limits.account_rate, limits.account_burst),
            efforts: Efforts::new(&limits),
            work: OnceLock::new(),
            logins: Logins::default(),
            access: OnceLock::new(),
            addresses: Arc::default(),
            admin_format_seen: AtomicBool::new(false),
            ids: Ids::new(entropy.next_u64()),
            cors_origins: OnceLock::new(),
            alt_svc: OnceLock::new(),
            threads: OnceLock::new(),
            membership: OnceLock::new(),
            node_control: OnceLock::new(),
            forecast: OnceLock::new(),
            backup: OnceLock::new(),
            ledger_log: LogService::default(),
            site: OnceLock::new(),
            payments: OnceLock::new(),
            founder: OnceLock::new(),
            stop,
            limits,
            backend,
            clock,
            entropy,
        })
    }

    /// Serves connections on these threads. Call this before any front end starts.
    pub(crate) fn use_threads(&self, threads: &Threads) {
        self.metrics.watch_threads(self.threads.get_or_init(|| threads.clone()));
    }

    /// Call this before any front end starts.
    pub(crate) fn use_access(&self, access: Access) {
        self.access.get_or_init(|| access);
    }

    pub(super) fn access(&self) -> &Access {
        self.access.get_or_init(Access::default)
    }

    pub(in crate::frontend) fn threads(&self) -> &Threads {
        self.threads.get_or_init(Threads::default)
    }

    /// Runs `read` on the working thread, where the backend's state cannot change meanwhile.
    pub(in crate::frontend) fn inspect<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> BoxFuture<'static, T> {
        let api = self.shared();
        hop::call(async move { read(&api) })
    }

    /// A handle for a stream that outlives its request.
    pub(crate) fn shared(&self) -> Arc<Self> {
        self.this.upgrade().expect("an `Api` exists only in its `Arc`")
    }

    /// Generates a request id.
    pub fn new_id(&self) -> u64 {
        self.ids.next()
    }

    /// Takes an in-flight slot, which is released on drop.
    ///
    /// # Errors
    /// `Busy` if the node or the account is at its limit.
    pub fn enter(&self, who: Principal) -> Result<(Permit<'_>, Option<Share>), ApiError> {
        let share = match who {
            Principal::Account(account) => Some(self.shares.enter(account, 1).ok_or(BUSY)?),
            Principal::Operator | Principal::Staff { .. } => None,
        };
        Ok((self.in_flight.enter(1).ok_or(BUSY)?, share))
    }

    /// Refuses an admitted bet whose slot is in the reserve of the node or of the account.
    pub(super) fn check_reserve(&self, who: Principal) -> Result<(), ApiError> {
        let (taken, max) = (self.in_flight.now(), self.limits.in_flight_max);
        let is_account_short = match who {
            Principal::Account(account) => self.shares.available(account) < self.shares.quota() / RESERVE_ONE_IN,
            Principal::Operator | Principal::Staff { .. } => false,
        };
        if is_account_short || taken > max - max / RESERVE_ONE_IN { Err(BUSY) } else { Ok(()) }
    }

    /// Takes one of the account's feed slots, which is released on drop. The operator has no limit.
    ///
    /// # Errors
    /// The retry delay in milliseconds, if the account is at its limit.
    pub fn enter_feed(&self, who: Principal) -> Result<Option<Share>, u64> {
        match who {
            Principal::Account(account) => self.open_feeds.enter(account, 1).map(Some).ok_or(1_000),
            Principal::Operator | Principal::Staff { .. } => Ok(None),
        }
    }

    /// Checks rights and bounds, then calls the backend with a timeout. Does not enforce rate limits, admission or the
    /// token lease.
    ///
    /// # Errors
    /// `Forbidden`, `Invalid`, the backend's error, or `Unknown` on timeout.
    pub async fn call(
        &self,
        who: Principal,
        request_id: u64,
        request: api::Request,
    ) -> Result<api::Response, ApiError> {
        self.call_because(who, request_id, request, "").await.map(|(response, _)| response)
    }

    /// As [`Api::call`], with a reason for the record of acts, and with the response's details.
    pub(super) async fn call_because(
        &self,
        who: Principal,
        request_id: u64,
        request: api::Request,
        reason: &str,
    ) -> Result<(api::Response, Details), ApiError> {
        permitted(who, &request)?;
        bounds::check(&request).map_err(ApiError::Invalid)?;
        if matches!(request, api::Request::Protect { change: TimeOut { .. } | Exclude { .. }, .. }) {
            // Every cell must be able to store the bar.
            Box::pin(self.require_admin_format()).await?;
        }
        self.metrics.count_commands(&request);
        let is_cash_out = matches!(request, api::Request::CashOut(_));
        let withdrawal = match request {
            api::Request::Withdraw { account, amount, .. }
            | api::Request::Payment(PaymentRequest::Begin { flow: Flow::Withdrawal, account, amount, .. }) => {
                Some((account, amount))
            }
            _ => None,
        };
        let good_until = self.clock.now_ms() + u64::try_from(self.limits.deadline.as_millis()).unwrap_or(10_000);
        let call_of = move |request| Call { principal: who, request_id, good_until, request };
        let call: BoxFuture<'_, _> = match self.efforts.of(who, &request) {
            Some(effort) => {
                let send = move |request| self.backend.call(call_of(request), reason);
                Box::pin(self.on_credit(effort, request, send))
            }
            None => self.backend.call(call_of(request), reason),
        };
        let outcome = tokio::time::timeout(self.limits.answer_time_max, call).await.unwrap_or(Err(ApiError::Unknown));
        if let (Some((account, amount)), Ok(_) | Err(ApiError::ApprovalRequired { .. } | ApiError::Unknown)) =
            (withdrawal, &outcome)
        {
            self.notify(account, Notice::Withdrawal(amount));
        }
        if is_cash_out {
            self.metrics.cash_outs().count(&outcome);
        }
        outcome
    }

    /// Charges `cost` requests to the account's rate limit. The operator has no limit.
    ///
    /// # Errors
    /// The milliseconds until the account can afford them.
    pub fn pay(&self, who: Principal, cost: u32) -> Result<(), u64> {
        match who {
            Principal::Account(account) if cost > 0 => self.buckets.take(account, cost, self.monotonic_ms()),
            _ => Ok(()),
        }
    }

    /// Buckets refill by the monotonic clock: a wall clock set back an hour would stop refills for an hour.
    pub(super) fn monotonic_ms(&self) -> u64 {
        self.clock.monotonic_ns() / 1_000_000
    }

    /// The token's principal, or `None` if the token is invalid. After a restart, waits for the node to catch up.
    ///
    /// # Errors
    /// `Unavailable` if the node does not catch up in time.
    pub async fn principal(&self, token: &str) -> Result<Option<Principal>, ApiError> {
        Ok(self.look_up_token(token).await?.map(|(principal, _)| principal))
    }

    /// As [`Api::principal`], with the token's hash.
    pub(super) async fn look_up_token(&self, token: &str) -> Result<Option<(Principal, [u8; 32])>, ApiError> {
        let Some(claimed) = auth::claimed(token) else { return Ok(None) };
        let hash = TokenHash::of(token).0;
        let lookup = || (self.backend.principal(&hash) == Some(claimed)).then_some((claimed, hash));
        let mut deadline = None;
        loop {
            if let Some(found) = lookup() {
                return Ok(Some(found));
            }
            if self.inspect(|api| api.backend.knows_tokens()).await {
                // The token may have been replicated between the two checks.
                return Ok(lookup());
            }
            let now = tokio::time::Instant::now();
            if now >= *deadline.get_or_insert(now + TOKEN_WAIT) {
                return Err(ApiError::Unavailable);
            }
            tokio::time::sleep(TOKEN_POLL).await;
        }
    }

    /// Generates and commits a token on behalf of the token with hash `by`. Checks neither the requester's rights nor
    /// that the account exists.
    ///
    /// # Errors
    /// The backend's error.
    pub async fn issue_token(&self, principal: Principal, by: [u8; 32]) -> Result<String, ApiError> {
        let token = auth::new_token(principal, &*self.entropy);
        self.backend.issue_token(principal, TokenHash::of(&token).0, by).await?;
        Ok(token)
    }

    /// Checks the token under the token lease, which bounds how long a revocation can go unnoticed. Required for every
    /// request that is not [harmless](stakehold_actors::shell::is_harmless).
    ///
    /// # Errors
    /// `Unavailable` if the node cannot get the lease; `Forbidden` if the token was revoked.
    pub async fn confirm_token(&self, token_hash: [u8; 32]) -> Result<(), ApiError> {
        if !self.backend.has_token_lease() {
            self.backend.wait_for_token_lease().await?;
        }
        self.backend.principal(&token_hash).map(|_| ()).ok_or(ApiError::Forbidden)
    }
}
