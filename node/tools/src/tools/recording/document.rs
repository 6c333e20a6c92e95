//! Splits a JSON array of messages, or a sequence of indented messages, into its top-level objects.
//!
//! It only matches braces, so a document of any size is streamed. [`json`](super::json) parses the objects.

use std::io::{self, BufRead};

pub(super) struct Splitter {
    /// The line of the next byte, counted from 1.
    line: u64,
}

impl Splitter {
    /// A splitter if the text begins with an array of objects, or with a brace on a line of its own.
    pub fn detect(head: &[u8]) -> Option<Self> {
        let is_document = match head.trim_ascii_start() {
            [b'[', rest @ ..] => rest.trim_ascii_start().starts_with(b"{"),
            [b'{', rest @ ..] => rest.iter().take_while(|byte| byte.is_ascii_whitespace()).any(|byte| *byte == b'\n'),
            _ => false,
        };
        is_document.then_some(Self { line: 1 })
    }

    /// Reads the next object, or a line of other text, into the empty `object`. Returns the line where it begins.
    pub fn read(&mut self, input: impl BufRead, object: &mut Vec<u8>) -> io::Result<u64> {
        let (mut first_line, mut depth, mut quoted, mut escaped) = (self.line, 0_u32, false, false);
        for byte in input.bytes() {
            let byte = byte?;
            self.line += u64::from(byte == b'\n');
            if object.is_empty() && (byte.is_ascii_whitespace() || b"[],".contains(&byte)) {
                first_line = self.line;
                continue;
            }
            object.push(byte);
            match byte {
                b'\n' if depth == 0 => break,
                _ if escaped => escaped = false,
                b'\\' if quoted => escaped = true,
                b'"' => quoted = !quoted,
                b'{' if !quoted => depth += 1,
                b'}' if !quoted && depth <= 1 => break,
                b'}' if !quoted => depth -= 1,
                _ => {}
            }
        }
        Ok(first_line)
    }
}
