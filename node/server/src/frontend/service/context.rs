//! The checks between a client's request and the backend, for all front ends. See [`RequestContext`].

use std::net::IpAddr;

use stakehold_actors::{
    api::{AccountView, ApiError, Details, Kind, Principal, Request, Response, payments::PaymentRequest},
    domain::{
        acts::{Deed, validate_reason},
        containers::paging::ROWS_MAX,
        customers::keys::Scope,
        listing::catalogue::MarketRow,
        types::{AccountId, MarketId, Roles},
    },
    shell::{is_harmless, permitted},
};

use super::{
    Api,
    api::ACCOUNT_STREAMS_MAX,
    cached_books::CachedBook,
    caller::{Caller, Credential},
    limits::{Permit, Share},
    login::{LoginError, sessions::Proof},
    ticket,
};
use crate::protocol::order_pages::Orders;

/// Pages that [`RequestContext::catalogue_rows`] reads.
const CATALOGUE_PAGES_MAX: usize = 5;

/// Requests that opening an event stream counts as.
const EVENTS_COST: u32 = 16;

/// One authenticated client request.
///
/// A front end gets a context from [`authenticate`](Self::authenticate), or from [`resume`](Self::resume) on a
/// connection that authenticated earlier. It then passes the request to [`call`](Self::call) and maps any
/// [`CallError`] to its protocol. Nothing else is required of it.
///
/// To reject a request before spending memory on it, a front end may run [`prepay`](Self::prepay),
/// [`admit`](Self::admit) or [`confirm_token`](Self::confirm_token) early. The context remembers those steps and does
/// not repeat them. Dropping it releases the in-flight slot.
pub(crate) struct RequestContext<'a> {
    pub(super) api: &'a Api,
    caller: Caller,
    request_id: u64,
    /// The part of the next operation's cost that has been charged already.
    prepaid: u32,
    slot: Option<(Permit<'a>, Option<Share>)>,
    token_confirmed: bool,
    is_resumed: bool,
    /// Set by a front end before it charges anything, if the request can only cancel orders.
    pub(in crate::frontend) is_cancel: bool,
    /// For the record of acts.
    pub(super) reason: String,
}

/// Why a request failed. Each front end maps this to its own protocol.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CallError {
    /// The token is malformed or unknown.
    #[error("This token is not valid here; check it, or ask the operator for one.")]
    InvalidToken,
    #[error("This ticket is expired or not valid; get a new one from POST /v1/stream/tickets.")]
    InvalidTicket,
    /// The token was revoked after the connection authenticated.
    #[error("This token has ended; ask the operator for another one.")]
    RevokedToken,
    #[error("The name, password or code is wrong, or the login is locked.")]
    LoginDenied,
    #[error("This address has failed to authenticate too often; wait a minute.")]
    TooManyFailures,
    /// The account is over its rate limit, or in debt for [effort](super::effort) or [work](super::work).
    #[error("This account sends more requests than it may; try again in {retry_after_ms} ms.")]
    RateLimited { retry_after_ms: u64 },
    #[error("This account has {limit} feeds open here; close one first.")]
    TooManyFeeds { limit: usize, retry_after_ms: u64 },
    /// An error from admission, the token lease, rights, bounds or the backend.
    #[error(transparent)]
    Api(#[from] ApiError),
}

fn rate_limited(retry_after_ms: u64) -> CallError {
    CallError::RateLimited { retry_after_ms }
}

fn token_deed(owner: Principal, for_account: &str, for_operator: &str) -> Deed {
    match owner {
        Principal::Account(account) => Deed::new(for_account).for_account(account),
        Principal::Operator | Principal::Staff { .. } => Deed::new(for_operator),
    }
}

impl<'a> RequestContext<'a> {
    /// Starts a request that carries a token, a session or an API key.
    pub async fn authenticate(api: &'a Api, token: &str, address: IpAddr, request_id: u64) -> Result<Self, CallError> {
        Ok(Self::new(api, Caller::authenticate(api, token, address).await?, request_id))
    }

    /// Starts a request that carries an account's session. `app_key`, if given, must be one of the account's.
    pub async fn from_session(
        api: &'a Api,
        app_key: Option<&str>,
        session: &str,
        request_id: u64,
    ) -> Result<Self, LoginError> {
        let proof = Proof::of_account_session(session, app_key)?;
        Ok(Self::new(api, api.check_proof(proof, None).await?, request_id))
    }

    /// Starts a request that carries a [ticket]. The front end must allow this for streams only.
    pub async fn redeem(api: &'a Api, text: &str, address: IpAddr, request_id: u64) -> Result<Self, CallError> {
        // Asked first, so that a token which is replicated meanwhile is not reported as invalid.
        let knows_tokens = api.inspect(|api| api.backend.knows_tokens()).await;
        let signed = api.backend.ticket_key().and_then(|key| ticket::verify(&key, text, api.clock.now_ms()));
        let caller = match signed.and_then(|bytes| postcard::from_bytes(&bytes).ok()) {
            Some(Credential::Token(hash)) => api.backend.principal(&hash).map(|owner| Caller::of_token(owner, hash)),
            Some(Credential::Leased(proof)) => match Box::pin(api.check_proof(proof, Some(address))).await {
                Err(LoginError::InvalidSession) => None,
                checked => Some(checked?),
            },
            None => None,
        };
        match caller {
            Some(caller) => Ok(Self::new(api, caller, request_id)),
            None if knows_tokens => Err(CallError::InvalidTicket),
            None => Err(ApiError::Unavailable.into()),
        }
    }

    /// Starts another request of an authenticated caller, unless its token has been revoked since.
    pub fn resume(api: &'a Api, caller: Caller, request_id: u64) -> Result<Self, CallError> {
        if !caller.is_valid(api) {
            return Err(CallError::RevokedToken);
        }
        Ok(Self { is_resumed: true, ..Self::new(api, caller, request_id) })
    }

    fn new(api: &'a Api, caller: Caller, request_id: u64) -> Self {
        Self {
            api,
            caller,
            request_id,
            prepaid: 0,
            slot: None,
            token_confirmed: false,
            is_resumed: false,
            is_cancel: false,
            reason: String::new(),
        }
    }

    pub fn caller(&self) -> Caller {
        self.caller
    }

    pub fn principal(&self) -> Principal {
        self.caller.principal
    }

    /// Whose limits the request counts against. Staff without a role may have shown only a password, so they get an
    /// account's limits instead of the operator's, under a number that no account can have. An account's keys that cannot
    /// trade share such a number too, so that they use up nothing that its bets and cancels need.
    pub fn payer(&self) -> Principal {
        match self.principal() {
            Principal::Staff { staff, roles: Roles::NONE } => Principal::Account(AccountId(1 << 60 | staff.0)),
            Principal::Account(account) if self.caller.require_scope(Scope::Trade).is_err() => {
                Principal::Account(AccountId(1 << 59 | account.0))
            }
            principal => principal,
        }
    }

    /// Sets the reason that this request's acts are recorded with.
    pub fn set_reason(&mut self, reason: &str) -> Result<(), CallError> {
        validate_reason(reason).map_err(ApiError::from)?;
        self.reason = reason.into();
        Ok(())
    }

    /// The entry point for calls. Checks owed effort, the rate limit, admission, the token lease, rights and bounds,
    /// in that order, and then calls the backend. Further calls on one context share its slot, but each is charged.
    pub async fn call(&mut self, request: Request) -> Result<(Response, Details), CallError> {
        self.check(&request).await?;
        let (api, who) = (self.api, self.principal());
        if let (Principal::Account(_), &Request::ListOrders { account, market }) = (who, &request) {
            // Boxed: this rare branch would enlarge the future of every bet.
            return Ok(Box::pin(api.orders_detailed(who, self.request_id, Orders::of(account, market, false))).await?);
        }
        Ok(api.call_because(who, self.request_id, request, &self.reason).await?)
    }

    /// As [`call`](Self::call), for a filtered list of any length, which no single [`Request`] can express.
    pub async fn list_orders(&mut self, orders: Orders) -> Result<(Response, Details), CallError> {
        if let Some(first_page) = orders.next() {
            self.check(&first_page).await?;
        }
        Ok(self.api.orders_detailed(self.principal(), self.request_id, orders).await?)
    }

    /// Reads a book from this node's feed, with the checks of [`Request::Book`]. `None` if only the leader can answer.
    pub async fn cached_book(&mut self, market: MarketId) -> Result<Option<CachedBook>, CallError> {
        let request = Request::Book { market };
        self.check(&request).await?;
        permitted(self.principal(), &request)?;
        Ok(self.api.cached_book(market).await?)
    }

    /// The first catalogue rows, to add to a list of markets that this context has read. They are charged only as
    /// effort, and a failure ends them early, because the list must not depend on them.
    pub async fn catalogue_rows(&self) -> Vec<MarketRow> {
        let (mut rows, mut after) = (Vec::new(), None);
        for _ in 0..CATALOGUE_PAGES_MAX {
            let request = Request::FindMarkets { filter: Box::default(), after, limit: ROWS_MAX };
            let Ok(Response::MarketRows(page)) = self.api.call(self.principal(), self.request_id, request).await else {
                break;
            };
            rows.extend(page.items);
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        rows
    }

    /// The steps before rights and bounds, which [`Api::call`] checks for each backend call.
    async fn check(&mut self, request: &Request) -> Result<(), CallError> {
        self.caller.allows(self.api, request)?;
        self.api.has_paid(self.principal(), request).map_err(rate_limited)?;
        let spec = request.spec();
        self.charge(spec.cost)?;
        self.admit()?;
        if spec.kind == Kind::Bet {
            self.api.check_reserve(self.principal())?;
        }
        if !is_harmless(request) {
            self.confirm_token().await?;
        }
        if matches!(request, Request::Payment(PaymentRequest::Review { approves: true, .. })) {
            Box::pin(self.require_fresh_approver(request)).await?;
        }
        if let (true, Credential::Leased(proof)) = (std::mem::take(&mut self.is_resumed), self.caller.credential) {
            // The connection may have been idle for longer than a lease.
            let now = Box::pin(self.api.check_proof(proof, None)).await?;
            if now.principal != self.caller.principal {
                return Err(CallError::RevokedToken);
            }
        }
        Ok(())
    }

    /// A stream carries only reads, but no [`Request`] whose rights could be checked.
    fn require_reader(&self) -> Result<(), ApiError> {
        match self.principal() {
            Principal::Staff { roles: Roles::NONE, .. } => Err(ApiError::Forbidden),
            Principal::Staff { .. } | Principal::Operator | Principal::Account(_) => {
                self.caller.require_scope(Scope::Read)
            }
        }
    }

    /// Charges for a feed and returns the account's feed slot, to be held while the feed is open.
    pub fn admit_feed(&mut self) -> Result<Option<Share>, CallError> {
        self.require_reader()?;
        self.charge(1)?;
        let limit = self.api.limits.account_feeds;
        self.api
            .enter_feed(self.principal())
            .map_err(|retry_after_ms| CallError::TooManyFeeds { limit, retry_after_ms })
    }

    /// As [`admit_feed`](Self::admit_feed), for an event stream. Opening one reads every cell.
    pub fn admit_events(&mut self) -> Result<Option<Share>, CallError> {
        self.require_reader()?;
        self.charge(EVENTS_COST)?;
        let full = CallError::TooManyFeeds { limit: ACCOUNT_STREAMS_MAX, retry_after_ms: 1_000 };
        match self.principal() {
            Principal::Account(account) => self.api.open_streams.enter(account, 1).map(Some).ok_or(full),
            Principal::Operator | Principal::Staff { .. } => Ok(None),
        }
    }

    /// Issues a [ticket] for this request's credential, and returns it with its expiry.
    pub async fn issue_ticket(&mut self) -> Result<(String, u64), CallError> {
        self.require_reader()?;
        self.charge(1)?;
        let key = self.api.backend.ensure_ticket_key().await?;
        let expires = self.api.clock.now_ms() + ticket::LIFETIME_MS;
        let credential = postcard::to_vec(&self.caller.credential).expect("plain data");
        Ok((ticket::sign(&key, &credential, expires), expires))
    }

    /// Issues an additional token for the operator or an existing account.
    pub async fn issue_token(&mut self, owner: Principal) -> Result<String, CallError> {
        self.check_token_change().await?;
        self.require_existing(owner).await?;
        self.note_before(token_deed(owner, "issue_token", "issue_operator_token")).await?;
        Ok(self.api.issue_token(owner, self.caller.token_hash()?).await?)
    }

    /// Issues a token for an account that was just created, without reading it again.
    pub async fn issue_first_token(&mut self, created: &AccountView) -> Result<String, CallError> {
        self.check_token_change().await?;
        Ok(self.api.issue_token(Principal::Account(created.account), self.caller.token_hash()?).await?)
    }

    /// Revokes all of `owner`'s tokens except this request's, so that the operator cannot be locked out. An account
    /// also loses its login.
    pub async fn revoke_tokens(&mut self, owner: Principal) -> Result<(), CallError> {
        self.check_token_change().await?;
        self.require_existing(owner).await?;
        self.api.backend.revoke_tokens(owner, Some(self.caller.token_hash()?)).await?;
        self.note_after(token_deed(owner, "revoke_tokens", "revoke_operator_tokens")).await;
        match owner {
            Principal::Account(account) => self.disable_login(account).await,
            Principal::Operator | Principal::Staff { .. } => Ok(()),
        }
    }

    async fn check_token_change(&mut self) -> Result<(), CallError> {
        self.charge(1)?;
        self.require_operator()?;
        self.admit()?;
        self.confirm_token().await
    }

    async fn require_existing(&mut self, owner: Principal) -> Result<(), CallError> {
        match owner {
            Principal::Account(account) => self.call(Request::GetAccount { account }).await.map(drop),
            Principal::Operator | Principal::Staff { .. } => Ok(()),
        }
    }

    pub fn require_operator(&self) -> Result<(), CallError> {
        self.require_role(Roles::NONE)
    }

    /// Admits the operator, and staff with any of these roles.
    pub fn require_role(&self, any_of: Roles) -> Result<(), CallError> {
        match self.principal() {
            Principal::Operator => Ok(()),
            Principal::Staff { roles, .. } if roles.has_any(any_of) => Ok(()),
            Principal::Staff { .. } | Principal::Account(_) => Err(ApiError::Forbidden.into()),
        }
    }

    /// Charges the first `cost` requests of the next operation's cost now.
    pub fn prepay(&mut self, cost: u32) -> Result<(), CallError> {
        self.api.bill(self.payer(), self.is_cancel).map_err(rate_limited)?;
        // A batch larger than the burst takes the whole bucket; it could never pass otherwise.
        let due = cost.min(self.api.limits.account_burst.max(1)).saturating_sub(self.prepaid);
        self.api.pay(self.payer(), due).map_err(rate_limited)?;
        self.prepaid += due;
        Ok(())
    }

    /// Declares that the request only reads, so that debt for its [work](super::work) blocks only reads.
    pub fn begin_read(&self) -> Result<(), CallError> {
        self.api.bill(self.payer(), self.is_cancel).and_then(|()| self.api.bill_as_read()).map_err(rate_limited)
    }

    /// Charges the rest of an operation's cost, and uses up the prepayment.
    pub(super) fn charge(&mut self, cost: u32) -> Result<(), CallError> {
        self.prepay(cost)?;
        self.prepaid = 0;
        Ok(())
    }

    /// Takes an in-flight slot.
    pub fn admit(&mut self) -> Result<(), CallError> {
        if self.slot.is_none() {
            self.slot = Some(self.api.enter(self.payer())?);
        }
        Ok(())
    }

    /// Checks the token under the lease; see [`Api::confirm_token`].
    pub async fn confirm_token(&mut self) -> Result<(), CallError> {
        if !self.token_confirmed {
            match &self.caller.credential {
                Credential::Token(hash) => self.api.confirm_token(*hash).await?,
                Credential::Leased(proof) => Box::pin(self.api.confirm_proof(proof, self.caller.principal)).await?,
            }
            self.token_confirmed = true;
        }
        Ok(())
    }
}
