//! Turns a restored cut into the first state of a new cluster.
//!
//! - [`prepare`] changes the cells, before any of their messages is delivered.
//! - [`LaterActs`] collects what the operator must reconcile.
//! - [`Hold`] keeps money from leaving until the operator has done so.

mod later;

use stakehold_raft::{
    CellId, Cells, Machine, Out,
    backup::Cut,
    ids::kind,
    machine::Stamp,
    meta::{Meta, MetaOr, WithMeta},
    plain,
};

pub use self::later::{Act, LaterAct, LaterActs};
use super::{
    auth::{TOKENS, ticket_key},
    replica::{
        ExchangeMachine,
        hold::{Gap, Hold},
        settings::BALLOTS,
    },
    settings::InForce,
    voting::FOUNDING_SPACE,
};
use crate::{
    api::Principal,
    domain::cell::{Cell, Recovered},
};

/// What [`prepare`] has changed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Prepared {
    /// Of all cells.
    pub cells: Recovered,
    /// Accounts' tokens that were revoked after the cut.
    pub tokens_revoked: u64,
}

/// [Recovers](Cell::recover) every cell, puts the exchange on hold, and then delivers all messages. The meta cell loses
/// its members and their ballots, the operator's tokens, the ticket key, and the records in the spaces `forget`.
///
/// `latest` is the newest state in the backup, if that is not the cut.
///
/// # Errors
/// If the ledgers do not add up afterwards.
pub fn prepare(
    cut: &mut Cut<ExchangeMachine>,
    latest: Option<&Cut<ExchangeMachine>>,
    hold: &Hold,
    now: Stamp,
    forget: &[&str],
) -> Result<Prepared, String> {
    let mut prepared = Prepared::default();
    // A backup of an older format resumes on a node without a provider, as it did in its own release.
    let needs_provider = |cell: &Cell| cell.payments().has_used_provider() && cell.rules().payment_safeguards;
    let had_provider = [Some(&*cut), latest].into_iter().flatten().flat_map(cells).any(needs_provider);
    cut.change(now, |id, stamp, machine, out| {
        let latest = latest.and_then(|latest| latest.get(id)).map(|replica| replica.machine());
        if let WithMeta::Cell(cell) = machine {
            let done = out.within(|out| cell.recover(stamp, latest.map(WithMeta::cell), out));
            prepared.cells.suspended.extend(done.suspended);
            prepared.cells.orders_cancelled += done.orders_cancelled;
            prepared.cells.passwords_removed.extend(done.passwords_removed);
            prepared.cells.staff_passwords_removed.extend(done.staff_passwords_removed);
            return;
        }
        let (meta, revoked) = without_revoked(machine.meta(), latest.map(WithMeta::meta), forget);
        prepared.tokens_revoked = revoked;
        let since = Gap::of(&meta).map_or(hold.at, |earlier| earlier.since.min(hold.at));
        *machine = WithMeta::Meta(meta);
        for command in [hold.begin(), Gap { since, had_provider, is_reconciled: false }.put()] {
            machine.apply(stamp, MetaOr::Meta(command), &mut Out::new([].into()));
        }
    });
    audit(cut).map(|()| prepared)
}

/// Makes a [prepared](prepare) exchange wait for a reconciliation even if its cells show no payment through a provider.
pub fn expect_provider(cut: &mut Cut<ExchangeMachine>) {
    cut.change(0, |id, stamp, machine, _| {
        if let Some(gap) = (id == CellId::META).then(|| Gap::of(machine.meta())).flatten() {
            machine.apply(stamp, MetaOr::Meta(Gap { had_provider: true, ..gap }.put()), &mut Out::new([].into()));
        }
    });
}

/// Holds the withdrawals of each account that has one among the later acts. Call it after [`prepare`].
pub fn hold_lost_withdrawals(cut: &mut Cut<ExchangeMachine>, cells: Cells, later: &[LaterAct]) {
    cut.change(0, |id, _, machine, _| {
        for LaterAct { act, reference, .. } in later {
            if let (Act::Withdrawal { account, amount }, WithMeta::Cell(cell)) = (act, &mut *machine)
                && cells.cell_of(kind::ACCOUNT, account.0) == id
            {
                cell.note_lost_withdrawal(*account, *amount, reference.clone());
            }
        }
    });
}

pub fn settings_of(cut: &Cut<ExchangeMachine>) -> Option<InForce> {
    InForce::read(cut.get(CellId::META)?.machine().meta()).map(|(settings, _)| settings)
}

pub fn put_settings(cut: &mut Cut<ExchangeMachine>, settings: &InForce) {
    cut.change(0, |id, stamp, machine, _| {
        if id == CellId::META {
            machine.apply(stamp, MetaOr::Meta(settings.put(None)), &mut Out::new([].into()));
        }
    });
}

/// Also returns the number of tokens that `latest` has revoked.
fn without_revoked(meta: &Meta, latest: Option<&Meta>, forget: &[&str]) -> (Meta, u64) {
    let is_accounts = |value: &[u8]| matches!(plain::read(value), Ok(Principal::Account(_)));
    let is_revoked = |key: &[u8]| latest.is_some_and(|latest| latest.record(TOKENS, key).is_none());
    let revoked = meta.records(TOKENS).filter(|(key, record)| is_accounts(&record.value) && is_revoked(key)).count();
    let meta = meta.for_new_cluster(|space, key, record| match space {
        TOKENS => is_accounts(&record.value) && !is_revoked(key),
        _ => ![ticket_key::SPACE, BALLOTS, FOUNDING_SPACE].contains(&space) && !forget.contains(&space),
    });
    (meta, revoked as u64)
}

/// Delivers all messages, and checks that money is conserved (invariant I1).
///
/// # Errors
/// Names the sum that is not zero.
pub fn audit(cut: &mut Cut<ExchangeMachine>) -> Result<(), String> {
    cut.drain()?;
    if let Some(cell) = cells(cut).find(|cell| cell.totals().sum() != 0) {
        return Err(format!("I1: the books of {} add up to {}", cell.id(), cell.totals().sum()));
    }
    match cells(cut).map(Cell::totals).map(|totals| totals.transit).sum::<i128>() {
        0 => Ok(()),
        transit => Err(format!("I1: {transit} is in transit, and no message carries it")),
    }
}

fn cells(cut: &Cut<ExchangeMachine>) -> impl Iterator<Item = &Cell> {
    cut.iter().filter(|replica| replica.id() != CellId::META).map(|replica| replica.machine().cell())
}
