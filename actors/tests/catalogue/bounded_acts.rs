//! No member of staff, and no key, can move more than the threshold alone, or change what a bet means.

use stakehold_actors::domain::{
    acts::ActOutcome,
    command::{AdminCommand, Command, Verdict},
    customers::{credentials::Digest, keys::Grant},
    listing::{
        catalogue::{Catalogue, MarketFlags, MarketUpdate},
        events::Event,
    },
    matches::MatchAction,
    ordering::delay::DelayRules,
    oversight::{AdminOutcome, AdminQuery},
    past::format::{self, NEWEST},
    types::{
        Actor, MarketDefinition, MarketId, MarketResult, OrderRequest, Persistence, Refusal, Role, Roles, RunnerId,
        Side, StaffId,
    },
};

use super::{
    football::{EVENT, offer},
    four_eyes::{ANN, BOB, KEY, office},
    products::matches::{call, fixture, score},
    rig::{BACKER, Rig, definition, shares},
};

const THRESHOLD: i64 = 10_000;
const START: u64 = 500_000;

fn update(rig: &Rig, market: MarketId, update: MarketUpdate) -> Command {
    Command::UpdateMarket { market, update: update.into(), reference: rig.reference() }
}

#[test]
fn what_lays_a_market_open_counts_with_all_its_money() {
    type Act = fn(&mut Rig, MarketId) -> Command;
    let acts: [(Act, bool); 10] = [
        (
            |rig, _| Command::PutEvent { event: Event::named(EVENT, "Elm v Ash").into(), reference: rig.reference() },
            true,
        ),
        (|_, _| fixture(None, "Ash"), true),
        (|_, market| Command::TurnInPlay { market, bet_delay_s: 4 }, true),
        (|_, market| Command::TurnInPlay { market, bet_delay_s: 5 }, false),
        (
            |rig, market| update(rig, market, MarketUpdate { start: Some(Some(START + 1)), ..MarketUpdate::default() }),
            true,
        ),
        (|rig, market| update(rig, market, MarketUpdate { start: Some(None), ..MarketUpdate::default() }), true),
        (
            |rig, market| update(rig, market, MarketUpdate { start: Some(Some(START - 1)), ..MarketUpdate::default() }),
            false,
        ),
        (|_, market| Command::Suspend { market }, false),
        (
            |rig, market| {
                rig.ok(Command::SetDelayRules { market, rules: DelayRules { firm: true, fill_or_kill: false } });
                Command::SetDelayRules { market, rules: DelayRules { firm: true, fill_or_kill: true } }
            },
            true,
        ),
        (|_, market| Command::SetDelayRules { market, rules: DelayRules { firm: true, fill_or_kill: false } }, false),
    ];
    for (at, (act, exposes)) in acts.into_iter().enumerate() {
        for unmatched in [THRESHOLD, THRESHOLD + 1] {
            let mut rig = office(NEWEST, THRESHOLD);
            let definition = MarketDefinition { start: Some(START), bet_delay_s: 5, ..definition() };
            let market = rig.market_with(definition, Catalogue::default());
            rig.bet(market, 1, Side::Back, 200, unmatched);
            let command = act(&mut rig, market);
            assert_eq!(rig.waits(KEY, command).is_some(), exposes && unmatched > THRESHOLD, "act {at}, {unmatched}");
        }
    }
}

#[test]
fn one_person_does_not_loosen_the_delay_of_an_empty_market() {
    let mut rig = office(NEWEST, THRESHOLD);
    let market = rig.market_with(MarketDefinition { bet_delay_s: 5, ..definition() }, Catalogue::default());
    let rules = |firm| Command::SetDelayRules { market, rules: DelayRules { firm, fill_or_kill: true } };
    assert_eq!(rig.waits(KEY, rules(true)), None);
    let approval = rig.waits(KEY, rules(false)).unwrap();
    assert_eq!(rig.decide(BOB, approval, true), Ok(ActOutcome::Done));
    assert_eq!(rig.waits(KEY, rules(false)), None, "it is not firm any more");
}

#[test]
fn an_earlier_start_does_not_fix_the_starting_prices_early() {
    let mut rig = office(NEWEST, THRESHOLD);
    let flags = MarketFlags { starting_price: true, ..MarketFlags::default() };
    let market = rig.market_with(
        MarketDefinition { start: Some(START), ..definition() },
        Catalogue { flags, ..Catalogue::default() },
    );
    let order = OrderRequest {
        persistence: Persistence::MarketOnClose,
        ..rig.order(market, 1, Side::Back, 200, THRESHOLD + 1)
    };
    rig.bet_as(BACKER, order).unwrap();
    let earlier = update(&rig, market, MarketUpdate { start: Some(Some(rig.now + 1)), ..MarketUpdate::default() });
    assert!([earlier, Command::Reconcile { market }].into_iter().all(|command| rig.waits(KEY, command).is_some()));
}

#[test]
fn the_stakes_of_tickets_are_at_stake() {
    // At 1.25 the house risks a quarter of the stake.
    for (unit, waits) in [(8_000, false), (8_004, true)] {
        let mut rig = office(NEWEST, THRESHOLD);
        let market = rig.open_match().over_under;
        rig.single(BACKER, (market, "Under"), 125, unit);
        let void = Command::Settle { market, result: MarketResult::Void, reference: rig.reference() };
        assert_eq!(rig.waits(ANN, void).is_some(), waits);
    }
}

#[test]
fn a_result_becomes_final_early_only_with_a_second_person() {
    let mut rig = office(NEWEST, THRESHOLD);
    let market = rig.traded_market(400);
    rig.settle(market, shares(&[1, 0, 0]));
    let approval = rig.waits(KEY, Command::Finalise { market }).unwrap();
    assert!(!rig.state(market).view.finalised);
    assert_eq!(rig.decide(BOB, approval, true), Ok(ActOutcome::Done));
    assert!(rig.state(market).view.finalised);
}

#[test]
fn whoever_rejects_a_result_does_not_reopen_its_market_alone() {
    let mut rig = office(NEWEST, THRESHOLD);
    let market = rig.traded_market(THRESHOLD + 2);
    let result = rig.waits(KEY, Command::Settle { market, result: shares(&[1, 0, 0]), reference: rig.reference() });
    rig.decide(ANN, result.unwrap(), false).unwrap();
    let reopening = rig.waits(ANN, Command::Open { market }).unwrap();
    assert_eq!(rig.decide(BOB, reopening, true), Ok(ActOutcome::Done));
    rig.ok(Command::Suspend { market });
    assert_eq!(rig.waits(ANN, Command::Open { market }), None);
}

#[test]
fn a_ruled_market_keeps_its_names_and_new_teams_need_a_second_person() {
    let mut rig = office(NEWEST, THRESHOLD);
    let market = rig.open_match().match_odds;
    let swap = MarketUpdate { runner_names: [(RunnerId(1), "Elm".into())].into(), ..MarketUpdate::default() };
    let title = MarketUpdate { name: Some("Half-time".into()), ..MarketUpdate::default() };
    for (actor, change) in [(ANN, swap.clone()), (Actor::Operator, swap), (ANN, title)] {
        assert_eq!(rig.by(actor, update(&rig, market, change)), Verdict::Refused(Refusal::NamedByRule));
    }
    rig.wager(market, "Ash", 1_000);
    let rename = MatchAction::Rename { home: "Ash Town".into(), away: "Elm".into(), reference: rig.reference() };
    let approval = rig.waits(ANN, call(rename)).unwrap();
    assert_eq!(rig.decide(BOB, approval, true), Ok(ActOutcome::Done));
    assert_eq!(rig.runner(market, "Ash Town"), RunnerId(1));
    rig.ok(score(&rig, ["", "0-0", "1-0"]));
    rig.drain();
    assert_eq!(rig.gains(), [1_000, -1_000]);
}

#[test]
fn prices_end_when_their_limit_rises_and_when_newer_ones_wait() {
    let mut rig = office(NEWEST, THRESHOLD);
    let market = rig.open_match().over_under;
    let price = |rig: &mut Rig, actor, price| rig.waits(actor, rig.set_odds(market, &[("Over", price)]));
    rig.ok(offer(market, 100));
    assert_eq!((price(&mut rig, ANN, 10_000), rig.quotes(market)), (None, vec![10_000]));
    rig.ok(offer(market, 50));
    assert_eq!(rig.quotes(market), [10_000]);
    rig.ok(offer(market, THRESHOLD + 1));
    assert_eq!((rig.quotes(market), rig.cell().odds(rig.now, market).unwrap().sequence), (vec![], 0));

    assert_eq!((price(&mut rig, KEY, 250), rig.quotes(market)), (None, vec![250]));
    let approval = price(&mut rig, ANN, 155).unwrap();
    assert!(rig.quotes(market).is_empty());
    assert_eq!((rig.decide(BOB, approval, true), rig.quotes(market)), (Ok(ActOutcome::Done), vec![155]));
}

#[test]
fn the_upgrade_lets_trader_keys_go_on_sending_prices() {
    let mut rig = Rig::new(format::CORRECTIONS);
    for (key, role) in [(1_000_001, Role::Trader), (1_000_002, Role::Payments)] {
        let (key, roles, hash) = (StaffId(key), Roles::of(&[role]), Digest::of(&key.to_le_bytes()));
        let add = AdminCommand::AddServiceKey {
            key,
            name: format!("{role:?}"),
            roles,
            hash,
            grant: Grant { scopes: vec![], networks: vec![], expires: None },
        };
        assert_eq!(rig.by(Actor::Operator, Command::Admin(add.into())), Verdict::Done);
    }
    rig.ok(Command::Raise { format: NEWEST });
    let AdminOutcome::ServiceKeys(keys) = rig.cell().query_admin(&AdminQuery::ServiceKeys) else { panic!() };
    assert_eq!(
        Vec::from_iter(keys.iter().map(|key| key.roles.list())),
        [vec![Role::Trader, Role::Odds], vec![Role::Payments]]
    );
}
