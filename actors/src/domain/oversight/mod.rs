//! Four eyes: how each act is described, what it can move, and who must approve it.
//!
//! An administrative command travels inside [`Command::By`](super::command::Command::By), which names its actor. The
//! cell either runs it and writes its [act](super::acts) in the same apply, or stores it as an approval if the policy
//! asks for a second person. Approvals and acts stay in the cell where the command takes effect.

mod commands;
mod guards;
mod queries;
mod requests;
mod scrutiny;

pub(crate) use self::{
    commands::content_of,
    guards::{approves_with_key, new_payment, payment_of},
};
pub use self::{
    commands::deed_of,
    requests::{AdminOutcome, AdminQuery, AdminRequest},
};
use crate::domain::{base::Base, command::Approvals, state::Subjects};

/// Reads a whole cell to judge an act, and changes nothing.
#[derive(Clone, Copy)]
pub(crate) struct Review<'a> {
    pub base: &'a Base,
    pub approvals: &'a Approvals,
    pub subjects: &'a Subjects,
}
