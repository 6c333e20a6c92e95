//! One subscriber's feed of a market. Where an image replaces deltas, it brings their trades, so none is lost.

use std::{sync::Arc, time::Duration};

use futures::{
    StreamExt as _,
    stream::{self, BoxStream},
};
use stakehold_actors::{
    api::{ApiError, Principal, Request, Response},
    domain::{reads::market_data::TradesQuery, types::MarketId},
};

use super::{
    Api,
    feed::{Change, Event},
};
use crate::protocol::feed::{Image, MISSED_TRADES_MAX, MissedTrades};

const TRADES_PER_CALL: u32 = 1_000;
/// How long a resumed feed waits for this node to reach what another has sent. An older image would repeat trades.
const CATCH_UP: Duration = Duration::from_secs(1);

pub(crate) enum FeedItem {
    Image(Box<Image>),
    Delta(Arc<Change>),
}

impl FeedItem {
    /// The market, and its sequence number after this item.
    pub fn position(&self) -> (MarketId, u64) {
        match self {
            Self::Image(image) => (image.book.market, image.book.sequence),
            Self::Delta(change) => (change.delta.market, change.delta.sequence),
        }
    }
}

/// The feed after sequence number `last`, or from an image. It ends when this node cannot continue it.
pub(crate) async fn follow(
    api: Arc<Api>,
    who: Principal,
    market: MarketId,
    last: Option<u64>,
) -> Result<BoxStream<'static, FeedItem>, ApiError> {
    let mut subscription = api.feeds.subscribe(market, last).await?;
    if let Some(last) = last
        && tokio::time::timeout(CATCH_UP, subscription.reached(last)).await.is_err()
    {
        match api.call(who, api.new_id(), Request::Book { market }).await? {
            // The market never had this number, as after a restore. The subscriber starts over with an image.
            Response::Book(book) if book.sequence < last => {}
            _ => return Err(ApiError::Unavailable),
        }
    }
    let items = stream::unfold((api, subscription, last), move |(api, mut subscription, last)| async move {
        let item = match subscription.next().await? {
            Event::Delta(change) => FeedItem::Delta(change),
            Event::Image(book) => {
                let definition = subscription.definition().map(Arc::unwrap_or_clone);
                let missed = match last.filter(|last| *last < book.sequence) {
                    // Spawned: a stalled subscriber is not polled, and must not hold up the account's other reads.
                    Some(last) => {
                        Some(tokio::spawn(missed_trades(api.clone(), who, market, last, book.sequence)).await.ok()??)
                    }
                    None => None,
                };
                FeedItem::Image(Box::new(Image { book, definition, missed }))
            }
        };
        let last = Some(item.position().1);
        Some((item, (api, subscription, last)))
    });
    Ok(items.fuse().boxed())
}

/// `None` after a transient failure, so that the subscriber resumes again instead of losing the trades.
async fn missed_trades(
    api: Arc<Api>,
    who: Principal,
    market: MarketId,
    after: u64,
    through: u64,
) -> Option<MissedTrades> {
    let (mut missed, mut query) =
        (MissedTrades::default(), TradesQuery { after, through, resume: None, limit: TRADES_PER_CALL });
    api.has_paid(who, &Request::Trades { market, query }).ok()?;
    while missed.trades.len() < MISSED_TRADES_MAX {
        let page = match api.call(who, api.new_id(), Request::Trades { market, query }).await {
            Ok(Response::Trades(page)) => page,
            Err(ApiError::Unavailable | ApiError::Unknown | ApiError::Busy { .. }) => return None,
            // The leader runs a release without this request.
            _ => break,
        };
        missed.trades.extend(page.trades);
        query.resume = page.next;
        if page.next.is_none() {
            missed.complete = page.complete;
            break;
        }
    }
    Some(missed)
}
