//! Runs a local cluster of real processes for the benchmark, the embedded replay and the integration tests.
//!
//! The harness runs the program's own `init` and `serve`. It relies only on their command lines, their environment
//! variables and the files that `init` writes.

mod usage;

use std::{
    fs, io,
    net::SocketAddr,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::Duration,
};

use tokio::time::{Instant, sleep, timeout};

use crate::{
    client::{HttpClient, Target, target::NodeAddress},
    protocol::endpoints,
};

pub use self::usage::Usage;
#[doc(inline)]
pub use crate::sys::ports::Ports;

/// How long a node may take to become ready.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
const READY_POLL: Duration = Duration::from_millis(25);
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a node may take to drain before it is killed.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(20);
/// Prefix of the environment variables that override settings.
const PREFIX: &str = "STAKEHOLD_";
/// In the value of a setting, stands for each node's [spare address](Node::spare).
pub const SPARE_ADDRESS: &str = "{spare}";
/// The setting with which the HTTP API has TLS.
pub const TLS: (&str, &str) = ("TLS_HTTP", "true");

#[derive(Debug, thiserror::Error)]
pub enum HarnessError {
    #[error("{what}: {source}.")]
    Io { what: String, source: io::Error },
    #[error("`{command}` failed with {status}: {output}")]
    Init { command: String, status: String, output: String },
    #[error("Node {node} ended while it was starting; the last lines of {log}: {tail}", log = .log.display())]
    Ended { node: usize, log: PathBuf, tail: String },
    #[error("Node {node} was not ready after {} s; see {log}.", READY_TIMEOUT.as_secs(), log = .log.display())]
    NotReady { node: usize, log: PathBuf },
}

fn io_error(what: impl Into<String>) -> impl FnOnce(io::Error) -> HarnessError {
    let what = what.into();
    move |source| HarnessError::Io { what, source }
}

/// The fields of `init --json` that the harness needs.
#[derive(serde::Deserialize)]
struct InitOutput {
    operator_token: String,
    ca: PathBuf,
    /// Programs without shared groups report neither number.
    #[serde(default)]
    cells: u16,
    #[serde(default)]
    groups: u16,
    nodes: Vec<InitNode>,
}

#[derive(serde::Deserialize)]
struct InitNode {
    config: PathBuf,
}

/// The shape of a new cluster. `None` selects the default of `init`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Layout {
    pub nodes: usize,
    pub cells: Option<u16>,
    pub groups: Option<u16>,
}

/// One node's process and addresses.
#[derive(Debug)]
pub struct Node {
    config: PathBuf,
    log: PathBuf,
    pub http: SocketAddr,
    pub quic: SocketAddr,
    child: Option<Child>,
    /// Reserves the addresses, even while the node is down.
    ports: Ports,
}

impl Node {
    /// A third reserved address.
    pub fn spare(&self) -> SocketAddr {
        self.ports.address(2)
    }

    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    pub fn usage(&self) -> Option<Usage> {
        Usage::of(self.pid()?)
    }

    /// The path of the node's log file.
    pub fn log(&self) -> &Path {
        &self.log
    }
}

/// A cluster in a temporary directory. Dropping it kills the nodes and removes the directory.
#[derive(Debug)]
pub struct Cluster {
    program: PathBuf,
    /// Further settings for every node: `(NAME_WITHOUT_PREFIX, value)`.
    settings: Vec<(String, String)>,
    nodes: Vec<Node>,
    cells: u16,
    groups: u16,
    token: String,
    ca_pem: String,
    // Declared last, so that the nodes are dropped before their files.
    directory: tempfile::TempDir,
}

impl Cluster {
    /// Founds a cluster with `program` and waits until all nodes are ready. `settings` are environment variables
    /// without their `STAKEHOLD_` prefix.
    ///
    /// # Errors
    /// If `init` fails, no ports are free, or a node does not become ready.
    pub async fn start(program: &Path, nodes: usize, settings: &[(&str, &str)]) -> Result<Cluster, HarnessError> {
        Self::start_with_cells(program, nodes, None, settings).await
    }

    /// Like [`start`](Self::start), but can override the number of cells.
    ///
    /// # Errors
    /// As [`start`](Self::start).
    pub async fn start_with_cells(
        program: &Path,
        nodes: usize,
        cells: Option<u16>,
        settings: &[(&str, &str)],
    ) -> Result<Cluster, HarnessError> {
        Self::start_with_layout(program, Layout { nodes, cells, groups: None }, settings).await
    }

    /// Like [`start`](Self::start), but can override the numbers of cells and Raft groups.
    ///
    /// # Errors
    /// As [`start`](Self::start).
    pub async fn start_with_layout(
        program: &Path,
        Layout { nodes, cells, groups }: Layout,
        settings: &[(&str, &str)],
    ) -> Result<Cluster, HarnessError> {
        let directory = tempfile::Builder::new()
            .prefix("stakehold-")
            .tempdir()
            .map_err(io_error("no directory for the cluster could be made"))?;
        let ports = (0..nodes).map(|_| Ports::reserve()).collect::<io::Result<Vec<_>>>();
        let ports = ports.map_err(io_error("no free ports could be had"))?;
        let founded = directory.path().join("cluster");
        let mut init = Command::new(program);
        init.args(["init", "--json", "--dir"]).arg(&founded).arg("--nodes").arg(nodes.to_string());
        if let Some(cells) = cells {
            init.arg("--cells").arg(cells.to_string());
        }
        if let Some(groups) = groups {
            init.arg("--groups").arg(groups.to_string());
        }
        let output = init.output().map_err(io_error(format!("{} cannot be run", program.display())))?;
        if !output.status.success() {
            return Err(HarnessError::Init {
                command: format!("{init:?}"),
                status: output.status.to_string(),
                output: String::from_utf8_lossy(&output.stderr).into_owned(),
            });
        }
        let made: InitOutput = serde_json::from_slice(&output.stdout).map_err(|error| HarnessError::Init {
            command: format!("{init:?}"),
            status: format!("an answer that is not as agreed ({error})"),
            output: String::from_utf8_lossy(&output.stdout).into_owned(),
        })?;
        let nodes = ports
            .into_iter()
            .enumerate()
            .map(|(n, ports)| Node {
                config: made.nodes.get(n).map(|node| node.config.clone()).unwrap_or_default(),
                log: directory.path().join(format!("node{}.log", n + 1)),
                http: ports.address(0),
                quic: ports.address(1),
                child: None,
                ports,
            })
            .collect();
        let settings = settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let ca_pem = fs::read_to_string(&made.ca).map_err(io_error(format!("{} cannot be read", made.ca.display())))?;
        let InitOutput { operator_token: token, cells, groups, .. } = made;
        let mut cluster =
            Cluster { program: program.to_owned(), settings, nodes, cells, groups, token, ca_pem, directory };
        cluster.launch_all().await?;
        Ok(cluster)
    }

    /// Changes a setting for all nodes that are launched from now on.
    pub fn set(&mut self, name: &str, value: &str) {
        self.settings.retain(|(set, _)| set != name);
        self.settings.push((name.into(), value.into()));
    }

    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// The number of cells, or 0 if the program is too old to report it.
    pub fn cells(&self) -> u16 {
        self.cells
    }

    /// The number of Raft groups, or 0 if the program is too old to report it.
    pub fn groups(&self) -> u16 {
        self.groups
    }

    /// The cluster's addresses, with the operator's token.
    pub fn target(&self) -> Target {
        let nodes: Vec<NodeAddress> = (1..)
            .zip(&self.nodes)
            .map(|(id, node)| NodeAddress { id, http: self.url(node), quic: node.quic.to_string() })
            .collect();
        Target {
            http: nodes[0].http.clone(),
            quic: Some(nodes[0].quic.clone()),
            token: Some(self.token.clone()),
            ca_pem: Some(self.ca_pem.clone()),
            accounts: Vec::new(),
            nodes,
        }
    }

    fn url(&self, node: &Node) -> String {
        let has_tls = self.settings.iter().any(|(name, value)| (name.as_str(), value.as_str()) == TLS);
        format!("{}://{}", if has_tls { "https" } else { "http" }, node.http)
    }

    /// Probes on a new connection, so that none stays open while the node is drained or measured.
    async fn is_ready(&self, node: &Node) -> bool {
        let target = Target { http: self.url(node), ca_pem: Some(self.ca_pem.clone()), ..Target::default() };
        let Ok(client) = HttpClient::new(&target) else { return false };
        matches!(timeout(PROBE_TIMEOUT, client.fetch(endpoints::node::READYZ)).await, Ok(Ok(_)))
    }

    /// The directory that `init` filled.
    pub fn founded(&self) -> PathBuf {
        self.directory.path().join("cluster")
    }

    /// A node's data directory.
    pub fn data(&self, n: usize) -> PathBuf {
        self.founded().join(format!("n{}", n + 1)).join("data")
    }

    /// Keeps the directory for inspection after this is dropped, and returns its path.
    pub fn keep(&mut self) -> PathBuf {
        self.directory.disable_cleanup(true);
        self.directory.path().to_owned()
    }

    /// Starts a node's process without waiting for it. Does nothing if the node is running.
    ///
    /// # Errors
    /// If the process cannot be started.
    pub fn launch(&mut self, n: usize) -> Result<(), HarnessError> {
        let mut command = Command::new(&self.program);
        command.arg("serve").arg("--config").arg(&self.nodes[n].config);
        for (k, peer) in self.nodes.iter().enumerate() {
            command.env(format!("{PREFIX}PEERS_N{}", k + 1), peer.quic.to_string());
        }
        let node = &mut self.nodes[n];
        if node.child.is_some() {
            return Ok(());
        }
        let log = fs::OpenOptions::new().create(true).append(true).open(&node.log);
        let log = log.map_err(io_error(format!("{} cannot be written", node.log.display())))?;
        let errors = log.try_clone().map_err(io_error("a file handle could not be had"))?;
        let expand = |value: &str| value.replace(SPARE_ADDRESS, &node.spare().to_string());
        command
            // An inherited value would give all nodes the same data directory.
            .env_remove(format!("{PREFIX}DATA"))
            .env(format!("{PREFIX}LISTEN_HTTP"), node.http.to_string())
            .env(format!("{PREFIX}LISTEN_QUIC"), node.quic.to_string())
            .envs(self.settings.iter().map(|(name, value)| (format!("{PREFIX}{name}"), expand(value))))
            .stdin(Stdio::null())
            .stdout(log)
            .stderr(errors);
        node.child = Some(command.spawn().map_err(io_error(format!("node {} cannot be started", n + 1)))?);
        Ok(())
    }

    /// Starts every node that does not run, and waits until all are ready.
    ///
    /// # Errors
    /// As [`launch`](Self::launch) and [`wait_ready`](Self::wait_ready).
    pub async fn launch_all(&mut self) -> Result<(), HarnessError> {
        for n in 0..self.nodes.len() {
            self.launch(n)?;
        }
        for n in 0..self.nodes.len() {
            self.wait_ready(n).await?;
        }
        Ok(())
    }

    /// Waits until a node's `/readyz` succeeds.
    ///
    /// # Errors
    /// If the node exits first, or the wait times out.
    pub async fn wait_ready(&mut self, n: usize) -> Result<(), HarnessError> {
        let deadline = Instant::now() + READY_TIMEOUT;
        loop {
            let node = &mut self.nodes[n];
            if let Some(Ok(Some(_))) = node.child.as_mut().map(Child::try_wait) {
                node.child = None;
                let text = fs::read_to_string(&node.log).unwrap_or_default();
                let lines: Vec<&str> = text.lines().collect();
                let tail = lines[lines.len().saturating_sub(5)..].join(" | ");
                return Err(HarnessError::Ended { node: n + 1, log: node.log.clone(), tail });
            }
            let node = &self.nodes[n];
            if self.is_ready(node).await {
                return Ok(());
            }
            if Instant::now() > deadline {
                return Err(HarnessError::NotReady { node: n + 1, log: node.log.clone() });
            }
            sleep(READY_POLL).await;
        }
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub fn kill(&mut self, n: usize) {
        if let Some(mut child) = self.nodes[n].child.take() {
            // If the process has already exited, it only needs reaping.
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// Pauses the process with SIGSTOP.
    pub fn freeze(&self, n: usize) {
        self.signal(n, rustix::process::Signal::STOP);
    }

    /// Resumes the process with SIGCONT.
    pub fn thaw(&self, n: usize) {
        self.signal(n, rustix::process::Signal::CONT);
    }

    /// Sends SIGTERM, and kills the node if it does not drain in time. Returns whether it exited cleanly.
    pub async fn stop(&mut self, n: usize) -> bool {
        self.signal(n, rustix::process::Signal::TERM);
        let deadline = Instant::now() + DRAIN_TIMEOUT;
        while Instant::now() < deadline {
            match self.nodes[n].child.as_mut().map(Child::try_wait) {
                None => return true,
                Some(Ok(Some(status))) => {
                    self.nodes[n].child = None;
                    return status.success();
                }
                Some(_) => sleep(READY_POLL).await,
            }
        }
        self.kill(n);
        false
    }

    fn signal(&self, n: usize, signal: rustix::process::Signal) {
        let pid = self.nodes[n].pid().and_then(|pid| rustix::process::Pid::from_raw(pid.cast_signed()));
        if let Some(pid) = pid {
            // The child has not been reaped, so its pid cannot have been reused.
            let _ = rustix::process::kill_process(pid, signal);
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for n in 0..self.nodes.len() {
            self.kill(n);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    /// A fake program: `init` prints a fixed result, and `serve` runs the given shell commands.
    fn program(directory: &Path, serve: &str) -> PathBuf {
        let path = directory.join("program");
        let made =
            r#"{"operator_token":"sh_op_x","ca":"/dev/null","nodes":[{"config":"a"},{"config":"b"},{"config":"c"}]}"#;
        let script = format!("#!/bin/sh\nif [ $1 = init ]; then echo '{made}'; exit 0; fi\n{serve}\n");
        fs::write(&path, script).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
        path
    }

    #[tokio::test]
    async fn an_early_exit_is_reported_with_the_log_tail() {
        let directory = tempfile::tempdir().unwrap();
        let program = program(directory.path(), "echo $STAKEHOLD_LISTEN_HTTP >&2; echo the port is taken >&2; exit 1");
        let error = Cluster::start(&program, 3, &[]).await.unwrap_err().to_string();
        assert!(
            error.contains("Node 1 ended") && error.contains("127.0.0.1") && error.contains("port is taken"),
            "{error}"
        );
    }

    #[tokio::test]
    async fn a_failed_init_is_reported_with_its_reason() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("program");
        fs::write(&path, "#!/bin/sh\necho no space >&2; exit 3\n").unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
        let error = Cluster::start(&path, 3, &[]).await.unwrap_err().to_string();
        assert!(error.contains("no space") && error.contains("init"), "{error}");
    }
}
