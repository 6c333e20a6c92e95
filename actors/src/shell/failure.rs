//! The error of one attempt at a request. It is sent between nodes as postcard: append variants only.

use serde::{Deserialize, Serialize};
use stakehold_raft::{
    NodeId,
    host::{ProposeError, ReadError},
};

use crate::{api::ApiError, domain::types::Refusal};

/// The error for a full queue.
pub const BUSY: ApiError = ApiError::Busy { retry_after_ms: 20 };

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Failure {
    Api(ApiError),
    /// The attempt had no effect. Carries the leader, if known.
    NotLeader(Option<u16>),
    /// The attempt had no effect, because the wallet's cell has no leader to fund the order.
    WalletDown,
}

impl Failure {
    /// The attempt may have taken effect.
    pub const UNKNOWN: Self = Self::Api(ApiError::Unknown);
    /// The attempt had no effect.
    pub const UNAVAILABLE: Self = Self::Api(ApiError::Unavailable);

    pub fn not_leader(leader: Option<NodeId>) -> Self {
        Self::NotLeader(leader.map(|NodeId(node)| node))
    }

    /// The response to a request from a newer release. Peers compare the text, so it must not change.
    pub fn unsupported_request() -> Self {
        Self::Api(ApiError::Invalid("this node does not know that question".into()))
    }

    /// Becomes [`Self::UNKNOWN`] if part of the call, or an earlier attempt, may have taken effect.
    pub fn or_unknown_if(self, in_doubt: bool) -> Self {
        if in_doubt { Self::UNKNOWN } else { self }
    }

    /// The error that a client sees.
    pub fn into_api(self) -> ApiError {
        match self {
            Self::Api(error) => error,
            Self::NotLeader(_) | Self::WalletDown => ApiError::Unavailable,
        }
    }
}

impl From<ApiError> for Failure {
    fn from(error: ApiError) -> Self {
        Self::Api(error)
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self::Api(ApiError::Refused(refusal))
    }
}

impl From<ProposeError> for Failure {
    fn from(error: ProposeError) -> Self {
        match error {
            ProposeError::Busy(_) => Self::Api(BUSY),
            ProposeError::NotLeader { leader } => Self::not_leader(leader),
            ProposeError::Unknown => Self::UNKNOWN,
            ProposeError::Halted => Self::UNAVAILABLE,
        }
    }
}

impl From<ReadError> for Failure {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::NotLeader { leader } => Self::not_leader(leader),
            ReadError::NoQuorum | ReadError::Halted => Self::UNAVAILABLE,
        }
    }
}
