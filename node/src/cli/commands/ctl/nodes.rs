//! `ctl nodes`. [`placement`] has `ctl cluster set` and `moves`, [`wait`] follows long operations, and [`text`] formats
//! the members.

pub(super) mod placement;
mod text;
mod wait;

use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand, value_parser};
use stakehold_raft::topology::{NodeRole, NodeState, TOKEN_USES_MAX};

use self::wait::{Goal, WaitArgs};
use super::{Output, Session, dev_nodes, parse, show};
use crate::{
    client::{ClientError, members::MemberClient},
    protocol::{
        endpoints,
        json::members::{Member, Members, NewJoinToken, UpdateMember},
    },
};

#[derive(Debug, Subcommand)]
pub enum NodesCommand {
    /// List the members, with their replicas and load.
    List,
    /// Print a token with which a new node joins. It is shown only once.
    #[command(after_help = "\
Example:
  stakehold ctl nodes token > join.token
  stakehold serve --config n4/node.toml --join-file join.token \\
    --listen-http 127.0.0.1:8084 --listen-quic 127.0.0.1:9084")]
    Token {
        /// Admit an edge, which holds no cell, instead of a storage node.
        #[arg(long)]
        edge: bool,
        /// Admit up to this many nodes instead of one; at most 1000.
        #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..=i64::from(TOKEN_USES_MAX)))]
        pool: Option<u16>,
        #[command(flatten)]
        life: TokenLife,
        /// Revoke all join tokens instead of creating one. Members are not affected.
        #[arg(long, conflicts_with_all = ["edge", "pool", "ttl"])]
        revoke_all: bool,
    },
    /// Have a node hand over its leadership, so that it can be stopped. It keeps its replicas.
    Drain {
        #[command(flatten)]
        node: NodeName,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Make a drained node active again, or cancel a decommission.
    Undrain {
        #[command(flatten)]
        node: NodeName,
    },
    /// Move a node's replicas away, and remove it for good. Its process then exits.
    Decommission {
        #[command(flatten)]
        node: NodeName,
        /// Only check that the node can leave, and show where its replicas would go.
        #[arg(long)]
        dry_run: bool,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Give each storage node its share of the cells, now and after every change. Bets continue meanwhile.
    Rebalance {
        /// Only show where the present groups would go.
        #[arg(long)]
        dry_run: bool,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Print a token for a node's successor. The node begins to leave when the successor joins.
    Replace {
        #[command(flatten)]
        node: NodeName,
        #[command(flatten)]
        life: TokenLife,
    },
    /// Change a node's zone, or the addresses that the cluster has for it.
    #[command(group(ArgGroup::new("change").required(true).multiple(true)))]
    Set {
        #[command(flatten)]
        node: NodeName,
        /// Its failure domain, as ZONE or REGION/ZONE. An empty value removes it.
        #[arg(long, group = "change")]
        zone: Option<String>,
        /// The address at which peers and QUIC clients reach it.
        #[arg(long, value_name = "HOST:PORT", group = "change")]
        quic: Option<String>,
        /// The URL of its HTTP API.
        #[arg(long, value_name = "URL", group = "change")]
        http: Option<String>,
        #[command(flatten)]
        wait: WaitArgs,
    },
}

#[derive(Debug, Args)]
pub struct NodeName {
    /// The node: its number, such as 4 or n4, or else its name.
    node: String,
}

#[derive(Debug, Args)]
pub struct TokenLife {
    /// How long the token is valid, such as 10m, 12h or 30d; at most 365 days. [default: 1h]
    #[arg(long, value_name = "DURATION", value_parser = parse::duration)]
    ttl: Option<Duration>,
}

pub(super) async fn run(session: &Session<'_>, command: NodesCommand) -> Result<Output, ClientError> {
    let client = MemberClient::new(session.targets)?;
    let members = client.list().await?;
    session.writes().any = !matches!(
        command,
        NodesCommand::List
            | NodesCommand::Decommission { dry_run: true, .. }
            | NodesCommand::Rebalance { dry_run: true, .. }
    );
    match command {
        NodesCommand::List => Ok(Output::with_body(text::nodes(&members), &members)),
        NodesCommand::Token { revoke_all: true, .. } => {
            Ok(Output::with_body("All join tokens are revoked.".into(), &client.revoke_tokens().await?))
        }
        NodesCommand::Token { edge, pool, life, .. } => {
            let role = Some(if edge { NodeRole::Edge } else { NodeRole::Storage });
            token(session, &client, NewJoinToken { role, uses: pool, ttl_s: life.seconds(), replaces: None }, "").await
        }
        NodesCommand::Replace { node, life } => {
            let old = node.find(&members)?;
            let terms =
                NewJoinToken { role: Some(old.role), uses: None, ttl_s: life.seconds(), replaces: Some(old.node) };
            token(session, &client, terms, &old.zone).await
        }
        NodesCommand::Drain { node, wait } => {
            let node = node.find(&members)?.node;
            wait.follow(
                session,
                &client,
                client.change_state(node, endpoints::members::DRAIN, false).await?,
                Goal::Drained(node),
            )
            .await
        }
        NodesCommand::Undrain { node } => {
            let node = node.find(&members)?.node;
            Ok(Output::with_body(
                format!("n{node} is active."),
                &client.change_state(node, endpoints::members::UNDRAIN, false).await?,
            ))
        }
        NodesCommand::Decommission { node, dry_run, wait } => {
            let node = node.find(&members)?.node;
            let changed = client.change_state(node, endpoints::members::DECOMMISSION, dry_run).await?;
            if dry_run {
                return Ok(Output::with_body(text::departure(&changed, node), &changed));
            }
            wait.follow(session, &client, changed, Goal::Removed(node)).await
        }
        NodesCommand::Rebalance { dry_run, wait } => {
            let silent = members.present().find(|node| node.role == NodeRole::Storage && !node.reachable);
            if let Some(Member { node, .. }) = silent.filter(|_| !members.balanced) {
                return Err(ClientError::Setup(format!("n{node} does not answer; start or decommission it first.")));
            }
            let changed = client.rebalance(dry_run).await?;
            if dry_run {
                return Ok(Output::with_body(text::preview(&changed), &changed));
            }
            wait.follow(session, &client, changed, Goal::Settled).await
        }
        NodesCommand::Set { node, zone, quic, http, wait } => {
            let (node, moves_replicas) = (node.find(&members)?.node, zone.is_some());
            let changed = client.update(node, &UpdateMember { zone, quic, http }).await?;
            if !moves_replicas {
                return Ok(Output::with_body(text::nodes(&changed), &changed));
            }
            wait.follow(session, &client, changed, Goal::Settled).await
        }
    }
}

/// The text is the token alone, so that it can be redirected to a join file.
async fn token(
    session: &Session<'_>,
    client: &MemberClient,
    terms: NewJoinToken,
    zone: &str,
) -> Result<Output, ClientError> {
    let issued = client.create_token(&terms).await?;
    session.note(&text::join_hint(&issued.terms, zone));
    Ok(Output::with_body(show::name(&issued.token), &issued))
}

impl TokenLife {
    fn seconds(&self) -> Option<u64> {
        self.ttl.map(|ttl| ttl.as_secs())
    }
}

impl NodeName {
    /// A number never means a name: a successor may be named after its predecessor's number.
    fn find<'a>(&self, members: &'a Members) -> Result<&'a Member, ClientError> {
        let given = self.node.trim();
        let mut found: Vec<&Member> = match dev_nodes::number(given) {
            Ok(number) => members.node(number).into_iter().collect(),
            Err(_) => members.nodes.iter().filter(|node| node.name == given).collect(),
        };
        if found.iter().any(|node| node.state != NodeState::Removed) {
            found.retain(|node| node.state != NodeState::Removed);
        }
        match found[..] {
            [node] => Ok(node),
            [] => Err(format!("The cluster has no node {given:?}; `stakehold ctl nodes list` shows its nodes.")),
            _ => {
                let numbers = text::list(found.iter().map(|node| node.node));
                Err(format!("Several nodes have the name {given:?}; give one of {numbers}."))
            }
        }
        .map_err(ClientError::Setup)
    }
}
