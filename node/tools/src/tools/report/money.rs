//! The reports on payments, revenue and liability. Their totals equal those of an audit.

use std::{collections::BTreeMap, io};

use serde::Deserialize;
use stakehold_actors::domain::{customers::cases::DAY_MS, payments::PaymentKind};

use super::{Entry, Field, ReportError, Sheet, Table};
use crate::protocol::json::{
    events::{LedgerAccount, LedgerBalance, LedgerPosting},
    word,
};

/// The data of an `open` or a `post` event.
#[derive(Deserialize)]
struct Ledger {
    #[serde(default)]
    balances: Vec<LedgerBalance>,
    transit: Option<i128>,
    #[serde(default)]
    postings: Vec<LedgerPosting>,
}

/// Both sides of a posting: an account, its change, and the other account.
fn sides(LedgerPosting { debit, credit, amount }: LedgerPosting) -> [(LedgerAccount, i128, LedgerAccount); 2] {
    [(debit, -i128::from(amount), credit), (credit, amount.into(), debit)]
}

pub(super) struct Payments;

impl Table for Payments {
    fn columns(&self) -> &'static str {
        "cell sequence account deposit withdrawal reference kind"
    }

    fn types(&self) -> &'static [&'static str] {
        &["payment"]
    }

    fn take(&mut self, entry: &Entry<'_>, sheet: &mut Sheet<'_>) -> Result<(), ReportError> {
        #[derive(Deserialize)]
        struct Payment {
            account: u64,
            kind: PaymentKind,
            amount: i64,
            reference: String,
        }
        let Payment { account, kind, amount, reference } = entry.data()?;
        let (deposit, withdrawal) = match kind {
            PaymentKind::Deposit | PaymentKind::ChargebackReversal | PaymentKind::RefundReversal => (amount, 0),
            PaymentKind::Refund | PaymentKind::Chargeback => (-amount, 0),
            PaymentKind::Withdrawal | PaymentKind::Payout => (0, amount),
            PaymentKind::PayoutReturn => (0, -amount),
            // The money has stayed in the exchange.
            PaymentKind::PayoutRequest | PaymentKind::PayoutFailure => return Ok(()),
        };
        let mut fields = entry.place();
        fields.extend([Field::number(account), Field::Sum(deposit.into()), Field::Sum(withdrawal.into())]);
        fields.extend([Field::Text(reference), Field::Text(word(kind))]);
        Ok(sheet.item(entry.at, &fields)?)
    }
}

/// Commission, rounding and income from cross-matching, by day and market. The sportsbook's result has no market.
#[derive(Default)]
pub(super) struct Revenue(BTreeMap<(u64, Option<u64>), [i128; 4]>);

impl Table for Revenue {
    fn columns(&self) -> &'static str {
        "market commission rounding cross sportsbook revenue"
    }

    fn types(&self) -> &'static [&'static str] {
        &["post"]
    }

    fn take(&mut self, entry: &Entry<'_>, sheet: &mut Sheet<'_>) -> Result<(), ReportError> {
        if entry.at < sheet.period.from {
            return Ok(());
        }
        for (account, change, other) in entry.data::<Ledger>()?.postings.into_iter().flat_map(sides) {
            let column = match account {
                LedgerAccount::Commission => 0,
                LedgerAccount::Rounding => 1,
                LedgerAccount::Cross => 2,
                LedgerAccount::Book => 3,
                _ => continue,
            };
            let market = match other {
                LedgerAccount::Margin { market, .. } | LedgerAccount::Clearing { market } => Some(market),
                _ => None,
            };
            self.0.entry((entry.at / DAY_MS, market)).or_default()[column] += change;
        }
        Ok(())
    }

    fn finish(&mut self, sheet: &mut Sheet<'_>) -> io::Result<()> {
        for (&(day, market), sums) in &self.0 {
            let mut fields = vec![Field::maybe(market, Field::number)];
            fields.extend(sums.iter().copied().chain([sums.iter().sum()]).map(Field::Sum));
            sheet.summary(day * DAY_MS, &fields)?;
        }
        Ok(())
    }
}

/// The balances by account. Money in clearing and in transit belongs to none.
#[derive(Default)]
pub(super) struct Liability(BTreeMap<Option<u64>, [i128; 6]>);

impl Liability {
    const IN_FLIGHT: usize = 5;

    fn add(&mut self, account: LedgerAccount, change: i128) {
        let (holder, column) = match account {
            LedgerAccount::Wallet { account } => (Some(account), 0),
            LedgerAccount::Margin { account, .. } | LedgerAccount::Ticket { account, .. } => (Some(account), 1),
            LedgerAccount::Held { account, .. } | LedgerAccount::Payout { account } => (Some(account), 2),
            LedgerAccount::Owed { account } => (Some(account), 3),
            LedgerAccount::Clearing { .. } => (None, 4),
            LedgerAccount::Transit { .. } => (None, Self::IN_FLIGHT),
            LedgerAccount::External
            | LedgerAccount::Provider { .. }
            | LedgerAccount::Commission
            | LedgerAccount::Rounding
            | LedgerAccount::Cross
            | LedgerAccount::Book => {
                return;
            }
        };
        self.0.entry(holder).or_default()[column] += change;
    }
}

impl Table for Liability {
    fn columns(&self) -> &'static str {
        "account available margin held owed clearing in_flight liability"
    }

    fn types(&self) -> &'static [&'static str] {
        &["open", "post"]
    }

    fn take(&mut self, entry: &Entry<'_>, _: &mut Sheet<'_>) -> Result<(), ReportError> {
        let Ledger { balances, transit, postings } = entry.data()?;
        self.0.entry(None).or_default()[Self::IN_FLIGHT] += transit.unwrap_or(0);
        balances.into_iter().for_each(|balance| self.add(balance.of, balance.amount));
        postings.into_iter().flat_map(sides).for_each(|(account, change, _)| self.add(account, change));
        Ok(())
    }

    fn finish(&mut self, sheet: &mut Sheet<'_>) -> io::Result<()> {
        for (&account, sums) in self.0.iter().filter(|(_, sums)| **sums != [0; 6]) {
            let mut fields = vec![Field::maybe(account, Field::number)];
            fields.extend(sums.iter().copied().chain([sums.iter().sum()]).map(Field::Sum));
            sheet.summary(sheet.period.to, &fields)?;
        }
        Ok(())
    }
}
