//! Logging to standard error, as text or as one JSON object per line.
//!
//! In both formats, a span attaches the request id to every event of a request.
//!
//! A separate thread writes the lines, so a stalled reader of standard error cannot stall the node: see [`queue`].

mod queue;

use std::{
    backtrace::{Backtrace, BacktraceStatus},
    ffi::c_int,
    io::{self, IsTerminal, Write as _},
    sync::{Arc, OnceLock},
    time::Duration,
};

use tracing_subscriber::{
    EnvFilter,
    fmt::{self, time::FormatTime as _, writer::BoxMakeWriter},
    layer::SubscriberExt as _,
    util::SubscriberInitExt as _,
};

use self::queue::Queue;
use super::otlp::logs::OtlpLayer;
use crate::config::{Log, LogFormat};

/// Maximum size of the queued lines; further ones are dropped.
const QUEUE_BYTES_MAX: usize = 4 << 20;
/// How long the process waits for queued lines when it exits.
const EXIT_WAIT: Duration = Duration::from_secs(2);
/// How long a panicking thread waits for its message, in case the process aborts next.
const PANIC_WAIT: Duration = Duration::from_millis(100);

/// The packages that a filter may also name as `stakehold`.
const PACKAGES: [&str; 3] = ["stakehold_common", "stakehold_server", "stakehold_tools"];

/// Holds `None` if the writer thread could not be started; lines are then written directly.
static QUEUE: OnceLock<Option<Arc<Queue>>> = OnceLock::new();

/// An invalid `log.level`.
#[derive(Debug, thiserror::Error)]
#[error("`log.level` ({level}) is not a level (error, warn, info, debug, trace) or a filter: {error}.")]
pub struct LogError {
    level: String,
    error: String,
}

/// Installs the global subscriber. Later calls have no effect.
///
/// # Errors
/// If `log.level` is invalid.
pub fn start(log: &Log) -> Result<(), LogError> {
    let filter = filter(&log.level)?;
    let format = log.format;
    let queue = QUEUE.get_or_init(|| {
        drain_at_exit();
        Queue::start(io::stderr(), QUEUE_BYTES_MAX, move |lines| dropped_notice(format, lines)).ok()
    });
    let lines = fmt::fmt()
        .with_env_filter(filter)
        .with_writer(queue.clone().map_or_else(|| BoxMakeWriter::new(io::stderr), BoxMakeWriter::new))
        .with_ansi(io::stderr().is_terminal())
        // Standard error may be closed, and reporting that on standard error would panic.
        .log_internal_errors(false);
    // Fails only if a subscriber is already installed, as when several nodes share a process.
    let _ = match log.format {
        LogFormat::Text => lines.with_target(false).finish().with(OtlpLayer).try_init(),
        LogFormat::Json => lines
            .json()
            .flatten_event(true)
            .with_current_span(true)
            .with_span_list(false)
            .finish()
            .with(OtlpLayer)
            .try_init(),
    };
    Ok(())
}

/// Prints a message on standard error, after the queued log lines. Once the log is started, this does not block.
pub fn print_error(message: &str) {
    let line = format!("{message}\n");
    match QUEUE.get() {
        Some(Some(queue)) => queue.push_important(line.as_bytes()),
        _ => drop(io::stderr().write_all(line.as_bytes())),
    }
}

/// Sends panic messages through the queue. A node survives a replica's panic, and must not block on reporting it.
pub fn queue_panics() {
    std::panic::set_hook(Box::new(|panic| {
        print_error(&format!("thread '{}' {panic}", std::thread::current().name().unwrap_or("<unnamed>")));
        let backtrace = Backtrace::capture();
        if backtrace.status() == BacktraceStatus::Captured {
            print_error(&format!("stack backtrace:\n{backtrace}"));
        }
        drain(PANIC_WAIT);
    }));
}

fn drain(limit: Duration) {
    if let Some(Some(queue)) = QUEUE.get() {
        queue.drain(limit);
    }
}

/// Covers a return from `main` and `process::exit` alike, also in other programs that call [`start`].
#[expect(unsafe_code, reason = "the standard library has no exit hook")]
fn drain_at_exit() {
    // SAFETY: this is the C standard's signature, and any function may be registered.
    unsafe extern "C" {
        safe fn atexit(hook: extern "C" fn()) -> c_int;
    }
    extern "C" fn hook() {
        drain(EXIT_WAIT);
    }
    atexit(hook);
}

/// Bypasses the subscriber, so that neither the level filter nor a full queue can hide it.
fn dropped_notice(format: LogFormat, lines: u64) -> String {
    let message = "log lines were dropped because standard error did not accept them";
    let mut timestamp = String::new();
    let _ = fmt::time::SystemTime.format_time(&mut fmt::format::Writer::new(&mut timestamp));
    match format {
        LogFormat::Text => format!("{timestamp}  WARN {message} dropped={lines}\n"),
        LogFormat::Json => {
            let event = serde_json::json!({
                "timestamp": timestamp, "level": "WARN", "message": message, "dropped": lines, "target": module_path!(),
            });
            format!("{event}\n")
        }
    }
}

fn filter(level: &str) -> Result<EnvFilter, LogError> {
    let wrong = |error: String| LogError { level: level.into(), error };
    // `EnvFilter` would accept a misspelt level as a module name.
    let single = level.chars().all(char::is_alphanumeric);
    if single && level.parse::<tracing::level_filters::LevelFilter>().is_err() {
        return Err(wrong("no such level".into()));
    }
    // Two libraries are restricted unless the filter names them. openraft logs every step of every cell and every retry
    // to an absent peer. Its `raft_inner` also logs an error for each request after shutdown, which peers send to every
    // stopping node; the cause of the shutdown is logged elsewhere. ractor's spans cost more than the work that they
    // cover.
    let mut filter = level.to_string();
    for path in level.split(',').filter_map(|directive| directive.trim().strip_prefix("stakehold::")) {
        filter.extend(PACKAGES.map(|package| format!(",{package}::{path}")));
    }
    for (library, quiet) in [("openraft", "openraft=error,openraft::raft::raft_inner=off"), ("ractor", "ractor=error")]
    {
        if !level.contains(library) && level != "off" {
            filter.push_str(&format!(",{quiet}"));
        }
    }
    EnvFilter::try_new(filter).map_err(|e| wrong(e.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropped_lines_are_reported_in_the_format_of_the_log() {
        assert!(dropped_notice(LogFormat::Text, 7).ends_with(" dropped=7\n"));
        let event: serde_json::Value = serde_json::from_str(&dropped_notice(LogFormat::Json, 7)).unwrap();
        assert!(event["dropped"] == 7 && event["timestamp"].as_str().unwrap().ends_with('Z'), "{event}");
    }

    #[test]
    fn libraries_are_quiet_unless_asked() {
        for (level, shown) in [
            ("info", "openraft=error"),
            ("info", "openraft::raft::raft_inner=off"),
            ("info", "ractor=error"),
            ("debug,openraft=debug", "openraft=debug"),
            ("debug,openraft=debug", "ractor=error"),
        ] {
            assert!(filter(level).unwrap().to_string().contains(shown), "{level}");
        }
        assert_eq!(filter("off").unwrap().to_string(), "off");
    }

    #[test]
    fn a_filter_selects_its_module_in_any_package() {
        for (level, target, is_selected) in [
            ("info,stakehold::server::mesh=debug", "stakehold_server::server::mesh", true),
            ("info,stakehold::server::mesh=debug", "stakehold_server::server::node", false),
            ("debug,stakehold::frontend::http::server=off", "stakehold_server::frontend::http::server", false),
            ("info,stakehold::sys=debug", "stakehold_common::sys::world", true),
            ("info,stakehold::server=debug", "stakehold_actors::shell::leader", false),
        ] {
            let targets: tracing_subscriber::filter::Targets = filter(level).unwrap().to_string().parse().unwrap();
            assert_eq!(targets.would_enable(target, &tracing::Level::DEBUG), is_selected, "{level}: {target}");
        }
    }

    #[test]
    fn a_level_is_a_level_or_a_filter() {
        for level in ["error", "info", "off", "info,stakehold::server::mesh=debug"] {
            assert!(filter(level).is_ok(), "{level}");
        }
        for level in ["loud", "info,=x=y", "stakehold=loud"] {
            let error = filter(level).unwrap_err().to_string();
            assert!(error.starts_with(&format!("`log.level` ({level}) is not a level")), "{error}");
        }
    }
}
