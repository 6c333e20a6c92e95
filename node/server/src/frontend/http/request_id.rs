//! The `X-Request-Id` header. Every node logs a request under the same 16 hex digits ([`RequestId`]), whatever form the
//! client's id has, so one search finds all of its log lines.

use hyper::header::{HeaderMap, HeaderName, HeaderValue};
use stakehold_actors::api::RequestId;

pub const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// Maximum length of a client's id, in bytes. A longer id is ignored.
pub const GIVEN_MAX: usize = 64;

/// A request's ids: `id` for logs, `text` for the response, and `fresh`, which is unique even if the client reuses an
/// id.
#[derive(Debug)]
pub struct Identity {
    pub id: u64,
    pub text: HeaderValue,
    pub fresh: u64,
}

impl Identity {
    pub fn new(headers: &HeaderMap, fresh: u64) -> Self {
        let usable =
            |v: &&HeaderValue| (1..=GIVEN_MAX).contains(&v.len()) && v.as_bytes().iter().all(u8::is_ascii_graphic);
        let Some(given) = headers.get(REQUEST_ID).filter(usable) else {
            let text = HeaderValue::from_bytes(&RequestId(fresh).digits()).expect("hex digits");
            return Self { id: fresh, text, fresh };
        };
        let identity = Self { id: number(given.as_bytes()), text: given.clone(), fresh };
        let request_id = identity.logged();
        if identity.as_str() != request_id.to_string() {
            // The only log line that links the client's id to the internal one.
            tracing::debug!(given = identity.as_str(), %request_id, "the caller names its request");
        }
        identity
    }

    pub fn as_str(&self) -> &str {
        self.text.to_str().unwrap_or_default()
    }

    /// The id as it appears in logs.
    pub fn logged(&self) -> RequestId {
        RequestId(self.id)
    }
}

/// Parses an id of 16 hex digits, and hashes any other.
fn number(given: &[u8]) -> u64 {
    let hex = given.len() == 16 && given.iter().all(u8::is_ascii_hexdigit);
    let parsed = std::str::from_utf8(given).ok().filter(|_| hex).and_then(|hex| u64::from_str_radix(hex, 16).ok());
    parsed.unwrap_or_else(|| xxhash_rust::xxh3::xxh3_64(given))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(given: Option<&'static str>) -> Identity {
        let named = given.map(|given| (REQUEST_ID, HeaderValue::from_static(given)));
        Identity::new(&named.into_iter().collect(), 0xfe)
    }

    #[test]
    fn sixteen_hex_digits_are_the_same_in_the_header_and_in_the_log() {
        for (given, answered) in [
            (Some("feed0000deadbeef"), "feed0000deadbeef"),
            (Some("00000000000000ff"), "00000000000000ff"),
            (None, "00000000000000fe"),
            (Some(""), "00000000000000fe"),
            (Some("with space"), "00000000000000fe"),
        ] {
            let identity = named(given);
            assert_eq!((identity.as_str(), &*identity.logged().to_string()), (answered, answered), "{given:?}");
        }
    }

    #[test]
    fn other_ids_are_echoed_and_hashed_for_the_log() {
        for given in ["my-trace", "ff", "+0000000000000ff", "zzzzzzzzzzzzzzzz"] {
            let identity = named(Some(given));
            assert_eq!(identity.as_str(), given);
            assert_eq!(identity.logged(), named(Some(given)).logged(), "{given}");
            assert_ne!(identity.id, 0xff, "{given}");
        }
        assert_eq!(named(Some("FEED0000DEADBEEF")).logged().to_string(), "feed0000deadbeef", "digits are digits");
    }
}
