//! Builds a path with a percent-encoded query.

use std::fmt::{Display, Write as _};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use stakehold_actors::{api::OrdersPage, domain::reads::market_data::TimeRange};

use super::{Decode, Outgoing};

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

pub(super) struct Url(String);

impl Url {
    pub fn new(path: impl Into<String>) -> Self {
        Self(path.into())
    }

    pub fn with(mut self, name: &str, value: impl Display) -> Self {
        let separator = if self.0.contains('?') { '&' } else { '?' };
        let _ = write!(self.0, "{separator}{name}={}", utf8_percent_encode(&value.to_string(), RESERVED));
        self
    }

    /// Adds the parameter once for each value of a list or an option.
    pub fn each(self, name: &str, values: impl IntoIterator<Item: Display>) -> Self {
        values.into_iter().fold(self, |url, value| url.with(name, value))
    }

    pub fn range(self, range: TimeRange) -> Self {
        self.each("from", range.from).each("to", range.to)
    }

    pub fn page(self, page: OrdersPage) -> Self {
        self.with("open", u8::from(page.open)).each("after", page.after).with("limit", page.limit)
    }

    pub fn get(self, decode: Decode) -> Outgoing {
        super::get(self.0, decode)
    }
}
