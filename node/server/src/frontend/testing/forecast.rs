//! A forecast that lists the entries it was given, beside fixed figures.

use std::{future::ready, sync::Mutex};

use futures::future::BoxFuture;
use stakehold_actors::api::ApiError;

use crate::{
    frontend::service::forecast::ForecastSource,
    protocol::json::forecast::{CalendarEntry, Forecast, ForecastMinute, MinuteLoad, NodeCounts, UpcomingEvent},
};

#[derive(Default)]
pub struct FakeForecast(Mutex<Vec<CalendarEntry>>);

impl ForecastSource for FakeForecast {
    fn desired(&self) -> Option<[(&'static str, u32); 2]> {
        Some([("storage", 5), ("edge", 2)])
    }

    fn view(&self, _minutes: u64) -> BoxFuture<'static, Result<Forecast, ApiError>> {
        let load = MinuteLoad { commands: 1, requests: 2, connections: 3 };
        Box::pin(ready(Ok(Forecast {
            storage: NodeCounts { desired: 5, current: 3 },
            edge: NodeCounts { desired: 2, current: 0 },
            lead_s: 1_800,
            capacity: load,
            peak: Some(load),
            minutes: vec![ForecastMinute { at: 0, actual: Some(load), forecast: None }],
            entries: self.0.lock().unwrap().clone(),
            events: vec![UpcomingEvent { event: 1, name: "A\u{202e} v B".into(), start: 0 }],
        })))
    }

    fn add_entry(&self, entry: CalendarEntry) -> BoxFuture<'static, Result<(), ApiError>> {
        self.0.lock().unwrap().push(entry);
        Box::pin(ready(Ok(())))
    }

    fn remove_entry(&self, entry: u64) -> BoxFuture<'static, Result<bool, ApiError>> {
        Box::pin(ready(Ok(self.0.lock().unwrap().extract_if(.., |known| known.entry == entry).count() > 0)))
    }
}
