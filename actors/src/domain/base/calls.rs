//! Runs a wallet's or an operator's call once for its reference.

use serde::Serialize;

use super::Turn;
use crate::domain::{
    retries::{
        references::{Key, Known, Stored},
        refusals::Refused,
    },
    types::{AccountId, Flow, Minor, Reference, Refusal, content::content},
    wallet::{Wallet, views::WalletReceipt},
};

/// What a wallet's call does. Its hash tells a retry from another use of the reference, so only append variants.
#[derive(Clone, Copy, Serialize)]
pub(crate) enum WalletCall {
    Deposit(Minor),
    Withdraw(Minor),
    Cap(Option<Minor>),
    Discount(u32),
    Pay(Flow, Minor),
}

impl WalletCall {
    pub fn content(self) -> u64 {
        content(&self)
    }

    /// Runs `act` and stores its verdict if the reference is new. Otherwise returns the stored verdict.
    pub fn once<T: Turn>(
        self,
        turn: &mut T,
        account: AccountId,
        reference: &Reference,
        act: impl FnOnce(&mut T) -> Result<(), Refusal>,
    ) -> Result<WalletReceipt, Refusal> {
        if !turn.holds_wallet(account) {
            return Err(Refusal::UnknownAccount);
        }
        let (now, key, content) = (turn.now(), Key::wallet(account, reference), self.content());
        let verdict = match turn.verdicts.lookup_call(key, content) {
            Known::Reused => return Err(Refusal::ReferenceReused),
            Known::Same(verdict) => verdict,
            Known::New => match act(turn) {
                Err(Refusal::WithdrawalHeld) => return Err(Refusal::WithdrawalHeld),
                Err(refusal) => {
                    turn.remember_refusal(now, None, Refused { key, call: key, content, refusal, keep_until: now });
                    Stored::Refused(refusal)
                }
                Ok(()) => {
                    let available = turn.wallets.get(account).map_or(Minor::ZERO, Wallet::available);
                    let verdict = Stored::Wallet { amount: self.amount(), available };
                    turn.remember_call(key, content, &verdict);
                    verdict
                }
            },
        };
        match verdict {
            Stored::Wallet { amount, available } => {
                Ok(WalletReceipt { account, reference: reference.clone(), amount, available })
            }
            Stored::Refused(refusal) => Err(refusal),
            _ => Err(Refusal::ReferenceReused),
        }
    }

    /// What its receipt shows.
    fn amount(self) -> Minor {
        match self {
            Self::Deposit(amount) | Self::Withdraw(amount) | Self::Pay(_, amount) => amount,
            Self::Cap(cap) => cap.unwrap_or_default(),
            Self::Discount(_) => Minor::ZERO,
        }
    }
}

/// The same for an operator's call.
#[derive(Clone, Copy, Serialize)]
pub(crate) enum OperatorCall {
    Create,
    Remove,
    Settle,
    Resettle,
    CreateWith,
    PutEvent,
    Update,
    Match,
    Correct,
}

impl OperatorCall {
    pub fn content(self, arguments: &impl Serialize) -> u64 {
        content(&(self, arguments))
    }
}

/// Runs `act` and stores its verdict if the reference is new. Otherwise returns the stored verdict.
pub(crate) fn operator_verdict<T: Turn>(
    turn: &mut T,
    reference: &Reference,
    content: u64,
    act: impl FnOnce(&mut T) -> Result<Stored, Refusal>,
) -> Result<Stored, Refusal> {
    let key = Key::operator(reference);
    let verdict = match turn.verdicts.lookup_call(key, content) {
        Known::Reused => return Err(Refusal::ReferenceReused),
        Known::Same(verdict) => verdict,
        Known::New => {
            let verdict = act(turn).unwrap_or_else(Stored::Refused);
            turn.remember_call(key, content, &verdict);
            verdict
        }
    };
    if let Stored::Refused(refusal) = verdict { Err(refusal) } else { Ok(verdict) }
}

/// As [`operator_verdict`], for a call that returns nothing.
pub(crate) fn operator_call<T: Turn>(
    turn: &mut T,
    reference: &Reference,
    content: u64,
    act: impl FnOnce(&mut T) -> Result<(), Refusal>,
) -> Result<(), Refusal> {
    match operator_verdict(turn, reference, content, |turn| act(turn).map(|()| Stored::Done))? {
        Stored::Done => Ok(()),
        _ => Err(Refusal::ReferenceReused),
    }
}
