//! Files a bounded part of a sealed market in each step.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use stakehold_raft::history::Place;

use super::MarketSlot;
use crate::domain::{
    archive::{
        filed_details::DetailTree,
        filed_orders::{Filer, Sheet},
        filed_trades::{Moment, TradeFiler},
    },
    containers::filed_tree::{Child, Levels, Writer},
    retries::sorter::{SortKey, Sorter},
    types::OrderId,
};

/// How far the filing of a market has come.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) enum FilingState {
    /// Not sealed yet, or final.
    #[default]
    None,
    Filing(Box<Progress>),
    Filed(Box<Roots>),
}

/// The partial trees. That of the details is in the [`MarketSlot`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Progress {
    pub last_order: Option<OrderId>,
    pub orders: Filer,
    trades: TradeFiler,
    keys: Sorter,
    answers: Levels<SortKey>,
}

/// The finished trees. An empty tree has no root.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Roots {
    pub orders: Option<Place>,
    pub trades: Vec<Child<Moment>>,
    pub answers: Option<Child<SortKey>>,
}

impl MarketSlot {
    pub(crate) fn is_sealed(&self) -> bool {
        !matches!(self.filing, FilingState::None)
    }

    pub(crate) fn roots(&self) -> Option<&Roots> {
        if let FilingState::Filed(roots) = &self.filing { Some(roots) } else { None }
    }

    /// Adds up to `count` entries to each tree. Returns whether the market is filed.
    pub(crate) fn file(&mut self, count: u32, keeps_matches: bool, writer: &mut Writer<'_>) -> bool {
        let FilingState::Filing(mut progress) = std::mem::take(&mut self.filing) else {
            unreachable!("market {} is queued for filing", self.market.id())
        };
        let done = [
            self.file_orders(&mut progress, count, writer),
            progress.trades.step(&self.market, count as usize, writer),
            self.file_answers(&mut progress, count as usize, writer),
        ];
        if keeps_matches {
            let count = if done.contains(&false) { count as usize } else { usize::MAX };
            Arc::make_mut(&mut self.market).pack_matches(count);
        }
        if done.contains(&false) {
            self.filing = FilingState::Filing(progress);
            return false;
        }
        let Progress { orders, trades, answers, .. } = *progress;
        let orders = orders.finish(writer.filing.lines, &mut |sheet| writer.put(sheet));
        self.filing =
            FilingState::Filed(Box::new(Roots { orders, trades: trades.roots, answers: writer.finish(answers) }));
        Arc::make_mut(&mut self.market).drop_filed_bets();
        (self.verdicts, self.self_cancelled) = Default::default();
        true
    }

    /// Both trees of orders advance by the same number, so they end together.
    fn file_orders(&mut self, progress: &mut Progress, count: u32, writer: &mut Writer<'_>) -> bool {
        let width = writer.filing.lines;
        let mut put = |sheet: &Sheet| writer.put(sheet);
        self.details.step(&self.market, count, width, &mut put);
        for (account, order) in self.market.unsettled_orders_below(progress.last_order).take(count as usize) {
            progress.last_order = Some(order.order);
            progress.orders.file(account, order, width, &mut put);
        }
        matches!(self.details, DetailTree::Filed(_))
    }

    fn file_answers(&self, progress: &mut Progress, count: usize, writer: &mut Writer<'_>) -> bool {
        let Some(keys) = progress.keys.step(&self.verdicts, count) else { return false };
        let answer =
            |key: SortKey| self.answer(&self.verdicts, key.into()).expect("I4: a sealed market keeps its verdicts");
        writer.append(&mut progress.answers, keys.iter().map(|&key| (key, answer(key))));
        keys.len() < count
    }
}
