//! The detectors' state: saving it, the order of cells, its bounds and the settings.

use stakehold_actors::domain::customers::cases::Rule;
use stakehold_tools::tools::watch::{Detectors, Event, Settings, scan};

use super::journal::{DAY, Journal, MINUTE};

#[test]
fn saving_and_resuming_anywhere_gives_the_same_alerts() {
    let (mut journal, settings) = (Journal::new(), Settings::default());
    journal.wait(MINUTE).open(2).pay(2, 100_000).wait(8 * DAY).login(2, "LOGIN", true).login(2, "CREDENTIALS", false);
    journal.wait(MINUTE).dump(20_000).dump(20_000).quote(150, 151);
    let expected = journal.alerts_with(&settings);
    for rule in [Rule::Dumping, Rule::Takeover, Rule::Odds] {
        assert!(expected.iter().any(|alert| alert.rule == rule), "{rule:?}");
    }
    let (mut detectors, mut alerts) = (Detectors::default(), Vec::new());
    for line in &journal.lines() {
        detectors = postcard::from_bytes(&postcard::to_vec(&detectors).unwrap()).unwrap();
        alerts.extend(detectors.step(&settings, &Event::parse(line).unwrap()));
    }
    assert_eq!(alerts, expected);
}

#[test]
fn a_scan_is_the_same_for_any_interleaving_of_cells_and_with_repeats() {
    // Account 2's earlier bets in another cell clear it. Read later, they would not.
    let mut journal = Journal::new();
    journal.market = 2;
    (0..500).for_each(|other| _ = journal.bet(100 + other, 2, 200, 100).wait(1));
    journal.market = 1;
    journal.dump(40_000).wait(MINUTE).bet(3, 4, 300, 40_000);
    assert_eq!(journal.suspects(Rule::Dumping), [3]);
    let (expected, mut by_cell) = (journal.alerts_with(&Settings::default()), journal.clone());
    by_cell.events.sort_by_key(|event| event["cell"].as_u64());
    let scanned = scan([by_cell.lines(), by_cell.lines()].concat().into_iter().map(Ok), &Settings::default()).unwrap();
    assert_eq!((scanned.alerts, scanned.events), (expected, journal.events.len() as u64));
}

#[test]
fn the_state_stops_growing_at_its_limit_and_shrinks_with_time() {
    let size_after = |accounts: u64, settings: &str, pause: u64| {
        let (mut journal, mut detectors, settings) =
            (Journal::new(), Detectors::default(), Settings::parse(settings).unwrap());
        (1..accounts).for_each(|account| _ = journal.bet(2 * account, 2 * account + 1, 200, 500).wait(1));
        journal.wait(pause);
        (0..64).for_each(|_| _ = journal.pay(1, 1));
        for line in journal.lines() {
            detectors.step(&settings, &Event::parse(&line).unwrap());
        }
        let empty = postcard::to_vec(&Detectors::default()).unwrap().len();
        (postcard::to_vec(&detectors).unwrap().len() - empty, detectors.evicted())
    };
    let ((small, _), (large, evicted)) =
        (size_after(200, "entries_max = 100", 0), size_after(2_000, "entries_max = 100", 0));
    assert!(large < small * 3 / 2 && evicted > 0, "{small} {large}");
    let ((kept, none), (expired, _)) = (size_after(2_000, "", 0), size_after(2_000, "", 91 * DAY));
    assert!(kept > 10 * large && none == 0 && expired < large, "{kept} {expired}");
}

#[test]
fn settings_change_amounts_subjects_and_holds() {
    let mut journal = Journal::new();
    journal.dump(40_000);
    for (text, holds) in [
        ("", &[true][..]),
        ("\u{feff}# Raised\r\ndumping_amount = 20_100  \r\n", &[]),
        ("off = ['dumping']", &[]),
        ("exempt = [1]", &[]),
        ("exempt = [2]", &[true]),
        ("hold_only = []", &[false]),
        ("hold_only = [1]", &[true]),
    ] {
        let alerts = journal.alerts_with(&Settings::parse(text).unwrap());
        assert_eq!(Vec::from_iter(alerts.iter().map(|alert| alert.hold)), holds, "{text}");
    }
    for (text, cause) in [
        ("\ndumping = 5", "line 2: unknown field `dumping`"),
        ("dumping_amount = 200.00", "200.00 is written 20000"),
        ("dumping_amount = 0", "`dumping_amount` is between 1 and"),
        ("off = ['late']", "unknown variant `late`"),
    ] {
        assert!(Settings::parse(text).unwrap_err().contains(cause), "{text}");
    }
}
