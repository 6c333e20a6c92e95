//! The requests about [payments](crate::domain::payments) through a provider.

use serde::{Deserialize, Serialize};

use super::{
    Access, Bounds, Kind, Retry, RoutingKey, Spec,
    guards::{ACCOUNT_READERS, Guards, PAYMENTS},
    spec::{HEAVY, ONE, act, own_read, read, spec},
};
use crate::domain::{
    customers::keys::Scope,
    payments::{PaymentNumber, PaymentQuery, StaffStep},
    types::{AccountId, Flow, Minor, Reference},
};

/// All but `List` return [`Response::Payment`](super::Response::Payment).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PaymentRequest {
    /// Begins a deposit, or requests a withdrawal. A repeat returns the payment as it is now. A deposit waits up to two
    /// seconds for the provider's checkout.
    Begin {
        account: AccountId,
        flow: Flow,
        amount: Minor,
        reference: Reference,
    },
    Get {
        account: AccountId,
        payment: PaymentNumber,
    },
    /// Returns [`Response::Payments`](super::Response::Payments), newest first.
    List(PaymentQuery),
    /// Approves or rejects a withdrawal.
    Review {
        account: AccountId,
        payment: PaymentNumber,
        approves: bool,
    },
    /// Claims or releases a withdrawal that staff pay, or marks it paid.
    ByStaff {
        account: AccountId,
        payment: PaymentNumber,
        step: StaffStep,
    },
}

impl PaymentRequest {
    pub(super) fn spec(&self) -> Spec<'_> {
        use Access::{Operator, Owner};
        use Bounds::{Rows, Unbounded};
        use Kind::Write;
        use Retry::Idempotent;
        use RoutingKey::{Account, Cluster};
        const PAYS_OUT: Guards = Guards::payout(PAYMENTS, Scope::Withdraw);

        match *self {
            Self::Begin { account, flow, ref reference, .. } => {
                let guards = match flow {
                    Flow::Deposit => Guards::act(PAYMENTS),
                    Flow::Withdrawal => PAYS_OUT,
                };
                spec(Account(account), Owner(account), guards, Write, Idempotent, HEAVY, Unbounded).under(reference)
            }
            Self::Get { account, .. } => own_read(Account(account), account, ONE, Unbounded),
            Self::List(PaymentQuery { account: Some(account), limit, .. }) => {
                own_read(Account(account), account, ONE, Rows(limit))
            }
            Self::List(PaymentQuery { account: None, limit, .. }) => {
                read(Cluster, Operator, ACCOUNT_READERS, HEAVY, Rows(limit))
            }
            Self::ByStaff { account, step: StaffStep::Claim(ref reference), .. } => {
                act(Account(account), PAYS_OUT, Write, Idempotent, Unbounded).under(reference)
            }
            Self::Review { account, .. }
            | Self::ByStaff { account, step: StaffStep::Release | StaffStep::MarkPaid, .. } => {
                act(Account(account), Guards::act(PAYMENTS), Write, Idempotent, Unbounded)
            }
        }
    }

    pub(super) fn reference_mut(&mut self) -> Option<&mut Reference> {
        match self {
            Self::Begin { reference, .. } | Self::ByStaff { step: StaffStep::Claim(reference), .. } => Some(reference),
            Self::Get { .. } | Self::List(_) | Self::Review { .. } | Self::ByStaff { .. } => None,
        }
    }
}
