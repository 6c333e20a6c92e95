//! A minimal HTTP/1.1 client for placing bets.
//!
//! With `--embedded` the client competes with the cluster for CPU. It therefore uses one keep-alive connection, reuses
//! its buffers, and scans the JSON for two fields instead of parsing it.

use std::{fmt::Write as _, io, sync::LazyLock};

use memchr::memmem::Finder;
use stakehold_actors::{
    api::NewOrder,
    domain::types::{Persistence, Side},
};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

use super::workload::{Bet, Workload};

/// Larger responses are treated as errors.
const ANSWER_BYTES_MAX: usize = 1 << 20;
/// A node sends four or five; a proxy in front of it adds its own.
const HEADERS_MAX: usize = 32;

static KEYS: LazyLock<Keys> =
    LazyLock::new(|| Keys { code: Finder::new(br#""code":""#), order: Finder::new(br#""order":"#) });

/// The response to a place request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// Every order was accepted. Holds the ids of the batch's first and last order.
    Taken { first: u64, last: u64 },
    /// The code of the refusal, such as `INSUFFICIENT_FUNDS`, or the HTTP status without one.
    Refused(String),
}

#[derive(Debug)]
pub struct Connection {
    stream: TcpStream,
    request: String,
    body: String,
    answer: Vec<u8>,
    /// The constant part of the request head, between the market id and the token.
    head: String,
    token: String,
}

impl Connection {
    /// Connects to `host:port` with the operator's token, which can bet for any account.
    ///
    /// # Errors
    /// If the connection fails.
    pub async fn open(address: &str, token: &str) -> io::Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let head =
            format!("/orders HTTP/1.1\r\nhost: {address}\r\ncontent-type: application/json\r\nauthorization: Bearer ");
        Ok(Self {
            stream,
            request: String::with_capacity(1024),
            body: String::with_capacity(512),
            answer: Vec::with_capacity(4096),
            head,
            token: token.to_owned(),
        })
    }

    /// Sets the token of the following requests.
    pub(super) fn set_token(&mut self, token: &str) {
        token.clone_into(&mut self.token);
    }

    /// Places one request's orders and waits for the response.
    ///
    /// # Errors
    /// If the connection breaks. The outcome is then unknown.
    pub async fn place(&mut self, workload: &Workload, client: u32, n: u64, batch: u32) -> io::Result<Answer> {
        let (bet, orders) = workload.orders(client, n, batch);
        self.write_request(workload, client, n, &bet, &orders);
        self.stream.write_all(self.request.as_bytes()).await?;
        let (status, body) = read_response(&mut self.stream, &mut self.answer).await?;
        Ok(KEYS.answer(status, body))
    }

    fn write_request(&mut self, workload: &Workload, client: u32, n: u64, bet: &Bet, orders: &[NewOrder]) {
        let body = &mut self.body;
        body.clear();
        let _ = write!(body, r#"{{"account":{},"reference":""#, bet.account);
        workload.reference_text(client, n, body);
        match orders {
            [order] => {
                body.push_str(r#"","#);
                write_order(body, order);
            }
            orders => {
                body.push_str(r#"","orders":["#);
                for (n, order) in orders.iter().enumerate() {
                    body.push_str(if n > 0 { ",{" } else { "{" });
                    write_order(body, order);
                    body.push('}');
                }
                body.push(']');
            }
        }
        body.push('}');
        self.request.clear();
        let (market, head, token, length) = (bet.market, &self.head, &self.token, body.len());
        let _ =
            write!(self.request, "POST /v1/markets/{market}{head}{token}\r\ncontent-length: {length}\r\n\r\n{body}");
    }
}

/// Reads one response into `buffer`, and returns its status and body.
pub(super) async fn read_response<'a>(
    stream: &mut (impl AsyncRead + Unpin),
    buffer: &'a mut Vec<u8>,
) -> io::Result<(u16, &'a [u8])> {
    buffer.clear();
    let broken = |what: &str| io::Error::new(io::ErrorKind::InvalidData, what.to_owned());
    let mut head = None;
    loop {
        if stream.read_buf(buffer).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if head.is_none() {
            head = Head::parse(buffer).map_err(broken)?;
        }
        if let Some(Head { status, body, length }) = head {
            if length > ANSWER_BYTES_MAX {
                return Err(broken("the answer is too long"));
            }
            if buffer.len() >= body + length {
                return Ok((status, &buffer[body..body + length]));
            }
        } else if buffer.len() > ANSWER_BYTES_MAX {
            return Err(broken("the answer's head has no end"));
        }
    }
}

fn write_order(body: &mut String, order: &NewOrder) {
    let side = match order.side {
        Side::Back => "BACK",
        Side::Lay => "LAY",
    };
    let _ =
        write!(body, r#""runner":{},"side":"{side}","price":{},"size":{}"#, order.runner, order.price, order.size.0);
    if order.persistence == Persistence::Persist {
        body.push_str(r#","persistence":"PERSIST""#);
    }
}

/// The fields of a response head that the client needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Head {
    status: u16,
    /// Byte offset of the body.
    body: usize,
    length: usize,
}

impl Head {
    /// `None` while the head is not complete.
    fn parse(answer: &[u8]) -> Result<Option<Head>, &'static str> {
        let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
        let mut head = httparse::Response::new(&mut headers);
        let parsed = head.parse(answer).map_err(|_| "this is no HTTP/1.1 answer")?;
        let (httparse::Status::Complete(body), Some(status)) = (parsed, head.code) else { return Ok(None) };
        let length = head.headers.iter().find(|header| header.name.eq_ignore_ascii_case("content-length"));
        let length = length.and_then(|header| std::str::from_utf8(header.value).ok()?.parse().ok());
        Ok(Some(Head { status, body, length: length.ok_or("the answer has no length")? }))
    }
}

/// What precedes an error's code and an order's id in a response.
pub(super) struct Keys {
    pub code: Finder<'static>,
    pub order: Finder<'static>,
}

impl Keys {
    pub fn answer(&self, status: u16, body: &[u8]) -> Answer {
        // A batch returns 200 with a code in each refused order.
        if let Some(code) = after(body, &self.code).next() {
            let code = code.split(|&byte| byte == b'"').next().unwrap_or_default();
            return Answer::Refused(String::from_utf8_lossy(code).into_owned());
        }
        if status != 200 {
            return Answer::Refused(format!("HTTP_{status}"));
        }
        let mut orders = after(body, &self.order).filter_map(number);
        match orders.next() {
            Some(first) => Answer::Taken { first, last: orders.last().unwrap_or(first) },
            None => Answer::Refused("ANSWER_WITHOUT_ORDER".into()),
        }
    }
}

/// The rest of the body after each occurrence of `key`.
fn after<'a>(body: &'a [u8], key: &'a Finder<'_>) -> impl Iterator<Item = &'a [u8]> {
    key.find_iter(body).map(|at| &body[at + key.needle().len()..])
}

/// Parses the leading digits of `text`.
fn number(text: &[u8]) -> Option<u64> {
    let digits = text.trim_ascii_start().split(|byte| !byte.is_ascii_digit()).next()?;
    std::str::from_utf8(digits).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use stakehold_actors::domain::types::MarketId;
    use tokio::net::TcpListener;

    use super::*;

    fn workload() -> Workload {
        Workload { run: 7, seed: 42, wallets: 1000, markets: vec![MarketId::new(3, 1)] }
    }

    /// Serves `answers` in order, in writes of `piece` bytes. Returns the client's results and the raw requests.
    async fn served(answers: &[&str], piece: usize, batch: u32) -> (Vec<io::Result<Answer>>, Vec<String>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let count = answers.len();
        let client = tokio::spawn(async move {
            let mut connection = Connection::open(&address, "sh_op_x").await.unwrap();
            let mut results = Vec::new();
            for n in 0..count {
                results.push(connection.place(&workload(), 1, n as u64, batch).await);
            }
            results
        });
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut requests = Vec::new();
        for answer in answers {
            let mut request = vec![0; 8192];
            let n = stream.read(&mut request).await.unwrap();
            requests.push(String::from_utf8(request[..n].to_vec()).unwrap());
            for piece in answer.as_bytes().chunks(piece) {
                stream.write_all(piece).await.unwrap();
                stream.flush().await.unwrap();
                tokio::task::yield_now().await;
            }
        }
        drop(stream);
        (client.await.unwrap(), requests)
    }

    fn http(status: &str, body: &str) -> String {
        format!("HTTP/1.1 {status}\r\nContent-Type: application/json\r\nCONTENT-LENGTH:  {}\r\n\r\n{body}", body.len())
    }

    #[tokio::test]
    async fn answers_are_understood_however_they_arrive() {
        let taken = http("200 OK", r#"{"market":1,"orders":[{"index":0,"order":1099511627777,"size":5}]}"#);
        let two = http("200 OK", r#"{"orders":[{"order":5},{"order": 6}]}"#);
        let refused = http("422 Unprocessable", r#"{"code":"INSUFFICIENT_FUNDS","message":"…"}"#);
        let busy = http("503 Service Unavailable", "");
        let odd = http("200 OK", "{}");
        for piece in [1, 7, 4096] {
            let (results, requests) = served(&[&taken, &two, &refused, &busy, &odd], piece, 1).await;
            let results: Vec<Answer> = results.into_iter().map(Result::unwrap).collect();
            assert_eq!(results[0], Answer::Taken { first: 1_099_511_627_777, last: 1_099_511_627_777 });
            assert_eq!(results[1], Answer::Taken { first: 5, last: 6 });
            assert_eq!(results[2], Answer::Refused("INSUFFICIENT_FUNDS".into()));
            assert_eq!(results[3], Answer::Refused("HTTP_503".into()));
            assert_eq!(results[4], Answer::Refused("ANSWER_WITHOUT_ORDER".into()));
            let bet = workload().bet(1, 0);
            assert!(requests[0].starts_with(&format!("POST /v1/markets/{}/orders HTTP/1.1\r\n", bet.market)));
        }
    }

    #[tokio::test]
    async fn a_request_is_valid_json_with_its_length() {
        for batch in [1, 3] {
            let (_, requests) = served(&[&http("200 OK", "{}")], 4096, batch).await;
            let (head, body) = requests[0].split_once("\r\n\r\n").unwrap();
            assert!(head.ends_with(&format!("content-length: {}", body.len())));
            let body: serde_json::Value = serde_json::from_str(body).unwrap();
            let bet = workload().bet(1, 0);
            assert_eq!(body["account"], bet.account.0);
            assert_eq!(body["reference"], "b7-1-0");
            let first = if batch == 1 { &body } else { &body["orders"][0] };
            assert_eq!((&first["price"], &first["size"]), (&bet.price.into(), &bet.size.0.into()));
            assert_eq!(body["orders"].as_array().map_or(1, Vec::len), batch as usize);
        }
    }

    #[tokio::test]
    async fn malformed_responses_are_errors() {
        for garbage in
            ["SSH-2.0\r\n\r\n", "HTTP/1.1 200 OK\r\n\r\n", "HTTP/1.1 200 OK\r\ncontent-length: 10\r\n\r\nabc"]
        {
            let (results, _) = served(&[garbage], 4096, 1).await;
            assert!(results[0].is_err(), "{garbage:?}");
        }
    }
}
