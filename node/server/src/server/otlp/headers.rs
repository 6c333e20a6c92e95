//! Reads `otlp.headers_file`. Its values are secrets, so errors name only a line's number.

use std::path::Path;

use hyper::header::{HeaderMap, HeaderName, HeaderValue};

use crate::sys::files;

const HEADERS_MAX: usize = 32;
const FILE_BYTES_MAX: usize = 16 << 10;

pub fn load(path: &Path) -> Result<HeaderMap, String> {
    let read = files::read(path).map_err(|error| error.to_string());
    let headers = read.and_then(|bytes| parse(&bytes.ok_or("there is no such file")?));
    headers.map_err(|error| format!("`otlp.headers_file` ({}) cannot be used: {error}", path.display()))
}

fn parse(bytes: &[u8]) -> Result<HeaderMap, String> {
    if bytes.len() > FILE_BYTES_MAX {
        return Err(format!("it has more than {FILE_BYTES_MAX} bytes"));
    }
    let text = crate::sys::text::decode(bytes);
    if text.contains(char::REPLACEMENT_CHARACTER) {
        return Err("it is not UTF-8".into());
    }
    let mut headers = HeaderMap::new();
    for (number, line) in (1..).zip(text.lines().map(str::trim)) {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let header = line.split_once(':').and_then(|(name, value)| {
            Some((HeaderName::try_from(name.trim()).ok()?, HeaderValue::try_from(value.trim()).ok()?))
        });
        let (name, mut value) = header.ok_or_else(|| format!("line {number} is not `Name: value`"))?;
        value.set_sensitive(true);
        headers.append(name, value);
    }
    if headers.len() > HEADERS_MAX { Err(format!("it has more than {HEADERS_MAX} headers")) } else { Ok(headers) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_saved_on_windows_gives_the_same_headers() {
        let clean = parse(b"Authorization: Bearer a:b").unwrap();
        assert_eq!(clean["authorization"], "Bearer a:b");
        assert_eq!(parse("\u{feff}# key\r\n\r\nauthorization :Bearer a:b \r\n".as_bytes()).unwrap(), clean);
        assert_eq!(parse(b"# key\rauthorization: Bearer a:b\r").unwrap(), clean);
    }

    #[test]
    fn a_bad_line_is_named_but_not_shown() {
        assert_eq!(parse(b"A: b\nsecret").unwrap_err(), "line 2 is not `Name: value`");
    }
}
