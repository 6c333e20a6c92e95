//! One node's exchange: starts the components, and dispatches client and peer requests to them.

use std::{
    collections::BTreeMap,
    fmt,
    pin::pin,
    sync::{Arc, OnceLock, Weak},
};

use futures::future::BoxFuture;
use stakehold_raft::{
    CellId, Cells, NodeId, host::Host, journal::Page, machine::Stamp, meta::MetaCommand, seal::KeyUsage, seam::World,
    topology::Topology,
};

use super::{
    attach::Attachments,
    audit::Auditor,
    auth::{Auth, rights::permitted, ticket_key},
    bet_delay,
    failure::Failure,
    feed::{BookReader, Feeds, subscription::MarketFeed},
    journal::{Journals, LogAccess},
    leader::{self, Leaders},
    limits::Limits,
    query::{Queries, fan_out::FanOut, funds::await_credits},
    replica::{
        ExchangeMachine, LocalCells,
        hold::{Gap, Hold},
        settings::Applied,
    },
    router::{
        Router,
        call::{LocalHandler, route, route_because},
        rpc::{PeerRequest, PeerResponse, decode, encode},
    },
    settings::Electorate,
    sportsbook::BookGateway,
    status::{
        Status,
        gauges::{self, CellGauge, LatencyView, Load},
        stats::Stats,
        troubles::troubles,
    },
    trace::{Span, SpanContext, Tracer},
    voting::Voting,
};
use crate::{
    api::{
        ApiError, BookView, Call, Details, Principal, Request, RequestId, Response,
        journal::{JournalError, JournalRead},
        payments::PaymentRequest,
        sportsbook::BookRequest,
        stats::ClusterStats,
    },
    domain::{
        cell::Cell,
        command::AdminCommand,
        customers::{
            login::{LoginOutcome, LoginRequest},
            notices::Notice,
        },
        listing::catalogue::MarketState,
        oversight::{AdminOutcome, AdminRequest},
        payments::{PaymentCommand, PaymentQuery, PaymentStatus, PaymentView, Step},
        sportsbook::HouseTotals,
        types::{AccountId, Flow, HOME, MarketId, Refusal},
    },
};

/// The entry to the exchange on one node. Any node serves any call, by itself or through the cell's leader.
pub struct Exchange {
    this: Weak<Self>,
    router: Arc<Router>,
    replicas: LocalCells,
    leaders: Arc<Leaders>,
    auth: Arc<Auth>,
    queries: Queries,
    auditor: Arc<Auditor>,
    feeds: Arc<Feeds>,
    journals: Journals,
    status: Status,
    stats: Stats,
    pub(super) voting: Arc<Voting>,
    tracer: OnceLock<Arc<dyn Tracer>>,
}

/// Start-up and dispatch. Rare branches are boxed, because they would enlarge the future of every bet.
impl Exchange {
    /// Starts the background tasks of all local cells, and begins to serve peers.
    pub fn start(world: World, host: Arc<Host<ExchangeMachine>>, cells: Cells, limits: Limits) -> Arc<Self> {
        let router = Arc::new(Router::new(world, host.clone(), cells, &limits));
        let (replicas, leaders) = (LocalCells::default(), Arc::new(Leaders::new(router.clone(), &limits)));
        let feeds = Arc::new(Feeds::new(router.clone()));
        let queries = Queries::new(host.clone(), &limits);
        let mut attachments = Attachments {
            router: router.clone(),
            limits,
            replicas: replicas.clone(),
            leaders: leaders.clone(),
            feeds: feeds.clone(),
            tasks: BTreeMap::new(),
        };
        cells.all().filter_map(|cell| host.replica(cell)).for_each(|group| attachments.attach(group));
        let auth = Auth::start(router.clone());
        let exchange = Arc::new_cyclic(|this| Self {
            this: this.clone(),
            leaders,
            voting: Voting::start(router.clone(), auth.clone()),
            auth,
            queries,
            auditor: Arc::new(Auditor::new(router.clone(), replicas.clone())),
            feeds,
            journals: Journals::new(router.clone(), replicas.clone()),
            stats: Stats::new(router.clone()),
            tracer: OnceLock::new(),
            status: Status::new(router.clone(), replicas.clone()),
            router,
            replicas,
        });
        attachments.start_tasks();
        if host.is_elastic() {
            host.run_vital(attachments.follow_host());
        }
        let weak = Arc::downgrade(&exchange);
        host.serve(move |_, body, replier| {
            if let Some(exchange) = weak.upgrade() {
                // Boxed: spawning moves the future several times, and it is large.
                tokio::spawn(Box::pin(async move {
                    let (served, delay_ms) = bet_delay::observe(pin!(exchange.serve_peer(&body))).await;
                    let response = PeerResponse::after_delay((served.unwrap_or_else(PeerResponse::Failed), delay_ms));
                    replier.reply_with(|frame| encode(&response, frame));
                }));
            }
        });
        exchange
    }

    /// Serves a client's call. Returns shortly after its `good_until` plus any bet delay, at the latest.
    ///
    /// The call is counted in the [statistics](Self::stats) and may be traced. An administrative one is subject to the
    /// four-eyes policy, and is recorded as an act with `reason`, which may be empty.
    ///
    /// # Errors
    /// See [`ApiError`].
    pub async fn call(&self, call: Call, reason: &str) -> Result<(Response, Details), ApiError> {
        let begun = self.stats.begin(&call.request);
        let (outcome, delay_ms) = match self.tracer.get() {
            Some(tracer) if tracer.sample() => {
                bet_delay::observe(Box::pin(self.call_traced(tracer, call, reason)).as_mut()).await
            }
            _ => bet_delay::observe(pin!(self.respond(call, reason))).await,
        };
        self.stats.finish(begun, delay_ms, outcome.as_ref().map(|(response, _)| response));
        bet_delay::pass_on((outcome, delay_ms))
    }

    async fn respond(&self, call: Call, reason: &str) -> Result<(Response, Details), ApiError> {
        let (mut response, mut details) = self.dispatch(&call, reason).await?;
        // A checkout can be a secret, and only the payer needs it.
        match (call.principal, &mut response) {
            (Principal::Staff { .. }, Response::Payment(view)) => view.checkout = None,
            (Principal::Staff { .. }, Response::Payments(page)) => {
                page.items.iter_mut().for_each(|view| view.checkout = None);
            }
            _ => {}
        }
        if let (Request::Statement { account, .. }, Response::Statement { lines }) = (&call.request, &response) {
            let fan_out = FanOut { router: &self.router, local: self, call: &call };
            details.settlements = Box::pin(fan_out.settlements(*account, lines)).await;
        }
        Ok((response, details))
    }

    async fn dispatch(&self, call: &Call, reason: &str) -> Result<(Response, Details), ApiError> {
        permitted(call.principal, &call.request)?;
        // An instant withdrawal only debits the wallet, so a customer must go through the provider.
        if matches!((call.principal, &call.request), (Principal::Account(_), Request::Withdraw { .. }))
            && !self.settings().rules.allows_instant_withdrawals()
        {
            return Err(ApiError::Forbidden);
        }
        call.request.validate()?;
        // Only the account's cell can tell a withdrawal that books a lost one.
        let may_book = matches!(
            (call.principal, &call.request),
            (Principal::Operator | Principal::Staff { .. }, Request::Withdraw { .. })
        );
        if call.request.spec().guards.is_held_after_restore && !may_book && self.hold().is_some() {
            return Err(ApiError::Held);
        }
        // A lost account may have had that number, and the provider may have paid that withdrawal.
        if matches!(call.request, Request::CreateAccount { .. } | Request::Payment(PaymentRequest::Review { .. }))
            && self.awaits_reconciliation()
        {
            return Err(ApiError::Held);
        }
        let fan_out = FanOut { router: &self.router, local: self, call };
        let response = match call.request {
            Request::ListMarkets => Box::pin(fan_out.markets()).await?,
            Request::ListAccounts { after, limit } => Box::pin(fan_out.accounts(after, limit)).await?,
            Request::ListOrders { account, market: None } => return Box::pin(fan_out.orders(account, None)).await,
            Request::PageOrders { account, market: None, page } => {
                return Box::pin(fan_out.orders(account, Some(page))).await;
            }
            Request::Payment(PaymentRequest::List(PaymentQuery { account: None, limit, .. })) => {
                Box::pin(fan_out.payments(limit)).await?
            }
            Request::ListEvents { limit, .. } => Box::pin(fan_out.events(limit)).await?,
            Request::FindMarkets { limit, .. } => Box::pin(fan_out.market_rows(limit)).await?,
            Request::Browse(ref query) => Box::pin(fan_out.browsed(query.limit)).await?,
            Request::ClearedMarkets { limit, .. } => Box::pin(fan_out.cleared_markets(limit)).await?,
            Request::GetOrder { order, .. } => {
                let cell = order.cell().filter(|cell| *cell < self.router.cells.count());
                let cell = CellId(cell.ok_or(ApiError::Refused(Refusal::UnknownOrder))?);
                return Box::pin(route(&self.router, self, cell, call)).await;
            }
            Request::Status => Response::Status(Box::new(Box::pin(self.status.cluster()).await)),
            Request::Audit => return Box::pin(self.auditor.audit(call.good_until)).await,
            Request::GetFunds { account } => Box::pin(fan_out.funds(account)).await?,
            Request::Sportsbook(ref request) => Box::pin(self.sportsbook(call, request, Some(reason))).await?,
            ref request => {
                let cell = self.router.cell_of(request.spec().key)?;
                let reason = request.is_administrative().then_some(reason);
                return route_because(&self.router, self, cell, call, reason).await;
            }
        };
        Ok((response, Details::default()))
    }

    async fn sportsbook(&self, call: &Call, request: &BookRequest, reason: Option<&str>) -> Result<Response, ApiError> {
        let (BookRequest::Place(_), Some(this)) = (request, self.this.upgrade()) else {
            return self.book_gateway(call).serve(request, reason).await;
        };
        // In a task of its own, so that hanging up during the bet delay does not cancel the ticket.
        let (call, request) = (call.clone(), request.clone());
        let place = async move { bet_delay::observe(pin!(this.book_gateway(&call).serve(&request, None))).await };
        tokio::spawn(Box::pin(place)).await.map_or(Err(ApiError::Unknown), bet_delay::pass_on)
    }

    fn book_gateway<'a>(&'a self, call: &'a Call) -> BookGateway<'a, Self> {
        BookGateway { router: &self.router, leaders: &self.leaders, local: self, call }
    }

    /// Subscribes to a market. The feed's first read shows whether the market exists.
    ///
    /// # Errors
    /// If the market's cell does not exist, or its replica here has been partitioned for a long time.
    pub fn feed(self: &Arc<Self>, market: MarketId) -> Result<MarketFeed, ApiError> {
        self.feeds.subscribe(market, self.clone())
    }

    /// Reads a page of a cell's journal, through the cell's leader if this node has no current replica.
    ///
    /// # Errors
    /// See [`JournalError`].
    pub async fn read_journal(&self, cell: CellId, read: JournalRead) -> Result<Page, JournalError> {
        self.journals.read(cell, read).await
    }

    /// What a node needs to build the ledger log. Checks no rights.
    pub fn ledger_log(&self) -> LogAccess<'_> {
        LogAccess(&self.journals)
    }

    /// Reads or changes a login. Checks no rights: the gateway decides which client may cause which request.
    ///
    /// # Errors
    /// See [`ApiError`].
    pub async fn login(&self, request: LoginRequest) -> Result<LoginOutcome, ApiError> {
        leader::direct::request(&self.leaders, &request).await.map_err(Failure::into_api)
    }

    /// Reads or changes staff, policy, approvals or restrictions. As for a login, the gateway checks the rights.
    ///
    /// # Errors
    /// See [`ApiError`]. A change with an unknown outcome is not retried.
    pub async fn admin(&self, request: AdminRequest) -> Result<AdminOutcome, ApiError> {
        let confirms = matches!(&request, AdminRequest::Change { command, .. } if matches!(**command, AdminCommand::ConfirmResult { .. }));
        if (confirms || matches!(request, AdminRequest::Correct { .. })) && self.hold().is_some() {
            return Err(ApiError::Held);
        }
        leader::direct::request(&self.leaders, &request).await.map_err(Failure::into_api)
    }

    /// The default deadline of a call that begins now, in milliseconds since the Unix epoch.
    pub fn usual_deadline(&self) -> u64 {
        self.router.default_deadline()
    }

    async fn serve_peer(&self, body: &[u8]) -> Result<PeerResponse, Failure> {
        use PeerRequest as R;
        let Some(request) = &decode(body) else { return Err(Failure::unsupported_request()) };
        match *request {
            R::Call { cell, ref call } => self.serve(cell, call, None, None).await.map(PeerResponse::from),
            R::CallBecause { cell, ref call, ref reason } => {
                Box::pin(self.serve(cell, call, None, Some(reason))).await.map(PeerResponse::from)
            }
            R::CallAgain { cell, ref call, first_sent } => {
                self.serve(cell, call, Some(first_sent), None).await.map(PeerResponse::from)
            }
            R::Fund { cell, ref fund, request_id } => {
                leader::funding::serve(&self.leaders, cell, fund, request_id).await.map(|()| PeerResponse::Funding)
            }
            R::FundAll { cell, ref funds, request_id } => {
                Box::pin(leader::funding::serve_all(&self.leaders, cell, funds, request_id))
                    .await
                    .map(PeerResponse::Fundings)
            }
            R::Meta(_) | R::Revoke { .. } | R::MetaIndex => {
                Box::pin(self.auth.serve_meta(request)).await.map(PeerResponse::Meta)
            }
            R::Audit { cell, audit, .. } => self.auditor.serve_part(cell, audit),
            R::WholeAudit { within_ms } => Box::pin(self.auditor.coordinate(within_ms)).await.map(PeerResponse::from),
            R::Journal { cell, read } => Box::pin(self.journals.serve(cell, read)).await.map(PeerResponse::Journal),
            R::Login(ref request) => {
                Box::pin(leader::direct::serve(&self.leaders, request)).await.map(PeerResponse::Login)
            }
            R::Admin(ref request) => {
                Box::pin(leader::direct::serve(&self.leaders, request)).await.map(PeerResponse::Admin)
            }
            R::Ticket(ref ticket) => {
                Box::pin(leader::direct::serve(&self.leaders, &**ticket)).await.map(PeerResponse::Response)
            }
            R::Payment(ref command) => {
                let view = Box::pin(leader::direct::serve(&self.leaders, &**command)).await?;
                Ok(PeerResponse::Response(Response::Payment(Box::new(view))))
            }
            R::Log { cell, must_lead, ref request } => Box::pin(self.ledger_log().serve(cell, must_lead, request))
                .await
                .map(|answer| PeerResponse::Log(answer.into())),
            R::Traced { parent, ref request } => self.serve_traced(parent, request).await,
            R::Stats { from, to } => Ok(PeerResponse::Stats(self.stats.local(from..to))),
            R::KeyUsage => Ok(PeerResponse::KeyUsage(self.key_usage())),
            R::Status => Ok(PeerResponse::Status(Box::pin(self.status.report()).await)),
            R::Follow { cell, after } => Box::pin(self.feeds.serve_relay(cell, after)).await,
        }
    }
}

/// What a node's payment driver needs. Nothing here checks rights.
impl Exchange {
    /// The next step of each unfinished payment in the cells that this node leads. A restored exchange pays nothing out
    /// until it is resumed.
    pub fn payment_steps(&self) -> Vec<(Step, PaymentView)> {
        let (now, mut steps) = (self.router.now_ms(), Vec::new());
        for replica in self.replicas.iter().filter(|replica| replica.group.is_leader()) {
            replica.read(|cell| steps.extend(cell.payment_steps(now)));
        }
        if !steps.is_empty() && Hold::may_apply(&self.router.host) {
            steps.retain(|(step, payment)| payment.flow == Flow::Deposit || *step == Step::Fetch);
        }
        steps
    }

    /// False if this node's replicas show that the cells have an older format.
    pub fn has_format(&self, needed: u16) -> bool {
        let formats = self.replicas.iter().map(|replica| replica.read(Cell::format));
        formats.max().is_none_or(|format| format >= needed)
    }

    /// Commits any command that no client asks for through the cell's leader, and returns the payment.
    ///
    /// # Errors
    /// See [`ApiError`].
    pub(crate) async fn drive_payment(&self, command: PaymentCommand) -> Result<PaymentView, ApiError> {
        leader::direct::request(&self.leaders, &command).await.map_err(Failure::into_api)
    }

    /// The status and the time of the last change of each unfinished payment in the cells that this node leads.
    pub fn unfinished_payments(&self) -> Vec<(PaymentStatus, Stamp)> {
        let led = self.replicas.iter().filter(|replica| replica.group.is_leader());
        led.flat_map(|replica| replica.read(|cell| Vec::from_iter(cell.payments().unfinished_payments()))).collect()
    }

    pub(super) fn now_ms(&self) -> Stamp {
        self.router.now_ms()
    }

    pub(super) fn gap(&self) -> Option<Gap> {
        self.router.host.cell(CellId::META)?.read(|replica| Gap::of(replica.machine().meta()))
    }

    fn awaits_reconciliation(&self) -> bool {
        let has_provider = self.router.settings.own.rules.payments.is_some();
        let is_open = |gap: Gap| !gap.is_reconciled && (gap.had_provider || has_provider);
        self.gap().is_some_and(is_open) && self.hold().is_some()
    }

    pub fn leads(&self, cell: CellId) -> bool {
        self.replicas.get(cell).is_some_and(|replica| replica.group.is_leader())
    }
}

/// The [cluster's settings](super::settings), according to this node's replica.
impl Exchange {
    pub fn settings(&self) -> Arc<Applied> {
        self.router.settings.applied()
    }

    pub fn electorate(&self) -> Electorate {
        self.router.settings.electorate()
    }

    /// Answers a request of the backup's shipper.
    ///
    /// # Errors
    /// See [`Host::serve_backup`]. A node that lacks the founding record would pass for one of another cluster.
    pub async fn serve_backup(&self, request: &[u8]) -> Result<bytes::Bytes, String> {
        self.cluster().ok_or("it does not have the cluster's founding record yet")?;
        self.router.host.serve_backup(request, self.voting.founding_id()).await
    }
}

/// Traces.
impl Exchange {
    /// Traces the calls that `tracer` samples, and this node's part in those of other nodes. Later calls have no effect.
    pub fn use_tracer(&self, tracer: Arc<dyn Tracer>) {
        self.tracer.get_or_init(|| tracer);
    }

    async fn call_traced(
        &self,
        tracer: &Arc<dyn Tracer>,
        call: Call,
        reason: &str,
    ) -> Result<(Response, Details), ApiError> {
        let request_id = RequestId(call.request_id);
        // Only the variant's name: the fields are the customer's data.
        let operation: String = format!("{:?}", call.request).chars().take_while(char::is_ascii_alphabetic).collect();
        let attributes = vec![("stakehold.request_id", request_id.to_string()), ("stakehold.operation", operation)];
        let span = Span::root(tracer, attributes);
        let traced = async {
            let trace_id = SpanContext::current().map_or(0, |context| context.trace_id);
            tracing::info!(%request_id, trace_id = %format_args!("{trace_id:032x}"), "tracing a call");
            self.respond(call, reason).await
        };
        let outcome = span.clone().scope(traced).await;
        span.record(&outcome);
        outcome
    }

    fn serve_traced<'a>(&'a self, parent: SpanContext, body: &'a [u8]) -> BoxFuture<'a, Result<PeerResponse, Failure>> {
        let span = self.tracer.get().map(|tracer| Span::remote_child(tracer, parent)).unwrap_or_default();
        Box::pin(async move {
            let response = span.clone().scope(self.serve_peer(body)).await;
            span.record(&response);
            response
        })
    }
}

impl LocalHandler for Exchange {
    async fn serve(
        &self,
        cell: CellId,
        call: &Call,
        first_sent: Option<Stamp>,
        reason: Option<&str>,
    ) -> Result<(Response, Details), Failure> {
        let work = pin!(async {
            let leader = &self.leaders.local.live(cell)?;
            if let Request::AwaitCredits { account, .. } = call.request {
                Box::pin(await_credits(&self.router, &leader.replica, account)).await?;
                return Ok((Response::Done, Details::default()));
            }
            if call.request.is_read() {
                return Box::pin(self.queries.serve(&leader.replica, call)).await;
            }
            if let Request::Withdraw { account, amount, ref reference } = call.request
                && self.hold().is_some()
                && !leader.replica.read(|cell| {
                    cell.payments().is_lost_withdrawal(account, amount, reference)
                        || cell.has_withdrawn(account, amount, reference)
                })
            {
                return Err(ApiError::Held.into());
            }
            if matches!(call.request, Request::Deposit { .. } | Request::Payment(PaymentRequest::Begin { .. })) {
                Box::pin(self.voting.fix_currency()).await?;
            }
            let served = leader::requests::serve(&self.leaders, leader, call, first_sent, reason).await;
            self.queries.complete_write(&self.leaders, leader, &call.request, served).await
        });
        leader::deadline::enforce(&self.leaders, cell, call, work).await
    }
}

impl BookReader for Exchange {
    fn book(
        &self,
        market: MarketId,
        good_until: u64,
    ) -> BoxFuture<'_, Result<(BookView, Option<MarketState>), ApiError>> {
        let calls = [Request::Book { market }, Request::GetMarket { market }].map(|request| Call {
            principal: Principal::Operator,
            request_id: 0,
            good_until,
            request,
        });
        Box::pin(async move {
            let cell = self.router.market_cell(market)?;
            let book = match route(&self.router, self, cell, &calls[0]).await? {
                (Response::Book(book), _) => book,
                (other, _) => unreachable!("a book request was answered with {other:?}"),
            };
            // Read second, so that it is no older than the book.
            let (_, details) = route(&self.router, self, cell, &calls[1]).await?;
            Ok((book, details.market.map(|state| *state)))
        })
    }
}

/// Tokens and the meta cell.
impl Exchange {
    /// The owner of the token with this hash, according to this node's replica.
    pub fn principal(&self, token_hash: &[u8; 32]) -> Option<Principal> {
        self.auth.principal(token_hash)
    }

    /// Records a token by its hash.
    ///
    /// # Errors
    /// As for [`Self::change_meta`].
    pub async fn create_token(self: &Arc<Self>, principal: Principal, token_hash: [u8; 32]) -> Result<(), ApiError> {
        self.auth.create_token(principal, token_hash).await
    }

    /// Records a token for a caller that authenticated with the token `by`. Reveal the new token only on success: it
    /// was then recorded while `by` was valid, and this node accepts it at once.
    ///
    /// # Errors
    /// `Forbidden` if `by` has been revoked; `Unknown` if this node lags too far to tell.
    pub async fn issue_token(
        self: &Arc<Self>,
        principal: Principal,
        token_hash: [u8; 32],
        by: [u8; 32],
    ) -> Result<(), ApiError> {
        self.auth.issue_token(principal, token_hash, by).await
    }

    /// Revokes all tokens of a principal except `but`, which is the caller's own.
    ///
    /// # Errors
    /// `Forbidden` if `but` has been revoked. Otherwise as for [`Self::change_meta`], and some tokens may be revoked.
    pub async fn revoke_tokens(self: &Arc<Self>, principal: Principal, but: Option<[u8; 32]>) -> Result<(), ApiError> {
        self.auth.revoke_tokens(principal, but).await
    }

    /// The key that signs stream tickets, if this node's replica has one.
    pub fn ticket_key(&self) -> Option<[u8; 32]> {
        ticket_key::read(&self.router)
    }

    /// As [`Self::ticket_key`], but creates the key on first use.
    ///
    /// # Errors
    /// `Unavailable` if the key is not replicated by the default deadline.
    pub async fn ensure_ticket_key(&self) -> Result<[u8; 32], ApiError> {
        ticket_key::ensure(&self.auth).await
    }

    /// Changes the meta cell through its leader.
    ///
    /// # Errors
    /// The meta cell's refusal, `Unavailable` if it has no leader by the default deadline, or `Unknown`.
    pub async fn change_meta(self: &Arc<Self>, command: MetaCommand) -> Result<u64, ApiError> {
        self.auth.change_meta(command).await
    }

    /// Set while a restored exchange waits for [`resume`](Self::resume), according to this node's replica.
    pub fn hold(&self) -> Option<Hold> {
        Hold::read(&self.router.host)
    }

    /// Ends the hold. The caller must know that the cluster which was backed up has stopped for good.
    ///
    /// # Errors
    /// As for [`Self::change_meta`].
    pub async fn resume(&self) -> Result<(), ApiError> {
        self.auth.change_meta(Hold::end()).await.map(drop)
    }

    /// As [`resume`](Self::resume), unless the providers may have payments that the exchange has yet to book.
    ///
    /// # Errors
    /// `Held` until a reconciliation is complete. Otherwise as for [`Self::change_meta`].
    pub async fn resume_if_reconciled(&self) -> Result<(), ApiError> {
        self.auth.catch_up().await?;
        if self.awaits_reconciliation() { Err(ApiError::Held) } else { self.resume().await }
    }

    /// Whether this node's replica of the meta cell is current. Until then, an unknown token may be valid.
    pub fn knows_tokens(&self) -> bool {
        self.auth.knows_tokens()
    }

    /// Whether this node has seen every revocation older than one lease.
    pub fn has_token_lease(&self) -> bool {
        self.auth.lease.is_valid()
    }

    /// Waits for a [token lease](Self::has_token_lease) as long as a call would wait for a leader.
    ///
    /// # Errors
    /// `Unavailable` on timeout.
    pub async fn wait_for_token_lease(&self) -> Result<(), ApiError> {
        self.auth.wait_for_token_lease().await
    }
}

/// Health and metrics.
impl Exchange {
    /// Whether this node can serve: it can check tokens, and every cell that has a quorum has a leader.
    ///
    /// # Errors
    /// A message that names what is missing, and the remedy if one is known.
    pub fn ready(&self) -> Result<(), String> {
        // Leaders first: a missing leader also puts the tokens in doubt, and is the cause to report.
        self.status.check_leaders()?;
        if !self.knows_tokens() {
            return Err("the meta cell's records are not here yet".into());
        }
        if !self.has_token_lease() {
            return Err("no majority has confirmed lately which tokens are good".into());
        }
        if self.voting.has_voted() {
            Ok(())
        } else {
            Err("the cluster has not counted this node's settings yet".into())
        }
    }

    /// Whether every replica that belongs here votes and is current, so that another node may be stopped.
    ///
    /// # Errors
    /// A message that names a group for which this does not hold.
    pub fn caught_up(&self) -> Result<(), String> {
        self.router.host.lagging_group().map_or(Ok(()), |group| Err(format!("the replica of {group} is catching up")))
    }

    /// Whether all of this node's replicas have a format in which they serve.
    pub(crate) fn is_served(&self) -> bool {
        self.replicas.iter().all(|replica| replica.is_served())
    }

    /// The merged statistics of all nodes for the last `seconds` whole seconds.
    pub async fn stats(&self, seconds: u64) -> ClusterStats {
        self.stats.cluster(seconds).await
    }

    /// This node's files by encryption key.
    pub fn key_usage(&self) -> KeyUsage {
        self.router.host.key_usage()
    }

    /// As [`key_usage`](Self::key_usage), for any member. `None` if it does not answer.
    pub async fn key_usage_of(&self, node: NodeId) -> Option<KeyUsage> {
        self.status.key_usage_of(node).await
    }

    /// The cluster's id and its cells, once this node has the founding record.
    pub fn cluster(&self) -> Option<(String, Cells)> {
        Some((self.status.cluster_name(), self.router.cells)).filter(|(id, _)| !id.is_empty())
    }

    /// The members and Raft groups, as far as this node knows.
    pub fn topology(&self) -> Arc<Topology> {
        self.router.host.topology()
    }

    /// The numbers of records and of retained closed volumes in each local cell's journal.
    pub fn journal_sizes(&self) -> Vec<(CellId, u64, u64)> {
        self.journals.sizes()
    }

    /// The number of orders that each local cell has not archived.
    pub fn orders_in_memory(&self) -> Vec<(CellId, u64)> {
        self.replicas
            .iter()
            .map(|replica| (replica.id, replica.read(|cell| cell.markets().orders_in_memory())))
            .collect()
    }

    /// The number of proposals that wait for approval in each local cell.
    pub fn pending_approvals(&self) -> Vec<(CellId, u64)> {
        self.replicas.iter().map(|replica| (replica.id, replica.read(Cell::pending_approvals))).collect()
    }

    /// The number of open markets in each local cell whose offer is not quoted in full.
    pub fn withheld_offers(&self) -> Vec<(CellId, u64)> {
        let replicas = self.replicas.iter();
        replicas
            .map(|replica| (replica.id, replica.read(|cell| cell.withheld_offers(replica.clock.now_ms()))))
            .collect()
    }

    /// The numbers of open cases, of holds, and of accounts with a time-out or exclusion in each local cell.
    pub fn integrity_counts(&self) -> Vec<(CellId, [u64; 3])> {
        let now = self.router.now_ms();
        let count = |cell: &Cell| {
            let holds = cell.customers().holding_cases(now).count() + cell.payments().lost_withdrawals().count();
            [cell.customers().open_cases(), holds as u64, cell.barred_accounts(now)]
        };
        self.replicas.iter().map(|replica| (replica.id, replica.read(count))).collect()
    }

    /// In each local cell, the feeds' heartbeats that are armed and the number of expiries so far.
    pub fn feed_counts(&self) -> Vec<(CellId, (u64, u64))> {
        self.replicas.iter().map(|replica| (replica.id, replica.read(|cell| cell.lifecycle().feed_counts()))).collect()
    }

    /// In each local cell, the corrections so far and the debts that hold gains.
    pub fn correction_counts(&self) -> Vec<(CellId, (u64, u64))> {
        self.replicas.iter().map(|replica| (replica.id, replica.read(Cell::correction_counts))).collect()
    }

    /// For each local cell, its pending results and those of them that wait for a confirmation.
    pub fn result_counts(&self) -> Vec<(CellId, (u64, u64))> {
        self.replicas
            .iter()
            .map(|replica| (replica.id, replica.read(|cell| cell.lifecycle().result_counts())))
            .collect()
    }

    /// For each local replica, the matches that wait to be voided or kept.
    pub fn moved_matches(&self) -> Vec<(CellId, u64)> {
        self.replicas.iter().map(|replica| (replica.id, replica.read(Cell::moved_matches))).collect()
    }

    /// Whether an upgrade has left staff without four eyes. Only a node with a replica of the home cell can tell.
    pub fn has_unwatched_staff(&self) -> bool {
        self.replicas.get(HOME).is_some_and(|replica| replica.read(|cell| cell.staff().has_unwatched_staff()))
    }

    /// The oldest notice of each account in the cells that this node leads.
    pub fn waiting_notices(&self) -> Vec<(AccountId, Stamp, Notice)> {
        let led = self.replicas.iter().filter(|replica| replica.group.is_leader());
        led.flat_map(|replica| replica.read(|cell| Vec::from_iter(cell.customers().waiting_notices()))).collect()
    }

    /// The identities that wait for a decision in each local cell.
    pub fn identities_pending(&self) -> Vec<(CellId, u64)> {
        self.replicas
            .iter()
            .map(|replica| (replica.id, replica.read(|cell| cell.customers().identities_pending())))
            .collect()
    }

    /// The sportsbook's position in each local cell.
    pub fn house_totals(&self) -> Vec<(CellId, HouseTotals)> {
        self.replicas
            .iter()
            .map(|replica| (replica.id, replica.read(|cell| cell.sportsbook().house_totals())))
            .collect()
    }

    /// Time from proposal to verdict, over all cells that this node has led.
    pub fn commit_latency(&self) -> LatencyView {
        gauges::commit_latency(&self.replicas)
    }

    pub fn cell_gauges(&self) -> Vec<CellGauge> {
        gauges::cell_gauges(&self.replicas)
    }

    /// Each condition that keeps a node from leading well, and whether it holds here.
    pub fn troubles(&self) -> [(&'static str, bool); 7] {
        troubles(&self.router.host)
    }

    /// Admitted calls in flight, by cell.
    pub fn under_way(&self) -> impl Iterator<Item = (CellId, usize)> + '_ {
        self.leaders.local.iter().map(|leader| (leader.replica.id, leader.admission.in_flight()))
    }

    /// Actors restarted after a panic since this node started, by kind.
    pub fn actor_restarts(&self) -> [(&'static str, u64); 2] {
        self.leaders.actor_restarts()
    }

    pub fn load(&self) -> Load {
        Load { delay_shares: self.leaders.resting.delayed(), ..gauges::load(&self.router.host, &self.leaders.local) }
    }
}

impl fmt::Debug for Exchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Exchange").field("node", &self.router.world.node).finish_non_exhaustive()
    }
}
