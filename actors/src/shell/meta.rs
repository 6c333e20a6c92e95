//! The meta cell from an exchange's side: whose token is whose, and changes of its records through
//! whichever node leads it.

use std::{pin::pin, sync::Arc, time::Duration};

use stakehold_raft::{
    CellId,
    host::Group,
    meta::{MetaCommand, MetaOr, MetaVerdict, Record},
    mistake, plain, timer,
};

use super::{
    desk::{ExchangeMachine, failure, unreadable},
    exchange::{Exchange, RETRY},
    patience::in_time,
    wire::{Answer, Ask, Failure},
};
use crate::api::{ApiError, Principal};

/// Name space of the meta cell's records that map a token's hash to a [`Principal`].
const TOKENS: &str = "token";

/// This node's replica follows the meta cell's leader more closely than this.
const KNOWN_SOON: Duration = Duration::from_secs(1);

impl Exchange {
    /// Who the token with this hash belongs to, as far as this node knows.
    pub fn principal(&self, token_hash: &[u8; 32]) -> Option<Principal> {
        let meta = self.host.cell(CellId::META)?;
        meta.read(|replica| {
            let meta = replica.machine().meta();
            let record = match meta.record(TOKENS, token_hash) {
                None if mistake!("token.unknown_is_the_first") => meta.records(TOKENS).next()?.1,
                record => record?,
            };
            plain::read(&record.value).ok()
        })
    }

    /// Remembers a token by its hash.
    ///
    /// # Errors
    /// When the meta cell has no leader within the usual deadline.
    pub async fn create_token(self: &Arc<Self>, principal: Principal, token_hash: [u8; 32]) -> Result<(), ApiError> {
        let value = postcard::to_stdvec(&principal).expect("plain data");
        let command = MetaCommand::Put { space: TOKENS.into(), key: token_hash.to_vec(), value, expect: None };
        self.change_meta(command).await?;
        // Whoever is given the token may show it here at once.
        let known = async {
            while self.principal(&token_hash).is_none() {
                self.breathe().await;
            }
        };
        let _ = timer::timeout(KNOWN_SOON, known).await;
        Ok(())
    }

    /// Ends all tokens of a principal but the one with this hash.
    ///
    /// # Errors
    /// As for [`change_meta`](Self::change_meta). Then some may have ended.
    pub async fn revoke_tokens(self: &Arc<Self>, principal: Principal, but: Option<[u8; 32]>) -> Result<(), ApiError> {
        self.at_meta(Ask::Revoke { principal, but }).await.map(|_| ())
    }

    /// Changes the meta cell, through whichever node leads it.
    ///
    /// # Errors
    /// What the meta cell says, that it has no leader within the usual deadline, or that the outcome is open.
    pub async fn change_meta(self: &Arc<Self>, command: MetaCommand) -> Result<u64, ApiError> {
        self.at_meta(Ask::Meta(command)).await
    }

    async fn at_meta(self: &Arc<Self>, ask: Ask) -> Result<u64, ApiError> {
        let good_until = self.usual_deadline();
        // What was asked before may have been carried out; a record that has changed may have changed by it.
        let mut open = false;
        loop {
            let failure = match self.host.leader_of(CellId::META) {
                Some(node) if node == self.world.node => {
                    match in_time(self.world.clock.now_ms(), good_until, pin!(self.meta_here(&ask))).await {
                        Ok(version) => return Ok(version),
                        Err(failure) => failure,
                    }
                }
                Some(node) => match self.ask(node, &ask, good_until).await {
                    Ok(Answer::Meta(version)) => return Ok(version),
                    Ok(Answer::Failed(failure)) => failure,
                    Ok(_) => Failure::Api(ApiError::Unavailable),
                    Err(failure) => failure,
                },
                None => Failure::NotLeader(None),
            };
            match failure {
                Failure::Api(ApiError::Unknown) => open = true,
                Failure::NotLeader(_) | Failure::Api(ApiError::Unavailable) => {}
                Failure::Api(_) if open => return Err(ApiError::Unknown),
                Failure::Api(error) => return Err(error),
            }
            if self.world.clock.now_ms() >= good_until {
                return Err(if open { ApiError::Unknown } else { ApiError::Unavailable });
            }
            timer::sleep(RETRY).await;
        }
    }

    /// Does what [`Ask::Meta`] or [`Ask::Revoke`] wants, if this node leads the meta cell.
    pub(super) async fn meta_here(&self, ask: &Ask) -> Result<u64, Failure> {
        let meta = self.host.cell(CellId::META).ok_or(Failure::NotLeader(None))?;
        match ask {
            Ask::Meta(command) => change(meta, command.clone()).await,
            Ask::Revoke { principal, but } => {
                meta.read_index().await.map_err(unreadable)?;
                let ends = |key: &[u8], record: &Record| {
                    but.is_none_or(|but| *key != but) && plain::read(&record.value).ok() == Some(*principal)
                };
                let tokens: Vec<Vec<u8>> = meta.read(|replica| {
                    let tokens = replica.machine().meta().records(TOKENS);
                    tokens.filter(|(key, record)| ends(key, record)).map(|(key, _)| key.to_vec()).collect()
                });
                // All are on their way before any is waited for: whoever asked may leave.
                let remove = |key: &Vec<u8>| {
                    meta.propose(MetaOr::Meta(MetaCommand::Remove { space: TOKENS.into(), key: key.clone() }))
                };
                let removals = tokens.iter().map(remove).collect::<Result<Vec<_>, _>>().map_err(failure)?;
                for removal in removals {
                    removal.await.map_err(failure)?;
                }
                Ok(tokens.len() as u64)
            }
            other => unreachable!("the meta cell is not asked {other:?}"),
        }
    }
}

async fn change(meta: &Group<ExchangeMachine>, command: MetaCommand) -> Result<u64, Failure> {
    match meta.propose(MetaOr::Meta(command)).map_err(failure)?.await.map_err(failure)? {
        MetaOr::Meta(MetaVerdict::Done(version)) => Ok(version),
        MetaOr::Meta(MetaVerdict::Conflict(version)) => {
            Err(ApiError::Invalid(format!("the record has changed: its version is {version} now")).into())
        }
        MetaOr::Meta(MetaVerdict::Refused(sentence)) => Err(ApiError::Invalid(sentence).into()),
        MetaOr::Cell(_) => Err(Failure::Api(ApiError::Unavailable)),
    }
}
