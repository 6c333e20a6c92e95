//! The endpoints of the HTTP API. The server's router, the OpenAPI document and the REST client all read these
//! descriptions, so they cannot diverge.
//!
//! Each public submodule but [`query`] describes the endpoints of one resource, with the bodies that only carry a
//! request's arguments. Start with [`accounts`]. The other modules are:
//!
//! - `endpoint`: [`Endpoint`], which has the types of the path, the body and the answer.
//! - `description`: everything else that is said about an endpoint.
//! - `errors`: the groups of errors that several resources share.
//! - `path`, [`query`], `input`: the parts of a request, and how they are read.
//! - `prepared`: a request as a client sends it.
//! - `special`: names the endpoints that need a handler in the server.

/// Defines endpoints, and lists them in `ROUTES` in that order.
macro_rules! endpoints {
    ($(pub const $name:ident: $type:ty = $endpoint:expr;)*) => {
        $(pub const $name: $type = $endpoint;)*

        pub(super) const ROUTES: &[super::Route] = &[$($name.route(|input| $name.read(input))),*];
    };
}

pub mod accounts;
pub mod admin;
pub mod backup;
pub mod batches;
pub mod cases;
pub mod cash_out;
pub mod catalogue;
pub mod cleared;
pub mod cluster;
pub mod corrections;
mod description;
pub mod dev;
mod endpoint;
mod errors;
pub mod forecast;
pub mod founding;
mod input;
pub mod ledger_log;
pub mod logins;
pub mod market_data;
pub mod markets;
pub mod matches;
pub mod members;
pub mod node;
pub mod orders;
mod path;
pub mod payments;
mod prepared;
pub mod protection;
pub mod query;
pub mod sign_in;
pub mod site;
mod special;
pub mod sportsbook;
pub mod streams;
pub mod tokens;

use std::sync::LazyLock;

pub use self::{
    description::{Access, Answer, Description, Parameter, Schemas},
    endpoint::{Act, Endpoint, Events, NoBody, Raw, Route},
    input::{Input, ME, STAFF_ME},
    path::Path,
    prepared::Prepared,
    query::Query,
    special::Special,
};

/// All endpoints. The server's lookup is linear, so the busiest come first.
pub static ROUTES: LazyLock<Vec<Route>> = LazyLock::new(|| {
    let resources = [
        batches::ROUTES,
        orders::ROUTES,
        catalogue::ROUTES,
        markets::ROUTES,
        market_data::ROUTES,
        cash_out::ROUTES,
        sportsbook::ROUTES,
        matches::ROUTES,
        accounts::ROUTES,
        tokens::ROUTES,
        sign_in::ROUTES,
        logins::ROUTES,
        site::ROUTES,
        admin::ROUTES,
        cases::ROUTES,
        corrections::ROUTES,
        protection::ROUTES,
        payments::ROUTES,
        cleared::ROUTES,
        streams::ROUTES,
        cluster::ROUTES,
        members::ROUTES,
        forecast::ROUTES,
        backup::ROUTES,
        ledger_log::ROUTES,
        founding::ROUTES,
        node::ROUTES,
        dev::ROUTES,
    ];
    resources.concat()
});

const ACCOUNT_PARAMETER: Parameter = ("account", "The account to act for. Required with the operator's token.");
const AFTER: Parameter = ("after", "Only greater ids. Pass the previous page's `next`.");
const CURSOR: Parameter = ("cursor", "The previous page's `next`.");
const ROWS_LIMIT: Parameter = ("limit", "Maximum size of the page, up to 200. Defaults to 100.");
const PAGE_LIMIT: Parameter = ("limit", "Maximum size of the page, up to 1000. Defaults to 100.");

/// The largest body that lists orders.
const ORDER_LIST_BYTES_MAX: usize = 256 << 10;
