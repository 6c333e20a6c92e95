//! Formats tables, times and prices. Colours are used only on a terminal.

use std::time::Duration;

use comfy_table::{Cell, CellAlignment, Color, ColumnConstraint, Table, Width, presets::UTF8_HORIZONTAL_ONLY};
use jiff::civil;
use stakehold_actors::domain::types::{MarketStatus, Minor};

/// Maximum column width, including padding. Only prose is longer, and it wraps.
const COLUMN_MAX: ColumnConstraint = ColumnConstraint::UpperBoundary(Width::Fixed(72));

/// A table with a header and the columns in `right` right-aligned. It ignores the terminal's width, which would wrap
/// numbers and times.
pub fn table(header: &[&str], right: &[&str]) -> Table {
    let mut table = Table::new();
    table.load_style(UTF8_HORIZONTAL_ONLY).set_header(header.iter().copied());
    for (column, name) in table.column_iter_mut().zip(header) {
        column.set_constraint(COLUMN_MAX);
        if right.contains(name) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    table
}

/// Aligned name-value pairs, one per line.
pub fn facts(facts: &[(&str, String)]) -> String {
    let width = facts.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    facts.iter().map(|(name, value)| format!("{name:<width$}  {value}\n")).collect()
}

/// The facts that have a value, escaped.
pub fn known<const N: usize>(facts: [(&str, Option<String>); N]) -> Vec<(&str, String)> {
    facts.into_iter().filter_map(|(label, value)| Some((label, name(&value?)))).collect()
}

/// A table, or a sentence if it has none of `what`.
pub fn rows(table: &Table, what: &str) -> String {
    if table.is_empty() { format!("There are no {what}.") } else { table.to_string() }
}

/// As [`rows`], with the flag that selects the next page.
pub fn page(table: &Table, what: &str, flag: &str, next: Option<impl std::fmt::Display>) -> String {
    next.map_or_else(|| rows(table, what), |next| format!("{table}\nFor the next page, use {flag} {next}."))
}

/// `DEAD_HEAT` as `dead heat`.
pub fn word(value: impl serde::Serialize) -> String {
    crate::protocol::json::word(value).to_lowercase().replace('_', " ")
}

/// `16.200 %`.
pub fn factor(thousandths: u32) -> String {
    format!("{}.{:03} %", thousandths / 1000, thousandths % 1000)
}

/// Maximum length of a name in a table, in characters.
const NAME_CHARS: usize = 40;

/// Escapes the characters of an untrusted name that could control the terminal or change the text direction.
pub fn name(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        if needs_escape(c) { shown.extend(c.escape_default()) } else { shown.push(c) }
    }
    shown
}

/// Control characters, line and paragraph separators, and what changes the direction of text.
pub fn needs_escape(c: char) -> bool {
    c.is_control() || matches!(c, '\u{2028}' | '\u{2029}') || crate::tools::report::changes_direction(c)
}

/// Compact JSON with those characters escaped, which leaves its value unchanged.
pub fn json(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        if needs_escape(c) { shown += &format!("\\u{:04x}", u32::from(c)) } else { shown.push(c) }
    }
    shown
}

/// Like [`name`], but truncated to fit a table.
pub fn short_name(text: &str) -> String {
    let shown = name(text);
    match shown.char_indices().nth(NAME_CHARS) {
        None => shown,
        Some(_) => shown.chars().take(NAME_CHARS - 1).chain(['…']).collect(),
    }
}

/// `3.50`.
pub fn price(hundredths: u64) -> String {
    format!("{}.{:02}", hundredths / 100, hundredths % 100)
}

/// The words of an enumeration, with commas.
pub fn words<T: serde::Serialize>(values: &[T]) -> String {
    values.iter().map(word).collect::<Vec<_>>().join(", ")
}

pub fn maybe<T: ToString>(value: Option<T>) -> String {
    value.map_or_else(|| "-".into(), |value| value.to_string())
}

/// Losses and debts in red.
pub fn money(amount: Minor) -> Cell {
    let cell = Cell::new(amount);
    if amount.is_negative() { cell.fg(Color::Red) } else { cell }
}

pub fn status(status: MarketStatus, in_play: bool) -> Cell {
    let (text, color) = match status {
        MarketStatus::Inactive => ("inactive", Color::DarkGrey),
        MarketStatus::Open => ("open", Color::Green),
        MarketStatus::Suspended => ("suspended", Color::Yellow),
        MarketStatus::Closed => ("closed", Color::DarkGrey),
    };
    Cell::new(if in_play { format!("{text}, in play") } else { text.to_owned() }).fg(color)
}

/// Milliseconds since the epoch as UTC.
pub fn time(ms: u64) -> String {
    // jiff stops at the year 9999, but `ms` is not bounded. The calendar repeats every 400 years.
    const CYCLE_MS: u64 = 146_097 * 86_400_000;
    let time = civil::datetime(1970, 1, 1, 0, 0, 0, 0) + Duration::from_millis(ms % CYCLE_MS);
    let year = u64::from(time.year().unsigned_abs()) + ms / CYCLE_MS * 400;
    format!("{year}-{}", time.strftime("%m-%d %H:%M:%SZ"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_dates() {
        for (ms, text) in [
            (0, "1970-01-01 00:00:00Z"),
            (951_782_400_000, "2000-02-29 00:00:00Z"),
            (1_700_000_000_999, "2023-11-14 22:13:20Z"),
            (4_107_542_399_000, "2100-02-28 23:59:59Z"),
            (4_107_542_400_000, "2100-03-01 00:00:00Z"),
            (253_402_300_799_999, "9999-12-31 23:59:59Z"),
            (u64::MAX, "584556019-04-03 14:25:51Z"),
        ] {
            assert_eq!(time(ms), text);
        }
    }

    #[test]
    fn only_prose_wraps_in_a_table() {
        let (order, reference) = ("1099511627777", "r".repeat(64));
        let mut table = table(&["Order", "Placed", "Reference", "Note"], &["Order"]);
        table.set_width(20).add_row([order, &time(0), &reference, &"word ".repeat(20)]);
        let shown = table.to_string();
        assert!([order, &time(0), &reference].into_iter().all(|whole| shown.contains(whole)), "{shown}");
        assert_eq!(shown.lines().filter(|line| line.contains("word")).count(), 2, "{shown}");
    }

    #[test]
    fn names_are_escaped_and_truncated() {
        assert_eq!(name("a\u{1b}[31m\n\u{202e}é"), "a\\u{1b}[31m\\n\\u{202e}é");
        let long = "ä".repeat(NAME_CHARS);
        assert_eq!(short_name(&long), long);
        assert_eq!(short_name(&format!("{long}ä")), format!("{}…", "ä".repeat(NAME_CHARS - 1)));
    }

    #[test]
    fn every_bidi_control_is_escaped_in_tables_and_in_json() {
        let controls =
            "\u{61c}\u{200e}\u{200f}\u{202a}\u{202b}\u{202c}\u{202d}\u{202e}\u{2066}\u{2067}\u{2068}\u{2069}";
        let escaped = json(&serde_json::to_string(controls).unwrap());
        assert!(name(controls).is_ascii() && escaped.is_ascii());
        assert_eq!(serde_json::from_str::<String>(&escaped).unwrap(), controls);
        assert_eq!(name("حصان"), "حصان");
    }

    #[test]
    fn prices_have_two_digits() {
        assert_eq!((price(350), price(101), price(100_000)), ("3.50".into(), "1.01".into(), "1000.00".into()));
    }
}
