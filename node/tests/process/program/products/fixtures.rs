//! A season from its fixture list, and a match run by `ctl matches`.

use serde_json::{Value, json};
use stakehold_common::sys::world::SystemClock;
use stakehold_raft::seam::Clock as _;

use super::{DEPOSIT, Market, start};
use crate::program::{
    markets::{ctl, ctl_command},
    user::{User, ctl_json, has},
};

#[tokio::test]
async fn an_import_applies_each_change_once_and_keeps_what_a_trader_corrected() {
    let (cluster, directory) = (start().await, tempfile::tempdir().unwrap());
    let file = directory.path().join("season.csv");
    let line = |flags: &str| {
        format!("fixtures import {} --timezone Europe/London --open-within-days 36500{flags}", file.display())
    };
    let import = |rows: &str, flags: &str, expected: Value| {
        std::fs::write(&file, format!("Date,Time,HomeTeam,AwayTeam,FTHG,FTAG,HTHG,HTAG\n{rows}")).unwrap();
        let report = ctl_json(&cluster, &line(flags));
        assert!(has(&report, &expected), "{report}");
        report
    };
    let planned = "2090-08-16,20:00,Ash,Elm,,,,\n2090-08-17,,Oak,Yew,,,,\n";
    let counts = |settled, changed| json!({"events": 2, "markets": 22, "settled": settled, "changed": changed});
    import(planned, " --dry-run", counts(0, 2));
    let report = import(planned, "", counts(0, 2));
    import(planned, "", counts(0, 0));
    assert!(has(&report["notes"], &json!([{"note": "it has no time, so it cannot open"}])), "{report}");

    let operator = User::operator(&cluster);
    let event = operator.get("catalogue/events?text=Ash").await["events"][0]["event"].take();
    let id = operator.get(&format!("matches/{event}")).await["markets"][0]["market"].as_u64().unwrap();
    let market = Market { id, operator };
    market.bet(2, 1, "LAY", (1_000, 300)).await;
    market.bet(1, 1, "BACK", (1_000, 300)).await;
    ctl(&cluster, &format!("matches postpone {event}"));
    import(planned, "", counts(0, 0));
    ctl(&cluster, &format!("matches postpone {event} --to 2090-08-16T19:00Z"));
    import("2090-08-16,20:00,Ash,Elm,,,,\n2090-08-18,15:00,Oak,Yew,,,,\n", "", counts(0, 1));
    let statuses = |event: Value| ctl_json(&cluster, &format!("matches show {event}"))["markets"][0]["status"].take();
    assert_eq!([event.clone(), report["notes"][0]["event"].clone()].map(statuses), ["SUSPENDED", "OPEN"]);

    std::fs::write(&file, "Date,HomeTeam,AwayTeam,FTHG,FTAG\n2090-08-16,Ash,Elm,0,1\n2090-08-18,Oak,Yew,x,1\n")
        .unwrap();
    let refused = ctl_command(&cluster, &line("")).output().unwrap();
    assert!(String::from_utf8_lossy(&refused.stderr).contains("line 3") && !refused.status.success());

    let played = "2090-08-16,20:00,Ash,Elm,2,1,1,0\n2090-08-18,15:00,Oak,Yew,0,1,0,0\n";
    let goalless = "Date,Time,HomeTeam,AwayTeam,FTHG,FTAG\n2090-08-18,15:00,Oak,Yew,0,0\n";
    std::fs::write(&file, goalless).unwrap();
    assert!(!ctl_command(&cluster, &line("")).output().unwrap().status.success());
    import(played, " --no-results", counts(0, 0));
    import(played, "", counts(2, 2));
    assert_eq!(market.available(1).await, DEPOSIT - 1_000);
    ctl(&cluster, &format!("results confirm --event {event}"));
    assert_eq!(market.available(1).await, DEPOSIT + 2_000 - 40);
    ctl(&cluster, &format!("matches score {event} --full-time 2-2"));
    let report = import(played, "", counts(2, 0));
    assert!(report["notes"][0]["note"].as_str().unwrap().contains("keeps its newer one"), "{report}");
    assert_eq!(market.available(1).await, DEPOSIT - 1_000);
    import(played, " --overwrite", counts(2, 1));
    market.operator.wait_for("accounts/1", json!({"available": DEPOSIT + 1_960})).await;

    market.operator.wait_for("audit", json!({"sum": 0, "problems": []})).await;
}

fn day(later: i64) -> jiff::civil::Date {
    let now = jiff::Timestamp::from_millisecond(SystemClock::default().now_ms() as i64).unwrap();
    jiff::tz::TimeZone::UTC.to_datetime(now).date() + jiff::Span::new().days(later)
}

#[tokio::test]
async fn bets_stay_on_their_match_while_the_list_is_respelt_and_rearranged() {
    let (cluster, directory) = (start().await, tempfile::tempdir().unwrap());
    let file = directory.path().join("season.json");
    let import = |name: &str, rows: &[(i64, &str, &str, &str, Value)], flags: &str| {
        let rows = rows.iter().map(|(later, time, home, away, score)| {
            json!({"round": flags, "date": day(*later).to_string(), "time": time, "team1": home, "team2": away, "score": score})
        });
        std::fs::write(&file, json!({"name": name, "matches": Vec::from_iter(rows)}).to_string()).unwrap();
        let output = ctl_command(&cluster, &format!("fixtures import {} --timezone UTC --json{flags}", file.display()))
            .output()
            .unwrap();
        (serde_json::from_slice::<Value>(&output.stdout).unwrap(), output.status.success())
    };
    let waiting = || ctl_json(&cluster, "matches waiting")["matches"].take();
    let (none, won) = (|| Value::Null, || json!({"ht": [1, 0], "ft": [2, 0]}));
    let first = [
        (2, "15:00", "Ash", "Elm", none()),
        (3, "15:00", "Oak", "Yew", none()),
        (4, "15:00", "Fir", "Box", none()),
        (5, "", "Elm", "Oak", none()),
    ];
    let (report, _) = import("League", &first, "");
    assert!(has(&report, &json!({"events": 4, "unopened": 4, "commission_bp": [200]})), "{report}");
    assert_eq!((waiting().as_array().unwrap().len(), &waiting()[3]["start"]), (4, &Value::Null));
    import("League", &first, " --commission 5");
    let events = ctl_json(&cluster, "matches open-week league")["opened"].take();
    let state = |at: usize| ctl_json(&cluster, &format!("matches show {}", events[at]));
    let mut markets = Vec::new();
    for at in 0..3 {
        let market =
            Market { id: state(at)["markets"][0]["market"].as_u64().unwrap(), operator: User::operator(&cluster) };
        market.bet(2, 1, "LAY", (1_000 << at, 200)).await;
        market.bet(1, 1, "BACK", (1_000 << at, 200)).await;
        markets.push(market);
    }

    let (report, is_done) = import("The League", &first, "");
    assert!(
        !is_done && report["events"] == 0 && report["notes"][0]["note"].to_string().contains("--competition"),
        "{report}"
    );
    let second = [
        (2, "15:00", "FC Ash", "Elm", won()),
        (60, "", "Oak", "Yew", none()),
        (-90, "15:00", "Fir", "Box", won()),
        (6, "15:00", "Elm", "Oak", none()),
    ];
    let (report, is_done) = import("League", &second, " --open-within-days 1");
    assert!(!is_done && has(&report, &json!({"events": 3, "settled": 1})), "{report}");
    assert!(has(&state(0), &json!({"home": "Ash", "full_time": {"home": 2}})));
    assert_eq!([&state(1)["markets"][0]["shut"], &state(2)["markets"][0]["status"]], ["MATCH_MOVED", "SUSPENDED"]);
    assert!(
        has(&waiting(), &json!([{"cause": "SUSPENDED"}, {"cause": "UNOPENED"}, {"cause": "MOVED", "at_stake": 4_000}])),
        "{}",
        waiting()
    );

    ctl(&cluster, &format!("matches void {}", events[1]));
    ctl(&cluster, &format!("results confirm --event {}", events[0]));
    let (report, is_done) = import("League", &second, " --add-unpaired");
    assert!(is_done && has(&report, &json!({"events": 4, "changed": 2})), "{report}");
    let (report, is_done) = import("League", &second, "");
    assert!(is_done && has(&report, &json!({"events": 4, "changed": 0})), "{report}");
    assert_eq!((markets[0].available(1).await, &state(2)["full_time"]), (DEPOSIT + 950 - 4_000, &Value::Null));

    // A match that may have been played does not open with its round.
    import("League", &[(1, "15:00", "Elm", "Oak", won())], "");
    assert!(!ctl_command(&cluster, "matches open-week league").output().unwrap().status.success());
}
