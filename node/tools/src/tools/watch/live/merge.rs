//! Follows each cell on its own stream, and merges the streams by time.
//!
//! A single stream would let one cell run days ahead of another while catching up. Here the earliest event goes first
//! once every other cell has a later one, or has been silent for a while. A cell that is down thus delays the others
//! only briefly, and its events come late.

use std::{collections::BTreeMap, future::poll_fn, task::Poll, time::Duration};

use stakehold_raft::seam::Clock;
use tokio::{
    sync::mpsc,
    task::JoinSet,
    time::{Instant, timeout, timeout_at},
};

use crate::{
    client::{
        Target,
        events::{FollowError, Follower, Query},
    },
    tools::watch::{Event, MINUTE_MS},
};

/// The silence after which a cell counts as current: usually, and while the next event is over a minute old.
const SILENCE: Duration = Duration::from_millis(500);
const SILENCE_CATCHING_UP: Duration = Duration::from_secs(5);
/// Events that are read ahead, per cell.
const QUEUE: usize = 256;

#[derive(Debug)]
pub enum Item {
    Event {
        event: Event,
        /// Resumes the event's cell after it.
        cursor: String,
    },
    /// The journal has dropped some of the cell's events.
    Gap {
        cell: u16,
    },
    Failed(FollowError),
}

enum Message {
    Item(Item),
    /// The reader has waited for the node since then.
    Silent(Instant),
}

pub struct Merge {
    /// The cells whose next event is known, by its time.
    heads: BTreeMap<(u64, u16), (Item, Cell)>,
    waiting: Vec<Cell>,
    /// Stops the readers when dropped.
    _readers: JoinSet<()>,
}

struct Cell {
    id: u16,
    messages: mpsc::Receiver<Message>,
    silent_since: Option<Instant>,
}

impl Merge {
    /// A cell without a cursor is read from its oldest record.
    pub fn start(targets: &[Target], cells: u16, cursors: &BTreeMap<u16, String>) -> Self {
        let (mut readers, mut waiting) = (JoinSet::new(), Vec::new());
        for id in 0..cells {
            let (sender, messages) = mpsc::channel(QUEUE);
            let (targets, cursor) = (targets.to_vec(), cursors.get(&id).map_or("start", String::as_str).to_owned());
            readers.spawn(async move {
                if let Err(error) = read(&targets, id, cursor, &sender).await {
                    // Nobody listens once the merge is dropped.
                    let _ = sender.send(Message::Item(Item::Failed(error))).await;
                }
            });
            waiting.push(Cell { id, messages, silent_since: None });
        }
        Self { heads: BTreeMap::new(), waiting, _readers: readers }
    }

    pub async fn next(&mut self, clock: &impl Clock) -> Item {
        loop {
            let (index, message) = match self.release_time(clock) {
                None => receive(&mut self.waiting).await,
                Some(due) => match self.receive_until(due).await {
                    Some(received) => received,
                    None => {
                        let (_, (item, cell)) = self.heads.pop_first().expect("a release time needs a head");
                        self.waiting.push(cell);
                        return item;
                    }
                },
            };
            match message {
                Message::Silent(since) => self.waiting[index].silent_since = Some(since),
                Message::Item(item) => {
                    let cell = Cell { silent_since: None, ..self.waiting.swap_remove(index) };
                    let at = if let Item::Event { event, .. } = &item { event.at } else { 0 };
                    self.heads.insert((at, cell.id), (item, cell));
                }
            }
        }
    }

    /// When the earliest event may go, or `None` if a cell must speak first.
    fn release_time(&self, clock: &impl Clock) -> Option<Instant> {
        let (&(at, _), _) = self.heads.first_key_value()?;
        let silence = if at + MINUTE_MS < clock.now_ms() { SILENCE_CATCHING_UP } else { SILENCE };
        self.waiting.iter().try_fold(Instant::now(), |due, cell| Some(due.max(cell.silent_since? + silence)))
    }

    async fn receive_until(&mut self, due: Instant) -> Option<(usize, Message)> {
        if due > Instant::now() {
            return timeout_at(due, receive(&mut self.waiting)).await.ok();
        }
        // A timer that is already due would still take a millisecond.
        self.waiting.iter_mut().enumerate().find_map(|(index, cell)| Some((index, cell.messages.try_recv().ok()?)))
    }
}

/// The next message of any of the cells, with that cell's index.
async fn receive(cells: &mut [Cell]) -> (usize, Message) {
    poll_fn(|context| {
        let ready = cells.iter_mut().enumerate().find_map(|(index, cell)| match cell.messages.poll_recv(context) {
            Poll::Ready(message) => Some((index, message.expect("a reader's last message is its failure"))),
            Poll::Pending => None,
        });
        ready.map_or(Poll::Pending, Poll::Ready)
    })
    .await
}

/// Ends without an error only when nobody listens.
async fn read(
    targets: &[Target],
    cell: u16,
    cursor: String,
    sender: &mpsc::Sender<Message>,
) -> Result<(), FollowError> {
    let follow =
        |cursor| Follower::new(targets, &Query { cursor: Some(cursor), cells: vec![cell], ..Query::default() });
    let mut follower = follow(cursor)?;
    loop {
        let since = Instant::now();
        let next = {
            let mut next = std::pin::pin!(follower.next());
            match timeout(SILENCE, &mut next).await {
                Ok(next) => next,
                Err(_) if sender.send(Message::Silent(since)).await.is_ok() => next.await,
                Err(_) => return Ok(()),
            }
        };
        let item = match next {
            Ok(received) => match Event::parse(&received.json) {
                Ok(event) => Item::Event { event, cursor: received.cursor },
                Err(cause) => {
                    tracing::warn!(cell, sequence = received.sequence, cause, "skipped an event that cannot be read");
                    continue;
                }
            },
            Err(FollowError::Cursor { oldest: Some(oldest), .. }) => {
                tracing::warn!(cell, "the journal has dropped events that were not read; going on with the oldest");
                follower = follow(oldest)?;
                Item::Gap { cell }
            }
            Err(error) => return Err(error),
        };
        if sender.send(Message::Item(item)).await.is_err() {
            return Ok(());
        }
    }
}
