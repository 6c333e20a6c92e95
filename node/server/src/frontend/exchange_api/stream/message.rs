//! Encodes change messages, and splits large ones into segments. Pure.

use serde::Serialize;
use serde_json::value::RawValue;

use super::request::{RequestId, Terms};

/// A segment ends with the market that reaches this size.
pub const SEGMENT_BYTES: usize = 32 << 10;
/// The `status` of a message whose data may be out of date.
const DEGRADED: u16 = 503;

#[derive(Clone, Copy, PartialEq, Serialize)]
pub enum Topic {
    #[serde(rename = "mcm")]
    Markets,
    #[serde(rename = "ocm")]
    Orders,
}

impl Topic {
    pub const COUNT: usize = 2;
}

#[derive(Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum ChangeType {
    SubImage,
    ResubDelta,
    Heartbeat,
}

/// The encoded changes of one message, one for each market.
#[derive(Default)]
pub struct Batch {
    pub changes: Vec<Box<RawValue>>,
    pub is_conflated: bool,
}

impl Batch {
    pub fn push(&mut self, change: &impl Serialize, is_conflated: bool) {
        self.changes.push(serde_json::value::to_raw_value(change).expect("a change has only text as keys"));
        self.is_conflated |= is_conflated;
    }
}

/// Everything about a change message except its changes.
pub struct Envelope<'a> {
    pub topic: Topic,
    pub id: Option<&'a RequestId>,
    pub terms: &'a Terms,
    /// `None` for a delta.
    pub change_type: Option<ChangeType>,
    pub clock: &'a str,
    pub now_ms: u64,
    pub is_degraded: bool,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Segment<'a> {
    op: Topic,
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<&'a RequestId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    initial_clk: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    clk: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    conflate_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    heartbeat_ms: Option<u64>,
    pt: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    ct: Option<ChangeType>,
    #[serde(skip_serializing_if = "Option::is_none")]
    segment_type: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<u16>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    mc: &'a [Box<RawValue>],
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    oc: &'a [Box<RawValue>],
}

impl Envelope<'_> {
    /// One line for each segment.
    pub fn encode(&self, mut changes: &[Box<RawValue>]) -> Vec<u8> {
        let mut lines = Vec::new();
        while lines.is_empty() || !changes.is_empty() {
            let mut bytes = 0;
            let last = changes.iter().position(|change| {
                bytes += change.get().len();
                self.terms.is_segmented && bytes >= SEGMENT_BYTES
            });
            let (these, rest) = changes.split_at(last.map_or(changes.len(), |last| last + 1));
            lines.extend(line(&self.segment(these, lines.is_empty(), rest.is_empty())));
            changes = rest;
        }
        lines
    }

    /// Only the last segment has the clock, so that a client cannot resume from half a message.
    fn segment<'a>(&'a self, changes: &'a [Box<RawValue>], is_first: bool, is_last: bool) -> Segment<'a> {
        let is_opening = matches!(self.change_type, Some(ChangeType::SubImage | ChangeType::ResubDelta));
        let under = |topic| if self.topic == topic { changes } else { &[] };
        Segment {
            op: self.topic,
            id: self.id,
            initial_clk: (is_opening && is_last).then_some(self.clock),
            clk: is_last.then_some(self.clock),
            conflate_ms: is_opening.then_some(self.terms.conflate_ms),
            heartbeat_ms: is_opening.then_some(self.terms.heartbeat_ms),
            pt: self.now_ms,
            ct: self.change_type,
            segment_type: (is_first != is_last).then_some(if is_first { "SEG_START" } else { "SEG_END" }),
            status: self.is_degraded.then_some(DEGRADED),
            mc: under(Topic::Markets),
            oc: under(Topic::Orders),
        }
    }
}

pub fn line(message: &impl Serialize) -> Vec<u8> {
    let mut line = serde_json::to_vec(message).expect("a message has only text as keys");
    line.extend(b"\r\n");
    line
}
