//! The backup under load, to SeaweedFS on loopback.

use std::{
    fs,
    process::{Command, Stdio},
};

use serde_json::json;
use stakehold_tools::tools::harness::Ports;

use crate::{
    backup::continuous::back_up_and_restore,
    support::{
        eventually,
        store::{Running, Store, failure},
    },
};

#[tokio::test]
#[ignore = "needs `weed` of SeaweedFS; `.ci/run deploy` installs it"]
async fn a_bucket_restores_every_bet_after_kills_and_moves() {
    let (directory, ports) = (tempfile::tempdir().unwrap(), [(); 4].map(|()| Ports::reserve().unwrap()));
    let identity =
        json!({"name": "test", "credentials": [{"accessKey": "key", "secretKey": "secret"}], "actions": ["Admin"]});
    let config = directory.path().join("s3.json");
    fs::write(&config, json!({"identities": [identity]}).to_string()).unwrap();
    let mut weed = Command::new("weed");
    weed.args([
        "server",
        "-ip=127.0.0.1",
        "-ip.bind=127.0.0.1",
        "-master.telemetry=false",
        "-s3",
        "-s3.port.iceberg=0",
    ]);
    weed.args(["-master.volumeSizeLimitMB=64", "-volume.max=32", "-volume.minFreeSpace=0"]);
    weed.arg(format!("-dir={}", directory.path().display())).arg(format!("-s3.config={}", config.display()));
    for (server, ports) in ["master", "volume", "filer", "s3"].iter().zip(&ports) {
        weed.args([format!("-{server}.port={}", ports.first()), format!("-{server}.port.grpc={}", ports.first() + 1)]);
    }
    let _weed = Running(weed.current_dir(&directory).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
    let endpoint = format!("http://{}", ports[3].address(0));
    eventually("the bucket is created", async || {
        let mut curl = Command::new("curl");
        curl.args([
            "--fail",
            "--noproxy",
            "*",
            "--aws-sigv4",
            "aws:amz:us-east-1:s3",
            "--user",
            "key:secret",
            "-X",
            "PUT",
        ]);
        curl.arg(format!("{endpoint}/backups")).output().unwrap().status.success()
    })
    .await;
    let store = |secret: &str| {
        let environment =
            [("AWS_ACCESS_KEY_ID", "key"), ("AWS_SECRET_ACCESS_KEY", secret), ("AWS_ENDPOINT_URL", &endpoint)];
        Store {
            url: "s3://backups/one/two".into(),
            environment: environment.map(|(name, value)| (name, value.into())).into(),
        }
    };
    back_up_and_restore(&store("secret")).await;
    assert!(store("secret").json("backup prune --keep 1s")["objects"].as_u64() > Some(0));
    store("secret").json("backup verify");
    let refused = failure(&mut store("mistyped").command("backup list"));
    assert!(refused.contains("403") && !refused.contains("mistyped"), "{refused}");
}
