//! Runs the fraud watcher inside `dev`, on a thread of its own so that it delays no bet.

use std::{path::Path, time::Duration};

use tokio::sync::oneshot;
use tracing::{Level, subscriber::NoSubscriber};

use super::demo::BETTORS;
use crate::{
    cli::commands::replay::RUN_ACCOUNTS_MIN,
    client::Target,
    server::logging,
    sys::{signals::Leave, world::on_runtime},
    tools::{
        demo::{COLLUDERS, MAKER, TAKER},
        watch::{
            Settings,
            live::{self, Options},
        },
    },
};

const STATE_FILE: &str = "watch.state";
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// The first attempts fail while the cluster starts, or upgrades an old data directory.
const SILENT_FAILURES: u32 = 12;

/// Starts the watcher. The receiver resolves once it has stopped and saved its state.
pub fn start(target: Target, data: &Path, leave: Leave) -> Result<oneshot::Receiver<()>, String> {
    let mut settings = Settings::default();
    // The two trade almost only with each other.
    settings.exempt = [MAKER.0, TAKER.0].into();
    // The accounts of `replay` and `bench` look like collusion.
    settings.exempt_from = Some(RUN_ACCOUNTS_MIN);
    settings.hold_only = Some(BETTORS.iter().chain(&COLLUDERS).map(|(account, _)| *account).collect());
    let options = Options { targets: vec![target], settings, state: data.join(STATE_FILE), metrics: None };
    let (stopped, receiver) = oneshot::channel();
    let is_verbose = tracing::enabled!(Level::INFO);
    let watch = move || {
        // A visitor who stops a node does not need the watcher's warnings about reconnecting.
        let _quiet = (!is_verbose).then(|| tracing::subscriber::set_default(NoSubscriber::new()));
        on_runtime(keep_watching(&options, leave));
        let _ = stopped.send(());
    };
    let spawned = std::thread::Builder::new().name("watch".into()).spawn(watch);
    spawned.map(|_| receiver).map_err(|error| format!("The fraud watcher cannot be started: {error}."))
}

async fn keep_watching(options: &Options, leave: Leave) {
    for failures in 0.. {
        let Err(error) = live::run(options, leave.clone().asked()).await else { return };
        if failures == SILENT_FAILURES {
            logging::print_error(&format!("The fraud watcher is not running. {error}"));
        }
        if tokio::time::timeout(RETRY_PAUSE, leave.clone().asked()).await.is_ok() {
            return;
        }
    }
}
