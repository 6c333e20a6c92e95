//! The orders of one call, and what they share.

use tokio::time::Instant;

use super::{
    MostlyOne,
    admission::Permit,
    market::CallContext,
    order::{Order, OrderResult, Stage},
    pacing::Turn,
    reply::Accepted,
};
use crate::{
    domain::{
        cell::Cell,
        market::{Forecast, Market},
        ordering::instruction::{Admission, Instruction},
        types::{AccountId, Reference},
    },
    shell::failure::Failure,
};

/// Identifies a call within its market's actor. Later calls are greater.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct CallId {
    pub number: u64,
    /// Its retries have the same.
    pub scope: (AccountId, Reference),
}

pub struct OrderCall {
    pub id: CallId,
    pub terms: Terms,
    /// By their index.
    pub orders: Vec<Order>,
    pub reply: Accepted<MostlyOne<OrderResult>>,
    /// When the next of its orders is due.
    pub alarm: Option<Instant>,
    /// Whether it is listed for a pass.
    pub is_marked: bool,
}

/// What a call was admitted under, and what its orders have learnt since.
pub struct Terms {
    pub request_id: u64,
    /// The epochs and the deadline at arrival. The cell checks them when it applies an order.
    pub admission: Admission,
    /// The market's bet delay at arrival.
    pub delay_ms: u64,
    /// The part of it that the leader serves: all, unless it is firm.
    pub wait_ms: u64,
    /// An order is funded or decided, so the call can no longer be rejected as a whole.
    pub has_effect: bool,
    /// The failure of the first order that gave up for lack of capacity. Unsent orders are rejected with it.
    pub rejection: Option<Failure>,
    /// The account's expected position once the sent orders have arrived.
    pub forecast: Option<Box<Forecast>>,
}

impl Terms {
    /// Notes the market's epochs as of the call's first attempt. The bet delay extends the deadline.
    pub fn new(cell: &Cell, context: &CallContext, first: &Instruction) -> Self {
        let CallContext { request_id, first_sent, good_until, .. } = *context;
        let (account, id) = (first.account(), first.market());
        let delay_ms = cell.market(id).map_or(0, Market::bet_delay_ms);
        let wait_ms = if cell.market(id).is_some_and(Market::has_firm_delay) { 0 } else { delay_ms };
        let until = good_until + wait_ms;
        let admission = match first_sent {
            Some(first_sent) => cell.admission_as_of(first_sent, account, id, until),
            None => cell.admission(account, id, until),
        };
        // An unknown market refuses an order whatever it carries.
        let admission = admission.unwrap_or(Admission { epoch: 0, cancel_epoch: 0, good_until });
        Self { request_id, admission, delay_ms, wait_ms, has_effect: false, rejection: None, forecast: None }
    }
}

/// The end of something that the orders with these indexes have waited for.
pub enum Event {
    Turn(u16, Box<Turn>),
    Capacity(u16, Permit),
    Fundings(MostlyOne<(u16, Result<(), Failure>)>),
    Stage(u16, Box<Stage>),
}

impl OrderCall {
    /// Lists the call for a pass, unless it is listed.
    pub fn mark(&mut self, list: &mut Vec<CallId>) {
        if !std::mem::replace(&mut self.is_marked, true) {
            list.push(self.id.clone());
        }
    }

    pub fn resume(&mut self, event: Event) {
        match event {
            Event::Turn(index, turn) => self.enter(index, Stage::Admitted { is_current: false }).turn = Some(turn),
            Event::Capacity(index, permit) => self.enter(index, Stage::Ready).permit = Some(permit),
            Event::Stage(index, stage) => self.orders[usize::from(index)].stage = *stage,
            Event::Fundings(results) => {
                for (index, result) in results {
                    let stage = &mut self.orders[usize::from(index)].stage;
                    let Stage::Funding(heard) = stage else { unreachable!("an order waits for its funding") };
                    *stage = Stage::Funded(result, std::mem::take(heard));
                }
            }
        }
    }

    fn enter(&mut self, index: u16, stage: Stage) -> &mut Order {
        let order = &mut self.orders[usize::from(index)];
        order.stage = stage;
        order
    }

    pub fn is_done(&self) -> bool {
        self.orders.iter().rev().all(|order| matches!(order.stage, Stage::Done(_)))
    }

    /// Sends the results of a call that [is done](Self::is_done).
    pub fn answer(self: Box<Self>) {
        let result = |order: Order| if let Stage::Done(result) = order.stage { result } else { Err(Failure::UNKNOWN) };
        let _ = self.reply.send(Ok(self.orders.into_iter().map(result).collect()));
    }
}
