//! The routes for the backup and for resuming.

use serde_json::json;

use super::{
    raw::{ask, request, send},
    served,
};
use crate::frontend::testing::{ADA_TOKEN, OPERATOR_TOKEN, backup::OLD_CLUSTER};

#[tokio::test]
async fn resuming_takes_the_operator_and_the_id_of_the_old_cluster() {
    let served = served().await;
    let resume = async |token, stopped: &str| {
        ask(served.address, "POST", "/v1/cluster/resume", token, &json!({"stopped": stopped}).to_string()).await
    };
    assert_eq!(resume(ADA_TOKEN, OLD_CLUSTER).await.status, 403);
    let wrong = resume(OPERATOR_TOKEN, "another").await;
    assert!(wrong.status == 400 && wrong.body.contains(OLD_CLUSTER), "{}", wrong.body);
    let as_typed = format!(" {} ", OLD_CLUSTER.to_uppercase());
    assert_eq!(resume(OPERATOR_TOKEN, &as_typed).await.json(), json!({"was_held": true}));
    assert_eq!(resume(OPERATOR_TOKEN, OLD_CLUSTER).await.json(), json!({"was_held": false}));
}

#[tokio::test]
async fn a_reported_point_is_in_the_status_and_the_metrics_until_it_is_forgotten() {
    let served = served().await;
    let call = async |method, path, body: &str| ask(served.address, method, path, OPERATOR_TOKEN, body).await;
    assert_eq!(call("POST", "/v1/cluster/backup", r#"{"restorable_at": 1800000000000}"#).await.status, 400);
    assert_eq!(call("POST", "/v1/cluster/backup", r#"{"restorable_at": 1700000000000}"#).await.status, 200);
    assert_eq!(call("GET", "/v1/cluster", "").await.json()["backup"]["restorable_at"], 1_700_000_000_000_u64);
    let metrics = send(served.address, &request("GET", "/metrics", None, "")).await.body;
    assert!(metrics.contains("stakehold_backup_age_seconds 1.5\n") && metrics.contains("stakehold_restore_held 1\n"));
    call("DELETE", "/v1/cluster/backup", "").await;
    assert!(call("GET", "/v1/cluster", "").await.json()["backup"].is_null());
    assert_eq!(ask(served.address, "POST", "/v1/cluster/backup/pull", ADA_TOKEN, "").await.status, 403);
}
