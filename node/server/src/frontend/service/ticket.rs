//! Stream tickets: short-lived stand-ins for a token in a URL, since a browser's `EventSource` cannot send headers.
//!
//! ```text
//! ticket = "sh_tk_" · base64url(expiry u64 · the credential's hash and holder · keyed BLAKE3 of both)
//! ```
//!
//! The key is replicated, so any node accepts a ticket and none stores it. Revoking the token voids its tickets.

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};

pub const LIFETIME_MS: u64 = 60_000;
const PREFIX: &str = "sh_tk_";

pub fn sign(key: &[u8; 32], credential: &[u8], expires: u64) -> String {
    let mut bytes = [&expires.to_le_bytes()[..], credential].concat();
    bytes.extend(*blake3::keyed_hash(key, &bytes).as_bytes());
    format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes))
}

/// The credential in an authentic ticket that has not expired.
pub fn verify(key: &[u8; 32], ticket: &str, now: u64) -> Option<Vec<u8>> {
    let bytes = URL_SAFE_NO_PAD.decode(ticket.strip_prefix(PREFIX)?).ok()?;
    // `blake3::Hash` compares in constant time.
    let (signed, _) =
        bytes.split_last_chunk::<32>().filter(|(signed, mac)| blake3::keyed_hash(key, signed) == **mac)?;
    let (expires, credential) = signed.split_first_chunk()?;
    (now < u64::from_le_bytes(*expires)).then(|| credential.to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ticket_is_valid_only_unchanged_under_its_key_and_before_its_expiry() {
        let ticket = sign(&[1; 32], &[2; 32], 500);
        assert_eq!(verify(&[1; 32], &ticket, 499), Some(vec![2; 32]));
        assert_eq!(verify(&[1; 32], &ticket, 500), None);
        assert_eq!(verify(&[3; 32], &ticket, 499), None);
        for at in 0..ticket.len() {
            let mut changed = ticket.clone();
            changed.replace_range(at..=at, if &ticket[at..=at] == "x" { "y" } else { "x" });
            assert_eq!((verify(&[1; 32], &changed, 0), verify(&[1; 32], &ticket[..at], 0)), (None, None));
        }
    }
}
