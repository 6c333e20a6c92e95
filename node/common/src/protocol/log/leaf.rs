//! Renders a journal record as a leaf: one line of ASCII. Signed trees depend on every byte, so never change the
//! rendering of an existing kind.
//!
//! ```text
//! leaf   = salt " " stamp " " kind *(" " field) " " record "\n"
//! record = base64 of the stored postcard bytes, or "sha256:" base64 of their hash if the leaf would be too long
//! ```

use std::fmt;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use ring::digest::{SHA256, digest};
use stakehold_actors::domain::{
    ledger::{Account, log::SaltSecret},
    reads::fills::Fill,
    records::Record,
    types::{OrderView, Side},
};
use stakehold_raft::{journal::Position, machine::Stamp, plain};

/// An entry bundle prefixes each leaf with a 16-bit length.
pub const LEAF_BYTES_MAX: usize = u16::MAX as usize;
const DETACHED: &str = "sha256:";

/// Appends each [`Text`] after a separator, which by default is a space.
macro_rules! words {
    ($leaf:ident; $($word:expr),+) => { words!($leaf, b' '; $($word),+) };
    ($leaf:ident, $separator:literal; $($word:expr),+) => {{
        $($leaf.push($separator); $word.append_to($leaf);)+
    }};
}

/// The leaf of the record before `position`. Its index is `position.sequence - 1`.
///
/// # Errors
/// If the bytes are no record.
pub fn render(secret: &SaltSecret, position: Position, stored: &[u8]) -> Result<String, LeafError> {
    let mut leaf = Vec::with_capacity(128 + 2 * stored.len());
    render_into(&mut leaf, secret, position, stored)?;
    Ok(String::from_utf8(leaf).expect("a leaf is made of text"))
}

/// As [`render`], but replaces the contents of `leaf`.
pub fn render_into(
    leaf: &mut Vec<u8>,
    secret: &SaltSecret,
    position: Position,
    stored: &[u8],
) -> Result<(), LeafError> {
    let record = plain::read(stored).map_err(|_| LeafError::UnknownRecord)?;
    // With the stamp, a record that takes an abandoned one's index after a restore gets another salt.
    let input = [(position.sequence - 1).to_le_bytes(), position.at.to_le_bytes()];
    let hash = blake3::keyed_hash(&secret.0, input.as_flattened());
    let digits = |byte: u8| [byte >> 4, byte & 15].map(|digit| b"0123456789abcdef"[usize::from(digit)]);
    let salt: [[u8; 2]; 16] = std::array::from_fn(|at| digits(hash.as_bytes()[at]));
    leaf.clear();
    leaf.extend_from_slice(salt.as_flattened());
    after_salt(leaf, position.at, &record, stored);
    Ok(())
}

fn after_salt(leaf: &mut Vec<u8>, at: Stamp, record: &Record, stored: &[u8]) {
    words!(leaf; at, record, "");
    if leaf.len() + stored.len().div_ceil(3) * 4 < LEAF_BYTES_MAX {
        append_base64(leaf, stored);
    } else {
        DETACHED.append_to(leaf);
        append_base64(leaf, digest(&SHA256, stored).as_ref());
    }
    leaf.push(b'\n');
}

fn append_base64(leaf: &mut Vec<u8>, bytes: &[u8]) {
    let start = leaf.len();
    leaf.resize(start + bytes.len().div_ceil(3) * 4, 0);
    BASE64_STANDARD.encode_slice(bytes, &mut leaf[start..]).expect("the room is that of the padded text");
}

/// Whether the leaf holds only a hash of its record.
pub fn is_detached(leaf: &str) -> bool {
    leaf.rsplit(' ').next().is_some_and(|last| last.starts_with(DETACHED))
}

/// The stamp and record of a leaf. `detached` has the record's bytes if the leaf [does not](is_detached).
///
/// # Errors
/// Unless the leaf is exactly the rendering of its record.
pub fn parse(leaf: &str, detached: Option<&[u8]>) -> Result<(Stamp, Record), LeafError> {
    let mut words = leaf.trim_end_matches('\n').split(' ');
    let salt = words.next().filter(|salt| salt.len() == 32 && salt.bytes().all(|digit| digit.is_ascii_hexdigit()));
    let (Some(salt), Some(Ok(at)), Some(last)) = (salt, words.next().map(str::parse), words.next_back()) else {
        return Err(LeafError::Malformed);
    };
    let stored = match (last.strip_prefix(DETACHED), detached) {
        (None, _) => BASE64_STANDARD.decode(last).map_err(|_| LeafError::Malformed)?,
        (Some(hash), Some(stored)) if BASE64_STANDARD.encode(digest(&SHA256, stored)) == hash => stored.to_vec(),
        (Some(_), _) => return Err(LeafError::OtherRecord),
    };
    let record = plain::read(&stored).map_err(|_| LeafError::UnknownRecord)?;
    let mut expected = salt.as_bytes().to_vec();
    after_salt(&mut expected, at, &record, &stored);
    if expected == leaf.as_bytes() { Ok((at, record)) } else { Err(LeafError::OtherFields) }
}

/// Each message continues a sentence whose subject is the leaf.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LeafError {
    #[error("is not a leaf")]
    Malformed,
    #[error("holds a record that this version cannot read")]
    UnknownRecord,
    #[error("has readable fields that differ from its record")]
    OtherFields,
    #[error("has the hash of a record that is missing or was changed")]
    OtherRecord,
}

/// Part of a leaf. Every replica renders every record, so this avoids `fmt`.
trait Text {
    fn append_to(&self, leaf: &mut Vec<u8>);
}

impl Text for str {
    #[inline]
    fn append_to(&self, leaf: &mut Vec<u8>) {
        leaf.extend_from_slice(self.as_bytes());
    }
}

macro_rules! decimal_text {
    ($($number:ty),+) => {$(
        impl Text for $number {
            fn append_to(&self, leaf: &mut Vec<u8>) {
                itoa::Buffer::new().format(*self).append_to(leaf);
            }
        }
    )+};
}
decimal_text!(u16, u32, u64, i64, i128);

/// The kind and the readable fields.
impl Text for Record {
    fn append_to(&self, leaf: &mut Vec<u8>) {
        kind(self).append_to(leaf);
        match self {
            Record::Open { checkpoint, transit } => words!(leaf; checkpoint.postings, checkpoint.hex(), transit),
            Record::Balances(balances) => balances.iter().for_each(|(account, balance)| words!(leaf; account, balance)),
            Record::Post(postings) => {
                postings.iter().for_each(|post| words!(leaf; post.debit, post.credit, post.amount.0))
            }
            Record::Order { account, order, .. } => {
                let OrderView { order, market, runner, side, price, size, reference, index, .. } = order;
                words!(leaf; order.0, account.0, market.0, runner.0, side_name(*side), price, size.0);
                words!(leaf; reference.as_str(), index);
            }
            Record::Fill(fill) | Record::Void { fill, .. } => {
                let Fill { account, market, runner, position, order, side, price, size, taker, .. } = fill;
                words!(leaf; order.0, account.0, market.0, runner.0, side_name(*side), price, size.0);
                words!(leaf; position, if *taker { "taker" } else { "maker" });
            }
            Record::Cut { audit, checkpoint } => words!(leaf; audit, checkpoint.postings, checkpoint.hex()),
            Record::Ticket(ticket) => {
                words!(leaf; ticket.ticket.0, ticket.account.0, ticket.stake.0, ticket.paid.0);
                ticket.legs.iter().for_each(|leg| words!(leaf; leg.market.0, leg.runner.0, leg.price));
            }
            _ => {}
        }
    }
}

fn kind(record: &Record) -> &'static str {
    match record {
        Record::Open { .. } => "open",
        Record::Balances(_) => "balances",
        Record::Post(_) => "post",
        Record::Order { .. } => "order",
        Record::Fill(_) => "fill",
        Record::Cut { .. } => "cut",
        Record::Market(_) => "market",
        Record::Account { .. } => "account",
        Record::Event(_) => "event",
        Record::Act(_) => "act",
        Record::Login { .. } => "login",
        Record::Limit { .. } => "limit",
        Record::Case(_) => "case",
        Record::Payment { .. } => "payment",
        Record::CashOut(_) => "cash_out",
        Record::Ticket(_) => "ticket",
        Record::Void { .. } => "void",
    }
}

pub fn side_name(side: Side) -> &'static str {
    match side {
        Side::Back => "back",
        Side::Lay => "lay",
    }
}

impl Text for Account {
    fn append_to(&self, leaf: &mut Vec<u8>) {
        let mut name = |kind: &str, numbers: &[u64]| {
            kind.append_to(leaf);
            numbers.iter().for_each(|number| words!(leaf, b':'; number));
        };
        match *self {
            Account::External => name("external", &[]),
            Account::Provider(provider) => name(&["provider:", provider.name()].concat(), &[]),
            Account::Payout(account) => name("payout", &[account.0]),
            Account::Wallet(account) => name("wallet", &[account.0]),
            Account::Owed(account) => name("owed", &[account.0]),
            Account::Margin(market, account) => name("margin", &[market.0, account.0]),
            Account::Held(market, account) => name("held", &[market.0, account.0]),
            Account::Clearing(market) => name("clearing", &[market.0]),
            Account::Commission => name("commission", &[]),
            Account::Rounding => name("rounding", &[]),
            Account::Transit { from, to } => name("transit", &[from.0.into(), to.0.into()]),
            Account::Cross => name("cross", &[]),
            Account::Ticket(ticket, account) => name("ticket", &[ticket.0, account.0]),
            Account::Book => name("book", &[]),
        }
    }
}

/// A ledger account as leaves name it, such as `wallet:1001`.
#[derive(Clone, Copy, Debug)]
pub struct AccountName(pub Account);

impl fmt::Display for AccountName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut name = Vec::new();
        self.0.append_to(&mut name);
        f.write_str(&String::from_utf8_lossy(&name))
    }
}
