//! The text of a join token: everything that a new node needs to find the cluster and to trust it.

use std::{collections::BTreeMap, fmt};

use crate::sys::text;
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use serde::{Deserialize, Serialize};
use stakehold_raft::{
    plain,
    topology::{Hash, NodeRole},
};

const PREFIX: &str = "stakehold-join-1.";
const CHECKSUM_BYTES: usize = 4;

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinTokenText {
    pub secret: [u8; 32],
    pub role: NodeRole,
    /// The `host:port` of some members, those that can sign first.
    pub seeds: Vec<String>,
    /// The CA's certificate in DER.
    pub ca: Vec<u8>,
    /// Settings that should be equal on all nodes, by their dotted paths.
    pub settings: BTreeMap<String, String>,
}

impl fmt::Debug for JoinTokenText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JoinTokenText").field("seeds", &self.seeds).finish_non_exhaustive()
    }
}

/// The form in which the meta cell keeps a secret.
pub fn secret_hash(secret: &[u8; 32]) -> Hash {
    blake3::derive_key("stakehold join token 1", secret)
}

impl JoinTokenText {
    pub fn encode(&self) -> String {
        let mut bytes = plain::write(self, Vec::new());
        let checksum = blake3::hash(&bytes);
        bytes.extend_from_slice(&checksum.as_bytes()[..CHECKSUM_BYTES]);
        format!("{PREFIX}{}", BASE64_URL_SAFE_NO_PAD.encode(bytes))
    }

    /// Finds the token in a file's contents: alone, in quotes or in JSON, or wrapped over lines. The error
    /// completes a sentence about the file.
    pub fn decode(file: &[u8]) -> Result<Self, &'static str> {
        let text: String = text::decode(file).split_whitespace().collect();
        let (_, rest) = text.split_once(PREFIX).ok_or("holds no join token")?;
        let digits = rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '-' && c != '_').next().unwrap_or("");
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(digits).unwrap_or_default();
        let intact = bytes
            .split_last_chunk::<CHECKSUM_BYTES>()
            .filter(|(body, checksum)| blake3::hash(body).as_bytes().starts_with(*checksum));
        let token = intact.and_then(|(body, _)| plain::read(body).ok());
        token.ok_or("holds a join token that is cut short, changed or followed by other text")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_read_as_people_save_it_and_damage_is_named() {
        let token = JoinTokenText {
            secret: [7; 32],
            role: NodeRole::Edge,
            seeds: vec!["10.0.0.1:9081".into()],
            ca: vec![1; 90],
            settings: BTreeMap::from([("currency".into(), "EUR".into())]),
        };
        let text = token.encode();
        let utf16: Vec<u8> = format!("\u{feff}{text}\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
        let wrapped = format!("\u{feff}  {}\r\n{}\n", &text[..80], &text[80..]);
        for file in [text.clone().into(), utf16, wrapped.into(), format!(r#"{{"token": "{text}", "uses": 1}}"#).into()]
        {
            assert_eq!(JoinTokenText::decode(&file), Ok(token.clone()));
        }
        assert_eq!(JoinTokenText::decode(b""), Err("holds no join token"));
        for damaged in [text[..text.len() - 8].to_owned(), text.replacen("BwcH", "BwcI", 1)] {
            assert!(JoinTokenText::decode(damaged.as_bytes()).unwrap_err().contains("cut short"), "{damaged}");
        }
    }
}
