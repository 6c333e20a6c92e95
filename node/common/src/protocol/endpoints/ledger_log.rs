//! Endpoints of the ledger log. Those for checkpoints and tiles follow C2SP `tlog-tiles`.

use stakehold_actors::domain::types::{AccountId, MarketId, OrderId, Refusal::*, TicketId};
use stakehold_raft::CellId;

use super::{
    Endpoint, NoBody, Raw, Special,
    description::{Code, get, post},
    errors::{APPROVAL, NOT_FOUND},
};
use crate::protocol::{
    json::{
        Empty,
        log::{LogStatus, OrderReceipt, ReopenLog},
    },
    log::tree::TilePath,
};

pub const BYTES: &str = "application/octet-stream";
pub const NOTE: &str = "text/plain; charset=utf-8";

const LOG_OFF: Code = (404, "LOG_OFF");
const LOG_READ: &[Code] = &[LOG_OFF, NOT_FOUND, (409, "LOG_RESTORED"), (503, "LOG_PENDING"), (503, "UNAVAILABLE")];

endpoints!(
    pub const RECEIPT: Endpoint<(MarketId, OrderId), NoBody, OrderReceipt> = get(
        "/v1/markets/{market}/orders/{order}/receipt",
        "receipt",
        "Prove that an order and its fills are in the ledger log. Waits up to 3 s for a checkpoint",
    )
    .query(&[
        ("account", "The order's owner. Defaults to the token's account."),
        ("at", "The time of a later fill or change, in milliseconds. Defaults to the order's `placed`."),
        ("after", "The previous page's `next`."),
    ])
    .refusals(&[&[UnknownOrder]])
    .errors(LOG_READ)
    .special(Special::Log(LogRoute::Receipt));

    pub const TICKET_RECEIPT: Endpoint<(AccountId, TicketId), NoBody, OrderReceipt> = get(
        "/v1/accounts/{account}/tickets/{ticket}/receipt",
        "ticket_receipt",
        "Prove that a ticket is in the ledger log. Waits up to 3 s for a checkpoint",
    )
    .query(&[("at", "The time of a later change, such as its `settled`. Defaults to that of its acceptance.")])
    .refusals(&[&[UnknownTicket]])
    .errors(LOG_READ)
    .special(Special::Log(LogRoute::TicketReceipt));

    pub const STATUS: Endpoint<(), NoBody, LogStatus> =
        get("/v1/log", "log_status", "The state and the key of each cell's ledger log")
            .public()
            .errors(&[LOG_OFF, (503, "UNAVAILABLE")])
            .special(Special::Log(LogRoute::Status));

    pub const CHECKPOINT: Endpoint<CellId, NoBody, Raw> =
        get("/v1/log/{cell}/checkpoint", "log_checkpoint", "A cell's newest signed checkpoint")
            .public()
            .media(NOTE)
            .errors(LOG_READ)
            .special(Special::Log(LogRoute::Checkpoint));

    pub const ENTRIES: Endpoint<(CellId, TilePath), NoBody, Raw> = get(
        "/v1/log/{cell}/tile/entries/{tile}",
        "log_entries",
        "Up to 256 leaves, each after its length as a big-endian 16-bit number",
    )
    .operator()
    .media(BYTES)
    .errors(LOG_READ)
    .special(Special::Log(LogRoute::Entries));

    pub const TILE: Endpoint<(CellId, (u64, TilePath)), NoBody, Raw> =
        get("/v1/log/{cell}/tile/{level}/{tile}", "log_tile", "Up to 256 hashes of a cell's Merkle tree")
            .public()
            .media(BYTES)
            .errors(LOG_READ)
            .special(Special::Log(LogRoute::Tile));

    pub const RECORD: Endpoint<(CellId, u64), NoBody, Raw> = get(
        "/v1/log/{cell}/records/{leaf}",
        "log_record",
        "The stored bytes of a leaf's record, which a leaf omits if they are too long",
    )
    .operator()
    .media(BYTES)
    .errors(LOG_READ)
    .special(Special::Log(LogRoute::Record));

    pub const REOPEN: Endpoint<CellId, ReopenLog, Empty> = post(
        "/v1/log/{cell}/reopen",
        "reopen_log",
        "Continue a cell's ledger log under a higher epoch, after a restore",
    )
    .operator()
    .refusals(&[&[WrongState, TooManyApprovals]])
    .errors(&[LOG_OFF, NOT_FOUND, APPROVAL])
    .special(Special::Log(LogRoute::Reopen));
);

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
