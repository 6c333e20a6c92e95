//! Shutdown signals. The first SIGTERM or SIGINT requests a graceful stop; the second exits immediately.
//!
//! Log rotation and service reloads send SIGHUP, SIGUSR1 or SIGUSR2, which are logged and ignored. If the program
//! writes to a terminal, SIGHUP means that the terminal has closed, and requests a graceful stop.

use std::{
    io::{self, IsTerminal},
    process,
};

use tokio::{
    signal::unix::{Signal, SignalKind, signal},
    sync::watch,
};

/// The conventional exit code after an interrupt: 128 + SIGINT.
const INTERRUPTED: i32 = 130;

/// Installs the signal handlers and returns a handle for awaiting the first shutdown signal. A second one exits the
/// process. Requires a tokio runtime.
///
/// # Errors
/// If a handler cannot be installed.
pub fn leave() -> io::Result<Leave> {
    let (sender, receiver) = watch::channel(false);
    let (term, interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    let on_terminal = io::stdout().is_terminal() || io::stderr().is_terminal();
    for (name, kind, stops) in [
        ("SIGHUP", SignalKind::hangup(), on_terminal),
        ("SIGUSR1", SignalKind::user_defined1(), false),
        ("SIGUSR2", SignalKind::user_defined2(), false),
    ] {
        tokio::spawn(watch_reload(name, signal(kind)?, stops.then(|| sender.clone())));
    }
    tokio::spawn(watch_signals(term, interrupt, sender));
    Ok(Leave(receiver))
}

/// Never counts as a second signal: a closing terminal and its shell may each send SIGHUP.
async fn watch_reload(name: &str, mut signal: Signal, stop: Option<watch::Sender<bool>>) {
    while signal.recv().await.is_some() {
        if let Some(stop) = &stop {
            stop.send_replace(true);
        } else {
            tracing::info!("{name} is ignored: settings and certificates are read only at the start");
        }
    }
}

async fn watch_signals(mut term: Signal, mut interrupt: Signal, sender: watch::Sender<bool>) {
    for first in [true, false] {
        tokio::select! {
            biased;
            _ = term.recv() => {}
            _ = interrupt.recv() => {}
        }
        if first {
            tracing::info!("stopping: finishing what is in flight; a second signal ends the program at once");
            sender.send_replace(true);
        } else {
            process::exit(INTERRUPTED);
        }
    }
}

/// A handle for awaiting the shutdown request. All clones observe it.
#[derive(Clone, Debug)]
pub struct Leave(watch::Receiver<bool>);

impl Leave {
    pub async fn asked(mut self) {
        // The sender is dropped only when the runtime shuts down.
        let _ = self.0.wait_for(|asked| *asked).await;
    }
}
