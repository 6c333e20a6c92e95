//! Exchange rules that callers tend not to expect, worded once for the OpenAPI document and the help of `ctl`.

pub const SELF_TRADE: &str = "Self-trade prevention: an order never matches another order of the same account. \
    When matching reaches one of the account's own resting orders, that resting order is cancelled.";

pub const MINIMUM_STAKE: &str = "A stake below the market's minimum is accepted if stake times odds is at least \
    10.00, such as 0.50 at 20.00.";

pub const REMOVAL: &str = "Removing a runner suspends an open market; open it again to resume betting. Bets on \
    the runner are void, its unmatched orders lapse, and unmatched lays on the other runners are cancelled.";

pub const DISCOUNT: &str = "A market charges commission with the discount that the account had at its last \
    accepted order there that was funded from the wallet. A new discount does not count in a market until the next \
    such order.";

pub const REFERENCE_SCOPE: &str = "A reference for an order is scoped to the account and the market. One for a \
    deposit, withdrawal, cap or discount is scoped to the account, even if the operator sends it. The operator's \
    references for creating, settling, resettling and voiding markets and for removing runners share one scope across \
    all markets of a cell, so keep them unique in the whole cluster.";

/// A clause, without a full stop.
pub const ODDS_MARKETS_ONLY: &str = "other prices than ODDS on the CLASSIC ladder are not offered; for a handicap market, give its runners a `handicap`";
