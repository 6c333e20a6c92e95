//! Reads passwords and codes from a file, standard input or the terminal. They are never arguments, which others can see.

use std::{
    fs::File,
    io::{self, IsTerminal as _, Read as _},
    path::Path,
};

use console::Term;

use crate::{client::ClientError, sys::text};

const FILE_BYTES_MAX: u64 = 64 << 10;

/// `-` is standard input.
pub(super) fn read(path: &Path) -> Result<Vec<u8>, ClientError> {
    let mut bytes = Vec::new();
    let mut fill = |source: &mut dyn io::Read| source.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes);
    let outcome = if path == Path::new("-") {
        fill(&mut io::stdin())
    } else {
        File::open(path).and_then(|mut file| fill(&mut file))
    };
    match outcome {
        Ok(length) if length as u64 <= FILE_BYTES_MAX => Ok(bytes),
        Ok(_) => Err(file_error(path, &format!("is larger than {} KiB", FILE_BYTES_MAX >> 10))),
        Err(error) => Err(file_error(path, &format!("cannot be read: {error}"))),
    }
}

pub(super) fn file_error(path: &Path, problem: &str) -> ClientError {
    ClientError::Setup(format!("{} {problem}.", path.display()))
}

pub(super) fn password_in(path: &Path) -> Result<String, ClientError> {
    let text = io::read_to_string(text::reader(&read(path)?[..])).ok().filter(|text| !text.contains('\0'));
    let text = text.ok_or_else(|| file_error(path, "is not UTF-8 text"))?;
    let password = text.trim_matches(['\r', '\n']);
    if password.trim() != password {
        eprintln!(
            "warning: The password in {} begins or ends with a space, which counts as part of it.",
            path.display()
        );
    }
    Ok(password.to_owned())
}

pub(super) fn can_ask() -> bool {
    io::stdin().is_terminal() && Term::stderr().is_term()
}

/// Asks on the terminal, without echo. `flag` is the alternative for scripts.
pub(super) fn ask(prompt: &str, flag: &str) -> Result<String, ClientError> {
    let terminal = Term::stderr();
    let typed =
        can_ask().then(|| terminal.write_str(&format!("{prompt}: ")).and_then(|()| terminal.read_secure_line()));
    typed.and_then(Result::ok).ok_or_else(|| ClientError::Setup(format!("There is no terminal to ask at; use {flag}.")))
}
