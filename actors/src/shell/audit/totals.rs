//! Adds up the cells' parts of an audit and checks the totals.

use crate::{
    api::{AuditView, LedgerView},
    domain::ledger::audit::AuditPart,
};

pub fn add_up(parts: &[AuditPart]) -> AuditView {
    let total = |pick: fn(&AuditPart) -> i128| parts.iter().map(pick).sum::<i128>();
    let sum = total(AuditPart::sum);
    let mut view = AuditView {
        sum,
        conserved: sum == 0,
        available: total(|part| part.totals.wallet),
        margin: total(|part| part.totals.margin),
        held: total(|part| part.totals.held),
        owed: total(|part| part.totals.owed),
        commission: total(|part| part.totals.commission),
        rounding: total(|part| part.totals.rounding),
        clearing: total(|part| part.totals.clearing),
        in_flight: total(|part| part.in_flight),
        external: -total(|part| part.totals.external),
        cells: parts.len() as u32,
        ledgers: parts.iter().map(|part| LedgerView::of(part.cell, &part.checkpoint)).collect(),
        problems: Vec::new(),
    };
    let mut problem = |wrong: bool, message: String| {
        if wrong {
            view.problems.push(message);
        }
    };
    problem(sum != 0, format!("the sum over all accounts is {sum} minor units, not zero"));
    for part in parts {
        problem(part.totals.wallet < 0, format!("the wallets of {} add up to less than nothing", part.cell));
        problem(part.totals.margin < 0, format!("the margins of {} add up to less than nothing", part.cell));
        problem(part.totals.held < 0, format!("what {} holds adds up to less than nothing", part.cell));
        problem(part.totals.owed > 0, format!("{} owes its debtors", part.cell));
    }
    view
}

#[cfg(test)]
mod tests {
    use stakehold_raft::CellId;

    use super::*;
    use crate::domain::ledger::{Checkpoint, Totals};

    #[test]
    fn a_surplus_fails_the_audit_like_a_deficit() {
        let part = |cell, wallet, external| AuditPart {
            audit: 1,
            cell: CellId(cell),
            totals: Totals { wallet, external, ..Totals::default() },
            checkpoint: Checkpoint::default(),
            in_flight: 0,
        };
        for (wallet, sum) in [(100, 0), (101, 1), (99, -1)] {
            let view = add_up(&[part(0, 0, -100), part(1, wallet, 0)]);
            assert_eq!((view.sum, view.conserved, view.problems.len()), (sum, sum == 0, usize::from(sum != 0)));
        }
    }
}
