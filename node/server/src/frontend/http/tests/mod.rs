//! Tests of the HTTP front end over loopback, against the fake backend. [`raw`] is their client.

mod backup;
mod bad_input;
mod cached_books;
mod catalogue;
mod cluster;
mod console;
mod contract;
mod cors;
mod error_codes;
mod fairness;
mod feeds;
mod forecast;
mod headers;
mod http3;
mod members;
mod messages;
pub(crate) mod raw;
mod spellings;
mod tokens;

use super::routes::Route;
use crate::frontend::fake::served::{Served, served, served_with};

/// The route's path with ids that the fake knows.
pub(super) fn sample_path(route: &Route) -> String {
    route
        .path
        .replace("{market}", "100000001")
        .replace("{order}", "9")
        .replace("{account}", "7")
        .replace("{event}", "1")
        .replace("{node}", "1")
        .replace("{key}", "1")
        .replace("{entry}", "1")
        .replace("{staff}", "1")
        .replace("{factor}", "1")
        .replace("{session}", "1")
        .replace("{approval}", "1024")
        .replace("{case}", "1024")
        .replace("{ticket}", "9")
        .replace("{payment}", "1024")
        .replace("{cell}", "0")
        .replace("{level}", "0")
        .replace("{tile}", "000")
        .replace("{leaf}", "0")
}
