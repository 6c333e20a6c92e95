//! Compiles the patched workspace and starts the resulting binary.
//!
//! The build shares the clean build's target directory, profile and flags, so it reuses the compiled dependencies.
//! The pairs for `raft/Cargo.toml` and `sim/Cargo.toml` keep its own artifacts apart from the clean ones.

use std::{
    env,
    fs::{self, File, TryLockError},
    io,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::{pairs, tree::Tree};

/// The simulator binary's name in the overlay.
const BINARY: &str = "sim-mutants";
/// The integration test that needs mutants.
const TEST: &str = "mutants";
/// Prefixes of the variables that `cargo run` and `cargo test` set. Some build scripts watch them, so passing them
/// on would rebuild dependencies.
const PER_PACKAGE_VARIABLES: [&str; 6] =
    ["CARGO_BIN_", "CARGO_CRATE_", "CARGO_MANIFEST_", "CARGO_PKG_", "CARGO_PRIMARY_", "CARGO_TARGET_TMPDIR"];

/// An up-to-date patched copy of the workspace, locked against other processes.
#[derive(Debug)]
pub struct Overlay {
    checkout: PathBuf,
    copy: PathBuf,
    target_dir: PathBuf,
    profile: String,
    _lock: File,
}

impl Overlay {
    /// Creates or updates the copy, waiting for any other process that is using it.
    pub fn prepare() -> Result<Self> {
        let checkout = find_checkout(Path::new(env!("CARGO_MANIFEST_DIR")), &env::current_dir()?)?;
        let exe = env::current_exe()?.canonicalize()?;
        // `<target>/<profile>`, unless the binary was installed or copied elsewhere.
        let profile_dir = exe.parent().filter(|dir| dir.join(".cargo-lock").exists());
        let profile = match profile_dir.and_then(|dir| dir.file_name()?.to_str()) {
            Some("debug") => "dev",
            Some(name) => name,
            None if cfg!(debug_assertions) => "dev",
            None => "release",
        };
        let target_dir = match env::var_os("CARGO_TARGET_DIR") {
            Some(dir) => std::path::absolute(dir).context("CARGO_TARGET_DIR is not a valid path")?,
            None => profile_dir.and_then(Path::parent).map_or_else(|| checkout.join("target"), Path::to_owned),
        };
        let dir = target_dir.join("mutant-overlay");
        let lock = lock(&dir).with_context(|| format!("cannot lock {}", dir.display()))?;
        let copy = dir.join("workspace");
        let tree = Tree::patched(&checkout, &target_dir.canonicalize()?)?;
        tree.sync(&copy).with_context(|| format!("cannot update {}", copy.display()))?;
        Ok(Self { checkout, copy, target_dir, profile: profile.to_owned(), _lock: lock })
    }

    /// Builds the simulator and returns the binary's path. Cargo's progress and diagnostics go to standard error.
    pub fn build(self) -> Result<PathBuf> {
        let mut cargo = self.cargo("build");
        cargo.args(["--bin", BINARY, "--message-format=json-render-diagnostics"]);
        if self.profile == "dev" {
            // Selecting a test enables the dev-dependencies' features, as in `cargo test --workspace`.
            cargo.args(["--test", TEST]);
        }
        let output = cargo.stderr(Stdio::inherit()).output().context("cannot start cargo to build the mutants")?;
        ensure!(
            output.status.success(),
            "the mutant overlay does not build; the paths above are relative to {}\n\
             see \"Repairing a pair\" in docs/simulator/mutants.md",
            self.copy.display()
        );
        String::from_utf8_lossy(&output.stdout)
            .lines()
            .filter_map(|line| serde_json::from_str::<Value>(line).ok())
            .filter(|message| message["target"]["name"] == BINARY)
            .find_map(|message| message["executable"].as_str().map(PathBuf::from))
            .with_context(|| format!("cargo did not report the path of {BINARY}"))
    }

    /// Builds and runs the tests that need mutants. Returns whether they passed.
    pub fn test(self) -> Result<bool> {
        let status = self.cargo("test").args(["--test", TEST]).status();
        Ok(status.context("cannot start cargo to test the mutants")?.success())
    }

    /// Builds the simulator and replaces this process with it, keeping the arguments and the working directory.
    pub fn exec(self) -> Result<!> {
        // Without the pair that sets `HAS_MUTANTS`, the overlay would restart itself for ever.
        let is_overlay = env::current_exe()?.file_stem().is_some_and(|name| name == BINARY);
        ensure!(!is_overlay, "{BINARY} was built without {}/sim/src/overlay.rs.mutants", pairs::DIR);
        let binary = self.build()?;
        exec(Command::new(&binary).args(env::args_os().skip(1)))
            .with_context(|| format!("cannot start {}", binary.display()))
    }

    fn cargo(&self, subcommand: &str) -> Command {
        let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
        // Cargo finds its configuration from the working directory, not from the manifest.
        cargo.current_dir(&self.checkout).stdin(Stdio::null());
        cargo.args([subcommand, "--locked", "--profile", &self.profile]);
        cargo.arg("--manifest-path").arg(self.copy.join("Cargo.toml")).arg("--target-dir").arg(&self.target_dir);
        // The selected packages determine the dependencies' features, so select them as the clean build does.
        if self.profile == "dev" {
            cargo.args(["--workspace", "--config", ".ci/simulator.toml"]);
        } else {
            cargo.args(["--package", env!("CARGO_PKG_NAME")]);
        }
        for (name, _) in env::vars_os() {
            if PER_PACKAGE_VARIABLES.iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
                cargo.env_remove(name);
            }
        }
        cargo
    }
}

/// Prefers the checkout that this binary was built from, so that runs with and without a mutant use the same sources.
fn find_checkout(built_from: &Path, working_dir: &Path) -> Result<PathBuf> {
    let mut candidates = built_from.parent().into_iter().chain(working_dir.ancestors());
    let root = candidates
        .find(|dir| dir.join(pairs::DIR).is_dir() && dir.join("Cargo.toml").is_file())
        .context("mutants are built from source: run this command inside a checkout of Stakehold")?;
    Ok(root.canonicalize()?)
}

fn lock(dir: &Path) -> io::Result<File> {
    fs::create_dir_all(dir)?;
    let file = File::create(dir.join("lock"))?;
    match file.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => {
            eprintln!("waiting for another process that is building the mutant overlay");
            file.lock()?;
        }
        Err(TryLockError::Error(error)) => return Err(error),
    }
    Ok(file)
}

#[cfg(unix)]
fn exec(command: &mut Command) -> io::Result<!> {
    Err(std::os::unix::process::CommandExt::exec(command))
}

#[cfg(not(unix))]
fn exec(command: &mut Command) -> io::Result<!> {
    std::process::exit(command.status()?.code().unwrap_or(crate::cli::CRASH.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checkout_is_found_from_the_build_or_the_working_directory() {
        let (sim, elsewhere) = (Path::new(env!("CARGO_MANIFEST_DIR")), Path::new("/no/checkout"));
        let root = sim.join("..").canonicalize().unwrap();
        assert_eq!(find_checkout(sim, elsewhere).unwrap(), root);
        assert_eq!(find_checkout(elsewhere, &sim.join("src")).unwrap(), root);
        assert!(find_checkout(elsewhere, elsewhere).unwrap_err().to_string().contains("inside a checkout"));
    }
}
