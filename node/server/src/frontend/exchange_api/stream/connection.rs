//! One connection, from its greeting to its last status.

use std::{io, pin::pin, sync::Arc, time::Duration};

use serde::Serialize;
use stakehold_actors::api::RequestId;
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader},
    sync::mpsc,
    time::timeout,
};
use tokio_util::sync::CancellationToken;

use super::{
    message::line,
    session,
    status::{Code, Outcome, Status},
};
use crate::frontend::exchange_api::state::State;

/// A client that accepts less than [`CHUNK_BYTES`] in this time is disconnected.
pub const STALL_MAX: Duration = Duration::from_secs(300);
const CHUNK_BYTES: usize = 16 << 10;
/// The time that a client has to read the last status.
const CLOSE_TIME: Duration = Duration::from_secs(5);
/// Input that is discarded meanwhile. Closing with unread input would reset the connection and lose the status.
const DISCARD_BYTES_MAX: u64 = 64 << 20;

#[derive(Serialize)]
#[serde(tag = "op", rename = "connection", rename_all = "camelCase")]
struct Greeting<'a> {
    connection_id: &'a str,
}

/// Serves an accepted connection until it ends or the node shuts down.
pub async fn serve(state: Arc<State>, io: impl AsyncRead + AsyncWrite + Send, shutdown: CancellationToken) {
    let _counted = state.api.metrics.exchange_api().stream();
    let connection_id = &RequestId(state.api.new_id()).to_string();
    let (input, output) = tokio::io::split(io);
    let mut input = BufReader::new(input);
    // One message is being written and one waits. Later changes are conflated.
    let (outbox, messages) = mpsc::channel(1);
    let mut writer = pin!(write(output, line(&Greeting { connection_id }), messages));
    let failure = tokio::select! {
        _ = &mut writer => return,
        failure = session::run(&state, connection_id, &mut input, &outbox) => failure,
        () = shutdown.cancelled() => Code::ConnectionFailed.because("This node is stopping; resume on another."),
    };
    tracing::debug!(connection_id, code = ?failure.code, "closing a stream connection");
    let last = line(&Status { outcome: Outcome::Failure(failure), connection_closed: true, connection_id });
    let (mut rest, mut sink) = (tokio::io::AsyncReadExt::take(input, DISCARD_BYTES_MAX), tokio::io::sink());
    let discard = shutdown.run_until_cancelled(tokio::io::copy_buf(&mut rest, &mut sink));
    let _ = timeout(CLOSE_TIME, futures::future::join3(async move { outbox.send(last).await }, writer, discard)).await;
}

async fn write(
    mut output: impl AsyncWrite + Unpin,
    greeting: Vec<u8>,
    mut messages: mpsc::Receiver<Vec<u8>>,
) -> io::Result<()> {
    let mut next = Some(greeting);
    while let Some(message) = next {
        for chunk in message.chunks(CHUNK_BYTES) {
            timeout(STALL_MAX, output.write_all(chunk)).await??;
        }
        timeout(STALL_MAX, output.flush()).await??;
        next = messages.recv().await;
    }
    output.shutdown().await
}
