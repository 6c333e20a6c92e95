//! Routes for issuing and revoking tokens.

use hyper::Method;

use super::{Act, Route, Special, route};
use crate::protocol::json::{Empty, accounts};

pub(super) const ISSUE_TOKEN: Route = route(
    Method::POST,
    "/v1/accounts/{account}/tokens",
    "issue_token",
    "Issue a further token for an account",
    Act::Special(Special::IssueToken),
)
.operator()
.body::<Empty>()
.created::<accounts::IssuedToken>();

pub(super) const REVOKE_TOKENS: Route = route(
    Method::DELETE,
    "/v1/accounts/{account}/tokens",
    "revoke_tokens",
    "Revoke all tokens of an account, and disable its login",
    Act::Special(Special::RevokeTokens),
)
.operator();

pub(super) const ISSUE_OPERATOR_TOKEN: Route = route(
    Method::POST,
    "/v1/operator/tokens",
    "issue_operator_token",
    "Issue a further token for the operator",
    Act::Special(Special::IssueOperatorToken),
)
.operator()
.body::<Empty>()
.created::<accounts::OperatorToken>();

pub(super) const REVOKE_OPERATOR_TOKENS: Route = route(
    Method::DELETE,
    "/v1/operator/tokens",
    "revoke_operator_tokens",
    "Revoke all operator tokens except the one in this request",
    Act::Special(Special::RevokeTokens),
)
.operator();
