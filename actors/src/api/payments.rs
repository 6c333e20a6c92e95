//! The requests about [payments](crate::domain::payments) through a provider.

use serde::{Deserialize, Serialize};

use super::{Access, Kind, Retry, RoutingKey};
use crate::domain::{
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
    /// The fields of its [`Spec`](super::Spec).
    pub(super) fn properties(&self, heavy: usize) -> (RoutingKey, Access, Kind, Retry, Option<&Reference>, usize) {
        use Access::{Operator, Owner};
        use RoutingKey::{Account, Cluster};
        let (key, access, kind, reference, cost) = match *self {
            Self::Begin { account, ref reference, .. } => {
                (Account(account), Owner(account), Kind::Write, Some(reference), heavy)
            }
            Self::Get { account, .. } | Self::List(PaymentQuery { account: Some(account), .. }) => {
                (Account(account), Owner(account), Kind::Read, None, 1)
            }
            Self::List(PaymentQuery { account: None, .. }) => (Cluster, Operator, Kind::Read, None, heavy),
            Self::ByStaff { account, step: StaffStep::Claim(ref reference), .. } => {
                (Account(account), Operator, Kind::Write, Some(reference), 1)
            }
            Self::Review { account, .. } | Self::ByStaff { account, .. } => {
                (Account(account), Operator, Kind::Write, None, 1)
            }
        };
        (key, access, kind, Retry::Idempotent, reference, cost)
    }

    pub(super) fn reference_mut(&mut self) -> Option<&mut Reference> {
        match self {
            Self::Begin { reference, .. } | Self::ByStaff { step: StaffStep::Claim(reference), .. } => Some(reference),
            Self::Get { .. } | Self::List(_) | Self::Review { .. } | Self::ByStaff { .. } => None,
        }
    }
}
