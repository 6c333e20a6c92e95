//! What a restore has done, and what the operator must reconcile before resuming.

use serde_json::{Value, json};
use stakehold_actors::{
    domain::types::MarketResult,
    shell::{
        Hold,
        recovery::{Act, LaterAct, Prepared},
    },
};

use crate::{
    cli::commands::{
        ctl::show,
        init::{InitArgs, NewCluster},
    },
    protocol::json::corrections::Correction,
};

/// The file in the new directory that says what was restored, and what must be reconciled.
pub const REPORT_FILE: &str = "restore.json";
/// Later acts in the text. The file has all.
const ACTS_SHOWN: usize = 20;

pub struct Report {
    pub hold: Hold,
    pub prepared: Prepared,
    pub later: Vec<LaterAct>,
    /// The end of the time that `later` covers.
    pub seen_until: u64,
}

impl Report {
    pub fn json(&self) -> Value {
        let cells = &self.prepared.cells;
        json!({
            "restored_from": self.hold.cluster,
            "restored_to": self.hold.at,
            "seen_until": self.seen_until,
            "markets_suspended": cells.suspended,
            "orders_cancelled": cells.orders_cancelled,
            "tokens_revoked": self.prepared.tokens_revoked,
            "passwords_removed": cells.passwords_removed,
            "staff_passwords_removed": cells.staff_passwords_removed,
            "later": Vec::from_iter(self.later.iter().map(act_json)),
        })
    }

    /// Adds the report to the JSON of `init`.
    pub fn with_cluster(&self, mut cluster: Value) -> Value {
        cluster["restore"] = self.json();
        cluster
    }

    pub(super) fn text(&self, layout: &InitArgs, made: &NewCluster) -> String {
        let (dir, cells, Hold { cluster, at }) = (layout.dir.display(), &self.prepared.cells, &self.hold);
        let changes = show::facts(&[
            ("Markets suspended", cells.suspended.len().to_string()),
            ("Unmatched orders cancelled", cells.orders_cancelled.to_string()),
            ("Tokens revoked since", self.prepared.tokens_revoked.to_string()),
            ("Passwords changed since, and removed", cells.passwords_removed.len().to_string()),
            ("The same for staff", cells.staff_passwords_removed.len().to_string()),
            ("Later payments and results", self.later.len().to_string()),
        ]);
        let mut later = show::table(&["Time", "Act", "Reference"], &[]);
        for act in self.later.iter().take(ACTS_SHOWN) {
            later.add_row([show::time(act.at), act_text(act), show::name(act.reference.as_str())]);
        }
        let later = if self.later.is_empty() { String::new() } else { format!("{later}\n") };
        let serve = |member: &crate::identity::founding::Member| {
            format!("  stakehold serve --config {dir}/{}/node.toml\n", member.id)
        };
        let reopen = if made.log_key.is_some() { "  stakehold ctl log reopen --abandoned CHECKPOINTS\n" } else { "" };
        let first = made.founding.members.first().map_or("", |member| member.http.as_str());
        format!(
            "Cluster {cluster} is restored to {}, as cluster {}.\n\n{changes}\n{later}\
             {dir}/{REPORT_FILE} has the details. What happened after {} may be missing.\n\n\
             Operator token (shown only now; keep it safe):\n  {token}\n\nStop the old cluster for good. Give the nodes \
             its addresses and secrets, and start each node:\n{}\nStart a shipper to a new place, reconcile any payments, and resume:\n  \
             export STAKEHOLD_URL={first} STAKEHOLD_CA={dir}/ca.pem STAKEHOLD_TOKEN={token}\n{reopen}  \
             stakehold ctl cluster resume --stopped {cluster}",
            show::time(*at),
            made.founding.cluster,
            show::time(self.seen_until),
            String::from_iter(made.founding.members.iter().map(serve)),
            token = made.operator_token,
        )
    }
}

fn act_json(LaterAct { at, reference, act, is_confirmed, .. }: &LaterAct) -> Value {
    let mut value = match act {
        Act::Deposit { account, amount } => json!({"type": "deposit", "account": account, "amount": amount}),
        Act::Withdrawal { account, amount } => json!({"type": "withdraw", "account": account, "amount": amount}),
        Act::Settlement { market, result } => {
            json!({"type": "settle", "market": market, "result": result_json(result)})
        }
        Act::Correction { market, result } => {
            json!({"type": "resettle", "market": market, "result": result_json(result)})
        }
        Act::Score { event, report } => {
            json!({"type": "score", "event": event, "half_time": report.half_time, "full_time": report.full_time})
        }
        Act::BetCorrection(correction) => {
            let Correction { fix, note, .. } = (**correction).clone().into();
            json!({"type": "correct", "fix": fix, "note": note})
        }
        Act::Abandonment { event } => json!({"type": "abandon", "event": event}),
        Act::EventVoid { event } => json!({"type": "void_event", "event": event}),
        Act::NonRunner { market, runner, factor } => {
            json!({"type": "remove_runner", "market": market, "runner": runner, "factor": factor})
        }
    };
    (value["at"], value["reference"], value["confirmed"]) = (json!(at), json!(reference), json!(is_confirmed));
    value
}

/// In the form of a request to settle.
fn result_json(result: &MarketResult) -> Value {
    match result {
        MarketResult::Void => json!({"void": true}),
        MarketResult::FinishingOrder(order) => json!({"order": order}),
        MarketResult::Score(score) => json!({"score": score}),
        MarketResult::Fractions(fractions) => {
            let fractions = fractions.iter().map(|(runner, fraction)| {
                json!({"runner": runner, "numerator": fraction.numerator, "denominator": fraction.denominator})
            });
            json!({"fractions": Vec::from_iter(fractions)})
        }
    }
}

fn act_text(act: &LaterAct) -> String {
    let text = match &act.act {
        Act::Deposit { account, amount } => format!("deposit of {amount} to account {account}"),
        Act::Withdrawal { account, amount } => format!("withdrawal of {amount} from account {account}"),
        Act::Settlement { market, .. } => format!("result of market {market}"),
        Act::Correction { market, .. } => format!("corrected result of market {market}"),
        Act::Score { event, report } => format!("score of event {event}: {report}"),
        Act::BetCorrection(correction) => format!("correction {}", json!(Correction::from((**correction).clone()).fix)),
        Act::Abandonment { event } => format!("abandonment of event {event}"),
        Act::EventVoid { event } => format!("void of event {event}"),
        Act::NonRunner { market, runner, .. } => format!("non-runner {runner} in market {market}"),
    };
    if act.is_confirmed { text } else { format!("{text} (outcome unknown)") }
}
