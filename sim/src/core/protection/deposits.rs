//! Deposits through a provider. An unpaid one takes room under the limit, and a paid one counts whatever the limit is.

use stakehold_actors::domain::{
    command::Command,
    customers::protection::LimitKind,
    payments::{Facts, NewPayment, Observation, PaymentCommand, PaymentId, UNFINISHED_MAX},
    types::{Flow, Minor, Provider, Refusal, decimals::Currency},
};

use super::Run;
use crate::oracles::Violation;

impl Run {
    pub(super) fn deposit_refusals(&self, amount: i64) -> Vec<Refusal> {
        let unpaid: i64 = self.unpaid.iter().map(|call| call.amount.0).sum();
        self.model.refusals(self.now, &[LimitKind::Deposit], unpaid + amount)
    }

    pub(super) fn begin_deposit(&mut self) -> Result<(), Violation> {
        if self.unpaid.len() == UNFINISHED_MAX {
            return Ok(());
        }
        let call = NewPayment {
            reference: self.reference(),
            id: PaymentId { account: self.account, random: self.references.into() },
            flow: Flow::Deposit,
            amount: Minor(500 * self.rng.between(1, 3)),
            provider: Provider::Generic,
            currency: Currency::new("GBP").expect("three letters"),
            approve_above: Minor::ZERO,
        };
        let begin = Command::Payment(Box::new(PaymentCommand::Begin(call.clone())));
        if self.expect(begin, &self.deposit_refusals(call.amount.0))? {
            self.unpaid.push(call);
        }
        Ok(())
    }

    pub(super) fn end_deposit(&mut self) -> Result<(), Violation> {
        let Some(NewPayment { id, flow, amount, provider, currency, .. }) = self.unpaid.pop() else { return Ok(()) };
        let completed = self.rng.percent(75);
        let facts = Facts { completed, failed: !completed, ..Facts::default() };
        let seen = Observation { provider, provider_id: "p".into(), flow, amount, currency, checkout: None, facts };
        if completed {
            self.model.count(self.now, LimitKind::Deposit, amount.0);
        }
        self.expect(Command::Payment(Box::new(PaymentCommand::Observe(id, seen))), &[]).map(drop)
    }
}
