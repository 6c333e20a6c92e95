//! Turns what people save or paste into text.

use std::io::Read;

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs_io::DecodeReaderBytesBuilder;

pub const BYTE_ORDER_MARK: &str = "\u{feff}";

/// The text of a whole file, with `\n` for every kind of line end. A byte order mark decides the encoding, and
/// `chardetng` guesses it otherwise.
pub fn decode(bytes: &[u8]) -> String {
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(bytes, true);
    let (text, ..) = detector.guess(None, Utf8Detection::Allow).decode(bytes);
    text.replace("\r\n", "\n").replace('\r', "\n")
}

/// Converts a stream that begins with a byte order mark to UTF-8, and passes any other on as it is. It guesses nothing,
/// so it also suits passwords.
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
        assert_eq!(decode(&latin1), text);
        assert!(std::io::read_to_string(reader(&latin1[..])).is_err());
    }
}
