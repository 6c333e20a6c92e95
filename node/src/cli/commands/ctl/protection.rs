//! The commands of `ctl accounts` for limits, time-outs and self-exclusion.

use clap::{Args, Subcommand};
use stakehold_actors::{
    api::{Request, Response},
    domain::{
        customers::protection::{LimitKey, LimitKind, PendingIncrease, Period, ProtectionChange, ProtectionView},
        types::{AccountId, Minor},
    },
};

use super::{Output, Session, parse, show, unexpected};
use crate::{client::ClientError, protocol::json::lenient};

#[derive(Debug, Subcommand)]
pub enum ProtectionCommand {
    /// Show an account's limits, time-out and self-exclusion, or change a limit.
    #[command(after_help = "A new or lower limit acts at once. A higher one, or a removal, must be confirmed between \
                            24 hours and 7 days later.\n\nExamples:\n  \
                            stakehold ctl accounts limits 1000000001 --kind loss --period day --amount 100.00\n  \
                            stakehold ctl accounts limits 1000000001 --confirm")]
    Limits {
        #[command(flatten)]
        of: Customer,
        /// What to limit: deposit, stake or loss.
        #[arg(long, value_parser = kind, requires_all = ["period", "value"])]
        kind: Option<LimitKind>,
        /// The rolling period: day, week or month.
        #[arg(long, value_parser = period, requires = "kind")]
        period: Option<Period>,
        /// The limit, such as 100.00.
        #[arg(long, value_parser = parse::amount, group = "value", requires = "kind", allow_negative_numbers = true)]
        amount: Option<Minor>,
        /// Ask to remove the limit.
        #[arg(long, group = "value", requires = "kind")]
        remove: bool,
        /// Confirm the increases whose cooling-off is over.
        #[arg(long, conflicts_with = "kind")]
        confirm: bool,
    },
    /// Stop an account's deposits and orders for a time, and cancel its unmatched orders. This cannot be undone.
    TimeOut {
        #[command(flatten)]
        of: Customer,
        /// From 24 to 1008, which is 6 weeks.
        #[arg(long)]
        hours: u32,
    },
    /// Self-exclude an account until it asks to return, and cancel its unmatched orders. This cannot be undone.
    Exclusion {
        #[command(flatten)]
        of: Customer,
        /// The term, from 6 to 1200 months of 31 days.
        #[arg(long, required_unless_present = "returns")]
        months: Option<u32>,
        /// After the term, end the exclusion in 24 hours.
        #[arg(long = "return", conflicts_with = "months")]
        returns: bool,
    },
}

#[derive(Debug, Args)]
pub struct Customer {
    /// The account's number. Defaults to the token's account.
    #[arg(value_parser = parse::account)]
    account: Option<AccountId>,
}

fn kind(text: &str) -> Result<LimitKind, &'static str> {
    lenient::word(text).map_err(|_| "give deposit, stake or loss")
}

fn period(text: &str) -> Result<Period, &'static str> {
    lenient::word(text).map_err(|_| "give day, week or month")
}

pub async fn run(session: &Session<'_>, command: ProtectionCommand) -> Result<Output, ClientError> {
    let (of, name, change) = match command {
        // clap requires an amount or --remove, so `None` means --remove.
        ProtectionCommand::Limits { of, kind: Some(kind), period: Some(period), amount, .. } => {
            (of, "limits", Some(ProtectionChange::SetLimit { key: LimitKey { kind, period }, amount }))
        }
        ProtectionCommand::Limits { of, confirm, .. } => {
            (of, "limits", confirm.then_some(ProtectionChange::ConfirmLimits))
        }
        ProtectionCommand::TimeOut { of, hours } => (of, "time-out", Some(ProtectionChange::TimeOut { hours })),
        ProtectionCommand::Exclusion { of, months, .. } => {
            let change = months.map_or(ProtectionChange::RequestReturn, |months| ProtectionChange::Exclude { months });
            (of, "exclusion", Some(change))
        }
    };
    let account = session.account(of.account, &format!("stakehold ctl accounts {name} ACCOUNT"))?;
    let request = change.map_or(Request::GetProtection { account }, |change| Request::Protect { account, change });
    let response = session.call(request).await?;
    let Response::Protection(view) = &response else { return Err(unexpected(&response)) };
    Ok(Output::new(describe(view), response))
}

fn describe(view: &ProtectionView) -> String {
    let mut table = show::table(&["Limit", "Per", "Amount", "Used", "Pending"], &["Amount", "Used"]);
    for limit in &view.limits {
        let (kind, period) = (limit.key.kind.name().into(), limit.key.period.name().into());
        let pending = limit.pending.map(describe_pending).unwrap_or_default();
        table.add_row([kind, period, limit.amount.to_string(), limit.used.to_string(), pending]);
    }
    let exclusion = view.exclusion.map(|exclusion| match exclusion.ends {
        Some(ends) => format!("ends {}", show::time(ends)),
        None => format!("the customer can ask to return from {}", show::time(exclusion.term_ends)),
    });
    let time_out = view.time_out_ends.map(|ends| format!("ends {}", show::time(ends)));
    let bars = show::facts(&show::known([("Time-out", time_out), ("Self-exclusion", exclusion)]));
    format!("{}\n\n{bars}", show::rows(&table, "limits"))
}

fn describe_pending(pending: PendingIncrease) -> String {
    let what = pending.amount.map_or_else(|| "removal".into(), |amount| amount.to_string());
    format!("{what}; confirm from {} until {}", show::time(pending.confirm_from()), show::time(pending.lapses()))
}
