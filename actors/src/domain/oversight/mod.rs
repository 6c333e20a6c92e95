//! Four eyes: how each act is described, what it can move, and who must approve it.
//!
//! An administrative command travels inside [`Command::By`](crate::domain::command::Command::By), which names its actor. The
//! cell either runs it and writes its [act](crate::domain::acts) in the same apply, or stores it as an approval if the policy
//! asks for a second person. Approvals and acts stay in the cell where the command takes effect.

mod deed;
mod guards;
mod queries;
mod requests;
mod scrutiny;

pub(crate) use self::{
    deed::content_of,
    guards::{approves_with_key, new_payment, payment_of},
};
pub use self::{
    deed::deed_of,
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
