//! `ctl log`: the ledger log's state, checkpoints, receipts and exports, and reopening it after a restore.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use clap::{Args, Subcommand};
use serde_json::json;
use stakehold_actors::{
    api::ApiError,
    domain::types::{MarketId, OrderId, TicketId},
};
use stakehold_raft::CellId;

use super::{Output, Session, parse, show};
use crate::{
    cli::commands::verify::checkpoint_json,
    client::ClientError,
    protocol::{
        endpoints::ledger_log,
        json::log::{CellLog, LogState, OrderReceipt, ReopenLog},
        log::checkpoint::{Checkpoint, Origin},
    },
    sys::files,
    tools::log::{download, read_checkpoint},
};

#[derive(Debug, Subcommand)]
pub enum LogCommand {
    /// Show each cell's epoch, records, checkpoint and witnesses. Fails if a cell has a problem.
    Status,
    /// Print the log's verifier key.
    Key,
    /// Print the origin of each cell's checkpoints, for witnesses that register them one by one.
    Origins,
    /// Print a cell's newest signed checkpoint.
    Checkpoint {
        /// The cell, such as 3 or c3.
        #[arg(value_parser = cell)]
        cell: CellId,
    },
    /// Print the receipt of an order and its immediate fills, for `stakehold verify receipt`.
    Receipt {
        /// The market's id.
        #[arg(value_parser = parse::market)]
        market: MarketId,
        /// The order's id.
        #[arg(value_parser = parse::order)]
        order: OrderId,
        /// Prove a later fill or change instead: its exact time, in milliseconds since the Unix epoch.
        #[arg(long, value_name = "MS", value_parser = parse::id)]
        at: Option<u64>,
    },
    /// Print the receipt of a ticket, for `stakehold verify receipt`.
    TicketReceipt {
        /// The ticket's number.
        #[arg(value_parser = parse::id)]
        ticket: u64,
        /// The ticket's account. Defaults to the token's.
        #[arg(long, value_parser = parse::account)]
        account: Option<stakehold_actors::domain::types::AccountId>,
        /// Prove its settlement instead: the exact time, in milliseconds since the Unix epoch.
        #[arg(long, value_name = "MS", value_parser = parse::id)]
        at: Option<u64>,
    },
    /// Run an audit and save every cell's log, for `stakehold verify export`.
    Export {
        /// Output directory. Must be missing or empty.
        dir: PathBuf,
    },
    /// After a restore, continue the log under a new epoch, and record the checkpoints that are abandoned.
    Reopen(ReopenArgs),
}

#[derive(Debug, Args)]
pub struct ReopenArgs {
    /// A checkpoint from before the restore, or a directory with some: a witness's, or an export. May be repeated; the
    /// newest of each cell is recorded.
    #[arg(long, value_name = "PATH")]
    abandoned: Vec<PathBuf>,
    /// Also reopen the cells for which no abandoned checkpoint is given.
    #[arg(long)]
    without_checkpoint: bool,
    /// Raise every cell below this epoch to it, restored or not. The default is the next epoch of each restored cell.
    #[arg(long, value_name = "N")]
    epoch: Option<u32>,
}

fn cell(text: &str) -> Result<CellId, String> {
    let number = text.trim().trim_start_matches(['c', 'C']).parse();
    number.map(CellId).map_err(|_| "a cell is a number, such as 3 or c3".into())
}

pub(super) async fn run(session: &Session<'_>, command: LogCommand) -> Result<Output, ClientError> {
    let client = &session.client;
    match command {
        LogCommand::Status => status(session).await,
        LogCommand::Key => {
            let key = common_key(&download::status(client).await?.cells)?;
            Ok(Output::with_body(show::name(&key), &json!({"key": key})))
        }
        LogCommand::Origins => {
            let cells = download::status(client).await?.cells;
            if let Some(log) = cells.iter().find(|log| log.state == LogState::Unavailable) {
                return Err(ClientError::Setup(format!(
                    "c{} has no leader, so its epoch is unknown; try again.",
                    log.cell
                )));
            }
            let key = common_key(&cells)?;
            let name = key.split('+').next().unwrap_or_default();
            let origin =
                |log: &CellLog| Origin { name: name.into(), cell: CellId(log.cell), epoch: log.epoch }.to_string();
            let origins = Vec::from_iter(cells.iter().map(origin));
            let text = Vec::from_iter(origins.iter().map(|origin| show::name(origin))).join("\n");
            Ok(Output::with_body(text, &json!({"key": key, "origins": origins})))
        }
        LogCommand::Checkpoint { cell } => {
            let checkpoint = download::checkpoint(client, cell).await?;
            let mut body = checkpoint_json(&checkpoint);
            body["note"] = checkpoint.to_string().into();
            Ok(Output::with_body(checkpoint.to_string(), &body))
        }
        LogCommand::Receipt { market, order, at } => {
            let mut receipt = OrderReceipt { proofs: Vec::new(), next: None };
            loop {
                let request = ledger_log::RECEIPT.at((market, order)).each("at", at).each("after", receipt.next);
                let page = download::read(client, request).await?;
                let is_last = page.next <= receipt.next;
                receipt.proofs.extend(page.proofs);
                receipt.next = page.next;
                if is_last {
                    return Ok(Output::with_body(
                        serde_json::to_string_pretty(&receipt).expect("plain data"),
                        &receipt,
                    ));
                }
            }
        }
        LogCommand::TicketReceipt { ticket, account, at } => {
            let account = session.account(account, "stakehold ctl log ticket-receipt TICKET --account ACCOUNT")?;
            let request = ledger_log::TICKET_RECEIPT.at((account, TicketId(ticket))).each("at", at);
            let receipt = download::read(client, request).await?;
            Ok(Output::with_body(serde_json::to_string_pretty(&receipt).expect("plain data"), &receipt))
        }
        LogCommand::Export { dir } => {
            let checkpoints = download::export(client, &dir).await?;
            let (leaves, shown) = (checkpoints.iter().map(|cell| cell.size).sum::<u64>(), dir.display());
            let text = format!(
                "Saved {leaves} leaves of {} cells in {shown}. Check them with:\n  stakehold verify export {shown} --key VKEY",
                checkpoints.len()
            );
            Ok(Output::with_body(
                text,
                &json!({"checkpoints": Vec::from_iter(checkpoints.iter().map(checkpoint_json))}),
            ))
        }
        LogCommand::Reopen(args) => reopen(session, args).await,
    }
}

fn common_key(cells: &[CellLog]) -> Result<String, ClientError> {
    let keys: BTreeSet<&String> = cells.iter().filter_map(|log| log.key.as_ref()).collect();
    match Vec::from_iter(keys)[..] {
        [key] => Ok(key.clone()),
        [] => Err(ClientError::Setup("No cell's leader knows the log's key; see `ctl log status`.".into())),
        _ => Err(ClientError::Setup("The nodes sign with different keys; give all the same log.key.".into())),
    }
}

async fn status(session: &Session<'_>) -> Result<Output, ClientError> {
    let status = download::status(&session.client).await?;
    let header = ["Cell", "State", "Epoch", "Records", "Published", "Cosigned by", "Problem"];
    let mut table = show::table(&header, &["Epoch", "Records", "Published"]);
    for log in &status.cells {
        table.add_row([
            CellId(log.cell).to_string(),
            show::word(log.state),
            log.epoch.to_string(),
            log.records.to_string(),
            log.published.to_string(),
            show::name(&log.cosigners.join(", ")),
            show::name(log.problem.as_deref().unwrap_or_default()),
        ]);
    }
    let failed = status.cells.iter().any(|log| log.state != LogState::Open || log.problem.is_some());
    Ok(Output { failed, ..Output::with_body(table.to_string(), &status) })
}

async fn reopen(session: &Session<'_>, args: ReopenArgs) -> Result<Output, ClientError> {
    let mut abandoned = abandoned_checkpoints(&args.abandoned).map_err(ClientError::Setup)?;
    let cells = download::status(&session.client).await?.cells;
    if let Some(log) = cells.iter().find(|log| log.state == LogState::Unavailable) {
        return Err(ClientError::Setup(format!("c{} has no leader, so nothing was reopened; try again.", log.cell)));
    }
    let is_due = |log: &&CellLog| match args.epoch {
        Some(epoch) => log.state != LogState::Off && log.epoch < epoch,
        None => log.state == LogState::Restored,
    };
    let mut plan = Vec::new();
    for log in cells.iter().filter(is_due) {
        let (cell, last) = (CellId(log.cell), abandoned.remove(&CellId(log.cell)));
        if last.is_none() && !args.without_checkpoint {
            return Err(ClientError::Setup(format!(
                "No checkpoint of {cell} is given, so nothing was reopened; name the last one with --abandoned, or \
                 add --without-checkpoint."
            )));
        }
        let used = last.as_ref().map_or(0, |last| last.origin.epoch).max(log.epoch);
        let epoch = Some(args.epoch.unwrap_or(used.saturating_add(1))).filter(|epoch| *epoch > used);
        let epoch =
            epoch.ok_or_else(|| ClientError::Setup(format!("{cell} has used epoch {used}; give a higher one.")))?;
        plan.push((cell, ReopenLog { epoch, abandoned: last.map(|last| last.to_string()) }));
    }
    let (mut text, mut results) = (String::new(), Vec::new());
    for (cell, body) in plan {
        let approval = match session.writer().send(ledger_log::REOPEN.at(cell).with(&body)).await {
            Err(ClientError::Api(ApiError::ApprovalRequired { approval })) => Some(approval.0),
            outcome => outcome.map(|_| None)?,
        };
        text += &match approval {
            Some(approval) => format!("{cell} waits for approval {approval}.\n"),
            None => format!("{cell} continues under epoch {}.\n", body.epoch),
        };
        results.push(json!({"cell": cell.0, "epoch": body.epoch, "approval": approval}));
    }
    let text = if results.is_empty() { "No cell needs to be reopened.".into() } else { text };
    Ok(Output::with_body(text, &json!({"cells": results})))
}

/// The newest checkpoint of each cell. They must all be of one log.
fn abandoned_checkpoints(paths: &[PathBuf]) -> Result<BTreeMap<CellId, Checkpoint>, String> {
    let mut found = Vec::new();
    for path in paths {
        let files = checkpoint_files(path)?;
        if files.is_empty() {
            return Err(format!("{} holds no checkpoint.", path.display()));
        }
        for file in files {
            found.push(read_checkpoint(&file)?);
        }
    }
    if let Some([one, other]) = found.array_windows().find(|[one, other]| one.origin.name != other.origin.name) {
        let (one, other) = (show::name(&one.origin.name), show::name(&other.origin.name));
        return Err(format!("The checkpoints are of two logs, {one} and {other}; name the files of this one."));
    }
    found.sort_by_key(|checkpoint| (checkpoint.origin.epoch, checkpoint.size));
    Ok(found.into_iter().map(|checkpoint| (checkpoint.origin.cell, checkpoint)).collect())
}

fn checkpoint_files(path: &Path) -> Result<Vec<PathBuf>, String> {
    if !path.is_dir() {
        return Ok(vec![path.into()]);
    }
    let of_witness = path.join("checkpoints");
    let dir = if of_witness.is_dir() { &of_witness } else { path };
    let names = files::list(dir).map_err(|error| format!("{} cannot be read: {error}.", dir.display()))?;
    // Hidden files, a witness's unfinished write, and an export's manifest.
    let is_other = |name: &String| name.starts_with('.') || [".new", ".json"].iter().any(|end| name.ends_with(end));
    let entries = names.into_iter().flatten().filter(|name| !is_other(name)).map(|name| dir.join(name));
    Ok(entries.map(|entry| if entry.is_dir() { entry.join("checkpoint") } else { entry }).collect())
}
