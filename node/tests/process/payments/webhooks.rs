//! What a webhook can and cannot do.

use std::time::SystemTime;

use serde_json::{Value, json};
use stakehold::protocol::payments::signature::WebhookKey;
use stakehold_actors::domain::types::{Minor, Provider};

use crate::payments::site::{Site, id};

const OTHER_SECRET: &str = "whsec_b3RoZXIgb3RoZXIgb3RoZXIgb3RoZXIh";

fn now_s() -> u64 {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs()
}

fn sign(secret: &str, time: u64, body: &Value) -> String {
    let key = WebhookKey::new(Provider::Generic, secret).unwrap();
    format!("v1,{}", key.sign(&format!("msg_1.{time}"), body.to_string().as_bytes()))
}

async fn send(site: &Site, time: u64, signature: &str, body: &Value) -> u16 {
    let sender = site.operator().with_token(&json!("none")).with_header("webhook-id", "msg_1");
    let sender = sender.with_header("webhook-timestamp", &time.to_string()).with_header("webhook-signature", signature);
    sender.send("POST", "/v1/payments/webhooks/generic", body).await.0
}

#[tokio::test(flavor = "multi_thread")]
async fn forged_old_and_repeated_webhooks_change_nothing() {
    let site = Site::start(1).await;
    let (deposit, secret) = (site.deposit(5_000).await, site.secret("webhook_secret"));
    // A captured deposit is not polled, so until the next reconciliation only a webhook can reveal its refund.
    crate::support::eventually("the first hourly reconciliation", async || {
        site.operator().get("/v1/payments/reconciliation").await["reconciliation"]["finished"].is_u64()
    })
    .await;
    site.provider.with_books(|books, now| books.reverse(now, id(&deposit), Minor(1_000), false));
    let (now, event) = (now_s(), json!({"data": {"reference": id(&deposit)}}));
    let signed = async |body: &Value| send(&site, now, &sign(&secret, now, body), body).await;
    let altered = json!({"data": {"reference": id(&deposit)}, "x": 1});
    for (time, signature, body) in [
        (now, sign(OTHER_SECRET, now, &event), &event),
        (now, sign(&secret, now, &event), &altered),
        (now, sign(&secret, now - 1, &event), &event),
        (now - 301, sign(&secret, now - 301, &event), &event),
        (now + 900, sign(&secret, now + 900, &event), &event),
        (now, sign(&secret, now, &event).replace("v1,", "v2,"), &event),
        (now, String::new(), &event),
    ] {
        assert_eq!(send(&site, time, &signature, body).await, 401, "{time} {signature}");
    }
    assert_eq!(signed(&json!({"data": {"reference": "../payments"}})).await, 400);
    assert_eq!(signed(&json!([1])).await, 400);
    assert_eq!(site.operator().code("POST", "/v1/payments/webhooks/stripe", event.clone()).await, "NO_PROVIDER");
    site.provider.stall(true);
    assert_eq!(signed(&event).await, 503);
    site.provider.stall(false);
    assert_eq!(site.wallet().await, [5_000, 0]);

    let both = format!("{} {}", sign(OTHER_SECRET, now, &event), sign(&secret, now, &event));
    for _ in 0..3 {
        assert_eq!(send(&site, now, &both, &event).await, 200);
        assert_eq!(site.wallet().await, [4_000, 0]);
    }
    // An attacker with the secret can only make the exchange ask the provider.
    let lie = json!({"data": {"reference": id(&deposit), "amount": 9_000, "refunded": 0}, "pad": "x".repeat(200_000)});
    assert_eq!([signed(&lie).await, signed(&json!({"data": {"reference": "unknown"}})).await], [200; 2]);
    assert_eq!((site.wallet().await, site.cases().await), ([4_000, 0], vec![]));
    site.exchange.assert_unrecorded(&[&secret, &site.secret("api_key")]).await;
}
