//! Replays one recording: surveys it, drives each market in its own task at the recorded pace, and collects the
//! verdicts.

use std::{
    collections::{BTreeMap, VecDeque},
    io,
    path::Path,
    sync::Arc,
    time::Duration,
};

use tokio::{
    sync::mpsc,
    time::{Instant, sleep_until},
};
use tokio_util::task::AbortOnDropHandle;

use super::{
    caller::Caller,
    driver::MarketDriver,
    report::{FileReport, Notes, Verdict},
    run::{Progress, Speed},
    selection::Selection,
};
use crate::{
    client::ClientError,
    tools::recording::{
        json::{Object, objects},
        message::{MarketChange, Message},
        reader::Lines,
        source::Source,
        survey::{MarketSurvey, Survey},
    },
};

/// Messages queued per market before the reader blocks.
const QUEUE: usize = 256;
/// Limit on concurrent markets, unless more overlap in the recording. A node allows one client 1,024 feeds.
const MARKETS_MAX: usize = 1_000;
/// The reason reported for a message whose market task ended without a verdict.
const BROKEN_OFF: &str = "the market's replay broke off";

/// Replays a recording. Returns its report and the number of fills.
///
/// # Errors
/// If its first line cannot be read. A later read error ends the replay and goes into the report.
pub(super) async fn replay_surveyed(
    caller: &Arc<Caller>,
    source: &Source,
    survey: Survey,
    selection: &mut Selection<'_>,
    speed: Speed,
    notes: &Arc<Notes>,
    progress: &Progress<'_>,
) -> io::Result<(FileReport, u64)> {
    let name = source.to_string();
    let path = Path::new(&name);
    let mut lines = Lines::open(source)?;
    let mut report =
        FileReport { file: name.clone(), lines_unreadable: survey.unreadable_total, ..FileReport::default() };
    for note in survey.skipped_lines() {
        notes.add(format!("{name}: {note}"));
    }
    if let Some(line) = survey.cut_off {
        notes.add(format!("{name}: line {line} is cut off, and with it the recording"));
        report.error = Some(format!("line {line} is cut off"));
    }
    let skipped = selection.skipped_markets(&name, &survey);
    let mut markets = Markets::new(survey, skipped, caller, notes);
    let mut pace = Pace::new(speed);
    loop {
        let before = lines.number();
        let line = match lines.next_line() {
            Ok(Some(line)) => line,
            Ok(None) => break,
            Err(error) if before == 0 => return Err(error),
            Err(error) => {
                notes.add(format!("{name}: cannot be read beyond line {before}: {error}"));
                report.error = Some(error.to_string());
                break;
            }
        };
        let messages: Vec<Message> = objects(line).filter_map(message).collect();
        for message in messages {
            pace.wait_for(message.published).await;
            markets.follow(lines.number(), message).await;
        }
        progress(path, lines.progress_permille());
    }
    let fills = markets.finish(&mut report).await;
    progress(path, 1000);
    Ok((report, fills))
}

fn message<E>(object: Result<Object, E>) -> Option<Message> {
    match object {
        Ok(Object::Message(message)) => Some(message),
        Ok(Object::Other(_)) | Err(_) => None,
    }
}

/// The markets of a recording while it is replayed.
struct Markets<'a> {
    caller: &'a Arc<Caller>,
    notes: &'a Arc<Notes>,
    /// Markets whose first message has not been read yet.
    not_started: BTreeMap<String, MarketSurvey>,
    skipped: BTreeMap<String, String>,
    messages_skipped: u64,
    /// Number of messages read so far.
    read: u64,
    heartbeats: u64,
    /// Number of markets started.
    begun: u64,
    tasks: BTreeMap<String, MarketTask>,
    /// Tasks that have been sent their last message.
    ending: VecDeque<AbortOnDropHandle<u64>>,
    fills: u64,
    checked: Vec<Checked>,
    verdict_to: mpsc::UnboundedSender<(u64, Verdict)>,
    verdicts: mpsc::UnboundedReceiver<(u64, Verdict)>,
}

/// A message's verdict so far, across its markets.
struct Checked {
    worst: Verdict,
    /// Number of markets whose verdict is outstanding.
    awaited: usize,
}

/// One message's changes to one market.
struct Job {
    message: u64,
    line: u64,
    changes: Vec<MarketChange>,
}

struct MarketTask {
    /// Dropping this lets the task finish and close its feed.
    jobs: mpsc::Sender<Job>,
    last_message: u64,
    /// Aborted on drop: a cancelled replay must neither void its market nor keep connections.
    task: AbortOnDropHandle<u64>,
}

impl<'a> Markets<'a> {
    fn new(survey: Survey, skipped: BTreeMap<String, String>, caller: &'a Arc<Caller>, notes: &'a Arc<Notes>) -> Self {
        let (verdict_to, verdicts) = mpsc::unbounded_channel();
        Self {
            caller,
            notes,
            not_started: survey.markets,
            skipped,
            messages_skipped: 0,
            read: 0,
            heartbeats: 0,
            begun: 0,
            tasks: BTreeMap::new(),
            ending: VecDeque::new(),
            fills: 0,
            checked: Vec::new(),
            verdict_to,
            verdicts,
        }
    }

    /// Hands a message to the markets that it changes.
    async fn follow(&mut self, line: u64, message: Message) {
        self.read += 1;
        let heartbeat = message.changes.is_empty();
        // A market may occur several times in one message.
        let mut by_market: BTreeMap<String, Vec<MarketChange>> = BTreeMap::new();
        for change in message.changes {
            if !self.skipped.contains_key(&change.market) {
                by_market.entry(change.market.clone()).or_default().push(change);
            }
        }
        if by_market.is_empty() && !heartbeat {
            self.messages_skipped += 1;
            return;
        }
        let number = self.checked.len() as u64;
        self.heartbeats += u64::from(heartbeat);
        self.checked.push(Checked { worst: Verdict::Reproduced, awaited: by_market.len() });
        for (name, changes) in by_market {
            if let Some(market) = self.not_started.remove(&name) {
                self.begin(&name, market).await;
            }
            let Some(market) = self.tasks.get(&name) else { continue };
            // If the task has died, its verdict stays outstanding and is reported as `BROKEN_OFF`.
            let _ = market.jobs.send(Job { message: number, line, changes }).await;
            if market.last_message == self.read {
                self.ending.extend(self.tasks.remove(&name).map(|market| market.task));
            }
        }
        self.collect_verdicts();
    }

    async fn begin(&mut self, name: &str, market: MarketSurvey) {
        while self.tasks.len() + self.ending.len() >= MARKETS_MAX
            && let Some(task) = self.ending.pop_front()
        {
            self.end(task).await;
        }
        let task = start(name, market, self.caller.clone(), self.notes.clone(), self.verdict_to.clone());
        self.tasks.insert(name.to_owned(), task);
        self.begun += 1;
    }

    /// Waits for a market's task to finish.
    async fn end(&mut self, task: AbortOnDropHandle<u64>) {
        match task.await {
            Ok(fills) => self.fills += fills,
            Err(error) => self.notes.add(format!("a market's replay broke off: {error}")),
        }
    }

    /// Collects the verdicts that have arrived.
    fn collect_verdicts(&mut self) {
        while let Ok((message, verdict)) = self.verdicts.try_recv() {
            let known = &mut self.checked[message as usize];
            known.awaited -= 1;
            if known.worst < verdict {
                known.worst = verdict;
            }
        }
    }

    /// Waits for all markets and fills in the report. Returns the number of fills.
    async fn finish(mut self, report: &mut FileReport) -> u64 {
        // Tasks remain only if this pass ended earlier than the survey.
        self.ending.extend(std::mem::take(&mut self.tasks).into_values().map(|market| market.task));
        while let Some(task) = self.ending.pop_front() {
            self.end(task).await;
        }
        self.collect_verdicts();
        for Checked { worst, awaited } in self.checked {
            report.counts.add(if awaited == 0 { worst } else { Verdict::Unreproduced(BROKEN_OFF.into()) });
        }
        (report.counts.heartbeats, report.markets) = (self.heartbeats, self.begun);
        (report.skipped, report.messages_skipped) = (self.skipped, self.messages_skipped);
        self.fills
    }
}

fn start(
    name: &str,
    survey: MarketSurvey,
    caller: Arc<Caller>,
    notes: Arc<Notes>,
    verdicts: mpsc::UnboundedSender<(u64, Verdict)>,
) -> MarketTask {
    let (jobs, queue) = mpsc::channel(QUEUE);
    let (name, last_message) = (name.to_owned(), survey.last_message);
    let task = AbortOnDropHandle::new(tokio::spawn(async move {
        match drive(&name, &survey, caller, notes.clone(), queue, verdicts).await {
            Ok(fills) => fills,
            Err(error) => {
                notes.add(format!("{name}: {error}"));
                0
            }
        }
    }));
    MarketTask { jobs, last_message, task }
}

async fn drive(
    name: &str,
    survey: &MarketSurvey,
    caller: Arc<Caller>,
    notes: Arc<Notes>,
    mut queue: mpsc::Receiver<Job>,
    verdicts: mpsc::UnboundedSender<(u64, Verdict)>,
) -> Result<u64, ClientError> {
    let mut driver = match MarketDriver::create(name, survey, caller, notes, verdicts.clone()).await {
        Ok(driver) => driver,
        Err(error) => {
            while let Some(job) = queue.recv().await {
                let why = format!("the market could not be created: {error}");
                let _ = verdicts.send((job.message, Verdict::Unreproduced(why)));
            }
            return Err(error);
        }
    };
    loop {
        let job = tokio::select! {
            biased;
            job = queue.recv() => job,
            () = driver.listen() => None,
        };
        let Some(job) = job else { break };
        driver.follow(job.message, job.line, &job.changes).await;
    }
    driver.finish().await?;
    Ok(driver.fills())
}

/// Delays messages to match their recorded timing.
struct Pace {
    speed: Speed,
    /// Recorded and real time of the first message.
    origin: Option<(u64, Instant)>,
}

impl Pace {
    fn new(speed: Speed) -> Self {
        Self { speed, origin: None }
    }

    async fn wait_for(&mut self, published: u64) {
        let Speed::Times(times) = self.speed else { return };
        let (first, started) = *self.origin.get_or_insert_with(|| (published, Instant::now()));
        let elapsed = Duration::from_millis(published.saturating_sub(first)).div_f64(times);
        sleep_until(started + elapsed).await;
    }
}
