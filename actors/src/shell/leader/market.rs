//! The market actor. It accepts a market's orders and commands in arrival order, and owns them until they are
//! answered: the orders in flight, the retries that joined them, and the [tasks](super::order) with their bet delays.

use std::{
    sync::Arc,
    task::{Context, Poll, ready},
};

use futures::{FutureExt, StreamExt, future::BoxFuture, stream::FuturesUnordered};
use tokio::sync::oneshot;

use super::{
    Leaders, MostlyOne,
    actor::Entity,
    admission::Permit,
    command::CommandMessage,
    funding_batch::FundingBatch,
    in_flight::{Decision, InFlightOrder, InFlightOrders, OrderResult, OrderVerdict},
    order::{CallContext, OrderTask},
    orphans::Orphans,
    pacing::Turn,
    reply::Reply,
    sequencer::BatchSequencer,
};
use crate::{
    api::WhichOrder,
    domain::{
        base::Needed,
        command::Command,
        ordering::instruction::{Instruction, OrderKey},
        types::Refusal,
    },
    shell::{failure::Failure, replica::CellReplica},
};

pub struct MarketActor {
    replica: Arc<CellReplica>,
    orphans: Arc<Orphans>,
    in_flight: InFlightOrders,
    /// Polled in the order in which they were added or woken.
    tasks: FuturesUnordered<Task>,
}

/// An order's task yields itself and its result; other tasks yield nothing.
type Task = BoxFuture<'static, Option<(Box<OrderTask>, OrderResult)>>;

pub enum MarketMessage {
    /// The orders of one call, or a new price for one order.
    Orders { leaders: Arc<Leaders>, context: CallContext, orders: MostlyOne<AdmittedOrder> },
    /// The commands of one call. They wait for neither a bet delay nor money.
    Commands(MostlyOne<CommandMessage>),
    /// The cell has applied these funded orders.
    Decisions(MostlyOne<OrderDecision>),
    /// Decisions may be missed, because the node was deposed or skipped entries.
    DecisionsInterrupted,
    /// Asks for [`InFlightOrders::longest_delay_ms`].
    LongestDelay { first: OrderKey, reply: oneshot::Sender<u64> },
}

pub struct AdmittedOrder {
    pub instruction: Instruction,
    pub permit: Permit,
    pub turn: Option<Box<Turn>>,
    pub reply: Reply<OrderVerdict>,
}

pub struct OrderDecision {
    pub key: OrderKey,
    /// The order's content hash.
    pub content: u64,
    pub decision: Decision,
}

impl Entity for MarketActor {
    type Message = MarketMessage;
    const KIND: &'static str = "market";

    fn handle(&mut self, message: MarketMessage) {
        match message {
            MarketMessage::Orders { leaders, context, orders } => self.accept_orders(&leaders, context, orders),
            MarketMessage::Commands(commands) => commands.into_iter().for_each(|command| self.propose(command)),
            MarketMessage::Decisions(decisions) => {
                for OrderDecision { key, content, decision } in decisions {
                    self.in_flight.decide(&key, content, decision);
                }
            }
            MarketMessage::DecisionsInterrupted => self.in_flight.interrupt_waiters(),
            MarketMessage::LongestDelay { first, reply } => {
                let _ = reply.send(self.in_flight.longest_delay_ms(first));
            }
        }
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        while let Some(finished) = ready!(self.tasks.poll_next_unpin(cx)) {
            if let Some((task, result)) = finished {
                self.complete(task, &result);
            }
        }
        if self.in_flight.is_empty() { Poll::Ready(()) } else { Poll::Pending }
    }
}

impl MarketActor {
    pub fn new(replica: Arc<CellReplica>, orphans: Arc<Orphans>) -> Self {
        Self { replica, orphans, in_flight: InFlightOrders::default(), tasks: FuturesUnordered::new() }
    }

    fn accept_orders(&mut self, leaders: &Arc<Leaders>, context: CallContext, orders: MostlyOne<AdmittedOrder>) {
        if !self.replica.group.leadership().leading {
            // Deposed while the message was in the mailbox. The dropped replies send the caller to the new leader.
            return;
        }
        if orders.first().is_some_and(|first| self.reuses_reference(&first.instruction)) {
            for order in orders {
                let _ = order.reply.accept().send(Ok(Err(Refusal::ReferenceReused)));
            }
            return;
        }
        let (fundings, sender) =
            self.funds_together(&orders).then(|| FundingBatch::new(leaders.clone(), context.request_id)).unzip();
        let sequencers = BatchSequencer::chain(orders.len());
        for (AdmittedOrder { instruction, permit, turn, reply }, sequencer) in orders.into_iter().zip(sequencers) {
            let mut task = Box::new(OrderTask::new(
                leaders.clone(),
                self.replica.clone(),
                context.clone(),
                instruction,
                sequencer,
                permit,
                fundings.clone(),
            ));
            if self.in_flight.register(&task.order, reply.accept()) {
                self.tasks.push(Box::pin(async move {
                    if let Some(turn) = &turn {
                        turn.begin().await;
                    }
                    let result = task.run().await;
                    if let Some(turn) = turn {
                        turn.end(&result);
                    }
                    Some((task, result))
                }));
            }
        }
        if let Some(sender) = sender {
            self.tasks.push(Box::pin(context.span.scope(sender).map(|()| None)));
        }
    }

    /// After a bet delay, orders retry rejected fundings. They stay in sequence only if each rejection is reported at
    /// once, whereas a combined response waits for the commit of the other fundings.
    fn funds_together(&self, orders: &[AdmittedOrder]) -> bool {
        orders.len() > 1 && self.replica.bet_delay_ms(orders[0].instruction.market()) == 0
    }

    /// Whether another call has the reference of these replacements. They are then refused together, because those
    /// beyond the other call's length would find their keys free.
    fn reuses_reference(&self, first: &Instruction) -> bool {
        matches!(first, Instruction::ReplaceAt(_))
            && (self.in_flight.first_of_call(&first.key()).is_some_and(|other| other != first)
                || self.replica.read(|cell| cell.needed(first)) == Needed::Verdict(Err(Refusal::ReferenceReused)))
    }

    fn abandon(&self, first: &OrderKey, order: &InFlightOrder) {
        for index in (first.index..=u16::MAX).take(order.instruction.order_count()) {
            self.orphans.abandon(OrderKey { index, ..first.clone() }, order.good_until);
        }
    }

    fn complete(&mut self, task: Box<OrderTask>, result: &OrderResult) {
        if *result == Err(Failure::UNKNOWN) {
            self.abandon(&task.key, &task.order);
        }
        self.in_flight.complete(&task.key, result);
        // Dropping the task releases its permit and unblocks its successor, which must not overtake earlier orders.
        if !task.sequencer.is_next() {
            self.tasks.push(Box::pin(async move {
                task.sequencer.until_ordered().await;
                drop(task);
                None
            }));
        }
    }

    fn propose(&mut self, CommandMessage { mut command, permit, reply }: CommandMessage) {
        let reply = reply.accept();
        if let Command::Cancel { account, market, which: WhichOrder::Reference(reference, index), in_funding, .. } =
            &mut command
        {
            let key = OrderKey { account: *account, market: *market, reference: reference.clone(), index: *index };
            let in_batch = self
                .in_flight
                .first_of_call(&key)
                .is_some_and(|first| (1..first.order_count()).contains(&key.index.into()));
            *in_funding = in_batch || self.in_flight.contains(&key) || self.orphans.may_arrive(&key);
        }
        let replica = self.replica.clone();
        self.tasks.push(Box::pin(async move {
            let verdict = replica.propose(command).await;
            let _ = reply.send(verdict);
            drop(permit);
            None
        }));
    }
}

impl Drop for MarketActor {
    /// After a panic, fundings may still bring the orders to the market. Their dropped replies answer `Unknown`.
    fn drop(&mut self) {
        for (key, order) in self.in_flight.iter() {
            self.abandon(key, order);
        }
    }
}
