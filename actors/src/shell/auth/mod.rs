//! The meta cell from an exchange's side: whose token is whose, and changes of its records through
//! whichever node leads it. For how long a node may go by what it knows is in [`token_lease`](super::token_lease).
//!
//! What must hold here: whoever holds only tokens that were revoked gets no other, and ends none.

use std::{collections::VecDeque, pin::pin, sync::Arc, time::Duration};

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
use crate::{
    api::{ApiError, Principal},
    domain::command::Verdict,
};

/// Name space of the meta cell's records that map a token's hash to a [`Principal`].
const TOKENS: &str = "token";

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
        self.change_meta(command).await.map(|_| ())
    }

    /// The same for somebody who has shown the token `by`. Only if this succeeds may he be told the new one: it was
    /// recorded while his own was good, and can be shown here at once.
    ///
    /// # Errors
    /// Forbidden when his token has ended meanwhile; Unknown when this node lags too far to tell.
    pub async fn issue_token(
        self: &Arc<Self>,
        principal: Principal,
        token_hash: [u8; 32],
        by: [u8; 32],
    ) -> Result<(), ApiError> {
        let good_until = self.usual_deadline();
        self.create_token(principal, token_hash).await?;
        let is_still_good = async {
            // To see the new token is not enough: a second try may have recorded it once more, behind a revocation.
            while !mistake!("token.second_try_brings_it_back") && self.catch_up_with_meta(good_until).await.is_none() {
                timer::sleep(RETRY).await;
            }
            // Only under the leader of an older program may it still be missing.
            while self.principal(&token_hash).is_none() && self.principal(&by).is_some() {
                self.breathe().await;
            }
            self.principal(&by).is_some() || mistake!("token.issued_to_a_revoked_one")
        };
        let left = Duration::from_millis(good_until.saturating_sub(self.world.clock.now_ms()));
        match timer::timeout(left, pin!(is_still_good)).await {
            Ok(true) => Ok(()),
            Ok(false) => Err(ApiError::Forbidden),
            Err(_) => Err(ApiError::Unknown),
        }
    }

    /// Ends all tokens of a principal but the one with this hash, which is that of whoever asks.
    ///
    /// # Errors
    /// Forbidden when that one has ended itself. Else as for [`change_meta`](Self::change_meta): then some may have ended.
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
                Failure::NotLeader(_) | Failure::WalletDown | Failure::Api(ApiError::Unavailable) => {}
                Failure::Api(_) if open => return Err(ApiError::Unknown),
                Failure::Api(error) => return Err(error),
            }
            if self.world.clock.now_ms() >= good_until {
                return Err(if open { ApiError::Unknown } else { ApiError::Unavailable });
            }
            timer::sleep(RETRY).await;
        }
    }

    /// Does what [`Ask::Meta`], [`Ask::Revoke`] or [`Ask::MetaIndex`] wants, if this node leads the meta cell.
    pub(super) async fn meta_here(&self, ask: &Ask) -> Result<u64, Failure> {
        let meta = self.host.cell(CellId::META).ok_or(Failure::NotLeader(None))?;
        match ask {
            Ask::Meta(command) => {
                let proposal = {
                    let _turn = self.meta_turn.lock().await;
                    meta.propose(MetaOr::Meta(command.clone())).map_err(failure)?
                };
                version(proposal.await.map_err(failure)?)
            }
            Ask::Revoke { principal, but } => self.revoke_here(meta, *principal, *but).await,
            Ask::MetaIndex => {
                if !mistake!("token.lease_without_quorum") {
                    meta.read_index().await.map_err(unreadable)?;
                }
                Ok(meta.status().applied)
            }
            other => unreachable!("the meta cell is not asked {other:?}"),
        }
    }

    /// Nothing is under way when the tokens are listed, and nothing gets in before their removal. A thief who has
    /// one token made after the other would keep the last, and two who end each other's would leave none.
    async fn revoke_here(
        &self,
        meta: &Group<ExchangeMachine>,
        principal: Principal,
        but: Option<[u8; 32]>,
    ) -> Result<u64, Failure> {
        let remove = |key| meta.propose(MetaOr::Meta(MetaCommand::Remove { space: TOKENS.into(), key }));
        let turn = self.meta_turn.lock().await;
        if !mistake!("token.under_way_outlives_revocation") {
            // Of no token: when this is applied, so is all that was proposed before.
            remove(Vec::new()).map_err(failure)?.await.map_err(failure)?;
        }
        if but.is_some_and(|own| self.principal(&own).is_none()) && !mistake!("token.revoked_one_revokes") {
            return Err(ApiError::Forbidden.into());
        }
        let ends = |key: &[u8], record: &Record| {
            but.is_none_or(|but| *key != but) && plain::read(&record.value).ok() == Some(principal)
        };
        let tokens: Vec<Vec<u8>> = meta.read(|replica| {
            let tokens = replica.machine().meta().records(TOKENS);
            tokens.filter(|(key, record)| ends(key, record)).map(|(key, _)| key.to_vec()).collect()
        });
        let ended = tokens.len() as u64;
        // A thief may have made more than the cell's queue holds: then the first have to be through before the next.
        let mut removals = VecDeque::new();
        for key in tokens {
            loop {
                match remove(key.clone()) {
                    Ok(removal) => break removals.push_back(removal),
                    Err(error) => removals.pop_front().ok_or_else(|| failure(error))?.await.map_err(failure)?,
                };
            }
        }
        drop(turn);
        for removal in removals {
            removal.await.map_err(failure)?;
        }
        Ok(ended)
    }
}

fn version(verdict: MetaOr<MetaVerdict, Verdict>) -> Result<u64, Failure> {
    match verdict {
        MetaOr::Meta(MetaVerdict::Done(version)) => Ok(version),
        MetaOr::Meta(MetaVerdict::Conflict(version)) => {
            Err(ApiError::Invalid(format!("the record has changed: its version is {version} now")).into())
        }
        MetaOr::Meta(MetaVerdict::Refused(sentence)) => Err(ApiError::Invalid(sentence).into()),
        MetaOr::Cell(_) => Err(Failure::Api(ApiError::Unavailable)),
    }
}
