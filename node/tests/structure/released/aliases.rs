//! The paths that `src/compat.rs` keeps.

mod allocator {
    use stakehold::allocator::{Allocator, keep_free_memory};
}

mod auth {
    use stakehold::auth::{TokenHash, claimed, new_token};
}

mod bench {
    use stakehold::bench::{
        self,
        http::{Answer, Connection},
        report::Report,
        run::{Mode, Options, Progress, Target, run},
        setup::{insist, set_up},
        workload::{Bet, FUNDS, RUNNERS, WALLETS_SPAN, Workload},
    };
}

mod book {
    use stakehold::book::{Gap, apply};
}

mod bots {
    use stakehold::bots::{Bot, Stage};
}

mod bridge {
    use stakehold::bridge::{
        protocol::{
            ALPN, ANSWERS_MAX, FRAME_GOOD, FRAME_MAX, FrameError, FrameReader, FrameWriter, FromClient, FromServer,
            HELLO_MAX, MESSAGES_MAX,
        },
        serve,
    };
}

mod cli {
    use stakehold::cli::{Cli, print, run, tell};
}

mod client {
    use stakehold::client::{
        Client, ClientError, Feed, FeedEvent, HttpClient, QuicClient, Target,
        http::HttpClient as _,
        quic::QuicClient as _,
        rest::{Decode, Outgoing, failure, outgoing, read},
        target::{
            ACCOUNTS_FILE, CA_VARIABLE, DATA_DIR, DATA_VARIABLE, INFO_FILE, Info, KnownAccount, NodeAddress,
            SECRETS_FILE, Sources, TOKEN_VARIABLE, Target as _, URL_VARIABLE, data_dir, pem, renew_token,
        },
        tls::{config, is_foreign, not_http},
    };
}

mod commands {
    use stakehold::commands::{
        self,
        bench::{BenchArgs, ModeArg, run},
        ctl::{CtlArgs, CtlCommand, Output, Tell, execute, failure, run as _},
        dev::{DevArgs, run as _},
        health::{HealthArgs, run as _},
        init::{InitArgs, Made, make, node_dir, run as _},
        replay::{
            FEW_CELLS, ReplayArgs, check, embedded, find_cluster, progress_bar, replay_at, run as _, run_number,
            until_asked_to_leave, verdict,
        },
        serve::{ServeArgs, Settings, run as _},
    };
}

mod config {
    use stakehold::config::{
        Config, ConfigError, Limits, Log, LogFormat, Override, Raft, Snapshot, TlsFiles, Wal, annotated, is_host_port,
        keys::{KEYS, Key, Kind, PEERS, nearest, variable},
    };
}

mod descriptors {
    use stakehold::descriptors::for_clients;
}

mod exchange {
    use stakehold::exchange::{Exchange, Nodes, is_transient};
}

mod files {
    use stakehold::files::{PUBLIC, SECRET, check_readable, create, list, make_dir, read, remove, replace, rewrite};
}

mod gateway {
    use stakehold::gateway::Gateway;
}

mod harness {
    use stakehold::harness::{Cluster, HarnessError, Node, Usage};
}

mod http {
    use stakehold::http::{
        self,
        answer::{Api, Reply, reference_of},
        backend::{Backend, CellGauges, Distribution, Gauges, Lagged, MarketFeed},
        body::Body,
        bounds::{ACCOUNTS_MAX, NAME_CHARACTERS_MAX, ORDERS_MAX, STATEMENT_LINES_MAX, check, name},
        feed::{Change, Event, Feeds, RING, Subscription, sse},
        input::{Input, Query},
        json::{
            Empty, ErrorBody, ErrorDetail,
            accounts::{
                Account, AccountSummary, Accounts, CreateAccount, CreatedAccount, Heartbeat, IssuedToken, MoveMoney,
                OperatorToken, Receipt, SetCap, SetDiscount, Statement, StatementLine,
            },
            books::{Book, Delta, FeedEvent, Level, RunnerBook, Trade},
            bytes,
            changes::{Cancel, CancelAll, CancelOne, Cancelled, CancelledOrder, ChangePersistence, Replace},
            cluster::{Audit, Cell, Ledger, Node, Outbox, Replica, Status},
            encode,
            markets::{
                CreateMarket, Market, MarketSummary, Markets, Named, NewRunner, OnlyReference, RemoveRunner,
                ResultView, Runner, RunnerFraction, Settle, TurnInPlay, outright,
            },
            named::{Amount, MarketStatus, Persistence, Price, Reference, Side},
            orders::{Order, OrderStatus, Orders, Place, PlaceOrder, Placed, PlacedOrder},
        },
        limits::{Buckets, InFlight, Limits, Permit, Share, Shares, cost},
        problem::{Problem, code_of, steps_beside},
        request_id::{GIVEN_MAX, Identity, Ids, REQUEST_ID},
        routes::{Access, Act, Answer, Found, ROUTES, Route, Shape, Special, find},
        server::{alpn, serve},
        unread::{PIECE, Room, UNREAD_TIME, Unread},
    };
}

mod identity {
    use stakehold::identity::{
        ClusterId, DataDir, FORMAT, IDENTITY, IdentityError, Standing,
        founding::{Founding, FoundingError, Member, token_hash},
        grant_permit,
    };
}

mod kernel {
    use stakehold::kernel::{Kernel, Record};
}

mod logging {
    use stakehold::logging::{LogError, start};
}

mod mesh {
    use stakehold::mesh::{
        ALPN_BULK, ALPN_CLIENT, ALPN_MESH, ClientConnection, CloseCode, Limits, Mesh, MeshConfig, MeshError,
    };
}

mod metrics {
    use stakehold::metrics::{Connection, Metrics};
}

mod node {
    use stakehold::node::{Node, StartError};
}

mod openapi {
    use stakehold::openapi::{Schemas, document};
}

mod order_pages {
    use stakehold::order_pages::Orders;
}

mod pki {
    use stakehold::pki::{
        Authority, Credentials, Issued, PkiError, certifies, days_left, node_name, provider, roots_from_pem,
    };
}

mod recording {
    use stakehold::recording::{
        self,
        book::{Difference, Impossible, Ladders, Level, Outlook, RecordedMarket, best, liability},
        decimal::{DecimalError, Micros},
        generate::{Shape, generate},
        json::{LineError, Object, ends_within_a_message, objects},
        message::{
            Definition, MarketChange, Message, Offers, Ranked, RunnerChange, RunnerEntry, RunnerStatus, Sides, Status,
            Traded,
        },
        reader::Lines,
        source::Source,
        survey::{MarketSurvey, Survey, UNITS},
    };
}

mod replay {
    use stakehold::replay::{
        self,
        caller::{Caller, MAKERS_MAX, MAKERS_MIN, Tally},
        checker::{Check, Checker, Judgement},
        desk::{BATCH_MAX, Desk, Makers, maker, taker, unexpected},
        driver::MarketDriver,
        file::replay_file,
        mirror::Mirror,
        outcome::{definition, result},
        planner::{Cut, Planner, Reductions, Resting, Sized, Sweep},
        report::{Counts, FileReport, Notes, Report, Verdict},
        run::{Progress, Speed, run},
        trader::Trader,
    };
}

mod signals {
    use stakehold::signals::{Leave, leave};
}

mod world {
    use stakehold::world::{NodeFate, SystemClock, SystemEntropy};
}
