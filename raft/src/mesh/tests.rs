use std::sync::Mutex;

use futures::FutureExt;

use super::*;

#[derive(Default)]
struct Wire {
    sent: Mutex<Vec<(NodeId, Class, Bytes)>>,
    down: Mutex<bool>,
    full: Mutex<bool>,
    /// Limits frames to `SMALL` bytes.
    small: Mutex<bool>,
}

/// A low limit on the frame size, in bytes.
const SMALL: usize = 64;

impl Transport for Wire {
    fn send(&self, to: NodeId, class: Class, frame: Bytes) -> bool {
        if *self.full.lock().unwrap() || frame.len() > self.largest() {
            return false;
        }
        self.sent.lock().unwrap().push((to, class, frame));
        true
    }

    fn connected(&self, _to: NodeId) -> bool {
        !*self.down.lock().unwrap()
    }

    fn largest(&self) -> usize {
        if *self.small.lock().unwrap() { SMALL } else { usize::MAX }
    }
}

fn mesh() -> (Arc<Wire>, Arc<Mesh>) {
    let wire = Arc::new(Wire::default());
    (wire.clone(), Arc::new(Mesh::new(wire, Arc::default(), 4, 0)))
}

type Answers = Arc<Mutex<Vec<(u16, Result<Bytes, Lost>)>>>;

fn ask(mesh: &Mesh, answers: &Answers, group: u16, kind: Kind) {
    let answers = answers.clone();
    mesh.request(
        NodeId(2),
        kind,
        group,
        |body| body.extend_from_slice(&group.to_le_bytes()),
        move |result| answers.lock().unwrap().push((group, result)),
    );
}

#[test]
fn a_flush_sends_one_frame_per_class() {
    let (wire, mesh) = mesh();
    let answers = Answers::default();
    ask(&mesh, &answers, 7, Kind::Append);
    ask(&mesh, &answers, 8, Kind::Append);
    ask(&mesh, &answers, 9, Kind::Request);
    assert!(wire.sent.lock().unwrap().is_empty(), "nothing leaves before the flush");
    mesh.flush();
    mesh.flush();
    let sent = mem::take(&mut *wire.sent.lock().unwrap());
    assert_eq!(sent.iter().map(|s| s.1).collect::<Vec<_>>(), [Class::Raft, Class::Request]);

    // The peer replies in reverse order, and replies of one class share a frame.
    let (other_wire, other) = self::mesh();
    let mut got = Vec::new();
    for (_, class, frame) in &sent {
        other.receive(NodeId(1), *class, frame.clone(), |incoming| got.push(incoming));
    }
    assert_eq!(
        got.iter().map(|i| (i.kind, i.group)).collect::<Vec<_>>(),
        [(Kind::Append, 7), (Kind::Append, 8), (Kind::Request, 9)]
    );
    assert_eq!(got[1].body[..], 8u16.to_le_bytes());
    for incoming in got.iter().rev() {
        other.reply(incoming.reply, |body| body.push(incoming.group as u8));
    }
    other.flush();
    for (_, class, frame) in other_wire.sent.lock().unwrap().iter() {
        mesh.receive(NodeId(2), *class, frame.clone(), |_| panic!("only answers"));
    }
    let order: Vec<u16> = answers.lock().unwrap().iter().map(|a| a.0).collect();
    assert_eq!(order, [8, 7, 9]);
    assert!(answers.lock().unwrap().iter().all(|(group, body)| body.as_ref().unwrap()[0] == *group as u8));
    assert_eq!(mesh.status().pending, 0);
}

#[test]
fn every_request_is_answered_whatever_happens_to_the_connection() {
    let (wire, mesh) = mesh();
    let answers = Answers::default();
    ask(&mesh, &answers, 1, Kind::Append);
    mesh.flush();
    mesh.disconnected(NodeId(2), &Class::ALL);
    *wire.full.lock().unwrap() = true;
    ask(&mesh, &answers, 2, Kind::Append);
    mesh.flush();
    *wire.down.lock().unwrap() = true;
    ask(&mesh, &answers, 3, Kind::Append);
    let got: Vec<_> = answers.lock().unwrap().drain(..).collect();
    assert_eq!(got, [(1, Err(Lost::Broken)), (2, Err(Lost::NotConnected)), (3, Err(Lost::NotConnected))]);
    assert_eq!(mesh.status().dropped, 1);
}

#[test]
fn losing_the_bulk_connection_fails_only_bulk_requests() {
    let (wire, mesh) = mesh();
    let answers = Answers::default();
    ask(&mesh, &answers, 1, Kind::Request);
    ask(&mesh, &answers, 2, Kind::SnapshotChunk);
    mesh.flush();
    ask(&mesh, &answers, 3, Kind::Append);
    mesh.disconnected(NodeId(2), &[Class::Bulk]);
    assert_eq!(answers.lock().unwrap()[..], [(2, Err(Lost::Broken))]);
    assert_eq!(mesh.status().pending, 2);
    mesh.flush();
    let sent: Vec<Class> = wire.sent.lock().unwrap().iter().map(|(_, class, _)| *class).collect();
    assert_eq!(sent, [Class::Request, Class::Bulk, Class::Raft], "other buffers are still sent");
}

#[test]
fn replies_are_kept_until_the_transport_accepts_them() {
    let (wire, mesh) = mesh();
    let (other_wire, other) = self::mesh();
    let answers = Answers::default();
    let full = |wire: &Wire, is: bool| *wire.full.lock().unwrap() = is;
    for group in 0..3 {
        ask(&mesh, &answers, group, Kind::Append);
        mesh.flush();
    }
    let mut got = Vec::new();
    for (_, class, frame) in mem::take(&mut *wire.sent.lock().unwrap()) {
        other.receive(NodeId(1), class, frame, |incoming| got.push(incoming));
    }
    full(&other_wire, true);
    // A rejected frame holds both replies and a request. Only the request is lost.
    let lost = Answers::default();
    ask(&other, &lost, 9, Kind::Append);
    for incoming in &got[..2] {
        other.reply(incoming.reply, |body| body.push(incoming.group as u8));
        other.flush();
    }
    assert_eq!(lost.lock().unwrap()[..], [(9, Err(Lost::NotConnected))]);
    full(&other_wire, false);
    other.reply(got[2].reply, |body| body.push(2));
    other.flush();
    for (_, class, frame) in mem::take(&mut *other_wire.sent.lock().unwrap()) {
        mesh.receive(NodeId(2), class, frame, |_| panic!("only answers"));
    }
    let answered = [0, 1, 2].map(|group| (group, Ok(Bytes::from(vec![group as u8]))));
    assert_eq!(answers.lock().unwrap()[..], answered);

    // A disconnect drops the kept replies.
    full(&other_wire, true);
    other.reply(got[0].reply, |_| ());
    other.flush();
    *other_wire.down.lock().unwrap() = true;
    other.flush();
    full(&other_wire, false);
    other.flush();
    assert!(other_wire.sent.lock().unwrap().is_empty());
}

#[test]
fn an_oversized_reply_is_sent_empty_and_blocks_no_other() {
    let (wire, mesh) = mesh();
    let (other_wire, other) = self::mesh();
    let answers = Answers::default();
    (0..4).for_each(|group| ask(&mesh, &answers, group, Kind::Append));
    mesh.flush();
    let mut got = Vec::new();
    for (_, class, frame) in mem::take(&mut *wire.sent.lock().unwrap()) {
        other.receive(NodeId(1), class, frame, |incoming| got.push(incoming));
    }
    *other_wire.small.lock().unwrap() = true;
    for (incoming, len) in got.iter().zip([20, SMALL, 20, 20]) {
        other.reply(incoming.reply, |body| body.resize(body.len() + len, 1));
    }
    other.flush();
    assert!(other_wire.sent.lock().unwrap().is_empty(), "all of them are too much for a frame");
    other.flush();
    for (_, class, frame) in mem::take(&mut *other_wire.sent.lock().unwrap()) {
        assert!(frame.len() <= SMALL);
        mesh.receive(NodeId(2), class, frame, |_| panic!("only answers"));
    }
    let length = |answer: &Result<Bytes, Lost>| answer.as_ref().unwrap().len();
    let answered: Vec<_> = answers.lock().unwrap().iter().map(|(group, answer)| (*group, length(answer))).collect();
    assert_eq!(answered, [(0, 20), (1, 0), (2, 20), (3, 20)]);
    other.flush();
    assert!(other_wire.sent.lock().unwrap().is_empty());
}

#[test]
fn requests_in_flight_are_bounded_and_can_be_abandoned() {
    let (_wire, mesh) = mesh();
    let answers = Answers::default();
    for group in 0..4 {
        ask(&mesh, &answers, group, Kind::Request);
    }
    ask(&mesh, &answers, 4, Kind::Request);
    assert_eq!(answers.lock().unwrap().drain(..).collect::<Vec<_>>(), [(4, Err(Lost::Busy))]);
    mesh.forget(NodeId(2), 1);
    assert_eq!(mesh.status().pending, 3);
    ask(&mesh, &answers, 5, Kind::Request);
    assert_eq!(mesh.status().pending, 4);
    ask(&mesh, &answers, 6, Kind::Append);
    assert_eq!(mesh.status().pending, 5, "replication does not wait for clients");
}

#[test]
fn a_malformed_frame_is_ignored() {
    let (_wire, mesh) = mesh();
    for frame in [vec![], vec![1; 14], vec![99; 40], [vec![1; 11], vec![255; 4], vec![0; 3]].concat()] {
        mesh.receive(NodeId(2), Class::Raft, frame.into(), |incoming| panic!("{incoming:?}"));
    }
}

#[test]
fn a_call_is_overtaken_only_by_a_later_one_of_the_same_class_and_boot() {
    let (_, mesh) = mesh();
    let ask = |kind| mesh.call(NodeId(2), kind, 0, |_| {});
    let (earlier, call) = (ask(Kind::Append).id, ask(Kind::Append));
    let (bulk, later) = (ask(Kind::Volume).id, ask(Kind::Time).id);
    let is_overtaken_after = |(kind, id)| {
        let mut frame = Vec::new();
        Header { kind, reply: true, group: 0, id }.write(&mut frame, |_| {});
        mesh.receive(NodeId(2), kind.class(), frame.into(), |_| {});
        call.is_overtaken()
    };
    let replies = [(Kind::Volume, bulk), (Kind::Time, later + 1), (Kind::Time, later), (Kind::Append, earlier)];
    assert_eq!(replies.map(is_overtaken_after), [false, false, true, true]);
}

#[test]
fn a_bulk_request_is_answered_and_failed_in_the_bulk_class() {
    let ((wire, mesh), (other_wire, other)) = (mesh(), mesh());
    let ask = || mesh.call_as(Class::Bulk, NodeId(2), Kind::Append, 0, |_| {});
    // Older releases reply in the Raft class.
    for answered_as in [Class::Bulk, Class::Raft] {
        let call = ask();
        mesh.flush();
        let (_, class, frame) = wire.sent.lock().unwrap().remove(0);
        other.receive(NodeId(1), class, frame, |incoming| other.reply(incoming.reply, |_| {}));
        other.flush();
        let (_, class, frame) = other_wire.sent.lock().unwrap().remove(0);
        assert_eq!(class, Class::Bulk);
        mesh.receive(NodeId(2), answered_as, frame, |_| panic!("only answers"));
        assert_eq!(call.now_or_never(), Some(Ok(Bytes::new())));
    }
    let call = ask();
    mesh.disconnected(NodeId(2), &[Class::Bulk]);
    assert_eq!(call.now_or_never(), Some(Err(Lost::Broken)));
}

#[test]
fn a_request_that_wants_no_reply_gets_none() {
    let ((wire, mesh), (other_wire, other)) = (mesh(), mesh());
    mesh.tell(Class::Raft, NodeId(2), Kind::Append, 7, |body| body.push(1));
    mesh.flush();
    let (_, class, frame) = wire.sent.lock().unwrap().remove(0);
    let mut bodies = Vec::new();
    other.receive(NodeId(1), class, frame, |incoming| {
        other.reply(incoming.reply, |body| body.push(2));
        bodies.push(incoming.body);
    });
    other.flush();
    assert_eq!(bodies, [&[1][..]]);
    assert_eq!((other_wire.sent.lock().unwrap().len(), mesh.status().pending), (0, 0));
}
