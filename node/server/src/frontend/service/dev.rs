//! The channel through which a node asks `stakehold dev` to stop and start nodes.

use stakehold_actors::api::ApiError;
use tokio::sync::{mpsc, oneshot};

use crate::protocol::{
    json::dev::{DevNode, DevNodes},
    problem::Problem,
};

/// One node's end of the channel.
#[derive(Clone, Debug)]
pub struct NodeControl {
    pub serving: u16,
    pub requests: mpsc::Sender<ControlRequest>,
}

/// Node numbers are as the client wrote them.
#[derive(Clone, Copy, Debug)]
pub enum NodeCommand {
    List,
    Stop(u64),
    Start(u64),
}

#[derive(Debug)]
pub struct ControlRequest {
    pub serving: u16,
    pub command: NodeCommand,
    pub reply: oneshot::Sender<Result<Vec<DevNode>, Problem>>,
}

impl NodeControl {
    /// Returns the nodes as they are after the command. `Unavailable` while `dev` shuts down.
    pub async fn send(&self, command: NodeCommand) -> Result<DevNodes, Problem> {
        let (serving, (reply, outcome)) = (self.serving, oneshot::channel());
        self.requests.send(ControlRequest { serving, command, reply }).await.map_err(|_| ApiError::Unavailable)?;
        Ok(DevNodes { serving, nodes: outcome.await.map_err(|_| ApiError::Unavailable)?? })
    }
}
