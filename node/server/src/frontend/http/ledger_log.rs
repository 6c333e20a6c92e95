//! Handlers for the ledger log. Each cell's leader answers for it.

use std::net::IpAddr;

use futures::{StreamExt as _, stream};
use hyper::StatusCode;
use stakehold_actors::{
    api::{
        ApiError, Request, Response,
        sportsbook::{BookRequest, BookResponse},
    },
    domain::{
        command::AdminCommand,
        types::{Refusal, TicketId},
    },
};
use stakehold_raft::CellId;

use super::{
    call,
    reply::{Reply, authenticated},
};
use crate::{
    frontend::service::{
        Api, CallError, RequestContext,
        ledger_log::{LogAnswer, LogError, LogQuery, LogSource},
    },
    protocol::{
        endpoints::{
            Input,
            ledger_log::{BYTES, LogRoute, NOTE},
        },
        json::{
            Empty,
            log::{CellLog, LogState, LogStatus, ReopenLog},
        },
        log::{checkpoint::Checkpoint, tree::TilePath},
        problem::Problem,
    },
};

/// The requests that a receipt counts as, beside the read of its order.
const RECEIPT_COST: u32 = 10;
/// Cells that the status asks at a time.
const FAN_OUT_MAX: usize = 32;
/// The longest abandoned checkpoint that an act records.
const ABANDONED_BYTES_MAX: usize = 512;

pub(super) async fn serve(
    api: &Api,
    route: LogRoute,
    context: Option<&mut RequestContext<'_>>,
    input: &Input<'_>,
    (address, request_id): (IpAddr, &str),
) -> Result<Reply, Problem> {
    if route == LogRoute::Reopen {
        // A malformed body is reported before the state of the log.
        input.json::<ReopenLog>()?;
    }
    let (log, cells) = (api.ledger_log()?, api.backend.cells().ok_or(ApiError::Unavailable)?.count());
    let cost = if route == LogRoute::Status { cells.into() } else { 1 };
    let _permit = context.is_none().then(|| api.admit_to_log(address, cost)).transpose()?;
    let cell = || match u16::try_from(input.number("cell")?) {
        Ok(cell) if cell < cells => Ok::<_, Problem>(CellId(cell)),
        _ => Err(LogError::NotFound(format!("The cells are numbered from 0 to {}.", cells - 1)).into()),
    };
    let tile = || Ok::<_, Problem>(TilePath { number: input.number("tile")?, width: input.number("width")? }.range());
    let (query, media) = match route {
        LogRoute::Status => return status(log, cells).await,
        LogRoute::Entries => return entries(log, cell()?, tile()?).await,
        LogRoute::Receipt => return receipt(log, authenticated(context)?, input).await,
        LogRoute::TicketReceipt => return ticket_receipt(log, authenticated(context)?, input).await,
        LogRoute::Reopen => return reopen(log, cell()?, authenticated(context)?, input, request_id).await,
        LogRoute::Checkpoint => (LogQuery::Checkpoint, NOTE),
        LogRoute::Record => (LogQuery::Record { index: input.number("leaf")? }, BYTES),
        LogRoute::Tile => {
            (LogQuery::Hashes { level: input.number("level")?.try_into().unwrap_or(u8::MAX), range: tile()? }, BYTES)
        }
    };
    let LogAnswer::Bytes(bytes) = log.ask(cell()?, query).await? else { return Err(ApiError::Unavailable.into()) };
    Ok(Reply::text(StatusCode::OK, media, bytes))
}

async fn status_of(log: &dyn LogSource, cell: CellId) -> Result<CellLog, LogError> {
    match log.ask(cell, LogQuery::Status).await? {
        LogAnswer::Status(status) => Ok(status),
        _ => Err(ApiError::Unavailable.into()),
    }
}

async fn status(log: &dyn LogSource, cells: u16) -> Result<Reply, Problem> {
    let answers: Vec<_> =
        stream::iter(0..cells).map(|cell| status_of(log, CellId(cell))).buffered(FAN_OUT_MAX).collect().await;
    if let (Some(Err(error)), false) = (answers.first(), answers.iter().any(Result::is_ok)) {
        return Err(error.clone().into());
    }
    let failed = |cell, error: LogError| CellLog {
        cell,
        state: if matches!(error, LogError::Off(_)) { LogState::Off } else { LogState::Unavailable },
        epoch: 0,
        records: 0,
        published: 0,
        cosigners: Vec::new(),
        key: None,
        problem: Some(Problem::from(error).with_retry_advice(true).message.into()),
    };
    let cells = (0..).zip(answers).map(|(cell, answer)| answer.unwrap_or_else(|error| failed(cell, error)));
    Ok(Reply::json(200, &LogStatus { cells: cells.collect() }))
}

/// A bundle can exceed a message between nodes, so the leader may send it in parts.
async fn entries(log: &dyn LogSource, cell: CellId, mut range: std::ops::Range<u64>) -> Result<Reply, Problem> {
    let mut bundle = Vec::new();
    loop {
        let leaves = match log.ask(cell, LogQuery::Leaves(range.clone())).await? {
            LogAnswer::Leaves(leaves) if !leaves.is_empty() => leaves,
            _ => return Err(ApiError::Unavailable.into()),
        };
        range.start += leaves.len() as u64;
        for leaf in leaves {
            bundle.extend((leaf.len() as u16).to_be_bytes());
            bundle.extend(leaf.as_bytes());
        }
        if range.is_empty() {
            return Ok(Reply::text(StatusCode::OK, BYTES, bundle));
        }
    }
}

/// A ticket is recorded when it is accepted, which is at most its bet delay and a request's deadline after it is placed.
const ACCEPTANCE_MS: u64 = 60_000;

async fn ticket_receipt(
    log: &dyn LogSource,
    context: &mut RequestContext<'_>,
    input: &Input<'_>,
) -> Result<Reply, Problem> {
    let (account, ticket) = (input.account()?, TicketId(input.number("ticket")?));
    let found = context.call(BookRequest::Ticket { account, ticket }.into()).await?.0;
    let Response::Sportsbook(found) = found else { return Err(call::unexpected(&found)) };
    let BookResponse::Ticket(found) = *found else { return Err(Problem::refused(Refusal::UnknownTicket)) };
    context.prepay(RECEIPT_COST)?;
    let within = input.query.get("at").map_or(found.placed..=found.placed + ACCEPTANCE_MS, |at| at..=at);
    let cell = CellId(ticket.cell().ok_or(Problem::refused(Refusal::UnknownTicket))?);
    match log.ask(cell, LogQuery::TicketReceipt { ticket, within }).await? {
        LogAnswer::Receipt(receipt) => Ok(Reply::json(200, &receipt)),
        _ => Err(ApiError::Unavailable.into()),
    }
}

async fn receipt(log: &dyn LogSource, context: &mut RequestContext<'_>, input: &Input<'_>) -> Result<Reply, Problem> {
    let order = match context.call(Request::GetOrder { account: input.owner(), order: input.order()? }).await?.0 {
        Response::OrderDetail(detail) => detail.order,
        other => return Err(call::unexpected(&other)),
    };
    let market = input.market()?;
    let cell = market.cell().filter(|_| order.market == market).ok_or(Problem::refused(Refusal::UnknownOrder))?;
    context.prepay(RECEIPT_COST)?;
    let from = input.query.get("after").map_or(0, |after| after.saturating_add(1));
    let query = LogQuery::Receipt { order: order.order, at: input.query.get("at").unwrap_or(order.placed), from };
    match log.ask(CellId(cell), query).await? {
        LogAnswer::Receipt(receipt) => Ok(Reply::json(200, &receipt)),
        _ => Err(ApiError::Unavailable.into()),
    }
}

async fn reopen(
    log: &dyn LogSource,
    cell: CellId,
    context: &mut RequestContext<'_>,
    input: &Input<'_>,
    request_id: &str,
) -> Result<Reply, Problem> {
    let ReopenLog { epoch, abandoned } = input.json()?;
    let describe = |note: String| match Checkpoint::parse(&note).map_err(String::from)? {
        found if found.origin.cell != cell => Err(format!("is a checkpoint of cell {}", found.origin.cell.0)),
        found if found.origin.epoch >= epoch => {
            Err(format!("has epoch {}; `epoch` must be higher", found.origin.epoch))
        }
        found => Some(found.on_one_line()).filter(|line| line.len() <= ABANDONED_BYTES_MAX).ok_or("is too long".into()),
    };
    let abandoned =
        abandoned.map(describe).transpose().map_err(|why| Problem::invalid(format!("`abandoned` {why}.")))?;
    let present = status_of(log, cell).await?.epoch;
    if epoch <= present {
        let message = format!("The log of cell {} has epoch {present}; `epoch` must be higher.", cell.0).into();
        return Err(Problem { message, ..Problem::refused(Refusal::WrongState) });
    }
    match context.administer(AdminCommand::ReopenLog { cell, epoch, abandoned }).await {
        Ok(()) => Ok(Reply::json(200, &Empty {})),
        Err(CallError::Api(ApiError::ApprovalRequired { approval })) => {
            Ok(call::approval_required(approval, None, request_id))
        }
        Err(error) => Err(error.into()),
    }
}

impl From<LogError> for Problem {
    fn from(error: LogError) -> Self {
        let message = error.to_string();
        match error {
            LogError::Off(_) => Self::new(StatusCode::NOT_FOUND, "LOG_OFF", message),
            LogError::Restored => Self::new(StatusCode::CONFLICT, "LOG_RESTORED", message),
            LogError::Pending(_) => Self::new(StatusCode::SERVICE_UNAVAILABLE, "LOG_PENDING", message).after(1_000),
            LogError::NotFound(_) => Self::new(StatusCode::NOT_FOUND, "NOT_FOUND", message),
            LogError::Api(error) => error.into(),
        }
    }
}
