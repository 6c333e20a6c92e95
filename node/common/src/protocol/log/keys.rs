//! Ed25519 keys of logs and witnesses, in the text form of C2SP `signed-note` and Go's `sumdb/note`.
//!
//! ```text
//! verifier key = name "+" hex(key id) "+" base64(type · public key)
//! signing key  = "PRIVATE+KEY+" name "+" hex(key id) "+" base64(type · seed)
//! ```

use std::{fmt, fs::File, io::Read as _, path::Path};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use ring::signature::{ED25519, Ed25519KeyPair, KeyPair as _, UnparsedPublicKey};
use stakehold_raft::seam::Entropy;

use crate::sys::{files, text};

const PRIVATE: &str = "PRIVATE+KEY+";
const NAME_BYTES_MAX: usize = 200;
const FILE_BYTES_MAX: u64 = 4 << 10;

/// What a key signs. The values are the signature types of `signed-note`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyKind {
    Log = 1,
    Witness = 4,
}

/// A public key with its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerifierKey {
    name: String,
    id: u32,
    kind: KeyKind,
    public: [u8; 32],
}

impl VerifierKey {
    fn new(name: &str, kind: KeyKind, public: [u8; 32]) -> Self {
        Self { name: name.into(), id: signed_note::key_id(name, &typed(kind, &public)), kind, public }
    }

    /// # Errors
    /// A predicate for the text, such as "is a private key". It never quotes the text.
    pub fn parse(text: &str, kind: KeyKind) -> Result<Self, &'static str> {
        let text = unquoted(text);
        if text.starts_with(PRIVATE) {
            return Err("is a private key; give the verifier key");
        }
        let (name, id, public) = split(text, kind)?;
        Some(Self::new(name, kind, public)).filter(|key| key.id == id).ok_or(MISTYPED)
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn id(&self) -> u32 {
        self.id
    }

    pub(super) fn kind(&self) -> KeyKind {
        self.kind
    }

    pub(super) fn verifies(&self, message: &[u8], signature: &[u8]) -> bool {
        UnparsedPublicKey::new(&ED25519, self.public).verify(message, signature).is_ok()
    }
}

impl fmt::Display for VerifierKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}+{:08x}+{}", self.name, self.id, BASE64_STANDARD.encode(typed(self.kind, &self.public)))
    }
}

/// A private key with its name.
pub struct SigningKey {
    seed: [u8; 32],
    pair: Ed25519KeyPair,
    verifier: VerifierKey,
}

impl SigningKey {
    /// # Errors
    /// As for [`check_name`].
    pub fn generate(name: &str, kind: KeyKind, entropy: &dyn Entropy) -> Result<Self, String> {
        Ok(Self::new(&check_name(name)?, kind, random_bytes(entropy)))
    }

    fn new(name: &str, kind: KeyKind, seed: [u8; 32]) -> Self {
        let pair = Ed25519KeyPair::from_seed_unchecked(&seed).expect("any 32 bytes are a seed");
        let public = pair.public_key().as_ref().try_into().expect("a public key has 32 bytes");
        Self { seed, pair, verifier: VerifierKey::new(name, kind, public) }
    }

    /// # Errors
    /// A sentence that names the file and the cause, and never quotes the contents.
    pub fn read(path: &Path, kind: KeyKind) -> Result<Self, String> {
        if path.to_string_lossy().contains(PRIVATE) {
            return Err("A private key was given where the path of its file belongs.".into());
        }
        let (mut bytes, shown) = (Vec::new(), path.display());
        let read = File::open(path).and_then(|file| file.take(FILE_BYTES_MAX).read_to_end(&mut bytes));
        read.map_err(|error| format!("The key file {shown} cannot be read: {error}."))?;
        let parse = |text| {
            let text = unquoted(text).strip_prefix(PRIVATE).ok_or("does not begin with PRIVATE+KEY+")?;
            let (name, id, seed) = split(text, kind)?;
            Some(Self::new(name, kind, seed)).filter(|key| key.verifier.id == id).ok_or(MISTYPED)
        };
        parse(&text::decode(&bytes)).map_err(|why| format!("The key file {shown} {why}."))
    }

    /// Writes a new owner-only file.
    ///
    /// # Errors
    /// If the file exists or cannot be written.
    pub fn create_file(&self, path: &Path) -> Result<(), String> {
        let VerifierKey { name, id, kind, .. } = &self.verifier;
        let text = format!("{PRIVATE}{name}+{id:08x}+{}\n", BASE64_STANDARD.encode(typed(*kind, &self.seed)));
        let created = files::create(path, text.as_bytes(), files::SECRET);
        created.map_err(|error| format!("The key file {} cannot be written: {error}.", path.display()))
    }

    pub fn verifier(&self) -> &VerifierKey {
        &self.verifier
    }

    pub(super) fn sign(&self, message: &[u8]) -> Vec<u8> {
        self.pair.sign(message).as_ref().into()
    }
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SigningKey").field("verifier", &self.verifier).finish_non_exhaustive()
    }
}

/// The name for a new key: a URL without its scheme.
///
/// # Errors
/// If it is empty, too long, or has a character that notes or settings could not carry.
pub fn check_name(text: &str) -> Result<String, String> {
    let name = unquoted(text);
    let name = name.split_once("://").map_or(name, |(_, rest)| rest).trim_end_matches('/');
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"./-_:".contains(&byte));
    if is_plain && (1..=NAME_BYTES_MAX).contains(&name.len()) {
        return Ok(name.into());
    }
    Err(format!("a name has 1 to {NAME_BYTES_MAX} ASCII letters, digits and ./-_: such as example.org/ledger"))
}

pub fn random_bytes(entropy: &dyn Entropy) -> [u8; 32] {
    let words = [(); 4].map(|()| entropy.next_u64().to_le_bytes());
    words.as_flattened().try_into().expect("four words have 32 bytes")
}

const MISTYPED: &str = "does not fit its own key id; copy it again";

fn unquoted(text: &str) -> &str {
    text::trim(text).trim_matches(|c: char| c.is_whitespace() || ['"', '\''].contains(&c))
}

fn typed(kind: KeyKind, key: &[u8; 32]) -> Vec<u8> {
    [&[kind as u8], &key[..]].concat()
}

fn split(text: &str, kind: KeyKind) -> Result<(&str, u32, [u8; 32]), &'static str> {
    let parts = || {
        let (name, rest) = text.split_once('+')?;
        let (id, key) = rest.split_once('+')?;
        let is_printable = signed_note::is_key_name_valid(name) && !name.contains(char::is_control);
        let (id, key) = (u32::from_str_radix(id, 16).ok()?, BASE64_STANDARD.decode(key).ok()?);
        let (found, key) = key.split_first().filter(|_| is_printable && name.len() <= NAME_BYTES_MAX)?;
        Some((name, id, *found, key.try_into().ok()?))
    };
    match (parts().ok_or("is not an Ed25519 key of the form NAME+ID+KEY")?, kind) {
        ((name, id, found, key), _) if found == kind as u8 => Ok((name, id, key)),
        (_, KeyKind::Log) => Err("is not the key of a log"),
        (_, KeyKind::Witness) => Err("is not the key of a witness"),
    }
}
