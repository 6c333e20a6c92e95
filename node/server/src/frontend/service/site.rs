//! What a node offers the public, and the limits on callers without a login.

use std::{net::IpAddr, sync::Arc};

use bytes::Bytes;

use super::{
    Api,
    clients::stand_in,
    identity::Verifier,
    limits::Buckets,
    mail::{Mailer, Postman},
    public_markets::Shop,
};
use crate::config::site::Public;

/// Each address may cause this many mails at once, and then one in this many seconds.
const MAILS_PER_ADDRESS: (u32, u32) = (20, 30);

pub(crate) struct Logo {
    pub media: &'static str,
    pub bytes: Bytes,
}

pub(crate) struct Site {
    pub settings: Public,
    pub logo: Option<Logo>,
    pub(super) mailer: Option<Mailer>,
    pub(super) verifier: Option<Arc<dyn Verifier>>,
    pub(super) shop: Shop,
    senders: Allowance,
}

/// A limit of less than one a second.
pub(super) struct Allowance {
    buckets: Buckets,
    seconds: u32,
}

impl Allowance {
    pub fn new((burst, seconds): (u32, u32)) -> Self {
        Self { buckets: Buckets::new(1, burst * seconds), seconds }
    }

    /// # Errors
    /// The milliseconds until the key can afford another.
    pub fn take(&self, key: u64, now_ms: u64) -> Result<(), u64> {
        self.buckets.take(stakehold_actors::domain::types::AccountId(key), self.seconds, now_ms)
    }
}

impl Site {
    pub fn new(
        settings: Public,
        logo: Option<Logo>,
        postman: Option<Arc<dyn Postman>>,
        verifier: Option<Arc<dyn Verifier>>,
    ) -> Self {
        let (mailer, senders) = (postman.map(Mailer::new), Allowance::new(MAILS_PER_ADDRESS));
        Self { settings, logo, mailer, verifier, shop: Shop::default(), senders }
    }

    pub fn has_mail(&self) -> bool {
        self.mailer.is_some()
    }

    /// The address of one of the console's screens.
    pub(super) fn link(&self, screen: &str) -> String {
        format!("{}/console/#/{screen}", self.settings.site.url)
    }
}

impl Api {
    /// Call this before any front end starts.
    pub(crate) fn use_site(&self, site: Site) {
        self.site.get_or_init(|| site);
    }

    pub(in crate::frontend) fn site(&self) -> &Site {
        self.site.get_or_init(|| Site::new(Public::default(), None, None, None))
    }

    /// Charges a request that sends mail to its client.
    ///
    /// # Errors
    /// The milliseconds until the client can afford it.
    pub(super) fn charge_for_mail(&self, address: IpAddr) -> Result<(), u64> {
        self.site().senders.take(stand_in(address).0, self.monotonic_ms())
    }
}
