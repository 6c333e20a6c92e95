//! `stakehold keys`: adds, lists and drops the keys in a key file, and creates the ledger log's key.

mod in_use;

use std::{
    fs,
    path::{Path, PathBuf},
};

use clap::Subcommand;
use serde_json::json;
use stakehold_raft::seal::{KeyId, Keyring};

use self::in_use::Users;
use crate::{
    cli::print,
    identity::{
        key_file::{KeyFile, KeyFileError, generate_key},
        key_source,
    },
    protocol::log::keys::{KeyKind, SigningKey, check_name},
    sys::{files, world::SystemEntropy},
};

#[derive(Debug, Subcommand)]
pub(crate) enum KeysCommand {
    /// Add a new key, which becomes the current one. Creates the file if it is missing.
    Add {
        /// The key file.
        file: PathBuf,
        /// Print the result as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Show the ids of the keys, oldest first. The keys themselves are never shown.
    List {
        /// The key file.
        file: PathBuf,
        /// Print the result as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Remove an old key, after checking that no node and no named backup needs it.
    ///
    /// The check needs the operator's token, and every node must be up.
    Drop {
        /// The key file.
        file: PathBuf,
        /// The key's id, as `keys list` shows it.
        // Not parsed by clap, whose error would quote a key that is given by mistake.
        id: String,
        #[command(flatten)]
        users: Users,
        /// Skip the checks. Data that still needs the key is lost, unless you have a copy of the key.
        #[arg(long)]
        force: bool,
        /// Print the result as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Print the verifier key of a ledger log's key file. With --origin, create the file first.
    Log {
        /// The key file. A node finds it as log.key beside its configuration.
        file: PathBuf,
        /// The name of a new log, such as example.org/ledger.
        #[arg(long, value_name = "NAME", value_parser = check_name)]
        origin: Option<String>,
        /// Print the result as JSON.
        #[arg(long)]
        json: bool,
    },
}

pub(crate) async fn run(command: KeysCommand) -> Result<(), String> {
    match command {
        KeysCommand::Add { file, json } => add(&file, json),
        KeysCommand::List { file, json } => {
            let keys = key_source::read(&file)?.keyring().map_err(invalid(&file))?;
            let line = |(id, is_current)| format!("{id}{}", if is_current { "  current" } else { "" });
            report(&keys, json, ids(&keys).map(line).collect::<Vec<_>>().join("\n"))
        }
        KeysCommand::Log { file, origin, json } => {
            if let Some(origin) = origin {
                SigningKey::generate(&origin, KeyKind::Log, &SystemEntropy)?.create_file(&file)?;
            }
            let key = SigningKey::read(&file, KeyKind::Log)?.verifier().to_string();
            if json { print(json!({"key": key})) } else { print(key) }
        }
        KeysCommand::Drop { file, id, users, force, json } => {
            let id = id.trim().parse().map_err(|why| format!("That is not a key id: {why}, as `keys list` shows."))?;
            drop_key(&file, id, (!force).then_some(&users), json).await
        }
    }
}

fn add(path: &Path, json: bool) -> Result<(), String> {
    let is_new = path.symlink_metadata().is_err();
    let (mut file, key) =
        (if is_new { KeyFile::empty() } else { key_source::read(path)? }, generate_key(&SystemEntropy));
    let id = key.id();
    let keys = file.add(key).and_then(|()| file.keyring()).map_err(invalid(path))?;
    save(path, &file, is_new)?;
    let done = if is_new { "Created" } else { "Extended" };
    let text = format!(
        "{done} {} with key {id}, which is the current one.\nKeep a copy apart from the data. Then give the file to \
         every node and to `backup run`, and restart them one at a time.",
        path.display()
    );
    report(&keys, json, text)
}

async fn drop_key(path: &Path, id: KeyId, users: Option<&Users>, json: bool) -> Result<(), String> {
    let mut file = key_source::read(path)?;
    let before = file.text();
    match ids(&file.keyring().map_err(invalid(path))?).find(|(other, _)| *other == id) {
        None => return Err(format!("The key file {} has no key {id}.", path.display())),
        Some((_, true)) => return Err(format!("Key {id} is the current one; add another first.")),
        Some((_, false)) => file.remove(id),
    }
    let keys = file.keyring().map_err(invalid(path))?;
    if let Some(users) = users {
        users.check_unused(id, &keys).await.map_err(|why| format!("Key {id} was not dropped. {why}"))?;
    }
    // Verifying a backup can take long, and a key that was added meanwhile must not be lost.
    if key_source::read(path)?.text() != before {
        return Err(format!("The key file {} has changed meanwhile; run this again.", path.display()));
    }
    save(path, &file, false)?;
    report(&keys, json, format!("Dropped key {id} from {}. Replace the file's other copies too.", path.display()))
}

fn save(path: &Path, file: &KeyFile, is_new: bool) -> Result<(), String> {
    let saved = if is_new {
        files::create(path, file.text().as_bytes(), files::SECRET)
    } else {
        // Replace a symbolic link's target, not the link.
        fs::canonicalize(path).and_then(|path| files::rewrite(&path, file.text().as_bytes()))
    };
    saved.map_err(|error| format!("The key file {} cannot be written: {error}.", path.display()))
}

fn invalid(path: &Path) -> impl Fn(KeyFileError) -> String {
    move |why| format!("The key file {} {why}.", path.display())
}

/// Each key's id, and whether it is the current one.
fn ids(keys: &Keyring) -> impl Iterator<Item = (KeyId, bool)> {
    keys.keys().iter().map(|key| (key.id(), keys.current() == Some(key)))
}

fn report(keys: &Keyring, json: bool, text: String) -> Result<(), String> {
    if !json {
        return print(text);
    }
    let all: Vec<KeyId> = ids(keys).map(|(id, _)| id).collect();
    print(json!({"keys": all, "current": all.last()}))
}
