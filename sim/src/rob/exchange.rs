//! One real cell with a clock. A copy is cheap, so every future is played on its own.

use stakehold_actors::domain::{
    cell::Cell,
    command::{Command, Verdict},
    format,
    types::Reference,
};
use stakehold_raft::{CellId, Cells, Machine, Out, machine::Stamp};

#[derive(Clone)]
pub struct Exchange {
    pub cell: Cell,
    pub now: Stamp,
    references: u64,
}

impl Exchange {
    pub fn new() -> Self {
        let cell = Cell::new(CellId(0), Cells::new(1).expect("one cell is allowed"));
        let mut exchange = Self { cell, now: 1_000, references: 0 };
        exchange.must(Command::Raise { format: format::NEWEST });
        exchange
    }

    pub fn reference(&mut self) -> Reference {
        self.references += 1;
        Reference::new(&self.references.to_string()).expect("digits are allowed")
    }

    pub fn run(&mut self, command: Command) -> Verdict {
        self.cell.apply(self.now, command, &mut Out::new([].into()))
    }

    /// A refusal would leave a situation in which nothing can be found, so it is a bug of the search.
    #[track_caller]
    pub fn must(&mut self, command: Command) -> Verdict {
        let verdict = self.run(command);
        assert!(!matches!(verdict, Verdict::Refused(_)), "{verdict:?}");
        verdict
    }

    pub fn pass(&mut self, ms: u64) {
        let until = self.now + ms;
        while let Some(due) = self.cell.next_deadline().filter(|due| *due <= until) {
            self.now = self.now.max(due);
            self.cell.fire(self.now, &mut Out::new([].into()));
        }
        self.now = until;
    }
}
