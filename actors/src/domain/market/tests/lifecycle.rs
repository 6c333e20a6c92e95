//! Market states, epochs and turning in-play.

use super::*;

#[test]
fn the_epoch_and_the_sequence_rise_with_every_change_of_state_and_only_then() {
    let mut harness = Harness::unopened(definition(3));
    type Act = fn(&mut Harness);
    let steps: [(&str, bool, Act); 9] = [
        ("open", true, |d| d.open()),
        ("open again", false, |d| d.open()),
        ("suspend", true, |d| d.suspend()),
        ("suspend again", false, |d| d.suspend()),
        ("in-play", true, |d| d.turn_in_play()),
        ("in-play again", false, |d| d.turn_in_play()),
        ("reopen", true, |d| d.open()),
        ("non-runner", true, |d| d.remove(C, 0).unwrap()),
        ("close", true, |d| d.market.begin_settlement(MarketResult::Void, &mut d.out).unwrap()),
    ];
    for (name, changes, act) in steps {
        let (epoch, sequence) = (harness.market.epoch(), harness.market.sequence());
        act(&mut harness);
        let rise = u64::from(changes);
        assert_eq!((harness.market.epoch(), harness.market.sequence()), (epoch + rise, sequence + rise), "{name}");
    }
    assert_eq!((harness.market.status(), harness.market.in_play()), (MarketStatus::Closed, true));
}

#[test]
fn a_removal_suspends_an_open_market() {
    let mut harness = Harness::new(definition(3));
    harness.remove(C, 10_000).unwrap();
    assert_eq!(harness.market.status(), MarketStatus::Suspended);
    let mut harness = Harness::unopened(definition(3));
    harness.remove(C, 10_000).unwrap();
    assert_eq!(harness.market.status(), MarketStatus::Inactive);
    harness.open();
}

#[test]
fn turning_in_play_lapses_non_persistent_orders() {
    let mut harness = Harness::new(definition(2));
    let lapse = harness.lay(U, A, 300, 500).order;
    let persist = OrderRequest { persistence: Persistence::Persist, ..request(U, B, Side::Lay, 300, 200) };
    let persist = harness.submit(&persist).unwrap().order;
    let swapped = harness.back(V, A, 400, 100).order;
    let set = harness.set_persistence(V, swapped, Persistence::Persist).unwrap();
    assert_eq!((set.persistence, harness.changed()), (Persistence::Persist, vec![swapped]));
    assert_eq!(harness.market.bet_delay_ms(), 0);
    harness.turn_in_play();
    assert_eq!(harness.market.bet_delay_ms(), 5000);
    let view = |order| harness.market.order(order).unwrap();
    assert_eq!((view(lapse).lapsed, view(lapse).remaining), (Minor(500), Minor(0)));
    assert_eq!((view(persist).remaining, view(swapped).remaining), (Minor(200), Minor(100)));
    assert_eq!(harness.cash(U), -400);

    // An order placed in play stays until the close, whatever its persistence.
    let order = harness.lay(U, A, 300, 100).order;
    harness.turn_in_play();
    assert_eq!(harness.market.order(order).unwrap().remaining, Minor(100));
}

#[test]
fn orders_survive_a_suspension_and_lapse_on_close() {
    let mut harness = Harness::new(definition(2));
    let order = harness.lay(U, A, 300, 500).order;
    harness.suspend();
    harness.open();
    assert_eq!(harness.market.order(order).unwrap().remaining, Minor(500));
    harness.back(V, A, 300, 200);
    harness.settle(fractions(&[(A, 0, 1), (B, 1, 1)])).unwrap();
    let view = harness.market.order(order).unwrap();
    assert_eq!((view.matched, view.lapsed, view.remaining), (Minor(200), Minor(300), Minor(0)));
    assert_eq!(harness.cash(U), 200);
    assert!(harness.market.book().runners.iter().all(|r| r.to_back.is_empty() && r.to_lay.is_empty()));
}

#[test]
fn states_refuse_what_they_do_not_allow() {
    let win = || fractions(&[(A, 1, 1), (B, 0, 1)]);
    let mut harness = Harness::unopened(definition(2));
    assert_eq!(harness.market.suspend(&mut harness.out), Err(Refusal::MarketNotOpen));
    assert_eq!(harness.market.turn_in_play(1, &mut harness.out), Err(Refusal::MarketNotOpen));
    assert_eq!(harness.settle(win()), Err(Refusal::WrongState));
    assert_eq!(harness.market.resettle(win(), &mut harness.out), Err(Refusal::WrongState));
    assert_eq!(harness.market.finalise(), Err(Refusal::WrongState));
    harness.open();
    harness.fill(U, V, A, 300, 100);
    harness.market.begin_settlement(win(), &mut harness.out).unwrap();
    assert_eq!(harness.market.begin_settlement(win(), &mut harness.out), Err(Refusal::WrongState));
    assert_eq!(harness.market.resettle(win(), &mut harness.out), Err(Refusal::WrongState), "still under way");
    assert_eq!(harness.market.finalise(), Err(Refusal::WrongState), "still under way");
    while !harness.market.settlement_step(1, &mut harness.out) {
        harness.out.clear();
    }
    harness.out.clear();
    assert_eq!(harness.market.open(&mut harness.out), Err(Refusal::MarketClosed));
    assert_eq!(harness.market.suspend(&mut harness.out), Err(Refusal::MarketClosed));
    assert_eq!(harness.market.turn_in_play(1, &mut harness.out), Err(Refusal::MarketClosed));
    assert_eq!(harness.market.remove_runner(&Rules::ALL, A, 0, &mut harness.out), Err(Refusal::MarketClosed));
    assert_eq!(harness.market.cancel(U, OrderId(1), None, &mut harness.out), Err(Refusal::MarketClosed));
    assert_eq!(harness.market.finalise(), Ok(()));
    assert_eq!(harness.market.finalise(), Ok(()), "idempotent");
    assert_eq!(harness.market.resettle(win(), &mut harness.out), Err(Refusal::WrongState));
    assert!(harness.market.settlement_step(1, &mut harness.out));
    assert_eq!((harness.market.orders_of(U).len(), harness.market.accounts().count()), (0, 0));
    assert_eq!(harness.market.view().runners[0].matched, Minor(100));
}

#[test]
fn a_market_survives_its_snapshot() {
    let mut harness = Harness::new(definition(3));
    harness.fill(U, V, A, 300, 1000);
    harness.lay(X, B, 500, 300);
    harness.back(X, C, 120, 700);
    harness.remove(C, 20_000).unwrap();
    harness.market.begin_settlement(fractions(&[(A, 1, 1), (B, 0, 1)]), &mut harness.out).unwrap();
    harness.out.clear();
    assert!(!harness.market.settlement_step(1, &mut harness.out));
    let bytes = postcard::to_vec(&harness.market).unwrap();
    let mut copy: Market = postcard::from_bytes(&bytes).unwrap();
    copy.read_safeguards(&Rules::ALL, &mut &harness.market.write_safeguards(&Rules::ALL, Vec::new())[..]).unwrap();
    assert_eq!(copy, harness.market);
}

#[test]
fn a_bet_delay_is_at_most_thirty_seconds() {
    assert!(Market::new(MarketId(1), MarketDefinition { bet_delay_s: 31, ..definition(2) }).is_err());
    let mut harness = Harness::new(definition(2));
    assert_eq!(harness.market.turn_in_play(31, &mut harness.out), Err(Refusal::InvalidDefinition));
    assert!(!harness.market.in_play());
    harness.market.turn_in_play(30, &mut harness.out).unwrap();
}
