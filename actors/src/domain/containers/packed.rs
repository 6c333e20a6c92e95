//! A list that keeps rarely read values in encoded form. It serialises exactly like an ordinary sequence.
//!
//! Every bet adds statement lines to a wallet. A line takes about a hundred bytes as a struct but a few dozen when
//! packed, and a snapshot copies those bytes unchanged.

use std::{fmt, marker::PhantomData};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::DeserializeOwned, ser::SerializeTuple};

use super::prefetch;

/// A queue of length-prefixed postcard values.
#[derive(Clone, PartialEq, Eq)]
pub struct PackedList<T> {
    bytes: Vec<u8>,
    len: usize,
    of: PhantomData<fn() -> T>,
}

impl<T> Default for PackedList<T> {
    fn default() -> Self {
        Self { bytes: Vec::new(), len: 0, of: PhantomData }
    }
}

/// The largest length that the one-byte prefix can hold.
const VALUE_BYTES_MAX: usize = 255;

impl<T: Serialize + DeserializeOwned> PackedList<T> {
    /// The buffer grows linearly, because doubling would waste much of the memory saved.
    const GROWTH_BYTES: usize = 256;

    pub fn count(&self) -> usize {
        self.len
    }

    /// # Panics
    /// When the value takes more than 255 bytes.
    pub fn push_back(&mut self, value: &T) {
        let mut packed = [0; VALUE_BYTES_MAX];
        let packed = &*postcard::to_slice(value, &mut packed).expect("what is listed is short");
        let spare = self.bytes.capacity() - self.bytes.len();
        if spare <= packed.len() {
            self.bytes.reserve_exact(packed.len().max(Self::GROWTH_BYTES) + 1);
        }
        self.bytes.push(packed.len() as u8);
        self.bytes.extend_from_slice(packed);
        self.len += 1;
    }

    pub(crate) fn prefetch_end(&self) {
        const PREFETCH_BYTES: usize = 48;
        prefetch::past_end(&self.bytes, PREFETCH_BYTES);
    }

    /// Removes and returns up to `count` of the oldest values.
    pub(crate) fn take_front(&mut self, count: usize) -> Self {
        let (len, end) = (count.min(self.len), self.raw().take(count).map(|raw| 1 + raw.0.len()).sum::<usize>());
        self.len -= len;
        Self { bytes: self.bytes.drain(..end).collect(), len, of: PhantomData }
    }

    /// Iterates from oldest to newest.
    pub fn iter(&self) -> impl Iterator<Item = T> {
        self.all_but(0)
    }

    /// Like [`iter`](Self::iter), but skips `oldest` values without decoding them.
    pub(crate) fn all_but(&self, oldest: usize) -> impl Iterator<Item = T> {
        self.raw().skip(oldest).map(|raw| unpack(raw.0))
    }

    fn raw(&self) -> impl Iterator<Item = Raw<'_>> {
        let mut rest = &self.bytes[..];
        std::iter::from_fn(move || {
            let (len, tail) = rest.split_first()?;
            let (value, tail) = tail.split_at(usize::from(*len));
            rest = tail;
            Some(Raw(value))
        })
    }
}

impl<T: Serialize + DeserializeOwned + fmt::Debug> fmt::Debug for PackedList<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl<T: Serialize + DeserializeOwned> Serialize for PackedList<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        use serde::ser::SerializeSeq;
        let mut sequence = serializer.serialize_seq(Some(self.len))?;
        for value in self.raw() {
            sequence.serialize_element(&value)?;
        }
        sequence.end()
    }
}

impl<'de, T: Serialize + DeserializeOwned> Deserialize<'de> for PackedList<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut list = Self::default();
        Vec::<T>::deserialize(deserializer)?.iter().for_each(|value| list.push_back(value));
        Ok(list)
    }
}

/// Serialises bytes as a tuple, which postcard writes without a length prefix.
struct Raw<'a>(&'a [u8]);

impl Serialize for Raw<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut tuple = serializer.serialize_tuple(self.0.len())?;
        for byte in self.0 {
            tuple.serialize_element(byte)?;
        }
        tuple.end()
    }
}

fn unpack<T: DeserializeOwned>(bytes: &[u8]) -> T {
    postcard::from_bytes(bytes).expect("what was packed can be unpacked")
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    type Value = (u64, Option<Box<str>>, i128);

    fn value(n: u64) -> Value {
        (n * n * 1_000, (!n.is_multiple_of(3)).then(|| "x".repeat(n as usize % 60).into()), -i128::from(n))
    }

    #[test]
    fn behaves_and_encodes_as_an_unpacked_list() {
        let (mut packed, mut plain) = (PackedList::default(), VecDeque::new());
        packed.take_front(1);
        for n in 0..300 {
            if plain.len() == 50 {
                packed.take_front(1);
                plain.pop_front();
            }
            packed.push_back(&value(n));
            plain.push_back(value(n));
            assert_eq!(packed.count(), plain.len());
            assert!(packed.iter().eq(plain.iter().cloned()));
            assert!(packed.all_but(7).eq(plain.iter().skip(7).cloned()));
            let bytes = postcard::to_vec(&packed).unwrap();
            assert_eq!(bytes, postcard::to_vec(&plain).unwrap());
            assert_eq!(postcard::from_bytes::<PackedList<Value>>(&bytes).unwrap(), packed);
        }
    }
}
