//! Renders a journal record as a leaf: one line of ASCII. Signed trees depend on every byte, so never change the
//! rendering of an existing kind.
//!
//! ```text
//! leaf   = salt " " stamp " " kind *(" " field) " " record "\n"
//! record = base64 of the stored postcard bytes, or "sha256:" base64 of their hash if the leaf would be too long
//! ```

use std::fmt::{self, Write as _};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use ring::digest::{SHA256, digest};
use stakehold_actors::domain::{
    ledger::Account,
    ledger_log::SaltSecret,
    records::{Fill, Record},
    types::{OrderView, Side},
};
use stakehold_raft::{journal::Position, machine::Stamp, plain};

/// An entry bundle prefixes each leaf with a 16-bit length.
pub const LEAF_BYTES_MAX: usize = u16::MAX as usize;
const DETACHED: &str = "sha256:";

/// The leaf of the record before `position`. Its index is `position.sequence - 1`.
///
/// # Errors
/// If the bytes are no record.
pub fn render(secret: &SaltSecret, position: Position, stored: &[u8]) -> Result<String, LeafError> {
    let record = plain::read(stored).map_err(|_| LeafError::UnknownRecord)?;
    // With the stamp, a record that takes an abandoned one's index after a restore gets another salt.
    let input = [(position.sequence - 1).to_le_bytes(), position.at.to_le_bytes()];
    let salt = blake3::keyed_hash(&secret.0, input.as_flattened()).to_hex();
    Ok(with_salt(&salt[..32], position.at, &record, stored))
}

fn with_salt(salt: &str, at: Stamp, record: &Record, stored: &[u8]) -> String {
    let mut leaf = String::with_capacity(128 + 2 * stored.len());
    write!(leaf, "{salt} {at} {} ", Fields(record)).expect("a string takes any text");
    if leaf.len() + stored.len().div_ceil(3) * 4 < LEAF_BYTES_MAX {
        BASE64_STANDARD.encode_string(stored, &mut leaf);
    } else {
        leaf.push_str(DETACHED);
        BASE64_STANDARD.encode_string(digest(&SHA256, stored), &mut leaf);
    }
    leaf.push('\n');
    leaf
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
    if with_salt(salt, at, &record, &stored) == leaf { Ok((at, record)) } else { Err(LeafError::OtherFields) }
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

/// A record's kind and readable fields.
struct Fields<'a>(&'a Record);

impl fmt::Display for Fields<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Record::Open { checkpoint, transit } => {
                write!(f, "open {} {} {transit}", checkpoint.postings, checkpoint.hex())
            }
            Record::Balances(balances) => {
                f.write_str("balances")?;
                balances.iter().try_for_each(|(account, balance)| write!(f, " {} {balance}", AccountName(*account)))
            }
            Record::Post(postings) => {
                f.write_str("post")?;
                postings.iter().try_for_each(|posting| {
                    write!(f, " {} {} {}", AccountName(posting.debit), AccountName(posting.credit), posting.amount.0)
                })
            }
            Record::Order { account, order, .. } => {
                let OrderView { order, market, runner, side, price, size, reference, index, .. } = order;
                let (side, size, reference) = (side_name(*side), size.0, reference.as_str());
                write!(f, "order {order} {account} {market} {runner} {side} {price} {size} {reference} {index}")
            }
            Record::Fill(Fill { account, market, runner, position, order, side, price, size, taker, .. }) => {
                let (side, size, role) = (side_name(*side), size.0, if *taker { "taker" } else { "maker" });
                write!(f, "fill {order} {account} {market} {runner} {side} {price} {size} {position} {role}")
            }
            Record::Cut { audit, checkpoint } => write!(f, "cut {audit} {} {}", checkpoint.postings, checkpoint.hex()),
            Record::Market(_) => f.write_str("market"),
            Record::Account { .. } => f.write_str("account"),
            Record::Event(_) => f.write_str("event"),
            Record::Act(_) => f.write_str("act"),
            Record::Login { .. } => f.write_str("login"),
            Record::Limit { .. } => f.write_str("limit"),
            Record::Case(_) => f.write_str("case"),
            Record::Payment { .. } => f.write_str("payment"),
            Record::CashOut(_) => f.write_str("cash_out"),
            Record::Ticket(ticket) => {
                write!(f, "ticket {} {} {} {}", ticket.ticket, ticket.account, ticket.stake.0, ticket.paid.0)?;
                ticket.legs.iter().try_for_each(|leg| write!(f, " {} {} {}", leg.market, leg.runner, leg.price))
            }
        }
    }
}

#[doc(hidden)]
pub fn side_name(side: Side) -> &'static str {
    match side {
        Side::Back => "back",
        Side::Lay => "lay",
    }
}

/// A ledger account as leaves name it, such as `wallet:1001`.
#[derive(Clone, Copy, Debug)]
pub struct AccountName(pub Account);

impl fmt::Display for AccountName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Account::External => f.write_str("external"),
            Account::Provider(provider) => write!(f, "provider:{}", provider.name()),
            Account::Payout(account) => write!(f, "payout:{account}"),
            Account::Wallet(account) => write!(f, "wallet:{account}"),
            Account::Owed(account) => write!(f, "owed:{account}"),
            Account::Margin(market, account) => write!(f, "margin:{market}:{account}"),
            Account::Held(market, account) => write!(f, "held:{market}:{account}"),
            Account::Clearing(market) => write!(f, "clearing:{market}"),
            Account::Commission => f.write_str("commission"),
            Account::Rounding => f.write_str("rounding"),
            Account::Transit { from, to } => write!(f, "transit:{}:{}", from.0, to.0),
            Account::Cross => f.write_str("cross"),
            Account::Ticket(ticket, account) => write!(f, "ticket:{ticket}:{account}"),
            Account::Book => f.write_str("book"),
        }
    }
}
