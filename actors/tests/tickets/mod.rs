//! Tickets on pure cells, with messages that the test delays: lost cells, late answers, large markets and the archive.

mod cells;
mod corrections;
mod races;
mod safeguards;

use stakehold_actors::domain::{
    command::Command,
    ordering::batch::BatchRefusal,
    past::format,
    sportsbook::{BookCommand, HouseTotals, PricedTicket, TicketStatus},
    types::{Minor, Refusal, RunnerId, TicketId},
};
use stakehold_raft::Machine;

use self::cells::{BALANCE, Cells, WAIT_MS};

#[test]
fn a_ticket_whose_leg_has_no_cell_is_refused_at_its_deadline() {
    let mut cells = Cells::new(4);
    let (account, markets) = (cells.account(0), [0, 1, 2].map(|cell| cells.market(cell)));
    cells.down = Some(2);
    let id = cells.place(account, &markets, 1_000);
    cells.pass(WAIT_MS);
    assert_eq!((cells.ticket(id).unwrap().status, cells.available(account)), (TicketStatus::Waiting, BALANCE - 1_000));
    assert_eq!(markets.map(|market| cells.risk(market)), [7_000, 7_000, 0]);

    cells.pass(1);
    assert_eq!(cells.ticket(id), Err(BatchRefusal { refusal: Refusal::Expired, index: Some(2) }));
    assert_eq!((cells.available(account), cells.all[0].sportsbook().house_totals()), (BALANCE, HouseTotals::default()));
    cells.down = None;
    cells.pass(1);
    assert_eq!(markets.map(|market| cells.risk(market)), [0; 3]);
}

#[test]
fn a_held_ticket_ends_only_by_its_confirmation_or_its_deadline() {
    let mut cells = Cells::in_format(2, format::SPORTSBOOK);
    let (account, market) = (cells.account(0), cells.market(1));
    let [mut kept, dropped] = [1_000, 500].map(|unit| cells.priced(account, &[market], unit));
    let [id, other] = [&kept, &dropped].map(|priced| cells.commit(BookCommand::Hold, priced.clone()));
    cells.commit(BookCommand::Place, PricedTicket { legs: Err(Refusal::PriceChanged.into()), ..kept.clone() });
    assert_eq!(cells.ticket(id).unwrap().status, TicketStatus::Waiting);
    assert_eq!((cells.available(account), cells.risk(market)), (BALANCE - 1_500, 0));

    kept.legs.as_mut().unwrap()[0].price = 150;
    for _ in 0..2 {
        cells.commit(BookCommand::Confirm, kept.clone());
    }
    cells.pass(WAIT_MS + 1);
    cells.commit(BookCommand::Confirm, dropped);
    assert_eq!(
        cells.ticket(id).map(|ticket| (ticket.status, ticket.max_return)),
        Ok((TicketStatus::Open, Minor(1_500)))
    );
    assert_eq!(cells.ticket(other), Err(Refusal::Expired.into()));
    assert_eq!(
        (cells.available(account), cells.risk(market), cells.all[0].sportsbook().house_totals().risk),
        (BALANCE - 1_000, 500, 500)
    );
}

#[test]
fn a_reservation_that_is_confirmed_late_is_released() {
    for delay_ms in [WAIT_MS + 1, 3_600_000] {
        let mut cells = Cells::new(2);
        let (account, market) = (cells.account(0), cells.market(1));
        cells.down = Some(0);
        let id = cells.place(account, &[market], 1_000);
        cells.pass(WAIT_MS + 1);
        cells.pass(delay_ms);
        assert_eq!((cells.risk(market), cells.all[0].sportsbook().ticket(id).is_some()), (1_000, delay_ms < 60_000));
        cells.down = None;
        cells.pass(1);
        assert_eq!((cells.risk(market), cells.available(account)), (0, BALANCE));
    }
}

#[test]
fn an_outcome_that_arrives_while_a_ticket_waits_is_applied_when_it_opens() {
    let mut cells = Cells::new(4);
    let (account, markets) = (cells.account(0), [1, 2].map(|cell| cells.market(cell)));
    cells.down = Some(2);
    let id = cells.place(account, &markets, 1_000);
    cells.settle(markets[0], 2);
    assert_eq!(cells.ticket(id).unwrap().status, TicketStatus::Waiting);
    cells.down = None;
    cells.pass(1);
    assert_eq!((cells.ticket(id).unwrap().status, cells.risk(markets[1])), (TicketStatus::Settled, 0));
    assert_eq!(cells.all[0].sportsbook().house_totals().result, 1_000);
}

#[test]
fn deductions_add_up_to_90_percent_and_skip_earlier_removals() {
    let mut cells = Cells::new(2);
    let (account, market) = (cells.account(0), cells.market(1));
    let remove = |cells: &mut Cells, runner, factor| {
        let reference = cells.reference();
        cells.run_in(market, Command::RemoveRunner { market, runner: RunnerId(runner), factor, reference });
        cells.open(market);
    };
    // No ticket exists yet, so the account's cell never hears of this removal by itself.
    remove(&mut cells, 5, 10_000);
    let early = cells.place(account, &[market], 1_000);
    remove(&mut cells, 4, 80_000);
    let late = cells.place(account, &[market], 1_000);
    remove(&mut cells, 3, 80_000);
    cells.settle(market, 1);
    let results = [early, late].map(|id| cells.ticket(id).map(|ticket| (ticket.legs[0].deduction, ticket.paid)));
    assert_eq!(results, [Ok((90, Minor(1_100))), Ok((80, Minor(1_200)))]);
}

#[test]
fn a_result_for_100_000_tickets_is_one_message_per_cell_and_is_paid_in_steps() {
    let mut cells = Cells::new(4);
    cells.checks_snapshots = false;
    let market = cells.market(0);
    for n in 0..20 {
        let account = cells.account(1 + n % 2);
        (0..5_000).for_each(|_| _ = cells.place(account, &[market], 100));
    }
    let open = |cells: &Cells| cells.all.iter().map(|cell| cell.sportsbook().house_totals().open_tickets).sum::<u64>();
    assert_eq!((open(&cells), cells.risk(market)), (100_000, 10_000_000));

    cells.delivered = 0;
    cells.settle(market, 1);
    assert_eq!(open(&cells), 99_000, "each cell has taken one step");
    (0..99).for_each(|_| cells.pass(100));
    assert_eq!((open(&cells), cells.delivered, cells.risk(market)), (0, 2, 0));
    assert_eq!(cells.all.iter().map(|cell| cell.sportsbook().house_totals().result).sum::<i128>(), -10_000_000);
}

#[test]
fn final_tickets_are_paged_and_found_in_the_archive() {
    let mut cells = Cells::new(2);
    let (account, markets) = (cells.account(0), [1, 1, 0].map(|cell| cells.market(cell)));
    let ids: Vec<TicketId> = (0..45).map(|n| cells.place(account, &markets[n % 3..=n % 3], 100)).collect();
    for market in markets {
        cells.settle(market, 1);
        cells.run_in(market, Command::Finalise { market });
        cells.pass(1);
    }
    let (cell, history) = (&cells.all[0], cells.all[0].history().unwrap());
    let page = |before| {
        let mut search = cell.sportsbook().final_tickets(account, before, 7).unwrap();
        history.give(&mut search);
        search.finish()
    };
    let pages = std::iter::successors(Some(page(None)), |last| last.next.map(Some).map(page));
    let listed: Vec<TicketId> = pages.flat_map(|page| page.items).map(|ticket| ticket.ticket).collect();
    let filed: Vec<TicketId> = (0..3).flat_map(|first| ids.iter().skip(first).step_by(3)).copied().collect();
    assert!(listed.iter().rev().eq(&filed), "{listed:?}");
    for (id, found) in ids.iter().map(|id| (*id, 1)).chain([(TicketId::new(0, 46), 0), (TicketId(1), 0)]) {
        let mut search = cell.sportsbook().final_ticket(account, id).unwrap();
        history.give(&mut search);
        assert_eq!(search.finish().items.iter().filter(|ticket| ticket.ticket == id).count(), found);
    }
    assert_eq!(
        (cell.sportsbook().tickets(account, None, 9).items, cells.available(account)),
        (vec![], BALANCE + 4_500)
    );
}
