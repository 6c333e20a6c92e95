//! `ctl` with several addresses.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

use tokio::{io::AsyncReadExt as _, net::TcpListener};

use super::*;
use crate::sys::ports::Ports;

#[derive(Debug, Parser)]
struct Line {
    #[command(flatten)]
    ctl: CtlLine,
}

/// A server that reads each request and closes the connection, and the number of those requests.
async fn hanging_up() -> (String, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (url, count) = (format!("http://{}", listener.local_addr().unwrap()), Arc::new(AtomicUsize::new(0)));
    let counted = count.clone();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            counted.fetch_add(usize::from(stream.read(&mut [0; 4096]).await.is_ok()), Relaxed);
        }
    });
    (url, count)
}

/// The result or the error as JSON.
async fn run_at(urls: &[&str], command: &str) -> serde_json::Value {
    let flags = urls.iter().flat_map(|url| ["--url", url]);
    let words: Vec<OsString> = ["ctl"].into_iter().chain(command.split(' ')).chain(flags).map(Into::into).collect();
    let CtlLine(args, _) = Line::try_parse_from(&words).unwrap().ctl;
    let sources = Sources { target: args.target.as_deref(), token: Some(OPERATOR_TOKEN.into()), ..Sources::default() };
    let targets = Target::all_from_sources(&sources).unwrap();
    let outcome = attempt(&targets, args, None, words, &Counting::default(), &|_| Ok(()), &|_| {}).await;
    serde_json::from_str(&outcome.map_or_else(|failure| failure.json(), |output| output.json)).unwrap()
}

#[tokio::test]
async fn any_request_moves_on_from_a_node_that_cannot_be_reached() {
    let (served, ports) = (served().await, Ports::reserve().unwrap());
    let [up, down, other] = [served.address, ports.address(0), ports.address(1)].map(|at| format!("http://{at}"));
    let opened = run_at(&[&format!("{down}, {other},"), &up], "markets open 100001024").await;
    assert_eq!(opened["market"], MARKET.0);
    let error = &run_at(&[&down, &other], "markets open 100001024").await["error"];
    let message = error["message"].as_str().unwrap();
    assert!(error["code"] == "UNAVAILABLE" && message.contains(&down[7..]) && message.contains(&other[7..]), "{error}");
}

#[tokio::test]
async fn a_request_that_may_have_been_executed_is_repeated_only_if_that_is_safe() {
    for (command, is_repeated) in [
        ("accounts show 7", true),
        ("cluster stats", true),
        // Reads the market, and then its book from the node that answered.
        ("markets book 100001024", true),
        ("accounts deposit 7 5.00", true),
        ("orders place 100001024 --account 7 --runner 1 --back 5 --price 2", true),
        ("markets open 100001024", false),
        ("accounts create --name A", false),
        ("forecast remove 1", false),
    ] {
        let (served, (broken, received)) = (served().await, hanging_up().await);
        let outcome = run_at(&[&broken, &format!("http://{}", served.address)], command).await;
        assert_eq!(received.load(Relaxed), 1, "{command}");
        if is_repeated {
            assert_eq!(outcome.get("error"), None, "{command}");
        } else {
            assert_eq!((&outcome["error"]["code"], served.tap.asked()), (&"OUTCOME_UNKNOWN".into(), 0), "{command}");
        }
    }
}

#[tokio::test]
async fn only_a_verdict_ends_the_doubt_about_a_write() {
    let (served, (broken, _), ports) = (served().await, hanging_up().await, Ports::reserve().unwrap());
    let [up, down] = [served.address, ports.address(0)].map(|at| format!("http://{at}"));
    for (next, answer, expected) in [
        (&down, ApiError::Unavailable, "OUTCOME_UNKNOWN"),
        (&up, ApiError::Unavailable, "OUTCOME_UNKNOWN"),
        (&up, ApiError::Busy { retry_after_ms: 1 }, "OUTCOME_UNKNOWN"),
        (&up, ApiError::Refused(Refusal::UnknownAccount), "UNKNOWN_ACCOUNT"),
    ] {
        served.tap.answer_next(Err(answer));
        let error = &run_at(&[&broken, next], "accounts deposit 7 5.00").await["error"];
        assert_eq!(error["code"], expected);
        if expected == "OUTCOME_UNKNOWN" {
            let retry = error["command"].as_str().unwrap();
            assert!(retry.contains(&format!("--url {broken} --url {next} --reference ")), "{retry}");
        }
    }
}
