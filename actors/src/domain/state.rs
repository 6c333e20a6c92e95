//! All that a cell replicates.

use std::sync::Arc;

use crate::domain::{
    base::Base, command::Approvals, corrections::Corrections, customers::Customers, lifecycle::Lifecycle,
    payments::Payments, records::Recorder, sportsbook::Sportsbook, staff::AdminState,
};

#[derive(Clone, Debug)]
pub(crate) struct State {
    /// See [`format`](mod@super::past::format).
    pub format: u16,
    pub base: Base,
    pub recorder: Recorder,
    pub approvals: Arc<Approvals>,
    pub subjects: Subjects,
}

/// From the lowest to the highest. A subject's rules may take those before it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Subjects {
    pub customers: Customers,
    pub admin: AdminState,
    pub payments: Payments,
    pub book: Sportsbook,
    pub lifecycle: Lifecycle,
    pub corrections: Corrections,
}

impl State {
    pub fn new(format: u16, base: Base) -> Self {
        Self { format, base, recorder: Recorder::default(), approvals: Arc::default(), subjects: Subjects::default() }
    }
}
