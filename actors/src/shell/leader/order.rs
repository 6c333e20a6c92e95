//! The state of one order between its admission and its verdict. A [pass](super::pass) moves it on.

use stakehold_raft::machine::Stamp;
use tokio::time::Instant;

use super::{admission::Permit, pacing::Turn};
use crate::{
    domain::{
        ordering::instruction::Instruction,
        types::{Minor, OrderView, Refusal, content::ANY_CONTENT},
    },
    shell::{failure::Failure, trace::Span},
};

pub type OrderVerdict = Result<OrderView, Refusal>;

/// An order's verdict, or the reason that there is none.
pub type OrderResult = Result<OrderVerdict, Failure>;

/// What the market's cell made of an order.
pub enum Decision {
    Decided(OrderVerdict),
    /// The cell holds the money and needs `short` more.
    Pending {
        short: Minor,
        attempt: u8,
    },
    /// It waits in a firm delay until this time.
    Delayed(Stamp),
}

pub struct Order {
    pub instruction: Instruction,
    pub stage: Stage,
    pub progress: Progress,
    /// Held until the order is done.
    pub permit: Option<Permit>,
    pub turn: Option<Box<Turn>>,
    /// The market holds money for the order, but not enough.
    pub is_short: bool,
    /// It has found no capacity, and holds up the later orders until it is sent again.
    pub is_retrying: bool,
    /// Set only if a retry of its call would serve a bet delay again.
    pub first_try: Option<Instant>,
    /// The money that it needs beyond the earlier orders of its call.
    pub share: Option<Minor>,
    pub(in crate::shell) span: Span,
    /// The span of the present stage.
    pub(in crate::shell) step: Span,
}

pub enum Stage {
    /// It is the same as an order of the call with this number, and gets that one's result.
    Joined(u64),
    /// It needs its [turn](super::pacing).
    Paced,
    /// `is_current` once a read barrier has shown that this replica knows all markets.
    Admitted {
        is_current: bool,
    },
    /// In a bet delay that is not firm.
    Delayed(Instant),
    /// After that delay, it needs capacity again.
    Served,
    /// It is sent as soon as the earlier orders allow.
    Ready,
    /// It needs no money, and would overtake the fundings of earlier orders.
    Behind,
    /// Between two attempts.
    Paused(Instant),
    /// An [event](super::order_call::Event) will bring the next stage.
    Away,
    /// It goes to the wallet's cell next.
    Unfunded {
        amount: Minor,
        attempt: u8,
    },
    /// Its funding has no answer yet.
    Funding(Heard),
    /// The wallet's cell has committed the funding, or an attempt has failed.
    Funded(Result<(), Failure>, Heard),
    /// It waits for the market's cell, in a firm delay if `due` is set.
    Deciding {
        until: Instant,
        due: Option<Stamp>,
        heard: Heard,
    },
    Decided(Decision),
    /// An attempt has failed.
    Failed(Failure),
    Done(OrderResult),
}

/// News from the market's cell.
#[derive(Default)]
pub enum Heard {
    #[default]
    Nothing,
    Decision(Decision),
    /// This node was deposed or has skipped entries, so the decision may not come.
    Interrupted,
}

/// How far an order has come, for the later orders of its call.
///
/// Fundings are pipelined to the wallet's cell and stay in order there. If one is rejected, that cell
/// [rejects](super::rejected_fundings) those behind it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Progress {
    Admitted,
    /// After its bet delay, it has capacity or is queued for it.
    Queued,
    /// Its funding is on its way.
    Sent,
    /// No later order can overtake it.
    Ordered,
}

impl Order {
    pub fn new(instruction: Instruction, permit: Option<Permit>, turn: Option<Box<Turn>>) -> Self {
        let stage = if turn.is_some() { Stage::Paced } else { Stage::Admitted { is_current: false } };
        let (is_short, is_retrying, first_try, share, span, step) = Default::default();
        let progress = Progress::Admitted;
        Self { instruction, stage, progress, permit, turn, is_short, is_retrying, first_try, share, span, step }
    }

    /// Whether a retry would join this order.
    pub fn is_in_flight(&self) -> bool {
        !matches!(self.stage, Stage::Joined(_) | Stage::Done(_))
    }

    /// Takes the first decision on this content, if the order waits for one. `None` is an interruption.
    pub fn hear(&mut self, content: u64, decision: Option<Decision>) {
        if let Stage::Funding(heard @ Heard::Nothing)
        | Stage::Funded(_, heard @ Heard::Nothing)
        | Stage::Deciding { heard: heard @ Heard::Nothing, .. } = &mut self.stage
            && (content == ANY_CONTENT || content == self.instruction.content())
        {
            *heard = decision.map_or(Heard::Interrupted, Heard::Decision);
        }
    }

    pub fn reach(&mut self, progress: Progress) {
        self.progress = self.progress.max(progress);
        self.is_retrying = false;
    }

    /// Releases the order's capacity, and lets the later orders go on. `stage` is `Joined` or `Done`.
    pub fn end(&mut self, stage: Stage) {
        self.reach(Progress::Ordered);
        (self.stage, self.permit, self.step, self.span) = (stage, None, Span::default(), Span::default());
    }
}
