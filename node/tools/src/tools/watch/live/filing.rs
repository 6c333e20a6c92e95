//! Sends alerts to `POST /v1/cases`. The call is idempotent, so it can be repeated on any node.

use std::time::Duration;

use bytes::Bytes;
use tokio::time::timeout;

use super::WatchError;
use crate::{
    client::{ClientError, HttpClient, cluster::is_transient, rest},
    protocol::endpoints::{Prepared, cases},
    tools::watch::Alert,
};

/// A frozen node must not hold up a hold for long.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

pub struct Filer<'a> {
    nodes: &'a [HttpClient],
    current: usize,
}

pub enum Outcome {
    /// The case is filed, or the cluster will never take it.
    Done,
    Retry,
}

enum Answer {
    Accepted,
    Refused(ClientError),
    Unavailable(ClientError),
}

impl<'a> Filer<'a> {
    pub fn new(nodes: &'a [HttpClient]) -> Self {
        Self { nodes, current: 0 }
    }

    /// Any token can open the event stream, but most see only a part of it. Those that read cases see all.
    pub async fn check_rights(&mut self) -> Result<(), WatchError> {
        for _ in self.nodes {
            if !matches!(self.send(cases::LIST.query("status", "open"), Bytes::new()).await?, Answer::Unavailable(_)) {
                break;
            }
        }
        Ok(())
    }

    pub async fn file(&mut self, alert: &Alert) -> Result<Outcome, WatchError> {
        let (rule, subject) = (alert.rule.name(), alert.subject.to_string());
        match self.send(cases::OPEN.at(()), alert.to_json().to_string().into()).await? {
            Answer::Accepted => tracing::info!(rule, subject, hold = alert.hold, "filed a case"),
            Answer::Refused(error) => tracing::error!(rule, subject, alert.summary, %error, "a case was refused"),
            Answer::Unavailable(error) => {
                tracing::warn!(rule, subject, %error, "a case is not filed yet; retrying");
                return Ok(Outcome::Retry);
            }
        }
        Ok(Outcome::Done)
    }

    /// Moves on to the next node if this one is unavailable.
    async fn send<B, A>(&mut self, request: Prepared<B, A>, body: Bytes) -> Result<Answer, WatchError> {
        let Prepared { method, path, .. } = request;
        let late = Err(ClientError::TimedOut { seconds: ANSWER_TIMEOUT.as_secs() });
        let sent = timeout(ANSWER_TIMEOUT, self.nodes[self.current].round_trip(method, &path, body)).await;
        let error = match sent.unwrap_or(late).map(|(status, body)| (status.as_u16(), body)) {
            Ok((200..300, _)) => return Ok(Answer::Accepted),
            Ok((401, body)) => return Err(rest::failure(401, &body).into()),
            Ok((403, _)) => {
                let needed = "The watcher needs a service key with the role `risk`, or the operator's token.";
                return Err(WatchError::Permanent(needed.into()));
            }
            Ok((status @ (408 | 429 | 500..), body)) => rest::failure(status, &body),
            Ok((status, body)) => return Ok(Answer::Refused(rest::failure(status, &body))),
            Err(error) if is_transient(&error) => error,
            Err(error) => return Err(error.into()),
        };
        self.current = (self.current + 1) % self.nodes.len();
        Ok(Answer::Unavailable(error))
    }
}
