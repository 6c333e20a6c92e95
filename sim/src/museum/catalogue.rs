//! The catalogue of mutants, with each one's layer, description, oracle and required conditions. A test keeps it in
//! step with `sim/mutants/`.

mod clients;
mod exchange;
mod oversight;
mod replication;

use std::sync::LazyLock;

use super::exhibit::Exhibit;

/// The exhibit of this name.
pub fn find(name: &str) -> Option<&'static Exhibit> {
    EXHIBITS.iter().find(|exhibit| exhibit.name == name)
}

/// All of them, from the disk up to the feeds.
pub static EXHIBITS: LazyLock<Vec<Exhibit>> =
    LazyLock::new(|| [replication::EXHIBITS, exchange::EXHIBITS, oversight::EXHIBITS, clients::EXHIBITS].concat());

#[cfg(test)]
mod tests;
