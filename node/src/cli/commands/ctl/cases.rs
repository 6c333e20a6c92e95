//! `ctl cases`.

use clap::{Args, Subcommand};
use stakehold_actors::domain::{customers::cases::CaseStatus, types::AccountId};

use super::{
    Output, Session,
    acts::{INCOMPLETE, Names},
    parse, show,
};
use crate::{
    client::ClientError,
    protocol::{
        endpoints,
        json::{
            Empty,
            cases::{self, Case, Cases},
            lenient,
        },
    },
};

#[derive(Debug, Subcommand)]
pub enum CasesCommand {
    /// List cases, newest first.
    List {
        /// Only cases that are open, confirmed or dismissed.
        #[arg(long, value_parser = status)]
        status: Option<CaseStatus>,
        /// Only cases about this account, or that name it as related.
        #[arg(long, value_parser = parse::account)]
        account: Option<AccountId>,
        /// Maximum number of cases, up to 100.
        #[arg(long, default_value_t = 20)]
        limit: u32,
        /// Continue after an earlier page.
        #[arg(long, value_parser = cursor)]
        cursor: Option<String>,
    },
    /// Show a case with its evidence.
    Show(Number),
    /// Confirm a case, so that its hold does not lapse. Add a note with --reason.
    Confirm(Number),
    /// Dismiss a case, which ends its hold. Add a note with --reason.
    Dismiss(Number),
}

#[derive(Debug, Args)]
pub struct Number {
    /// The case's number.
    #[arg(value_parser = parse::id)]
    case: u64,
}

fn status(text: &str) -> Result<CaseStatus, &'static str> {
    lenient::word(text).map_err(|_| "give open, confirmed or dismissed")
}

fn cursor(text: &str) -> Result<String, &'static str> {
    cases::parse_cursor(text).map(cases::cursor).ok_or("give the cursor that the previous page printed")
}

pub async fn run(session: &Session<'_>, command: CasesCommand) -> Result<Output, ClientError> {
    let case = match command {
        CasesCommand::List { status, account, limit, cursor } => {
            let request = endpoints::cases::LIST.query("limit", limit).each("status", status.map(show::word));
            return Ok(list(&session.client.send(request.each("account", account).each("cursor", cursor)).await?));
        }
        CasesCommand::Show(of) => session.client.send(endpoints::cases::SHOW.at(of.case)).await?,
        CasesCommand::Confirm(of) => {
            session.writer().send(endpoints::cases::CONFIRM.at(of.case).with(&Empty {})).await?
        }
        CasesCommand::Dismiss(of) => {
            session.writer().send(endpoints::cases::DISMISS.at(of.case).with(&Empty {})).await?
        }
    };
    Ok(Output::with_body(describe(&case, &Names::read(session).await), &case))
}

fn list(found: &Cases) -> Output {
    let mut table = show::table(&["Case", "Opened", "Rule", "Subject", "Status", "Withdrawals"], &["Case"]);
    for case in &found.cases {
        let (rule, status) = (show::word(case.rule), show::word(case.status));
        let hold = hold(case).unwrap_or_default();
        table.add_row([case.case.to_string(), show::time(case.opened), rule, subject(case), status, hold]);
    }
    let warning = if found.complete { "" } else { INCOMPLETE };
    Output::with_body(show::page(&table, "cases", "--cursor", found.next.as_ref()) + warning, found)
}

fn subject(case: &Case) -> String {
    match (case.account, case.market) {
        (Some(account), _) => format!("account {account}"),
        (None, Some(market)) => format!("market {market}"),
        (None, None) => "the cluster".into(),
    }
}

fn hold(case: &Case) -> Option<String> {
    case.hold.then(|| match (case.held, case.hold_lapses) {
        (true, Some(lapses)) => format!("held until {}", show::time(lapses)),
        (true, None) => "held".into(),
        (false, _) => "not held".into(),
    })
}

fn describe(case: &Case, names: &Names) -> String {
    let joined = |items: Vec<String>| Some(items.join(", ")).filter(|text| !text.is_empty());
    let review = case.reviewer.zip(case.reviewed).map(|(by, at)| format!("{} by {}", show::time(at), names.of(by)));
    let facts = show::known([
        ("Case", Some(case.case.to_string())),
        ("Rule", Some(show::word(case.rule))),
        ("Subject", Some(subject(case))),
        ("Related", joined(case.related.iter().map(u64::to_string).collect())),
        ("Happened", Some(show::time(case.at))),
        ("Opened", Some(format!("{} by {}", show::time(case.opened), names.of(case.opened_by)))),
        ("Status", Some(show::word(case.status))),
        ("Withdrawals", hold(case)),
        ("Reviewed", review),
        ("Note", case.note.clone().filter(|note| !note.is_empty())),
        ("Records", joined(case.leaves.iter().map(|leaf| format!("c{}:{}", leaf.cell, leaf.sequence)).collect())),
    ]);
    let mut table = show::table(&["Figure", "Value", "Threshold"], &["Value", "Threshold"]);
    for figure in &case.figures {
        table.add_row([&figure.name, &figure.value, figure.threshold.as_deref().unwrap_or_default()].map(show::name));
    }
    let figures = if table.is_empty() { String::new() } else { table.to_string() };
    format!("{}\n\n{}\n{figures}", show::name(&case.summary), show::facts(&facts))
}
