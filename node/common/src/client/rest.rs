//! Maps API requests to HTTP and decodes the responses. It mirrors the server's route table, and a test sends every
//! request through both.

mod decode;
mod matches;
mod payments;
mod sportsbook;
mod url;

use hyper::Method;
use serde::{Serialize, de::DeserializeOwned};
use stakehold_actors::{
    api::{ApiError, Request, Response},
    domain::{
        customers::protection::{LimitKey, ProtectionChange},
        ordering::{
            batch::{Amendments, Batch},
            cash_out::CashOut,
        },
        types::{AccountId, MarketId, OrderId, Reference},
    },
};

use self::{
    decode::{account_view, cancelled, done, market, order_view, orders_list, placed, receipt},
    url::Url,
};
pub(super) use self::{
    decode::{batch_refusal, details},
    sportsbook::ticket_refusal,
};
use super::ClientError;
use crate::protocol::{
    json::{
        Empty, ErrorBody, accounts, all, batches, books, cash_out, catalogue, changes, cluster, market_data, markets,
        orders, protection, word,
    },
    problem::Problem,
};

/// An encoded HTTP request and the decoder for its response.
#[derive(Debug)]
pub struct Outgoing {
    pub method: Method,
    pub path: String,
    pub body: Vec<u8>,
    pub decode: Decode,
}

/// Decodes the body of a successful response.
pub type Decode = fn(&[u8]) -> Result<Response, ClientError>;

fn get(path: String, decode: Decode) -> Outgoing {
    Outgoing { method: Method::GET, path, body: Vec::new(), decode }
}

fn send<T: Serialize>(method: Method, path: String, body: &T, decode: Decode) -> Outgoing {
    // Plain structs with string keys: serialising them to memory cannot fail.
    Outgoing { method, path, body: serde_json::to_vec(body).expect("plain data"), decode }
}

fn post<T: Serialize>(path: String, body: &T, decode: Decode) -> Outgoing {
    send(Method::POST, path, body, decode)
}

/// Encodes an API request as HTTP.
pub fn outgoing(request: Request) -> Outgoing {
    use Request as R;
    match request {
        R::Place { account, market, reference, orders } => place(account, market, reference, all(orders), None),
        R::PlaceWith { account, market, reference, orders, market_version } => {
            let orders = orders.into_iter().map(|(order, refs)| orders::PlaceOrder {
                order_ref: refs.order_ref,
                strategy_ref: refs.strategy_ref,
                ..order.into()
            });
            place(account, market, reference, orders.collect(), market_version)
        }
        R::Cancel { account, market, orders } => {
            let orders = orders.into_iter().map(Into::into).collect();
            let body = changes::Cancel { account: Some(account), orders };
            post(format!("/v1/markets/{market}/orders/cancel"), &body, cancelled)
        }
        R::CancelAll { account, market } => {
            post("/v1/orders/cancel-all".into(), &changes::CancelAll { account: Some(account), market }, cancelled)
        }
        R::Replace { account, market, order, price, reference } => {
            replace(account, market, order, price, reference, None)
        }
        R::ReplaceWith { account, market, order, price, reference, market_version } => {
            replace(account, market, order, price, reference, Some(market_version))
        }
        R::SetPersistence { account, market, order, persistence } => {
            let body = changes::ChangePersistence { account: Some(account), persistence };
            send(Method::PUT, format!("/v1/markets/{market}/orders/{order}/persistence"), &body, order_view)
        }
        R::ListOrders { account, market } => {
            Url::new("/v1/orders").with("account", account).each("market", market).get(orders_list)
        }
        R::PageOrders { account, market, page } => {
            Url::new("/v1/orders").with("account", account).each("market", market).page(page).get(orders_list)
        }
        R::Heartbeat { account, timeout_ms } => {
            post("/v1/heartbeat".into(), &accounts::Heartbeat { account: Some(account), timeout_ms, nonce: None }, done)
        }
        R::CreateAccount { account, name } => {
            let body = accounts::CreateAccount { account: Some(account), name };
            // This drops the new token; `HttpClient::create_account` returns it.
            post("/v1/accounts".into(), &body, |bytes| read::<accounts::CreatedAccount>(bytes).map(|_| Response::Done))
        }
        R::GetAccount { account } => get(format!("/v1/accounts/{account}"), account_view),
        R::Deposit { account, amount, reference } => {
            let body = accounts::MoveMoney { amount, reference: Some(reference) };
            post(format!("/v1/accounts/{account}/deposit"), &body, receipt)
        }
        R::Withdraw { account, amount, reference } => {
            let body = accounts::MoveMoney { amount, reference: Some(reference) };
            post(format!("/v1/accounts/{account}/withdraw"), &body, receipt)
        }
        R::Payment(request) => payments::outgoing(request),
        R::SetAccountCap { account, cap, reference } => {
            let body = accounts::SetCap { cap, reference: Some(reference) };
            send(Method::PUT, format!("/v1/accounts/{account}/cap"), &body, account_view)
        }
        R::SetAccountDiscount { account, discount_bp, reference } => {
            let body = accounts::SetDiscount { discount_bp, reference: Some(reference) };
            send(Method::PUT, format!("/v1/accounts/{account}/discount"), &body, account_view)
        }
        R::Statement { account, before, limit } => {
            let before = before.map(|before| format!("&before={before}")).unwrap_or_default();
            get(format!("/v1/accounts/{account}/statement?limit={limit}{before}"), |bytes| {
                let statement: accounts::Statement = read(bytes)?;
                Ok(Response::Statement { lines: statement.lines.into_iter().map(Into::into).collect() })
            })
        }
        R::CreateMarket { definition, reference } => {
            post("/v1/markets".into(), &markets::CreateMarket::from_parts(*definition, Some(reference)), market)
        }
        R::CreateMarketWith { definition, options, reference } => {
            let body =
                markets::CreateMarket::from_parts(*definition, Some(reference)).with_catalogue(*options.catalogue);
            post("/v1/markets".into(), &markets::CreateMarket { non_runners: options.non_runners, ..body }, market)
        }
        R::ListMarkets => get("/v1/markets".into(), |bytes| {
            let list: markets::Markets = read(bytes)?;
            Ok(Response::Markets(list.markets.into_iter().map(Into::into).collect()))
        }),
        R::GetMarket { market: id } => get(format!("/v1/markets/{id}"), market),
        R::Book { market: id } => {
            get(format!("/v1/markets/{id}/book"), |bytes| Ok(Response::Book(read::<books::Book>(bytes)?.into())))
        }
        R::OpenMarket { market: id } => post(format!("/v1/markets/{id}/open"), &Empty {}, market),
        R::SuspendMarket { market: id } => post(format!("/v1/markets/{id}/suspend"), &Empty {}, market),
        R::Finalise { market: id } => post(format!("/v1/markets/{id}/finalise"), &Empty {}, market),
        R::TurnInPlay { market: id, bet_delay_s } => {
            let body = markets::TurnInPlay { bet_delay_s: Some(bet_delay_s) };
            post(format!("/v1/markets/{id}/in-play"), &body, market)
        }
        R::Settle { market: id, result, reference } => {
            post(format!("/v1/markets/{id}/settle"), &markets::Settle::from_result(result, reference), market)
        }
        R::Resettle { market: id, result, reference } => {
            post(format!("/v1/markets/{id}/resettle"), &markets::Settle::from_result(result, reference), market)
        }
        R::RemoveRunner { market: id, runner, factor, reference } => {
            let body = markets::RemoveRunner { runner, factor, others: Vec::new(), reference: Some(reference) };
            post(format!("/v1/markets/{id}/remove-runner"), &body, market)
        }
        R::Status => {
            get("/v1/cluster".into(), |bytes| Ok(Response::Status(Box::new(read::<cluster::Status>(bytes)?.into()))))
        }
        R::Audit => {
            get("/v1/audit".into(), |bytes| Ok(Response::Audit(Box::new(read::<cluster::Audit>(bytes)?.into()))))
        }
        R::ListAccounts { after, limit } => {
            let after = after.map(|after| format!("&after={after}")).unwrap_or_default();
            get(format!("/v1/accounts?limit={limit}{after}"), |bytes| {
                let list: accounts::Accounts = read(bytes)?;
                Ok(Response::Accounts(list.accounts.into_iter().map(Into::into).collect()))
            })
        }
        R::PutEvent { event, reference } => {
            let path = format!("/v1/catalogue/events/{}", event.event);
            send(Method::PUT, path, &catalogue::PutEvent::new(*event, reference), decode::event)
        }
        R::GetEvent { event } => get(format!("/v1/catalogue/events/{event}"), decode::event),
        R::ListEvents { filter, after, limit } => Url::new("/v1/catalogue/events")
            .each("sports", filter.sports)
            .each("competitions", filter.competitions)
            .each("countries", filter.countries)
            .each("text", filter.text)
            .range(filter.open_date)
            .each("after", after)
            .with("limit", limit)
            .get(decode::events),
        R::UpdateMarket { market: id, update, reference } => {
            post(format!("/v1/markets/{id}/update"), &catalogue::UpdateMarket::new(*update, reference), market)
        }
        R::GetMarketState { market } => get(format!("/v1/markets/{market}"), decode::market_state),
        R::FindMarkets { filter, after, limit } => Url::new("/v1/markets")
            .each("events", filter.events)
            .each("sports", filter.sports)
            .each("competitions", filter.competitions)
            .each("market_types", filter.market_types)
            .each("statuses", filter.statuses.iter().map(word))
            .each("in_play", filter.in_play)
            .each("text", filter.text)
            .range(filter.market_time)
            .with("include_final", filter.include_final)
            .each("after", after)
            .with("limit", limit)
            .get(decode::market_rows),
        R::Browse(query) => Url::new("/v1/catalogue/markets")
            .with("text", query.text)
            .each("sport", query.sport)
            .each("competition", query.competition)
            .each("event", query.event)
            .each("statuses", query.statuses.iter().map(word))
            .each("in_play", query.in_play)
            .with("offered", query.offered)
            .with("per_event", query.per_event)
            .each("cursor", query.after.map(crate::protocol::json::browse::cursor))
            .with("limit", query.limit)
            .get(decode::browsed),
        R::GetOrder { account, order } => {
            Url::new(format!("/v1/orders/{order}")).each("account", account).get(decode::order_detail)
        }
        R::MarketOrders { account, market, page } => Url::new(format!("/v1/markets/{market}/orders"))
            .each("account", account)
            .page(page)
            .get(decode::order_details),
        R::ClearedMarkets { account, before, limit } => Url::new(format!("/v1/accounts/{account}/cleared"))
            .each("cursor", before)
            .with("limit", limit)
            .get(decode::cleared_markets),
        R::GetCleared { account, market, first } => {
            get(format!("/v1/accounts/{account}/cleared/{market}?first={first}"), decode::cleared)
        }
        R::Position { account, market } => {
            get(format!("/v1/markets/{market}/position?account={account}"), decode::position)
        }
        R::Depth { market, depth, traded } => Url::new(format!("/v1/markets/{market}/book"))
            .each("depth", depth)
            .with("traded", traded)
            .get(decode::depth),
        R::PriceHistory { market, query } => Url::new(format!("/v1/markets/{market}/prices"))
            .each("runner", query.runner)
            .range(query.range)
            .with("bucket_ms", query.bucket_ms)
            .get(decode::prices),
        R::Trades { market, query } => Url::new(format!("/v1/markets/{market}/trades"))
            .with("after", query.after)
            .with("through", query.through)
            .each("cursor", query.resume.map(market_data::trade_cursor))
            .with("limit", query.limit)
            .get(decode::trades),
        R::PlaceBatch(batch) => {
            let Batch { account, market, reference, nonce, market_version, orders } = *batch;
            let (account, reference) = (Some(account), Some(reference));
            let body = batches::PlaceBatch { account, reference, nonce, orders: all(orders), market_version };
            post(format!("/v1/markets/{market}/orders/batch"), &body, decode::batch)
        }
        R::ReplaceAll { account, market, reference, nonce, orders, market_version } => {
            let orders = orders.into_iter().map(|(order, price)| batches::NewPrice { order, price }).collect();
            let body = batches::ReplaceOrders {
                account: Some(account),
                reference: Some(reference),
                nonce,
                orders,
                market_version,
            };
            post(format!("/v1/markets/{market}/orders/replace"), &body, placed)
        }
        R::Amend(call) => {
            let Amendments { account, market, reference, nonce, changes } = *call;
            let body = batches::AmendOrders { account: Some(account), reference, nonce, orders: all(changes) };
            post(format!("/v1/markets/{market}/orders/amend"), &body, cancelled)
        }
        R::RenewHeartbeat { account, timeout_ms, nonce } => {
            let body = accounts::Heartbeat { account: Some(account), timeout_ms, nonce: Some(nonce) };
            post("/v1/heartbeat".into(), &body, decode::heartbeat)
        }
        R::GetFunds { account } => get(format!("/v1/accounts/{account}/funds"), decode::funds),
        // It has no route of its own; this one waits for all of the account's markets.
        R::AwaitCredits { account, .. } => get(format!("/v1/accounts/{account}/funds"), decode::credited),
        R::Reconcile { market: id } => post(format!("/v1/markets/{id}/reconcile"), &Empty {}, market),
        R::GetMatch { event } => get(format!("/v1/matches/{event}"), matches::view),
        R::Match(call) => matches::outgoing(*call, false),
        R::ConfirmedMatch(call) => matches::outgoing(*call, true),
        R::GetDelayRules { market } => get(format!("/v1/markets/{market}/delay-rules"), decode::delay_rules),
        R::SetDelayRules { market, rules } => send(
            Method::PUT,
            format!("/v1/markets/{market}/delay-rules"),
            &markets::MarketDelayRules::from(rules),
            decode::delay_rules,
        ),
        R::StartingPrices { market } => get(format!("/v1/markets/{market}/starting-prices"), decode::starting_prices),
        R::CashOut(call) => {
            let CashOut { account, market, reference, share_bp, min_value, market_version } = *call;
            let (account, reference) = (Some(account), Some(reference));
            let body = cash_out::CashOut { account, reference, share_bp, min_value, any_price: false, market_version };
            post(format!("/v1/markets/{market}/cash-out"), &body, decode::cashed_out)
        }
        R::QuoteCashOut { account, market, share_bp } => {
            get(format!("/v1/markets/{market}/cash-out?account={account}&share_bp={share_bp}"), decode::cash_out_quote)
        }
        R::GetProtection { account } => get(format!("/v1/accounts/{account}/limits"), decode::protection),
        R::Protect { account, change } => protect(account, change),
        R::Sportsbook(request) => sportsbook::outgoing(*request),
    }
}

fn protect(account: AccountId, change: ProtectionChange) -> Outgoing {
    let (path, decode) = (|route| format!("/v1/accounts/{account}/{route}"), decode::protection);
    match change {
        ProtectionChange::SetLimit { key: LimitKey { kind, period }, amount } => {
            send(Method::PUT, path("limits"), &protection::SetLimit { kind, period, amount }, decode)
        }
        ProtectionChange::ConfirmLimits => post(path("limits/confirm"), &Empty {}, decode),
        ProtectionChange::TimeOut { hours } => post(path("time-out"), &protection::TimeOut { hours }, decode),
        ProtectionChange::Exclude { months } => post(path("exclusion"), &protection::Exclude { months }, decode),
        ProtectionChange::RequestReturn => post(path("exclusion/return"), &Empty {}, decode),
    }
}

fn place(
    account: AccountId,
    market: MarketId,
    reference: Reference,
    orders: Vec<orders::PlaceOrder>,
    market_version: Option<u64>,
) -> Outgoing {
    let body = orders::Place {
        reference: Some(reference),
        account: Some(account),
        orders: Some(orders),
        market_version,
        ..orders::Place::default()
    };
    post(format!("/v1/markets/{market}/orders"), &body, placed)
}

fn replace(
    account: AccountId,
    market: MarketId,
    order: OrderId,
    price: u32,
    reference: Reference,
    market_version: Option<u64>,
) -> Outgoing {
    let body = changes::Replace { account: Some(account), price, reference: Some(reference), market_version };
    post(format!("/v1/markets/{market}/orders/{order}/replace"), &body, order_view)
}

/// Decodes a JSON response body.
pub fn read<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, ClientError> {
    serde_json::from_slice(bytes)
        .map_err(|error| ClientError::Protocol(format!("The answer is not one of this version of Stakehold: {error}.")))
}

/// Decodes a response with an error status.
pub fn failure(status: u16, body: &[u8]) -> ClientError {
    let Ok(body) = serde_json::from_slice::<ErrorBody>(body) else {
        return ClientError::Protocol(format!("The answer has status {status} and is none of Stakehold's."));
    };
    if status == 401 {
        return ClientError::Unauthorized(body.error.message);
    }
    match Problem::api_error(status, &body.error) {
        Some(error) => ClientError::Api(error),
        None if status < 500 => ClientError::Api(ApiError::Invalid(body.error.message)),
        None => ClientError::Protocol(body.error.message),
    }
}
