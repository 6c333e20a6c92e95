//! Damaged, foreign and pruned backups, gaps in the log, and a store that is down.

use std::{fs, path::Path, time::Duration};

use serde_json::json;
use tokio::time::sleep;
use walkdir::WalkDir;

use crate::support::{
    eventually,
    load::{open_account, open_market},
    site::Site,
    store::{Store, failure, success, until_restorable},
};

fn objects(directory: &Path) -> Vec<String> {
    let files = WalkDir::new(directory).sort_by_file_name().into_iter().map(Result::unwrap);
    let name = |file: walkdir::DirEntry| file.path().strip_prefix(directory).unwrap().to_str().unwrap().to_owned();
    files.filter(|file| file.file_type().is_file()).map(name).collect()
}

async fn deposit(site: &Site, reference: u64) {
    site.api(1).ok("POST", "/v1/accounts/1/deposit", json!({"reference": reference.to_string(), "amount": 1})).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn every_flipped_missing_or_foreign_object_is_named() {
    let [directory, other, target] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let (store, site) = (Store::directory(directory.path()), Site::found(1).await);
    open_account(&site.api(1), 1).await;
    open_market(&site.api(1), 1).await;
    success(&mut store.shipper(&site, &["--once"]));
    success(&mut Store::directory(other.path()).shipper(&site, &["--once"]));
    drop(site);

    let (names, mut foreign) = (objects(directory.path()), 0);
    for (nth, name) in names.iter().enumerate() {
        let (path, named) = (directory.path().join(name), format!("`{name}`"));
        let (intact, is_named) =
            (fs::read(&path).unwrap(), || failure(&mut store.command("backup verify")).contains(&named));
        let mut flipped = intact.clone();
        flipped[nth * 7 % intact.len()] ^= 1;
        fs::write(&path, flipped).unwrap();
        assert!(is_named(), "{name} is flipped");
        fs::remove_file(&path).unwrap();
        // Older bases have no copy of `start`, so none is missed.
        assert!(name.ends_with("/start") || is_named(), "{name} is missing");
        if fs::copy(other.path().join(name), &path).is_ok() {
            assert!(is_named(), "{name} is foreign");
            foreign += 1;
        }
        fs::write(&path, intact).unwrap();
    }
    assert!(names.len() > 12 && foreign > 3, "{names:?}");
    store.json("backup verify");

    let restore = || failure(store.command("restore").arg("--dir").arg(target.path()));
    let piece = names.iter().find(|name| name.starts_with("snapshots/")).unwrap();
    fs::remove_file(directory.path().join(piece)).unwrap();
    assert!(restore().contains(piece) && objects(target.path()).is_empty());
    fs::write(target.path().join("data"), "kept").unwrap();
    assert!(restore().contains("is not empty") && objects(target.path()) == ["data"]);
}

#[tokio::test]
#[ignore = "slow"]
async fn a_shipper_outlasts_its_store_and_a_gap_and_pruning_keeps_the_rest() {
    let parent = tempfile::tempdir().unwrap();
    let (path, moved) = (parent.path().join("backup"), parent.path().join("moved"));
    let (store, mut site) = (Store::directory(&path), Site::found(1).await);
    open_account(&site.api(1), 1).await;
    let shipper = store.ship(&site, &[]);
    until_restorable(&site, 1).await;

    // A file in the directory's place fails every write.
    fs::rename(&path, &moved).unwrap();
    eventually("the store is down", async || fs::remove_dir_all(&path).is_err() && fs::write(&path, "").is_ok()).await;
    // More entries than a snapshot and the kept log cover, which only the shipper's position retains.
    for reference in 0..700 {
        deposit(&site, reference).await;
    }
    let is_stale = async || site.api(1).get("/v1/cluster").await["backup"]["age_ms"].as_u64() > Some(3_000);
    eventually("the point ages", is_stale).await;
    fs::remove_file(&path).unwrap();
    fs::rename(&moved, &path).unwrap();
    until_restorable(&site, 1).await;
    assert_eq!(store.json("backup verify")["periods"].as_array().unwrap().len(), 1);

    drop(shipper);
    // The node forgets the shipper's position.
    site.kill(1);
    site.start().await;
    assert!(site.api(1).get("/v1/cluster").await["backup"].is_object(), "the age is known after a restart");
    for reference in 1_000..1_700 {
        deposit(&site, reference).await;
    }
    success(&mut store.shipper(&site, &["--once"]));
    assert!(success(&mut store.command("backup list")).contains("Not restorable: "));
    store.json("backup prune --keep 1d");
    assert_eq!(store.json("backup verify")["periods"].as_array().unwrap().len(), 2);
    sleep(Duration::from_millis(1_100)).await;
    let (count, planned) =
        (objects(&path).len() as u64, store.json("backup prune --keep 1s --dry-run")["objects"].clone());
    assert_eq!(store.json("backup prune --keep 1s")["objects"], planned);
    assert_eq!(count - objects(&path).len() as u64, planned);
    assert_eq!(store.json("backup verify")["periods"].as_array().unwrap().len(), 1);

    let mut shippers = [store.ship(&site, &[]), store.ship(&site, &[])];
    eventually("one of two shippers ends", async || shippers.iter_mut().any(|one| one.0.try_wait().unwrap().is_some()))
        .await;
    until_restorable(&site, 1).await;
    drop((shippers, site));
    let (site, _) = store.restore(1, &[]).await;
    assert_eq!(site.api(1).get("/v1/accounts/1").await["available"], 1_000_000_000 + 1_400);
}

/// Runs a shipper until it has two bases and a few seconds of log after them.
async fn ship_two_bases(site: &Site, store: &Store, directory: &Path) {
    open_account(&site.api(1), 1).await;
    let shipper = store.ship(site, &["--base-every", "3s"]);
    eventually("there is a second base", async || directory.join("bases/000002").exists()).await;
    drop(shipper);
    for reference in 0..3 {
        deposit(site, reference).await;
        sleep(Duration::from_millis(1_100)).await;
        success(&mut store.shipper(site, &["--once"]));
    }
}

#[tokio::test]
async fn a_restore_does_without_a_lost_object_or_names_the_latest_point_that_is_left() {
    let directory = tempfile::tempdir().unwrap();
    let (store, site) = (Store::directory(directory.path()), Site::found(1).await);
    ship_two_bases(&site, &store, directory.path()).await;
    drop(site);
    let names = objects(directory.path());
    let last = |folder: &str, back: usize| {
        names.iter().filter(|name| name.starts_with(folder)).nth_back(back).unwrap().as_str()
    };
    let restore = |flags: &[&str]| {
        let target = tempfile::tempdir().unwrap();
        let output =
            store.command("restore --nodes 1 --json").arg("--dir").arg(target.path()).args(flags).output().unwrap();
        let report = fs::read(target.path().join("restore.json")).ok();
        (report, String::from_utf8(output.stderr).unwrap())
    };
    let whole = restore(&[]).0.unwrap();
    for name in
        ["start", "head", "bases/000001", last("bases/", 0), last("snapshots/", 1), last("log/", 0), last("log/", 1)]
    {
        let (path, intact) = (directory.path().join(name), fs::read(directory.path().join(name)).unwrap());
        fs::write(&path, &intact[1..]).unwrap();
        let (mut report, said) = restore(&[]);
        assert!(said.contains(&format!("`{name}`")), "{name}: {said}");
        if name.starts_with("log/") {
            assert_eq!(report, None);
            report = restore(&["--at", said.split(' ').nth_back(1).unwrap(), "--ignore-later-damage"]).0;
            assert!(report.is_some(), "{name}: {said}");
        } else {
            assert_eq!(report.as_ref(), Some(&whole), "{name}");
        }
        fs::write(&path, intact).unwrap();
    }
}

#[tokio::test]
async fn a_shipper_replaces_a_lost_snapshot_and_stops_reporting_when_its_place_is_gone() {
    let parent = tempfile::tempdir().unwrap();
    let path = parent.path().join("backup");
    let (store, site) = (Store::directory(&path), Site::found(1).await);
    open_account(&site.api(1), 1).await;
    success(&mut store.shipper(&site, &["--once"]));
    fs::remove_dir_all(path.join("snapshots")).unwrap();
    success(&mut store.shipper(&site, &["--once"]));
    success(store.command("restore --nodes 1").arg("--dir").arg(parent.path().join("restored")));

    let _shipper = store.ship(&site, &[]);
    until_restorable(&site, 1).await;
    fs::rename(&path, parent.path().join("moved")).unwrap();
    let is_stale = async || site.api(1).get("/v1/cluster").await["backup"]["age_ms"].as_u64() > Some(4_000);
    eventually("the point ages", is_stale).await;
}
