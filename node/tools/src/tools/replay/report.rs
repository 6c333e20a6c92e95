//! A replay's results: a verdict per message, a report per file, and the totals.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{
        Mutex, MutexGuard,
        atomic::{AtomicU64, Ordering},
    },
};

use serde::Serialize;

use crate::tools::recording::printable;

/// The result of one message, from best to worst. A message that changes several markets gets the worst.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// The cluster's book matched the recording on every level.
    Reproduced,
    /// The recorded book was crossed, which no exchange can reproduce, so it was not checked.
    Crossed,
    /// The message was not reproduced, for this reason.
    Unreproduced(String),
}

/// Prints one line for the user.
type Printer = Box<dyn Fn(&str) + Send + Sync>;

/// Collects notes for the user during a replay.
#[derive(Default)]
pub struct Notes {
    print: Option<Printer>,
    lines: Mutex<Vec<String>>,
    suppressed: AtomicU64,
    resynchronised: AtomicU64,
    opened_for_a_moment: AtomicU64,
    unreachable: AtomicU64,
}

impl fmt::Debug for Notes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Notes").finish_non_exhaustive()
    }
}

impl Notes {
    /// Further notes are only counted.
    const KEPT_MAX: usize = 200;

    /// Notes that are also printed as they come.
    pub fn printing(print: impl Fn(&str) + Send + Sync + 'static) -> Self {
        Self { print: Some(Box::new(print)), ..Self::default() }
    }

    pub fn add(&self, line: String) {
        let mut lines = self.kept();
        if lines.len() >= Self::KEPT_MAX {
            self.suppressed.fetch_add(1, Ordering::Relaxed);
        } else {
            self.keep(&mut lines, line);
        }
    }

    /// Adds a note regardless of the limit.
    pub fn say(&self, line: String) {
        self.keep(&mut self.kept(), line);
    }

    fn keep(&self, lines: &mut Vec<String>, line: String) {
        let line = printable(line);
        if let Some(print) = &self.print {
            print(&line);
        }
        lines.push(line);
    }

    fn kept(&self) -> MutexGuard<'_, Vec<String>> {
        self.lines.lock().expect("the lock is not poisoned")
    }

    pub(crate) fn resynchronised(&self, market: &str, line: u64) {
        self.resynchronised.fetch_add(1, Ordering::Relaxed);
        self.add(format!("{market}: back in line with the recording at line {line}"));
    }

    pub(crate) fn opened_for_a_moment(&self) {
        self.opened_for_a_moment.fetch_add(1, Ordering::Relaxed);
    }

    pub fn unreachable(&self, levels: u64) {
        self.unreachable.fetch_add(levels, Ordering::Relaxed);
    }

    pub(crate) fn resynchronisations(&self) -> u64 {
        self.resynchronised.load(Ordering::Relaxed)
    }

    /// Adds notes that summarise the counters, and returns all notes.
    pub fn conclude(&self) -> Vec<String> {
        let counted = [
            (&self.suppressed, "further notes are not shown"),
            (
                &self.opened_for_a_moment,
                "times a suspended market was opened for a moment, because offers were recorded while it was suspended",
            ),
            (
                &self.unreachable,
                "levels shrank by trades behind a better price (matched across runners where it was recorded): cancelled",
            ),
        ];
        for (count, what) in counted {
            let count = count.swap(0, Ordering::Relaxed);
            if count > 0 {
                self.say(format!("{count} {what}"));
            }
        }
        self.kept().clone()
    }
}

/// Message counts by verdict.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    /// Messages of markets that were replayed, heartbeats included.
    pub messages: u64,
    /// Messages that changed no market; they count as reproduced.
    pub heartbeats: u64,
    /// Messages whose recorded book was crossed.
    pub crossed: u64,
    /// Messages after which the cluster's book was the recorded one.
    pub reproduced: u64,
    /// Messages that were not reproduced, by reason.
    pub unreproduced: BTreeMap<String, u64>,
}

impl Counts {
    pub fn add(&mut self, verdict: Verdict) {
        self.messages += 1;
        match verdict {
            Verdict::Reproduced => self.reproduced += 1,
            Verdict::Crossed => self.crossed += 1,
            Verdict::Unreproduced(why) => *self.unreproduced.entry(why).or_default() += 1,
        }
    }

    pub fn merge(&mut self, other: &Counts) {
        self.messages += other.messages;
        self.heartbeats += other.heartbeats;
        self.crossed += other.crossed;
        self.reproduced += other.reproduced;
        for (why, count) in &other.unreproduced {
            *self.unreproduced.entry(why.clone()).or_default() += count;
        }
    }

    /// The percentage of messages reproduced, excluding heartbeats and crossed books. Zero if there are no messages.
    pub fn percent(&self) -> f64 {
        self.percent_with(0)
    }

    /// Like [`Counts::percent`], with `lost` additional failures.
    fn percent_with(&self, lost: u64) -> f64 {
        match self.messages - self.heartbeats - self.crossed + lost {
            0 if self.messages == 0 => 0.0,
            0 => 100.0,
            checked => (self.reproduced - self.heartbeats) as f64 * 100.0 / checked as f64,
        }
    }
}

/// The results of one file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct FileReport {
    pub file: String,
    #[serde(flatten)]
    pub counts: Counts,
    pub markets: u64,
    /// Markets that were not replayed, and why.
    pub skipped: BTreeMap<String, String>,
    /// Messages that only changed markets that were not replayed.
    pub messages_skipped: u64,
    pub lines_unreadable: u64,
    /// Why the file could not be read to its end.
    pub error: Option<String>,
}

impl FileReport {
    /// Like [`Counts::percent`], counting unreadable lines as not reproduced.
    pub fn percent(&self) -> f64 {
        self.counts.percent_with(self.lines_unreadable)
    }
}

/// The whole replay: what `--json` prints.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Report {
    #[serde(flatten)]
    pub counts: Counts,
    pub orders: u64,
    pub fills: u64,
    pub orders_per_second: f64,
    /// Latency of place and cancel requests.
    pub p50_ms: f64,
    pub p99_ms: f64,
    /// The sum over all accounts of the cluster, in minor units.
    pub audit_sum: i128,
    pub conserved: bool,
    pub cancels: u64,
    pub resynchronised: u64,
    pub seconds: f64,
    pub files: Vec<FileReport>,
    /// Notes on what was skipped, voided, unreadable or resynchronised.
    pub notes: Vec<String>,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for file in &self.files {
            let Counts { messages, heartbeats, crossed, reproduced, .. } = file.counts;
            writeln!(f, "{}", file.file)?;
            if let Some(error) = &file.error {
                writeln!(f, "  could not be read{}: {error}", if messages > 0 { " to its end" } else { "" })?;
            }
            if file.markets > 0 {
                writeln!(
                    f,
                    "  {} messages changed {} markets: {} reproduced ({:.2} %), {crossed} crossed",
                    messages - heartbeats,
                    file.markets,
                    reproduced - heartbeats,
                    file.percent(),
                )?;
            }
            for (why, count) in &file.counts.unreproduced {
                writeln!(f, "  {count} not reproduced: {why}")?;
            }
            for (market, why) in &file.skipped {
                writeln!(f, "  market {} was skipped: {}", printable(market), printable(why))?;
            }
            if file.messages_skipped > 0 {
                writeln!(f, "  {} messages were about skipped markets only", file.messages_skipped)?;
            }
            if file.lines_unreadable > 0 {
                writeln!(f, "  {} lines could not be read, and count as not reproduced", file.lines_unreadable)?;
            }
        }
        // The figures below are meaningless if nothing was replayed.
        if self.conserved && self.files.iter().all(|file| file.markets == 0) {
            return Ok(());
        }
        writeln!(
            f,
            "{} orders, {} cancels, {} fills in {:.1} s: {:.0} orders/s, p50 {:.2} ms, p99 {:.2} ms",
            self.orders, self.cancels, self.fills, self.seconds, self.orders_per_second, self.p50_ms, self.p99_ms,
        )?;
        if self.resynchronised > 0 {
            writeln!(f, "{} times brought back in line", self.resynchronised)?;
        }
        let verdict = if self.conserved { "money is conserved" } else { "MONEY IS NOT CONSERVED" };
        write!(f, "audit: all accounts add up to {}, {verdict}", self.audit_sum)
    }
}

/// Percentage of the reproducible messages that a successful replay must reproduce.
const REPRODUCED_PERCENT_MIN: f64 = 99.0;

/// Decides whether a replay succeeded.
///
/// # Errors
/// Describes the first failed check.
pub fn verdict(report: &Report) -> Result<(), String> {
    if !report.conserved {
        return Err("Money is not conserved; see the audit.".into());
    }
    // A skipped market was read and reported, so it is not a failure.
    if let Some(file) = report.files.iter().find(|file| file.markets == 0 && file.skipped.is_empty()) {
        let unreadable = match (&file.error, file.lines_unreadable) {
            (Some(error), _) => return Err(format!("{} cannot be read: {error}.", file.file)),
            (None, 0) => String::new(),
            (None, lines) => format!(", and {lines} of its lines could not be read"),
        };
        return Err(format!("{} holds no message of a market{unreadable}.", file.file));
    }
    match report.files.iter().find(|file| file.markets > 0 && file.percent() < REPRODUCED_PERCENT_MIN) {
        Some(file) => {
            Err(format!("Less than {REPRODUCED_PERCENT_MIN} % of {} was reproduced; see the reasons above.", file.file))
        }
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn counters_are_summarised_once_even_beyond_the_note_limit() {
        let told: Arc<Mutex<Vec<String>>> = Arc::default();
        let heard = told.clone();
        let notes = Notes::printing(move |line| heard.lock().unwrap().push(line.to_owned()));
        (0..=Notes::KEPT_MAX).for_each(|n| notes.add(n.to_string()));
        notes.opened_for_a_moment();
        let lines = notes.conclude();
        let [.., last, first, second] = lines.as_slice() else { panic!("{lines:?}") };
        assert_eq!((last.as_str(), first.as_str()), ("199", "1 further notes are not shown"));
        assert!(second.starts_with("1 times a suspended market was opened"), "{second}");
        assert_eq!((&notes.conclude(), &*told.lock().unwrap()), (&lines, &lines));
    }
}
