//! Deletes the objects that only earlier points need.

use std::collections::BTreeSet;

use futures::{StreamExt as _, TryStreamExt as _, stream};

use super::{
    BackupError, Catalog,
    objects::{BASES, Base, GroupSnapshot, LOG, Objects, SNAPSHOTS, START, Start, number_in, volume_name},
};
use crate::machine::Stamp;

const REMOVALS_IN_FLIGHT: usize = 16;

/// The result of [`prune`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Pruned {
    pub objects: u64,
    /// The earliest point that can still be restored.
    pub from: Stamp,
}

/// Keeps every restorable point from `keep_from` on, and always the newest base. A shipper may run meanwhile. If this
/// is interrupted, the backup stays valid, and the next call deletes the rest.
///
/// # Errors
/// If the store fails, or the backup has no base, or has one that is behind an earlier one.
pub async fn prune(catalog: &Catalog, keep_from: Stamp, is_dry_run: bool) -> Result<Pruned, BackupError> {
    let (objects, bases) = (&catalog.objects, &catalog.bases);
    for (earlier, later) in bases.values().zip(bases.values().skip(1)) {
        for (group, GroupSnapshot { index: to, .. }) in &later.groups {
            // Within a chain, a base can come from a replica that lags.
            let before = earlier.groups.get(group).filter(|before| *to < before.index && earlier.chain != later.chain);
            if let Some(before) = before {
                return Err(BackupError::WentBackwards { group: *group, from: before.index, to: *to });
            }
        }
    }
    let oldest = bases.iter().rfind(|(_, base)| base.from <= keep_from).or(bases.first_key_value());
    let (&first, base) = oldest.ok_or(BackupError::NoBase)?;
    let kept: BTreeSet<_> = bases.range(first..).flat_map(|(_, base)| base.volumes()).collect();
    let old_bases = before(objects, BASES, first).await?;
    // A volume that no base lists may belong to one that is being taken.
    let mut unused = BTreeSet::new();
    for name in &old_bases {
        // An unreadable base must not block pruning for ever. Its volumes stay.
        match objects.get::<Base>(name).await {
            Ok(old) => unused.extend(old.volumes().filter(|hash| !kept.contains(hash)).map(volume_name)),
            Err(error @ (BackupError::Store { .. } | BackupError::Sealed { .. })) => return Err(error),
            Err(_) => {}
        }
    }
    unused.extend(before(objects, LOG, base.first_log).await?);
    unused.extend(before(objects, SNAPSHOTS, first).await?);
    let pruned = Pruned { objects: (unused.len() + old_bases.len()) as u64, from: base.from };
    // Another prune may have gone further meanwhile, and `start` must not name what it has deleted.
    if !is_dry_run && objects.get::<Start>(START).await?.base <= first {
        objects.replace(START, &Start { base: first, log: base.first_log, ..catalog.start.clone() }).await?;
        // The bases go last, because only they name the volumes.
        for names in [Vec::from_iter(unused), old_bases] {
            let removals = stream::iter(&names).map(|name| objects.remove(name));
            removals.buffer_unordered(REMOVALS_IN_FLIGHT).try_collect::<()>().await?;
        }
    }
    Ok(pruned)
}

/// The objects in a folder with a number below `first`.
async fn before(objects: &Objects, folder: &str, first: u64) -> Result<Vec<String>, BackupError> {
    let mut names = objects.list(folder).await?;
    names.retain(|name| number_in(name).is_some_and(|number| number < first));
    Ok(names)
}
