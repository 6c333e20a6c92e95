//! All markets of a cell, and what the cell keeps beside each.

pub mod funding;
pub(crate) mod interruptions;
