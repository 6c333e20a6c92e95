//! The public paths of `stakehold`. Each module has a block, so that equal names do not collide.

#[rustfmt::skip]
const _: () = {
    { use stakehold::{cli, client, config, frontend, identity, protocol, server, sys, tools}; }
    { use stakehold::cli::{Cli, commands, print, run, tell}; }
    { use stakehold::cli::commands::{bench, completions, ctl, dev, health, init, replay, serve, sink}; }
    { use stakehold::cli::commands::bench::{BenchArgs, ModeArg, run}; }
    { use stakehold::cli::commands::completions::{CompletionsArgs, run}; }
    { use stakehold::cli::commands::ctl::{CtlArgs, CtlCommand, Output, Tell, execute, failure, run}; }
    { use stakehold::cli::commands::dev::{DevArgs, run}; }
    { use stakehold::cli::commands::health::{HealthArgs, run}; }
    { use stakehold::cli::commands::init::{InitArgs, Made, make, node_dir, run}; }
    { use stakehold::cli::commands::replay::{FEW_CELLS, ReplayArgs, check, embedded, find_cluster, progress_bar,
        replay_at, run, run_number, until_asked_to_leave, verdict}; }
    { use stakehold::cli::commands::serve::{ServeArgs, Settings, run}; }
    { use stakehold::cli::commands::sink::{KafkaArgs, SinkCommand, run}; }
    { use stakehold::client::{Client, ClientError, Feed, FeedEvent, HttpClient, LeaderClient, Leaders, QuicClient,
        Target, cluster, events, http, quic, rest, target, tls}; }
    { use stakehold::client::cluster::{Exchange, Nodes, is_transient}; }
    { use stakehold::client::events::{Event, FollowError, Follower, Origin, Query}; }
    { use stakehold::client::http::HttpClient; }
    { use stakehold::client::quic::{EventBatch, MarketItem, QuicClient, SubscriptionError}; }
    { use stakehold::client::rest::{Decode, Outgoing, failure, outgoing, read}; }
    { use stakehold::client::target::{ACCOUNTS_FILE, CA_VARIABLE, DATA_DIR, DATA_VARIABLE, INFO_FILE, Info,
        KnownAccount, NodeAddress, SECRETS_FILE, Sources, TOKEN_VARIABLE, Target, URL_VARIABLE, data_dir, pem,
        renew_token}; }
    { use stakehold::client::tls::{config, is_foreign, not_http}; }
    { use stakehold::config::{Config, ConfigError, Limits, Log, LogFormat, Override, Raft, Snapshot, TlsFiles, Wal,
        access, annotated, encryption, exchange_api, forecast, is_host_port, keys, ledger_log, mesh, origins, otlp,
        payments}; }
    { use stakehold::config::access::Access; }
    { use stakehold::config::encryption::{Encryption, KEY_FILE}; }
    { use stakehold::config::exchange_api::ExchangeApi; }
    { use stakehold::config::forecast::Forecast; }
    { use stakehold::config::keys::{KEYS, Key, Kind, PEERS, nearest, variable}; }
    { use stakehold::config::ledger_log::{LOG_KEY_FILE, LedgerLog}; }
    { use stakehold::config::mesh::Limits; }
    { use stakehold::config::origins::Origins; }
    { use stakehold::config::otlp::Otlp; }
    { use stakehold::config::payments::{Endpoint, Payments}; }
    { use stakehold::frontend::{http, quic, service}; }
    { use stakehold::frontend::http::{answer, body, http3, input, openapi, request_id, routes, server, sse}; }
    { use stakehold::frontend::http::answer::{Reply, reference_of}; }
    { use stakehold::frontend::http::body::Body; }
    { use stakehold::frontend::http::http3::serve; }
    { use stakehold::frontend::http::input::{Input, Query}; }
    { use stakehold::frontend::http::openapi::{Schemas, document}; }
    { use stakehold::frontend::http::request_id::{GIVEN_MAX, Identity, REQUEST_ID}; }
    { use stakehold::frontend::http::routes::{Access, Act, AdminRoute, Answer, BackupRoute, CaseRoute, Found, LogRoute,
        LoginRoute, MemberRoute, PaymentRoute, ROUTES, Route, Shape, SignInRoute, Special, find}; }
    { use stakehold::frontend::http::server::{alpn, serve}; }
    { use stakehold::frontend::http::sse::sse; }
    { use stakehold::frontend::quic::serve; }
    { use stakehold::frontend::service::{Api, auth, backend, feed, limits, metrics, request_id, unread}; }
    { use stakehold::frontend::service::auth::{TokenHash, claimed, new_token}; }
    { use stakehold::frontend::service::backend::{Backend, CellGauges, ClusterInfo, Defined, DetailedFeed, Distribution,
        Gauges, JournalSource, Lagged, MarketFeed}; }
    { use stakehold::frontend::service::feed::{Change, Event, Feeds, RING, Subscription}; }
    { use stakehold::frontend::service::limits::{Buckets, InFlight, Limits, Permit, Share, Shares, cost}; }
    { use stakehold::frontend::service::metrics::{Connection, Metrics}; }
    { use stakehold::frontend::service::request_id::Ids; }
    { use stakehold::frontend::service::unread::{PIECE, Room, UNREAD_TIME, Unread}; }
    { use stakehold::identity::{ClusterId, DataDir, FORMAT, FORMAT_ENCRYPTED, FORMAT_SHARED, IDENTITY, IdentityError,
        Standing, founding, grant_permit, pki}; }
    { use stakehold::identity::founding::{Founding, FoundingError, FoundingRecord, Member, token_hash}; }
    { use stakehold::identity::pki::{Authority, Credentials, Issued, PkiError, certifies, days_left, node_name,
        provider, roots_from_pem}; }
    { use stakehold::protocol::{book, bounds, decimal, events, feed, frames, json, log, order_pages, payments, problem};
        }
    { use stakehold::protocol::book::{Gap, apply}; }
    { use stakehold::protocol::bounds::{ACCOUNTS_MAX, NAME_CHARACTERS_MAX, ORDERS_MAX, STATEMENT_LINES_MAX, check,
        name}; }
    { use stakehold::protocol::decimal::{DecimalError, Micros}; }
    { use stakehold::protocol::events::{Event, EventType, EventsError, Selection}; }
    { use stakehold::protocol::feed::{Image, MISSED_TRADES_MAX, MissedTrades}; }
    { use stakehold::protocol::frames::{ALPN, ANSWERS_MAX, FRAME_GOOD, FRAME_MAX, FrameError, FrameReader, FrameWriter,
        FromClient, FromServer, HELLO_MAX, MESSAGES_MAX}; }
    { use stakehold::protocol::json::{Empty, ErrorBody, ErrorDetail, accounts, acts, backup, batches, books, bytes,
        cases, cash_out, catalogue, changes, cleared, cluster, dev, encode, encode_detailed, encryption, events, log,
        market_data, markets, named, orders, payments, protection, sportsbook, starting_prices, stats, streams,
        tickets}; }
    { use stakehold::protocol::json::accounts::{Account, AccountSummary, Accounts, CreateAccount, CreatedAccount, Funds,
        Heartbeat, HeartbeatReport, IssuedToken, MoveMoney, OperatorToken, Receipt, SetCap, SetDiscount, Statement,
        StatementLine}; }
    { use stakehold::protocol::json::acts::{ActActor, ActRecord, ActStatus, Deed}; }
    { use stakehold::protocol::json::backup::{BackupReport, BackupStatus, RestoreHold, Resume, Resumed}; }
    { use stakehold::protocol::json::batches::{AmendOrders, BatchOrder, NewPrice, OrderChange, PlaceBatch,
        ReplaceOrders}; }
    { use stakehold::protocol::json::books::{Book, Delta, FeedEvent, Level, RunnerBook, Trade}; }
    { use stakehold::protocol::json::cases::{Case, Cases, Figure, LeafRef, OpenCase}; }
    { use stakehold::protocol::json::cash_out::{CashOut, CashOutEvent, CashOutHedge, CashOutQuote, CashedOut}; }
    { use stakehold::protocol::json::catalogue::{CatalogueEvent, CatalogueEvents, Category, MarketFlags, PutEvent,
        RunnerName, UpdateMarket}; }
    { use stakehold::protocol::json::changes::{Cancel, CancelAll, CancelOne, Cancelled, CancelledOrder,
        ChangePersistence, Replace}; }
    { use stakehold::protocol::json::cleared::{Cleared, ClearedMarket, ClearedMarkets}; }
    { use stakehold::protocol::json::cluster::{Audit, Cell, Ledger, Node, Outbox, Replica, Status}; }
    { use stakehold::protocol::json::dev::{DevNode, DevNodes}; }
    { use stakehold::protocol::json::encryption::{Encryption, KeyFiles}; }
    { use stakehold::protocol::json::events::{EventContent, FillEvent, JournalEvent, LedgerAccount, LedgerBalance,
        LedgerCheckpoint, LedgerPosting}; }
    { use stakehold::protocol::json::log::{CellLog, LogState, LogStatus, OrderReceipt, ReopenLog}; }
    { use stakehold::protocol::json::market_data::{BookDepth, Candle, Position, Prices, PublicTrade, RunnerDepth,
        RunnerPosition, RunnerPrices, RunnerTraded, Traded, Trades}; }
    { use stakehold::protocol::json::markets::{CreateMarket, Market, MarketSummary, Markets, Named, NewRunner,
        OnlyReference, RemoveRunner, ResultView, Runner, RunnerFraction, RunnerStatus, Settle, TurnInPlay, outright}; }
    { use stakehold::protocol::json::named::{Amount, BetOutcome, BettingType, CaseStatus, FactorKind, FailureDomain,
        FillKind, LadderType, LapseReason, LimitKind, LoginKind, MarketStatus, MoveReason, NodeRole, NodeState,
        NonRunners, OrderType, PaymentFlow, PaymentKind, PaymentStatus, Period, Persistence, Price, PricePolicy,
        Provider, Reconciliation, Reference, Role, Rule, Scope, Side, Standing, TicketStatus, Time}; }
    { use stakehold::protocol::json::orders::{Order, OrderFill, OrderStatus, Orders, Place, PlaceOrder, Placed,
        PlacedOrder}; }
    { use stakehold::protocol::json::payments::{LatestReconciliation, Payment, PaymentProviders, PaymentReconciliation,
        Payments, ReconcilePayments, WebhookEvent}; }
    { use stakehold::protocol::json::protection::{Exclude, Exclusion, Limit, LimitChange, LimitEvent, PendingLimit,
        Protection, SetLimit, TimeOut}; }
    { use stakehold::protocol::json::sportsbook::{AllOdds, DerivedOdds, EachWayTerms, MarketOffer, Odds, Offer,
        OfferWithheld, RaceKind, RunnerPrice, RunnerQuote, RunnerRisk, SetOdds, Sportsbook, SportsbookTerms,
        SportsbookTotals, WithheldReason}; }
    { use stakehold::protocol::json::starting_prices::{RunnerStartingPrice, StartingPriceTerms, StartingPrices}; }
    { use stakehold::protocol::json::stats::{Activity, Stats}; }
    { use stakehold::protocol::json::streams::{FeedDelta, FeedImage, StreamHeartbeat, StreamItem, StreamTicket}; }
    { use stakehold::protocol::json::tickets::{LegOutcome, LegWord, NewLeg, PlaceTicket, System, Ticket, TicketLeg,
        Tickets}; }
    { use stakehold::protocol::log::{checkpoint, keys, leaf, proof, tree}; }
    { use stakehold::protocol::log::checkpoint::{CHECKPOINT_BYTES_MAX, Checkpoint, Origin}; }
    { use stakehold::protocol::log::keys::{KeyKind, SigningKey, VerifierKey, check_name}; }
    { use stakehold::protocol::log::leaf::{AccountName, LEAF_BYTES_MAX, LeafError, is_detached, parse, render}; }
    { use stakehold::protocol::log::proof::{ConsistencyProof, InclusionProof, PROOF_HEADER}; }
    { use stakehold::protocol::log::tree::{Hash, LeafTiles, Prefix, TILE_WIDTH, TilePath, Tree, root_of}; }
    { use stakehold::protocol::order_pages::Orders; }
    { use stakehold::protocol::payments::{generic, signature}; }
    { use stakehold::protocol::payments::generic::{Dispute, Hint, Order, Page, Record, Status, Webhook}; }
    { use stakehold::protocol::payments::signature::{BODY_BYTES_MAX, TOLERANCE_S, WebhookKey}; }
    { use stakehold::protocol::problem::{Problem, code_of, steps_beside}; }
    { use stakehold::server::{gateway, kernel, logging, mesh, node}; }
    { use stakehold::server::gateway::Gateway; }
    { use stakehold::server::kernel::{Kernel, Record}; }
    { use stakehold::server::logging::{LogError, start}; }
    { use stakehold::server::mesh::{ALPN_BULK, ALPN_CLIENT, ALPN_HTTP3, ALPN_MESH, ClientConnection, CloseCode, Limits,
        Mesh, MeshConfig, MeshError}; }
    { use stakehold::server::node::{Node, StartError}; }
    { use stakehold::sys::{allocator, descriptors, files, signals, world}; }
    { use stakehold::sys::allocator::{Allocator, keep_free_memory}; }
    { use stakehold::sys::descriptors::for_clients; }
    { use stakehold::sys::files::{PUBLIC, SECRET, check_readable, create, list, make_dir, read, remove, replace,
        rewrite}; }
    { use stakehold::sys::signals::{Leave, leave}; }
    { use stakehold::sys::world::{NodeFate, SystemClock, SystemEntropy}; }
    { use stakehold::tools::{bench, bots, fake_provider, harness, kafka, log, recording, replay, watch}; }
    { use stakehold::tools::bench::{feed, http, report, run, setup, workload}; }
    { use stakehold::tools::bench::feed::{Options, Report, run}; }
    { use stakehold::tools::bench::http::{Answer, Connection}; }
    { use stakehold::tools::bench::report::Report; }
    { use stakehold::tools::bench::run::{Mode, Options, Progress, Target, run}; }
    { use stakehold::tools::bench::setup::{insist, set_up}; }
    { use stakehold::tools::bench::workload::{Bet, FUNDS, RUNNERS, WALLETS_SPAN, Workload}; }
    { use stakehold::tools::bots::{Bot, Stage}; }
    { use stakehold::tools::fake_provider::{Books, FakeProvider}; }
    { use stakehold::tools::harness::{Cluster, HarnessError, Layout, Node, Ports, Usage}; }
    { use stakehold::tools::kafka::{Destination, SinkError, run}; }
    { use stakehold::tools::log::{download, export, read_export, receipt, verify, witness}; }
    { use stakehold::tools::log::download::export; }
    { use stakehold::tools::log::export::{AuditTotals, CellEvents, ExportError, read_export}; }
    { use stakehold::tools::log::receipt::{Proven, RECEIPT_BYTES_MAX, verify}; }
    { use stakehold::tools::log::verify::{Verified, verify}; }
    { use stakehold::tools::log::witness::{Refusal, Witness}; }
    { use stakehold::tools::recording::{book, decimal, generate, json, message, reader, source, survey}; }
    { use stakehold::tools::recording::book::{Difference, Impossible, Ladders, Level, Outlook, RecordedMarket, best,
        liability}; }
    { use stakehold::tools::recording::decimal::{DecimalError, Micros}; }
    { use stakehold::tools::recording::generate::{Shape, generate}; }
    { use stakehold::tools::recording::json::{LineError, Object, ends_within_a_message, objects}; }
    { use stakehold::tools::recording::message::{Definition, MarketChange, Message, Offers, Ranked, RunnerChange,
        RunnerEntry, RunnerStatus, Sides, Status, Traded}; }
    { use stakehold::tools::recording::reader::Lines; }
    { use stakehold::tools::recording::source::Source; }
    { use stakehold::tools::recording::survey::{MarketSurvey, Survey, UNITS}; }
    { use stakehold::tools::replay::{caller, checker, desk, driver, file, mirror, outcome, planner, report, run,
        trader}; }
    { use stakehold::tools::replay::caller::{Caller, MAKERS_MAX, MAKERS_MIN, Tally}; }
    { use stakehold::tools::replay::checker::{Check, Checker, Judgement}; }
    { use stakehold::tools::replay::desk::{BATCH_MAX, Desk, Makers, maker, taker, unexpected}; }
    { use stakehold::tools::replay::driver::MarketDriver; }
    { use stakehold::tools::replay::file::replay_file; }
    { use stakehold::tools::replay::mirror::Mirror; }
    { use stakehold::tools::replay::outcome::{definition, result}; }
    { use stakehold::tools::replay::planner::{Cut, Planner, Reductions, Resting, Sized, Sweep}; }
    { use stakehold::tools::replay::report::{Counts, FileReport, Notes, Report, Verdict}; }
    { use stakehold::tools::replay::run::{Progress, Speed, run}; }
    { use stakehold::tools::replay::trader::Trader; }
    { use stakehold::tools::watch::{Alert, Detectors, Event, Figure, Leaf, Rates, Scanned, Settings, Subject, scan}; }
};
