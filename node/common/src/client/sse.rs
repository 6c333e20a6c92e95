//! Reads server-sent events, for market feeds and the event stream. Lines end with LF or CRLF.

use std::{mem, time::Duration};

use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;

use super::ClientError;

/// Limit of a line, and of an event's data. The largest event is a book's image, so this equals QUIC's frame limit.
const BYTES_MAX: usize = 32 << 20;

/// One event. An absent field is empty.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Message {
    pub name: Bytes,
    pub id: Bytes,
    pub data: Bytes,
}

/// The events in the body of one response.
#[derive(Debug)]
pub struct Reader {
    body: Incoming,
    parser: Parser,
    address: String,
    idle_timeout: Duration,
}

impl Reader {
    pub fn new(body: Incoming, address: &str, idle_timeout: Duration) -> Self {
        Self { body, parser: Parser::default(), address: address.into(), idle_timeout }
    }

    /// The next event. Silence and the end of the body are [`ClientError::Lost`]. Cancel safe.
    pub async fn next(&mut self) -> Result<Message, ClientError> {
        let reason = loop {
            if let Some(message) = self.parser.next()? {
                return Ok(message);
            }
            match tokio::time::timeout(self.idle_timeout, self.body.frame()).await {
                Ok(Some(Ok(frame))) => self.parser.push(frame.data_ref().map_or(&[], |data| data)),
                Ok(Some(Err(error))) => break error.to_string(),
                Ok(None) => break "the node ended the feed".into(),
                Err(_) => break "nothing came for too long".into(),
            }
        };
        Err(ClientError::Lost { address: self.address.clone(), reason })
    }
}

#[derive(Debug, Default)]
struct Parser {
    text: BytesMut,
    /// Length of the prefix of `text` that is known to have no line end.
    searched: usize,
    name: Bytes,
    id: Bytes,
    data: Option<BytesMut>,
}

impl Parser {
    fn push(&mut self, bytes: &[u8]) {
        self.text.extend_from_slice(bytes);
    }

    /// The next complete event. Skips comments, unknown fields and events without data.
    fn next(&mut self) -> Result<Option<Message>, ClientError> {
        while let Some(mut field) = self.line()? {
            if field.is_empty() {
                let (name, id) = (mem::take(&mut self.name), mem::take(&mut self.id));
                match self.data.take() {
                    Some(data) => return Ok(Some(Message { name, id, data: data.freeze() })),
                    None => continue,
                }
            }
            let Some(colon) = memchr::memchr(b':', &field) else { continue };
            let value = field.split_off(colon + 1 + usize::from(field.get(colon + 1) == Some(&b' ')));
            match (&field[..colon], &mut self.data) {
                (b"event", _) => self.name = value.freeze(),
                (b"id", _) => self.id = value.freeze(),
                (b"data", None) => self.data = Some(value),
                (b"data", Some(data)) => {
                    check_size(data.len() + 1 + value.len())?;
                    data.extend_from_slice(b"\n");
                    data.extend_from_slice(&value);
                }
                _ => {}
            }
        }
        Ok(None)
    }

    fn line(&mut self) -> Result<Option<BytesMut>, ClientError> {
        let end = memchr::memchr(b'\n', &self.text[self.searched..]).map(|found| self.searched + found);
        check_size(end.unwrap_or(self.text.len()))?;
        let Some(end) = end else {
            self.searched = self.text.len();
            return Ok(None);
        };
        self.searched = 0;
        let mut line = self.text.split_to(end + 1);
        line.truncate(end - usize::from(line.ends_with(b"\r\n")));
        Ok(Some(line))
    }
}

fn check_size(bytes: usize) -> Result<(), ClientError> {
    if bytes > BYTES_MAX {
        return Err(ClientError::Protocol(format!("The server sent an event of more than {} MiB.", BYTES_MAX >> 20)));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_do_not_depend_on_how_the_bytes_arrive() {
        let text = b"retry: 1\n\n: heartbeat\nevent: a\nretry: 5\nid: 7\ndata: x:y\n\n\
                     data:1\r\n: heartbeat\r\ndata:  2\r\n\r\nevent: unfinished\ndata: 3\n";
        let expected = [
            Message { name: "a".into(), id: "7".into(), data: "x:y".into() },
            Message { data: "1\n 2".into(), ..Message::default() },
        ];
        for size in 1..=text.len() {
            let (mut parser, mut found) = (Parser::default(), Vec::new());
            for chunk in text.chunks(size) {
                parser.push(chunk);
                found.extend(std::iter::from_fn(|| parser.next().unwrap()));
            }
            assert_eq!(found, expected, "{size}");
        }
    }

    #[test]
    fn an_endless_line_or_event_is_refused() {
        for end in ["", "\n"] {
            let (mut parser, half) = (Parser::default(), format!("data: {}{end}", "x".repeat(BYTES_MAX / 2)));
            parser.push(half.as_bytes());
            assert_eq!(parser.next(), Ok(None));
            parser.push(half.as_bytes());
            assert!(matches!(parser.next(), Err(ClientError::Protocol(_))));
        }
    }
}
