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
    answer::{Reply, authenticated},
    call, idempotency,
    input::Input,
    openapi,
    routes::{Answer, Special},
    sse,
};
use crate::{
    frontend::service::{Api, CallError, RequestContext},
    protocol::{
        bounds,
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
        context: Option<&mut RequestContext<'_>>,
        input: Input<'_>,
        headers: &HeaderMap,
    ) -> Result<Reply, Problem> {
        match special {
            Special::ListOrders => list_orders(authenticated(context)?, &input).await,
            Special::CreateAccount => {
                let body: accounts::CreateAccount = input.json()?;
                if body.account.is_none() {
                    idempotency::reject(headers, "without `account`, a repeated call creates another account")?;
                }
                self.create_account(authenticated(context)?, body).await
            }
            Special::IssueToken => {
                input.json::<Empty>()?;
                let account = input.account()?;
                let token = authenticated(context)?.issue_token(Principal::Account(account)).await?;
                Ok(Reply::json(201, &accounts::IssuedToken { account, token }))
            }
            Special::IssueOperatorToken => {
                input.json::<Empty>()?;
                let token = authenticated(context)?.issue_token(Principal::Operator).await?;
                Ok(Reply::json(201, &accounts::OperatorToken { token }))
            }
            Special::RevokeTokens => {
                // The operator's route has no account in its path.
                let owner = input.account().map_or(Principal::Operator, Principal::Account);
                authenticated(context)?.revoke_tokens(owner).await?;
                Ok(Reply::json(200, &Empty {}))
            }
            Special::Settle | Special::Resettle => {
                let (context, market) = (authenticated(context)?, input.market()?);
                let (named, reference) = input.json::<markets::Settle>()?.named().map_err(Problem::invalid)?;
                let reference = input.reference(reference);
                let result = match named {
                    markets::Named::Result(result) => result,
                    markets::Named::Winners(winners) => outright(context, market, &winners).await?,
                };
                let mut request = match special {
                    Special::Settle => api::Request::Settle { market, result, reference },
                    _ => api::Request::Resettle { market, result, reference },
                };
                idempotency::apply(headers, &input, &mut request)?;
                call::reply(context, answer, request, false).await
            }
            Special::TurnInPlay => {
                let (context, market) = (authenticated(context)?, input.market()?);
                let bet_delay_s = match input.json::<markets::TurnInPlay>()?.bet_delay_s {
                    Some(given) => given,
                    None => call::read_market(context, market).await?.definition.bet_delay_s,
                };
                let request = api::Request::TurnInPlay { market, bet_delay_s };
                call::reply(context, answer, request, false).await
            }
            Special::Feed => self.follow(authenticated(context)?, input.market()?, headers).await,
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

    async fn create_account(
        &self,
        context: &mut RequestContext<'_>,
        body: accounts::CreateAccount,
    ) -> Result<Reply, Problem> {
        let account = match body.account {
            Some(account) => account,
            None => {
                bounds::name("name", &body.name).map_err(Problem::invalid)?;
                self.free_account(context).await?
            }
        };
        let request = api::Request::CreateAccount { account, name: body.name };
        let view = match context.call(request).await?.0 {
            api::Response::Account(view) => view,
            other => return Err(call::unexpected(&other)),
        };
        let token = context.issue_first_token(&view).await?;
        Ok(Reply::json(201, &accounts::CreatedAccount { account: view.account, name: view.name, token }))
    }

    /// Draws an unused account number. `CreateAccount` succeeds for an existing account of the same name, so without
    /// this check a namesake could receive a token for that account.
    async fn free_account(&self, context: &mut RequestContext<'_>) -> Result<AccountId, Problem> {
        for _ in 0..TRIES {
            let account = AccountId(ACCOUNTS.start + self.entropy.next_u64() % (ACCOUNTS.end - ACCOUNTS.start));
            match context.call(api::Request::GetAccount { account }).await {
                Err(CallError::Api(ApiError::Refused(Refusal::UnknownAccount))) => return Ok(account),
                Err(error) => return Err(error.into()),
                Ok(_) => {}
            }
        }
        Err(ApiError::Refused(Refusal::AccountExists).into())
    }

    async fn follow(
        &self,
        context: &mut RequestContext<'_>,
        market: MarketId,
        headers: &HeaderMap,
    ) -> Result<Reply, Problem> {
        let slot = context.admit_feed()?;
        let last = headers.get("last-event-id").and_then(|id| id.to_str().ok()?.parse().ok());
        let subscription = self.feeds.subscribe(market, last).await?;
        Ok(sse::reply(self, subscription, slot))
    }
}

async fn list_orders(context: &mut RequestContext<'_>, input: &Input<'_>) -> Result<Reply, Problem> {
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
    let orders = Orders::of(account, market, open).from(after, limit);
    Ok(Reply::encoded(200, json::encode(context.list_orders(orders).await?)))
}

async fn outright(
    context: &mut RequestContext<'_>,
    market: MarketId,
    winners: &[RunnerId],
) -> Result<MarketResult, Problem> {
    if let Some(twice) = named_twice(winners) {
        let message = format!("`winners` names runner {twice} twice; name each winner once.").into();
        return Err(Problem { message, ..Problem::refused(Refusal::InvalidResult) });
    }
    let view = call::read_market(context, market).await?;
    markets::outright(&view, winners).map_err(|unknown| {
        let message = format!("The market has no runner {unknown}.").into();
        Problem { message, ..Problem::refused(Refusal::InvalidRunner) }
    })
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
