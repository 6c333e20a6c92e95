//! Applies [player protection](super::protection) to the cell's wallets and orders.

use stakehold_raft::machine::Stamp;

use super::{
    Customers, Host,
    person::Gate,
    protection::{ProtectionChange, ProtectionEvent, ProtectionView},
};
use crate::domain::{
    base::Base,
    types::{AccountId, MarketId, Minor, Refusal},
    wallet::Wallet,
};

impl Customers {
    pub(crate) fn protect(
        &mut self,
        turn: &mut impl Host,
        account: AccountId,
        change: ProtectionChange,
    ) -> Result<(), Refusal> {
        if !turn.rules.protection {
            return Err(Refusal::WrongState);
        }
        turn.wallets.get(account).ok_or(Refusal::UnknownAccount)?;
        change.validate().map_err(|_| Refusal::InvalidAmount)?;
        let events = self.protections.change(turn.now(), account, change)?;
        self.publish_protection(turn, account, events);
        Ok(())
    }

    pub(super) fn publish_protection(
        &mut self,
        turn: &mut impl Host,
        account: AccountId,
        events: Vec<ProtectionEvent>,
    ) {
        for event in events {
            turn.record_limit(account, event);
        }
        if let Some(until) = self.protections.new_bar(account) {
            self.protections.bar(account, until);
            // The bar goes ahead of the cancels, so that no order can rest behind them.
            turn.broadcast_bar(account, until);
            turn.cancel_in_all(account);
            self.announce_bar(turn, account);
        }
    }

    /// Applies `Message::Barred`. An older snapshot format could not store it.
    pub(crate) fn learn_bar(&mut self, base: &Base, account: AccountId, until: Stamp) {
        if base.rules.protection {
            self.protections.bar(account, until);
        }
    }

    /// Checks that the account may send this much more to markets.
    pub(crate) fn check_funding(
        &self,
        base: &Base,
        now: Stamp,
        account: AccountId,
        amount: Minor,
    ) -> Result<(), Refusal> {
        self.protections.require_not_barred(now, account)?;
        self.people.require(account, Gate::Bets)?;
        let Some((cap, refusal)) = self.protections.cap(now, account) else { return Ok(()) };
        let wallet = base.wallets.get(account).ok_or(Refusal::UnknownAccount)?;
        if wallet.in_markets() + amount > cap { Err(refusal) } else { Ok(()) }
    }

    /// As [`Wallet::means`], for the refusal of a limit.
    pub(crate) fn limited_means(&self, base: &Base, now: Stamp, account: AccountId, market: MarketId) -> Option<Minor> {
        let (cap, _) = self.protections.cap(now, account)?;
        Some(base.wallets.get(account)?.means_under(market, cap))
    }

    /// After a restore, no account may be less protected than in the `latest` known state. That includes a barred one
    /// that the restore has lost: its number and its person stay barred.
    pub(crate) fn recover_protection(&mut self, turn: &mut impl Host, latest: &Self) {
        self.recover_links(turn.now(), latest);
        for account in latest.protections.accounts() {
            if turn.wallets.get(account).is_some()
                || latest.protections.require_not_barred(turn.now(), account).is_err()
            {
                let events = self.protections.tighten_as_in(turn.now(), account, &latest.protections);
                self.publish_protection(turn, account, events);
            }
        }
    }

    pub(crate) fn protection(&self, base: &Base, now: Stamp, account: AccountId) -> Option<ProtectionView> {
        let is_barred = self.protections.require_not_barred(now, account).is_err();
        let in_markets = base.wallets.get(account).map(Wallet::in_markets).or(is_barred.then_some(Minor::ZERO))?;
        Some(self.protections.view(now, account, in_markets))
    }

    pub(crate) fn barred_accounts(&self, base: &Base, now: Stamp) -> u64 {
        self.protections.barred(now).filter(|account| base.holds_wallet(*account)).count() as u64
    }
}
