//! What a failed command reports, and that the retry it prints is safe.

use serde_json::Value;

use super::*;

/// A shell in which each command draws new references.
struct Shell {
    served: Served,
    entropy: Counting,
    notices: RefCell<Vec<String>>,
}

impl Shell {
    async fn new() -> Self {
        Self { served: served().await, entropy: Counting::default(), notices: RefCell::default() }
    }

    /// The text and the JSON of a command line without spaces in its words. A notice releases a held backend.
    async fn run(&self, line: &str) -> (String, Value) {
        let words: Vec<OsString> = line.split(' ').map(|word| word.trim_matches('\'').into()).collect();
        let args = Program::try_parse_from(&words[1..]).unwrap_or_else(|error| panic!("{line}: {error}")).ctl;
        let http = format!("http://{}", self.served.address);
        let target = Target { http, token: Some(OPERATOR_TOKEN.into()), ..Target::default() };
        let notice = |retry: &Retry| {
            self.notices.borrow_mut().push(retry.text());
            self.served.tap.hold(false);
        };
        let (text, json) = match attempt(&[target], args, None, words, &self.entropy, &|_| Ok(()), &notice).await {
            Ok(output) => (output.text, output.json),
            Err(failure) => (failure.text(), failure.json()),
        };
        assert!(!text.contains(OPERATOR_TOKEN) && !json.contains(OPERATOR_TOKEN));
        (text, serde_json::from_str(&json).unwrap())
    }

    /// Runs a command whose call number `nth`, from 0, fails.
    async fn fail(&self, command: &str, nth: usize, error: ApiError) -> (String, Value) {
        self.served.tap.calls.lock().unwrap().clear();
        self.served.tap.answer_after(nth, Err(error));
        self.run(&format!("stakehold ctl {command}")).await
    }
}

#[tokio::test]
async fn the_printed_command_repeats_the_same_call() {
    let shell = Shell::new().await;
    for (command, nth) in [
        ("accounts deposit 7 5.00", 0),
        ("accounts deposit -- 7 5.00", 0),
        ("accounts withdraw 7 5.00 --reference mine", 0),
        ("accounts cap 7 --lift --reference=mine", 0),
        ("accounts discount 7 25", 0),
        ("accounts create --name A --id 8 --deposit 5.00 --json", 1),
        ("orders place 100001024 --account 7 --runner 1 --back 5 --price 2", 0),
        ("markets create --name W --runner A --open", 1),
        ("markets settle 100001024 --winner 1", 1),
        ("markets void 100001024", 0),
        ("markets remove-runner 100001024 2 --factor 10", 0),
    ] {
        let (text, json) = shell.fail(command, nth, ApiError::Unknown).await;
        let retry = json["error"]["command"].as_str().unwrap_or_else(|| panic!("{command}: {json}"));
        assert!(text.contains(retry) && json["error"]["code"] == "OUTCOME_UNKNOWN", "{text}");
        shell.run(retry).await;
        let calls = shell.served.tap.calls.lock().unwrap();
        let writes: Vec<_> = calls.iter().map(|call| &call.request).filter(|r| r.spec().reference.is_some()).collect();
        assert_eq!(writes, [writes[0], writes[0]], "{retry}");
        assert_eq!(json["error"]["reference"], writes[0].spec().reference.unwrap().as_str());
    }
}

#[test]
fn every_lost_answer_gives_a_write_its_reference_and_a_read_none() {
    let mut wrote = Writes::default();
    wrote.record(&Request::OpenMarket { market: MARKET });
    let retry = || Some(Retry { reference: Reference::new("r-1").unwrap(), command: "again".into() });
    for error in [
        ApiError::Unknown.into(),
        ClientError::TimedOut { seconds: 95 },
        ClientError::Lost { address: "node".into(), reason: "reset".into() },
        crate::client::rest::failure(504, b"Gateway Time-out"),
    ] {
        assert!(Failure::advise(&error, &wrote, retry()).text().contains("unknown.\nThe reference is r-1."));
        assert!(Failure::advise(&error, &wrote, None).text().contains("check whether the command took effect"));
        let read = Failure::advise(&error, &Writes::default(), None).text();
        assert!(!read.contains("reference") && !read.contains("outcome"), "{read}");
    }
    let refused = ApiError::Refused(Refusal::InsufficientFunds).into();
    assert!(!Failure::advise(&refused, &wrote, retry()).text().contains("r-1"));
}

#[tokio::test]
async fn a_slow_write_shows_its_reference_before_the_answer() {
    let shell = Shell::new().await;
    shell.served.tap.hold(true);
    let (_, receipt) = shell.run("stakehold ctl accounts deposit 7 5.00").await;
    assert!(shell.notices.borrow()[0].ends_with(receipt["reference"].as_str().unwrap()));
}

#[tokio::test]
async fn a_removed_winner_is_named_safely() {
    let shell = Shell::new().await;
    shell.run("stakehold ctl markets create --name W --runner A --runner Omaha\u{61c} --runner C --open").await;
    shell.run("stakehold ctl markets remove-runner 100002048 2 --factor 10").await;
    let (text, json) = shell.run("stakehold ctl markets settle 100002048 --winner 2").await;
    assert!(text.starts_with(r"Runner 2 (Omaha\u{61c}) was removed"), "{text}");
    assert_eq!(json["error"]["code"], "INVALID_RESULT");
}

#[tokio::test]
async fn status_without_a_quorum_shows_the_nodes_public_state() {
    let shell = Shell::new().await;
    shell.served.tap.make_trouble();
    let (text, json) = shell.fail("cluster status", 0, ApiError::Unavailable).await;
    assert!(text.contains("not ready: Two cells have no leader yet.") && !text.contains("reference"), "{text}");
    assert_eq!(json["error"]["code"], "UNAVAILABLE");
    assert_eq!((&json["node"]["replicas"], &json["node"]["troubles"]), (&["3"].into(), &["disk_slow"].into()));
}
