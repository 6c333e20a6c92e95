//! Turns what people save or paste into text.

use std::io::Read;

use encoding_rs::{UTF_8, WINDOWS_1252};
use encoding_rs_io::DecodeReaderBytesBuilder;

pub const BYTE_ORDER_MARK: &str = "\u{feff}";

/// The text of a whole file, with `\n` for every kind of line end. It is UTF-8, or UTF-16 with a byte order mark.
///
/// Other bytes become U+FFFD, which a caller refuses where it matters.
pub fn decode(bytes: &[u8]) -> String {
    let (text, ..) = UTF_8.decode(bytes);
    text.replace("\r\n", "\n").replace('\r', "\n")
}

/// As [`decode`], for a list that may be in Windows-1252, as older ones and Excel's plain CSV are.
pub fn decode_western(bytes: &[u8]) -> String {
    decode(if str::from_utf8(bytes).is_ok() { UTF_8 } else { WINDOWS_1252 }.decode(bytes).0.as_bytes())
}

/// Converts a stream that begins with a byte order mark to UTF-8, and passes any other on as it is.
pub fn reader(input: impl Read) -> impl Read {
    DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input)
}

/// Removes what a value picks up when it is taken from a file: surrounding white space and a byte order mark.
pub fn trim(value: &str) -> &str {
    value.trim_start_matches(BYTE_ORDER_MARK).trim()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_the_same_however_it_was_saved() {
        let text = "Köln gegen München\nMálaga gegen Alavés\n";
        let marked = format!("\u{feff}{text}");
        let utf16 = |unit: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
        for bytes in [text.into(), marked.clone().into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
            assert_eq!(decode(&bytes), text);
            assert_eq!(std::io::read_to_string(reader(&bytes[..])).unwrap(), text);
        }
        assert_eq!(decode(b"a\r\nb\rc"), "a\nb\nc");

        let latin1: Vec<u8> = text.chars().map(|c| c as u8).collect();
        assert!(decode(&latin1).starts_with("K\u{fffd}ln gegen"));
        assert!(std::io::read_to_string(reader(&latin1[..])).is_err());
    }
}
