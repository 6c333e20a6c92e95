use std::{
    future::pending,
    path::Path,
    sync::atomic::{AtomicI64, Ordering},
};

use stakehold_actors::api::AuditView;
use tokio::sync::Notify;

use super::*;
use crate::tools::{
    bench::setup::set_up,
    model::Model,
    replay::{
        caller::Caller,
        report::Report,
        run::{Speed, run},
    },
};

async fn replay(exchange: Arc<PlayMoney>) -> Result<Report, ClientError> {
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("../samples/two-races");
    run(exchange, 1, &[sample], Speed::Max, Arc::default(), &|_, _| {}).await
}

async fn audit(model: &Model) -> AuditView {
    let Ok(Response::Audit(audit)) = model.call(Request::Audit).await else { panic!("no audit") };
    *audit
}

#[tokio::test(start_paused = true)]
async fn results_stand_and_only_the_houses_share_stays() {
    let model = Arc::new(Model::default());
    let money = PlayMoney::new(model.clone());
    replay(money.clone()).await.unwrap();
    let (summary, audit) = (money.withdraw().await, audit(&model).await);
    assert!(audit.commission > 0 && summary.to_string().contains("went to commission"), "{summary}");
    assert_eq!(summary.deposited - summary.withdrawn, audit.commission + audit.rounding);
    assert_eq!((audit.available, audit.margin, summary.markets_voided, summary.error), (0, 0, 0, None));
}

/// Executes one chosen request without answering it.
struct Stalling {
    model: Model,
    countdown: AtomicI64,
    stalled: Notify,
}

impl Exchange for Stalling {
    fn call(&self, request: Request) -> BoxFuture<'_, Result<Response, ClientError>> {
        Box::pin(async move {
            let answer = self.model.call(request).await;
            if self.countdown.fetch_sub(1, Ordering::Relaxed) == 0 {
                self.stalled.notify_one();
                pending::<()>().await;
            }
            answer
        })
    }

    fn feed(&self, market: MarketId) -> BoxFuture<'_, Result<Feed, ClientError>> {
        self.model.feed(market)
    }
}

#[tokio::test(start_paused = true)]
async fn a_run_can_be_dropped_during_any_request() {
    for at in (0..40).chain([100, 300]) {
        let cluster = Arc::new(Stalling { model: Model::default(), countdown: at.into(), stalled: Notify::new() });
        let money = PlayMoney::new(cluster.clone());
        tokio::select! {
            _ = replay(money.clone()) => panic!("request {at} has no answer"),
            () = cluster.stalled.notified() => {}
        }
        let (summary, audit) = (money.withdraw().await, audit(&cluster.model).await);
        assert_eq!((audit.available, audit.margin, cluster.model.unsettled()), (0, 0, 0), "{at}: {summary}");
        assert_eq!((summary.deposited - summary.withdrawn, summary.error), (audit.external, None), "{at}");
    }
}

#[tokio::test(start_paused = true)]
async fn money_and_markets_of_others_stay() {
    let model = Arc::new(Model::default());
    set_up(&*model, 8, 1, 2, 1, &|_, _| {}).await.unwrap();
    let before = audit(&model).await.available;
    let money = PlayMoney::new(model.clone());
    let account = set_up(&*money, 9, 1, 3, 2, &|_, _| {}).await.unwrap().account(1);
    model.call(Request::Deposit { account, amount: Minor(700), reference: reference("other") }).await.unwrap();
    let summary = money.withdraw().await;
    assert_eq!((audit(&model).await.available, model.unsettled()), (before + 700, 1));
    assert!(summary.to_string().contains("voided: 2. 7.00 came from others"), "{summary}");
}

#[tokio::test(start_paused = true)]
async fn an_existing_account_with_one_of_the_runs_numbers_is_not_used() {
    for bench in [false, true] {
        let model = Arc::new(Model::default());
        let account = if bench { AccountId(2) } else { Caller::new(model.clone(), 1).maker(0) };
        model.call(Request::CreateAccount { account, name: "customer".into() }).await.unwrap();
        model.call(Request::Deposit { account, amount: Minor(700), reference: reference("own") }).await.unwrap();
        let money = PlayMoney::new(model.clone());
        let error = match bench {
            true => set_up(&*money, 0, 1, 3, 1, &|_, _| {}).await.unwrap_err(),
            false => replay(money.clone()).await.unwrap_err(),
        };
        assert!(error.to_string().contains(&format!("Account {account} exists")), "{error}");
        assert!(money.withdraw().await.withdrawn > 0);
        let Ok(Response::Account(view)) = model.call(Request::GetAccount { account }).await else { panic!() };
        assert_eq!((view.available, audit(&model).await.available), (Minor(700), 700));
    }
}

#[tokio::test(start_paused = true)]
async fn an_unavailable_cluster_is_retried_and_then_reported() {
    for (every, complete) in [(3, true), (1, false)] {
        let model = Arc::new(Model::default());
        let money = PlayMoney::new(model.clone());
        set_up(&*money, 9, 1, 5, 2, &|_, _| {}).await.unwrap();
        model.trouble(every, ClientError::Api(ApiError::Unavailable));
        let summary = money.withdraw().await;
        assert_eq!(summary.withdrawn == summary.deposited, complete, "{summary}");
        assert_eq!(summary.to_string().contains("incomplete"), !complete, "{summary}");
    }
}

/// Shows 5.00 of each wallet as margin, or as money between cells, until a point in virtual time.
struct Lagging {
    model: Model,
    as_margin: bool,
    until: Instant,
}

impl Exchange for Lagging {
    fn call(&self, request: Request) -> BoxFuture<'_, Result<Response, ClientError>> {
        Box::pin(async move {
            let mut answer = self.model.call(request).await?;
            match &mut answer {
                _ if Instant::now() >= self.until => {}
                Response::Account(view) => {
                    view.available -= Minor(500);
                    view.in_markets = Minor(if self.as_margin { 500 } else { 0 });
                }
                Response::Audit(audit) if !self.as_margin => audit.in_flight = 500,
                _ => {}
            }
            Ok(answer)
        })
    }

    fn feed(&self, market: MarketId) -> BoxFuture<'_, Result<Feed, ClientError>> {
        self.model.feed(market)
    }
}

#[tokio::test(start_paused = true)]
async fn late_payouts_are_awaited_and_missing_ones_reported() {
    for (as_margin, seconds, left) in [(true, 30, 0), (false, 2, 0), (true, 600, 500)] {
        let until = Instant::now() + Duration::from_secs(seconds);
        let money = PlayMoney::new(Arc::new(Lagging { model: Model::default(), as_margin, until }));
        set_up(&*money, 9, 1, 1, 1, &|_, _| {}).await.unwrap();
        let summary = money.withdraw().await;
        assert_eq!((summary.deposited - summary.withdrawn, summary.error.is_some()), (left, left > 0), "{summary}");
    }
}
