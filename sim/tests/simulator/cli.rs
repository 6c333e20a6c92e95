//! Checks which commands of the clean `sim` binary hand over to the overlay build.

use std::{fs, process::Command};

#[test]
fn exactly_the_commands_that_need_a_mutant_build_the_overlay() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir_all(dir.path().join("sim/corpus")).unwrap();
    for (arguments, code, builds) in [
        ("run --seed 1 --until 1 --plan clean.plan", 0, false),
        ("run --seed 1 --until 1 --plan mutant.plan BUG", 0, false),
        ("diff clean.plan mutant.plan", 1, false),
        ("museum --list", 0, false),
        ("disk --episodes 1", 0, false),
        ("run --seed 1 --bug no.such_mutant", 2, false),
        ("overlay", 2, true),
        ("museum --quick", 2, true),
        ("corpus run", 2, true),
        ("corpus refit", 2, true),
        ("disk BUG", 2, true),
        ("core BUG", 2, true),
        ("meta BUG", 2, true),
        ("run --seed 1 --until 1 BUG", 2, true),
        ("watch --seed 1 --until 1 BUG", 2, true),
        ("swarm --seeds 1..2 --until 1 BUG", 2, true),
        ("replay clean.plan BUG", 2, true),
        ("replay mutant.plan", 2, true),
        ("shrink mutant.plan", 2, true),
        ("explain mutant.plan", 2, true),
        ("timeline mutant.plan", 2, true),
    ] {
        let output = Command::new(env!("CARGO_BIN_EXE_sim"))
            .args(arguments.replace("BUG", "--bug raft.vote_without_log").split(' '))
            .current_dir(&dir)
            // A real build takes minutes, so stop at the attempt to start Cargo.
            .env("CARGO", dir.path().join("missing"))
            .env("CARGO_TARGET_DIR", "target")
            .output()
            .unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        let found = (output.status.code(), stderr.contains("cannot start cargo"));
        assert_eq!(found, (Some(code), builds), "sim {arguments}: {stderr}");
    }
    assert!(dir.path().join("target/mutant-overlay/workspace/Cargo.lock").exists());
}
