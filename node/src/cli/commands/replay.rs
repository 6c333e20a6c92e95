//! `stakehold replay`: replays recorded markets against a cluster, or generates a synthetic recording.

pub(super) mod safeguards;

use std::{
    collections::BTreeSet,
    io::{self, BufWriter, IsTerminal as _, Write as _},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use clap::Args;
use futures::FutureExt as _;
use indicatif::{ProgressBar, ProgressStyle};
use stakehold_actors::api::{Request, Response};
use stakehold_raft::{Cells, Grouping, seam::Entropy as _};
use tokio::time::timeout;

use super::ctl;
#[doc(inline)]
pub use crate::tools::replay::report::verdict;
use crate::{
    cli::print,
    client::{
        Client, ClientError, HttpClient, Target,
        cluster::{Exchange, Nodes, is_transient},
        target::data_dir,
    },
    sys::{files, signals, world::SystemEntropy},
    tools::{
        harness::{Cluster, Layout},
        recording::{
            find::{Input, STDIN, find},
            generate::{Shape, generate},
        },
        replay::{
            play_money::{PlayMoney, Withdrawal},
            report::{Notes, Report},
            run::{Speed, run_inputs},
        },
    },
};

/// Cell count for three nodes on one machine. More cells mean smaller batches and more cross-cell fundings: on two
/// cores, 64 clients place 1.1 to 1.4 times as many bets with 2 cells as with 4, and 1.4 times as many with 4 as with
/// 16. A single cell would never exercise cross-cell transfers.
pub(crate) const FEW_CELLS: u16 = 2;
/// Longer than three consecutive connection timeouts.
const PROBE_TIMEOUT: Duration = Duration::from_secs(20);

/// Replay recorded markets, and compare the cluster's book with the recording after every message.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Recordings use the exchange-stream format: one JSON `mcm` message per line, or a JSON array of them, for one or \
more markets. They may be compressed (gzip, bzip2, xz) and inside archives (tar, zip) or directories. The replay \
creates each market, trades it from accounts that it creates and funds, and settles it with the recorded result. \
If only the best offers were recorded, they form the whole book. Other files, unsupported kinds of market and \
exact duplicates of a market are reported and skipped.

At the end, also after an error or Ctrl-C, the replay voids its unsettled markets and withdraws its play \
money. Its accounts, its markets and the commission stay; use --embedded to leave nothing.

Examples:
  stakehold replay --embedded recording.bz2
  stakehold replay --target http://127.0.0.1:8081 --speed 60 market-1 market-2
  stakehold replay --generate 7 > recording
  stakehold replay --generate 7 | stakehold replay --embedded -

Exit codes:
  0  success, even if markets were skipped or a damaged file was replayed only up to the damage
  1  less than 99 % of a file reproduced (counting messages that change a market and unreadable
     lines), a file with no readable market, money not conserved, an incomplete withdrawal,
     or another failure
  2  usage error")]
pub struct ReplayArgs {
    /// Recordings, archives or directories, replayed one after the other; `-` is standard input.
    #[arg(value_name = "FILE", required_unless_present = "generate")]
    pub files: Vec<PathBuf>,
    /// URL of a node. Defaults to STAKEHOLD_URL, then to the local `dev` cluster. Repeat for each node, so that books
    /// are read back from a node that does not lead the market.
    #[arg(long, value_name = "URL", conflicts_with = "embedded")]
    pub target: Vec<String>,
    /// Data directory of a `dev` cluster. Defaults to STAKEHOLD_DATA, then to ./stakehold-data.
    #[arg(long, value_name = "DIR", conflicts_with = "embedded")]
    pub data: Option<PathBuf>,
    /// Start a temporary cluster of three processes.
    #[arg(long)]
    pub embedded: bool,
    /// Multiple of real time, or `max` for as fast as the cluster responds.
    #[arg(long, value_name = "N|max", default_value = "max")]
    pub speed: Speed,
    /// Print the result as one JSON object.
    #[arg(long)]
    pub json: bool,
    /// Use the cluster without asking, even if it has staff, registration or a payment provider.
    #[arg(long, short)]
    pub yes: bool,
    /// Instead of replaying, write a recording made from this seed to standard output.
    #[arg(long, value_name = "SEED", conflicts_with_all = ["files", "target", "data", "embedded", "json"])]
    pub generate: Option<u64>,
    /// Number of messages to generate.
    #[arg(long, default_value_t = 1_000, requires = "generate")]
    pub messages: u32,
    /// Number of markets to generate.
    #[arg(long, default_value_t = 2, requires = "generate")]
    pub markets: u32,
    /// Number of runners per generated market.
    #[arg(long, default_value_t = 6, requires = "generate")]
    pub runners: u32,
    /// Generate only the best three offers on each side.
    #[arg(long, requires = "generate")]
    pub best_only: bool,
}

/// Replays or generates a recording.
///
/// # Errors
/// If the run fails, is interrupted or does not pass its final checks.
pub async fn run(args: &ReplayArgs) -> Result<(), String> {
    if let Some(seed) = args.generate {
        let ReplayArgs { messages, markets, runners, best_only, .. } = *args;
        let shape = Shape { seed, messages, markets, runners, best_only };
        let mut output = BufWriter::new(std::io::stdout().lock());
        return match generate(shape, &mut output).and_then(|()| output.flush()) {
            // The reader closed the pipe, as `head` does.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            written => written.map_err(|error| format!("The recording cannot be written: {error}.")),
        };
    }
    let (replayed, withdrawal) = match prepare(args).await {
        Ok((nodes, inputs)) => replay_and_withdraw(nodes, inputs, args.speed).await?,
        Err(error) => (Err(error), None),
    };
    let report = match replayed {
        Ok(report) => report,
        Err(error) => {
            // Best effort: also report the error in the JSON output.
            if args.json {
                let _ = print(ctl::failure(&error));
            }
            return Err(error.to_string());
        }
    };
    if args.json {
        print(safeguards::json(&report, withdrawal.as_ref())?)?;
    } else {
        print(report.to_string().trim_end())?;
    }
    verdict(&report).and(safeguards::check_withdrawn(withdrawal.as_ref()))
}

/// Finds the cluster, unless it is embedded, and the recordings. This can block on a terminal or a pipe and changes
/// nothing, so it runs while Ctrl-C still ends the process.
async fn prepare(args: &ReplayArgs) -> Result<(Option<Arc<Nodes>>, Vec<Input>), ClientError> {
    args.files.iter().try_for_each(|file| check(file)).map_err(ClientError::Setup)?;
    let from_stdin = args.files.iter().filter(|file| *file == Path::new(STDIN)).count();
    if from_stdin > 1 {
        return Err(ClientError::Setup("Standard input can be read only once; give `-` once.".into()));
    }
    if args.embedded {
        return Ok((None, find(&args.files)));
    }
    let target = find_cluster(args.target.first().map(String::as_str), args.data.as_deref()).await?;
    if args.target.is_empty() && args.data.is_none() {
        safeguards::confirm(&target, args.yes, from_stdin > 0).map_err(ClientError::Setup)?;
    }
    safeguards::refuse_production(&HttpClient::new(&target)?, args.yes).await?;
    Ok((Some(find_nodes(&args.target, args.data.as_deref()).await?), find(&args.files)))
}

/// Without `nodes` it starts an embedded cluster, which is deleted with its money. The outer error is an interruption.
async fn replay_and_withdraw(
    nodes: Option<Arc<Nodes>>,
    inputs: Vec<Input>,
    speed: Speed,
) -> Result<(Result<Report, ClientError>, Option<Withdrawal>), String> {
    let Some(nodes) = nodes else {
        let replay = async {
            let cluster = embedded(FEW_CELLS).await.map_err(ClientError::Setup)?;
            let nodes = nodes_of(&cluster.target())?;
            replay_with(&nodes, nodes.clone(), inputs, speed).await
        };
        return Ok((until_asked_to_leave(replay.map(Ok)).await?, None));
    };
    let money = PlayMoney::new(nodes.clone());
    let replayed = until_asked_to_leave(replay_with(&nodes, money.clone(), inputs, speed).map(Ok)).await;
    let withdrawal = safeguards::withdraw(&money).await;
    Ok((replayed?, Some(withdrawal)))
}

/// Uses QUIC if the CA and a QUIC address are known, otherwise HTTP.
fn nodes_of(target: &Target) -> Result<Arc<Nodes>, ClientError> {
    let native = target.ca_pem.is_some() && (target.quic.is_some() || !target.nodes.is_empty());
    Nodes::new(target, native)
}

/// Clients for the given URLs. With at most one URL, [`find_cluster`] discovers the nodes.
async fn find_nodes(urls: &[String], data: Option<&Path>) -> Result<Arc<Nodes>, ClientError> {
    if urls.len() < 2 {
        return nodes_of(&find_cluster(urls.first().map(String::as_str), data).await?);
    }
    let (mut found, mut clusters) = (Vec::new(), BTreeSet::new());
    for url in urls {
        let target = find_cluster(Some(url), data).await?;
        if let Ok(Response::Status(status)) = Client::http(&target)?.call(Request::Status).await {
            clusters.insert(status.cluster);
        }
        found.push(target);
    }
    if clusters.len() > 1 {
        return Err(ClientError::Setup("These nodes belong to different clusters; name those of one.".into()));
    }
    // The `info.json` of `dev` lists all nodes.
    match found.iter().find(|target| !target.nodes.is_empty()) {
        Some(target) => nodes_of(target),
        None => Nodes::by_url(&found),
    }
}

/// Checks that a recording is readable, before a cluster is started for it.
///
/// # Errors
/// If it is missing or unreadable.
pub fn check(file: &Path) -> Result<(), String> {
    if file == Path::new(STDIN) {
        return Ok(());
    }
    // Opening and closing a named pipe would end its writer.
    let readable = file
        .metadata()
        .and_then(|found| if found.is_file() || found.is_dir() { files::check_readable(file) } else { Ok(()) });
    readable.map_err(|error| format!("{} cannot be read: {error}.", file.display()))
}

/// Runs [`Target::discover`] and probes the result, so that callers do not keep retrying an absent cluster.
///
/// # Errors
/// If no cluster is configured, no node is reachable, or the token is rejected.
pub(crate) async fn find_cluster(target: Option<&str>, data: Option<&Path>) -> Result<Target, ClientError> {
    let found = Target::discover(target, data)?;
    // Probe over HTTP, because a closed TCP port fails immediately.
    let nodes = Nodes::new(&found, false)?;
    match timeout(PROBE_TIMEOUT, nodes.call(Request::Status)).await {
        Ok(Err(error)) if matches!(error, ClientError::Unreachable { .. }) || !is_transient(&error) => {
            Err(found.explain(error, &data.map_or_else(data_dir, Path::to_owned)))
        }
        // The cluster may be busy or slow; the caller retries those errors.
        _ => Ok(found),
    }
}

/// Replays files against a cluster, with a progress bar on a terminal. Used by `dev --replay`.
///
/// # Errors
/// When the cluster cannot be reached.
pub(crate) async fn replay_at(target: &Target, files: &[PathBuf], speed: Speed) -> Result<Report, ClientError> {
    let nodes = nodes_of(target)?;
    // On a thread of its own: reading a pipe or unpacking an archive must not delay the caller's signal handling.
    let ((found, inputs), files) = (tokio::sync::oneshot::channel(), files.to_vec());
    std::thread::spawn(move || drop(found.send(find(&files))));
    let inputs = inputs.await.map_err(|_| ClientError::Setup("The recordings could not be listed.".into()))?;
    replay_with(&nodes, nodes.clone(), inputs, speed).await
}

/// Requests go through `exchange`, which is `nodes` or a wrapper around them.
async fn replay_with(
    nodes: &Nodes,
    exchange: Arc<dyn Exchange>,
    inputs: Vec<Input>,
    speed: Speed,
) -> Result<Report, ClientError> {
    let bar = progress_bar();
    let printer = bar.clone();
    let notes = Arc::new(Notes::printing(move |line| match printer.is_hidden() {
        true => safeguards::say(line),
        false => printer.println(line),
    }));
    let progress = |file: &Path, permille: u64| {
        bar.set_message(file.file_name().unwrap_or_default().to_string_lossy().into_owned());
        bar.set_position(permille);
    };
    let mut report = run_inputs(exchange, run_number(), inputs, speed, notes.clone(), &progress).await;
    let of_leaders = nodes.feeds_of_leaders();
    if let Ok(report) = &mut report
        && of_leaders > 0
    {
        notes.say(format!(
            "{of_leaders} feeds came from the node that leads their market, because no other was to be had: \
             name more nodes, each with a --target of its own"
        ));
        report.notes = notes.conclude();
    }
    bar.finish_and_clear();
    report
}

/// Runs `work` until it completes or a shutdown signal arrives. The signal drops it, which cleans up what it started.
///
/// # Errors
/// If `work` fails or is interrupted.
pub(crate) async fn until_asked_to_leave<T>(work: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    let leave = signals::leave().map_err(|error| format!("Signals cannot be handled: {error}."))?;
    tokio::select! {
        result = work => result,
        () = leave.asked() => Err("Stopped before the end.".into()),
    }
}

/// Starts a temporary cluster of three processes of the current executable.
///
/// # Errors
/// If `cells` is invalid or the cluster does not start.
pub async fn embedded(cells: u16) -> Result<Cluster, String> {
    embedded_with(3, cells, None, &[]).await
}

pub(super) async fn embedded_with(
    nodes: u16,
    cells: u16,
    groups: Option<u16>,
    settings: &[(&str, &str)],
) -> Result<Cluster, String> {
    let valid = Cells::new(cells).map_err(|error| format!("--cells: {error}."))?;
    if let Some(groups) = groups {
        Grouping::new(valid, groups).map_err(|error| format!("--groups: {error}."))?;
    }
    let program = std::env::current_exe().map_err(|error| format!("This program's own file is not known: {error}."))?;
    let layout = Layout { nodes: nodes.into(), cells: Some(cells), groups };
    Cluster::start_with_layout(&program, layout, settings).await.map_err(|error| error.to_string())
}

/// The accounts that `replay` and `bench` derive from a [`run_number`] have at least this number.
pub(crate) const RUN_ACCOUNTS_MIN: u64 = 1 << 48;

/// A run id below 2^42. It is random, so that concurrent runs do not share accounts.
pub(crate) fn run_number() -> u64 {
    (1 << 41) + SystemEntropy.next_u64() % (1 << 41)
}

/// A progress bar that is hidden unless standard error is a terminal.
pub(crate) fn progress_bar() -> ProgressBar {
    if !std::io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let bar = ProgressBar::new(1000);
    if let Ok(style) = ProgressStyle::with_template("{msg:30!} {wide_bar} {percent:>3} % {elapsed}") {
        bar.set_style(style);
    }
    bar
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tools::replay::report::FileReport;

    #[test]
    fn a_directory_and_standard_input_pass_the_check_and_a_missing_file_does_not() {
        let directory = tempfile::tempdir().unwrap();
        assert_eq!((check(directory.path()), check(Path::new("-"))), (Ok(()), Ok(())));
        assert!(check(&directory.path().join("missing")).unwrap_err().contains("missing cannot be read"));
    }

    #[test]
    fn a_file_with_nothing_to_replay_fails() {
        let of = |file| Report { conserved: true, files: vec![file], ..Report::default() };
        let empty = FileReport { file: "f".into(), lines_unreadable: 2, ..FileReport::default() };
        let says = "f holds no message of a market, and 2 of its lines could not be read.";
        assert_eq!(verdict(&of(empty.clone())), Err(says.into()));
        let told = of(empty.clone()).to_string();
        assert!(!told.contains("orders") && !told.contains("audit"), "{told}");
        let damaged = FileReport { error: Some("it is a directory".into()), ..empty };
        assert_eq!(verdict(&of(damaged)), Err("f cannot be read: it is a directory.".into()));
    }

    #[test]
    fn a_file_is_reproduced_when_nearly_all_changes_are() {
        let of = |file| Report { conserved: true, files: vec![file], ..Report::default() };
        let error = Some("damaged later".into());
        let mut full = FileReport { file: "f".into(), markets: 1, error, ..FileReport::default() };
        (full.counts.messages, full.counts.reproduced) = (300, 300);
        assert_eq!(verdict(&of(full.clone())), Ok(()));
        let too_little: Result<(), String> = Err("Less than 99 % of f was reproduced; see the reasons above.".into());
        assert_eq!(verdict(&of(FileReport { lines_unreadable: 4, ..full.clone() })), too_little);
        full.counts.messages = 302;
        assert_eq!(verdict(&of(full.clone())), Ok(()));
        // Heartbeats change nothing, so they do not count as reproduced.
        full.counts.heartbeats = 200;
        assert_eq!(verdict(&of(full)), too_little);
    }

    #[test]
    fn a_file_of_unsupported_markets_succeeds() {
        let skipped = [("1.1".into(), "it is an each-way market".into())].into();
        let file = FileReport { file: "f".into(), messages_skipped: 2, skipped, ..FileReport::default() };
        let report = Report { conserved: true, files: vec![file], ..Report::default() };
        assert_eq!(verdict(&report), Ok(()));
        let told = report.to_string();
        assert!(told.contains("1.1 was skipped: it is an each-way market") && !told.contains("0.00 %"), "{told}");
    }
}
