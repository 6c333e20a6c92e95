//! What a cell's format is: how its entries, messages and snapshots are written, and by which rules they are
//! applied. All replicas of a cell must agree on it, entry by entry, also while a cluster is upgraded
//! node by node: so a cell's format is part of its state, and rises by an entry of its log
//! ([`Command::Raise`](super::command::Command::Raise)), which is proposed only when every node of the
//! cluster has said that its program knows the newer one. Until then newer programs write what the older ones
//! read and do what the older ones do.
//!
//! A change of what is written or of what a command does gets a number here, and is asked for by name where
//! it matters. What must never be: the same entry applied in two ways in one format.

/// Every cell begins with this one.
pub use stakehold_raft::host::formats::FIRST;

/// Names are bounded in characters, no longer in bytes; a snapshot says of which format it is.
pub const NAMES_IN_CHARACTERS: u16 = 2;

/// What was answered to a market's instructions is the market's own, and is forgotten with its orders when it
/// is final.
pub const ANSWERS_BY_MARKET: u16 = 3;

/// Who has everything cancelled has it cancelled in every market, also where his first order is still in its bet
/// delay and none of his money has come yet.
pub const CANCELS_EVERYWHERE: u16 = 4;

/// An order whose wallet could not pay what was asked for at first may still be paid for with what its market
/// then finds missing: of several orders under way, each asks for itself.
pub const ASKS_FOR_LESS: u16 = 4;

/// What is beyond the last lines of a statement is filed, and no longer forgotten.
pub const STATEMENTS_ARE_FILED: u16 = 4;

/// The orders of a market that is final are filed, and no longer forgotten; and it is known since when a market is
/// settled.
pub const ORDERS_ARE_FILED: u16 = 4;

/// An order that was placed post-only stays so when it is moved to another price.
pub const STAYS_POST_ONLY: u16 = 5;

/// A lay is judged at what it takes, too, and not only at its limit; so is one that moves to another price.
pub const NO_GAIN_BY_ROUNDING: u16 = 6;

/// What a reduction leaves of a lay is judged so, too; and the layer's own backs, which are cancelled and not taken, do
/// not hide the price that he takes.
pub const NO_WAY_AROUND_ROUNDING: u16 = 7;

/// The next step of a settlement, or of filing, waits for a later entry. Before, one came in front of each item.
pub const ONE_STEP_AN_ENTRY: u16 = 7;

/// An order is no longer refused because its third funding was short, too: the account's other orders change what it
/// needs while its money is on the way, however much the wallet has.
pub const FUNDED_UNTIL_IT_FITS: u16 = 8;

/// A funding may be of nothing: the order only goes the way of those in front of it in its call.
pub const FUNDING_OF_NOTHING: u16 = 8;

/// A wallet that cannot pay says how much the account has for that market, all told. If that is enough, and only on its
/// way or held for other orders there, it is asked again, [within bounds](super::funding::Funding::has_patience).
pub const WALLET_TELLS_ITS_MEANS: u16 = 9;

/// A cell remembers when its markets last changed and accounts had all cancelled, for orders that outlast a leader.
pub const DATES_INTERRUPTIONS: u16 = 10;

/// A market can be created with [options](super::options).
pub const MARKET_OPTIONS: u16 = 11;

/// In a market with several winners, a non-runner reduces the winnings instead of the whole price.
pub const PLACE_REDUCTION: u16 = 11;

/// An account's older refusals are evicted.
pub const BOUNDED_REFUSALS: u16 = 11;

/// A cell remembers which orders self-trade prevention cancelled for each order.
pub const SELF_CANCELS: u16 = 11;

/// The newest that this program knows.
pub const NEWEST: u16 = 11;
