//! `ctl cluster` and `ctl ledger`.

use clap::Subcommand;
use comfy_table::{Cell, Color};
use stakehold_actors::{
    api::{ApiError, LedgerView},
    domain::sportsbook::HouseTotals,
};
use stakehold_raft::topology::{NodeRole, NodeState};

use super::{
    Failure, Output, Session, TOKENS_KEPT, TOKENS_REVOKED, backup, dev_nodes, encryption, local_status,
    nodes::placement::{MovesArgs, SetArgs},
    show,
};
use crate::{
    client::{
        ClientError,
        target::{TOKEN_VARIABLE, renew_token},
    },
    protocol::{
        endpoints,
        json::{
            accounts::OperatorToken,
            cluster::{Audit, Cell as CellStatus, Outbox, Status, WorstCase, debt_warning},
        },
    },
};

#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Show nodes, cells, groups, leaders, lag and outboxes. Before the first quorum, show the node's own state and
    /// exit with 1.
    Status,
    /// Show the settings in force that decide money or rights, and the nodes that name others.
    Settings,
    /// Issue another operator token. The token is shown only once.
    #[command(after_help = "Example, to replace a leaked token:\n  stakehold ctl cluster token --only")]
    Token {
        /// Revoke all earlier operator tokens, including the one used for this command.
        #[arg(long)]
        only: bool,
    },
    /// Show the cluster's recent bets, refusals, errors and latency.
    Stats {
        /// The period in seconds, at most 900.
        #[arg(long, default_value_t = 60)]
        seconds: u64,
    },
    /// Stop a node of `stakehold dev` abruptly, as in a crash.
    StopNode {
        /// The node, from 1 to 3.
        #[arg(value_parser = dev_nodes::number)]
        node: u16,
    },
    /// Start a stopped node of `stakehold dev`.
    StartNode {
        /// The node, from 1 to 3.
        #[arg(value_parser = dev_nodes::number)]
        node: u16,
    },
    Set(SetArgs),
    Moves(MovesArgs),
    /// Let a restored exchange pay out again: withdrawals, settlement and finalising.
    Resume {
        /// The id of the cluster that was backed up. Naming it confirms that it has stopped for good.
        #[arg(long, value_name = "OLD_ID")]
        stopped: String,
        /// Resume although the payments are not reconciled. A withdrawal may then be paid twice.
        #[arg(long)]
        force: bool,
    },
    /// Forget the last restorable point, which ends its alert. For backups that have ended on purpose.
    ForgetBackup,
}

#[derive(Debug, Subcommand)]
pub enum LedgerCommand {
    /// Sum all ledger accounts at a consistent cut, without pausing bets. Fails unless the sum is zero.
    /// Also shows the house's worst case.
    Audit,
}

pub async fn run(session: &Session<'_>, command: ClusterCommand) -> Result<Output, ClientError> {
    match command {
        ClusterCommand::Status => status(session).await,
        ClusterCommand::Settings => super::settings::run(session).await,
        ClusterCommand::Token { only } => token(session, only).await,
        ClusterCommand::Stats { seconds } => super::stats::run(session, seconds).await,
        ClusterCommand::StopNode { node } => dev_nodes::run(session, node, endpoints::dev::STOP).await,
        ClusterCommand::StartNode { node } => dev_nodes::run(session, node, endpoints::dev::START).await,
        ClusterCommand::Set(args) => args.run(session).await,
        ClusterCommand::Moves(args) => args.run(session).await,
        ClusterCommand::Resume { stopped, force } => backup::resume(session, stopped, force).await,
        ClusterCommand::ForgetBackup => backup::forget(session).await,
    }
}

/// Prints the new token before revoking the others, so that a failed print cannot lock the operator out.
async fn token(session: &Session<'_>, only: bool) -> Result<Output, ClientError> {
    let token = session.writer().issue_operator_token().await?;
    let issued = OperatorToken { token: token.clone() };
    if !only {
        return Ok(Output::token("the operator", &issued, &token, TOKENS_KEPT));
    }
    let new = Output::token("the operator", &issued, &token, "");
    (session.tell)(&new).map_err(|sentence| ClientError::Setup(format!("{sentence} {TOKENS_KEPT}")))?;
    let data = session.data.display();
    // Save it before revoking the old one: `dev` cannot start without a valid token.
    let kept = match renew_token(session.data, session.token, &token) {
        Ok(true) => format!("{data} has the new one. Start `stakehold dev` again, or its demo stands still."),
        Ok(false) => format!("Put the new one wherever the old one is kept, such as {TOKEN_VARIABLE}."),
        Err(error) => format!("What {data} has could not be changed ({error}); put the new one there."),
    };
    let ended = session.client.with_token(Some(&token)).revoke_tokens(None).await;
    let others = match &ended {
        Ok(()) => TOKENS_REVOKED.to_owned(),
        Err(error) => format!(
            "Others may still be valid: {}\nTo end them, run this again with {TOKEN_VARIABLE} set to the new one.",
            Failure::advise(error, &session.writes(), None).text()
        ),
    };
    Ok(Output { text: format!("\n{others}\n{kept}"), json: String::new(), failed: ended.is_err() })
}

async fn status(session: &Session<'_>) -> Result<Output, ClientError> {
    match session.client.cluster_status().await {
        Ok(status) => Ok(Output::with_body(cluster(&status), &status)),
        Err(error @ ClientError::Api(ApiError::Unavailable)) => local_status::read(session).await.ok_or(error),
        Err(error) => Err(error),
    }
}

pub async fn audit(session: &Session<'_>, LedgerCommand::Audit: LedgerCommand) -> Result<Output, ClientError> {
    let audit = session.client.send(endpoints::cluster::AUDIT).await?;
    let failed = !audit.conserved || audit.sum != 0 || !audit.problems.is_empty();
    Ok(Output { failed, ..Output::with_body(audit_text(&audit), &audit) })
}

fn cluster(status: &Status) -> String {
    let header = ["Node", "Incarnation", "State", "Leads", "Fsyncs", "Log bytes", "Version", "Note"];
    let mut nodes = show::table(&header, &["Incarnation", "Leads", "Fsyncs", "Log bytes"]);
    for node in &status.nodes {
        let (reach, color) = if node.reachable { ("up", Color::Green) } else { ("unreachable", Color::Red) };
        let role = node.role.filter(|role| *role != NodeRole::Storage).map(show::word);
        let state = node.state.filter(|state| *state != NodeState::Active).map(show::word);
        let state =
            Cell::new(Vec::from_iter([Some(reach.into()), role, state].into_iter().flatten()).join(", ")).fg(color);
        nodes.add_row(vec![
            node.node.into(),
            node.incarnation.into(),
            state,
            node.leads.into(),
            node.fsyncs.into(),
            node.log_bytes.into(),
            node.version.clone().into(),
            node.note.clone().unwrap_or_default().into(),
        ]);
    }
    let mut cells = show::table(
        &["Cell", "Leader", "Term", "Committed", "Lag", "Outbox", "State", "Group"],
        &["Term", "Committed", "Lag"],
    );
    for cell in &status.cells {
        cells.add_row(row(cell));
    }
    let keys = encryption::key_table(status);
    format!("Cluster {}{}\n\n{nodes}{keys}\n\n{cells}", status.cluster, backup::status_lines(status))
}

fn row(cell: &CellStatus) -> Vec<Cell> {
    let committed = cell.replicas.iter().map(|replica| replica.committed).max().unwrap_or(0);
    let lag =
        cell.replicas.iter().map(|replica| format!("n{} {}", replica.node, committed.saturating_sub(replica.applied)));
    let halted: Vec<String> = cell
        .replicas
        .iter()
        .filter_map(|replica| Some(format!("n{} halted: {}", replica.node, replica.halted.as_ref()?)))
        .collect();
    let leader = match cell.leader {
        Some(node) => Cell::new(format!("n{node}")),
        None => Cell::new("none").fg(Color::Red),
    };
    let state = match (halted.is_empty(), cell.leader) {
        (false, _) => Cell::new(halted.join("\n")).fg(Color::Red),
        (true, None) => Cell::new("no quorum, or none yet").fg(Color::Red),
        (true, Some(_)) => Cell::new("ok").fg(Color::Green),
    };
    let join = |parts: Vec<String>| if parts.is_empty() { "-".to_owned() } else { parts.join(", ") };
    vec![
        cell.cell.clone().into(),
        leader,
        cell.term.into(),
        committed.into(),
        join(lag.collect()).into(),
        join(outbox(&cell.outbox)).into(),
        state,
        cell.group.as_ref().unwrap_or(&cell.cell).into(),
    ]
}

/// Maximum number of destination cells listed for an outbox. Above it, only the total is shown.
const OUTBOX_LISTED_MAX: usize = 3;

fn outbox(messages: &[Outbox]) -> Vec<String> {
    let waiting: Vec<_> = messages.iter().filter(|queue| queue.waiting > 0).collect();
    if waiting.len() <= OUTBOX_LISTED_MAX {
        return waiting.iter().map(|queue| format!("→{}: {}", queue.to, queue.waiting)).collect();
    }
    let all: u64 = waiting.iter().map(|queue| queue.waiting).sum();
    vec![format!("{all} to {} cells", waiting.len())]
}

fn audit_text(audit: &Audit) -> String {
    let (cross, sportsbook) =
        (audit.cross.unwrap_or(0), audit.sportsbook.clone().map(HouseTotals::from).unwrap_or_default());
    let lines = [
        ("Available in wallets", audit.available),
        ("Margin in markets", audit.margin - sportsbook.stakes),
        ("Stakes of open tickets", sportsbook.stakes),
        ("Held for pending orders", audit.held),
        ("In flight between cells", audit.in_flight),
        ("Owed by accounts", audit.owed),
        ("House: commission", audit.commission),
        ("House: rounding", audit.rounding - cross - sportsbook.result),
        ("House: cross-matching", cross),
        ("House: sportsbook", sportsbook.result),
        ("Clearing", audit.clearing),
        ("External (deposits less withdrawals)", audit.external),
    ];
    let mut table = show::table(&["Account", "Sum"], &["Sum"]);
    for (name, value) in lines {
        table.add_row([name.to_owned(), units(value)]);
    }
    let mut ledgers = show::table(&["Ledger", "Postings", "Hash of all of them"], &["Postings"]);
    for LedgerView { cell, postings, hash } in &audit.ledgers {
        ledgers.add_row([cell.clone(), postings.to_string(), hash.clone()]);
    }
    let good = audit.conserved && audit.sum == 0 && audit.problems.is_empty();
    let verdict = if good { "Every penny is accounted for." } else { "THE BOOKS DO NOT ADD UP." };
    let problems: String = audit.problems.iter().map(|problem| format!("- {problem}\n")).collect();
    let warning = debt_warning(audit.owed, &units(audit.owed.abs())).map(|text| format!("\nWarning: {text}"));
    format!(
        "{table}\n{ledgers}\n\nSum of all accounts of {} cells: {}\n{problems}{verdict}{}{}",
        audit.cells,
        units(audit.sum),
        warning.unwrap_or_default(),
        audit.worst_case.map(worst_case_text).unwrap_or_default()
    )
}

fn worst_case_text(WorstCase { ticket_risk, debt, unrecoverable_winnings, total }: WorstCase) -> String {
    let winnings = unrecoverable_winnings.map_or("not known".into(), units);
    let mut table = show::table(&["The house's worst case", "Loss"], &["Loss"]);
    table.add_row(["Risk of open tickets".to_owned(), units(ticket_risk)]);
    table.add_row(["Debt".to_owned(), units(debt)]);
    table.add_row(["Winnings that a correction could not get back".to_owned(), winnings]);
    let name = if unrecoverable_winnings.is_some() { "Total" } else { "Total, at least" };
    table.add_row([name.to_owned(), units(total)]);
    format!("\n\n{table}")
}

/// Formats minor units as `12.34`.
pub fn units(minor: i128) -> String {
    stakehold_actors::domain::types::decimals::Decimals::shown().format(minor)
}

#[cfg(test)]
mod tests {
    use super::{Outbox, outbox};

    #[test]
    fn an_outbox_to_many_cells_is_summed_up() {
        let waiting = |cells: u64| -> Vec<_> {
            (0..=cells).map(|cell| Outbox { to: format!("c{cell}"), waiting: cell.min(2), age_ms: None }).collect()
        };
        assert!(outbox(&waiting(0)).is_empty());
        assert_eq!(outbox(&waiting(3)), ["→c1: 1", "→c2: 2", "→c3: 2"]);
        assert_eq!(outbox(&waiting(15)), ["29 to 15 cells"]);
    }
}
