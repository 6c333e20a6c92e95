//! An append-only list of verdicts, packed into pages that already have the snapshot encoding. A clone copies the last
//! page and one pointer per full page.
//!
//! ```text
//! entry:  length u16 of what follows | account u64 | hash u128 | content u64 | verdict
//! ```
//!
//! Integers are little-endian and the verdict is postcard. Entries are immutable, except that a tombstone's content is
//! set once.

use std::{mem, sync::Arc};

use postcard::{DecodeError, UnexpectedEnd};
use stakehold_raft::plain::{self, ReadError};

use super::references::{Key, Record, Stored};
use crate::domain::{containers::prefetch, types::AccountId};

/// Entries per page, few enough that copying a page is cheap.
const PAGE_ENTRIES: usize = 32;
const LENGTH: usize = 2;
const KEY: usize = 24;
const CONTENT: usize = 8;
/// Bytes to prefetch for a new entry. Few entries are longer.
const PREFETCH_BYTES: usize = 96;

#[derive(Clone, Debug, Default)]
pub(super) struct List {
    full: Vec<Arc<Page>>,
    /// The page being filled. It is not shared, which saves a cache miss per append.
    open: Page,
    len: usize,
}

#[derive(Clone, Debug, Default)]
struct Page {
    bytes: Vec<u8>,
    /// Offset of each entry, after its length prefix.
    starts: [u32; PAGE_ENTRIES],
}

impl Page {
    fn entry(&self, at: usize) -> &[u8] {
        let start = self.starts[at] as usize;
        let length = u16::from_le_bytes(self.bytes[start - LENGTH..start].try_into().expect("two bytes"));
        &self.bytes[start..start + usize::from(length)]
    }
}

impl List {
    pub fn len(&self) -> usize {
        self.len
    }

    fn entry(&self, number: u32) -> &[u8] {
        self.full
            .get(number as usize / PAGE_ENTRIES)
            .map_or(&self.open, Arc::as_ref)
            .entry(number as usize % PAGE_ENTRIES)
    }

    pub fn key(&self, number: u32) -> Key {
        let entry = self.entry(number);
        let (account, hash) = entry[..KEY].split_at(8);
        Key {
            account: AccountId(u64::from_le_bytes(account.try_into().expect("eight bytes"))),
            hash: u128::from_le_bytes(hash.try_into().expect("sixteen bytes")),
        }
    }

    pub fn content(&self, number: u32) -> u64 {
        let content = &self.entry(number)[KEY..KEY + CONTENT];
        u64::from_le_bytes(content.try_into().expect("eight bytes"))
    }

    pub fn record(&self, number: u32) -> Record {
        let verdict = &self.entry(number)[KEY + CONTENT..];
        let verdict = postcard::from_bytes(verdict).expect("verdicts are read before they are kept");
        Record { content: self.content(number), verdict }
    }

    /// Whether the verdict [has an order](Stored::order_id). It reads only the variant.
    pub fn is_acceptance(&self, number: u32) -> bool {
        const RESTED: u8 = 0;
        const ACCEPTED: u8 = 1;
        const CASHED_OUT: u8 = 7;
        let is_acceptance = matches!(self.entry(number)[KEY + CONTENT], RESTED | ACCEPTED | CASHED_OUT);
        debug_assert_eq!(is_acceptance, self.record(number).verdict.order_id().is_some());
        is_acceptance
    }

    /// Appends a verdict and returns its index.
    pub fn push(&mut self, key: &Key, content: u64, verdict: &Stored) -> u32 {
        self.append(|bytes| {
            bytes.extend_from_slice(&key.account.0.to_le_bytes());
            bytes.extend_from_slice(&key.hash.to_le_bytes());
            bytes.extend_from_slice(&content.to_le_bytes());
            *bytes = plain::write(verdict, mem::take(bytes));
        })
    }

    fn append(&mut self, write: impl FnOnce(&mut Vec<u8>)) -> u32 {
        let Page { bytes, starts } = &mut self.open;
        let start = bytes.len() + LENGTH;
        bytes.extend_from_slice(&[0; LENGTH]);
        write(bytes);
        let length = u16::try_from(bytes.len() - start).expect("verdicts are short");
        bytes[start - LENGTH..start].copy_from_slice(&length.to_le_bytes());
        starts[self.len % PAGE_ENTRIES] = start as u32;
        self.len += 1;
        if self.len.is_multiple_of(PAGE_ENTRIES) {
            // The clone has no spare capacity, and the open page keeps its buffer.
            self.full.push(Arc::new(self.open.clone()));
            self.open.bytes.clear();
        }
        (self.len - 1) as u32
    }

    pub fn prefetch_end(&self) {
        prefetch::past_end(&self.open.bytes, PREFETCH_BYTES);
    }

    /// Sets a tombstone's content.
    pub fn bind(&mut self, number: u32, content: u64) {
        let page = self.full.get_mut(number as usize / PAGE_ENTRIES).map_or(&mut self.open, Arc::make_mut);
        let start = page.starts[number as usize % PAGE_ENTRIES] as usize + KEY;
        page.bytes[start..start + CONTENT].copy_from_slice(&content.to_le_bytes());
    }

    pub fn iter(&self) -> impl Iterator<Item = (Key, Record)> {
        (0..self.len as u32).map(|number| (self.key(number), self.record(number)))
    }

    /// The encoded pages.
    pub fn pages(&self) -> impl Iterator<Item = Vec<u8>> + Send {
        let pages = self.full.iter().map(Arc::as_ref).chain([&self.open]);
        pages.map(|page| page.bytes.clone()).filter(|bytes| !bytes.is_empty())
    }

    /// Decodes `len` entries from the output of [`pages`](Self::pages) and advances `bytes` past them.
    ///
    /// # Errors
    /// If the input is malformed.
    pub fn read(bytes: &mut &[u8], len: u64) -> Result<Self, ReadError> {
        let mut read = Self::default();
        for _ in 0..len {
            let entry = bytes.split_at_checked(LENGTH).and_then(|(length, rest)| {
                rest.split_at_checked(usize::from(u16::from_le_bytes(length.try_into().ok()?)))
            });
            let (entry, rest) = entry.ok_or(DecodeError::Pop(UnexpectedEnd))?;
            let verdict = entry.get(KEY + CONTENT..).ok_or(DecodeError::Pop(UnexpectedEnd))?;
            postcard::from_bytes_exact::<Stored>(verdict)?;
            read.append(|bytes| bytes.extend_from_slice(entry));
            *bytes = rest;
        }
        Ok(read)
    }
}
