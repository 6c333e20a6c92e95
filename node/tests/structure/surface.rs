//! Lists a crate's public paths by following `pub mod` and `pub use`, also into the workspace's other crates.
//!
//! Items under `#[doc(hidden)]` are left out. Methods, fields and the items that a macro declares are not seen.

use std::collections::{BTreeMap, BTreeSet};

use super::source::Module;

/// Imports that one look-up may follow. It ends cycles such as `use time::time`.
const HOPS_MAX: u32 = 4;

/// Libraries by the name under which they are imported.
pub struct Crates(pub BTreeMap<&'static str, Vec<Module>>);

/// A crate's name, and one of its modules.
type Place<'a> = (&'a str, &'a Module);

impl Crates {
    pub fn public_paths(&self, krate: &str) -> BTreeSet<String> {
        let mut paths = BTreeSet::new();
        self.collect(krate, self.module(krate, "crate").expect("a known crate"), &mut paths);
        paths
    }

    fn collect(&self, prefix: &str, place: Place<'_>, paths: &mut BTreeSet<String>) {
        for export in &place.1.exports {
            let path = if export.name == "*" { prefix.to_owned() } else { format!("{prefix}::{}", export.name) };
            if let Some(module) = self.locate(place, &export.path, HOPS_MAX) {
                self.collect(&path, module, paths);
            }
            paths.extend((path != prefix).then_some(path));
        }
    }

    fn module(&self, krate: &str, path: &str) -> Option<Place<'_>> {
        let (krate, modules) = self.0.get_key_value(krate)?;
        Some((krate, modules.iter().find(|module| module.path == path)?))
    }

    /// The module that `path` names when it is written in `from`.
    fn locate<'a>(&'a self, from: Place<'a>, path: &str, hops: u32) -> Option<Place<'a>> {
        path.split("::").try_fold(from, |(krate, module), segment| match segment {
            "self" => Some((krate, module)),
            "crate" => self.module(krate, "crate"),
            "super" => self.module(krate, module.path.rsplit_once("::")?.0),
            name => self.child((krate, module), name, hops).or_else(|| self.module(name, "crate")),
        })
    }

    fn child<'a>(&'a self, place @ (krate, module): Place<'a>, name: &str, hops: u32) -> Option<Place<'a>> {
        self.module(krate, &format!("{}::{name}", module.path)).or_else(|| {
            let hops = hops.checked_sub(1)?;
            module.imports.iter().find_map(|import| match import.name.as_str() {
                "*" => self.child(self.locate(place, &import.path, hops)?, name, hops),
                imported if imported == name => self.locate(place, &import.path, hops),
                _ => None,
            })
        })
    }
}
