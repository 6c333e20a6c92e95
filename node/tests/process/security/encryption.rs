//! Encryption at rest: migration, backups, wrong keys, and rotation through crashes.

mod key_files;

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use serde_json::{Value, json};
use tokio::time::sleep;

use crate::support::{
    PROGRAM,
    client::Caller,
    eventually,
    load::{Load, open_account, open_market, order_ids, orders},
    site::Site,
    store::{Store, failure, success},
};

const NAME: &str = "Ada Lovelace";
const ADA: u64 = 1_000;
const KEY_FILE: &str = "encryption.keys";
/// Small segments keep searches and restarts short.
const SMALL_LOG: [&str; 4] = ["--wal-segment-bytes", "1048576", "--wal-reserve-bytes", "1048576"];

fn keys(action: &str, file: &Path) -> Command {
    let mut command = Command::new(PROGRAM);
    command.args(["keys", action]).arg(file);
    command
}

/// Returns the new key's id.
fn add_key(file: &Path) -> String {
    let result: Value = serde_json::from_str(&success(keys("add", file).arg("--json"))).unwrap();
    result["current"].as_str().unwrap().into()
}

fn init(flags: &[&str]) -> Command {
    let mut init = Command::new(PROGRAM);
    init.args(["init", "--cells", "1"]).args(flags);
    init
}

/// Replaces a line of a node's configuration.
fn configure(site: &Site, node: u16, old: &str, new: &str) {
    let path = site.path(format!("n{node}/node.toml"));
    let text = fs::read_to_string(&path).unwrap();
    assert!(text.contains(old), "{old}");
    fs::write(path, text.replace(old, new)).unwrap();
}

fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let entries = walkdir::WalkDir::new(dir).into_iter().flatten().filter(|entry| entry.file_type().is_file());
    // A running node may delete a file meanwhile.
    entries.filter_map(|entry| Some((entry.path().to_owned(), fs::read(entry.path()).ok()?))).collect()
}

/// The files in which the account's name can be read.
fn revealing(dir: &Path) -> Vec<PathBuf> {
    let reveals = |bytes: &[u8]| memchr::memmem::find(bytes, NAME.as_bytes()).is_some();
    files(dir).into_iter().filter(|(_, bytes)| reveals(bytes)).map(|(path, _)| path).collect()
}

/// Puts the name into the log, and into journal volumes through market records of about 100 KB each.
async fn write_name(api: &Caller) {
    api.ok("POST", "/v1/accounts", json!({"account": ADA, "name": NAME})).await;
    api.ok("POST", &format!("/v1/accounts/{ADA}/deposit"), json!({"reference": "d", "amount": 1_000_000_000})).await;
    let runners: Vec<_> = (1..=500).map(|id| json!({"id": id, "name": format!("{NAME:x<100}")})).collect();
    let market = json!({"reference": "large", "event": 99, "name": "Large", "runners": runners});
    let market = api.ok("POST", "/v1/markets", market).await["market"].clone();
    for action in ["open", "suspend"].repeat(11) {
        api.ok("POST", &format!("/v1/markets/{market}/{action}"), json!({})).await;
    }
}

/// Waits until every node has files, and all of them are under `key`.
async fn until_all_under(site: &Site, key: &str) {
    let is_done = |node: &Value| {
        let files = &node["encryption"]["files"];
        node["encryption"]["pending"] == 0 && files[0]["key"] == key && files[1].is_null()
    };
    let are_done = async || site.api(1).get("/v1/cluster").await["nodes"].as_array().unwrap().iter().all(is_done);
    eventually("the rotation ends", are_done).await;
}

async fn assert_balanced(api: &Caller) {
    let audit = api.get("/v1/audit").await;
    assert_eq!((&audit["conserved"], &audit["problems"]), (&json!(true), &json!([])), "{audit}");
}

#[tokio::test]
async fn a_plain_cluster_migrates_under_load_and_its_backup_restores() {
    let (mut site, _) = Site::write(init(&[]), 3, &SMALL_LOG).await;
    site.start().await;
    write_name(&site.api(1)).await;
    let load = Load::start(site.api(1)).await;
    let is_revealed =
        |kind: &str| revealing(&site.path("n1/data")).iter().any(|path| path.extension().unwrap() == kind);
    eventually("a snapshot and a volume have the name", async || is_revealed("journal") && is_revealed("snap")).await;

    let outside = tempfile::tempdir().unwrap();
    let (file, store) = (outside.path().join(KEY_FILE), Store::directory(&outside.path().join("backup")));
    let key = add_key(&file);
    for node in 1..=3 {
        load.use_nodes([site.api(node % 3 + 1)]);
        site.kill(node);
        configure(&site, node, "# key_file = \"\"", &format!("key_file = {file:?}"));
        site.launch(node);
        site.until_ready(node).await;
    }
    until_all_under(&site, &key).await;
    load.finish(&site.api(1)).await;
    for node in 1..=3 {
        assert_eq!(revealing(&site.path(format!("n{node}"))), [] as [PathBuf; 0]);
    }
    assert!(success(&mut site.client(1, &["ctl", "cluster", "status"])).contains(&key));

    assert!(failure(&mut store.shipper(&site, &["--once"])).contains("--unencrypted"));
    success(store.shipper(&site, &["--once", "--key-file"]).arg(&file));
    let bets = order_ids(&site.api(1), 1, None).await;
    drop(site);
    let copy = Store::directory(&outside.path().join("copy"));
    success(Command::new("cp").args(["-r", &store.url, &copy.url]));
    assert_eq!(revealing(outside.path()), [] as [PathBuf; 0]);
    for command in ["backup list", "backup verify", "backup prune --keep 1s"] {
        let error = failure(&mut copy.command(command));
        assert!(error.contains(&key) && !error.contains("damaged"), "{error}");
    }

    assert_eq!(copy.json(&format!("backup verify --key-file {}", file.display()))["verified"]["keys"], json!([key]));
    let (site, _) = copy.restore(1, &["--key-file", file.to_str().unwrap()]).await;
    assert_eq!(site.api(1).get(&format!("/v1/accounts/{ADA}")).await["name"], NAME);
    assert!(order_ids(&site.api(1), 1, None).await == bets);
    assert_balanced(&site.api(1)).await;
    assert_eq!(revealing(&site.path("n1")), [] as [PathBuf; 0]);
}

#[tokio::test]
async fn a_node_without_its_key_names_it_and_changes_no_file() {
    let (mut site, made) = Site::write(init(&["--encrypt"]), 1, &SMALL_LOG).await;
    let (key, file) = (made["encryption_key_id"].as_str().unwrap(), site.path("n1").join(KEY_FILE));
    site.start().await;
    site.api(1).ok("POST", "/v1/accounts", json!({"account": ADA, "name": NAME})).await;

    // A node that joins must bring the keys, and finds that out before it spends its token.
    site.prepare(2, &site.token(1, json!({})).await, &[]);
    let (code, error) = site.refusal_of(2);
    assert!(code == Some(1) && error.contains("n2/encryption.keys cannot be read"), "{error}");
    site.kill(1);

    let refuses = |site: &Site, expected: &str| {
        let data = || files(&site.path("n1/data")).into_iter().filter(|(path, _)| !path.ends_with("LOCK"));
        let before: Vec<_> = data().collect();
        let (code, error) = site.refusal_of(1);
        assert!(code == Some(1) && error.contains(expected), "{error}");
        assert!(data().eq(before), "a file has changed: {error}");
    };
    let setting = format!("\nkey_file = \"{KEY_FILE}\"");
    configure(&site, 1, &setting, "\n# no keys");
    refuses(&site, key);
    configure(&site, 1, "\n# no keys", &setting);
    fs::remove_file(&file).unwrap();
    refuses(&site, "cannot be read");
    let other = add_key(&file);
    refuses(&site, key);

    // As after a rotation that was cut short: the identity has the new key, and the log needs the old one.
    let identity = site.path("n1/data/identity.json");
    let text = fs::read_to_string(&identity).unwrap();
    assert!(text.contains("\"format\": 3"), "{text}");
    fs::write(&identity, text.replace(key, &other)).unwrap();
    refuses(&site, &format!(".wal is encrypted with key {key}"));

    let command = format!("key_command = \"cat '{}' '{}'\"", site.path(KEY_FILE).display(), file.display());
    configure(&site, 1, "# key_command = \"\"", &command);
    site.launch(1);
    site.until_ready(1).await;
    assert_eq!(site.api(1).get(&format!("/v1/accounts/{ADA}")).await["name"], NAME);
}

async fn statement(api: &Caller, account: u64) -> Vec<Value> {
    let (mut lines, mut before): (Vec<Value>, _) = (Vec::new(), String::new());
    loop {
        let page = api.get(&format!("/v1/accounts/{account}/statement?limit=1000{before}")).await;
        let page = page["lines"].as_array().unwrap();
        let Some(last) = page.last() else { return lines };
        before = format!("&before={}", last["number"]);
        lines.extend_from_slice(page);
    }
}

/// The node has no peer, so nothing that a crash loses could be repaired.
#[tokio::test]
async fn a_rotation_survives_twenty_kills_and_frees_the_old_key() {
    let (mut site, made) = Site::write(init(&["--encrypt"]), 1, &SMALL_LOG).await;
    let (old, file) = (made["encryption_key_id"].as_str().unwrap(), site.path("n1").join(KEY_FILE));
    site.start().await;
    let api = site.api(1);
    write_name(&api).await;
    open_account(&api, ADA + 1).await;
    let market = open_market(&api, 1).await;
    let is_volume = |entry: fs::DirEntry| entry.file_name().to_string_lossy().contains(".volume.");
    let has_volume = || fs::read_dir(site.path("n1/data/archive")).into_iter().flatten().flatten().any(is_volume);
    // Statements must reach the archive.
    for call in (0..).take_while(|_| !has_volume()) {
        assert!(call < 1_000, "no volume is archived");
        let mut body = orders(ADA + call % 2, u64::MAX - call, 100);
        // The wallet cannot pay for the last order, so each of the others gets a line of its own.
        body["orders"][99]["size"] = 2_000_000_000.into();
        api.ok("POST", &format!("/v1/markets/{market}/orders"), body).await;
    }
    let statements = [statement(&api, ADA).await, statement(&api, ADA + 1).await];
    assert!(statements[0].len() > 1_000);
    let backup = tempfile::tempdir().unwrap();
    let mut store = Store::directory(backup.path());
    store.environment.push(("STAKEHOLD_ENCRYPTION_KEY_FILE", file.to_str().unwrap().into()));
    success(&mut store.shipper(&site, &["--once"]));

    let drop_key = |site: &Site, id: &str| site.client(1, &["keys", "drop", file.to_str().unwrap(), id]);
    let mut newest = add_key(&file);
    assert!(failure(&mut drop_key(&site, old)).contains("n1 still encrypts with it"));
    for round in 0..20 {
        site.kill(1);
        // Another key for each start, so that every kill meets a rotation.
        newest = add_key(&file);
        fs::write(site.log(1), "").unwrap();
        site.launch(1);
        while !fs::read_to_string(site.log(1)).unwrap().contains("rewriting files under the current") {
            assert_eq!(site.exit_of(1), None, "round {round}");
            sleep(Duration::from_millis(2)).await;
        }
        sleep(Duration::from_millis(round * round * round / 7)).await;
    }
    site.kill(1);
    site.start().await;
    until_all_under(&site, &newest).await;

    assert!(failure(&mut drop_key(&site, old)).contains("--backup"));
    assert!(
        failure(drop_key(&site, old).args(["--backup", &store.url])).contains(&format!("encrypted with key {old}"))
    );
    let shipper = store.ship(&site, &[]);
    let has_new_base = async || success(&mut store.command("backup list")).contains(&newest);
    eventually("the new key has a base", has_new_base).await;
    drop(shipper);
    eventually("the old base is pruned", async || {
        store.json("backup prune --keep 1s");
        store.json("backup list")["periods"][0]["bases"][0]["key"] == newest
    })
    .await;
    success(drop_key(&site, old).args(["--backup", &store.url]));

    site.kill(1);
    let text = fs::read_to_string(&file).unwrap();
    assert!(!text.contains(old));
    fs::write(&file, text.lines().last().unwrap()).unwrap();
    site.start().await;
    assert!([statement(&site.api(1), ADA).await, statement(&site.api(1), ADA + 1).await] == statements);
    assert_balanced(&site.api(1)).await;
    assert!(site.api(1).get("/v1/cluster").await["nodes"][0]["note"].is_null());
}
