//! Runs Cargo from inside a test. The user's own settings are left alone, so the nested build matches the outer one.

use std::process::Command;

/// Prefixes of the environment variables that Cargo sets for a test.
const PREFIXES: [&str; 6] =
    ["CARGO_BIN_", "CARGO_CRATE_", "CARGO_MANIFEST_", "CARGO_PKG_", "CARGO_PRIMARY_", "CARGO_TARGET_TMPDIR"];

/// Removes those variables from `command`. Build scripts that watch them would otherwise rerun and rebuild their
/// dependents, both in the nested build and in the next ordinary one.
pub fn tell_nothing(command: &mut Command) -> &mut Command {
    for (name, _) in std::env::vars_os() {
        if PREFIXES.iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
            command.env_remove(name);
        }
    }
    command
}
