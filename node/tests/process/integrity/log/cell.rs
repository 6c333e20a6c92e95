//! What a cell allows once its log is open, or its journal trimmed, or it has been restored.

use stakehold_actors::domain::{
    cell::Cell,
    command::{AdminCommand, Attributed, Command, Verdict},
    ledger::log::{LedgerLog, SaltSecret},
    past::format,
    types::{AccountId, Actor, Refusal},
};
use stakehold_raft::{CellId, Cells, Machine, Out};

const REFUSED: Verdict = Verdict::Refused(Refusal::WrongState);
const SECRET: SaltSecret = SaltSecret([7; 32]);
const OPEN: Command = Command::OpenLog { secret: SECRET };
const TRIM: Command = Command::TrimJournal { before: u64::MAX };

/// Applies the command, and then replaces the cell by its snapshot.
fn run(cell: &mut Cell, command: Command) -> Verdict {
    let verdict = cell.apply(1_000, command, &mut Out::new([].into()));
    *cell = cell.restore(&Cell::snapshot(cell).flatten().collect::<Vec<u8>>()).unwrap();
    verdict
}

/// Each record closes a volume.
fn cell(format: u16) -> Cell {
    let mut cell = Cell::new(CellId(0), Cells::new(1).unwrap()).journal_volume_bytes(1);
    run(&mut cell, Command::Raise { format });
    run(&mut cell, Command::CreateAccount { account: AccountId(1), name: "A".into() });
    cell
}

fn reopen(epoch: u32) -> Command {
    let command = Command::Admin(Box::new(AdminCommand::ReopenLog { cell: CellId(0), epoch, abandoned: None }));
    Command::By(Box::new(Attributed { actor: Actor::Operator, reason: String::new(), command }))
}

#[test]
fn an_open_log_and_a_trimmed_journal_exclude_each_other() {
    let (mut old, mut trimmed, mut open) = (cell(format::JOURNAL - 1), cell(format::JOURNAL), cell(format::JOURNAL));
    assert_eq!(run(&mut old, OPEN), REFUSED);
    assert_eq!([TRIM, OPEN].map(|command| run(&mut trimmed, command)), [Verdict::Done, REFUSED]);
    let again = Command::OpenLog { secret: SaltSecret([8; 32]) };
    assert_eq!([OPEN, again, TRIM].map(|command| run(&mut open, command)), [Verdict::Done, Verdict::Done, REFUSED]);
    assert_eq!((open.ledger().log().secret, open.has_whole_journal()), (Some(SECRET), true));
}

#[test]
fn a_restored_cell_needs_an_epoch_above_all_that_the_backup_knows() {
    // The log was opened and reopened after the restored point.
    let (mut restored, mut latest) = (cell(format::JOURNAL), cell(format::JOURNAL));
    assert_eq!([OPEN, reopen(2)].map(|command| run(&mut latest, command)), [Verdict::Done, Verdict::Done]);
    restored.recover(1_000, Some(&latest), &mut Out::new([].into()));
    assert_eq!([OPEN, reopen(2)].map(|command| run(&mut restored, command)), [Verdict::Done, REFUSED]);
    assert_eq!(restored.ledger().log(), LedgerLog { secret: Some(SECRET), epoch: 2, is_restored: true });
    assert_eq!(run(&mut restored, reopen(3)), Verdict::Done);
    assert_eq!(restored.ledger().log(), LedgerLog { secret: Some(SECRET), epoch: 3, is_restored: false });
}
