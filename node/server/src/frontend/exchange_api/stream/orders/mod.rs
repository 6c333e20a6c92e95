//! An order subscription. It reads the account's orders at their leaders, and then follows the journal from a point
//! before those reads.
//!
//! - [`order`]: one order, and how a record updates it.
//! - [`blotter`]: the account's orders in one market, and which of them are unsent.
//! - [`change`]: their published form.

mod blotter;
mod change;
mod order;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _, future::BoxFuture, stream};
use stakehold_actors::{
    api::ApiError,
    domain::{
        listing::catalogue::MarketState,
        ordering::order_details::OrderFacts,
        reads::fills::Fill,
        records::Record,
        types::{AccountId, MarketId, OrderId, OrderView, Refusal},
    },
};
use stakehold_raft::CellId;
use tokio::{
    sync::Notify,
    time::{Instant, timeout},
};

use self::{
    blotter::{Blotter, Loaded, Seen},
    order::Order,
};
use super::{
    journal::Journal,
    message::{Batch, Topic},
    reads::{READS_MAX, Reader, is_settled},
    request::OrderFilter,
    status::{Code, Failure},
    subscription::Source,
};
use crate::{
    frontend::exchange_api::answers::Answers,
    protocol::{
        cursor::Cursor,
        events::{Event, EventType},
    },
};

/// Open and matched orders in unsettled markets.
const ORDERS_MAX: usize = 200_000;
/// Records between two messages. Further ones wait in the journal.
const RECORDS_MAX: usize = 10_000;
/// How long the first message of a resume waits for the replay. The rest follows as deltas.
const REPLAY_WAIT: Duration = Duration::from_secs(3);
/// A longer reload marks the messages as degraded.
const RELOAD_TIME: Duration = Duration::from_secs(1);
const TYPES: &[EventType] = &[EventType::Order, EventType::Fill, EventType::Market];

pub struct Orders {
    reader: Reader,
    account: AccountId,
    filter: OrderFilter,
    answers: Answers,
    answered: Arc<Notify>,
    journal: Journal,
    /// Covers the records whose effect is in `markets`.
    applied: Cursor,
    /// Where the replay of a resume ends.
    replay_end: Cursor,
    markets: BTreeMap<MarketId, Blotter>,
    /// The journal waits meanwhile, so that the read is no older than any applied record.
    reload: Option<Reload>,
    /// Since the last `take`.
    records: usize,
}

/// A read of orders in one market, for changes that records do not fully describe.
struct Reload {
    market: MarketId,
    then_close: bool,
    begun: Instant,
    loaded: BoxFuture<'static, Result<Loaded, Failure>>,
    /// The first record in a market, which waits for its selection ids.
    then_apply: Option<Event>,
}

impl Orders {
    pub async fn open(
        reader: Reader,
        account: AccountId,
        answers: Answers,
        filter: OrderFilter,
        resume: Option<Cursor>,
    ) -> Result<Self, Failure> {
        let is_resume = resume.is_some();
        let journal = Journal::open(&reader, TYPES, resume).await?;
        let (loaded, applied) = (load_account(&reader, account).await?, journal.cursor().clone());
        let replay_end =
            if is_resume { Journal::open(&reader, TYPES, None).await?.cursor().clone() } else { applied.clone() };
        let (answered, markets) = Default::default();
        let mut orders = Self {
            reader,
            account,
            filter,
            answers,
            answered,
            journal,
            applied,
            replay_end,
            markets,
            reload: None,
            records: 0,
        };
        loaded.into_iter().for_each(|(market, loaded)| orders.add_market(market, loaded));
        timeout(REPLAY_WAIT, orders.replay()).await.unwrap_or(Ok(()))?;
        Ok(orders)
    }

    fn add_market(&mut self, market: MarketId, loaded: Loaded) {
        let is_held = |order: &OrderView, ticket| self.answers.holds(self.account, order, ticket, &self.answered);
        self.markets.insert(market, Blotter::new(loaded, self.seen(cell_of(market)), is_held));
    }

    async fn replay(&mut self) -> Result<(), Failure> {
        while !self.is_full() && self.applied.positions.keys().any(|cell| self.is_replaying(*cell)) {
            self.advance().await?;
        }
        Ok(())
    }

    fn is_replaying(&self, cell: CellId) -> bool {
        self.applied.positions[&cell].sequence < self.replay_end.positions[&cell].sequence
    }

    fn seen(&self, cell: CellId) -> Seen {
        Seen { after: self.applied.positions[&cell], ticket: self.answers.now() }
    }

    fn apply(&mut self, event @ &Event { cell, position, ref record }: &Event) {
        self.records += 1;
        match record {
            &(Record::Fill(Fill { market, .. }) | Record::Order { order: OrderView { market, .. }, .. })
                if !self.markets.contains_key(&market) =>
            {
                self.reload =
                    Some(Reload { then_apply: Some(event.clone()), ..self.read(market, async { Ok(Vec::new()) }) });
            }
            Record::Fill(fill) => self.markets.entry(fill.market).or_default().note_fill(*fill),
            &Record::Order { ref order, ref refs, lapse_reason, sp, .. } => {
                let facts = OrderFacts { refs: refs.clone(), lapse_reason, sp, ..OrderFacts::default() };
                let seen = self.seen(cell);
                let blotter = self.markets.entry(order.market).or_default();
                if blotter.lacks_history(order) {
                    self.reload_order(order.market, order.order);
                } else if !blotter.update(order, facts, position.at, seen) {
                    self.reload_market(order.market, false);
                }
            }
            Record::Market(state) if !is_settled(state) => {
                self.markets.entry(state.view.summary.market).and_modify(Blotter::reopen);
            }
            Record::Market(state) if !state.view.finalised => self.close(state, cell),
            _ => {}
        }
    }

    fn close(&mut self, state: &MarketState, cell: CellId) {
        let (market, seen) = (state.view.summary.market, self.seen(cell));
        // The journal has no records for the orders of a filed market, which a correction can void or restore.
        let is_correction = state.view.settlement > 1;
        // The first read skips settled markets, but a resuming client may still show orders in them.
        if is_correction || self.is_replaying(cell) {
            self.reload_market(market, true);
        } else if let Some(blotter) = self.markets.get_mut(&market) {
            blotter.close(seen);
        }
    }

    fn read(
        &self,
        market: MarketId,
        orders: impl Future<Output = Result<Vec<Order>, Failure>> + Send + 'static,
    ) -> Reload {
        let reader = self.reader.clone();
        let loaded = async move { Ok((reader.selections(market).await?, orders.await?)) }.boxed();
        Reload { market, then_close: false, begun: Instant::now(), loaded, then_apply: None }
    }

    fn reload_order(&mut self, market: MarketId, order: OrderId) {
        let (reader, account) = (self.reader.clone(), self.account);
        self.reload =
            Some(self.read(market, async move { Ok(vec![Order::from(*reader.order(account, order).await?)]) }));
    }

    fn reload_market(&mut self, market: MarketId, then_close: bool) {
        self.reload =
            Some(Reload { then_close, ..self.read(market, load_market(self.reader.clone(), self.account, market)) });
    }

    fn finish_reload(&mut self, (selections, orders): Loaded) {
        let Some(Reload { market, then_close, then_apply, .. }) = self.reload.take() else { return };
        if orders.is_empty() && then_apply.is_none() && !self.markets.contains_key(&market) {
            return;
        }
        self.records += orders.len();
        let seen = self.seen(cell_of(market));
        let blotter = self.markets.entry(market).or_insert_with(|| Blotter::empty(selections));
        blotter.merge(orders, seen);
        if then_close {
            blotter.close(seen);
        }
        then_apply.iter().for_each(|event| self.apply(event));
    }
}

impl Source for Orders {
    const TOPIC: Topic = Topic::Orders;

    async fn advance(&mut self) -> Result<(), Failure> {
        if self.records == 0 {
            check_count(self.markets.values().map(Blotter::len).sum())?;
        }
        if let Some(reload) = &mut self.reload {
            let loaded = (&mut reload.loaded).await?;
            self.finish_reload(loaded);
        } else {
            tokio::select! {
                () = self.answered.notified() => {}
                entry = self.journal.step() => entry?.into_iter().for_each(|entry| self.apply(&entry.event)),
            }
        }
        if self.reload.is_none() {
            self.applied.clone_from(self.journal.cursor());
        }
        Ok(())
    }

    fn take(&mut self) -> (Batch, String) {
        let (mut batch, mut clock) = (Batch::default(), self.applied.clone());
        let is_held = |order: &OrderView, ticket| self.answers.holds(self.account, order, ticket, &self.answered);
        self.markets.retain(|market, blotter| {
            let change = blotter.take(*market, self.account, &self.filter, is_held);
            if !change.is_empty() {
                batch.push(&change, change.is_conflated);
            }
            if let Some(after) = blotter.unsent_after() {
                let position = clock.positions.entry(cell_of(*market)).or_insert(after);
                *position = std::cmp::min_by_key(*position, after, |position| position.sequence);
            }
            !change.closed
        });
        self.records = 0;
        (batch, clock.to_string())
    }

    fn is_full(&self) -> bool {
        self.records >= RECORDS_MAX
    }

    fn is_degraded(&self) -> bool {
        self.journal.is_stalled() || self.reload.as_ref().is_some_and(|reload| reload.begun.elapsed() > RELOAD_TIME)
    }
}

async fn load_account(reader: &Reader, account: AccountId) -> Result<BTreeMap<MarketId, Loaded>, Failure> {
    let loads = stream::iter(reader.account(account).await?.markets).map(|market| async move {
        match reader.state(market).await {
            Ok(state) if !is_settled(&state) => Ok((market, load_market(reader.clone(), account, market).await?)),
            Ok(_) | Err(ApiError::Refused(Refusal::UnknownMarket)) => Ok((market, Vec::new())),
            Err(error) => Err(Failure::from(error)),
        }
    });
    let (mut loads, mut markets, mut count) = (loads.buffered(READS_MAX), BTreeMap::new(), 0);
    while let Some((market, orders)) = loads.try_next().await? {
        count += orders.len();
        check_count(count)?;
        if !orders.is_empty() {
            markets.insert(market, (reader.selections(market).await?, orders));
        }
    }
    Ok(markets)
}

async fn load_market(reader: Reader, account: AccountId, market: MarketId) -> Result<Vec<Order>, Failure> {
    let (mut orders, mut after) = (Vec::new(), None);
    loop {
        let page = reader.orders(account, market, after).await?;
        orders.extend(page.items.into_iter().map(Order::from).filter(Order::can_change));
        check_count(orders.len())?;
        after = page.next;
        if after.is_none() {
            return Ok(orders);
        }
    }
}

fn cell_of(market: MarketId) -> CellId {
    CellId(market.cell().expect("an existing market's id names its cell"))
}

fn check_count(orders: usize) -> Result<(), Failure> {
    if orders > ORDERS_MAX {
        let message = format!("The account has more than {ORDERS_MAX} open and matched orders in unsettled markets.");
        return Err(Code::SubscriptionLimitExceeded.because(message));
    }
    Ok(())
}
