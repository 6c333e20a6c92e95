//! Reads a CSV file in which each row has a time, as spreadsheets and people save it: with any common delimiter,
//! and with titles, comments and blank lines.

use csv::{ReaderBuilder, StringRecord};

use super::{
    times::{TIME_NAMES, TimeColumns},
    values::{self, DateOrder, TIME_FORMS},
};
use crate::{forecast::Minute, sys::text};

/// Commas also occur in numbers and names, so they come first, which loses a tie.
const DELIMITERS: [u8; 4] = *b",|;\t";
/// Labels of a row that sums up the others.
const TOTALS: [&str; 6] = ["total", "totals", "grand total", "sum", "summe", "gesamt"];
/// Later columns are ignored.
const COLUMNS_MAX: usize = 64;
/// Lines that decide the delimiter.
const SAMPLE_LINES: usize = 100;
/// Characters of a value that an error repeats.
const SHOWN_CHARS_MAX: usize = 40;

/// A defect of a file. The message continues a sentence that begins with the file's name.
pub type Defect = String;

#[derive(Debug, Default)]
pub struct Table {
    /// In lower case. Empty if the file has no header.
    pub header: Vec<String>,
    pub times: TimeColumns,
    pub rows: Vec<(Minute, Row)>,
}

#[derive(Debug)]
pub struct Row {
    pub line: usize,
    fields: Vec<String>,
}

impl Table {
    /// The data begin after a header that names the column of times, or else at the first row with a time or a number.
    pub fn parse(bytes: &[u8], rows_max: usize, order: Option<DateOrder>) -> Result<Self, Defect> {
        let text = decode(bytes)?;
        let (mut table, mut data) = (Self::default(), Vec::new());
        for row in rows(&text) {
            let row = row?;
            if data.is_empty() && !row.is_data() && table.column(&TIME_NAMES).is_none() {
                table.header = row.fields().map(str::to_lowercase).collect();
            } else if data.len() == rows_max {
                return Err(row.defect(&format!("the file has more than {rows_max} rows")));
            } else if !row.is_total() {
                data.push(row);
            }
        }
        if !data.is_empty() {
            table.times = TimeColumns::find(&table.header, &data, order)?;
        } else if table.column(&TIME_NAMES).is_none() {
            return Err(format!("line 1: there is neither a column named `time` nor a row with {TIME_FORMS}"));
        }
        for row in data {
            table.rows.push((table.times.read(&row)?, row));
        }
        Ok(table)
    }

    /// The first column that has one of these names.
    pub fn column(&self, names: &[&str]) -> Option<usize> {
        self.header.iter().position(|name| names.contains(&name.as_str()))
    }
}

impl Row {
    pub fn fields(&self) -> impl Iterator<Item = &str> {
        self.fields.iter().map(String::as_str)
    }

    /// Empty if the row is shorter.
    pub fn get(&self, column: usize) -> &str {
        self.fields.get(column).map_or("", String::as_str)
    }

    /// The number of fields, without empty ones at the end.
    pub fn width(&self) -> usize {
        (0..self.fields.len()).rfind(|column| !self.get(*column).is_empty()).map_or(0, |last| last + 1)
    }

    pub fn defect(&self, problem: &str) -> Defect {
        format!("line {}: {problem}", self.line)
    }

    pub fn expected(&self, column: usize, what: &str) -> Defect {
        let shown: String = self.get(column).chars().take(SHOWN_CHARS_MAX).collect();
        self.defect(&format!("{shown:?} is not {what}"))
    }

    fn has_time(&self) -> bool {
        let has_parts = || self.fields().any(values::is_clock) && self.fields().any(values::is_day);
        self.fields().any(|field| values::time(field).is_some() || values::has_written_time(field)) || has_parts()
    }

    /// A sum may look like a Unix time, so only a written one makes it an ordinary row.
    fn is_total(&self) -> bool {
        let is_label = |field: &str| TOTALS.iter().any(|total| field.trim_end_matches(':').eq_ignore_ascii_case(total));
        self.fields().find(|field| !field.is_empty()).is_some_and(is_label)
            && !self.fields().any(|field| values::has_written_time(field) || values::is_day(field))
    }

    /// True also for a row with a malformed time, which must not be skipped as a title.
    fn is_data(&self) -> bool {
        let has_clock =
            |field: &str| field.as_bytes().windows(3).any(|text| matches!(text, [b'0'..=b'9', b':', b'0'..=b'9']));
        let is_numeric = |field: &str| field.contains(char::is_numeric) && !field.contains(char::is_alphabetic);
        let starts_like_time = |field: &str| field.starts_with(char::is_numeric) && has_clock(field);
        self.has_time()
            || self.fields().any(|field| is_numeric(field) || starts_like_time(field))
            || (self.width() > 1 && self.fields().any(has_clock))
    }
}

/// Also removes the quotes that the CSV reader leaves after a space, as in `1, "a"`.
fn trim(field: &str) -> &str {
    let field = field.trim();
    field.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).map_or(field, str::trim)
}

/// Refuses a binary file, such as a workbook.
pub fn decode(bytes: &[u8]) -> Result<String, Defect> {
    require_text(text::decode(bytes))
}

pub fn require_text(text: String) -> Result<String, Defect> {
    match text.split('\n').position(|line| line.contains('\0')) {
        Some(index) => Err(format!("line {}: this is not text; save the file as CSV in UTF-8", index + 1)),
        None => Ok(text),
    }
}

/// The rows that are neither blank nor comments. The delimiter is the one that most lines have.
pub fn rows(text: &str) -> impl Iterator<Item = Result<Row, Defect>> {
    let lines_with =
        |delimiter: &u8| text.lines().take(SAMPLE_LINES).filter(|line| line.as_bytes().contains(delimiter)).count();
    let delimiter = DELIMITERS.into_iter().max_by_key(lines_with).expect("there are delimiters");
    let mut reader =
        ReaderBuilder::new().delimiter(delimiter).has_headers(false).flexible(true).from_reader(text.as_bytes());
    let (mut record, mut next_line) = (StringRecord::new(), 1);
    let all = std::iter::from_fn(move || {
        let start = reader.position().byte() as usize;
        reader.read_record(&mut record).expect("it reads text from memory").then_some(())?;
        let source = &text[start..reader.position().byte() as usize];
        let fields = record.iter().take(COLUMNS_MAX).map(|field| trim(field).to_owned()).collect();
        // The reader has also consumed the blank lines before the row.
        let row = Row { line: next_line + source.bytes().take_while(|byte| *byte == b'\n').count(), fields };
        next_line += source.matches('\n').count();
        let is_unclosed = source.trim_matches('\n').contains('\n') && source.matches('"').count() % 2 == 1;
        Some(if is_unclosed { Err(row.defect("a quote is not closed")) } else { Ok(row) })
    });
    // `#` alone is the usual title of a column of row numbers.
    let is_comment = |row: &Row| row.get(0).starts_with('#') && (row.get(0) != "#" || row.width() == 1);
    // A name can begin with `#` too.
    let is_unclear = move |row: &Row| {
        is_comment(row) && row.fields().skip(1).any(|field| values::has_written_time(field) || values::is_day(field))
    };
    let all = all.map(move |row| match row {
        Ok(row) if is_unclear(&row) => {
            Err(row.defect("the row begins with `#` like a comment; remove the `#` or the row"))
        }
        row => row,
    });
    all.filter(move |row| !row.as_ref().is_ok_and(|row| row.width() == 0 || is_comment(row)))
}
