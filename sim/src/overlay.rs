//! The mutant overlay: a second build of the simulator that contains every mutant.
//!
//! The checked-in sources contain no mutants. The find/replace [`pairs`] in `sim/mutants/` add them to a copy of the
//! workspace ([`tree`]), which [`Overlay`] compiles once. The mutant is then selected at run time.
//! `docs/simulator/mutants.md` describes the workflow.

mod build;
pub mod pairs;
mod tree;

pub use build::Overlay;

/// Whether this is the overlay build. A pair sets it, so no flag or feature can claim mutants that are not compiled in.
const HAS_MUTANTS: bool = false;

/// Returned by a command that needs mutants in a build without them. [`crate::cli::main`] handles it by running the
/// command again in the overlay build, so the command must not have had side effects yet.
#[derive(Debug, thiserror::Error)]
#[error("this build contains no mutants: use the overlay build (`sim overlay`, or `sim overlay --test` for tests)")]
pub struct NeedsOverlay;

/// Fails unless this is the overlay build.
pub fn require() -> Result<(), NeedsOverlay> {
    if HAS_MUTANTS { Ok(()) } else { Err(NeedsOverlay) }
}

/// Fails if a mutant is named and this is not the overlay build.
pub fn require_for(mutant: Option<&str>) -> Result<(), NeedsOverlay> {
    mutant.map_or(Ok(()), |_| require())
}

/// Panics if a mutant is named and this is not the overlay build, where the run would pass without testing it.
pub fn assert_available(mutant: Option<&str>) {
    if let (Some(mutant), Err(error)) = (mutant, require()) {
        panic!("cannot enable {mutant}: {error}");
    }
}

#[cfg(test)]
mod tests {
    use crate::{
        cluster::run::Run,
        core, disk,
        generate::{self, Scenario, Wish},
        museum::catalogue::EXHIBITS,
        trace::Trace,
    };

    #[test]
    #[should_panic(expected = "this build contains no mutants")]
    fn a_clean_build_refuses_a_mutant_at_the_disk_level() {
        let _ = disk::mistaken(1, EXHIBITS[0].name);
    }

    #[test]
    #[should_panic(expected = "this build contains no mutants")]
    fn a_clean_build_refuses_a_mutant_at_the_core_level() {
        let _ = core::mistaken(1, 1, EXHIBITS[0].watch(), EXHIBITS[0].name);
    }

    #[test]
    #[should_panic(expected = "this build contains no mutants")]
    fn a_clean_build_refuses_a_mutant_in_a_cluster() {
        let plan = generate::plan(Scenario::named("quiet-day").unwrap(), 1, &Wish::default());
        Run::new(&plan.with_mistake(EXHIBITS[0].name), Trace::default());
    }
}
