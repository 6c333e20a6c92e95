//! Runs each node of `dev` on its own thread and runtime, and stops and starts nodes for the operator. Dropping a
//! runtime ends all of a node's tasks at once, as a crash does.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use hyper::StatusCode;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;
use tracing::subscriber::NoSubscriber;

use crate::{
    config::Config,
    frontend::service::dev::{ControlRequest, NodeCommand, NodeControl},
    protocol::{json::dev::DevNode, problem::Problem},
    server::{
        logging,
        node::{Node, StartError},
    },
    sys::{signals::Leave, world::on_runtime},
};

/// Time for a node that stops itself to send its answer.
const ANSWER_TIME: Duration = Duration::from_millis(250);
/// Further commands wait in their handlers.
const QUEUED_MAX: usize = 16;

/// Owns the nodes. It runs one command at a time, so concurrent stops cannot take the quorum.
pub struct Supervisor {
    members: Vec<Member>,
    requests: mpsc::Receiver<ControlRequest>,
    leave: Leave,
}

struct Member {
    config: Config,
    control: NodeControl,
    thread: Option<NodeThread>,
    /// Set by its thread once it has been decommissioned.
    is_removed: Arc<AtomicBool>,
}

struct NodeThread {
    crash: CancellationToken,
    /// Resolves once the runtime has been dropped, and with it the ports and the data lock.
    ended: oneshot::Receiver<Result<(), String>>,
}

impl Supervisor {
    /// Starts all nodes. They drain when `leave` resolves.
    pub async fn start(configs: Vec<Config>, leave: &Leave) -> Result<Self, String> {
        let (sender, requests) = mpsc::channel(QUEUED_MAX);
        let member = |config: Config| {
            let control = NodeControl { serving: config.node.0, requests: sender.clone() };
            Member { config, control, thread: None, is_removed: Arc::default() }
        };
        let mut members: Vec<Member> = configs.into_iter().map(member).collect();
        for started in futures::future::join_all(members.iter_mut().map(|member| member.start(leave))).await {
            started?;
        }
        let mut supervisor = Self { members, requests, leave: leave.clone() };
        supervisor.forget_removed();
        Ok(supervisor)
    }

    pub fn configs(&self) -> impl Iterator<Item = &Config> {
        self.members.iter().map(|member| &member.config)
    }

    fn forget_removed(&mut self) {
        self.members.retain(|member| !member.is_removed.load(Ordering::Relaxed));
    }

    /// Serves commands until Ctrl-C, then waits for the running nodes to drain.
    pub async fn run(mut self) -> Result<(), String> {
        loop {
            tokio::select! {
                biased;
                () = self.leave.clone().asked() => break,
                Some(request) = self.requests.recv() => self.serve(request).await,
            }
        }
        drop(self.requests);
        let mut result = Ok(());
        for member in &mut self.members {
            result = result.and(member.join().await);
        }
        result
    }

    async fn serve(&mut self, ControlRequest { serving, command, reply }: ControlRequest) {
        self.forget_removed();
        let outcome = match command {
            NodeCommand::List => Ok(()),
            NodeCommand::Start(node) => self.start_node(node).await,
            NodeCommand::Stop(node) => match self.stoppable(node) {
                Ok(at) if node == u64::from(serving) => {
                    let mut nodes = self.list();
                    nodes[at].running = false;
                    let _ = reply.send(Ok(nodes));
                    tokio::time::sleep(ANSWER_TIME).await;
                    return self.members[at].crash().await;
                }
                Ok(at) => {
                    self.members[at].crash().await;
                    Ok(())
                }
                Err(problem) => Err(problem),
            },
        };
        // The client may have left.
        let _ = reply.send(outcome.map(|()| self.list()));
    }

    fn list(&self) -> Vec<DevNode> {
        let view = |member: &Member| DevNode {
            node: member.config.node.0,
            running: member.is_running(),
            http: url(&member.config),
        };
        self.members.iter().map(view).collect()
    }

    fn index_of(&self, node: u64) -> Result<usize, Problem> {
        self.members.iter().position(|member| u64::from(member.config.node.0) == node).ok_or_else(|| {
            let nodes = Vec::from_iter(self.configs().map(|config| config.node.to_string())).join(", ");
            let message = format!("There is no node {node} in this process; it has {nodes}.");
            Problem::new(StatusCode::NOT_FOUND, "NOT_FOUND", message)
        })
    }

    /// The node's index, if stopping it leaves a quorum.
    fn stoppable(&self, node: u64) -> Result<usize, Problem> {
        let at = self.index_of(node)?;
        match self.members.iter().find(|member| !member.is_running()) {
            Some(stopped) if self.members[at].is_running() => {
                let other = stopped.config.node.0;
                let message = format!("The cluster needs two of three nodes; start node {other} first.");
                Err(Problem::new(StatusCode::CONFLICT, "QUORUM_NEEDED", message))
            }
            _ => Ok(at),
        }
    }

    async fn start_node(&mut self, node: u64) -> Result<(), Problem> {
        let at = self.index_of(node)?;
        let started = self.members[at].start(&self.leave).await;
        started.map_err(|reason| Problem::new(StatusCode::CONFLICT, "START_FAILED", reason))
    }
}

impl Member {
    fn is_running(&self) -> bool {
        self.thread.as_ref().is_some_and(|thread| thread.ended.is_empty())
    }

    /// Returns once the node listens.
    async fn start(&mut self, leave: &Leave) -> Result<(), String> {
        if self.is_running() {
            return Ok(());
        }
        let (config, control, leave) = (self.config.clone(), self.control.clone(), leave.clone());
        let (id, crash, is_removed) = (config.node.0, CancellationToken::new(), self.is_removed.clone());
        let ((listening, listens), (end, ended), crashed) = (oneshot::channel(), oneshot::channel(), crash.clone());
        let run = move || {
            let mut quiet = None;
            let outcome = on_runtime(async {
                let outcome =
                    crashed.run_until_cancelled(run_node(config, control, leave, listening, &is_removed)).await;
                // Tasks would otherwise report each other's end.
                quiet = Some(tracing::subscriber::set_default(NoSubscriber::default()));
                outcome
            });
            // The receiver is dropped if `dev` has already failed.
            let _ = end.send(outcome.unwrap_or(Ok(())));
        };
        let spawned = thread::Builder::new().name(format!("node-{id}")).spawn(run);
        spawned.map_err(|e| format!("A thread for node {id} cannot be started: {e}."))?;
        self.thread = Some(NodeThread { crash, ended });
        if listens.await.is_ok() { Ok(()) } else { self.join().await }
    }

    async fn crash(&mut self) {
        if let Some(thread) = self.thread.take() {
            thread.crash.cancel();
            // A node that had already failed has printed its error.
            let _ = thread.ended.await;
        }
    }

    async fn join(&mut self) -> Result<(), String> {
        let Some(thread) = self.thread.take() else { return Ok(()) };
        thread.ended.await.unwrap_or_else(|_| Err(format!("Node {} has panicked.", self.config.node.0)))
    }
}

pub fn url(config: &Config) -> String {
    format!("{}://{}", if config.tls_http { "https" } else { "http" }, config.listen_http)
}

async fn run_node(
    config: Config,
    control: NodeControl,
    leave: Leave,
    listening: oneshot::Sender<()>,
    is_removed: &AtomicBool,
) -> Result<(), String> {
    let id = config.node;
    let node = match Node::start_with(config, Some(control)).await {
        Err(StartError::Removed { .. }) => {
            is_removed.store(true, Ordering::Relaxed);
            return Ok(());
        }
        started => started.map_err(|e| e.to_string())?,
    };
    // The receiver is dropped if `dev` has already failed.
    let _ = listening.send(());
    // All nodes stop together, so suppress their log lines about losing each other.
    let mut quiet = None;
    let asked = async {
        leave.asked().await;
        quiet = Some(tracing::subscriber::set_default(NoSubscriber::default()));
    };
    node.run(asked).await.map_err(|reason| {
        logging::print_error(&format!("Node {id} may not go on: {reason}. The others do."));
        reason
    })?;
    // Only a removed node stops without being asked.
    is_removed.store(quiet.is_none(), Ordering::Relaxed);
    Ok(())
}
