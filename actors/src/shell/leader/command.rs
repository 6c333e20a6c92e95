//! The message that asks a market or wallet actor to propose a command.

use super::{
    admission::Permit,
    reply::{self, Receiver, Reply},
};
use crate::domain::command::{Command, Verdict};

pub struct CommandMessage {
    pub command: Command,
    /// Held until the verdict, even if the caller has gone.
    pub permit: Permit,
    pub reply: Reply<Verdict>,
}

impl CommandMessage {
    pub fn new((command, permit): (Command, Permit)) -> (Self, Receiver<Verdict>) {
        let (reply, verdict) = reply::channel();
        (Self { command, permit, reply }, verdict)
    }
}
