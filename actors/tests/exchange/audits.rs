//! Concurrent audits.

use futures::future::join_all;
use stakehold_actors::api::{Request, Response};

use crate::{account, support::Cluster};

#[tokio::test(start_paused = true)]
async fn more_audits_at_once_than_cells_remember_are_all_answered_and_none_with_old_books() {
    let cluster = Cluster::of(7, 4).await;
    for round in 1..=3 {
        account(&cluster, round, 1_000).await;
        for answer in join_all((0..70).map(|nth| cluster.call(1 + nth % 7, Request::Audit))).await {
            let Ok(Response::Audit(audit)) = answer else { panic!("{answer:?}") };
            assert_eq!((audit.sum, audit.available), (0, i128::from(round) * 1_000));
        }
    }
}
