//! Service keys, and the heartbeats of feeds.

use std::time::Duration;

use futures::future::join_all;
use stakehold_actors::{
    api::ApiError,
    domain::{
        command::AdminCommand,
        customers::{
            keys::{Grant, Key},
            login::Holder,
        },
        oversight::{AdminOutcome, AdminQuery, AdminRequest},
        staff::ServiceKey,
        types::{ApprovalId, HOME, Minor, Role, Roles, SERVICE_KEYS_MAX, StaffId},
    },
};

use super::{CallError, RequestContext, login::tokens};
use crate::protocol::bounds;

/// How long a heartbeat waits for a cell, unless half its timeout is shorter. A cell that is down must not keep the
/// feed from renewing the others.
const CELL_WAIT: Duration = Duration::from_secs(2);

fn invalid(message: impl ToString) -> CallError {
    ApiError::Invalid(message.to_string()).into()
}

impl RequestContext<'_> {
    pub async fn service_keys(&self) -> Result<Vec<ServiceKey>, CallError> {
        self.require_role(Roles::ALL)?;
        match self.api.read_admin(HOME, AdminQuery::ServiceKeys).await? {
            AdminOutcome::ServiceKeys(keys) => Ok(keys),
            _ => Err(ApiError::Unavailable.into()),
        }
    }

    /// The keys that have a threshold of their own.
    pub async fn key_thresholds(&self) -> Result<Vec<(StaffId, Minor)>, CallError> {
        self.require_role(Roles::ALL)?;
        if !self.api.is_upgraded() {
            return Ok(Vec::new());
        }
        match self.api.read_admin(HOME, AdminQuery::KeyThresholds).await? {
            AdminOutcome::KeyThresholds(all) => Ok(all),
            _ => Err(ApiError::Unavailable.into()),
        }
    }

    /// The key's number and text, and the approval that it waits for.
    pub async fn add_service_key(
        &mut self,
        name: &str,
        roles: Roles,
        grant: Grant,
        daily_threshold: Option<Minor>,
    ) -> Result<(StaffId, String, Option<ApprovalId>), CallError> {
        self.require_role(Roles::of(&[Role::Admin]))?;
        self.caller().require_fresh(self.api)?;
        Key::validate_name(name).and(grant.validate(self.api.clock.now_ms())).map_err(invalid)?;
        if roles == Roles::NONE || roles.has(Role::Admin) {
            return Err(invalid("`roles` must name at least one role, and a service key cannot be an admin."));
        }
        let known = self.service_keys().await?;
        if known.len() as u64 >= SERVICE_KEYS_MAX {
            return Err(invalid(format!("There can be {SERVICE_KEYS_MAX} service keys, including revoked ones.")));
        }
        // Drawn, because proposals that wait have numbers too.
        let is_free = |id: &StaffId| known.iter().all(|known| known.key != *id);
        let free: Vec<StaffId> = StaffId::keys_of(self.principal().actor()).filter(is_free).collect();
        let key = free[self.api.entropy.next_u64() as usize % free.len()];
        let (text, hash) = tokens::generate(tokens::API_KEY, Holder::Staff(key), &*self.api.entropy);
        let mut command = AdminCommand::AddServiceKey { key, name: name.trim().into(), roles, hash, grant };
        if self.api.is_upgraded() {
            command = AdminCommand::AddCountedKey(Box::new(command), daily_threshold);
        } else if daily_threshold.is_some() {
            return Err(invalid("`daily_threshold` needs format 13; upgrade every node."));
        }
        match self.administer(command).await {
            Err(CallError::Api(ApiError::ApprovalRequired { approval })) => Ok((key, text, Some(approval))),
            outcome => outcome.map(|()| (key, text, None)),
        }
    }

    /// Renews the caller's heartbeat in every cell. Returns its last expiry, and whether all cells have answered.
    pub async fn feed_heartbeat(&mut self, timeout_ms: u64) -> Result<(Option<u64>, bool), CallError> {
        let actor = self.principal().actor();
        self.require_role(Roles::of(&[Role::Trader]))?;
        actor.service_key().ok_or_else(|| invalid("Only a service key has a feed's heartbeat."))?;
        bounds::heartbeat(timeout_ms).map_err(invalid)?;
        self.confirm_token().await?;
        let wait = if timeout_ms == 0 { CELL_WAIT } else { CELL_WAIT.min(Duration::from_millis(timeout_ms / 2)) };
        let renew = async |cell| {
            let command = Box::new(AdminCommand::FeedHeartbeat { cell, timeout_ms });
            let answer = self.api.backend.admin(AdminRequest::Change { actor, reason: String::new(), command });
            match tokio::time::timeout(wait, answer).await {
                Ok(Ok(AdminOutcome::FeedHeartbeat(expired_at))) => Some(expired_at),
                _ => None,
            }
        };
        let answers = join_all(self.api.backend.cells().ok_or(ApiError::Unavailable)?.all().map(renew)).await;
        let expired_at = answers.iter().flatten().max().ok_or(ApiError::Unknown)?;
        Ok((*expired_at, answers.iter().all(Option::is_some)))
    }
}
