//! Creates accounts, and sets their caps, discounts and standing.

use super::{Customers, Host, login::Holder, person::Identity, restrictions::Standing};
use crate::domain::{
    base::{Base, WalletCall},
    trading::settlement::BASIS_POINTS,
    types::{AccountId, Minor, Reference, Refusal},
    wallet::{MAX_BALANCE, MAX_NAME, views::WalletReceipt},
};

impl Customers {
    pub(crate) fn set_standing(&mut self, turn: &mut impl Host, account: AccountId, standing: Standing) {
        self.restrict(account).standing = standing;
        self.note_closure(turn, turn.now(), account, standing);
        // A hedge needs no money from the wallet, so only the market's cell can refuse it.
        turn.broadcast_standing(account, standing);
        if standing != Standing::Active {
            self.logins.end_sessions(Holder::Account(account));
            turn.cancel_in_all(account);
        }
    }

    /// Applies `Message::Standing`.
    pub(crate) fn learn_standing(&mut self, base: &Base, account: AccountId, standing: Standing) {
        if base.rules.admin {
            self.restrict(account).standing = standing;
        }
    }

    /// After a restore, applies the restrictions of a `later` state.
    pub(crate) fn recover_accounts(&mut self, turn: &mut impl Host, later: &Self) {
        self.people.care.tighten_as_in(&later.people.care);
        for (&account, person) in later.people.accounts.iter() {
            if person.identity == Identity::Rejected && turn.wallets.get(account).is_some() {
                self.set_identity(turn, account, (Identity::Rejected, None), None).expect("the account exists");
            }
        }
        for (&account, restrictions) in later.restrictions.iter() {
            if turn.wallets.get(account).is_none() {
                continue;
            }
            let own = self.restrict(account);
            own.held_until = own.held_until.max(restrictions.held_until);
            if restrictions.standing.is_relaxed_by(own.standing) {
                self.set_standing(turn, account, restrictions.standing);
            }
        }
    }
}

pub(crate) fn create_account(turn: &mut impl Host, account: AccountId, name: &str) -> Result<(), Refusal> {
    if !turn.holds_wallet(account) || !account.is_allowed() {
        return Err(Refusal::UnknownAccount);
    }
    let characters = turn.rules.names_in_characters;
    let length = if characters { name.chars().count() } else { name.len() };
    if length > MAX_NAME {
        return Err(Refusal::InvalidDefinition);
    }
    let is_new = turn.wallets.get(account).is_none();
    turn.wallets.create(account, name)?;
    if is_new {
        turn.record_account(account);
    }
    Ok(())
}

pub(crate) fn set_cap(
    turn: &mut impl Host,
    account: AccountId,
    cap: Option<Minor>,
    reference: &Reference,
) -> Result<WalletReceipt, Refusal> {
    WalletCall::Cap(cap).once(turn, account, reference, |turn| {
        if cap.is_some_and(|cap| cap.is_negative() || cap > MAX_BALANCE) {
            return Err(Refusal::InvalidAmount);
        }
        turn.wallets.change(account, |wallet| wallet.cap = cap).ok_or(Refusal::UnknownAccount)?;
        turn.record_account(account);
        Ok(())
    })
}

pub(crate) fn set_discount(
    turn: &mut impl Host,
    account: AccountId,
    discount_bp: u32,
    reference: &Reference,
) -> Result<WalletReceipt, Refusal> {
    WalletCall::Discount(discount_bp).once(turn, account, reference, |turn| {
        if i128::from(discount_bp) > BASIS_POINTS {
            return Err(Refusal::InvalidAmount);
        }
        turn.wallets.change(account, |wallet| wallet.discount_bp = discount_bp).ok_or(Refusal::UnknownAccount)?;
        turn.record_account(account);
        Ok(())
    })
}
