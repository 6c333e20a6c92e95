//! A program written against the released interface: it names only public paths, and writes every struct out in full. It must
//! keep compiling and passing, unchanged.

use stakehold::{
    client::{
        LeaderClient,
        events::{Follower, Query},
    },
    tools::harness::Cluster,
};
use stakehold_actors::{
    api::{
        NewOrder, Request, Response,
        sportsbook::{BookRequest, BookResponse},
    },
    domain::{
        batch::{Batch, BatchOrder},
        cash_out::CashOut,
        events::Event,
        protection::{LimitKey, LimitKind, Period, ProtectionChange},
        sportsbook::HouseTerms,
        types::{AccountId, EventId, MarketDefinition, Minor, Persistence, Reference, RunnerId, Side},
    },
};

#[tokio::test]
async fn batches_cash_out_limits_and_events_work_as_released() {
    let cluster = Cluster::start_with_cells(crate::support::program(), 1, Some(2), &[]).await.unwrap();
    let target = cluster.target();
    for (n, client) in [(1, LeaderClient::http(&target).unwrap()), (2, LeaderClient::quic(&target).unwrap())] {
        let call = async |request| client.call(request).await.unwrap();
        let reference = |what: &str| Reference::new(&format!("{what}-{n}")).unwrap();
        let (backer, layer, event) = (AccountId(10 * n), AccountId(10 * n + 1), EventId(n));
        for account in [backer, layer] {
            call(Request::CreateAccount { account, name: "Released".into() }).await;
            call(Request::Deposit { account, amount: Minor(10_000), reference: reference("deposit") }).await;
        }
        let key = LimitKey { kind: LimitKind::Stake, period: Period::Month };
        let change = ProtectionChange::SetLimit { key, amount: Some(Minor(5_000)) };
        assert!(matches!(call(Request::Protect { account: backer, change }).await, Response::Protection(_)));

        let record = Event {
            event,
            name: "Final".into(),
            sport: None,
            competition: None,
            region: None,
            country: Some("GB".into()),
            timezone: None,
            venue: None,
            open_date: None,
        };
        call(Request::PutEvent { event: Box::new(record.clone()), reference: reference("event") }).await;
        assert_eq!(call(Request::GetEvent { event }).await, Response::Event(Box::new(record)));
        let definition =
            Box::new(MarketDefinition::win(event, "Final", [(1, "Home".into()), (2, String::from("Away"))]));
        let Response::Market(view) = call(Request::CreateMarket { definition, reference: reference("market") }).await
        else {
            panic!("no market")
        };
        let market = view.summary.market;
        call(Request::OpenMarket { market }).await;

        // The backer's bet at 3.00 can be hedged at 2.00, for a profit of 5.00.
        let bets = [(layer, Side::Lay, 300, 1_000), (backer, Side::Back, 300, 1_000), (layer, Side::Back, 200, 1_500)];
        for (account, side, price, size) in bets {
            let orders = vec![BatchOrder {
                order: NewOrder {
                    runner: RunnerId(1),
                    side,
                    price,
                    size: Minor(size),
                    persistence: Persistence::Lapse,
                    fill_or_kill: false,
                    min_fill: None,
                    post_only: false,
                },
                order_type: Default::default(),
                refs: Default::default(),
            }];
            let reference = reference(&format!("bet-{price}"));
            let batch = Batch { account, market, reference, nonce: 0, market_version: None, orders };
            assert!(matches!(call(Request::PlaceBatch(Box::new(batch))).await, Response::Batch(Ok(_))));
        }
        let (reference, min_value) = (reference("cash-out"), Some(Minor(500)));
        let cash_out =
            CashOut { account: backer, market, reference, share_bp: 10_000, min_value, market_version: None };
        assert!(matches!(call(Request::CashOut(Box::new(cash_out))).await, Response::CashedOut(_)));

        let terms = HouseTerms { bankroll: Minor(1_000), min_stake: Minor(100), max_return: Minor(10_000) };
        call(BookRequest::SetTerms(terms).into()).await;
        let Response::Sportsbook(house) = call(BookRequest::House.into()).await else { panic!("no house") };
        assert!(matches!(*house, BookResponse::House(..)));
    }

    let query = Query { cursor: Some("start".into()), types: vec!["fill".into()], cells: Vec::new() };
    let mut follower = Follower::new(&[target], &query).unwrap();
    for _ in 0..4 {
        assert_eq!(crate::support::in_time("a fill", follower.next()).await.unwrap().kind, "fill");
    }
}
