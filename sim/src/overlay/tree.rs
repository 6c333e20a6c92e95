//! The patched copy of the workspace.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, anyhow, ensure};
use walkdir::{DirEntry, WalkDir};

use super::pairs;

/// Output directories that a build or a run can leave inside a crate.
const OUTPUT_DIRS: [&str; 3] = ["target", "stakehold-data", "sim-failures"];

/// File contents by path relative to the workspace root.
#[derive(Debug)]
pub struct Tree(BTreeMap<PathBuf, Vec<u8>>);

impl Tree {
    /// Reads the checkout at `root` and applies all pairs. The error lists every pair that does not apply.
    pub fn patched(root: &Path, target_dir: &Path) -> Result<Self> {
        let mut tree = Self::read(root, target_dir)?;
        let mut errors = Vec::new();
        for file in pairs::load(root)? {
            let patched = match tree.0.remove(&file.source) {
                Some(clean) => file.apply(&String::from_utf8_lossy(&clean)),
                None => Err(anyhow!("{}: the workspace has no {}", file.location(1), file.source.display())),
            };
            match patched {
                Ok(text) => drop(tree.0.insert(file.source, text.into_bytes())),
                Err(error) => errors.push(error.to_string()),
            }
        }
        ensure!(errors.is_empty(), "{}\nsee \"Repairing a pair\" in docs/simulator/mutants.md", errors.join("\n"));
        Ok(tree)
    }

    /// Reads the root manifest, the lock file and the crates.
    ///
    /// `.cargo/` is left out. Cargo concatenates the `rustflags` of nested configurations, so a second one under
    /// `target/` would change the flags and rebuild every dependency.
    fn read(root: &Path, target_dir: &Path) -> Result<Self> {
        let pair_dir = root.join(pairs::DIR);
        let is_source = |entry: &DirEntry| {
            let (path, name) = (entry.path(), entry.file_name().to_string_lossy());
            if name.starts_with('.') || path == pair_dir || path == target_dir {
                return false;
            }
            match entry.depth() {
                1 => name == "Cargo.toml" || name == "Cargo.lock" || path.join("Cargo.toml").is_file(),
                2 => !OUTPUT_DIRS.contains(&&*name),
                _ => true,
            }
        };
        let mut files = BTreeMap::new();
        for entry in WalkDir::new(root).min_depth(1).into_iter().filter_entry(is_source) {
            let path = entry?.into_path();
            if path.is_file() {
                let contents = fs::read(&path).with_context(|| format!("cannot read {}", path.display()))?;
                files.insert(path.strip_prefix(root)?.to_owned(), contents);
            }
        }
        Ok(Self(files))
    }

    /// Makes `dir` contain exactly this tree. Unchanged files keep their modification times, by which Cargo decides
    /// what to rebuild.
    pub fn sync(&self, dir: &Path) -> Result<()> {
        fs::create_dir_all(dir)?;
        for entry in WalkDir::new(dir).min_depth(1).contents_first(true) {
            let entry = entry?;
            let path = entry.path();
            if entry.file_type().is_dir() {
                if fs::read_dir(path)?.next().is_none() {
                    fs::remove_dir(path)?;
                }
            } else if !self.0.contains_key(path.strip_prefix(dir)?) {
                fs::remove_file(path)?;
            }
        }
        for (path, contents) in &self.0 {
            let path = dir.join(path);
            if !fs::read(&path).is_ok_and(|old| old == *contents) {
                fs::create_dir_all(path.parent().unwrap_or(dir))?;
                fs::write(path, contents)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::{fs::File, time::UNIX_EPOCH};

    use super::*;

    const PAIR: &str = "@@ find\nright\n@@ replace\nwrong\n@@ end\n";

    fn tree(files: &[(&str, &str)]) -> Tree {
        Tree(files.iter().map(|(path, text)| (path.into(), text.as_bytes().to_vec())).collect())
    }

    fn patched(files: &[(&str, &str)]) -> Result<Tree> {
        let root = tempfile::tempdir()?;
        tree(files).sync(root.path())?;
        Tree::patched(root.path(), &root.path().join("sim/out"))
    }

    #[test]
    fn every_pair_matches_its_source_exactly_once() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        if let Err(error) = Tree::patched(&root, &root.join("target")) {
            panic!("{error:#}");
        }
    }

    #[test]
    fn only_manifests_and_crates_are_copied() {
        let kept = ["Cargo.toml", "Cargo.lock", "sim/Cargo.toml"].map(|path| (path, ""));
        let skipped = [".cargo/config.toml", "docs/a.md", "sim/target/a", "sim/out/a"].map(|path| (path, ""));
        let mutant = [("sim/a.rs", "right\n"), ("sim/mutants/sim/a.rs.mutants", PAIR)];
        let copy = patched(&[&kept[..], &skipped, &mutant].concat()).unwrap();
        assert_eq!(copy.0, tree(&[&kept[..], &[("sim/a.rs", "wrong\n")]].concat()).0);
    }

    #[test]
    fn all_broken_pair_files_are_reported_together() {
        let files = [("Cargo.toml", ""), ("sim/mutants/Cargo.toml.mutants", PAIR), ("sim/mutants/a.rs.mutants", PAIR)];
        let error = patched(&files).unwrap_err().to_string();
        assert!(error.contains("Cargo.toml.mutants:1: the pair does not match"), "{error}");
        assert!(error.contains("a.rs.mutants:1: the workspace has no a.rs"), "{error}");
    }

    #[test]
    fn sync_writes_only_changed_files_and_removes_stale_ones() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        tree(&[("same", "1"), ("changed", "1"), ("stale/a", "1"), ("was_dir/a", "1")]).sync(dir.path()).unwrap();
        File::options().write(true).open(path("same")).unwrap().set_modified(UNIX_EPOCH).unwrap();

        tree(&[("same", "1"), ("changed", "2"), ("was_dir", "2")]).sync(dir.path()).unwrap();
        assert_eq!(path("same").metadata().unwrap().modified().unwrap(), UNIX_EPOCH);
        assert_eq!(["changed", "was_dir"].map(|name| fs::read_to_string(path(name)).unwrap()), ["2", "2"]);
        assert!(!path("stale").exists());
    }
}
