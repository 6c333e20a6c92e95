//! The commands of `ctl accounts` for the person behind an account: identity, personal data and activity.

use std::collections::BTreeMap;

use clap::{Args, Subcommand, ValueEnum};
use serde_json::json;
use stakehold_actors::domain::{
    customers::person::{Gate, Identity},
    types::{AccountId, Minor},
};

use super::{Output, Session, logins::Holder, parse, show};
use crate::{
    client::{ClientError, rest},
    protocol::{
        endpoints,
        json::people::{ActivityBet, ActivityLine, FindAccount, Person, SetIdentity},
    },
    tools::report::quoted,
};

#[derive(Debug, Subcommand)]
pub enum PeopleCommand {
    /// Show what an account's holder gave at registration, or decide on their identity.
    #[command(
        after_help = "Example:\n  stakehold ctl accounts identity 1000000001 --set verified --reason 'Passport seen'"
    )]
    Identity {
        #[command(flatten)]
        of: Holder,
        /// The decision. Rejecting cancels the unmatched orders.
        #[arg(long)]
        set: Option<Decision>,
        /// What needs a verified identity from now on, with commas: deposits, bets, withdrawals. Empty for nothing.
        #[arg(long, requires = "set", value_name = "LIST", value_parser = gates)]
        required_for: Option<std::vec::Vec<Gate>>,
    },
    /// Print the number of the account with this login name or e-mail address.
    Find {
        /// The name or address.
        user: String,
    },
    /// List the accounts whose identity waits for a decision.
    Pending,
    /// Print what the exchange keeps about an account's holder, as JSON.
    Export {
        /// The account's number. Defaults to the token's account.
        #[arg(value_parser = parse::account)]
        account: Option<AccountId>,
    },
    /// Show the statement with events, runners, odds and totals, newest first.
    Activity(ActivityArgs),
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Decision {
    Verified,
    Rejected,
    Unverified,
}

#[derive(Debug, Args)]
pub struct ActivityArgs {
    /// The account's number. Defaults to the token's account.
    #[arg(value_parser = parse::account)]
    account: Option<AccountId>,
    /// Only lines from this time on, such as 2030-06-01.
    #[arg(long, value_name = "TIME", value_parser = parse::bound)]
    from: Option<u64>,
    /// Only lines before this time.
    #[arg(long, value_name = "TIME", value_parser = parse::bound)]
    to: Option<u64>,
    /// Print CSV.
    #[arg(long)]
    csv: bool,
}

fn gates(list: &str) -> Result<Vec<Gate>, String> {
    let gate = |word: &str| serde_json::from_value(word.to_lowercase().into());
    let words = list.split(',').map(str::trim).filter(|word| !word.is_empty());
    words.map(gate).collect::<Result<_, _>>().map_err(|_| "expected deposits, bets or withdrawals".into())
}

pub async fn run(session: &Session<'_>, command: PeopleCommand) -> Result<Output, ClientError> {
    match command {
        PeopleCommand::Identity { of, set, required_for } => {
            let identity = set.map(|decision| match decision {
                Decision::Verified => Identity::Verified,
                Decision::Rejected => Identity::Rejected,
                Decision::Unverified => Identity::Unverified,
            });
            if let Some(identity) = identity {
                let body = SetIdentity { identity, required_for };
                session.writer().send(endpoints::site::SET_IDENTITY.at(of.account).with(&body)).await?;
            }
            let person = session.client.send(endpoints::site::PERSON.at(of.account)).await?;
            Ok(Output::with_body(facts(&person), &person))
        }
        PeopleCommand::Find { user } => {
            let found = session.client.send(endpoints::site::FIND.with(&FindAccount { user })).await?;
            let account =
                found.account.ok_or_else(|| ClientError::Setup("No account has this login name or address.".into()))?;
            Ok(Output::with_body(account.to_string(), &found))
        }
        PeopleCommand::Pending => {
            let pending = session.client.send(endpoints::site::PENDING).await?;
            let mut table = show::table(&["Account", "Since"], &["Account"]);
            table.add_rows(pending.accounts.iter().map(|row| [row.account.to_string(), show::time(row.since)]));
            let gap = if pending.complete { "" } else { "\nA cell did not answer, so some may be missing." };
            Ok(Output::with_body(show::rows(&table, "pending identities") + gap, &pending))
        }
        PeopleCommand::Export { account } => {
            let account = session.account(account, "stakehold ctl accounts export ACCOUNT")?;
            let mut data: serde_json::Value =
                rest::read(&session.client.fetch(endpoints::site::EXPORT.at(account)).await?)?;
            data["activity"] = json!(lines(session, account, [None, None]).await?);
            Ok(Output::with_body(Vec::from_iter(format!("{data:#}").lines().map(show::json)).join("\n"), &data))
        }
        PeopleCommand::Activity(ActivityArgs { account, from, to, csv }) => {
            let account = session.account(account, "stakehold ctl accounts activity ACCOUNT")?;
            let lines = lines(session, account, [from, to]).await?;
            let mut totals = BTreeMap::<&str, i64>::new();
            lines.iter().for_each(|line| *totals.entry(&line.entry).or_default() += line.amount);
            let text = if csv { as_csv(&lines) } else { as_table(&lines, &totals) };
            Ok(Output::with_body(text, &json!({"lines": lines, "totals": totals})))
        }
    }
}

fn facts(person: &Person) -> String {
    let (text, list) = (
        |text: &Option<String>| text.as_deref().map(show::name),
        |text: String| Some(text).filter(|text| !text.is_empty()),
    );
    show::facts(&show::known([
        ("Identity", Some(show::word(person.identity))),
        ("Required for", list(show::words(&person.required_for))),
        ("Name", text(&person.name)),
        ("Date of birth", text(&person.date_of_birth)),
        ("Country", text(&person.country)),
        ("E-mail", text(&person.email)),
        ("Registered", person.registered.map(show::time)),
        ("Terms", text(&person.terms_version)),
        ("Same name and birth", list(Vec::from_iter(person.namesakes.iter().map(u64::to_string)).join(", "))),
        ("Personal data", person.erased.then(|| "erased".into())),
    ]))
}

async fn lines(
    session: &Session<'_>,
    account: AccountId,
    [from, to]: [Option<u64>; 2],
) -> Result<Vec<ActivityLine>, ClientError> {
    let (mut lines, mut before) = (Vec::new(), None);
    loop {
        let request = endpoints::site::ACTIVITY.at(account).query("limit", 200).each("from", from).each("to", to);
        let page = session.client.send(request.each("before", before)).await?;
        lines.extend(page.lines);
        before = page.next;
        if before.is_none() {
            return Ok(lines);
        }
    }
}

/// The event, the market and the bets. A ticket's legs name their own.
fn words(line: &ActivityLine) -> [String; 3] {
    let bet = |bet: &ActivityBet| {
        let (runner, price) = (&bet.runner_name, show::price(bet.price.into()));
        match bet.size {
            Some(size) => format!("{} {runner}, {} at {price}", show::word(bet.side), Minor(size)),
            None => format!("{}, {}: {runner} at {price}", bet.event_name, bet.market_name),
        }
    };
    let more = (line.more_bets > 0).then(|| format!("{} more", line.more_bets));
    let bets = Vec::from_iter(line.bets.iter().map(bet).chain(more).chain(line.note.clone())).join("; ");
    let ticket = line.ticket.map(|ticket| format!("Ticket {ticket}"));
    [line.event_name.clone().unwrap_or_default(), line.market_name.clone().or(ticket).unwrap_or_default(), bets]
}

fn as_csv(lines: &[ActivityLine]) -> String {
    let row = |line: &ActivityLine| {
        let time = jiff::Timestamp::from_millisecond(line.at as i64).unwrap_or_default();
        let (texts, amounts) = (words(line).map(|text| quoted(&text)), [line.amount, line.available].map(Minor));
        format!("\n{time:.3},{},{},{},{}", line.entry, texts.join(","), amounts[0], amounts[1])
    };
    "time,entry,event,market,bets,amount,available".to_owned() + &String::from_iter(lines.iter().map(row))
}

fn as_table(lines: &[ActivityLine], totals: &BTreeMap<&str, i64>) -> String {
    let mut table =
        show::table(&["Time", "Entry", "Event", "Market", "Bets", "Amount", "Available"], &["Amount", "Available"]);
    for line in lines {
        let texts =
            [show::time(line.at), line.entry.clone()].into_iter().chain(words(line).map(|text| show::name(&text)));
        table.add_row(texts.chain([line.amount, line.available].map(|amount| Minor(amount).to_string())));
    }
    let sums = totals.iter().map(|(entry, sum)| (*entry, *sum)).chain([("Total", totals.values().sum())]);
    let sums = Vec::from_iter(sums.map(|(entry, sum)| (entry, Minor(sum).to_string())));
    format!("{}\n\n{}", show::rows(&table, "lines"), show::facts(&sums))
}
