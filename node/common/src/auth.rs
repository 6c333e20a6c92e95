//! The format and hashing of bearer tokens. No clock, sockets or storage.
//!
//! A token is `sh_op_<secret>` or `sh_acct_<account>_<secret>`, where the secret is 256 random bits in hex. Only its
//! BLAKE3 hash is stored. Lookups need not be constant-time: an attacker who learned a hash from timing would still
//! have to invert it. Direct comparisons of [`TokenHash`] are constant-time.

use stakehold_actors::{api::Principal, domain::types::AccountId};
use stakehold_raft::seam::Entropy;
use subtle::ConstantTimeEq;

/// The stored form of a token.
#[derive(Clone, Copy, Eq)]
pub struct TokenHash(pub [u8; 32]);

impl TokenHash {
    pub fn of(token: &str) -> Self {
        Self(*blake3::hash(token.as_bytes()).as_bytes())
    }
}

impl PartialEq for TokenHash {
    fn eq(&self, other: &Self) -> bool {
        self.0.ct_eq(&other.0).into()
    }
}

impl std::fmt::Debug for TokenHash {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("TokenHash(…)")
    }
}

/// Generates a token. In production, `entropy` must be the operating system's generator. Staff have only sessions, so
/// no node accepts a token of theirs.
pub fn new_token(principal: Principal, entropy: &dyn Entropy) -> String {
    let secret = new_secret(entropy);
    match principal {
        Principal::Operator => format!("sh_op_{secret}"),
        Principal::Account(account) => format!("sh_acct_{account}_{secret}"),
        Principal::Staff { staff, .. } => format!("sh_staff_{staff}_{secret}"),
    }
}

/// 256 random bits in hex.
pub fn new_secret(entropy: &dyn Entropy) -> String {
    let mut secret = [0u8; 32];
    for chunk in secret.as_chunks_mut().0 {
        *chunk = entropy.next_u64().to_le_bytes();
    }
    blake3::Hash::from_bytes(secret).to_string()
}

/// The principal named in a well-formed token. The claim is unverified until the token's hash has been looked up.
pub fn claimed(token: &str) -> Option<Principal> {
    let (principal, secret) = match token.strip_prefix("sh_op_") {
        Some(secret) => (Principal::Operator, secret),
        None => {
            let (account, secret) = token.strip_prefix("sh_acct_")?.split_once('_')?;
            (Principal::Account(AccountId(account.parse().ok()?)), secret)
        }
    };
    // Without an early exit, the compiler tests many digits at once.
    (secret.len() == 64 && secret.bytes().fold(true, |is_hex, byte| is_hex & byte.is_ascii_hexdigit()))
        .then_some(principal)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    struct Counting(AtomicU64);
    impl Entropy for Counting {
        fn next_u64(&self) -> u64 {
            self.0.fetch_add(1, Ordering::Relaxed)
        }
    }

    #[test]
    fn a_token_names_its_principal_and_never_repeats() {
        let entropy = Counting(AtomicU64::new(1));
        for principal in [Principal::Operator, Principal::Account(AccountId(42))] {
            let (one, two) = (new_token(principal, &entropy), new_token(principal, &entropy));
            assert_ne!(one, two);
            assert_eq!(claimed(&one), Some(principal));
            assert_ne!(TokenHash::of(&one), TokenHash::of(&two));
            assert_eq!(TokenHash::of(&one), TokenHash::of(&one));
        }
    }

    #[test]
    fn a_malformed_token_claims_no_principal() {
        let secret = "a".repeat(64);
        for bad in [
            String::new(),
            secret.clone(),
            "sh_op_".into(),
            "sh_op_abc".into(),
            format!("sh_op_{}", "g".repeat(64)),
            format!("sh_acct_{secret}"),
            format!("sh_acct_-1_{secret}"),
            format!("sh_acct_99999999999999999999_{secret}"),
        ] {
            assert_eq!(claimed(&bad), None, "{bad}");
        }
    }
}
