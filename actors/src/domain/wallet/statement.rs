//! An account's statement: an append-only list of numbered lines.
//!
//! The wallet holds the newest lines. Older ones are archived permanently in the cell's [`History`], one [`Sheet`] at a
//! time. Sheets form a skew binary random-access list: a new sheet becomes the parent of the two newest [trees](Tree)
//! if they are the same size, and otherwise starts a new tree. Archiving thus writes one sheet and modifies none, a
//! million lines need only a few dozen bytes of roots, and finding a line reads O(log n) sheets.

use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use stakehold_raft::{
    history::{Gather, History, Place},
    machine::Stamp,
};

use super::views::StatementLine;
use crate::domain::{
    containers::{
        filing::{Filing, Tree},
        packed::PackedList,
        prefetch,
    },
    types::{AccountId, MarketId, Minor, Reference},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LineKind {
    Deposit,
    Withdraw,
    Fund,
    Release,
    Return,
    Settle,
    Correct,
    Collect,
    /// A debit: a deposit was refunded or charged back, or a failed withdrawal was paid after all.
    Reversal,
    /// A credit: a withdrawal failed or came back, or a dispute was won.
    Repayment,
}

impl LineKind {
    pub(crate) fn name(self) -> &'static str {
        match self {
            LineKind::Deposit => "deposit",
            LineKind::Withdraw => "withdraw",
            LineKind::Fund => "fund",
            LineKind::Release => "release",
            LineKind::Return => "return",
            LineKind::Settle => "settle",
            LineKind::Correct => "correct",
            LineKind::Collect => "collect",
            LineKind::Reversal => "reversal",
            LineKind::Repayment => "repayment",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Line {
    pub at: Stamp,
    pub kind: LineKind,
    pub amount: Minor,
    pub available: Minor,
    pub owed: Minor,
    pub market: Option<MarketId>,
    pub reference: Option<Reference>,
}

impl Line {
    fn numbered(self, number: u64) -> StatementLine {
        let Line { at, kind, amount, available, owed, market, reference } = self;
        StatementLine { number, at, kind: kind.name().into(), amount, available, owed, market, reference }
    }
}

/// The newest lines, shared copy-on-write with snapshots.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Statement {
    lines: Arc<PackedList<Line>>,
    /// Total number of lines, including archived ones.
    count: u64,
}

impl Serialize for Statement {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.count, &*self.lines).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Statement {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (count, lines) = <(u64, PackedList<Line>)>::deserialize(deserializer)?;
        Ok(Self { lines: Arc::new(lines), count })
    }
}

/// A tree node: consecutive lines that were archived together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sheet<Lines = Vec<Line>> {
    /// The owner, so that the archive can be read without the cell's state.
    account: AccountId,
    /// Number of the first line.
    first: u64,
    lines: Lines,
    /// The older and the newer subtree.
    below: Option<(Tree, Tree)>,
}

impl Statement {
    pub fn note(&mut self, line: &Line) {
        Arc::make_mut(&mut self.lines).push_back(line);
        self.count += 1;
    }

    /// Prefetches what [`note`](Self::note) writes.
    pub(crate) fn prefetch(&self, depth: u8) {
        match depth {
            0 => prefetch::shared(&self.lines),
            _ => self.lines.prefetch_end(),
        }
    }

    /// Number of statement lines that are not archived.
    pub(crate) fn resident(&self) -> usize {
        self.lines.count()
    }

    /// Total number of lines, including archived ones.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Discards all but the newest `most` lines.
    pub(crate) fn keep_newest(&mut self, most: usize) {
        let excess = self.resident().saturating_sub(most);
        Arc::make_mut(&mut self.lines).take_front(excess);
    }

    /// Archives the oldest `lines` lines as one sheet and updates `trees`, the account's roots, oldest first.
    fn file(
        &mut self,
        account: AccountId,
        lines: usize,
        trees: &mut Vec<Tree>,
        put: impl FnOnce(&Sheet<PackedList<Line>>) -> Place,
    ) {
        let first = self.first();
        let lines = Arc::make_mut(&mut self.lines).take_front(lines);
        Tree::push(trees, first, |below| put(&Sheet { account, first, lines, below }));
    }

    /// Number of the oldest line that is not archived.
    fn first(&self) -> u64 {
        self.count + 1 - self.resident() as u64
    }

    /// Starts a page of up to `limit` lines numbered below `before`, newest first.
    pub fn page(&self, before: Option<u64>, limit: usize, trees: Vec<Tree>) -> Page {
        let (first, resident) = (self.first(), self.resident());
        let wanted = before.map_or(resident, |before| resident.min(before.saturating_sub(first) as usize));
        let older = wanted.saturating_sub(limit);
        let mut page = Page { before, limit, lines: Vec::new(), trees };
        page.add(first + older as u64, self.lines.all_but(older).collect());
        page
    }
}

/// A statement page under construction. It starts with the wallet's lines and requests sheets until it is complete.
#[derive(Debug)]
pub struct Page {
    before: Option<u64>,
    limit: usize,
    lines: Vec<StatementLine>,
    /// The trees still to visit, oldest first.
    trees: Vec<Tree>,
}

impl Gather for Page {
    type Entry = Sheet;

    fn wants(&mut self) -> Option<Place> {
        if self.lines.len() >= self.limit {
            return None;
        }
        while self.trees.last().is_some_and(|tree| self.before.is_some_and(|before| tree.first >= before)) {
            self.trees.pop();
        }
        self.trees.last().map(|tree| tree.root)
    }

    fn take(&mut self, sheet: Sheet) {
        self.trees.pop();
        if let Some((older, newer)) = sheet.below {
            self.trees.extend([older, newer]);
        }
        self.add(sheet.first, sheet.lines);
    }
}

impl Page {
    fn add(&mut self, first: u64, lines: Vec<Line>) {
        let numbered = lines.into_iter().enumerate().map(|(n, line)| (first + n as u64, line)).rev();
        let wanted = numbered.filter(|(number, _)| self.before.is_none_or(|before| *number < before));
        let remaining = self.limit.saturating_sub(self.lines.len());
        self.lines.extend(wanted.take(remaining).map(|(number, line)| line.numbered(number)));
    }

    pub fn lines(self) -> Vec<StatementLine> {
        self.lines
    }
}

impl Statement {
    /// Archives the lines beyond the limit.
    pub(crate) fn file_excess(
        &mut self,
        account: AccountId,
        trees: &mut Vec<Tree>,
        history: &mut History,
        filing: Filing,
    ) {
        while self.resident() > filing.lines {
            self.file(account, filing.lines.div_ceil(2), trees, |sheet| history.put(sheet, filing.volume_bytes));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ACCOUNT: AccountId = AccountId(7);
    const FILING: Filing = Filing { lines: 6, volume_bytes: 300 };

    /// A statement with `lines` lines, where line n has time n.
    fn with(lines: u64) -> (Statement, Vec<Tree>, History) {
        let (mut statement, mut trees, mut history) = (Statement::default(), Vec::new(), History::default());
        for at in 1..=lines {
            let (amount, none) = (Minor(at as i64), Minor::ZERO);
            let kind = LineKind::Deposit;
            statement.note(&Line { at, kind, amount, available: amount, owed: none, market: None, reference: None });
            statement.file_excess(ACCOUNT, &mut trees, &mut history, FILING);
            assert!((3..=6).contains(&statement.resident()) || at < 3);
        }
        (statement, trees, history)
    }

    #[test]
    fn every_page_of_a_statement_of_any_length_is_found_in_few_sheets() {
        for lines in (0..60).chain([500, 3_000]) {
            let (statement, trees, history) = with(lines);
            let sheets = trees.iter().map(|tree| u64::from(tree.sheets)).sum::<u64>();
            assert_eq!(sheets * 3 + statement.resident() as u64, lines);
            let logarithm = sheets.checked_ilog2().map_or(0, |log| log as usize + 1);
            assert!(trees.len() <= logarithm + 1, "{} trees of {sheets} sheets", trees.len());
            let befores = (0..lines + 3).step_by(1 + lines as usize / 40).map(Some);
            for (before, limit) in [None].into_iter().chain(befores).flat_map(|b| [(b, 0), (b, 1), (b, 7), (b, 5_000)])
            {
                let mut page = statement.page(before, limit, trees.clone());
                let mut read = 0;
                while let Some(place) = page.wants() {
                    page.take(history.get(place).expect("it was filed"));
                    read += 1;
                }
                let newest = before.map_or(lines, |before| lines.min(before.saturating_sub(1)));
                let expected: Vec<(u64, u64)> = (1..=newest).rev().take(limit).map(|n| (n, n)).collect();
                let actual: Vec<(u64, u64)> = page.lines().iter().map(|line| (line.number, line.at)).collect();
                assert_eq!(actual, expected, "{lines} lines, at most {limit} before {before:?}");
                assert!(read <= limit / 3 + 2 + 2 * logarithm, "{read} of {sheets} sheets for {limit} lines");
            }
        }
    }

    #[test]
    fn old_lines_are_discarded_without_an_archive() {
        let (mut statement, ..) = with(6);
        statement.keep_newest(2);
        let numbers: Vec<u64> = statement.page(None, 9, Vec::new()).lines().iter().map(|line| line.number).collect();
        assert_eq!((numbers, statement.count()), (vec![6, 5], 6));
    }
}
