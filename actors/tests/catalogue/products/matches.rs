//! One score settles a match, and one call acts on all its markets.

use stakehold_actors::domain::{
    listing::events::Event,
    matches::{Fixture, MatchAction, MatchCall, MatchView, Rule, RuleKind, RuledMarket, Scoreboard},
    sportsbook::{BookCommand, FeedOdds, OddsSource, Offer},
    types::MarketStatus::{self, Closed, Open, Suspended},
};

use super::*;

const EVENT: EventId = EventId(1);
const RULES: [(RuleKind, &[&str]); 9] = [
    (RuleKind::MatchOdds, &[]),
    (RuleKind::DrawNoBet, &[]),
    (RuleKind::OverUnder, &["1.5"]),
    (RuleKind::BothTeamsToScore, &[]),
    (RuleKind::CorrectScore, &[]),
    (RuleKind::HalfTime, &[]),
    (RuleKind::HalfTimeFullTime, &[]),
    (RuleKind::Handicap, &["-1"]),
    (RuleKind::GoalLine, &["1.5", "2.75"]),
];

pub(crate) fn call(action: MatchAction) -> Command {
    Command::Match { call: Box::new(MatchCall { event: EVENT, action }), is_firm: false }
}

pub(crate) fn fixture(start: Option<u64>, home: &str) -> Command {
    let markets = RULES.map(|(kind, lines)| RuledMarket {
        rule: Rule { kind, lines: lines.iter().map(|line| line.parse().unwrap()).collect() },
        name: None,
        bet_delay_s: 0,
        min_stake: Minor(1),
        max_stake: Minor::MAX_AMOUNT,
        commission_bp: 0,
        market_cap: None,
        event_cap: None,
        cross_matching: false,
    });
    let event = Event { open_date: start, ..Event::named(EVENT, "Ash v Elm") };
    call(MatchAction::Create(Box::new(Fixture {
        event,
        home: home.into(),
        away: "Elm".into(),
        markets: markets.into(),
    })))
}

/// The live, half-time and full-time scores. An empty one is left out.
pub(crate) fn score(rig: &Rig, scores: [&str; 3]) -> Command {
    let [live, half_time, full_time] = scores.map(|score| score.parse().ok());
    call(MatchAction::Score { report: Scoreboard { live, half_time, full_time }, reference: rig.reference() })
}

impl Table {
    /// An open match. The table is its match odds.
    fn of_match() -> Self {
        let mut rig = Rig::new(format::NEWEST);
        rig.ok(fixture(Some(rig.now + 60_000), "Ash"));
        rig.ok(call(MatchAction::Open));
        Self { id: rig.cell().match_view(rig.now, EVENT).unwrap().markets[0].market, rig }
    }

    fn event(&self) -> MatchView {
        self.rig.cell().match_view(self.rig.now, EVENT).unwrap()
    }

    fn report(&mut self, scores: [&str; 3]) {
        self.rig.ok(score(&self.rig, scores));
        self.rig.drain();
    }

    fn statuses(&self) -> Vec<MarketStatus> {
        self.event().markets.iter().map(|market| market.status).collect()
    }

    /// For each market, the names of the runners that have won.
    fn winners(&self) -> Vec<String> {
        let winners = |id| {
            let view = self.rig.cell().market_view(id).unwrap();
            let Some(MarketResult::Fractions(fractions)) = view.result else {
                return if view.result.is_some() { "void" } else { "?" }.to_owned();
            };
            let has_won = |id| fractions.iter().any(|(runner, share)| *runner == id && share.numerator > 0);
            view.runners
                .into_iter()
                .filter(|runner| has_won(runner.runner))
                .map(|runner| runner.name)
                .collect::<Vec<_>>()
                .join(" & ")
        };
        self.event().markets.iter().map(|market| winners(market.market)).collect()
    }
}

#[test]
fn a_score_settles_every_rule_and_a_correction_pays_the_difference() {
    let mut corrected = Table::of_match();
    corrected.hold(1, Back, 300, 1_000);
    for (half, full, gain, winners) in [
        ("0-1", "2-1", 2_000, "Ash|Ash|Over 1.5 goals|Yes|2-1|Elm|Elm/Ash||Over 1.5 & Over 2.75"),
        ("0-0", "0-0", -1_000, "The Draw|void|Under 1.5 goals|No|0-0|The Draw|Draw/Draw|Elm +1|Under 1.5 & Under 2.75"),
        ("1-0", "1-4", -1_000, "Elm|Elm|Over 1.5 goals|Yes|Any other away win|Ash|Ash/Elm|Elm +1|Over 1.5 & Over 2.75"),
        ("0-0", "2-0", 2_000, "Ash|Ash|Over 1.5 goals|No|2-0|The Draw|Draw/Ash|Ash -1|Over 1.5 & Under 2.75"),
        (
            "4-0",
            "4-4",
            -1_000,
            "The Draw|void|Over 1.5 goals|Yes|Any other draw|Ash|Ash/Draw|Elm +1|Over 1.5 & Over 2.75",
        ),
    ] {
        for table in [&mut Table::of_match(), &mut corrected] {
            table.report(["", half, full]);
            assert_eq!(table.winners().join("|"), winners);
        }
        assert_eq!((corrected.gain(1), corrected.gain(2)), (gain, -gain));
    }
}

#[test]
fn a_goal_suspends_cancels_and_keeps_decided_markets_shut() {
    let mut table = Table::of_match();
    table.report(["0-0", "", ""]);
    assert_eq!(table.rig.run(call(MatchAction::Open)), Verdict::Refused(Refusal::MatchBegun));
    table.rig.ok(call(MatchAction::TurnInPlay { bet_delay_s: None }));
    table.rig.ok(call(MatchAction::Open));
    let mut kept = limit(2, Back, 300, 700);
    kept.order.persistence = Persistence::Persist;
    table.bet(1, kept);
    table.bet(1, limit(1, Lay, 300, 1_000));
    table.report(["0-0", "", ""]);
    assert_eq!((table.statuses(), table.margin(1)), (vec![Open; 9], 2_700));

    table.report(["1-1", "", ""]);
    assert_eq!((table.statuses(), table.margin(1)), (vec![Suspended; 9], 700));
    table.rig.ok(call(MatchAction::Open));
    assert_eq!(table.statuses(), [Open, Open, Suspended, Suspended, Open, Open, Open, Open, Open]);
    let market = table.event().markets[2].market;
    assert_eq!(table.rig.run(Command::Open { market }), Verdict::Refused(Refusal::MarketDecided));

    // The goal is taken back.
    table.report(["1-0", "1-0", ""]);
    table.rig.ok(call(MatchAction::Open));
    assert_eq!(table.statuses(), [Open, Open, Open, Open, Open, Closed, Open, Open, Open]);
    assert_eq!(table.rig.run(score(&table.rig, ["0-0", "", ""])), Verdict::Refused(Refusal::ScoreConflict));
}

#[test]
fn the_house_prices_only_what_the_score_has_left_possible() {
    let mut table = Table::of_match();
    let markets = Vec::from_iter(table.event().markets.iter().map(|market| market.market));
    let (correct_score, halves, goals) = (markets[4], markets[6], markets[8]);
    // The runners that are quoted, by their place in the market.
    let quoted = |rig: &mut Rig, market, prices: Option<&[u32]>| {
        let (limit, view) = (Minor(100), rig.state(market).view);
        if let Some(prices) = prices {
            let (source, related) = (OddsSource::Feed, vec![]);
            let offer = Some(Offer { source, singles_limit: limit, multiples_limit: limit, related, each_way: None });
            let prices = view.runners.iter().map(|runner| runner.runner).zip(prices.iter().copied()).collect();
            let odds = FeedOdds { epoch: view.epoch, sequence: rig.now, prices, valid_until: 100_000 };
            for command in [BookCommand::SetOffer { market, offer }, BookCommand::SetOdds { market, odds }] {
                rig.ok(Command::Sportsbook(command.into()));
            }
            rig.tick();
        }
        let quotes = rig.cell().odds(rig.now, market).unwrap().quotes;
        Vec::from_iter((0..quotes.len()).filter(|at| quotes[*at].1.is_some()))
    };
    table.rig.ok(call(MatchAction::TurnInPlay { bet_delay_s: None }));
    table.report(["2-0", "", ""]);
    table.rig.ok(call(MatchAction::Open));
    assert_eq!(quoted(&mut table.rig, halves, Some(&[800; 9])).len(), 9);
    assert_eq!(quoted(&mut table.rig, goals, Some(&[150; 4])), [2, 3]);
    assert!(quoted(&mut table.rig, correct_score, Some(&[1_200; 19])).is_empty());
    assert_eq!(quoted(&mut table.rig, correct_score, Some(&[1_000; 19])), Vec::from_iter(8..19));

    table.report(["", "2-0", ""]);
    assert_eq!([table.statuses()[6], table.statuses()[0]], [Suspended, Open]);
    table.rig.ok(call(MatchAction::Open));
    assert!(
        quoted(&mut table.rig, halves, None).is_empty() && quoted(&mut table.rig, halves, Some(&[800; 9])).is_empty()
    );
    assert_eq!(quoted(&mut table.rig, halves, Some(&[250; 9])), [0, 1, 2]);
}

#[test]
fn a_score_for_the_wrong_match_can_be_taken_back() {
    let mut table = Table::of_match();
    for (live, verdict) in [("1-0", Verdict::Refused(Refusal::MatchBegun)), ("0-0", Verdict::Done)] {
        table.report([live, "", ""]);
        let (start, reference) = (Some(table.rig.now + 60_000), table.rig.reference());
        table.rig.ok(call(MatchAction::Schedule { start, reference }));
        assert_eq!(table.rig.run(call(MatchAction::Open)), verdict);
    }
}

#[test]
fn a_missing_half_time_score_leaves_its_markets_shut_until_it_comes() {
    let mut table = Table::of_match();
    table.report(["", "", "0-0"]);
    assert_eq!(table.winners()[4..7], ["0-0", "?", "?"]);
    assert_eq!(table.rig.run(call(MatchAction::Open)), Verdict::Refused(Refusal::MarketDecided));
    assert_eq!(table.rig.run(score(&table.rig, ["1-0", "", ""])), Verdict::Refused(Refusal::ScoreConflict));
    table.report(["", "0-0", ""]);
    assert_eq!(table.statuses(), [Closed; 9]);
}

#[test]
fn a_score_leaves_alone_what_was_voided_and_a_retry_changes_nothing() {
    let mut table = Table::of_match();
    let first = score(&table.rig, ["", "1-0", ""]);
    table.rig.ok(first.clone());
    table.rig.ok(call(MatchAction::Void { reference: table.rig.reference() }));
    table.rig.drain();
    table.report(["", "0-0", "0-0"]);
    table.report(["", "", "1-0"]);
    table.rig.ok(first);
    assert_eq!(table.winners().join("|"), "void|void|void|void|void|The Draw|void|void|void");
    assert_eq!(table.event().markets.iter().filter(|market| market.disagrees).count(), 8);
}

#[test]
fn a_match_opens_only_with_a_start_and_keeps_its_teams() {
    let mut rig = Rig::new(format::NEWEST);
    rig.ok(fixture(None, "Ash"));
    rig.ok(fixture(Some(rig.now + 5), "Ash"));
    assert_eq!(rig.run(fixture(None, "Oak")), Verdict::Refused(Refusal::OtherTeams));
    let mut table = Table { id: MarketId(0), rig };
    for (start, statuses) in [(Some(1_000), Open), (None, Suspended), (Some(9_000), Open)] {
        let start = start.map(|ms| table.rig.now + ms);
        table.rig.ok(call(MatchAction::Schedule { start, reference: table.rig.reference() }));
        let refused = Verdict::Refused(Refusal::NoStartTime);
        assert_eq!(table.rig.run(call(MatchAction::Open)), if start.is_some() { Verdict::Done } else { refused });
        assert_eq!((table.statuses(), table.event().start), (vec![statuses; 9], start));
    }
    table.rig.now += 9_000;
    table.rig.tick();
    assert_eq!(table.statuses(), [Suspended; 9]);
    assert_eq!(Rig::new(11).run(fixture(None, "Ash")), Verdict::Refused(Refusal::WrongState));
}

#[test]
fn orders_on_a_score_that_is_ruled_out_lapse_and_do_not_return_with_it() {
    let mut table = Table::of_match();
    table.id = table.event().markets[4].market;
    let nil_nil = table.market().definition().runners.iter().find(|runner| runner.name == "0-0").unwrap().id.0;
    table.rig.ok(call(MatchAction::TurnInPlay { bet_delay_s: None }));
    let mut kept = limit(nil_nil, Back, 800, 700);
    kept.order.persistence = Persistence::Persist;
    let order = table.bet(1, kept);
    for (live, lay) in [("1-0", Err(Refusal::RunnerRemoved)), ("0-0", Ok(Minor::ZERO))] {
        table.report([live, "", ""]);
        table.rig.ok(call(MatchAction::Open));
        assert_eq!((table.view(order).lapsed, table.margin(1)), (Minor(700), 0));
        let placed = table.place(2, &[limit(nil_nil, Lay, 800, 700)]);
        assert_eq!(placed.map(|orders| orders[0].matched).map_err(|(refusal, _)| refusal), lay);
    }
}
