//! The threads of a node. Raft, the actors and the mesh run on the *working thread*, which started the node. Client
//! connections run on *front-end threads* if there are any, and reach the exchange through [`hop`].
//!
//! Each thread has a single-threaded runtime, and a connection stays on one with every task that it spawns. Work
//! stealing would reorder the requests of an HTTP/2 or HTTP/3 connection.

pub mod hop;
mod lane;
#[cfg(test)]
mod tests;

use std::{io, sync::Arc, thread, time::Duration};

use tokio::{net::TcpStream, runtime::Handle, sync::oneshot};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use super::world;

/// More front-end threads than this would mostly wait for the one working thread.
const AUTOMATIC_MAX: usize = 8;

/// Places connections on a node's threads. The default has no front-end threads, and uses the caller's runtime.
#[derive(Clone, Debug, Default)]
pub struct Threads {
    working: Option<Handle>,
    front: Arc<[FrontThread]>,
    stop: CancellationToken,
}

#[derive(Debug)]
struct FrontThread {
    runtime: Handle,
    connections: TaskTracker,
}

impl Threads {
    /// Starts `count` front-end threads, by default as many as suit the machine. They end at [`stop`](Self::stop), or
    /// with the current runtime.
    pub async fn start(count: Option<usize>) -> io::Result<Self> {
        let count = count.unwrap_or_else(|| automatic(thread::available_parallelism().map_or(1, usize::from)));
        let (working, stop) = (Handle::current(), CancellationToken::new());
        let (mut running, mut front) = (Running { stop: stop.clone(), threads: Vec::new() }, Vec::new());
        for index in 0..count {
            let ((started, runtime), working, stop) = (oneshot::channel(), working.clone(), stop.clone());
            running
                .threads
                .push(thread::Builder::new().name(name(index)).spawn(move || run(&working, &stop, started))?);
            let runtime = runtime.await.map_err(io::Error::other)??;
            front.push(FrontThread { runtime, connections: TaskTracker::new() });
        }
        tokio::spawn(async move {
            running.stop.cancelled().await;
            drop(running);
        });
        Ok(Self { working: Some(working), front: front.into(), stop })
    }

    /// Ends the front-end threads, and drops their remaining tasks.
    pub fn stop(&self) {
        self.stop.cancel();
    }

    /// Runs a connection on the thread that has the fewest. `tracker` counts it from now on.
    pub fn spawn(&self, tracker: &TaskTracker, connection: impl Future<Output = ()> + Send + 'static) {
        match self.front.iter().min_by_key(|thread| thread.connections.len()) {
            Some(thread) => tracker.spawn_on(thread.connections.track_future(connection), &thread.runtime),
            None => tracker.spawn(connection),
        };
    }

    /// As [`spawn`](Self::spawn), and moves the socket to that thread's I/O driver.
    pub fn spawn_tcp<F>(
        &self,
        tracker: &TaskTracker,
        socket: TcpStream,
        serve: impl FnOnce(TcpStream) -> F + Send + 'static,
    ) where
        F: Future<Output = ()> + Send + 'static,
    {
        if self.front.is_empty() {
            return self.spawn(tracker, serve(socket));
        }
        let detached = socket.into_std();
        self.spawn(tracker, async move {
            match detached.and_then(TcpStream::from_std) {
                Ok(socket) => serve(socket).await,
                Err(error) => tracing::warn!(%error, "cannot move a connection to a front-end thread"),
            }
        });
    }

    /// The number of front-end threads.
    pub fn count(&self) -> usize {
        self.front.len()
    }

    /// Each thread's name, and the time that it has spent running tasks.
    pub fn busy_times(&self) -> impl Iterator<Item = (String, Duration)> {
        let working = self.working.iter().map(|runtime| ("working".to_owned(), runtime));
        let front = self.front.iter().enumerate().map(|(index, thread)| (name(index), &thread.runtime));
        working.chain(front).map(|(name, runtime)| (name, runtime.metrics().worker_total_busy_duration(0)))
    }
}

/// The working thread and the log's thread can use two cores by themselves.
fn automatic(cores: usize) -> usize {
    if cores <= 2 { 0 } else { (cores / 2).min(AUTOMATIC_MAX) }
}

fn name(index: usize) -> String {
    format!("frontend-{index}")
}

/// The body of a front-end thread.
fn run(working: &Handle, stop: &CancellationToken, started: oneshot::Sender<io::Result<Handle>>) {
    match world::runtime() {
        Ok(runtime) => {
            hop::connect(runtime.handle(), working);
            // If the start was abandoned, `stop` is cancelled too.
            let _ = started.send(Ok(runtime.handle().clone()));
            runtime.block_on(stop.cancelled());
        }
        Err(error) => drop(started.send(Err(error))),
    }
}

/// Joins the threads when it is dropped. Their tasks keep the data directory and the UDP socket open, which a node
/// that restarts in the same process needs.
struct Running {
    stop: CancellationToken,
    threads: Vec<thread::JoinHandle<()>>,
}

impl Drop for Running {
    fn drop(&mut self) {
        self.stop.cancel();
        for thread in self.threads.drain(..) {
            // The panic hook has reported any panic.
            let _ = thread.join();
        }
    }
}
