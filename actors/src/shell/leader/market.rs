//! The process of a market: takes in what is asked of it in the order of arrival, joins retries of
//! a reference to the one in flight, serves the bet delay, and hands each order to [`super::order`].

use std::sync::Arc;

use ractor::{Actor, ActorProcessingErr, ActorRef};
use stakehold_raft::mistake;
use tokio::sync::oneshot;

use super::{
    Leaders,
    activation::Busy,
    admission::Permit,
    cell::CellLeader,
    in_flight::OrderReply,
    order::{CallContext, OrderTask},
    sequencer::BatchSequencer,
};
use crate::domain::command::{Command, Instruction, OrderKey, Verdict};
use crate::shell::failure::Failure;

#[allow(clippy::large_enum_variant, reason = "the whole message is boxed, and orders are the common case")]
pub enum MarketMessage {
    /// An order, or a new price for one.
    Execute {
        leaders: Arc<Leaders>,
        context: CallContext,
        instruction: Instruction,
        sequencer: BatchSequencer,
        reply: OrderReply,
        permit: Permit,
        busy: Busy,
    },
    /// Anything else: it does not wait for a bet delay, nor for money.
    Command { command: Command, reply: oneshot::Sender<Result<Verdict, Failure>>, permit: Permit, busy: Busy },
}

pub struct MarketActor;

impl Actor for MarketActor {
    /// In a box: it is moved a dozen times on its way through a mailbox.
    type Msg = Box<MarketMessage>;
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
        match *message {
            MarketMessage::Execute { leaders, context, instruction, sequencer, reply, permit, busy } => {
                let mut run = OrderTask::new(leaders, leader.clone(), context, instruction, sequencer, permit);
                if leader.in_flight.register(&run.instruction, run.delay.as_millis() as u64, reply) {
                    let leader = leader.clone();
                    // In a box: what is spawned is moved several times, and this is large.
                    tokio::spawn(Box::pin(async move {
                        let result = run.run().await;
                        if result == Err(Failure::UNKNOWN) && !mistake!("cancel.given_up_order_not_found") {
                            leader.in_flight.abandon(run.key.clone(), run.expires_ms());
                        }
                        leader.in_flight.complete(&run.key, &result);
                        run.release().await;
                    }));
                }
                drop(busy);
            }
            MarketMessage::Command { mut command, reply, permit, busy } => {
                if let Command::Cancel {
                    account,
                    market,
                    which: crate::api::WhichOrder::Reference(reference, index),
                    in_funding,
                    ..
                } = &mut command
                {
                    let key =
                        OrderKey { account: *account, market: *market, reference: reference.clone(), index: *index };
                    *in_funding = leader.in_flight(&key)
                        || (leader.may_have_inherited_orders(*market) && !mistake!("cancel.new_leader_finds_nothing"));
                }
                let leader = leader.clone();
                tokio::spawn(async move {
                    // The caller may have gone; the verdict stands all the same.
                    if matches!(command, Command::Suspend { .. }) && mistake!("market.answers_before_commit") {
                        let _ = reply.send(Ok(Verdict::Done));
                        let _ = leader.replica.propose(command).await;
                    } else {
                        let verdict = leader.replica.propose(command).await;
                        if mistake!("admission.who_left_keeps_his_place") && reply.is_closed() {
                            return std::mem::forget(permit);
                        }
                        let _ = reply.send(verdict);
                    }
                    drop(permit);
                });
                if mistake!("market.stays_awake") {
                    std::mem::forget(busy);
                }
            }
        }
        Ok(())
    }
}
