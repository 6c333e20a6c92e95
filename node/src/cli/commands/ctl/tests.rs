//! Runs `ctl` command lines against a server with an exchange in memory.

mod failover;
mod failures;
mod nodes;

use std::cell::RefCell;

use clap::Parser;
use stakehold_actors::{
    api::{ApiError, AuditView, CancelReport, LedgerView, NewOrder, PlaceReport, WhichOrder},
    domain::types::{MarketResult, Minor, OrderId, Persistence, Refusal, RunnerId, Side, WinFraction},
};

use super::*;
use crate::{
    client::target::{ACCOUNTS_FILE, INFO_FILE, SECRETS_FILE},
    frontend::testing::{
        ADA, ADA_TOKEN, Counting, MARKET, OPERATOR_TOKEN, ORDER,
        samples::{self, account_summary, audit},
        served::{Served, served},
    },
};

#[derive(Debug, Parser)]
struct Program {
    #[command(flatten)]
    ctl: CtlArgs,
}

async fn run_line(served: &Served, token: &str, line: &str) -> Result<Output, ClientError> {
    let printed = RefCell::new(None::<Output>);
    let tell = |output: &Output| {
        *printed.borrow_mut() = Some(output.clone());
        Ok(())
    };
    let rest = run_line_with(served, token, line, &tell).await?;
    Ok(match printed.take() {
        Some(printed) => {
            Output { text: printed.text + &rest.text, json: printed.json + &rest.json, failed: rest.failed }
        }
        None => rest,
    })
}

async fn run_line_with(served: &Served, token: &str, line: &str, tell: &Tell<'_>) -> Result<Output, ClientError> {
    let words = std::iter::once("ctl").chain(line.split_whitespace());
    let program = Program::try_parse_from(words).unwrap_or_else(|error| panic!("{line}: {error}"));
    let target = Target {
        http: format!("http://{}", served.address),
        token: Some(token.into()),
        accounts: vec![KnownAccount { id: ADA, token: ADA_TOKEN.into() }],
        ..Target::default()
    };
    let data = program.ctl.data.unwrap_or_else(|| "/nowhere".into());
    // Each command draws references of its own.
    let entropy = Counting(((served.tap.asked() as u64) << 16).into());
    execute(&target, &data, program.ctl.command, &entropy, tell).await
}

async fn operator(served: &Served, line: &str) -> Output {
    run_line(served, OPERATOR_TOKEN, line).await.unwrap_or_else(|error| panic!("{line}: {error}"))
}

#[test]
fn the_command_line_is_consistent() {
    use clap::CommandFactory as _;
    Program::command().debug_assert();
}

#[tokio::test]
async fn an_order_goes_out_exactly_as_typed() {
    let served = served().await;
    let line = "orders place 100001024 --account 7 --runner 2 --lay 12.50 --price 3.5 --persist --reference my-1";
    let output = operator(&served, line).await;
    let Request::Place { account, market, reference, orders } = served.tap.last().request else { panic!() };
    assert_eq!((account, market, reference.as_str()), (ADA, MARKET, "my-1"));
    let expected = NewOrder {
        runner: RunnerId(2),
        side: Side::Lay,
        price: 350,
        size: Minor(1250),
        persistence: Persistence::Persist,
        fill_or_kill: false,
        min_fill: None,
        post_only: false,
    };
    assert_eq!(orders, [expected]);
    assert!(output.text.contains("12.50 unmatched") && output.text.contains("my-1"), "{}", output.text);
    let json: serde_json::Value = serde_json::from_str(&output.json).unwrap();
    assert_eq!((&json["orders"][0]["size"], output.failed), (&1250.into(), false));
}

#[tokio::test]
async fn a_cached_book_is_shown_even_if_the_leader_is_down() {
    let served = served().await;
    served.tap.answer_next(Err(ApiError::Unavailable));
    let text = operator(&served, "markets book 100001024 --cached").await.text;
    assert!(text.starts_with("Market 100001024 (open, change ") && text.contains(" ms old)"), "{text}");
}

#[tokio::test]
async fn a_calendar_entry_is_added_shown_and_removed() {
    let served = served().await;
    let added = operator(&served, "forecast add --name Final --start 2023-11-20T15:00Z --commands 9000").await;
    let entry = serde_json::from_str::<serde_json::Value>(&added.json).unwrap()["entry"].to_string();
    let shown = operator(&served, "forecast show").await.text;
    for expected in ["5 desired, 3 now", &entry, "2023-11-20 17:30:00Z", "9000", r"A\u{202e} v B"] {
        assert!(shown.contains(expected), "no {expected} in\n{shown}");
    }
    operator(&served, &format!("forecast remove {entry}")).await;
    let again = run_line(&served, OPERATOR_TOKEN, &format!("forecast remove {entry}")).await;
    assert!(again.unwrap_err().to_string().contains("has no entry"));
}

#[tokio::test]
async fn a_refused_order_fails_the_command() {
    let served = served().await;
    let output = run_line(&served, ADA_TOKEN, "orders place 100001024 --runner 1 --back 5 --price 1").await.unwrap();
    assert!(output.failed && output.text.starts_with("Refused: "), "{}", output.text);
    let error = run_line(&served, ADA_TOKEN, "accounts withdraw 7 500.00").await.unwrap_err();
    assert_eq!(error, ClientError::Api(ApiError::Refused(Refusal::InsufficientFunds)));
    assert!(failure(&error).contains(r#""code":"INSUFFICIENT_FUNDS""#));
}

#[tokio::test]
async fn a_refused_order_reports_the_violated_limit() {
    let served = served().await;
    for (refusal, order, says) in [
        (Refusal::InvalidOdds, "--back 5 --price 3.51", "Next to it are 3.50 and 3.55."),
        (Refusal::InvalidSize, "--back 0.50 --price 3.50", "A stake of 0.50 is below this market's minimum of 1.00."),
        (Refusal::EventCap, "--back 5 --price 3.50", "The cap is 5000.00 for each account."),
        (Refusal::MarketCap, "--back 5 --price 3.50", "in this market, or its limit on orders at the starting price."),
        (Refusal::InsufficientFunds, "--back 500 --price 3.50", "Account 7 has 100.00 available."),
    ] {
        let reference = Reference::new("r-1").unwrap();
        let reports = vec![PlaceReport { index: 0, outcome: Err(refusal) }];
        served.tap.answer_next(Ok(Response::Placed { market: MARKET, reference, reports }));
        let output = run_line(&served, ADA_TOKEN, &format!("orders place 100001024 --runner 1 {order}")).await.unwrap();
        assert!(output.failed && output.text.ends_with(&format!("{says} Reference r-1.")), "{}", output.text);
    }
}

#[tokio::test]
async fn the_account_list_includes_every_page() {
    let served = served().await;
    let page = vec![account_summary(AccountId(6), "Bob".into()); 1_000];
    served.tap.answer_next(Ok(Response::Accounts(page)));
    let output = operator(&served, "accounts list").await;
    assert_eq!(served.tap.last().request, Request::ListAccounts { after: Some(AccountId(6)), limit: 1_000 });
    assert!(output.text.contains("Bob") && output.text.contains("Ada"), "the first page and the last");
    let json: serde_json::Value = serde_json::from_str(&output.json).unwrap();
    assert_eq!(json["accounts"].as_array().unwrap().len(), 1_002);
    served.tap.answer_next(Ok(Response::Accounts(Vec::new())));
    assert!(operator(&served, "accounts list").await.text.contains("accounts create"));
}

#[tokio::test]
async fn a_start_in_the_past_is_refused() {
    let served = served().await;
    let create = "markets create --name W --runner A --start";
    let error = run_line(&served, OPERATOR_TOKEN, &format!("{create} 2020-02-01T15:00Z")).await.unwrap_err();
    assert!(error.to_string().starts_with("2020-02-01 15:00:00Z has passed, "), "{error}");
    assert_eq!(served.tap.asked(), 0);
    operator(&served, &format!("{create} 9999-12-31T15:00Z")).await;
}

#[tokio::test]
async fn cancel_output_matches_the_outcome() {
    let served = served().await;
    let unknown = CancelReport { order: None, outcome: Err(Refusal::UnknownOrder) };
    for (line, reports, funds_pending, says) in [
        (
            "orders cancel --all --account 7",
            vec![],
            true,
            "is being cancelled in its markets; `orders list --account 7`",
        ),
        ("orders cancel --all --account 7", vec![], false, "on its way there is cancelled."),
        ("orders cancel --all --market 100001024 --account 7", vec![], false, "on its way there is cancelled."),
        (
            "orders cancel --market 100001024 12345 --account 7",
            vec![unknown],
            false,
            "Order 12345: There is no such order",
        ),
    ] {
        served.tap.answer_next(Ok(Response::Cancelled { reports, funds_pending }));
        let output = operator(&served, line).await;
        assert!(output.text.contains(says), "{line}: {}", output.text);
        assert_eq!(output.text.contains("No order is"), says.contains("on its way"), "{line}: {}", output.text);
    }
}

#[tokio::test]
async fn a_statement_without_lines_says_whether_there_are_any() {
    let served = served().await;
    for (line, says) in [
        ("accounts statement 7", "Nothing has moved in account 7 yet."),
        ("accounts statement 7 --before 1", "There are no older lines."),
    ] {
        served.tap.answer_next(Ok(Response::Statement { lines: Vec::new() }));
        let output = operator(&served, line).await;
        assert!(output.text.contains(says), "{line}: {}", output.text);
    }
}

#[tokio::test]
async fn an_accounts_token_needs_no_account() {
    let served = served().await;
    for (line, usage) in [
        ("accounts show", "`stakehold ctl accounts show ACCOUNT`"),
        ("accounts statement --limit 5", "`stakehold ctl accounts statement ACCOUNT`"),
        ("orders list", "`--account ACCOUNT`"),
        ("orders cancel --all", "`--account ACCOUNT`"),
    ] {
        run_line(&served, ADA_TOKEN, line).await.unwrap_or_else(|error| panic!("{line}: {error}"));
        let error = run_line(&served, OPERATOR_TOKEN, line).await.unwrap_err();
        assert!(error.to_string().contains(usage), "{line}: {error}");
    }
}

#[tokio::test]
async fn every_command_shows_something_and_gives_json() {
    let served = served().await;
    for (line, words) in [
        ("accounts create --name Bob --deposit 5.00", "sh_acct_"),
        ("accounts list", "Ada"),
        ("accounts show 7", "100.00"),
        ("accounts deposit 7 5.00", "Paid in 5.00"),
        ("accounts statement 7", "2023-11-14 22:13:20Z"),
        ("accounts token 7 --only", "sh_acct_7_"),
        ("cluster token", "Those from before stay valid."),
        ("markets create --name Winner --runner A --runner 7=B --commission 5 --open", "open"),
        ("markets list", "Newmarket"),
        ("markets show 100001024", "Runner 2"),
        ("markets show 100001024", "1.00 to 10000000000.00"),
        ("markets book 100001024", "3.00 × 10.00"),
        ("orders list --account 7 --market 100001024", "3.55"),
        (&format!("orders cancel --market 100001024 {ORDER} --account 7 --reduce 1.00"), "cancelled 1.00"),
        ("markets suspend 100001024", "suspended"),
        ("markets open 100001024", "open"),
        ("markets in-play 100001024", "14:30"),
        ("markets settle 100001024 --winner 2", "14:30"),
        ("markets resettle 100001024 --fraction 1=1/2 --fraction 2=1/2", "14:30"),
        ("markets finalise 100001024", "14:30"),
        ("markets remove-runner 100002048 7 --factor 16.2", "Winner"),
        ("markets void 100002048", "Winner"),
        ("cluster status", "tested"),
        ("ledger audit", "Every penny is accounted for."),
    ] {
        let output = operator(&served, line).await;
        assert!(output.text.contains(words), "{line}: wanted {words:?} in\n{}", output.text);
        assert!(!output.text.contains('\u{1b}'), "{line}: colours without a terminal");
        assert!(serde_json::from_str::<serde_json::Value>(&output.json).is_ok_and(|json| json.is_object()), "{line}");
        assert!(!output.failed, "{line}");
    }
    served.tap.answer_next(Ok(Response::Status(Box::new(samples::status()))));
    assert!(operator(&served, "cluster status").await.text.contains("→1: 3"));
}

#[tokio::test]
async fn no_token_is_revoked_before_the_new_one_is_printed() {
    let served = served().await;
    let full = |_: &Output| Err("The disk is full.".to_owned());
    let error = run_line_with(&served, OPERATOR_TOKEN, "cluster token --only", &full).await.unwrap_err();
    assert_eq!(error.to_string(), "The disk is full. Those from before stay valid.");
    operator(&served, "cluster status").await;
}

#[tokio::test]
async fn dev_keeps_an_accounts_only_token() {
    let (served, data) = (served().await, tempfile::tempdir().unwrap());
    let files = [ACCOUNTS_FILE, INFO_FILE].map(|name| data.path().join(name));
    for file in &files {
        std::fs::write(file, ADA_TOKEN).unwrap();
    }
    let output = operator(&served, &format!("accounts token 7 --only --data {}", data.path().display())).await;
    let printed: serde_json::Value = serde_json::from_str(&output.json).unwrap();
    assert!(files.iter().all(|file| std::fs::read_to_string(file).unwrap() == printed["token"]), "{}", output.text);
    assert!(output.text.ends_with(" has the new one."), "{}", output.text);
}

#[tokio::test]
async fn dev_keeps_the_operators_only_token() {
    let (served, data) = (served().await, tempfile::tempdir().unwrap());
    let files = [SECRETS_FILE, INFO_FILE].map(|name| data.path().join(name));
    for file in &files {
        std::fs::write(file, format!(r#"{{"operator_token":"{OPERATOR_TOKEN}"}}"#)).unwrap();
    }
    let output = operator(&served, &format!("cluster token --only --data {}", data.path().display())).await;
    assert!(output.text.contains("No other one is valid") && output.text.contains("again"), "{}", output.text);
    let printed: serde_json::Value = serde_json::from_str(&output.json).unwrap();
    let kept = format!(r#"{{"operator_token":{}}}"#, printed["token"]);
    assert!(files.iter().all(|file| std::fs::read_to_string(file).unwrap() == kept), "{kept}");
    let refused = run_line(&served, OPERATOR_TOKEN, "cluster status").await;
    assert!(matches!(refused, Err(ClientError::Unauthorized(_))), "{refused:?}");
}

#[tokio::test]
async fn arguments_map_to_request_fields() {
    let served = served().await;
    operator(&served, "accounts cap 7 --lift").await;
    assert!(matches!(served.tap.last_write().request, Request::SetAccountCap { cap: None, .. }));
    operator(&served, "accounts discount 7 25").await;
    assert!(matches!(served.tap.last_write().request, Request::SetAccountDiscount { discount_bp: 2_500, .. }));
    operator(&served, "orders cancel --market 100001024 5 6 --account 7").await;
    let Request::Cancel { orders, .. } = served.tap.last().request else { panic!() };
    let which: Vec<WhichOrder> = orders.into_iter().map(|order| order.which).collect();
    assert_eq!(which, [WhichOrder::Id(OrderId(5)), WhichOrder::Id(OrderId(6))]);
    operator(&served, "markets create --name W --runner A --runner 1=B --runner C").await;
    let Request::CreateMarket { definition, .. } = served.tap.last().request else { panic!() };
    let numbers: Vec<u64> = definition.runners.iter().map(|runner| runner.id.0).collect();
    assert_eq!((numbers, definition.min_stake), (vec![2, 1, 3], Minor(100)));
    for (depth, levels) in [("", 1), (" --depth 0", 0)] {
        let book = operator(&served, &format!("markets book 100001024{depth}")).await;
        let json: serde_json::Value = serde_json::from_str(&book.json).unwrap();
        assert_eq!(json["runners"][0]["to_back"].as_array().unwrap().len(), levels);
    }
    let unknown = run_line(&served, OPERATOR_TOKEN, "markets settle 100001024 --winner 9").await.unwrap_err();
    assert!(unknown.to_string().contains("no runner 9"), "{unknown}");
    operator(&served, "markets in-play 100001024").await;
    assert_eq!(served.tap.last_write().request, Request::TurnInPlay { market: MARKET, bet_delay_s: 5 });
    operator(&served, "markets settle 100001024 --winner 2").await;
    let Request::Settle { result, .. } = served.tap.last_write().request else { panic!() };
    let share = |runner, numerator| (RunnerId(runner), WinFraction { numerator, denominator: 1 });
    assert_eq!(result, MarketResult::Fractions(vec![share(1, 0), share(2, 1)]));
    operator(&served, "markets remove-runner 100002048 2 --factor 16.2").await;
    assert!(matches!(served.tap.last_write().request, Request::RemoveRunner { factor: 16_200, .. }));
}

#[tokio::test]
async fn books_that_do_not_add_up_fail_the_command() {
    let served = served().await;
    for broken in [
        AuditView { sum: -1, conserved: false, ..audit() },
        AuditView { problems: vec!["Cell 3: margin below exposure.".into()], ..audit() },
    ] {
        served.tap.answer_next(Ok(Response::Audit(Box::new(broken.clone()))));
        let output = operator(&served, "ledger audit").await;
        assert!(output.failed && output.text.contains("DO NOT ADD UP"), "{}", output.text);
        let shown = |ledger: &LedgerView| output.text.contains(&ledger.hash);
        assert!(!broken.ledgers.is_empty() && broken.ledgers.iter().all(shown), "{}", output.text);
        assert!(broken.problems.iter().all(|problem| output.text.contains(problem)));
    }
}

#[test]
fn mistakes_on_the_command_line_are_explained() {
    for (line, words) in [
        ("orders place 100001024 --runner 1 --back 10.005 --price 2", "more than 2 digits"),
        ("orders place 100001024 --runner 1 --back -5 --price 2", "more than 0.00"),
        ("orders place 100001024 --runner 1 --back 5 --lay 5 --price 2", "cannot be used with"),
        ("orders place 100001024 --runner 1 --price 2", "--back"),
        ("orders place x --runner 1 --back 5 --price 2", "not the number of a market"),
        ("orders cancel 5", "--market"),
        ("markets settle 100001024", "--winner"),
        ("markets settle 100001024 --winner 1 --void", "cannot be used with"),
        ("accounts deposit 7 1e3", "not a number like 12.34"),
        ("accounts deposit 7 -5", "more than 0.00"),
        ("accounts create --name=", "a value is required"),
        ("accounts cap 7", "CAP"),
        ("catalogue put 1 --name A --sport Soccer", "not like 1=Soccer"),
        ("markets list --statuses open,shut", "`SUSPENDED`"),
        ("markets list --from tomorrow", "a date such as"),
        ("markets create --name W --runner A --runner-metadata 1:draw", "not like draw=5"),
        ("accounts cleared 7 --cursor 5", "an earlier page"),
        ("accounts discount 7 2500", "from 0 to 100 per cent"),
        ("markets create --name W --runner A --commission 500", "from 0 to 100 per cent"),
        ("markets create --name W --runner A --start 1000", "1970-01-01 00:00:01Z"),
    ] {
        let error = Program::try_parse_from(std::iter::once("ctl").chain(line.split_whitespace())).unwrap_err();
        assert!(error.to_string().contains(words), "{line}: wanted {words:?} in {error}");
    }
}
