//! Reads server-sent events.

use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use serde_json::{Value, json};

use super::{client::Caller, found, in_time};

impl Caller {
    /// `None` if the node cannot serve the stream now.
    pub async fn try_sse(&self, path: &str) -> Option<Sse> {
        let response = self.request("GET", path, &json!({})).await.ok().filter(|response| response.status() != 503)?;
        assert_eq!(response.status(), 200, "{path}: {:?}", response.collect().await);
        Some(Sse { body: response.into_body(), buffer: Vec::new() })
    }

    pub async fn sse(&self, path: &str) -> Sse {
        found(path, async || self.try_sse(path).await).await
    }
}

pub struct Sse {
    body: Incoming,
    buffer: Vec<u8>,
}

#[derive(Debug)]
pub struct Message {
    pub name: String,
    pub id: String,
    pub text: String,
    pub json: Value,
}

impl Sse {
    /// `None` at the end of the stream. Panics on an event without data.
    pub async fn try_next(&mut self) -> Option<Message> {
        let end = loop {
            match memchr::memmem::find(&self.buffer, b"\n\n") {
                Some(end) if self.buffer[..end] == *b": open" => drop(self.buffer.drain(..end + 2)),
                Some(end) => break end + 2,
                None => self.buffer.extend_from_slice(self.body.frame().await?.ok()?.data_ref()?),
            }
        };
        let rest = self.buffer.split_off(end);
        let block = String::from_utf8(std::mem::replace(&mut self.buffer, rest)).unwrap();
        let [name, id, text] = ["event: ", "id: ", "data: "]
            .map(|field| block.lines().find_map(|line| line.strip_prefix(field)).unwrap().to_owned());
        Some(Message { name, id, json: serde_json::from_str(&text).unwrap(), text })
    }

    pub async fn next(&mut self) -> Message {
        in_time("an event", self.try_next()).await.expect("the stream stays open")
    }

    /// All messages up to and including the first that `is_last`.
    pub async fn until(&mut self, mut is_last: impl FnMut(&Message) -> bool) -> Vec<Message> {
        let mut messages = Vec::new();
        in_time("the expected event", async {
            while !messages.last().is_some_and(&mut is_last) {
                messages.push(self.next().await);
            }
        })
        .await;
        messages
    }
}
