//! Runs the [forecast](crate::forecast) in a cluster.
//!
//! Every node reports its load to the meta cell once a minute. The meta cell's leader adds up the reports, keeps the
//! history and stores the desired size. Every node answers from its replica, so all give the same answer.
//!
//! - [`records`]: what the meta cell stores. Start here.
//! - [`store`]: this node's access to those records.
//! - [`reporter`]: measures and reports one node's load.
//! - [`planner`]: the leader's decisions, as a state machine. [`leader`] drives it.
//! - [`markets`]: reads the start times of markets.
//! - [`source`]: serves the front ends.
//!
//! The simulator does not run this module.

mod leader;
mod markets;
mod planner;
mod records;
mod reporter;
mod source;
mod store;

use std::{sync::Arc, time::Duration};

use stakehold_raft::topology::NodeRole;

use self::{
    records::{Plan, Report, Sizes, Stored as _},
    source::Source,
    store::Store,
};
use super::kernel::Kernel;
use crate::{
    config::{cluster::Shared, forecast::Forecast as Settings},
    frontend::service::Api,
};

/// Time between samples of the load, and between the leader's decisions.
const TICK: Duration = Duration::from_secs(1);

/// The spaces whose records describe the present nodes, and not the load.
pub const NODE_SPACES: [&str; 2] = [Report::SPACE, Plan::SPACE];

/// Starts the forecast on the working thread. It ends when the front ends stop.
pub fn start(kernel: &Kernel, api: &Arc<Api>) {
    let store = Store { kernel: kernel.clone(), clock: api.clock.clone() };
    api.use_forecast(Arc::new(Source { store: store.clone() }));
    tokio::spawn(api.stop.clone().run_until_cancelled_owned(reporter::run(store.clone(), api.clone())));
    tokio::spawn(api.stop.clone().run_until_cancelled_owned(leader::run(store)));
}

fn settings(store: &Store) -> Settings {
    Shared(&store.kernel.exchange.settings().settings).forecast()
}

/// The members that are not leaving.
fn current_nodes(kernel: &Kernel) -> Sizes {
    let topology = kernel.exchange.topology();
    let count = |role| topology.staying(role).count() as u32;
    Sizes { storage: count(NodeRole::Storage), edge: count(NodeRole::Edge) }
}

#[cfg(test)]
mod tests;
