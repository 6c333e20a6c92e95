//! Decides which files and markets of a run are replayed, and notes what is left out.

use std::collections::BTreeMap;

use super::report::Notes;
use crate::tools::recording::survey::Survey;

/// Skipped files that are named. The others are counted.
const FILES_NAMED_MAX: u64 = 100;

pub(super) struct Selection<'a> {
    notes: &'a Notes,
    /// For each market, the files that it was replayed from, by the digest of its messages there.
    replayed: BTreeMap<String, BTreeMap<u64, String>>,
    files_skipped: u64,
}

impl<'a> Selection<'a> {
    pub fn new(notes: &'a Notes) -> Self {
        Self { notes, replayed: BTreeMap::new(), files_skipped: 0 }
    }

    pub fn skip_file(&mut self, name: &str, why: &str) {
        self.files_skipped += 1;
        if self.files_skipped <= FILES_NAMED_MAX {
            self.notes.say(format!("{name}: skipped, because {why}"));
        }
    }

    /// The markets of a file that are not replayed, with the reasons.
    ///
    /// Historical data holds each market twice, in its own file and in its event's. Only such an exact copy is
    /// skipped: a file with other messages may be the continuation, or a more detailed recording.
    pub fn skipped_markets(&mut self, file: &str, survey: &Survey) -> BTreeMap<String, String> {
        let mut skipped = BTreeMap::new();
        for (name, market) in &survey.markets {
            let earlier = self.replayed.entry(name.clone()).or_default();
            let copy = earlier.get(&market.digest()).map(|file| format!("it was already replayed from {file}"));
            if let Some(why) = market.unsupported().or(copy) {
                self.notes.add(format!("{name}: skipped, because {why}"));
                skipped.insert(name.clone(), why);
                continue;
            }
            if let Some(other) = earlier.values().next() {
                self.notes.add(format!("{name}: replayed again from {file}, whose messages differ from {other}"));
            }
            earlier.insert(market.digest(), file.to_owned());
            if !market.has_offers() {
                self.notes.add(format!("{name}: no offers were recorded: only its states were followed"));
            }
        }
        skipped
    }

    pub fn finish(self) {
        if self.files_skipped > FILES_NAMED_MAX {
            self.notes.say(format!("{} files were skipped; the first {FILES_NAMED_MAX} are named", self.files_skipped));
        }
    }
}
