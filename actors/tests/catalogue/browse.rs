//! Finding markets by name and category, in the order of their times.

use stakehold_actors::domain::{
    command::Command,
    listing::{
        browse::Browse,
        catalogue::Catalogue,
        events::{Category, Event},
    },
    past::format,
    types::{EventId, MarketDefinition, MarketStatus},
};

use super::rig::Rig;

/// Markets 1 to 5, of which the last is in play and the first is suspended.
fn card() -> Rig {
    let mut rig = Rig::new(format::NEWEST);
    for (event, competition) in [(1, 10), (2, 20)] {
        let category = |id| Some(Category { id, name: format!("League {id}") });
        let event =
            Event { sport: category(1), competition: category(competition), ..Event::named(EventId(event), "e") };
        rig.ok(Command::PutEvent { event: event.into(), reference: rig.reference() });
    }
    let rows = [
        (1, Some(9), "Bayern München"),
        (1, Some(9), "Yes"),
        (2, Some(5), "Bodø/Glimt"),
        (3, None, "Yes"),
        (4, Some(99), "No"),
    ];
    let markets = rows.map(|(event, market_time, runner)| {
        let definition =
            MarketDefinition::win(EventId(event), &format!("Event {event}"), [(1, runner.into()), (2, "Other".into())]);
        rig.market_with(definition, Catalogue { market_time, ..Catalogue::default() })
    });
    rig.ok(Command::Suspend { market: markets[0] });
    rig.ok(Command::TurnInPlay { market: markets[4], bet_delay_s: 1 });
    rig
}

/// Each market's number and `others`, read in pages of two.
fn find(rig: &Rig, query: Browse) -> Vec<(u64, u32)> {
    let page = rig.cell().browse(&Browse { limit: 2, ..query.clone() }).page;
    let rest = page.next.map(|next| find(rig, Browse { after: Some(next), ..query }));
    let own = page.items.iter().map(|found| (found.row.summary.market.number().unwrap(), found.others));
    own.chain(rest.into_iter().flatten()).collect()
}

#[test]
fn markets_in_play_come_first_and_every_filter_narrows() {
    let (rig, all) = (card(), Browse::default);
    let text = |text: &str| Browse { text: text.into(), ..all() };
    for (query, expected) in [
        (all(), &[5, 3, 1, 2, 4][..]),
        (Browse { sport: Some(1), ..all() }, &[3, 1, 2]),
        (Browse { sport: Some(0), ..all() }, &[5, 4]),
        (Browse { competition: Some(10), ..all() }, &[1, 2]),
        (Browse { event: Some(EventId(2)), ..all() }, &[3]),
        (Browse { in_play: Some(true), ..all() }, &[5]),
        (Browse { statuses: vec![MarketStatus::Suspended], ..all() }, &[1]),
        (Browse { offered: true, ..all() }, &[]),
        (text(" MUNCHEN  bayern"), &[1]),
        (text("mu\u{308}nchen"), &[1]),
        (text("bodo"), &[3]),
        (text("yes league"), &[2]),
        (text("yesother"), &[]),
    ] {
        assert_eq!(Vec::from_iter(find(&rig, query.clone()).iter().map(|found| found.0)), expected, "{query:?}");
    }
    assert_eq!(find(&rig, Browse { per_event: true, ..all() }), [(5, 0), (3, 0), (1, 1), (4, 0)]);
}

#[test]
fn groups_count_what_another_sport_or_competition_would_show() {
    let query = Browse { competition: Some(20), in_play: Some(false), limit: 1, ..Browse::default() };
    let groups = card().cell().browse(&query).groups.into_iter();
    let counts = Vec::from_iter(groups.map(|group| (group.competition.map(|category| category.id), group.markets)));
    assert_eq!(counts, [(Some(10), 2), (None, 1), (Some(20), 1)]);
}
