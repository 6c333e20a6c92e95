//! Gives each local replica its actors, feed and background tasks, and takes them away when the replica is retired.

use std::{collections::BTreeMap, sync::Arc};

use stakehold_raft::{CellId, Group};
use tokio::task::JoinHandle;

use super::{
    feed::{CellFeed, Feeds},
    leader::{Leaders, background, cell::CellLeader, maintenance},
    limits::Limits,
    replica::{CellReplica, ExchangeMachine, LocalCells},
    router::Router,
};

/// The only writer of the [`LocalCells`] of all components.
pub struct Attachments {
    pub router: Arc<Router>,
    pub limits: Limits,
    pub replicas: LocalCells,
    pub leaders: Arc<Leaders>,
    pub feeds: Arc<Feeds>,
    pub tasks: BTreeMap<CellId, [JoinHandle<()>; 4]>,
}

impl Attachments {
    /// Creates the state of a new replica. It serves no call until its [tasks](Self::start_tasks) run.
    pub fn attach(&self, group: Arc<Group<ExchangeMachine>>) {
        let replica = Arc::new(CellReplica::new(group, self.router.world.clock.clone()));
        let leader = CellLeader::new(replica.clone(), self.limits.clone(), self.router.settings.clone());
        self.leaders.local.set(replica.id, Some(Arc::new(leader)));
        self.feeds.local.set(replica.id, Some(Arc::new(CellFeed::new(replica.clone()))));
        self.replicas.set(replica.id, Some(replica));
    }

    pub fn start_tasks(&mut self) {
        let host = &self.router.host;
        for (leader, feed) in self.leaders.local.iter().zip(self.feeds.local.iter()) {
            self.tasks.entry(leader.replica.id).or_insert_with(|| {
                [
                    host.run_vital(leader.replica.clone().publish_effects(vec![leader.clone(), feed])),
                    host.run_vital(leader.clone().follow_leadership()),
                    host.run_vital(maintenance::run(leader.clone(), Arc::downgrade(host))),
                    host.run_vital(background::run(leader.clone(), self.leaders.turns.clone())),
                ]
            });
        }
    }

    /// Calls in flight keep the state until they end.
    fn detach(&mut self, cell: CellId) {
        self.tasks.remove(&cell).into_iter().flatten().for_each(|task| task.abort());
        self.replicas.set(cell, None);
        self.leaders.local.set(cell, None).inspect(|leader| leader.stand_down());
        self.feeds.local.set(cell, None).inspect(|feed| feed.close());
    }

    /// Follows the replicas of an elastic host.
    pub async fn follow_host(mut self) {
        let host = self.router.host.clone();
        let mut changes = host.changes();
        loop {
            for cell in self.router.cells.all() {
                let (attached, current) = (self.replicas.get(cell), host.replica(cell));
                if attached.map(|replica| Arc::as_ptr(&replica.group)) != current.as_ref().map(Arc::as_ptr) {
                    self.detach(cell);
                    current.into_iter().for_each(|group| self.attach(group));
                }
            }
            self.start_tasks();
            if changes.changed().await.is_err() {
                return;
            }
        }
    }
}
