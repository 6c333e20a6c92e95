//! Cluster-wide cancel-all, and the heartbeat (a dead man's switch) that triggers it when a client stops renewing.
//!
//! The wallet's cell sends a cancel to each market that the account has entered. A wallet knows nothing of orders that
//! are admitted but not yet funded, such as those in a bet delay, so every cell also advances the account's cancel
//! epoch.

use serde::{Deserialize, Serialize};
use stakehold_raft::{machine::Stamp, reached};

use super::{Cell, apply_context::ApplyContext};
use crate::domain::{
    command::{Effect, Message, Verdict},
    deadlines::Deadline,
    markets::interruptions::Interruption,
    types::{AccountId, MarketId, Refusal},
    wallet::Heartbeat,
};

/// Network and commit latency alone could trip a shorter timeout.
pub const MIN_HEARTBEAT_MS: u64 = 500;
/// A longer timeout would offer no useful protection.
pub const MAX_HEARTBEAT_MS: u64 = 24 * 3_600_000;

/// An account's last expired heartbeat.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Expiry {
    at: Stamp,
    /// The nonce of the renewal that reported it.
    reported_to: Option<u64>,
}

impl Cell {
    pub(super) fn renew_heartbeat(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        account: AccountId,
        timeout_ms: u64,
        nonce: u64,
    ) -> Result<Verdict, Refusal> {
        self.require_catalogue()?;
        self.heartbeat(ctx, account, timeout_ms)?;
        let report = |expiry: &mut Expiry| (*expiry.reported_to.get_or_insert(nonce) == nonce).then_some(expiry.at);
        Ok(Verdict::Heartbeat { expired_at: self.expiries.get_mut(&account).and_then(report) })
    }

    /// Arms or renews the heartbeat. A timeout of 0 disarms it.
    pub(super) fn heartbeat(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        account: AccountId,
        timeout_ms: u64,
    ) -> Result<Verdict, Refusal> {
        if timeout_ms != 0 && !(MIN_HEARTBEAT_MS..=MAX_HEARTBEAT_MS).contains(&timeout_ms) {
            return Err(Refusal::InvalidAmount);
        }
        let next = (timeout_ms != 0).then(|| Heartbeat { timeout_ms, due: ctx.stamp.saturating_add(timeout_ms) });
        let before = self
            .wallets
            .change(account, |wallet| std::mem::replace(&mut wallet.heartbeat, next))
            .ok_or(Refusal::UnknownAccount)?;
        if let Some(before) = before {
            self.head.deadlines.clear(before.due, Deadline::Heartbeat(account));
        }
        if let Some(next) = next {
            self.head.deadlines.set(next.due, Deadline::Heartbeat(account));
        }
        Ok(Verdict::Done)
    }

    pub(super) fn heartbeat_expired(&mut self, ctx: &mut ApplyContext<'_>, account: AccountId, due: Stamp) {
        let disarmed = self.wallets.change(account, |wallet| wallet.heartbeat.take());
        assert!(
            disarmed.flatten().is_some_and(|heartbeat| heartbeat.due == due),
            "a heartbeat of account {account} expired that was not armed"
        );
        reached!("heartbeat.expired");
        if self.rules.betting_products {
            self.expiries.insert(account, Expiry { at: ctx.stamp, reported_to: None });
        }
        ctx.emit(Effect::HeartbeatExpired { account });
        self.cancel_in_all(ctx, account);
    }

    pub(super) fn cancel_everywhere(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        account: AccountId,
    ) -> Result<Verdict, Refusal> {
        if self.wallets.get(account).is_none() {
            return Err(Refusal::UnknownAccount);
        }
        self.cancel_in_all(ctx, account);
        Ok(Verdict::Done)
    }

    /// Advances the account's cancel epoch in all markets of this cell, so that orders admitted earlier are refused.
    pub(super) fn cancel_admitted(&mut self, ctx: &ApplyContext<'_>, account: AccountId) {
        // Older snapshot formats cannot store the counter.
        if !self.rules.cancels_everywhere {
            return;
        }
        self.record_interruption(ctx, Interruption::CancelledEverywhere(account));
        match self.cancels.get_mut(&account) {
            Some(times) => *times += 1,
            None => {
                self.cancels.insert(account, 1);
            }
        }
    }

    pub(super) fn cancel_in_all(&mut self, ctx: &mut ApplyContext<'_>, account: AccountId) {
        if self.rules.cancels_everywhere {
            self.cancel_admitted(ctx, account);
            let (own, cells) = (self.head.id, self.head.cells);
            for to in cells.all().filter(|to| *to != own) {
                self.send(ctx, to, Message::CancelTakenIn { account });
            }
        }
        let entered: Vec<MarketId> = self.wallets.get(account).map_or(Vec::new(), |wallet| wallet.markets().collect());
        for market in entered {
            match self.market_cell(market) {
                Some(to) if to == self.head.id => self.cancel_all_here(ctx, account, market),
                Some(to) => {
                    reached!("cancel.sent_to_another_cell");
                    self.send(ctx, to, Message::CancelAll { account, market });
                }
                None => {}
            }
        }
    }
}
