//! Keeps one account's orders from holding the working thread.
//!
//! Every replica matches an order while it applies an entry, and cannot pause there. The leader therefore estimates the
//! work of cross-matching in advance and charges it to the account. Each order waits until the earlier ones are paid
//! for, so an entry carries only a few dear orders of one account.
//!
//! An accomplice can change the book after the estimate. An order is therefore charged as if it needed a plan, and
//! refunded with its verdict if none was expected. After a bet delay any book is possible, and a refund would be late.

use std::{sync::Arc, time::Duration};

use super::{MostlyOne, order::OrderResult};
use crate::{
    api::ApiError,
    domain::{
        cell::Cell,
        market::Assumed,
        ordering::instruction::{Action, Instruction},
        types::{AccountId, Refusal},
    },
    shell::{limits::Limits, work::Debts},
};

/// The work of a plan that uses all the resting orders that it sees, for each of them.
const WORK_PER_MAKER: Duration = Duration::from_nanos(200);
/// The size of a plan that the rate limit pays for: any in a market with three runners.
const MAKERS_FREE: usize = 512;
/// A call that would wait longer for its first turn is refused, since waiting orders hold capacity.
const WAIT_MAX: Duration = Duration::from_millis(250);

pub struct Pacing {
    ledgers: Option<Arc<Ledgers>>,
}

struct Ledgers {
    /// Of all admitted orders.
    booked: Debts,
    /// Of the orders that have begun.
    begun: Debts,
}

/// An order's place in its account's queue.
pub struct Turn {
    ledgers: Arc<Ledgers>,
    account: AccountId,
    work: Duration,
    /// Without its money, the order needs no plan.
    is_funded_first: bool,
    expects_plan: bool,
}

impl Turn {
    pub async fn begin(&self) {
        self.ledgers.begun.until_repaid(self.account).await;
        self.ledgers.begun.charge(self.account, self.work);
    }

    pub fn end(&self, result: &OrderResult) {
        let is_unused = match result {
            Ok(Err(Refusal::InsufficientFunds)) if self.is_funded_first => true,
            Ok(Err(Refusal::NotFilled)) => false,
            _ => !self.expects_plan,
        };
        if is_unused {
            self.ledgers.booked.refund(self.account, self.work);
            self.ledgers.begun.refund(self.account, self.work);
        }
    }
}

impl Pacing {
    pub fn new(limits: &Limits) -> Self {
        let debts = || Debts::new(limits.account_work_ms);
        let ledgers = debts().zip(debts()).map(|(booked, begun)| Arc::new(Ledgers { booked, begun }));
        Self { ledgers }
    }

    /// Books the work of one call, and returns the turn of each instruction that needs one. The list may be empty.
    pub fn turns(
        &self,
        cell: &Cell,
        account: AccountId,
        instructions: &[Instruction],
    ) -> Result<MostlyOne<Option<Box<Turn>>>, ApiError> {
        let market = instructions.first().and_then(|first| cell.market(first.market()));
        let (Some(ledgers), Some(market)) = (&self.ledgers, market) else { return Ok(MostlyOne::new()) };
        let is_delayed = market.bet_delay_ms() > 0;
        let sizes = market.plan_sizes(instructions, if is_delayed { Assumed::Deepest } else { Assumed::Crossing });
        if sizes.iter().all(|makers| *makers <= MAKERS_FREE) {
            return Ok(MostlyOne::new());
        }
        if let Some(wait) = ledgers.booked.wait(account).filter(|wait| *wait > WAIT_MAX) {
            return Err(ApiError::Busy { retry_after_ms: wait.as_millis() as u64 });
        }
        let expected = market.plan_sizes(instructions, if is_delayed { Assumed::Deepest } else { Assumed::Present });
        let turn = |((makers, expected), instruction): ((usize, usize), &Instruction)| {
            let work = WORK_PER_MAKER * makers.checked_sub(MAKERS_FREE).filter(|charged| *charged > 0)? as u32;
            ledgers.booked.charge(account, work);
            let is_funded_first =
                matches!(instruction.action(), Action::Place(order) if market.is_funded_first(order, cell.rules()));
            Some(Box::new(Turn {
                ledgers: ledgers.clone(),
                account,
                work,
                is_funded_first,
                expects_plan: expected > 0,
            }))
        };
        Ok(sizes.into_iter().zip(expected).zip(instructions).map(turn).collect())
    }
}
