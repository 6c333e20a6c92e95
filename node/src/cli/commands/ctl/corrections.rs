//! `ctl corrections`.

use clap::{Args, Subcommand};
use stakehold_actors::domain::types::{AccountId, MarketId, Minor, OrderId, Reference, RunnerId};

use super::{Output, Session, acts::INCOMPLETE, parse, show};
use crate::{
    client::ClientError,
    protocol::{
        endpoints,
        json::corrections::{Correction, CorrectionPreview, Corrections, Fix},
    },
};

#[derive(Debug, Args)]
pub struct CorrectionsArgs {
    #[command(subcommand)]
    command: CorrectionsCommand,
    /// Only show who would gain, lose or owe.
    #[arg(long, global = true)]
    dry_run: bool,
    /// What the customers concerned read in their statements.
    #[arg(long, global = true)]
    note: Option<String>,
    /// Idempotency key: a retry with the same reference takes effect only once.
    #[arg(long, global = true, value_parser = parse::reference)]
    reference: Option<Reference>,
}

#[derive(Debug, Subcommand)]
enum CorrectionsCommand {
    /// List the latest corrections, and the debts that hold their gains.
    List,
    /// Void the matches of some orders, or the matches and tickets of a span of time.
    #[command(after_help = "Example:\n  stakehold ctl corrections void-bets 100000001 --order 1099511627777 --dry-run")]
    VoidBets {
        /// The market's number.
        #[arg(value_parser = parse::market)]
        market: MarketId,
        /// Only matches of these orders, with commas.
        #[arg(long, value_delimiter = ',', value_parser = parse::order, required_unless_present = "from")]
        order: Vec<OrderId>,
        /// Only matches of this account.
        #[arg(long, value_parser = parse::account)]
        account: Option<AccountId>,
        /// Only matches from this time on.
        #[arg(long, value_name = "TIME", value_parser = parse::bound, requires = "to")]
        from: Option<u64>,
        /// Only matches up to the end of this second or day.
        #[arg(long, value_name = "TIME", value_parser = last_millisecond, requires = "from")]
        to: Option<u64>,
    },
    /// Void the matches and tickets of a span of time, in all markets of an event.
    VoidSpan {
        /// The event's number.
        event: u64,
        /// Only those of this account.
        #[arg(long, value_parser = parse::account)]
        account: Option<AccountId>,
        /// From this time on.
        #[arg(long, value_name = "TIME", value_parser = parse::bound)]
        from: u64,
        /// Up to the end of this second or day.
        #[arg(long, value_name = "TIME", value_parser = last_millisecond)]
        to: u64,
    },
    /// Replace the reduction factor of a removed runner.
    Factor(Removal),
    /// Remove a runner after the result.
    NonRunner(Removal),
    /// Void a ticket, or one of its legs.
    VoidTicket {
        /// The ticket's number.
        #[arg(value_parser = parse::id)]
        ticket: u64,
        /// The leg, counted from 1.
        #[arg(long, value_parser = leg)]
        leg: Option<u8>,
    },
    /// Give a ticket's leg another price.
    Reprice {
        /// The ticket's number.
        #[arg(value_parser = parse::id)]
        ticket: u64,
        /// The leg, counted from 1.
        #[arg(long, value_parser = leg)]
        leg: u8,
        /// The right odds, such as 2.75.
        #[arg(long, value_parser = parse::price)]
        price: u32,
    },
    /// Write off the debt that corrections in a market have left an account with.
    WriteOff {
        /// The account's number.
        #[arg(value_parser = parse::account)]
        account: AccountId,
        /// The market's number.
        #[arg(long, value_parser = parse::market)]
        market: MarketId,
    },
    /// Show who would gain, lose or owe by a correction that waits for approval.
    Preview {
        /// The proposal's number.
        #[arg(value_parser = parse::id)]
        approval: u64,
    },
}

#[derive(Debug, Args)]
struct Removal {
    /// The market's number.
    #[arg(value_parser = parse::market)]
    market: MarketId,
    /// The runner's number in this market.
    #[arg(value_parser = parse::runner)]
    runner: RunnerId,
    /// The right reduction factor, such as 16.2.
    #[arg(long, value_name = "PER CENT", value_parser = parse::thousandths)]
    factor: u32,
}

fn last_millisecond(text: &str) -> Result<u64, String> {
    let is_day = text.trim().parse::<jiff::civil::Date>().is_ok() && !text.contains(':');
    let is_second = text.contains(':') && !text.contains('.');
    Ok(parse::bound(text)?
        + if is_day {
            86_399_999
        } else if is_second {
            999
        } else {
            0
        })
}

fn leg(text: &str) -> Result<u8, &'static str> {
    text.trim().parse::<u8>().ok().and_then(|leg| leg.checked_sub(1)).ok_or("give the leg's number, from 1")
}

pub async fn run(session: &Session<'_>, args: CorrectionsArgs) -> Result<Output, ClientError> {
    use CorrectionsCommand as C;
    let CorrectionsArgs { command, mut dry_run, note, reference } = args;
    let fix = match command {
        C::List => return Ok(list(&session.client.send(endpoints::corrections::LIST).await?)),
        C::VoidBets { market, order, account, from, to } => {
            let (orders, account) = (order.iter().map(|order| order.0).collect(), account.map(|account| account.0));
            Fix::VoidBets { market: market.0, orders, account, from, to }
        }
        C::VoidSpan { event, account, from, to } => {
            Fix::VoidSpan { event, account: account.map(|account| account.0), from, to }
        }
        C::Factor(Removal { market, runner, factor }) => Fix::Factor { market: market.0, runner: runner.0, factor },
        C::NonRunner(Removal { market, runner, factor }) => {
            Fix::NonRunner { market: market.0, runner: runner.0, factor }
        }
        C::VoidTicket { ticket, leg } => Fix::VoidTicket { ticket, leg },
        C::Reprice { ticket, leg, price } => Fix::Reprice { ticket, leg, price },
        C::WriteOff { account, market } => Fix::WriteOff { account: account.0, market: market.0 },
        C::Preview { approval } => {
            dry_run = true;
            let waiting = session.client.send(endpoints::admin::APPROVALS.query("limit", 1_000)).await?;
            let found = waiting.approvals.into_iter().find(|row| row.approval == approval);
            let missing = || ClientError::Setup(format!("No correction waits as proposal {approval}."));
            found.and_then(|row| row.correction).ok_or_else(missing)?.fix
        }
    };
    let caveat = match fix {
        Fix::Factor { .. } | Fix::NonRunner { .. } => "\nTickets on this market change too, and are not shown.",
        Fix::WriteOff { .. } => "\nThe house pays this amount.",
        _ => "",
    };
    let body = Correction { fix, note, reference: Some(session.reference(reference)) };
    if dry_run {
        let preview = session.client.send(endpoints::corrections::PREVIEW.with(&body)).await?;
        return Ok(Output::with_body(describe(&preview) + caveat, &preview));
    }
    let done = session.writer().send(endpoints::corrections::MAKE.with(&body)).await?;
    Ok(Output::with_body("Corrected. `stakehold ctl corrections list` shows any debt that holds gains.".into(), &done))
}

fn describe(preview: &CorrectionPreview) -> String {
    let columns = ["Account", "Gains at least", "Gains at most", "Is charged", "Of that, debt"];
    let mut table = show::table(&columns, &columns);
    for row in &preview.accounts {
        let amounts = [row.least, row.most, row.collected, row.would_owe].map(|amount| Minor(amount).to_string());
        table.add_row([row.account.to_string()].into_iter().chain(amounts));
    }
    let columns = ["Ticket", "Account", "Stake", "Gains at least", "Gains at most"];
    let mut tickets = show::table(&columns, &columns);
    for row in &preview.tickets {
        let amounts = [row.stake, row.least, row.most].map(|amount| Minor(amount).to_string());
        tickets.add_row([row.ticket.to_string(), row.account.to_string()].into_iter().chain(amounts));
    }
    let tickets = (!preview.tickets.is_empty()).then(|| show::rows(&tickets, "tickets") + "\n\n");
    let hedges = preview.hedges.iter().map(|hedge| {
        let others = Vec::from_iter(hedge.counterparties.iter().map(u64::to_string)).join(", ");
        let (order, stake, account) = (hedge.order, Minor(hedge.stake), hedge.account);
        format!(
            "\nOrder {order} of the debtor {account} stands with {stake}. These accounts gain what it loses: {others}."
        )
    });
    let house = [preview.house_least, preview.house_most].map(Minor);
    let facts = show::known([
        ("Matches", (preview.matches > 0).then(|| format!("{}, over {}", preview.matches, Minor(preview.stake)))),
        ("Further accounts", (preview.more_accounts > 0).then(|| preview.more_accounts.to_string())),
        ("Further tickets", (preview.more_tickets > 0).then(|| preview.more_tickets.to_string())),
        ("The house gains", (house != [Minor::ZERO; 2]).then(|| format!("from {} to {}", house[0], house[1]))),
        ("New debt", Some(Minor(preview.would_owe).to_string())),
    ]);
    let (accounts, hedges) = (show::rows(&table, "accounts"), String::from_iter(hedges));
    format!("{accounts}\n\n{}{}{hedges}", tickets.unwrap_or_default(), show::facts(&facts))
}

fn in_words(fix: &Fix) -> String {
    match *fix {
        Fix::VoidBets { market, ref orders, account, from, to } => {
            let orders = (!orders.is_empty()).then(|| format!(", orders: {}", orders.len()));
            let span = from.zip(to).map(|(from, to)| format!(", {} to {}", show::time(from), show::time(to)));
            let parts = [orders, account.map(|account| format!(", account {account}")), span];
            format!("Void bets in market {market}{}", String::from_iter(parts.into_iter().flatten()))
        }
        Fix::VoidSpan { event, account, from, to } => {
            let account = account.map(|account| format!(", account {account}")).unwrap_or_default();
            format!("Void bets and tickets in event {event}{account}, {} to {}", show::time(from), show::time(to))
        }
        Fix::Factor { market, runner, factor } => {
            format!("Factor {} for runner {runner} in market {market}", show::factor(factor))
        }
        Fix::NonRunner { market, runner, factor } => {
            format!("Non-runner {runner} in market {market}, factor {}", show::factor(factor))
        }
        Fix::VoidTicket { ticket, leg: None } => format!("Void ticket {ticket}"),
        Fix::VoidTicket { ticket, leg: Some(leg) } => format!("Void leg {} of ticket {ticket}", u16::from(leg) + 1),
        Fix::Reprice { ticket, leg, price } => {
            format!("Odds of {} for leg {} of ticket {ticket}", show::price(price.into()), u16::from(leg) + 1)
        }
        Fix::WriteOff { account, market } => format!("Write off for account {account} in market {market}"),
    }
}

fn list(found: &Corrections) -> Output {
    let mut made = show::table(&["Correction", "Time", "Fix", "Note"], &["Correction"]);
    for row in &found.corrections {
        let note = show::name(row.note.as_deref().unwrap_or_default());
        made.add_row([row.correction.to_string(), show::time(row.at), in_words(&row.fix), note]);
    }
    let mut debts = show::table(&["Account", "Market", "Since", "Owes"], &["Account", "Market", "Owes"]);
    for debt in &found.debts {
        let (account, market) = (debt.account.to_string(), debt.market.to_string());
        debts.add_row([account, market, show::time(debt.since), Minor(debt.amount).to_string()]);
    }
    let warning = if found.complete { "" } else { INCOMPLETE };
    let text = format!("{}\n\n{}{warning}", show::rows(&made, "corrections"), show::rows(&debts, "debts"));
    Output::with_body(text, found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_span_includes_the_whole_second_or_day_that_ends_it() {
        for (text, rest) in [("2030-06-01", 86_399_999), ("2030-06-01T15:00:00Z", 999), ("2030-06-01T15:00:00.250Z", 0)]
        {
            assert_eq!(last_millisecond(text).unwrap() - parse::bound(text).unwrap(), rest, "{text}");
        }
    }
}
