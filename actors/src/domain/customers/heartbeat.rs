//! Cluster-wide cancel-all, and the heartbeat (a dead man's switch) that triggers it when a client stops renewing.
//!
//! The wallet's cell sends a cancel to each market that the account has entered. A wallet knows nothing of orders that
//! are admitted but not yet funded, such as those in a bet delay, so every cell also advances the account's cancel
//! epoch.

use serde::{Deserialize, Serialize};
use stakehold_raft::{machine::Stamp, reached};

use super::{Customers, Host};
use crate::domain::{
    deadlines::{Deadline, MAX_HEARTBEAT_MS, MIN_HEARTBEAT_MS},
    types::{AccountId, Refusal},
    wallet::Heartbeat,
};

/// An account's last expired heartbeat.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Expiry {
    at: Stamp,
    /// The nonce of the renewal that reported it.
    reported_to: Option<u64>,
}

impl Customers {
    /// Returns the last expiry, unless another renewal has reported it.
    pub(crate) fn renew_heartbeat(
        &mut self,
        turn: &mut impl Host,
        account: AccountId,
        timeout_ms: u64,
        nonce: u64,
    ) -> Result<Option<Stamp>, Refusal> {
        turn.require_catalogue()?;
        heartbeat(turn, account, timeout_ms)?;
        let report = |expiry: &mut Expiry| (*expiry.reported_to.get_or_insert(nonce) == nonce).then_some(expiry.at);
        Ok(self.expiries.get_mut(&account).and_then(report))
    }

    pub(crate) fn heartbeat_expired(&mut self, turn: &mut impl Host, account: AccountId, due: Stamp) {
        let disarmed = turn.wallets.change(account, |wallet| wallet.heartbeat.take());
        assert!(
            disarmed.flatten().is_some_and(|heartbeat| heartbeat.due == due),
            "a heartbeat of account {account} expired that was not armed"
        );
        reached!("heartbeat.expired");
        if turn.rules.betting_products {
            self.expiries.insert(account, Expiry { at: turn.now(), reported_to: None });
        }
        turn.report_expiry(account);
        turn.cancel_in_all(account);
    }
}

/// Arms or renews the heartbeat. A timeout of 0 disarms it.
pub(crate) fn heartbeat(turn: &mut impl Host, account: AccountId, timeout_ms: u64) -> Result<(), Refusal> {
    if timeout_ms != 0 && !(MIN_HEARTBEAT_MS..=MAX_HEARTBEAT_MS).contains(&timeout_ms) {
        return Err(Refusal::InvalidAmount);
    }
    let next = (timeout_ms != 0).then(|| Heartbeat { timeout_ms, due: turn.now().saturating_add(timeout_ms) });
    let before = turn
        .wallets
        .change(account, |wallet| std::mem::replace(&mut wallet.heartbeat, next))
        .ok_or(Refusal::UnknownAccount)?;
    if let Some(before) = before {
        turn.deadlines.clear(before.due, Deadline::Heartbeat(account));
    }
    if let Some(next) = next {
        turn.deadlines.set(next.due, Deadline::Heartbeat(account));
    }
    Ok(())
}

pub(crate) fn cancel_everywhere(turn: &mut impl Host, account: AccountId) -> Result<(), Refusal> {
    if turn.wallets.get(account).is_none() {
        return Err(Refusal::UnknownAccount);
    }
    turn.cancel_in_all(account);
    Ok(())
}
