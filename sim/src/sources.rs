//! Finds the names passed to the macros of `stakehold_raft::points`, for the tests that compare them with the lists
//! of marks and mutants.

use std::{collections::BTreeSet, fs, path::Path};

use walkdir::WalkDir;

use crate::overlay::pairs;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// The names that the sources of `raft/` and `actors/` pass to this macro.
pub fn names(of: &str) -> BTreeSet<String> {
    ["raft/src", "actors/src"]
        .into_iter()
        .flat_map(|dir| WalkDir::new(Path::new(ROOT).join(dir)))
        .map(|entry| entry.expect("the sources are beside this crate").into_path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "rs"))
        .flat_map(|path| names_in(&fs::read_to_string(path).expect("a source is text"), of))
        .collect()
}

/// The mutants that the overlay adds.
pub fn mutants() -> BTreeSet<String> {
    let files = pairs::load(Path::new(ROOT)).expect("the pair files parse");
    files.iter().flat_map(|file| &file.pairs).flat_map(|pair| names_in(&pair.replace.join("\n"), "mistake")).collect()
}

fn names_in(text: &str, of: &str) -> Vec<String> {
    let code: String = text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
    let name = |after: &str| Some(after.trim_start().strip_prefix('"')?.split_once('"')?.0.to_owned());
    code.split(&format!("{of}!(")).skip(1).filter_map(name).collect()
}
