//! Routes for the event stream, the combined stream and their tickets.

use hyper::Method;

use super::{Act, Route, Special, route};
use crate::protocol::json::{Empty, events, streams};

pub(super) const TICKET: (&str, &str) = ("ticket", "A stream ticket, in place of the `Authorization` header.");
const CURSOR: (&str, &str) =
    ("cursor", "`now` (the default), `start`, or the id of the last event received. `Last-Event-ID` overrides it.");
const TYPES: (&str, &str) =
    ("types", "Comma-separated: `open`, `post`, `order`, `fill`, `market`, `event`, `account`, `cut`, `act`.");

pub(super) const EVENTS: Route = route(
    Method::GET,
    "/v1/events",
    "events",
    "The journal as server-sent events, named by their type and in order per cell. An account gets its own",
    Act::Special(Special::Events),
)
.query(&[
    CURSOR,
    TYPES,
    ("cells", "Comma-separated cell numbers. The default is the cursor's cells, or else all."),
    ("heartbeat", "Send `heartbeat` events, which advance the cursor, instead of comments. The default with a ticket."),
    TICKET,
])
.events::<events::JournalEvent>();

pub(super) const STREAM: Route = route(
    Method::GET,
    "/v1/stream",
    "stream",
    "Several markets' feeds and the caller's own events on one connection, with a `heartbeat` each second",
    Act::Special(Special::Stream),
)
.query(&[("markets", "Up to 64 comma-separated market ids."), CURSOR, TYPES, TICKET])
.events::<streams::StreamItem>();

pub(super) const ISSUE_TICKET: Route = route(
    Method::POST,
    "/v1/stream/tickets",
    "issue_stream_ticket",
    "Issue a ticket that opens streams for 60 seconds, for a browser's `EventSource`",
    Act::Special(Special::IssueTicket),
)
.body::<Empty>()
.created::<streams::StreamTicket>();
