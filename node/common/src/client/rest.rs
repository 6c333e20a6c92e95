//! Maps each API request to its [endpoint](crate::protocol::endpoints), and decodes the responses. A test sends every
//! request through this and the endpoint's reader.

mod decode;
mod matches;
mod payments;
mod sportsbook;

use hyper::Method;
use serde::de::DeserializeOwned;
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

pub(super) use self::{
    decode::{batch_refusal, details},
    sportsbook::ticket_refusal,
};
use super::ClientError;
use crate::protocol::{
    endpoints::{
        NoBody, Prepared, accounts, batches, cash_out, catalogue, cleared, cluster, market_data, markets, orders,
        protection,
    },
    json::{self, Empty, ErrorBody, all, word},
    problem::Problem,
};

/// An encoded HTTP request and the decoder for its response.
pub struct Outgoing {
    pub method: Method,
    pub path: String,
    pub body: Vec<u8>,
    pub decode: Decode,
}

/// Decodes the body of a successful response.
pub type Decode = Box<dyn FnOnce(&[u8]) -> Decoded + Send>;

type Decoded = Result<Response, ClientError>;

impl<A: DeserializeOwned> Prepared<NoBody, A> {
    fn reading(self, decode: impl FnOnce(A) -> Decoded + Send + 'static) -> Outgoing {
        let Self { method, path, body, .. } = self;
        Outgoing { method, path, body, decode: Box::new(|bytes| decode(read(bytes)?)) }
    }
}

/// Encodes an API request as HTTP.
pub fn outgoing(request: Request) -> Outgoing {
    use Request as R;
    match request {
        R::Place { account, market, reference, orders } => place(account, market, reference, all(orders), None),
        R::PlaceWith { account, market, reference, orders, market_version } => {
            let orders = orders.into_iter().map(|(order, refs)| json::orders::PlaceOrder {
                order_ref: refs.order_ref,
                strategy_ref: refs.strategy_ref,
                ..order.into()
            });
            place(account, market, reference, orders.collect(), market_version)
        }
        R::Cancel { account, market, orders } => {
            let body = json::changes::Cancel { account: Some(account), orders: all(orders) };
            orders::CANCEL.at(market).with(&body).reading(decode::cancelled)
        }
        R::CancelAll { account, market } => {
            orders::CANCEL_ALL.with(&orders::CancelAll { account: Some(account), market }).reading(decode::cancelled)
        }
        R::Replace { account, market, order, price, reference } => {
            replace(account, market, order, price, reference, None)
        }
        R::ReplaceWith { account, market, order, price, reference, market_version } => {
            replace(account, market, order, price, reference, Some(market_version))
        }
        R::SetPersistence { account, market, order, persistence } => {
            let body = orders::ChangePersistence { account: Some(account), persistence };
            orders::PERSISTENCE.at((market, order)).with(&body).reading(decode::order)
        }
        R::ListOrders { account, market } => {
            orders::LIST_ORDERS.query("account", account).each("market", market).reading(decode::orders)
        }
        R::PageOrders { account, market, page } => {
            orders::LIST_ORDERS.query("account", account).each("market", market).page(page).reading(decode::orders)
        }
        R::GetOrder { account, order } => {
            orders::ORDER.at(order).each("account", account).reading(decode::order_detail)
        }
        R::MarketOrders { account, market, page } => {
            orders::MARKET_ORDERS.at(market).each("account", account).page(page).reading(decode::order_details)
        }
        R::Heartbeat { account, timeout_ms } => {
            let body = orders::Heartbeat { account: Some(account), timeout_ms, nonce: None };
            orders::HEARTBEAT.with(&body).reading(|_| Ok(Response::Done))
        }
        R::RenewHeartbeat { account, timeout_ms, nonce } => {
            let body = orders::Heartbeat { account: Some(account), timeout_ms, nonce: Some(nonce) };
            orders::HEARTBEAT.with(&body).reading(|report| Ok(Response::Heartbeat { expired_at: report.expired_at }))
        }
        R::PlaceBatch(batch) => {
            let Batch { account, market, reference, nonce, market_version, orders } = *batch;
            let (account, reference) = (Some(account), Some(reference));
            let body = json::batches::PlaceBatch { account, reference, nonce, orders: all(orders), market_version };
            batches::PLACE.at(market).with(&body).reading(|placed| Ok(Response::Batch(Ok(all(placed.orders)))))
        }
        R::ReplaceAll { account, market, reference, nonce, orders, market_version } => {
            let orders = orders.into_iter().map(|(order, price)| json::batches::NewPrice { order, price }).collect();
            let (account, reference) = (Some(account), Some(reference));
            let body = json::batches::ReplaceOrders { account, reference, nonce, orders, market_version };
            batches::REPLACE.at(market).with(&body).reading(decode::placed)
        }
        R::Amend(call) => {
            let Amendments { account, market, reference, nonce, changes } = *call;
            let body = json::batches::AmendOrders { account: Some(account), reference, nonce, orders: all(changes) };
            batches::AMEND.at(market).with(&body).reading(decode::cancelled)
        }
        R::CashOut(call) => {
            let CashOut { account, market, reference, share_bp, min_value, market_version } = *call;
            let (account, reference, any_price) = (Some(account), Some(reference), false);
            let body = json::cash_out::CashOut { account, reference, share_bp, min_value, any_price, market_version };
            cash_out::CASH_OUT.at(market).with(&body).reading(|done| Ok(Response::CashedOut(done.into())))
        }
        R::QuoteCashOut { account, market, share_bp } => {
            let request = cash_out::QUOTE.at(market).query("account", account).query("share_bp", share_bp);
            request.reading(|quote| Ok(Response::CashOutQuote(quote.into())))
        }

        R::CreateAccount { account, name } => {
            let body = json::accounts::CreateAccount { account: Some(account), name };
            // This drops the new token; `HttpClient::create_account` returns it.
            accounts::CREATE_ACCOUNT.with(&body).reading(|_| Ok(Response::Done))
        }
        R::GetAccount { account } => accounts::ACCOUNT.at(account).reading(decode::account),
        R::GetFunds { account } => accounts::FUNDS.at(account).reading(decode::funds),
        // It has no endpoint of its own; this one waits for all of the account's markets.
        R::AwaitCredits { account, .. } => accounts::FUNDS.at(account).reading(decode::credited),
        R::ListAccounts { after, limit } => {
            let request = accounts::ACCOUNTS.query("limit", limit).each("after", after);
            request.reading(|list| Ok(Response::Accounts(all(list.accounts))))
        }
        R::Deposit { account, amount, reference } => {
            let body = accounts::MoveMoney { amount, reference: Some(reference) };
            accounts::DEPOSIT.at(account).with(&body).reading(decode::receipt)
        }
        R::Withdraw { account, amount, reference } => {
            let body = accounts::MoveMoney { amount, reference: Some(reference) };
            accounts::WITHDRAW.at(account).with(&body).reading(decode::receipt)
        }
        R::SetAccountCap { account, cap, reference } => {
            let body = accounts::SetCap { cap, reference: Some(reference) };
            accounts::SET_CAP.at(account).with(&body).reading(decode::account)
        }
        R::SetAccountDiscount { account, discount_bp, reference } => {
            let body = accounts::SetDiscount { discount_bp, reference: Some(reference) };
            accounts::SET_DISCOUNT.at(account).with(&body).reading(decode::account)
        }
        R::Statement { account, before, limit } => {
            let request = accounts::STATEMENT.at(account).query("limit", limit).each("before", before);
            request.reading(|statement| Ok(Response::Statement { lines: all(statement.lines) }))
        }
        R::ClearedMarkets { account, before, limit } => {
            cleared::MARKETS.at(account).each("cursor", before).query("limit", limit).reading(decode::cleared_markets)
        }
        R::GetCleared { account, market, first } => {
            cleared::MARKET.at((account, market)).query("first", first).reading(decode::cleared)
        }
        R::GetProtection { account } => protection::LIMITS.at(account).reading(decode::protection),
        R::Protect { account, change } => protect(account, change).reading(decode::protection),
        R::Payment(request) => payments::outgoing(request),

        R::CreateMarket { definition, reference } => {
            let body = json::markets::CreateMarket::from_parts(*definition, Some(reference));
            markets::CREATE_MARKET.with(&body).reading(decode::market)
        }
        R::CreateMarketWith { definition, options, reference } => {
            let mut body = json::markets::CreateMarket::from_parts(*definition, Some(reference))
                .with_catalogue(*options.catalogue);
            body.non_runners = options.non_runners;
            markets::CREATE_MARKET.with(&body).reading(decode::market)
        }
        R::GetMarket { market } => markets::MARKET.at(market).reading(decode::market),
        R::GetMarketState { market } => markets::MARKET.at(market).reading(decode::market_state),
        R::Book { market } => markets::BOOK.at(market).reading(decode::book),
        R::Depth { market, depth, traded } => {
            markets::BOOK.at(market).each("depth", depth).query("traded", traded).reading(decode::depth)
        }
        R::OpenMarket { market } => markets::OPEN.at(market).with(&Empty {}).reading(decode::market),
        R::SuspendMarket { market } => markets::SUSPEND.at(market).with(&Empty {}).reading(decode::market),
        R::Reconcile { market } => markets::RECONCILE.at(market).with(&Empty {}).reading(decode::market),
        R::Finalise { market } => markets::FINALISE.at(market).with(&Empty {}).reading(decode::market),
        R::TurnInPlay { market, bet_delay_s } => {
            let body = json::markets::TurnInPlay { bet_delay_s: Some(bet_delay_s) };
            markets::IN_PLAY.at(market).with(&body).reading(decode::market)
        }
        R::Settle { market, result, reference } => {
            let body = json::markets::Settle::from_result(result, reference);
            markets::SETTLE.at(market).with(&body).reading(decode::market)
        }
        R::Resettle { market, result, reference } => {
            let body = json::markets::Settle::from_result(result, reference);
            markets::RESETTLE.at(market).with(&body).reading(decode::market)
        }
        R::RemoveRunner { market, runner, factor, reference } => {
            let body = json::markets::RemoveRunner { runner, factor, others: Vec::new(), reference: Some(reference) };
            markets::REMOVE_RUNNER.at(market).with(&body).reading(decode::market)
        }
        R::GetDelayRules { market } => markets::DELAY_RULES.at(market).reading(decode::delay_rules),
        R::SetDelayRules { market, rules } => {
            markets::SET_DELAY_RULES.at(market).with(&rules.into()).reading(decode::delay_rules)
        }
        R::Position { account, market } => {
            let request = market_data::POSITION.at(market).query("account", account);
            request.reading(|position| Ok(Response::Position(position.into())))
        }
        R::PriceHistory { market, query } => market_data::PRICES
            .at(market)
            .each("runner", query.runner)
            .range(query.range)
            .query("bucket_ms", query.bucket_ms)
            .reading(|prices| Ok(Response::PriceHistory(all(prices.runners)))),
        R::Trades { market, query } => market_data::TRADES
            .at(market)
            .query("after", query.after)
            .query("through", query.through)
            .each("cursor", query.resume.map(json::market_data::trade_cursor))
            .query("limit", query.limit)
            .reading(decode::trades),
        R::StartingPrices { market } => {
            market_data::STARTING_PRICES.at(market).reading(|prices| Ok(Response::StartingPrices(prices.into())))
        }

        R::PutEvent { event, reference } => {
            let request = catalogue::PUT_EVENT.at(event.event);
            request.with(&json::catalogue::PutEvent::new(*event, reference)).reading(decode::event)
        }
        R::GetEvent { event } => catalogue::EVENT.at(event).reading(decode::event),
        R::ListEvents { filter, after, limit } => catalogue::EVENTS
            .each("sports", filter.sports)
            .each("competitions", filter.competitions)
            .each("countries", filter.countries)
            .each("text", filter.text)
            .range(filter.open_date)
            .each("after", after)
            .query("limit", limit)
            .reading(decode::events),
        R::UpdateMarket { market, update, reference } => {
            let body = json::catalogue::UpdateMarket::new(*update, reference);
            catalogue::UPDATE_MARKET.at(market).with(&body).reading(decode::market)
        }
        R::ListMarkets => catalogue::MARKETS.at(()).reading(|list| Ok(Response::Markets(all(list.markets)))),
        R::FindMarkets { filter, after, limit } => catalogue::MARKETS
            .each("events", filter.events)
            .each("sports", filter.sports)
            .each("competitions", filter.competitions)
            .each("market_types", filter.market_types)
            .each("statuses", filter.statuses.iter().map(word))
            .each("in_play", filter.in_play)
            .each("text", filter.text)
            .range(filter.market_time)
            .query("include_final", filter.include_final)
            .each("after", after)
            .query("limit", limit)
            .reading(decode::market_rows),
        R::Browse(query) => catalogue::BROWSE
            .query("text", query.text)
            .each("sport", query.sport)
            .each("competition", query.competition)
            .each("event", query.event)
            .each("statuses", query.statuses.iter().map(word))
            .each("in_play", query.in_play)
            .query("offered", query.offered)
            .query("per_event", query.per_event)
            .each("cursor", query.after.map(json::browse::cursor))
            .query("limit", query.limit)
            .reading(decode::browsed),
        R::GetMatch { event } => matches::show(event),
        R::Match(call) => matches::outgoing(*call, false),
        R::ConfirmedMatch(call) => matches::outgoing(*call, true),
        R::Sportsbook(request) => sportsbook::outgoing(*request),

        R::Status => cluster::CLUSTER.at(()).reading(|status| Ok(Response::Status(Box::new(status.into())))),
        R::Audit => cluster::AUDIT.at(()).reading(|audit| Ok(Response::Audit(Box::new(audit.into())))),
    }
}

fn protect(account: AccountId, change: ProtectionChange) -> Prepared<NoBody, json::protection::Protection> {
    match change {
        ProtectionChange::SetLimit { key: LimitKey { kind, period }, amount } => {
            protection::SET_LIMIT.at(account).with(&protection::SetLimit { kind, period, amount })
        }
        ProtectionChange::ConfirmLimits => protection::CONFIRM_LIMITS.at(account).with(&Empty {}),
        ProtectionChange::TimeOut { hours } => protection::TIME_OUT.at(account).with(&protection::TimeOut { hours }),
        ProtectionChange::Exclude { months } => protection::EXCLUDE.at(account).with(&protection::Exclude { months }),
        ProtectionChange::RequestReturn => protection::REQUEST_RETURN.at(account).with(&Empty {}),
    }
}

fn place(
    account: AccountId,
    market: MarketId,
    reference: Reference,
    orders: Vec<json::orders::PlaceOrder>,
    market_version: Option<u64>,
) -> Outgoing {
    let (account, reference, orders) = (Some(account), Some(reference), Some(orders));
    let body = json::orders::Place { account, reference, orders, market_version, ..Default::default() };
    orders::PLACE.at(market).with(&body).reading(decode::placed)
}

fn replace(
    account: AccountId,
    market: MarketId,
    order: OrderId,
    price: u32,
    reference: Reference,
    market_version: Option<u64>,
) -> Outgoing {
    let body = orders::Replace { account: Some(account), price, reference: Some(reference), market_version };
    orders::REPLACE.at((market, order)).with(&body).reading(decode::order)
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
