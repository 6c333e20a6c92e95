//! A client's request to an endpoint.

use std::{
    fmt::{Display, Write as _},
    marker::PhantomData,
};

use hyper::Method;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;
use stakehold_actors::{api::OrdersPage, domain::reads::market_data::TimeRange};

use super::{Endpoint, NoBody, Parameter, Path};
use crate::protocol::json;

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// A request that still needs the body `B`, and whose answer is an `A`. A client sends it once `B` is [`NoBody`].
pub struct Prepared<B, A> {
    pub method: Method,
    /// With the percent-encoded query.
    pub path: String,
    pub body: Vec<u8>,
    known: &'static [Parameter],
    types: PhantomData<fn(B) -> A>,
}

impl<P: Path, B, A> Endpoint<P, B, A> {
    /// Begins a request with the path's parameters.
    pub fn at(&self, parameters: P) -> Prepared<B, A> {
        let mut literals = self.description.path.split(['{', '}']).step_by(2);
        let mut path = String::new();
        parameters.write(&mut |text| path.extend([literals.next().unwrap_or_default(), text]));
        path.extend(literals);
        let (method, known) = (self.description.method.clone(), self.description.query);
        Prepared { method, path, body: Vec::new(), known, types: PhantomData }
    }
}

/// A path without parameters needs no [`Endpoint::at`].
impl<B, A> Endpoint<(), B, A> {
    pub fn with(&self, body: &B) -> Prepared<NoBody, A>
    where
        B: Serialize,
    {
        self.at(()).with(body)
    }

    pub fn query(&self, name: &str, value: impl Display) -> Prepared<B, A> {
        self.at(()).query(name, value)
    }

    pub fn each(&self, name: &str, values: impl IntoIterator<Item: Display>) -> Prepared<B, A> {
        self.at(()).each(name, values)
    }
}

impl<A> From<Endpoint<(), NoBody, A>> for Prepared<NoBody, A> {
    fn from(endpoint: Endpoint<(), NoBody, A>) -> Self {
        endpoint.at(())
    }
}

impl<B, A> Prepared<B, A> {
    pub fn with(self, body: &B) -> Prepared<NoBody, A>
    where
        B: Serialize,
    {
        let Self { method, path, known, .. } = self;
        Prepared { method, path, body: json::bytes(body), known, types: PhantomData }
    }

    /// Adds a query parameter, which the endpoint must have.
    #[must_use]
    pub fn query(mut self, name: &str, value: impl Display) -> Self {
        debug_assert!(self.known.iter().any(|(known, _)| *known == name), "{} takes no `{name}`", self.path);
        let separator = if self.path.contains('?') { '&' } else { '?' };
        let _ = write!(self.path, "{separator}{name}={}", utf8_percent_encode(&value.to_string(), RESERVED));
        self
    }

    /// Adds the parameter once for each value of a list or an option.
    #[must_use]
    pub fn each(self, name: &str, values: impl IntoIterator<Item: Display>) -> Self {
        values.into_iter().fold(self, |request, value| request.query(name, value))
    }

    pub(crate) fn range(self, range: TimeRange) -> Self {
        self.each("from", range.from).each("to", range.to)
    }

    pub(crate) fn page(self, page: OrdersPage) -> Self {
        self.query("open", u8::from(page.open)).each("after", page.after).query("limit", page.limit)
    }
}

#[cfg(test)]
mod tests {
    use stakehold_actors::domain::types::{MarketId, OrderId};
    use stakehold_raft::CellId;

    use crate::protocol::{
        endpoints::{catalogue, ledger_log},
        log::tree::TilePath,
    };

    #[test]
    fn parameters_fill_the_path_in_order_and_the_query_is_escaped() {
        let receipt = ledger_log::RECEIPT.at((MarketId(7), OrderId(9))).each("at", None::<u64>).query("after", 3);
        assert_eq!(receipt.path, "/v1/markets/7/orders/9/receipt?after=3");
        let events = catalogue::EVENTS.each("sports", [1, 2]).query("text", "a&b é");
        assert_eq!(events.path, "/v1/catalogue/events?sports=1&sports=2&text=a%26b%20%C3%A9");
        let tile = |width| ledger_log::TILE.at((CellId(1), (2, TilePath { number: 3, width }))).path;
        assert_eq!([tile(256), tile(5)], ["/v1/log/1/tile/2/3", "/v1/log/1/tile/2/3.p/5"]);
    }
}
