//! What a password may be.

use std::ops::RangeInclusive;

use stakehold_actors::api::ApiError;
use unicode_normalization::UnicodeNormalization as _;

const CHARS: RangeInclusive<usize> = 8..=128;
/// Another device may send each character as up to four code points.
pub(super) const TYPED_CHARS_MAX: usize = 4 * *CHARS.end();

/// Words that lead the lists of leaked passwords, and those that a betting site suggests.
const COMMON_WORDS: &str = "abc abcd admin administrator arsenal asdf baseball basketball batman betting changeme \
    charlie chelsea computer default dragon exchange football freedom hello iloveyou internet jennifer jordan letmein \
    liverpool login lovely master michael michelle monkey mustang pass password princess qazwsx qwe qwer qwerty secret \
    shadow soccer stakehold starwars sunshine superman test trustno welcome whatever";
/// Runs along a keyboard, the digits and the alphabet.
const RUNS: [&str; 8] = [
    "01234567890123456789",
    "12345678910",
    "abcdefghijklmnopqrstuvwxyz",
    "qwertyuiopasdfghjklzxcvbnm",
    "qwertzuiop",
    "azertyuiop",
    "1q2w3e4r5t6y7u8i9o0p",
    "1qaz2wsx3edc4rfv",
];

/// NFKC, so that all devices agree on the bytes.
pub(super) fn normalised(password: &str) -> String {
    password.nfkc().collect()
}

pub(super) fn check_new(password: &str, refuses_common: bool) -> Result<(), ApiError> {
    let (min, max) = CHARS.into_inner();
    let problem = if !CHARS.contains(&password.chars().count()) || password.contains(char::is_control) {
        format!("`password` must be one line of {min} to {max} characters.")
    } else if refuses_common && is_common(password) {
        "`password` is among the first that a thief would try; choose another, such as a few unrelated words.".into()
    } else {
        return Ok(());
    };
    Err(ApiError::Invalid(problem))
}

/// A common word with a short ending of digits and signs, a run, or a repetition of up to four characters.
fn is_common(password: &str) -> bool {
    let text = normalised(password).to_lowercase();
    let word = text.trim_end_matches(|c: char| c.is_ascii_digit() || c.is_ascii_punctuation());
    let ending = &text[word.len()..];
    let word = word.replace('0', "o").replace('@', "a").replace('$', "s");
    let is_run =
        |text: &str| RUNS.iter().any(|run| run.contains(text) || run.contains(&String::from_iter(text.chars().rev())));
    let repeats = |period| text.chars().zip(text.chars().skip(period)).all(|(one, other)| one == other);
    (COMMON_WORDS.split(' ').any(|common| common == word) && (ending.len() <= 5 || is_run(ending)))
        || is_run(&text)
        || (1..=4).any(repeats)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn very_common_passwords_are_refused_unless_the_setting_is_off() {
        for common in ["password", "P@ssw0rd1!", "qwerty123456", "12345678", "987654321", "aaaaaaaa", "12341234"] {
            assert!(check_new(common, true).is_err(), "{common}");
            assert_eq!(check_new(common, false), Ok(()));
        }
        for other in ["a long password", "correct horse battery", "monkey-73916-2804", "83920174"] {
            assert_eq!(check_new(other, true), Ok(()), "{other}");
        }
    }
}
