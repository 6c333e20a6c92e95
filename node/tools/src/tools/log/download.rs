//! Reads a running cluster's log, and saves an [export](super::export).

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{BufWriter, Write as _},
    path::Path,
    time::Duration,
};

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use hyper::StatusCode;
use serde::de::DeserializeOwned;
use stakehold_actors::{
    api::{LedgerView, Request, Response},
    domain::{records::Record, types::decimals::Decimals},
};
use stakehold_raft::CellId;
use tokio::time::{Instant, sleep};

use super::export::{CellFiles, DECIMALS, MANIFEST, Manifest, VERSION};
use crate::{
    client::{ClientError, HttpClient, rest, unexpected},
    protocol::{
        endpoints::{NoBody, Prepared, ledger_log},
        json::log::{LogState, LogStatus},
        log::{
            checkpoint::Checkpoint,
            leaf,
            tree::{TILE_WIDTH, TilePath, Tree},
        },
    },
    sys::files,
};

/// How long a read waits for a leader or a checkpoint.
const PATIENCE: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_millis(250);
const BUNDLES_IN_FLIGHT: usize = 4;

/// A `GET` that is repeated while the cluster asks for that.
async fn get<A>(client: &HttpClient, request: Prepared<NoBody, A>) -> Result<Bytes, ClientError> {
    let until = Instant::now() + PATIENCE;
    loop {
        match client.round_trip(request.method.clone(), &request.path, Bytes::new()).await? {
            (StatusCode::OK, body) => return Ok(body),
            (StatusCode::SERVICE_UNAVAILABLE, _) if Instant::now() < until => sleep(RETRY_PAUSE).await,
            (status, body) => return Err(rest::failure(status.as_u16(), &body)),
        }
    }
}

/// Reads a JSON answer, and repeats the request while the cluster asks for that.
pub async fn read<A: DeserializeOwned>(client: &HttpClient, request: Prepared<NoBody, A>) -> Result<A, ClientError> {
    rest::read(&get(client, request).await?)
}

pub async fn status(client: &HttpClient) -> Result<LogStatus, ClientError> {
    read(client, ledger_log::STATUS.into()).await
}

/// Checks no signature.
pub async fn checkpoint(client: &HttpClient, cell: CellId) -> Result<Checkpoint, ClientError> {
    let note = get(client, ledger_log::CHECKPOINT.at(cell)).await?;
    let checkpoint = Checkpoint::parse(&String::from_utf8_lossy(&note));
    checkpoint.map_err(|why| ClientError::Protocol(format!("The checkpoint of {cell} {why}.")))
}

/// Runs an audit, and saves every cell's log through its cut. Returns the checkpoints.
///
/// # Errors
/// If `dir` is not empty or cannot be written, or if a cell has no checkpoint of the cut. Nothing is left behind.
pub async fn export(client: &HttpClient, dir: &Path) -> Result<Vec<Checkpoint>, ClientError> {
    if !files::is_unused(dir).map_err(unwritable(dir))? {
        return Err(ClientError::Setup(format!("{} is not empty; choose another directory.", dir.display())));
    }
    // An audit is of no use without a log.
    checkpoint(client, CellId(0)).await?;
    let decimals = client.decimals().await?;
    let audit = match client.call(Request::Audit).await? {
        Response::Audit(audit) => audit,
        other => return Err(unexpected(&other)),
    };
    let (checkpoints, existed) = (covering_checkpoints(client).await?, dir.exists());
    let save = async {
        let mut cuts = Vec::new();
        for (checkpoint, ledger) in checkpoints.iter().zip(&audit.ledgers) {
            cuts.push(save_cell(client, &CellFiles::new(dir, checkpoint.origin.cell), checkpoint, ledger).await?);
        }
        // The audit's answer has no number. Any audit that found the same ledgers in all cells is as good.
        let in_all = |number: &u64| cuts.iter().map(|found| found.get(number).copied()).collect::<Option<Vec<u64>>>();
        let cuts = cuts.first().and_then(|first| first.keys().rev().find_map(in_all));
        let cuts = cuts.ok_or_else(|| ClientError::Protocol("The logs do not have the audit's cut.".into()))?;
        if decimals != Decimals::TWO {
            let text = format!("{}\n", decimals.places());
            files::create(&dir.join(DECIMALS), text.as_bytes(), files::PUBLIC).map_err(unwritable(dir))?;
        }
        let manifest = Manifest { version: VERSION, cuts, audit: (&*audit).into() };
        let text = serde_json::to_string_pretty(&manifest).expect("plain data") + "\n";
        files::create(&dir.join(MANIFEST), text.as_bytes(), files::PUBLIC).map_err(unwritable(dir))
    };
    let saved: Result<(), ClientError> = save.await;
    if saved.is_err() {
        checkpoints.iter().for_each(|cell| drop(fs::remove_dir_all(CellFiles::new(dir, cell.origin.cell).0)));
        drop((!existed).then(|| fs::remove_dir(dir)));
    }
    saved.map(|()| checkpoints)
}

/// For each cell, a checkpoint of all the records that it has now.
async fn covering_checkpoints(client: &HttpClient) -> Result<Vec<Checkpoint>, ClientError> {
    let (mut checkpoints, mut now) = (Vec::new(), status(client).await?.cells);
    let until = Instant::now() + PATIENCE;
    while now.iter().any(|log| log.state == LogState::Unavailable) && Instant::now() < until {
        sleep(RETRY_PAUSE).await;
        now = status(client).await?.cells;
    }
    for log in now {
        let (cell, until) = (CellId(log.cell), Instant::now() + PATIENCE);
        checkpoints.push(loop {
            match checkpoint(client, cell).await? {
                found if found.size >= log.records && found.origin.cell == cell => break found,
                _ if Instant::now() < until => sleep(RETRY_PAUSE).await,
                _ => {
                    let message = format!("No checkpoint of {cell} covers the audit; see `stakehold ctl log status`.");
                    return Err(ClientError::Protocol(message));
                }
            }
        });
    }
    Ok(checkpoints)
}

/// Returns the index of each cut that has this ledger, by audit.
async fn save_cell(
    client: &HttpClient,
    files: &CellFiles,
    checkpoint: &Checkpoint,
    ledger: &LedgerView,
) -> Result<BTreeMap<u64, u64>, ClientError> {
    let (cell, failed) = (checkpoint.origin.cell, unwritable(&files.0));
    files::make_dir(&files.0).map_err(&failed)?;
    let create = |path| File::create_new(path).map(BufWriter::new).map_err(&failed);
    let (mut leaves, mut hashes) = (create(files.leaves())?, create(files.hashes())?);
    let fetch = async |tile: u64| {
        let width = TILE_WIDTH.min(checkpoint.size - tile * TILE_WIDTH);
        get(client, ledger_log::ENTRIES.at((cell, TilePath { number: tile, width }))).await
    };
    let mut bundles = stream::iter(0..checkpoint.size.div_ceil(TILE_WIDTH)).map(fetch).buffered(BUNDLES_IN_FLIGHT);
    let (mut tree, mut cuts) = (Tree::default(), BTreeMap::new());
    while let Some(bundle) = bundles.next().await {
        let mut rest = &bundle?[..];
        while let Some((leaf, after)) = split_leaf(rest) {
            let (index, hash) = (tree.size(), tlog_tiles::record_hash(leaf.as_bytes()));
            leaves.write_all(leaf.as_bytes()).and_then(|()| hashes.write_all(&hash.0)).map_err(&failed)?;
            if leaf::is_detached(leaf) {
                let record = get(client, ledger_log::RECORD.at((cell, index))).await?;
                fs::create_dir_all(files.0.join("records")).map_err(&failed)?;
                files::create(&files.record(index), &record, files::PUBLIC).map_err(&failed)?;
            } else if leaf.split(' ').nth(2) == Some("cut")
                && let Ok((_, Record::Cut { audit, checkpoint })) = leaf::parse(leaf, None)
                && LedgerView::of(cell, &checkpoint) == *ledger
            {
                cuts.insert(audit, index);
            }
            tree.push(hash);
            rest = after;
        }
    }
    if (tree.size(), tree.root()) != (checkpoint.size, checkpoint.root) {
        return Err(ClientError::Protocol(format!("The leaves of {cell} do not give the root of its checkpoint.")));
    }
    for mut file in [leaves, hashes] {
        file.flush().and_then(|()| file.get_ref().sync_all()).map_err(&failed)?;
    }
    files::create(&files.checkpoint(), checkpoint.to_string().as_bytes(), files::PUBLIC).map_err(&failed)?;
    Ok(cuts)
}

fn split_leaf(bundle: &[u8]) -> Option<(&str, &[u8])> {
    let (length, rest) = bundle.split_first_chunk()?;
    let (leaf, rest) = rest.split_at_checked(u16::from_be_bytes(*length).into())?;
    Some((str::from_utf8(leaf).ok()?, rest))
}

fn unwritable(path: &Path) -> impl Fn(std::io::Error) -> ClientError {
    move |error| ClientError::Setup(format!("{} cannot be written: {error}.", path.display()))
}
