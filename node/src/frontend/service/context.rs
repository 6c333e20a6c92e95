//! The checks between a client's request and the backend, for all front ends. See [`RequestContext`].

use stakehold_actors::{
    api::{AccountView, ApiError, Details, Kind, Principal, Request, Response},
    domain::{catalogue::MarketRow, paging::ROWS_MAX, types::MarketId},
    shell::{is_harmless, permitted},
};

use super::{
    Api,
    api::ACCOUNT_STREAMS_MAX,
    cached_books::CachedBook,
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
}

/// Proof of an earlier authentication, which a connection keeps between requests.
#[derive(Clone, Copy)]
pub(crate) struct Caller {
    principal: Principal,
    credential: Credential,
}

#[derive(Clone, Copy)]
enum Credential {
    /// A bearer token's hash.
    Token([u8; 32]),
    Session(Proof),
}

impl Caller {
    /// Whether the token has not been revoked. Streams check this before they send anything.
    pub fn is_valid(&self, api: &Api) -> bool {
        match &self.credential {
            Credential::Token(hash) => api.backend.principal(hash) == Some(self.principal),
            Credential::Session(proof) => api.is_leased(proof).is_ok(),
        }
    }

    /// A session can issue neither tokens nor tickets.
    fn token_hash(&self) -> Result<[u8; 32], ApiError> {
        match self.credential {
            Credential::Token(hash) => Ok(hash),
            Credential::Session(_) => Err(ApiError::Forbidden),
        }
    }

    pub fn principal(&self) -> Principal {
        self.principal
    }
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
    /// The account is over its rate limit, or in debt for [effort](super::effort).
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

impl<'a> RequestContext<'a> {
    /// Starts a request that carries a bearer token.
    pub async fn authenticate(api: &'a Api, token: &str, request_id: u64) -> Result<Self, CallError> {
        let (principal, token_hash) = api.look_up_token(token).await?.ok_or(CallError::InvalidToken)?;
        Ok(Self::new(api, Caller { principal, credential: Credential::Token(token_hash) }, request_id))
    }

    /// Starts a request that carries a session's token. `app_key`, if given, must be one of the account's.
    pub async fn from_session(
        api: &'a Api,
        app_key: Option<&str>,
        session: &str,
        request_id: u64,
    ) -> Result<Self, LoginError> {
        let proof = api.check_session(session, app_key).await?;
        let caller = Caller { principal: Principal::Account(proof.account), credential: Credential::Session(proof) };
        Ok(Self::new(api, caller, request_id))
    }

    /// Starts a request that carries a [ticket]. The front end must allow this for streams only.
    pub async fn redeem(api: &'a Api, text: &str, request_id: u64) -> Result<Self, CallError> {
        // Asked first, so that a token which is replicated meanwhile is not reported as invalid.
        let knows_tokens = api.inspect(|api| api.backend.knows_tokens()).await;
        let token_hash = api.backend.ticket_key().and_then(|key| ticket::verify(&key, text, api.clock.now_ms()));
        match token_hash.and_then(|token_hash| {
            Some(Caller { principal: api.backend.principal(&token_hash)?, credential: Credential::Token(token_hash) })
        }) {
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
        Ok(Self::new(api, caller, request_id))
    }

    fn new(api: &'a Api, caller: Caller, request_id: u64) -> Self {
        Self { api, caller, request_id, prepaid: 0, slot: None, token_confirmed: false }
    }

    pub fn caller(&self) -> Caller {
        self.caller
    }

    pub fn principal(&self) -> Principal {
        self.caller.principal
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
        Ok(api.call_detailed(who, self.request_id, request).await?)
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
        if !self.api.has_catalogue().await {
            return rows;
        }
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
        Ok(())
    }

    /// Charges for a feed and returns the account's feed slot, to be held while the feed is open.
    pub fn admit_feed(&mut self) -> Result<Option<Share>, CallError> {
        self.charge(1)?;
        let limit = self.api.limits.account_feeds;
        self.api
            .enter_feed(self.principal())
            .map_err(|retry_after_ms| CallError::TooManyFeeds { limit, retry_after_ms })
    }

    /// As [`admit_feed`](Self::admit_feed), for an event stream. Opening one reads every cell.
    pub fn admit_events(&mut self) -> Result<Option<Share>, CallError> {
        self.charge(EVENTS_COST)?;
        let full = CallError::TooManyFeeds { limit: ACCOUNT_STREAMS_MAX, retry_after_ms: 1_000 };
        match self.principal() {
            Principal::Account(account) => self.api.open_streams.enter(account, 1).map(Some).ok_or(full),
            Principal::Operator => Ok(None),
        }
    }

    /// Issues a [ticket] for this request's token, and returns it with its expiry.
    pub async fn issue_ticket(&mut self) -> Result<(String, u64), CallError> {
        self.charge(1)?;
        let key = self.api.backend.ensure_ticket_key().await?;
        let expires = self.api.clock.now_ms() + ticket::LIFETIME_MS;
        Ok((ticket::sign(&key, &self.caller.token_hash()?, expires), expires))
    }

    /// Issues an additional token for the operator or an existing account.
    pub async fn issue_token(&mut self, owner: Principal) -> Result<String, CallError> {
        self.check_token_change().await?;
        self.require_existing(owner).await?;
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
        match owner {
            Principal::Account(account) => self.disable_login(account).await,
            Principal::Operator => Ok(()),
        }
    }

    pub(super) async fn check_token_change(&mut self) -> Result<(), CallError> {
        self.charge(1)?;
        self.require_operator()?;
        self.admit()?;
        self.confirm_token().await
    }

    async fn require_existing(&mut self, owner: Principal) -> Result<(), CallError> {
        match owner {
            Principal::Account(account) => self.call(Request::GetAccount { account }).await.map(drop),
            Principal::Operator => Ok(()),
        }
    }

    pub fn require_operator(&self) -> Result<(), CallError> {
        match self.principal() {
            Principal::Operator => Ok(()),
            Principal::Account(_) => Err(ApiError::Forbidden.into()),
        }
    }

    /// Charges the first `cost` requests of the next operation's cost now.
    pub fn prepay(&mut self, cost: u32) -> Result<(), CallError> {
        // A batch larger than the burst takes the whole bucket; it could never pass otherwise.
        let due = cost.min(self.api.limits.account_burst.max(1)).saturating_sub(self.prepaid);
        self.api.pay(self.principal(), due).map_err(rate_limited)?;
        self.prepaid += due;
        Ok(())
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
            self.slot = Some(self.api.enter(self.principal())?);
        }
        Ok(())
    }

    /// Checks the token under the lease; see [`Api::confirm_token`].
    pub async fn confirm_token(&mut self) -> Result<(), CallError> {
        if !self.token_confirmed {
            match &self.caller.credential {
                Credential::Token(hash) => self.api.confirm_token(*hash).await?,
                Credential::Session(proof) => Box::pin(self.api.confirm_session(proof)).await?,
            }
            self.token_confirmed = true;
        }
        Ok(())
    }
}
