//! The table of operations. Each is a function from its parameters to its result, declared with [`shapes`].
//!
//! - [`search`]: finds the markets of a filter, for [`counts`], [`catalogue`] and the [`menu`].
//! - [`book`]: a market's state, with its [`prices`] and the account's [`matches`](mod@matches).
//! - [`orders`]: place, replace, cancel and update.
//! - [`current`], [`cleared`], [`profit`]: the account's orders and positions.
//! - [`account`], [`statement`]: the account service, and the heartbeat.
//! - [`common`]: checks and types that several of them use.

#[macro_use]
mod shapes;

mod account;
mod book;
mod catalogue;
mod cleared;
mod common;
mod counts;
mod current;
mod matches;
mod menu;
mod orders;
mod prices;
mod profit;
mod search;
mod statement;
#[cfg(test)]
mod tests;

use std::{pin::pin, time::Duration};

use futures::future::BoxFuture;
use serde_json::value::{RawValue, to_raw_value};
use stakehold_actors::shell::bet_delay;

use super::{
    call::{Admission, Call},
    fault::{Code, Fault, Service},
    wire::lenient,
};
use crate::frontend::service::Api;

/// The name of the navigation menu, which has a path of its own.
pub(super) const MENU: &str = "menu.json";

type Outcome = Result<Box<RawValue>, Fault>;

pub(super) struct Operation {
    pub service: Service,
    pub name: &'static str,
    /// The label in the metrics.
    pub route: &'static str,
    handler: for<'a> fn(&'a mut Call<'_>, &'a str) -> BoxFuture<'a, Outcome>,
}

macro_rules! operations {
    ($($service:ident $name:literal => $function:path,)*) => {
        &[$(Operation {
            service: Service::$service,
            name: $name,
            route: concat!("exchange/", $name),
            handler: |call, params| Box::pin(async move {
                let params = lenient::parse(params).map_err(|cause| Fault::new(Code::BadParameter, cause))?;
                to_raw_value(&$function(call, params).await?).map_err(|_| Fault::unexpected())
            }),
        }),*]
    };
}

pub(super) static OPERATIONS: &[Operation] = operations! {
    Sports "placeOrders" => orders::place,
    Sports "cancelOrders" => orders::cancel,
    Sports "replaceOrders" => orders::replace,
    Sports "updateOrders" => orders::update,
    Sports "listMarketBook" => book::markets,
    Sports "listRunnerBook" => book::runner,
    Sports "listCurrentOrders" => current::list,
    Sports "listClearedOrders" => cleared::list,
    Sports "listMarketProfitAndLoss" => profit::list,
    Sports "listMarketCatalogue" => catalogue::list,
    Sports "listEventTypes" => counts::event_types,
    Sports "listCompetitions" => counts::competitions,
    Sports "listEvents" => counts::events,
    Sports "listMarketTypes" => counts::market_types,
    Sports "listCountries" => counts::countries,
    Sports "listVenues" => counts::venues,
    Sports "listTimeRanges" => counts::time_ranges,
    Sports "menu.json" => menu::menu,
    Account "getAccountFunds" => account::funds,
    Account "getAccountDetails" => account::details,
    Account "getAccountStatement" => statement::list,
    Account "listCurrencyRates" => account::currency_rates,
    Account "getDeveloperAppKeys" => account::app_keys,
    Account "createDeveloperAppKeys" => account::create_app_key,
    Heartbeat "heartbeat" => account::heartbeat,
};

impl Operation {
    pub fn find(service: Service, name: &str) -> Result<&'static Self, Fault> {
        let found = OPERATIONS.iter().find(|known| known.service == service && known.name.eq_ignore_ascii_case(name));
        found.ok_or_else(|| Fault::new(Code::UnknownMethod, format!("This service has no operation `{name:.60}`.")))
    }

    /// Runs the operation on the JSON text of its parameters, which may be empty, and records it in the metrics.
    pub async fn run(&self, api: &Api, call: &mut Admission<'_>, params: &str) -> Outcome {
        let started = api.clock.monotonic_ns();
        let (is_missing, params) = if params.is_empty() { (true, "{}") } else { (false, params) };
        let mut delay_ms = 0;
        let outcome = match call {
            Ok(_) if is_missing && self.name == "cancelOrders" => {
                Err(Fault::new(Code::BadParameter, "The parameters are missing; send `{}` to cancel everything."))
            }
            // A client gets its first key from the two operations on keys.
            Ok(call) if call.has_app_key || self.name.ends_with("AppKeys") => {
                let outcome;
                (outcome, delay_ms) = bet_delay::observe(pin!(self.run_admitted(call, params))).await;
                outcome
            }
            Ok(_) => Err(Fault::new(Code::NoAppKey, "Send the header X-Application.")),
            Err(fault) => Err(fault.clone()),
        };
        let status = outcome.as_ref().map_or_else(|fault| fault.status().as_u16(), |_| 200);
        let took = Duration::from_nanos(api.clock.monotonic_ns().saturating_sub(started));
        api.metrics.answered(
            api.metrics.route(self.route),
            status,
            took.saturating_sub(Duration::from_millis(delay_ms)),
        );
        outcome
    }

    /// The result of a change of orders is always sent. Any other needs memory, even in a batch with such a change.
    async fn run_admitted(&self, call: &mut Call<'_>, params: &str) -> Outcome {
        if ["list", "get", MENU].iter().any(|prefix| self.name.starts_with(prefix)) {
            call.context.begin_read()?;
        }
        let changes = call.held.updates.len();
        let result = (self.handler)(call, params).await?;
        if call.held.updates.len() == changes {
            call.reserve_result(result.get().len())?;
        }
        Ok(result)
    }
}
