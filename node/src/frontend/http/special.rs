//! Handlers for the routes that do not map to exactly one backend call.

use std::collections::BTreeSet;

use hyper::{
    StatusCode,
    header::{ACCEPT, HeaderMap},
};
use stakehold_actors::{
    api::{self, ApiError, Principal},
    domain::types::{AccountId, MarketId, MarketResult, OrderId, Refusal, RunnerId},
};

use super::{
    accept,
    answer::{Reply, bearer_hash},
    idempotency,
    input::Input,
    openapi,
    request_id::Identity,
    routes::{Answer, Special},
    sse,
};
use crate::{
    frontend::service::{
        Api,
        auth::{self, TokenHash},
    },
    protocol::{
        bounds, diagnosis,
        json::{self, Empty, accounts, markets},
        order_pages::Orders,
        problem::Problem,
    },
};

/// Account numbers that the server chooses have ten digits.
const ACCOUNTS: std::ops::Range<u64> = 1_000_000_000..10_000_000_000;
/// Attempts to draw an unused account number. Among nine billion, repeated collisions indicate a bug.
const TRIES: u32 = 8;

impl Api {
    pub(super) async fn special(
        &self,
        special: Special,
        answer: Answer,
        input: Input<'_>,
        headers: &HeaderMap,
        identity: &Identity,
    ) -> Result<Reply, Problem> {
        match special {
            Special::ListOrders => self.list_orders(&input, identity.id).await,
            Special::CreateAccount => {
                let body: accounts::CreateAccount = input.json()?;
                if body.account.is_none() {
                    idempotency::reject(headers, "without `account`, a repeated call creates another account")?;
                }
                self.create_account(body, bearer_hash(headers)?, identity.id).await
            }
            Special::IssueToken => {
                input.json::<Empty>()?;
                let account = input.account()?;
                self.call(Principal::Operator, identity.id, api::Request::GetAccount { account }).await?;
                let token = self.issue_token(Principal::Account(account), bearer_hash(headers)?).await?;
                Ok(Reply::json(201, &accounts::IssuedToken { account, token }))
            }
            Special::IssueOperatorToken => {
                input.json::<Empty>()?;
                let token = self.issue_token(Principal::Operator, bearer_hash(headers)?).await?;
                Ok(Reply::json(201, &accounts::OperatorToken { token }))
            }
            Special::RevokeTokens => {
                // Whoever ended them all could issue none again.
                let own = Some(bearer_hash(headers)?);
                let whose = match input.account() {
                    Ok(account) => {
                        self.call(Principal::Operator, identity.id, api::Request::GetAccount { account }).await?;
                        Principal::Account(account)
                    }
                    Err(_) => Principal::Operator,
                };
                self.backend.revoke_tokens(whose, own).await?;
                Ok(Reply::json(200, &Empty {}))
            }
            Special::Settle | Special::Resettle => {
                let market = input.market()?;
                let (named, reference) = input.json::<markets::Settle>()?.named().map_err(Problem::invalid)?;
                let reference = input.reference(reference);
                let result = match named {
                    markets::Named::Result(result) => result,
                    markets::Named::Winners(winners) => self.winners(market, &winners, identity.id).await?,
                };
                let mut request = match special {
                    Special::Settle => api::Request::Settle { market, result, reference },
                    _ => api::Request::Resettle { market, result, reference },
                };
                idempotency::apply(headers, &input, &mut request)?;
                self.called(answer, input.who, identity.id, request, false).await
            }
            Special::TurnInPlay => {
                let market = input.market()?;
                let bet_delay_s = match input.json::<markets::TurnInPlay>()?.bet_delay_s {
                    Some(given) => given,
                    None => self.market(market, identity.id).await?.definition.bet_delay_s,
                };
                let request = api::Request::TurnInPlay { market, bet_delay_s };
                self.called(answer, input.who, identity.id, request, false).await
            }
            Special::Feed => self.follow(input.who, input.market()?, headers).await,
            Special::Live => Ok(health(if self.backend.live() {
                Ok(())
            } else {
                Err("The node has stopped doing its work; restart it.".into())
            })),
            Special::Ready => Ok(health(self.backend.ready())),
            Special::Metrics => {
                let accept = headers.get(ACCEPT).and_then(|value| value.to_str().ok());
                let format = accept::metrics_format(accept.unwrap_or_default());
                let now = self.clock.monotonic_ns();
                let text = self.metrics.render(format, now, self.in_flight.now(), self.feeds.followed());
                Ok(Reply::shared(format.media_type(), text))
            }
            Special::OpenApi => Ok(Reply::shared("application/json", openapi::JSON.clone())),
        }
    }

    async fn list_orders(&self, input: &Input<'_>, request_id: u64) -> Result<Reply, Problem> {
        let (query, wrong) = (input.query, |message: &str| Err(Problem::invalid(message.to_owned())));
        let open = match query.get("open") {
            None | Some(0) => false,
            Some(1) => true,
            Some(_) => return wrong("`open` is `true` or 1 (only open orders), or `false` or 0 (all)."),
        };
        let limit = match query.get("limit") {
            Some(0) => return wrong("`limit` is at least 1."),
            limit => limit.map_or(usize::MAX, |limit| usize::try_from(limit).unwrap_or(usize::MAX)),
        };
        let account = input.acting(query.get("account").map(AccountId))?;
        let (market, after) = (query.get("market").map(MarketId), query.get("after").map(OrderId));
        self.has_paid(input.who, &api::Request::ListOrders { account, market }).map_err(Problem::too_often)?;
        let orders = Orders::of(account, market, open).from(after, limit);
        Ok(Reply::encoded(200, json::encode(self.orders(input.who, request_id, orders).await?)))
    }

    async fn create_account(
        &self,
        body: accounts::CreateAccount,
        by: [u8; 32],
        request_id: u64,
    ) -> Result<Reply, Problem> {
        let account = match body.account {
            Some(account) => account,
            None => {
                bounds::name("name", &body.name).map_err(Problem::invalid)?;
                self.free_account(request_id).await?
            }
        };
        let request = api::Request::CreateAccount { account, name: body.name };
        let view = match self.call(Principal::Operator, request_id, request).await? {
            api::Response::Account(view) => view,
            other => return Err(unexpected(&other)),
        };
        let token = self.issue_token(Principal::Account(view.account), by).await?;
        Ok(Reply::json(201, &accounts::CreatedAccount { account: view.account, name: view.name, token }))
    }

    /// Draws an unused account number. `CreateAccount` succeeds for an existing account of the same name, so without
    /// this check a namesake could receive a token for that account.
    async fn free_account(&self, request_id: u64) -> Result<AccountId, Problem> {
        for _ in 0..TRIES {
            let account = AccountId(ACCOUNTS.start + self.entropy.next_u64() % (ACCOUNTS.end - ACCOUNTS.start));
            match self.call(Principal::Operator, request_id, api::Request::GetAccount { account }).await {
                Err(ApiError::Refused(Refusal::UnknownAccount)) => return Ok(account),
                Err(error) => return Err(error.into()),
                Ok(_) => {}
            }
        }
        Err(ApiError::Refused(Refusal::AccountExists).into())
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

    async fn market(&self, market: MarketId, request_id: u64) -> Result<api::MarketView, Problem> {
        match self.call(Principal::Operator, request_id, api::Request::GetMarket { market }).await? {
            api::Response::Market(view) => Ok(*view),
            other => Err(unexpected(&other)),
        }
    }

    /// The refusal of a market operation, with the most specific message available.
    pub(super) async fn diagnose(&self, request: &api::Request, refusal: Refusal, request_id: u64) -> Problem {
        let mut problem = Problem::refused(refusal);
        if let Some(market) = diagnosis::market_to_read(request, refusal)
            && let Ok(view) = self.market(market, request_id).await
            && let Some(message) = diagnosis::message(request, refusal, &view)
        {
            problem.message = message.into();
        }
        problem
    }

    async fn winners(&self, market: MarketId, winners: &[RunnerId], request_id: u64) -> Result<MarketResult, Problem> {
        if let Some(twice) = named_twice(winners) {
            let message = format!("`winners` names runner {twice} twice; name each winner once.").into();
            return Err(Problem { message, ..Problem::refused(Refusal::InvalidResult) });
        }
        let view = self.market(market, request_id).await?;
        markets::outright(&view, winners).map_err(|unknown| {
            let message = format!("The market has no runner {unknown}.").into();
            Problem { message, ..Problem::refused(Refusal::InvalidRunner) }
        })
    }

    async fn follow(&self, who: Principal, market: MarketId, headers: &HeaderMap) -> Result<Reply, Problem> {
        let slot = self.enter_feed(who).map_err(|retry_after_ms| {
            let message = format!("This account has {} feeds open here; close one first.", self.limits.account_feeds);
            Problem { message: message.into(), ..Problem::too_often(retry_after_ms) }
        })?;
        let last = headers.get("last-event-id").and_then(|id| id.to_str().ok()?.parse().ok());
        let subscription = self.feeds.subscribe(market, last).await?;
        Ok(sse::reply(self, subscription, slot))
    }
}

fn health(state: Result<(), String>) -> Reply {
    match state {
        Ok(()) => Reply::text(StatusCode::OK, "text/plain", "ok\n"),
        Err(why) => Reply::text(StatusCode::SERVICE_UNAVAILABLE, "text/plain", format!("{why}\n")),
    }
}

fn named_twice(runners: &[RunnerId]) -> Option<RunnerId> {
    let mut seen = BTreeSet::new();
    runners.iter().copied().find(|runner| !seen.insert(*runner))
}

fn unexpected(response: &api::Response) -> Problem {
    tracing::error!(?response, "the backend answered another question");
    Problem::new(
        StatusCode::INTERNAL_SERVER_ERROR,
        "INTERNAL",
        "The node gave itself an unexpected answer; report this.",
    )
}
