//! Endpoints for issuing and revoking tokens.

use stakehold_actors::domain::types::AccountId;

use super::{
    Endpoint, NoBody, Special,
    description::{delete, post},
    errors::UNKNOWN_ACCOUNT,
};
use crate::protocol::json::{
    Empty,
    accounts::{IssuedToken, OperatorToken},
};

endpoints!(
    pub const ISSUE_TOKEN: Endpoint<AccountId, Empty, IssuedToken> =
        post("/v1/accounts/{account}/tokens", "issue_token", "Issue a further token for an account")
            .operator()
            .status(201)
            .refusals(&[UNKNOWN_ACCOUNT])
            .special(Special::IssueToken);

    pub const REVOKE_TOKENS: Endpoint<AccountId, NoBody, Empty> = delete(
        "/v1/accounts/{account}/tokens",
        "revoke_tokens",
        "Revoke all tokens of an account, and disable its login",
    )
    .operator()
    .refusals(&[UNKNOWN_ACCOUNT])
    .special(Special::RevokeTokens);

    pub const ISSUE_OPERATOR_TOKEN: Endpoint<(), Empty, OperatorToken> =
        post("/v1/operator/tokens", "issue_operator_token", "Issue a further token for the operator")
            .operator()
            .status(201)
            .special(Special::IssueOperatorToken);

    pub const REVOKE_OPERATOR_TOKENS: Endpoint<(), NoBody, Empty> = delete(
        "/v1/operator/tokens",
        "revoke_operator_tokens",
        "Revoke all operator tokens except the one in this request",
    )
    .operator()
    .special(Special::RevokeTokens);
);
