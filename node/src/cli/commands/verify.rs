//! `stakehold verify`: checks a receipt or an export against the log's key, without the exchange.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde_json::json;
use stakehold_actors::domain::{records::Record, types::decimals::Decimals};

use super::ctl::show;
use crate::{
    cli::print,
    protocol::log::{
        checkpoint::Checkpoint,
        keys::{KeyKind, VerifierKey},
        leaf::{AccountName, side_name},
    },
    tools::log::{
        export::{AuditTotals, read_decimals},
        read_text,
        receipt::{self, Proven, RECEIPT_BYTES_MAX},
        verify::{self, Cut, Verified},
    },
};

const KEY_FILE_BYTES_MAX: usize = 4 << 10;

#[derive(Debug, Subcommand)]
pub(crate) enum VerifyCommand {
    /// Check that the order and fills, or the ticket, of a receipt are in a signed tree, and show them.
    Receipt {
        /// The receipt, as `ctl log receipt` or the API gives it, or one tlog-proof from it.
        file: PathBuf,
        /// Decimal places of the exchange's currency.
        #[arg(long, value_name = "N", default_value = "2", value_parser = super::ctl::parse::decimals)]
        decimals: Decimals,
        #[command(flatten)]
        trust: Trust,
    },
    /// Rebuild the trees of an export, replay its postings, and show every balance.
    Export {
        /// The directory that `ctl log export` wrote.
        dir: PathBuf,
        #[command(flatten)]
        trust: Trust,
    },
}

#[derive(Debug, Args)]
pub(crate) struct Trust {
    /// The log's verifier key, or a file that holds it.
    // Not parsed by clap, whose error would quote a private key that is given by mistake.
    #[arg(long, value_name = "VKEY")]
    key: String,
    /// Verifier key of a witness that must have cosigned, or a file that holds it; may be repeated.
    #[arg(long = "witness", value_name = "VKEY")]
    witnesses: Vec<String>,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(command: &VerifyCommand) -> Result<(), String> {
    let (VerifyCommand::Receipt { trust, .. } | VerifyCommand::Export { trust, .. }) = command;
    let key = parse_key("--key", &trust.key, KeyKind::Log)?;
    let witnesses = parse_keys("--witness", &trust.witnesses, KeyKind::Witness)?;
    let signers = Vec::from_iter([&key].into_iter().chain(&witnesses).map(|key| show::name(key.name()))).join(", ");
    match command {
        VerifyCommand::Receipt { file, decimals, .. } => {
            decimals.show();
            let proven = receipt::verify_any(&read_text(file, RECEIPT_BYTES_MAX)?, &key, &witnesses);
            let proven = proven.map_err(|why| format!("{} is not a valid receipt: {why}.", file.display()))?;
            print(if trust.json { receipt_json(&proven) } else { receipt_text(&proven, &signers) })
        }
        VerifyCommand::Export { dir, .. } => {
            read_decimals(dir).map_err(|error| error.0)?.show();
            let (verified, cut) = verify::verify_with_cut(dir, &key, &witnesses).map_err(|error| error.to_string())?;
            print(if trust.json { export_json(&verified, cut) } else { export_text(&verified, cut, &signers) })
        }
    }
}

pub(super) fn parse_keys(flag: &str, given: &[String], kind: KeyKind) -> Result<Vec<VerifierKey>, String> {
    given.iter().map(|text| parse_key(flag, text, kind)).collect()
}

fn parse_key(flag: &str, given: &str, kind: KeyKind) -> Result<VerifierKey, String> {
    let path = Path::new(given);
    // A key always has a `+`, and a file's name seldom.
    let text = if path.is_file() || !given.contains('+') { read_text(path, KEY_FILE_BYTES_MAX)? } else { given.into() };
    VerifierKey::parse(&text, kind).map_err(|why| format!("The value of {flag} {why}."))
}

fn receipt_text(proven: &[Proven], signers: &str) -> String {
    let mut text = format!("The receipt is valid. Signed by {signers}.\n");
    for Proven { at, record, proof, .. } in proven {
        let what = match record {
            Record::Order { account, order, .. } => format!(
                "order {} of account {account} in market {}: {} {} on runner {} at {}, of which {} matched",
                order.order,
                order.market,
                side_name(order.side),
                order.size,
                order.runner,
                show::price(order.price.into()),
                order.matched
            ),
            Record::Void { fill, correction } => {
                format!("correction {correction} voided a fill of order {} over {}", fill.order, fill.size)
            }
            Record::Fill(fill) => {
                let (side, price) = (side_name(fill.side), show::price(fill.price.into()));
                format!("fill of order {}: {side} {} on runner {} at {price}", fill.order, fill.size, fill.runner)
            }
            Record::Ticket(ticket) => {
                let (status, account) = (show::word(ticket.status), ticket.account);
                let legs = ticket.legs.iter().map(|leg| {
                    format!("\n  runner {} in market {} at {}", leg.runner, leg.market, show::price(leg.price.into()))
                });
                let (stake, paid, legs) = (ticket.stake, ticket.paid, String::from_iter(legs));
                format!("ticket {} of account {account}, {status}: stake {stake}, paid {paid}{legs}", ticket.ticket)
            }
            _ => continue,
        };
        let (origin, size) = (show::name(&proof.checkpoint.origin.to_string()), proof.checkpoint.size);
        text += &format!("\n{}  {what}\n  leaf {} of {size} in {origin}", show::time(*at), proof.index);
    }
    text
}

fn receipt_json(proven: &[Proven]) -> String {
    let leaves = proven.iter().map(|Proven { at, proof, .. }| {
        json!({"index": proof.index, "at": at, "leaf": proof.leaf, "checkpoint": checkpoint_json(&proof.checkpoint)})
    });
    let kind = if proven.iter().any(Proven::is_ticket) { "ticket" } else { "order" };
    json!({kind: proven.first().map(|first| first.order), "leaves": Vec::from_iter(leaves)}).to_string()
}

pub(super) fn checkpoint_json(checkpoint: &Checkpoint) -> serde_json::Value {
    json!({"origin": checkpoint.origin.to_string(), "size": checkpoint.size, "root": checkpoint.root.to_string()})
}

fn export_text(Verified { checkpoints, totals, balances }: &Verified, cut: Cut, signers: &str) -> String {
    let money = |minor: i128| Decimals::shown().format(minor);
    let leaves: u64 = checkpoints.iter().map(|checkpoint| checkpoint.size).sum();
    let reopened = checkpoints.iter().map(|checkpoint| &checkpoint.origin).filter(|origin| origin.epoch > 0);
    let reopened: String =
        reopened.map(|it| format!("{} was reopened, and has epoch {}.\n", it.cell, it.epoch)).collect();
    let lines = balances.iter().map(|(account, balance)| (AccountName(*account).to_string(), *balance));
    let lines = lines.chain([("in flight".into(), totals.in_flight)]);
    format!(
        "The export is valid: {leaves} leaves in {} cells, signed by {signers}. Their postings give the audit's \
         totals.\nThe balances are those at the audit's cut of {}. Later leaves, not replayed: {}.\n{reopened}{}",
        checkpoints.len(),
        show::time(cut.at),
        cut.later_leaves,
        String::from_iter(lines.map(|(name, balance)| format!("\n{name:<40} {:>20}", money(balance))))
    )
}

fn export_json(Verified { checkpoints, totals, balances }: &Verified, cut: Cut) -> String {
    // `json!` cannot hold every `i128`.
    #[derive(serde::Serialize)]
    struct Summary {
        checkpoints: Vec<serde_json::Value>,
        cut_at: u64,
        later_leaves: u64,
        totals: AuditTotals,
        balances: std::collections::BTreeMap<String, i128>,
    }
    let balances = balances.iter().map(|(account, balance)| (AccountName(*account).to_string(), *balance)).collect();
    let summary = Summary {
        checkpoints: checkpoints.iter().map(checkpoint_json).collect(),
        cut_at: cut.at,
        later_leaves: cut.later_leaves,
        totals: *totals,
        balances,
    };
    serde_json::to_string(&summary).expect("plain data")
}
