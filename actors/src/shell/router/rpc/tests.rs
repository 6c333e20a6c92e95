//! Pins the encoding of peer messages, which two releases exchange during an upgrade. `tests/golden` pins the payloads.

use stakehold_raft::journal::Position;

use super::*;
use crate::{
    api::{ApiError, MarketDelta, Principal, Request},
    domain::{
        customers::login::{Holder, LoginQuery},
        ledger::{Checkpoint, Totals},
        ordering::instruction::{Admission, Instruction, Replacement},
        oversight::AdminQuery,
        payments::PaymentId,
        sportsbook::{PricePolicy, TicketRequest},
        types::{AccountId, MarketId, MarketStatus, Minor, OrderId, Reference, Refusal},
    },
    lines::{check, variants},
};

const CELL: CellId = CellId(37);
const ACCOUNT: AccountId = AccountId(77);
const MARKET: MarketId = MarketId(100_005_157);
const POSITION: Position = Position { sequence: 9, at: 300 };

fn fund() -> Fund {
    let instruction = Instruction::Replace(Replacement {
        account: ACCOUNT,
        market: MARKET,
        order: OrderId(38 << 40 | 9),
        price: 360,
        reference: Reference::new("replace-1").unwrap(),
    });
    let admission = Admission { epoch: 4, cancel_epoch: 2, good_until: 1_700_000_005_000 };
    Fund { instruction, admission, attempt: 2, amount: Minor(5_000) }
}

fn part() -> AuditPart {
    let totals = Totals {
        external: -45,
        wallet: 1,
        owed: -2,
        margin: 3,
        held: 4,
        clearing: 5,
        commission: 6,
        rounding: 7,
        transit: 8,
    };
    AuditPart { audit: 300, cell: CELL, totals, checkpoint: Checkpoint { postings: 600, hash: [7; 32] }, in_flight: -9 }
}

fn ticket() -> PricedTicket {
    let request = TicketRequest {
        account: ACCOUNT,
        reference: Reference::new("t-1").unwrap(),
        legs: Vec::new(),
        unit: Minor(30),
        sizes: vec![1],
        each_way: false,
        price_changes: PricePolicy::Any,
    };
    PricedTicket { request, legs: Err(Refusal::NotOffered.into()), good_until: 1_700_000_000_000 }
}

fn report() -> NodeReport {
    let node = NodeView {
        node: 3,
        incarnation: 1_700_000_000,
        reachable: true,
        leads: 5,
        fsyncs: 600,
        log_bytes: 70_000,
        version: "0.1.0".into(),
        note: Some("a note".into()),
    };
    let replica =
        ReplicaView { node: 3, applied: 1_000, committed: 1_001, digest: "00ff".into(), halted: Some("why".into()) };
    let cell = CellReport { cell: CELL, leader: Some(3), term: 7, replica, outbox: vec![(CellId(6), 8)] };
    NodeReport { node, cells: vec![cell] }
}

fn feed_batch() -> FeedBatch {
    let delta = MarketDelta {
        market: MARKET,
        sequence: 601,
        at: 1_700_000_000_000,
        status: MarketStatus::Suspended,
        in_play: true,
        levels: Default::default(),
        trades: Default::default(),
    };
    FeedBatch { through: 1_000, gap: true, deltas: vec![delta] }
}

#[test]
fn request_encoding_is_stable() {
    let call = Call {
        principal: Principal::Account(ACCOUNT),
        request_id: 0x0123_4567_89ab_cdef,
        good_until: 1_700_000_005_000,
        request: Request::Book { market: MARKET },
    };
    let meta = MetaCommand::Remove { space: "token".into(), key: vec![1] };
    check("asks.txt", include_str!("../../../../tests/golden/asks.txt"), |lines| {
        variants!(lines, PeerRequest {
            "call": PeerRequest::Call { .. } => PeerRequest::Call { cell: CELL, call: call.clone() },
            "fund": PeerRequest::Fund { .. } => PeerRequest::Fund { cell: CELL, fund: fund(), request_id: 5 },
            "meta": PeerRequest::Meta(_) => PeerRequest::Meta(meta.clone()),
            "audit": PeerRequest::Audit { .. } => PeerRequest::Audit { cell: CELL, audit: 300, begin: true },
            "status": PeerRequest::Status => PeerRequest::Status,
            "follow": PeerRequest::Follow { .. } => PeerRequest::Follow { cell: CELL, after: Some(1_000) },
            "revoke": PeerRequest::Revoke { .. } => PeerRequest::Revoke { principal: Principal::Account(ACCOUNT), but: Some([7; 32]) },
            "whole audit": PeerRequest::WholeAudit { .. } => PeerRequest::WholeAudit { within_ms: 300 },
            "meta index": PeerRequest::MetaIndex => PeerRequest::MetaIndex,
            "call again": PeerRequest::CallAgain { .. } => PeerRequest::CallAgain { cell: CELL, call: call.clone(), first_sent: 300 },
            "journal": PeerRequest::Journal { .. } => PeerRequest::Journal { cell: CELL, read: JournalRead::After(POSITION) },
            "stats": PeerRequest::Stats { .. } => PeerRequest::Stats { from: 1, to: 2 },
            "login": PeerRequest::Login(_) => PeerRequest::Login(LoginRequest::Read(LoginQuery::View(Holder::Account(AccountId(7))))),
            "fund all": PeerRequest::FundAll { .. } => PeerRequest::FundAll { cell: CELL, funds: vec![fund()], request_id: 5 },
            "traced": PeerRequest::Traced { .. } => PeerRequest::Traced { parent: SpanContext { trace_id: 1, span_id: 2 }, request: vec![4].into() },
            "ticket": PeerRequest::Ticket(_) => PeerRequest::Ticket(Box::new(TicketCommand(TicketStep::Hold, ticket()))),
            "payment": PeerRequest::Payment(_) => PeerRequest::Payment(Box::new(PaymentCommand::Send(PaymentId { account: AccountId(7), random: 9 }))),
            "key usage": PeerRequest::KeyUsage => PeerRequest::KeyUsage,
            "call because": PeerRequest::CallBecause { .. } => PeerRequest::CallBecause { cell: CELL, call: call.clone(), reason: "why".into() },
            "admin": PeerRequest::Admin(_) => PeerRequest::Admin(AdminRequest::Read(CELL, AdminQuery::Policy)),
            "log": PeerRequest::Log { .. } => PeerRequest::Log { cell: CELL, must_lead: true, request: vec![4].into() },
        });
    });
}

fn key_usage() -> KeyUsage {
    use stakehold_raft::seal::{FileCounts, KeyId};
    let files = [(None, FileCounts { segments: 1, snapshots: 2, volumes: 3 })].into();
    KeyUsage { current: Some(KeyId([0x11; 8])), files }
}

fn details() -> crate::api::Details {
    use crate::domain::{listing::options::NonRunners, types::OrderId};
    crate::api::Details {
        non_runners: NonRunners::Covered,
        self_cancelled: [(OrderId(9), vec![OrderId(7)])].into(),
        ..Default::default()
    }
}

#[test]
fn response_encoding_is_stable() {
    check("answers.txt", include_str!("../../../../tests/golden/answers.txt"), |lines| {
        variants!(lines, PeerResponse {
            "response": PeerResponse::Response(_) => PeerResponse::Response(Response::Done),
            "funding": PeerResponse::Funding => PeerResponse::Funding,
            "meta": PeerResponse::Meta(_) => PeerResponse::Meta(6),
            "audit": PeerResponse::Audit(_) => PeerResponse::Audit(Some(part())),
            "audit begun": PeerResponse::Audit(_) => PeerResponse::Audit(None),
            "audit with": PeerResponse::AuditWith(..) =>
                PeerResponse::AuditWith(part(), 8, HouseTotals { open_tickets: 1, stakes: 2, risk: 3, result: -4 }),
            "status": PeerResponse::Status(_) => PeerResponse::Status(report()),
            "failed": PeerResponse::Failed(_) => PeerResponse::Failed(Failure::NotLeader(None)),
            "told": PeerResponse::FeedBatch(_) => PeerResponse::FeedBatch(feed_batch()),
            "detailed": PeerResponse::Detailed(..) => PeerResponse::Detailed(Response::Done, details()),
            "journal": PeerResponse::Journal(_) => PeerResponse::Journal(Ok(Page::empty(POSITION))),
            "told with": PeerResponse::FeedBatchWith(..) => PeerResponse::FeedBatchWith(feed_batch(), Vec::new()),
            "stats": PeerResponse::Stats(_) => PeerResponse::Stats(vec![(9, Counts { calls: 1, errors: 2, bets: 3, refusals: 4, matched: 5, ..Counts::default() })]),
            "login": PeerResponse::Login(_) => PeerResponse::Login(LoginOutcome::Key(3)),
            "fundings": PeerResponse::Fundings(_) => PeerResponse::Fundings(vec![Ok(()), Err(Failure::WalletDown)]),
            "key usage": PeerResponse::KeyUsage(_) => PeerResponse::KeyUsage(key_usage()),
            "admin": PeerResponse::Admin(_) => PeerResponse::Admin(AdminOutcome::Done),
            "log": PeerResponse::Log(_) => PeerResponse::Log(vec![4].into()),
            "delayed": PeerResponse::Delayed(..) => PeerResponse::after_delay((PeerResponse::Funding, 5_000)),
        });
        variants!(lines, Failure {
            "error": Failure::Api(_) => Failure::Api(ApiError::Refused(Refusal::InsufficientFunds)),
            "not the leader": Failure::NotLeader(_) => Failure::NotLeader(Some(300)),
            "wallet down": Failure::WalletDown => Failure::WalletDown,
        });
    });
}
