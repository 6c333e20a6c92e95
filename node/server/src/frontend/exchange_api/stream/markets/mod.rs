//! A market subscription.
//!
//! - [`finder`]: finds the markets that pass the [`filter`], now and later.
//! - [`mirror`]: keeps one [`snapshot`] of each such market for all subscribers on this node.
//! - [`diff`]: turns two snapshots into a change, with a [`definition`] if that differs.

mod definition;
mod diff;
mod filter;
mod finder;
mod mirror;
mod snapshot;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use futures::{
    FutureExt as _, StreamExt as _,
    future::{AbortHandle, Abortable, BoxFuture, abortable},
    stream::FuturesUnordered,
};
use stakehold_actors::domain::types::MarketId;
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;

pub use self::mirror::Mirrors;
use self::{
    diff::View,
    finder::{Finder, Found, MARKETS_MAX, News},
};
use super::{
    message::{Batch, Topic},
    reads::Reader,
    request::{MarketFilter, Projection},
    status::Failure,
    subscription::Source,
};
use crate::protocol::cursor::Cursor;

pub struct Markets {
    projection: Projection,
    followed: BTreeMap<MarketId, Followed>,
    /// Markets that may differ from what the client was told.
    changed: BTreeSet<MarketId>,
    /// Markets whose mirror has lost its feed.
    stale: BTreeSet<MarketId>,
    /// Each resolves at the first change of a market since it was sent.
    wakeups: FuturesUnordered<Abortable<BoxFuture<'static, MarketId>>>,
    news: mpsc::Receiver<Result<News, Failure>>,
    /// Markets found since the last `take`.
    found: usize,
    clock: String,
    is_stalled: bool,
    _finder: AbortOnDropHandle<()>,
}

struct Followed {
    market: Found,
    told: Option<(View, AbortHandle)>,
}

impl Markets {
    pub async fn open(
        reader: Reader,
        mirrors: Mirrors,
        filter: MarketFilter,
        projection: Projection,
        resume: Option<Cursor>,
    ) -> Result<Self, Failure> {
        let (finder, first) = Finder::open(reader, mirrors, filter, resume).await?;
        let (sender, news) = mpsc::channel(1);
        let (followed, changed, stale, wakeups, clock) = Default::default();
        let _finder = AbortOnDropHandle::new(tokio::spawn(finder.run(sender)));
        let mut markets =
            Self { projection, followed, changed, stale, wakeups, news, found: 0, clock, is_stalled: false, _finder };
        markets.absorb(first);
        Ok(markets)
    }

    fn absorb(&mut self, News { found, clock, is_stalled }: News) {
        (self.clock, self.is_stalled) = (clock, is_stalled);
        self.found += found.len();
        for market in found {
            let told = self.followed.remove(&market.id).and_then(|followed| followed.told);
            self.changed.insert(market.id);
            self.followed.insert(market.id, Followed { market, told });
        }
    }

    fn tell(&mut self, id: MarketId, batch: &mut Batch) {
        let Some(Followed { market, told }) = self.followed.get_mut(&id) else { return };
        let mirrored = market.mirror.borrow_and_update().clone();
        let Some(snapshot) = mirrored.snapshot else { return };
        let view = View { snapshot, event: Arc::clone(&market.event) };
        let old = told.take().inspect(|(_, wakeup)| wakeup.abort());
        if let Some(change) = diff::change(old.as_ref().map(|(view, _)| view), &view, &self.projection) {
            batch.push(&change, change.con);
        }
        self.stale.remove(&id);
        if market.is_settled {
            self.followed.remove(&id);
            return;
        }
        self.stale.extend((!mirrored.is_live).then_some(id));
        let mut mirror = market.mirror.clone();
        let (wakeup, handle) = abortable(async move { mirror.changed().map(|_| id).await }.boxed());
        self.wakeups.push(wakeup);
        *told = Some((view, handle));
    }
}

impl Source for Markets {
    const TOPIC: Topic = Topic::Markets;

    async fn advance(&mut self) -> Result<(), Failure> {
        tokio::select! {
            Some(woken) = self.wakeups.next() => self.changed.extend(woken),
            news = self.news.recv() => self.absorb(news.ok_or_else(Failure::disconnected)??),
        }
        Ok(())
    }

    fn take(&mut self) -> (Batch, String) {
        let mut batch = Batch::default();
        std::mem::take(&mut self.changed).into_iter().for_each(|id| self.tell(id, &mut batch));
        self.found = 0;
        (batch, self.clock.clone())
    }

    fn is_full(&self) -> bool {
        self.found >= MARKETS_MAX
    }

    fn is_degraded(&self) -> bool {
        self.is_stalled || !self.stale.is_empty()
    }
}
