use std::{sync::Mutex, time::Duration};

use futures::{FutureExt as _, future::BoxFuture};
use stakehold_actors::{
    api::journal::PAGE_BYTES,
    domain::{
        ledger::{Account, Checkpoint, Posting},
        records::Record,
        types::Minor,
    },
};
use stakehold_raft::{
    Cells,
    journal::{Journal, Page, Read, Volume},
};
use tokio::time::{sleep, timeout};

use super::*;

/// The journals of two cells, each with a switch that makes it unavailable.
#[derive(Clone, Default)]
struct Journals(Arc<Mutex<[(Journal, bool); 2]>>);

impl JournalSource for Journals {
    fn cluster(&self) -> Option<ClusterInfo> {
        Some(ClusterInfo { id: "test".into(), cells: Cells::new(2).unwrap() })
    }

    fn read(&self, cell: CellId, read: JournalRead) -> BoxFuture<'_, Result<Page, JournalError>> {
        Box::pin(async move {
            sleep(Duration::from_millis(10)).await;
            let (journal, is_down) = &self.0.lock().unwrap()[usize::from(cell.0)];
            let (after, bytes) = match read {
                _ if *is_down => return Err(JournalError::Unavailable),
                JournalRead::Start => (journal.start(), 0),
                JournalRead::End => (journal.end(), 0),
                JournalRead::Check(after) => (after, 0),
                JournalRead::After(after) => (after, PAGE_BYTES),
            };
            Ok(match journal.read(after, bytes)? {
                Read::Page(page) => page,
                Read::Closed { volume, start } => {
                    Volume::new(start, journal.history().volume(volume).unwrap().clone()).read(after, bytes)?
                }
            })
        })
    }
}

impl Journals {
    fn append(&self, cell: usize, record: &Record, times: usize) {
        let journal = &mut self.0.lock().unwrap()[cell].0;
        (0..times).for_each(|_| journal.append(journal.end().at + 1, record, 100_000));
    }

    fn set_down(&self, cell: usize, is_down: bool) {
        self.0.lock().unwrap()[cell].1 = is_down;
    }
}

fn node() -> (Journals, Events) {
    let journals = Journals::default();
    (journals.clone(), Events::new(Some(Arc::new(journals)), Arc::default()))
}

fn deposits(accounts: impl IntoIterator<Item = u64>) -> Record {
    Record::Post(
        accounts
            .into_iter()
            .map(|id| Posting::new(Account::External, Account::Wallet(AccountId(id)), Minor(1)))
            .collect(),
    )
}

fn from(cursor: impl ToString) -> Selection {
    Selection { cursor: Some(cursor.to_string()), ..Selection::default() }
}

/// Reads until the stream is idle.
async fn drain(stream: &mut EventStream) -> Vec<Arc<Entry>> {
    let mut entries = Vec::new();
    while let Ok(entry) = timeout(Duration::from_secs(3), stream.next()).await {
        entries.push(entry.expect("the stream stays open"));
    }
    entries
}

fn sequences(entries: &[Arc<Entry>]) -> Vec<u64> {
    entries.iter().map(|entry| entry.event.position.sequence).collect()
}

#[tokio::test(start_paused = true)]
async fn a_stalled_reader_holds_one_inbox_and_misses_nothing() {
    let (journals, events) = node();
    let mut stalled = events.open(Principal::Operator, &from("now")).await.unwrap();
    let mut quick = events.open(Principal::Operator, &from("now")).await.unwrap();
    assert!(drain(&mut stalled).await.is_empty() && drain(&mut quick).await.is_empty());
    journals.append(0, &deposits([1]), 5_000);
    let shared: Vec<_> = drain(&mut quick).await.iter().map(Arc::downgrade).collect();
    assert_eq!(shared.len(), 5_000);
    // Pushes those entries out of the ring.
    journals.append(0, &deposits(1 << 50..(1 << 50) + 256), 1_000);
    assert_eq!(drain(&mut quick).await.len(), 1_000);
    assert_eq!(shared.iter().filter(|entry| entry.strong_count() > 0).count(), tail::INBOX_MAX);
    assert_eq!(sequences(&drain(&mut stalled).await), Vec::from_iter(1..=6_000));
}

#[tokio::test(start_paused = true)]
async fn an_account_sees_only_its_part_of_a_record_whether_live_or_paged() {
    let ((journals, events), who) = (node(), Principal::Account(AccountId(1)));
    let balances = |ids: &[u64]| Record::Balances(ids.iter().map(|id| (Account::Wallet(AccountId(*id)), 5)).collect());
    let mut live = events.open(who, &from("now")).await.unwrap();
    drain(&mut live).await;
    let cut = Record::Cut { audit: 1, checkpoint: Checkpoint::default() };
    for record in [balances(&[1, 2]), deposits([2, 1, 3, 1]), deposits([2]), cut] {
        journals.append(1, &record, 1);
    }
    let other_node = Events::new(Some(Arc::new(journals)), Arc::default());
    for mut stream in [live, other_node.open(who, &from(" START ")).await.unwrap()] {
        let records: Vec<_> = drain(&mut stream).await.iter().map(|entry| entry.event.record.clone()).collect();
        assert_eq!(records, [balances(&[1]), deposits([1, 1])]);
        assert_eq!(stream.cursor.positions[&CellId(1)].sequence, 4, "the cursor passes hidden events");
    }
}

#[tokio::test(start_paused = true)]
async fn each_unusable_cursor_gets_its_own_error() {
    let (journals, events) = node();
    journals.append(0, &deposits([1]), 20_000);
    journals.append(1, &deposits([1]), 9);
    journals.0.lock().unwrap()[0].0.trim(u64::MAX);
    let oldest = journals.0.lock().unwrap()[0].0.start();
    let at = |sequence, at| Position { sequence, at };
    let cursor =
        |cluster, first, second| Cursor::new(cluster, [(CellId(0), first), (CellId(1), second)].into()).to_string();
    for (given, expected) in [
        ("yesterday".to_owned(), EventsError::InvalidCursor),
        (cursor("other", oldest, at(3, 3)), EventsError::ForeignCluster),
        (cursor("test", oldest, at(3, 4)), EventsError::Mismatch(CellId(1))),
        (cursor("test", oldest, at(10, 10)), EventsError::Mismatch(CellId(1))),
        (cursor("test", at(1, 1), at(3, 3)), EventsError::Trimmed { oldest: cursor("test", oldest, at(3, 3)) }),
    ] {
        assert_eq!(events.open(Principal::Operator, &from(given)).await.err(), Some(expected));
    }
}

#[tokio::test(start_paused = true)]
async fn a_trim_ends_a_lagging_stream_instead_of_skipping() {
    let (journals, events) = node();
    journals.append(0, &deposits([1]), 20_000);
    let mut stream = events.open(Principal::Operator, &from("start")).await.unwrap();
    journals.0.lock().unwrap()[0].0.trim(u64::MAX);
    assert!(stream.next().await.is_none());
    assert!(matches!(stream.next().now_or_never(), Some(None)), "it stays ended");
}

#[tokio::test(start_paused = true)]
async fn a_stream_outlasts_the_outage_of_one_cell_but_not_of_all() {
    let (journals, events) = node();
    let mut stream = events.open(Principal::Operator, &from("now")).await.unwrap();
    drain(&mut stream).await;
    journals.set_down(0, true);
    journals.append(0, &deposits([1]), 2);
    journals.append(1, &deposits([1]), 1);
    assert_eq!((sequences(&drain(&mut stream).await), &stream.stalled), (vec![1], &[CellId(0)].into()));
    let mut stream = events.open(Principal::Operator, &from(&stream.cursor)).await.unwrap();
    assert!(drain(&mut stream).await.is_empty());
    journals.set_down(0, false);
    assert_eq!((sequences(&drain(&mut stream).await), stream.stalled.len()), (vec![1, 2], 0));
    (0..2).for_each(|cell| journals.set_down(cell, true));
    assert!(stream.next().await.is_none());
}
