//! Membership of this node's replicas in their Raft groups.
//!
//! At start-up, [`incarnation`] gives a new Raft id to each replica that lost data. [`rejoin`] then has the cell's
//! leader replace the old id with the new one.

pub(super) mod incarnation;
pub(super) mod notes;
pub(super) mod rejoin;
