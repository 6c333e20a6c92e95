//! The `gzip` content coding of requests and responses.

use std::{borrow::Cow, io::Read as _};

use flate2::{
    Compression,
    bufread::{GzDecoder, GzEncoder},
};
use hyper::{HeaderMap, header};

use super::fault::{Code, Fault};
use crate::frontend::http::accept::quality;

/// A smaller response fits in one packet anyway.
const COMPRESS_BYTES_MIN: usize = 1_200;

/// The compressed response, if the client accepts one and it is worth the work.
pub(super) fn compress(request: &HeaderMap, body: &[u8]) -> Option<Vec<u8>> {
    if body.len() < COMPRESS_BYTES_MIN || quality(request.get(header::ACCEPT_ENCODING)?.to_str().ok()?, "gzip")? <= 0.0
    {
        return None;
    }
    let mut compressed = Vec::new();
    GzEncoder::new(body, Compression::fast()).read_to_end(&mut compressed).ok()?;
    Some(compressed)
}

/// Decompresses a body that starts like gzip data, which no JSON text does.
pub(super) fn decompress(body: &[u8], bytes_max: usize) -> Result<Cow<'_, [u8]>, Fault> {
    if !body.starts_with(&[0x1f, 0x8b]) {
        return Ok(body.into());
    }
    let mut plain = Vec::new();
    match GzDecoder::new(body).take(bytes_max as u64 + 1).read_to_end(&mut plain) {
        Ok(bytes) if bytes <= bytes_max => Ok(plain.into()),
        Ok(_) => Err(Fault::new(Code::RequestSizeExceedsLimit, format!("The body expands beyond {bytes_max} bytes."))),
        Err(_) => Err(Fault::new(Code::NotJson, "The body is damaged gzip data.")),
    }
}
