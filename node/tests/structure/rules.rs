//! The kinds of rule. Each check returns one line per violation.

use std::collections::BTreeSet;

use super::source::{Module, child_of};

/// Identifiers and paths that some directories must not mention.
pub struct Ban {
    pub names: &'static [&'static str],
    /// Prefixes of the files that the ban covers, and of those that are exempt.
    pub within: &'static [&'static str],
    pub except: &'static [&'static str],
    pub why: &'static str,
}

impl Ban {
    pub fn check(&self, modules: &[Module]) -> Vec<String> {
        let mut violations = Vec::new();
        for module in modules {
            let file = module.file.to_string_lossy();
            let is_in = |prefixes: &[&str]| prefixes.iter().any(|prefix| file.starts_with(prefix));
            if is_in(self.within) && !is_in(self.except) {
                let found = self.names.iter().filter(|name| module.mentions(name));
                violations.extend(found.map(|name| format!("{file} uses {name}: {}", self.why)));
            }
        }
        violations
    }
}

/// An order on the children of one module. A child may use itself and the rows below its own.
///
/// The parent may use any child. Its own items and re-exports are closed to the children, since they could lead upward.
pub struct Layers {
    /// The crate's source directory.
    pub within: &'static str,
    pub parent: &'static str,
    /// From top to bottom.
    pub rows: &'static [&'static [&'static str]],
}

impl Layers {
    pub fn check(&self, modules: &[Module]) -> Vec<String> {
        let parent = self.parent;
        let mut violations = Vec::new();
        for module in modules.iter().filter(|module| module.file.starts_with(self.within)) {
            let file = module.file.display();
            let Some(from) = child_of(parent, &module.path) else { continue };
            let Some(own_row) = self.row(from) else {
                violations.push(format!("{file}: {parent}::{from} is in no layer; add it to tests/structure/main.rs"));
                continue;
            };
            let used: BTreeSet<&str> = module.uses.iter().filter_map(|path| child_of(parent, path)).collect();
            for to in used {
                let why = match self.row(to) {
                    Some(row) if row > own_row || to == from => continue,
                    Some(row) if row == own_row => "is in the same layer",
                    Some(_) => "is in a higher layer",
                    None => "bypasses the layers; import from the defining module",
                };
                violations.push(format!("{file}: {from} uses {parent}::{to}, which {why}"));
            }
        }
        violations
    }

    fn row(&self, child: &str) -> Option<usize> {
        self.rows.iter().position(|row| row.contains(&child))
    }
}

/// Finds dependencies on workspace crates other than `allowed` in the text of a manifest.
pub fn check_dependencies(krate: &str, manifest: &str, allowed: &[&str]) -> Vec<String> {
    let keys = manifest.lines().filter_map(|line| line.split(['.', ' ', '=']).next());
    let forbidden = keys.filter(|key| key.starts_with("stakehold") && !allowed.contains(key));
    forbidden.map(|dependency| format!("{krate} must not depend on {dependency}")).collect()
}
