//! Application-level RPCs between nodes. Bodies are opaque to this crate.

use std::{
    fmt,
    sync::{Arc, OnceLock},
};

use bytes::{BufMut, Bytes};
use tokio::time::Instant;

use super::{Host, error::RequestError};
use crate::{
    ids::NodeId,
    machine::Machine,
    mesh::{Incoming, Kind, Lost, Mesh, ReplyTo},
    timer,
};

type Handler = Box<dyn Fn(NodeId, Bytes, Replier) + Send + Sync>;

/// The status byte that starts every reply.
const ANSWERED: u8 = 1;
const REFUSED: u8 = 0;

/// Replies to one request. Dropping it refuses the request.
pub struct Replier {
    mesh: Arc<Mesh>,
    to: Option<ReplyTo>,
}

impl fmt::Debug for Replier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replier").field("to", &self.to).finish_non_exhaustive()
    }
}

impl Replier {
    pub fn reply(self, body: &[u8]) {
        self.reply_with(|to| to.extend_from_slice(body));
    }

    /// Writes the answer straight into the outgoing frame.
    pub fn reply_with(mut self, write: impl FnOnce(&mut Vec<u8>)) {
        if let Some(to) = self.to.take() {
            self.mesh.reply(to, |body| {
                body.put_u8(ANSWERED);
                write(body);
            });
        }
    }
}

impl Drop for Replier {
    fn drop(&mut self) {
        if let Some(to) = self.to.take() {
            self.mesh.reply(to, |body| body.put_u8(REFUSED));
        }
    }
}

/// Tells the sender of any kind of request that it was not executed.
pub(super) fn refuse(mesh: &Mesh, incoming: &Incoming) {
    mesh.reply(incoming.reply, |body| body.extend((incoming.kind == Kind::Request).then_some(REFUSED)));
}

#[derive(Default)]
pub(super) struct Requests(OnceLock<Handler>);

impl Requests {
    pub fn take(&self, mesh: &Arc<Mesh>, incoming: Incoming) {
        let replier = Replier { mesh: mesh.clone(), to: Some(incoming.reply) };
        if let Some(handler) = self.0.get() {
            handler(incoming.from, incoming.body, replier);
        }
    }
}

impl<M: Machine> Host<M> {
    /// Installs the handler for requests from other nodes. It runs on the runtime's thread and must not block.
    ///
    /// # Panics
    /// Panics if a handler is already installed.
    pub fn serve(&self, handler: impl Fn(NodeId, Bytes, Replier) + Send + Sync + 'static) {
        assert!(self.requests.0.set(Box::new(handler)).is_ok(), "requests are served by one handler");
    }

    /// Sends a request to another node. `write` appends the body to the outgoing frame under the mesh's lock, so it
    /// must not send anything itself. Requests to one node between two flushes share a frame.
    ///
    /// # Errors
    /// After `NotConnected`, `Busy` or `Refused` the request was not executed. After `NoAnswer` it may have been, and
    /// after `TooLarge` it was.
    pub fn request<W: FnOnce(&mut Vec<u8>)>(
        &self,
        to: NodeId,
        write: W,
        deadline: Instant,
    ) -> impl Future<Output = Result<Bytes, RequestError>> + Send + use<M, W> {
        let call = self.mesh.call(to, Kind::Request, 0, write);
        async move {
            match timer::timeout_at(deadline, call).await {
                Ok(Ok(mut answer)) if answer.first() == Some(&ANSWERED) => Ok(answer.split_off(1)),
                // Even a refusal has a status byte, so the mesh must have dropped an oversized body.
                Ok(Ok(answer)) if answer.is_empty() => Err(RequestError::TooLarge(to)),
                Ok(Ok(_)) => Err(RequestError::Refused(to)),
                Ok(Err(Lost::NotConnected)) => Err(RequestError::NotConnected(to)),
                Ok(Err(Lost::Busy)) => Err(RequestError::Busy(to)),
                Ok(Err(Lost::Broken)) | Err(_) => Err(RequestError::NoAnswer(to)),
            }
        }
    }
}
