//! Handlers for the routes that do not map to exactly one backend call.

use std::net::IpAddr;

use hyper::{StatusCode, header::HeaderMap};
use stakehold_actors::{
    api::{self, ApiError, Principal, stats::SECONDS_MAX},
    domain::types::{AccountId, Refusal},
};

use super::{
    admin, backup, call, cases, cluster, corrections, forecast, founding, house, idempotency, ledger_log, logins,
    members, metrics, openapi, payments, people, reads,
    reply::{Reply, authenticated},
    results, sign_in, site,
    streams::StreamRequest,
};
use crate::{
    frontend::service::{Api, CallError, RequestContext, dev::NodeCommand, login::registration::ACCOUNTS, settings},
    protocol::{
        bounds, cell_name,
        endpoints::{Answer, Input, Special},
        json::{Empty, accounts, cluster::LedCells, markets, stats::Stats, streams::StreamTicket},
        problem::Problem,
    },
};

/// Attempts to draw an unused account number. Among nine billion, repeated collisions indicate a bug.
const TRIES: u32 = 8;

/// What some handlers need to know of a request's sender.
pub(super) struct Client<'a> {
    pub headers: &'a HeaderMap,
    pub address: IpAddr,
}

impl Api {
    pub(super) async fn special(
        &self,
        special: Special,
        answer: Answer,
        context: Option<&mut RequestContext<'_>>,
        input: Input<'_>,
        Client { headers, address }: Client<'_>,
        request_id: &str,
    ) -> Result<Reply, Problem> {
        let stream = |context| StreamRequest { api: self, context, query: input.query, headers, request_id };
        match special {
            Special::ListOrders => Box::pin(reads::list_orders(authenticated(context)?, &input)).await,
            Special::ListMarkets => Box::pin(reads::list_markets(authenticated(context)?, &input)).await,
            Special::Book => Box::pin(reads::book(authenticated(context)?, &input)).await,
            Special::Traded => Box::pin(reads::traded(authenticated(context)?, &input)).await,
            Special::MarketOrder => Box::pin(reads::market_order(authenticated(context)?, &input)).await,
            Special::ClearedOrders => Box::pin(reads::cleared_orders(authenticated(context)?, &input)).await,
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
            Special::Settle | Special::Resettle | Special::RemoveRunner => {
                let call = results::Call { context: authenticated(context)?, input: &input, headers, request_id };
                match special {
                    Special::RemoveRunner => Box::pin(call.remove_runner()).await,
                    _ => Box::pin(call.settle(special == Special::Resettle)).await,
                }
            }
            Special::House => Box::pin(house::serve(self, authenticated(context)?, None, request_id)).await,
            Special::SetHouseTerms => {
                Box::pin(house::serve(self, authenticated(context)?, Some(&input), request_id)).await
            }
            Special::TurnInPlay => {
                let (context, market) = (authenticated(context)?, input.market()?);
                let bet_delay_s = match input.json::<markets::TurnInPlay>()?.bet_delay_s {
                    Some(given) => given,
                    None => call::read_market(context, market).await?.definition.bet_delay_s,
                };
                let request = api::Request::TurnInPlay { market, bet_delay_s };
                call::reply(context, answer, request, false, request_id).await
            }
            Special::Feed => stream(authenticated(context)?).feed(input.market()?).await,
            Special::Events => stream(authenticated(context)?).events().await,
            Special::Stream => stream(authenticated(context)?).stream().await,
            Special::IssueTicket => {
                input.json::<Empty>()?;
                let (ticket, expires) = authenticated(context)?.issue_ticket().await?;
                Ok(Reply::json(201, &StreamTicket { ticket, expires }))
            }
            Special::Stats => match input.query.get("seconds").unwrap_or(SECONDS_MAX) {
                seconds @ 1..=SECONDS_MAX => Ok(Reply::json(200, &Stats::from(self.backend.stats(seconds).await?))),
                _ => Err(Problem::invalid(format!("`seconds` is from 1 to {SECONDS_MAX}."))),
            },
            Special::Status => cluster::status(self, authenticated(context)?).await,
            Special::Audit => Box::pin(cluster::audit(self, authenticated(context)?)).await,
            Special::Members(route) => Box::pin(members::serve(self, route, &input)).await,
            Special::DevNodes => cluster::control(self, &input, NodeCommand::List).await,
            Special::StopNode => cluster::control(self, &input, NodeCommand::Stop(input.number("node")?)).await,
            Special::StartNode => cluster::control(self, &input, NodeCommand::Start(input.number("node")?)).await,
            Special::Login(route) => Box::pin(logins::serve(self, route, authenticated(context)?, &input)).await,
            Special::SignIn(route) => Box::pin(sign_in::serve(self, route, context, &input, address)).await,
            Special::Admin(route) => Box::pin(admin::serve(route, authenticated(context)?, &input, request_id)).await,
            Special::Cases(route) => Box::pin(cases::serve(route, authenticated(context)?, &input, request_id)).await,
            Special::Corrections(route) => {
                Box::pin(corrections::serve(route, authenticated(context)?, &input, headers, request_id)).await
            }
            Special::Payments(route) => Box::pin(payments::serve(self, route, &input, headers)).await,
            Special::Site(route) => Box::pin(site::serve(self, route, &input, Client { headers, address })).await,
            Special::Person(route) => {
                Box::pin(people::serve(self, route, authenticated(context)?, &input, request_id)).await
            }
            Special::Forecast => forecast::show(self, authenticated(context)?, &input).await,
            Special::AddCalendarEntry => forecast::add_entry(self, &input).await,
            Special::RemoveCalendarEntry => forecast::remove_entry(self, &input).await,
            Special::Backup(route) => Box::pin(backup::serve(self, route, &input)).await,
            Special::Log(route) => {
                Box::pin(ledger_log::serve(self, route, context, &input, (address, request_id))).await
            }
            Special::PrepareFounding => founding::prepare(self, headers).await,
            Special::CommitFounding => founding::commit(self, headers).await,
            Special::Live => Ok(health(if self.inspect(|api| api.backend.live()).await {
                Ok(())
            } else {
                Err("The node has stopped doing its work; restart it.".into())
            })),
            Special::Ready => {
                let is_strict = input.query.get("caught_up") == Some(1);
                let caught_up = move |api: &Api| if is_strict { api.backend.caught_up() } else { Ok(()) };
                Ok(health(self.inspect(move |api| api.backend.ready().and_then(|()| caught_up(api))).await))
            }
            Special::Metrics => Ok(Box::pin(metrics::reply(self, headers, address)).await),
            Special::Leaders => {
                let led = self.inspect(|api| api.backend.gauges()).await.cells.into_iter().filter(|cell| cell.leads);
                let cells = led.filter_map(|cell| cell_name::parse(&cell.cell)).map(|cell| cell.0).collect();
                Ok(Reply::json(200, &LedCells { cells }))
            }
            Special::Settings => Ok(Reply::json(200, &self.inspect(|api| settings::describe(&*api.backend)).await)),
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
}

fn health(state: Result<(), String>) -> Reply {
    match state {
        Ok(()) => Reply::text(StatusCode::OK, "text/plain", "ok\n"),
        Err(why) => Reply::text(StatusCode::SERVICE_UNAVAILABLE, "text/plain", format!("{why}\n")),
    }
}
