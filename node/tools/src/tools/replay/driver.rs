//! Replays one market, message by message. The trader sends the requests, and the checker compares the cluster's feed
//! with the recording. They run concurrently, so the feed is read as it arrives.

use std::{collections::BTreeMap, sync::Arc};

use stakehold_actors::{
    api::{Request, Response},
    domain::types::{MarketResult, MarketStatus, Minor},
};
use tokio::sync::mpsc;

use super::{
    caller::Caller,
    checker::{Check, Checker, Judgement},
    desk::{Desk, Makers, unexpected},
    outcome,
    planner::Planner,
    report::{Notes, Verdict},
    trader::Trader,
};
use crate::{
    client::ClientError,
    tools::recording::{
        book::{Level, RecordedMarket},
        message::MarketChange,
        survey::MarketSurvey,
    },
};

/// Removing a runner cancels all lays on the exchange, even if the recording keeps them.
const PLACED_AGAIN: &str =
    "the exchange cancelled offers that the recording kept, as it does at a removal: they were placed again";

/// One recorded market in the cluster.
#[derive(Debug)]
pub struct MarketDriver {
    caller: Arc<Caller>,
    trader: Trader,
    checker: Checker,
}

impl MarketDriver {
    /// Creates the market in the cluster.
    ///
    /// # Errors
    /// When the cluster refuses it or cannot be reached.
    pub async fn create(
        name: &str,
        survey: &MarketSurvey,
        caller: Arc<Caller>,
        notes: Arc<Notes>,
        verdicts: mpsc::UnboundedSender<(u64, Verdict)>,
    ) -> Result<Self, ClientError> {
        let definition = outcome::definition(name, survey);
        let create = Request::CreateMarket { definition: Box::new(definition.clone()), reference: caller.reference() };
        let market = match caller.call(create).await? {
            Response::Market(view) => view.summary.market,
            other => return Err(unexpected(&other)),
        };
        let outlook = survey.outlook();
        let runners = outlook.runners.clone();
        let makers = match outlook.removals.is_empty() {
            true => Makers::InTurn,
            false => Makers::BySide(runners.iter().copied().collect()),
        };
        let desk = Desk { caller: caller.clone(), market, makers };
        caller.open_accounts(desk.makers_count()).await?;
        let mut checker = Checker::new(name, market, notes.clone(), verdicts);
        checker.begin(caller.exchange()).await?;
        let trader = Trader {
            name: name.to_owned(),
            desk,
            notes,
            definition,
            planner: Planner::new(RecordedMarket::new(outlook)),
            status: MarketStatus::Inactive,
            in_play: false,
            live: runners,
            removals: Vec::new(),
            last: None,
            settled: None,
            refused: None,
            hopeless: false,
            lost: false,
        };
        Ok(Self { caller, trader, checker })
    }

    /// Number of fills seen on the feed.
    pub fn fills(&self) -> u64 {
        self.checker.mirror().fills()
    }

    /// Reads the feed while no message is being replayed. Never returns. Cancel safe.
    pub async fn listen(&mut self) {
        self.checker.listen(self.caller.exchange(), false).await;
    }

    /// Replays one message and queues its check.
    pub async fn follow(&mut self, message: u64, line: u64, changes: &[MarketChange]) {
        let trader = &mut self.trader;
        trader.refused = None;
        trader.lost |= self.checker.take_surprise();
        let removed = trader.planner.observe(changes);
        if let Some(definition) = changes.iter().rev().find_map(|change| change.definition.as_ref()) {
            trader.last = Some(definition.clone());
        }
        let obeyed = tokio::select! {
            obeyed = trader.obey(&removed) => obeyed,
            () = self.checker.listen(self.caller.exchange(), true) => unreachable!("listening never ends"),
        };
        let judgement = match obeyed {
            Err(error) => Judgement::Failed(error.to_string()),
            Ok(()) if trader.planner.recorded().crossed() => Judgement::Crossed,
            Ok(()) => compare(trader),
        };
        let size = |level: &Level| (*level, trader.planner.recorded().size(level));
        let levels = trader.planner.changed().iter().map(size).collect();
        let check = Check { message, line, levels, status: trader.status, in_play: trader.in_play, judgement };
        self.checker.push(check, self.caller.exchange()).await;
    }

    /// Completes the queued checks, and voids the market if the recording ended without a result.
    ///
    /// # Errors
    /// If the cluster refuses or is unreachable.
    pub async fn finish(&mut self) -> Result<(), ClientError> {
        self.checker.settle(0, self.caller.exchange()).await;
        let (trader, again) = (&mut self.trader, self.checker.mirror().images().saturating_sub(1));
        if again > 0 {
            let what = format!("{}: the feed skipped changes or had to be asked for again {again} times", trader.name);
            trader.notes.add(what);
        }
        if trader.settled.is_none() {
            let what = format!("{}: the recording ends without a result, so the market is void", trader.name);
            trader.notes.add(what);
            trader.open_if_never_open().await?;
            trader.settle(MarketResult::Void).await?;
        }
        Ok(())
    }
}

/// The known deviations from the recorded book, and any reason why the message cannot count as reproduced.
fn compare(trader: &Trader) -> Judgement {
    let planner = &trader.planner;
    let pending: BTreeMap<Level, Minor> = planner.pending().iter().map(|level| (*level, planner.size(level))).collect();
    let refused = trader.refused.filter(|_| !pending.is_empty());
    let refused = refused.map(|refusal| format!("an order was refused: {}", refusal.sentence()));
    let again = planner.touched_unchanged().then(|| PLACED_AGAIN.to_owned());
    let fault = planner.impossible().map(|why| why.sentence().to_owned()).or(refused).or(again);
    Judgement::Compare { pending, fault }
}
