//! The `status` message that answers every request, and its published error codes.

use serde::Serialize;
use stakehold_actors::api::ApiError;

use super::request::RequestId;
use crate::{frontend::service::login::LoginError, protocol::events::EventsError};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Code {
    InvalidInput,
    InvalidRequest,
    Timeout,
    NoAppKey,
    InvalidAppKey,
    NoSession,
    InvalidSessionInformation,
    NotAuthorized,
    MaxConnectionLimitExceeded,
    TooManyRequests,
    SubscriptionLimitExceeded,
    InvalidClock,
    UnexpectedError,
    ConnectionFailed,
}

impl Code {
    pub fn because(self, message: impl Into<String>) -> Failure {
        Failure { id: None, code: self, message: message.into() }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Failure {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<RequestId>,
    #[serde(rename = "errorCode")]
    pub code: Code,
    #[serde(rename = "errorMessage")]
    pub message: String,
}

impl Failure {
    pub fn of(self, id: &Option<RequestId>) -> Self {
        Self { id: id.clone(), ..self }
    }

    pub fn disconnected() -> Self {
        Code::ConnectionFailed.because("The connection has ended.")
    }
}

impl From<ApiError> for Failure {
    fn from(error: ApiError) -> Self {
        Code::UnexpectedError.because(match error {
            ApiError::Unavailable | ApiError::Unknown => "This node cannot reach the cluster; connect again.".into(),
            other => other.to_string(),
        })
    }
}

impl From<LoginError> for Failure {
    fn from(error: LoginError) -> Self {
        match error {
            LoginError::Denied | LoginError::InvalidSession => {
                Code::InvalidSessionInformation.because("The session is unknown or has ended; log in again.")
            }
            LoginError::InvalidAppKey => Code::InvalidAppKey.because("This account has no such application key."),
            LoginError::TooManyAttempts => Code::TooManyRequests.because("Too many attempts; try again later."),
            LoginError::Api(error) => error.into(),
        }
    }
}

impl From<EventsError> for Failure {
    fn from(error: EventsError) -> Self {
        let cause = match error {
            EventsError::Api(error) => return error.into(),
            EventsError::NotUpgraded(_) => return Code::UnexpectedError.because(error.to_string()),
            EventsError::InvalidCursor => "is malformed or truncated",
            EventsError::Trimmed { .. } => "is older than the journal",
            EventsError::ForeignCluster => "belongs to another cluster",
            EventsError::Mismatch(_) => "lies in the future, or in a history that a restore has replaced",
        };
        Code::InvalidClock.because(format!("The clock {cause}; subscribe without `clk` and `initialClk`."))
    }
}

#[derive(Serialize)]
#[serde(tag = "op", rename = "status", rename_all = "camelCase")]
pub struct Status<'a> {
    #[serde(flatten)]
    pub outcome: Outcome,
    pub connection_closed: bool,
    pub connection_id: &'a str,
}

#[derive(Serialize)]
#[serde(tag = "statusCode", rename_all = "UPPERCASE", rename_all_fields = "camelCase")]
pub enum Outcome {
    Success {
        #[serde(skip_serializing_if = "Option::is_none")]
        id: Option<RequestId>,
        #[serde(skip_serializing_if = "Option::is_none")]
        connections_available: Option<usize>,
    },
    Failure(Failure),
}
