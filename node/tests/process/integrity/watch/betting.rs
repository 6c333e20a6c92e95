//! The rules about bets. Each table has a row that fires, and one row for each condition that just fails.

use stakehold_actors::domain::customers::cases::Rule;
use stakehold_tools::tools::watch::Subject;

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
fn wash_needs_four_fills_the_volume_a_small_net_and_half_of_both_accounts() {
    let even = [20_000, -20_000, 15_000, -15_000, 15_000, -15_000];
    for (stakes, elsewhere, expected) in [
        (&even[..], 100_000, true),
        (&even, 100_001, false),
        (&[20_000, -20_000, 15_000, -15_000, 15_000, -14_999], 1, false),
        (&[50_000, -25_000, -25_000], 1, false),
        (&[25_000, -25_000, 25_000, -25_000], 1, true),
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
fn a_wash_ring_of_up_to_five_is_reported_without_its_bystander() {
    for (size, last_stake, expected) in [(3, 20_000, true), (5, 20_000, true), (6, 20_000, false), (3, 5_000, false)] {
        let mut journal = Journal::new();
        journal.bet(9, 2, 200, 15_000);
        for account in (1..=size).cycle().take(2 * size as usize) {
            journal.bet(account, account % size + 1, 200, if account == size { last_stake } else { 20_000 });
        }
        let found: Vec<_> =
            journal.alerts(Rule::Wash).into_iter().map(|alert| (alert.subject, alert.related)).collect();
        assert_eq!(found, Vec::from_iter(expected.then(|| (Subject::Account(1), Vec::from_iter(2..=size)))), "{size}");
    }
}

#[test]
fn dumping_adds_up_a_ring_in_which_no_pair_reaches_the_amount() {
    // Each bet passes half of its stake from the layer to the backer.
    for (bets, stake, cover, expected) in [
        (&[(1, 2), (1, 3), (1, 4)][..], 14_000, 1, Some(vec![2, 3, 4])),
        (&[(1, 2), (1, 3), (1, 4)], 13_000, 1, None),
        (&[(1, 2), (1, 3), (1, 4)], 14_000, 43_000, None),
        (&[(3, 2), (4, 2)], 20_000, 1, Some(vec![2])),
        // What is only passed on counts once.
        (&[(3, 2), (4, 3), (1, 4)], 20_000, 1, None),
    ] {
        let mut journal = Journal::new();
        journal.quote(199, 201).bet(MAKER, 2, 200, cover);
        bets.iter().for_each(|&(backer, layer)| _ = journal.bet(backer, layer, 300, stake));
        let alerts = journal.alerts(Rule::Dumping);
        let names = |givers: &Vec<u64>| alerts[0].hold && givers.iter().all(|giver| alerts[0].related.contains(giver));
        assert!(alerts.len() == usize::from(expected.is_some()) && expected.iter().all(names), "{bets:?} {alerts:?}");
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
        /// Further orders of the account, each time.
        others: u32,
    }
    let base = Spoof {
        times: 3,
        size: 3_000,
        price: 194,
        backs: true,
        life: 15 * SECOND,
        cancelled: 2_700,
        pause: 11 * HOUR,
        others: 9,
    };
    for (spoof, expected) in [
        (base, true),
        (Spoof { times: 2, ..base }, false),
        (Spoof { size: 2_999, ..base }, false),
        (Spoof { price: 193, ..base }, false),
        (Spoof { backs: false, ..base }, false),
        (Spoof { life: 15 * SECOND + 1, ..base }, false),
        (Spoof { cancelled: 2_699, ..base }, false),
        (Spoof { others: 10, ..base }, false),
        (Spoof { pause: 12 * HOUR, ..base }, false),
    ] {
        let mut journal = Journal::new();
        for _ in 0..spoof.times {
            (0..spoof.others).for_each(|_| _ = journal.place(1, "LAY", 101, 1_000));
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
    journal.wait(MINUTE).bet(8, MAKER, 199, 500).wait(MINUTE);
    journal
}

/// Account 1 backs at 1.99, and `delay` later the runner trades at `price`. A second after that it is back.
fn bet_before_move(journal: &mut Journal, delay: u64, price: u32) {
    journal.bet(1, MAKER, 199, 500).wait(delay).bet(7, MAKER, price, 500);
    journal.wait(SECOND).bet(8, MAKER, 199, 500).wait(MINUTE).bet(8, MAKER, 199, 500).wait(MINUTE);
}

#[test]
fn four_bets_that_gain_three_points_at_a_rate_of_9_percent_score_12_and_three_do_not() {
    let market = tennis();
    // 1.87 is 3.2 points above 1.99, and 1.88 only 2.9. After a silence, the first price counts.
    for row @ (hits, delay, price, expected) in [
        (4, 4 * SECOND, 187, true),
        (4, 8 * SECOND, 187, true),
        (4, 5 * MINUTE, 187, true),
        (4, 5 * MINUTE + 1, 187, false),
        (4, 5 * SECOND, 187, false),
        (3, 4 * SECOND, 187, false),
        (4, 4 * SECOND, 188, false),
    ] {
        let mut journal = market.clone();
        (0..hits).for_each(|_| bet_before_move(&mut journal, delay, price));
        let alerts = journal.alerts(Rule::LateBetting);
        let found: Vec<_> = alerts.iter().map(|alert| (alert.subject, alert.hold, alert.leaves.len())).collect();
        assert_eq!(found, Vec::from_iter(expected.then_some((Subject::Account(1), true, 4))), "{row:?}");
    }
}

#[test]
fn misses_and_many_earlier_bets_lower_the_score_and_a_burst_counts_little() {
    let [mut missing, mut busy, mut burst] = [(); 3].map(|()| tennis());
    [187, 187, 199, 187, 187].into_iter().for_each(|price| bet_before_move(&mut missing, 4 * SECOND, price));
    [199; 30].into_iter().chain([187; 4]).for_each(|price| bet_before_move(&mut busy, 4 * SECOND, price));
    for mut journal in [missing, busy] {
        assert!(journal.suspects(Rule::LateBetting).is_empty());
        bet_before_move(&mut journal, 4 * SECOND, 187);
        assert_eq!(journal.suspects(Rule::LateBetting), [1]);
    }
    (0..7).for_each(|_| _ = burst.bet(1, MAKER, 199, 500).wait(SECOND));
    assert!(burst.bet(7, MAKER, 187, 500).wait(MINUTE).bet(7, MAKER, 187, 500).suspects(Rule::LateBetting).is_empty());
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
