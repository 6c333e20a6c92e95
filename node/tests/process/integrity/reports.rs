//! The reports' totals against the audit, and their text in a spreadsheet.

use std::process::{Command, Output};

use serde_json::{Value, json};

use crate::support::{
    PROGRAM,
    client::Caller,
    eventually,
    exchange::{Exchange, order},
};

fn run(caller: &Caller, args: &[&str]) -> Output {
    let mut command = Command::new(PROGRAM);
    command.arg("report").args(args).env("STAKEHOLD_URL", &caller.url).env("STAKEHOLD_TOKEN", &caller.token);
    command.output().unwrap()
}

fn report(caller: &Caller, args: &[&str]) -> String {
    let output = run(caller, args);
    assert!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// A column's total, in hundredths unless it is the count.
fn total(csv: &str, column: &str) -> i64 {
    let at = csv.lines().next().unwrap().split(',').position(|name| name == column).unwrap();
    let totals = csv.lines().find(|line| line.starts_with("total,")).unwrap_or_else(|| panic!("{csv}"));
    totals.split(',').nth(at).unwrap().replace('.', "").parse().unwrap()
}

/// Two markets with a bet each. One has a non-runner and is resettled, and the other stays open.
async fn trade(exchange: &Exchange) -> Value {
    let (operator, backer, layer) =
        (&exchange.operator, exchange.customer(7, 50_000).await, exchange.customer(8, 90_000).await);
    let runners = json!([{"id": 1, "name": "@A"}, {"id": 2, "name": "B, \"b\""}, {"id": 3, "name": "C"}]);
    let mut paths = Vec::new();
    for event in [1, 2] {
        let market = operator
            .post("/v1/markets", json!({"event": event, "name": "=1+1", "commission_bp": 500, "runners": runners}))
            .await;
        let path = format!("/v1/markets/{}", market["market"]);
        operator.post(&format!("{path}/open"), json!({})).await;
        for (caller, side) in [(&layer, "LAY"), (&backer, "BACK")] {
            let order = json!({"runner": 1, "side": side, "price": 350, "size": 1_001, "reference": "-2;=cmd"});
            caller.post(&format!("{path}/orders"), order).await;
        }
        paths.push(path);
    }
    operator.ctl_text(&["markets", "remove-runner", &paths[0][12..], "3", "--factor", "10"]);
    operator.post(&format!("{}/settle", paths[0]), json!({"winners": [2]})).await;
    let correct = async || operator.code("POST", &format!("{}/resettle", paths[0]), json!({"winners": [1]})).await;
    eventually("the correction", async || correct().await == "OK").await;
    eventually("the payout", async || backer.get("/v1/accounts/me").await["available"].as_i64() > Some(50_000)).await;
    backer.post("/v1/accounts/me/withdraw", json!({"amount": 123, "reference": "+w"})).await;
    let payment = &operator.get("/v1/payments").await["payments"][0];
    for step in ["claim", "paid"] {
        operator.ctl_text(&["payments", step, &payment["account"].to_string(), &payment["payment"].to_string()]);
    }
    let instant = json!({"amount": 45, "reference": "+w2"});
    operator.post(&format!("/v1/accounts/{}/withdraw", payment["account"]), instant).await;
    backer.post("/v1/accounts/me/time-out", json!({"hours": 24})).await;
    operator.post("/v1/cases", json!({"rule": "traffic", "at": 1, "summary": " =A1\u{202e}"})).await;
    eventually("all money has arrived", async || operator.get("/v1/audit").await["in_flight"] == 0).await;
    operator.get("/v1/audit").await
}

#[tokio::test]
async fn totals_equal_the_audit_and_text_stays_text() {
    let exchange = Exchange::start(1, &[]).await;
    let (audit, auditor) = (trade(&exchange).await, exchange.staff("auditor", &["auditor"]).await);
    let of = |kind| report(&auditor, &[kind]);
    let (payments, revenue, liability, wagers) = (of("payments"), of("revenue"), of("liability"), of("wagers"));
    assert_eq!(total(&payments, "deposit") - total(&payments, "withdrawal"), audit["external"]);
    assert_eq!(total(&payments, "withdrawal"), 123 + 45);
    assert!(total(&revenue, "commission") > 0 && total(&liability, "margin") > 0);
    assert_eq!(total(&revenue, "commission"), audit["commission"]);
    assert_eq!(total(&revenue, "rounding") + total(&revenue, "cross"), audit["rounding"]);
    for column in ["available", "margin", "held", "owed", "clearing", "in_flight"] {
        assert_eq!(total(&liability, column), audit[column], "{column}");
    }
    assert_eq!(total(&liability, "liability") + total(&revenue, "revenue"), audit["external"]);
    assert_eq!(["count", "stake", "liability"].map(|column| total(&wagers, column)), [4, 4_004, 2 * (1_001 + 2_502)]);

    let (results, voids, cases) = (of("results"), of("voids"), of("cases"));
    assert_eq!([&results, &voids, &cases, &of("limits")].map(|csv| total(csv, "count")), [2, 2, 1, 1]);
    for (csv, text) in [
        (&wagers, r#","'-2;=cmd""#),
        (&payments, r#",0.00,0.45,"'+w2""#),
        (&results, r#","'=1+1",SETTLED,1,"B, ""b"" (2)",10.01"#),
        (&voids, r#",RESETTLED,2,"'@A (1)","#),
        (&voids, r#",NON_RUNNER,0,"C (3), factor 10.000 %","#),
        (&cases, r#","' =A1\u{202e}","#),
        (&of("acts"), r#",operator,"resettle","#),
    ] {
        assert!(csv.contains(text), "{text} is not in\n{csv}");
    }

    let dir = tempfile::tempdir().unwrap();
    let export = dir.path().join("export").to_str().unwrap().to_owned();
    auditor.ctl_text(&["log", "export", &export]);
    let without_period = |csv: &str| csv.split("\nto,").next().unwrap().to_owned();
    for (kind, live) in [("payments", &payments), ("revenue", &revenue), ("wagers", &wagers), ("voids", &voids)] {
        let exported = report(&auditor, &[kind, "--export", &export]);
        assert_eq!(exported, report(&auditor, &[kind, "--export", &export]));
        assert_eq!(without_period(&exported), without_period(live));
    }
    let [link, file, pipe] = ["link", "file", "pipe"].map(|name| dir.path().join(name));
    let write_to =
        |path: &std::path::Path| report(&auditor, &["voids", "--export", &export, "-o", path.to_str().unwrap()]);
    let expected = report(&auditor, &["voids", "--export", &export]);
    std::os::unix::fs::symlink(&file, &link).unwrap();
    // The link's target is missing at first.
    for _ in 0..2 {
        write_to(&link);
        assert!(link.is_symlink() && std::fs::read_to_string(&file).unwrap() == expected);
    }
    for name in ["/dev/stdout", "/dev/fd/2"] {
        std::fs::write(&file, "kept\n").unwrap();
        let appending = || std::fs::OpenOptions::new().append(true).open(&file).unwrap();
        let mut command = Command::new(PROGRAM);
        command.args(["report", "voids", "--export", &export, "-o", name]).stdout(appending()).stderr(appending());
        assert!(command.status().unwrap().success());
        assert_eq!(std::fs::read_to_string(&file).unwrap(), format!("kept\n{expected}"), "{name}");
    }
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let reader = std::thread::spawn({
        let pipe = pipe.clone();
        || std::fs::read_to_string(pipe).unwrap()
    });
    write_to(&pipe);
    assert!(!pipe.is_file() && reader.join().unwrap() == expected);
    let scan = Command::new(PROGRAM).args(["watch", "scan", &export, "--json"]).output().unwrap();
    assert!(
        serde_json::from_slice::<Value>(&scan.stdout).unwrap()["events"].as_u64() > Some(wagers.lines().count() as u64)
    );

    let idle = "entry,time,count,market,commission,rounding,cross,sportsbook,revenue\r\nno activity,,0,,,,,,\r\n\
                from,2020-01-01T00:00:00.000Z,,,,,,,\r\nto,2020-01-02T00:00:00.000Z,,,,,,,\r\n";
    assert_eq!(report(&auditor, &["revenue", "--from", "2020-01-01", "--to", "2020-01-02"]), idle);
    assert!(report(&auditor, &["wagers", "--from", "2999-01-01"]).contains("no activity"));
    let refused = run(&exchange.customer(9, 1).await, &["wagers"]);
    assert!(!refused.status.success() && refused.stdout.is_empty());
}

#[tokio::test]
async fn results_count_the_starting_price_and_an_export_names_its_cut() {
    let exchange = Exchange::start(1, &[]).await;
    let (operator, dir) = (&exchange.operator, tempfile::tempdir().unwrap());
    let [early, late] = ["early", "late"].map(|name| dir.path().join(name).to_str().unwrap().to_owned());
    eventually("the log", async || operator.ctl(&["log", "export", &early]).status.success()).await;
    let runners = json!([{"id": 1, "name": "A"}, {"id": 2, "name": "B"}]);
    let market = json!({"event": 1, "name": "Race", "runners": runners, "flags": {"starting_price": true}});
    let path = format!("/v1/markets/{}", operator.post("/v1/markets", market).await["market"]);
    operator.post(&format!("{path}/open"), json!({})).await;
    for (account, side, field, amount) in [(1, "BACK", "size", 10_000), (2, "LAY", "liability", 40_000)] {
        let orders = json!([{"runner": 1, "side": side, "type": "MARKET_ON_CLOSE", field: amount}, order(side, 300)]);
        exchange.customer(account, 50_000).await.post(&format!("{path}/orders/batch"), json!({"orders": orders})).await;
    }
    operator.post(&format!("{path}/reconcile"), json!({})).await;
    operator.post(&format!("{path}/settle"), json!({"winners": [1]})).await;
    assert_eq!(total(&report(operator, &["results"]), "matched"), 10_300);

    operator.ctl_text(&["log", "export", &late]);
    let key = operator.ctl_text(&["log", "key"]);
    let verify = |dir: &str| {
        let output =
            Command::new(PROGRAM).args(["verify", "export", dir, "--key", key.trim(), "--json"]).output().unwrap();
        let verified: Value = serde_json::from_slice(&output.stdout).unwrap();
        let sizes = verified["checkpoints"].as_array().unwrap().iter().map(|tree| tree["size"].as_u64().unwrap());
        (verified["cut_at"].as_u64().unwrap(), sizes.sum::<u64>() - verified["later_leaves"].as_u64().unwrap())
    };
    // Each is the cut's time, and the number of leaves that were replayed.
    let (first, second) = (verify(&early), verify(&late));
    assert!(first.0 < second.0 && first.1 < second.1, "{first:?}, {second:?}");
    std::fs::copy(format!("{early}/export.json"), format!("{late}/export.json")).unwrap();
    assert_eq!(verify(&late), first);
}
