//! `ctl cluster set` and `ctl cluster moves`.

use std::time::Duration;

use clap::{ArgGroup, Args};
use stakehold_raft::topology::Survive;

use super::{
    text,
    wait::{Goal, Timeout, WaitArgs},
};
use crate::{
    cli::commands::ctl::{Output, Session, parse},
    client::{ClientError, members::MemberClient},
    protocol::json::{lenient, members::UpdatePlacementSettings},
};

/// Change how replicas are placed, and wait for the moves that follow.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("setting").required(true).multiple(true)))]
pub struct SetArgs {
    /// Replicas per Raft group: 1, 3 or 5.
    #[arg(long, value_name = "N", group = "setting")]
    replicas: Option<u16>,
    /// The failure to survive. A region takes five replicas in three regions.
    #[arg(long, value_name = "zone|region", group = "setting", value_parser = survive)]
    survive: Option<Survive>,
    /// The region that holds the leaders. An empty value removes it.
    #[arg(long, value_name = "REGION", group = "setting")]
    primary_region: Option<String>,
    /// The silence after which a node's replicas are rebuilt elsewhere, from 5s to 7d.
    #[arg(long, value_name = "DURATION", group = "setting", value_parser = parse::duration)]
    absent_after: Option<Duration>,
    #[command(flatten)]
    wait: WaitArgs,
}

/// Show the Raft groups and the moves under way, or pause or resume moves.
#[derive(Debug, Args)]
pub struct MovesArgs {
    /// Begin no further move, not even a repair. Those under way still end.
    #[arg(long, conflicts_with = "resume")]
    pause: bool,
    /// Let moves begin again.
    #[arg(long)]
    resume: bool,
    /// Wait until nothing is left to move; with --pause, until no move is under way.
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    timeout: Timeout,
}

fn survive(text: &str) -> Result<Survive, String> {
    lenient::word(text).map_err(|error| error.to_string())
}

impl SetArgs {
    pub(in crate::cli::commands::ctl) async fn run(self, session: &Session<'_>) -> Result<Output, ClientError> {
        let Self { replicas, survive, primary_region, absent_after, wait } = self;
        let absent_after_s = absent_after.map(|time| time.as_secs());
        let client = MemberClient::new(session.targets)?;
        client.list().await?;
        session.writes().any = true;
        let settings = UpdatePlacementSettings { replicas, survive, primary_region, paused: None, absent_after_s };
        wait.follow(session, &client, client.configure(&settings).await?, Goal::Settled).await
    }
}

impl MovesArgs {
    pub(in crate::cli::commands::ctl) async fn run(self, session: &Session<'_>) -> Result<Output, ClientError> {
        let client = MemberClient::new(session.targets)?;
        let mut members = client.list().await?;
        if self.pause || self.resume {
            session.writes().any = true;
            members =
                client.configure(&UpdatePlacementSettings { paused: Some(self.pause), ..Default::default() }).await?;
        }
        if !self.wait {
            return Ok(Output::with_body(text::moves(&members), &members));
        }
        self.timeout.follow(session, &client, members, if self.pause { Goal::NoMoves } else { Goal::Settled }).await
    }
}
