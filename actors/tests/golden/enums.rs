//! Every variant of the small enums within commands, messages and snapshots.

use stakehold_actors::{
    api::{Principal, WhichOrder},
    domain::{
        deadlines::Deadline,
        ledger::{Account, Posting},
        listing::options::NonRunners,
        ordering::{
            instruction::{IndexedReplacement, Instruction},
            order_details::{BetOutcome, LapseReason},
            starting_price::{OrderType, Reconciliation},
        },
        reads::fills::FillKind,
        retries::references::{Key, Stored},
        types::{
            ApprovalId, MarketResult, MarketStatus, Minor, OrderView, Persistence, Provider, Refusal, Role, Roles,
            Side, StaffId,
        },
        wallet::{
            statement::LineKind,
            transfers::{CollectKind, CreditKind},
        },
    },
};
use stakehold_raft::CellId;

use crate::golden::{
    ACCOUNT, MARKET, ORDER, RUNNER,
    commands::dead_heat,
    lines::{check, variants},
    place, reference, replace, samples,
    sportsbook::TICKET,
};

/// Pins every variant of a fieldless enum.
macro_rules! unit_variants {
    ($lines:expr, $type:ident { $($variant:ident)+ }) => {{
        let _: fn(&$type) = |value| match value { $($type::$variant => ()),+ };
        $($lines.value(concat!(stringify!($type), " ", stringify!($variant)), &$type::$variant);)+
    }};
}

#[test]
fn enum_encoding_is_stable() {
    check("words.txt", include_str!("words.txt"), |lines| {
        unit_variants!(lines, Side { Back Lay });
        unit_variants!(lines, NonRunners { Uncovered Covered None });
        unit_variants!(lines, Persistence { Lapse Persist MarketOnClose });
        unit_variants!(lines, MarketStatus { Inactive Open Suspended Closed });
        unit_variants!(lines, CreditKind { Release Return Settlement Correction });
        unit_variants!(lines, CollectKind { NonRunner Correction AwaitedMargin AwaitedLoss });
        unit_variants!(lines, LineKind { Deposit Withdraw Fund Release Return Settle Correct Collect Reversal Repayment });
        unit_variants!(lines, Refusal {
            UnknownAccount UnknownMarket UnknownOrder MarketNotOpen MarketSuspended MarketClosed MarketChanged
            InvalidRunner RunnerRemoved InvalidOdds InvalidSize InvalidMinFill InvalidProfitRatio WouldMatch NotFilled
            Conflict AccountCap MarketCap EventCap InsufficientFunds Cancelled Expired Busy InvalidResult
            InvalidReduction InvalidAmount InvalidDefinition AccountExists ReferenceReused WrongState OrderDone
            InvalidFactor MarketFinal RemovalNotAllowed UnknownEvent InPlayNotAllowed PersistenceNotAllowed
            StartingPriceNotAvailable StartingPriceBinding Reconciling NotReconciled
            AccountBlocked AccountClosed WithdrawalHeld ApprovalRejected UnknownApproval ApprovalDecided OwnProposal
            TooManyApprovals UnknownStaff StaffExists TooManyStaff TooFewAdmins ApprovalPending
            DepositLimit StakeLimit LossLimit Excluded CoolingOff NoPendingIncrease ExclusionRunning NotExcluded
            UnknownCase TooManyCases
            NothingToCashOut ValueTooLow ExposureWouldRise CashOutTooLarge
            NotOffered PriceChanged EachWayNotOffered RelatedLegs LiabilityLimit ReturnLimit StakeTooSmall
            TooManyTickets UnknownTicket NoOddsFeed InvalidPlaceMarket
            UnknownPayment NoProvider TooManyPayments PaymentDecided NotClaimant
            FillOrKillNotAllowed CashOutPending FinishingOrderRequired
            MarketDecided NoStartTime MatchBegun ScoreConflict NotAMatch OtherTeams EventTooLarge NotVerified
            NothingToCorrect CorrectionTooLarge CorrectionUnpaid RelatedMarketChanged ResultPending NamedByRule
            MatchMoved HasOrders
        });
        unit_variants!(lines, LapseReason { TurnedInPlay RunnerRemoved MarketClosed Reconciled });
        unit_variants!(lines, FillKind { Direct Cross StartingPrice });
        unit_variants!(lines, OrderType { Limit LimitOnClose MarketOnClose });
        unit_variants!(lines, Reconciliation { Pending Running Done });
        unit_variants!(lines, BetOutcome { Won Lost DeadHeat Void });
        let (Instruction::Place(order), Instruction::Replace(replacement)) = (place(), replace()) else {
            unreachable!()
        };
        let indexed = IndexedReplacement { replacement: replacement.clone(), index: 3, nonce: 9, market_version: None };
        variants!(lines, Instruction {
            "place": Instruction::Place(_) => place(),
            "replace": Instruction::Replace(_) => replace(),
            "place with": Instruction::PlaceWith(_) => Instruction::place(order, samples::refs(), Some(5)),
            "replace with": Instruction::ReplaceWith { .. } =>
                Instruction::ReplaceWith { replacement, market_version: 5 },
            "batch": Instruction::Batch(_) => Instruction::Batch(samples::batch()),
            "replace at": Instruction::ReplaceAt(_) => Instruction::ReplaceAt(Box::new(indexed)),
            "cash out": Instruction::CashOut(_) => Instruction::CashOut(samples::cash_out()),
        });
        variants!(lines, WhichOrder {
            "order by id": WhichOrder::Id(_) => WhichOrder::Id(ORDER),
            "order by reference": WhichOrder::Reference(..) => WhichOrder::Reference(reference("place-1"), 3),
        });
        variants!(lines, MarketResult {
            "result of fractions": MarketResult::Fractions(_) => dead_heat(),
            "void": MarketResult::Void => MarketResult::Void,
            "finishing order": MarketResult::FinishingOrder(_) => MarketResult::FinishingOrder(vec![vec![RUNNER], vec![]]),
            "score": MarketResult::Score(_) => MarketResult::Score("2-1".parse().unwrap()),
        });
        // The meta cell's records of tokens.
        variants!(lines, Principal {
            "operator": Principal::Operator => Principal::Operator,
            "principal of an account": Principal::Account(_) => Principal::Account(ACCOUNT),
            "principal of staff": Principal::Staff { .. } => Principal::Staff { staff: StaffId(300), roles: Roles::of(&Role::ALL[..6]) },
        });
    });
}

pub(crate) fn view() -> OrderView {
    OrderView {
        order: ORDER,
        market: MARKET,
        runner: RUNNER,
        side: Side::Lay,
        price: 350,
        size: Minor(2_000),
        persistence: Persistence::Persist,
        matched: Minor(900),
        matched_value: 315_000,
        remaining: Minor(1_100),
        cancelled: Minor(1),
        lapsed: Minor(2),
        voided: Minor(3),
        placed: 1_700_000_000_000,
        reference: reference("place-1"),
        index: 3,
    }
}

#[test]
fn stored_state_encoding_is_stable() {
    let key = || Key::order(&place());
    check("kept.txt", include_str!("kept.txt"), |lines| {
        lines.value("key of an order", &key());
        lines.value("key of a wallet's call", &Key::wallet(ACCOUNT, &reference("deposit-1")));
        lines.value("key of an operator's call", &Key::operator(&reference("market-1")));
        lines.value("content", &place().content());
        variants!(lines, Stored {
            "rested": Stored::Rested { .. } => Stored::Rested { order: ORDER, placed: 1_700_000_000_000 },
            "accepted": Stored::Accepted(_) => Stored::Accepted(view()),
            "refused": Stored::Refused(_) => Stored::Refused(Refusal::NotFilled),
            "wallet": Stored::Wallet { .. } => Stored::Wallet { amount: Minor(700), available: Minor(49_300) },
            "market created": Stored::MarketCreated(_) => Stored::MarketCreated(MARKET),
            "done": Stored::Done => Stored::Done,
            "amended": Stored::Amended { .. } =>
                Stored::Amended { outcomes: vec![Ok(Minor(4)), Err(Refusal::OrderDone)], released: Minor(9) },
            "cashed out": Stored::CashedOut(_) => Stored::CashedOut(samples::cashed_out().into()),
        });
        variants!(lines, Deadline {
            "start": Deadline::Start(_) => Deadline::Start(MARKET),
            "heartbeat": Deadline::Heartbeat(_) => Deadline::Heartbeat(ACCOUNT),
            "pending": Deadline::Pending(..) => Deadline::Pending(MARKET, key()),
            "settlement": Deadline::Settlement(_) => Deadline::Settlement(MARKET),
            "filing": Deadline::Filing(_) => Deadline::Filing(MARKET),
            "refusals": Deadline::Refusals(..) => Deadline::Refusals(Some(MARKET), ACCOUNT),
            "reconciliation": Deadline::Reconciliation(_) => Deadline::Reconciliation(MARKET),
            "seal": Deadline::Seal(_) => Deadline::Seal(MARKET),
            "filing step": Deadline::FilingStep => Deadline::FilingStep,
            "approval": Deadline::Approval(_) => Deadline::Approval(ApprovalId(1_061)),
            "ticket due": Deadline::Ticket(_) => Deadline::Ticket(TICKET),
            "ticket step": Deadline::TicketStep => Deadline::TicketStep,
            "firm delay": Deadline::Delay(_) => Deadline::Delay(MARKET),
            "feed": Deadline::Feed(_) => Deadline::Feed(StaffId(1_000_001)),
            "deadline of a rest": Deadline::Rest(_) => Deadline::Rest(MARKET),
        });
        // Ledger checkpoints hash this encoding, so it can never change.
        variants!(lines, Account {
            "external": Account::External => Account::External,
            "available": Account::Wallet(_) => Account::Wallet(ACCOUNT),
            "owed": Account::Owed(_) => Account::Owed(ACCOUNT),
            "margin": Account::Margin(..) => Account::Margin(MARKET, ACCOUNT),
            "held": Account::Held(..) => Account::Held(MARKET, ACCOUNT),
            "clearing": Account::Clearing(_) => Account::Clearing(MARKET),
            "commission": Account::Commission => Account::Commission,
            "rounding": Account::Rounding => Account::Rounding,
            "transit": Account::Transit { .. } => Account::Transit { from: CellId(3), to: CellId(200) },
            "cross": Account::Cross => Account::Cross,
            "ticket stake": Account::Ticket(..) => Account::Ticket(TICKET, ACCOUNT),
            "book": Account::Book => Account::Book,
            "provider": Account::Provider(_) => Account::Provider(Provider::Stripe),
            "payout": Account::Payout(_) => Account::Payout(ACCOUNT),
        });
        let posting = Posting::new(Account::External, Account::Wallet(ACCOUNT), Minor(50_000));
        lines.value("posting", &posting);
    });
}
