//! `ctl acts`, and the words for actors and deeds.

use std::collections::BTreeMap;

use clap::Args;
use stakehold_actors::domain::types::{AccountId, MarketId, Minor};

use super::{Output, Session, parse, show, staff};
use crate::{
    client::ClientError,
    protocol::{
        endpoints,
        json::acts::{self, ActActor, ActStatus, Deed},
    },
};

pub(super) const INCOMPLETE: &str = "\n\nA cell did not answer, so this list may lack some.";

#[derive(Debug, Args)]
#[command(after_help = "Each cell keeps its last 1,000 acts for this list. The journal has all of them:\n  \
                        stakehold ctl events --types act --cursor start")]
pub struct ActsArgs {
    /// Only acts by, decided by or about this user name or number.
    #[arg(long)]
    staff: Option<String>,
    /// Only acts about this account.
    #[arg(long, value_parser = parse::account)]
    account: Option<AccountId>,
    /// Only acts about this market.
    #[arg(long, value_parser = parse::market)]
    market: Option<MarketId>,
    /// Maximum number of acts, up to 1000.
    #[arg(long, default_value_t = 20)]
    limit: u32,
    /// Continue after an earlier page.
    #[arg(long, value_parser = cursor)]
    cursor: Option<String>,
}

fn cursor(text: &str) -> Result<String, &'static str> {
    acts::parse_cursor(text).map(acts::cursor).ok_or("give the cursor that the previous page printed")
}

pub async fn run(session: &Session<'_>, args: ActsArgs) -> Result<Output, ClientError> {
    let staff = match &args.staff {
        Some(given) => Some(staff::number(session, given).await?.0),
        None => None,
    };
    let request = endpoints::admin::ACTS.query("limit", args.limit).each("staff", staff).each("cursor", args.cursor);
    let found = session.client.send(request.each("account", args.account).each("market", args.market)).await?;
    let names = Names::read(session).await;
    let mut table = show::table(&["Time", "By", "What", "Status", "Decided by", "Reason"], &[]);
    for act in &found.acts {
        table.add_row([
            show::time(act.at),
            names.of(act.actor),
            deed(&act.deed),
            status(act.status, act.refusal.as_deref()),
            act.decider.map(|decider| names.of(decider)).unwrap_or_default(),
            show::name(&act.reason),
        ]);
    }
    let warning = if found.complete { "" } else { INCOMPLETE };
    Ok(Output::with_body(show::page(&table, "acts", "--cursor", found.next.as_ref()) + warning, &found))
}

/// The names of staff and service keys. Without them, numbers are shown.
pub(super) struct Names(BTreeMap<u64, String>);

impl Names {
    pub async fn read(session: &Session<'_>) -> Self {
        let people = session.client.send(endpoints::admin::STAFF).await.into_iter().flat_map(|list| list.staff);
        let keys = session.client.send(endpoints::admin::SERVICE_KEYS).await.into_iter().flat_map(|list| list.keys);
        let keys = keys.map(|key| (key.key, format!("{}key {}", if key.revoked { "REVOKED " } else { "" }, key.name)));
        Self(people.map(|person| (person.staff, person.user)).chain(keys).collect())
    }

    pub fn of(&self, actor: ActActor) -> String {
        match actor {
            ActActor::Operator => "operator's token".into(),
            ActActor::Account { account } => format!("account {account}"),
            ActActor::Staff { staff } => {
                self.0.get(&staff).map_or_else(|| format!("staff {staff}"), |name| show::name(name))
            }
        }
    }
}

pub(super) fn deed(deed: &Deed) -> String {
    let parts = [
        Some(deed.action.replace('_', " ")),
        deed.amount.map(|amount| Minor(amount).to_string()),
        deed.account.map(|account| format!("account {account}")),
        deed.market.map(|market| format!("market {market}")),
        deed.staff.map(|staff| format!("staff {staff}")),
        Some(in_units(&with_dates(deed))).filter(|detail| !detail.is_empty()),
    ];
    show::name(&parts.into_iter().flatten().collect::<Vec<_>>().join(", "))
}

/// A cell writes the span of a void in Unix milliseconds.
fn with_dates(Deed { action, detail, .. }: &Deed) -> String {
    let convert = || {
        let (before, span) = detail.split_once("matched from ").filter(|_| action == "void_bets")?;
        let (from, rest) = span.split_once(" to ")?;
        let (to, after) = rest.split_at(rest.find(';').unwrap_or(rest.len()));
        let (from, to) = (show::time(from.parse().ok()?), show::time(to.parse().ok()?));
        Some(format!("{before}matched from {from} to {to}{after}"))
    };
    convert().unwrap_or_else(|| detail.clone())
}

/// A cell writes `500 minor units`, because it does not know the currency.
fn in_units(text: &str) -> String {
    let convert = |part: &str| {
        let before = part.strip_suffix(" minor units")?;
        let words = before.trim_end_matches(|c: char| c.is_ascii_digit());
        Some(format!("{words}{}", Minor(before[words.len()..].parse().ok()?)))
    };
    let parts = text.match_indices(" minor units").map(|(at, name)| at + name.len()).chain([text.len()]);
    let parts = parts.scan(0, |start, end| Some(&text[std::mem::replace(start, end)..end]));
    parts.map(|part| convert(part).unwrap_or_else(|| part.into())).collect()
}

pub(super) fn status(status: ActStatus, refusal: Option<&str>) -> String {
    refusal.map_or_else(|| show::word(status), |code| format!("refused: {}", show::name(code)))
}
