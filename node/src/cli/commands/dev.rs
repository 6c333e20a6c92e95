//! `stakehold dev`: a local cluster of three real nodes, with loopback QUIC and real files. It creates demo accounts
//! and markets, runs bots, the fraud watcher and a fake payment provider, and prints the command for a first bet.

mod addresses;
mod demo;
mod exchange_api;
mod nodes;
mod supervisor;
mod watcher;

use std::{
    io::IsTerminal as _,
    path::{Path, PathBuf},
    sync::Arc,
};

use clap::Args;

use self::exchange_api::Access;
use crate::{
    cli::print,
    client::{
        Client,
        cluster::Nodes,
        target::{DATA_DIR, DATA_VARIABLE, INFO_FILE, Info, KnownAccount},
    },
    server::logging,
    sys::{
        files, signals,
        world::{SystemClock, SystemEntropy},
    },
    tools::{
        demo::{Demo, FirstBet},
        fake_provider::FakeProvider,
    },
};

/// Start three nodes in one process, with demo markets to bet on.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  stakehold dev                               demo markets; a restart keeps the data
  stakehold dev --replay match.bz2            a recording instead of the demo markets
  stakehold dev --data /tmp/x --info x.json   another directory; addresses and tokens in x.json
  STAKEHOLD_CORS_ORIGINS='*' stakehold dev    let web pages call the API")]
pub struct DevArgs {
    /// Data directory of the cluster; created if missing.
    #[arg(long, value_name = "DIR", env = DATA_VARIABLE, default_value = DATA_DIR)]
    pub data: PathBuf,
    /// Also write addresses, tokens and accounts as JSON to this file, once ready.
    #[arg(long, value_name = "FILE")]
    pub info: Option<PathBuf>,
    /// Run a recording instead of the demo markets.
    #[arg(long, value_name = "FILE")]
    pub replay: Option<PathBuf>,
    /// Serve HTTP with TLS (QUIC always has it).
    #[arg(long)]
    pub tls: bool,
    /// HTTP port of the first node; the others use the next ports. 0 picks free ports.
    #[arg(long, default_value_t = 8081)]
    pub http_port: u16,
    /// QUIC (UDP) port of the first node; the others use the next ports. 0 picks free ports.
    #[arg(long, default_value_t = 9081)]
    pub quic_port: u16,
    /// Port of the first node's Betfair-compatible API. Defaults to 8441, or else to free ports, as with 0.
    #[arg(long, value_name = "PORT")]
    pub exchange_api_port: Option<u16>,
    /// Port of the first node's Betfair-compatible stream. Defaults to 9441, or else to free ports, as with 0.
    #[arg(long, value_name = "PORT")]
    pub exchange_stream_port: Option<u16>,
    /// Port of the fake payment provider. Defaults to the one that it had before, or else to a free one.
    #[arg(long, value_name = "PORT")]
    pub provider_port: Option<u16>,
    /// Cells of a new cluster: a power of two. The small default suits one machine.
    #[arg(long)]
    pub cells: Option<u16>,
    /// Log level: error, warn, info, debug, or a filter such as `stakehold=debug`.
    #[arg(long, default_value = "warn", env = "STAKEHOLD_LOG_LEVEL")]
    pub log_level: String,
}

// Not a doc comment, which clap would show instead of that of `DevArgs`.
#[derive(Debug, Args)]
pub(crate) struct DevCommand {
    #[command(flatten)]
    pub args: DevArgs,
    /// Raft groups of a new cluster. The default is one per node, and the limit one per cell.
    #[arg(long, value_name = "N")]
    pub groups: Option<u16>,
}

/// Runs until Ctrl-C.
///
/// # Errors
/// If start-up fails or a node stops on a fatal error.
pub(crate) fn run(args: &DevArgs, groups: Option<u16>) -> Result<(), String> {
    logging::start(&crate::config::Log { format: crate::config::LogFormat::Text, level: args.log_level.clone() })
        .map_err(|e| e.to_string())?;
    logging::queue_panics();
    crate::sys::world::on_runtime(async {
        let leave = signals::leave().map_err(|e| format!("Signals cannot be handled: {e}."))?;
        // Check the recording and ports before founding, so that a failed attempt leaves no cluster behind.
        if let Some(recording) = &args.replay {
            super::replay::check(recording)?;
        }
        let ports = nodes::choose_ports(args)?;
        let secrets = nodes::found_once(args, groups)?;
        let no_provider = |error| format!("The fake payment provider cannot use {}: {error}.", args.data.display());
        let directory = std::path::absolute(&args.data).map_err(no_provider)?;
        let provider = FakeProvider::start_on(&directory, args.provider_port).await.map_err(no_provider)?;
        let cluster = nodes::Running::start(args, &ports, &provider, &leave).await?;
        let target = cluster.target(&secrets, args)?;
        let urls = target.nodes.iter().map(|node| node.http.clone()).collect();
        provider.send_webhooks_to(urls, target.ca_pem.as_deref()).map_err(no_provider)?;
        let watcher = watcher::start(target, &args.data, leave.clone())?;
        let played = tokio::select! {
            biased;
            () = leave.clone().asked() => Ok(()),
            played = run_demo(args, &secrets, &cluster) => played,
        };
        // On an error the nodes are not drained: they stop with the process, as in a crash.
        played?;
        leave.asked().await;
        // An error means that its thread has panicked, which the log shows.
        let _ = watcher.await;
        cluster.end().await
    })
}

/// The contents of the info file.
#[derive(serde::Serialize)]
struct Published {
    #[serde(flatten)]
    info: Info,
    #[serde(skip_serializing_if = "Option::is_none")]
    exchange_api: Option<Access>,
}

/// Sets up the demo, publishes addresses and tokens, then runs the bots or the recording.
async fn run_demo(args: &DevArgs, secrets: &nodes::Secrets, cluster: &nodes::Running) -> Result<(), String> {
    let target = cluster.target(secrets, args)?;
    let client = Client::http(&target).map_err(|e| e.to_string())?;
    cluster.ready(&client, args).await?;
    if let Err(cause) = addresses::publish(&target).await {
        logging::print_error(&format!("The cluster has old addresses for these nodes, so a join may fail. {cause}"));
    }
    let accounts = demo::accounts(&client, &args.data).await?;
    // Everything else works without them.
    let exchange_api = Access::set_up(&client, &args.data, &cluster.exchange_ports)
        .await
        .inspect_err(|cause| logging::print_error(&format!("The Betfair-compatible API has no demo users. {cause}")))
        .ok();
    let info = Published { info: cluster.info(secrets, args, accounts.clone()), exchange_api };
    let text = serde_json::to_vec_pretty(&info).map_err(|e| e.to_string())?;
    let own = args.data.join(INFO_FILE);
    // Scripts take these files as the signal that they can bet.
    let write_info = || {
        [Some(&own), args.info.as_ref()].into_iter().flatten().try_for_each(|path| {
            files::replace(path, &text, files::SECRET)
                .map_err(|e| format!("{} cannot be written: {e}.", path.display()))
        })
    };
    if let Some(recording) = &args.replay {
        write_info()?;
        print(banner(args, &info, None))?;
        return demo::replay(recording, &target).await;
    }
    demo::bot_accounts(&client).await?;
    // Over HTTP a call to a stopped node fails at once, whereas QUIC would wait for a timeout.
    let exchange = Nodes::new(&target, false).map_err(|e| e.to_string())?;
    let demo = Demo { exchange, clock: Arc::new(SystemClock::default()), entropy: Arc::new(SystemEntropy) };
    let (first_bet, running) = demo.open().await.map_err(|e| e.to_string())?;
    write_info()?;
    print(banner(args, &info, first_bet.zip(accounts.first())))?;
    running.await;
    Ok(())
}

/// The start-up banner: links that sign in, addresses, tokens and the command for a first bet.
fn banner(args: &DevArgs, published: &Published, first: Option<(FirstBet, &KnownAccount)>) -> String {
    let Published { info, exchange_api } = published;
    let bold = |text: &str| {
        if std::io::stdout().is_terminal() { format!("\x1b[1m{text}\x1b[0m") } else { text.to_owned() }
    };
    let link = |label: &str, token: &str| format!("  {label:<8}  {}/console/#token={token}", info.http);
    let mut lines = vec![bold("Stakehold is running: three nodes, one exchange."), String::new()];
    lines.extend(info.accounts.first().map(|account| link("Bet", &account.token)));
    lines.extend([
        link("Operate", &info.operator_token),
        format!("  Visit     {}/console/  (its mail is at #/mail)", info.http),
        format!("  Docs      {}/docs", info.http),
        String::new(),
        format!("  API       {}  (described at /openapi.json)", info.http),
    ]);
    lines.extend(info.nodes.iter().map(|node| format!("  node n{}   {}   quic {}", node.id, node.http, node.quic)));
    let own = args.data.join(INFO_FILE);
    lines.push(format!("  data      {}  (tokens in {})", args.data.display(), own.display()));
    lines.push(format!("  operator  {}", info.operator_token));
    lines.extend(info.accounts.iter().map(|account| format!("  account {}  {}", account.id, account.token)));
    if let Some(access) = exchange_api {
        let heading = bold("Connect a Betfair client, in Python after `pip install betfairlightweight`:");
        lines.push(format!("\n{heading}\n\n{}", access.snippet()));
    }
    if let Some((bet, account)) = first {
        let cacert =
            if args.tls { format!(" --cacert {}", args.data.join("cluster/ca.pem").display()) } else { String::new() };
        lines.extend([String::new(), bold("Place a bet, 5.00 that the first runner wins:"), String::new()]);
        lines.push(format!(
            "  curl{cacert} {}/v1/markets/{}/orders -H 'authorization: Bearer {}' \\\n    -H 'content-type: application/json' \
             -d '{{\"runner\":1,\"side\":\"BACK\",\"price\":{},\"size\":500}}'",
            info.http,
            bet.market,
            account.token,
            bet.price,
        ));
        let data = match &args.data {
            data if data == Path::new(DATA_DIR) => String::new(),
            data => format!(" --data {}", data.display()),
        };
        let (program, account) = (program(), account.id);
        lines.push(String::new());
        lines.push(format!("Then: {program} ctl orders list --account {account}{data}   (or --help for the rest)"));
    }
    lines.push("\nCtrl-C drains and stops; a second one ends at once.".into());
    lines.join("\n")
}

/// The program name for suggested commands: its path if it was started by path, as by `cargo run`.
fn program() -> String {
    let called = std::env::args_os().next().and_then(|name| name.into_string().ok());
    called.filter(|name| name.contains('/')).unwrap_or_else(|| "stakehold".into())
}
