//! What an account may not do, its resting winnings, and the payments that count towards the four-eyes threshold.

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use super::{Customers, person::Gate};
use crate::domain::types::{AccountId, Flow, Minor, Refusal};

pub(crate) const HOUR_MS: u64 = 3_600_000;
/// How long withdrawals are held after a reset, or a login with a recovery code.
pub const HOLD_MS: u64 = 24 * HOUR_MS;

/// An account that is not active can neither log in nor bet. Its matched bets stand.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Standing {
    #[default]
    Active,
    /// Money cannot leave.
    Blocked,
    /// Money cannot enter.
    Closed,
}

impl Standing {
    pub fn name(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Blocked => "blocked",
            Self::Closed => "closed",
        }
    }

    /// # Errors
    /// The refusal that names the standing.
    pub fn require_active(self) -> Result<(), Refusal> {
        match self {
            Self::Active => Ok(()),
            Self::Blocked => Err(Refusal::AccountBlocked),
            Self::Closed => Err(Refusal::AccountClosed),
        }
    }

    /// Whether the change allows betting or withdrawing again.
    pub(crate) fn is_relaxed_by(self, new: Self) -> bool {
        matches!((self, new), (Self::Blocked, Self::Active | Self::Closed) | (Self::Closed, Self::Active))
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Restrictions {
    /// Known to every cell. The other fields are used only in the account's own.
    pub standing: Standing,
    pub held_until: Stamp,
    /// Sums by the hour, so a payment counts for 24 to 25 hours.
    payments: Vec<(u64, Flow, Minor)>,
    /// Winnings that cannot be withdrawn yet, by the whole second at which they can.
    resting: Vec<(Stamp, Minor)>,
}

impl Restrictions {
    pub fn check_payment(&self, now: Stamp, direction: Flow) -> Result<(), Refusal> {
        match (direction, self.standing) {
            (Flow::Deposit, Standing::Closed) => Err(Refusal::AccountClosed),
            (Flow::Withdrawal, Standing::Blocked) => Err(Refusal::AccountBlocked),
            (Flow::Withdrawal, _) if now < self.held_until => Err(Refusal::WithdrawalHeld),
            (Flow::Deposit | Flow::Withdrawal, _) => Ok(()),
        }
    }

    pub fn resting(&self, now: Stamp) -> Minor {
        self.resting.iter().filter(|(until, _)| now < *until).map(|(_, amount)| *amount).sum()
    }

    pub fn rest(&mut self, now: Stamp, rest_ms: u64, winnings: Minor) {
        self.resting.retain(|(until, _)| now < *until);
        let until = now.saturating_add(rest_ms).div_ceil(1_000).saturating_mul(1_000);
        match self.resting.last_mut().filter(|(last, _)| *last == until) {
            Some((_, sum)) => *sum += winnings,
            None => self.resting.push((until, winnings)),
        }
    }

    pub fn paid_lately(&self, now: Stamp, direction: Flow) -> Minor {
        let counted = self.payments.iter().filter(|(hour, of, _)| *of == direction && is_recent(*hour, now));
        counted.map(|(.., amount)| *amount).sum()
    }

    pub fn count_payment(&mut self, now: Stamp, direction: Flow, amount: Minor) {
        self.payments.retain(|(hour, ..)| is_recent(*hour, now));
        match self.payments.iter_mut().find(|(hour, of, _)| (*hour, *of) == (now / HOUR_MS, direction)) {
            // No threshold is higher, and the sums cannot overflow.
            Some((.., sum)) => *sum = (*sum + amount).min(Minor::MAX_AMOUNT),
            None => self.payments.push((now / HOUR_MS, direction, amount)),
        }
    }
}

pub(crate) fn is_recent(hour: u64, now: Stamp) -> bool {
    hour + 24 >= now / HOUR_MS
}

impl Customers {
    pub(crate) fn standing(&self, account: AccountId) -> Standing {
        self.restrictions.get(&account).map_or(Standing::Active, |restrictions| restrictions.standing)
    }

    pub(crate) fn held_until(&self, account: AccountId) -> Stamp {
        self.restrictions.get(&account).map_or(0, |restrictions| restrictions.held_until)
    }

    pub(crate) fn check_payment(&self, now: Stamp, account: AccountId, direction: Flow) -> Result<(), Refusal> {
        self.restrictions.get(&account).map_or(Ok(()), |restrictions| restrictions.check_payment(now, direction))?;
        self.people.require(account, if direction == Flow::Deposit { Gate::Deposits } else { Gate::Withdrawals })
    }

    pub(crate) fn restrict(&mut self, account: AccountId) -> &mut Restrictions {
        self.restrictions.get_or_default(account)
    }
}
