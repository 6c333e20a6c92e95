//! The formats of the ledger log, which nodes, witnesses and verifiers share. `docs/operations/ledger-log.md` describes
//! them for outsiders.
//!
//! - [`leaf`]: a journal record as one line.
//! - [`tree`]: the RFC 6962 Merkle tree, its tiles and proofs.
//! - [`keys`]: Ed25519 keys in the encoding of C2SP `signed-note`.
//! - [`checkpoint`]: signed tree heads, with their cosignatures.
//! - [`proof`]: an inclusion proof for a customer, and a consistency proof for a witness.

pub mod checkpoint;
pub mod keys;
pub mod leaf;
pub mod proof;
pub mod tree;

/// A decimal number without a sign or leading zeros.
fn decimal<T: std::str::FromStr + ToString>(text: &str) -> Option<T> {
    text.parse().ok().filter(|number: &T| number.to_string() == text)
}
