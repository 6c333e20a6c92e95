//! Collects and encodes the metrics of the front ends and the backend.

mod backup;
mod cash_outs;
mod encryption;
mod exchange_api;
mod forecast;
mod format;
mod ledger_log;
mod logins;
mod members;
pub(crate) mod otlp;
mod payments;
mod site;
mod sportsbook;
pub(super) mod streams;
mod threads;
mod worst_case;

use std::{
    collections::BTreeMap,
    fmt,
    sync::{
        Arc, Mutex, OnceLock, PoisonError,
        atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, MetricEncoder, NoLabelSet, text},
    metrics::MetricType,
    registry::{Registry, Unit},
};
use stakehold_raft::{CellId, NodeId, seam::Clock, topology::Topology};

pub(crate) use self::format::Format;
use self::{exchange_api::ExchangeApiMetrics, streams::StreamMetrics};
use super::backend::{Backend, CellGauges, Distribution, Gauges};
use crate::sys::threads::Threads;

/// Upper bounds of the latency buckets, in seconds. They are densest around normal latencies.
const BUCKETS: [f64; 14] =
    [0.000_25, 0.000_5, 0.001, 0.002, 0.004, 0.008, 0.016, 0.032, 0.064, 0.128, 0.256, 0.512, 1.0, 10.0];

/// The node's metrics. Counters are plain atomics, because every request updates them.
pub struct Metrics {
    counts: Arc<Counts>,
    registry: Mutex<Registry>,
    /// The last rendering in each format, with its monotonic time in nanoseconds.
    cache: Mutex<BTreeMap<(Format, Audience), (u64, Bytes)>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Audience {
    Public,
    /// Also gets the [business figures](Counts::business).
    Auditor,
}

/// How long a rendering is reused. Rendering takes about 0.3 ms, and the endpoint is unauthenticated.
const CACHE_TTL_NS: u64 = 200_000_000;

impl fmt::Debug for Metrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Metrics").finish_non_exhaustive()
    }
}

struct Counts {
    backend: Arc<dyn Backend>,
    /// Route names, in the order of the route table.
    routes: Vec<&'static str>,
    /// Responses by route and status class. The last row counts requests that matched no route.
    responses: Vec<[AtomicU64; 6]>,
    latencies: Vec<Latencies>,
    connections: AtomicI64,
    turned_away: AtomicU64,
    work_refusals: AtomicU64,
    /// QUIC calls: `[failed, succeeded]`.
    native: [AtomicU64; 2],
    in_flight: AtomicU64,
    feeds: AtomicU64,
    /// Set for each rendering.
    shows_business: AtomicBool,
    logins: logins::LoginMetrics,
    site: site::SiteMetrics,
    cash_outs: cash_outs::CashOutMetrics,
    streams: Arc<StreamMetrics>,
    exchange_api: ExchangeApiMetrics,
    forecast: forecast::ForecastMetrics,
    backup: backup::BackupMetrics,
    ledger_log: ledger_log::LogMetrics,
    payments: payments::PaymentMetrics,
    members: members::MemberMetrics,
    worst_case: worst_case::WorstCaseMetrics,
    threads: OnceLock<Threads>,
    otlp: OnceLock<Arc<otlp::OtlpCounts>>,
    /// Certificate expiry in seconds since the Unix epoch; 0 until set.
    certificates_end: AtomicU64,
}

#[derive(Default)]
struct Latencies {
    nanoseconds: AtomicU64,
    buckets: [AtomicU64; BUCKETS.len() + 1],
}

/// Counts a connection as open until dropped.
#[derive(Debug)]
pub struct Connection<'a>(&'a AtomicI64);

impl Drop for Connection<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Metrics {
    pub(in crate::frontend) fn with_routes(backend: Arc<dyn Backend>, routes: Vec<&'static str>) -> Self {
        let counts = Arc::new(Counts {
            backend,
            responses: (0..=routes.len()).map(|_| Default::default()).collect(),
            latencies: routes.iter().map(|_| Latencies::default()).collect(),
            routes,
            connections: AtomicI64::new(0),
            turned_away: AtomicU64::new(0),
            work_refusals: AtomicU64::new(0),
            native: Default::default(),
            in_flight: AtomicU64::new(0),
            feeds: AtomicU64::new(0),
            shows_business: AtomicBool::new(false),
            logins: logins::LoginMetrics::default(),
            site: site::SiteMetrics::default(),
            cash_outs: cash_outs::CashOutMetrics::default(),
            streams: Arc::default(),
            exchange_api: ExchangeApiMetrics::default(),
            forecast: forecast::ForecastMetrics::default(),
            backup: backup::BackupMetrics::default(),
            ledger_log: ledger_log::LogMetrics::default(),
            payments: payments::PaymentMetrics::default(),
            members: members::MemberMetrics::default(),
            worst_case: worst_case::WorstCaseMetrics::default(),
            threads: OnceLock::new(),
            otlp: OnceLock::new(),
            certificates_end: AtomicU64::new(0),
        });
        let mut registry = Registry::with_prefix("stakehold");
        registry.register_collector(Box::new(Arc::clone(&counts)));
        Self { counts, registry: Mutex::new(registry), cache: Mutex::default() }
    }

    /// Records an HTTP response. `route` is an index into the route table.
    pub fn answered(&self, route: Option<usize>, status: u16, took: Duration) {
        let class = usize::from(status / 100).min(5);
        self.counts.responses[route.unwrap_or(self.counts.routes.len())][class].fetch_add(1, Ordering::Relaxed);
        if let Some(latencies) = route.and_then(|at| self.counts.latencies.get(at)) {
            let seconds = took.as_secs_f64();
            let bucket = BUCKETS.iter().position(|bound| seconds <= *bound).unwrap_or(BUCKETS.len());
            latencies.buckets[bucket].fetch_add(1, Ordering::Relaxed);
            latencies.nanoseconds.fetch_add(u64::try_from(took.as_nanos()).unwrap_or(u64::MAX), Ordering::Relaxed);
        }
    }

    pub fn connection(&self) -> Connection<'_> {
        self.counts.connections.fetch_add(1, Ordering::Relaxed);
        Connection(&self.counts.connections)
    }

    pub(super) fn watch_threads(&self, threads: &Threads) {
        self.counts.threads.get_or_init(|| threads.clone());
    }

    /// Publishes the node's state and load until it is dropped. Run it on the working thread.
    pub(crate) fn watch_node(&self, own: NodeId, clock: Arc<dyn Clock>) -> impl Future<Output = ()> + use<> {
        let counts = self.counts.clone();
        async move { counts.members.watch(own, &*clock).await }
    }

    pub(super) fn site(&self) -> &site::SiteMetrics {
        &self.counts.site
    }

    pub(super) fn logins(&self) -> &logins::LoginMetrics {
        &self.counts.logins
    }

    pub(super) fn worst_case(&self) -> &worst_case::WorstCaseMetrics {
        &self.counts.worst_case
    }

    pub(super) fn cash_outs(&self) -> &cash_outs::CashOutMetrics {
        &self.counts.cash_outs
    }

    pub(super) fn streams(&self) -> Arc<StreamMetrics> {
        self.counts.streams.clone()
    }

    pub(crate) fn exchange_api(&self) -> &ExchangeApiMetrics {
        &self.counts.exchange_api
    }

    /// The index of a route, for [`Metrics::answered`].
    pub(crate) fn route(&self, name: &str) -> Option<usize> {
        self.counts.routes.iter().position(|route| *route == name)
    }

    pub(crate) fn turned_away(&self) {
        self.counts.turned_away.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn refused_for_work(&self) {
        self.counts.work_refusals.fetch_add(1, Ordering::Relaxed);
    }

    /// Sets the earliest expiry of the node's certificates, in milliseconds since the Unix epoch.
    pub(crate) fn certificates_end(&self, ends_ms: u64) {
        self.counts.certificates_end.store(ends_ms / 1_000, Ordering::Relaxed);
    }

    /// Records a QUIC call and whether it succeeded.
    pub fn called(&self, done: bool) {
        self.counts.native[usize::from(done)].fetch_add(1, Ordering::Relaxed);
    }

    /// All metrics as OpenMetrics text, possibly cached. `now` is monotonic time in nanoseconds.
    pub fn text(&self, now: u64, in_flight: usize, feeds: usize) -> Bytes {
        self.render((Format::OpenMetrics, Audience::Auditor), now, in_flight, feeds)
    }

    /// As [`Metrics::text`], in any format.
    pub(crate) fn render(
        &self,
        key @ (format, audience): (Format, Audience),
        now: u64,
        in_flight: usize,
        feeds: usize,
    ) -> Bytes {
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        match cache.get(&key) {
            Some((at, text)) if now < at + CACHE_TTL_NS => text.clone(),
            _ => {
                self.counts.shows_business.store(audience == Audience::Auditor, Ordering::Relaxed);
                let text = Bytes::from(format.convert(self.encode(in_flight, feeds)));
                cache.insert(key, (now, text.clone()));
                text
            }
        }
    }

    fn encode(&self, in_flight: usize, feeds: usize) -> String {
        self.counts.in_flight.store(in_flight as u64, Ordering::Relaxed);
        self.counts.feeds.store(feeds as u64, Ordering::Relaxed);
        let registry = self.registry.lock().unwrap_or_else(PoisonError::into_inner);
        let mut out = String::new();
        match text::encode(&mut out, &registry) {
            Ok(()) => out,
            Err(error) => format!("# {error}\n# EOF\n"),
        }
    }
}

impl fmt::Debug for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Counts").finish_non_exhaustive()
    }
}

/// Encodes the samples of one metric family.
type Family<'a> = &'a dyn Fn(&mut MetricEncoder<'_>) -> fmt::Result;

struct Encoder<'a>(DescriptorEncoder<'a>);

impl Encoder<'_> {
    fn family(
        &mut self,
        name: &str,
        help: &str,
        kind: MetricType,
        unit: Option<&Unit>,
        each: Family<'_>,
    ) -> fmt::Result {
        each(&mut self.0.encode_descriptor(name, help, unit, kind)?)
    }

    fn gauge(&mut self, name: &str, help: &str, value: i64) -> fmt::Result {
        self.family(name, help, MetricType::Gauge, None, &|encoder| encoder.encode_gauge(&value))
    }

    fn counter(&mut self, name: &str, help: &str, value: u64) -> fmt::Result {
        self.family(name, help, MetricType::Counter, None, &|encoder| {
            encoder.encode_counter::<NoLabelSet, _, u64>(&value, None)
        })
    }

    fn cell_gauges(&mut self, name: &str, help: &str, counts: &[(CellId, u64)]) -> fmt::Result {
        self.family(name, help, MetricType::Gauge, None, &|encoder| {
            counts.iter().try_for_each(|(cell, count)| {
                encoder.encode_family(&[("cell", cell.to_string())])?.encode_gauge(&signed(*count))
            })
        })
    }

    fn cell_counters(&mut self, name: &str, help: &str, counts: &[(CellId, u64)]) -> fmt::Result {
        self.family(name, help, MetricType::Counter, None, &|encoder| {
            counts.iter().try_for_each(|(cell, count)| {
                encoder.encode_family(&[("cell", cell.to_string())])?.encode_counter::<NoLabelSet, _, u64>(count, None)
            })
        })
    }

    fn by_cell(&mut self, name: &str, help: &str, gauges: &Gauges, value: fn(&CellGauges) -> i64) -> fmt::Result {
        self.family(name, help, MetricType::Gauge, None, &|encoder| {
            for cell in &gauges.cells {
                encoder.encode_family(&[("cell", cell.cell.as_str())])?.encode_gauge(&value(cell))?;
            }
            Ok(())
        })
    }
}

fn signed(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

impl Collector for Counts {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let (mut to, gauges) = (Encoder(encoder), self.backend.gauges());
        self.front(&mut to)?;
        let work_refusals = self.work_refusals.load(Ordering::Relaxed);
        to.counter("work_refusals", "Requests refused because their sender owes processor time", work_refusals)?;
        self.logins.encode(&mut to)?;
        self.streams.encode(&mut to)?;
        self.exchange_api.encode(&mut to)?;
        self.forecast.encode(&mut to)?;
        self.backup.encode(&mut to)?;
        self.ledger_log.encode(&mut to)?;
        self.otlp.get().map_or(Ok(()), |otlp| otlp.encode(&mut to))?;
        if let Some(threads) = self.threads.get() {
            threads::encode(&mut to, threads)?;
        }
        streams::journals(&mut to, &self.backend.journal_sizes())?;
        node(&mut to, &gauges)?;
        self.backend.key_usage().map_or(Ok(()), |usage| encryption::encode(&mut to, &usage))?;
        if let Some(topology) = self.backend.topology() {
            groups(&mut to, &topology)?;
            self.members.encode(&mut to, &topology)?;
        }
        let feeds = self.backend.feed_counts();
        let (armed, expiries): (Vec<_>, Vec<_>) = feeds.iter().map(|&(cell, (a, b))| ((cell, a), (cell, b))).unzip();
        to.cell_counters("feed_expiries", "Heartbeats of service keys that expired", &expiries)?;
        to.cell_gauges("feed_heartbeats", "Service keys whose heartbeat is armed", &armed)?;
        let in_memory = self.backend.orders_in_memory();
        to.cell_gauges("orders_in_memory", "Orders that have not moved to the archive", &in_memory)?;
        to.family("actor_restarts", "Actors restarted after a panic", MetricType::Counter, None, &|encoder| {
            for (actor, count) in self.backend.actor_restarts() {
                encoder.encode_family(&[("actor", actor)])?.encode_counter::<NoLabelSet, _, u64>(&count, None)?;
            }
            Ok(())
        })?;
        let disputed = super::settings::describe(&*self.backend).disputed() as i64;
        to.gauge("settings_disputed", "Cluster settings for which a storage node names another value", disputed)?;
        let shows_business = self.shows_business.load(Ordering::Relaxed);
        to.gauge("business_figures", "1 if this answer has the figures on money and customers", shows_business.into())?;
        if shows_business {
            self.business(&mut to, &gauges)?;
        }
        let ready = i64::from(self.backend.ready().is_ok());
        to.gauge("ready", "Whether clients should be sent here", ready)
    }
}

impl Counts {
    /// The figures on money, customers and staff.
    fn business(&self, to: &mut Encoder<'_>, gauges: &Gauges) -> fmt::Result {
        self.site.encode(to)?;
        self.cash_outs.encode(to)?;
        self.payments.encode(to)?;
        self.worst_case.encode(to)?;
        sportsbook::encode(to, &self.backend.house_totals())?;
        to.by_cell("money_in_flight", "Minor units between cells", gauges, |cell| cell.in_flight)?;
        to.by_cell("owed", "Minor units that accounts owe", gauges, |cell| cell.owed)?;
        let help = "1 if an upgrade has left staff without four eyes, and the operator has not chosen since";
        to.gauge("staff_unwatched", help, self.backend.has_unwatched_staff().into())?;
        let integrity = self.backend.integrity_counts();
        let nth = |n: usize| integrity.iter().map(|(cell, counts)| (*cell, counts[n])).collect();
        let split = |pairs: Vec<(CellId, (u64, u64))>| -> (Vec<_>, Vec<_>) {
            pairs.into_iter().map(|(cell, (a, b))| ((cell, a), (cell, b))).unzip()
        };
        let ((made, debts), (pending, unconfirmed)) =
            (split(self.backend.correction_counts()), split(self.backend.result_counts()));
        to.cell_counters("corrections", "Corrections of bets, tickets and non-runners, and write-offs", &made)?;
        for (name, help, counts) in [
            ("identities_pending", "Identities that wait for staff or the provider", self.backend.identities_pending()),
            ("correction_debts", "Debts from corrections that hold other accounts' gains", debts),
            ("results_pending", "Results that rest before they pay", pending),
            ("results_unconfirmed", "Results that pay only once they are confirmed, after a restore", unconfirmed),
            ("matches_moved", "Matches that wait to be voided or kept", self.backend.moved_matches()),
            ("approvals_pending", "Proposals that wait for a second person", self.backend.pending_approvals()),
            ("offers_withheld", "Open markets whose offer is not quoted in full", self.backend.withheld_offers()),
            ("cases_open", "Cases of suspected fraud that wait for review", nth(0)),
            ("withdrawal_holds", "Cases and lost withdrawals that hold an account's withdrawals", nth(1)),
            ("accounts_excluded", "Accounts with a running time-out or self-exclusion", nth(2)),
        ] {
            to.cell_gauges(name, help, &counts)?;
        }
        Ok(())
    }

    fn front(&self, to: &mut Encoder<'_>) -> fmt::Result {
        to.family("http_requests", "Requests answered", MetricType::Counter, None, &|encoder| {
            for (at, classes) in self.responses.iter().enumerate() {
                let route = self.routes.get(at).copied().unwrap_or("none");
                for (class, count) in classes.iter().enumerate() {
                    let count = count.load(Ordering::Relaxed);
                    if count > 0 {
                        let labels = [("route", route.to_owned()), ("status", format!("{class}xx"))];
                        encoder.encode_family(&labels)?.encode_counter::<NoLabelSet, _, u64>(&count, None)?;
                    }
                }
            }
            Ok(())
        })?;
        let help = "From a request's head to its answer";
        to.family("http_request", help, MetricType::Histogram, Some(&Unit::Seconds), &|encoder| {
            for (route, latencies) in self.routes.iter().zip(&self.latencies) {
                let counts = latencies.buckets.iter().map(|count| count.load(Ordering::Relaxed));
                let bounds = BUCKETS.iter().copied().chain([f64::INFINITY]);
                let buckets: Vec<(f64, u64)> = bounds.zip(counts).collect();
                let count: u64 = buckets.iter().map(|(_, count)| count).sum();
                if count > 0 {
                    let sum = Duration::from_nanos(latencies.nanoseconds.load(Ordering::Relaxed)).as_secs_f64();
                    let labels = [("route", *route)];
                    let mut encoder = encoder.encode_family(&labels)?;
                    encoder.encode_histogram::<NoLabelSet>(sum, count, &buckets, None)?;
                }
            }
            Ok(())
        })?;
        to.family("native_calls", "Calls of native clients", MetricType::Counter, None, &|encoder| {
            for (outcome, count) in ["refused", "done"].iter().zip(&self.native) {
                let count = count.load(Ordering::Relaxed);
                encoder.encode_family(&[("outcome", *outcome)])?.encode_counter::<NoLabelSet, _, u64>(&count, None)?;
            }
            Ok(())
        })?;
        to.gauge("connections", "Connections of clients", self.connections.load(Ordering::Relaxed))?;
        to.gauge("requests_in_flight", "Requests being answered", signed(self.in_flight.load(Ordering::Relaxed)))?;
        to.gauge("feeds", "Markets that are followed", signed(self.feeds.load(Ordering::Relaxed)))?;
        let end = signed(self.certificates_end.load(Ordering::Relaxed));
        to.gauge("certificate_expiry_seconds", "When the node's certificate or its CA's ends, as Unix time", end)?;
        let turned_away = self.turned_away.load(Ordering::Relaxed);
        to.counter("connections_turned_away", "Connections refused for want of room", turned_away)
    }
}

fn groups(to: &mut Encoder<'_>, topology: &Topology) -> fmt::Result {
    let groups = || topology.groups.range(..CellId::META);
    to.gauge("raft_groups", "Raft groups of the cluster, without that of the meta cell", groups().count() as i64)?;
    to.family("cell_group", "1 for each cell, labelled with its Raft group", MetricType::Gauge, None, &|encoder| {
        for (group, plan) in groups() {
            for cell in &plan.cells {
                let labels = [("cell", cell.to_string()), ("group", group.to_string())];
                encoder.encode_family(&labels)?.encode_gauge(&1_i64)?;
            }
        }
        Ok(())
    })
}

fn node(to: &mut Encoder<'_>, gauges: &Gauges) -> fmt::Result {
    let help = "From proposal to commit on cells this node leads";
    to.family("commit", help, MetricType::Histogram, Some(&Unit::Seconds), &|encoder| {
        let Distribution { sum_seconds, count, buckets } = &gauges.commit_latency;
        let counted: u64 = buckets.iter().map(|(_, count)| count).sum();
        let mut buckets = buckets.clone();
        buckets.push((f64::INFINITY, count.saturating_sub(counted)));
        encoder.encode_histogram::<NoLabelSet>(*sum_seconds, *count, &buckets, None)
    })?;
    to.counter("fsyncs", "Calls of fdatasync and the like", gauges.fsyncs)?;
    to.counter("log_bytes", "Bytes written to the log", gauges.log_bytes)?;
    to.counter(
        "disk_damage",
        "Times that a file of the log, snapshots or archive was found damaged",
        gauges.disk_damage,
    )?;
    to.by_cell("leader", "1 if this node leads the cell, with a quorum", gauges, |cell| i64::from(cell.leads))?;
    to.by_cell("apply_lag", "Entries committed and not applied in the cell's group", gauges, |cell| {
        signed(cell.apply_lag)
    })?;
    to.by_cell("outbox_depth", "Messages to other cells that wait", gauges, |cell| signed(cell.outbox_depth))?;
    let help = "Age of the oldest message that waits for another cell";
    to.family("outbox_age", help, MetricType::Gauge, Some(&Unit::Seconds), &|encoder| {
        for cell in &gauges.cells {
            let seconds = Duration::from_millis(cell.outbox_age_ms).as_secs_f64();
            encoder.encode_family(&[("cell", cell.cell.as_str())])?.encode_gauge(&seconds)?;
        }
        Ok(())
    })?;
    to.by_cell("conservation", "Sum of a cell's books; anything but 0 is a bug", gauges, |cell| cell.conservation)?;
    to.by_cell("halted", "1 if the replica stopped on an entry", gauges, |cell| i64::from(cell.halted))?;
    to.by_cell("format", "Format of what the cell writes and does", gauges, |cell| i64::from(cell.format))?;
    to.family("trouble", "1 if it keeps the node from leading well", MetricType::Gauge, None, &|encoder| {
        for (kind, active) in &gauges.troubles {
            encoder.encode_family(&[("kind", *kind)])?.encode_gauge(&i64::from(*active))?;
        }
        Ok(())
    })?;
    to.family("queue_depth", "Entries waiting", MetricType::Gauge, None, &|encoder| {
        for (name, depth) in &gauges.queues {
            encoder.encode_family(&[("queue", name.as_str())])?.encode_gauge(&signed(*depth))?;
        }
        Ok(())
    })
}
