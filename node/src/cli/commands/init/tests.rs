//! Tests of the output and validation of `init`.

use std::os::unix::fs::PermissionsExt;

use clap::Parser;

use super::*;
use crate::{
    config::Config,
    identity::{DataDir, Standing, pki::Credentials},
};

const NOW: u64 = 1_790_000_000_000;

#[derive(Parser)]
struct Line {
    #[command(flatten)]
    init: InitArgs,
}

fn args(dir: &Path, flags: &str) -> InitArgs {
    let line = ["init", "--dir", dir.to_str().unwrap()].into_iter().chain(flags.split_whitespace());
    Line::try_parse_from(line).unwrap().init
}

fn make_default(args: &InitArgs) -> Result<NewCluster, String> {
    make(args, &InitOptions::default(), NOW, &SystemEntropy)
}

fn make_from(dir: &Path, flags: &str) -> Result<NewCluster, String> {
    let line = ["init", "--dir", dir.to_str().unwrap()].into_iter().chain(flags.split_whitespace());
    let matches = InitCommand::augment_args(clap::Command::new("init")).get_matches_from(line);
    let InitCommand { args, options, .. } = clap::FromArgMatches::from_arg_matches(&matches).unwrap();
    make(&args, &options, NOW, &SystemEntropy)
}

fn text(path: &Path) -> Vec<u8> {
    files::read(path).unwrap().expect("written")
}

#[test]
fn each_node_can_start_from_its_directory_alone_and_keys_are_private() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path().join("cluster");
    let made = make_default(&args(&dir, "--nodes 3 --san bets.example.org")).unwrap();
    assert_eq!((made.founding.replicas, made.founding.members.len()), (3, 3));
    for n in 1..=3u16 {
        let node = node_dir(&dir, n);
        let (config, _) = Config::load(&node.join("node.toml"), std::iter::empty(), &[]).unwrap();
        assert_eq!(config.node, NodeId(n));
        assert_eq!(config.listen_http.to_string(), format!("127.0.0.1:{}", 8080 + n));
        let founding = Founding::load(&config.founding, config.node).unwrap();
        assert_eq!(founding, made.founding.base, "all agree");
        assert_eq!(founding.operator_token_hash, token_hash(&made.operator_token));
        let tls = &config.tls;
        let credentials = Credentials::from_pem(&text(&tls.ca), &text(&tls.cert), &text(&tls.key)).unwrap();
        credentials.check(config.node, founding.cluster, NOW).unwrap();
        let data = DataDir::open(&config.data, founding.cluster, config.node).unwrap();
        assert_eq!(data.standing(), Standing::MayFound);
        assert_eq!(std::fs::metadata(&tls.key).unwrap().permissions().mode() & 0o777, 0o600);
        for name in files::list(&node).unwrap().unwrap().into_iter().filter(|n| n != "data") {
            let found = String::from_utf8(text(&node.join(&name))).unwrap();
            assert!(!found.contains(&made.operator_token), "{name} holds the token");
        }
    }
    assert_eq!(std::fs::metadata(dir.join("ca.key")).unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(std::fs::metadata(&dir).unwrap().permissions().mode() & 0o777, 0o700);
}

/// The contents and mode of every file below a directory.
fn tree(dir: &Path) -> BTreeMap<PathBuf, (Vec<u8>, u32)> {
    let mut found = BTreeMap::new();
    for entry in std::fs::read_dir(dir).unwrap().map(Result::unwrap) {
        let path = entry.path();
        if path.is_dir() {
            found.extend(tree(&path));
        } else {
            let mode = entry.metadata().unwrap().permissions().mode();
            found.insert(path.clone(), (text(&path), mode));
        }
    }
    found
}

#[test]
fn keys_and_certificates_are_renewed_and_nothing_else() {
    const DAY_MS: u64 = 86_400_000;
    let home = tempfile::tempdir().unwrap();
    let dir = home.path().join("c");
    let cluster = make_default(&args(&dir, "")).unwrap().founding.cluster;
    // An operator may give the node access through a group.
    std::fs::set_permissions(dir.join("n2/node.key"), std::fs::Permissions::from_mode(0o660)).unwrap();
    let before = tree(&dir);
    let now = NOW + 9 * 365 * DAY_MS;
    let said = renew::renew(&dir, now).unwrap();
    assert!(said.contains(" for n1, n2, n3. Copy "), "{said}");
    let after = tree(&dir);
    assert!(after.keys().eq(before.keys()), "{:?}", after.keys());
    for (path, (old, mode)) in &before {
        let (new, mode_now) = &after[path];
        let renewed = ["ca.pem", "node.pem", "node.key"].iter().any(|name| path.ends_with(name));
        assert_eq!((new != old, mode_now), (renewed, mode), "{}", path.display());
    }
    for n in 1..=3 {
        let node = node_dir(&dir, n);
        for (trusted, own) in [(&before, &after), (&after, &before), (&after, &after)] {
            let (ca, cert, key) = (node.join("ca.pem"), node.join("node.pem"), node.join("node.key"));
            let credentials = Credentials::from_pem(&trusted[&ca].0, &own[&cert].0, &own[&key].0).unwrap();
            credentials.check(NodeId(n), cluster, now).unwrap();
            let made = if std::ptr::eq(trusted, own) { now } else { NOW };
            assert_eq!(credentials.ends_ms, made + (10 * 365 - 1) * DAY_MS, "the first that ends");
        }
    }
}

#[test]
fn nothing_is_renewed_without_the_cas_key() {
    let home = tempfile::tempdir().unwrap();
    let [dir, other] = ["c", "other"].map(|name| home.path().join(name));
    let shown = dir.display();
    let refused = |says: String| assert_eq!(renew::renew(&dir, NOW), Err(says));
    refused(format!("{shown} holds no node's directory; choose the --dir of `stakehold init`."));
    for dir in [&dir, &other] {
        make_default(&args(dir, "--nodes 1")).unwrap();
    }
    let (before, key) = (tree(&dir.join("n1")), dir.join("ca.key"));
    files::replace(&key, &text(&other.join("ca.key")), files::SECRET).unwrap();
    refused(format!("{shown}/ca.key is not the key of {shown}/ca.pem; put that there."));
    files::remove(&key).unwrap();
    refused(format!(
        "{shown}/ca.key is not there, and nothing can be renewed without it; put it back for as long as this takes."
    ));
    assert_eq!(tree(&dir.join("n1")), before);
    assert!(args(&dir, "--renew").renew);
    let mixed = Line::try_parse_from(["init", "--dir", "d", "--renew", "--nodes", "3"]).map(|line| line.init.nodes);
    assert!(mixed.unwrap_err().to_string().contains("cannot be used with"));
}

#[test]
fn hosts_and_ports_follow_their_templates() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path().join("c");
    let flags =
        "--nodes 4 --host n{node}.example.org --listen 0.0.0.0 --same-ports --http-port 80 --quic-port 443 --tls";
    let args = args(&dir, flags);
    let made = make(&args, &InitOptions::default(), NOW, &SystemEntropy).unwrap();
    let second = &made.founding.members[1];
    assert_eq!((second.quic.as_str(), second.http.as_str()), ("n2.example.org:443", "https://n2.example.org:80"));
    assert_eq!(made.founding.replicas, 3);
    let (config, _) = Config::load(&dir.join("n2/node.toml"), std::iter::empty(), &[]).unwrap();
    assert!(config.tls_http && config.listen_quic.to_string() == "0.0.0.0:443");
    let printed = as_text(&args, &made);
    assert!(printed.contains("n2/node.toml"));
    assert!(printed.contains(&format!("/ca.pem STAKEHOLD_TOKEN={}\n", made.operator_token)), "{printed}");
    let json: serde_json::Value = serde_json::from_str(&as_json(&args, &made)).unwrap();
    assert_eq!(json["operator_token"], made.operator_token);
    assert_eq!(json["nodes"][1]["http"], "https://n2.example.org:80");
}

#[test]
fn a_cluster_has_one_node_or_at_least_three() {
    let line = |nodes| Line::try_parse_from(["init", "--dir", "d", "--nodes", nodes]).map(|line| line.init.nodes);
    for (given, nodes) in [("1", 1), ("3", 3), ("4", 4), ("99", 99)] {
        assert_eq!(line(given).unwrap(), nodes);
    }
    for (given, says) in
        [("2", "choose 1, or 3 or more"), ("0", "from 3 to 99"), ("100", "from 3 to 99"), ("x", "from")]
    {
        let error = line(given).unwrap_err().to_string();
        assert!(error.contains(says), "{error}");
    }
}

#[test]
fn the_examples_of_the_help_can_be_copied() {
    use clap::Args as _;
    let help = InitArgs::augment_args(clap::Command::new("init")).render_long_help().to_string();
    let example = "--host 'n{node}.example.org' \\\n      --listen 0.0.0.0 --same-ports\n";
    assert!(format!("{help}\n").contains(example), "{help}");
}

#[test]
fn invalid_arguments_are_refused_before_any_write() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path().join("c");
    for (flags, says) in [
        ("--cells 12", "--cells: 12 cells: choose a power of two between 1 and 1024."),
        ("--http-port 65535", "--http-port 65535: choose one so that all 3 nodes' ports are from 1 to 65535."),
        ("--quic-port 0", "--quic-port 0: choose one so that all 3 nodes' ports are from 1 to 65535."),
        ("--same-ports", "--same-ports: nodes with the same ports need hosts of their own; put {node} into --host."),
        (
            "--host a_b_%",
            "--host or --san: \"a_b_%\" is not a host name or an IP address that a certificate can carry.",
        ),
    ] {
        assert_eq!(make_default(&args(&dir, flags)).unwrap_err(), says);
        assert!(!dir.exists(), "{flags}");
    }
    files::make_dir(&dir).unwrap();
    files::create(&dir.join("ca.key"), b"precious", files::SECRET).unwrap();
    let error = make_default(&args(&dir, "")).unwrap_err();
    let shown = dir.display();
    let says = format!(
        "{shown} is not empty; choose another --dir: what is there may be a cluster's keys, and is not touched."
    );
    assert_eq!(error, says);
    assert_eq!(text(&dir.join("ca.key")), b"precious");
    let file = make_default(&args(&dir.join("ca.key"), "")).unwrap_err();
    assert!(file.contains("cannot be written"), "{file}");
}

#[test]
fn hosts_that_the_listen_address_cannot_serve_are_refused_or_reported() {
    // `Ok` holds whether there is a warning, and `Err` the advice.
    for (flags, expected) in [
        ("--host ::1", Ok(false)),
        ("--host fd00::{node} --listen ::", Ok(false)),
        ("--host 10.0.0.{node} --listen ::", Ok(false)),
        ("--host 10.0.0.{node}", Ok(true)),
        ("--host fd00::1 --nodes 1", Ok(true)),
        ("--host fd00::{node}", Err("use --listen ::.")),
        ("--host ::1 --listen 0.0.0.0", Err("use --listen ::.")),
        ("--listen ::1", Err("use --listen 0.0.0.0.")),
    ] {
        let home = tempfile::tempdir().unwrap();
        let args = args(&home.path().join("cluster"), flags);
        let made = make_default(&args);
        let found = made.as_ref().map(|_| listen_warning(&args).is_some());
        assert_eq!(found.map_err(|error| error.rsplit("; ").next().unwrap()), expected, "{flags}");
        assert_eq!(args.dir.exists(), expected.is_ok(), "{flags}");
    }
}

#[test]
fn a_fresh_volume_is_an_empty_directory() {
    let volume = tempfile::tempdir().unwrap();
    files::make_dir(&volume.path().join("lost+found")).unwrap();
    make_default(&args(volume.path(), "--nodes 1")).unwrap();
}

#[test]
fn exchange_ports_are_off_unless_given_and_must_not_overlap() {
    let second_node = |flags: &str| {
        let home = tempfile::tempdir().unwrap();
        make_from(home.path(), flags)?;
        let api = Config::load(&home.path().join("n2/node.toml"), std::iter::empty(), &[]).unwrap().0.exchange_api;
        Ok::<_, String>([api.listen, api.listen_stream].map(|address| Some(address?.port())))
    };
    assert_eq!(second_node(""), Ok([None, None]));
    assert_eq!(second_node("--exchange-api-port 8441 --exchange-stream-port 8444"), Ok([Some(8442), Some(8445)]));
    assert!(second_node("--exchange-api-port 8441 --exchange-stream-port 8443").unwrap_err().contains("overlap"));
    assert!(second_node("--exchange-stream-port 65535").unwrap_err().contains("from 1 to 65535"));
}

#[test]
fn groups_default_to_one_per_node_and_are_recorded_only_if_shared() {
    for (flags, format, groups) in [
        ("", 2, Some(3)),
        ("--nodes 1", 2, Some(1)),
        ("--groups 15", 2, Some(15)),
        ("--groups 16", 1, None),
        ("--cells 2", 1, None),
    ] {
        let home = tempfile::tempdir().unwrap();
        make_from(home.path(), flags).unwrap();
        for file in ["n1/founding.json", "n1/data/permit.json"] {
            let stored: serde_json::Value = serde_json::from_slice(&text(&home.path().join(file))).unwrap();
            assert_eq!(stored["format"], format, "{flags}: {file}");
            assert_eq!(stored.get("groups").cloned(), groups.map(|count| json!(count)), "{flags}: {file}");
        }
    }
}

#[test]
fn an_impossible_number_of_groups_writes_nothing() {
    let home = tempfile::tempdir().unwrap();
    for groups in [0, 17] {
        let says = format!("--groups: {groups} groups: choose between 1 and the number of cells, 16.");
        assert_eq!(make_from(home.path(), &format!("--groups {groups}")).unwrap_err(), says);
    }
    assert!(tree(home.path()).is_empty());
}
