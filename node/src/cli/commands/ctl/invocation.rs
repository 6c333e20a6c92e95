//! The command line that repeats a write, quoted for a shell. It is built from the arguments and the node's URL alone.
//! Tokens come from the environment or a file, so it contains none.

use std::{ffi::OsString, fmt::Write as _};

use stakehold_actors::domain::types::Reference;

use super::{failure::Retry, show};

/// How `ctl` was called.
#[derive(Clone, Debug)]
pub(super) struct Invocation {
    /// The program and its arguments.
    pub words: Vec<OsString>,
    /// The options among them that apply to every subcommand, except `--target`.
    pub globals: Vec<OsString>,
}

impl Invocation {
    /// Another subcommand of `ctl`, with the same program and global options.
    pub fn with_command(&self, command: &[&str]) -> Self {
        let program = self.words.first().cloned().unwrap_or_else(|| "stakehold".into());
        let words = [program, "ctl".into()].into_iter().chain(command.iter().map(OsString::from));
        Self { words: words.chain(self.globals.iter().cloned()).collect(), globals: self.globals.clone() }
    }

    /// Adds the reference, and the URL, which may have come from a variable that was set for one command only.
    pub fn retry(&self, url: &str, reference: Reference) -> Retry {
        let end = self.words.iter().position(|word| word == "--").unwrap_or(self.words.len());
        let (mut words, operands) = (self.words[..end].to_vec(), &self.words[end..]);
        for (names, value) in [(&["--target", "--url"][..], url), (&["--reference"], reference.as_str())] {
            let is_flag =
                |word: &OsString| word.to_string_lossy().split('=').next().is_some_and(|w| names.contains(&w));
            if !words.iter().any(is_flag) {
                words.extend([names[0].into(), value.into()]);
            }
        }
        let quoted: Vec<String> = words.iter().chain(operands).map(|word| quote(word.as_encoded_bytes())).collect();
        Retry { reference, command: quoted.join(" ") }
    }
}

/// One shell word. Text that is unsafe to print is written as `$'\xNN'`.
fn quote(word: &[u8]) -> String {
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_./:,+@".contains(byte);
    match str::from_utf8(word) {
        Ok(text) if !text.is_empty() && word.iter().all(is_plain) => text.into(),
        Ok(text) if !text.contains(show::needs_escape) => format!("'{}'", text.replace('\'', r"'\''")),
        _ => {
            let mut quoted = String::from("$'");
            for byte in word {
                let _ = write!(quoted, "\\x{byte:02x}");
            }
            quoted + "'"
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_reads_each_quoted_word_back() {
        for word in ["", "5.00", "King's Stand", "$HOME `pwd` \\ \"!\"", "*", "~", "#a;b", "é", "a\nb", "\u{202e}1"] {
            let quoted = quote(word.as_bytes());
            assert!(!quoted.contains(show::needs_escape), "{quoted:?}");
            let script = format!("printf '[%s]' {quoted} end");
            let printed = std::process::Command::new("bash").args(["-c", &script]).output().unwrap();
            assert_eq!(String::from_utf8(printed.stdout).unwrap(), format!("[{word}][end]"));
        }
    }
}
