//! Who has each right that the console asks about. The roles come from the rules that the node enforces.

use std::collections::BTreeMap;

use stakehold_actors::{
    api::{Principal, Request, sportsbook::BookRequest},
    domain::{
        command::AdminCommand,
        customers::protection::ProtectionChange,
        sportsbook::HouseTerms,
        staff::Policy,
        types::{AccountId, MarketId, Minor, Reference, Role, Roles, StaffId},
    },
    shell::permitted,
};

use crate::frontend::service::{
    admin::ACT_READERS,
    cases::CASE_READERS,
    corrections::CORRECTORS,
    login::credentials::{STAFF_LOGIN_READERS, SUPPORT},
    results::RESULT_READERS,
};

/// The roles and kinds of caller that have each right. `staff` needs no role, and `key` is an account with an API key.
pub(super) fn table() -> BTreeMap<&'static str, Vec<&'static str>> {
    const OPERATOR: &[&str] = &["operator"];
    let (account, reference) = (AccountId(1), Reference::new("sample").expect("a valid reference"));
    let deposit = Request::Deposit { account, amount: Minor(1), reference: reference.clone() };
    let protect = Request::Protect { account, change: ProtectionChange::TimeOut { hours: 24 } };
    let rights: [(_, &[_], _); _] = [
        ("readMarkets", &["operator", "account", "key"], senders(Request::ListMarkets)),
        ("ownAccount", &["account", "key"], Roles::NONE),
        ("ownLogin", &["account", "staff"], Roles::NONE),
        ("oversee", OPERATOR, senders(Request::Status)),
        ("operate", OPERATOR, Roles::NONE),
        ("runMarkets", OPERATOR, senders(Request::OpenMarket { market: MarketId(1) })),
        ("readResults", OPERATOR, RESULT_READERS),
        ("readSportsbook", OPERATOR, senders(BookRequest::House.into())),
        ("setSportsbook", OPERATOR, senders(BookRequest::SetTerms(HouseTerms::default()).into())),
        ("readAccounts", OPERATOR, senders(Request::GetAccount { account })),
        ("audit", OPERATOR, senders(Request::Audit)),
        ("pay", OPERATOR, senders(deposit)),
        ("support", OPERATOR, SUPPORT),
        ("restrict", OPERATOR, senders(Request::SetAccountCap { account, cap: None, reference })),
        ("protect", &["operator", "account"], senders(protect)),
        ("relaxLimits", &["operator", "account"], Roles::NONE),
        ("readCases", OPERATOR, CASE_READERS),
        ("correct", OPERATOR, CORRECTORS),
        ("readActs", OPERATOR, ACT_READERS),
        ("readStaffLogins", OPERATOR, STAFF_LOGIN_READERS),
        ("manageStaff", OPERATOR, AdminCommand::SetPolicy(Policy::default()).role().into_iter().collect()),
    ];
    let holders =
        |kinds: &[_], roles: Roles| kinds.iter().copied().chain(roles.list().into_iter().map(Role::name)).collect();
    rights.into_iter().map(|(right, kinds, roles)| (right, holders(kinds, roles))).collect()
}

/// The roles that may send the request.
fn senders(request: Request) -> Roles {
    let staff = |role| Principal::Staff { staff: StaffId(1), roles: Roles::of(&[role]) };
    Role::ALL.into_iter().filter(|role| permitted(staff(*role), &request).is_ok()).collect()
}
