//! `ctl events`: follows the event stream. Unlike the other commands, it prints as it goes.

use std::{io, path::Path, process::ExitCode};

use clap::Args;
use serde_json::Value;
use stakehold_actors::{api::ApiError, domain::types::Minor};

use super::{Output, Session, failure::Failure, show};
use crate::{
    cli,
    client::{
        ClientError, Target,
        events::{Event, FollowError, Follower, Query},
    },
    config::{Log, LogFormat},
    server::logging,
    sys::signals,
};

/// Fields in minor units, and in hundredths of odds.
const AMOUNTS: [&str; 13] = [
    "amount",
    "value",
    "balance",
    "size",
    "matched",
    "remaining",
    "cancelled",
    "lapsed",
    "voided",
    "unit",
    "stake",
    "max_return",
    "paid",
];
const PRICES: [&str; 2] = ["price", "average_price"];

#[derive(Debug, Args)]
pub struct EventsArgs {
    /// Where to begin: now (the default), start, or the cursor of an earlier run with the same --cells.
    #[arg(long, allow_hyphen_values = true)]
    cursor: Option<String>,
    /// Only these types, separated by commas: open, post, order, fill, market, event, account, cut, act, login,
    /// limit, case, payment, cash_out, ticket.
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    types: Vec<String>,
    /// Only these cells, such as 0,3.
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = cell)]
    cells: Vec<u16>,
    /// Exit after this many events.
    #[arg(long, value_name = "N")]
    limit: Option<u64>,
}

/// Also accepts `c3`, as `cluster status` prints it.
fn cell(text: &str) -> Result<u16, String> {
    let text = text.trim();
    text.strip_prefix(['c', 'C']).unwrap_or(text).parse().map_err(|_| "write a cell's number, such as 3".into())
}

/// Prints events until the limit, a signal or a permanent error, and then the cursor to resume from.
pub(super) async fn run(targets: &[Target], data: &Path, args: &EventsArgs, json: bool) -> ExitCode {
    // The follower logs its reconnections.
    logging::start(&Log { format: LogFormat::Text, level: "warn".into() }).expect("a valid level");
    let failure = match print_events(targets, args, json).await {
        Ok(()) => return ExitCode::SUCCESS,
        Err(FollowError::Client(error)) => Failure::plain(&targets[0].explain(error, data)),
        Err(FollowError::Cursor { code, message, oldest }) => Failure::of_cursor(code, message, oldest),
    };
    if !json || cli::tell(show::json(&failure.json())).is_err() {
        logging::print_error(&format!("error: {}", failure.text()));
    }
    ExitCode::FAILURE
}

async fn print_events(targets: &[Target], args: &EventsArgs, json: bool) -> Result<(), FollowError> {
    let mut follower = connect(targets, args).await?;
    let leave = signals::leave().map_err(|error| ClientError::Setup(format!("Signals cannot be handled: {error}.")))?;
    let print = |event: Event| cli::write(if json { show::json(&event.json) } else { line(&event) });
    let outcome = tokio::select! {
        outcome = follow(&mut follower, args.limit, print) => outcome,
        () = leave.asked() => Ok(Ok(())),
    };
    // After a failed write it is unknown which events were read, so no cursor is safe to offer.
    match outcome {
        Ok(Err(error)) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        Ok(Err(error)) => Err(ClientError::Setup(cli::print_failure(error)).into()),
        Err(error @ FollowError::Cursor { .. }) => Err(error),
        Ok(Ok(())) | Err(FollowError::Client(_)) => {
            logging::print_error(&resume_hint(&follower));
            outcome.map(drop)
        }
    }
}

/// For [`super::execute`]: passes each event to the session's `tell`, and returns the cursor.
pub(super) async fn execute(session: &Session<'_>, args: &EventsArgs) -> Result<Output, ClientError> {
    let plain = |error| match error {
        FollowError::Client(error) => error,
        FollowError::Cursor { message, .. } => ApiError::Invalid(message).into(),
    };
    let mut follower = connect(session.targets, args).await.map_err(plain)?;
    let tell = |event: Event| (session.tell)(&Output { text: line(&event), json: event.json, failed: false });
    follow(&mut follower, args.limit, tell).await.map_err(plain)?.map_err(ClientError::Setup)?;
    let json = serde_json::json!({"cursor": follower.cursor()}).to_string();
    Ok(Output { text: resume_hint(&follower), json, failed: false })
}

async fn connect(targets: &[Target], args: &EventsArgs) -> Result<Follower, FollowError> {
    let query = Query { cursor: args.cursor.clone(), types: args.types.clone(), cells: args.cells.clone() };
    let mut follower = Follower::new(targets, &query)?;
    follower.connect().await?;
    Ok(follower)
}

/// The inner error is that of `print`.
async fn follow<E>(
    follower: &mut Follower,
    limit: Option<u64>,
    print: impl Fn(Event) -> Result<(), E>,
) -> Result<Result<(), E>, FollowError> {
    for _ in 0..limit.unwrap_or(u64::MAX) {
        if let Err(error) = print(follower.next().await?) {
            return Ok(Err(error));
        }
    }
    Ok(Ok(()))
}

fn resume_hint(follower: &Follower) -> String {
    format!("Resume with --cursor {}", follower.cursor())
}

/// Shows all fields of any type, so that the events of a newer node are readable too.
fn line(event: &Event) -> String {
    let Event { cell, sequence, at, kind, json, .. } = event;
    let data = &serde_json::from_str::<Value>(json).unwrap_or_default()["data"];
    let details = match data["postings"].as_array() {
        Some(postings) if kind == "post" => postings.iter().map(posting).collect::<Vec<_>>().join("; "),
        _ => fields(data, None),
    };
    show::name(&format!("{}  c{cell} #{sequence}  {kind:<7}  {details}", show::time(*at)))
}

fn posting(posting: &Value) -> String {
    let account = |side: &Value| match (value("kind", &side["kind"]), fields(side, Some("kind"))) {
        (kind, ids) if ids.is_empty() => kind,
        (kind, ids) => format!("{kind}({ids})"),
    };
    let amount = value("amount", &posting["amount"]);
    format!("{amount} debit {} credit {}", account(&posting["debit"]), account(&posting["credit"]))
}

fn fields(object: &Value, except: Option<&str>) -> String {
    let all = object.as_object().into_iter().flatten();
    let shown = all.filter(|(name, field)| !field.is_null() && except != Some(name.as_str()));
    shown.map(|(name, field)| format!("{name}={}", value(name, field))).collect::<Vec<_>>().join(" ")
}

fn value(name: &str, field: &Value) -> String {
    match (field, field.as_i64()) {
        (_, Some(amount)) if AMOUNTS.contains(&name) => Minor(amount).to_string(),
        (_, Some(price)) if PRICES.contains(&name) => show::price(price.unsigned_abs()),
        (Value::String(word), _) if word.chars().all(|c| c.is_alphanumeric() || "-_".contains(c)) => word.clone(),
        (Value::Object(_), _) => format!("({})", fields(field, None)),
        (Value::Array(items), _) => {
            format!("[{}]", items.iter().map(|item| value(name, item)).collect::<Vec<_>>().join(" "))
        }
        _ => field.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use serde_json::json;

    use super::*;
    use crate::{
        cli::commands::ctl::{self, CtlCommand},
        client::events::scripted,
        sys::world::SystemEntropy,
    };

    #[test]
    fn an_event_is_one_line_with_decimals_and_escaped_text() {
        let posting = json!({"debit": {"kind": "external"}, "credit": {"kind": "wallet", "account": 7}, "amount": 150});
        for (kind, data, expected) in [
            ("fill", json!({"price": 350, "side": "LAY", "size": 200}), "fill     price=3.50 side=LAY size=2.00"),
            ("post", json!({"postings": [posting]}), "post     1.50 debit external credit wallet(account=7)"),
            ("new", json!({"a": null, "b": [{"name": "x\n\u{202e}"}]}), r#"new      b=[(name="x\n\u{202e}")]"#),
        ] {
            let mut event: Event =
                serde_json::from_value(json!({"cell": 3, "sequence": 17, "at": 0, "type": kind})).unwrap();
            event.json = json!({"data": data}).to_string();
            assert_eq!(line(&event), format!("1970-01-01 00:00:00Z  c3 #17  {expected}"));
        }
    }

    #[tokio::test]
    async fn the_cursor_is_that_of_the_last_event_shown() {
        let (target, _) = scripted::node(vec![scripted::stream(0, 3)]).await;
        let command = CtlCommand::Events(EventsArgs { cursor: None, types: vec![], cells: vec![], limit: Some(2) });
        let shown = RefCell::new(Vec::new());
        let tell = |output: &Output| {
            shown.borrow_mut().push(output.json.clone());
            Ok(())
        };
        let end = ctl::execute(&target, Path::new(""), command, &SystemEntropy, &tell).await.unwrap();
        assert_eq!(shown.take(), [1, 2].map(scripted::json));
        assert_eq!(end.text, "Resume with --cursor c2");
    }
}
