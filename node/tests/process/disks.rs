//! Real nodes on data directories that are torn, corrupt, wiped, foreign or locked.
//!
//! The log's own tests cover every byte position. These check what the operator and the rest of the cluster see.

use std::{
    collections::BTreeMap,
    fs,
    net::{TcpListener, UdpSocket},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Duration,
};

use stakehold::client::{Client, ClientError, Target};
use stakehold_actors::{
    api::{ApiError, ClusterStatus, Request, Response},
    domain::types::{AccountId, Minor, Reference},
};
use stakehold_tools::tools::harness::{Cluster, Layout};
use tokio::time::{Instant, sleep, timeout};

use crate::support::{metrics, program};

const LIVENESS: Duration = Duration::from_secs(40);
const BLOCK: usize = 4096;
const BATCH: &[u8] = b"STAKEWAL";
const ANY_PORTS: [(&str, &str); 2] = [("--listen-http", "127.0.0.1:0"), ("--listen-quic", "127.0.0.1:0")];

async fn cluster(nodes: usize) -> Cluster {
    with_groups(nodes, None).await
}

async fn with_groups(nodes: usize, groups: Option<u16>) -> Cluster {
    let settings = [("LOG_LEVEL", "info"), ("WAL_SEGMENT_BYTES", "4194304")];
    Cluster::start_with_layout(program(), Layout { nodes, cells: None, groups }, &settings)
        .await
        .unwrap_or_else(|error| panic!("{error}"))
}

fn client(cluster: &Cluster, node: usize) -> Client {
    let known = cluster.target();
    let target = Target { http: known.nodes[node].http.clone(), ..known };
    Client::http(&target).expect("a valid address")
}

/// Retries a request until it succeeds.
async fn call_with_retries(client: &Client, request: Request) -> Response {
    let started = Instant::now();
    loop {
        let answer = timeout(Duration::from_secs(5), client.call(request.clone())).await;
        match answer {
            Ok(Ok(response)) => return response,
            other if started.elapsed() > LIVENESS => panic!("{request:?}: {other:?}"),
            _ => sleep(Duration::from_millis(20)).await,
        }
    }
}

async fn deposit(client: &Client, account: u64, reference: &str) {
    let account = AccountId(account);
    let reference = Reference::new(reference).expect("short");
    call_with_retries(client, Request::Deposit { account, amount: Minor(100), reference }).await;
}

async fn available(client: &Client, account: u64) -> Minor {
    match call_with_retries(client, Request::GetAccount { account: AccountId(account) }).await {
        Response::Account(view) => view.available,
        other => panic!("{other:?}"),
    }
}

/// Creates enough accounts, each with one deposit, that every cell has log entries.
async fn fill(client: &Client) {
    for account in 1..=40 {
        call_with_retries(
            client,
            Request::CreateAccount { account: AccountId(account), name: format!("account {account}") },
        )
        .await;
        deposit(client, account, "first").await;
    }
}

async fn until(client: &Client, what: &str, good: impl Fn(&ClusterStatus) -> bool) -> ClusterStatus {
    let started = Instant::now();
    loop {
        match call_with_retries(client, Request::Status).await {
            Response::Status(status) if good(&status) => return *status,
            status if started.elapsed() > LIVENESS => panic!("not in {LIVENESS:?}: {what}: {status:#?}"),
            _ => sleep(Duration::from_millis(30)).await,
        }
    }
}

/// The segments of a node's log, in order.
fn segments(data: &Path) -> Vec<PathBuf> {
    let names =
        fs::read_dir(data.join("wal")).expect("there is a log").map(|entry| entry.expect("it can be listed").path());
    let mut segments: Vec<PathBuf> = names.filter(|path| path.extension().is_some_and(|e| e == "wal")).collect();
    segments.sort();
    segments
}

/// The last non-empty segment, with the offset of each batch followed by the end offset.
fn batches(data: &Path) -> (PathBuf, Vec<usize>) {
    let written = segments(data).into_iter().rfind(|path| fs::read(path).is_ok_and(|bytes| bytes.starts_with(BATCH)));
    let path = written.expect("something was written");
    let bytes = fs::read(&path).expect("it can be read");
    let mut places: Vec<usize> = (0..bytes.len()).step_by(BLOCK).filter(|at| bytes[*at..].starts_with(BATCH)).collect();
    let end = bytes.iter().rposition(|byte| *byte != 0).expect("something was written") + 1;
    places.push(end.next_multiple_of(BLOCK));
    (path, places)
}

/// The contents of all files below `dir`, by relative path.
fn contents(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    let mut open = vec![dir.to_owned()];
    while let Some(next) = open.pop() {
        for entry in fs::read_dir(&next).expect("it can be listed") {
            let path = entry.expect("it can be listed").path();
            if path.is_dir() {
                open.push(path);
            } else {
                files.insert(
                    path.strip_prefix(dir).expect("below").to_owned(),
                    fs::read(&path).expect("it can be read"),
                );
            }
        }
    }
    files
}

/// Hard-links every log segment, so that purged ones can be restored.
fn hold(data: &Path) -> PathBuf {
    let held = data.with_file_name("held");
    fs::create_dir(&held).expect("it can be created");
    for segment in segments(data) {
        fs::hard_link(&segment, held.join(segment.file_name().expect("a file"))).expect("it can be linked");
    }
    held
}

/// Removes the links made by [`hold`]. With `put_back`, first restores the segments purged since.
fn release(data: &Path, held: &Path, put_back: bool) {
    for entry in fs::read_dir(held).expect("it can be listed") {
        let entry = entry.expect("it can be listed");
        let place = data.join("wal").join(entry.file_name());
        if put_back && !place.exists() {
            fs::hard_link(entry.path(), place).expect("it can be linked");
        }
    }
    fs::remove_dir_all(held).expect("it can be removed");
}

/// Makes node 3 write unreplicated deposits to all accounts, then kills it. Returns their references, and leaves the
/// other nodes frozen.
///
/// A leader accepts proposals for one election timeout after it last heard from a majority. On a busy machine the
/// deposits can miss that window; the nodes are then thawed for another attempt.
async fn write_unreplicated(cluster: &mut Cluster, round: usize) -> Vec<String> {
    let first = client(cluster, 0);
    let third = client(cluster, 2);
    let data = cluster.data(2);
    let started = Instant::now();
    let mut references = Vec::new();
    loop {
        until(&first, "all agree and each leads its share", |status| {
            let led = |node| status.cells.iter().filter(|cell| cell.leader == Some(node)).count();
            status.agrees(3) && (1..=3).all(|node| led(node) >= 5)
        })
        .await;
        let held = hold(&data);
        cluster.freeze(0);
        cluster.freeze(1);
        let text = format!("alone-{round}-{}", references.len());
        let answers = futures::future::join_all((1..=40).map(|account| {
            let reference = Reference::new(&text).expect("short");
            let request = Request::Deposit { account: AccountId(account), amount: Minor(100), reference };
            timeout(Duration::from_secs(1), third.call(request))
        }));
        for answer in answers.await {
            assert!(!matches!(answer, Ok(Ok(_))), "one of three acknowledged a deposit: {answer:?}");
        }
        let (segment, places) = batches(&data);
        let bytes = fs::read(&segment).expect("it can be read");
        // A batch with this reference was written after the freeze, and so were all later ones.
        let written = bytes[..places[places.len() - 1]].windows(text.len()).any(|part| part == text.as_bytes());
        references.push(text);
        if written {
            cluster.kill(2);
            // A write that was really torn could not have led to any segment being purged.
            release(&data, &held, true);
            return references;
        }
        assert!(started.elapsed() < LIVENESS, "node 3 alone wrote nothing");
        cluster.thaw(0);
        cluster.thaw(1);
        release(&data, &held, false);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_recovers_from_a_torn_last_write() {
    let mut cluster = cluster(3).await;
    let first = client(&cluster, 0);
    fill(&first).await;
    let mut deposits = 1;
    for round in 0..6 {
        let references = write_unreplicated(&mut cluster, round).await;
        let data = cluster.data(2);
        let (segment, places) = batches(&data);
        let (begin, end) = (places[places.len() - 2], places[places.len() - 1]);
        // Simulate a crash in the middle of the write, before the durability mark was updated.
        let cut = begin + (end - begin) * (round + 1) / 7 + round * 13;
        let mut bytes = fs::read(&segment).expect("it can be read");
        bytes[cut..].fill(0);
        fs::write(&segment, bytes).expect("it can be written");
        fs::remove_file(data.join("wal/mark")).expect("it is there");
        cluster.thaw(0);
        cluster.thaw(1);
        cluster.launch(2).expect("it can be started");
        cluster.wait_ready(2).await.unwrap_or_else(|error| panic!("round {round}, cut at {cut}: {error}"));
        let status = until(&first, "the node with the cut log agrees with the others", |status| status.agrees(3)).await;
        assert!(status.nodes.iter().all(|node| node.note.is_none()), "round {round}, cut at {cut}: {:?}", status.nodes);
        // Whether or not the deposits survived, after a retry each is applied exactly once.
        for reference in &references {
            deposits += 1;
            for account in 1..=40 {
                deposit(&first, account, reference).await;
            }
        }
        let third = client(&cluster, 2);
        for account in 1..=40 {
            assert_eq!(available(&third, account).await, Minor(100 * deposits), "round {round}, account {account}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_lost_acknowledged_entries_halts_no_replica() {
    let mut cluster = cluster(3).await;
    let first = client(&cluster, 0);
    fill(&first).await;
    for round in 0..4 {
        until(&first, "all agree", |status| status.agrees(3)).await;
        cluster.kill(2);
        // Erase the last batch and the mark, like a disk that acknowledged a write and dropped it.
        let data = cluster.data(2);
        let (segment, places) = batches(&data);
        let mut bytes = fs::read(&segment).expect("it can be read");
        bytes[places[places.len() - 2]..].fill(0);
        fs::write(&segment, bytes).expect("it can be written");
        fs::remove_file(data.join("wal/mark")).expect("it is there");
        cluster.launch(2).expect("it can be started");
        cluster.wait_ready(2).await.unwrap_or_else(|error| panic!("round {round}: {error}"));
        let status = until(&first, "it is sent again what it lost", |status| status.agrees(3)).await;
        let halted: Vec<_> = status.cells.iter().flat_map(|c| &c.replicas).filter_map(|r| r.halted.as_ref()).collect();
        assert!(halted.is_empty(), "round {round}: {halted:?}");
        for account in 1..=40 {
            deposit(&first, account, &format!("round-{round}")).await;
        }
        assert_eq!(available(&client(&cluster, 2), 7).await, Minor(100 * (round as i64 + 2)));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_corrupt_byte_is_reported_and_its_replica_loses_its_vote() {
    // Corrupt the header of a middle batch, its body, or the last batch.
    for (what, middle, offset, groups) in
        [("header", true, 20, 3), ("body", true, 90, 16), ("last batch", false, 85, 1)]
    {
        let mut cluster = with_groups(3, Some(groups)).await;
        let first = client(&cluster, 0);
        fill(&first).await;
        until(&first, "all agree", |status| status.agrees(3)).await;
        assert!(cluster.stop(2).await, "it stops by itself when asked");
        let (segment, places) = batches(&cluster.data(2));
        let place = if middle { places[places.len() / 2] } else { places[places.len() - 2] };
        let mut bytes = fs::read(&segment).expect("it can be read");
        bytes[place + offset] ^= 0x10;
        fs::write(&segment, bytes).expect("it can be written");

        cluster.launch(2).expect("it can be started");
        let named = format!("{} offset {place}", segment.file_name().expect("a file").to_string_lossy());
        let log = cluster.nodes()[2].log().to_owned();
        let status = until(&first, &format!("the {what} at {named} is named"), |status| {
            let noted = status.nodes.iter().any(|node| node.note.as_ref().is_some_and(|note| note.contains(&named)));
            noted || fs::read_to_string(&log).is_ok_and(|log| log.contains(&named))
        })
        .await;
        let damaged: Vec<&str> = status
            .cells
            .iter()
            .filter(|cell| !cell.replicas.iter().any(|replica| replica.node == 3))
            .map(|cell| cell.cell.as_str())
            .collect();
        let reborn = status.nodes.iter().any(|node| node.node == 3 && node.incarnation > 0);
        assert!(!damaged.is_empty() || reborn, "{what}: all replicas vote as if nothing had been: {status:#?}");
        // The other nodes have all the data and keep serving.
        for account in 1..=40 {
            deposit(&first, account, "after").await;
            assert_eq!(available(&first, account).await, Minor(200), "{what}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_wiped_nodes_refuse_and_the_third_keeps_its_data() {
    let mut cluster = cluster(3).await;
    fill(&client(&cluster, 0)).await;
    for node in 0..3 {
        assert!(cluster.stop(node).await, "it stops by itself when asked");
    }
    let before = contents(&cluster.data(2));
    let aside = |node: usize| cluster.data(node).with_extension("aside");
    for node in [0, 1] {
        fs::rename(cluster.data(node), aside(node)).expect("it can be moved");
    }
    let asides = [aside(0), aside(1)];
    for node in 0..3 {
        cluster.launch(node).expect("it can be started");
    }
    for node in [0, 1] {
        let log = cluster.nodes()[node].log().to_owned();
        let started = Instant::now();
        while !fs::read_to_string(&log).is_ok_and(|log| log.contains("holds no founding permit")) {
            assert!(started.elapsed() < LIVENESS, "node {} does not say that it may found nothing", node + 1);
            sleep(Duration::from_millis(20)).await;
        }
    }
    for node in 0..3 {
        let request = Request::GetAccount { account: AccountId(7) };
        match timeout(LIVENESS, client(&cluster, node).call(request)).await.expect("it answers by its deadline") {
            Err(ClientError::Api(ApiError::Unavailable) | ClientError::Unreachable { .. }) => {}
            other => panic!("node {} answered {other:?}, though two of three lost everything", node + 1),
        }
    }
    for node in 0..3 {
        cluster.kill(node);
    }
    let after = contents(&cluster.data(2));
    for (path, bytes) in &before {
        let now = after.get(path).unwrap_or_else(|| panic!("{} is gone", path.display()));
        let name = path.file_name().unwrap_or_default();
        if name.eq_ignore_ascii_case("lock") || name == "mark" {
            continue;
        }
        // The log may grow into its zeroed tail, but existing bytes must not change.
        let written = bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        assert!(now.len() >= bytes.len() && now[..written] == bytes[..written], "{} was changed", path.display());
    }
    // Restoring the two directories recovers everything.
    for (node, aside) in asides.iter().enumerate() {
        fs::remove_dir_all(cluster.data(node)).expect("it is there");
        fs::rename(aside, cluster.data(node)).expect("it can be moved");
    }
    for node in 0..3 {
        cluster.launch(node).expect("it can be started");
    }
    for account in 1..=40 {
        assert_eq!(available(&client(&cluster, account as usize % 3), account).await, Minor(100));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copies_of_frozen_nodes_are_a_backup() {
    let mut cluster = cluster(3).await;
    let first = client(&cluster, 0);
    fill(&first).await;
    let copy = |data: &Path| data.with_extension("copy");
    for node in 0..3 {
        cluster.freeze(node);
    }
    for data in (0..3).map(|node| cluster.data(node)) {
        let copied = Command::new("cp").arg("-a").arg(&data).arg(copy(&data)).status();
        assert!(copied.expect("it can be run").success(), "{} cannot be copied", data.display());
    }
    for node in 0..3 {
        cluster.thaw(node);
    }
    for account in 1..=40 {
        deposit(&first, account, "after").await;
    }
    assert_eq!(available(&first, 40).await, Minor(200), "they went on");

    for node in 0..3 {
        cluster.kill(node);
        let data = cluster.data(node);
        fs::remove_dir_all(&data).expect("it is there");
        fs::rename(copy(&data), data).expect("it can be moved");
    }
    cluster.launch_all().await.unwrap_or_else(|error| panic!("{error}"));
    for account in 1..=40 {
        let client = client(&cluster, account as usize % 3);
        assert_eq!(available(&client, account).await, Minor(100), "as it was when it was copied");
        deposit(&client, account, "after").await;
        assert_eq!(available(&client, account).await, Minor(200), "it goes on from there");
    }
}

/// Runs `serve`, which must fail, and returns its output.
async fn refusal(config: &Path, changes: &[(&str, &str)]) -> String {
    let mut command = Command::new(program());
    command.arg("serve").arg("--config").arg(config).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    for (flag, value) in changes {
        command.arg(flag).arg(value);
    }
    let mut child = command.spawn().expect("the program runs");
    let started = Instant::now();
    while child.try_wait().expect("it is ours").is_none() {
        if started.elapsed() > LIVENESS {
            // Fails only if the process has just exited.
            let _ = child.kill();
            panic!("it runs, though it should refuse: {command:?}");
        }
        sleep(Duration::from_millis(20)).await;
    }
    let output = child.wait_with_output().expect("it has ended");
    assert!(!output.status.success(), "a refusal is not a success");
    String::from_utf8_lossy(&output.stderr).into_owned() + &String::from_utf8_lossy(&output.stdout)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn foreign_data_and_taken_ports_are_refused_without_changes() {
    let mut ours = cluster(1).await;
    let mut theirs = cluster(1).await;
    let config = |cluster: &Cluster| cluster.founded().join("n1/node.toml");
    call_with_retries(&client(&ours, 0), Request::CreateAccount { account: AccountId(7), name: "Ada".into() }).await;
    deposit(&client(&ours, 0), 7, "first").await;

    // A locked data directory.
    let said = refusal(&config(&ours), &ANY_PORTS).await;
    let pid = ours.nodes()[0].pid().expect("it runs").to_string();
    assert!(said.contains(&format!("in use by process {pid}")), "{said}");
    // Ports that are taken.
    assert!(theirs.stop(0).await);
    let tcp = TcpListener::bind("127.0.0.1:0").expect("a port");
    let taken = tcp.local_addr().expect("it has one").to_string();
    let said = refusal(&config(&theirs), &[("--listen-http", &taken), ("--listen-quic", "127.0.0.1:0")]).await;
    assert!(said.contains(&taken) && said.contains("taken"), "{said}");
    let udp = UdpSocket::bind("127.0.0.1:0").expect("a port");
    let taken = udp.local_addr().expect("it has one").to_string();
    let said = refusal(&config(&theirs), &[("--listen-http", "127.0.0.1:0"), ("--listen-quic", &taken)]).await;
    assert!(said.contains(&taken), "{said}");
    // Data from another cluster, and from a newer release.
    assert!(ours.stop(0).await);
    let before = contents(&ours.data(0));
    let data = ours.data(0).display().to_string();
    let said = refusal(&config(&theirs), &[ANY_PORTS[0], ANY_PORTS[1], ("--data", &data)]).await;
    assert!(said.contains("belongs to cluster") && said.contains(&data), "{said}");
    assert!(contents(&ours.data(0)) == before, "another cluster's data was touched");
    let identity = ours.data(0).join("identity.json");
    let text = fs::read_to_string(&identity).expect("it is there");
    fs::write(&identity, text.replace("\"format\": 2", "\"format\": 99")).expect("it can be written");
    let said = refusal(&config(&ours), &ANY_PORTS).await;
    assert!(said.contains("newer version") && said.contains("99"), "{said}");
    fs::write(&identity, text).expect("it can be written");
    // A founding record with other groups.
    let founding = ours.founded().join("n1/founding.json");
    let text = fs::read_to_string(&founding).expect("it is there");
    fs::write(&founding, text.replace("\"groups\": 1", "\"groups\": 2")).expect("it can be written");
    let said = refusal(&config(&ours), &ANY_PORTS).await;
    assert!(said.contains("was made for 1 Raft group, and the founding record has 2 Raft groups"), "{said}");
    // With the original files, the node starts.
    fs::write(&founding, text).expect("it can be written");
    assert!(contents(&ours.data(0)) == before, "refused data was touched");
    ours.launch(0).expect("it can be started");
    assert_eq!(available(&client(&ours, 0), 7).await, Minor(100));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_node_refuses_a_corrupt_log_and_discards_nothing() {
    let mut cluster = cluster(1).await;
    fill(&client(&cluster, 0)).await;
    assert!(cluster.stop(0).await, "it stops by itself when asked");
    let (segment, places) = batches(&cluster.data(0));
    let place = places[places.len() / 2];
    let flip = || {
        let mut bytes = fs::read(&segment).expect("it can be read");
        bytes[place + 90] ^= 0x10;
        fs::write(&segment, bytes).expect("it can be written");
    };

    flip();
    // A supervisor would restart the node, which must refuse again.
    for _ in 0..2 {
        let said = refusal(&cluster.founded().join("n1/node.toml"), &ANY_PORTS).await;
        assert!(said.contains(&format!("offset {place}")) && said.contains("no other node has it"), "{said}");
    }

    flip();
    cluster.launch(0).expect("it can be started");
    for account in 1..=40 {
        assert_eq!(available(&client(&cluster, 0), account).await, Minor(100));
    }
}

/// Starts three nodes and makes 100 deposits to account 7, so that the oldest survive only in snapshots.
async fn with_snapshots(scrub_every_s: &str) -> Cluster {
    let settings = [
        ("WAL_SEGMENT_BYTES", "4194304"),
        ("SNAPSHOT_EVERY_ENTRIES", "10"),
        ("SNAPSHOT_KEEP_ENTRIES", "10"),
        ("SCRUB_EVERY_S", scrub_every_s),
    ];
    let cluster = Cluster::start(program(), 3, &settings).await.unwrap_or_else(|error| panic!("{error}"));
    let first = client(&cluster, 0);
    fill(&first).await;
    for again in 1..100 {
        deposit(&first, 7, &format!("again-{again}")).await;
    }
    until(&first, "all agree", |status| status.agrees(3)).await;
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_that_are_started_without_their_logs_or_snapshots_keep_the_rest() {
    let mut cluster = with_snapshots("3600").await;
    for node in 0..3 {
        assert!(cluster.stop(node).await, "it stops by itself when asked");
    }

    for (half, missing) in [("wal", "the whole log is missing"), ("snapshots", "every snapshot is missing")] {
        for node in 0..3 {
            let (place, aside) = (cluster.data(node).join(half), cluster.data(node).with_extension("aside"));
            fs::rename(&place, &aside).expect("it can be moved");
            // An empty directory, as when a volume is not mounted.
            fs::create_dir(&place).expect("it can be created");
            let config = cluster.founded().join(format!("n{}/node.toml", node + 1));
            let said = refusal(&config, &ANY_PORTS).await;
            assert!(said.contains(missing), "{said}");
            assert_eq!(fs::read_dir(&place).expect("it is there").count(), 0, "nothing is begun in place of {half}");
            if half == "wal" {
                // Only a superblock, as left by an interrupted copy or by starting an older release here.
                fs::copy(aside.join("superblock"), place.join("superblock")).expect("it can be copied");
            }
            let said = refusal(&config, &ANY_PORTS).await;
            assert!(said.contains(missing), "{said}");
            fs::remove_dir_all(&place).expect("it is there");
            fs::rename(aside, place).expect("it can be moved");
        }
    }

    cluster.launch_all().await.unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(available(&client(&cluster, 2), 7).await, Minor(100 * 100));
}

/// Inverts one byte in place, unless the running node has removed the file.
fn corrupt(file: &Path, at: u64) {
    let Ok(file) = fs::File::options().read(true).write(true).open(file) else { return };
    let mut byte = [0];
    file.read_exact_at(&mut byte, at).expect("it can be read");
    file.write_all_at(&[!byte[0]], at).expect("it can be written");
}

fn snapshots(data: &Path) -> Vec<PathBuf> {
    let names = fs::read_dir(data.join("snapshots")).expect("there are some");
    let files = names.map(|entry| entry.expect("it can be listed").path());
    files.filter(|path| path.extension().is_some_and(|e| e == "snap")).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wiped_node_is_rebuilt_by_peers_with_corrupt_snapshots() {
    let mut cluster = with_snapshots("3600").await;
    cluster.kill(2);
    fs::remove_dir_all(cluster.data(2)).expect("it is there");
    for file in [0, 1].into_iter().flat_map(|node| snapshots(&cluster.data(node))) {
        corrupt(&file, BLOCK as u64);
    }
    cluster.launch(2).expect("it can be started");
    let whole = |status: &ClusterStatus| status.agrees(3) && status.nodes.iter().all(|node| node.note.is_none());
    until(&client(&cluster, 0), "it is rebuilt", whole).await;
    assert_eq!(available(&client(&cluster, 2), 7).await, Minor(100 * 100));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_scrub_repairs_corruption_on_all_nodes_before_a_crash() {
    let mut cluster = with_snapshots("1").await;
    let datas = (0..3).map(|node| cluster.data(node));
    let files: Vec<PathBuf> = datas.flat_map(|data| snapshots(&data).into_iter().chain([batches(&data).0])).collect();
    files.iter().for_each(|file| corrupt(file, 0));
    let started = Instant::now();
    while let Some(file) = files.iter().find(|file| fs::read(file).is_ok_and(|bytes| !bytes.starts_with(b"STAKE"))) {
        assert!(started.elapsed() < LIVENESS, "{} is not repaired", file.display());
        sleep(Duration::from_millis(20)).await;
    }
    let told = metrics::of(&cluster.target().http).await;
    let found = told.lines().find_map(|line| line.strip_prefix("stakehold_disk_damage_total "));
    assert!(found.is_some_and(|times| times != "0"), "the metrics show no damage: {found:?}");
    (0..3).for_each(|node| cluster.kill(node));

    cluster.launch_all().await.unwrap_or_else(|error| panic!("{error}"));
    let status = until(&client(&cluster, 0), "all agree", |status| status.agrees(3)).await;
    assert!(status.nodes.iter().all(|node| node.incarnation == 0), "a replica was lost: {:?}", status.nodes);
    assert_eq!(available(&client(&cluster, 2), 7).await, Minor(100 * 100));
}
