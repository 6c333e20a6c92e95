//! Mutation testing: enables deliberate bugs one at a time and checks that the oracles catch them.
//!
//! Each mutant is a `mistake!("name")` branch that exists only in the [overlay build](crate::overlay).

pub mod catalogue;
pub mod exhibit;
pub mod run;
