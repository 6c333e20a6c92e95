//! `sim rob`: [searches](crate::rob) one situation after another until customers can rob the house in one.

use std::time::Instant;

use anyhow::Result;
use clap::Args;

use super::{OK, SAFETY, museum::exhibit, values::minutes};
use crate::{overlay, rob};

#[derive(Debug, Args)]
pub struct RobArgs {
    /// Search for this many minutes.
    #[arg(long, default_value_t = 1.0, value_parser = minutes)]
    minutes: f64,
    /// The first situation's seed.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Stop after this many situations.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    situations: Option<u64>,
    /// Enable this mutant (see `museum --list`); builds the mutant overlay if needed.
    #[arg(long)]
    bug: Option<String>,
}

pub fn rob(args: &RobArgs) -> Result<u8> {
    #[expect(clippy::disallowed_methods, reason = "it decides only how many seeds are tried")]
    let began = Instant::now();
    let bug = args.bug.as_deref().map(exhibit).transpose()?.map(|exhibit| exhibit.name);
    overlay::require_for(bug)?;
    let mut searched = 0;
    while began.elapsed().as_secs_f64() < args.minutes * 60.0 && args.situations != Some(searched) {
        let seed = args.seed.wrapping_add(searched);
        searched += 1;
        if let Some(robbery) = rob::search(seed, bug) {
            println!(
                "seed {seed}, after {:.1} s: {robbery}\nagain: {}",
                began.elapsed().as_secs_f64(),
                again(seed, bug)
            );
            return Ok(SAFETY);
        }
    }
    println!("{searched} situations in {:.1} s: no robbery", began.elapsed().as_secs_f64());
    Ok(OK)
}

/// The command that searches one situation.
pub fn again(seed: u64, bug: Option<&str>) -> String {
    format!("sim rob --seed {seed} --situations 1{}", bug.map(|bug| format!(" --bug {bug}")).unwrap_or_default())
}
