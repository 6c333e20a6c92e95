//! Why a request is refused, and what its sender is told.

use serde::{Deserialize, Serialize};

/// Why the exchange's rules refused a request. A refusal is a verdict, and is stored under the reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Refusal {
    UnknownAccount,
    UnknownMarket,
    UnknownOrder,
    MarketNotOpen,
    MarketSuspended,
    MarketClosed,
    /// The market's epoch advanced between the order's admission and its execution.
    MarketChanged,
    InvalidRunner,
    RunnerRemoved,
    InvalidOdds,
    InvalidSize,
    InvalidMinFill,
    InvalidProfitRatio,
    WouldMatch,
    /// A fill-or-kill could not be filled to its minimum.
    NotFilled,
    /// Fill-or-kill and post-only exclude each other.
    Conflict,
    AccountCap,
    MarketCap,
    EventCap,
    InsufficientFunds,
    Cancelled,
    Expired,
    Busy,
    InvalidResult,
    InvalidReduction,
    InvalidAmount,
    InvalidDefinition,
    AccountExists,
    /// The reference was already used for different content.
    ReferenceReused,
    /// The call does not fit the market's state (settling an open one, resettling a final one).
    WrongState,
    /// The order is no longer there to change (matched, cancelled or lapsed).
    OrderDone,
    InvalidFactor,
    /// The market is final: it accepts no instructions and has dropped its verdicts.
    MarketFinal,
    /// The market was created with `non_runners` set to `NONE`.
    RemovalNotAllowed,
    UnknownEvent,
    /// The market's flags rule out turning in-play.
    InPlayNotAllowed,
    /// The market's flags rule out `PERSIST`, or a change of persistence would raise the account's reserve.
    PersistenceNotAllowed,
    /// The market has no starting price, or its reconciliation has begun.
    StartingPriceNotAvailable,
    /// An order that waits for the starting price cannot be changed.
    StartingPriceBinding,
    /// The market cannot open or lose a runner during its reconciliation.
    Reconciling,
    /// Only a void result is accepted while orders wait for the starting price.
    NotReconciled,
    AccountBlocked,
    AccountClosed,
    /// Not stored under the reference, which can be used again once the hold has ended.
    WithdrawalHeld,
    /// The command was proposed under this reference, and was rejected or expired.
    ApprovalRejected,
    UnknownApproval,
    ApprovalDecided,
    OwnProposal,
    TooManyApprovals,
    UnknownStaff,
    StaffExists,
    TooManyStaff,
    TooFewAdmins,
    ApprovalPending,
    DepositLimit,
    StakeLimit,
    LossLimit,
    /// The account has a running time-out or self-exclusion.
    Excluded,
    CoolingOff,
    NoPendingIncrease,
    ExclusionRunning,
    NotExcluded,
    UnknownCase,
    TooManyCases,
    /// The account has no matched bets in the market, or they already give the same profit in every result.
    NothingToCashOut,
    /// A cash-out's value is below its `min_value`.
    ValueTooLow,
    ExposureWouldRise,
    /// See the limits in [`cash_out`](crate::domain::ordering::cash_out).
    CashOutTooLarge,
    /// The sportsbook has no live price for the runner.
    NotOffered,
    PriceChanged,
    EachWayNotOffered,
    RelatedLegs,
    /// A runner's limit or the house's bankroll.
    LiabilityLimit,
    ReturnLimit,
    StakeTooSmall,
    TooManyTickets,
    UnknownTicket,
    NoOddsFeed,
    InvalidPlaceMarket,
    UnknownPayment,
    NoProvider,
    TooManyPayments,
    PaymentDecided,
    NotClaimant,
    /// The market's [delay rules](crate::domain::ordering::delay::DelayRules) rule out fill-or-kill in play.
    FillOrKillNotAllowed,
    /// A cash-out and another instruction of its account would be in a firm delay together.
    CashOutPending,
    /// The market has had legs on standard each-way terms, and the result does not name every place.
    FinishingOrderRequired,
    /// The score has decided the market, so it stays shut.
    MarketDecided,
    NoStartTime,
    MatchBegun,
    ScoreConflict,
    NotAMatch,
    OtherTeams,
    EventTooLarge,
    NotVerified,
    NothingToCorrect,
    CorrectionTooLarge,
    CorrectionUnpaid,
    /// A related market has a non-runner or a result that this one has not dealt with.
    RelatedMarketChanged,
    ResultPending,
    NamedByRule,
    MatchMoved,
    HasOrders,
}

impl Refusal {
    /// A message for the client that explains the refusal and what to do next.
    pub fn sentence(self) -> &'static str {
        match self {
            Refusal::UnknownAccount => "There is no such account; create it first.",
            Refusal::UnknownMarket => "There is no such market; list the markets to see which there are.",
            Refusal::UnknownOrder => "There is no such order in this market; list your orders.",
            Refusal::MarketNotOpen => "The market is not open yet; wait until it opens.",
            Refusal::MarketSuspended => "The market is suspended; try again when it is open.",
            Refusal::MarketClosed => "The market is closed.",
            Refusal::MarketChanged => {
                "The market was suspended or turned in-play before the order's turn; look at it and place again."
            }
            Refusal::InvalidRunner => "The market has no such runner.",
            Refusal::RunnerRemoved => "The runner has been removed, or the score has ruled it out.",
            Refusal::InvalidOdds => "The price is not on the odds ladder; choose a neighbouring step.",
            Refusal::InvalidSize => "The size is below the market's minimum or above its maximum.",
            Refusal::InvalidMinFill => {
                "The minimum fill must be between 1 and the size, and goes only with fill-or-kill."
            }
            Refusal::InvalidProfitRatio => {
                "Rounding would take too much of what this order stands to pay; raise its size or choose another price."
            }
            Refusal::WouldMatch => "A post-only order would have matched at once; choose another price.",
            Refusal::NotFilled => "Not enough was on offer to fill the order at once.",
            Refusal::Conflict => "Fill-or-kill, post-only and the starting price exclude each other.",
            Refusal::AccountCap => "The order would exceed the account's exposure cap over all markets.",
            Refusal::MarketCap => {
                "The order would exceed the exposure cap in this market, or its limit on orders at the starting price."
            }
            Refusal::EventCap => "The order would exceed the exposure cap in this event.",
            // Used for both orders and withdrawals.
            Refusal::InsufficientFunds => {
                "The wallet has less available than this takes (an order takes its worst case); deposit, or ask for less."
            }
            Refusal::Cancelled => "The order was cancelled before its turn came.",
            Refusal::Expired => "The order's deadline passed before its turn came.",
            Refusal::Busy => "Too much is in flight; try again shortly.",
            Refusal::InvalidResult => {
                "The result does not fit the market: name each live runner's win fraction, adding up to the number of winners, or give a line market a score."
            }
            Refusal::InvalidReduction => {
                "The reduction must leave nothing, or a size that the rules of rounding allow."
            }
            Refusal::InvalidAmount => "The amount must be a positive whole number of minor units within the limits.",
            Refusal::InvalidDefinition => {
                "The market's definition is not valid: it needs distinct runners, winners, sensible limits, and a bet delay of at most 30 seconds."
            }
            Refusal::AccountExists => "There is already an account with this number.",
            Refusal::ReferenceReused => "This reference was used before with another content; use a new one.",
            Refusal::WrongState => {
                "The market is not in a state that allows this. Where it has a result, resettling gives it another one, or voids it."
            }
            Refusal::OrderDone => "The order is done: matched, cancelled or lapsed. List your orders to see which.",
            Refusal::InvalidFactor => "A reduction factor is at least 0 and below 100 percent.",
            Refusal::RemovalNotAllowed => {
                "This market allows no non-runners (`non_runners` is NONE); void it, or settle it with the runner as a loser."
            }
            Refusal::UnknownEvent => "There is no such event; list the events to see which there are.",
            Refusal::InPlayNotAllowed => "This market was created without in-play betting; suspend it instead.",
            Refusal::PersistenceNotAllowed => {
                "The market does not allow this persistence, or it needs a larger reserve; use LAPSE, or a new order."
            }
            Refusal::StartingPriceNotAvailable => {
                "This market has no starting price, or betting at it has ended; place a limit order instead."
            }
            Refusal::StartingPriceBinding => "An order at the starting price cannot be cancelled or changed.",
            Refusal::Reconciling => "The market is working out its starting prices; try again in a moment.",
            Refusal::NothingToCashOut => "There is nothing to cash out: no matched bets, or none that need a hedge.",
            Refusal::ValueTooLow => {
                "The cash-out is worth less than the minimum, which by default follows the last prices; name a new quote's value."
            }
            Refusal::ExposureWouldRise => "At the prices on offer, cashing out would raise your largest possible loss.",
            Refusal::CashOutTooLarge => {
                "A cash-out cancels at most 1,000 orders, hedges 200 runners and takes 2,000 offers; cancel orders first, or choose a smaller share."
            }
            Refusal::NotReconciled => "Orders wait for the starting price; reconcile the market first, or void it.",
            Refusal::AccountBlocked => "The account is blocked; contact support.",
            Refusal::AccountClosed => "The account is closed.",
            Refusal::WithdrawalHeld => {
                "The withdrawal is held for a security check, as after a reset or a recent win; try again later, or contact support."
            }
            Refusal::DepositLimit => "The deposit would exceed the account's deposit limit.",
            Refusal::StakeLimit => "The order would exceed the account's stake limit.",
            Refusal::LossLimit => "The order could lose more than the account's loss limit has left.",
            Refusal::Excluded => "The account has a time-out or is self-excluded; it can only withdraw.",
            Refusal::CoolingOff => "An increase of a limit can be confirmed 24 hours after it was requested.",
            Refusal::NoPendingIncrease => "No increase of a limit is pending; a request lapses after 7 days.",
            Refusal::ExclusionRunning => "A self-exclusion cannot be ended before its term is over.",
            Refusal::NotVerified => "This needs a verified identity; the account shows its state.",
            Refusal::NothingToCorrect => {
                "An order, span, ticket, leg, factor or debt that was named has nothing left to correct; check the numbers."
            }
            Refusal::CorrectionTooLarge => "A correction can void at most 20,000 matches; choose a shorter span.",
            Refusal::CorrectionUnpaid => {
                "Bets in this market were corrected; this must wait until the debts from that are paid or written off."
            }
            Refusal::NotExcluded => "The account is not self-excluded; a time-out ends by itself.",
            Refusal::UnknownPayment => "The account has no such payment; list its payments to see which there are.",
            Refusal::NoProvider => "The exchange has no payment provider for this; ask the operator.",
            Refusal::TooManyPayments => {
                "The account has too many unfinished payments, or has begun 100 in 24 hours; try again later."
            }
            Refusal::NotClaimant => {
                "You do not hold the claim on this withdrawal, so do not pay it; the record of acts shows who does."
            }
            Refusal::PaymentDecided => {
                "This payment is not a withdrawal that can be approved, claimed or rejected now."
            }
            Refusal::FillOrKillNotAllowed => "This market takes no fill-or-kill orders or cash-outs in play.",
            Refusal::CashOutPending => {
                "A cash-out cannot share a bet delay with your other bets in this market; try again after it."
            }
            Refusal::FinishingOrderRequired => {
                "Each-way tickets depend on this market; give a finishing order that names every place, or says that no other runner finished."
            }
            Refusal::MarketDecided => {
                "The score has decided this market, so it stays shut; correct the score if it is wrong."
            }
            Refusal::NoStartTime => "The match has no start; postpone it to a time before you open it.",
            Refusal::RelatedMarketChanged => {
                "A market with the same runners has a non-runner or a result; do the same here, or dismiss it."
            }
            Refusal::ResultPending => "The market has a result that rests before it pays; give another if it is wrong.",
            Refusal::NamedByRule => "This market has its name and its runners from its rule; change the match's teams.",
            Refusal::MatchMoved => "The match has moved by more than three days; void it, or keep its bets.",
            Refusal::HasOrders => {
                "Once a market has an order or is in play, its commission and its teams' sides are fixed."
            }
            Refusal::MatchBegun => {
                "The match has begun, so only a market in play can open; turn it in-play, or move its start."
            }
            Refusal::ScoreConflict => {
                "The score contradicts the match's: half-time cannot exceed a later score, and after full time only `half_time` and `full_time` can change."
            }
            Refusal::NotAMatch => "This event is not a match, so it has no score; settle its markets one by one.",
            Refusal::OtherTeams => "This event is a match of other teams, or has home and away the other way round.",
            Refusal::EventTooLarge => "A call on a whole event covers at most 1,000 markets; act on them one by one.",
            Refusal::UnknownCase => "There is no such case; list the cases to see which there are.",
            Refusal::TooManyCases => "The cell has 5,000 cases that are recent or hold withdrawals; try again later.",
            Refusal::NotOffered => "The sportsbook has no price for this runner at the moment.",
            Refusal::PriceChanged => "The price has changed; read the odds again, or accept price changes.",
            Refusal::EachWayNotOffered => "The sportsbook does not offer this runner each-way on these terms.",
            Refusal::RelatedLegs => {
                "Two legs are in one market or depend on each other; place them as separate tickets."
            }
            Refusal::LiabilityLimit => {
                "The risk exceeds the runner's limit or the house's bankroll; try a smaller stake."
            }
            Refusal::ReturnLimit => "The ticket could return more than the sportsbook's maximum; lower the stake.",
            Refusal::StakeTooSmall => "The ticket's total stake is below the sportsbook's minimum.",
            Refusal::TooManyTickets => "The account has 10,000 tickets that are not final; try again later.",
            Refusal::UnknownTicket => "The account has no such ticket; list its tickets.",
            Refusal::NoOddsFeed => "The market takes no odds from a feed; first give it an offer without `derived`.",
            Refusal::InvalidPlaceMarket => "The place market must belong to the same event and have more winners.",
            Refusal::ApprovalRejected => {
                "This was rejected, or not approved in time; propose it under a new reference."
            }
            Refusal::UnknownApproval => "There is no such approval; list the approvals to see which there are.",
            Refusal::ApprovalDecided => "This proposal has already been decided or has expired.",
            Refusal::OwnProposal => "Another person must approve what you or your key proposed or requested.",
            Refusal::TooManyApprovals => "Too many proposals wait for approval; try again when some are decided.",
            Refusal::ApprovalPending => {
                "A result, non-runner or correction of this market waits for approval; decide that first."
            }
            Refusal::UnknownStaff => "There is no such member of staff; list the staff to see who there is.",
            Refusal::StaffExists => "This user name belongs to a member of staff; reset that login instead.",
            Refusal::TooManyStaff => "The exchange has 1,000 members of staff, which is the limit.",
            Refusal::TooFewAdmins => "Four eyes needs two admins who have each enrolled a second factor.",
            Refusal::MarketFinal => {
                "The market is final and takes nothing any more; the list of the account's orders there says what came of them."
            }
        }
    }
}
