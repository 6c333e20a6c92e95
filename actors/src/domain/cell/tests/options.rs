//! Market options and the other rules of format 11 that a cell applies.

use super::*;
use crate::domain::market::SELF_CANCELS_MAX;
use crate::domain::{
    listing::options::{MarketOptions, NonRunners},
    types::OrderId,
};

fn place(cell: &mut Cell, instruction: Instruction) -> OrderId {
    let command = fund(cell, instruction, 1_000);
    outcome(&apply(cell, NOW, command).2).unwrap().order
}

#[test]
fn a_retried_creation_finds_its_market_whatever_the_default_is_by_then() {
    let create = |name: &str, non_runners, default_non_runners| Command::CreateMarketWith {
        definition: Box::new(definition(1)),
        options: MarketOptions { non_runners, ..MarketOptions::default() },
        default_non_runners,
        reference: reference(name),
    };
    let mut cell = single_cell();
    let old = market(&mut cell, "old", definition(1));
    assert_eq!(
        run(&mut cell, create("early", None, NonRunners::Covered)),
        Verdict::Refused(Refusal::InvalidDefinition)
    );
    run(&mut cell, Command::Raise { format: format::MARKET_OPTIONS });
    assert_eq!(run(&mut cell, create("old", None, NonRunners::Covered)), Verdict::MarketCreated(old));
    let Verdict::MarketCreated(new) = run(&mut cell, create("new", None, NonRunners::Covered)) else { panic!() };
    assert_eq!(run(&mut cell, create("new", None, NonRunners::None)), Verdict::MarketCreated(new));
    let other = create("new", Some(NonRunners::None), NonRunners::Covered);
    assert_eq!(run(&mut cell, other), Verdict::Refused(Refusal::ReferenceReused));
    let cell = restored(&cell);
    assert_eq!(
        [old, new].map(|id| cell.market(id).unwrap().non_runners()),
        [NonRunners::Uncovered, NonRunners::Covered]
    );
}

#[test]
fn a_place_market_reduces_only_the_winnings_from_its_format_on() {
    let (old, new) = (format::PLACE_REDUCTION - 1, format::PLACE_REDUCTION);
    for (format, winners, price) in [(old, 2, 120), (new, 2, 160), (new, 1, 120)] {
        let mut cell = single_cell();
        run(&mut cell, Command::Raise { format });
        let (u, v) = (account(&mut cell, 1, 1_000), account(&mut cell, 2, 1_000));
        let m = market(&mut cell, "m", MarketDefinition { winners, ..definition(1) });
        place(&mut cell, order(v, m, Side::Lay, 1_000, "lay"));
        let back = place(&mut cell, order(u, m, Side::Back, 1_000, "back"));
        run(
            &mut cell,
            Command::RemoveRunner { market: m, runner: RunnerId(3), factor: 40_000, reference: reference("out") },
        );
        assert_eq!(cell.order(m, back).unwrap().1.matched_value, 1_000 * price, "format {format}, {winners} winners");
    }
}

#[test]
fn an_order_remembers_the_first_own_orders_that_it_cancelled() {
    for (format, named) in [(format::SELF_CANCELS, SELF_CANCELS_MAX), (format::SELF_CANCELS - 1, 0)] {
        let mut cell = single_cell();
        run(&mut cell, Command::Raise { format });
        let (u, m) = (account(&mut cell, 1, 10_000), market(&mut cell, "m", definition(1)));
        let lays: Vec<_> = (0..=SELF_CANCELS_MAX).map(|n| place(&mut cell, order(u, m, Side::Lay, 10, n))).collect();
        let [first, second] = ["a", "b"].map(|name| place(&mut cell, order(u, m, Side::Back, 10, name)));
        for cell in [&cell, &restored(&cell)] {
            assert_eq!(cell.markets().self_cancelled(m, first), &lays[..named]);
            assert_eq!(cell.markets().self_cancelled(m, second), []);
        }
    }
}
