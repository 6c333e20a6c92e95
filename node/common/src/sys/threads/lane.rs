//! Carries jobs from one thread to another, in order and in batches.
//!
//! Waking a task of another runtime costs a system call. A job therefore wakes only a task on its own thread, which
//! runs after the tasks that are ready there and passes on all their jobs with at most one such call.

use tokio::{runtime::Handle, sync::mpsc};

const BATCH_MAX: usize = 1_024;

type Job = Box<dyn FnOnce() + Send>;

/// The sending end. Its user must bound the number of jobs.
pub(super) struct Lane(mpsc::UnboundedSender<Job>);

impl Lane {
    pub fn new(from: &Handle, to: &Handle) -> Self {
        let (lane, mut jobs) = mpsc::unbounded_channel();
        let (across, mut batches) = mpsc::unbounded_channel::<Vec<Job>>();
        from.spawn(async move {
            let mut batch = Vec::new();
            while jobs.recv_many(&mut batch, BATCH_MAX).await > 0 && across.send(std::mem::take(&mut batch)).is_ok() {}
        });
        to.spawn(async move {
            while let Some(batch) = batches.recv().await {
                batch.into_iter().for_each(|job| job());
            }
        });
        Self(lane)
    }

    /// Runs `job` on the other thread, or drops it if either runtime has ended. It must not block or panic.
    pub fn send(&self, job: impl FnOnce() + Send + 'static) {
        let _ = self.0.send(Box::new(job));
    }
}
