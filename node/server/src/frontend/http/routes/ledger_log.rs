//! Routes of the ledger log. Those for checkpoints and tiles follow C2SP `tlog-tiles`.

use hyper::Method;

use super::{Act, Route, Special, route};
use crate::protocol::json::log::{LogStatus, OrderReceipt, ReopenLog};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogRoute {
    Status,
    Checkpoint,
    Tile,
    Entries,
    Record,
    Receipt,
    Reopen,
    TicketReceipt,
}

pub(in crate::frontend::http) const BYTES: &str = "application/octet-stream";
pub(in crate::frontend::http) const NOTE: &str = "text/plain; charset=utf-8";

const fn get(path: &'static str, name: &'static str, about: &'static str, to: LogRoute) -> Route {
    route(Method::GET, path, name, about, Act::Special(Special::Log(to)))
}

pub(super) const STATUS: Route =
    get("/v1/log", "log_status", "The state and the key of each cell's ledger log", LogRoute::Status)
        .public()
        .answer::<LogStatus>();

pub(super) const CHECKPOINT: Route =
    get("/v1/log/{cell}/checkpoint", "log_checkpoint", "A cell's newest signed checkpoint", LogRoute::Checkpoint)
        .public()
        .text(NOTE);

pub(super) const TILE: Route =
    get("/v1/log/{cell}/tile/{level}/{tile}", "log_tile", "Up to 256 hashes of a cell's Merkle tree", LogRoute::Tile)
        .public()
        .text(BYTES);

pub(super) const ENTRIES: Route = get(
    "/v1/log/{cell}/tile/entries/{tile}",
    "log_entries",
    "Up to 256 leaves, each after its length as a big-endian 16-bit number",
    LogRoute::Entries,
)
.operator()
.text(BYTES);

pub(super) const RECORD: Route = get(
    "/v1/log/{cell}/records/{leaf}",
    "log_record",
    "The stored bytes of a leaf's record, which a leaf omits if they are too long",
    LogRoute::Record,
)
.operator()
.text(BYTES);

pub(super) const RECEIPT: Route = get(
    "/v1/markets/{market}/orders/{order}/receipt",
    "receipt",
    "Prove that an order and its fills are in the ledger log. Waits up to 3 s for a checkpoint",
    LogRoute::Receipt,
)
.query(&[
    ("account", "The order's owner. Defaults to the token's account."),
    ("at", "The time of a later fill or change, in milliseconds. Defaults to the order's `placed`."),
    ("after", "The previous page's `next`."),
])
.answer::<OrderReceipt>();

pub(super) const TICKET_RECEIPT: Route = get(
    "/v1/accounts/{account}/tickets/{ticket}/receipt",
    "ticket_receipt",
    "Prove that a ticket is in the ledger log. Waits up to 3 s for a checkpoint",
    LogRoute::TicketReceipt,
)
.query(&[("at", "The time of a later change, such as its `settled`. Defaults to that of its acceptance.")])
.answer::<OrderReceipt>();

pub(super) const REOPEN: Route = route(
    Method::POST,
    "/v1/log/{cell}/reopen",
    "reopen_log",
    "Continue a cell's ledger log under a higher epoch, after a restore",
    Act::Special(Special::Log(LogRoute::Reopen)),
)
.operator()
.body::<ReopenLog>();
