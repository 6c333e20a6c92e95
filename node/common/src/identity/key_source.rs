//! Loads the keys for encryption at rest from a [key file](super::key_file), or from a command that prints one.

use std::{
    fs::{self, File},
    io::{self, Read as _},
    path::Path,
    process::Stdio,
    time::Duration,
};

use stakehold_raft::seal::Keyring;
use tokio::{io::AsyncReadExt as _, process::Command};

use super::key_file::{BYTES_MAX, KeyFile, parse_key};
use crate::config::{Config, encryption::Encryption};

const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);
/// One byte more than is allowed shows that the input is too large.
const READ_BYTES_MAX: u64 = BYTES_MAX as u64 + 1;

/// A node's keys. The error is a sentence.
pub async fn load_for_node(config: &Config) -> Result<Keyring, String> {
    let is_in_data = |file: &Path| matches!((fs::canonicalize(file), fs::canonicalize(&config.data)), (Ok(file), Ok(data)) if file.starts_with(&data));
    match &config.encryption {
        Encryption { key_file: Some(file), key_command: None } if is_in_data(file) => Err(format!(
            "The key file {} is inside the data directory, so every copy of the data would include it; move it.",
            file.display()
        )),
        source => load(source).await,
    }
}

/// Returns an empty keyring if no source is set. The error is a sentence.
pub async fn load(source: &Encryption) -> Result<Keyring, String> {
    match (&source.key_command, &source.key_file) {
        (Some(command), _) => {
            let output = run(command).await.map_err(|why| format!("The key command {why}."))?;
            let keys = KeyFile::parse(&output).and_then(|file| file.keyring());
            keys.map_err(|why| format!("The output of the key command {why}."))
        }
        (None, Some(path)) => read(path)?.keyring().map_err(|why| format!("The key file {} {why}.", path.display())),
        (None, None) => Ok(Keyring::default()),
    }
}

/// The error is a sentence.
pub fn read(path: &Path) -> Result<KeyFile, String> {
    let mut bytes = Vec::new();
    match File::open(path).and_then(|file| file.take(READ_BYTES_MAX).read_to_end(&mut bytes)) {
        Ok(_) => KeyFile::parse(&bytes).map_err(|why| format!("The key file {} {why}.", path.display())),
        Err(_) if ends_in_a_key(path) => {
            Err("A key was given in place of the key file; put it into a file, and give that file's path.".into())
        }
        Err(error) => Err(format!("The key file {} cannot be read: {error}.", path.display())),
    }
}

/// Looks at the end, because a relative path has been joined to a directory, and base64 has slashes.
fn ends_in_a_key(path: &Path) -> bool {
    let text = path.to_string_lossy();
    let end = |len: usize| text.trim_end().get(text.trim_end().len().checked_sub(len)?..);
    [64, 44].into_iter().filter_map(end).any(|word| parse_key(word).is_some())
}

/// Returns the command's standard output. The error does not quote the command, which may hold a secret.
async fn run(command: &str) -> Result<Vec<u8>, String> {
    let run = async {
        let mut shell = Command::new("/bin/sh");
        let mut child =
            shell.args(["-c", command]).stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
        let mut output = Vec::new();
        child.stdout.take().expect("it is piped").take(READ_BYTES_MAX).read_to_end(&mut output).await?;
        let status = if output.len() > BYTES_MAX { None } else { Some(child.wait().await?) };
        io::Result::Ok((status, output))
    };
    match tokio::time::timeout(COMMAND_TIMEOUT, run).await {
        Ok(Ok((Some(status), _))) if !status.success() => Err(format!("failed ({status})")),
        Ok(Ok((_, output))) => Ok(output),
        Ok(Err(error)) => Err(format!("cannot be run with /bin/sh: {error}")),
        Err(_) => Err(format!("did not end within {} s", COMMAND_TIMEOUT.as_secs())),
    }
}
