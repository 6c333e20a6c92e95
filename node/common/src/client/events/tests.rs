//! The follower against nodes that send scripted responses.

use super::{scripted::*, *};

fn heartbeat(cursor: &str, stalled: &str) -> String {
    format!("event: heartbeat\nid: {cursor}\ndata: {{\"at\":1,\"stalled\":[{stalled}]}}\n\n")
}

fn problem(status: u16, code: &str) -> String {
    let body = serde_json::json!({"error": {"code": code, "message": "No.", "request_id": "1", "cursor": "c8"}});
    format!("HTTP/1.1 {status} Refused\r\n\r\n{body}")
}

#[tokio::test]
async fn it_resumes_from_the_last_complete_message_on_the_next_node() {
    let torn = stream(0, 1) + &heartbeat("c5", "") + "event: fill\nid: c6\ndata: {";
    let (first, mut of_first) = node(vec![stream(0, 0), problem(503, "UNAVAILABLE"), stream(5, 1)]).await;
    let (second, mut of_second) = node(vec![torn, "HTTP/1.1 502 Bad Gateway\r\n\r\n<html>".into()]).await;
    let query = Query { cursor: Some("NOW\n".into()), types: vec!["Fill".into(), " cut".into()], cells: vec![3] };
    let mut follower = Follower::new(&[first, second], &query).unwrap();
    assert_eq!(follower.connect().await, Ok(Origin { cluster: "ab".into(), cells: 4 }));
    for n in [1, 6] {
        let event = Event { cursor: format!("c{n}"), cell: 3, sequence: n, at: 9, kind: "fill".into(), json: json(n) };
        assert_eq!(follower.next().await, Ok(event));
    }
    for (paths, cursors) in [(&mut of_first, &["now", "c5", "c5"][..]), (&mut of_second, &["c0", "c5"])] {
        for cursor in cursors {
            let path = format!("/v1/events?heartbeat=true&types=fill,cut&cells=3&cursor={cursor}");
            assert_eq!(paths.try_recv(), Ok(path));
        }
    }
}

#[tokio::test]
async fn silence_is_a_transient_failure() {
    let (target, _) = node(vec![stream(0, 0) + THEN_SILENCE]).await;
    let mut follower = Follower::new(&[target], &Query::default()).unwrap();
    follower.connect().await.unwrap();
    tokio::time::pause();
    let error = follower.step().await.unwrap_err();
    assert!(error.is_transient() && error.to_string().contains("nothing came"), "{error}");
}

#[tokio::test]
async fn it_leaves_a_node_whose_cells_stay_stalled() {
    let (first, _) = node(vec![stream(0, 0) + &heartbeat("c0", "3").repeat(3) + "data: never read\n\n"]).await;
    let (second, _) = node(vec![stream(0, 1)]).await;
    assert_eq!(Follower::new(&[first, second], &Query::default()).unwrap().next().await.unwrap().sequence, 1);
}

#[tokio::test]
async fn permanent_errors_end_it() {
    let (code, oldest) = ("CURSOR_TRIMMED", Some("c8".into()));
    for (response, expected) in [
        (problem(410, code), FollowError::Cursor { code: code.into(), message: "No.".into(), oldest }),
        (problem(401, "UNAUTHORIZED"), ClientError::Unauthorized("No.".into()).into()),
    ] {
        let (target, _) = node(vec![stream(0, 0), response]).await;
        assert_eq!(Follower::new(&[target], &Query::default()).unwrap().next().await, Err(expected));
    }
}

#[tokio::test]
async fn a_cursor_cannot_change_the_query() {
    let targets = [node(Vec::new()).await.0];
    for cursor in ["", "a&cells=1", "a b", "\"a\""] {
        let error = Follower::new(&targets, &Query { cursor: Some(cursor.into()), ..Query::default() }).unwrap_err();
        assert!(error.to_string().starts_with("The cursor "), "{error}");
    }
}
