//! The public paths of `stakehold_actors`. Each module has a block, so that equal names do not collide.

#[rustfmt::skip]
const _: () = {
    { use stakehold_actors::{api, domain, shell}; }
    { use stakehold_actors::api::{Access, AccountSummary, AccountView, ApiError, AuditView, BookView, Call, CancelOrder,
        CancelReport, CellView, ClusterStatus, Details, Few, Kind, LedgerView, LevelChange, MarketDelta, MarketSummary,
        MarketView, NewOrder, NodeView, OrdersPage, PlaceReport, Principal, ReplicaView, Request, RequestId, Response,
        Retry, RoutingKey, RunnerBook, RunnerView, Spec, StatementLine, Trade, WalletReceipt, WhichOrder,
        for_first_release, journal, ledger_log, payments, sportsbook, stats}; }
    { use stakehold_actors::api::journal::{JournalError, JournalRead, PAGE_BYTES}; }
    { use stakehold_actors::api::ledger_log::{LogHandler, LogReplica}; }
    { use stakehold_actors::api::payments::PaymentRequest; }
    { use stakehold_actors::api::sportsbook::{BookRequest, BookResponse}; }
    { use stakehold_actors::api::stats::{ClusterStats, Counts, Histogram, SECONDS_MAX}; }
    { use stakehold_actors::domain::{admin, batch, book, buckets, cases, cash_out, catalogue, cell, cleared, command,
        content, cross, deadlines, delay, events, filed_answers, filed_details, filed_orders, filed_results, filed_trades,
        filed_tree, filters, format, funding, ladder, ledger, ledger_log, login, market, market_data, options,
        order_details, order_locator, packed, paging, payments, position, protection, records, references, settlement,
        sportsbook, starting_price, statement, types, validation, views, wallet}; }
    { use stakehold_actors::domain::admin::{ACTS_KEPT, APPROVAL_MS, Act, ActKey, ActOutcome, ActQuery, Actor,
        AdminCommand, AdminOutcome, AdminQuery, AdminRequest, Approval, ApprovalId, Attributed, Decision, Deed, HOLD_MS,
        HOME, Policy, REASON_CHARS_MAX, Role, Roles, STAFF_MAX, Staff, StaffId, StaffView, Standing, UNOPPOSED_MS,
        validate_reason}; }
    { use stakehold_actors::domain::batch::{Amendment, Amendments, BATCH_MAX, Batch, BatchOrder, BatchOutcome,
        BatchRefusal, CHANGES_MAX, NewOrder}; }
    { use stakehold_actors::domain::book::{Book, OrderNo, Resting, Slot}; }
    { use stakehold_actors::domain::buckets::{Buckets, Keyed}; }
    { use stakehold_actors::domain::cases::{CASES_KEPT, Case, CaseId, CaseQuery, CaseStatus, DAY_MS, FIGURES_MAX,
        FIGURE_CHARS_MAX, Figure, Finding, HOLDS_PER_HOUR_MAX, HOLD_MS, LEAVES_MAX, PAGE_MAX, RELATED_MAX, Review, Rule,
        SUMMARY_CHARS_MAX, Subject}; }
    { use stakehold_actors::domain::cash_out::{CANCELS_MAX, CashOut, CashOutRecord, CashedOut, FILLS_MAX, HEDGES_MAX,
        Hedge, Quote, WHOLE_BP, check_share}; }
    { use stakehold_actors::domain::catalogue::{BettingType, CATALOGUE_BYTES_MAX, Catalogue, LadderType, METADATA_MAX,
        MarketFlags, MarketRow, MarketState, MarketUpdate, RELATED_MAX, RULES_CHARS_MAX, RunnerCatalogue}; }
    { use stakehold_actors::domain::cell::{Cell, MAX_HEARTBEAT_MS, MIN_HEARTBEAT_MS, Orders, Recovered, views}; }
    { use stakehold_actors::domain::cell::views::Needed; }
    { use stakehold_actors::domain::cleared::{ClearedAmounts, ClearedKey, ClearedMarket}; }
    { use stakehold_actors::domain::command::{Action, Admission, AuditPart, CollectKind, CollectLine, Command,
        CreditKind, CreditLine, Effect, Fund, Funded, IndexedReplacement, Instruction, Message, OrderKey, Placement,
        Replacement, Verdict, WhichOrder}; }
    { use stakehold_actors::domain::content::{ANY_CONTENT, content}; }
    { use stakehold_actors::domain::cross::{RUNNERS_MAX, virtual_offers, with_virtual}; }
    { use stakehold_actors::domain::deadlines::{Deadline, Deadlines}; }
    { use stakehold_actors::domain::delay::DelayRules; }
    { use stakehold_actors::domain::events::{Category, Event}; }
    { use stakehold_actors::domain::filed_answers::{Answer, AnswerSearch, Answers}; }
    { use stakehold_actors::domain::filed_details::{DetailSearch, Selection, UnsettledBet}; }
    { use stakehold_actors::domain::filed_orders::{Filer, Search, Sheet}; }
    { use stakehold_actors::domain::filed_results::{ResultSearch, Sheet}; }
    { use stakehold_actors::domain::filed_trades::{Moment, Terms, TradeSearch}; }
    { use stakehold_actors::domain::filed_tree::Node; }
    { use stakehold_actors::domain::filters::{EventFilter, FILTER_VALUES_MAX, MarketFilter, TimeRange}; }
    { use stakehold_actors::domain::format::{ADMIN, ANSWERS_BY_MARKET, ASKS_FOR_LESS, BETTING_PRODUCTS,
        BOUNDED_REFUSALS, CANCELS_EVERYWHERE, CASES, CATALOGUE, DATES_INTERRUPTIONS, FILED_WHEN_SETTLED, FIRST,
        FORECAST, FUNDED_UNTIL_IT_FITS, FUNDING_OF_NOTHING, JOURNAL, LOGINS, MARKET_OPTIONS, NAMES_IN_CHARACTERS,
        NEWEST, NO_GAIN_BY_ROUNDING, NO_WAY_AROUND_ROUNDING, ONE_STEP_AN_ENTRY, ORDERS_ARE_FILED, PAYMENTS,
        PLACE_REDUCTION, PROTECTION, SELF_CANCELS, SPORTSBOOK, STATEMENTS_ARE_FILED, STAYS_POST_ONLY,
        WALLET_TELLS_ITS_MEANS}; }
    { use stakehold_actors::domain::funding::{CROWD, Funding, LAST_UNPAID, MAX_PENDING_MS, Pending, max_attempts}; }
    { use stakehold_actors::domain::ladder::{TICKS, Tick}; }
    { use stakehold_actors::domain::ledger::{Account, BLOCK, Checkpoint, Journal, Posting, Totals}; }
    { use stakehold_actors::domain::ledger_log::{LedgerLog, SaltSecret}; }
    { use stakehold_actors::domain::login::{Asker, CHALLENGE_MS, Digest, Enrolment, FACTORS_MAX, Factor, FactorKind,
        FactorLabel, FactorUse, Grant, Holder, IDLE_MS, KEYS_MAX, Key, KeyKind, LoginAction, LoginCommand, LoginOutcome,
        LoginQuery, LoginRequest, LoginView, Logins, NETWORKS_MAX, NameKey, Network, PasswordHash, Profile, RESET_MS,
        SESSIONS_MAX, SESSION_MS, Scope, Secret, Session, UserName}; }
    { use stakehold_actors::domain::market::{BET_DELAY_MAX_S, Changes, Forecast, Market, MarketAccount, PREFETCH_DEPTH,
        PlaceError, Posting, RUNNERS_MAX, ReplaceRequest, SELF_CANCELS_MAX, VOLUME_MAX}; }
    { use stakehold_actors::domain::market_data::{BUCKET_MS_MAX, BUCKET_MS_MIN, CANDLES_MAX, Candle, DepthView,
        HISTORY_FILLS_MAX, HistoryQuery, PositionView, PublicTrade, RunnerHistory, RunnerPosition, TradeKey, TradesPage,
        TradesQuery}; }
    { use stakehold_actors::domain::options::{MarketOptions, NonRunners}; }
    { use stakehold_actors::domain::order_details::{BetOutcome, ClearedBet, LapseReason, ORDER_FILLS_MAX, ORDER_REF_MAX,
        OrderDetail, OrderFacts, OrderFill, OrderRefs, PAGE_FILLS_MAX, STRATEGY_REF_MAX}; }
    { use stakehold_actors::domain::order_locator::MarketSearch; }
    { use stakehold_actors::domain::packed::PackedList; }
    { use stakehold_actors::domain::paging::{PAGE_MAX, Paged, ROWS_MAX, SCAN_MAX}; }
    { use stakehold_actors::domain::payments::{Currency, DEPOSIT_OPEN_MS, DISPUTES_MAX, Dispute, Facts, Flow,
        NewPayment, Observation, PER_DAY_MAX, PaymentCommand, PaymentId, PaymentKey, PaymentNumber, PaymentQuery,
        PaymentStatus, PaymentView, Provider, REPEAT_MS, StaffStep, Step, Terms, UNFINISHED_MAX, is_plain_id}; }
    { use stakehold_actors::domain::position::{Outcomes, Position, Positions, cost, liability}; }
    { use stakehold_actors::domain::protection::{CONFIRMATION_MS, COOLING_OFF_MS, EXCLUSION_MONTHS, Exclusion, HOUR_MS,
        LimitKey, LimitKind, LimitView, PendingIncrease, Period, ProtectionChange, ProtectionEvent, ProtectionView,
        TIME_OUT_HOURS}; }
    { use stakehold_actors::domain::records::{Fill, FillKind, LINES_MAX, LoginKind, PaymentKind, Record}; }
    { use stakehold_actors::domain::references::{Key, Known, REFUSALS_KEPT, References, SortKey, Stored}; }
    { use stakehold_actors::domain::settlement::{BASIS_POINTS, SMALL_FACTOR, Shares, WHOLE_FACTOR, commission,
        reduced_place_price, reduced_price}; }
    { use stakehold_actors::domain::sportsbook::{BookCommand, BookMessage, Derivation, EachWay, Exposure, FeedOdds,
        HouseTerms, HouseTotals, LEGS_MAX, Leg, LegRequest, LegResult, OddsSource, OddsView, Offer, OfferView, Outcome,
        PRICES, PricePolicy, PricedLeg, PricedTicket, RELATED_MAX, Reservation, RunnerRisk, TICKETS_MAX, Ticket,
        TicketId, TicketRequest, TicketSearch, TicketSheet, TicketStatus, Withheld, deduction, line_count}; }
    { use stakehold_actors::domain::starting_price::{LIABILITY_MIN, OrderType, Reconciliation, RunnerSp, SpTerms,
        StartingPrices, WAITING_MAX, WAITING_PER_ACCOUNT_MAX}; }
    { use stakehold_actors::domain::statement::{Filing, LineKind, Page, STATEMENT_LINES, Sheet, Tree}; }
    { use stakehold_actors::domain::types::{AccountId, EventId, MarketDefinition, MarketId, MarketResult, MarketStatus,
        Minor, OrderId, OrderRequest, OrderView, Persistence, Reference, Refusal, RunnerDefinition, RunnerId, Side,
        WinFraction}; }
    { use stakehold_actors::domain::validation::{ID_MAX, InvalidField, NAME_CHARS_MAX, TIME_MAX}; }
    { use stakehold_actors::domain::views::{AccountSummary, AccountView, BookView, Few, LevelChange, MarketDelta,
        MarketSummary, MarketView, OrdersPage, RunnerBook, RunnerView, StatementLine, Trade, WalletReceipt}; }
    { use stakehold_actors::domain::wallet::{Heartbeat, MAX_BALANCE, MAX_NAME, Split, Wallet, Wallets}; }
    { use stakehold_actors::shell::{ACCOUNT_READERS, CellGauge, Exchange, FeedEvent, Hold, LatencyView, Limits, Load,
        LogAccess, MarketFeed, is_harmless, permitted, recovery, scope_for, trace}; }
    { use stakehold_actors::shell::recovery::{Act, LaterAct, LaterActs, Prepared, audit, prepare}; }
    { use stakehold_actors::shell::trace::{SpanContext, SpanData, Tracer}; }
};
