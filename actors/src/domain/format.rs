//! Cell formats: versions of the encoding of entries, messages and snapshots, and of the rules for applying them.
//!
//! Replicas must agree on the format at every entry, even during a rolling upgrade. It is therefore replicated state,
//! and changes through [`Command::Raise`](super::command::Command::Raise), which is proposed only after every node
//! reports support for the new format. Until then a newer release encodes and behaves as the older one does.
//!
//! Every change of encoding or behaviour gets a named constant here, which the affected code checks. Within one format,
//! an entry must always have the same result.

/// The format of a new cell.
pub use stakehold_raft::host::formats::FIRST;

/// Names are limited in characters instead of bytes, and snapshots record their format.
pub const NAMES_IN_CHARACTERS: u16 = 2;

/// Verdicts of instructions are stored per market, and dropped when the market becomes final.
pub const ANSWERS_BY_MARKET: u16 = 3;

/// Cancel-all reaches every market, including those where the account's only order is still in its bet delay.
pub const CANCELS_EVERYWHERE: u16 = 4;

/// If the wallet cannot pay an order's first funding, the order is retried with its actual shortfall. Concurrent orders
/// each request their own margin, so the first amount can be too high.
pub const ASKS_FOR_LESS: u16 = 4;

/// Older statement lines are archived instead of discarded.
pub(crate) const STATEMENTS_ARE_FILED: u16 = 4;

/// A final market's orders are archived instead of discarded, and settlement times are recorded.
pub const ORDERS_ARE_FILED: u16 = 4;

/// A post-only order stays post-only when it is replaced.
pub const STAYS_POST_ONLY: u16 = 5;

/// A new or replaced lay is checked for gains from rounding at its best matching price, as well as at its limit.
pub const NO_GAIN_BY_ROUNDING: u16 = 6;

/// The rounding check also covers the remainder of a reduced lay. It skips the layer's own backs, which would be
/// cancelled rather than matched and could hide the real price.
pub const NO_WAY_AROUND_ROUNDING: u16 = 7;

/// Each step of settlement or archiving waits for a later entry. Older formats run a step before every item of an
/// entry.
pub const ONE_STEP_AN_ENTRY: u16 = 7;

/// An order is no longer refused after three short fundings. The account's other orders can change the required margin
/// while money is in transit, whatever the wallet's balance.
pub const FUNDED_UNTIL_IT_FITS: u16 = 8;

/// A funding may be zero, so that an order follows the same path as those before it in its batch.
pub const FUNDING_OF_NOTHING: u16 = 8;

/// A wallet that cannot pay reports the account's total funds for that market. If they suffice, but are in transit or
/// held for other orders, the funding is retried [within limits](super::ordering::funding::Funding::has_patience).
pub const WALLET_TELLS_ITS_MEANS: u16 = 9;

/// A cell records the time of recent market changes and cancel-alls, for orders that are retried after a failover.
pub const DATES_INTERRUPTIONS: u16 = 10;

/// A market can be created with [options](super::listing::options).
pub const MARKET_OPTIONS: u16 = 11;

/// In a market with several winners, a non-runner reduces the winnings instead of the whole price.
pub const PLACE_REDUCTION: u16 = 11;

/// An account's older refusals are evicted.
pub(crate) const BOUNDED_REFUSALS: u16 = 11;

/// A cell remembers which orders self-trade prevention cancelled for each order.
pub(crate) const SELF_CANCELS: u16 = 11;

/// A cell keeps a journal of [records](super::records).
pub const JOURNAL: u16 = 11;

/// A cell keeps [events](super::listing::events), a [catalogue](super::listing::catalogue) and version for each market, [details of
/// orders](super::ordering::order_details) and [cleared markets](super::reads::cleared).
pub const CATALOGUE: u16 = 11;

/// A cell accepts [batches and amendments](super::ordering::batch), remembers expired heartbeats, and offers
/// [cross-matching](super::trading::cross), the [starting price](super::ordering::starting_price) and [cash-out](super::ordering::cash_out).
pub const BETTING_PRODUCTS: u16 = 11;

/// A cell keeps [logins](super::oversight::login).
pub const LOGINS: u16 = 11;

/// A cell keeps [staff, approvals, acts and restrictions on accounts](super::oversight::admin).
pub const ADMIN: u16 = 11;

/// A cell enforces [limits, time-outs and exclusions](super::oversight::protection).
pub const PROTECTION: u16 = 11;

/// A cell keeps [payments](super::money::payments).
pub const PAYMENTS: u16 = 11;

/// A cell keeps [cases](super::oversight::cases) and their holds.
pub const CASES: u16 = 11;

/// A cell keeps the tickets and offers of the [sportsbook](super::sportsbook).
pub const SPORTSBOOK: u16 = 11;

/// A market's orders, trades and verdicts are archived soon after its settlement.
pub const FILED_WHEN_SETTLED: u16 = 11;

/// Stricter rules for [payments](super::money::payments), and withdrawals that staff pay.
pub const PAYMENT_SAFEGUARDS: u16 = 12;

/// Stricter rules for [approvals](super::oversight::admin) and [cases](super::oversight::cases).
pub(crate) const OVERSIGHT_SAFEGUARDS: u16 = 12;

/// A market has [delay rules](super::ordering::delay), remembers a start that it missed, and takes a finishing order. A new
/// covered market has the smaller [reserve](super::trading::reserve).
pub const MARKET_SAFEGUARDS: u16 = 12;

/// The [sportsbook](super::sportsbook) quotes no sure profit and has standard each-way terms, and a ticket reserves its
/// legs before its bet delay.
pub const BOOK_SAFEGUARDS: u16 = 12;

/// A new password keeps the login's known networks, and a reduction can leave half the minimum stake.
pub const CUSTOMER_ALLOWANCES: u16 = 12;

/// Cross-matching plans only for funded fill-or-kill orders, and for a limited part of a batch. The leader sets the pace
/// of long jobs.
pub const BOUNDED_WORK: u16 = 12;

/// A market can have [lines](super::trading::lines), and takes a score as its result.
pub const LINES: u16 = 12;

/// A cell keeps [matches](super::matches), and takes calls on all markets of an event.
pub(crate) const MATCHES: u16 = 12;

/// A cell knows [service keys](super::oversight::admin::ServiceKey) and the heartbeats of feeds.
pub const SERVICE_KEYS: u16 = 12;

/// A cell keeps [people](super::oversight::person) and their identities, and erases closed accounts.
pub const PEOPLE: u16 = 12;

/// A cell takes [corrections](super::oversight::corrections), and a filed market keeps its matches for them.
pub const CORRECTIONS: u16 = 12;

/// A cell remembers whether withdrawals were paid outside the exchange.
pub const UNPAID_WITHDRAWALS: u16 = 13;

/// The cluster has replicated settings. No cell of an older cluster is raised to this before they are in force.
pub const CLUSTER_SETTINGS: u16 = 13;

/// Four eyes bind staff by default, and their acts add up over all cells. Winnings rest before a payout.
pub const STAFF_SAFEGUARDS: u16 = 13;

/// An exclusion reaches the person's other accounts, a recovery suspends keys, and notices wait in the cell.
pub const CUSTOMER_SAFEGUARDS: u16 = 13;

/// No offer stands on a known outcome: after the start, on a ruled-out runner, or in a related market. A cash-out is
/// bounded by the last traded prices.
pub const KNOWN_OUTCOMES: u16 = 13;

/// A withdrawal follows its provider after a return, and one that a restore has lost holds the account's others.
pub const PAID_ONCE: u16 = 13;

/// A result can rest before it pays, and a match can be abandoned or get other teams. A line result can leave lines void.
pub const RESULTS_REST: u16 = 13;

/// Every act of staff is measured by the most that it can move, and a key needs the role `odds` for prices.
pub const BOUNDED_ACTS: u16 = 13;

/// New prices end those in the match's other markets with which they make a sure profit.
pub const CONSISTENT_PRICES: u16 = 13;

/// A void takes a slice of a cross-match, a span includes its tickets, and holds total at most the debt.
pub const EXACT_CORRECTIONS: u16 = 13;

/// Only a stake that has won or lost plays a deposit.
pub const PLAYED_STAKES: u16 = 13;

/// A match with bets that moves far waits for a trader, and a market's commission can change until its first order.
pub const MOVED_MATCHES: u16 = 13;

/// The Betfair-compatible API has its own selection ids for a ruled market that is created from this format on.
pub const SELECTION_IDS: u16 = 13;

/// A deposit at Stripe has a checkout only while Stripe offers one.
pub const CHECKOUT_ENDS: u16 = 13;

/// The format of the previous release. A cell in an older one replays its log, and serves only once it is raised.
pub const OLDEST_SERVED: u16 = 12;

/// The newest format that this release supports.
pub const NEWEST: u16 = 13;
