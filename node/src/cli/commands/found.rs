//! `stakehold found`: lets running, empty nodes found their cluster.

use std::time::Duration;

use clap::Args;
use futures::future::try_join_all;
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep, timeout};

use super::ctl::parse;
use crate::{
    cli::print,
    client::{ClientError, HttpClient, Target, cluster::is_transient, target::Sources},
    protocol::endpoints::{self, Endpoint, NoBody},
};

const CALL_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Found a cluster on running nodes that have no founding permit.
///
/// This is for orchestrators, which give each node its files from `stakehold init` but an empty volume. It acts only if
/// every founder answers that it is empty. If one has data, it changes nothing and exits with 0.
///
/// STAKEHOLD_TOKEN must be the operator's token that `init` printed, and STAKEHOLD_CA its CA if the nodes use TLS.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  stakehold found --seeds https://n1:8081,https://n2:8081,https://n3:8081")]
pub(crate) struct FoundArgs {
    /// The URLs of all founders, separated by commas.
    #[arg(long, required = true, value_name = "URLS")]
    seeds: Vec<String>,
    /// How long to wait for all of them to answer.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse::duration)]
    timeout: Duration,
}

pub(crate) async fn run(args: FoundArgs) -> Result<(), String> {
    let seeds = args.seeds.join(",");
    let targets = Target::all_from_sources(&Sources::of_process(Some(&seeds), None)).map_err(|e| e.to_string())?;
    let nodes: Vec<HttpClient> =
        targets.iter().map(HttpClient::new).collect::<Result<_, _>>().map_err(|e| e.to_string())?;
    let deadline = Instant::now() + args.timeout;
    let states = loop {
        let prepare = |node| call(node, endpoints::founding::PREPARE);
        let cause = match try_join_all(nodes.iter().map(prepare)).await {
            Ok(states) => {
                if let Some(node) = states.iter().find_map(|state| state.with_data.first()) {
                    let cluster = &states[0].cluster;
                    return print(format_args!(
                        "Cluster {cluster} exists already: n{node} has its data. Nothing was changed."
                    ));
                }
                match states.iter().find_map(|state| Some((state.node, *state.silent.first()?))) {
                    Some((node, silent)) => format!("n{node} gets no answer from n{silent} on its QUIC port."),
                    None => break states,
                }
            }
            Err(error) if is_transient(&error) => error.to_string(),
            Err(error) => return Err(error.to_string()),
        };
        if Instant::now() >= deadline {
            return Err(format!("Not every founder answers, so nothing was founded. {cause}"));
        }
        sleep(RETRY_PAUSE).await;
    };
    let first = &states[0];
    if let Some(missing) = first.founders.iter().find(|id| states.iter().all(|state| state.node != **id)) {
        return Err(format!("--seeds lacks the founder n{missing}; name all {}.", first.founders.len()));
    }
    let committed = futures::future::join_all(nodes.iter().map(|node| call(node, endpoints::founding::COMMIT))).await;
    if let Some(error) = committed.into_iter().find_map(Result::err) {
        return Err(format!(
            "{error} Run this again. If the cluster then does not become ready, empty all its volumes."
        ));
    }
    print(format_args!("Cluster {} is founded on {} nodes.", first.cluster, first.founders.len()))
}

async fn call<A: DeserializeOwned>(node: &HttpClient, step: Endpoint<(), NoBody, A>) -> Result<A, ClientError> {
    let late = Err(ClientError::TimedOut { seconds: CALL_TIMEOUT.as_secs() });
    timeout(CALL_TIMEOUT, node.send(step)).await.unwrap_or(late)
}
