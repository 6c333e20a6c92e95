//! A node that sends scripted event streams, for tests.

use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpListener,
    sync::mpsc,
};

use crate::client::Target;

/// Ends a response whose connection stays open.
pub(super) const THEN_SILENCE: &str = ": silence\n";

/// A node that answers one connection with each response, and reports the requested paths.
pub async fn node(responses: Vec<String>) -> (Target, mpsc::UnboundedReceiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let target = Target { http: format!("http://{}", listener.local_addr().unwrap()), ..Target::default() };
    let (report, paths) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        for response in responses {
            let (mut socket, mut head) = (BufReader::new(listener.accept().await.unwrap().0), String::new());
            while socket.read_line(&mut head).await.unwrap() > 2 {}
            let _ = report.send(head.split(' ').nth(1).unwrap().to_owned());
            socket.write_all(response.as_bytes()).await.unwrap();
            if response.ends_with(THEN_SILENCE) {
                let _ = socket.read_line(&mut head).await;
            }
        }
    });
    (target, paths)
}

/// A stream that starts at the cursor `c{after}` and has `count` events.
pub fn stream(after: u64, count: u64) -> String {
    let head = "HTTP/1.1 200 OK\r\nstakehold-cluster: ab\r\nstakehold-cells: 4";
    let events = (after + 1..=after + count).map(|n| format!("event: fill\nid: c{n}\ndata: {}\n\n", json(n)));
    format!("{head}\r\nstakehold-cursor: c{after}\r\n\r\n{}", events.collect::<String>())
}

pub fn json(sequence: u64) -> String {
    format!(r#"{{"cell":3,"sequence":{sequence},"at":9,"type":"fill","data":{{"size":200}}}}"#)
}
