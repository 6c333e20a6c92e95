//! Webhook signatures. Both schemes use HMAC-SHA256 over the raw body and a time in seconds.
//!
//! | Scheme | Signature | Signed text | Key |
//! |---|---|---|---|
//! | Stripe | `Stripe-Signature: t=…,v1=hex` | `t.body` | The secret as written |
//! | Standard Webhooks | `webhook-signature: v1,base64` | `id.timestamp.body` | The base64 after `whsec_`, decoded |

use std::fmt;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use hyper::HeaderMap;
use ring::hmac;
use stakehold_actors::domain::types::Provider;
use subtle::ConstantTimeEq as _;

pub const BODY_BYTES_MAX: usize = 256 << 10;
/// How far a webhook's time may be from the node's, in either direction.
pub(crate) const TOLERANCE_S: u64 = 300;
const KEY_BYTES_MIN: usize = 16;

/// A provider's webhook secret.
#[derive(Clone)]
pub struct WebhookKey(Provider, hmac::Key);

impl fmt::Debug for WebhookKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("WebhookKey").field(&self.0).finish_non_exhaustive()
    }
}

impl WebhookKey {
    /// # Errors
    /// What is wrong with the secret, as a predicate that does not quote it.
    pub fn new(provider: Provider, secret: &str) -> Result<Self, &'static str> {
        let bytes = match provider {
            Provider::Stripe => secret.into(),
            Provider::Generic => {
                let encoded = secret.strip_prefix("whsec_").unwrap_or(secret);
                STANDARD.decode(encoded).map_err(|_| "is not `whsec_` followed by base64")?
            }
        };
        if bytes.len() < KEY_BYTES_MIN {
            return Err("is shorter than 16 bytes");
        }
        Ok(Self(provider, hmac::Key::new(hmac::HMAC_SHA256, &bytes)))
    }

    /// The signature as the scheme writes it. `prefix` is the signed text before the dot and the body.
    pub fn sign(&self, prefix: &str, body: &[u8]) -> String {
        let mut context = hmac::Context::with_key(&self.1);
        [prefix.as_bytes(), b".", body].into_iter().for_each(|part| context.update(part));
        let tag = context.sign();
        match self.0 {
            Provider::Stripe => hex::encode(tag),
            Provider::Generic => STANDARD.encode(tag),
        }
    }

    /// Whether the webhook is recent, and any of its signatures is by this key.
    pub fn verifies(&self, headers: &HeaderMap, body: &[u8], now_ms: u64) -> bool {
        let header = |name: &str| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let (time, prefix, signatures): (&str, String, Vec<&str>) = match self.0 {
            Provider::Stripe => {
                let values =
                    |name| header("stripe-signature").split(',').filter_map(move |part| part.trim().strip_prefix(name));
                let time = values("t=").next().unwrap_or_default();
                (time, time.into(), values("v1=").collect())
            }
            Provider::Generic => {
                let time = header("webhook-timestamp");
                let signatures = header("webhook-signature").split(' ').filter_map(|part| part.strip_prefix("v1,"));
                (time, format!("{}.{time}", header("webhook-id")), signatures.collect())
            }
        };
        if !time.parse::<u64>().is_ok_and(|time| time.abs_diff(now_ms / 1_000) <= TOLERANCE_S) {
            return false;
        }
        let expected = self.sign(&prefix, body);
        signatures.iter().any(|signature| signature.as_bytes().ct_eq(expected.as_bytes()).into())
    }
}
