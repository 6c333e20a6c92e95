use std::collections::BTreeSet;

use super::*;
use crate::{
    museum::exhibit::Level::{Cluster, Core},
    sources,
};

#[test]
fn the_catalogue_lists_exactly_the_mutants_of_the_overlay() {
    let listed: BTreeSet<String> = EXHIBITS.iter().map(|exhibit| exhibit.name.to_owned()).collect();
    assert_eq!(listed.len(), EXHIBITS.len(), "a name is listed twice");
    let in_overlay = sources::mutants();
    let (unlisted, missing) = (&in_overlay - &listed, &listed - &in_overlay);
    assert!(in_overlay == listed, "not in the catalogue: {unlisted:?}; not in sim/mutants/: {missing:?}");
}

#[test]
fn the_checked_in_sources_contain_no_mutant() {
    assert_eq!(sources::names("mistake"), BTreeSet::new(), "mutants belong in sim/mutants/");
}

#[test]
fn there_are_enough_of_them_in_every_layer() {
    assert!(EXHIBITS.len() >= 45, "{} exhibits", EXHIBITS.len());
    for level in [Core, Cluster] {
        assert!(EXHIBITS.iter().filter(|exhibit| exhibit.level == level).count() >= 20);
    }
    for exhibit in EXHIBITS.iter() {
        assert!(exhibit.what.ends_with('.') && !exhibit.also.contains(&exhibit.oracle), "{}", exhibit.name);
        assert_eq!(find(exhibit.name).map(|found| found.what), Some(exhibit.what));
    }
}
