//! `stakehold found`, on nodes that have their files from `init` and empty volumes.

use std::{fs, process::Command};

use serde_json::json;

use crate::support::{PROGRAM, eventually, load::open_account, site::Site};

/// Whether the command succeeded, and all that it printed.
fn found(site: &Site, nodes: &[u16], token: &str, timeout: &str) -> (bool, String) {
    let seeds: Vec<String> = nodes.iter().map(|node| site.api(*node).url).collect();
    let mut found = site.client(1, &["found", "--timeout", timeout, "--seeds", &seeds.join(",")]);
    let output = found.env("STAKEHOLD_TOKEN", token).output().unwrap();
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

fn start_empty(site: &mut Site, node: u16) {
    site.kill(node);
    fs::remove_dir_all(site.path(format!("n{node}/data"))).unwrap();
    site.launch(node);
}

#[tokio::test]
#[ignore = "slow"]
async fn empty_nodes_are_founded_once_and_two_wiped_ones_found_nothing() {
    let mut init = Command::new(PROGRAM);
    init.arg("init");
    let (mut site, _) = Site::write(init, 3, &[]).await;
    let token = site.operator_token().to_owned();
    [1, 2].into_iter().for_each(|node| start_empty(&mut site, node));
    let says = |(is_success, text): (bool, String), expected: (bool, &str)| {
        assert!(is_success == expected.0 && text.contains(expected.1), "{text}");
    };
    says(found(&site, &[1, 2, 3], &token, "2s"), (false, "nothing was founded"));
    start_empty(&mut site, 3);
    says(found(&site, &[1, 2], &token, "4m"), (false, "lacks the founder n3"));
    says(found(&site, &[1, 2, 3], "another", "4m"), (false, "token that `stakehold init` printed"));
    says(found(&site, &[1, 2, 3], &token, "4m"), (true, "is founded on 3 nodes"));
    let is_caught_up =
        async |site: &Site, node| site.api(node).send("GET", "/readyz?caught_up=1", &json!({})).await.0 == 200;
    for node in 1..=3 {
        eventually("a founder has caught up", async || is_caught_up(&site, node).await).await;
    }
    open_account(&site.api(1), 1).await;

    start_empty(&mut site, 3);
    eventually("the wiped node has caught up", async || is_caught_up(&site, 3).await).await;
    site.kill(1);
    assert_eq!(site.api(3).get("/v1/accounts/1").await["available"], 1_000_000_000, "it votes by then");
    site.kill(3);
    [1, 3].into_iter().for_each(|node| start_empty(&mut site, node));
    // The message may name a wiped node that has begun to copy from n2.
    says(found(&site, &[1, 2, 3], &token, "4m"), (true, "has its data. Nothing was changed"));
    assert_eq!(site.api(1).send("POST", "/v1/founding/commit", &json!({})).await.0, 409);
    assert!(!is_caught_up(&site, 1).await);
}
