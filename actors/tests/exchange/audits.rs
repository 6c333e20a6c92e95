//! Concurrent audits.

use futures::future::join_all;
use stakehold_actors::api::{Request, Response};

use crate::exchange::{account, support::Cluster};

#[tokio::test(start_paused = true)]
async fn concurrent_audits_beyond_the_retention_limit_all_return_current_totals() {
    let cluster = Cluster::of(7, 4).await;
    for round in 1..=3 {
        account(&cluster, round, 1_000).await;
        for answer in join_all((0..70).map(|nth| cluster.call(1 + nth % 7, Request::Audit))).await {
            let Ok(Response::Audit(audit)) = answer else { panic!("{answer:?}") };
            assert_eq!((audit.sum, audit.available), (0, i128::from(round) * 1_000));
        }
    }
}
