//! Counts of registrations and of mail.

use std::{
    fmt,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

use super::{Encoder, signed};

#[derive(Debug, Default)]
pub(crate) struct SiteMetrics {
    pub registrations_begun: AtomicU64,
    pub registrations_confirmed: AtomicU64,
    pub mails_sent: AtomicU64,
    pub mails_failed: AtomicU64,
    pub mails_dropped: AtomicU64,
    pub mails_waiting: AtomicU64,
    /// Accounts with a notice, in the cells that this node leads.
    pub notices_waiting: AtomicU64,
}

impl SiteMetrics {
    pub(super) fn encode(&self, to: &mut Encoder<'_>) -> fmt::Result {
        for (name, help, count) in [
            ("registrations_begun", "Registrations that were accepted for confirmation", &self.registrations_begun),
            ("registrations_confirmed", "Accounts that a registration has opened", &self.registrations_confirmed),
            ("mails_sent", "Mails that the mail server has taken", &self.mails_sent),
            ("mails_failed", "Mails that the mail server refused, or that ran out of attempts", &self.mails_failed),
            ("mails_dropped", "Mails beyond a recipient's limit or a full queue", &self.mails_dropped),
        ] {
            to.counter(name, help, count.load(Relaxed))?;
        }
        let waiting = self.mails_waiting.load(Relaxed) + self.notices_waiting.load(Relaxed);
        to.gauge("mails_waiting", "Mails that wait for the mail server", signed(waiting))
    }
}
