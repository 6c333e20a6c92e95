//! The process of a wallet: takes in what concerns it in the order of arrival. What a wallet may
//! do is decided in its cell, not here.

use std::sync::Arc;

use ractor::{Actor, ActorProcessingErr, ActorRef};
use stakehold_raft::mistake;
use tokio::sync::oneshot;

use super::{activation::Busy, admission::Permit, cell::CellLeader};
use crate::domain::command::{Command, Verdict};
use crate::shell::failure::Failure;

pub struct WalletMessage {
    pub command: Command,
    pub reply: oneshot::Sender<Result<Verdict, Failure>>,
    pub permit: Permit,
    pub busy: Busy,
}

pub struct WalletActor;

impl Actor for WalletActor {
    /// In a box, as a market's.
    type Msg = Box<WalletMessage>;
    type State = Arc<CellLeader>;
    type Arguments = Arc<CellLeader>;

    async fn pre_start(
        &self,
        _: ActorRef<Self::Msg>,
        leader: Arc<CellLeader>,
    ) -> Result<Self::State, ActorProcessingErr> {
        Ok(leader)
    }

    async fn handle(
        &self,
        _: ActorRef<Self::Msg>,
        message: Self::Msg,
        leader: &mut Arc<CellLeader>,
    ) -> Result<(), ActorProcessingErr> {
        let WalletMessage { command, reply, permit, busy } = *message;
        let hasty = matches!(command, Command::Heartbeat { .. }) && mistake!("heartbeat.answered_before_commit");
        // Here and not in the task, which would carry the command around.
        let enqueued = match command {
            Command::Fund(fund) => leader.enqueue_funding(fund),
            command => leader.replica.enqueue(command),
        };
        let leader = leader.clone();
        tokio::spawn(async move {
            // The caller may have gone; the verdict stands all the same.
            let _ = reply.send(if hasty {
                Ok(Verdict::Done)
            } else {
                async { leader.replica.verdict(enqueued?).await }.await
            });
            drop(permit);
        });
        drop(busy);
        Ok(())
    }
}
