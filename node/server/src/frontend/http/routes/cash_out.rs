//! Routes that quote and execute a cash-out.

use hyper::Method;
use stakehold_actors::{
    api::Request,
    domain::ordering::cash_out::{ANY_VALUE, CashOut, WHOLE_BP},
};

use super::{ACCOUNT, Route, call};
use crate::protocol::{json::cash_out as json, problem::Problem};

const PATH: &str = "/v1/markets/{market}/cash-out";

pub(super) const QUOTE: Route =
    call(Method::GET, PATH, "cash_out_quote", "Get what a cash-out would do now", |input| {
        let share_bp = input.query.count("share_bp").unwrap_or(WHOLE_BP);
        Ok(Request::QuoteCashOut { account: input.acting(input.owner())?, market: input.market()?, share_bp })
    })
    .query(&[ACCOUNT, ("share_bp", "The part of the position to hedge, from 1 to 10000. Defaults to 10000.")])
    .answer::<json::CashOutQuote>();

pub(super) const CASH_OUT: Route =
    call(Method::POST, PATH, "cash_out", "Cancel unmatched orders and hedge the position in a market", |input| {
        let json::CashOut { account, reference, share_bp, min_value, any_price, market_version } = input.json()?;
        if any_price && min_value.is_some() {
            return Err(Problem::invalid("Give `min_value` or `any_price`, not both."));
        }
        let min_value = min_value.or(any_price.then_some(ANY_VALUE));
        let (account, market, reference) = (input.acting(account)?, input.market()?, input.reference(reference));
        Ok(Request::CashOut(Box::new(CashOut { account, market, reference, share_bp, min_value, market_version })))
    })
    .body::<json::CashOut>()
    .answer::<json::CashedOut>();
