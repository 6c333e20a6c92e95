//! Market commands before settlement: create, open, suspend, turn in-play and remove a runner. A command that advances
//! the market's epoch also refuses the instructions that were waiting for funds.

use std::sync::Arc;

use stakehold_raft::{ids::kind, reached};

use super::{
    Cell, MarketSlot,
    apply_context::{ApplyContext, TRADING},
    archive::ArchiveState,
    filing::FilingState,
};
use crate::domain::{
    archive::filed_details::DetailTree,
    command::Verdict,
    corrections::Correction,
    deadlines::Deadline,
    listing::{
        catalogue::{Catalogue, MarketUpdate},
        events::Event,
        options::{MarketOptions, NonRunners},
    },
    market::{Changes, Market},
    markets::interruptions::Interruption,
    matches::MatchCall,
    retries::references::{Key, Known, Stored},
    types::{MarketDefinition, MarketId, MarketResult, MarketStatus, Reference, Refusal, RunnerId, content::content},
};

/// Input to the content hash. The variant distinguishes different commands that use the same reference.
#[derive(serde::Serialize)]
pub(super) enum Call<'a> {
    Create(&'a MarketDefinition),
    Remove(MarketId, RunnerId, u32),
    Settle(MarketId, &'a MarketResult),
    Resettle(MarketId, &'a MarketResult),
    CreateWith(&'a MarketDefinition, &'a MarketOptions),
    PutEvent(&'a Event),
    Update(MarketId, &'a MarketUpdate),
    Match(&'a MatchCall),
    Correct(&'a Correction),
}

impl Cell {
    pub(super) fn create_market(
        &mut self,
        ctx: &ApplyContext<'_>,
        definition: MarketDefinition,
        options: &MarketOptions,
        default_non_runners: NonRunners,
        is_firm: bool,
        reference: &Reference,
    ) -> Result<Verdict, Refusal> {
        // Without options the content hash is the same in every format, so a retry across an upgrade finds its verdict.
        let is_plain = *options == MarketOptions::default();
        let content =
            content(&if is_plain { Call::Create(&definition) } else { Call::CreateWith(&definition, options) });
        let non_runners = if options.catalogue.flags.cross_matching || definition.has_lines() {
            NonRunners::None
        } else {
            options.non_runners.unwrap_or(default_non_runners)
        };
        self.operator_call(reference, content, |cell| {
            cell.add_market(ctx, definition, options, non_runners, is_firm).map(Stored::MarketCreated)
        })
    }

    pub(super) fn add_market(
        &mut self,
        ctx: &ApplyContext<'_>,
        definition: MarketDefinition,
        options: &MarketOptions,
        non_runners: NonRunners,
        is_firm: bool,
    ) -> Result<MarketId, Refusal> {
        if non_runners != NonRunners::Uncovered && !self.rules.market_options {
            return Err(Refusal::InvalidDefinition);
        }
        if self.head.cells.cell_of(kind::EVENT, definition.event.0) != self.head.id {
            return Err(Refusal::InvalidDefinition);
        }
        if *options.catalogue != Catalogue::default()
            && (!self.has_catalogue() || options.validate(&definition).is_err())
        {
            return Err(Refusal::InvalidDefinition);
        }
        let id = MarketId::new(self.head.id.0, self.head.markets + 1);
        let (event, start) = (definition.event, definition.start);
        let mut market = Market::by_rules(self.rules, id, definition)?;
        market.set_up(self.rules, &options.catalogue, non_runners, is_firm);
        self.head.markets += 1;
        let (funding, verdicts, self_cancelled) = Default::default();
        let slot = MarketSlot {
            market: Arc::new(market),
            funding,
            verdicts,
            self_cancelled,
            archive: ArchiveState::None,
            details: DetailTree::None,
            filing: FilingState::None,
        };
        assert!(self.markets.push(slot), "market {id} is the next");
        self.head.events.entry(event).or_default().push(id);
        if let Some(start) = start.filter(|start| *start > ctx.stamp) {
            self.head.deadlines.set(start, Deadline::Start(id));
        }
        self.derive_guards(id);
        self.catch_up_on_news(id);
        self.record_market(ctx.stamp, id);
        Ok(id)
    }

    pub(super) fn open(&mut self, ctx: &mut ApplyContext<'_>, market: MarketId) -> Result<Verdict, Refusal> {
        self.transition(ctx, market, |market, changes| market.open(changes)).inspect(|_| self.forget_revealed(market))
    }

    pub(super) fn suspend(&mut self, ctx: &mut ApplyContext<'_>, market: MarketId) -> Result<Verdict, Refusal> {
        self.transition(ctx, market, |market, changes| market.suspend(changes))
    }

    pub(super) fn turn_in_play(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        market: MarketId,
        bet_delay_s: u16,
    ) -> Result<Verdict, Refusal> {
        self.begin_reconciliation(ctx, market, |market, changes| market.turn_in_play(bet_delay_s, changes))
    }

    /// Runs a transition that may begin a reconciliation, and schedules the first step if it does.
    pub(super) fn begin_reconciliation(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        id: MarketId,
        act: impl FnOnce(&mut Market, &mut Changes) -> Result<(), Refusal>,
    ) -> Result<Verdict, Refusal> {
        let is_scheduled = self.market(id).is_some_and(Market::reconciling);
        self.transition(ctx, id, act)?;
        if !is_scheduled {
            self.schedule_reconciliation(ctx, id);
        }
        Ok(Verdict::Done)
    }

    pub(super) fn reconciliation_step(&mut self, ctx: &mut ApplyContext<'_>, id: MarketId) {
        let step = |market: &mut Market, changes: &mut Changes| {
            market.reconciliation_step(changes);
            Ok(())
        };
        if self.transition(ctx, id, step).is_ok() {
            self.schedule_reconciliation(ctx, id);
        }
    }

    fn schedule_reconciliation(&mut self, ctx: &ApplyContext<'_>, id: MarketId) {
        if self.market(id).is_some_and(Market::reconciling) {
            self.head.deadlines.set(self.next_step(ctx), Deadline::Reconciliation(id));
        }
    }

    /// Suspends a market at its scheduled start, if it is open and not yet in play. It must not open later as if its event
    /// had not begun.
    pub(super) fn start(&mut self, ctx: &mut ApplyContext<'_>, id: MarketId) {
        let open = self
            .markets
            .get(&id)
            .is_some_and(|slot| slot.market.status() == MarketStatus::Open && !slot.market.in_play());
        if open {
            reached!("market.suspended_at_its_start");
            let suspended = self.suspend(ctx, id);
            assert_eq!(suspended, Ok(Verdict::Done), "an open market can be suspended");
        }
        self.set_missed_start(id, !open || self.rules.known_outcomes);
    }

    pub(super) fn set_missed_start(&mut self, id: MarketId, has_missed_start: bool) {
        if let Some(slot) = self.markets.get_mut(&id).filter(|_| self.rules.market_safeguards) {
            Arc::make_mut(&mut slot.market).set_missed_start(has_missed_start);
        }
    }

    pub(super) fn remove_runner(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        market: MarketId,
        runner: RunnerId,
        factor: u32,
        reference: &Reference,
    ) -> Result<Verdict, Refusal> {
        self.operator_call(reference, content(&Call::Remove(market, runner, factor)), |cell| {
            let (rules, pending) = (cell.rules, cell.pending_without(market, runner)?);
            cell.transition(ctx, market, |market, changes| market.remove_runner(rules, runner, factor, changes))?;
            if let Some(pending) = pending {
                Arc::make_mut(&mut cell.pending).insert(market, pending);
            }
            cell.review_news(market);
            cell.spread_news(ctx, cell.news_of_removal(market, runner));
            Ok(Stored::Done)
        })
    }

    /// Runs a market operation that may advance the epoch, and refuses the pending instructions that it invalidates.
    pub(super) fn transition(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        id: MarketId,
        act: impl FnOnce(&mut Market, &mut Changes) -> Result<(), Refusal>,
    ) -> Result<Verdict, Refusal> {
        let before = self.market(id).map(Market::epoch);
        self.on_market(ctx, id, TRADING, act).ok_or(Refusal::UnknownMarket)??;
        if self.market(id).map(Market::epoch) != before {
            self.record_interruption(ctx, Interruption::MarketChanged(id));
            self.refuse_delayed(ctx, id);
        }
        self.refuse_stale_pending(ctx, id);
        self.publish_outcome(ctx, id);
        Ok(Verdict::Done)
    }

    /// Runs `act` and stores its verdict if the reference is new. Otherwise returns the stored verdict.
    pub(super) fn operator_call(
        &mut self,
        reference: &Reference,
        content: u64,
        act: impl FnOnce(&mut Self) -> Result<Stored, Refusal>,
    ) -> Result<Verdict, Refusal> {
        let key = Key::operator(reference);
        let verdict = match self.lookup_call(key, content) {
            Known::Reused => return Err(Refusal::ReferenceReused),
            Known::Same(verdict) => verdict,
            Known::New => {
                let verdict = act(self).unwrap_or_else(Stored::Refused);
                self.remember_call(key, content, &verdict);
                verdict
            }
        };
        match verdict {
            Stored::Done => Ok(Verdict::Done),
            Stored::MarketCreated(market) => Ok(Verdict::MarketCreated(market)),
            Stored::Refused(refusal) => Err(refusal),
            Stored::Rested { .. }
            | Stored::Accepted(_)
            | Stored::Wallet { .. }
            | Stored::Amended { .. }
            | Stored::CashedOut(_) => Err(Refusal::ReferenceReused),
        }
    }
}
