//! `stakehold recover-token`: a new operator's token for the holder of the CA's key.

use std::path::{Path, PathBuf};

use clap::Args;
use stakehold_actors::api::Principal;
use stakehold_raft::seam::Clock as _;

use crate::{
    cli::tell,
    config::is_host_port,
    frontend::service::auth::{TokenHash, new_token},
    server::admission::recover_token,
    sys::{
        files, text,
        world::{SystemClock, SystemEntropy},
    },
};

/// Issue an operator's token with the cluster's CA key, when all tokens are lost.
///
/// The key stays on this machine. Earlier tokens stay valid until `stakehold ctl cluster token --only` revokes them.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  stakehold recover-token --dir cluster --node 10.0.0.1:9081")]
pub(crate) struct RecoverTokenArgs {
    /// The directory with ca.pem and ca.key, as `stakehold init` wrote it.
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,
    /// The QUIC address of a running node.
    #[arg(long, value_name = "HOST:PORT")]
    node: String,
}

pub(crate) async fn run(args: RecoverTokenArgs) -> Result<(), String> {
    let node = args.node.trim();
    if !is_host_port(node) {
        return Err(format!("--node is a node's QUIC address, such as 10.0.0.1:9081, not {node:?}."));
    }
    let (ca_pem, ca_key) = (read(&args.dir.join("ca.pem"))?, read(&args.dir.join("ca.key"))?);
    let token = new_token(Principal::Operator, &SystemEntropy);
    recover_token(&ca_pem, &ca_key, node, TokenHash::of(&token).0, SystemClock::default().now_ms()).await?;
    tell(format_args!("A new token of the operator, shown this once:\n  {token}"))
}

fn read(path: &Path) -> Result<String, String> {
    match files::read(path) {
        Ok(Some(bytes)) => Ok(text::decode(&bytes)),
        Ok(None) => Err(format!("{} does not exist; give the --dir of `stakehold init`.", path.display())),
        Err(error) => Err(format!("{} cannot be read: {error}.", path.display())),
    }
}
