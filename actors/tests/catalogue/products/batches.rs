//! Atomic batches, amendments and heartbeat reports.

use stakehold_actors::domain::ordering::instruction::WhichOrder;

use super::*;

#[test]
fn a_refused_batch_places_nothing_and_names_its_cause() {
    let mut table =
        Table::of(MarketDefinition { market_cap: Some(Minor(2 * FUNDS)), ..definition(3) }, options(None, false));
    table.bet(2, limit(1, Lay, 300, 500));
    let before = table.market().clone();
    for (second, refusal, index) in [
        (limit(9, Back, 300, 500), Refusal::InvalidRunner, Some(1)),
        (limit(2, Back, 301, 500), Refusal::InvalidOdds, Some(1)),
        (limit(2, Lay, 300, i64::MAX), Refusal::InvalidSize, Some(1)),
        (post_only(limit(1, Back, 300, 500)), Refusal::WouldMatch, Some(1)),
        (sp(2, Lay, None, 999), Refusal::InvalidSize, Some(1)),
        (sp(2, Back, None, i64::MIN), Refusal::InvalidSize, Some(1)),
        (sp(2, Back, Some(0), 500), Refusal::InvalidOdds, Some(1)),
        (fill_or_kill(sp(2, Back, None, 500)), Refusal::Conflict, Some(1)),
        (limit(2, Back, 300, FUNDS - 499), Refusal::InsufficientFunds, None),
        (sp(2, Back, None, 2 * FUNDS - 499), Refusal::MarketCap, None),
    ] {
        assert_eq!(table.place(1, &[limit(1, Back, 300, 500), second]), Err((refusal, index)));
    }
    for count in [0, 201] {
        assert_eq!(table.place(1, &vec![limit(1, Back, 300, 500); count]), Err((Refusal::InvalidDefinition, None)));
    }
    let stale = Batch { market_version: Some(1), ..table.batch(1, &[limit(1, Back, 300, 500)]) };
    assert_eq!(table.submit(stale), Err(Refusal::MarketChanged.into()));
    assert_eq!((table.market(), table.gain(1)), (&before, 0));
}

#[test]
fn a_batch_is_funded_once_for_its_worst_case_and_acts_once() {
    let mut table = Table::new();
    let batch = table.batch(1, &[1, 2, 3].map(|runner| limit(runner, Lay, 200, FUNDS / 2)));
    let placed = table.submit(batch.clone()).unwrap();
    assert_eq!(table.rig.cell().statement(AccountId(1), None, 9).unwrap().len(), 2, "a deposit and a funding");
    table.bet(2, limit(2, Back, 200, 500));
    table.fund(&Instruction::Batch(batch.clone().into()), 1, Minor(700));
    assert_eq!(table.submit(batch.clone()), Ok(placed.clone()));
    assert_eq!(table.submit(Batch { nonce: 2, ..batch }), Err(Refusal::ReferenceReused.into()));
    assert_eq!((table.gain(1), table.rig.detail(placed[2].order).order.index), (-FUNDS / 2, 2));
}

#[test]
fn an_order_whose_condition_fails_in_its_turn_is_killed() {
    let mut table = Table::new();
    table.bet(2, limit(1, Lay, 300, 500));
    let (all, back, lay) = (fill_or_kill(limit(1, Back, 300, 400)), limit(2, Back, 300, 100), limit(2, Lay, 300, 100));
    let placed = table.place(1, &[all.clone(), all, back, post_only(lay.clone()), lay]).unwrap();
    let sizes: Vec<_> = placed.iter().map(|order| (order.matched.0, order.cancelled.0)).collect();
    assert_eq!(sizes, [(400, 0), (0, 400), (0, 100), (0, 100), (0, 0)]);
    assert_eq!(table.rig.cell().markets().self_cancelled(table.id, placed[4].order), [placed[2].order]);
}

#[test]
fn a_cancel_by_reference_ends_one_placed_order_or_a_whole_pending_batch() {
    let mut table = Table::new();
    for funding in [1_000, 999] {
        let batch = table.batch(1, &[limit(1, Back, 300, 400), limit(1, Back, 300, 600)]);
        table.fund(&Instruction::Batch(batch.clone().into()), 1, Minor(funding));
        let which = WhichOrder::Reference(batch.reference.clone(), 1);
        table.rig.run(Command::Cancel {
            account: batch.account,
            market: table.id,
            which,
            reduction: None,
            in_funding: true,
        });
        assert_eq!(table.submit(batch).err(), (funding == 999).then_some(Refusal::Cancelled.into()));
        assert_eq!(table.gain(1), -400);
    }
}

#[test]
fn a_batch_does_not_take_the_key_of_another_pending_order() {
    let mut table = Table::new();
    let batch = table.batch(1, &[limit(1, Back, 300, 400), limit(1, Back, 300, 600)]);
    let other = Instruction::Place(batch.request(1).unwrap());
    table.fund(&other, 1, Minor(1));
    assert_eq!(table.submit(batch), Err(Refusal::ReferenceReused.into()));
    assert!(table.decide(&other).is_ok());
}

#[test]
fn a_repeated_reduction_acts_once() {
    let mut table = Table::new();
    let order = table.bet(1, limit(1, Back, 300, 900));
    let changes = [order, OrderId(1)].map(|order| (order, Amendment::Cancel { reduction: Some(Minor(200)) })).into();
    let call = Amendments {
        account: AccountId(1),
        market: table.id,
        reference: Some(table.view(order).reference),
        nonce: 0,
        changes,
    };
    let verdicts = [1, 1, 2].map(|nonce| table.rig.run(Command::Amend(Amendments { nonce, ..call.clone() }.into())));
    let done = Verdict::Amended { outcomes: vec![Ok(Minor(200)), Err(Refusal::UnknownOrder)], released: Minor(200) };
    assert_eq!(verdicts, [done.clone(), done, Verdict::Refused(Refusal::ReferenceReused)]);
    assert_eq!(table.gain(1), -700);
}

#[test]
fn an_expiry_is_reported_to_one_renewal_and_its_retries() {
    let mut rig = Rig::new(format::NEWEST);
    for (now, nonce, expired_at) in
        [(1_000, 1, None), (1_600, 2, Some(1_600)), (1_700, 2, Some(1_600)), (1_800, 3, None)]
    {
        rig.now = now;
        let renew = Command::RenewHeartbeat { account: AccountId(1), timeout_ms: 500, nonce };
        assert_eq!(rig.run(renew), Verdict::Heartbeat { expired_at });
    }
}

#[test]
fn format_10_refuses_the_products() {
    let mut rig = Rig::new(10);
    assert_eq!(create(&mut rig, definition(3), options(None, false)), Verdict::Refused(Refusal::InvalidDefinition));
    let mut table = Table { id: rig.market(), rig };
    assert_eq!(table.place(1, &[limit(1, Back, 300, 500)]), Err((Refusal::WrongState, None)));
}
