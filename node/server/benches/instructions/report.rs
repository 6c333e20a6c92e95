//! Shows a bet's counts, and compares them with their budget.

use comfy_table::{CellAlignment, Table, presets::NOTHING};

use crate::{
    load::Load,
    profile::{Cost, Profile},
};

/// By how many per cent a count may exceed its budget.
const TOLERANCE: f64 = 3.0;

pub fn table(bet: &Profile) -> Table {
    let mut rows = Vec::from_iter(bet.0.iter().map(|(component, cost)| (*component, *cost)));
    rows.sort_by(|(_, a), (_, b)| b.instructions.total_cmp(&a.instructions));
    let mut table = Table::new();
    table.load_style(NOTHING).set_header(["", "instructions", "allocations", "polls"]);
    for (name, Cost { instructions, allocations, polls }) in rows.into_iter().chain([("total", bet.total())]) {
        table.add_row([name.into(), format!("{instructions:.0}"), format!("{allocations:.2}"), format!("{polls:.2}")]);
    }
    table.column_iter_mut().skip(1).for_each(|column| column.set_cell_alignment(CellAlignment::Right));
    table
}

/// A sentence for each count that is too far above its budget.
pub fn excesses(load: Load, cost: Cost, budget: Option<Cost>) -> Vec<String> {
    let Some(budget) = budget else { return vec![format!("The load `{load}` has no budget; `--record` stores one.")] };
    let counts = [
        ("instructions", cost.instructions, budget.instructions),
        ("allocations", cost.allocations, budget.allocations),
        ("polls", cost.polls, budget.polls),
    ];
    let over = counts.into_iter().filter(|(_, count, budget)| *count > budget * (1.0 + TOLERANCE / 100.0));
    over.map(|(name, count, budget)| {
        format!("A bet of the load `{load}` takes {count:.2} {name}; the budget is {budget}.")
    })
    .collect()
}
