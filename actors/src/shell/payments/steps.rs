//! Takes the next step of each unfinished payment in the cells that this node leads. It keeps nothing but its pauses,
//! so a new leader continues where the old one stopped.

use std::{collections::BTreeMap, pin::pin, sync::Arc, time::Duration};

use futures::{StreamExt as _, stream::FuturesUnordered};
use stakehold_raft::{backoff::Backoff, timer};
use tokio::time::Instant;

use super::{Driver, Error, Seen};
use crate::domain::{
    payments::{PaymentCommand, PaymentId, PaymentView, Step},
    types::Flow,
};

const TICK: Duration = Duration::from_millis(200);
/// Steps that run at once. Polls may use half, so that they do not delay new payments.
const STEPS_MAX: usize = 16;
/// Before a step is repeated.
const BACKOFF: Backoff = Backoff::from_ms(1_000, 300_000);

struct Attempts {
    /// `None` while one runs.
    due: Option<Instant>,
    pause: Duration,
}

pub(super) async fn run(driver: Arc<Driver>) {
    let mut attempts: BTreeMap<(PaymentId, Step), Attempts> = BTreeMap::new();
    let mut running = FuturesUnordered::new();
    let mut tick = pin!(timer::sleep(Duration::ZERO));
    // The steps that were due at the last tick and found no room, the most urgent last.
    let mut waiting: Vec<(Step, PaymentView)> = Vec::new();
    loop {
        tokio::select! {
            biased;
            () = &mut tick => {
                let now = Instant::now();
                tick.as_mut().reset(now + TICK);
                waiting = driver.exchange.payment_steps();
                let mut earlier = std::mem::take(&mut attempts);
                waiting.retain(|(step, payment)| {
                    let key = (payment.id, *step);
                    // A webhook usually comes before the first poll.
                    let due = Some(if *step == Step::Fetch { now + BACKOFF.first } else { now });
                    let known = earlier.remove(&key).unwrap_or(Attempts { due, pause: BACKOFF.first });
                    attempts.entry(key).or_insert(known).due.is_some_and(|due| due <= now)
                });
                waiting.sort_by_key(|(step, payment)| std::cmp::Reverse((*step, payment.created)));
            }
            Some(key) = running.next() => {
                if let Some(Attempts { due, pause }) = attempts.get_mut(&key) {
                    *due = Some(Instant::now() + *pause);
                    *pause = BACKOFF.next(*pause);
                }
            }
        }
        let room = |step: Step| if step == Step::Fetch { STEPS_MAX / 2 } else { STEPS_MAX };
        while let Some((step, payment)) = waiting.pop_if(|(step, _)| running.len() < room(*step)) {
            attempts.entry((payment.id, step)).and_modify(|attempts| attempts.due = None);
            running.push(driver.attempt(step, payment));
        }
    }
}

impl Driver {
    async fn attempt(&self, step: Step, payment: PaymentView) -> (PaymentId, Step) {
        if let Err(error) = self.take_step(step, &payment).await {
            tracing::warn!(payment = %payment.id, ?step, %error, "a payment's step will be repeated");
        }
        (payment.id, step)
    }

    async fn take_step(&self, step: Step, payment: &PaymentView) -> Result<(), Error> {
        let client = self.client(payment.provider)?;
        let seen = match (step, payment.flow) {
            (Step::Send, _) => return self.commit(PaymentCommand::Send(payment.id)).await,
            (Step::Abandon, _) => return self.commit(PaymentCommand::Abandon(payment.id)).await,
            (Step::Create, Flow::Deposit) => client.create(payment).await?,
            // Looking first keeps a restored exchange from repeating a payout whose idempotency key has expired.
            (Step::Create, Flow::Withdrawal) => match self.fetch(payment).await? {
                Some(seen) => Some(seen),
                // A rejection says nothing about an earlier attempt, so only a record can fail a payout.
                None => Some(
                    client.create(payment).await?.ok_or_else(|| client.error("rejects a payout without a record"))?,
                ),
            },
            (Step::Fetch, _) => self.fetch(payment).await?,
            (Step::Cancel, _) => {
                // The deposit may have been paid or lost, which the fetch must find whatever the cancel gives.
                if let Some(key) = client.key(payment) {
                    let _ = client.cancel(&key).await;
                }
                self.fetch(payment).await?
            }
        };
        match seen {
            Some(seen) => self.commit(PaymentCommand::Observe(payment.id, seen.observation)).await,
            None if step == Step::Create => {
                tracing::warn!(payment = %payment.id, "the provider has rejected a deposit");
                self.commit(PaymentCommand::Abandon(payment.id)).await
            }
            None => self.commit(PaymentCommand::Missing(payment.id)).await,
        }
    }

    pub(super) async fn fetch(&self, payment: &PaymentView) -> Result<Option<Seen>, Error> {
        let client = self.client(payment.provider)?;
        let Some(key) = client.key(payment) else { return Ok(None) };
        client.fetch(&key).await
    }

    pub(super) async fn commit(&self, command: PaymentCommand) -> Result<(), Error> {
        Ok(self.exchange.drive_payment(command).await.map(drop)?)
    }
}
