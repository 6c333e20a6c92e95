//! A witnessed cluster that loses nodes, and what its receipts and export then prove.

use std::{fs, path::Path};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use stakehold_actors::domain::records::Record;
use stakehold_tools::tools::log::read_export;

use super::support::{
    WitnessProcess, assert_fails, bet, call, metric, open_accounts, open_market, run, success, text, until_published,
};
use crate::support::{client::Caller, eventually, exchange::Exchange};

const ACCOUNTS: u64 = 6;

async fn trade(operator: &Caller, markets: &[u64], round: u64) {
    for (account, market) in (1..=ACCOUNTS).flat_map(|account| markets.iter().map(move |market| (account, *market))) {
        bet(operator, account, market, &format!("r{round}"), &[200 + 10 * account; 8]).await;
    }
}

#[tokio::test]
async fn after_crashes_the_export_gives_every_balance_and_changes_are_found() {
    let (dir, mut exchange) = (tempfile::tempdir().unwrap(), Exchange::launch(3, &[]).await);
    let operator = exchange.operator.clone();
    open_accounts(&operator, ACCOUNTS).await;
    let mut markets = vec![open_market(&operator, 1, 2, 1).await, open_market(&operator, 2, 2, 1).await];
    trade(&operator, &markets, 0).await;

    let key = success(run(&["keys", "log", text(&exchange.cluster.founded().join("log.key"))])).trim().to_owned();
    let mut witness = WitnessProcess::start(dir.path().join("witness"), &key);
    for (name, value) in [("LOG_WITNESSES", witness.entry.as_str()), ("LOG_WITNESS_QUORUM", "1")] {
        exchange.cluster.set(name, value);
    }
    (0..3).for_each(|node| exchange.cluster.kill(node));
    exchange.cluster.launch_all().await.unwrap();
    until_published(&operator).await;
    assert_eq!(operator.ctl_text(&["log", "key"]).trim(), key);
    // Its record is too long for a leaf.
    markets.push(open_market(&operator, 3, 400, 100).await);
    trade(&operator, &markets, 1).await;
    until_published(&operator).await;

    // One node loses its data, and another's tree files are damaged.
    for node in [1, 2] {
        let data = exchange.cluster.data(node);
        eventually("a tree is saved", async || data.join("trees").exists()).await;
        exchange.cluster.kill(node);
        trade(&operator, &markets[..2], 1 + node as u64).await;
        for file in fs::read_dir(data.join("trees")).unwrap().map(|entry| entry.unwrap().path()) {
            let mut bytes = fs::read(&file).unwrap();
            bytes.iter_mut().take(1).for_each(|byte| *byte ^= 1);
            fs::write(file, bytes).unwrap();
        }
        if node == 2 {
            fs::remove_dir_all(data).unwrap();
        }
        exchange.cluster.launch_all().await.unwrap();
    }
    let settle = json!({"winners": [1], "reference": "result"});
    call(&operator, "POST", &format!("/v1/markets/{}/settle", markets[0]), settle).await;

    witness.running = None;
    let market = open_market(&operator, 4, 2, 1).await;
    let maker = bet(&operator, 1, market, "maker", &[300, 400]).await;
    let taker = bet(&operator, 2, market, "taker", &[1_000]).await;
    let (status, pending) = operator.send("GET", &receipt_path(market, taker), &json!({})).await;
    assert_eq!((status, &pending["error"]["code"]), (503, &json!("LOG_PENDING")), "the bets did not wait");
    eventually("the outage is reported", async || {
        let mut age = 0.0_f64;
        for node in 0..3 {
            age = age.max(metric(&exchange.at(node, &operator), "stakehold_ledger_checkpoint_age_seconds").await);
        }
        age > 3.0 && String::from_utf8_lossy(&operator.ctl(&["log", "status"]).stdout).contains("cannot be reached")
    })
    .await;
    witness.restart();

    let trust = ["--key", &key, "--witness", witness.key()];
    check_receipts(&exchange.at(1, &operator), dir.path(), &trust, market, [maker, taker]).await;
    check_export(&exchange.at(2, &operator), &dir.path().join("export"), &trust).await;
    assert_eq!(witness.refusals(), 0);
}

fn receipt_path(market: u64, order: u64) -> String {
    format!("/v1/markets/{market}/orders/{order}/receipt")
}

async fn check_receipts(operator: &Caller, dir: &Path, trust: &[&str], market: u64, [maker, taker]: [u64; 2]) {
    let file = dir.join("receipt");
    let verify = |bytes: &[u8]| {
        fs::write(&file, bytes).unwrap();
        run(&[&["verify", "receipt", text(&file)], trust].concat())
    };
    let receipt = |order: u64, more: &[&str]| {
        operator.ctl_text(&[&["log", "receipt", &market.to_string(), &order.to_string()], more].concat())
    };
    let whole = receipt(taker, &[]);
    let shown = success(verify(whole.as_bytes()));
    for part in
        ["back 3.00 on runner 1 at 2.00", "back 4.00 on", "back 10.00 on runner 1 at 2.00, of which 7.00 matched"]
    {
        assert!(shown.contains(part), "{shown}");
    }
    let filled =
        call(operator, "GET", &format!("/v1/markets/{market}/orders/{taker}"), json!({})).await["placed"].clone();
    let later = success(verify(receipt(maker, &["--at", &filled.to_string()]).as_bytes()));
    assert!(later.contains(&format!("fill of order {maker}: lay 3.00")), "{later}");
    assert_eq!(operator.code("GET", &format!("{}?at=1", receipt_path(market, maker)), json!({})).await, "NOT_FOUND");
    let foreign = format!("{}?account=1", receipt_path(market, taker));
    assert_eq!(operator.code("GET", &foreign, json!({})).await, "UNKNOWN_ORDER");

    let proofs: Vec<String> =
        serde_json::from_value(serde_json::from_str::<Value>(&whole).unwrap()["proofs"].clone()).unwrap();
    let saved_on_windows = format!("\u{feff}{}\r\n", proofs[1].replace('\n', " \r\n"));
    success(verify(saved_on_windows.as_bytes()));
    success(verify(&Vec::from_iter(saved_on_windows.encode_utf16().flat_map(u16::to_le_bytes))));

    let lines: Vec<&str> = proofs[1].lines().collect();
    let leaf = String::from_utf8(BASE64_STANDARD.decode(&lines[1]["extra ".len()..]).unwrap()).unwrap();
    let with_leaf = |leaf: String| format!("extra {}", BASE64_STANDARD.encode(leaf));
    let (size, zeros) = (lines.len() - 5, BASE64_STANDARD.encode([0; 32]));
    for (line, replacement, place) in [
        (1, with_leaf(leaf.replace(" 200 400 ", " 200 900 ")), "`extra` has readable fields that differ"),
        (1, with_leaf(format!("{}{}", "0".repeat(32), &leaf[32..])), "do not give the signed root"),
        (2, "index 0".into(), "do not give the signed root"),
        (3, zeros.clone(), "do not give the signed root"),
        (3, "x".into(), "line 4 is not a hash"),
        (size, "99999".into(), "the checkpoint does not fit the signature of stakehold/"),
        (size + 1, zeros, "the checkpoint does not fit the signature of stakehold/"),
        (size + 4, lines[size + 3].into(), "the checkpoint has no signature of example.org/witness"),
    ] {
        let mut changed = lines.clone();
        changed[line] = &replacement;
        let receipt = json!({"proofs": [&proofs[0], changed.join("\n") + "\n", &proofs[2]]}).to_string();
        assert_fails(verify(receipt.as_bytes()), "in proof 2 of 3, ");
        assert_fails(verify(receipt.as_bytes()), place);
    }
    assert_fails(verify(json!({"proofs": [&proofs[0], &proofs[0]]}).to_string().as_bytes()), "repeated");
}

async fn check_export(operator: &Caller, dir: &Path, trust: &[&str]) {
    eventually("all money has arrived", async || operator.get("/v1/audit").await["in_flight"] == 0).await;
    operator.ctl_text(&["log", "export", text(dir)]);
    assert_fails(operator.ctl(&["log", "export", text(dir)]), "is not empty");
    let verify = || run(&[&["verify", "export", text(dir), "--json"], trust].concat());
    let verified: Value = serde_json::from_str(&success(verify())).unwrap();
    for account in 1..=ACCOUNTS {
        let available = &operator.get(&format!("/v1/accounts/{account}")).await["available"];
        assert!(available.is_i64() && available != 10_000_000);
        assert_eq!(&verified["balances"][format!("wallet:{account}")], available);
    }
    let (mut long_markets, mut cell_with_record) = (0, None);
    for events in read_export(dir).unwrap() {
        let events: Vec<_> = events.collect::<Result<_, _>>().unwrap();
        assert!(matches!(events[0].record, Record::Open { .. }));
        assert!(matches!(events.last().unwrap().record, Record::Cut { .. }));
        for event in events {
            if matches!(&event.record, Record::Market(state) if state.view.runners.len() == 400) {
                long_markets += 1;
                cell_with_record = Some((dir.join(event.cell.to_string()), event.position.sequence));
            }
        }
    }
    assert_eq!(long_markets, 2, "it was created and opened");

    let (cell, line) = cell_with_record.unwrap();
    let after_change = |file: &Path, change: &dyn Fn(Vec<u8>) -> Vec<u8>| {
        let original = fs::read(file).unwrap();
        fs::write(file, change(original.clone())).unwrap();
        let output = verify();
        fs::write(file, original).unwrap();
        output
    };
    let leaves = cell.join("leaves");
    let with_lines = |change: &dyn Fn(&mut Vec<String>)| {
        after_change(&leaves, &|bytes| {
            let mut lines = String::from_utf8(bytes).unwrap().lines().map(String::from).collect();
            change(&mut lines);
            (lines.join("\r\n") + "\r\n").into()
        })
    };
    success(with_lines(&|lines| lines[0].insert(0, '\u{feff}')));
    success(with_lines(&|lines| *lines = vec![lines.join("\r")]));
    let place = format!("Line 301 of {} (leaf 300) is not the leaf that was signed", leaves.display());
    assert_fails(with_lines(&|lines| lines[300].replace_range(33..34, "2")), &place);
    assert_fails(with_lines(&|lines| drop(lines.remove(300))), &place);
    assert_fails(with_lines(&|lines| lines.swap(300, 301)), &place);
    assert_fails(with_lines(&|lines| lines.truncate(300)), "(leaf 300) is missing");
    let flip = |at: usize| {
        move |mut bytes: Vec<u8>| {
            bytes[at] ^= 1;
            bytes
        }
    };
    assert_fails(after_change(&cell.join("hashes"), &flip(64)), "Hash 2 of");
    assert_fails(after_change(&cell.join(format!("records/{}", line - 1)), &flip(999)), &format!("Line {line} of"));
    let other = fs::read(dir.join(if cell.ends_with("c0") { "c1" } else { "c0" }).join("checkpoint")).unwrap();
    assert_fails(after_change(&cell.join("checkpoint"), &|_| other.clone()), "is that of c");
    let with_manifest = |change: &dyn Fn(&mut Value)| {
        after_change(&dir.join("export.json"), &|bytes| {
            let mut manifest = serde_json::from_slice(&bytes).unwrap();
            change(&mut manifest);
            manifest.to_string().into()
        })
    };
    assert_fails(with_manifest(&|manifest| manifest["audit"]["in_flight"] = 5.into()), "has 5 as `in_flight`");
    assert_fails(
        with_manifest(&|manifest| manifest["cuts"][1] = 0.into()),
        "leaf 0 of c1, which is not the audit's cut",
    );
    assert_fails(
        with_manifest(&|manifest| manifest["cuts"].as_array_mut().unwrap().truncate(1)),
        "that the export lacks",
    );
}
