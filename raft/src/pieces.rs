//! Serialises a frozen state away from the working thread, which one large market would hold for tens of milliseconds.

use std::{future::ready, sync::Arc};

use futures::{
    FutureExt, SinkExt, StreamExt,
    channel::mpsc,
    stream::{self, BoxStream},
};

use crate::{limit, machine::Chunks, seam::Disk};

/// Minimum size of each piece but the last.
const PIECE_BYTES: usize = 64 << 10;

/// The bytes of `chunks`. They are produced only two pieces ahead, and no longer once the stream is dropped.
///
/// # Panics
/// The stream repeats a panic of `chunks`, so it never ends with a part of the bytes.
pub(crate) fn of<T: Send + Sync + ?Sized + 'static>(
    disk: &dyn Disk,
    frozen: Arc<T>,
    chunks: fn(&T) -> Chunks<'_>,
) -> BoxStream<'static, Vec<u8>> {
    let (mut sender, pieces) = mpsc::channel(1);
    let produce = async move {
        let mut chunks = chunks(&frozen);
        while let Some(piece) = next_piece(&mut chunks)
            && sender.send(piece).await.is_ok()
        {}
    };
    let end = disk.offload(produce.boxed()).into_stream().filter_map(|()| ready(None));
    stream::select(pieces, end).boxed()
}

fn next_piece(chunks: &mut Chunks<'_>) -> Option<Vec<u8>> {
    let mut piece = Vec::with_capacity(PIECE_BYTES);
    while piece.len() < limit!(PIECE_BYTES, miniature = 4 << 10)
        && let Some(chunk) = chunks.next()
    {
        piece.extend_from_slice(&chunk);
    }
    (!piece.is_empty()).then_some(piece)
}

#[cfg(test)]
mod tests {
    use std::{panic::AssertUnwindSafe, thread};

    use super::*;
    use crate::disk::RealDisk;

    /// Chunks that tell whether the test's own thread made them. The one at `fails_at` panics.
    fn chunks((own, fails_at): &(thread::ThreadId, usize)) -> Chunks<'_> {
        Box::new((0..5).map(move |n| {
            assert_ne!(n, *fails_at);
            vec![n as u8 + 10 * u8::from(thread::current().id() == *own); PIECE_BYTES]
        }))
    }

    #[tokio::test]
    async fn another_thread_makes_all_pieces_in_order_or_the_reader_panics() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(directory.path().into()).unwrap();
        let read = |fails_at| {
            let pieces = of(&disk, Arc::new((thread::current().id(), fails_at)), chunks);
            AssertUnwindSafe(pieces.map(|piece| piece[0]).collect::<Vec<_>>()).catch_unwind()
        };
        assert_eq!(read(5).await.unwrap(), [0, 1, 2, 3, 4]);
        assert!(read(3).await.is_err());
    }
}
