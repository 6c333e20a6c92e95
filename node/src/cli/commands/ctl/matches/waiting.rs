//! `ctl matches waiting` and `open-week`.

use serde_json::json;
use stakehold_actors::{
    api::{ApiError, Request},
    domain::{
        matches::{MatchAction, MatchCall},
        types::{EventId, Minor},
    },
};

use crate::{
    cli::commands::ctl::{Output, Session, acts::INCOMPLETE, show},
    client::ClientError,
    protocol::{
        endpoints,
        json::matches::{WaitCause, WaitingMatch, WaitingMatches},
    },
};

async fn read(session: &Session<'_>) -> Result<WaitingMatches, ClientError> {
    let waiting = session.client.send(endpoints::admin::WAITING_MATCHES).await?;
    if !waiting.complete {
        session.note(INCOMPLETE);
    }
    Ok(waiting)
}

fn text<'a>(rows: impl Iterator<Item = (&'a WaitingMatch, String)>) -> String {
    let mut table = show::table(&["Event", "Match", "Competition", "Start", "State"], &["Event"]);
    for (one, state) in rows {
        let (competition, start) = (one.competition.as_deref().map(show::name), one.start.map(show::time));
        table.add_row([
            one.event.to_string(),
            show::name(&one.name),
            show::maybe(competition),
            show::maybe(start),
            state,
        ]);
    }
    show::rows(&table, "matches")
}

pub(super) async fn list(session: &Session<'_>) -> Result<Output, ClientError> {
    let state = |one: &WaitingMatch| match one.cause {
        WaitCause::Moved => {
            let from = one.moved_from.map(|from| format!(" from {}", show::time(from))).unwrap_or_default();
            format!("moved{from}, with {} at stake", show::money(Minor(one.at_stake.unwrap_or(0))).content())
        }
        WaitCause::Unopened => "unopened".into(),
        WaitCause::Suspended => "suspended".into(),
    };
    let waiting = read(session).await?;
    Ok(Output::with_body(text(waiting.matches.iter().map(|one| (one, state(one)))), &waiting))
}

/// A suspension is a trader's to end, one match at a time.
pub(super) async fn open_week(session: &Session<'_>, competition: &str) -> Result<Output, ClientError> {
    let (WaitingMatches { matches: mut round, complete }, wanted) =
        (read(session).await?, competition.trim().to_lowercase());
    let is_named = |one: &WaitingMatch| one.competition.as_ref().is_some_and(|name| name.to_lowercase() == wanted);
    round.retain(|one| one.cause == WaitCause::Unopened && one.start.is_some() && is_named(one));
    if round.is_empty() {
        let hint = "No unopened match of this competition starts within a week; see `ctl matches waiting`.";
        return Err(ClientError::Setup(hint.into()));
    }
    let (mut opened, mut states) = (Vec::new(), Vec::new());
    for one in &round {
        let call = MatchCall { event: EventId(one.event), action: MatchAction::Open };
        states.push(match session.call(Request::Match(Box::new(call))).await {
            Ok(_) => {
                opened.push(one.event);
                "opened".to_owned()
            }
            Err(ClientError::Api(ApiError::Refused(refusal))) => refusal.sentence().into(),
            Err(error) => return Err(error),
        });
    }
    let output = Output::with_body(text(round.iter().zip(states)), &json!({"opened": opened}));
    Ok(Output { failed: opened.len() < round.len() || !complete, ..output })
}
