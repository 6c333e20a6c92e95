//! Checks the Grafana dashboard, the alerts and the Prometheus configuration in `docker/` against a real node's
//! `/metrics` and the services in `compose.yml`.
//!
//! The list of metrics comes from the node; do not copy it here.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
    process::Command,
    time::Duration,
};

use serde_json::Value;
use stakehold::client::{Client, HttpClient};
use stakehold_actors::{api::Request, domain::types::AccountId};
use stakehold_tools::tools::{fake_provider::FakeProvider, harness::Cluster};
use tokio::time::{sleep, timeout};

use crate::support::{client::Caller, metrics, program};

const LIVENESS: Duration = Duration::from_secs(40);
/// The labels that Prometheus adds to each series, and the bucket label of histograms.
const LABELS: [&str; 3] = ["instance", "job", "le"];
/// The metrics that Prometheus makes itself.
const BUILT_IN: [&str; 2] = ["up", "ALERTS"];
/// PromQL keywords. Functions are recognised by the parenthesis that follows them.
const WORDS: [&str; 11] =
    ["by", "without", "on", "ignoring", "group_left", "group_right", "and", "or", "unless", "bool", "offset"];

fn docker(file: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace").join("docker").join(file);
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// The metric names in `/metrics`, each with its label names.
type Printed = BTreeMap<String, BTreeSet<String>>;

/// Splits a sample into its name, raw labels and value.
fn sample(line: &str) -> (&str, &str, &str) {
    let (series, value) = line.rsplit_once(' ').expect("a sample has a value");
    let (name, labels) = series.split_once('{').unwrap_or((series, "}"));
    (name, labels.strip_suffix('}').expect("brackets are balanced"), value)
}

fn printed(text: &str) -> Printed {
    let mut found = Printed::new();
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let (name, labels, _) = sample(line);
        let names = labels.split("\",").filter_map(|label| label.split_once('=')).map(|(name, _)| name.to_owned());
        found.entry(name.to_owned()).or_default().extend(names);
    }
    found
}

/// The metrics and the grouping labels in a PromQL expression.
fn names(expression: &str) -> (Vec<String>, Vec<String>) {
    let (mut metrics, mut labels) = (Vec::new(), Vec::new());
    let mut rest = expression;
    while let Some(first) = rest.chars().next() {
        if first == '[' || first == '{' {
            let end = rest.find([']', '}']).expect("brackets are balanced");
            rest = &rest[end + 1..];
        } else if first.is_ascii_alphabetic() || first == '_' || first == ':' {
            let end = rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '_' && c != ':').unwrap_or(rest.len());
            let (word, after) = rest.split_at(end);
            rest = after.trim_start();
            if WORDS.contains(&word) {
                if let Some(list) = rest.strip_prefix('(') {
                    let (list, after) = list.split_once(')').expect("brackets are balanced");
                    labels.extend(list.split(',').map(|label| label.trim().to_owned()));
                    rest = after;
                }
            } else if !rest.starts_with('(') && !names_a_grouped_function(rest) {
                metrics.push(word.to_owned());
            }
        } else if first.is_ascii_digit() {
            // A number or a duration.
            rest = rest.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '.');
        } else {
            rest = &rest[first.len_utf8()..];
        }
    }
    (metrics, labels)
}

/// `sum by (le) (…)`: the function's parenthesis comes after its grouping.
fn names_a_grouped_function(rest: &str) -> bool {
    rest.starts_with("by ") || rest.starts_with("without ") || rest.starts_with("by(") || rest.starts_with("without(")
}

async fn metrics_of_a_node() -> String {
    let directory = tempfile::tempdir().unwrap();
    let provider = FakeProvider::start(directory.path()).await.unwrap();
    let secrets = provider.secrets_file().display().to_string();
    let settings = [("PAYMENTS_GENERIC_URL", provider.url()), ("PAYMENTS_GENERIC_SECRETS_FILE", &secrets)];
    let cluster = Cluster::start(program(), 1, &settings).await.unwrap_or_else(|error| panic!("{error}"));
    let target = cluster.target();
    // One request per front end, so that the per-route series exist.
    for (client, account) in [(Client::http(&target), AccountId(1)), (Client::quic(&target), AccountId(2))] {
        let client = client.unwrap_or_else(|error| panic!("{error}"));
        let create = Request::CreateAccount { account, name: "Ada".into() };
        timeout(LIVENESS, client.call(create)).await.expect("it is answered").unwrap_or_else(|error| panic!("{error}"));
    }
    // A node has no backup age until one is reported.
    let (client, report) = (HttpClient::new(&target).unwrap(), r#"{"restorable_at": 1}"#.into());
    client.exchange(hyper::Method::POST, "/v1/cluster/backup", report).await.unwrap();
    // The age of the reconciliation appears last.
    let complete = async {
        loop {
            let text = metrics::seen_by(&Caller::new(target.http.clone(), target.token.clone())).await;
            if text.contains("payment_reconciliation_age") {
                return text;
            }
            sleep(Duration::from_millis(500)).await;
        }
    };
    timeout(LIVENESS, complete).await.expect("the node leads cell 0")
}

/// Every query of a dashboard, with its panel's title and data source.
fn queries(dashboard: &Value) -> Vec<(String, String, String)> {
    let text = |value: &Value| value.as_str().unwrap_or_else(|| panic!("{value} is no text")).to_owned();
    let mut queries = Vec::new();
    for panel in dashboard["panels"].as_array().expect("a dashboard has panels") {
        for target in panel["targets"].as_array().expect("a panel has queries") {
            queries.push((text(&panel["title"]), text(&panel["datasource"]["uid"]), text(&target["expr"])));
        }
    }
    queries
}

/// Every alert of a file of rules, with its expression.
fn alerts(rules: &str) -> Vec<(String, String)> {
    let texts = |key: &str| {
        let found = rules.lines().filter_map(|line| line.trim_start().strip_prefix(key));
        found.map(|text| text.trim().to_owned()).collect::<Vec<_>>()
    };
    let (names, expressions) = (texts("- alert:"), texts("expr:"));
    assert_eq!(names.len(), expressions.len(), "each alert has an expression in one line");
    names.into_iter().zip(expressions).collect()
}

/// Asserts that a node exports all metrics and labels in `expression`.
fn assert_printed(title: &str, expression: &str, printed: &Printed) {
    let (mut metrics, labels) = names(expression);
    assert!(!metrics.is_empty(), "“{title}” shows nothing: {expression}");
    metrics.retain(|metric| !BUILT_IN.contains(&metric.as_str()));
    for metric in &metrics {
        assert!(printed.contains_key(metric), "“{title}” shows {metric}, which no node prints");
    }
    for label in labels {
        let there = LABELS.contains(&&*label) || metrics.iter().all(|metric| printed[metric].contains(&label));
        assert!(there, "“{title}” groups by {label}, which {metrics:?} do not have");
    }
}

#[tokio::test]
async fn dashboard_and_alerts_name_only_what_a_node_prints() {
    let text = metrics_of_a_node().await;
    let printed = printed(&text);
    assert!(printed.len() > 20, "{text}");
    let dashboard: Value = serde_json::from_str(&docker("monitoring/grafana/dashboards/stakehold.json")).expect("JSON");
    let provisioned = docker("monitoring/grafana/provisioning/datasources/prometheus.yml");
    let queries = queries(&dashboard);
    assert!(queries.len() >= 15, "{queries:?}");
    for (title, source, expression) in queries {
        assert!(provisioned.contains(&format!("uid: {source}\n")), "“{title}” asks {source}, which is not provisioned");
        assert_printed(&title, &expression, &printed);
    }
    let alerts = alerts(&docker("monitoring/alerts.yml"));
    assert!(alerts.len() >= 5, "{alerts:?}");
    for (name, expression) in alerts {
        assert_printed(&name, &expression, &printed);
    }
    assert_histograms_are_whole(&text);
}

#[tokio::test]
#[ignore = "needs promtool and curl; `.ci/run deploy` installs them"]
async fn promtool_accepts_the_metrics_and_the_alerts_fire() {
    let cluster = Cluster::start(program(), 1, &[]).await.expect("it starts");
    let run = |command: &mut Command| {
        let output = command.output().expect("it is installed");
        assert!(output.status.success(), "{command:?}: {output:?}");
    };
    let (url, scraped) =
        (format!("{}/metrics", cluster.target().http), tempfile::NamedTempFile::new().expect("a file"));
    run(Command::new("curl").args(["-fsS", "-m", "40", "-H", "Accept: text/plain", &url, "-o"]).arg(scraped.path()));
    run(Command::new("promtool").args(["check", "metrics"]).stdin(scraped.reopen().expect("the file")));
    let cases = concat!(env!("CARGO_MANIFEST_DIR"), "/../docker/monitoring/alerts.test.yml");
    run(Command::new("promtool").args(["test", "rules", cases]));
}

/// Prometheus computes quantiles only if a histogram's last bucket is `+Inf`.
fn assert_histograms_are_whole(text: &str) {
    let counts: Vec<&str> = text.lines().filter(|line| line.contains("_seconds_count")).collect();
    assert!(counts.len() >= 2, "requests and commits are timed: {text}");
    for line in counts {
        let (name, labels, count) = sample(line);
        let buckets = format!("{}_bucket{{", name.strip_suffix("_count").expect("it was looked for"));
        let last = text.lines().rfind(|line| line.starts_with(&buckets) && line.contains(labels));
        let last = last.unwrap_or_else(|| panic!("{line} has no buckets"));
        assert!(last.contains("le=\"+Inf\""), "{last}");
        assert_eq!(sample(last).2, count, "all are in the last bucket of {line}");
    }
}

#[test]
fn compose_gives_prometheus_its_alerts() {
    let (prometheus, compose) = (docker("monitoring/prometheus.yml"), docker("compose.yml"));
    assert!(prometheus.contains("rule_files: [alerts.yml]"), "the alerts are read");
    for file in ["prometheus.yml", "alerts.yml"] {
        assert!(compose.contains(&format!("./monitoring/{file}:/etc/prometheus/{file}")), "{file} is where it is read");
    }
}

#[test]
fn queries_and_samples_are_parsed() {
    let (metrics, labels) =
        names("histogram_quantile(0.5, sum by (le, x) (rate(a_bucket{y=\"z(\"}[30s]))) + 2 * b unless c");
    assert_eq!((metrics.join(" "), labels.join(" ")), ("a_bucket b c".into(), "le x".into()));
    let printed = printed("# HELP a b\na{cell=\"0\",queue=\"x\"} 1\nb 2\n# EOF\n");
    assert_eq!(printed.keys().map(String::as_str).collect::<Vec<_>>(), ["a", "b"]);
    assert_eq!(printed["a"], ["cell".to_owned(), "queue".to_owned()].into());
}
