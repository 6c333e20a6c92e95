//! Applies [player protection](crate::domain::customers::protection) to the cell's wallets and orders.

use stakehold_raft::machine::Stamp;

use super::{Cell, apply_context::ApplyContext};
use crate::domain::{
    command::{Message, Verdict},
    customers::{
        person::Gate,
        protection::{ProtectionChange, ProtectionEvent, ProtectionView},
    },
    records::Record,
    types::{AccountId, MarketId, Minor, Refusal},
    wallet::{
        Wallet,
        transfers::{CreditKind, CreditLine},
    },
};

impl Cell {
    pub(super) fn protect(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        account: AccountId,
        change: ProtectionChange,
    ) -> Result<Verdict, Refusal> {
        if !self.rules.protection {
            return Err(Refusal::WrongState);
        }
        self.wallets.get(account).ok_or(Refusal::UnknownAccount)?;
        change.validate().map_err(|_| Refusal::InvalidAmount)?;
        let events = self.protections.change(ctx.stamp, account, change)?;
        self.publish_protection(ctx, account, events);
        Ok(Verdict::Done)
    }

    pub(super) fn publish_protection(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        account: AccountId,
        events: Vec<ProtectionEvent>,
    ) {
        for event in events {
            self.record(ctx.stamp, &Record::Limit { account, event });
        }
        if let Some(until) = self.protections.new_bar(account) {
            self.protections.bar(account, until);
            // The bar goes ahead of the cancels, so that no order can rest behind them.
            self.broadcast(ctx, &Message::Barred { account, until });
            self.cancel_in_all(ctx, account);
            self.announce_bar(ctx, account);
        }
    }

    /// Applies [`Message::Barred`]. An older snapshot format could not store it.
    pub(super) fn learn_bar(&mut self, account: AccountId, until: Stamp) {
        if self.rules.protection {
            self.protections.bar(account, until);
        }
    }

    /// Checks that the account may send this much more to markets.
    pub(super) fn check_funding(&self, now: Stamp, account: AccountId, amount: Minor) -> Result<(), Refusal> {
        self.protections.require_not_barred(now, account)?;
        self.admin.people.require(account, Gate::Bets)?;
        let Some((cap, refusal)) = self.protections.cap(now, account) else { return Ok(()) };
        let wallet = self.wallets.get(account).ok_or(Refusal::UnknownAccount)?;
        if wallet.in_markets() + amount > cap { Err(refusal) } else { Ok(()) }
    }

    /// As [`Wallet::means`], for the refusal of a limit.
    pub(super) fn limited_means(&self, now: Stamp, account: AccountId, market: MarketId) -> Option<Minor> {
        let (cap, _) = self.protections.cap(now, account)?;
        Some(self.wallets.get(account)?.means_under(market, cap))
    }

    /// Counts a payout towards the limits and as play, and lets it rest.
    pub(super) fn count_credit(&mut self, now: Stamp, line: &CreditLine) {
        let stake = match line.kind {
            // A gain that the market holds is counted in `left_market`.
            CreditKind::Settlement => line.left_market.or_zero(),
            CreditKind::Correction => Minor::ZERO,
            CreditKind::Release | CreditKind::Return => return,
        };
        let winnings = line.amount - line.left_market;
        self.protections.count_result(now, line.account, stake, -winnings);
        let rest_ms = u64::from(self.admin.payout_rest_s()) * 1_000;
        // A wrong result can also return a stake that the true one would take.
        let resting = if self.rules.payment_safeguards { line.amount } else { winnings };
        if rest_ms > 0 && resting.is_positive() {
            self.admin.restrictions(line.account).rest(now, rest_ms, resting);
        }
        // A void bet plays nothing, also beside one that loses.
        self.count_play(line.account, if winnings.is_positive() { stake } else { -winnings });
    }

    /// After a restore, no account may be less protected than in the `latest` known state. That includes a barred one
    /// that the restore has lost: its number and its person stay barred.
    pub(super) fn recover_protection(&mut self, ctx: &mut ApplyContext<'_>, latest: &Cell) {
        self.recover_links(ctx.stamp, latest);
        for account in latest.protections.accounts() {
            if self.wallets.get(account).is_some() || latest.protections.require_not_barred(ctx.stamp, account).is_err()
            {
                let events = self.protections.tighten_as_in(ctx.stamp, account, &latest.protections);
                self.publish_protection(ctx, account, events);
            }
        }
    }

    /// `None` for an unknown account that is not barred.
    pub fn protection(&self, now: Stamp, account: AccountId) -> Option<ProtectionView> {
        let is_barred = self.protections.require_not_barred(now, account).is_err();
        let in_markets = self.wallets.get(account).map(Wallet::in_markets).or(is_barred.then_some(Minor::ZERO))?;
        Some(self.protections.view(now, account, in_markets))
    }

    /// The number of this cell's accounts with a running time-out or exclusion.
    pub fn barred_accounts(&self, now: Stamp) -> u64 {
        self.protections.barred(now).filter(|account| self.holds_wallet(*account)).count() as u64
    }
}
