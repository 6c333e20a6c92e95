//! The process against a scripted node: cursors that no longer work, and a cluster that refuses for a while.

use std::{
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::{TcpListener, TcpStream},
    sync::{Arc, Mutex},
};

use serde_json::{Value, json};
use stakehold_common::sys::world::SystemClock;
use stakehold_raft::seam::Clock as _;

use super::{
    Running,
    journal::{DAY, Journal},
    stakehold,
};
use crate::support::found;

/// A cluster of two cells. A cursor is the history's name and the number of events before it.
#[derive(Default)]
struct Node {
    history: char,
    events: Vec<Value>,
    trimmed: usize,
    is_unavailable: bool,
    /// The cursors that cell 1 was asked for.
    asked: Vec<String>,
    refused: usize,
    cases: Vec<Value>,
}

impl Node {
    fn answer(&mut self, request: &str, body: &[u8]) -> String {
        let whole = |status: u16, body: Value| {
            format!(
                "HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
                body.to_string().len()
            )
        };
        let oldest = format!("{}{}", self.history, self.trimmed);
        let problem = |status, code: &str| whole(status, json!({"error": {"code": code, "message": "No."}}));
        if request.starts_with("POST") && self.is_unavailable {
            self.refused += 1;
            return problem(503, "UNAVAILABLE");
        }
        if request.starts_with("GET /v1/currency") {
            return problem(404, "NOT_FOUND");
        }
        self.cases.extend(serde_json::from_slice(body).ok());
        let Some((_, cursor)) = request.split_once("&cursor=") else { return whole(200, json!({})) };
        let head = "HTTP/1.1 200 OK\r\nstakehold-cluster: ab\r\nstakehold-cells: 2\r\nstakehold-cursor";
        let cursor = cursor.split(' ').next().unwrap();
        if request.contains("cells=0") {
            return format!("{head}: {cursor}\r\n\r\n");
        }
        self.asked.push(cursor.into());
        let cursor = if cursor == "start" { &oldest } else { cursor };
        let Some(after) = cursor.strip_prefix(self.history).map(|count| count.parse().unwrap()) else {
            return problem(409, "CURSOR_MISMATCH");
        };
        if after < self.trimmed {
            return whole(410, json!({"error": {"code": "CURSOR_TRIMMED", "message": "No.", "cursor": oldest}}));
        }
        let event = |event: &Value| format!("event: x\nid: {}{}\ndata: {event}\n\n", self.history, event["sequence"]);
        format!("{head}: {cursor}\r\n\r\n{}", self.events[after..].iter().map(event).collect::<String>())
    }
}

/// Leaves the connection open until the client closes it.
fn serve(node: &Mutex<Node>, socket: TcpStream) -> std::io::Result<()> {
    let (mut socket, mut head) = (BufReader::new(socket), String::new());
    while socket.read_line(&mut head)? > 2 {}
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    socket.read_exact(&mut body)?;
    let answer = node.lock().unwrap().answer(head.lines().next().unwrap_or_default(), &body);
    socket.get_mut().write_all(answer.as_bytes())?;
    socket.read_line(&mut head).map(drop)
}

#[tokio::test]
async fn the_watcher_rereads_a_week_keeps_unfiled_cases_and_outlives_its_cursor() {
    let (home, listener) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    let url = format!("http://{}", listener.local_addr().unwrap());
    let shared = Arc::new(Mutex::new(Node { history: 'a', is_unavailable: true, ..Node::default() }));
    let served = shared.clone();
    std::thread::spawn(move || {
        for (socket, node) in listener.incoming().flatten().zip(std::iter::repeat(served)) {
            std::thread::spawn(move || serve(&node, socket));
        }
    });
    let node = || shared.lock().unwrap();
    // Runs the watcher until the node is satisfied. Returns the cursors it asked for, and the subjects it filed.
    let watch = async |is_done: fn(&Node) -> bool| {
        let watcher = Running::start(&mut stakehold(home.path(), &["watch", "--target", &url, "--log-level", "error"]));
        found("the node is satisfied", async || is_done(&node()).then_some(())).await;
        watcher.stop().await;
        let mut node = node();
        let subjects: Vec<_> = node.cases.drain(..).map(|case| case["account"].as_u64().unwrap()).collect();
        (std::mem::take(&mut node.asked).join(" "), subjects)
    };

    // The first dump is too old to report, but its book still gives the fair price of the second.
    let mut journal = Journal::starting_at(SystemClock::default().now_ms() - 8 * DAY);
    journal.dump(40_000).wait(8 * DAY).bet(3, 4, 300, 40_000);
    node().events.clone_from(&journal.events);
    assert_eq!(watch(|node| node.refused >= 2).await, ("start".into(), vec![]));

    let first = journal.events.len();
    node().events.clone_from(&journal.bet(5, 6, 300, 40_000).events);
    node().is_unavailable = false;
    assert_eq!(watch(|node| node.cases.len() >= 2).await, (format!("a{first}"), vec![3, 5]));

    // After the gap the old fair price is not trusted, so account 7 is not reported.
    let (second, trimmed) = (journal.events.len(), journal.quote(299, 305).pull_quotes().events.len());
    journal.wait(1).bet(7, 8, 300, 40_000).quote(199, 201).bet(9, 10, 300, 40_000);
    node().events.clone_from(&journal.events);
    node().trimmed = trimmed;
    assert_eq!(watch(|node| !node.cases.is_empty()).await, (format!("a{second} a{trimmed}"), vec![9]));

    let mut restored = Journal::starting_at(journal.at);
    *node() = Node { history: 'b', events: restored.dump(40_000).events.clone(), ..Node::default() };
    assert_eq!(watch(|node| !node.cases.is_empty()).await, (format!("a{} start", journal.events.len()), vec![1]));

    let state = home.path().join("stakehold-watch.state");
    let bytes = std::fs::read(&state).unwrap();
    std::fs::write(&state, &bytes[..bytes.len() - 1]).unwrap();
    assert_eq!(watch(|node| !node.cases.is_empty()).await, ("start".into(), vec![1]));
}
