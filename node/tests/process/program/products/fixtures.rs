//! A season from its fixture list, and a match run by `ctl matches`.

use serde_json::{Value, json};

use super::{DEPOSIT, Market, start};
use crate::program::{
    markets::{ctl, ctl_command},
    user::{User, ctl_json, has},
};

#[tokio::test]
async fn an_import_applies_each_change_once_and_keeps_what_a_trader_corrected() {
    let (cluster, directory) = (start().await, tempfile::tempdir().unwrap());
    let file = directory.path().join("season.csv");
    let line = |flags: &str| format!("fixtures import {} --timezone Europe/London{flags}", file.display());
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

    let played = "2090-08-16,20:00,Ash,Elm,2,1,1,0\n2090-08-18,15:00,Oak,Yew,0,0,,\n";
    import(played, " --no-results", counts(0, 0));
    import(played, "", counts(2, 2));
    assert_eq!(market.available(1).await, DEPOSIT - 1_000);
    ctl(&cluster, &format!("results confirm --event {event}"));
    assert_eq!(market.available(1).await, DEPOSIT + 2_000);
    ctl(&cluster, &format!("matches score {event} --full-time 2-2"));
    let report = import(played, "", counts(2, 0));
    assert!(report["notes"][0]["note"].as_str().unwrap().contains("keeps its newer one"), "{report}");
    assert_eq!(market.available(1).await, DEPOSIT - 1_000);

    // Without its first row, the second meeting would settle the first.
    import("2090-09-01,15:00,Fir,Box,,,,\n2090-12-01,15:00,Fir,Box,,,,\n", "", counts(0, 2));
    for rows in
        ["2090-12-01,15:00,Fir,Box,0,4,0,1\n", "2090-08-20,15:00,Fir,Box,1,0,0,0\n2090-09-01,15:00,Fir,Box,,,,\n"]
    {
        std::fs::write(&file, format!("Date,Time,HomeTeam,AwayTeam,FTHG,FTAG,HTHG,HTAG\n{rows}")).unwrap();
        assert!(!ctl_command(&cluster, &line("")).output().unwrap().status.success());
    }
    import("2090-09-01,15:00,Fir,Box,,,,\n2090-12-01,15:00,Fir,Box,,,,\n", "", counts(0, 0));
    market.operator.wait_for("audit", json!({"sum": 0, "problems": []})).await;
}
