//! Signed tree heads, as in C2SP `tlog-checkpoint`, and their cosignatures, as in `tlog-cosignature`.

use std::fmt;

use signed_note::Signature;
use stakehold_raft::CellId;

use super::{
    decimal,
    keys::{KeyKind, SigningKey, VerifierKey},
    tree::Hash,
};

pub const CHECKPOINT_BYTES_MAX: usize = 16 << 10;
/// The bytes of a cosignature that hold its time.
const TIME_BYTES: usize = 8;

/// Names one history of one cell: `<key name>/c<cell>/e<epoch>`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    pub name: String,
    pub cell: CellId,
    pub epoch: u32,
}

impl Origin {
    fn parse(line: &str) -> Option<Self> {
        let (rest, epoch) = line.rsplit_once("/e").filter(|_| !line.contains(char::is_control))?;
        let (name, cell) = rest.rsplit_once("/c")?;
        Some(Self { name: name.into(), cell: CellId(decimal(cell)?), epoch: decimal(epoch)? })
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/c{}/e{}", self.name, self.cell.0, self.epoch)
    }
}

/// A tree head with its signatures, which [`verify`](Self::verify) checks. `Display` gives the signed note.
#[derive(Clone, Debug, PartialEq)]
pub struct Checkpoint {
    pub origin: Origin,
    pub size: u64,
    pub root: Hash,
    signatures: Vec<Signature>,
}

impl Checkpoint {
    pub fn sign(key: &SigningKey, cell: CellId, epoch: u32, size: u64, root: Hash) -> Self {
        let origin = Origin { name: key.verifier().name().into(), cell, epoch };
        let mut checkpoint = Self { origin, size, root, signatures: Vec::new() };
        checkpoint.signatures.push(signature(key, key.sign(checkpoint.body().as_bytes())));
        checkpoint
    }

    /// Checks no signature.
    ///
    /// # Errors
    /// A predicate for the checkpoint that names the malformed part.
    pub fn parse(note: &str) -> Result<Self, &'static str> {
        if note.len() > CHECKPOINT_BYTES_MAX {
            return Err("is longer than 16 KiB");
        }
        let mut lines = note.split_terminator('\n');
        let origin = lines.next().and_then(Origin::parse).ok_or("has no origin of the form NAME/cCELL/eEPOCH")?;
        let size = lines.next().and_then(decimal).ok_or("has no tree size on its second line")?;
        let root = lines.next().and_then(|line| Hash::parse_hash(line).ok()).ok_or("has no root on its third line")?;
        lines.next().filter(|line| line.is_empty()).ok_or("has no empty line after its root")?;
        Ok(Self { origin, size, root, signatures: signatures(lines).ok_or("has a malformed signature line")? })
    }

    /// Checks the log's signature, and a cosignature of each of `witnesses`.
    ///
    /// # Errors
    /// A predicate for the checkpoint that names the key.
    pub fn verify(&self, log: &VerifierKey, witnesses: &[VerifierKey]) -> Result<(), String> {
        if self.origin.name != log.name() {
            return Err(format!("belongs to the log {}, and the key to {}", self.origin.name, log.name()));
        }
        for key in std::iter::once(log).chain(witnesses) {
            let name = format!("{}+{:08x}", key.name(), key.id());
            let found = self.signatures.iter().find(|signature| is_by(signature, key));
            if !self.is_valid(found.ok_or_else(|| format!("has no signature of {name}"))?, key) {
                return Err(format!("does not fit the signature of {name}"));
            }
        }
        Ok(())
    }

    /// A witness's signature line for this checkpoint, at a time in seconds since the Unix epoch.
    pub fn cosign(&self, key: &SigningKey, time_s: u64) -> String {
        let signed = key.sign(self.cosigned_message(time_s).as_bytes());
        line(&signature(key, [&time_s.to_be_bytes()[..], &signed].concat()))
    }

    /// Takes the witness's valid cosignature from the lines of its response. False if there is none.
    pub fn add_cosignature(&mut self, witness: &VerifierKey, response: &str) -> bool {
        let mut offered = signatures(response.lines()).into_iter().flatten();
        let Some(valid) = offered.find(|found| is_by(found, witness) && self.is_valid(found, witness)) else {
            return false;
        };
        self.signatures.retain(|signature| !is_by(signature, witness));
        self.signatures.push(valid);
        true
    }

    /// The key names of all signatures after the first, which is the log's.
    pub fn cosigners(&self) -> impl Iterator<Item = &str> {
        self.signatures.iter().skip(1).map(Signature::name)
    }

    pub fn has_signature_of(&self, key: &VerifierKey) -> bool {
        self.signatures.iter().any(|signature| is_by(signature, key))
    }

    /// Origin, size, root and the log's signature, separated by spaces.
    pub fn on_one_line(&self) -> String {
        let signed = self.signatures.iter().find(|signature| signature.name() == self.origin.name).map(line);
        let signature = signed.as_deref().and_then(|line| line.split_whitespace().next_back());
        format!("{} {} {} {}", self.origin, self.size, self.root, signature.unwrap_or("unsigned"))
    }

    fn body(&self) -> String {
        format!("{}\n{}\n{}\n", self.origin, self.size, self.root)
    }

    fn cosigned_message(&self, time_s: u64) -> String {
        format!("cosignature/v1\ntime {time_s}\n{}", self.body())
    }

    fn is_valid(&self, signature: &Signature, key: &VerifierKey) -> bool {
        match key.kind() {
            KeyKind::Log => key.verifies(self.body().as_bytes(), signature.signature()),
            KeyKind::Witness => {
                signature.signature().split_first_chunk::<TIME_BYTES>().is_some_and(|(time, signed)| {
                    key.verifies(self.cosigned_message(u64::from_be_bytes(*time)).as_bytes(), signed)
                })
            }
        }
    }
}

impl fmt::Display for Checkpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.body())?;
        self.signatures.iter().try_for_each(|signature| f.write_str(&line(signature)))
    }
}

fn signature(key: &SigningKey, bytes: Vec<u8>) -> Signature {
    Signature::new(key.verifier().name().into(), key.verifier().id(), bytes).expect("a key's name was checked")
}

fn signatures<'a>(lines: impl Iterator<Item = &'a str>) -> Option<Vec<Signature>> {
    let parse = |line: &str| Signature::from_bytes(line.as_bytes()).ok().filter(|_| !line.contains(char::is_control));
    lines.map(parse).collect()
}

fn line(signature: &Signature) -> String {
    String::from_utf8_lossy(&signature.to_bytes()).into_owned()
}

fn is_by(signature: &Signature, key: &VerifierKey) -> bool {
    (signature.name(), signature.id()) == (key.name(), key.id())
}
