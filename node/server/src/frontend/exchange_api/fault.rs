//! The errors of a whole operation, and their published forms in JSON-RPC and REST.

use hyper::StatusCode;
use serde::Serialize;
use serde_json::{Value, json};
use stakehold_actors::api::{ApiError, RequestId};

use crate::{
    frontend::service::{CallError, login::LoginError},
    protocol::problem::Problem,
};

/// The part of the API that an operation belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Service {
    Sports,
    Account,
    Heartbeat,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(super) enum Code {
    TooMuchData,
    InvalidInputData,
    InvalidSessionInformation,
    NoAppKey,
    NoSession,
    UnexpectedError,
    InvalidAppKey,
    TooManyRequests,
    ServiceBusy,
    TimeoutError,
    DuplicateAppName,
    RequestSizeExceedsLimit,
    // Errors of the protocol. Their exception says `INVALID_INPUT_DATA`, and carries the cause.
    NotJson,
    NotACall,
    UnknownMethod,
    BadParameter,
}

impl Code {
    /// The code that the service's exception has for this, and its number there.
    fn published(self, service: Service) -> (Self, u8) {
        let numbers = |sports, account| (self, if service == Service::Account { account } else { sports });
        match self {
            Self::TooMuchData if service != Service::Account => (self, 1),
            Self::RequestSizeExceedsLimit if service != Service::Account => (self, 14),
            Self::InvalidInputData => numbers(2, 1),
            Self::InvalidSessionInformation => numbers(3, 2),
            Self::NoAppKey => numbers(4, 11),
            Self::NoSession => numbers(5, 10),
            Self::UnexpectedError => numbers(6, 3),
            Self::InvalidAppKey => numbers(7, 4),
            Self::TooManyRequests => numbers(8, 14),
            Self::ServiceBusy => numbers(9, 5),
            Self::TimeoutError => numbers(10, 6),
            Self::DuplicateAppName => numbers(12, 7),
            Self::TooMuchData
            | Self::RequestSizeExceedsLimit
            | Self::NotJson
            | Self::NotACall
            | Self::UnknownMethod
            | Self::BadParameter => Self::InvalidInputData.published(service),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Fault {
    pub code: Code,
    pub details: String,
}

impl Fault {
    pub fn new(code: Code, details: impl Into<String>) -> Self {
        Self { code, details: details.into() }
    }

    pub fn invalid(details: impl Into<String>) -> Self {
        Self::new(Code::InvalidInputData, details)
    }

    /// The service's response is not of the type that the request has.
    pub fn unexpected() -> Self {
        Self::new(Code::UnexpectedError, "The exchange gave an unexpected response.")
    }

    /// The status in REST, and in the metrics.
    pub fn status(&self) -> StatusCode {
        match self.code {
            Code::UnknownMethod => StatusCode::NOT_FOUND,
            Code::UnexpectedError => StatusCode::INTERNAL_SERVER_ERROR,
            Code::ServiceBusy | Code::TimeoutError => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::BAD_REQUEST,
        }
    }

    /// The `error` member of a JSON-RPC response.
    pub fn rpc(&self, service: Service, request_id: u64) -> Value {
        let (code, message) = self.label(service);
        json!({"code": code, "message": message, "data": self.exception(service, request_id)})
    }

    pub fn rest(&self, service: Service, request_id: u64) -> Value {
        let party = if self.status().is_client_error() { "Client" } else { "Server" };
        json!({"faultcode": party, "faultstring": self.label(service).1, "detail": self.exception(service, request_id)})
    }

    fn label(&self, service: Service) -> (i32, String) {
        let (code, prefix, number) = match self.code {
            Code::NotJson => (-32700, "DSC", 8),
            Code::NotACall => (-32600, "DSC", 8),
            Code::UnknownMethod => (-32601, "DSC", 21),
            Code::BadParameter => (-32602, "DSC", 18),
            code => (-32099, if service == Service::Account { "AANGX" } else { "ANGX" }, code.published(service).1),
        };
        (code, format!("{prefix}-{number:04}"))
    }

    fn exception(&self, service: Service, request_id: u64) -> Value {
        let name = if service == Service::Account { "AccountAPINGException" } else { "APINGException" };
        let (id, (code, _)) = (RequestId(request_id).to_string(), self.code.published(service));
        json!({"exceptionname": name, name: {"requestUUID": id, "errorCode": code, "errorDetails": self.details}})
    }
}

impl From<ApiError> for Fault {
    fn from(error: ApiError) -> Self {
        let code = match error {
            ApiError::Refused(_) | ApiError::Invalid(_) => Code::InvalidInputData,
            // Operations name only the caller's own account, so the session must have ended.
            ApiError::Forbidden => return LoginError::InvalidSession.into(),
            ApiError::Busy { .. } | ApiError::Unavailable | ApiError::DiskFull { .. } | ApiError::Held => {
                Code::ServiceBusy
            }
            ApiError::Unknown => Code::TimeoutError,
            // No operation pays out or changes a credential that grants anything.
            ApiError::ApprovalRequired { .. } | ApiError::FreshLoginRequired => Code::UnexpectedError,
        };
        Self::new(code, error.to_string())
    }
}

impl From<CallError> for Fault {
    fn from(error: CallError) -> Self {
        match error {
            CallError::InvalidToken | CallError::InvalidTicket | CallError::RevokedToken | CallError::LoginDenied => {
                LoginError::InvalidSession.into()
            }
            CallError::RateLimited { .. } | CallError::TooManyFeeds { .. } | CallError::TooManyFailures => {
                Self::new(Code::TooManyRequests, error.to_string())
            }
            CallError::Api(error) => error.into(),
        }
    }
}

impl From<LoginError> for Fault {
    fn from(error: LoginError) -> Self {
        let code = match error {
            LoginError::Denied | LoginError::InvalidSession => Code::InvalidSessionInformation,
            LoginError::InvalidAppKey => Code::InvalidAppKey,
            LoginError::TooManyAttempts => Code::TooManyRequests,
            LoginError::Api(error) => return error.into(),
        };
        Self::new(code, error.to_string())
    }
}

/// A body that could not be read, or a response for which there is no memory.
impl From<Problem> for Fault {
    fn from(problem: Problem) -> Self {
        let code = match problem.status {
            StatusCode::PAYLOAD_TOO_LARGE => Code::RequestSizeExceedsLimit,
            StatusCode::SERVICE_UNAVAILABLE => Code::ServiceBusy,
            _ => Code::InvalidInputData,
        };
        Self::new(code, problem.message)
    }
}
