//! Tests the timeline on small passing runs. `tests/mutants.rs` covers failing ones.

use super::*;
use crate::{
    cluster::run,
    generate::{self, KINDS, Scenario, Wish},
    trace::Trace,
};

fn plan(seed: u64, until_ms: u64) -> Plan {
    let wish = Wish {
        nodes: Some(3),
        cells: Some(2),
        clients: Some(4),
        until_ms: Some(until_ms),
        rate: Some(40),
        faults: Some(
            KINDS.into_iter().filter(|kind| ["power", "cut", "pause", "clock"].contains(&kind.name())).collect(),
        ),
    };
    generate::plan(Scenario::named("swarm").unwrap(), seed, &wish)
}

#[test]
fn a_page_needs_nothing_from_outside_and_is_the_same_every_time() {
    let plan = plan(7, 2_000);
    let (outcome, events) = run::kept(&plan);
    let first = page(&plan, &outcome, &events, "sim run");
    for outside in ["http:", "https:", "src=", "href=", "url(", "@import", "import(", "fetch("] {
        assert!(!first.contains(outside), "{outside}");
    }
    // Nothing of a run can end the script element that it is in.
    assert_eq!(first.matches("</script>").count(), 2);
    let (outcome, events) = run::kept(&plan);
    assert!(page(&plan, &outcome, &events, "sim run") == first, "the same plan gave another page");
    // That it is kept changes nothing.
    assert_eq!(run::run(&plan, Trace::default()).digest, outcome.digest);
}

#[test]
fn a_node_is_in_one_state_at_a_time_and_in_some_state_always() {
    let plan = plan(4, 6_000);
    let (outcome, events) = run::kept(&plan);
    let drawing = draw(&plan, &outcome, &events, "");
    assert!(drawing.marks.iter().any(|(_, _, kind, _)| *kind == "power"), "nobody lost power: choose another seed");
    for node in 0..3 {
        let mut at = 0;
        for history::Life(_, from, to, _) in drawing.lives.iter().filter(|life| life.0 == node) {
            assert!(*from == at && from < to, "n{} at {at}", node + 1);
            at = *to;
        }
        assert_eq!(at, outcome.at);
    }
    for history::Span(from, to, kind, text) in &drawing.faults {
        assert!(from <= to && to <= &outcome.at && (from < to || *kind == "moment"), "{text}: {from} to {to}");
    }
}
