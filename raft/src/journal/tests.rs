use super::*;

const RECORDS: u64 = 1_000;

/// Record `n` is the number `n`, stamped `10 n`.
fn position(sequence: u64) -> Position {
    Position { sequence, at: 10 * sequence }
}

fn journal() -> Journal {
    let mut journal = Journal::default();
    (1..=RECORDS).for_each(|n| journal.append(10 * n, &n, 1_100));
    journal
}

fn read_all(journal: &Journal, mut after: Position) -> Result<Vec<u64>, PositionError> {
    let mut records = Vec::new();
    loop {
        let page = match journal.read(after, 100)? {
            Read::Page(page) => page,
            Read::Closed { volume, start } => {
                Volume::new(start, journal.history.volume(volume).unwrap().clone()).read(after, 100)?
            }
        };
        assert!(page.bytes() < 110);
        if page.bytes() == 0 {
            return Ok(records);
        }
        for (at, record) in page.records() {
            records.push(plain::read(record).unwrap());
            assert_eq!(at, position(*records.last().unwrap()));
            after = at;
        }
    }
}

fn restored(journal: &Journal) -> Journal {
    let mut restored: Journal = plain::read(&plain::write(journal, Vec::new())).unwrap();
    restored.take_over(journal);
    restored
}

#[test]
fn every_position_yields_exactly_the_later_records() {
    for journal in [journal(), restored(&journal())] {
        assert_eq!(journal.history.closed() - FIRST_VOLUME, 4);
        for after in 0..=RECORDS {
            assert_eq!(read_all(&journal, position(after)), Ok((after + 1..=RECORDS).collect()));
        }
    }
}

#[test]
fn a_position_of_another_history_is_rejected() {
    let journal = journal();
    let restamped = (0..=RECORDS).map(|sequence| Position { sequence, at: 1 });
    for after in restamped.chain([position(RECORDS + 1), Position { sequence: u64::MAX, at: 0 }]) {
        assert_eq!(read_all(&journal, after), Err(PositionError::Mismatch), "{after:?}");
    }
}

#[test]
fn trimming_drops_only_whole_volumes_of_older_records() {
    let mut journal = journal();
    let second = journal.starts[1];
    journal.trim(second.at);
    assert_eq!(journal.start(), Position::default());
    journal.trim(second.at + 1);
    let mut journal = restored(&journal);
    assert_eq!(read_all(&journal, position(second.sequence - 1)), Err(PositionError::Trimmed(second)));
    assert_eq!(read_all(&journal, second), Ok((second.sequence + 1..=RECORDS).collect()));
    assert_eq!(journal.history.hash(FIRST_VOLUME), None);
    journal.trim(Stamp::MAX);
    assert_eq!(read_all(&journal, journal.start()).unwrap().last(), Some(&RECORDS), "the open volume stays");
}
