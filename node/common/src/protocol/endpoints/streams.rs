//! Endpoints for the event stream, the combined stream and their tickets.

use super::{
    Endpoint, Events, NoBody, Parameter, Special,
    description::{Code, get, post},
    errors::UNKNOWN_MARKET,
};
use crate::protocol::json::{
    Empty,
    events::JournalEvent,
    streams::{StreamItem, StreamTicket},
};

pub(super) const TICKET: Parameter = ("ticket", "A stream ticket, in place of the `Authorization` header.");
const CURSOR: Parameter =
    ("cursor", "`now` (the default), `start`, or the id of the last event received. `Last-Event-ID` overrides it.");
const TYPES: Parameter =
    ("types", "Comma-separated: `open`, `post`, `order`, `fill`, `market`, `event`, `account`, `cut`, `act`.");

const BAD_CURSOR: &[Code] =
    &[(400, "INVALID_CURSOR"), (409, "CURSOR_MISMATCH"), (410, "CURSOR_TRIMMED"), (503, "NOT_UPGRADED")];

endpoints!(
    pub const EVENTS: Endpoint<(), NoBody, Events<JournalEvent>> = get(
        "/v1/events",
        "events",
        "The journal as server-sent events, named by their type and in order per cell. An account gets its own",
    )
    .query(&[
        CURSOR,
        TYPES,
        ("cells", "Comma-separated cell numbers. The default is the cursor's cells, or else all."),
        (
            "heartbeat",
            "Send `heartbeat` events, which advance the cursor, instead of comments. The default with a ticket.",
        ),
        TICKET,
    ])
    .errors(BAD_CURSOR)
    .special(Special::Events);

    pub const STREAM: Endpoint<(), NoBody, Events<StreamItem>> = get(
        "/v1/stream",
        "stream",
        "Several markets' feeds and the caller's own events on one connection, with a `heartbeat` each second",
    )
    .query(&[("markets", "Up to 64 comma-separated market ids."), CURSOR, TYPES, TICKET])
    .refusals(&[UNKNOWN_MARKET])
    .errors(BAD_CURSOR)
    .special(Special::Stream);

    pub const ISSUE_TICKET: Endpoint<(), Empty, StreamTicket> = post(
        "/v1/stream/tickets",
        "issue_stream_ticket",
        "Issue a ticket that opens streams for 60 seconds, for a browser's `EventSource`",
    )
    .status(201)
    .special(Special::IssueTicket);
);
