//! The text of the secrets that name their holder: `<prefix><account>_<secret>`, or `<prefix>s<staff>_<secret>`. The
//! secret is 256 random bits in hex. Any node can tell from the text which cell has its hash.

use stakehold_actors::domain::{
    customers::{credentials::Digest, login::Holder},
    types::{AccountId, StaffId},
};
use stakehold_raft::seam::Entropy;

use crate::frontend::service::auth;

pub(crate) const SESSION: &str = "sh_ses_";
pub(crate) const API_KEY: &str = "sh_key_";
pub(crate) const RESET_CODE: &str = "sh_reset_";
pub(crate) const RECOVERY_CODE: &str = "sh_recover_";
/// Stands for a correct password until the second factor arrives.
pub const TICKET: &str = "sh_login_";

pub fn generate(prefix: &str, holder: Holder, entropy: &dyn Entropy) -> (String, Digest) {
    let secret = auth::new_secret(entropy);
    let text = match holder {
        Holder::Account(account) => format!("{prefix}{account}_{secret}"),
        Holder::Staff(staff) => format!("{prefix}s{staff}_{secret}"),
    };
    let hash = Digest::of(text.as_bytes());
    (text, hash)
}

/// The holder that the text claims, and the hash that would prove it.
pub fn parse(prefix: &str, text: &str) -> Option<(Holder, Digest)> {
    let text = text.trim();
    let (number, _) = text.strip_prefix(prefix)?.split_once('_')?;
    let holder = match number.strip_prefix('s') {
        Some(staff) => Holder::Staff(StaffId(staff.parse().ok()?)),
        None => Holder::Account(AccountId(number.parse().ok()?)),
    };
    Some((holder, Digest::of(text.as_bytes())))
}

/// The holder that a session or an API key claims.
pub fn claimed(text: &str) -> Option<Holder> {
    [SESSION, API_KEY].into_iter().find_map(|prefix| parse(prefix, text)).map(|(holder, _)| holder)
}
