//! Authorisation. Front ends check it before they do any work for a call, and the exchange checks it again.

use crate::{
    api::{Access, ApiError, Kind, Principal, Request, RoutingKey, sportsbook::BookRequest},
    domain::{
        admin::{
            Role::{Auditor, Payments, Risk, Support, Trader},
            Roles,
        },
        login::Scope,
    },
};

/// The roles that may read customers' data.
pub const ACCOUNT_READERS: Roles = Roles::of(&[Payments, Support, Risk, Auditor]);

/// Checks the request's [`Access`] against the principal.
///
/// # Errors
/// `Forbidden`.
pub fn permitted(principal: Principal, request: &Request) -> Result<(), ApiError> {
    let allowed = match (principal, request.spec().access) {
        (Principal::Operator, _) => true,
        (Principal::Account(_), Access::AnyAccount) => true,
        (Principal::Account(account), Access::Owner(owner)) => account == owner,
        (Principal::Account(_), Access::Operator) => false,
        (Principal::Staff { roles, .. }, _) => roles.has_any(roles_for(request)),
    };
    if allowed { Ok(()) } else { Err(ApiError::Forbidden) }
}

/// The staff who may send the request. No role may act as a customer, or create an account, which yields its token.
fn roles_for(request: &Request) -> Roles {
    let spec = request.spec();
    if let Request::Sportsbook(request) = request {
        match **request {
            BookRequest::Offer { .. } | BookRequest::House => return Roles::of(&[Trader, Risk, Auditor]),
            BookRequest::SetTerms(_) => return Roles::of(&[Risk]),
            _ => {}
        }
    }
    match (request, spec.access, spec.kind, spec.key) {
        (Request::Status, ..) | (_, Access::AnyAccount, Kind::Read, _) => Roles::ALL,
        (Request::Audit, ..) => Roles::of(&[Payments, Risk, Auditor]),
        (Request::GetOrder { .. } | Request::MarketOrders { .. }, ..) => {
            Roles::of(&[Trader, Payments, Support, Risk, Auditor])
        }
        (_, _, Kind::Read, _) => ACCOUNT_READERS,
        (Request::Deposit { .. } | Request::Withdraw { .. } | Request::SetAccountDiscount { .. }, ..) => {
            Roles::of(&[Payments])
        }
        (Request::Payment(_), ..) => Roles::of(&[Payments]),
        (Request::SetAccountCap { .. }, ..) => Roles::of(&[Risk]),
        // The cell lets staff only tighten.
        (Request::Protect { .. }, ..) => Roles::of(&[Support, Risk]),
        (_, Access::Operator, _, RoutingKey::Market(_) | RoutingKey::Event(_)) => Roles::of(&[Trader]),
        (_, _, Kind::ReducesRisk | Kind::Bet | Kind::Write, _) => Roles::NONE,
    }
}

/// The scope that an API key needs for a request that its account may send.
pub fn scope_for(request: &Request) -> Scope {
    match request.spec().kind {
        _ if request.withdraws() => Scope::Withdraw,
        Kind::Read => Scope::Read,
        Kind::ReducesRisk | Kind::Bet | Kind::Write => Scope::Trade,
    }
}

/// Whether a node without a [token lease](super::lease) may serve the request, although the token may have been
/// revoked. Reads and requests that lower exposure qualify: users need them most when the cluster is degraded.
pub fn is_harmless(request: &Request) -> bool {
    matches!(request.spec().kind, Kind::Read | Kind::ReducesRisk)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::types::AccountId;

    #[test]
    fn an_account_accesses_only_its_own_data() {
        let (own, other) = (AccountId(1), AccountId(2));
        let who = Principal::Account(own);
        let may = |who, request| permitted(who, &request).is_ok();
        for (account, expected) in [(own, true), (other, false)] {
            assert_eq!(may(who, Request::GetAccount { account }), expected);
            assert_eq!(may(who, Request::ListOrders { account, market: None }), expected);
            assert_eq!(may(who, Request::CancelAll { account, market: None }), expected);
            assert!(may(Principal::Operator, Request::GetAccount { account }));
        }
        assert!(may(who, Request::ListMarkets));
        for request in [Request::Audit, Request::Status, Request::ListAccounts { after: None, limit: 1 }] {
            assert!(!may(who, request));
        }
    }
}
