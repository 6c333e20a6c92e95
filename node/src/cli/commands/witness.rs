//! `stakehold witness`: cosigns the checkpoints of ledger logs.

use std::{net::SocketAddr, path::PathBuf};

use clap::Args;
use tokio::net::TcpListener;

use super::verify::parse_keys;
use crate::{
    cli::print,
    config::{Log, LogFormat},
    protocol::log::keys::{KeyKind, check_name},
    server::logging,
    sys::{signals, world::SystemEntropy},
    tools::log::{witness::Witness, witness_server},
};

/// Cosign a ledger log's checkpoints, and refuse any that rewrites its history.
///
/// A regulator or auditor runs this apart from the exchange. It sees only hashes and sizes. It speaks C2SP tlog-witness
/// over plain HTTP, and prints the entry that the exchange adds to its setting log.witnesses.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  stakehold witness --dir ./witness --name example.org/witness --key \"$(stakehold ctl log key)\"")]
pub(crate) struct WitnessArgs {
    /// Directory for the witness's key and the last checkpoints. The first start creates it.
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,
    /// The witness's name, such as example.org/witness. Needed on the first start.
    #[arg(long, value_parser = check_name)]
    name: Option<String>,
    /// Verifier key of a log to witness, or a file that holds it; may be repeated.
    #[arg(long = "key", value_name = "VKEY", required = true)]
    keys: Vec<String>,
    /// Address and port to listen on.
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:7380")]
    listen: SocketAddr,
}

pub(crate) async fn run(WitnessArgs { dir, name, keys, listen }: WitnessArgs) -> Result<(), String> {
    let logs = parse_keys("--key", &keys, KeyKind::Log)?;
    let unusable = |error| format!("The address {listen} cannot be used ({error}); choose another with --listen.");
    let listener = TcpListener::bind(listen).await.map_err(unusable)?;
    let witness = Witness::open(&dir, name.as_deref(), logs, &SystemEntropy)?;
    logging::start(&Log { format: LogFormat::Text, level: "stakehold=info".into() }).map_err(|e| e.to_string())?;
    let leave = signals::leave().map_err(|error| format!("Signals cannot be handled: {error}."))?;
    print(format_args!("{} http://{}", witness.key(), listener.local_addr().map_err(unusable)?))?;
    tokio::select! {
        () = witness_server::serve(listener, witness) => {}
        () = leave.asked() => {}
    }
    Ok(())
}
