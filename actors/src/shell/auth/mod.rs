//! Tokens, and other changes to the meta cell's records.
//!
//! Invariant: a caller that holds only revoked tokens can neither obtain nor revoke a token.

mod lease;
pub mod rights;
pub mod ticket_key;

use std::{
    collections::VecDeque,
    pin::pin,
    sync::{Arc, Weak},
    time::Duration,
};

use stakehold_raft::{
    CellId,
    host::Group,
    meta::{MetaCommand, MetaOr, MetaVerdict, Record},
    plain, timer,
};
use tokio::sync::Mutex;

use self::lease::TokenLease;
use super::{
    failure::Failure,
    replica::ExchangeMachine,
    router::{
        RETRY_PAUSE, Router,
        budget::RetryBudget,
        rpc::{PeerRequest, PeerResponse},
    },
};
use crate::{
    api::{ApiError, Principal},
    domain::command::Verdict,
};

/// Namespace of the meta cell's records that map a token's hash to a [`Principal`].
pub const TOKENS: &str = "token";

pub struct Auth {
    router: Arc<Router>,
    pub lease: TokenLease,
    /// Held while proposing a change to the meta cell.
    proposal_lock: Mutex<()>,
}

impl Auth {
    pub fn start(router: Arc<Router>) -> Arc<Self> {
        let lease = TokenLease::new(router.world.clock.clone());
        let auth = Arc::new(Self { router, lease, proposal_lock: Mutex::default() });
        auth.router.host.run_vital(keep_token_lease(Arc::downgrade(&auth)));
        auth
    }

    /// The owner of the token with this hash, according to the local replica.
    pub fn principal(&self, token_hash: &[u8; 32]) -> Option<Principal> {
        let meta = self.router.host.cell(CellId::META)?;
        meta.read(|replica| {
            let meta = replica.machine().meta();
            let record = meta.record(TOKENS, token_hash)?;
            plain::read(&record.value).ok()
        })
    }

    pub async fn create_token(&self, principal: Principal, token_hash: [u8; 32]) -> Result<(), ApiError> {
        let value = postcard::to_vec(&principal).expect("plain data");
        let command = MetaCommand::Put { space: TOKENS.into(), key: token_hash.to_vec(), value, expect: None };
        self.change_meta(command).await.map(|_| ())
    }

    /// Records a token for a caller that authenticated with the token `by`, and checks that `by` was still valid then.
    pub async fn issue_token(&self, principal: Principal, token_hash: [u8; 32], by: [u8; 32]) -> Result<(), ApiError> {
        let good_until = self.router.default_deadline();
        self.create_token(principal, token_hash).await?;
        let is_still_valid = async {
            // Seeing the new token is not enough: a retry may have recorded it again after a revocation.
            while self.catch_up_with_meta(good_until).await.is_none() {
                timer::sleep(RETRY_PAUSE).await;
            }
            self.principal(&by).is_some()
        };
        match timer::timeout(self.router.time_until(good_until), pin!(is_still_valid)).await {
            Ok(true) => Ok(()),
            Ok(false) => Err(ApiError::Forbidden),
            Err(_) => Err(ApiError::Unknown),
        }
    }

    pub async fn revoke_tokens(&self, principal: Principal, but: Option<[u8; 32]>) -> Result<(), ApiError> {
        self.at_meta(PeerRequest::Revoke { principal, but }).await.map(|_| ())
    }

    pub async fn change_meta(&self, command: MetaCommand) -> Result<u64, ApiError> {
        self.at_meta(PeerRequest::Meta(command)).await
    }

    async fn at_meta(&self, request: PeerRequest) -> Result<u64, ApiError> {
        let good_until = self.router.default_deadline();
        // An earlier attempt may have taken effect, and may be the cause of a version conflict.
        let mut in_doubt = false;
        loop {
            let failure = match self.router.host.leader_of(CellId::META) {
                Some(node) if node == self.router.world.node => {
                    match self.router.with_deadline(good_until, pin!(self.serve_meta(&request))).await {
                        Ok(version) => return Ok(version),
                        Err(failure) => failure,
                    }
                }
                Some(node) => match self.router.request(node, &request, good_until).await {
                    Ok(PeerResponse::Meta(version)) => return Ok(version),
                    Ok(_) => Failure::Api(ApiError::Unavailable),
                    Err(failure) => failure,
                },
                None => Failure::NotLeader(None),
            };
            match failure {
                Failure::Api(ApiError::Unknown) => in_doubt = true,
                Failure::NotLeader(_) | Failure::WalletDown | Failure::Api(ApiError::Unavailable) => {}
                Failure::Api(_) if in_doubt => return Err(ApiError::Unknown),
                Failure::Api(error) => return Err(error),
            }
            if self.router.now_ms() >= good_until {
                return Err(if in_doubt { ApiError::Unknown } else { ApiError::Unavailable });
            }
            timer::sleep(RETRY_PAUSE).await;
        }
    }

    /// Serves `Meta`, `Revoke` and `MetaIndex` as the meta cell's leader.
    pub async fn serve_meta(&self, request: &PeerRequest) -> Result<u64, Failure> {
        let meta = self.router.host.cell(CellId::META).ok_or(Failure::NotLeader(None))?;
        match request {
            PeerRequest::Meta(command) => {
                let proposal = {
                    let _guard = self.proposal_lock.lock().await;
                    meta.propose(MetaOr::Meta(command.clone()))?
                };
                version(proposal.await?)
            }
            PeerRequest::Revoke { principal, but } => self.revoke_as_leader(meta, *principal, *but).await,
            PeerRequest::MetaIndex => {
                meta.read_index().await?;
                Ok(meta.status().applied)
            }
            other => unreachable!("not a request for the meta cell: {other:?}"),
        }
    }

    /// No proposal is in flight while the tokens are listed, and none is queued before their removal. Otherwise a thief
    /// issuing tokens in a loop would keep the last one, and two callers revoking each other would both succeed.
    async fn revoke_as_leader(
        &self,
        meta: &Group<ExchangeMachine>,
        principal: Principal,
        but: Option<[u8; 32]>,
    ) -> Result<u64, Failure> {
        let remove = |key| meta.propose(MetaOr::Meta(MetaCommand::Remove { space: TOKENS.into(), key }));
        let guard = self.proposal_lock.lock().await;
        // A no-op barrier: once it is applied, so is every earlier proposal.
        remove(Vec::new())?.await?;
        if but.is_some_and(|own| self.principal(&own).is_none()) {
            return Err(ApiError::Forbidden.into());
        }
        let is_revoked = |key: &[u8], record: &Record| {
            but.is_none_or(|but| *key != but) && plain::read(&record.value).ok() == Some(principal)
        };
        let tokens: Vec<Vec<u8>> = meta.read(|replica| {
            let tokens = replica.machine().meta().records(TOKENS);
            tokens.filter(|(key, record)| is_revoked(key, record)).map(|(key, _)| key.to_vec()).collect()
        });
        let revoked = tokens.len() as u64;
        // There may be more tokens than the cell's queue holds. If it is full, wait for the oldest removal.
        let mut removals = VecDeque::new();
        for key in tokens {
            loop {
                match remove(key.clone()) {
                    Ok(removal) => break removals.push_back(removal),
                    Err(error) => removals.pop_front().ok_or(error)?.await?,
                };
            }
        }
        drop(guard);
        for removal in removals {
            removal.await?;
        }
        Ok(revoked)
    }

    /// Whether the local replica of the meta cell is current. A leader that is only remembered from before a restart,
    /// or that has committed nothing yet, does not make it so.
    pub fn knows_tokens(&self) -> bool {
        let Some(meta) = self.router.host.cell(CellId::META) else { return false };
        let status = meta.status();
        let founded = meta.read(|replica| replica.machine().meta().founding().is_some());
        founded && meta.is_up_to_date() && status.applied >= status.committed
    }

    /// Waits for a token lease as long as a call would wait for a leader.
    pub async fn wait_for_token_lease(&self) -> Result<(), ApiError> {
        let mut budget = RetryBudget::new(&self.router, CellId::META);
        while !self.lease.is_valid() {
            if budget.is_exhausted() {
                return Err(ApiError::Unavailable);
            }
            timer::sleep(RETRY_PAUSE).await;
        }
        Ok(())
    }

    /// Waits until the local replica has every change that the meta cell has committed.
    pub async fn catch_up(&self) -> Result<(), ApiError> {
        let good_until = self.router.default_deadline();
        let caught_up = pin!(self.catch_up_with_meta(good_until));
        timer::timeout(self.router.time_until(good_until), caught_up).await.ok().flatten().ok_or(ApiError::Unavailable)
    }

    /// Makes one attempt, and returns whether it succeeded.
    async fn renew_token_lease(&self, lease: Duration) -> bool {
        let expiry = self.lease.expiry_after(lease);
        let renewed =
            matches!(timer::timeout(lease, pin!(self.catch_up_with_meta(expiry.wall_ms))).await, Ok(Some(())));
        if renewed {
            self.lease.extend(expiry);
            self.router.end_outage(CellId::META);
        }
        renewed
    }

    /// Waits until the local replica has applied the meta cell's current commit index. `None` if that index is
    /// unavailable.
    async fn catch_up_with_meta(&self, good_until: u64) -> Option<()> {
        let (meta, leader) = (self.router.host.live_cell(CellId::META)?, self.router.host.leader_of(CellId::META)?);
        if leader == self.router.world.node {
            return self.serve_meta(&PeerRequest::MetaIndex).await.ok().map(|_| ());
        }
        let response = pin!(self.router.request(leader, &PeerRequest::MetaIndex, good_until));
        let Ok(PeerResponse::Meta(index)) = self.router.while_leading(CellId::META, leader, response).await else {
            return None;
        };
        while meta.status().applied < index {
            timer::sleep(RETRY_PAUSE).await;
        }
        Some(())
    }
}

async fn keep_token_lease(auth: Weak<Auth>) {
    while let Some(auth) = auth.upgrade() {
        let config = auth.router.host.config();
        let lease = lease::duration(config.election.1);
        let pause = if auth.renew_token_lease(lease).await { lease / lease::RENEWALS } else { config.heartbeat };
        drop(auth);
        timer::sleep(pause).await;
    }
}

fn version(verdict: MetaOr<MetaVerdict, Verdict>) -> Result<u64, Failure> {
    match verdict {
        MetaOr::Meta(MetaVerdict::Done(version)) => Ok(version),
        MetaOr::Meta(MetaVerdict::Conflict(version)) => {
            Err(ApiError::Invalid(format!("the record has changed: its version is {version} now")).into())
        }
        MetaOr::Meta(MetaVerdict::Refused(message)) => Err(ApiError::Invalid(message).into()),
        MetaOr::Cell(_) => Err(Failure::Api(ApiError::Unavailable)),
    }
}
