//! What `ctl` reports when a command fails. The advice depends on what was sent: a read can be repeated as it is, and
//! a write with an unknown outcome only under its reference.

use serde::Serialize;
use stakehold_actors::{
    api::{ApiError, Principal, Request, Response},
    domain::types::Reference,
};

use super::{Session, show};
use crate::{
    client::ClientError,
    protocol::{
        diagnosis, endpoints,
        problem::{NEEDS_FACTOR, code_of},
    },
};

/// An error in the API's shape.
#[derive(Debug, Serialize)]
pub(super) struct Failure {
    code: String,
    message: String,
    #[serde(flatten)]
    retry: Option<Retry>,
    /// The oldest cursor, after a trimmed one.
    #[serde(skip_serializing_if = "Option::is_none")]
    cursor: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    approval: Option<u64>,
}

/// How to repeat a write so that it takes effect at most once.
#[derive(Debug, Serialize)]
pub(super) struct Retry {
    pub reference: Reference,
    pub command: String,
}

/// The writes that a command has sent so far.
#[derive(Debug, Default)]
pub(super) struct Writes {
    /// Includes calls that are not a [`Request`], such as issuing a token.
    pub any: bool,
    /// Whether one has succeeded, as the first of `markets create --open` may have.
    pub succeeded: bool,
    pub reference: Option<Reference>,
    last: Option<Request>,
}

impl Writes {
    pub fn record(&mut self, request: &Request) {
        self.any = true;
        self.reference = request.spec().reference.cloned().or(self.reference.take());
        self.last = Some(request.clone());
    }
}

impl Failure {
    /// The error's own code and message.
    pub fn plain(error: &ClientError) -> Self {
        let approval = match error {
            ClientError::Api(ApiError::ApprovalRequired { approval }) => Some(approval.0),
            _ => None,
        };
        Self { code: code(error), message: error.to_string(), retry: None, cursor: None, approval }
    }

    /// The event stream's refusal of a cursor.
    pub fn of_cursor(code: String, message: String, oldest: Option<String>) -> Self {
        Self { code, message, retry: None, cursor: oldest, approval: None }
    }

    /// The error with advice that fits what the session has sent.
    pub async fn diagnose(session: &Session<'_>, error: &ClientError) -> Self {
        if let Some(message) = refusal_message(session, error).await {
            return Self { message, ..Self::plain(error) };
        }
        if let (ClientError::Api(ApiError::Forbidden), Some(Principal::Staff { .. })) = (error, session.principal)
            && session.client.send(endpoints::sign_in::ME).await.is_ok_and(|me| me.needs_factor)
        {
            return Self { message: NEEDS_FACTOR.into(), ..Self::plain(error) };
        }
        let retry = session.retry();
        Self::advise(error, &session.writes(), retry)
    }

    /// `retry` is kept if the write may have taken effect or is worth repeating.
    pub fn advise(error: &ClientError, writes: &Writes, retry: Option<Retry>) -> Self {
        let (cause, is_unknown) = match error {
            ClientError::Api(ApiError::Unknown) => ("The cluster did not answer in time.".into(), true),
            ClientError::Lost { address, reason } => {
                (format!("The connection to {address} was lost ({reason})."), true)
            }
            ClientError::TimedOut { seconds } => (format!("No answer came within {seconds} s."), true),
            // Such as the 502 or 504 of a proxy that has forwarded the request.
            ClientError::Protocol(message) if writes.any => (message.clone(), true),
            ClientError::Api(ApiError::Unavailable) => ("A cell that this needs has no leader.".into(), false),
            // The retry gives the outcome.
            ClientError::Api(ApiError::ApprovalRequired { .. }) => return Self { retry, ..Self::plain(error) },
            ClientError::Api(
                ApiError::Refused(_)
                | ApiError::Invalid(_)
                | ApiError::Forbidden
                | ApiError::Busy { .. }
                | ApiError::DiskFull { .. }
                | ApiError::FreshLoginRequired
                | ApiError::Held,
            )
            | ClientError::Unauthorized(_)
            | ClientError::Unreachable { .. }
            | ClientError::Untrusted { .. }
            | ClientError::Protocol(_)
            | ClientError::Setup(_) => return Self { retry: retry.filter(|_| writes.succeeded), ..Self::plain(error) },
        };
        let advice = match (is_unknown && writes.any, &retry) {
            (true, Some(_)) => "The outcome is unknown.",
            (true, None) => "The outcome is unknown; check whether the command took effect before you repeat it.",
            (false, _) => "Try again.",
        };
        Self { message: format!("{cause} {advice}"), retry, ..Self::plain(error) }
    }

    pub fn text(&self) -> String {
        let message = show::name(&self.message);
        match (&self.retry, &self.cursor) {
            (Some(retry), _) => format!("{message}\n{}", retry.text()),
            (None, Some(cursor)) => format!("{message}\nThe oldest cursor is {}", show::name(cursor)),
            (None, None) => message,
        }
    }

    pub fn json(&self) -> String {
        serde_json::json!({"error": self}).to_string()
    }
}

impl Retry {
    pub fn text(&self) -> String {
        let Self { reference, command } = self;
        format!(
            "The reference is {reference}. \
             To retry without acting twice, run this in the same environment:\n  {command}"
        )
    }
}

async fn refusal_message(session: &Session<'_>, error: &ClientError) -> Option<String> {
    let ClientError::Api(ApiError::Refused(refusal)) = *error else { return None };
    let request = session.writes().last.clone()?;
    let market = diagnosis::market_to_read(&request, refusal)?;
    let Ok(Response::Market(view)) = session.call(Request::GetMarket { market }).await else { return None };
    diagnosis::message(&request, refusal, &view)
}

fn code(error: &ClientError) -> String {
    match error {
        ClientError::Api(ApiError::Refused(refusal)) => code_of(*refusal),
        ClientError::Api(ApiError::Invalid(_)) | ClientError::Setup(_) => "INVALID".into(),
        ClientError::Api(ApiError::Forbidden) => "FORBIDDEN".into(),
        ClientError::Api(ApiError::Busy { .. }) => "BUSY".into(),
        ClientError::Api(ApiError::DiskFull { .. }) => "DISK_FULL".into(),
        ClientError::Api(ApiError::Held) => "HELD".into(),
        ClientError::Api(ApiError::ApprovalRequired { .. }) => "APPROVAL_REQUIRED".into(),
        ClientError::Api(ApiError::FreshLoginRequired) => "FRESH_LOGIN_REQUIRED".into(),
        ClientError::Api(ApiError::Unavailable) | ClientError::Unreachable { .. } => "UNAVAILABLE".into(),
        ClientError::Api(ApiError::Unknown) | ClientError::Lost { .. } | ClientError::TimedOut { .. } => {
            "OUTCOME_UNKNOWN".into()
        }
        ClientError::Unauthorized(_) => "UNAUTHORIZED".into(),
        ClientError::Untrusted { .. } | ClientError::Protocol(_) => "PROTOCOL".into(),
    }
}
