//! The task that preallocates spare segments and unlinks obsolete ones. It never writes a batch.

use std::{io, sync::Arc};

use tokio::time::Instant;

use super::{RETRY_FULL, Shared};
use crate::{
    reached,
    seam::World,
    timer,
    wal::{WalConfig, batch::segment_file},
};

pub(super) struct Housekeeper {
    pub shared: Arc<Shared>,
    pub world: World,
    pub config: WalConfig,
}

enum Chore {
    Unlink(u64),
    Prepare(u64),
    Nothing,
    Stop,
}

impl Housekeeper {
    pub async fn run(self) {
        loop {
            match self.chore() {
                Chore::Stop => return,
                Chore::Nothing => self.shared.wake_housekeeper.notified().await,
                Chore::Unlink(segment) => {
                    let file = segment_file(&self.config.dir, segment);
                    if let Err(error) = self.world.disk.remove(&file).await {
                        self.shared.fail(&self.world, None, &error, &format!("unlinking {file}"));
                        return;
                    }
                    self.shared.state().keys.remove(&segment);
                    reached!("wal.segment_unlinked");
                }
                Chore::Prepare(segment) => self.prepare(segment).await,
            }
        }
    }

    fn chore(&self) -> Chore {
        let mut state = self.shared.state();
        if self.shared.has_failed() {
            return Chore::Stop;
        }
        if let Some(segment) = state.unneeded.pop_front() {
            return Chore::Unlink(segment);
        }
        let wanted = self.config.reserve_bytes.div_ceil(self.config.segment_bytes).max(1);
        if state.ended {
            Chore::Stop
        } else if (state.spares.len() as u64) < wanted && (state.needs_spare || !state.closing) {
            Chore::Prepare(state.next_segment)
        } else {
            Chore::Nothing
        }
    }

    async fn prepare(&self, segment: u64) {
        let file = segment_file(&self.config.dir, segment);
        match self.world.disk.create(&file, self.config.segment_bytes).await {
            Ok(()) => {
                let mut state = self.shared.state();
                state.spares.push_back(segment);
                state.next_segment = segment + 1;
                if std::mem::take(&mut state.full) {
                    reached!("wal.room_again");
                }
                drop(state);
                self.shared.spare_ready.notify_one();
            }
            Err(error) if error.kind() == io::ErrorKind::StorageFull => {
                reached!("wal.disk_full");
                let known = std::mem::replace(&mut self.shared.state().full, true);
                self.shared.state().last_full = Some(Instant::now());
                if !known {
                    tracing::error!(file, "the disk has no room for another segment of the log: make room");
                }
                self.shared.spare_ready.notify_one();
                // Wake early if a segment can be unlinked, since that frees space.
                let _ = timer::timeout(RETRY_FULL, self.shared.wake_housekeeper.notified()).await;
            }
            Err(error) => self.shared.fail(&self.world, None, &error, &format!("preparing {file}")),
        }
    }
}
