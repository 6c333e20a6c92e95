//! `stakehold fake-provider`: the payment provider of `dev`, for a trial of another cluster.

use std::{io, path::PathBuf};

use clap::Args;
use hyper::Uri;

use crate::{
    cli::print,
    sys::{files, signals, text},
    tools::fake_provider::FakeProvider,
};

/// Serve a payment provider for play money, to try payments on a cluster from `init`.
///
/// It listens on loopback, so the nodes and the browser must be on this machine. Anyone there can pay a deposit with a
/// click. It prints the settings that the nodes need.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  stakehold fake-provider --dir ./provider --node http://127.0.0.1:8081")]
pub(crate) struct FakeProviderArgs {
    /// Directory for its books and secrets. The first start creates it.
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,
    /// Port to listen on. 0 picks a free one.
    #[arg(long, default_value_t = 7390)]
    port: u16,
    /// A node that gets its webhooks; may be repeated. Without one, the nodes find each change by polling.
    #[arg(long = "node", value_name = "URL", value_parser = origin)]
    nodes: Vec<String>,
    /// The cluster's ca.pem, if the nodes use TLS.
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
}

fn origin(text: &str) -> Result<String, String> {
    let url = text.trim().parse::<Uri>().unwrap_or_default();
    let origin = url.scheme_str().filter(|scheme| ["http", "https"].contains(scheme)).zip(url.authority());
    origin
        .map(|(scheme, host)| format!("{scheme}://{host}"))
        .ok_or_else(|| "expected a URL such as http://127.0.0.1:8081".into())
}

pub(crate) async fn run(FakeProviderArgs { dir, port, nodes, ca }: FakeProviderArgs) -> Result<(), String> {
    let leave = signals::leave().map_err(|error| format!("Signals cannot be handled: {error}."))?;
    let read =
        |path: PathBuf| std::fs::read(&path).map_err(|error| format!("{} cannot be read: {error}.", path.display()));
    let ca_pem = ca.map(read).transpose()?.map(|bytes| text::decode(&bytes));
    let failed = |error: io::Error| match error.kind() {
        io::ErrorKind::AddrInUse => format!("Port {port} is taken; choose another with --port."),
        _ => format!("The fake payment provider cannot use {}: {error}.", dir.display()),
    };
    let directory = files::make_dir(&dir).and_then(|()| std::path::absolute(&dir)).map_err(failed)?;
    let provider = FakeProvider::start_on(&directory, Some(port)).await.map_err(failed)?;
    provider.send_webhooks_to(nodes, ca_pem.as_deref()).map_err(|error| format!("--ca cannot be used: {error}."))?;
    print(format!(
        "The fake payment provider is running. Start each node with these settings:\n\n\
         STAKEHOLD_PAYMENTS_GENERIC_URL={}\nSTAKEHOLD_PAYMENTS_GENERIC_SECRETS_FILE={}",
        provider.url(),
        provider.secrets_file().display()
    ))?;
    leave.asked().await;
    Ok(())
}
