//! A witness as in C2SP `tlog-witness`. It cosigns a checkpoint only if its tree extends the last one that it cosigned
//! for that origin, so a log cannot show two histories.
//!
//! ```text
//! DIR/witness.key         the signing key (0600)
//! DIR/witness.vkey        its verifier key
//! DIR/checkpoints/ORIGIN  the last checkpoint that it cosigned
//! DIR/refused/ORIGIN      the last signed request whose proof failed
//! DIR/refused/ORIGIN.fork two signed checkpoints of one size with different roots
//! ```

use std::{
    collections::BTreeMap,
    fs::File,
    path::{Path, PathBuf},
};

use ring::digest::{SHA256, digest};
use stakehold_raft::seam::Entropy;

use super::read_checkpoint;
use crate::{
    protocol::log::{
        checkpoint::{Checkpoint, Origin},
        keys::{KeyKind, SigningKey, VerifierKey, check_name},
        proof::ConsistencyProof,
        tree::root_of,
    },
    sys::files,
};

const CHECKPOINTS: &str = "checkpoints";
const REFUSED: &str = "refused";

#[derive(Debug)]
pub struct Witness {
    dir: PathBuf,
    key: SigningKey,
    logs: Vec<VerifierKey>,
    /// The files of the cosigned checkpoints, by the hash of their origin.
    cosigned: BTreeMap<String, PathBuf>,
    /// Two witnesses with one key could cosign two histories.
    _lock: File,
}

/// Why a witness has not cosigned. The message is the response's body.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("The request is malformed: {0}.")]
    Malformed(String),
    #[error("This witness does not know the log.")]
    UnknownLog,
    #[error("The checkpoint has no valid signature of the log.")]
    Unsigned,
    /// The witness has another tree than the request assumes, of this size.
    #[error("{0}")]
    Conflict(u64),
    #[error("The proof does not lead from the last cosigned checkpoint to this one.")]
    Inconsistent,
    #[error("The witness cannot use its files.")]
    Storage,
}

impl Witness {
    /// Opens the directory of a witness that trusts these logs. A new one gets a key, and needs a `name` for it.
    ///
    /// # Errors
    /// If the directory cannot be used, another witness runs in it, or its key has another name.
    pub fn open(dir: &Path, name: Option<&str>, logs: Vec<VerifierKey>, entropy: &dyn Entropy) -> Result<Self, String> {
        let failed = |error: std::io::Error| format!("{} cannot be used: {error}.", dir.display());
        let (file, name) = (dir.join("witness.key"), name.map(check_name).transpose()?);
        if !file.exists() {
            if !files::is_unused(dir).map_err(failed)? {
                return Err(format!(
                    "{} is not empty and has no witness.key; choose another directory.",
                    dir.display()
                ));
            }
            let name = name.as_deref().ok_or("A new witness needs --name, such as example.org/witness.")?;
            files::make_dir(dir).map_err(failed)?;
            SigningKey::generate(name, KeyKind::Witness, entropy)?.create_file(&file)?;
        }
        let (key, lock) = (SigningKey::read(&file, KeyKind::Witness)?, File::open(&file).map_err(failed)?);
        lock.try_lock().map_err(|_| format!("Another witness is running in {}.", dir.display()))?;
        if name.is_some_and(|name| name != key.verifier().name()) {
            return Err(format!("The witness in {} is named {}; omit --name.", dir.display(), key.verifier().name()));
        }
        [CHECKPOINTS, REFUSED].iter().try_for_each(|name| files::make_dir(&dir.join(name))).map_err(failed)?;
        let public = format!("{}\n", key.verifier());
        files::replace(&dir.join("witness.vkey"), public.as_bytes(), files::PUBLIC).map_err(failed)?;
        let mut witness = Self { dir: dir.into(), key, logs, cosigned: BTreeMap::new(), _lock: lock };
        for name in files::list(&dir.join(CHECKPOINTS)).map_err(failed)?.into_iter().flatten() {
            if let Ok(Checkpoint { origin, .. }) = read_checkpoint(&dir.join(CHECKPOINTS).join(name)) {
                witness.cosigned.insert(sha256(&origin.to_string()), witness.file(CHECKPOINTS, &origin));
            }
        }
        Ok(witness)
    }

    /// The last cosigned checkpoint of the origin with this SHA-256, in lower-case hexadecimal.
    pub(super) fn checkpoint(&self, origin_hash: &str) -> Result<Checkpoint, Refusal> {
        read_checkpoint(self.cosigned.get(origin_hash).ok_or(Refusal::UnknownLog)?).map_err(|_| Refusal::Storage)
    }

    pub fn key(&self) -> &VerifierKey {
        self.key.verifier()
    }

    /// Serves `add-checkpoint`, and returns the cosignature's line once the checkpoint is on disk.
    ///
    /// # Errors
    /// See [`Refusal`]. The last cosigned checkpoint is unchanged.
    pub fn add_checkpoint(&mut self, request: &str, now_s: u64) -> Result<String, Refusal> {
        let proof = ConsistencyProof::parse(request).map_err(Refusal::Malformed)?;
        let (checkpoint, origin) = (&proof.checkpoint, &proof.checkpoint.origin);
        let mut keys = self.logs.iter().filter(|key| key.name() == origin.name).peekable();
        keys.peek().ok_or(Refusal::UnknownLog)?;
        keys.find(|key| checkpoint.verify(key, &[]).is_ok()).ok_or(Refusal::Unsigned)?;
        if proof.old_size > checkpoint.size {
            return Err(Refusal::Malformed("the old size exceeds the checkpoint's".into()));
        }
        let storage = |why: String| {
            tracing::error!("{why}");
            Refusal::Storage
        };
        let path = self.file(CHECKPOINTS, origin);
        let exists = path.try_exists().map_err(|error| storage(format!("{}: {error}", path.display())))?;
        let last = exists.then(|| read_checkpoint(&path)).transpose().map_err(storage)?;
        let (size, root) = last.as_ref().map_or((0, root_of(&[])), |last| (last.size, last.root));
        let is_fork = checkpoint.size == size && checkpoint.root != root;
        if is_fork || (proof.old_size == size && !proof.is_valid(root)) {
            tracing::warn!(%origin, size, "refused a signed checkpoint that was not shown to extend the last one");
            let file = self.file(REFUSED, origin);
            // Anyone can send a bad proof, and that must not replace the evidence of a fork.
            let _ = match last.as_ref().filter(|_| is_fork) {
                Some(last) => files::replace(
                    &file.with_extension("fork"),
                    format!("{last}\n{checkpoint}").as_bytes(),
                    files::PUBLIC,
                ),
                None => files::replace(&file, request.as_bytes(), files::PUBLIC),
            };
            return Err(if proof.old_size == size { Refusal::Inconsistent } else { Refusal::Conflict(size) });
        }
        if proof.old_size != size {
            return Err(Refusal::Conflict(size));
        }
        let line = checkpoint.cosign(&self.key, now_s);
        if checkpoint.size > size {
            let mut cosigned = checkpoint.clone();
            cosigned.add_cosignature(self.key(), &line);
            let saved = files::replace(&path, cosigned.to_string().as_bytes(), files::PUBLIC);
            saved.map_err(|error| storage(format!("{} cannot be written: {error}", path.display())))?;
            self.cosigned.insert(sha256(&origin.to_string()), path);
        }
        if last.is_none() && origin.epoch > 0 {
            tracing::warn!(%origin, "a new epoch: the log was reopened, and need not extend its earlier history");
        }
        Ok(line)
    }

    /// A name may hold slashes, so the file has a hash of it.
    fn file(&self, directory: &str, Origin { name, cell, epoch }: &Origin) -> PathBuf {
        self.dir.join(directory).join(format!("{}-c{}-e{epoch}", &sha256(name)[..16], cell.0))
    }
}

fn sha256(text: &str) -> String {
    hex::encode(digest(&SHA256, text.as_bytes()))
}
