//! The nine rules, one to a file. A rule forgets the evidence that it has reported, so a dismissed case does not come
//! back on the next day.

pub mod debt;
pub mod dumping;
pub mod late;
pub mod odds;
pub mod spoofing;
pub mod takeover;
pub mod traffic;
pub mod velocity;
pub mod wash;

use super::{Alert, Leaf, Settings};

/// The event that is being taken, and the alerts that it has raised so far.
#[derive(Debug)]
pub struct Context<'a> {
    pub settings: &'a Settings,
    pub at: u64,
    pub leaf: Leaf,
    pub alerts: Vec<Alert>,
}
