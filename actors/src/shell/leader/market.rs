//! The process of a market: takes in what is asked of it in the order of arrival, joins retries of
//! a reference to the one in flight, serves the bet delay, and hands each order to [`super::order`].

use std::sync::Arc;

use ractor::{Actor, ActorProcessingErr, ActorRef};
use stakehold_raft::mistake;
use tokio::sync::oneshot;

use super::{
    activation::Busy,
    admission::Permit,
    desk::Desk,
    exchange::Exchange,
    flights::OrderReply,
    line::Line,
    order::{Run, Ticket},
    wire::Failure,
};
use crate::domain::command::{Command, Instruction, OrderKey, Verdict};

#[allow(clippy::large_enum_variant, reason = "the whole message is boxed, and orders are the common case")]
pub(super) enum MarketMessage {
    /// An order, or a new price for one.
    Execute {
        exchange: Arc<Exchange>,
        ticket: Ticket,
        instruction: Instruction,
        line: Line,
        reply: OrderReply,
        permit: Permit,
        busy: Busy,
    },
    /// Anything else: it does not wait for a bet delay, nor for money.
    Command { command: Command, reply: oneshot::Sender<Result<Verdict, Failure>>, permit: Permit, busy: Busy },
}

pub(super) struct MarketActor;

impl Actor for MarketActor {
    /// In a box: it is moved a dozen times on its way through a mailbox.
    type Msg = Box<MarketMessage>;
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
        match *message {
            MarketMessage::Execute { exchange, ticket, instruction, line, reply, mut permit, busy } => {
                let mut run = Run::begin(desk, ticket, instruction, line);
                if run.take_off(desk, reply) {
                    let desk = desk.clone();
                    // In a box: what is spawned is moved several times, and this is large.
                    tokio::spawn(Box::pin(async move {
                        run.fly(&desk, &exchange, &mut permit).await;
                        if mistake!("market.permit_leaked") {
                            std::mem::forget(permit);
                        } else {
                            drop(permit);
                        }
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
                    *in_funding = desk.in_flight(&key)
                        || (desk.has_lately_taken_over(*market) && !mistake!("cancel.new_leader_finds_nothing"));
                }
                let desk = desk.clone();
                tokio::spawn(async move {
                    // The caller may have gone; the verdict stands all the same.
                    if matches!(command, Command::Suspend { .. }) && mistake!("market.answers_before_commit") {
                        let _ = reply.send(Ok(Verdict::Done));
                        let _ = desk.propose(command).await;
                    } else {
                        let verdict = desk.propose(command).await;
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
