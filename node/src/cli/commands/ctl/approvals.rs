//! `ctl policy` and `ctl approvals`.

use clap::Subcommand;
use stakehold_actors::domain::types::Minor;

use super::{
    Output, Session,
    acts::{self, INCOMPLETE, Names},
    parse, show,
};
use crate::{
    client::ClientError,
    protocol::{
        endpoints,
        json::{
            Empty,
            acts::{ActStatus, Approval, ApproveAll},
            staff::Policy,
        },
    },
};

#[derive(Debug, Subcommand)]
pub enum PolicyCommand {
    /// Show the policy.
    Show,
    /// Change the policy. An omitted value stays. Four eyes bind this change too.
    #[command(after_help = "Example:\n  stakehold ctl policy set --four-eyes on --payment-threshold 10000.00")]
    Set {
        /// Whose large and corrective acts wait for a second person: everyone's, those of staff and keys, or none.
        #[arg(long, value_name = "on|staff|off", ignore_case = true, hide_possible_values = true)]
        four_eyes: Option<FourEyes>,
        /// What an account may deposit in 24 hours without approval, and what it may withdraw.
        #[arg(long, value_name = "AMOUNT", value_parser = parse::amount)]
        payment_threshold: Option<Minor>,
        /// The stakes, liabilities and ticket risk above which a market's result or non-runner needs approval.
        #[arg(long, value_name = "AMOUNT", value_parser = parse::amount)]
        market_threshold: Option<Minor>,
        /// Seconds for which winnings cannot be withdrawn, up to 3600.
        #[arg(long, value_name = "SECONDS")]
        rest_s: Option<u32>,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum FourEyes {
    #[value(aliases = ["true", "yes", "1"])]
    On,
    Staff,
    #[value(aliases = ["false", "no", "0"])]
    Off,
}

#[derive(Debug, Subcommand)]
pub enum ApprovalsCommand {
    /// List the proposals that wait, newest first.
    List {
        /// Also list the latest decided ones.
        #[arg(long)]
        decided: bool,
    },
    /// Approve other people's proposals, which runs them.
    Approve {
        /// The proposals' numbers, up to 200.
        #[arg(value_parser = parse::id, required = true, value_name = "APPROVAL")]
        approvals: Vec<u64>,
    },
    /// Reject a proposal, or withdraw your own.
    Reject {
        /// The proposal's number.
        #[arg(value_parser = parse::id)]
        approval: u64,
    },
}

pub async fn run_policy(session: &Session<'_>, command: PolicyCommand) -> Result<Output, ClientError> {
    let mut policy = session.client.send(endpoints::admin::POLICY).await?;
    if let PolicyCommand::Set { four_eyes, payment_threshold, market_threshold, rest_s } = command {
        let change = Policy {
            four_eyes: four_eyes.map_or(policy.four_eyes, |mode| mode == FourEyes::On),
            four_eyes_for_staff: four_eyes.filter(|mode| *mode != FourEyes::On).map(|mode| mode == FourEyes::Staff),
            payment_threshold: payment_threshold.unwrap_or(policy.payment_threshold),
            market_threshold: market_threshold.unwrap_or(policy.market_threshold),
            rest_s,
        };
        let Empty {} = session.writer().send(endpoints::admin::SET_POLICY.with(&change)).await?;
        let four_eyes_for_staff = change.four_eyes_for_staff.or(policy.four_eyes_for_staff);
        policy = Policy { four_eyes_for_staff, rest_s: rest_s.or(policy.rest_s), ..change };
    }
    let mode = match (policy.four_eyes, policy.four_eyes_for_staff) {
        (true, _) => "on",
        (false, Some(true)) => "for staff and service keys",
        (false, _) => "off",
    };
    let facts = [
        ("Four eyes", mode.to_owned()),
        ("Payment threshold", policy.payment_threshold.to_string()),
        ("Market threshold", policy.market_threshold.to_string()),
        ("Winnings rest", format!("{} s", policy.rest_s.unwrap_or(0))),
    ];
    Ok(Output::with_body(show::facts(&facts), &policy))
}

pub async fn run(session: &Session<'_>, command: ApprovalsCommand) -> Result<Output, ClientError> {
    let request = match command {
        ApprovalsCommand::List { decided } => return list(session, decided).await,
        ApprovalsCommand::Approve { approvals } if let [approval] = approvals[..] => {
            endpoints::admin::APPROVE.at(approval)
        }
        ApprovalsCommand::Approve { approvals } => return approve_all(session, approvals).await,
        ApprovalsCommand::Reject { approval } => endpoints::admin::REJECT.at(approval),
    };
    let decided = session.writer().send(request.with(&Empty {})).await?;
    Ok(Output { failed: decided.status == ActStatus::Refused, ..Output::with_body(outcome(&decided), &decided) })
}

async fn approve_all(session: &Session<'_>, approvals: Vec<u64>) -> Result<Output, ClientError> {
    let done = session.writer().send(endpoints::admin::APPROVE_ALL.with(&ApproveAll { approvals })).await?;
    let decided = done.approvals.iter().map(|decided| format!("{}, {}", decided.approval, outcome(decided)));
    let text =
        Vec::from_iter(decided.chain(done.failed.iter().map(|row| format!("{}: {}", row.approval, row.message))));
    let failed = !done.failed.is_empty() || done.approvals.iter().any(|decided| decided.status == ActStatus::Refused);
    Ok(Output { failed, ..Output::with_body(text.join("\n"), &done) })
}

fn outcome(decided: &Approval) -> String {
    format!("{}: {}", describe(decided), acts::status(decided.status, decided.refusal.as_deref()))
}

fn describe(approval: &Approval) -> String {
    let user = approval.user.as_ref().map(|user| format!(", as {}", show::name(user)));
    acts::deed(&approval.deed) + &user.unwrap_or_default()
}

async fn list(session: &Session<'_>, decided: bool) -> Result<Output, ClientError> {
    let found =
        session.client.send(endpoints::admin::APPROVALS.query("limit", 1_000).query("decided", decided)).await?;
    let names = Names::read(session).await;
    let mut table = show::table(&["Approval", "By", "What", "Reason", "Needs", "Status"], &["Approval"]);
    for approval in &found.approvals {
        let status = match (approval.status, approval.runs_unopposed) {
            (ActStatus::Proposed, true) => format!("takes effect {}", show::time(approval.due)),
            (ActStatus::Proposed, false) => format!("expires {}", show::time(approval.due)),
            (status, _) => acts::status(status, approval.refusal.as_deref()),
        };
        let (by, reason, role) = (names.of(approval.proposer), show::name(&approval.reason), approval.role.name());
        table.add_row([approval.approval.to_string(), by, describe(approval), reason, role.into(), status]);
    }
    let warning = if found.complete { "" } else { INCOMPLETE };
    Ok(Output::with_body(show::rows(&table, "proposals") + warning, &found))
}
