//! The directories and processes of the nodes that the autoscaler started.
//!
//! ```text
//! DIR/autoscale.lock       locked by the autoscaler
//! DIR/cluster              the id of the cluster that its nodes belong to
//! DIR/NAME/autoscale.json  marks a node as its own; written before the first start
//! DIR/NAME/running.lock    locked by the node's process, which has it as standard input
//! DIR/NAME/serve.log       the node's log, and serve.log.1 the part before
//! DIR/NAME/...             what `serve --join-file` writes
//! ```
//!
//! The lock tells whether a node runs, even if an earlier autoscaler started it. No process is ever signalled: a node
//! exits by itself once it is removed.

use std::{
    ffi::OsString,
    fs::{self, File, TryLockError},
    io::{self, Read as _, Seek as _},
    net::{IpAddr, SocketAddr, TcpListener, UdpSocket},
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process::{Child, Command},
};

use serde::{Deserialize, Serialize};
use stakehold_raft::topology::{NodeRole, NodeState};

use crate::{protocol::json::members::Members, sys::files};

const RECORD: &str = "autoscale.json";
const RUNNING: &str = "running.lock";
const CONFIG: &str = "node.toml";
const TOKEN: &str = "join.token";
const LOG: &str = "serve.log";
const LOG_BYTES_MAX: u64 = 16 << 20;
const LAST_LINE_BYTES_MAX: u64 = 1_000;
/// Ports that are tried from each first port.
const PORTS_MAX: usize = 1_000;

/// How nodes are started.
#[derive(Debug)]
pub struct Launch {
    pub program: PathBuf,
    pub host: IpAddr,
    pub first_http_port: u16,
    pub first_quic_port: u16,
    /// Further arguments of `serve`.
    pub flags: Vec<OsString>,
}

#[derive(Debug)]
pub struct Site {
    dir: PathBuf,
    launch: Launch,
    /// Kept only to be reaped.
    children: Vec<Child>,
    _lock: File,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct LocalNode {
    pub name: String,
    pub role: NodeRole,
    zone: String,
    host: IpAddr,
    pub http_port: u16,
    quic_port: u16,
    #[serde(skip)]
    dir: PathBuf,
    /// `None` until its join has ended.
    #[serde(skip)]
    pub id: Option<u16>,
    #[serde(skip)]
    pub is_running: bool,
}

impl Site {
    /// Creates and locks the directory.
    pub fn open(dir: &Path, launch: Launch) -> io::Result<Self> {
        files::make_dir(dir).map_err(at(dir))?;
        let in_use = || io::Error::other(format!("Another `stakehold autoscale` uses {}", dir.display()));
        let lock = try_lock(&dir.join("autoscale.lock"))?.ok_or_else(in_use)?;
        Ok(Self { dir: dir.into(), launch, children: Vec::new(), _lock: lock })
    }

    /// Records the cluster. Fails if the directory has nodes of another, whose numbers would mean other members.
    pub(super) fn claim(&self, cluster: &str) -> io::Result<()> {
        let path = self.dir.join("cluster");
        match files::read(&path).map_err(at(&path))? {
            Some(known) if known.trim_ascii() == cluster.as_bytes() => Ok(()),
            _ if self.node_dirs()?.is_empty() => {
                files::replace(&path, cluster.as_bytes(), files::PUBLIC).map_err(at(&path))
            }
            _ => Err(io::Error::other(format!(
                "{} holds nodes of another cluster; give another --dir or --target",
                self.dir.display()
            ))),
        }
    }

    pub(super) fn node_count(&self) -> usize {
        self.node_dirs().map_or(0, |dirs| dirs.len())
    }

    fn node_dirs(&self) -> io::Result<Vec<PathBuf>> {
        let names = files::list(&self.dir).map_err(at(&self.dir))?.unwrap_or_default();
        Ok(names.iter().map(|name| self.dir.join(name)).filter(|dir| dir.join(RECORD).exists()).collect())
    }

    /// Reads all nodes. Also reaps ended processes, rotates long logs and deletes spent tokens.
    pub(super) fn scan(&mut self) -> io::Result<Vec<LocalNode>> {
        self.children.retain_mut(|child| matches!(child.try_wait(), Ok(None)));
        let nodes: Vec<LocalNode> = self.node_dirs()?.into_iter().map(LocalNode::read).collect::<io::Result<_>>()?;
        for node in &nodes {
            if let Err(error) = node.tidy() {
                tracing::debug!(name = node.name, %error, "a node's directory was not tidied");
            }
        }
        Ok(nodes)
    }

    /// Gives a new node a directory, and ports that are free and not those of `others`, which may be stopped.
    pub(super) fn create(
        &self,
        name: String,
        role: NodeRole,
        zone: String,
        others: &[LocalNode],
    ) -> io::Result<LocalNode> {
        let Launch { host, first_http_port, first_quic_port, .. } = self.launch;
        let is_free = |&(http, quic): &(u16, u16)| {
            others.iter().all(|other| other.http_port != http && other.quic_port != quic)
                && TcpListener::bind((host, http)).is_ok()
                && UdpSocket::bind((host, quic)).is_ok()
        };
        let mut ports = (first_http_port..=u16::MAX).zip(first_quic_port..=u16::MAX).take(PORTS_MAX);
        let (http_port, quic_port) = ports.find(is_free).ok_or_else(|| {
            io::Error::other(format!("No ports can be bound on {host}; check --host, --http-port and --quic-port"))
        })?;
        let dir = self.dir.join(&name);
        let node = LocalNode { name, role, zone, host, http_port, quic_port, dir, id: None, is_running: false };
        files::make_dir(&node.dir)
            .and_then(|()| files::replace(&node.dir.join(RECORD), &serde_json::to_vec(&node)?, files::PUBLIC))
            .map_err(at(&node.dir))?;
        Ok(node)
    }

    /// Starts the node unless it runs. One that has not joined needs a token.
    pub(super) fn start(&mut self, node: &LocalNode, token: Option<&str>) -> io::Result<()> {
        let Some(running) = try_lock(&node.dir.join(RUNNING))? else { return Ok(()) };
        let mut serve = Command::new(&self.launch.program);
        serve.arg("serve").arg("--config").arg(node.dir.join(CONFIG)).args(&self.launch.flags);
        for (flag, port) in [("--listen-http", node.http_port), ("--listen-quic", node.quic_port)] {
            serve.args([flag, &SocketAddr::new(node.host, port).to_string()]);
        }
        if let Some(token) = token {
            let file = node.dir.join(TOKEN);
            files::replace(&file, token.as_bytes(), files::SECRET).map_err(at(&file))?;
            serve.arg("--join-file").arg(file).args(["--name", &node.name]).arg(format!("--zone={}", node.zone));
            serve.args((node.role == NodeRole::Edge).then_some("--edge"));
        }
        // These hold the operator's token, and STAKEHOLD_DATA would give all nodes one directory.
        for (name, _) in std::env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"STAKEHOLD_")) {
            serve.env_remove(name);
        }
        let log = File::options().create(true).append(true).open(node.dir.join(LOG)).map_err(at(&node.dir))?;
        // Its own process group keeps the terminal's Ctrl-C from it.
        serve.stdin(running).stdout(log.try_clone()?).stderr(log).process_group(0);
        self.children.push(serve.spawn().map_err(at(&self.launch.program))?);
        Ok(())
    }

    /// Deletes the directory of a node that does not run and is no member.
    pub(super) fn delete(&self, node: &LocalNode) -> io::Result<()> {
        // The record goes last, so that an interrupted deletion is repeated.
        let delete = || {
            files::remove(&node.dir.join("founding.json"))?;
            for entry in fs::read_dir(&node.dir)? {
                match entry? {
                    entry if entry.file_type()?.is_dir() => fs::remove_dir_all(entry.path())?,
                    entry if entry.file_name() != RECORD => fs::remove_file(entry.path())?,
                    _ => {}
                }
            }
            fs::remove_dir_all(&node.dir)
        };
        delete().map_err(at(&node.dir))
    }
}

impl LocalNode {
    fn read(dir: PathBuf) -> io::Result<Self> {
        let is_running = try_lock(&dir.join(RUNNING))?.is_none();
        let (record, config) = (dir.join(RECORD), dir.join(CONFIG));
        let node: Self =
            fs::read(&record).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)).map_err(at(&record))?;
        let read_id = || {
            let table: toml::Table = fs::read_to_string(&config)?.parse().map_err(io::Error::other)?;
            let id = table.get("node").and_then(|id| id.as_integer()?.try_into().ok());
            id.ok_or_else(|| io::Error::other("it has no `node`"))
        };
        // A join writes the founding record last.
        let id = dir.join("founding.json").try_exists()?.then(read_id).transpose().map_err(at(&config))?;
        Ok(Self { dir, id, is_running, ..node })
    }

    /// The list omits nodes that were removed long ago, and those that joined after it was made.
    pub fn is_removed_from(&self, members: &Members) -> bool {
        self.id.is_some_and(|id| match members.node(id) {
            Some(member) => member.state == NodeState::Removed,
            None => members.nodes.iter().any(|member| member.node > id),
        })
    }

    /// Empty if there is none.
    pub fn last_log_line(&self) -> String {
        let mut end = Vec::new();
        let _ = File::open(self.dir.join(LOG)).and_then(|mut log| {
            log.seek(io::SeekFrom::Start(log.metadata()?.len().saturating_sub(LAST_LINE_BYTES_MAX)))?;
            log.take(LAST_LINE_BYTES_MAX).read_to_end(&mut end)
        });
        String::from_utf8_lossy(&end).lines().next_back().unwrap_or_default().to_owned()
    }

    fn tidy(&self) -> io::Result<()> {
        let (token, log) = (self.dir.join(TOKEN), self.dir.join(LOG));
        if self.id.is_some() && token.exists() {
            files::remove(&token)?;
        }
        if fs::metadata(&log)?.len() > LOG_BYTES_MAX {
            // The node keeps the file open, and appends.
            fs::copy(&log, self.dir.join(format!("{LOG}.1")))?;
            File::create(&log)?;
        }
        Ok(())
    }
}

/// `None` if another process has the lock.
fn try_lock(path: &Path) -> io::Result<Option<File>> {
    let file = File::options().create(true).read(true).append(true).open(path).map_err(at(path))?;
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(at(path)(error)),
    }
}

/// Adds the path to an error.
fn at(path: &Path) -> impl FnOnce(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{} cannot be used: {error}", path.display()))
}
