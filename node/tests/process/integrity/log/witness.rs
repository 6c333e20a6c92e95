//! The rules of `add-checkpoint`, without a network.

use stakehold::protocol::log::{
    checkpoint::Checkpoint,
    keys::{KeyKind, SigningKey},
    proof::ConsistencyProof,
    tree::Tree,
};
use stakehold_common::sys::world::SystemEntropy;
use stakehold_raft::CellId;
use stakehold_tools::tools::log::witness::{Refusal, Witness};

use super::support::log_key;

/// A request for the tree that has a leaf for each byte.
fn request(key: &SigningKey, epoch: u32, leaves: &str, old_size: u64) -> ConsistencyProof {
    let mut tree = Tree::default();
    leaves.bytes().for_each(|leaf| assert!(tree.push(tlog_tiles::record_hash(&[leaf])).is_none()));
    let path = tree.prefix(tree.size(), &[(0, tree.edge().to_vec())].into()).prove_consistency(old_size);
    let checkpoint = Checkpoint::sign(key, CellId(0), epoch, tree.size(), tree.root());
    ConsistencyProof { old_size, path: path.unwrap_or_default(), checkpoint }
}

#[test]
fn a_witness_cosigns_only_extensions_of_what_it_has_seen_even_after_a_restart() {
    let (dir, key) = (tempfile::tempdir().unwrap(), log_key());
    let open = |name| Witness::open(dir.path(), name, vec![key.verifier().clone()], &SystemEntropy);
    let mut witness = open(Some("example.org/witness")).unwrap();
    let mut first = request(&key, 0, "abc", 0);
    let line = witness.add_checkpoint(&first.to_string(), 1_700_000_000).unwrap();
    assert!(first.checkpoint.verify(key.verifier(), &[witness.key().clone()]).is_err());
    assert!(first.checkpoint.add_cosignature(witness.key(), &line));
    first.checkpoint.verify(key.verifier(), &[witness.key().clone()]).unwrap();
    assert!(open(None).unwrap_err().starts_with("Another witness is running"));
    drop(witness);

    // A process that another test is starting may hold the lock for a moment.
    let mut witness = std::iter::repeat_with(|| open(None)).take(100_000).find_map(Result::ok).unwrap();
    let (namesake, stranger) = (log_key(), SigningKey::generate("other", KeyKind::Log, &SystemEntropy).unwrap());
    for (request, expected) in [
        (request(&key, 0, "abX", 0), Err(Refusal::Conflict(3))),
        (request(&key, 0, "abX", 3), Err(Refusal::Inconsistent)),
        (request(&key, 0, "abXde", 3), Err(Refusal::Inconsistent)),
        (request(&key, 0, "abXde", 0), Err(Refusal::Conflict(3))),
        (request(&key, 0, "ab", 2), Err(Refusal::Conflict(3))),
        (request(&namesake, 0, "abcde", 3), Err(Refusal::Unsigned)),
        (request(&stranger, 0, "abcde", 0), Err(Refusal::UnknownLog)),
        (request(&key, 0, "abc", 3), Ok(())),
        (request(&key, 0, "abcde", 3), Ok(())),
        (request(&key, 1, "abXde", 0), Ok(())),
    ] {
        assert_eq!(witness.add_checkpoint(&request.to_string(), 1).map(drop), expected, "{request}");
    }
    let shrunk = witness.add_checkpoint(&request(&key, 0, "abc", 5).to_string(), 1);
    assert!(matches!(shrunk, Err(Refusal::Malformed(_))), "{shrunk:?}");
    let refused = std::fs::read_dir(dir.path().join("refused")).unwrap().map(|entry| entry.unwrap().path());
    let (forks, bad_proofs): (Vec<_>, Vec<_>) = refused.partition(|path| path.extension().is_some());
    assert_eq!((forks.len(), bad_proofs.len()), (1, 1));
    let evidence = std::fs::read_to_string(&forks[0]).unwrap();
    assert_eq!(evidence, format!("{}\n{}", first.checkpoint, request(&key, 0, "abX", 3).checkpoint));
}
