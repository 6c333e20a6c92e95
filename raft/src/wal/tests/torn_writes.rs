//! Torn writes. A process repeatedly dies during its last batch: acknowledged records must survive, and no damage may
//! be reported. Also covers a loss that only resembles a torn write.

use std::time::Duration;

use proptest::prelude::*;

use super::{
    model::{Step, record, step},
    *,
};
use crate::disk::Faults;

const SECTOR: usize = 512;

/// One run of the process: the acknowledged steps, then those in flight when it dies.
#[derive(Clone, Debug)]
struct Session {
    answered: Vec<Step>,
    in_flight: Vec<Step>,
    /// Share of the in-flight bytes that reach the disk, in thousandths.
    arrived: usize,
    /// Whether the mark is lost, too.
    unmarked: bool,
}

fn session() -> impl Strategy<Value = Session> {
    let in_flight = prop::collection::vec(step(), 1..6);
    (prop::collection::vec(step(), 0..12), in_flight, 0..1000_usize, any::<bool>())
        .prop_map(|(answered, in_flight, arrived, unmarked)| Session { answered, in_flight, arrived, unmarked })
}

/// The end offset of the data in each non-empty segment.
fn ends(disk: &MemDisk) -> BTreeMap<String, usize> {
    let segments = disk.names().into_iter().filter(|name| name.ends_with(".wal"));
    segments
        .filter_map(|name| {
            let end = disk.contents(&name)?.iter().rposition(|byte| *byte != 0)? + 1;
            Some((name, end))
        })
        .collect()
}

/// Executes the runs on one disk, tearing the last write of each.
async fn tear_repeatedly(seed: u64, sessions: &[Session]) {
    let disk = MemDisk::new(seed);
    let (mut wal, _) = open(&disk, tiny()).await;
    let mut model = Model::default();
    for (n, session) in sessions.iter().enumerate() {
        for step in &session.answered {
            match step {
                Step::Pause { us } => tokio::time::sleep(Duration::from_micros(*us)).await,
                step => {
                    if let Some((group, record)) = record(step, &model) {
                        model.apply(group, &record);
                        put(&wal, group, record).await.unwrap();
                    }
                }
            }
        }
        let before = ends(&disk);
        let slow = Duration::from_millis(20);
        disk.set_faults(Faults { sync_delay: (slow, slow), ..Faults::default() });
        let mut unanswered = model.clone();
        let mut answers = Vec::new();
        for step in &session.in_flight {
            if let Some((group, record)) = record(step, &unanswered) {
                unanswered.apply(group, &record);
                answers.push(submit(&wal, group, record));
            }
        }
        // Long enough to start the write or a preallocation, but too short for the sync.
        tokio::time::sleep(slow / 2).await;
        disk.kill();
        for answer in answers {
            assert!(!answer.await.is_ok_and(|result| result.is_ok()), "session {n}: answered too early");
        }
        for (name, end) in ends(&disk) {
            // Batches are block-aligned.
            let begin = before.get(&name).map_or(0, |end| end.next_multiple_of(4096));
            if end > begin {
                disk.cut(&name, begin + (end - begin) * session.arrived / 1000);
            }
        }
        if session.unmarked {
            disk.boot().remove(MARK).await.unwrap();
        }
        let found;
        (wal, found) = open(&disk, tiny()).await;
        assert!(found.damaged.is_empty() && found.lost.is_none(), "session {n}: {:?} {:?}", found.damaged, found.lost);
        assert_eq!(found.groups, model.groups, "session {n}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]

    #[test]
    fn repeated_torn_writes_lose_no_acknowledged_record(
        seed in any::<u64>(),
        sessions in prop::collection::vec(session(), 1..12),
    ) {
        run(tear_repeatedly(seed, &sessions));
    }
}

/// A segment is unlinked only after the batch that made it obsolete is durable. If that batch is incomplete and the
/// segment is gone, the disk has lost synced data. If the segment still exists, the write was torn.
#[test]
fn an_unlinked_segment_proves_that_its_purge_was_durable() {
    run(async {
        let disk = MemDisk::new(1);
        let (wal, _) = open(&disk, tiny()).await;
        let mut model = Model::default();
        for (group, record) in [(1, entries(0, 3, 1, 3500)), (2, vote("in the next segment"))] {
            model.apply(group, &record);
            put(&wal, group, record).await.unwrap();
        }
        let before = wal.stats().durable;
        assert_eq!(before.segment, 2);
        let first = "wal/0000000000000001.wal";
        let superfluous = disk.contents(first).unwrap();
        put(&wal, 1, purge(3)).await.unwrap();
        until(1, "it is unlinked", || disk.contents(first).is_none()).await;
        disk.kill();
        drop(wal);
        disk.boot().remove(MARK).await.unwrap();
        for cut in [0, 1, SECTOR, 4000] {
            let disk = disk.copy();
            disk.cut("wal/0000000000000002.wal", before.offset as usize + cut);
            let again = disk.copy();
            let (_, found) = open(&disk, tiny()).await;
            assert_eq!(found.damaged.keys().collect::<Vec<_>>(), [&1], "cut at {cut}");
            assert!(found.damaged[&1].contains("entries 0 to 3"), "cut at {cut}: {}", found.damaged[&1]);

            let living = again.boot();
            living.create(first, superfluous.len() as u64).await.unwrap();
            living.write(first, 0, superfluous.clone().into(), true).await.unwrap();
            let (_, found) = open(&again, tiny()).await;
            assert!(found.damaged.is_empty() && found.lost.is_none(), "cut at {cut}: {:?}", found.damaged);
            assert_eq!(found.groups, model.groups, "cut at {cut}");
        }
    });
}
