//! Tests of the HTTP front end over loopback, against an exchange in memory. [`raw`] is their client.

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

use crate::{
    frontend::testing::{
        ORDER,
        served::{Served, served, served_with},
    },
    protocol::endpoints::Route,
};

/// The route's path with the ids of the tested exchange.
pub(super) fn sample_path(route: &Route) -> String {
    route
        .path
        .replace("{market}", "100001024")
        .replace("{order}", &ORDER.to_string())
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
