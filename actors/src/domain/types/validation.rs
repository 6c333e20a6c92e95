//! Checks of text, times and counts, whose errors name the field.

use std::{fmt, ops::RangeInclusive};

/// Characters in a name or label.
pub const NAME_CHARS_MAX: usize = 100;
/// The last millisecond of the year 9999, which every client can print.
pub const TIME_MAX: u64 = 253_402_300_799_999;
/// The largest id of a sport or competition. A JSON number holds it exactly.
pub(crate) const ID_MAX: u64 = (1 << 53) - 1;

/// A field that breaks a limit. The message never repeats the caller's text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{field}` {problem}.")]
pub struct InvalidField {
    /// A path such as `runners[2].factor`.
    pub field: String,
    pub problem: String,
}

pub(crate) fn require(holds: bool, field: &str, problem: impl fmt::Display) -> Result<(), InvalidField> {
    if holds { Ok(()) } else { Err(InvalidField { field: field.into(), problem: problem.to_string() }) }
}

pub(crate) fn within<T: PartialOrd + fmt::Display>(
    field: &str,
    value: T,
    range: RangeInclusive<T>,
) -> Result<(), InvalidField> {
    require(range.contains(&value), field, format_args!("must be from {} to {}", range.start(), range.end()))
}

pub(crate) fn entries(field: &str, count: usize, max: usize) -> Result<(), InvalidField> {
    require(count <= max, field, format_args!("may have at most {max} entries"))
}

pub(crate) fn length(field: &str, text: &str, max: usize) -> Result<(), InvalidField> {
    require(text.chars().count() <= max, field, format_args!("may have at most {max} characters"))
}

/// One line of up to [`NAME_CHARS_MAX`] characters.
pub(crate) fn name(field: &str, text: &str) -> Result<(), InvalidField> {
    line(field, text, NAME_CHARS_MAX)
}

pub(crate) fn line(field: &str, text: &str, chars_max: usize) -> Result<(), InvalidField> {
    require(!text.trim().is_empty(), field, "must not be blank")?;
    require(!text.contains(char::is_control), field, "must not contain control characters")?;
    length(field, text, chars_max)
}

pub(crate) fn optional_name(field: &str, text: &Option<String>) -> Result<(), InvalidField> {
    text.iter().try_for_each(|text| name(field, text))
}

pub(crate) fn time(field: &str, at: Option<u64>) -> Result<(), InvalidField> {
    require(at <= Some(TIME_MAX), field, "must be in milliseconds since 1970, and before the year 10000")
}
