//! Endpoints for accounts and their wallets.

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::Request,
    domain::types::{AccountId, Minor, Reference, Refusal::*},
};
use utoipa::ToSchema;

use super::{
    Endpoint, NoBody, Special,
    description::{get, post, put},
    errors::{APPROVAL, FRESH, HELD, PROPOSAL, UNKNOWN_ACCOUNT, WALLET_CHANGE},
};
use crate::protocol::{
    json::{
        accounts::{Account, Accounts, CreateAccount, CreatedAccount, Funds, Receipt, Statement},
        named,
    },
    rule_texts::DISCOUNT,
};

endpoints!(
    pub const ACCOUNT: Endpoint<AccountId, NoBody, Account> =
        get("/v1/accounts/{account}", "account", "Get an account and its wallet")
            .refusals(&[UNKNOWN_ACCOUNT])
            .call(|_, account, _| Ok(Request::GetAccount { account }));

    pub const FUNDS: Endpoint<AccountId, NoBody, Funds> =
        get("/v1/accounts/{account}/funds", "funds", "Get an account once its credits arrive")
            .refusals(&[UNKNOWN_ACCOUNT])
            .call(|_, account, _| Ok(Request::GetFunds { account }));

    pub const ACCOUNTS: Endpoint<(), NoBody, Accounts> =
        get("/v1/accounts", "accounts", "List accounts by number, page by page")
            .operator()
            .query(&[
                ("after", "Only accounts with a greater number. Pass the last number for the next page."),
                ("limit", "Maximum number of accounts, up to 1000. Defaults to 100."),
            ])
            .call(|input, (), _| {
                Ok(Request::ListAccounts { after: input.query.get("after").map(AccountId), limit: input.query.limit() })
            });

    pub const CREATE_ACCOUNT: Endpoint<(), CreateAccount, CreatedAccount> =
        post("/v1/accounts", "create_account", "Create an account; its token is returned only once")
            .operator()
            .status(201)
            // Old formats limit a name in bytes, and refuse a longer one as an invalid definition.
            .refusals(&[&[AccountExists, InvalidDefinition]])
            .errors(&[HELD])
            .special(Special::CreateAccount);

    pub const DEPOSIT: Endpoint<AccountId, MoveMoney, Receipt> =
        post("/v1/accounts/{account}/deposit", "deposit", "Pay into a wallet")
            .operator()
            .refusals(&[WALLET_CHANGE, PROPOSAL, &[AccountClosed, DepositLimit, Excluded, NotVerified]])
            .errors(&[APPROVAL])
            .call(|input, account, MoveMoney { amount, reference }| {
                Ok(Request::Deposit { account, amount, reference: input.reference(reference) })
            });

    pub const WITHDRAW: Endpoint<AccountId, MoveMoney, Receipt> =
        post("/v1/accounts/{account}/withdraw", "withdraw", "Pay out of a wallet")
            .refusals(&[
                WALLET_CHANGE,
                PROPOSAL,
                &[InsufficientFunds, AccountBlocked, NotVerified, WithdrawalHeld, TooManyPayments],
            ])
            .errors(&[HELD, APPROVAL, FRESH])
            .call(|input, account, MoveMoney { amount, reference }| {
                Ok(Request::Withdraw { account, amount, reference: input.reference(reference) })
            });

    pub const SET_CAP: Endpoint<AccountId, SetCap, Account> =
        put("/v1/accounts/{account}/cap", "set_cap", "Cap an account's exposure over all markets")
            .operator()
            .refusals(&[WALLET_CHANGE])
            .call(|input, account, SetCap { cap, reference }| {
                Ok(Request::SetAccountCap { account, cap, reference: input.reference(reference) })
            });

    pub const SET_DISCOUNT: Endpoint<AccountId, SetDiscount, Account> =
        put("/v1/accounts/{account}/discount", "set_discount", "Set an account's discount on commission")
            .operator()
            .notes(&[DISCOUNT])
            .refusals(&[WALLET_CHANGE, PROPOSAL])
            .errors(&[APPROVAL])
            .call(|input, account, SetDiscount { discount_bp, reference }| {
                Ok(Request::SetAccountDiscount { account, discount_bp, reference: input.reference(reference) })
            });

    pub const STATEMENT: Endpoint<AccountId, NoBody, Statement> =
        get("/v1/accounts/{account}/statement", "statement", "Page through a wallet's full history, newest first")
            .query(&[
                ("before", "Only lines with a smaller number."),
                ("limit", "Maximum number of lines. Defaults to 100."),
            ])
            .refusals(&[UNKNOWN_ACCOUNT])
            .call(|input, account, _| {
                Ok(Request::Statement { account, before: input.query.get("before"), limit: input.query.limit() })
            });
);

/// A deposit or a withdrawal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MoveMoney {
    #[schema(value_type = named::Amount)]
    pub amount: Minor,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetCap {
    /// Maximum exposure over all markets, in minor units. `null` removes the cap.
    #[serde(default)]
    #[schema(value_type = Option<i64>, minimum = 0, maximum = 1_000_000_000_000_000_i64)]
    pub cap: Option<Minor>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetDiscount {
    /// In basis points of the commission: 2,500 takes a quarter off, 10,000 all of it.
    #[schema(maximum = 10_000)]
    pub discount_bp: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<named::Reference>)]
    pub reference: Option<Reference>,
}
