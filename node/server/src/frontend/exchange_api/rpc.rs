//! The JSON-RPC envelope: one call, or a batch whose calls run in order. A call without an id is answered too.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use serde_json::{Value, value::RawValue};

use super::{
    call::Admission,
    fault::{Code, Fault, Service},
    operations::Operation,
    wire::lenient,
};
use crate::{frontend::service::Api, protocol::json};

const BATCH_CALLS_MAX: usize = 50;
/// Once a batch's results are this large, its remaining calls are refused.
const BATCH_BYTES_MAX: usize = 8 << 20;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Envelope<'a> {
    #[serde(borrow, rename = "jsonrpc")]
    _version: Option<&'a RawValue>,
    #[serde(borrow)]
    method: Cow<'a, str>,
    #[serde(borrow)]
    params: Option<&'a RawValue>,
    #[serde(borrow)]
    id: Option<&'a RawValue>,
}

impl<'a> Envelope<'a> {
    pub fn parse(text: &'a str) -> Result<Self, Fault> {
        lenient::parse(text)
            .map_err(|cause| check_json::<&RawValue>(text).err().unwrap_or_else(|| Fault::new(Code::NotACall, cause)))
    }

    /// A method is `SportsAPING/v1.0/placeOrders`. A bare name belongs to the endpoint's service.
    pub fn operation(&self, endpoint: Service) -> Result<&'static Operation, Fault> {
        let method = self.method.trim();
        let (prefix, name) = method.rsplit_once('/').unwrap_or(("", method));
        match prefix.strip_suffix(".0").unwrap_or(prefix) {
            "SportsAPING/v1" => Operation::find(Service::Sports, name),
            "AccountAPING/v1" => Operation::find(Service::Account, name),
            "HeartbeatAPING/v1" => Operation::find(Service::Heartbeat, name),
            _ => Operation::find(endpoint, method),
        }
    }

    /// Empty if there are none.
    pub fn params(&self) -> &'a str {
        self.params.map_or("", RawValue::get)
    }
}

#[derive(Serialize)]
pub(super) struct Response<'a> {
    jsonrpc: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<Box<RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<Value>,
    id: Option<&'a RawValue>,
}

impl<'a> Response<'a> {
    pub fn new(id: Option<&'a RawValue>, outcome: Result<Box<RawValue>, Value>) -> Self {
        let (result, error) = outcome.map_or_else(|error| (None, Some(error)), |result| (Some(result), None));
        Self { jsonrpc: "2.0", result, error, id }
    }
}

pub(super) fn check_json<'a, T: Deserialize<'a>>(text: &'a str) -> Result<T, Fault> {
    serde_json::from_str(text).map_err(|error| Fault::new(Code::NotJson, format!("The body is not JSON: {error}.")))
}

pub(super) async fn answer(
    api: &Api,
    call: &mut Admission<'_>,
    endpoint: Service,
    text: &str,
    request_id: u64,
) -> Result<Vec<u8>, Fault> {
    if !text.starts_with('[') {
        return Ok(json::bytes(&answer_one(api, call, endpoint, text, request_id).await));
    }
    let entries: Vec<&RawValue> = check_json(text)?;
    if !(1..=BATCH_CALLS_MAX).contains(&entries.len()) {
        return Err(Fault::new(Code::NotACall, format!("A batch has 1 to {BATCH_CALLS_MAX} calls.")));
    }
    let (mut responses, mut bytes) = (Vec::new(), 0);
    for entry in entries {
        let mut stopped = match call {
            Ok(_) if bytes > BATCH_BYTES_MAX => {
                Some(Fault::new(Code::TooMuchData, "The batch's results are too large."))
            }
            Ok(call) if !responses.is_empty() => call.readmit().err(),
            _ => None,
        }
        .map(Err);
        let response = answer_one(api, stopped.as_mut().unwrap_or(call), endpoint, entry.get(), request_id).await;
        bytes += response.result.as_ref().map_or(0, |result| result.get().len());
        responses.push(response);
    }
    Ok(json::bytes(&responses))
}

/// `None` for a batch.
pub(super) fn operation_of(text: &str, endpoint: Service) -> Option<&'static Operation> {
    Envelope::parse(text).ok()?.operation(endpoint).ok()
}

async fn answer_one<'a>(
    api: &Api,
    call: &mut Admission<'_>,
    endpoint: Service,
    text: &'a str,
    request_id: u64,
) -> Response<'a> {
    let envelope = match Envelope::parse(text) {
        Ok(envelope) => envelope,
        Err(fault) => return Response::new(None, Err(fault.rpc(endpoint, request_id))),
    };
    let (service, outcome) = match envelope.operation(endpoint) {
        Ok(operation) => (operation.service, operation.run(api, call, envelope.params()).await),
        Err(fault) => (endpoint, Err(fault)),
    };
    Response::new(envelope.id, outcome.map_err(|fault| fault.rpc(service, request_id)))
}
