//! Speeds up the long jobs of the cells that this node leads, with the time that requests leave.
//!
//! The node takes one step at a time, and then rests in proportion to how long the step took to commit. That time grows
//! as requests wait, until only the steps' own deadlines remain.

use std::{sync::Arc, time::Duration};

use stakehold_raft::{meta::MetaOr, timer};
use tokio::{sync::Mutex, time::Instant};

use super::cell::CellLeader;
use crate::domain::{cell::Cell, command::Command, deadlines::STEP_PAUSE_MS};

/// The rest after a step, as a multiple of its time.
const REST: u32 = 2;

/// Cells take their steps in turn.
#[derive(Default)]
pub struct Turns(Mutex<()>);

/// Runs until the cell stops.
pub async fn run(leader: Arc<CellLeader>, turns: Arc<Turns>) {
    let (replica, pause) = (&leader.replica, Duration::from_millis(STEP_PAUSE_MS));
    let has_steps = || replica.group.is_leader() && replica.read(Cell::has_steps);
    loop {
        leader.may_have_steps.notified().await;
        while has_steps() {
            let turn = turns.0.lock().await;
            let began = Instant::now();
            let Ok(mut step) = replica.group.propose(MetaOr::Cell(Command::Step)) else { break };
            // A cell without a quorum must not keep the turn.
            let outcome = timer::timeout(pause, &mut step).await;
            timer::sleep(began.elapsed().min(pause) * REST).await;
            drop(turn);
            let outcome = match outcome {
                Ok(outcome) => outcome,
                Err(_) => step.await,
            };
            if outcome.is_err() {
                break;
            }
        }
    }
}
