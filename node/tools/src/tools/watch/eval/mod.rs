//! Measures the detectors on recorded markets with made-up accounts and made-up fraud.
//!
//! A round deals the recordings twice: once to honest accounts only, and once with schemes
//! injected. The detectors get the events directly, without a cluster.
//!
//! - `tape`: reads the recordings.
//! - `deal`: gives their orders and trades to accounts. `script` writes the events, and `dice` draws the numbers.
//! - `schemes`: the fraud.
//! - `report`: the counts and their rates.

mod deal;
mod dice;
mod report;
mod schemes;
mod script;
mod tape;

use std::{collections::BTreeSet, path::PathBuf};

use self::{deal::Crowd, dice::Dice, report::Tally, schemes::Scheme, script::Script, tape::Tape};
pub use self::{report::Report, schemes::STRENGTHS};
use super::{Alert, Detectors, Settings};

#[derive(Clone, Copy, Debug)]
pub struct Plan {
    pub seed: u64,
    pub rounds: u32,
    /// Honest accounts. Many of the smallest never bet.
    pub accounts: u32,
}

/// # Errors
/// If a path cannot be read, or holds no market with offers and trades.
pub fn evaluate(paths: &[PathBuf], settings: &Settings, plan: Plan) -> Result<Report, String> {
    let tapes = tape::read(paths)?;
    let (mut dice, mut tally) = (Dice::new(plan.seed), Tally::default());
    for _ in 0..plan.rounds {
        for injects in [false, true] {
            let (script, honest, schemes) = compose(&tapes, plan.accounts, injects, &mut dice);
            let mut detectors = Detectors::default();
            let alerts: Vec<Alert> = script.events().flat_map(|event| detectors.step(settings, &event)).collect();
            tally.add(&alerts, honest.len(), &schemes);
        }
    }
    Ok(tally.report(&tapes, plan))
}

/// Also returns the honest accounts that matched a bet.
fn compose(tapes: &[Tape], accounts: u32, injects: bool, dice: &mut Dice) -> (Script, BTreeSet<u64>, Vec<Scheme>) {
    let (crowd, mut script, mut all) = (Crowd::new(accounts), Script::default(), Vec::new());
    for tape in tapes {
        let (schemes, takers) =
            if injects { schemes::inject(tape, &crowd, &mut script, dice) } else { Default::default() };
        deal::market(tape, &crowd, &takers, &mut script, dice);
        all.extend(schemes);
    }
    crowd.live(&mut script, dice);
    let honest = script.bettors().filter(|account| crowd.has(*account)).collect();
    (script, honest, all)
}
