//! The cluster's settings, and what `init` refuses or turns on.

use std::{fs, process::Command};

use serde_json::{Value, json};

use crate::support::{
    PROGRAM, eventually,
    load::{open_account, open_market},
    site::Site,
    store::{Store, failure, success},
};

fn init(flags: &str) -> Command {
    let mut init = Command::new(PROGRAM);
    init.arg("init").args(flags.split(' '));
    init
}

fn edit(site: &Site, node: u16, old: &str, new: &str) {
    let path = site.path(format!("n{node}/node.toml"));
    let text = fs::read_to_string(&path).unwrap();
    assert!(text.contains(old), "{text}");
    fs::write(path, text.replace(old, new)).unwrap();
}

async fn restart_with(site: &mut Site, node: u16, old: &str, new: &str) {
    site.kill(node);
    edit(site, node, old, new);
    site.launch(node);
    site.until_ready(node).await;
}

async fn setting(site: &Site, via: u16, name: &str) -> Value {
    let all = site.api(via).get("/v1/cluster/settings").await;
    all["settings"].as_array().unwrap().iter().find(|setting| setting["name"] == name).unwrap().clone()
}

#[tokio::test]
async fn a_majority_changes_a_setting_the_currency_is_fixed_and_a_restore_keeps_both() {
    const DEFAULT: &str = "# default_non_runners = \"COVERED\"";
    const NAMED: &str = "default_non_runners = \"NONE\"";
    let (mut site, _) = Site::write(init("--cells 4 --currency SEK"), 3, &[]).await;
    site.start().await;
    open_account(&site.api(1), 1).await;
    let policy_of = async |site: &Site, event| {
        let market = open_market(&site.api(1), event).await;
        site.api(1).get(&format!("/v1/markets/{market}")).await["non_runners"].clone()
    };

    restart_with(&mut site, 1, DEFAULT, NAMED).await;
    let disputed = setting(&site, 1, "default_non_runners").await;
    assert_eq!(disputed["disagreeing"], json!([{"node": 1, "value": "NONE"}]));
    for event in 1..=8 {
        assert_eq!(policy_of(&site, event).await, "COVERED");
    }
    restart_with(&mut site, 2, DEFAULT, NAMED).await;
    eventually("it is in force", async || setting(&site, 3, "default_non_runners").await["value"] == "NONE").await;
    restart_with(&mut site, 1, NAMED, DEFAULT).await;
    assert_eq!(policy_of(&site, 9).await, "NONE");

    site.kill(3);
    edit(&site, 3, "SEK", "NOK");
    let (code, message) = site.refusal_of(3);
    assert!(code == Some(1) && message.contains("has money in SEK"), "{message}");

    let directory = tempfile::tempdir().unwrap();
    let store = Store::directory(directory.path());
    success(&mut store.shipper(&site, &["--once"]));
    drop(site);
    let (site, _) = store.restore(1, &[]).await;
    assert_eq!(site.api(1).get("/v1/currency").await["currency"], "SEK");
    assert_eq!(setting(&site, 1, "default_non_runners").await["value"], "NONE");
}

#[test]
fn init_wants_a_known_currency_and_encrypts_what_others_can_reach() {
    let run = |flags: &str, outcome: fn(&mut Command) -> String| {
        outcome(init(flags).arg("--json").arg("--dir").arg(tempfile::tempdir().unwrap().path()))
    };
    assert!(run("--currency YEN", failure).contains("ISO 4217 has no YEN"));
    run("--currency YEN --currency-decimals 0", success);
    let public = "--host n{node}.example.org --listen 0.0.0.0 --same-ports";
    assert!(run(public, success).contains("https://n1.example.org"));
    assert!(run(&format!("{public} --no-tls"), success).contains("http://n1.example.org"));
}

#[tokio::test]
async fn a_quiet_log_is_renewed() {
    let site = Site::found_with(1, &["--snapshot-every-s", "2"]).await;
    let (api, is_in_log) = (site.api(1), |text: &str| {
        let files = walkdir::WalkDir::new(site.path("n1/data/wal")).into_iter().flatten();
        files
            .filter_map(|file| fs::read(file.path()).ok())
            .any(|bytes| bytes.windows(text.len()).any(|part| part == text.as_bytes()))
    });
    let mut account = 0;
    eventually("a name is in the log", async || {
        account += 1;
        api.post("/v1/accounts", json!({"account": account, "name": "A Rare Name"})).await;
        is_in_log("A Rare Name")
    })
    .await;
    eventually("it has left the log", async || !is_in_log("A Rare Name")).await;
}
