//! The table of node settings. File keys, environment variables, flags, `--help` and typo hints are all derived from
//! it.

use std::{collections::BTreeMap, sync::LazyLock};

use stakehold_actors::domain::past::format;
use strsim::levenshtein;

/// The type of a setting's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Text,
    /// In the configuration file, relative to its directory; otherwise see `cli/config_paths.rs`.
    Path,
    Integer {
        min: i64,
        max: i64,
    },
    Boolean,
    /// One of these words.
    Word(&'static [&'static str]),
    /// Web origins: one text with commas, or an array in the file.
    Origins,
    /// `auto`, or a whole number from zero.
    AutoOrCount {
        max: usize,
    },
    /// IP networks: one text with commas, or an array in the file.
    Networks,
    /// One text with commas, or an array in the file.
    List,
}

/// One setting.
#[derive(Clone, Copy, Debug)]
pub struct Key {
    /// `table.name`, as in the file.
    pub path: &'static str,
    pub kind: Kind,
    /// The default, in environment variable syntax. `None` if there is no fixed one.
    pub default: Option<&'static str>,
    pub meaning: &'static str,
}

const fn key(path: &'static str, kind: Kind, default: &'static str, meaning: &'static str) -> Key {
    Key { path, kind, default: Some(default), meaning }
}

const fn bytes(path: &'static str, default: &'static str, meaning: &'static str) -> Key {
    key(path, Kind::Integer { min: 1 << 10, max: 1 << 40 }, default, meaning)
}

const fn count(path: &'static str, default: &'static str, meaning: &'static str) -> Key {
    key(path, Kind::Integer { min: 1, max: 1_000_000_000 }, default, meaning)
}

/// The settings, in the order in which they are documented.
pub const KEYS: &[Key] = &[
    Key {
        path: "node",
        kind: Kind::Integer { min: 1, max: 65_534 },
        default: None,
        meaning: "This node's number, as in the founding record and its certificate",
    },
    key("data", Kind::Path, "data", "Directory of the node's data; only one process may use it"),
    key("founding", Kind::Path, "founding.json", "The founding record that `stakehold init` wrote"),
    key("listen.http", Kind::Text, "127.0.0.1:8081", "Address and port of the HTTP API"),
    key("listen.quic", Kind::Text, "127.0.0.1:9081", "Address and UDP port for other nodes, QUIC clients and HTTP/3"),
    key(
        "listen.metrics",
        Kind::Text,
        "",
        "Private address and port that serves all metrics, without a token or TLS; off if empty",
    ),
    key("listen.exchange_api", Kind::Text, "", "Address and TLS port of the Betfair-compatible API; off if empty"),
    key(
        "listen.exchange_stream",
        Kind::Text,
        "",
        "Address and TLS port of the Betfair-compatible stream; off if empty",
    ),
    key("tls.ca", Kind::Path, "ca.pem", "The cluster's CA certificate"),
    key("tls.cert", Kind::Path, "node.pem", "This node's certificate"),
    key("tls.key", Kind::Path, "node.key", "This node's private key"),
    key("tls.ca_key", Kind::Path, "", "The CA's private key, with which this node admits new nodes; off if empty"),
    key(
        "tls.http",
        Kind::Boolean,
        "false",
        "Serve the HTTP API with TLS (QUIC always has it). Required unless listen.http is on loopback",
    ),
    key("tls.exchange_cert", Kind::Path, "", "Certificate chain of the Betfair-compatible ports; tls.cert if empty"),
    key("tls.exchange_key", Kind::Path, "", "Private key of the Betfair-compatible ports; tls.key if empty"),
    key("currency", Kind::Text, "GBP", "The currency of all amounts, by ISO 4217. It is fixed once there is money"),
    Key {
        path: "currency_decimals",
        kind: Kind::Integer { min: 0, max: 4 },
        default: None,
        meaning: "Decimal places of the currency, by default those of ISO 4217. They are fixed once there is money",
    },
    key(
        "cors_origins",
        Kind::Origins,
        "",
        "Origins whose web pages may call the HTTP API, separated by commas, such as https://app.example.org; * \
         allows all",
    ),
    key(
        "trusted_proxies",
        Kind::Networks,
        "",
        "Addresses or networks of the proxies whose X-Forwarded-For header is believed, separated by commas",
    ),
    key(
        "passkey_origin",
        Kind::Text,
        "",
        "The origin at which people sign in with passkeys, such as https://exchange.example.org; localhost if empty",
    ),
    key("login_threads", Kind::Integer { min: 1, max: 32 }, "1", "Threads that check passwords and passkeys"),
    key("refuse_common_passwords", Kind::Boolean, "true", "Refuse a new password that is very common"),
    key(
        "limits.connections_per_address",
        Kind::Integer { min: 0, max: 1_000_000_000 },
        "0",
        "Maximum client connections from one address that is not a trusted proxy; 0 is no limit",
    ),
    bytes("limits.body_bytes", "1048576", "Maximum request body size; larger requests get 413"),
    count(
        "limits.connections",
        "8192",
        "Maximum client connections, for TCP, HTTP/3, native QUIC and the Betfair-compatible API each",
    ),
    count(
        "limits.in_flight",
        "16384",
        "Maximum in-flight requests; one account can use three quarters. More get 503 with retry-after",
    ),
    count("limits.in_flight_per_connection", "1024", "Maximum in-flight requests per connection"),
    count("limits.account_rate", "2000", "Sustained requests and orders per second per account; more get 429"),
    count("limits.account_burst", "4000", "Burst of requests and orders per account; more get 429"),
    key(
        "limits.account_work_ms",
        Kind::Integer { min: 0, max: 1_000 },
        "50",
        "Milliseconds of processor time per second for the dear requests of one account or address; 0 is no limit",
    ),
    key(
        "limits.resting_orders",
        Kind::Integer { min: 0, max: 1_000_000_000 },
        "10000",
        "Resting orders in one market (twice as many in one cell) from which an account can place no more; 0 is no limit",
    ),
    count("limits.account_feeds", "4096", "Maximum open feeds per account; more get 429"),
    bytes("mesh.frame_bytes", "16777216", "Largest message between nodes; must be equal on all nodes"),
    bytes("mesh.raft_queue_bytes", "67108864", "Replication traffic queued per peer"),
    bytes("mesh.request_queue_bytes", "16777216", "Forwarded requests queued per peer"),
    bytes("mesh.bulk_queue_bytes", "33554432", "Snapshots and missed entries queued per peer"),
    key(
        "raft.heartbeat_ms",
        Kind::Integer { min: 10, max: 10_000 },
        "100",
        "Leader heartbeat interval in milliseconds. Must exceed the round-trip time between nodes: a leader that does \
         not hear from a quorum in time refuses all writes",
    ),
    key(
        "raft.election_min_ms",
        Kind::Integer { min: 30, max: 60_000 },
        "250",
        "Minimum election timeout in milliseconds. Must exceed two heartbeat intervals",
    ),
    key(
        "raft.election_max_ms",
        Kind::Integer { min: 40, max: 60_000 },
        "500",
        "Maximum election timeout in milliseconds. Must be at least one heartbeat interval above \
         raft.election_min_ms, to avoid split votes",
    ),
    key(
        "snapshot.every_entries",
        Kind::Integer { min: 10, max: 100_000_000 },
        "50000",
        "Maximum log entries of a group between snapshots. A snapshot is taken sooner once the log is as large as all \
         snapshots",
    ),
    key(
        "snapshot.every_s",
        Kind::Integer { min: 1, max: 86_400 },
        "43200",
        "Maximum seconds between snapshots of a group that changes. Erased personal data then leaves the log",
    ),
    key(
        "snapshot.keep_entries",
        Kind::Integer { min: 10, max: 100_000_000 },
        "10000",
        "Log entries kept behind a snapshot, so that a lagging follower can catch up from the log",
    ),
    key(
        "wal.segment_bytes",
        Kind::Integer { min: 1 << 20, max: 1 << 30 },
        "16777216",
        "Size of a write-ahead log segment",
    ),
    key(
        "wal.reserve_bytes",
        Kind::Integer { min: 1 << 20, max: 1 << 40 },
        "67108864",
        "Space reserved for cancels and settlement on a full disk",
    ),
    key(
        "encryption.key_file",
        Kind::Path,
        "",
        "File of the keys that encrypt the data on disk, as `stakehold keys add` writes it; off if empty",
    ),
    key(
        "encryption.key_command",
        Kind::Text,
        "",
        "Shell command that prints the keys; used instead of encryption.key_file",
    ),
    key(
        "scrub_every_s",
        Kind::Integer { min: 1, max: 31_536_000 },
        "3600",
        "Seconds between scrubs of the log, the snapshots and the archive. Corrupt data is rewritten from memory or \
         from a peer",
    ),
    key(
        "format",
        Kind::Integer { min: format::OLDEST_SERVED as i64, max: format::NEWEST as i64 },
        "13",
        "Highest cell format that this node announces. Cells upgrade once all nodes announce a format, and older \
         versions can then no longer read them. To allow a rollback, pin the old format during an upgrade and remove \
         the setting afterwards",
    ),
    key(
        "default_non_runners",
        Kind::Word(&["COVERED", "UNCOVERED", "NONE"]),
        "COVERED",
        "Non-runner policy of new markets that specify none. COVERED reserves margin for \
         non-runners. With UNCOVERED, two accounts that expect a non-runner can take any amount from the operator. \
         NONE allows no removal",
    ),
    key(
        "default_firm_delay",
        Kind::Boolean,
        "true",
        "Whether new markets have a firm bet delay. Without one, a customer can undo an \
         in-play bet during its delay, and so keep only the bets that have turned out well",
    ),
    key(
        "result_rest_s",
        Kind::Integer { min: 0, max: 86_400 },
        "120",
        "Seconds for which a final score, and a result from staff or a service key, rest before they pay. With 0, \
         the winners of a wrong result can pass the money on before it is corrected",
    ),
    key(
        "final_after_days",
        Kind::Integer { min: 0, max: 36_500 },
        "30",
        "Days during which a settlement can be corrected. The market then becomes final and its orders are evicted \
         from memory. 0 disables automatic finalisation",
    ),
    key(
        "journal_keep_days",
        Kind::Integer { min: 0, max: 36_500 },
        "0",
        "Days to keep the journal. Records older than this are dropped in whole 2 MiB volumes. 0 keeps them for good. With \
         this setting no ledger log is opened, and an open one keeps all records",
    ),
    key(
        "frontend_threads",
        Kind::AutoOrCount { max: 32 },
        "auto",
        "Threads for client connections, up to 32. With 0 they share the thread of Raft and matching. auto is 0 on \
         one or two cores, and otherwise half the cores, up to 8",
    ),
    key(
        "drain_ms",
        Kind::Integer { min: 0, max: 600_000 },
        "10000",
        "Milliseconds that a stopping node allows for in-flight requests",
    ),
    key(
        "drain_delay_ms",
        Kind::Integer { min: 0, max: 600_000 },
        "0",
        "Milliseconds that a stopping node keeps serving while /readyz fails. Set it above the time that a load \
         balancer takes to notice",
    ),
    key(
        "forecast.lead_s",
        Kind::Integer { min: 1, max: 21_600 },
        "1800",
        "Seconds until a new node is usable. The forecast asks for nodes this long before they are needed",
    ),
    key(
        "forecast.quiet_s",
        Kind::Integer { min: 0, max: 86_400 },
        "900",
        "Seconds of lower need before the forecast asks for fewer nodes",
    ),
    key("forecast.headroom_percent", Kind::Integer { min: 0, max: 1_000 }, "25", "Capacity to keep above the forecast"),
    key("forecast.storage_min", Kind::Integer { min: 1, max: 1_000 }, "3", "Fewest storage nodes to ask for"),
    count("forecast.storage_commands", "60000", "Orders and other writes that one storage node carries in a minute"),
    key("forecast.edge_min", Kind::Integer { min: 0, max: 1_000 }, "0", "Fewest edge nodes to ask for"),
    count("forecast.edge_requests", "300000", "Requests that one edge node carries in a minute"),
    count("forecast.edge_connections", "4000", "Open connections that one edge node carries"),
    key(
        "otlp.endpoint",
        Kind::Text,
        "",
        "URL of an OpenTelemetry collector for traces and logs over HTTP, such as http://127.0.0.1:4318; off if empty",
    ),
    key("otlp.allow_plain", Kind::Boolean, "false", "Allow a collector on another machine without TLS"),
    key("otlp.headers_file", Kind::Path, "", "File of headers for the collector, one `Name: value` to a line"),
    key(
        "otlp.sample_one_in",
        Kind::Integer { min: 0, max: 1_000_000_000 },
        "1000",
        "Trace one in this many of the calls that this node receives; 0 starts no traces",
    ),
    key("otlp.logs", Kind::Boolean, "true", "Send the log to the collector too"),
    key("payments.stripe_url", Kind::Text, "", "URL of Stripe's API, which then takes the deposits; off if empty"),
    key("payments.stripe_secrets_file", Kind::Path, "stripe.secrets", "File of Stripe's API key and webhook secrets"),
    key("payments.stripe_checkout", Kind::Boolean, "false", "Send depositors to Stripe's own page; needs site.url"),
    key(
        "payments.generic_url",
        Kind::Text,
        "",
        "URL of a provider with the generic API, for withdrawals, and for deposits without Stripe; off if empty",
    ),
    key(
        "payments.generic_secrets_file",
        Kind::Path,
        "generic.secrets",
        "File of that provider's API key and webhook secrets",
    ),
    key(
        "payments.approve_above",
        Kind::Integer { min: 0, max: 1_000_000_000_000 },
        "100000",
        "Minor units that an account may withdraw through a provider or staff in 24 hours without approval",
    ),
    key(
        "payments.instant_withdrawals",
        Kind::Boolean,
        "false",
        "Let customers keep the instant withdrawal, which no provider pays, when a provider is configured",
    ),
    Key {
        path: "payments.staff_payouts",
        kind: Kind::Boolean,
        default: None,
        meaning: "List the customers' withdrawals that no provider pays among the payments, for staff to pay. On unless \
                  withdrawals were paid outside the exchange before; they are then refused until this is set",
    },
    key(
        "payments.approve_unplayed",
        Kind::Boolean,
        "true",
        "Require approval for a withdrawal of money that came through a provider and was never bet",
    ),
    key(
        "payments.timeout_ms",
        Kind::Integer { min: 100, max: 60_000 },
        "10000",
        "Time limit of one request to a payment provider",
    ),
    key("site.url", Kind::Text, "", "The origin at which the public reaches the console, for links in mail"),
    key("site.name", Kind::Text, "Stakehold", "The name in the console and in mail"),
    key("site.logo_file", Kind::Path, "", "A logo for the console: SVG or PNG, up to 256 KiB"),
    key("site.colour", Kind::Text, "", "The colour of the console's main buttons, such as #0b6e4f"),
    key("site.bar_colour", Kind::Text, "", "The colour of the console's top bar"),
    key("site.terms_url", Kind::Text, "", "A link to the terms"),
    key("site.help_url", Kind::Text, "", "A link to help"),
    key("site.public_markets", Kind::Boolean, "false", "Show markets and prices without a login"),
    key(
        "registration.countries",
        Kind::List,
        "",
        "Countries whose residents can register, such as GB,IE; off if empty",
    ),
    key(
        "registration.min_age",
        Kind::Integer { min: 18, max: 99 },
        "18",
        "The lowest age at which people can register",
    ),
    key("registration.terms_version", Kind::Text, "", "The version of the terms that a registration must accept"),
    key("mail.url", Kind::Text, "", "The mail server, as smtp://HOST:PORT or smtps://HOST:PORT; no mail if empty"),
    key("mail.from", Kind::Text, "", "The address that mail comes from"),
    key("mail.user", Kind::Text, "", "The user name at the mail server, if it needs one"),
    key("mail.password_file", Kind::Path, "", "File of that user's password"),
    key(
        "identity.required_for",
        Kind::List,
        "deposits,bets",
        "What a newly registered account must be verified for: deposits, bets, withdrawals",
    ),
    key("identity.provider_url", Kind::Text, "", "URL of a provider that checks identities; only staff do if empty"),
    key("identity.provider_secrets_file", Kind::Path, "", "File of that provider's API key and webhook secrets"),
    key(
        "privacy.retention_days",
        Kind::Integer { min: 0, max: 36_500 },
        "0",
        "Days from an account's closure until its personal data is erased; 0 keeps it",
    ),
    key("log.format", Kind::Word(&["text", "json"]), "text", "Log format: text or json"),
    key(
        "log.level",
        Kind::Text,
        "info",
        "Log level: error, warn, info, debug, or a filter such as info,stakehold::server::mesh=debug",
    ),
    key(
        "log.key",
        Kind::Path,
        "log.key",
        "File of the key that signs the ledger log. Without one, the node opens no log. Only the default file may \
         be missing",
    ),
    key(
        "log.witnesses",
        Kind::List,
        "",
        "Witnesses of the ledger log, separated by commas. Each is a verifier key, a space and a URL",
    ),
    key(
        "log.witness_quorum",
        Kind::Integer { min: 0, max: 16 },
        "0",
        "Witnesses that must cosign a checkpoint of the ledger log before it is published",
    ),
];

/// The table whose keys are node names: `n2 = "host:port"` replaces a peer's address in the
/// founding record.
pub(crate) const PEERS: &str = "peers";

impl Key {
    pub fn help(&self) -> String {
        if self.is_of_cluster() { format!("{}. A cluster setting", self.meaning) } else { self.meaning.into() }
    }

    /// The environment variable: `listen.http` is `STAKEHOLD_LISTEN_HTTP`.
    pub fn variable(&self) -> String {
        variable(self.path)
    }

    /// The flag, without dashes: `listen.http` is `--listen-http`.
    pub fn flag(&self) -> &'static str {
        static FLAGS: LazyLock<BTreeMap<&str, String>> =
            LazyLock::new(|| KEYS.iter().map(|key| (key.path, key.path.replace(['.', '_'], "-"))).collect());
        FLAGS.get(self.path).map_or(self.path, String::as_str)
    }

    pub fn find(path: &str) -> Option<&'static Key> {
        KEYS.iter().find(|key| key.path == path)
    }
}

/// The environment variable of a dotted path.
pub fn variable(path: &str) -> String {
    format!("STAKEHOLD_{}", path.replace('.', "_").to_uppercase())
}

/// The valid name closest to a misspelt one, if any is close enough.
pub fn nearest<'a>(wrong: &str, valid: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let last = |path: &str| path.rsplit('.').next().unwrap_or(path).to_string();
    valid
        .map(|name| (levenshtein(wrong, name).min(levenshtein(&last(wrong), &last(name)) + 1), name))
        .min()
        .filter(|(distance, name)| *distance <= (name.len() / 3).max(2))
        .map(|(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typo_suggests_the_nearest_setting() {
        let paths = || KEYS.iter().map(|k| k.path);
        for (wrong, meant) in [
            ("listen.htp", Some("listen.http")),
            ("listen.qiuc", Some("listen.quic")),
            ("nod", Some("node")),
            ("limits.body_byte", Some("limits.body_bytes")),
            ("limit.body_bytes", Some("limits.body_bytes")),
            ("log.colour_of_the_walls", None),
        ] {
            assert_eq!(nearest(wrong, paths()), meant, "{wrong}");
        }
    }

    #[test]
    fn the_default_format_is_the_newest() {
        assert_eq!(Key::find("format").unwrap().default, Some(format::NEWEST.to_string().as_str()));
    }

    #[test]
    fn names_are_unique_in_every_form() {
        for (i, a) in KEYS.iter().enumerate() {
            for b in &KEYS[i + 1..] {
                assert!(a.variable() != b.variable() && a.flag() != b.flag(), "{} {}", a.path, b.path);
            }
        }
    }
}
