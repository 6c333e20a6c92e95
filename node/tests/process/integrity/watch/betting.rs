//! The rules about bets. Each table has a row that fires, and one row for each condition that just fails.

use stakehold::tools::watch::Subject;
use stakehold_actors::domain::cases::Rule;

use super::journal::{DAY, HOUR, Journal, MAKER, MINUTE, SECOND};

#[test]
fn laying_400_at_three_with_a_fair_price_of_two_passes_200() {
    let mut journal = Journal::new();
    let [alert] = &journal.dump(40_000).alerts(Rule::Dumping)[..] else { panic!("one alert") };
    assert_eq!((alert.subject, &alert.related[..], alert.hold), (Subject::Account(1), &[2][..], true));
    assert_eq!((&*alert.figures[0].value, alert.figures[0].threshold.as_deref()), ("200.02", Some("200.00")));
    let fills = journal.events.iter().filter(|event| event["type"] == "fill");
    assert!(fills.map(|fill| fill["sequence"].as_u64().unwrap()).eq(alert.leaves.iter().map(|leaf| leaf.sequence)));
}

#[test]
fn dumping_needs_the_amount_unfair_prices_and_half_of_the_givers_volume() {
    let fires = |journal: &mut Journal| !journal.suspects(Rule::Dumping).is_empty();
    assert!(!fires(Journal::new().dump(39_990)));
    for (price, expected) in [(240, true), (238, false)] {
        assert_eq!(fires(Journal::new().quote(199, 201).bet(1, 2, price, 200_000)), expected, "{price}");
    }
    for (elsewhere, expected) in [(40_000, true), (40_001, false)] {
        assert_eq!(fires(Journal::new().bet(3, 2, 200, elsewhere).dump(40_000)), expected, "{elsewhere}");
    }
    for (pause, expected) in [(7 * DAY, true), (7 * DAY + 6 * HOUR, false)] {
        assert_eq!(fires(Journal::new().dump(20_000).wait(pause).dump(20_000)), expected, "{pause}");
    }
    // What the receiver gives back counts against it.
    assert!(!fires(Journal::new().dump(20_000).bet(2, 1, 300, 1_000).dump(20_000)));
    // A backer gives by taking too low a price.
    assert_eq!(Journal::new().quote(199, 201).bet(1, 2, 120, 51_000).suspects(Rule::Dumping), [2]);
}

#[test]
fn only_a_tight_book_since_the_last_removal_gives_a_fair_price() {
    for ((lay, back), expected) in [((191, 210), true), ((190, 210), false)] {
        let suspects = Journal::new().quote(lay, back).bet(1, 2, 300, 50_000).suspects(Rule::Dumping);
        assert_eq!(!suspects.is_empty(), expected, "{lay} to {back}");
    }
    let mut journal = Journal::new();
    journal.quote(199, 201).pull_quotes().define("OPEN", false, ["ACTIVE", "ACTIVE", "REMOVED"]);
    assert!(journal.bet(1, 2, 300, 50_000).suspects(Rule::Dumping).is_empty());
}

#[test]
fn reported_evidence_opens_no_second_case() {
    let mut journal = Journal::new();
    assert_eq!(journal.dump(40_000).dump(40_000).wait(DAY).dump(200).suspects(Rule::Dumping), [1]);
    assert_eq!(journal.dump(40_000).suspects(Rule::Dumping), [1, 1]);
}

#[test]
fn wash_needs_six_fills_the_volume_a_small_net_and_half_of_both_accounts() {
    let even = [20_000, -20_000, 15_000, -15_000, 15_000, -15_000];
    for (stakes, elsewhere, expected) in [
        (&even[..], 100_000, true),
        (&even, 100_001, false),
        (&[20_000, -20_000, 15_000, -15_000, 15_000, -14_999], 1, false),
        (&[20_000, -20_000, 30_000, -15_000, -15_000], 1, false),
        (&[25_000, -15_000, 15_000, -15_000, 15_000, -15_000], 1, true),
        (&[25_001, -15_000, 15_000, -15_000, 15_000, -15_000], 1, false),
    ] {
        let mut journal = Journal::new();
        journal.bet(2, 3, 200, elsewhere);
        for &stake in stakes {
            if stake > 0 {
                journal.bet(1, 2, 200, stake)
            } else {
                journal.bet(2, 1, 200, -stake)
            };
        }
        let found: Vec<_> = journal.alerts(Rule::Wash).into_iter().map(|a| (a.subject, a.related, a.hold)).collect();
        assert_eq!(found, Vec::from_iter(expected.then_some((Subject::Account(1), vec![2], false))), "{stakes:?}");
    }
}

#[test]
fn spoofing_needs_three_large_near_orders_that_are_cancelled_soon_after_an_opposite_trade() {
    #[derive(Clone, Copy, Debug)]
    struct Spoof {
        times: u32,
        size: i64,
        price: u32,
        backs: bool,
        life: u64,
        cancelled: i64,
        pause: u64,
    }
    let base =
        Spoof { times: 3, size: 5_000, price: 196, backs: true, life: 10 * SECOND, cancelled: 4_500, pause: 11 * HOUR };
    for (spoof, expected) in [
        (base, true),
        (Spoof { times: 2, ..base }, false),
        (Spoof { size: 4_999, ..base }, false),
        (Spoof { price: 195, ..base }, false),
        (Spoof { backs: false, ..base }, false),
        (Spoof { life: 10 * SECOND + 1, ..base }, false),
        (Spoof { cancelled: 4_499, ..base }, false),
        (Spoof { pause: 12 * HOUR, ..base }, false),
    ] {
        let mut journal = Journal::new();
        for _ in 0..spoof.times {
            (0..4).for_each(|_| _ = journal.quote(199, 202));
            let order = journal.place(1, "LAY", spoof.price, spoof.size);
            if spoof.backs {
                journal.bet(1, 2, 200, 500)
            } else {
                journal.bet(2, 1, 200, 500)
            };
            journal.wait(spoof.life).cancel(order, spoof.cancelled).wait(spoof.pause);
        }
        assert_eq!(journal.suspects(Rule::Spoofing), Vec::from_iter(expected.then_some(1)), "{spoof:?}");
    }
}

/// A market in play whose hit rate is 0.09: 178 of its 1,990 bets have hit.
fn tennis() -> Journal {
    let mut journal = Journal::new();
    journal.define("OPEN", true, ["ACTIVE"; 3]).quote(199, 201);
    (1_000..1_178).for_each(|account| _ = journal.bet(account, MAKER, 199, 500));
    journal.wait(SECOND).quote(170, 172).wait(MINUTE).quote(199, 201);
    (2_000..3_812).for_each(|account| _ = journal.bet(account, MAKER, 199, 500));
    journal.wait(MINUTE);
    journal
}

/// Account 1 backs, and the lay price then shortens to `lay`.
fn bet_before_move(journal: &mut Journal, delay: u64, lay: u32) {
    journal.bet(1, MAKER, 199, 500).wait(delay).quote(lay, lay + 1).wait(MINUTE).quote(199, 201);
}

#[test]
fn six_hits_at_a_rate_of_9_percent_score_12_and_five_do_not() {
    let market = tennis();
    // 1.81 to 1.82 is 5.1 points above 2.00, and 1.82 to 1.83 only 4.8.
    for (hits, delay, lay, expected) in [
        (6, 10 * SECOND, 181, true),
        (5, SECOND, 181, false),
        (6, 10 * SECOND + 1, 181, false),
        (6, SECOND, 182, false),
    ] {
        let mut journal = market.clone();
        (0..hits).for_each(|_| bet_before_move(&mut journal, delay, lay));
        let alerts = journal.alerts(Rule::LateBetting);
        let found: Vec<_> = alerts.iter().map(|alert| (alert.subject, alert.hold, &*alert.figures[0].value)).collect();
        // At a constant 0.09 the score would be 12.3. The hits themselves raise the rate a little.
        assert_eq!(
            found,
            Vec::from_iter(expected.then_some((Subject::Account(1), true, "12.2"))),
            "{hits} {delay} {lay}"
        );
    }
}

#[test]
fn misses_lower_the_score_and_a_burst_of_bets_counts_once() {
    let mut missing = tennis();
    let mut burst = missing.clone();
    for lay in [181, 181, 181, 197, 181, 181, 181] {
        bet_before_move(&mut missing, SECOND, lay);
    }
    assert!(missing.suspects(Rule::LateBetting).is_empty());
    bet_before_move(&mut missing, SECOND, 181);
    assert_eq!(missing.suspects(Rule::LateBetting), [1]);
    (0..9).for_each(|_| _ = burst.bet(1, MAKER, 199, 500).wait(SECOND / 2));
    bet_before_move(&mut burst, SECOND, 181);
    assert!(burst.suspects(Rule::LateBetting).is_empty());
}

#[test]
fn odds_must_move_ten_points_in_five_minutes_before_play_without_a_removal() {
    // 1.66 to 1.67 is 10.06 points above 2.00, and 1.67 to 1.68 only 9.7.
    for (lay, pause, in_play, last, expected) in [
        (166, 5 * MINUTE, false, "ACTIVE", true),
        (167, MINUTE, false, "ACTIVE", false),
        (166, 5 * MINUTE + 1, false, "ACTIVE", false),
        (166, MINUTE, true, "ACTIVE", false),
        (166, MINUTE, false, "REMOVED", false),
    ] {
        let mut journal = Journal::new();
        // The first price holds until it is replaced, however long ago it was quoted.
        journal.quote(199, 201).wait(HOUR).quote(180, 182).define("OPEN", in_play, ["ACTIVE", "ACTIVE", last]);
        let alerts = journal.wait(pause).quote(lay, lay + 1).alerts(Rule::Odds);
        let found: Vec<_> = alerts.iter().map(|alert| (alert.subject, alert.hold)).collect();
        assert_eq!(
            found,
            Vec::from_iter(expected.then_some((Subject::Market(1), false))),
            "{lay} {pause} {in_play} {last}"
        );
    }
    let mut unquoted = Journal::new();
    assert!(unquoted.quote(199, 201).pull_quotes().wait(HOUR).quote(150, 151).alerts(Rule::Odds).is_empty());
}
