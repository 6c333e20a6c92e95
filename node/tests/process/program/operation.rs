//! A node in its surroundings: environment, volumes, signals and the reader of its log.

use std::{
    ffi::OsStr,
    fs,
    io::{self, Write as _},
    os::{
        fd::OwnedFd,
        unix::{ffi::OsStrExt as _, net::UnixStream},
    },
};

use stakehold_tools::tools::harness::Cluster;

use super::*;
use crate::support::program;

/// Stops a node, and returns its log.
fn stop(mut node: Running) -> String {
    let log = node.0.stderr.take().unwrap();
    node.signal(Signal::TERM);
    assert_eq!(node.ends(), 0);
    io::read_to_string(log).unwrap()
}

/// Warnings and errors, except those that correctly report an overloaded test machine.
pub fn warnings(log: &str) -> Vec<&str> {
    let overload = |line: &str| {
        ["processor time", "for each sync", "two heartbeats", "or too slowly"].iter().any(|text| line.contains(text))
    };
    log.lines().filter(|line| (line.contains(" WARN ") || line.contains(" ERROR ")) && !overload(line)).collect()
}

async fn cluster(nodes: usize) -> Cluster {
    Cluster::start_with_cells(program(), nodes, Some(2), &[("LOG_LEVEL", "info")]).await.unwrap()
}

/// Waits until a node logs `text` beyond the first `offset` bytes of its log.
pub async fn logged(log: &Path, offset: usize, text: &str) {
    let since = Instant::now();
    while !fs::read_to_string(log).unwrap()[offset..].contains(text) {
        assert!(since.elapsed() < LONG, "no {text:?} in {}", fs::read_to_string(log).unwrap());
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[test]
fn a_single_node_starts_and_stops_without_a_warning() {
    let home = Home::found();
    let log = stop(home.start());
    assert!(warnings(&log).is_empty(), "{log}");
    assert!(log.contains("stopped"), "the last line is flushed: {log}");
}

#[tokio::test]
async fn three_nodes_start_and_stop_in_turn_without_a_warning() {
    let mut cluster = cluster(3).await;
    let first = cluster.nodes()[0].log().to_owned();
    logged(&first, 0, "peer connected peer=n3 lane=Main").await;
    let offset = fs::read(&first).unwrap().len();
    assert!(cluster.stop(2).await);
    logged(&first, offset, "it does not answer").await;
    assert!(cluster.stop(1).await && cluster.stop(0).await);
    for node in cluster.nodes() {
        let log = fs::read_to_string(node.log()).unwrap();
        // The nodes inherit variables that are meant for tests, such as STAKEHOLD_DOCKER.
        assert!(warnings(&log).iter().all(|line| line.contains("the environment sets")), "{log}");
    }
}

#[tokio::test]
async fn a_killed_peer_causes_a_warning() {
    let mut cluster = cluster(3).await;
    let first = cluster.nodes()[0].log().to_owned();
    logged(&first, 0, "peer connected peer=n3 lane=Main").await;
    cluster.kill(2);
    logged(&first, 0, "WARN cannot connect; trying on peer=n3").await;
}

#[test]
fn only_settings_in_the_environment_have_to_be_utf8() {
    let (home, latin1) = (Home::found(), OsStr::from_bytes(b"K\xf6ln"));
    let refused = home.serve().arg("--check").env("STAKEHOLD_DATA", latin1).output().unwrap();
    assert_eq!(failure(&refused), (1, r#"STAKEHOLD_DATA is set to "K\xF6ln", which is not valid UTF-8."#.into()));
    stop(home.start_with(home.serve().env("SITE", latin1).env(latin1, "1").env("STAKEHOLD_SITE", latin1)));
}

#[test]
fn a_node_starts_and_restarts_on_fresh_volumes() {
    let home = Home::found();
    for volume in ["", "wal", "snapshots", "archive"] {
        fs::create_dir_all(home.dir().join("n1/data").join(volume).join("lost+found")).unwrap();
    }
    stop(home.start());
    stop(home.start());
}

#[test]
fn reload_signals_leave_a_node_serving() {
    let home = Home::found();
    let mut node = home.start();
    let mut log = BufReader::new(node.0.stderr.take().unwrap()).lines().map_while(Result::ok);
    for signal in [Signal::HUP, Signal::HUP, Signal::USR1, Signal::USR2] {
        node.signal(signal);
        assert!(log.any(|line| line.contains("is ignored")), "{signal:?}");
    }
    assert!(run(&["health", "--live", "--url", &home.url()]).status.success());
}

#[cfg(target_os = "linux")]
#[test]
fn a_hangup_drains_a_node_that_writes_to_a_terminal() {
    let home = Home::found();
    let terminal = fs::File::options().read(true).write(true).open("/dev/ptmx").unwrap();
    let node = home.start_with(home.serve().stderr(terminal));
    node.signal(Signal::HUP);
    assert_eq!(node.ends(), 0);
}

#[test]
fn a_relative_data_directory_is_in_the_working_directory_and_never_starts_a_node_empty() {
    let home = Home::found();
    let log = stop(home.start_with(home.serve().current_dir(home.dir()).args(["--data", "n1/data"])));
    assert!(warnings(&log).is_empty() && !home.dir().join("n1/n1").exists(), "{log}");
    let (code, said) = failure(&home.serve().current_dir(home.dir()).env("STAKEHOLD_DATA", "data").output().unwrap());
    assert!(code == 1 && said.contains("give an absolute path") && !home.dir().join("data").exists(), "{said}");
}

#[test]
fn a_node_serves_and_exits_while_its_log_is_not_read() {
    let home = Home::found();
    let (_unread, mut full) = UnixStream::pair().unwrap();
    full.set_nonblocking(true).unwrap();
    while full.write(b"\n").is_ok() {}
    full.set_nonblocking(false).unwrap();
    let mut serve = home.serve();
    let node = home.start_with(serve.stderr(OwnedFd::from(full)));
    assert_eq!(Running(serve.spawn().unwrap()).ends(), 1, "a refused start exits too");
    node.signal(Signal::TERM);
    assert_eq!(node.ends(), 0);
}

#[test]
fn a_check_changes_nothing_and_works_beside_the_running_node() {
    let home = Home::found();
    let check = |flags: &[&str]| {
        let output = home.serve().arg("--check").args(flags).output().unwrap();
        assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let (before, missing) = (files(&home.dir()), home.dir().join("missing"));
    let elsewhere = ["--data", missing.to_str().unwrap()];
    assert!(check(&[]).contains("will found the cluster"));
    assert!(check(&elsewhere).contains("rebuilt by its peers"));
    assert!(files(&home.dir()) == before && !missing.exists());

    let node = home.start();
    assert!(check(&[]).contains(&format!("Process {} is using", node.0.id())));
    let (code, said) = home.refused(&[&elsewhere[..], &["--check"]].concat());
    assert!(code == 1 && said.contains("is taken"), "{said}");
}

#[test]
fn completions_cover_subcommands_and_settings() {
    for shell in ["bash", "zsh", "fish", "elvish", "PowerShell"] {
        let output = run(&["completions", shell]);
        let script = String::from_utf8(output.stdout).unwrap();
        assert!(output.status.success() && script.contains("markets") && script.contains("listen-quic"), "{shell}");
    }
    assert_eq!(run(&["completions", "csh"]).status.code(), Some(2));
}
