//! The front ends' interface to the traffic forecast.

use std::sync::Arc;

use futures::future::BoxFuture;
use stakehold_actors::api::ApiError;

use super::Api;
use crate::protocol::json::forecast::{CalendarEntry, Forecast};

/// Checks no rights.
pub(crate) trait ForecastSource: Send + Sync + 'static {
    /// The desired nodes by role. `None` while this node's copy may be out of date. Call it on the working thread.
    fn desired(&self) -> Option<[(&'static str, u32); 2]>;

    /// The forecast, with the load of the last `minutes`.
    fn view(&self, minutes: u64) -> BoxFuture<'static, Result<Forecast, ApiError>>;

    /// Adds or replaces an entry of the calendar.
    fn add_entry(&self, entry: CalendarEntry) -> BoxFuture<'static, Result<(), ApiError>>;

    /// Returns whether the entry existed.
    fn remove_entry(&self, entry: u64) -> BoxFuture<'static, Result<bool, ApiError>>;
}

impl Api {
    pub(crate) fn use_forecast(&self, source: Arc<dyn ForecastSource>) {
        self.metrics.watch_forecast(self.forecast.get_or_init(|| source));
    }

    pub(in crate::frontend) fn forecast(&self) -> Result<&dyn ForecastSource, ApiError> {
        self.forecast.get().map(Arc::as_ref).ok_or(ApiError::Unavailable)
    }
}
