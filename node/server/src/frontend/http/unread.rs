//! Sends large responses in pieces, charges them to the [`Unread`] budget, and disconnects clients that stop reading.

use std::sync::Arc;

use bytes::Bytes;
use stakehold_actors::api::Principal;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::{body::Body, reply::Reply};
use crate::{
    frontend::service::unread::{LARGE, PIECE, Room, UNREAD_TIME, Unread},
    protocol::problem::Problem,
};

/// A response chunk. The transport drops it once it is sent, which signals progress.
struct Piece {
    bytes: Bytes,
    _reservation: Arc<Option<Room>>,
    sent: watch::Sender<()>,
}

impl AsRef<[u8]> for Piece {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Piece {
    fn drop(&mut self) {
        self.sent.send_replace(());
    }
}

impl Unread {
    /// Tracks a large response until it is sent, and cancels the connection's `end` token if the client stalls.
    ///
    /// # Errors
    /// `Busy` if the budget is exhausted and the request only `reads`. A write has already taken effect, so its
    /// response is always sent.
    pub(in crate::frontend) fn watch(
        &self,
        mut reply: Reply,
        who: Principal,
        reads: bool,
        end: &CancellationToken,
    ) -> Result<Reply, Problem> {
        let Some((bytes, own)) = reply.body.whole().filter(|(bytes, _)| bytes.len() >= LARGE) else {
            return Ok(reply);
        };
        let reservation = if own && reads { self.room(who, bytes.len())? } else { None };
        let (reservation, (sent, mut progress)) = (Arc::new(reservation), watch::channel(()));
        let piece = |at: usize| {
            let bytes = bytes.slice(at..bytes.len().min(at + PIECE));
            Bytes::from_owner(Piece { bytes, _reservation: Arc::clone(&reservation), sent: sent.clone() })
        };
        let pieces = (0..bytes.len()).step_by(PIECE).map(piece).collect();
        let headers = reply.body.headers.take();
        reply.body = Body::pieces(pieces);
        reply.body.headers = headers;
        let end = end.clone();
        tokio::spawn(async move {
            loop {
                match tokio::time::timeout(UNREAD_TIME, progress.changed()).await {
                    Ok(Ok(())) => {}
                    // All chunks have been dropped.
                    Ok(Err(_)) => return,
                    Err(_) => return end.cancel(),
                }
            }
        });
        Ok(reply)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use http_body_util::BodyExt as _;
    use stakehold_actors::domain::types::AccountId;

    use super::*;

    const ADA: Principal = Principal::Account(AccountId(1));
    const BOB: Principal = Principal::Account(AccountId(2));
    const EVE: Principal = Principal::Account(AccountId(3));

    fn answer(bytes: usize) -> Reply {
        Reply::text(hyper::StatusCode::OK, "text/plain", vec![b'x'; bytes])
    }

    #[tokio::test]
    async fn unread_responses_use_the_budget() {
        let (unread, end) = (Unread::new(40 << 10), CancellationToken::new());
        let watch = |kib: usize, who, reads| unread.watch(answer(kib << 10), who, reads, &end);
        let first = watch(6, ADA, true).unwrap();
        assert!(watch(6, ADA, true).is_err(), "an account gets a quarter");
        assert!(watch(1, ADA, true).is_ok(), "small ones are not counted");
        assert!(watch(6, ADA, false).is_ok(), "a write's response is always sent");
        let second = watch(30, BOB, true).unwrap();
        assert!(watch(6, EVE, true).is_err(), "the budget is exhausted");
        assert!(watch(6, Principal::Operator, true).is_ok());
        drop((first, second));
        let larger_than_all = watch(80, ADA, true).unwrap();
        assert!(watch(4, BOB, true).is_err());
        drop(larger_than_all);
        assert!(watch(4, BOB, true).is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_reader_is_disconnected_but_a_slow_one_is_not() {
        let (unread, end) = (Unread::new(1 << 20), CancellationToken::new());
        let mut body = unread.watch(answer(3 * PIECE), ADA, true, &end).unwrap().body;
        let second = Duration::from_secs(1);
        for _ in 0..2 {
            tokio::time::sleep(UNREAD_TIME - second).await;
            let piece = body.frame().await.unwrap().unwrap().into_data().unwrap();
            assert_eq!(piece.len(), PIECE);
        }
        tokio::time::sleep(UNREAD_TIME - second).await;
        assert!(!end.is_cancelled());
        tokio::time::sleep(2 * second).await;
        assert!(end.is_cancelled());
    }
}
