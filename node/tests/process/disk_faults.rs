//! Disk faults under running nodes, with real processes and file systems and no hooks in the program.
//!
//! - A full disk is a small tmpfs, so the test needs permission to mount.
//! - A failing or slow fsync comes from an `LD_PRELOAD` shim, which a flag file enables for one node.
//! - A cluster-wide power cut shuts down a loop-mounted ext4 without flushing its journal, losing all unsynced data.
//!
//! `disks.rs` covers damage that a node finds at start-up.
#![cfg(target_os = "linux")]

use std::{
    fs, io,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::Command,
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
    time::Duration,
};

use crate::support::two_runners;
use stakehold::client::{Client, ClientError, Target};
use stakehold_actors::{
    api::{ApiError, CancelOrder, ClusterStatus, NewOrder, Request, Response, WhichOrder},
    domain::types::{AccountId, MarketId, Minor, OrderId, Reference, RunnerId, Side},
};
use stakehold_tools::tools::harness::{Cluster, HarnessError};
use tokio::time::{Instant, sleep, timeout};

use crate::support::{machine, metrics, program};

const LIVENESS: Duration = Duration::from_secs(60);
fn client(target: &Target, node: usize) -> Client {
    let target = Target { http: target.nodes[node].http.clone(), ..target.clone() };
    Client::http(&target).expect("a valid address")
}

fn reference(text: &str) -> Reference {
    Reference::new(text).expect("short visible ASCII")
}

/// Retries a request until it succeeds.
async fn call_with_retries(client: &Client, request: Request) -> Response {
    let started = Instant::now();
    loop {
        match timeout(Duration::from_secs(5), client.call(request.clone())).await {
            Ok(Ok(response)) => return response,
            other if started.elapsed() > LIVENESS => panic!("{request:?}: {other:?}"),
            _ => sleep(Duration::from_millis(20)).await,
        }
    }
}

/// Creates accounts 1 to `accounts` with 10,000.00 each, and an open market.
async fn found(client: &Client, accounts: u64) -> MarketId {
    for account in (1..=accounts).map(AccountId) {
        call_with_retries(client, Request::CreateAccount { account, name: format!("account {account}") }).await;
        call_with_retries(
            client,
            Request::Deposit { account, amount: Minor(1_000_000), reference: reference("first") },
        )
        .await;
    }
    let definition = two_runners("The Platter Plate");
    let create = Request::CreateMarket { definition: Box::new(definition), reference: reference("market") };
    let Response::Market(view) = call_with_retries(client, create).await else { panic!("no market") };
    call_with_retries(client, Request::OpenMarket { market: view.summary.market }).await;
    view.summary.market
}

/// A bet that never matches, since all are backs.
fn bet(account: u64, market: MarketId, name: &str) -> Request {
    let order = NewOrder::plain(RunnerId(1), Side::Back, 300, Minor(100));
    Request::Place { account: AccountId(account), market, reference: reference(name), orders: vec![order] }
}

fn placed(response: Response) -> OrderId {
    match response {
        Response::Placed { reports, .. } => reports[0].outcome.as_ref().unwrap_or_else(|no| panic!("{no:?}")).order,
        other => panic!("a bet was answered with {other:?}"),
    }
}

/// Lists the account's orders in the market.
async fn orders(client: &Client, account: u64, market: MarketId) -> Vec<OrderId> {
    match call_with_retries(client, Request::ListOrders { account: AccountId(account), market: Some(market) }).await {
        Response::Orders(orders) => orders.iter().map(|order| order.order).collect(),
        other => panic!("{other:?}"),
    }
}

async fn conserved(client: &Client, paid_in: i128) {
    match call_with_retries(client, Request::Audit).await {
        Response::Audit(view) => assert!(view.conserved && view.sum == 0 && view.external == paid_in, "{view:?}"),
        other => panic!("{other:?}"),
    }
}

async fn status(client: &Client) -> ClusterStatus {
    match call_with_retries(client, Request::Status).await {
        Response::Status(status) => *status,
        other => panic!("{other:?}"),
    }
}

fn run(command: &mut Command) -> Result<(), String> {
    let output = command.output().map_err(|error| format!("{command:?}: {error}"))?;
    let said = String::from_utf8_lossy(&output.stderr);
    if output.status.success() { Ok(()) } else { Err(format!("{command:?}: {}", said.trim())) }
}

/// A mounted file system. Dropping it unmounts it, even if it is in use.
struct Mount(PathBuf);

impl Mount {
    fn tmpfs(at: &Path, size: &str) -> Result<Self, String> {
        let size = format!("size={size}");
        run(Command::new("mount").args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(at))?;
        Ok(Self(at.to_owned()))
    }

    /// Mounts an ext4 image.
    fn image(at: &Path, file: &Path) -> Result<Self, String> {
        run(Command::new("mount").args(["-o", "loop"]).arg(file).arg(at))?;
        Ok(Self(at.to_owned()))
    }

    /// Moves the directory's contents onto the file system that `mount` puts there. If mounting fails, reports the test
    /// as skipped and returns `None`.
    fn under(at: &Path, what: &str, mount: impl FnOnce() -> Result<Self, String>) -> Option<Self> {
        let aside = at.with_extension("aside");
        fs::rename(at, &aside).expect("it can be moved");
        fs::create_dir(at).expect("it was moved away");
        match mount() {
            Ok(mount) => {
                let copied = run(Command::new("cp").arg("-a").arg(aside.join(".")).arg(at));
                copied.and_then(|()| run(Command::new("sync").arg("-f").arg(at))).unwrap_or_else(|why| panic!("{why}"));
                Some(mount)
            }
            Err(why) => {
                use io::Write as _;
                // Not `eprintln!`, which the test runner hides for a passing test.
                let _ = writeln!(io::stderr(), "Skipped, not tested: {what}; nothing can be mounted here ({why}).");
                None
            }
        }
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        // Best effort, and lazy because the node may still be running.
        let _ = run(Command::new("umount").arg("-l").arg(&self.0));
    }
}

/// Writes until the disk is completely full.
fn fill(path: &Path) {
    use io::Write as _;
    let mut file = fs::File::create(path).expect("the file can be created");
    for size in [64 << 10, 4 << 10, 1] {
        let chunk = vec![0xaa; size];
        loop {
            match file.write_all(&chunk) {
                Ok(()) => {}
                Err(error) if error.kind() == io::ErrorKind::StorageFull => break,
                Err(error) => panic!("{}: {error}", path.display()),
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_disk_refuses_bets_until_space_is_freed() {
    machine::take();
    let settings = [("WAL_SEGMENT_BYTES", "1048576"), ("WAL_RESERVE_BYTES", "3145728")];
    let mut cluster = Cluster::start(program(), 1, &settings).await.unwrap_or_else(|error| panic!("{error}"));
    assert!(cluster.stop(0).await, "it stops by itself when asked");
    let data = cluster.data(0);
    let Some(_mount) = Mount::under(&data, "a full disk", || Mount::tmpfs(&data, "24m")) else { return };
    cluster.launch(0).unwrap_or_else(|error| panic!("{error}"));
    cluster.wait_ready(0).await.unwrap_or_else(|error| panic!("{error}"));
    let target = cluster.target();
    let client = client(&target, 0);
    let market = found(&client, 2).await;
    let mut acknowledged = vec![placed(call_with_retries(&client, bet(1, market, "with-room")).await)];

    let filler = data.join("filler");
    fill(&filler);
    let started = Instant::now();
    let refused = loop {
        assert!(started.elapsed() < LIVENESS, "{} bets, and the full disk is not noticed", acknowledged.len());
        let name = format!("bet-{}", acknowledged.len());
        match client.call(bet(1, market, &name)).await {
            Ok(response) => acknowledged.push(placed(response)),
            Err(ClientError::Api(error @ ApiError::DiskFull { .. })) => {
                let said = error.to_string();
                assert!(said.contains("disk") && said.contains("full") && said.contains("make room"), "{said}");
                break name;
            }
            Err(error) => panic!("{name}: {error:?}"),
        }
    };
    println!("{} bets were taken before the disk was full", acknowledged.len());

    // `ctl`, the status and the metrics report the full disk, and the node stays ready.
    let mut ctl = Command::new(program());
    ctl.args(["ctl", "orders", "place", &market.to_string(), "--account", "1", "--runner", "1"]);
    ctl.args(["--back", "1.00", "--price", "3.00"]).env("STAKEHOLD_URL", &target.http);
    let output =
        ctl.env("STAKEHOLD_TOKEN", target.token.as_deref().expect("the operator's token")).output().expect("it runs");
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(!output.status.success() && said.contains("disk") && said.contains("is full"), "{output:?}");
    let note = status(&client).await.nodes[0].note.clone().unwrap_or_default();
    assert!(note.contains("disk is full"), "the node's note says {note:?}");
    assert!(metrics::of(&target.http).await.contains("stakehold_trouble{kind=\"disk_full\"} 1"));
    cluster.wait_ready(0).await.unwrap_or_else(|error| panic!("{error}"));

    // Cancels, reads, deposits and audits still work.
    let first = CancelOrder { which: WhichOrder::Id(acknowledged[0]), reduction: None };
    match client.call(Request::Cancel { account: AccountId(1), market, orders: vec![first] }).await {
        Ok(Response::Cancelled { reports, .. }) => assert_eq!(reports[0].outcome, Ok(Minor(100)), "{reports:?}"),
        other => panic!("a cancel on a full disk: {other:?}"),
    }
    match client.call(Request::ListOrders { account: AccountId(1), market: Some(market) }).await {
        Ok(Response::Orders(orders)) => {
            assert!(acknowledged[1..].iter().all(|known| orders.iter().any(|order| order.order == *known)));
        }
        other => panic!("a read on a full disk: {other:?}"),
    }
    let deposit =
        Request::Deposit { account: AccountId(2), amount: Minor(500), reference: reference("on-a-full-disk") };
    assert!(matches!(client.call(deposit).await, Ok(Response::Wallet(_))), "money still comes in");
    conserved(&client, 2_000_500).await;
    let again = client.call(bet(2, market, "still-full")).await;
    assert!(matches!(again, Err(ClientError::Api(ApiError::DiskFull { .. }))), "{again:?}");

    // Once space is freed, the node recovers by itself and accepts the refused bet.
    fs::remove_file(&filler).expect("it is there");
    acknowledged.push(placed(call_with_retries(&client, bet(1, market, &refused)).await));
    for n in 0..20 {
        acknowledged.push(placed(call_with_retries(&client, bet(2, market, &format!("after-{n}"))).await));
    }
    assert_eq!(status(&client).await.nodes[0].note, None, "nothing is wrong any more");

    // Everything acknowledged survives a kill.
    cluster.kill(0);
    cluster.launch(0).unwrap_or_else(|error| panic!("{error}"));
    cluster.wait_ready(0).await.unwrap_or_else(|error| panic!("{error}"));
    let found = [orders(&client, 1, market).await, orders(&client, 2, market).await].concat();
    assert!(acknowledged[1..].iter().all(|known| found.contains(known)), "an acknowledged bet is lost");
    conserved(&client, 2_000_500).await;
}

/// Compiles C with the compiler that the program's dependencies already need.
fn compile(source: &str, options: &[&str], to: &Path) {
    let file = to.with_extension("c");
    fs::write(&file, source).expect("it can be written");
    let cc = std::env::var_os("CC").unwrap_or_else(|| "cc".into());
    run(Command::new(cc).args(options).arg("-o").arg(to).arg(file)).unwrap_or_else(|why| panic!("{why}"));
}

/// Runs `FAULT` in fsync and fdatasync, for paths that contain the contents of the file `$FAILING_DISK`.
const SHIM: &str = r#"
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int fails(int fd) {
    char link[64], path[4096], part[256];
    const char *flag = getenv("FAILING_DISK");
    int told = flag ? open(flag, O_RDONLY | O_CLOEXEC) : -1;
    if (told < 0) return 0;
    ssize_t n = read(told, part, sizeof part - 1);
    close(told);
    if (n <= 0) return 0;
    part[n] = 0;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    n = readlink(link, path, sizeof path - 1);
    if (n <= 0) return 0;
    path[n] = 0;
    return strstr(path, part) != NULL;
}

int fdatasync(int fd) {
    if (fails(fd)) { FAULT; }
    return syscall(SYS_fdatasync, fd);
}

int fsync(int fd) {
    if (fails(fd)) { FAULT; }
    return syscall(SYS_fsync, fd);
}
"#;

/// Returns a wrapper that runs the program with the shim, and the flag file that selects the disk. `fault` is C code.
fn program_on_a_failing_disk(directory: &Path, fault: &str) -> (PathBuf, PathBuf) {
    let [shim, flag, wrapper] = ["shim.so", "flag", "stakehold"].map(|name| directory.join(name));
    compile(SHIM, &["-shared", "-fPIC", &format!("-DFAULT={fault}")], &shim);
    let (shim, told, program) = (shim.display(), flag.display(), program().display());
    let script = format!("#!/bin/sh\nLD_PRELOAD='{shim}' FAILING_DISK='{told}' exec '{program}' \"$@\"\n");
    fs::write(&wrapper, script).expect("it can be written");
    fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o755)).expect("it is ours");
    (wrapper, flag)
}

fn hit_the_second_node(flag: &Path) {
    let told = flag.with_extension("new");
    fs::write(&told, "/n2/data/").expect("it can be written");
    fs::rename(&told, flag).expect("it can be moved");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn a_node_whose_disk_is_slow_says_so_and_leads_nothing_until_it_is_quick_again() {
    const ALARM: &str = "stakehold_trouble{kind=\"disk_slow\"} 1";
    machine::take();
    let directory = tempfile::tempdir().expect("a directory");
    // Longer than a heartbeat, but too short to trigger an election.
    let (program, flag) = program_on_a_failing_disk(directory.path(), "usleep(150000)");
    let cluster = Cluster::start(&program, 3, &[]).await.unwrap_or_else(|error| panic!("{error}"));
    let target = cluster.target();
    let first = client(&target, 0);
    let market = found(&first, 1).await;
    let mut acknowledged = Vec::new();
    let mut bet_until = async |slow: bool| {
        let started = Instant::now();
        loop {
            let name = format!("bet-{}", acknowledged.len());
            acknowledged.push(placed(call_with_retries(&first, bet(1, market, &name)).await));
            let second = status(&first).await.nodes.swap_remove(1);
            let noted = second.note.as_ref().is_some_and(|note| note.contains("for each sync"));
            let alarmed = metrics::of(&target.nodes[1].http).await.contains(ALARM);
            if second.reachable && [noted, alarmed, second.leads == 0] == [slow; 3] {
                return;
            }
            assert!(started.elapsed() < LIVENESS, "slow: {slow}, by its metrics: {alarmed}; {second:?}");
            sleep(Duration::from_millis(100)).await;
        }
    };
    bet_until(false).await;
    hit_the_second_node(&flag);
    bet_until(true).await;
    fs::remove_file(&flag).expect("it is there");
    bet_until(false).await;
    assert_eq!(orders(&client(&target, 1), 1, market).await, acknowledged);
    conserved(&first, 1_000_000).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn a_failed_fsync_stops_only_that_node_and_is_explained() {
    machine::take();
    let directory = tempfile::tempdir().expect("a directory");
    let (program, flag) = program_on_a_failing_disk(directory.path(), "errno = EIO; return -1");
    let mut cluster = Cluster::start(&program, 3, &[]).await.unwrap_or_else(|error| panic!("{error}"));
    let target = cluster.target();
    let (first, third) = (client(&target, 0), client(&target, 2));
    let market = found(&first, 8).await;
    let mut acknowledged = Vec::new();

    // From here on, every fsync of the second node fails.
    hit_the_second_node(&flag);
    let started = Instant::now();
    let (log, tail) = loop {
        assert!(started.elapsed() < LIVENESS, "its fsync fails, and the node runs on");
        // Make every replica of each wallet's cell and of the market's cell write.
        for account in 1..=8_u64 {
            let name = format!("failing-{}", acknowledged.len());
            acknowledged.push((account, placed(call_with_retries(&first, bet(account, market, &name)).await)));
        }
        match cluster.wait_ready(1).await {
            Ok(()) => {}
            Err(HarnessError::Ended { node: 2, log, tail }) => break (log, tail),
            Err(error) => panic!("{error}"),
        }
    };
    let sentence = tail.rsplit(" | ").next().expect("it said something");
    let says = |part: &str| assert!(sentence.contains(part), "{part:?} is not said in: {sentence}");
    says("The node may not go on: ");
    says("Input/output error");
    says("which may be the disk that holds");
    says(&cluster.data(1).display().to_string());
    let whole = fs::read_to_string(log).expect("there is a log");
    assert!(!whole.contains("panicked"), "{whole}");
    println!("{sentence}");

    // The remaining majority keeps accepting bets.
    for n in 0..24_u64 {
        let order = placed(call_with_retries(&third, bet(1 + n % 8, market, &format!("without-{n}"))).await);
        acknowledged.push((1 + n % 8, order));
    }
    conserved(&third, 8_000_000).await;

    // With a healthy disk, the node restarts and catches up.
    fs::remove_file(&flag).expect("it is there");
    cluster.launch(1).unwrap_or_else(|error| panic!("{error}"));
    cluster.wait_ready(1).await.unwrap_or_else(|error| panic!("{error}"));
    let second = client(&target, 1);
    let started = Instant::now();
    loop {
        let status = status(&second).await;
        if status.agrees(3) {
            break;
        }
        assert!(started.elapsed() < LIVENESS, "it does not catch up: {status:#?}");
        sleep(Duration::from_millis(50)).await;
    }
    for account in 1..=8 {
        let found = orders(&second, account, market).await;
        let told = acknowledged.iter().filter(|(whose, _)| *whose == account).map(|(_, order)| order);
        assert!(told.clone().all(|order| found.contains(order)), "account {account} lost an acknowledged bet");
        assert_eq!(found.len(), told.count(), "account {account} has a bet that was never placed");
    }
    conserved(&second, 8_000_000).await;
}

/// Simulates a power cut on a directory's ext4: `EXT4_IOC_SHUTDOWN` without a journal flush.
const CUT: &str = r#"
#include <fcntl.h>
#include <stdio.h>
#include <sys/ioctl.h>

int main(int count, char **names) {
    unsigned without_a_flush = 2;
    int directory = count == 2 ? open(names[1], O_RDONLY) : -1;
    if (directory >= 0 && ioctl(directory, _IOR('X', 125, unsigned), &without_a_flush) == 0) return 0;
    perror("the power cannot be cut");
    return 1;
}
"#;

/// Number of accounts that bet during a power cut.
const BETTING: u64 = 8;
/// Bets acknowledged before each power cut.
const BEFORE_A_CUT: [usize; 4] = [150, 400, 90, 250];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn what_was_acknowledged_outlives_a_power_cut_of_the_whole_cluster() {
    machine::take();
    let directory = tempfile::tempdir().expect("a directory");
    let [cut, image] = ["cut", "disk"].map(|name| directory.path().join(name));
    compile(CUT, &[], &cut);
    // Small limits, so that cuts also hit the creation, renaming and removal of files.
    let settings = [
        ("WAL_SEGMENT_BYTES", "1048576"),
        ("WAL_RESERVE_BYTES", "3145728"),
        ("SNAPSHOT_EVERY_ENTRIES", "20"),
        ("SNAPSHOT_KEEP_ENTRIES", "10"),
    ];
    let mut cluster = Cluster::start(program(), 3, &settings).await.unwrap_or_else(|error| panic!("{error}"));
    for node in 0..3 {
        assert!(cluster.stop(node).await, "it stops by itself when asked");
    }
    let place = cluster.founded();
    let made = || {
        fs::File::create(&image).and_then(|file| file.set_len(1 << 30)).map_err(|error| error.to_string())?;
        run(Command::new("mkfs.ext4").arg("-q").arg(&image))?;
        Mount::image(&place, &image)
    };
    let Some(mut mount) = Mount::under(&place, "a power cut", made) else { return };
    cluster.launch_all().await.unwrap_or_else(|error| panic!("{error}"));
    let target = cluster.target();
    let market = found(&client(&target, 0), BETTING).await;

    let mut acknowledged: Vec<(u64, OrderId)> = Vec::new();
    for (round, before) in BEFORE_A_CUT.into_iter().enumerate() {
        let (taken, gone) = (AtomicUsize::new(0), AtomicBool::new(false));
        let bets = (1..=BETTING).map(|account| {
            let (client, taken, gone) = (client(&target, account as usize % 3), &taken, &gone);
            async move {
                let mut orders = Vec::new();
                while !gone.load(Ordering::Relaxed) {
                    match client.call(bet(account, market, &format!("{round}-{}", orders.len()))).await {
                        Ok(response) => {
                            orders.push((account, placed(response)));
                            taken.fetch_add(1, Ordering::Relaxed);
                        }
                        // The power cut, or a leader election.
                        Err(_) => sleep(Duration::from_millis(5)).await,
                    }
                }
                orders
            }
        });
        let power = async {
            let started = Instant::now();
            while taken.load(Ordering::Relaxed) < before {
                assert!(started.elapsed() < LIVENESS, "{} of {before} bets are taken", taken.load(Ordering::Relaxed));
                sleep(Duration::from_millis(1)).await;
            }
            run(Command::new(&cut).arg(&place)).unwrap_or_else(|why| panic!("{why}"));
            for node in 0..3 {
                cluster.kill(node);
            }
            gone.store(true, Ordering::Relaxed);
        };
        let (told, ()) = tokio::join!(futures::future::join_all(bets), power);
        acknowledged.extend(told.into_iter().flatten());
        drop(mount);
        mount = Mount::image(&place, &image).unwrap_or_else(|why| panic!("{why}"));
        cluster.launch_all().await.unwrap_or_else(|error| panic!("{error}"));

        let other = client(&target, round % 3);
        let mut found = Vec::new();
        for account in 1..=BETTING {
            found.extend(orders(&other, account, market).await.into_iter().map(|order| (account, order)));
        }
        let lost: Vec<_> = acknowledged.iter().filter(|bet| !found.contains(bet)).collect();
        assert!(lost.is_empty(), "{} of {} acknowledged bets are lost: {lost:?}", lost.len(), acknowledged.len());
        conserved(&other, i128::from(BETTING) * 1_000_000).await;
    }
}
