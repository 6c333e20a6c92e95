//! Tests that need a mutant. They pass only in the overlay build, so `cargo test` leaves them out: run them with
//! `sim overlay --test`.

use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
};

use stakehold_sim::{
    cluster::run,
    explain::{LINES, explain},
    generate::{self, KINDS, Scenario, Wish},
    museum::{catalogue::find, run::look_for},
    plan::Plan,
    shrink::shrink,
    timeline::page,
    trace::Trace,
};

const SIM: &str = env!("CARGO_BIN_EXE_sim");

fn generated(scenario: &str, seed: u64, wish: &Wish) -> Plan {
    generate::plan(Scenario::named(scenario).expect("the scenario exists"), seed, wish)
}

#[test]
fn the_timeline_and_the_explanation_show_the_violation() {
    let faults = KINDS.into_iter().filter(|kind| ["power", "cut", "pause", "clock"].contains(&kind.name())).collect();
    let wish = Wish {
        nodes: Some(3),
        cells: Some(2),
        clients: Some(4),
        until_ms: Some(4_000),
        rate: Some(40),
        faults: Some(faults),
    };
    let plan = generated("swarm", 4, &wish).with_mistake("market.releases_twice");
    let (outcome, events) = run::kept(&plan);
    let violation = outcome.violation.clone().expect("the mistake shows");
    let page = page(&plan, &outcome, &events, "sim run");
    let (_, data) = page.split_once("id=\"data\">").unwrap();
    let data: serde_json::Value = serde_json::from_str(data.split_once("</script>").unwrap().0).unwrap();
    assert_eq!(data["verdict"], violation.to_string());
    assert_eq!(data["ok"], false);
    assert_eq!(data["end"], outcome.at);
    for (list, least) in [("lives", 3), ("leads", 2), ("entries", 20), ("money", 10), ("bets", 2), ("story", 5)] {
        assert!(data[list].as_array().unwrap().len() >= least, "{list}: {}", data[list]);
    }
    assert!(data["frames"]["lines"].as_array().unwrap().len() > 100);

    let story = explain(&plan, &events, &violation);
    assert!(story.lines.len() <= LINES && story.lines.is_sorted_by_key(|line| line.at));
    let told = story.lines.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n");
    assert!(told.ends_with(&format!("VIOLATION  {violation}")), "{told}");
    // The account and the market that it names, the entry in which it was seen, and the call behind it.
    for what in ["leads c", "asks n", " for account ", " of market ", " entry ", "came to:"] {
        assert!(told.contains(what), "{what} in {told}");
    }
}

#[test]
fn a_panic_in_apply_is_explained_with_its_entry() {
    let plan = include_str!("../corpus/reduction-that-makes-no-sense-is-refused.plan");
    let plan = Plan::parse(plan).unwrap().with_mistake("cancel.subtracts_before_it_checks");
    let (outcome, events) = run::kept(&plan);
    let violation = outcome.violation.expect("the mistake shows");
    assert_eq!(violation.oracle, "Crash");
    let story = explain(&plan, &events, &violation);
    let told = story.lines.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n");
    for what in [" applies entry ", "cancel id order ", "reduction -92233720368547758.08"] {
        assert!(told.contains(what), "{what} in {told}");
    }
}

#[test]
fn oracles_catch_what_a_cell_would_assert_itself() {
    for mistake in ["fund.refused_and_kept", "wallet.pays_what_is_in_markets", "snapshot.outbox_dropped"] {
        let finding = look_for(find(mistake).expect("it is an exhibit"), 4).expect("an oracle catches it");
        assert!(finding.named, "{mistake} was seen by {}", finding.violation);
    }
}

#[test]
fn a_failure_in_the_workload_after_recovery_is_reported() {
    let wish = Wish { nodes: Some(3), cells: Some(4), until_ms: Some(1_000), ..Wish::default() };
    let mut plan = generated("quiet-day", 1, &wish).with_mistake("heartbeat.never_fires");
    plan.steps.clear();
    let violation = run::run(&plan, Trace::default()).violation.expect("the orders are never cancelled");
    assert_eq!(violation.oracle, "L1");
    assert!(violation.message.starts_with("all was at rest, and then ListOrders"), "{}", violation.message);
}

#[test]
fn an_interrupted_shrink_returns_its_best_plan() {
    let wish = Wish { nodes: Some(5), cells: Some(2), until_ms: Some(4_000), rate: Some(60), ..Wish::default() };
    let large = generated("swarm", 1, &wish).with_mistake("pump.receipt_before_commit");
    let first = run::run(&large, Trace::default()).violation.expect("it fails");
    let small = shrink(&large, 2, &mut |smaller| smaller.runs < 8).expect("it fails");
    assert_eq!((small.runs, small.violation.oracle), (8, first.oracle));
    assert!(small.plan.steps.len() < large.steps.len());
    let again = run::run(&small.plan, Trace::default());
    assert_eq!((again.violation, again.at), (Some(small.violation), small.at));
}

/// As in `sim shrink … | head -1`.
#[test]
fn shrink_writes_its_plan_even_if_stdout_is_closed() {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus/directory-wiped-twice-in-a-second.plan");
    let plan = fs::read_to_string(corpus).unwrap().replace("\"guards\"", "\"mistake\"");
    let dir = std::env::temp_dir().join(format!("stakehold-shrink-{}", std::process::id()));
    fs::create_dir_all(&dir).unwrap();
    fs::write(dir.join("it.plan"), plan).unwrap();

    let mut shrink = Command::new(SIM);
    shrink.args(["shrink", "it.plan", "--minutes", "0.001"]).current_dir(&dir);
    let mut shrink = shrink.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    drop(shrink.stdout.take());
    assert_eq!(shrink.wait().unwrap().code(), Some(141), "a closed pipe ends it");
    let small = fs::read_to_string(dir.join("it.small.plan")).unwrap();
    assert!(small.contains("\"mistake\""), "{small}");
    fs::remove_dir_all(&dir).unwrap();
}
