//! Requests and responses between nodes. They are postcard and cross releases during an upgrade: append variants only.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use stakehold_raft::{CellId, journal::Page, machine::Stamp, meta::MetaCommand, plain, seal::KeyUsage};

use crate::{
    api::{
        Call, Details, MarketDelta, NodeView, Principal, ReplicaView, Response,
        journal::{JournalError, JournalRead},
        stats::Counts,
    },
    domain::{
        customers::login::{LoginOutcome, LoginRequest},
        ledger::audit::AuditPart,
        listing::catalogue::MarketState,
        ordering::instruction::Fund,
        oversight::{AdminOutcome, AdminRequest},
        payments::PaymentCommand,
        sportsbook::{HouseTotals, PricedTicket},
    },
    shell::{failure::Failure, trace::SpanContext},
};

#[derive(Debug, Serialize, Deserialize)]
pub enum PeerRequest {
    /// A client's call, for the leader of `cell`.
    Call { cell: CellId, call: Call },
    /// A market's leader asks a wallet's leader for money.
    Fund { cell: CellId, fund: Fund, request_id: u64 },
    /// A change of the meta cell.
    Meta(MetaCommand),
    /// This cell's part of an audit. `begin` is always false.
    Audit { cell: CellId, audit: u64, begin: bool },
    /// The node's own status.
    Status,
    /// The cell's market deltas after a log index, for a node that relays feeds.
    Follow { cell: CellId, after: Option<u64> },
    /// Revokes all tokens of a principal except the one with this hash.
    Revoke { principal: Principal, but: Option<[u8; 32]> },
    /// An audit of all cells, for the leader of the first cell. The caller waits for `within_ms`.
    WholeAudit { within_ms: u64 },
    /// The meta cell's commit index, confirmed by a quorum.
    MetaIndex,
    /// A retry of a call with orders. `first_sent` is the time of the first attempt, by the gateway's clock.
    CallAgain { cell: CellId, call: Call, first_sent: Stamp },
    /// A read of the journal, for the leader of `cell`.
    Journal { cell: CellId, read: JournalRead },
    /// The node's statistics from one Unix second up to, but excluding, another.
    Stats { from: u64, to: u64 },
    /// For the leader of the request's cell.
    Login(LoginRequest),
    /// From format 11 on: the fundings of one call, in order.
    FundAll { cell: CellId, funds: Vec<Fund>, request_id: u64 },
    /// Another request, encoded, that is part of a traced call.
    Traced { parent: SpanContext, request: Bytes },
    /// The node's files, counted by encryption key.
    KeyUsage,
    /// An administrative call, to be recorded with its principal and this reason.
    CallBecause { cell: CellId, call: Call, reason: String },
    /// For the leader of the request's cell.
    Admin(AdminRequest),
    /// For the node's [`LogHandler`](crate::api::ledger_log::LogHandler).
    Log { cell: CellId, must_lead: bool, request: Bytes },
    /// For the leader of the account's cell.
    Ticket(Box<TicketCommand>),
    /// From a node's payment driver, for the leader of the account's cell.
    Payment(Box<PaymentCommand>),
}

#[derive(Debug, Serialize, Deserialize)]
pub enum PeerResponse {
    Response(Response),
    Funding,
    Meta(u64),
    /// `None` while the audit is incomplete.
    Audit(Option<AuditPart>),
    Status(NodeReport),
    Failed(Failure),
    FeedBatch(FeedBatch),
    /// From format 11 on.
    Detailed(Response, Details),
    Journal(Result<Page, JournalError>),
    /// From format 11 on: a batch, and the definitions that its deltas introduce.
    FeedBatchWith(FeedBatch, Vec<MarketState>),
    Stats(Vec<(u64, Counts)>),
    /// From format 11 on: a cell's part of an audit, its income from cross-matching and its sportsbook. Not all are zero.
    AuditWith(AuditPart, i128, HouseTotals),
    Login(LoginOutcome),
    /// One result for each funding of a [`PeerRequest::FundAll`].
    Fundings(Vec<Result<(), Failure>>),
    KeyUsage(KeyUsage),
    Admin(AdminOutcome),
    Log(Bytes),
    /// From format 12 on: the response to a call that spent these milliseconds in a bet delay.
    Delayed(u64, Box<Self>),
}

impl PeerResponse {
    pub fn after_delay((response, ms): (Self, u64)) -> Self {
        if ms == 0 { response } else { Self::Delayed(ms, Box::new(response)) }
    }

    /// Undoes [`Self::after_delay`].
    pub fn split_delay(self) -> (Self, u64) {
        if let Self::Delayed(ms, response) = self { (*response, ms) } else { (self, 0) }
    }
}

/// The [`BookCommand`](crate::domain::sportsbook::BookCommand) that a gateway sends for a ticket.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TicketCommand(pub TicketStep, pub PricedTicket);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TicketStep {
    Place,
    Hold,
    Confirm,
}

impl From<(Response, Details)> for PeerResponse {
    fn from((response, details): (Response, Details)) -> Self {
        if details == Details::default() { Self::Response(response) } else { Self::Detailed(response, details) }
    }
}

/// The response to [`PeerRequest::Follow`].
#[derive(Debug, Serialize, Deserialize)]
pub struct FeedBatch {
    /// The last log index that the batch covers.
    pub through: u64,
    /// Deltas between the requested index and `through` are missing.
    pub gap: bool,
    pub deltas: Vec<MarketDelta>,
}

/// One node's contribution to the cluster's status.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NodeReport {
    pub node: NodeView,
    pub cells: Vec<CellReport>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CellReport {
    pub cell: CellId,
    pub leader: Option<u16>,
    pub term: u64,
    pub replica: ReplicaView,
    /// Only from the leader.
    pub outbox: Vec<(CellId, u64)>,
}

/// Appends a message to the frame.
pub fn encode<T: Serialize>(message: &T, frame: &mut Vec<u8>) {
    *frame = plain::write(message, std::mem::take(frame));
}

/// As [`encode`], inside a [`PeerRequest::Traced`] if there is a parent span.
pub fn encode_traced(request: &PeerRequest, parent: Option<SpanContext>, frame: &mut Vec<u8>) {
    match parent {
        Some(parent) => {
            encode(&PeerRequest::Traced { parent, request: plain::write(request, Vec::new()).into() }, frame)
        }
        None => encode(request, frame),
    }
}

pub fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Option<T> {
    plain::read(bytes).ok()
}

#[cfg(test)]
mod tests;
