//! Authorisation. Front ends check it before they do any work for a call, and the exchange checks it again.

use crate::{
    api::{Access, ApiError, Kind, Principal, Request},
    domain::customers::keys::Scope,
};

/// Checks the request's [`Access`] against the principal.
///
/// # Errors
/// `Forbidden`.
pub fn permitted(principal: Principal, request: &Request) -> Result<(), ApiError> {
    let spec = request.spec();
    let allowed = match (principal, spec.access) {
        (Principal::Operator, _) => true,
        (Principal::Account(_), Access::AnyAccount) => true,
        (Principal::Account(account), Access::Owner(owner)) => account == owner,
        (Principal::Account(_), Access::Operator) => false,
        (Principal::Staff { roles, .. }, _) => roles.has_any(spec.guards.staff),
    };
    if allowed { Ok(()) } else { Err(ApiError::Forbidden) }
}

/// The scope that an API key needs for a request that its account may send.
pub fn scope_for(request: &Request) -> Scope {
    request.spec().guards.scope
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
