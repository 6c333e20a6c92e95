//! Velocity: many deposits in a short time, or money that passes through an account with hardly a bet.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use stakehold_actors::domain::customers::cases::Rule;

use super::Context;
use crate::tools::watch::{
    Alert, DAY_MS, HOUR_MS, Leaf, MINUTE_MS, Subject,
    alert::{cite, money, percent},
    books::Bet,
    event::{Payment, PaymentKind},
    tables::{Rolling, Table, Trim},
};

const WITHDRAWN_SHARE: f64 = 0.8;
const STAKED_SHARE_MAX: f64 = 0.1;

type Day = Rolling<DAY_MS, { 10 * MINUTE_MS }>;

/// By account.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Velocity(Table<u64, Account>);

#[derive(Debug, Default, Serialize, Deserialize)]
struct Account {
    /// Those of the last hour.
    deposits: VecDeque<(u64, Leaf)>,
    paid_in: Day,
    paid_out: Day,
    staked: Day,
    payments: Vec<Leaf>,
}

impl Velocity {
    pub fn bet(&mut self, bet: &Bet) {
        self.0.touch(bet.fill.account, bet.at).staked.add(bet.at, bet.risk());
    }

    pub fn payment(&mut self, payment: &Payment, context: &mut Context<'_>) {
        let account = self.0.touch(payment.account, context.at);
        if account.paid_in.sum(context.at) == 0.0 {
            account.payments.clear();
        }
        cite(&mut account.payments, context.leaf);
        let alert = match payment.kind {
            PaymentKind::Deposit => account.deposit(payment, context),
            PaymentKind::Withdrawal => account.withdrawal(payment, context),
            PaymentKind::Other => None,
        };
        context.alerts.extend(alert);
    }

    pub fn trim(&mut self, trim: &mut Trim) {
        self.0.trim(DAY_MS + HOUR_MS, trim);
    }
}

impl Account {
    fn deposit(&mut self, &Payment { account, amount, .. }: &Payment, context: &Context<'_>) -> Option<Alert> {
        let at = context.at;
        self.paid_in.add(at, amount);
        self.deposits.retain(|(earlier, _)| earlier + HOUR_MS >= at);
        self.deposits.push_back((at, context.leaf));
        let (count, threshold) = (self.deposits.len() as u64, context.settings.velocity_deposits);
        if count < threshold {
            return None;
        }
        let summary = format!("Account {account} made {count} deposits within an hour.");
        let alert = Alert::new(Rule::Velocity, Subject::Account(account), at, summary)
            .figure("Deposits in an hour", count, threshold)
            .fact("Paid in within a day", money(self.paid_in.sum(at)));
        Some(alert.citing(self.deposits.drain(..).map(|(_, leaf)| leaf)))
    }

    fn withdrawal(&mut self, &Payment { account, amount, .. }: &Payment, context: &Context<'_>) -> Option<Alert> {
        let (at, threshold) = (context.at, context.settings.velocity_amount as f64);
        let paid_in = self.paid_in.sum(at);
        // Money that leaves before any came in did not pass through.
        if paid_in > 0.0 {
            self.paid_out.add(at, amount);
        }
        let (paid_out, staked) = (self.paid_out.sum(at), self.staked.sum(at));
        if paid_in < threshold || paid_out / paid_in < WITHDRAWN_SHARE || staked / paid_in >= STAKED_SHARE_MAX {
            return None;
        }
        let summary = format!(
            "Account {account} paid in {} and withdrew {} within a day, and staked only {}.",
            money(paid_in),
            money(paid_out),
            money(staked),
        );
        let alert = Alert::new(Rule::Velocity, Subject::Account(account), at, summary)
            .figure("Paid in within a day", money(paid_in), money(threshold))
            .figure("Share withdrawn", percent(paid_out / paid_in), percent(WITHDRAWN_SHARE))
            .figure("Share staked", percent(staked / paid_in), percent(STAKED_SHARE_MAX));
        (self.paid_in, self.paid_out) = Default::default();
        Some(alert.citing(self.payments.drain(..)))
    }
}
