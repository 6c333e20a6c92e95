//! The crate's integration tests, in one executable so that it is linked once.

mod catalogue;
mod examples;
mod exchange;
mod golden;
mod tickets;
