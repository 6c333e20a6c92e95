//! What an account may not do, its resting winnings, and the payments that count towards the four-eyes threshold.

use serde::{Deserialize, Serialize};
use stakehold_raft::machine::Stamp;

use crate::domain::types::{Minor, Refusal};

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

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Direction {
    Deposit,
    Withdrawal,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Restrictions {
    /// Known to every cell. The other fields are used only in the account's own.
    pub standing: Standing,
    pub held_until: Stamp,
    /// Sums by the hour, so a payment counts for 24 to 25 hours.
    payments: Vec<(u64, Direction, Minor)>,
    /// Winnings that cannot be withdrawn yet, by the whole second at which they can.
    resting: Vec<(Stamp, Minor)>,
}

impl Restrictions {
    pub fn check_payment(&self, now: Stamp, direction: Direction) -> Result<(), Refusal> {
        match (direction, self.standing) {
            (Direction::Deposit, Standing::Closed) => Err(Refusal::AccountClosed),
            (Direction::Withdrawal, Standing::Blocked) => Err(Refusal::AccountBlocked),
            (Direction::Withdrawal, _) if now < self.held_until => Err(Refusal::WithdrawalHeld),
            (Direction::Deposit | Direction::Withdrawal, _) => Ok(()),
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

    pub fn paid_lately(&self, now: Stamp, direction: Direction) -> Minor {
        let counted = self.payments.iter().filter(|(hour, of, _)| *of == direction && is_recent(*hour, now));
        counted.map(|(.., amount)| *amount).sum()
    }

    pub fn count_payment(&mut self, now: Stamp, direction: Direction, amount: Minor) {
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
