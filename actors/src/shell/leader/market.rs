//! The market actor. It accepts a market's orders and commands in arrival order, and owns them until they are
//! answered: the [calls in flight](super::in_flight), the retries that joined them, and their bet delays.

use std::{
    sync::Arc,
    task::{Context, Poll},
};

use futures::StreamExt;
use stakehold_raft::{machine::Stamp, taken_in};
use tokio::{sync::oneshot, time::Instant};

use super::{
    Leaders, MostlyOne,
    actor::Entity,
    alarms::Alarms,
    command::CommandMessage,
    in_flight::InFlightCalls,
    order::{Decision, Order, OrderResult},
    order_call::{CallId, OrderCall, Terms},
    orphans::Orphans,
    pass::{Pass, Waits},
    reply::Reply,
};
use crate::{
    api::WhichOrder,
    domain::{command::Command, ordering::instruction::OrderKey, types::content::ANY_CONTENT},
    shell::{replica::CellReplica, trace::Span},
};

pub struct MarketActor {
    replica: Arc<CellReplica>,
    orphans: Arc<Orphans>,
    /// Held only while there are calls, because it owns this actor.
    leaders: Option<Arc<Leaders>>,
    calls: InFlightCalls,
    /// The calls that a message has changed since the last poll.
    changed: Vec<CallId>,
    alarms: Alarms<CallId>,
    waits: Waits,
}

pub enum MarketMessage {
    /// The orders of one call, or a new price for one order.
    Orders { leaders: Arc<Leaders>, context: CallContext, orders: Vec<Order>, reply: Reply<MostlyOne<OrderResult>> },
    /// The commands of one call. They wait for neither a bet delay nor money.
    Commands(MostlyOne<CommandMessage>),
    /// The cell has applied these funded orders.
    Decisions(MostlyOne<OrderDecision>),
    /// Decisions may be missed, because the node was deposed or skipped entries.
    DecisionsInterrupted,
    /// Asks for [`InFlightCalls::longest_delay_ms`].
    LongestDelay { first: OrderKey, reply: oneshot::Sender<u64> },
}

/// What the orders inherit from their call.
pub struct CallContext {
    pub request_id: u64,
    /// For a retry, the time of the gateway's first attempt, which another leader may have accepted.
    pub first_sent: Option<Stamp>,
    pub good_until: Stamp,
    pub(in crate::shell) span: Span,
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
            MarketMessage::Orders { leaders, context, orders, reply } => self.accept(leaders, &context, orders, reply),
            MarketMessage::Commands(commands) => commands.into_iter().for_each(|command| self.propose(command)),
            MarketMessage::Decisions(decisions) => {
                for OrderDecision { key, content, decision } in decisions {
                    if let Some(call) = self.calls.owner_mut(&key) {
                        call.orders[usize::from(key.index)].hear(content, Some(decision));
                        call.mark(&mut self.changed);
                    }
                }
            }
            MarketMessage::DecisionsInterrupted => {
                for call in self.calls.iter_mut() {
                    call.orders.iter_mut().for_each(|order| order.hear(ANY_CONTENT, None));
                    call.mark(&mut self.changed);
                }
            }
            MarketMessage::LongestDelay { first, reply } => {
                let _ = reply.send(self.calls.longest_delay_ms(&first));
            }
        }
    }

    /// Collects all news first, so that each call takes one pass and sends its fundings together. Calls that have waited
    /// go before a new one.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let mut ready = Vec::new();
        loop {
            while let Poll::Ready(Some(ended)) = self.waits.poll_next_unpin(cx) {
                if let Some((id, event)) = ended
                    && let Some(call) = self.calls.get_mut(&id)
                {
                    call.resume(event);
                    call.mark(&mut ready);
                }
            }
            while let Some(id) = self.alarms.poll_due(cx) {
                if let Some(call) = self.calls.get_mut(&id) {
                    call.alarm = None;
                    call.mark(&mut ready);
                }
            }
            if ready.is_empty() && self.changed.is_empty() {
                return if self.calls.is_empty() && self.waits.is_empty() { Poll::Ready(()) } else { Poll::Pending };
            }
            let (now, mut changed) = (Instant::now(), std::mem::take(&mut self.changed));
            ready.drain(..).chain(changed.drain(..)).for_each(|id| self.advance(&id, now));
            self.changed = changed;
        }
    }
}

impl MarketActor {
    pub fn new(replica: Arc<CellReplica>, orphans: Arc<Orphans>) -> Self {
        let (leaders, calls, changed, alarms, waits) = Default::default();
        Self { replica, orphans, leaders, calls, changed, alarms, waits }
    }

    fn accept(
        &mut self,
        leaders: Arc<Leaders>,
        context: &CallContext,
        mut orders: Vec<Order>,
        reply: Reply<MostlyOne<OrderResult>>,
    ) {
        if !self.replica.group.leadership().leading {
            // Deposed while the message was in the mailbox. The dropped reply sends the caller to the new leader.
            return;
        }
        let Some(first) = orders.first().map(|order| &order.instruction) else {
            return drop(reply.accept().send(Ok(MostlyOne::new())));
        };
        taken_in!(context.request_id);
        let terms = self.replica.read(|cell| Terms::new(cell, context, first));
        orders.iter_mut().for_each(|order| order.span = context.span.child("order", self.replica.id));
        self.calls.insert(terms, orders, reply.accept()).mark(&mut self.changed);
        self.leaders = Some(leaders);
    }

    fn advance(&mut self, id: &CallId, now: Instant) {
        let Self { replica, orphans, leaders: Some(leaders), calls, alarms, waits, .. } = self else { return };
        calls.advance(id, |call: &mut OrderCall| {
            let due = Pass::run(call, leaders, replica, orphans, waits, now);
            alarms.set(id, &mut call.alarm, due);
        });
        self.leaders.take_if(|_| self.calls.is_empty());
    }

    fn propose(&mut self, CommandMessage { mut command, permit, reply }: CommandMessage) {
        let reply = reply.accept();
        if let Command::Cancel { account, market, which: WhichOrder::Reference(reference, index), in_funding, .. } =
            &mut command
        {
            let key = OrderKey { account: *account, market: *market, reference: reference.clone(), index: *index };
            let first = self.calls.instruction(&OrderKey { index: 0, ..key.clone() });
            let in_batch = first.is_some_and(|first| (1..first.order_count()).contains(&key.index.into()));
            *in_funding = in_batch || self.calls.contains(&key) || self.orphans.may_arrive(&key);
        }
        let replica = self.replica.clone();
        self.waits.push(Box::pin(async move {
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
        for call in self.calls.iter_mut() {
            for order in call.orders.iter().filter(|order| order.is_in_flight()) {
                self.orphans.abandon(&order.instruction, call.terms.admission.good_until);
            }
        }
    }
}
