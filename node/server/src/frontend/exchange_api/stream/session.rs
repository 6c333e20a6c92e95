//! Answers a connection's requests, and owns its login and subscriptions.

use std::{sync::Arc, time::Duration};

use stakehold_actors::{
    api::{ApiError, Principal},
    domain::types::AccountId,
};
use tokio::{
    io::AsyncBufRead,
    sync::mpsc,
    time::{Instant, sleep, timeout},
};
use tokio_util::task::AbortOnDropHandle;

use super::{
    lines::next_line,
    markets::{Markets, Mirrors},
    message::{Topic, line},
    orders::Orders,
    reads::Reader,
    request::{self, Credentials, Request, RequestId, Terms},
    status::{Code, Failure, Outcome, Status},
    subscription::{Source, Subscription},
};
use crate::frontend::{
    exchange_api::{state::State, wire::Money},
    service::{
        Api, CallError, RequestContext,
        limits::{Buckets, Share, Shares},
        login::LoginError,
    },
};

/// Authenticated connections per account and node.
const CONNECTIONS_MAX: usize = 32;
/// Requests per second, account and node, and their burst.
const REQUEST_RATE: u32 = 100;
const REQUEST_BURST: u32 = 1_000;
/// Requests that a subscription counts as.
const SUBSCRIPTION_COST: u32 = 10;
/// The time to prepare a first image, including any election.
const OPEN_TIME_MAX: Duration = Duration::from_secs(30);
const SESSION_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a stream continues while its session cannot be checked.
const UNCHECKED_MAX: Duration = Duration::from_secs(60);

/// What the stream connections of one node share.
pub struct Streams {
    mirrors: Mirrors,
    connections: Arc<Shares>,
    requests: Buckets,
}

impl Default for Streams {
    fn default() -> Self {
        let requests = Buckets::new(REQUEST_RATE, REQUEST_BURST);
        Self { mirrors: Mirrors::default(), connections: Shares::new(CONNECTIONS_MAX), requests }
    }
}

type Task = AbortOnDropHandle<()>;

struct Session<'a> {
    state: &'a State,
    connection_id: &'a str,
    outbox: &'a mpsc::Sender<Vec<u8>>,
    /// Where tasks report why they have ended.
    failures: mpsc::Sender<Failure>,
    login: Option<(AccountId, Share, Task)>,
    /// By [`Topic`].
    subscriptions: [Option<Task>; Topic::COUNT],
}

/// Serves requests, and returns the reason to close the connection.
pub async fn run(
    state: &State,
    connection_id: &str,
    input: &mut (impl AsyncBufRead + Unpin),
    outbox: &mpsc::Sender<Vec<u8>>,
) -> Failure {
    let (failures, mut failed) = mpsc::channel(1);
    let mut session = Session { state, connection_id, outbox, failures, login: None, subscriptions: [None, None] };
    tokio::select! {
        Err(failure) = session.serve(input) => failure,
        Some(failure) = failed.recv() => failure,
    }
}

impl Session<'_> {
    async fn serve(&mut self, input: &mut (impl AsyncBufRead + Unpin)) -> Result<!, Failure> {
        loop {
            let is_subscribed = self.subscriptions.iter().any(Option::is_some);
            let (id, request) = request::parse(&next_line(input, is_subscribed).await?)?;
            match self.handle(id.clone(), request).await.map_err(|failure| failure.of(&id)) {
                Err(failure) if failure.code == Code::SubscriptionLimitExceeded => {
                    self.answer(Outcome::Failure(failure)).await?;
                }
                outcome => outcome?,
            }
        }
    }

    async fn handle(&mut self, id: Option<RequestId>, request: Request) -> Result<(), Failure> {
        let State { api, answers, streams, .. } = self.state;
        let reader = |account| Reader { api: api.clone(), who: Principal::Account(account) };
        match request {
            Request::Authentication(credentials) => {
                let connections_available = Some(self.authenticate(credentials).await?);
                self.admit(1)?;
                self.answer(Outcome::Success { id, connections_available }).await
            }
            Request::Heartbeat => {
                self.admit(1)?;
                self.answer(Outcome::Success { id, connections_available: None }).await
            }
            Request::Markets(terms, filter, projection) => {
                let reader = reader(self.admit(SUBSCRIPTION_COST)?);
                let source = Markets::open(reader, streams.mirrors.clone(), *filter, projection, terms.resume.clone());
                self.subscribe(id, terms, source).await
            }
            Request::Orders(terms, filter) => {
                let account = self.admit(SUBSCRIPTION_COST)?;
                let source = Orders::open(reader(account), account, answers.clone(), filter, terms.resume.clone());
                self.subscribe(id, terms, source).await
            }
        }
    }

    /// Returns the number of further connections that the account may open. A repeat replaces the session.
    async fn authenticate(&mut self, credentials: Credentials) -> Result<usize, Failure> {
        let account = account_of(&self.state.api, &credentials).await?;
        let connections = &self.state.streams.connections;
        let share = match self.login.take() {
            Some((known, share, _)) if known == account => share,
            Some(_) => return Err(Code::NotAuthorized.because("This connection belongs to another account.")),
            None => connections.enter(account, 1).ok_or_else(|| {
                let message = format!("This account has {CONNECTIONS_MAX} connections to this node; close one first.");
                Code::MaxConnectionLimitExceeded.because(message)
            })?,
        };
        self.login = Some((account, share, self.spawn(session_end(self.state.api.clone(), credentials))));
        Ok(connections.available(account))
    }

    /// Requires a login, and charges its account.
    fn admit(&self, cost: u32) -> Result<AccountId, Failure> {
        let Some((account, ..)) = self.login else {
            return Err(
                Code::NotAuthorized.because("The connection is not authenticated; send `authentication` first.")
            );
        };
        match self.state.streams.requests.take(account, cost, self.state.api.clock.monotonic_ns() / 1_000_000) {
            Ok(()) => Ok(account),
            Err(ms) => Err(Code::TooManyRequests.because(format!("Too many requests; try again in {ms} ms."))),
        }
    }

    /// The previous subscription runs until the new one is ready, and sends nothing after the status.
    async fn subscribe<S: Source>(
        &mut self,
        id: Option<RequestId>,
        terms: Terms,
        source: impl Future<Output = Result<S, Failure>>,
    ) -> Result<(), Failure> {
        let source = timeout(OPEN_TIME_MAX, source).await.map_err(|_| ApiError::Unavailable)??;
        if let Some(previous) = self.subscriptions[S::TOPIC as usize].take() {
            previous.abort();
            let _ = previous.await;
        }
        self.answer(Outcome::Success { id: id.clone(), connections_available: None }).await?;
        let subscription = Subscription::new(self.state.api.clone(), id, terms, source);
        self.subscriptions[S::TOPIC as usize] = Some(self.spawn(subscription.run(self.outbox.clone())));
        Ok(())
    }

    async fn answer(&self, outcome: Outcome) -> Result<(), Failure> {
        let status = Status { outcome, connection_closed: false, connection_id: self.connection_id };
        self.outbox.send(line(&status)).await.map_err(|_| Failure::disconnected())
    }

    fn spawn(&self, task: impl Future<Output = Failure> + Send + 'static) -> Task {
        let failures = self.failures.clone();
        AbortOnDropHandle::new(tokio::spawn(async move { drop(failures.try_send(task.await)) }))
    }
}

async fn account_of(api: &Api, Credentials { app_key, session }: &Credentials) -> Result<AccountId, LoginError> {
    let mut context = RequestContext::from_session(api, Some(app_key), session, api.new_id()).await?;
    Money::use_decimals(api);
    // Without the lease, a node that is cut off would never learn of a logout.
    context.confirm_token().await.map_err(|error| match error {
        CallError::Api(error) if error != ApiError::Forbidden => LoginError::Api(error),
        _ => LoginError::InvalidSession,
    })?;
    match context.principal() {
        Principal::Account(account) => Ok(account),
        Principal::Operator | Principal::Staff { .. } => Err(LoginError::InvalidSession),
    }
}

/// Waits for an expiry, a logout or a revoked key.
async fn session_end(api: Arc<Api>, credentials: Credentials) -> Failure {
    let mut checked = Instant::now();
    loop {
        sleep(SESSION_CHECK_INTERVAL).await;
        match account_of(&api, &credentials).await {
            Ok(_) => checked = Instant::now(),
            Err(LoginError::Api(_) | LoginError::TooManyAttempts) if checked.elapsed() < UNCHECKED_MAX => {}
            Err(error) => return error.into(),
        }
    }
}
