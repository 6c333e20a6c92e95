//! Verifies an export offline: first that each cell's leaves are the signed ones, then that the postings give the
//! audit's totals.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{BufReader, ErrorKind, Read as _},
    path::Path,
};

use stakehold_actors::domain::ledger::{Account, Totals};
use stakehold_raft::CellId;
use tlog_tiles::record_hash;

use super::{
    export::{AuditTotals, CellFiles, ExportError, Leaves, MANIFEST, Manifest, read_export, unreadable},
    read_checkpoint,
    replay::Ledger,
};
use crate::protocol::log::{
    checkpoint::Checkpoint,
    keys::VerifierKey,
    tree::{Hash, Tree},
};

/// The state of the exchange at an export's cut.
#[derive(Clone, Debug)]
pub struct Verified {
    /// By cell.
    pub checkpoints: Vec<Checkpoint>,
    pub totals: AuditTotals,
    /// Every wallet, and all other balances that are not zero, summed over the cells. Money in transit is only in the
    /// totals.
    pub balances: BTreeMap<Account, i128>,
}

/// Where an export's cut lies. The manifest that names the cut is not signed, so it could be that of an older audit.
#[derive(Clone, Copy, Debug)]
pub struct Cut {
    /// The earliest of the cells' stamps.
    pub at: u64,
    /// The signed leaves after the cut, which are not replayed.
    pub later_leaves: u64,
}

/// Every one of `witnesses` must have cosigned every checkpoint.
///
/// # Errors
/// Names the first place that is wrong.
pub fn verify(dir: &Path, key: &VerifierKey, witnesses: &[VerifierKey]) -> Result<Verified, ExportError> {
    verify_with_cut(dir, key, witnesses).map(|(verified, _)| verified)
}

/// As [`verify`], and tells where the cut lies.
pub fn verify_with_cut(
    dir: &Path,
    key: &VerifierKey,
    witnesses: &[VerifierKey],
) -> Result<(Verified, Cut), ExportError> {
    let mut place = Cut { at: u64::MAX, later_leaves: 0 };
    let (manifest, cells) = (Manifest::read(dir)?, read_export(dir)?);
    let wrong_manifest = |why: String| ExportError(format!("{} {why}.", dir.join(MANIFEST).display()));
    let (mut checkpoints, mut balances, mut totals, mut audit) = (Vec::new(), BTreeMap::new(), Totals::default(), None);
    for (events, cut) in cells.into_iter().zip(&manifest.cuts) {
        let (cell, files) = (events.cell, events.files.clone());
        let checkpoint = check_tree(&files, cell, key, witnesses)?;
        let (mut ledger, mut at) = (Ledger::new(manifest.cuts.len()), 0);
        for (index, event) in (0..).zip(events) {
            let event = event?;
            at = event.position.at;
            ledger.apply(index, event.record).map_err(|why| files.fault(index, why))?;
        }
        if ledger.cut.is_none() || audit.get_or_insert(ledger.cut) != &ledger.cut {
            return Err(wrong_manifest(format!("names leaf {cut} of {cell}, which is not the audit's cut")));
        }
        place =
            Cut { at: place.at.min(at), later_leaves: place.later_leaves + checkpoint.size.saturating_sub(cut + 1) };
        checkpoints.push(checkpoint);
        totals.transit += ledger.transit;
        for (account, balance) in ledger.balances {
            *totals.class(account) += balance;
            *balances.entry(account).or_default() += balance;
        }
    }
    let Totals { external, wallet, owed, margin, held, clearing, commission, rounding, transit } = totals;
    let (available, in_flight, external) = (wallet, transit, -external);
    let totals = AuditTotals { available, margin, held, owed, commission, rounding, clearing, in_flight, external };
    for ((name, replayed), (_, audited)) in totals.named().into_iter().zip(manifest.audit.named()) {
        if replayed != audited {
            return Err(wrong_manifest(format!("has {audited} as `{name}`, and the postings give {replayed}")));
        }
    }
    balances.retain(|account, balance| *balance != 0 || matches!(account, Account::Wallet(_)));
    Ok((Verified { checkpoints, totals, balances }, place))
}

/// Builds one tree from the leaves and one from the hashes. If either has the signed root, their first difference is
/// the place of the change.
fn check_tree(
    files: &CellFiles,
    cell: CellId,
    key: &VerifierKey,
    witnesses: &[VerifierKey],
) -> Result<Checkpoint, ExportError> {
    let checkpoint = read_checkpoint(&files.checkpoint()).map_err(ExportError)?;
    let wrong = |why: String| ExportError(format!("The checkpoint {} {why}.", files.checkpoint().display()));
    checkpoint.verify(key, witnesses).map_err(wrong)?;
    if checkpoint.origin.cell != cell {
        return Err(wrong(format!("is that of {}", checkpoint.origin.cell)));
    }
    let (mut leaves, path) = (Leaves::open(files.leaves())?, files.hashes());
    let mut hashes = BufReader::new(File::open(&path).map_err(unreadable(&path))?);
    let (mut of_leaves, mut of_hashes, mut difference) = (Tree::default(), Tree::default(), None);
    for index in 0.. {
        let (computed, mut stored) = (leaves.read()?.map(|leaf| record_hash(leaf.as_bytes())), Hash::default());
        let stored = match hashes.read_exact(&mut stored.0) {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => None,
            read => read.map(|()| Some(stored)).map_err(unreadable(&path))?,
        };
        if computed.is_none() && stored.is_none() {
            break;
        }
        difference = difference.or((computed != stored).then_some((index, computed.is_some())));
        computed.and_then(|hash| of_leaves.push(hash));
        stored.and_then(|hash| of_hashes.push(hash));
    }
    let is_signed = |tree: &Tree| (tree.size(), tree.root()) == (checkpoint.size, checkpoint.root);
    match (is_signed(&of_leaves), is_signed(&of_hashes), difference) {
        (true, _, None) => Ok(checkpoint),
        (true, _, Some((index, _))) => Err(ExportError(format!("Hash {index} of {} was changed.", path.display()))),
        (false, true, Some((index, true))) => Err(files.fault(index, "is not the leaf that was signed")),
        (false, true, Some((index, false))) => Err(files.fault(index, "is missing")),
        _ => Err(wrong("has the root of neither the leaves nor the hashes beside it".into())),
    }
}
