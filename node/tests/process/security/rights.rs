//! Every route against every role and scope, over HTTP and QUIC. The routes come from the server's own table, so a new
//! one fails here until [`ALLOWED`] says who may use it.

use serde_json::{Value, json};
use stakehold::{
    client::ClientError,
    protocol::endpoints::{Access, Act, Input, Query, ROUTES, Route},
};
use stakehold_actors::api::{ApiError, Principal, Request};

use crate::support::{
    client::Caller,
    exchange::{Exchange, PASSWORD, order},
};

const ROLES: [&str; 7] = ["trader", "odds", "payments", "support", "risk", "auditor", "admin"];
const SCOPES: [&str; 3] = ["read", "trade", "withdraw"];
const OWNER: u64 = 7;

/// Callers, and the routes that they alone may use. `owner` is the account in the path with a token or a session, a
/// scope is its key, `stranger` is another account, and `newcomer` is staff without a second factor.
const ALLOWED: &[(&str, &str)] = &[
    ("operator staff newcomer owner stranger read trade withdraw", "me payment_providers"),
    (
        "operator staff owner stranger read",
        "book feed market markets traded prices trades starting_prices catalogue_events catalogue_event events stream
         issue_stream_ticket odds all_odds delay_rules match browse_markets",
    ),
    (
        "operator owner trade",
        "place cancel cancel_order replace persistence cancel_all heartbeat place_batch replace_orders amend_orders",
    ),
    ("operator owner trade", "cash_out"),
    ("operator owner read payments support risk auditor", "cash_out_quote"),
    ("operator owner trade", "place_ticket"),
    ("operator owner read payments support risk auditor", "tickets ticket ticket_receipt activity"),
    ("operator trader odds", "set_odds set_match_odds"),
    ("operator trader", "set_offer end_offer abandon set_teams keep_match set_commission confirm_result"),
    ("operator trader risk auditor", "pending_results waiting_matches"),
    ("operator trader odds risk auditor", "offer withheld sportsbook"),
    ("operator risk", "set_sportsbook"),
    (
        "operator owner read payments support risk auditor",
        "list_orders position account funds statement cleared_markets cleared_market limits account_payments payment",
    ),
    (
        "operator owner read trader payments support risk auditor",
        "order market_order market_orders cleared_orders receipt",
    ),
    ("operator owner withdraw payments", "withdraw request_withdrawal"),
    ("operator owner trade payments", "begin_deposit"),
    ("operator owner payments support risk auditor", "login keys factors sessions identity personal_data"),
    ("operator owner support", "revoke_key end_session end_sessions"),
    ("operator owner", "set_password add_key confirm_key"),
    ("owner", "begin_enrolment confirm_enrolment remove_factor renew_recovery_codes ask_for_check"),
    ("operator staff", "cluster cluster_stats cluster_nodes forecast dev_nodes staff policy approvals reject"),
    ("operator staff", "service_keys cluster_settings"),
    ("operator admin", "add_service_key revoke_service_key"),
    ("operator trader", "feed_heartbeat"),
    ("operator staff", "approve approve_all"),
    (
        "operator trader",
        "put_catalogue_event update_market create_market open suspend in_play reconcile settle resettle void finalise
         remove_runner set_delay_rules add_calendar_entry remove_calendar_entry put_match score open_event suspend_event
         event_in_play postpone_event void_event dismiss_news",
    ),
    ("operator payments support risk auditor", "accounts payments pending_identities find_account"),
    ("operator payments risk auditor", "audit payment_reconciliation"),
    ("operator payments", "claim_withdrawal release_withdrawal mark_withdrawal_paid"),
    ("operator payments", "deposit set_discount approve_withdrawal reject_withdrawal reconcile_payments"),
    ("operator support", "set_profile disable_login reset_login"),
    ("operator risk", "set_cap set_identity set_standing release_hold open_case confirm_case dismiss_case correct"),
    ("operator risk", "dismiss_lost_withdrawal"),
    ("operator payments support risk auditor", "lost_withdrawals"),
    ("operator risk auditor", "cases case corrections preview_correction"),
    ("operator owner support risk", "set_limit time_out exclude"),
    ("operator owner", "confirm_limits request_return"),
    ("operator risk auditor", "log_entries log_record"),
    ("operator admin", "reopen_log"),
    ("operator risk auditor admin", "acts"),
    ("operator auditor admin", "staff_login staff_factors staff_sessions"),
    (
        "operator admin",
        "add_staff set_roles disable_staff set_policy staff_reset_login staff_end_session staff_end_sessions",
    ),
    // Only for oneself, and the path names someone else.
    (
        "",
        "staff_set_password staff_begin_enrolment staff_confirm_enrolment staff_remove_factor staff_renew_recovery_codes",
    ),
    (
        "operator",
        "create_account issue_token revoke_tokens issue_operator_token revoke_operator_tokens create_join_token
         revoke_join_tokens drain_node undrain_node decommission_node update_node update_cluster_settings pull_backup
         rebalance_cluster
         report_backup forget_backup resume dev_stop_node dev_start_node",
    ),
    ("staff newcomer session", "log_out"),
];

/// These take no token, or check a credential of their own.
const PUBLIC: &str = "log_in present_factor redeem_reset_code site public_markets register confirm_registration \
                      ask_for_recovery identity_webhook dev_mail currency stripe_webhook generic_webhook log_status \
                      log_checkpoint log_tile prepare_founding commit_founding livez readyz metrics leaders openapi";

/// What a service key with every role that it can have may not do.
const FOR_PEOPLE: &str =
    "approve approve_all confirm_result approve_withdrawal reset_login log_out set_limit time_out exclude";

fn is_allowed(route: &str, caller: &str) -> bool {
    if caller == "service key" {
        return FOR_PEOPLE.split(' ').all(|name| name != route)
            && ROLES[..6].iter().any(|role| is_allowed(route, role));
    }
    let rows: Vec<_> =
        ALLOWED.iter().filter(|(_, routes)| routes.split_whitespace().any(|name| name == route)).collect();
    assert_eq!(rows.len(), 1, "{route} needs exactly one row");
    rows[0].0.split(' ').any(|allowed| match allowed {
        "staff" => ROLES.contains(&caller),
        "owner" => ["token", "session"].contains(&caller),
        name => name == caller,
    })
}

/// A body that is well-formed. Most name something that does not exist, so that nothing changes.
fn body(route: &str) -> Value {
    let mut body = match route {
        "place" => order("BACK", 200),
        "place_batch" => json!({"orders": [order("BACK", 200)]}),
        "cancel" => json!({"orders": [{"order": 1}]}),
        "replace_orders" => json!({"orders": [{"order": 1, "price": 360}]}),
        "amend_orders" => json!({"orders": [{"order": 1, "persistence": "PERSIST"}]}),
        "replace" => json!({"price": 360}),
        "persistence" => json!({"persistence": "PERSIST"}),
        "heartbeat" => json!({"timeout_ms": 0}),
        "create_market" => {
            json!({"event": 1, "name": "W", "runners": [{"id": 1, "name": "A"}, {"id": 2, "name": "B"}]})
        }
        "put_catalogue_event" => json!({"name": "Final", "sport": {"id": 1, "name": "Football"}}),
        "update_market" => json!({"clear_start": true}),
        "dismiss_lost_withdrawal" => json!({"reference": "w-1"}),
        "settle" | "resettle" => json!({"winners": [1]}),
        "remove_runner" => json!({"runner": 2, "factor": 20_000}),
        "deposit" | "withdraw" | "begin_deposit" | "request_withdrawal" => json!({"amount": 1}),
        "set_limit" => json!({"kind": "DEPOSIT", "period": "DAY", "amount": 1_000_000}),
        "time_out" => json!({"hours": 24}),
        "exclude" => json!({"months": 6}),
        "open_case" => json!({"rule": "wash", "account": 99, "at": 1, "summary": "Wash trades."}),
        "place_ticket" => json!({"legs": [{"market": 99, "runner": 1, "price": 275}], "unit": 100}),
        "set_odds" => json!({"epoch": 1, "sequence": 1, "prices": [], "valid_until": 1_700_000_000_000_u64}),
        "set_match_odds" => {
            let mut odds = body("set_odds");
            odds["market"] = 99.into();
            json!({"markets": [odds]})
        }
        "set_commission" => json!({"commission_bp": 200}),
        "set_teams" => json!({"home": "A", "away": "B"}),
        "approve_all" => json!({"approvals": [99]}),
        "set_offer" => json!({"singles_limit": 100, "multiples_limit": 100}),
        "set_sportsbook" => json!({"bankroll": 0, "min_stake": 100, "max_return": 1_000}),
        "put_match" => json!({"home": "A", "away": "B", "markets": [{"rule": "OVER_UNDER", "lines": [2.5]}]}),
        "score" => json!({"live": {"home": 1, "away": 0}}),
        "set_delay_rules" => json!({"firm": true, "fill_or_kill": true}),
        "set_cap" => json!({"cap": 100_000}),
        "set_discount" => json!({"discount_bp": 0}),
        // Too short, so no session ends.
        "set_password" | "staff_set_password" => json!({"user": "user-7", "password": &PASSWORD[..4]}),
        "add_key" => json!({"name": "bot"}),
        "begin_enrolment" | "staff_begin_enrolment" => json!({"kind": "TOTP"}),
        "confirm_enrolment" | "staff_confirm_enrolment" => json!({"code": "wrong"}),
        "set_standing" => json!({"standing": "ACTIVE"}),
        "add_staff" => json!({"user": "admin", "roles": []}),
        "add_service_key" => json!({"name": "feed", "roles": []}),
        "feed_heartbeat" => json!({"timeout_ms": 0}),
        "correct" | "preview_correction" => json!({"fix": {"kind": "void_ticket", "ticket": 1}}),
        "find_account" => json!({"user": "user-7"}),
        "set_identity" => json!({"identity": "VERIFIED"}),
        "set_roles" => json!({"roles": []}),
        "set_policy" => json!({"four_eyes": true, "payment_threshold": 0, "market_threshold": 0}),
        _ => json!({}),
    };
    if is_allowed(route, "trade") && !["cancel_order", "me", "begin_deposit"].contains(&route) {
        body["account"] = OWNER.into();
    }
    body
}

fn parameters(route: &Route) -> Vec<(&'static str, u64)> {
    // These would end the sessions and keys that the test uses.
    let account = if ["disable_login", "reset_login", "revoke_tokens"].contains(&route.name) { 99 } else { OWNER };
    let names = route.path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
    names.map(|name| (name, if name == "account" { account } else { 99 })).collect()
}

fn query(route: &Route) -> Option<String> {
    route.query.iter().any(|(name, _)| *name == "account").then(|| format!("account={OWNER}"))
}

fn path(route: &Route) -> String {
    let fill = |path: String, (name, value): (&str, u64)| path.replace(&format!("{{{name}}}"), &value.to_string());
    parameters(route).into_iter().fold(route.path.into(), fill)
        + &query(route).map_or(String::new(), |query| format!("?{query}"))
}

/// The same call for QUIC, if the route is a single one.
fn request(route: &Route, fresh: u64) -> Option<Request> {
    let Act::Call(read) = route.act else { return None };
    let (query, body) = (query(route), body(route.name).to_string());
    let query = Query::new(query.as_deref(), route.query).unwrap();
    let (who, path) = (Principal::Operator, parameters(route));
    Some(read(&mut Input { who, path, query, body: body.as_bytes(), fresh, single: false }).unwrap())
}

async fn callers(exchange: &Exchange) -> Vec<(&'static str, Caller)> {
    let token = exchange.customer(OWNER, 10_000).await;
    let mut callers = vec![("session", token.log_in("user-7").await), ("stranger", exchange.customer(8, 1).await)];
    for scope in SCOPES {
        let key = token.post("/v1/accounts/me/keys", json!({"name": scope, "scopes": [scope]})).await;
        callers.push((scope, token.with_token(&key["token"])));
    }
    for role in ROLES {
        callers.push((role, exchange.staff(role, &[role]).await));
    }
    let key = exchange.operator.post("/v1/service-keys", json!({"name": "all", "roles": ROLES[..6]})).await;
    callers.push(("service key", token.with_token(&key["token"])));
    callers.push(("newcomer", exchange.newcomer("newcomer", &ROLES).await));
    callers.extend([("token", token), ("operator", exchange.operator.clone())]);
    callers
}

#[tokio::test]
async fn every_route_admits_exactly_its_roles_and_scopes() {
    let exchange = Exchange::start(1, &[("LIMITS_ACCOUNT_BURST", "1000000")]).await;
    exchange.relax().await;
    let (public, mut routes): (Vec<&Route>, Vec<_>) = ROUTES.iter().partition(|route| route.access == Access::Public);
    assert_eq!(Vec::from_iter(public.iter().map(|route| route.name)).join(" "), PUBLIC);
    // These two end sessions, so they come last, and the one with a session goes first.
    routes.sort_by_key(|route| ["end_sessions", "log_out"].iter().position(|name| *name == route.name));
    let (mut faults, mut calls) = (Vec::new(), 0);
    for (name, caller) in callers(&exchange).await {
        let quic = exchange.quic(&caller);
        for route in &routes {
            let expected = is_allowed(route.name, name);
            if let Some(request) = request(route, calls) {
                let outcome = quic.call(request).await;
                let is_answered = matches!(outcome, Ok(_) | Err(ClientError::Api(ApiError::Refused(_))));
                if if expected { !is_answered } else { outcome != Err(ApiError::Forbidden.into()) } {
                    faults.push(format!("{name} at {} over QUIC: {outcome:?}", route.name));
                }
            }
            let (status, answer) = caller.send(route.method.as_str(), &path(route), &body(route.name)).await;
            if if expected { [401, 403].contains(&status) || status >= 500 } else { status != 403 } {
                faults.push(format!("{name} at {}: {status} {answer}", route.name));
            }
            calls += 1;
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}
