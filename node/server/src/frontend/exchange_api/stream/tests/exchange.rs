//! A backend with one real cell. Reads, feeds and the journal lag by different times, and can be cut off.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use futures::{FutureExt as _, StreamExt as _, channel::mpsc, future::BoxFuture};
use stakehold_actors::{
    api::{
        ApiError, Call, Details, MarketDelta, NewOrder, OrdersPage, Principal, Request, Response,
        journal::{JournalError, JournalRead},
    },
    domain::{
        cell::Cell,
        command::{Command, Effect, Verdict},
        containers::paging::Paged,
        customers::{
            credentials::{Digest, Network, Session},
            keys::{Key, KeyKind},
            login::{LoginOutcome, LoginRequest, LoginView},
        },
        listing::{
            catalogue::Catalogue,
            options::{MarketOptions, NonRunners},
        },
        ordering::{
            batch::{Batch, BatchOrder},
            instruction::{Fund, Instruction},
            order_details::{OrderDetail, OrderRefs},
        },
        past::format,
        reads::bet_result::Selection,
        types::{
            AccountId, EventId, MarketDefinition, MarketId, MarketResult, Minor, OrderId, Reference, Refusal, RunnerId,
            Side,
        },
    },
};
use stakehold_raft::{
    CellId, Cells, Machine as _,
    journal::{Page, Read},
    replica::{self, Item, Origin, Outcome, Replica},
    seam::Clock as _,
};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::frontend::{
    exchange_api::state::State,
    service::{
        Api,
        backend::{Backend, ClusterInfo, Defined, Gauges, JournalSource, MarketFeed},
        limits::Limits,
    },
    testing::{Counting, ManualClock},
};

/// The client's account, and its counterparty.
pub const OWN: AccountId = AccountId(1);
pub const OTHER: AccountId = AccountId(2);
pub const APP_KEY: &str = "key";
pub const SESSION: &str = "sh_ses_1_secret";
pub const SESSION_MS: u64 = 1_000_000;

type Feed = (MarketId, mpsc::UnboundedSender<Defined<MarketDelta>>);

#[derive(Clone)]
pub struct Exchange {
    replica: Arc<Mutex<Replica<Cell>>>,
    feeds: Arc<Mutex<Vec<Feed>>>,
    is_down: Arc<AtomicBool>,
    counter: Arc<AtomicU64>,
    pub clock: Arc<ManualClock>,
}

impl Exchange {
    pub fn new() -> Self {
        let cell = Cell::with_settlement_step(CellId(0), Cells::new(1).unwrap(), 1).for_clients();
        let (feeds, is_down, counter, clock) = Default::default();
        let exchange = Self { replica: Arc::new(Replica::new(CellId(0), cell).into()), feeds, is_down, counter, clock };
        exchange.run(Command::Raise { format: format::NEWEST });
        for account in [OWN, OTHER] {
            exchange.run(Command::CreateAccount { account, name: "account".into() });
            exchange.run(Command::Deposit { account, amount: Minor::MAX_AMOUNT, reference: exchange.reference() });
        }
        exchange
    }

    /// A front end that shares nothing with earlier ones.
    pub fn node(&self) -> Arc<State> {
        let (backend, stop) = (Arc::new(self.clone()), CancellationToken::new());
        let api = Api::new(backend, self.clock.clone(), Arc::new(Counting::default()), Limits::default(), stop);
        Arc::new(State::new(api))
    }

    pub fn set_down(&self, is_down: bool) {
        self.is_down.store(is_down, Relaxed);
        self.feeds.lock().unwrap().retain(|_| !is_down);
    }

    pub fn cell<T>(&self, read: impl FnOnce(&Cell) -> T) -> T {
        read(self.replica.lock().unwrap().machine())
    }

    pub fn reference(&self) -> Reference {
        Reference::new(&self.counter.fetch_add(1, Relaxed).to_string()).unwrap()
    }

    pub fn run(&self, command: Command) -> Option<Verdict> {
        let verdict = self.commit(Item::Command(command));
        while self.cell(Cell::next_deadline).is_some_and(|due| due <= self.clock.now_ms() + 1) {
            self.commit(Item::Tick);
        }
        while self.cell(Cell::has_steps) {
            self.commit(Item::Command(Command::Step));
        }
        verdict
    }

    fn commit(&self, item: Item<Command>) -> Option<Verdict> {
        let stamp = self.clock.passed_ms.fetch_add(1, Relaxed) + 1;
        let batch = replica::Batch { stamp, origin: Origin::default(), acks: vec![], items: vec![item] };
        let (mut applied, mut definition) = (self.replica.lock().unwrap().apply(batch), None);
        for effect in applied.effects {
            match effect {
                Effect::Redefined(state) => definition = Some(Arc::from(state)),
                Effect::Market(delta) => {
                    let item = (MarketDelta::clone(&delta), definition.take());
                    let mut feeds = self.feeds.lock().unwrap();
                    feeds.retain(|(market, feed)| *market != delta.market || feed.unbounded_send(item.clone()).is_ok());
                }
                _ => {}
            }
        }
        if let Some(Outcome::Verdict(verdict)) = applied.outcomes.pop() { Some(verdict) } else { None }
    }

    /// An open market with runners 1 to 3.
    pub fn market(&self) -> MarketId {
        self.market_with(1, Catalogue::default())
    }

    pub fn market_with(&self, event: u64, catalogue: Catalogue) -> MarketId {
        let definition = MarketDefinition::win(EventId(event), "Race", (1..=3).map(|id| (id, format!("Runner {id}"))));
        let created = self.run(Command::CreateMarketWith {
            definition: definition.into(),
            options: MarketOptions { non_runners: None, catalogue: catalogue.into() },
            default_non_runners: NonRunners::Uncovered,
            reference: self.reference(),
        });
        let Some(Verdict::MarketCreated(market)) = created else { panic!("{created:?}") };
        self.run(Command::Open { market });
        market
    }

    pub fn submit(&self, instruction: Instruction) {
        let admission =
            self.cell(|cell| cell.admission(instruction.account(), instruction.market(), self.clock.now_ms() + 1));
        self.run(Command::Fund(Fund {
            instruction,
            admission: admission.unwrap(),
            attempt: 1,
            amount: Minor(1_000_000),
        }));
    }

    pub fn place(&self, account: AccountId, market: MarketId, reference: Reference, order: BatchOrder) {
        let batch = Batch { account, market, reference, nonce: 0, market_version: None, orders: vec![order] };
        self.submit(Instruction::Batch(Box::new(batch)));
    }

    /// On runner 1, where the client backs and its counterparty lays.
    pub fn bet(&self, market: MarketId, side: Side, price: u32, size: i64) {
        self.place(if side == Side::Back { OWN } else { OTHER }, market, self.reference(), limit(side, price, size));
    }

    pub fn remove(&self, market: MarketId, runner: u64) {
        self.run(Command::RemoveRunner {
            market,
            runner: RunnerId(runner),
            factor: 20_000,
            reference: self.reference(),
        });
        self.run(Command::Open { market });
    }

    pub fn void(&self, market: MarketId) {
        self.run(Command::Settle { market, result: MarketResult::Void, reference: self.reference() });
    }

    pub fn own_orders(&self, market: MarketId) -> Vec<OrderDetail> {
        self.cell(|cell| orders(cell, OWN, market, OrdersPage::ALL).items)
    }

    fn later<T: 'static>(
        &self,
        ms: u64,
        read: impl FnOnce(&Self) -> Result<T, ApiError> + Send + 'static,
    ) -> BoxFuture<'static, Result<T, ApiError>> {
        let this = self.clone();
        let read = move |()| if this.is_down.load(Relaxed) { Err(ApiError::Unavailable) } else { read(&this) };
        sleep(Duration::from_millis(ms)).map(read).boxed()
    }
}

pub fn limit(side: Side, price: u32, size: i64) -> BatchOrder {
    BatchOrder::limit(NewOrder::plain(RunnerId(1), side, price, Minor(size)), OrderRefs::default())
}

fn orders(cell: &Cell, account: AccountId, market: MarketId, page: OrdersPage) -> Paged<OrderDetail, OrderId> {
    let mut page = cell.markets().search_details(market, Selection::Page(page)).unwrap().page();
    page.items.retain(|order| order.account == account);
    page
}

fn answer(cell: &Cell, request: Request) -> Option<Response> {
    Some(match request {
        Request::GetAccount { account } => Response::Account(cell.account_view(account)?),
        Request::GetEvent { event } => Response::Event(cell.markets().event(event)?.into()),
        Request::GetMarketState { market } => Response::MarketState(cell.markets().market_state(market)?.into()),
        Request::Depth { market, depth, traded } => Response::Depth(cell.market(market)?.depth(depth, traded).into()),
        Request::StartingPrices { market } => Response::StartingPrices(cell.market(market)?.starting_prices()),
        Request::FindMarkets { filter, after, limit } => {
            Response::MarketRows(cell.markets().find_markets(&filter, after, limit))
        }
        Request::GetOrder { account, order } => {
            let mut all =
                cell.market_ids().flat_map(|market| orders(cell, account.unwrap(), market, OrdersPage::ALL).items);
            Response::OrderDetail(all.find(|detail| detail.order.order == order)?.into())
        }
        // Short pages, between which the orders can change.
        Request::MarketOrders { account, market, page } => {
            Response::OrderDetails(orders(cell, account?, market, OrdersPage { limit: 20, ..page }))
        }
        _ => unreachable!("the stream sends no {request:?}"),
    })
}

impl Backend for Exchange {
    fn call(&self, call: Call, _: &str) -> BoxFuture<'static, Result<(Response, Details), ApiError>> {
        self.later(3, |this| {
            let response =
                this.cell(|cell| answer(cell, call.request)).ok_or(ApiError::Refused(Refusal::UnknownMarket))?;
            Ok((response, Details::default()))
        })
    }

    fn feed(&self, market: MarketId) -> BoxFuture<'static, Result<MarketFeed, ApiError>> {
        self.later(1, move |this| {
            let (feed, deltas) = mpsc::unbounded();
            this.feeds.lock().unwrap().push((market, feed));
            let image =
                this.cell(|cell| (cell.book(market).unwrap(), cell.markets().market_state(market).map(Arc::new)));
            Ok(MarketFeed {
                image,
                deltas: deltas.then(|delta| sleep(Duration::from_millis(1)).map(|()| Ok(delta))).boxed(),
            })
        })
    }

    fn journal(&self) -> Option<Arc<dyn JournalSource>> {
        Some(Arc::new(self.clone()))
    }

    fn login(&self, _: LoginRequest) -> BoxFuture<'_, Result<LoginOutcome, ApiError>> {
        let [key, session] = [APP_KEY, SESSION].map(|secret| Digest::of(secret.as_bytes()));
        let keys =
            vec![Key { id: 1, kind: KeyKind::Application, name: "key".into(), created: 0, hash: key, grant: None }];
        let view = LoginView {
            keys,
            sessions: vec![Session {
                id: 1,
                hash: session,
                created: 0,
                expires: SESSION_MS,
                used: None,
                network: Network::V4(0),
            }],
            ..LoginView::default()
        };
        self.later(1, |_| Ok(LoginOutcome::View(view.into())))
    }

    fn principal(&self, _: &[u8; 32]) -> Option<Principal> {
        None
    }

    fn has_token_lease(&self) -> bool {
        true
    }

    fn wait_for_token_lease(&self) -> BoxFuture<'static, Result<(), ApiError>> {
        unreachable!()
    }

    fn issue_token(&self, _: Principal, _: [u8; 32], _: [u8; 32]) -> BoxFuture<'static, Result<(), ApiError>> {
        unreachable!()
    }

    fn revoke_tokens(&self, _: Principal, _: Option<[u8; 32]>) -> BoxFuture<'static, Result<(), ApiError>> {
        unreachable!()
    }

    fn ready(&self) -> Result<(), String> {
        Ok(())
    }

    fn live(&self) -> bool {
        true
    }

    fn gauges(&self) -> Gauges {
        Gauges::default()
    }
}

impl JournalSource for Exchange {
    fn cluster(&self) -> Option<ClusterInfo> {
        Some(ClusterInfo { id: "test".into(), cells: Cells::new(1).unwrap() })
    }

    fn read(&self, _: CellId, read: JournalRead) -> BoxFuture<'_, Result<Page, JournalError>> {
        let page = move |cell: &Cell| {
            let journal = cell.journal().unwrap();
            match read {
                JournalRead::Start => journal.read(journal.start(), 0),
                JournalRead::End => journal.read(journal.end(), 0),
                JournalRead::Check(after) => journal.read(after, 0),
                // Pages end within operations.
                JournalRead::After(after) => journal.read(after, 700),
            }
        };
        Box::pin(async move {
            match self.later(10, move |this| Ok(this.cell(page))).await.or(Err(JournalError::Unavailable))?? {
                Read::Page(page) => Ok(page),
                Read::Closed { .. } => unreachable!("no test fills a volume"),
            }
        })
    }
}
