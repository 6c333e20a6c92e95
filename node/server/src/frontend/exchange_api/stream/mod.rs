//! The Exchange Stream API: one JSON message per line, over TLS.
//!
//! A subscription remembers what it has told its client, and sends the difference from the present state whenever the
//! connection can take a message. Conflation and slow readers therefore need no queue.
//!
//! - [`connection`]: reads, writes and closes one connection. Start here.
//! - [`lines`], [`request`]: split and parse the client's input.
//! - [`session`]: authenticates, and answers each request with a [`status`].
//! - [`subscription`]: paces change messages and heartbeats, which [`message`] encodes.
//! - [`markets`], [`orders`]: the two sources of changes.
//! - [`reads`], [`journal`]: their access to the cluster, which outlasts a leader.

mod connection;
mod journal;
mod lines;
mod markets;
mod message;
mod orders;
mod reads;
mod request;
mod session;
mod status;
mod subscription;

pub(super) use self::{connection::serve, session::Streams};

#[cfg(test)]
mod tests;
