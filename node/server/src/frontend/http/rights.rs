//! Who may enter each route. A route that makes calls or changes a login is also checked by the service, as for QUIC.

use stakehold_actors::{
    api::{ApiError, Principal},
    domain::types::{Role, Roles},
};

use crate::{
    frontend::service::{CallError, RequestContext},
    protocol::endpoints::{
        Access, Act, Route, Special, ledger_log::LogRoute, members::MemberRoute, payments::PaymentRoute,
    },
};

pub(super) fn check(route: &Route, context: &RequestContext<'_>) -> Result<(), CallError> {
    if route.access == Access::Operator && matches!(context.principal(), Principal::Account(_)) {
        return Err(ApiError::Forbidden.into());
    }
    match route.act {
        Act::Special(special) => roles(special).map_or(Ok(()), |roles| context.require_role(roles)),
        Act::Call(_) => Ok(()),
    }
}

/// The staff who may use the route besides the operator. `None` if the service decides.
fn roles(special: Special) -> Option<Roles> {
    match special {
        Special::Stats
        | Special::Settings
        | Special::Forecast
        | Special::DevNodes
        | Special::Members(MemberRoute::List) => Some(Roles::ALL),
        Special::AddCalendarEntry | Special::RemoveCalendarEntry => Some(Roles::of(&[Role::Trader])),
        Special::Log(LogRoute::Entries | LogRoute::Record) => Some(Roles::of(&[Role::Risk, Role::Auditor])),
        Special::Log(LogRoute::Reopen) => Some(Roles::of(&[Role::Admin])),
        Special::Payments(PaymentRoute::Reconcile) => Some(Roles::of(&[Role::Payments])),
        Special::Payments(PaymentRoute::Reconciliation) => {
            Some(Roles::of(&[Role::Payments, Role::Risk, Role::Auditor]))
        }
        // Tokens, members and backups would each let their holder act as someone else.
        Special::CreateAccount
        | Special::IssueToken
        | Special::IssueOperatorToken
        | Special::RevokeTokens
        | Special::Members(_)
        | Special::Backup(_)
        | Special::StopNode
        | Special::StartNode => Some(Roles::NONE),
        // These read the market first, and its errors must not come before the refusal.
        Special::Settle | Special::Resettle | Special::RemoveRunner | Special::TurnInPlay => {
            Some(Roles::of(&[Role::Trader]))
        }
        Special::ListOrders
        | Special::ListMarkets
        | Special::Book
        | Special::Traded
        | Special::MarketOrder
        | Special::ClearedOrders
        | Special::Status
        | Special::Audit
        | Special::Feed
        | Special::Events
        | Special::Stream
        | Special::IssueTicket
        | Special::Login(_)
        | Special::SignIn(_)
        | Special::Admin(_)
        | Special::Cases(_)
        | Special::Corrections(_)
        | Special::Site(_)
        | Special::Person(_)
        | Special::Payments(PaymentRoute::Providers | PaymentRoute::Currency | PaymentRoute::Webhook(_))
        | Special::Log(
            LogRoute::Status | LogRoute::Checkpoint | LogRoute::Tile | LogRoute::Receipt | LogRoute::TicketReceipt,
        )
        | Special::Live
        | Special::Ready
        | Special::House
        | Special::SetHouseTerms
        | Special::Metrics
        | Special::Leaders
        | Special::OpenApi
        | Special::PrepareFounding
        | Special::CommitFounding => None,
    }
}
