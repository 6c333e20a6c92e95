//! Follows `GET /v1/events` across the nodes of a cluster, without gaps or repeats.

use std::time::Duration;

use hyper::HeaderMap;
use serde::Deserialize;
use stakehold_raft::backoff::Backoff;

use super::{
    ClientError, HttpClient, Target,
    cluster::is_transient,
    http::Subscription,
    rest,
    sse::{Message, Reader},
};
use crate::{protocol::endpoints, sys::text::trim};

/// Three missed heartbeats mean that the node is down or frozen.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
const BACKOFF: Backoff = Backoff::from_ms(100, 5_000);
/// Consecutive heartbeats that report a stalled cell before another node is tried.
const STALLED_HEARTBEATS_MAX: u32 = 3;

/// A reader of the event stream. When its node fails, it resumes from its cursor on the next one.
///
/// ```no_run
/// # use stakehold_common as stakehold;
/// # use stakehold::client::{Target, events::{Follower, Query}};
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let query = Query { types: vec!["fill".into()], ..Query::default() };
/// let mut follower = Follower::new(&[Target::discover(None, None)?], &query)?;
/// loop {
///     println!("{}", follower.next().await?.json);
/// }
/// # }
/// ```
#[derive(Debug)]
pub struct Follower {
    /// The first is in use, or is tried next.
    nodes: Vec<HttpClient>,
    /// The request's path and query, without the cursor.
    path: String,
    cursor: String,
    reader: Option<Reader>,
    backoff: Duration,
    stalled_heartbeats: u32,
}

/// Selects events. An empty list selects all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Query {
    /// `now` (the default), `start`, or a cursor from a stream of the same cells.
    pub cursor: Option<String>,
    pub types: Vec<String>,
    pub cells: Vec<u16>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct Event {
    /// Resumes the stream after this event.
    #[serde(skip)]
    pub cursor: String,
    pub cell: u16,
    pub sequence: u64,
    /// Milliseconds since the Unix epoch.
    pub at: u64,
    #[serde(rename = "type")]
    pub kind: String,
    /// The whole event, exactly as the node sent it.
    #[serde(skip)]
    pub json: String,
}

/// The cluster that serves a stream.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Origin {
    pub cluster: String,
    /// The cluster's number of cells, whichever the stream selects.
    pub cells: u16,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FollowError {
    /// The node refused the cursor.
    #[error("{message}")]
    Cursor {
        /// `INVALID_CURSOR`, `CURSOR_TRIMMED` or `CURSOR_MISMATCH`.
        code: String,
        message: String,
        /// For a trimmed cursor, the oldest that still works.
        oldest: Option<String>,
    },
    #[error(transparent)]
    Client(#[from] ClientError),
}

impl FollowError {
    /// Whether a later attempt may succeed.
    pub fn is_transient(&self) -> bool {
        matches!(self, Self::Client(error) if is_transient(error))
    }
}

impl Follower {
    /// Creates a follower of the targets and of all nodes that they list. It connects on first use.
    ///
    /// # Errors
    /// When there is no target, or a target or the query is not usable.
    pub fn new(targets: &[Target], query: &Query) -> Result<Self, ClientError> {
        let nodes = HttpClient::for_each_node(targets)?;
        let mut path = endpoints::streams::EVENTS.query("heartbeat", true).path;
        let types = query.types.iter().map(|name| url_safe("An event type", name).map(str::to_ascii_lowercase));
        let types: Vec<String> = types.collect::<Result<_, _>>()?;
        for (name, list) in [("types", types), ("cells", query.cells.iter().map(u16::to_string).collect())] {
            if !list.is_empty() {
                path += &format!("&{name}={}", list.join(","));
            }
        }
        let cursor = url_safe("The cursor", query.cursor.as_deref().unwrap_or("now"))?;
        let keyword = ["now", "start"].into_iter().find(|keyword| keyword.eq_ignore_ascii_case(cursor));
        let cursor = keyword.unwrap_or(cursor).to_owned();
        Ok(Self { nodes, path, cursor, reader: None, backoff: Duration::ZERO, stalled_heartbeats: 0 })
    }

    /// Resumes the stream after the last event returned. Heartbeats advance it past events that are not selected.
    pub fn cursor(&self) -> &str {
        &self.cursor
    }

    /// Opens the stream, trying each node once. Optional: it fixes the meaning of `now`, and reports an absent cluster,
    /// for which [`Self::next`] would wait.
    ///
    /// # Errors
    /// The first permanent error, or the last node's transient one.
    pub async fn connect(&mut self) -> Result<Origin, FollowError> {
        for _ in 1..self.nodes.len() {
            match self.open().await {
                Err(error) if error.is_transient() => self.leave_node(),
                outcome => return outcome,
            }
        }
        self.open().await
    }

    /// The next event. Logs transient failures and retries them without limit. Cancel safe.
    ///
    /// # Errors
    /// When the token, the query or the cursor is refused, or the server is not a node of this cluster.
    pub async fn next(&mut self) -> Result<Event, FollowError> {
        loop {
            match self.step().await {
                Ok(Some(event)) => return Ok(event),
                Ok(None) => {}
                Err(error) if error.is_transient() => {
                    let reason = match error {
                        FollowError::Client(ClientError::Lost { reason, .. }) => reason,
                        FollowError::Client(ClientError::TimedOut { .. }) => "it does not answer".into(),
                        error => error.to_string(),
                    };
                    tracing::warn!(node = self.nodes[0].address(), reason, "the event stream failed; reconnecting");
                    self.backoff = BACKOFF.next(self.backoff);
                    self.leave_node();
                }
                Err(error) => {
                    // Another call must not continue behind an event that could not be read.
                    self.reader = None;
                    return Err(error);
                }
            }
        }
    }

    /// Connects, or reads one message.
    async fn step(&mut self) -> Result<Option<Event>, FollowError> {
        let Some(reader) = &mut self.reader else {
            tokio::time::sleep(self.backoff).await;
            return self.connect().await.map(|_| None);
        };
        let Message { name, id, data } = reader.next().await?;
        self.backoff = Duration::ZERO;
        let cursor = url_safe("An event's id", text(&id)?)?.to_owned();
        let event = if name == "heartbeat" {
            self.on_heartbeat(&rest::read(&data)?);
            None
        } else {
            Some(Event { cursor: cursor.clone(), json: text(&data)?.to_owned(), ..rest::read(&data)? })
        };
        self.cursor = cursor;
        Ok(event)
    }

    /// A partitioned node still sends heartbeats, while another may reach the cell.
    fn on_heartbeat(&mut self, Heartbeat { stalled }: &Heartbeat) {
        self.stalled_heartbeats = if stalled.is_empty() { 0 } else { self.stalled_heartbeats + 1 };
        if self.stalled_heartbeats >= STALLED_HEARTBEATS_MAX {
            tracing::warn!(node = self.nodes[0].address(), cells = ?stalled, "cells are stalled; reconnecting");
            self.leave_node();
        }
    }

    fn leave_node(&mut self) {
        self.reader = None;
        self.stalled_heartbeats = 0;
        self.nodes.rotate_left(1);
    }

    async fn open(&mut self) -> Result<Origin, FollowError> {
        let (node, path) = (&self.nodes[0], format!("{}&cursor={}", self.path, self.cursor));
        match node.subscribe(&path, None, IDLE_TIMEOUT).await? {
            Subscription::Open { headers, reader } => {
                let origin = Origin {
                    cluster: header(&headers, "Stakehold-Cluster")?,
                    cells: header(&headers, "Stakehold-Cells")?,
                };
                self.cursor = header(&headers, "Stakehold-Cursor")?;
                self.reader = Some(*reader);
                Ok(origin)
            }
            Subscription::Refused { status, body } => Err(refusal(node.address(), status, &body)),
        }
    }
}

#[derive(Deserialize)]
struct Heartbeat {
    #[serde(default)]
    stalled: Vec<u16>,
}

fn refusal(address: &str, status: u16, body: &[u8]) -> FollowError {
    let problem: serde_json::Value = serde_json::from_slice(body).unwrap_or_default();
    let field = |name: &str| problem["error"][name].as_str().map(str::to_owned);
    match (status, field("code"), field("message")) {
        (_, Some(code), Some(message)) if matches!(&*code, "INVALID_CURSOR" | "CURSOR_TRIMMED" | "CURSOR_MISMATCH") => {
            FollowError::Cursor { code, message, oldest: field("cursor") }
        }
        // A proxy's error page, while the node behind it is down.
        (429 | 500.., None, _) => {
            ClientError::Unreachable { address: address.into(), reason: format!("status {status}") }.into()
        }
        _ => rest::failure(status, body).into(),
    }
}

fn header<T: std::str::FromStr>(headers: &HeaderMap, name: &str) -> Result<T, ClientError> {
    let value = headers.get(name).and_then(|value| value.to_str().ok()?.parse().ok());
    value.ok_or_else(|| ClientError::Protocol(format!("The event stream lacks a valid {name} header.")))
}

fn text(bytes: &[u8]) -> Result<&str, ClientError> {
    str::from_utf8(bytes).map_err(|_| ClientError::Protocol("An event is not UTF-8.".into()))
}

/// The trimmed value, if it needs no escaping in a query.
fn url_safe<'a>(what: &str, value: &'a str) -> Result<&'a str, ClientError> {
    let value = trim(value);
    match value.chars().find(|c| !c.is_ascii_alphanumeric() && !"-_.~=".contains(*c)) {
        Some(c) => Err(ClientError::Setup(format!("{what} cannot contain the character {c:?}."))),
        None if value.is_empty() => Err(ClientError::Setup(format!("{what} is empty."))),
        None => Ok(value),
    }
}

#[cfg(any(test, feature = "test-util"))]
pub mod scripted;
#[cfg(test)]
mod tests;
