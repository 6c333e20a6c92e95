//! Calls every route with valid input and validates the response against the server's OpenAPI document.

use serde_json::{Value, json};
use stakehold_actors::{
    api::{Request, Response, sportsbook::BookResponse},
    domain::{
        deadlines::MAX_HEARTBEAT_MS,
        market::BET_DELAY_MAX_S,
        ordering::batch::{BATCH_MAX, CHANGES_MAX},
        trading::settlement::WHOLE_FACTOR,
        types::{AccountId, RUNNERS_MAX},
        wallet::MAX_BALANCE,
    },
};

use super::{
    error_codes::operation_of,
    feeds::{Follower, deltas, scripted},
    raw::{ask, request, send},
    served,
};
use crate::{
    client::rest,
    frontend::{
        client_tests,
        testing::{
            ADA, ADA_TOKEN, MARKET, OPERATOR_TOKEN,
            samples::{self, account_view, sportsbook},
        },
    },
    protocol::{
        bounds,
        endpoints::{Answer, ROUTES},
        json::books::FeedEvent,
    },
};

/// Validates a value against a schema. The error locates the mismatch.
fn check(document: &Value, schema: &Value, value: &Value, at: &str) -> Result<(), String> {
    if let Some(reference) = schema["$ref"].as_str() {
        let name = reference.strip_prefix("#/components/schemas/").ok_or(format!("{at}: odd $ref {reference}"))?;
        let target = &document["components"]["schemas"][name];
        if target.is_null() {
            return Err(format!("{at}: the document has no schema {name}"));
        }
        return check(document, target, value, at);
    }
    if let Some(parts) = schema["allOf"].as_array() {
        // Merged, because each part alone would reject the others' fields.
        let (mut properties, mut required) = (serde_json::Map::new(), Vec::new());
        for part in parts {
            let part = part["$ref"].as_str().and_then(|path| document.pointer(&path[1..])).unwrap_or(part);
            properties.extend(part["properties"].as_object().cloned().unwrap_or_default());
            required.extend(part["required"].as_array().into_iter().flatten());
        }
        return check(document, &json!({"type": "object", "properties": properties, "required": required}), value, at);
    }
    for key in ["oneOf", "anyOf"] {
        if let Some(options) = schema[key].as_array() {
            if options.iter().any(|option| check(document, option, value, at).is_ok()) {
                return Ok(());
            }
            return Err(format!("{at}: {value} fits none of {schema}"));
        }
    }
    let types: Vec<&str> = match &schema["type"] {
        Value::String(one) => vec![one],
        Value::Array(many) => many.iter().filter_map(Value::as_str).collect(),
        _ => return Err(format!("{at}: a schema without a type: {schema}")),
    };
    let fits = types.iter().any(|kind| match *kind {
        "null" => value.is_null(),
        "boolean" => value.is_boolean(),
        "integer" => value.is_i64() || value.is_u64(),
        "number" => value.is_number(),
        "string" => value.is_string(),
        "array" => value.is_array(),
        "object" => value.is_object(),
        _ => false,
    });
    if !fits {
        return Err(format!("{at}: {value} is not {types:?}"));
    }
    if let Some(words) = schema["enum"].as_array()
        && !words.contains(value)
    {
        return Err(format!("{at}: {value} is none of {words:?}"));
    }
    if let Some(items) = value.as_array() {
        for (index, item) in items.iter().enumerate() {
            check(document, &schema["items"], item, &format!("{at}[{index}]"))?;
        }
    }
    if let Some(fields) = value.as_object() {
        for name in schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str) {
            if !fields.contains_key(name) {
                return Err(format!("{at}: {name} is missing"));
            }
        }
        for (name, field) in fields {
            let property = schema["properties"].get(name).unwrap_or(&schema["additionalProperties"]);
            if !property.is_object() {
                return Err(format!("{at}: the document knows no {name}"));
            }
            check(document, property, field, &format!("{at}.{name}"))?;
        }
    }
    Ok(())
}

/// A valid body for each route that takes one.
pub(super) fn body(name: &str) -> Value {
    match name {
        "place" => json!({"account": 7, "orders": [
            {"runner": 1, "side": "BACK", "price": 350, "size": 1000},
            {"runner": 1, "side": "LAY", "price": 1, "size": 1000, "persistence": "PERSIST", "post_only": true},
        ]}),
        "cancel" => json!({"account": 7, "orders": [{"order": 1}, {"reference": "a", "index": 2, "reduction": 5}]}),
        "place_batch" => json!({"account": 7, "orders": [
            {"runner": 1, "side": "LAY", "type": "LIMIT_ON_CLOSE", "price": 350, "liability": 1000},
        ]}),
        "cash_out" => json!({"account": 7, "share_bp": 5000, "min_value": -150}),
        "replace_orders" => json!({"account": 7, "orders": [{"order": 1, "price": 360}]}),
        "amend_orders" => json!({"account": 7, "orders": [{"order": 1, "persistence": "MARKET_ON_CLOSE"}]}),
        "replace" => json!({"account": 7, "price": 360}),
        "persistence" => json!({"account": 7, "persistence": "PERSIST"}),
        "cancel_all" => json!({"account": 7, "market": 100_001_024}),
        "heartbeat" => json!({"account": 7, "timeout_ms": 5000}),
        "create_market" => {
            json!({"event": 1, "name": "Winner", "runners": [{"id": 1, "name": "A"}, {"id": 2, "name": "B"}]})
        }
        "put_catalogue_event" => json!({"name": "Ascot", "sport": {"id": 7, "name": "Horse Racing"}}),
        "update_market" => json!({"runner_names": [{"runner": 1, "name": "C"}], "clear_start": true}),
        "in_play" => json!({"bet_delay_s": 3}),
        "put_match" => json!({"home": "A", "away": "B", "markets": [{"rule": "OVER_UNDER", "lines": [2.5]}]}),
        "score" => json!({"live": {"home": 1, "away": 0}}),
        "set_delay_rules" => json!({"firm": true, "fill_or_kill": false}),
        "settle" => json!({"winners": [1]}),
        "resettle" => {
            let half = |runner: u64| json!({"runner": runner, "numerator": 1, "denominator": 2});
            json!({"fractions": [half(1), half(2)]})
        }
        "void" => json!({"reference": "v-1"}),
        "remove_runner" => json!({"runner": 2, "factor": 20000}),
        "create_account" => json!({"name": "Bob"}),
        "deposit" | "withdraw" | "begin_deposit" | "request_withdrawal" => json!({"amount": 1000, "reference": name}),
        "log_in" => json!({"user": "nobody", "password": "long enough"}),
        "present_factor" => json!({"ticket": "unknown", "code": "123456"}),
        "redeem_reset_code" => json!({"code": "unknown", "password": "long enough"}),
        "begin_enrolment" | "staff_begin_enrolment" => json!({"kind": "TOTP"}),
        "confirm_enrolment" | "staff_confirm_enrolment" => json!({"code": "123456"}),
        "reset_login" => json!({"user": "bot"}),
        "set_standing" => json!({"standing": "ACTIVE"}),
        "add_staff" => json!({"user": "admin", "roles": ["admin"]}),
        "add_service_key" => json!({"name": "feed", "roles": ["trader"]}),
        "feed_heartbeat" => json!({"timeout_ms": 5000}),
        "set_identity" => json!({"identity": "VERIFIED", "required_for": ["bets"]}),
        "register" => json!({
            "email": "a@example.org", "password": "long enough", "name": "A B", "date_of_birth": "1990-12-31",
            "country": "GB", "terms_version": "1", "deposit_limit": {"period": "DAY", "amount": 100},
        }),
        "confirm_registration" => json!({"link": "unknown", "password": "long enough"}),
        "correct" | "preview_correction" => json!({"fix": {"kind": "void_bets", "market": 1, "orders": [1]}}),
        "find_account" => json!({"user": "bot"}),
        "ask_for_recovery" => json!({"email": "a@example.org"}),
        "set_roles" => json!({"roles": ["risk"]}),
        "set_policy" => json!({"four_eyes": false, "payment_threshold": 1, "market_threshold": 2}),
        "set_password" | "staff_set_password" => json!({"user": "bot", "password": "long enough"}),
        "add_key" => json!({"name": "bot"}),
        "open_case" => json!({"rule": "wash", "account": 7, "at": 1, "summary": "Wash trades.", "hold": true}),
        "set_limit" => json!({"kind": "LOSS", "period": "DAY", "amount": 10_000}),
        "time_out" => json!({"hours": 24}),
        "exclude" => json!({"months": 6}),
        "set_cap" => json!({"cap": 100_000}),
        "place_ticket" => json!({"account": 7, "legs": [{"market": 99, "runner": 1, "price": 275}], "unit": 100}),
        "set_odds" => json!({"epoch": 1, "sequence": 1, "prices": [], "valid_until": 1_700_000_000_000_u64}),
        "set_match_odds" => {
            let mut odds = body("set_odds");
            odds["market"] = 100_001_024.into();
            json!({"markets": [odds]})
        }
        "set_commission" => json!({"commission_bp": 200}),
        "set_teams" => json!({"home": "A", "away": "B"}),
        "approve_all" => json!({"approvals": [1024]}),
        "set_offer" => json!({"singles_limit": 100, "multiples_limit": 100}),
        "set_sportsbook" => json!({"bankroll": 0, "min_stake": 100, "max_return": 1_000}),
        "set_discount" => json!({"discount_bp": 2_500}),
        "add_calendar_entry" => json!({"name": "Final", "start": 1_700_003_600_000_u64, "peak": {"commands": 9}}),
        "reopen_log" => json!({"epoch": 1}),
        "dismiss_lost_withdrawal" => json!({"reference": "w-1"}),
        "report_backup" => json!({"restorable_at": 1_700_000_000_000_u64}),
        "resume" => json!({"stopped": crate::frontend::testing::backup::OLD_CLUSTER}),
        _ => json!({}),
    }
}

/// For the routes that need more than the tested exchange has, such as a match, an offer or a payment provider.
fn sample_in_place_of_refusal(name: &str) -> Option<Response> {
    Some(match name {
        "place_batch" => Response::Batch(Ok(vec![samples::order_view()])),
        "reconcile" | "resettle" | "finalise" => Response::Market(samples::market_view().into()),
        "cash_out_quote" => Response::CashOutQuote(samples::cash_out_quote()),
        "cash_out" => Response::CashedOut(samples::cashed_out()),
        "place_ticket" | "ticket" => BookResponse::Ticket(sportsbook::ticket(ADA)).into(),
        "set_odds" => BookResponse::Odds(sportsbook::odds()).into(),
        "set_match_odds" => BookResponse::AllOdds(samples::page(sportsbook::odds(), MARKET)).into(),
        "score" | "abandon" | "set_teams" | "set_commission" => Response::Match(samples::match_view().into()),
        "confirm_limits" | "request_return" => Response::Protection(samples::protection(ADA)),
        "begin_deposit"
        | "request_withdrawal"
        | "payment"
        | "approve_withdrawal"
        | "reject_withdrawal"
        | "claim_withdrawal"
        | "release_withdrawal"
        | "mark_withdrawal_paid" => Response::Payment(samples::payment().into()),
        _ => return None,
    })
}

#[tokio::test]
async fn every_route_answers_as_the_document_says() {
    let shared = served().await;
    let document = send(shared.address, &request("GET", "/openapi.json", None, "")).await.json();
    assert_eq!(document["openapi"], "3.1.0");
    let mut driven = 0;
    for route in ROUTES.iter() {
        // An operation on the market or its event would change what the next one finds.
        let is_on_market = route.method != "GET" && ["{market}", "{event}"].iter().any(|id| route.path.contains(id));
        let own = if is_on_market { Some(served().await) } else { None };
        let served = own.as_ref().unwrap_or(&shared);
        let operation = &document["paths"][route.path][route.method.as_str().to_lowercase()];
        assert_eq!(operation["operationId"], route.name, "{} {}", route.method, route.path);
        let Answer::Json(status, _) = route.answer else { continue };
        let mut path = super::sample_path(route);
        if route.query.iter().any(|(name, _)| *name == "account") {
            path.push_str("?account=7");
        }
        // These parameters add fields to the response.
        path += match route.name {
            "book" => "?traded=1&virtual=1",
            "markets" => "?limit=1",
            _ => "",
        };
        let body = body(route.name);
        let text = if route.body.is_some() { body.to_string() } else { String::new() };
        if let Some(sample) = sample_in_place_of_refusal(route.name) {
            served.tap.answer_next(Ok(sample));
        }
        let answer = ask(served.address, route.method.as_str(), &path, OPERATOR_TOKEN, &text).await;
        if let Some(schema) = operation["requestBody"]["content"]["application/json"].get("schema") {
            check(&document, schema, &body, route.name).unwrap();
            let nothing = ask(served.address, route.method.as_str(), &path, OPERATOR_TOKEN, "").await;
            let needed = operation["requestBody"]["required"] == json!(true);
            assert_eq!(nothing.body.contains("missing field"), needed, "{}: {}", route.name, nothing.body);
        }
        let expected = match route.name {
            // The exchange has no payment provider.
            "reconcile_payments" | "stripe_webhook" | "generic_webhook" => 409,
            "correct" | "preview_correction" => 404,
            "remove_calendar_entry" => 404,
            // The node has no ledger log.
            "receipt" | "ticket_receipt" | "log_status" | "reopen_log" => 404,
            // The node offers the public nothing.
            "public_markets" | "register" | "confirm_registration" | "ask_for_recovery" => 404,
            "identity_webhook" => 401,
            "prepare_founding" | "commit_founding" | "log_in" | "present_factor" | "redeem_reset_code" => 401,
            // The operator has no session or factors.
            "log_out" | "staff_set_password" | "ask_for_check" => 403,
            name if ["_enrolment", "remove_factor", "_codes"].iter().any(|end| name.ends_with(end)) => 403,
            "end_session" | "feed_heartbeat" | "confirm_key" => 400,
            "dismiss_lost_withdrawal" => 404,
            // No result is pending.
            "confirm_result" => 409,
            // `case` comes before `open_case`.
            "approve" | "reject" | "case" | "revoke_service_key" => 404,
            _ if route.path.contains("{staff}") => 404,
            name if name.starts_with("dev_") => 404,
            _ => status,
        };
        assert_eq!(answer.status, expected, "{} {path}: {}", route.method, answer.body);
        let schema = &operation["responses"][expected.to_string()]["content"]["application/json"]["schema"];
        check(&document, schema, &answer.json(), route.name).unwrap();
        driven += 1;
    }
    assert!(driven >= 42, "only {driven} routes");
}

/// The exchange's own answers leave most optional fields out.
#[tokio::test]
async fn every_sample_answer_is_as_the_document_says() {
    let served = served().await;
    let document = send(served.address, &request("GET", "/openapi.json", None, "")).await.json();
    for (call, response) in client_tests::answers() {
        let rest::Outgoing { method, path, body, .. } = rest::outgoing(call);
        served.tap.answer_next(Ok(response));
        let answer = ask(served.address, method.as_str(), &path, OPERATOR_TOKEN, str::from_utf8(&body).unwrap()).await;
        assert!(answer.status < 300, "{path}: {}", answer.body);
        let responses = &operation_of(format!("{method} {path}").as_bytes()).unwrap()["responses"];
        let schema = &responses[answer.status.to_string()]["content"]["application/json"]["schema"];
        check(&document, schema, &answer.json(), &path).unwrap();
    }
}

/// An event as the document describes it: its lines as fields, its `data` read as JSON.
fn event(text: &str) -> Option<Value> {
    let mut event = json!({});
    for (name, value) in text.lines().filter_map(|line| line.split_once(": ")) {
        event[name] = match name {
            "event" => value.into(),
            "id" | "data" => serde_json::from_str(value).unwrap(),
            _ => return None,
        };
    }
    Some(event)
}

#[tokio::test]
async fn a_feeds_events_are_as_the_document_says() {
    let served = scripted().await;
    let document = send(served.address, &request("GET", "/openapi.json", None, "")).await.json();
    let operation = &document["paths"]["/v1/markets/{market}/feed"]["get"];
    let schema = &operation["responses"]["200"]["content"]["text/event-stream"]["schema"];
    let mut follower = Follower::connect(&served, None).await;
    while !follower.text.contains("event: image") {
        follower.more().await;
    }
    let pushed = deltas(20);
    for delta in &pushed {
        served.tap.scripted_feed().push(delta.clone());
    }
    while !follower.text.contains("id: 30\n") || !follower.text.ends_with("\n\n") {
        follower.more().await;
    }
    let events: Vec<Value> = follower.text.split_terminator("\n\n").filter_map(event).collect();
    let mut kinds = Vec::new();
    for event in &events {
        check(&document, schema, event, "feed").unwrap();
        match serde_json::from_value(event.clone()).unwrap() {
            FeedEvent::Image { id, data } => kinds.push((id, data.sequence, 0)),
            FeedEvent::Delta { id, data } => kinds.push((id, data.sequence, data.levels.len())),
        }
    }
    let expected = pushed.iter().map(|delta| (delta.sequence, delta.sequence, delta.levels.len()));
    assert_eq!(kinds, [(10, 10, 0)].into_iter().chain(expected).collect::<Vec<_>>());
    let mut swapped = events[0].clone();
    swapped["event"] = "delta".into();
    assert!(check(&document, schema, &swapped, "feed").is_err(), "a book is no change");
}

#[tokio::test]
async fn the_document_knows_every_header_that_is_read_and_sent() {
    let served = served().await;
    let document = send(served.address, &request("GET", "/openapi.json", None, "")).await.json();
    let (parameter, header) = ("#/components/parameters/x-request-id", "#/components/headers/x-request-id");
    for path in [parameter, header] {
        assert_eq!(document.pointer(&path[1..]).unwrap()["schema"]["type"], "string", "{path}");
    }
    for route in ROUTES.iter() {
        let operation = &document["paths"][route.path][route.method.as_str().to_lowercase()];
        let parameters = operation["parameters"].as_array().unwrap();
        assert!(parameters.iter().any(|p| p["$ref"] == parameter), "{}", route.name);
        for response in operation["responses"].as_object().unwrap().values() {
            assert_eq!(response["headers"]["x-request-id"]["$ref"], header, "{}", route.name);
        }
        let resumes = parameters.iter().any(|p| p["name"] == "Last-Event-ID" && p["in"] == "header");
        assert_eq!(resumes, route.name == "feed", "{}", route.name);
    }
}

/// Schema attributes repeat the bounds as literals, which could drift from the constants.
#[test]
fn documented_bounds_match_enforced_bounds() {
    let document: serde_json::Value = serde_json::from_slice(&crate::frontend::http::openapi::JSON).unwrap();
    let bounds: [(&str, &str, u64); 16] = [
        ("PlaceBatch/properties/orders", "maxItems", BATCH_MAX as u64),
        ("ReplaceOrders/properties/orders", "maxItems", CHANGES_MAX as u64),
        ("AmendOrders/properties/orders", "maxItems", CHANGES_MAX as u64),
        ("Place/properties/orders", "maxItems", bounds::ORDERS_MAX as u64),
        ("Cancel/properties/orders", "maxItems", bounds::ORDERS_MAX as u64),
        ("CreateAccount/properties/account", "maximum", AccountId::MAX.0),
        ("CreateAccount/properties/name", "maxLength", bounds::NAME_CHARACTERS_MAX as u64),
        ("CreateMarket/properties/name", "maxLength", bounds::NAME_CHARACTERS_MAX as u64),
        ("CreateMarket/properties/runners", "maxItems", RUNNERS_MAX as u64),
        ("CreateMarket/properties/bet_delay_s", "maximum", u64::from(BET_DELAY_MAX_S)),
        ("TurnInPlay/properties/bet_delay_s", "maximum", u64::from(BET_DELAY_MAX_S)),
        ("RemoveRunner/properties/factor", "maximum", u64::from(WHOLE_FACTOR - 1)),
        ("Heartbeat/properties/timeout_ms", "maximum", MAX_HEARTBEAT_MS),
        ("SetCap/properties/cap", "maximum", MAX_BALANCE.0 as u64),
        ("Amount", "maximum", 1_000_000_000_000),
        ("Price", "maximum", 100_000),
    ];
    for (place, keyword, kept) in bounds {
        let schema = document.pointer(&format!("/components/schemas/{place}")).unwrap_or(&Value::Null);
        assert_eq!(schema[keyword].as_u64(), Some(kept), "{keyword} of {place}: {schema}");
    }
}

#[tokio::test]
async fn the_schema_validator_detects_mismatches() {
    let served = served().await;
    let document = send(served.address, &request("GET", "/openapi.json", None, "")).await.json();
    let schema = json!({"$ref": "#/components/schemas/Book"});
    let good = ask(served.address, "GET", "/v1/markets/100001024/book", OPERATOR_TOKEN, "").await.json();
    check(&document, &schema, &good, "book").unwrap();
    let broken: [fn(&mut Value); 5] = [
        |book| book["status"] = "OPENED".into(),
        |book| book["sequence"] = "1".into(),
        |book| book["runners"][0]["to_back"][0][0] = 3.5.into(),
        |book| drop(book.as_object_mut().unwrap().remove("market")),
        |book| book["extra"] = 1.into(),
    ];
    for (index, breaking) in broken.iter().enumerate() {
        let mut bad = good.clone();
        breaking(&mut bad);
        assert!(check(&document, &schema, &bad, "book").is_err(), "case {index}: {bad}");
    }
}

#[tokio::test]
async fn winners_alone_make_a_whole_result() {
    use stakehold_actors::{
        api::Request,
        domain::types::{MarketResult, RunnerId, WinFraction},
    };
    let served = served().await;
    ask(served.address, "POST", "/v1/markets/100001024/settle", OPERATOR_TOKEN, r#"{"winners":[2]}"#).await;
    let Request::Settle { result, .. } = served.tap.last_write().request else { panic!() };
    let share = |numerator| WinFraction { numerator, denominator: 1 };
    assert_eq!(result, MarketResult::Fractions(vec![(RunnerId(1), share(0)), (RunnerId(2), share(1))]));
    let before = served.tap.asked();
    let answer =
        ask(served.address, "POST", "/v1/markets/100001024/settle", OPERATOR_TOKEN, r#"{"winners":[3]}"#).await;
    assert_eq!((answer.status, answer.code().as_str()), (422, "INVALID_RUNNER"));
    let calls = served.tap.calls.lock().unwrap();
    assert!(calls[before..].iter().all(|call| matches!(call.request, Request::GetMarket { .. })));
}

#[tokio::test]
async fn a_new_accounts_token_works_at_once_and_only_for_it() {
    let served = served().await;
    let created = ask(served.address, "POST", "/v1/accounts", OPERATOR_TOKEN, r#"{"name":"Bob"}"#).await.json();
    let (account, token) = (created["account"].as_u64().unwrap(), created["token"].as_str().unwrap());
    let own = ask(served.address, "GET", &format!("/v1/accounts/{account}"), token, "").await;
    assert_eq!((own.status, &own.json()["name"]), (200, &"Bob".into()));
    assert_eq!(ask(served.address, "GET", "/v1/accounts/7", token, "").await.status, 403);
    let again = format!(r#"{{"name":"Eve","account":{account}}}"#);
    let answer = ask(served.address, "POST", "/v1/accounts", OPERATOR_TOKEN, &again).await;
    assert_eq!((answer.status, answer.code().as_str()), (409, "ACCOUNT_EXISTS"));
    let answer = ask(served.address, "POST", "/v1/accounts/12345/tokens", OPERATOR_TOKEN, "").await;
    assert_eq!((answer.status, answer.code().as_str()), (404, "UNKNOWN_ACCOUNT"));
}

#[tokio::test]
async fn the_operator_can_revoke_tokens() {
    let served = served().await;
    let asks = async |token: &str, path: &str| ask(served.address, "GET", path, token, "").await.status;
    let ends = async |token: &str, path: &str| ask(served.address, "DELETE", path, token, "").await.status;
    let issued = async |path: &str| {
        let answer = ask(served.address, "POST", path, OPERATOR_TOKEN, "").await;
        assert_eq!(answer.status, 201);
        answer.json()["token"].as_str().unwrap().to_owned()
    };
    assert_eq!(asks(ADA_TOKEN, "/v1/accounts/7").await, 200);
    assert_eq!(ends(OPERATOR_TOKEN, "/v1/accounts/7/tokens").await, 200);
    assert_eq!(asks(ADA_TOKEN, "/v1/accounts/7").await, 401);
    let new = issued("/v1/accounts/7/tokens").await;
    assert_eq!(asks(&new, "/v1/accounts/7").await, 200);

    let new = issued("/v1/operator/tokens").await;
    assert_eq!(asks(OPERATOR_TOKEN, "/v1/cluster").await, 200, "both are valid");
    assert_eq!(ends(&new, "/v1/operator/tokens").await, 200);
    assert_eq!(asks(OPERATOR_TOKEN, "/v1/cluster").await, 401);
    assert_eq!(asks(&new, "/v1/cluster").await, 200, "the requesting token is not revoked");
}

fn of_get_account(request: &Request) -> Option<AccountId> {
    if let Request::GetAccount { account } = request { Some(*account) } else { None }
}

#[tokio::test]
async fn a_generated_account_number_is_unused() {
    let served = served().await;
    let bob = r#"{"name":"Bob"}"#;
    let first = ask(served.address, "POST", "/v1/accounts", OPERATOR_TOKEN, bob).await.json();
    // The next number drawn belongs to another account named Bob.
    served.tap.answer_next(Ok(Response::Account(account_view(AccountId(1), "Bob".into()))));
    let second = ask(served.address, "POST", "/v1/accounts", OPERATOR_TOKEN, bob).await.json();
    assert_ne!(first["account"], second["account"]);
    let calls = served.tap.calls.lock().unwrap();
    let drawn: Vec<AccountId> = calls.iter().filter_map(|call| of_get_account(&call.request)).collect();
    let [.., taken, free] = drawn[..] else { panic!("{drawn:?}") };
    assert_ne!(taken, free);
    assert_eq!(second["account"], free.0);
}

#[tokio::test]
async fn health_and_metrics_need_no_token_but_business_figures_do() {
    let served = served().await;
    let get = async |path| send(served.address, &request("GET", path, None, "")).await;
    assert_eq!(get("/livez").await.status, 200);
    assert_eq!(get("/readyz").await.status, 200);
    served.tap.make_trouble();
    let answer = get("/readyz").await;
    assert_eq!((answer.status, answer.body.as_str()), (503, "Two cells have no leader yet.\n"));
    let public = get("/metrics").await.body;
    assert!(public.contains("stakehold_leader{") && !public.contains("stakehold_owed"), "{public}");
    let figures = ask(served.address, "GET", "/metrics", OPERATOR_TOKEN, "").await;
    for line in [
        "stakehold_leader{cell=\"3\"} 1",
        "stakehold_money_in_flight{cell=\"3\"} -20",
        "stakehold_conservation{cell=\"3\"} 0",
        "stakehold_owed{cell=\"3\"} 700",
        "stakehold_fsyncs_total 12",
        "stakehold_commit_seconds_count 3",
        "stakehold_queue_depth{queue=\"gateway\"} 4",
        "stakehold_http_requests_total{route=\"livez\",status=\"2xx\"} 1",
        "stakehold_trouble{kind=\"disk_full\"} 0",
        "stakehold_trouble{kind=\"disk_slow\"} 1",
        "# TYPE stakehold_actor_restarts counter",
        "stakehold_actor_restarts_total{actor=\"market\"} 2",
        "stakehold_actor_restarts_total{actor=\"wallet\"} 0",
        "stakehold_ready 0",
        "# EOF",
    ] {
        assert!(figures.body.lines().any(|l| l == line), "{line} in\n{}", figures.body);
    }
}
