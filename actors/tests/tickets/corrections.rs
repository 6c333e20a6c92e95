//! Corrections of tickets, and of the non-runners that they follow. Every leg is struck at 2.00.

use stakehold_actors::domain::{
    command::Command,
    corrections::{Correction, Fix},
    sportsbook::{HouseTotals, TicketStatus},
    types::{Minor, RunnerId},
};

use super::cells::{BALANCE, Cells};

/// Returns the least and the most that the preview promised, and what it collected.
fn correct(cells: &mut Cells, cell: u16, fix: Fix) -> Vec<[i64; 3]> {
    let correction = Correction { fix, note: String::new(), reference: cells.reference() };
    let preview = cells.all[usize::from(cell)].preview_correction(&correction).unwrap();
    cells.run(cell, Command::Correct(correction.into()));
    (0..3).for_each(|_| cells.pass(1));
    preview.accounts.iter().map(|row| [row.least.0, row.most.0, row.collected.0]).collect()
}

#[test]
fn a_void_ticket_returns_its_stake_and_its_risk_whatever_the_result() {
    let mut cells = Cells::new(2);
    let (account, markets) = (cells.account(0), [0, 1].map(|cell| cells.market(cell)));
    let ticket = cells.place(account, &markets, 1_000);
    assert_eq!(correct(&mut cells, 0, Fix::VoidTicket { ticket, leg: None }), [[-3_000, 1_000, 0]]);
    assert_eq!(
        (cells.ticket(ticket).unwrap().status, markets.map(|id| cells.risk(id))),
        (TicketStatus::Settled, [0; 2])
    );
    markets.into_iter().for_each(|market| cells.settle(market, 1));
    cells.pass(1);
    assert_eq!((cells.available(account), cells.all[0].sportsbook().house_totals()), (BALANCE, HouseTotals::default()));
}

#[test]
fn a_void_leg_counts_as_one_and_revives_a_lost_ticket() {
    let mut cells = Cells::new(2);
    let (account, markets) = (cells.account(0), [0, 1].map(|cell| cells.market(cell)));
    let ticket = cells.place(account, &markets, 1_000);
    cells.settle(markets[0], 2);
    cells.settle(markets[1], 1);
    cells.pass(1);
    assert_eq!(cells.available(account), BALANCE - 1_000);
    assert_eq!(correct(&mut cells, 0, Fix::VoidTicket { ticket, leg: Some(0) }), [[2_000, 2_000, 0]]);
    assert_eq!(cells.available(account), BALANCE + 1_000);
}

#[test]
fn a_leg_is_repriced_before_and_after_its_result() {
    let mut cells = Cells::new(2);
    let (account, market) = (cells.account(0), cells.market(1));
    let ticket = cells.place(account, &[market], 1_000);
    assert_eq!(correct(&mut cells, 0, Fix::Reprice { ticket, leg: 0, price: 2_750 }), [[0, 25_500, 0]]);
    assert_eq!(
        (cells.ticket(ticket).unwrap().max_return, cells.all[0].sportsbook().house_totals().risk),
        (Minor(27_500), 26_500)
    );
    cells.settle(market, 1);
    cells.pass(1);
    assert_eq!(correct(&mut cells, 0, Fix::Reprice { ticket, leg: 0, price: 275 }), [[-24_750, -24_750, 24_750]]);
    assert_eq!(cells.available(account), BALANCE + 1_750);
    assert_eq!(
        (cells.all[0].sportsbook().house_totals().result, cells.all[0].sportsbook().house_totals().risk),
        (-1_750, 0)
    );
}

#[test]
fn a_ticket_follows_a_late_non_runner_and_its_corrected_factor() {
    let mut cells = Cells::new(2);
    let (account, market, runner) = (cells.account(0), cells.market(1), RunnerId(5));
    cells.place(account, &[market], 1_000);
    cells.settle(market, 1);
    for (fix, winnings) in [
        (Fix::NonRunner { market, runner, factor: 50_000 }, 550),
        (Fix::Factor { market, runner, factor: 25_000 }, 750),
    ] {
        correct(&mut cells, 1, fix);
        assert_eq!(cells.available(account), BALANCE + winnings);
    }
}
