//! Tests of parsing, precedence and error messages.

use super::*;

fn parse(text: &str, overrides: &[(&str, &str)]) -> Result<Config, String> {
    let overrides: Vec<Override> = overrides
        .iter()
        .map(|(key, value)| Override { key: (*key).into(), value: (*value).into(), origin: "a flag".into() })
        .collect();
    Config::parse(text, "node.toml", Path::new("/etc/stakehold"), &overrides).map_err(|e| e.to_string())
}

#[test]
fn front_end_threads_are_automatic_or_a_bounded_number() {
    let threads = |value| parse(&format!("node = 1\nfrontend_threads = {value}"), &[]).map(|c| c.frontend_threads);
    assert_eq!(["'auto'", "0", "'4'", "32"].map(threads), [None, Some(0), Some(4), Some(32)].map(Ok));
    for wrong in ["33", "'33'", "-1", "1.5", "'many'", "''"] {
        assert!(threads(wrong).unwrap_err().contains("a whole number from 0 to 32"), "{wrong}");
    }
}

#[test]
fn words_ignore_case() {
    let read = |text, flag| parse(text, &[("tls.http", flag)]).map(|config| format!("{config:?}")).unwrap();
    assert_eq!(
        read("node = 1\nlog.format = 'JSON'\ndefault_non_runners = 'Covered'\nfrontend_threads = 'Auto'", "True"),
        read("node = 1\nlog.format = 'json'\ndefault_non_runners = 'COVERED'\nfrontend_threads = 'auto'", "true"),
    );
}

#[test]
fn only_an_explicit_setting_pins_the_format() {
    let held = |text: &str, flags: &[(&str, &str)]| parse(text, flags).unwrap().format_held;
    assert!(held("node = 1\nformat = 12", &[]) && held("node = 1", &[("format", "13")]));
    assert!(!held("node = 1\nlog.format = \"json\"", &[("log.format", "text")]));
    assert!(!held(&annotated(&BTreeMap::from([("node", "1".into())])), &[]));
}

#[test]
fn defaults_then_file_then_environment_then_flags() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("node.toml");
    files::create(
        &file,
        b"node = 2\nlog.level = \"warn\"\n[limits]\nconnections = 10\nin_flight = 20\n",
        files::PUBLIC,
    )
    .unwrap();
    let environment = [
        ("STAKEHOLD_LIMITS_IN_FLIGHT", "30"),
        ("STAKEHOLD_LOG_LEVEL", "debug"),
        ("STAKEHOLD_PEERS_N3", "three.example.org:9080"),
        ("STAKEHOLD_TOKEN", "a client's"),
        ("STAKEHOLD_PORT", "tcp://10.0.0.1:80"),
        ("PATH", "/bin"),
    ];
    let environment = environment.into_iter().map(|(k, v)| (k.to_string(), v.to_string()));
    let flag = Override { key: "log.level".into(), value: "error".into(), origin: "--log-level".into() };
    let (config, unknown) = Config::load(&file, environment, &[flag]).unwrap();
    assert_eq!(unknown, ["STAKEHOLD_PORT"]);
    assert_eq!(config.node, NodeId(2));
    assert_eq!((config.limits.connections, config.limits.in_flight), (10, 30));
    assert_eq!(config.log, Log { format: LogFormat::Text, level: "error".into() });
    assert_eq!(config.peers[&NodeId(3)], "three.example.org:9080");
    assert_eq!(config.data, dir.path().join("data"), "relative to the file");
    assert_eq!(config.limits.account_rate, 2_000, "the default");
}

#[test]
fn paths_are_relative_to_the_file_unless_absolute() {
    let config =
        parse("node = 1\ndata = \"../d\"\ntls.key = \"/run/secrets/key\"\n", &[("tls.ca", "ca/ca.pem")]).unwrap();
    assert_eq!(config.data, Path::new("/etc/stakehold/../d"));
    assert_eq!(config.tls.key, Path::new("/run/secrets/key"));
    assert_eq!(config.tls.ca, Path::new("/etc/stakehold/ca/ca.pem"));
}

#[test]
fn errors_name_the_setting_and_the_fix() {
    /// File, overrides, expected message.
    type Case = (&'static str, &'static [(&'static str, &'static str)], &'static str);
    let cases: &[Case] = &[
        ("nod = 1", &[], "node.toml sets `nod`, which is no setting; did you mean `node`?"),
        (
            "node = 1\n[listen]\nhtpp = \"a\"",
            &[],
            "node.toml sets `listen.htpp`, which is no setting; did you mean `listen.http`?",
        ),
        (
            "node = 1\n[lisen]\nhttp = \"a\"",
            &[],
            "node.toml sets `lisen.http`, which is no setting; did you mean `listen.http`?",
        ),
        (
            "node = 1\nwings = 2",
            &[],
            "node.toml sets `wings`, which is no setting; `stakehold serve --help` lists them.",
        ),
        ("node = 1\nlisten = 2", &[], "node.toml sets `listen` to 2; it has to be a table."),
        ("node = 0", &[], "node.toml sets `node` to 0; it has to be a whole number from 1 to 65534."),
        ("node = 1.5", &[], "node.toml sets `node` to 1.5; it has to be a whole number from 1 to 65534."),
        ("node = \"1\"", &[], "node.toml sets `node` to \"1\"; it has to be a whole number from 1 to 65534."),
        ("", &[], "`node` is missing: set it in the configuration file, as STAKEHOLD_NODE or with --node."),
        ("node = 1\nlog.format = \"xml\"", &[], "node.toml sets `log.format` to \"xml\"; it has to be text or json."),
        ("node = 1\ndata = \"\"", &[], "node.toml sets `data` to \"\"; it has to be a path in quotes."),
        ("node = 1", &[("tls.http", "yes")], "a flag sets `tls.http` to \"yes\"; it has to be true or false."),
        ("node = 1", &[("tls.htp", "true")], "a flag sets `tls.htp`, which is no setting; did you mean `tls.http`?"),
        (
            "node = 1\n[peers]\ntwo = \"h:1\"",
            &[],
            "node.toml sets `peers.two` to \"h:1\"; it has to be named after a node: n1, n2, ….",
        ),
        ("node = 1\n[peers]\nn2 = \"h\"", &[], "node.toml sets `peers.n2` to \"h\"; it has to be \"host:port\"."),
        ("node = 1", &[("peers.n2", "h:0")], "a flag sets `peers.n2` to \"h:0\"; it has to be \"host:port\"."),
        (
            "node = 1\nlisten.http = \"localhost\"",
            &[],
            "`listen.http` (localhost) has to be an IP address and a port, such as 127.0.0.1:8080 or 0.0.0.0:8080.",
        ),
        (
            "node = 1\nraft.heartbeat_ms = 125",
            &[],
            "`raft.election_min_ms` (250) has to be more than twice raft.heartbeat_ms.",
        ),
        (
            "node = 1\nraft.election_min_ms = 401",
            &[],
            "`raft.election_max_ms` (500) has to be at least raft.election_min_ms plus raft.heartbeat_ms.",
        ),
        (
            "node = 1\nmesh.bulk_queue_bytes = 1024",
            &[],
            "`mesh.frame_bytes` (16777216) has to be no larger than any mesh queue.",
        ),
        (
            "node = 1\nmesh.frame_bytes = 1048576",
            &[],
            "`mesh.frame_bytes` (1048576) has to be at least 4194304: 3145728 more than `limits.body_bytes`.",
        ),
    ];
    for (text, overrides, says) in cases {
        assert_eq!(parse(text, overrides).unwrap_err(), *says, "{text}");
    }
    assert!(parse("node = ", &[]).unwrap_err().starts_with("node.toml is not valid TOML: "));
    assert!(parse("node = 1\nnode = 2", &[]).unwrap_err().contains("duplicate key"));
    let missing = Config::load(Path::new("/nowhere/n.toml"), std::iter::empty(), &[]).unwrap_err().to_string();
    let says = "The configuration /nowhere/n.toml cannot be read (there is no such file); `stakehold init` writes one for each node.";
    assert_eq!(missing, says);
}

#[test]
fn the_annotated_file_sets_only_the_given_values() {
    let decided = BTreeMap::from([("node", "3".to_string()), ("listen.http", "127.0.0.1:80".into())]);
    let text = annotated(&decided);
    let config = parse(&text, &[]).unwrap();
    assert_eq!(config, parse("node = 3\nlisten.http = \"127.0.0.1:80\"", &[]).unwrap());
    for key in KEYS {
        assert!(text.contains(key.meaning) && text.contains(&key.variable()), "{}", key.path);
    }
    // Every line that is commented out is the default, and would be valid.
    let all = text.replace("# n2 = \"10.0.0.2:9080\"", "n2 = \"10.0.0.2:9080\"");
    let uncommented: String = all
        .lines()
        .map(|line| match line.strip_prefix("# ") {
            Some(rest) if rest.split_once(" = ").is_some_and(|(k, _)| !k.contains(' ')) => format!("{rest}\n"),
            _ => format!("{line}\n"),
        })
        .collect();
    let named = parse(&uncommented, &[]).unwrap();
    assert_eq!(named.ballot.uses.text("payments.staff_payouts"), "true");
    assert_eq!(
        Config { ballot: config.ballot.clone(), named: config.named.clone(), ..named },
        Config { peers: [(NodeId(2), "10.0.0.2:9080".into())].into(), format_held: true, ..config }
    );
}

#[test]
fn cors_origins_are_an_array_or_a_list_with_commas() {
    let origins = |text: &str, flags: &[(&str, &str)]| {
        parse(&format!("node = 1\n{text}"), flags).map(|config| config.cors_origins)
    };
    let array = r#"cors_origins = ["https://a.example", "https://B.example/"]"#;
    assert!(origins("", &[]).unwrap().is_empty());
    assert!(origins(array, &[]).unwrap().allows("https://b.example"));
    assert_eq!(origins(array, &[]), origins("", &[("cors_origins", "https://b.example, https://a.example")]));
    assert!(origins(array, &[("cors_origins", "")]).unwrap().is_empty());
    assert!(origins("cors_origins = [1]", &[]).unwrap_err().contains("origins in quotes"));
    let error = origins(r#"cors_origins = "*, a.example""#, &[]).unwrap_err();
    assert!(error.starts_with(r#"`cors_origins` ("a.example") has to be an origin"#), "{error}");
}

#[test]
fn the_journal_is_kept_for_good_unless_days_are_set() {
    let days = |text: &str| parse(&format!("node = 1\n{text}"), &[]).unwrap().ballot.uses.get("journal_keep_days");
    assert_eq!(["", "journal_keep_days = 0", "journal_keep_days = 7"].map(days), [Some(0), Some(0), Some(7)]);
}

#[test]
fn the_exchange_api_has_a_checked_currency_and_an_empty_address_turns_it_off() {
    let with = |key, value| parse("node = 1\nlisten.exchange_api = \"127.0.0.1:8441\"", &[(key, value)]);
    assert_eq!(with("currency", "eur").unwrap().ballot.uses.text("currency"), "EUR");
    assert!(with("currency", "€").unwrap_err().contains("ISO 4217"));
    assert!(!with("listen.exchange_api", "").unwrap().exchange_api.is_on());
    assert!(with("listen.exchange_stream", "9441").unwrap_err().contains("an IP address and a port"));
}

#[test]
fn a_file_that_names_no_policy_gets_the_safe_ones() {
    let config = Config::parse("node = 1", "file", Path::new("."), &[]).unwrap();
    let names = ["default_non_runners", "default_firm_delay", "refuse_common_passwords", "payments.approve_unplayed"];
    assert_eq!(names.map(|name| config.ballot.uses.text(name)), ["COVERED", "true", "true", "true"]);
    assert_eq!((config.limits.account_work_ms, config.limits.resting_orders), (50, 10_000));
    assert!(config.ballot.names.is_empty(), "{:?}", config.ballot.names);
}

#[test]
fn a_node_that_others_can_reach_must_choose_about_tls_and_a_proxy_must_be_named() {
    let refusal = |text: &str| parse(&format!("node = 1\n{text}"), &[]).err().unwrap_or_default();
    assert!(refusal("listen.http = \"0.0.0.0:80\"").contains("set `tls.http`"));
    assert_eq!(refusal("listen.http = \"0.0.0.0:80\"\ntls.http = false"), "");
    let site = "site.url = \"https://bets.example.org\"";
    assert!(refusal(site).contains("trusted_proxies"));
    assert_eq!(refusal(&format!("{site}\ntrusted_proxies = \"10.0.0.1\"")), "");
}

#[test]
fn identity_comes_before_deposits_and_bets() {
    assert_eq!(parse("node = 1", &[]).unwrap().ballot.uses.text("identity.required_for"), "bets,deposits");
}
