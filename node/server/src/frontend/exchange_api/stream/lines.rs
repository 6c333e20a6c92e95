//! Splits the client's input into lines of bounded length.

use std::time::Duration;

use tokio::{
    io::{AsyncBufRead, AsyncBufReadExt as _, AsyncReadExt as _},
    time::timeout,
};

use super::status::{Code, Failure};
use crate::sys::text::BYTE_ORDER_MARK;

pub const LINE_BYTES_MAX: usize = 64 << 10;
/// The time to finish a line and, without a subscription, to send the next.
pub const SILENCE_MAX: Duration = Duration::from_secs(15);

/// The next line that is not blank. It ends with CRLF or LF.
pub async fn next_line(input: &mut (impl AsyncBufRead + Unpin), may_idle: bool) -> Result<String, Failure> {
    if may_idle {
        find_start(input).await?;
    }
    let line = timeout(SILENCE_MAX, async {
        find_start(input).await?;
        read_line(input).await
    });
    line.await.map_err(|_| Code::Timeout.because(format!("No complete line arrived within {SILENCE_MAX:?}.")))?
}

/// Rejects other protocols at their first byte, since they may never send a line end.
async fn find_start(input: &mut (impl AsyncBufRead + Unpin)) -> Result<(), Failure> {
    for _ in 0..LINE_BYTES_MAX {
        match input.fill_buf().await.unwrap_or_default().first() {
            None => return Err(Failure::disconnected()),
            Some(b'{') => return Ok(()),
            // .NET's writers start with the mark.
            Some(byte) if byte.is_ascii_whitespace() || BYTE_ORDER_MARK.as_bytes().contains(byte) => input.consume(1),
            Some(_) => break,
        }
    }
    Err(Code::InvalidInput.because("Each line must be one JSON object."))
}

async fn read_line(input: &mut (impl AsyncBufRead + Unpin)) -> Result<String, Failure> {
    let mut line = Vec::new();
    let read = input.take(LINE_BYTES_MAX as u64).read_until(b'\n', &mut line).await;
    if line.ends_with(b"\n") {
        return String::from_utf8(line).map_err(|_| Code::InvalidInput.because("The line is not UTF-8 text."));
    }
    Err(Code::InvalidInput.because(match read {
        Ok(LINE_BYTES_MAX) => format!("A line may have at most {LINE_BYTES_MAX} bytes."),
        _ => "The input ended within a line; end each request with CRLF.".into(),
    }))
}
