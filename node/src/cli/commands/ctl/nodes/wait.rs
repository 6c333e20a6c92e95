//! Follows an operation that the cluster carries out by itself, and notes its progress.

use std::time::Duration;

use clap::Args;
use stakehold_raft::topology::NodeState;
use tokio::time::{sleep, timeout};

use super::text;
use crate::{
    cli::commands::ctl::{Output, Session, parse, show},
    client::{ClientError, cluster::is_transient, members::MemberClient},
    protocol::json::members::Members,
};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
const PAUSED: &str = "Moves are paused; the rest follows after `stakehold ctl cluster moves --resume`.";

#[derive(Debug, Args)]
pub struct WaitArgs {
    /// Return once the cluster has accepted the change, without waiting for its end.
    #[arg(long, conflicts_with = "timeout")]
    no_wait: bool,
    #[command(flatten)]
    timeout: Timeout,
}

#[derive(Debug, Args)]
pub struct Timeout {
    /// Stop waiting after this time, and exit with 1. Neither that nor Ctrl-C stops the operation.
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = parse::duration)]
    timeout: Duration,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Goal {
    Drained(u16),
    Removed(u16),
    Settled,
    NoMoves,
}

impl WaitArgs {
    /// `changed` is the answer to the change.
    pub(super) async fn follow(
        &self,
        session: &Session<'_>,
        client: &MemberClient,
        changed: Members,
        goal: Goal,
    ) -> Result<Output, ClientError> {
        if !self.no_wait {
            return self.timeout.follow(session, client, changed, goal).await;
        }
        let begun = || format!("The change has begun; `stakehold ctl {}` shows its progress.", goal.command());
        Ok(Output::with_body(goal.outcome(&changed).and_then(Result::ok).unwrap_or_else(begun), &changed))
    }
}

impl Timeout {
    pub(super) async fn follow(
        &self,
        session: &Session<'_>,
        client: &MemberClient,
        mut members: Members,
        goal: Goal,
    ) -> Result<Output, ClientError> {
        let outcome = timeout(self.timeout, poll(session, client, &mut members, goal)).await.unwrap_or_else(|_| {
            let (seconds, command) = (self.timeout.as_secs(), goal.command());
            Ok(Err(format!(
                "The operation has not ended within {seconds} s. It goes on; see `stakehold ctl {command}`."
            )))
        })?;
        Ok(match outcome {
            Ok(text) => Output::with_body(text, &members),
            Err(why) => {
                // The JSON has no place for the reason.
                session.note(&why);
                Output { failed: true, ..Output::with_body(text::moves(&members), &members) }
            }
        })
    }
}

/// Updates `members` until the goal has an outcome. Notes each line of progress when it first appears.
async fn poll(
    session: &Session<'_>,
    client: &MemberClient,
    members: &mut Members,
    goal: Goal,
) -> Result<Result<String, String>, ClientError> {
    let (mut noted, mut failure) = (Vec::new(), None);
    loop {
        if let Some(outcome) = goal.outcome(members) {
            return Ok(outcome);
        }
        let mut lines = vec!["Waiting. Interrupting this command does not stop the operation.".to_owned()];
        lines.extend(goal.progress(members));
        lines.extend(text::warnings(members).chain(failure.take()));
        lines.iter().filter(|line| !noted.contains(*line)).for_each(|line| session.note(line));
        noted = lines;
        sleep(POLL_INTERVAL).await;
        match client.list().await {
            Ok(newer) if newer.version >= members.version => *members = newer,
            Ok(_) => {}
            Err(error) if is_transient(&error) => failure = Some("No node answers; trying on.".into()),
            Err(error) => return Err(error),
        }
    }
}

impl Goal {
    /// `None` while waiting can still help. The error says why it cannot.
    fn outcome(self, members: &Members) -> Option<Result<String, String>> {
        let is_held = members.settings.paused && members.moves.is_empty();
        match self {
            Self::Drained(id) => {
                let Some(node) = members.node(id).filter(|node| node.state == NodeState::Drained) else {
                    return Some(Err(format!("n{id} is no longer drained: another command changed its state.")));
                };
                let mut groups = members.groups.iter().filter(|group| group.voters.contains(&id));
                (node.leads == 0 && groups.all(|group| group.leader.is_some()))
                    .then(|| Ok(format!("n{id} is drained: it leads no group, and can be stopped.")))
            }
            Self::Removed(id) => match members.node(id).filter(|node| node.state != NodeState::Removed) {
                None => Some(Ok(format!("n{id} is removed. Its process exits, and its directory can be deleted."))),
                Some(node) if node.state != NodeState::Leaving => {
                    Some(Err(format!("n{id} is no longer leaving: another command cancelled that.")))
                }
                Some(node) => (is_held && node.replicas > 0).then(|| Err(PAUSED.into())),
            },
            Self::Settled if members.settled => Some(Ok(text::moves(members))),
            Self::Settled => (is_held && members.steps_left > 0).then(|| Err(PAUSED.into())),
            Self::NoMoves => members.moves.is_empty().then(|| Ok(text::moves(members))),
        }
    }

    fn progress(self, members: &Members) -> Vec<String> {
        let of = |id| members.node(id).map_or((0, 0), |node| (node.leads, node.replicas));
        let summary = match self {
            Self::Drained(id) => return vec![format!("Groups that n{id} still leads: {}", of(id).0)],
            Self::Removed(id) => format!("Replicas left on n{id}: {}", of(id).1),
            Self::Settled => format!("Steps left: {}", members.steps_left),
            Self::NoMoves => format!("Moves under way: {}", members.moves.len()),
        };
        let moves = members.moves.iter().filter_map(|step| {
            Some(show::name(&format!("  {} ({}): {}", step.group, text::change(step), step.stage.as_ref()?)))
        });
        std::iter::once(summary).chain(moves).collect()
    }

    /// The command that shows the progress.
    fn command(self) -> &'static str {
        match self {
            Self::Drained(_) => "nodes list",
            Self::Removed(_) | Self::Settled | Self::NoMoves => "cluster moves",
        }
    }
}
