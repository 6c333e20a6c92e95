//! Named OpenAPI schemas for bounded scalars and enumerations, so that generated clients get one type for each. The
//! bounds are those that the exchange enforces.

use stakehold_actors::domain::{trading::ladder::Tick, types};
use utoipa::{
    PartialSchema, ToSchema,
    openapi::{
        KnownFormat, RefOr, SchemaFormat,
        schema::{ObjectBuilder, OneOfBuilder, Schema, Type},
    },
};

use super::time::PLAUSIBLE_MS;

fn integer(format: KnownFormat) -> ObjectBuilder {
    ObjectBuilder::new().schema_type(Type::Integer).format(Some(SchemaFormat::KnownFormat(format)))
}

#[derive(Debug)]
pub struct Reference;

impl ToSchema for Reference {}

impl PartialSchema for Reference {
    fn schema() -> RefOr<Schema> {
        let meaning = "Idempotency key, in visible ASCII without spaces. Repeating a call with the same key returns \
            the first response and changes nothing. Defaults to the `Idempotency-Key` header, or else is chosen by \
            the server.";
        let text = ObjectBuilder::new().schema_type(Type::String).min_length(Some(1));
        let text = text.max_length(Some(types::Reference::MAX_LEN)).pattern(Some("^[!-~]+$"));
        text.description(Some(meaning)).examples(["bet-1"]).into()
    }
}

#[derive(Debug)]
pub struct Amount;

impl ToSchema for Amount {}

impl PartialSchema for Amount {
    fn schema() -> RefOr<Schema> {
        let amount = integer(KnownFormat::Int64).minimum(Some(1)).maximum(Some(types::Minor::MAX_AMOUNT.0));
        amount
            .description(Some("In minor units: 1000 is 10.00 in a currency with two decimals."))
            .examples([1000])
            .into()
    }
}

#[derive(Debug)]
pub struct Price;

impl ToSchema for Price {}

impl PartialSchema for Price {
    fn schema() -> RefOr<Schema> {
        let price =
            integer(KnownFormat::Int32).minimum(Some(Tick::LOWEST.price())).maximum(Some(Tick::HIGHEST.price()));
        let meaning = "Decimal odds in hundredths: 350 is 3.50. Must be on the price ladder, whose steps grow \
            with the odds.";
        price.description(Some(meaning)).examples([350]).into()
    }
}

/// A time in a request.
#[derive(Debug)]
pub struct Time;

impl ToSchema for Time {}

impl PartialSchema for Time {
    fn schema() -> RefOr<Schema> {
        let ms = integer(KnownFormat::Int64).minimum(Some(PLAUSIBLE_MS.start)).maximum(Some(PLAUSIBLE_MS.end - 1));
        let format = SchemaFormat::KnownFormat(KnownFormat::DateTime);
        let text = ObjectBuilder::new().schema_type(Type::String).format(Some(format));
        let meaning = "Milliseconds since the Unix epoch, or an RFC 3339 time with its UTC offset.";
        Schema::OneOf(OneOfBuilder::new().item(ms).item(text).description(Some(meaning)).build()).into()
    }
}

/// Defines the schema of a string enumeration.
macro_rules! words {
    ($name:ident, $($word:literal)*, $meaning:literal) => {
        #[derive(Debug)]
        pub struct $name;

        impl ToSchema for $name {}

        impl PartialSchema for $name {
            fn schema() -> RefOr<Schema> {
                let words = ObjectBuilder::new().schema_type(Type::String).enum_values(Some([$($word),*]));
                words.description(Some($meaning)).into()
            }
        }
    };
}

words!(Side, "BACK" "LAY", "A back wins if the runner wins, a lay if it does not.");
words!(
    Persistence,
    "LAPSE" "PERSIST" "MARKET_ON_CLOSE",
    "Whether an order's unmatched part lapses, persists or takes the starting price when the market turns in-play."
);
words!(MarketStatus, "INACTIVE" "OPEN" "SUSPENDED" "CLOSED", "Orders are accepted while the market is `OPEN`.");
words!(
    NonRunners,
    "COVERED" "UNCOVERED" "NONE",
    "`COVERED`: margins include a reserve, so removing a runner leaves no account in debt. `UNCOVERED`: margins are \
     smaller, and the operator bears such debts. `NONE`: no runner can be removed."
);
words!(BettingType, "ODDS", "What a price means: decimal odds, also in a handicap market.");
words!(
    ScoreRule,
    "MATCH_ODDS" "DRAW_NO_BET" "OVER_UNDER" "BOTH_TEAMS_TO_SCORE" "CORRECT_SCORE" "HALF_TIME" "HALF_TIME_FULL_TIME"
    "HANDICAP" "GOAL_LINE",
    "How a match's score decides a market."
);
words!(LadderType, "CLASSIC", "The prices that orders may have.");
words!(
    LapseReason,
    "TURNED_IN_PLAY" "RUNNER_REMOVED" "MARKET_CLOSED" "RECONCILED",
    "Why an order's unmatched part lapsed."
);
words!(BetOutcome, "WON" "LOST" "DEAD_HEAT" "VOID", "From the bettor's side: a lay on a loser has won. On a line, half a win is `WON`, and a push is `VOID`.");
words!(
    OrderType,
    "LIMIT" "LIMIT_ON_CLOSE" "MARKET_ON_CLOSE",
    "`LIMIT`, the default, enters the book. The others wait for the starting price, with or without a limit, and \
     cannot be cancelled."
);
words!(Reconciliation, "PENDING" "RUNNING" "DONE", "How far the auctions for the starting prices are.");
words!(
    FillKind,
    "DIRECT" "CROSS" "STARTING_PRICE",
    "A match in the runner's book, a leg of a cross-match, or a match in the auction for the starting price."
);
words!(NodeRole, "storage" "edge", "A storage node holds cells. An edge holds none, and serves clients.");
words!(
    NodeState,
    "active" "drained" "leaving" "removed",
    "A drained node keeps its replicas and declines leadership. A leaving node's replicas are moving away."
);
words!(FailureDomain, "zone" "region", "What must not hold a majority of any Raft group.");
words!(MoveReason, "repair" "leaving" "balance", "Why replicas move, the most urgent reason first.");
words!(Role, "trader" "payments" "support" "risk" "auditor" "admin" "odds", "What a member of staff may do.");
words!(Scope, "read" "trade" "withdraw", "What an API key may do. No scope implies another.");
words!(FactorKind, "TOTP" "PASSKEY", "A code from an authenticator app, or a WebAuthn credential.");
words!(
    Standing,
    "ACTIVE" "BLOCKED" "CLOSED",
    "Only an active account can log in and bet. A blocked one cannot withdraw, and a closed one takes no deposits."
);
words!(
    LimitKind,
    "DEPOSIT" "STAKE" "LOSS",
    "What a limit caps. Money that is in markets counts towards both stake and loss limits."
);
words!(Period, "DAY" "WEEK" "MONTH", "A rolling period of 24 hours, 7 days or 31 days.");
words!(
    Rule,
    "dumping" "wash" "spoofing" "late_betting" "velocity" "takeover" "debt" "odds" "traffic" "anomaly"
    "chargeback" "payment",
    "The detector that opened a case."
);
words!(CaseStatus, "OPEN" "CONFIRMED" "DISMISSED", "An open case waits for review.");
words!(LoginKind, "LOGIN" "CREDENTIALS", "A login, or a change of a password, factor, key or recovery codes.");
words!(
    PaymentKind,
    "DEPOSIT" "WITHDRAWAL" "REFUND" "CHARGEBACK" "CHARGEBACK_REVERSAL" "PAYOUT_REQUEST" "PAYOUT" "PAYOUT_FAILURE"
    "PAYOUT_RETURN" "REFUND_REVERSAL",
    "How money moved. A `WITHDRAWAL` is instant. One that a provider or staff pay begins with a `PAYOUT_REQUEST`."
);
words!(PaymentFlow, "DEPOSIT" "WITHDRAWAL", "Whether a payment brings money in or takes it out.");
words!(
    PaymentStatus,
    "AWAITING_APPROVAL" "REQUESTED" "OPEN" "CAPTURED" "SENDING" "PAID" "FAILED" "RETURNED",
    "A deposit is requested, open, and then captured or failed. A withdrawal may await approval, and is requested, \
     sending, and then paid or failed. A paid one can be returned."
);
words!(Provider, "generic" "stripe", "A payment provider.");
words!(PricePolicy, "EXACT" "BETTER" "ANY", "Whether a ticket accepts no other price, which is the default, a higher one, or any.");
words!(
    TicketStatus,
    "WAITING" "OPEN" "SETTLED" "FINAL" "REFUSED",
    "A `SETTLED` ticket can still be corrected, and may become `OPEN` again. A `FINAL` one cannot."
);
