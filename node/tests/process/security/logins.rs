//! Sessions, second factors, keys and the limits per address.

use serde_json::{Value, json};
use stakehold_actors::{api::Request, domain::types::AccountId};
use tokio::{io::AsyncReadExt as _, net::TcpStream};

use crate::support::{
    client::Caller,
    eventually,
    exchange::{Exchange, PASSWORD, order, totp},
};

const ME: &str = "/v1/accounts/me";

async fn try_code(caller: &Caller, code: &str) -> (u16, Value) {
    caller.send("POST", "/v1/login", &json!({"user": "USER-1 ", "password": PASSWORD, "code": code})).await
}

async fn meta_index(operator: &Caller) -> u64 {
    let status = operator.get("/v1/cluster").await;
    let meta = status["cells"].as_array().unwrap().iter().find(|cell| cell["cell"] == "meta").unwrap();
    meta["replicas"][0]["applied"].as_u64().unwrap()
}

#[tokio::test]
async fn a_code_works_once_across_nodes_and_a_revocation_reaches_them_all() {
    let exchange = Exchange::start(3, &[]).await;
    let first = exchange.customer(1, 10_000).await.log_in("user-1").await;
    let (seed, recovery_codes) = first.enrol("accounts/me").await;
    let (code, others) = (totp(&seed, 1), [1, 2].map(|node| exchange.at(node, &first)));
    let (one, two) = tokio::join!(try_code(&others[0], &code), try_code(&others[1], &code));
    assert_eq!((one.0.min(two.0), one.0.max(two.0)), (200, 401));

    // The password goes to one node and the factor to another. A ticket allows one try.
    let recovery_code = recovery_codes[0].as_str().unwrap();
    let ticket =
        async || first.post("/v1/login", json!({"user": "user-1", "password": PASSWORD})).await["ticket"].clone();
    let present = async |ticket: &Value, code: &str| {
        others[0].send("POST", "/v1/login/factor", &json!({"ticket": ticket, "code": code})).await
    };
    let spent = ticket().await;
    assert_eq!([present(&spent, "000000").await.0, present(&spent, recovery_code).await.0], [401; 2]);
    let second = others[1].with_token(&present(&ticket().await, &recovery_code.to_uppercase()).await.1["token"]);
    assert_eq!(try_code(&first, recovery_code).await.0, 401);
    assert_eq!(second.code("POST", &format!("{ME}/withdraw"), json!({"amount": 1})).await, "WITHDRAWAL_HELD");

    let key =
        second.with_token(&second.post(&format!("{ME}/keys"), json!({"name": "b", "scopes": ["read"]})).await["token"]);
    let (quic, read) = (exchange.quic(&key), || Request::GetAccount { account: AccountId(1) });
    quic.call(read()).await.unwrap();
    let reset = exchange.at(1, &exchange.operator).post("/v1/accounts/1/reset", json!({})).await;
    for caller in [&first, &second, &key] {
        eventually("the revocation", async || caller.code("GET", ME, json!({})).await == "UNAUTHORIZED").await;
    }
    assert!(quic.call(read()).await.is_err());
    let redeem = json!({"code": reset["code"], "password": PASSWORD});
    assert_eq!(first.post("/v1/login/reset", redeem.clone()).await["user"], "user-1");
    assert_eq!(first.code("POST", "/v1/login/reset", redeem).await, "UNAUTHORIZED");
    assert_eq!(first.log_in("user-1").await.get(&format!("{ME}/factors")).await["factors"], json!([]));
    let secrets =
        [&seed, recovery_code, &first.token, &key.token, reset["code"].as_str().unwrap(), spent.as_str().unwrap()];
    exchange.assert_unrecorded(&secrets).await;
}

#[tokio::test]
async fn addresses_limit_failures_and_keys_and_logins_leave_the_meta_cell_alone() {
    let exchange = Exchange::start(1, &[]).await;
    let customer = exchange.customer(1, 10_000).await;
    let from =
        |caller: &Caller, address: &str| caller.with_header("x-forwarded-for", &format!("203.0.113.1, {address}"));

    // The forecast writes there once a minute, so one of several rounds is undisturbed.
    eventually("a round of logins without a meta entry", async || {
        let before = meta_index(&exchange.operator).await;
        for _ in 0..10 {
            customer.log_in("user-1").await.post("/v1/logout", json!({})).await;
        }
        meta_index(&exchange.operator).await == before
    })
    .await;

    let stranger = from(&customer, "192.0.2.1").with_token(&json!(format!("sh_ses_1_{}", "0".repeat(64))));
    let mut failures = 0;
    while stranger.code("GET", ME, json!({})).await == "UNAUTHORIZED" {
        failures += 1;
    }
    assert!(failures >= 30, "{failures}");
    let login = json!({"user": "user-1", "password": PASSWORD});
    assert_eq!(stranger.code("POST", "/v1/login", login).await, "TOO_MANY_REQUESTS");
    let session = from(&customer, "192.0.2.2").log_in("user-1").await;
    assert_eq!(session.get(&format!("{ME}/sessions")).await["sessions"][0]["network"], "192.0.2.0/24");

    let key = session.ctl_json(&["keys", "create", "bot", "--scope", "Read,trade", "--network", "198.51.100.0/24"]);
    let bot = customer.with_token(&key["token"]);
    assert_eq!(from(&bot, "198.51.101.7").code("GET", ME, json!({})).await, "UNAUTHORIZED");
    let bot = from(&bot, "198.51.100.7");
    bot.post(&format!("{}/orders", exchange.market().await), order("BACK", 200)).await;
    assert!(session.ctl_text(&["keys", "list"]).contains("198.51.100.0/24"));
    session.ctl_text(&["keys", "revoke", "1"]);
    assert_eq!(bot.code("GET", ME, json!({})).await, "UNAUTHORIZED");

    let ticket = session.post("/v1/stream/tickets", json!({})).await["ticket"].as_str().unwrap().to_owned();
    let open_stream = async || {
        let client = hyper_util::client::legacy::Client::builder(hyper_util::rt::TokioExecutor::new());
        let url = format!("{}/v1/stream?ticket={ticket}", session.url).parse().unwrap();
        client.build_http::<String>().get(url).await.unwrap().status().as_u16()
    };
    assert_eq!(open_stream().await, 200);
    session.ctl_text(&["logout"]);
    assert_eq!(open_stream().await, 401);

    // A thief who had the account's token may have set the password.
    exchange.operator.ok("DELETE", "/v1/accounts/1/tokens", json!({})).await;
    let owner = customer.with_token(&exchange.operator.post("/v1/accounts/1/tokens", json!({})).await["token"]);
    let (_, refusal) = owner.send("PUT", &format!("{ME}/login"), &json!({"user": "new", "password": PASSWORD})).await;
    assert!(refusal["error"]["message"].as_str().unwrap().contains("reset code"), "{refusal}");
}

#[tokio::test]
async fn an_address_gets_only_its_share_of_connections() {
    let exchange =
        Exchange::start(1, &[("TRUSTED_PROXIES", "10.0.0.1"), ("LIMITS_CONNECTIONS_PER_ADDRESS", "4")]).await;
    let connect = async || TcpStream::connect(exchange.cluster.nodes()[0].http).await.unwrap();
    let held = futures::future::join_all((0..4).map(|_| connect())).await;
    let mut refusal = String::new();
    connect().await.read_to_string(&mut refusal).await.unwrap();
    assert!(refusal.starts_with("HTTP/1.1 503"), "{refusal}");
    drop(held);
    eventually("a free place", async || exchange.operator.ctl(&["whoami"]).status.success()).await;
}

#[tokio::test]
async fn staff_join_through_ctl() {
    let exchange = Exchange::start(1, &[]).await;
    let (operator, directory) = (&exchange.operator, tempfile::tempdir().unwrap());
    let file = directory.path().join("password").display().to_string();
    std::fs::write(&file, format!("\u{feff}{PASSWORD}\r\n")).unwrap();
    let added =
        operator.ctl_json(&["staff", "add", "Trader-1", "--role", "trader, risk", "--reason", "50% more + naïve"]);
    let token =
        operator.ctl_text(&["login", "--reset-code", added["code"].as_str().unwrap(), "--password-file", &file]);
    let trader = operator.with_token(&token.trim().into());
    let spaced = directory.path().join("spaced").display().to_string();
    std::fs::write(&spaced, format!("{PASSWORD} \n")).unwrap();
    let refused = operator.ctl(&["login", "trader-1", "--password-file", &spaced]);
    assert!(!refused.status.success() && String::from_utf8_lossy(&refused.stderr).contains("ends with a space"));
    assert!(trader.ctl_text(&["whoami"]).contains("none until you add a second factor"));
    let (status, refused) = trader.send("GET", "/v1/markets", &json!({})).await;
    assert!(status == 403 && refused["error"]["message"].as_str().unwrap().contains("second factor"), "{refused}");
    assert!(String::from_utf8_lossy(&trader.ctl(&["markets", "list"]).stderr).contains("second factor"));
    let seed = trader.ctl_json(&["factors", "add"])["secret"].as_str().unwrap().to_owned();
    assert!(trader.ctl_text(&["factors", "confirm", &totp(&seed, 0)]).contains("Recovery codes"));
    assert!(!trader.ctl(&["factors", "remove", "1"]).status.success());

    let without_code = operator.ctl(&["login", "trader-1", "--password-file", &file]);
    assert!(String::from_utf8_lossy(&without_code.stderr).contains("--code"));
    operator.ctl_text(&["login", "trader-1", "--password-file", &file, "--code", &totp(&seed, 1)]);
    assert_eq!(trader.ctl_json(&["sessions", "list"])["sessions"].as_array().unwrap().len(), 2);
    trader.ctl_text(&["sessions", "end", "--all"]);
    assert_eq!(trader.ctl_json(&["sessions", "list"])["sessions"].as_array().unwrap().len(), 1);

    let acts = trader.ctl_text(&["acts", "--staff", "trader-1"]);
    assert!(acts.contains("add staff") && acts.contains("50% more + naïve"), "{acts}");
    operator.ctl_text(&["staff", "disable", "trader-1"]);
    assert!(String::from_utf8_lossy(&trader.ctl(&["whoami"]).stderr).contains("The session has ended"));
}
