//! The `Idempotency-Key` header, which is another way to give a call's reference.

use hyper::header::{HeaderMap, HeaderName, HeaderValue};
use stakehold_actors::{
    api::{Request, Retry},
    domain::types::Reference,
};

use crate::protocol::{endpoints::Input, problem::Problem};

const KEY: HeaderName = HeaderName::from_static("idempotency-key");

/// Makes the key the request's reference. Requests that are safe to repeat without a reference ignore it.
pub(super) fn apply(headers: &HeaderMap, input: &Input<'_>, request: &mut Request) -> Result<(), Problem> {
    match request.spec().retry {
        Retry::Accumulates => return reject(headers, "a repeated `reduction` reduces the order again"),
        Retry::Idempotent | Retry::Overwrites => {}
    }
    request.reference_mut().map_or(Ok(()), |reference| set(headers, input, reference))
}

pub(super) fn set(headers: &HeaderMap, input: &Input<'_>, reference: &mut Reference) -> Result<(), Problem> {
    let Some(value) = headers.get(KEY) else { return Ok(()) };
    if headers.get_all(KEY).iter().any(|other| other != value) {
        return Err(Problem::invalid("The request has different `Idempotency-Key` headers; send one."));
    }
    let key = parse(value).map_err(|why| Problem::invalid(format!("`Idempotency-Key` does not fit: {why}.")))?;
    let is_generated = *reference == input.reference(None);
    if !is_generated && *reference != key {
        return Err(Problem::invalid(format!(
            "`Idempotency-Key` is `{key}` and `reference` is `{reference}`; send one of them, or the same in both."
        )));
    }
    *reference = key;
    Ok(())
}

/// Rejects a key on a call that would take effect twice in spite of it.
pub(super) fn reject(headers: &HeaderMap, why: &str) -> Result<(), Problem> {
    if headers.contains_key(KEY) {
        return Err(Problem::invalid(format!("This call takes no `Idempotency-Key`: {why}.")));
    }
    Ok(())
}

/// Clients send the key bare or as a quoted structured-field string, whose escapes are a subset of JSON's.
fn parse(value: &HeaderValue) -> Result<Reference, String> {
    let text = String::from_utf8_lossy(value.as_bytes());
    Reference::new(serde_json::from_str::<String>(&text).as_deref().unwrap_or(&text))
}

/// A market without a `bet_delay_s` was stored with 0 before format 13, and a retry must still find it.
pub(super) fn as_stored_earlier(input: &Input<'_>, request: &Request) -> Option<Box<Request>> {
    let is_creation = matches!(request, Request::CreateMarket { .. } | Request::CreateMarketWith { .. });
    let mut earlier = is_creation.then(|| Box::new(request.clone()))?;
    if let Request::CreateMarket { definition, .. } | Request::CreateMarketWith { definition, .. } = &mut *earlier {
        definition.bet_delay_s = 0;
    }
    input.json::<serde_json::Value>().ok()?["bet_delay_s"].is_null().then_some(earlier)
}
