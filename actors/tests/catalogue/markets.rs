//! Events, catalogue entries and versions.

use stakehold_actors::domain::{
    command::{Command, Effect, Verdict},
    listing::{
        catalogue::{Catalogue, MarketFlags, MarketUpdate, RunnerCatalogue},
        events::{Category, Event},
        filters::{EventFilter, MarketFilter},
    },
    ordering::instruction::Instruction,
    past::format::CATALOGUE,
    reads::market_data::TimeRange,
    records::Record,
    types::{
        EventId, MarketDefinition, MarketResult, MarketStatus, Minor, OrderRequest, Persistence, Refusal, RunnerId,
        Side,
    },
};

use crate::catalogue::rig::{BACKER, Rig, definition, shares};

#[test]
fn a_retry_does_not_undo_a_later_event() {
    let mut rig = Rig::new(CATALOGUE);
    let market = rig.market();
    let named = |name| Event::named(rig.state(market).view.summary.event, name);
    let [implicit, first, second] = ["The 3.30", "first", "second"].map(named);
    assert_eq!(rig.cell().markets().event(EventId(1)), Some(implicit));
    let puts = [&first, &second, &second]
        .map(|event| Command::PutEvent { event: event.clone().into(), reference: rig.reference() });
    for index in [0, 1, 2, 0] {
        rig.ok(puts[index].clone());
    }
    assert_eq!(rig.cell().markets().event(EventId(1)).as_ref(), Some(&second));
    assert!(rig.records().ends_with(&[Record::Event(first.into()), Record::Event(second.into())]));
}

#[test]
fn each_change_of_definition_gives_one_version_record_and_delta() {
    let mut rig = Rig::new(CATALOGUE);
    let market = rig.market();
    let rename = || Command::UpdateMarket {
        market,
        update: MarketUpdate { runner_names: [(RunnerId(2), "new".into())].into(), ..Default::default() }.into(),
        reference: rig.reference(),
    };
    let in_play = |bet_delay_s| Command::TurnInPlay { market, bet_delay_s };
    for (command, version) in [
        (Command::Open { market }, 2),
        (in_play(1), 3),
        (in_play(1), 3),
        (in_play(2), 4),
        (rename(), 5),
        (rename(), 5),
        (Command::Suspend { market }, 6),
        (Command::Suspend { market }, 6),
        (Command::Open { market }, 7),
    ] {
        rig.ok(command);
        assert_eq!(rig.state(market).version, version);
    }
    rig.trade(market, 1, 300, 100);
    rig.remove_third(market);
    rig.settle(market, shares(&[1, 0]));
    rig.settle(market, MarketResult::Void);
    rig.ok(Command::Finalise { market });
    rig.ok(Command::Finalise { market });

    let recorded: Vec<_> = rig
        .records()
        .into_iter()
        .filter_map(|record| if let Record::Market(state) = record { Some(state) } else { None })
        .collect();
    assert!(recorded.iter().map(|state| state.version).eq(1..=13));
    let emitted = rig.effects.windows(2).filter_map(|pair| match pair {
        [Effect::Redefined(state), Effect::Market(delta)] if state.sequence == delta.sequence => Some(state),
        _ => None,
    });
    assert!(emitted.eq(&recorded[1..]));
    let state = rig.state(market);
    assert_eq!((&*recorded[12], &*state.view.runners[1].name), (&state, "new"));
    assert_eq!(
        (state.last_match_at, state.removed_at[&RunnerId(3)], state.settled_at),
        (Some(1_000), 1_000, Some(1_004))
    );
}

#[test]
fn a_start_that_is_moved_into_the_past_suspends_at_once() {
    for (start, status) in [(Some(1), MarketStatus::Suspended), (None, MarketStatus::Open)] {
        let mut rig = Rig::new(CATALOGUE);
        let market = rig.market_with(MarketDefinition { start: Some(2_000), ..definition() }, Catalogue::default());
        let update = MarketUpdate { start: Some(start), ..Default::default() }.into();
        rig.run(Command::UpdateMarket { market, update, reference: rig.reference() });
        assert_eq!(rig.state(market).view.summary.status, status);
    }
}

#[test]
fn an_update_moves_the_start_and_a_refused_one_changes_nothing() {
    let mut rig = Rig::new(CATALOGUE);
    let market = rig.market_with(MarketDefinition { start: Some(2_000), ..definition() }, Catalogue::default());
    for (start, runner, verdict) in [(3_000, 1, Verdict::Done), (4_000, 9, Verdict::Refused(Refusal::InvalidRunner))] {
        let update = MarketUpdate {
            start: Some(Some(start)),
            runner_names: [(RunnerId(runner), "x".into())].into(),
            ..Default::default()
        };
        assert_eq!(
            rig.run(Command::UpdateMarket { market, update: update.into(), reference: rig.reference() }),
            verdict
        );
    }
    rig.now = 2_998;
    for status in [MarketStatus::Open, MarketStatus::Suspended] {
        rig.tick();
        assert_eq!(rig.state(market).view.summary.status, status);
    }
}

#[test]
fn flags_are_enforced() {
    let mut rig = Rig::new(CATALOGUE);
    let flags = MarketFlags { in_play: false, persistence: false, discount: false, ..MarketFlags::default() };
    let market = rig.market_with(definition(), Catalogue { flags, ..Default::default() });
    assert_eq!(rig.run(Command::TurnInPlay { market, bet_delay_s: 0 }), Verdict::Refused(Refusal::InPlayNotAllowed));
    let persistence = Persistence::Persist;
    let persistent = OrderRequest { persistence, ..rig.order(market, 1, Side::Back, 300, 100) };
    assert_eq!(rig.submit(Instruction::Place(persistent)), Err(Refusal::PersistenceNotAllowed));
    let order = rig.bet(market, 2, Side::Back, 300, 100);
    assert_eq!(
        rig.run(Command::SetPersistence { account: BACKER, market, order, persistence }),
        Verdict::Refused(Refusal::PersistenceNotAllowed)
    );
    rig.run(Command::SetDiscount { account: BACKER, discount_bp: 5_000, reference: rig.reference() });
    for (market, commission) in [(market, 100), (rig.market(), 50)] {
        rig.trade(market, 1, 300, 1_000);
        rig.settle(market, shares(&[1, 0, 0]));
        assert_eq!(rig.cleared(BACKER)[0].amounts.commission, Minor(commission));
    }
}

#[test]
fn validation_names_the_field() {
    let runner = |id, factor, value: &str| Catalogue {
        runners: [(RunnerId(id), RunnerCatalogue { factor, metadata: [("k".into(), value.into())].into() })].into(),
        ..Default::default()
    };
    for (field, catalogue) in [
        ("market_time", Catalogue { market_time: Some(u64::MAX), ..Default::default() }),
        ("race_type", Catalogue { race_type: Some(" ".into()), ..Default::default() }),
        ("rules", Catalogue { rules: Some("x".repeat(8_001)), ..Default::default() }),
        ("related", Catalogue { related: vec!["x".into(); 17], ..Default::default() }),
        ("runners", runner(9, None, "v")),
        ("runners[1].factor", runner(2, Some(100_000), "v")),
        ("runners[2].metadata", runner(3, None, "a\nb")),
    ] {
        assert_eq!(catalogue.validate(&definition()).unwrap_err().field, field);
    }
    let event = Event { country: Some("GBR".into()), ..Event::named(EventId(1), "e") };
    assert_eq!(event.validate().unwrap_err().field, "country");
}

#[test]
fn the_largest_market_has_a_record_under_a_mebibyte() {
    let definition = MarketDefinition::win(EventId(1), "e", (1..=1_000).map(|id| (id << 21, "𝄞".repeat(150))));
    let catalogue = |characters| {
        let entry = RunnerCatalogue { factor: None, metadata: [("k".into(), "𝄞".repeat(characters))].into() };
        Catalogue {
            runners: definition.runners.iter().map(|runner| (runner.id, entry.clone())).collect(),
            ..Default::default()
        }
    };
    assert_eq!(catalogue(31).validate(&definition).unwrap_err().field, "metadata");
    let mut rig = Rig::new(CATALOGUE);
    rig.market_with(definition.clone(), catalogue(30));
    let bytes = postcard::to_vec(&rig.records().pop()).unwrap().len();
    assert!((900_000..1_000_000).contains(&bytes), "{bytes}");
}

#[test]
fn every_condition_of_a_filter_selects() {
    let mut rig = Rig::new(CATALOGUE);
    let market = rig.market();
    let category = |id| Some(Category { id, name: "Cup".into() });
    let event = Event {
        sport: category(7),
        competition: category(8),
        country: Some("GB".into()),
        open_date: Some(5),
        ..Event::named(EventId(2), "Derby")
    };
    rig.ok(Command::PutEvent { event: event.clone().into(), reference: rig.reference() });
    let place = MarketDefinition { event: EventId(2), market_type: "PLACE".into(), ..definition() };
    let other = rig.market_with(place, Catalogue { market_time: Some(5), ..Default::default() });
    rig.ok(Command::TurnInPlay { market: other, bet_delay_s: 0 });
    rig.settle(market, MarketResult::Void);
    rig.ok(Command::Finalise { market });

    let found = |filter| {
        Vec::from_iter(rig.cell().markets().find_markets(&filter, None, 9).items.iter().map(|row| row.summary.market))
    };
    let all = || MarketFilter { include_final: true, ..Default::default() };
    assert_eq!(found(all()), [market, other]);
    for filter in [
        MarketFilter::default(),
        MarketFilter { events: vec![EventId(2); 2], ..all() },
        MarketFilter { sports: vec![6, 7], ..all() },
        MarketFilter { competitions: vec![8], ..all() },
        MarketFilter { market_types: vec!["place ".into()], ..all() },
        MarketFilter { statuses: vec![MarketStatus::Open], ..all() },
        MarketFilter { in_play: Some(true), ..all() },
        MarketFilter { text: Some(" dERB".into()), ..all() },
        MarketFilter { market_time: TimeRange { from: None, to: Some(6) }, ..all() },
    ] {
        assert_eq!(found(filter.clone()), [other], "{filter:?}");
    }
    for filter in [
        EventFilter { sports: vec![7], ..Default::default() },
        EventFilter { competitions: vec![8], ..Default::default() },
        EventFilter { countries: vec!["gb".into()], ..Default::default() },
        EventFilter { text: Some("cup".into()), ..Default::default() },
        EventFilter { open_date: TimeRange { from: Some(5), to: None }, ..Default::default() },
    ] {
        assert_eq!(
            rig.cell().markets().find_events(&filter, None, 9).items,
            std::slice::from_ref(&event),
            "{filter:?}"
        );
    }
}
