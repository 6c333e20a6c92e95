//! A backup's place, and the commands that use it.

use std::{
    path::Path,
    process::{Child, Command, Output, Stdio},
};

use serde_json::Value;
use stakehold_common::sys::world::SystemClock;
use stakehold_raft::seam::Clock as _;

use super::{PROGRAM, eventually, site::Site};

pub struct Store {
    pub url: String,
    pub environment: Vec<(&'static str, String)>,
}

/// A process that is killed when this is dropped.
pub struct Running(pub Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub fn now_ms() -> u64 {
    SystemClock::default().now_ms()
}

/// Standard output of a command that succeeds.
pub fn success(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Standard error of a command that fails.
pub fn failure(command: &mut Command) -> String {
    let Output { status, stdout, stderr } = command.output().unwrap();
    assert_eq!(status.code(), Some(1), "{command:?}: {}", String::from_utf8_lossy(&stdout));
    String::from_utf8(stderr).unwrap()
}

/// Waits until the cluster reports that all which was acknowledged so far can be restored.
pub async fn until_restorable(site: &Site, via: u16) {
    let (api, now) = (site.api(via), now_ms());
    let is_reported = async || api.get("/v1/cluster").await["backup"]["restorable_at"].as_u64() > Some(now);
    eventually("the backup catches up", is_reported).await;
}

impl Store {
    pub fn directory(path: &Path) -> Self {
        Self { url: path.to_str().unwrap().into(), environment: Vec::new() }
    }

    /// The program with these words, followed by the store's URL.
    pub fn command(&self, words: &str) -> Command {
        let mut command = Command::new(PROGRAM);
        command.args(words.split(' ')).arg(&self.url).envs(self.environment.clone()).stdin(Stdio::null());
        command
    }

    pub fn json(&self, words: &str) -> Value {
        serde_json::from_str(&success(self.command(words).arg("--json"))).unwrap()
    }

    pub fn shipper(&self, site: &Site, flags: &[&str]) -> Command {
        let mut command = site.client(site.running()[0], &["backup", "run", &self.url]);
        command
            .args(flags)
            .args(self.url.starts_with("s3://").then_some("--unencrypted"))
            .envs(self.environment.clone());
        command
    }

    pub fn ship(&self, site: &Site, flags: &[&str]) -> Running {
        Running(self.shipper(site, flags).spawn().unwrap())
    }

    /// Restores and starts a cluster. Also returns the restore's report.
    pub async fn restore(&self, nodes: u16, flags: &[&str]) -> (Site, Value) {
        let mut restore = self.command("restore");
        restore.args(flags);
        let (mut site, made) = Site::write(restore, nodes, &[]).await;
        site.start().await;
        (site, made["restore"].clone())
    }
}
