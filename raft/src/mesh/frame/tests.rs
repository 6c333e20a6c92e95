//! Golden tests of the frame format, which two releases must share during a rolling upgrade.

use super::*;
use crate::lines::check;

#[test]
fn messages_match_the_golden_bytes() {
    let _: fn(Kind) = |kind| match kind {
        // Add any new kind to the list below too.
        Kind::Append | Kind::Vote | Kind::PreVote | Kind::Transfer | Kind::SnapshotChunk => (),
        Kind::Deliver | Kind::Request | Kind::Join | Kind::Time | Kind::Volume | Kind::Cluster => (),
    };
    let kinds = [
        Kind::Append,
        Kind::Vote,
        Kind::PreVote,
        Kind::Transfer,
        Kind::SnapshotChunk,
        Kind::Deliver,
        Kind::Request,
        Kind::Join,
        Kind::Time,
        Kind::Volume,
        Kind::Cluster,
    ];
    check("frames.txt", include_str!("../../../tests/golden/frames.txt"), |lines| {
        for (kind, reply) in kinds.iter().flat_map(|kind| [(*kind, false), (*kind, true)]) {
            let header = Header { kind, reply, group: 513, id: 0x0102_0304_0506_0708 };
            let mut frame = Vec::new();
            header.write(&mut frame, |body| body.extend_from_slice(b"body"));
            lines.read(&format!("{kind:?}{}", if reply { " reply" } else { "" }), &frame, |line| {
                let read: Vec<_> = Messages::of(Bytes::copy_from_slice(line)).collect();
                let right = read == [(header, Bytes::from_static(b"body"))];
                if right { Ok(()) } else { Err(format!("is {read:?}")) }
            });
        }
    });
}
