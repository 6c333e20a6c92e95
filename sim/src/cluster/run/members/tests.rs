//! Fixed plans for the loss of a region and for an edge that is cut off.

use stakehold_actors::api::Request;
use stakehold_raft::topology::{NodeRole, SettingsChange, Survive};

use super::*;
use crate::{
    generate::{self, Scenario, Wish},
    plan::{Net, Step, What},
    trace::{Event, Trace},
};

const SECOND_US: u64 = 1_000_000;

/// Light betting without bet delays, and no faults but these, each at a whole second.
fn plan(nodes: u16, founders: u16, until_s: u64, faults: Vec<(u64, Fault)>) -> Plan {
    let wish = Wish { nodes: Some(nodes), until_ms: Some(until_s * 1_000), rate: Some(20), ..Wish::default() };
    let mut plan = generate::plan_of(Scenario::named("quiet-day").unwrap(), 1, &wish, |profile, _| {
        (profile.groups, profile.net) = (Some(4), Net::clean(1_000, 1_000));
        (profile.in_play, profile.extremes, profile.market_ms, profile.patience_ms) = (0, 0, 60_000, 1_000);
    });
    plan.setup.founders = Some(founders);
    plan.steps.extend(faults.into_iter().map(|(at_s, fault)| Step { at: at_s * SECOND_US, what: What::Fault(fault) }));
    Plan::parse(&plan.to_string()).unwrap()
}

fn run_until(run: &mut Run, at_s: u64) {
    while run.now() < at_s * SECOND_US {
        assert!(!run.step(), "{:?}", run.watch.violation());
    }
}

fn finish(mut run: Run) -> Vec<Event> {
    while !run.step() {}
    let (outcome, events) = run.finish_kept();
    assert_eq!(outcome.violation, None);
    events
}

#[test]
fn bets_resume_within_five_seconds_of_losing_the_primary_region() {
    const LOSS_S: u64 = 18;
    let region = |node: u16| ["east", "east", "west", "west", "north"][usize::from(node) - 1];
    let mut faults = Vec::new();
    for a in 1..=5 {
        let remote = (1..a).filter(|b| region(*b) != region(a));
        faults.extend(remote.map(|b| (0, Fault::Slow { a, b, more_ms: 15 })));
        faults.push((1, Fault::Operate(Operation::Zone { node: a, zone: format!("{}/z{a}", region(a)) })));
    }
    let (survive, primary_region) = (Some(Survive::Region), Some("east".into()));
    let settings = SettingsChange { survive, primary_region, ..SettingsChange::default() };
    faults.push((2, Fault::Operate(Operation::Configure(settings))));
    faults.extend([1, 2].map(|node| (LOSS_S, Fault::PowerLoss { node })));
    let plan = plan(5, 5, LOSS_S + 6, faults);

    let mut run = Run::new(&plan, Trace::kept());
    run_until(&mut run, LOSS_S);
    assert!(run.placement.values().all(|voters| voters.len() == 5), "{:?}", run.placement);
    let led_in_the_east: usize = [1, 2].map(|node| run.nodes[&NodeId(node)].leads().len()).iter().sum();
    assert_eq!(led_in_the_east, run.cells().count());
    let events = finish(run);

    // Clients notice a silent node only by their timeouts, which count towards the five seconds.
    let outage = LOSS_S * SECOND_US..(LOSS_S + 2) * SECOND_US;
    let bets = plan.calls().filter(|(at, call)| outage.contains(at) && matches!(call.request, Request::Place { .. }));
    let last_answer = |id| events.iter().rfind(|event| event.kind == "answer" && event.numbers[0] == id).unwrap();
    let answers: Vec<&Event> = bets.map(|(_, call)| last_answer(call.id)).collect();
    assert!(answers.iter().filter(|answer| answer.text.contains("Ok(")).count() >= 10, "{answers:?}");
    let slowest_us = answers.iter().map(|answer| answer.at - outage.start).max().unwrap();
    println!("the last of {} bets was answered {slowest_us} us after the loss", answers.len());
    assert!(slowest_us < 5 * SECOND_US);
}

#[test]
fn an_edge_that_is_cut_off_ends_its_feeds_within_ten_seconds() {
    const CUT_S: u64 = 7;
    let (edge, join) = (NodeId(4), Operation::Join { role: NodeRole::Edge, zone: String::new(), replaces: None });
    let cuts = (1..=3).flat_map(|node| [Fault::Cut { from: node, to: edge.0 }, Fault::Cut { from: edge.0, to: node }]);
    let faults = cuts.map(|cut| (CUT_S, cut)).chain([(1, Fault::Operate(join))]);

    let mut run = Run::new(&plan(4, 3, CUT_S + 11, faults.collect()), Trace::kept());
    run_until(&mut run, CUT_S);
    let feeds: Vec<_> = run.feeds.places().into_iter().filter(|(node, _)| *node == edge).collect();
    assert!(feeds.len() >= 3, "{feeds:?}");
    let events = finish(run);

    for (_, market) in feeds {
        let is_end = |event: &&Event| event.kind == "feed-ended" && event.numbers[0] == market.0;
        let ended_us = events.iter().filter(|event| event.node == Some(edge)).find(is_end).unwrap().at;
        println!("the feed of {market} ended at {ended_us} us");
        assert!((CUT_S * SECOND_US..(CUT_S + 10) * SECOND_US).contains(&ended_us));
    }
}
