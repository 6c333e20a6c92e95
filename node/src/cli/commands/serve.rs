//! `stakehold serve`: one node in this process.

mod join;

use std::{
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process,
};

use clap::{Arg, ArgMatches, Args, Command, FromArgMatches};
use sd_notify::NotifyState;

use self::join::JoinArgs;
use crate::{
    cli::{config_paths, print},
    config::{
        self, Config, Override,
        keys::{KEYS, Key},
    },
    identity::{self, founding::FoundingRecord},
    server::{
        logging,
        node::{self, Node, StartError},
    },
    sys::{signals, world::on_runtime},
};

/// The exit code of a node that was removed from its cluster, so that a supervisor does not start it again.
const REMOVED: i32 = 3;

/// Run one node of a cluster.
///
/// Flags override the environment, which overrides the file. On SIGTERM or Ctrl-C the node transfers leadership,
/// finishes in-flight requests and exits with 0; a second signal exits immediately. SIGHUP is ignored, unless the node
/// writes to a terminal: then it stops as on SIGTERM. So does a node that has been decommissioned; started again,
/// it exits with 3.
///
/// A relative path in the file is relative to the file. In a flag or a variable it is relative to the working
/// directory.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  stakehold serve --config cluster/n1/node.toml
  stakehold serve --config cluster/n1/node.toml --check
  stakehold serve --config n4/node.toml --join-file join.token \\
    --listen-http 127.0.0.1:8084 --listen-quic 127.0.0.1:9084
  STAKEHOLD_LOG_FORMAT=json stakehold serve --config cluster/n1/node.toml --listen-http 0.0.0.0:8081")]
pub struct ServeArgs {
    /// The node's configuration, as `stakehold init` or a join wrote it.
    #[arg(long, value_name = "FILE", env = "STAKEHOLD_CONFIG")]
    config: PathBuf,
    /// Check the settings, certificates, listen addresses and data directory, then exit. Changes nothing on disk, and
    /// can be used while the node runs.
    #[arg(long)]
    check: bool,
    /// Override a peer's recorded address; may be repeated.
    #[arg(long = "peer", value_name = "nK=HOST:PORT")]
    peers: Vec<String>,
    #[command(flatten)]
    join: JoinArgs,
    #[command(flatten)]
    settings: Settings,
}

/// One flag for every setting in the table of [`KEYS`].
#[derive(Debug, Default)]
pub struct Settings(Vec<Override>);

impl Args for Settings {
    fn augment_args(mut command: Command) -> Command {
        for key in KEYS {
            let default = key.default.filter(|d| !d.is_empty()).map_or(String::new(), |d| format!(" [default: {d}]"));
            let variable = key.variable();
            command = command.arg(
                Arg::new(key.path)
                    .long(key.flag())
                    .value_name("VALUE")
                    .help_heading("Settings")
                    .help(format!("{}{default} [{variable}]", key.help())),
            );
        }
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for Settings {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let given = |key: &Key| {
            let value = matches.get_one::<String>(key.path)?;
            Some(Override { key: key.path.into(), value: value.clone(), origin: format!("--{}", key.flag()) })
        };
        Ok(Self(KEYS.iter().filter_map(given).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl ServeArgs {
    /// The settings from the environment and the flags, and the names of unrecognised variables.
    fn overrides(
        &self,
        environment: impl Iterator<Item = (String, String)>,
    ) -> Result<(Vec<Override>, Vec<String>), String> {
        let (mut overrides, unknown_variables) = config::from_environment(environment);
        overrides.extend_from_slice(&self.settings.0);
        for peer in &self.peers {
            let (name, address) = peer
                .split_once('=')
                .ok_or_else(|| format!("--peer {peer}: write it as nK=HOST:PORT, such as n2=10.0.0.2:9080."))?;
            overrides.push(Override { key: format!("peers.{name}"), value: address.into(), origin: "--peer".into() });
        }
        config_paths::resolve(&mut overrides, &self.config, Path::new("."))?;
        Ok((overrides, unknown_variables))
    }

    fn resolve(&self, environment: impl Iterator<Item = (String, String)>) -> Result<Loaded, String> {
        let (overrides, unknown_variables) = self.overrides(environment)?;
        let (config, _) = Config::load(&self.config, std::iter::empty(), &overrides).map_err(|e| e.to_string())?;
        Ok(Loaded { config, unknown_variables })
    }
}

/// A configuration, and what to report about it once the log is started.
struct Loaded {
    config: Config,
    unknown_variables: Vec<String>,
}

/// Runs the node until a shutdown signal or a fatal error.
///
/// # Errors
/// If start-up fails or the node stops on a fatal error.
pub fn run(args: &ServeArgs) -> Result<(), String> {
    args.join.run(&args.config, &args.overrides(config::environment()?.into_iter())?.0)?;
    let Loaded { config, unknown_variables } = args.resolve(config::environment()?.into_iter())?;
    logging::start(&config.log).map_err(|e| e.to_string())?;
    logging::queue_panics();
    for name in unknown_variables {
        tracing::warn!("the environment sets {name}, which is no setting of `stakehold serve`");
    }
    if args.check {
        return print(on_runtime(node::check(&config)).map_err(|e| e.to_string())?.join("\n"));
    }
    if on_runtime(serve(config.clone()))? { restart_as_founder(&config) } else { Ok(()) }
}

/// Returns whether the node has stopped because `stakehold found` granted it a permit.
async fn serve(config: Config) -> Result<bool, String> {
    // Install the handlers first, so that a signal during start-up gives a clean exit.
    let leave = signals::leave().map_err(|e| format!("Signals cannot be handled: {e}."))?;
    let data = config.data.clone();
    let started = tokio::select! {
        biased;
        () = leave.clone().asked() => return Ok(false),
        started = Node::start(config) => started,
    };
    if let Err(removed @ StartError::Removed { .. }) = &started {
        logging::print_error(&removed.to_string());
        process::exit(REMOVED);
    }
    let node = started.map_err(|e| e.to_string())?;
    // Not only once the cluster is ready: systemd would then wait for the other nodes, and time out.
    notify(NotifyState::Ready);
    let permit_granted = node.permit_granted();
    let stop = async {
        if permit_granted.run_until_cancelled(leave.asked()).await.is_some() {
            notify(NotifyState::Stopping);
        }
    };
    node.run(stop).await.map_err(|reason| {
        format!("The node may not go on: {reason}. Remove the cause, which may be the disk that holds {}, and start it again.", data.display())
    })?;
    Ok(permit_granted.is_cancelled())
}

/// Does nothing unless systemd has started the process.
fn notify(state: NotifyState<'_>) {
    if let Err(error) = sd_notify::notify(&[state]) {
        tracing::warn!(%error, "systemd cannot be notified");
    }
}

/// Replaces the process, which keeps its id for the supervisor and releases everything that the node held.
fn restart_as_founder(config: &Config) -> Result<(), String> {
    let founding = FoundingRecord::load(&config.founding, config.node).map_err(|e| e.to_string())?;
    identity::prepare_to_found(&config.data, &founding, config.node)
        .map_err(|error| format!("{} cannot be written: {error}.", config.data.display()))?;
    let exec = |program| process::Command::new(program).args(std::env::args_os().skip(1)).exec();
    let error = std::env::current_exe().map_or_else(|error| error, exec);
    Err(format!("The node has its founding permit, and cannot restart itself ({error}); start it again."))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::sys::files;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        serve: ServeArgs,
    }

    #[test]
    fn every_setting_is_a_flag_and_flags_win() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("node.toml");
        files::create(&file, b"node = 1\n[log]\nlevel = \"warn\"\n", files::PUBLIC).unwrap();
        let load = |flags: &[&str]| {
            let line = ["serve", "--config", file.to_str().unwrap()].into_iter().chain(flags.iter().copied());
            Line::try_parse_from(line)
                .map_err(|e| e.to_string())?
                .serve
                .resolve(std::iter::empty())
                .map(|loaded| loaded.config)
        };
        let config = load(&["--log-level", "debug", "--node", "2", "--peer", "n1=h:1"]).unwrap();
        assert_eq!((config.node.0, config.log.level.as_str()), (2, "debug"));
        assert_eq!(config.peers.values().collect::<Vec<_>>(), ["h:1"]);
        let error = load(&["--log-format", "xml"]).unwrap_err();
        assert_eq!(error, "--log-format sets `log.format` to \"xml\"; it has to be text or json.");
        let error = load(&["--peer", "n1"]).unwrap_err();
        assert_eq!(error, "--peer n1: write it as nK=HOST:PORT, such as n2=10.0.0.2:9080.");
        assert!(load(&["--log-fromat", "json"]).unwrap_err().contains("--log-format"), "clap suggests");
        for key in KEYS {
            let value = key.default.unwrap_or(if key.kind == config::keys::Kind::Boolean { "true" } else { "1" });
            load(&[&format!("--{}", key.flag()), value]).expect(key.path);
        }
    }
}
