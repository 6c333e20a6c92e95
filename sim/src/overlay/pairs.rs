//! Parses and applies pair files. `sim/mutants/<path>.mutants` patches the workspace file `<path>`:
//!
//! ```text
//! # Comments and blank lines may appear between pairs.
//! @@ find
//! one or more whole lines
//! @@ replace
//! zero or more lines
//! @@ end
//! ```
//!
//! Each pair must match the unpatched file exactly once, and matches must not overlap, so their order is irrelevant.
//! LF and CRLF line endings are equivalent.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, bail, ensure};
use walkdir::WalkDir;

/// The directory of the pair files, relative to the workspace root.
pub const DIR: &str = "sim/mutants";

const FIND: &str = "@@ find";
const REPLACE: &str = "@@ replace";
const END: &str = "@@ end";

/// The pairs for one source file.
#[derive(Debug)]
pub struct PairFile {
    /// The file to patch, relative to the workspace root.
    pub source: PathBuf,
    pub pairs: Vec<Pair>,
}

#[derive(Debug)]
pub struct Pair {
    /// The line number of `@@ find` in the pair file.
    line: usize,
    find: Vec<String>,
    pub replace: Vec<String>,
}

/// Reads all pair files of the checkout at `root`.
pub fn load(root: &Path) -> Result<Vec<PairFile>> {
    let dir = root.join(DIR);
    let mut files = Vec::new();
    for entry in WalkDir::new(&dir).sort_by_file_name() {
        let path = entry?.into_path();
        if path.is_file() && path.extension().is_some_and(|extension| extension == "mutants") {
            let text = fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
            files.push(PairFile::parse(path.strip_prefix(&dir)?.with_extension(""), &text)?);
        }
    }
    Ok(files)
}

impl PairFile {
    fn parse(source: PathBuf, text: &str) -> Result<Self> {
        let mut file = Self { source, pairs: Vec::new() };
        let mut lines = (1..).zip(text.lines());
        while let Some((start, line)) = lines.next() {
            if line.trim().is_empty() || line.starts_with('#') {
                continue;
            }
            ensure!(line == FIND, "{}: expected `{FIND}`, found `{line}`", file.location(start));
            let mut read_until = |marker: &str| {
                let mut block = Vec::new();
                for (number, line) in lines.by_ref() {
                    if line == marker {
                        return Ok(block);
                    }
                    ensure!(!line.starts_with("@@"), "{}: expected `{marker}`, found `{line}`", file.location(number));
                    block.push(line.to_owned());
                }
                bail!("{}: the pair has no `{marker}`", file.location(start))
            };
            let (find, replace) = (read_until(REPLACE)?, read_until(END)?);
            ensure!(!find.is_empty(), "{}: the pair has no lines to find", file.location(start));
            file.pairs.push(Pair { line: start, find, replace });
        }
        Ok(file)
    }

    /// Returns the patched text, or an error with one line for each pair that does not apply.
    pub fn apply(&self, clean: &str) -> Result<String> {
        let mut lines: Vec<&str> = clean.lines().collect();
        let (mut edits, mut errors) = (Vec::new(), Vec::new());
        for pair in &self.pairs {
            let windows = lines.windows(pair.find.len()).enumerate();
            let starts: Vec<usize> = windows.filter(|(_, window)| *window == pair.find).map(|(at, _)| at).collect();
            let (location, source) = (self.location(pair.line), self.source.display());
            match starts[..] {
                [start] => edits.push((start..start + pair.find.len(), pair)),
                [] => errors.push(format!("{location}: the pair does not match {source}")),
                _ => {
                    let numbers = starts.iter().map(|start| (start + 1).to_string()).collect::<Vec<_>>().join(", ");
                    errors.push(format!("{location}: the pair matches {source} more than once, at lines {numbers}"));
                }
            }
        }
        edits.sort_by_key(|(range, _)| range.start);
        for [(earlier, other), (later, pair)] in edits.array_windows() {
            if later.start < earlier.end {
                errors.push(format!("{}: the pair overlaps the one at line {}", self.location(pair.line), other.line));
            }
        }
        ensure!(errors.is_empty(), errors.join("\n"));
        for (range, pair) in edits.into_iter().rev() {
            lines.splice(range, pair.replace.iter().map(String::as_str));
        }
        Ok(lines.join("\n") + "\n")
    }

    /// Formats a line of the pair file as `path:line`.
    pub fn location(&self, line: usize) -> String {
        format!("{DIR}/{}.mutants:{line}", self.source.display())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pair(find: &str, replace: &str) -> String {
        format!("{FIND}\n{find}{REPLACE}\n{replace}{END}\n")
    }

    fn patch(pairs: &str, clean: &str) -> Result<String> {
        PairFile::parse("a.rs".into(), pairs)?.apply(clean)
    }

    #[test]
    fn pairs_match_the_clean_file_in_any_order_and_with_any_line_ending() {
        let pairs = format!("# Why.\n\n{}\n{}{}", pair("d\n", "a\n"), pair("a\n", "#[x]\n\nd\n"), pair("b\nc\n", ""));
        for (in_pairs, in_source) in [("\n", "\n"), ("\r\n", "\n"), ("\n", "\r\n"), ("\r\n", "\r\n")] {
            let patched = patch(&pairs.replace('\n', in_pairs), &"a\nb\nc\naa\nd".replace('\n', in_source));
            assert_eq!(patched.unwrap(), "#[x]\n\nd\naa\na\n");
        }
    }

    #[test]
    fn errors_name_the_pair_file_and_line() {
        for (pairs, error) in [
            ("\nstray\n", "2: expected `@@ find`, found `stray`"),
            ("@@ find\na\n@@ end\n", "3: expected `@@ replace`, found `@@ end`"),
            ("@@ find\na\n@@ replace\n@@ find\n", "4: expected `@@ end`, found `@@ find`"),
            ("#\n@@ find\na\n", "2: the pair has no `@@ replace`"),
            ("@@ find\na\n@@ replace\n", "1: the pair has no `@@ end`"),
            (&pair("", "a\n"), "1: the pair has no lines to find"),
            (&pair(" a\n", ""), "1: the pair does not match a.rs"),
            (&pair("c\nc\n", ""), "1: the pair matches a.rs more than once, at lines 3, 4"),
            (&(pair("a\nb\n", "") + &pair("b\n", "")), "6: the pair overlaps the one at line 1"),
        ] {
            let found = patch(pairs, "a\nb\nc\nc\nc\n").unwrap_err().to_string();
            assert_eq!(found, format!("sim/mutants/a.rs.mutants:{error}"));
        }
    }
}
