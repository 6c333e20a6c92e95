//! Endpoints that quote and execute a cash-out.

use stakehold_actors::{
    api::Request,
    domain::{
        ordering::cash_out::{self, ANY_VALUE, WHOLE_BP},
        types::{
            MarketId,
            Refusal::{self, *},
        },
    },
};

use super::{
    ACCOUNT_PARAMETER, Endpoint, NoBody,
    description::{get, post},
    errors::{DISK_FULL, EXECUTION},
};
use crate::protocol::{
    json::cash_out::{CashOut, CashOutQuote, CashedOut},
    problem::Problem,
};

const HEDGING: &[Refusal] = &[
    NothingToCashOut,
    NotFilled,
    InvalidSize,
    InvalidProfitRatio,
    ExposureWouldRise,
    CashOutTooLarge,
    MarketCap,
    EventCap,
];
const QUOTING: &[Refusal] =
    &[UnknownMarket, MarketNotOpen, MarketSuspended, MarketClosed, WrongState, AccountBlocked, AccountClosed, Excluded];

endpoints!(
    pub const QUOTE: Endpoint<MarketId, NoBody, CashOutQuote> =
        get("/v1/markets/{market}/cash-out", "cash_out_quote", "Get what a cash-out would do now")
            .query(&[
                ACCOUNT_PARAMETER,
                ("share_bp", "The part of the position to hedge, from 1 to 10000. Defaults to 10000."),
            ])
            .refusals(&[QUOTING, HEDGING])
            .call(|input, market, _| {
                let share_bp = input.query.count("share_bp").unwrap_or(WHOLE_BP);
                Ok(Request::QuoteCashOut { account: input.acting(input.owner())?, market, share_bp })
            });

    pub const CASH_OUT: Endpoint<MarketId, CashOut, CashedOut> =
        post("/v1/markets/{market}/cash-out", "cash_out", "Cancel unmatched orders and hedge the position in a market")
            .refusals(&[EXECUTION, HEDGING, &[ValueTooLow, FillOrKillNotAllowed]])
            .errors(&[DISK_FULL])
            .call(|input, market, CashOut { account, reference, share_bp, min_value, any_price, market_version }| {
                if any_price && min_value.is_some() {
                    return Err(Problem::invalid("Give `min_value` or `any_price`, not both."));
                }
                let min_value = min_value.or(any_price.then_some(ANY_VALUE));
                let (account, reference) = (input.acting(account)?, input.reference(reference));
                let call = cash_out::CashOut { account, market, reference, share_bp, min_value, market_version };
                Ok(Request::CashOut(Box::new(call)))
            });
);
