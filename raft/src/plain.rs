//! Strict postcard encoding for logs and the wire.
//!
//! Trailing bytes are an error. They may be fields added by a newer release, and a replica that ignored them would
//! diverge.

use postcard::{DeserializerError, UnexpectedEnd, ser_flavors::Flavor};
use serde::{Deserialize, Serialize};

/// Why bytes cannot be decoded.
pub type ReadError = DeserializerError<UnexpectedEnd, !>;

/// Appends the encoded value to `bytes`.
///
/// # Panics
/// Panics if postcard cannot encode the value, for example a map of unknown length.
pub fn write<T: Serialize + ?Sized>(value: &T, bytes: Vec<u8>) -> Vec<u8> {
    postcard::serialize_with_flavor(value, Append(bytes)).expect("a value is plain data")
}

/// Of a `u64`.
const VARINT_BYTES_MAX: usize = 10;

/// Appends long slices whole, where postcard's own appending flavour copies byte by byte.
struct Append(Vec<u8>);

impl Flavor for Append {
    type Output = Vec<u8>;
    type PushError = !;
    type FinalizeError = !;

    #[inline]
    fn try_push(&mut self, byte: u8) -> Result<(), !> {
        self.0.push(byte);
        Ok(())
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> Result<(), !> {
        // Most slices are varints that were just written byte by byte. A wider read would wait for those writes.
        if bytes.len() <= VARINT_BYTES_MAX {
            bytes.iter().for_each(|byte| self.0.push(*byte));
        } else {
            self.0.extend_from_slice(bytes);
        }
        Ok(())
    }

    fn finalize(self) -> Result<Vec<u8>, !> {
        Ok(self.0)
    }
}

/// Decodes one value.
///
/// # Errors
/// Returns a message if the bytes are malformed or any are left over.
pub fn read<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, String> {
    match postcard::take_from_bytes(bytes) {
        Ok((value, [])) => Ok(value),
        Ok((_, rest)) => Err(format!("it has {} bytes too many", rest.len())),
        Err(error) => Err(error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_written_as_postcard_writes_it() {
        let value = (7_u8, [300_u64, 1 << 20, 1 << 27, u64::MAX], "a name", [0.5_f64]);
        assert_eq!(write(&value, vec![1, 2]), [&[1, 2][..], &postcard::to_vec(&value).unwrap()].concat());
    }

    #[test]
    fn trailing_bytes_are_an_error() {
        let bytes = postcard::to_vec(&(7_u64, 300_u64)).unwrap();
        assert_eq!(read::<(u64, u64)>(&bytes), Ok((7, 300)));
        assert_eq!(read::<u64>(&bytes), Err("it has 2 bytes too many".into()));
        assert!(read::<(u64, u64)>(&bytes[..2]).is_err());
    }
}
