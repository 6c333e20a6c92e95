//! Two bots pass money to each other in a market that nobody else follows, so that the fraud watcher opens a case.
//!
//! It happens once per UTC day on which the demo starts. Every request has a fixed reference, so the scene can be
//! repeated from its beginning after an error or a restart.

use std::time::Duration;

use stakehold_actors::{
    api::{ApiError, CancelOrder, NewOrder, Request, Response, WhichOrder},
    domain::types::{
        AccountId, EventId, MarketDefinition, MarketId, MarketResult, MarketStatus, Minor, OrderId, Reference, Refusal,
        RunnerId, Side,
    },
};
use tokio::time::sleep;

use super::{COLLUDERS, Demo, MAKER, fixtures::EVENTS, tolerate};
use crate::{
    client::{ClientError, unexpected},
    protocol::json::markets::outright,
};

/// No series has this last digit.
const EVENT: EventId = EventId(EVENTS.start + 9);
const RUNNER: RunnerId = RunnerId(1);
const BEGINS_AFTER: Duration = Duration::from_secs(20);
const PAUSE: Duration = Duration::from_secs(1);
const DEPOSIT: Minor = Minor(150_000);
/// At a fair price of 2.00, this passes 300.00.
const DUMP: (u32, Minor) = (300, Minor(60_000));

pub async fn run(demo: &Demo) {
    let scene = Scene { demo, day: demo.clock.now_ms() / 86_400_000 };
    loop {
        sleep(BEGINS_AFTER).await;
        if tolerate(scene.play().await).is_some() {
            return;
        }
    }
}

struct Scene<'a> {
    demo: &'a Demo,
    day: u64,
}

impl Scene<'_> {
    async fn play(&self) -> Result<(), ClientError> {
        let exchange = &self.demo.exchange;
        let runners = [(RUNNER.0, "Marsh".into()), (2, "Teller".into())];
        let definition = Box::new(MarketDefinition::win(EVENT, "Marsh v Teller", runners));
        let market =
            match exchange.call(Request::CreateMarket { definition, reference: self.reference("market") }).await? {
                Response::Market(view) => view.summary.market,
                other => return Err(unexpected(&other)),
            };
        match self.demo.view(market).await?.summary.status {
            MarketStatus::Inactive => drop(exchange.call(Request::OpenMarket { market }).await?),
            MarketStatus::Open => {}
            MarketStatus::Suspended | MarketStatus::Closed => return Ok(()),
        }
        let [giver, receiver] = [self.fund(COLLUDERS[0]).await?, self.fund(COLLUDERS[1]).await?];
        // The maker's quotes show the fair price. The pair waits until they are gone.
        let quotes = self.place(MAKER, market, &[(Side::Lay, 198), (Side::Back, 202)], Minor(2_000)).await?;
        sleep(PAUSE).await;
        let orders = quotes.into_iter().map(|id| CancelOrder { which: WhichOrder::Id(id), reduction: None }).collect();
        exchange.call(Request::Cancel { account: MAKER, market, orders }).await?;
        self.place(giver, market, &[(Side::Lay, DUMP.0)], DUMP.1).await?;
        self.place(receiver, market, &[(Side::Back, DUMP.0)], DUMP.1).await?;
        sleep(PAUSE).await;
        let result = outright(&self.demo.view(market).await?, &[RUNNER]).unwrap_or(MarketResult::Void);
        exchange.call(Request::Settle { market, result, reference: self.reference("result") }).await.map(drop)
    }

    async fn fund(&self, (number, name): (u64, &str)) -> Result<AccountId, ClientError> {
        let (exchange, account) = (&self.demo.exchange, AccountId(number));
        match exchange.call(Request::CreateAccount { account, name: name.into() }).await {
            Ok(_) | Err(ClientError::Api(ApiError::Refused(Refusal::AccountExists))) => {}
            Err(error) => return Err(error),
        }
        exchange.call(Request::Deposit { account, amount: DEPOSIT, reference: self.reference("deposit") }).await?;
        Ok(account)
    }

    /// Returns the accepted orders.
    async fn place(
        &self,
        account: AccountId,
        market: MarketId,
        offers: &[(Side, u32)],
        size: Minor,
    ) -> Result<Vec<OrderId>, ClientError> {
        let orders = offers.iter().map(|&(side, price)| NewOrder::plain(RUNNER, side, price, size)).collect();
        match self
            .demo
            .exchange
            .call(Request::Place { account, market, reference: self.reference("bet"), orders })
            .await?
        {
            Response::Placed { reports, .. } => {
                Ok(reports.into_iter().filter_map(|report| Some(report.outcome.ok()?.order)).collect())
            }
            other => Err(unexpected(&other)),
        }
    }

    fn reference(&self, what: &str) -> Reference {
        Reference::new(&format!("dev-pair-{}-{what}", self.day)).expect("short ASCII")
    }
}
