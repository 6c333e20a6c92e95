//! `ctl service-keys`.

use clap::Subcommand;
use stakehold_actors::domain::types::{Minor, Role};

use super::{Output, Session, acts::Names, parse, show};
use crate::{
    client::ClientError,
    protocol::{
        endpoints,
        json::staff::{AddServiceKey, FeedHeartbeat},
    },
};

#[derive(Debug, Subcommand)]
pub enum ServiceKeysCommand {
    /// List the service keys.
    List,
    /// Make a key. It is shown only once.
    #[command(after_help = "Example:\n  stakehold ctl service-keys create scores --role trader --network 192.0.2.0/24")]
    Create {
        /// A label for the key.
        name: String,
        /// With commas: trader, odds, payments, support, risk or auditor.
        #[arg(long, required = true, value_delimiter = ',', value_parser = parse::role)]
        role: Vec<Role>,
        /// The addresses or networks that may use it, with commas. By default all may.
        #[arg(long, value_delimiter = ',')]
        network: Vec<String>,
        /// When it ends, such as 2030-06-01. By default it does not.
        #[arg(long, value_name = "TIME", value_parser = parse::bound)]
        expires: Option<u64>,
        /// What it may pay, or put at stake in markets, in 24 hours without approval. Defaults to the policy's thresholds.
        #[arg(long, value_name = "AMOUNT", value_parser = parse::amount)]
        daily_threshold: Option<Minor>,
    },
    /// Revoke a key.
    Revoke {
        /// Its number in the list.
        key: u64,
    },
    /// Arm or renew the heartbeat of the key in use. If it expires, the key's events in play are suspended.
    Heartbeat {
        /// The next heartbeat is due within this time. 0 disarms it.
        #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(..=86_400))]
        timeout: u64,
    },
}

pub async fn run(session: &Session<'_>, command: ServiceKeysCommand) -> Result<Output, ClientError> {
    match command {
        ServiceKeysCommand::List => list(session).await,
        ServiceKeysCommand::Create { name, role, network, expires, daily_threshold } => {
            let body = AddServiceKey { name, roles: role, networks: Some(network), expires, daily_threshold };
            let added = session.writer().send(endpoints::admin::ADD_SERVICE_KEY.with(&body)).await?;
            let wait = added.approval.map(|id| format!("\n\nIt works after approval {id}.")).unwrap_or_default();
            let text = format!("Service key {}, shown this once:\n  {}{wait}", added.key, added.token);
            Ok(Output::with_body(text, &added))
        }
        ServiceKeysCommand::Revoke { key } => {
            let done = session.writer().send(endpoints::admin::REVOKE_SERVICE_KEY.at(key)).await?;
            Ok(Output::with_body(format!("Revoked key {key}."), &done))
        }
        ServiceKeysCommand::Heartbeat { timeout } => {
            let body = FeedHeartbeat { timeout_ms: timeout * 1_000 };
            let report = session.writer().send(endpoints::admin::FEED_HEARTBEAT.with(&body)).await?;
            let state = if timeout == 0 { "disarmed".into() } else { format!("armed for {timeout} s") };
            let partly = if report.complete { "" } else { ", except in cells that did not answer" };
            let expiry = report.expired_at.map(|at| format!(" It last expired at {}.", show::time(at)));
            Ok(Output::with_body(format!("The heartbeat is {state}{partly}.{}", expiry.unwrap_or_default()), &report))
        }
    }
}

async fn list(session: &Session<'_>) -> Result<Output, ClientError> {
    let (found, names) = (session.client.send(endpoints::admin::SERVICE_KEYS).await?, Names::read(session).await);
    let mut table = show::table(
        &["Key", "Name", "Roles", "Maker", "Networks", "Daily threshold", "Expires"],
        &["Key", "Daily threshold"],
    );
    for key in &found.keys {
        table.add_row([
            key.key.to_string(),
            show::name(&key.name),
            show::words(&key.roles),
            key.maker.map(|maker| names.of(maker)).unwrap_or_default(),
            key.networks.join(", "),
            key.daily_threshold.map(|amount| amount.to_string()).unwrap_or_default(),
            if key.revoked { "revoked".into() } else { key.expires.map(show::time).unwrap_or_default() },
        ]);
    }
    Ok(Output::with_body(show::rows(&table, "service keys"), &found))
}
