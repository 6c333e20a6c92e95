//! Two texts that end in a checkpoint: the inclusion proof of C2SP `tlog-proof`, and the request of `tlog-witness`.

use std::fmt;

use base64::{Engine as _, prelude::BASE64_STANDARD};

use super::{checkpoint::Checkpoint, decimal, tree::Hash};

pub const PROOF_HEADER: &str = "c2sp.org/tlog-proof@v1";
const HASHES_MAX: usize = 63;

/// Shows that a leaf is in a checkpoint's tree.
#[derive(Clone, Debug, PartialEq)]
pub struct InclusionProof {
    pub leaf: String,
    pub index: u64,
    pub path: Vec<Hash>,
    pub checkpoint: Checkpoint,
}

impl InclusionProof {
    /// # Errors
    /// A clause that names the malformed part.
    pub fn parse(text: &str) -> Result<Self, String> {
        let (mut lines, checkpoint) = split(text)?;
        lines.next().filter(|line| *line == PROOF_HEADER).ok_or(format!("line 1 is not {PROOF_HEADER}"))?;
        let extra = lines.next().and_then(|line| BASE64_STANDARD.decode(line.strip_prefix("extra ")?).ok());
        let leaf = extra.and_then(|bytes| String::from_utf8(bytes).ok()).ok_or("line 2 has no leaf in `extra`")?;
        let index = lines.next().and_then(|line| decimal(line.strip_prefix("index ")?)).ok_or("line 3 has no index")?;
        Ok(Self { leaf, index, path: hashes(lines, 4)?, checkpoint })
    }

    /// Whether the leaf and the path give the checkpoint's root.
    pub fn is_valid(&self) -> bool {
        let (Checkpoint { size, root, .. }, leaf) = (&self.checkpoint, tlog_tiles::record_hash(self.leaf.as_bytes()));
        tlog_tiles::check_record(&self.path, *size, *root, self.index, leaf).is_ok()
    }
}

impl fmt::Display for InclusionProof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{PROOF_HEADER}\nextra {}\nindex {}", BASE64_STANDARD.encode(&self.leaf), self.index)?;
        write_end(f, &self.path, &self.checkpoint)
    }
}

/// Shows that a checkpoint's tree extends an older one. It is the body of `add-checkpoint`.
#[derive(Clone, Debug, PartialEq)]
pub struct ConsistencyProof {
    pub old_size: u64,
    pub path: Vec<Hash>,
    pub checkpoint: Checkpoint,
}

impl ConsistencyProof {
    /// # Errors
    /// A clause that names the malformed part.
    pub fn parse(text: &str) -> Result<Self, String> {
        let (mut lines, checkpoint) = split(text)?;
        let old_size = lines.next().and_then(|line| decimal(line.strip_prefix("old ")?));
        Ok(Self { old_size: old_size.ok_or("line 1 has no old size")?, path: hashes(lines, 2)?, checkpoint })
    }

    /// `old_root` does not matter for an empty old tree.
    pub fn is_valid(&self, old_root: Hash) -> bool {
        let Checkpoint { size, root, .. } = self.checkpoint;
        match self.old_size {
            0 => self.path.is_empty(),
            old_size => tlog_tiles::check_tree(&self.path, size, root, old_size, old_root).is_ok(),
        }
    }
}

impl fmt::Display for ConsistencyProof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "old {}", self.old_size)?;
        write_end(f, &self.path, &self.checkpoint)
    }
}

fn split(text: &str) -> Result<(impl Iterator<Item = &str>, Checkpoint), String> {
    let (head, note) = text.split_once("\n\n").ok_or("the checkpoint is missing")?;
    Ok((head.split('\n'), Checkpoint::parse(note).map_err(|why| format!("the checkpoint {why}"))?))
}

fn hashes<'a>(lines: impl Iterator<Item = &'a str>, first_line: usize) -> Result<Vec<Hash>, String> {
    let parse = |(nth, line)| match Hash::parse_hash(line) {
        Ok(hash) if nth < HASHES_MAX => Ok(hash),
        Ok(_) => Err(format!("there are more than {HASHES_MAX} hashes")),
        Err(_) => Err(format!("line {} is not a hash", first_line + nth)),
    };
    lines.enumerate().map(parse).collect()
}

fn write_end(f: &mut fmt::Formatter<'_>, path: &[Hash], checkpoint: &Checkpoint) -> fmt::Result {
    path.iter().try_for_each(|hash| writeln!(f, "{hash}"))?;
    write!(f, "\n{checkpoint}")
}
