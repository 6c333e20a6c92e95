//! Routes for accounts and their wallets.

use hyper::Method;
use stakehold_actors::{api::Request, domain::types::AccountId};

use super::{Act, Route, Special, call, route};
use crate::protocol::json::accounts;

pub(super) const ACCOUNT: Route =
    call(Method::GET, "/v1/accounts/{account}", "account", "Get an account and its wallet", |input| {
        Ok(Request::GetAccount { account: input.account()? })
    })
    .answer::<accounts::Account>();

pub(super) const FUNDS: Route =
    call(Method::GET, "/v1/accounts/{account}/funds", "funds", "Get an account once its credits arrive", |input| {
        Ok(Request::GetFunds { account: input.account()? })
    })
    .answer::<accounts::Funds>();

pub(super) const ACCOUNTS: Route =
    call(Method::GET, "/v1/accounts", "accounts", "List accounts by number, page by page", |input| {
        Ok(Request::ListAccounts { after: input.query.get("after").map(AccountId), limit: input.query.limit() })
    })
    .operator()
    .query(&[
        ("after", "Only accounts with a greater number. Pass the last number for the next page."),
        ("limit", "Maximum number of accounts, up to 1000. Defaults to 100."),
    ])
    .answer::<accounts::Accounts>();

pub(super) const CREATE_ACCOUNT: Route = route(
    Method::POST,
    "/v1/accounts",
    "create_account",
    "Create an account; its token is returned only once",
    Act::Special(Special::CreateAccount),
)
.operator()
.body::<accounts::CreateAccount>()
.created::<accounts::CreatedAccount>();

pub(super) const DEPOSIT: Route =
    call(Method::POST, "/v1/accounts/{account}/deposit", "deposit", "Pay into a wallet", |input| {
        let body = input.json::<accounts::MoveMoney>()?;
        let (account, reference) = (input.account()?, input.reference(body.reference));
        Ok(Request::Deposit { account, amount: body.amount, reference })
    })
    .operator()
    .body::<accounts::MoveMoney>()
    .answer::<accounts::Receipt>();

pub(super) const WITHDRAW: Route =
    call(Method::POST, "/v1/accounts/{account}/withdraw", "withdraw", "Pay out of a wallet", |input| {
        let body = input.json::<accounts::MoveMoney>()?;
        let (account, reference) = (input.account()?, input.reference(body.reference));
        Ok(Request::Withdraw { account, amount: body.amount, reference })
    })
    .body::<accounts::MoveMoney>()
    .answer::<accounts::Receipt>();

pub(super) const SET_CAP: Route =
    call(Method::PUT, "/v1/accounts/{account}/cap", "set_cap", "Cap an account's exposure over all markets", |input| {
        let body = input.json::<accounts::SetCap>()?;
        let (account, reference) = (input.account()?, input.reference(body.reference));
        Ok(Request::SetAccountCap { account, cap: body.cap, reference })
    })
    .operator()
    .body::<accounts::SetCap>()
    .answer::<accounts::Account>();

pub(super) const SET_DISCOUNT: Route = call(
    Method::PUT,
    "/v1/accounts/{account}/discount",
    "set_discount",
    "Set an account's discount on commission",
    |input| {
        let body = input.json::<accounts::SetDiscount>()?;
        let (account, reference) = (input.account()?, input.reference(body.reference));
        Ok(Request::SetAccountDiscount { account, discount_bp: body.discount_bp, reference })
    },
)
.operator()
.body::<accounts::SetDiscount>()
.answer::<accounts::Account>();

pub(super) const STATEMENT: Route = call(
    Method::GET,
    "/v1/accounts/{account}/statement",
    "statement",
    "Page through a wallet's full history, newest first",
    |input| {
        let (account, before) = (input.account()?, input.query.get("before"));
        Ok(Request::Statement { account, before, limit: input.query.limit() })
    },
)
.query(&[("before", "Only lines with a smaller number."), ("limit", "Maximum number of lines. Defaults to 100.")])
.answer::<accounts::Statement>();
