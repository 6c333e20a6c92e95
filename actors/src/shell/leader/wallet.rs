//! The process of a wallet: takes in what concerns it in the order of arrival. What a wallet may
//! do is decided in its cell, not here.

use std::sync::Arc;

use ractor::{Actor, ActorProcessingErr, ActorRef};
use stakehold_raft::mistake;
use tokio::sync::oneshot;

use super::{activation::Busy, admission::Permit, desk::Desk, wire::Failure};
use crate::domain::command::{Command, Verdict};

pub(super) struct WalletMessage {
    pub command: Command,
    pub reply: oneshot::Sender<Result<Verdict, Failure>>,
    pub permit: Permit,
    pub busy: Busy,
}

pub(super) struct WalletActor;

impl Actor for WalletActor {
    /// In a box, as a market's.
    type Msg = Box<WalletMessage>;
    type State = Arc<Desk>;
    type Arguments = Arc<Desk>;

    async fn pre_start(&self, _: ActorRef<Self::Msg>, desk: Arc<Desk>) -> Result<Self::State, ActorProcessingErr> {
        Ok(desk)
    }

    async fn handle(
        &self,
        _: ActorRef<Self::Msg>,
        message: Self::Msg,
        desk: &mut Arc<Desk>,
    ) -> Result<(), ActorProcessingErr> {
        let WalletMessage { command, reply, permit, busy } = *message;
        let hasty = matches!(command, Command::Heartbeat { .. }) && mistake!("heartbeat.answered_before_commit");
        // Here and not in the task, which would carry the command around.
        let enqueued = match command {
            Command::Fund(fund) => desk.enqueue_funding(fund),
            command => desk.enqueue(command),
        };
        let desk = desk.clone();
        tokio::spawn(async move {
            // The caller may have gone; the verdict stands all the same.
            let _ = reply.send(if hasty { Ok(Verdict::Done) } else { desk.verdict(enqueued).await });
            drop(permit);
        });
        drop(busy);
        Ok(())
    }
}
