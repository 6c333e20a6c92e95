//! One real cell with a clock. A copy is cheap, so every future is played on its own.

use stakehold_actors::{
    domain::{
        base::Needed,
        cell::Cell,
        command::{Attributed, Command, Decision, Verdict},
        corrections::{Correction, Fix},
        ordering::{
            batch::{Batch, BatchOrder},
            instruction::{Fund, Instruction},
        },
        oversight::{AdminOutcome, AdminQuery},
        past::format,
        sportsbook::{BookCommand, FeedOdds, OddsView},
        types::{AccountId, Actor, ApprovalId, MarketId, Minor, Reference, Roles, RunnerId},
    },
    shell::prices,
};
use stakehold_raft::{CellId, Cells, Machine, Out, machine::Stamp};

/// Shorter than the default, because a rest costs a step for each second.
pub const REST_S: u32 = 5;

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

    /// Lets results rest and tests prices, as a leader does.
    pub fn by(&mut self, actor: Actor, command: Command) -> Verdict {
        let command = Box::new(Command::By(Attributed { actor, reason: String::new(), command }.into()));
        self.run(match self.cell.price_sheet(self.now, &command) {
            Some(sheet) => Command::Tested { test: prices::test_at_once(&sheet).into(), command },
            None => Command::Resting { rest_s: REST_S, command },
        })
    }

    pub fn book(&mut self, actor: Actor, command: BookCommand) -> Verdict {
        self.by(actor, Command::Sportsbook(command.into()))
    }

    /// Approves or rejects every proposal that waits, as far as the actor may.
    pub fn decide_all(&mut self, actor: Actor, approves: bool) {
        let AdminOutcome::Approvals(approvals) = self.cell.query_admin(&AdminQuery::Approvals) else {
            unreachable!("it answers the query")
        };
        let pending: Vec<ApprovalId> = approvals.iter().filter(|it| it.is_pending()).map(|it| it.id).collect();
        for approval in pending {
            let decision = Decision { approval, actor, roles: Roles::ALL, approves, reason: String::new() };
            self.run(Command::Decide(decision.into()));
        }
    }

    /// Returns the rounding that the preview says the house will bear, or `None` if the correction is refused.
    pub fn correct(&mut self, fix: Fix) -> Option<Minor> {
        let correction = Correction { fix, note: String::new(), reference: self.reference() };
        let (least, _) = self.cell.aftermath(&correction, &[].into()).house;
        (self.run(Command::Correct(correction.into())) == Verdict::Done).then_some(())?;
        self.pass(100);
        Some((-least).or_zero())
    }

    pub fn place(&mut self, account: AccountId, market: MarketId, orders: Vec<BatchOrder>) {
        let batch = Batch { account, market, reference: self.reference(), nonce: 1, market_version: None, orders };
        self.submit(&Instruction::Batch(batch.into()));
    }

    /// Funds what the cell asks for, as a leader does.
    pub fn submit(&mut self, instruction: &Instruction) {
        let admission = self.cell.admission(instruction.account(), instruction.market(), self.now + 1_000);
        let admission = admission.expect("the market exists");
        for attempt in 1..=3 {
            let (Needed::Funds(amount) | Needed::More { short: amount, .. }) = self.cell.needed(instruction) else {
                return;
            };
            let instruction = instruction.clone();
            self.run(match amount {
                Minor::ZERO => Command::Execute { instruction, admission },
                _ => Command::Fund(Fund { instruction, admission, attempt, amount }),
            });
        }
    }

    /// Those that have not been removed.
    pub fn runners(&self, market: MarketId) -> Vec<RunnerId> {
        let runners = self.cell.market_view(market).expect("the market exists").runners;
        runners.iter().filter(|runner| runner.removed.is_none()).map(|runner| runner.runner).collect()
    }

    pub fn odds(&self, market: MarketId) -> OddsView {
        self.cell.odds(self.now, market).expect("the market exists")
    }

    /// What a feed sends next.
    pub fn next_odds(&self, market: MarketId, prices: Vec<(RunnerId, u32)>) -> FeedOdds {
        let OddsView { epoch, sequence, .. } = self.odds(market);
        FeedOdds { epoch, sequence: sequence + 1, prices, valid_until: self.now + 600_000 }
    }

    /// The sportsbook's price for each live runner, or 0.
    pub fn prices(&self, market: MarketId) -> impl Iterator<Item = u32> + use<> {
        self.odds(market).quotes.into_iter().map(|(_, price)| price.unwrap_or(0))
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
