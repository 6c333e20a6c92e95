//! The rules about payments, logins, debt and traffic.

use serde_json::json;
use stakehold_actors::domain::customers::cases::Rule;
use stakehold_tools::tools::watch::{Detectors, Rates, Settings, Subject};

use super::journal::{DAY, HOUR, Journal, MINUTE, SECOND, WALLETS, assert_is_a_valid_case};

#[test]
fn velocity_reports_five_deposits_in_an_hour() {
    for (deposits, pause, expected) in [(5, 15 * MINUTE, true), (4, MINUTE, false), (5, 15 * MINUTE + 1, false)] {
        let mut journal = Journal::new();
        (0..deposits).for_each(|_| _ = journal.pay(1, 1_000).wait(pause));
        assert_eq!(journal.suspects(Rule::Velocity), Vec::from_iter(expected.then_some(1)), "{deposits} {pause}");
    }
}

#[test]
fn velocity_reports_money_that_passes_through_with_hardly_a_bet() {
    for row @ (paid_in, staked, pause, withdrawn, expected) in [
        (100_000, 9_999, DAY, 80_000, true),
        (99_999, 1, HOUR, 99_998, false),
        (100_000, 10_000, HOUR, 80_000, false),
        (100_000, 1, DAY + 10 * MINUTE, 80_000, false),
        (100_000, 1, HOUR, 79_999, false),
    ] {
        let mut journal = Journal::new();
        journal.pay(1, paid_in).bet(1, 2, 500, staked).wait(pause).pay(1, -withdrawn);
        let found: Vec<_> = journal.alerts(Rule::Velocity).iter().map(|alert| (alert.subject, alert.hold)).collect();
        assert_eq!(found, Vec::from_iter(expected.then_some((Subject::Account(1), false))), "{row:?}");
    }
}

#[test]
fn takeover_needs_a_new_network_new_credentials_and_most_of_the_money_within_two_hours() {
    for row @ (balance, new_network, change, pause, withdrawn, expected) in [
        (10_000, true, "CREDENTIALS", 2 * HOUR, 7_000, true),
        (10_000, false, "CREDENTIALS", MINUTE, 8_000, false),
        (10_000, true, "LOGIN", MINUTE, 8_000, false),
        (10_000, true, "CREDENTIALS", 2 * HOUR + 1, 8_000, false),
        (10_000, true, "CREDENTIALS", MINUTE, 6_999, false),
        (4_999, true, "CREDENTIALS", MINUTE, 4_999, false),
    ] {
        let mut journal = Journal::new();
        journal.open(1).pay(1, balance).wait(DAY).login(1, "LOGIN", new_network).login(1, change, false);
        journal.pay(1, -1_000).wait(pause).pay(1, 1_000 - withdrawn);
        let found: Vec<_> = journal.alerts(Rule::Takeover).iter().map(|alert| (alert.subject, alert.hold)).collect();
        assert_eq!(found, Vec::from_iter(expected.then_some((Subject::Account(1), true))), "{row:?}");
    }
}

#[test]
fn takeover_counts_bets_at_unfair_prices_in_another_cell_but_not_fair_ones() {
    let mut stolen = Journal::new();
    stolen.open(2).pay(2, 10_000).login(2, "LOGIN", true).login(2, "CREDENTIALS", false).wait(MINUTE);
    assert!(stolen.clone().quote(199, 201).bet(1, 2, 200, 10_000).suspects(Rule::Takeover).is_empty());
    let [alert] = &stolen.dump(4_000).alerts(Rule::Takeover)[..] else { panic!("one alert") };
    assert_eq!((alert.subject, &alert.related[..]), (Subject::Account(2), &[1][..]));
}

#[test]
fn debt_needs_a_non_runner_the_amount_and_holds_only_a_sole_counterparty_whichever_cell_comes_first() {
    for row @ (others, is_settled, owed, expected) in [
        (25_000, false, 20_000, Some(true)),
        (25_001, false, 20_000, Some(false)),
        (1, false, 19_999, None),
        (1, true, 20_000, None),
    ] {
        for wallet_is_ahead in [false, true] {
            let mut journal = Journal::new();
            journal.bet(2, 1, 300, 50_000).bet(3, 1, 300, 25_000).bet(4, 1, 300, others);
            journal.define(if is_settled { "CLOSED" } else { "SUSPENDED" }, false, ["ACTIVE", "ACTIVE", "REMOVED"]);
            let transit = json!({"kind": "transit", "from": 1, "to": 0});
            journal.post(1, transit.clone(), json!({"kind": "margin", "market": 1, "account": 1}), 30_000);
            journal.at = if wallet_is_ahead { journal.at - SECOND } else { journal.at + SECOND };
            journal.post(WALLETS, json!({"kind": "owed", "account": 1}), transit, owed);
            let found: Vec<_> =
                journal.alerts(Rule::Debt).into_iter().map(|a| (a.subject, a.related, a.hold)).collect();
            assert_eq!(found, Vec::from_iter(expected.map(|hold| (Subject::Account(2), vec![1], hold))), "{row:?}");
        }
    }
}

#[test]
fn traffic_must_stay_six_deviations_above_its_median_for_30_s() {
    let usual = |n: u64| Rates { requests: 90.0 + 10.0 * (n % 3) as f64, ..Rates::default() };
    for row @ (history, surge, samples, expected) in [
        (300, Rates { requests: 161.0, ..usual(1) }, 7, true),
        (300, Rates { requests: 160.0, ..usual(1) }, 7, false),
        (300, Rates { requests: 1e6, ..usual(1) }, 6, false),
        (300, Rates { refusals: 6.1, ..usual(1) }, 7, true),
        (300, Rates { failed_logins: 6.1, ..usual(1) }, 7, true),
        (300, Rates { failed_logins: 6.0, ..usual(1) }, 7, false),
        (59, Rates { requests: 1e6, ..usual(1) }, 7, false),
    ] {
        let (mut detectors, settings) = (Detectors::default(), Settings::default());
        let rates = (0..history).map(usual).chain(std::iter::repeat_n(surge, samples)).chain([usual(1), surge]);
        let sample = |(n, rates): (u64, Rates)| detectors.sample(&settings, 20_000 * DAY + n * 5 * SECOND, rates);
        let alerts: Vec<_> = (0..).zip(rates).flat_map(sample).inspect(assert_is_a_valid_case).collect();
        let found: Vec<_> = alerts.iter().map(|alert| (alert.rule, alert.subject, alert.hold)).collect();
        assert_eq!(found, Vec::from_iter(expected.then_some((Rule::Traffic, Subject::Cluster, false))), "{row:?}");
    }
}

#[test]
fn a_withdrawal_through_a_provider_counts_when_it_is_requested() {
    for (kind, alerts) in [("PAYOUT_REQUEST", 1), ("PAYOUT", 0)] {
        let mut journal = Journal::new();
        journal.pay(1, 100_000).wait(HOUR).payment(1, kind, 80_000);
        assert_eq!(journal.alerts(Rule::Velocity).len(), alerts, "{kind}");
    }
}
