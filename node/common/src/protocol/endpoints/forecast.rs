//! Endpoints for the traffic forecast and its calendar.

use super::{
    Endpoint, NoBody, Special,
    description::{delete, get, post},
    errors::NOT_FOUND,
};
use crate::protocol::json::{
    Empty,
    forecast::{CalendarEntry, Forecast, NewCalendarEntry},
};

endpoints!(
    pub const SHOW: Endpoint<(), NoBody, Forecast> = get(
        "/v1/cluster/forecast",
        "forecast",
        "Desired nodes, actual and forecast load by the minute, and the calendar",
    )
    .operator()
    .query(&[("minutes", "Past minutes to include, from 0 to 10080. The default is 180.")])
    .special(Special::Forecast);

    pub const ADD_ENTRY: Endpoint<(), NewCalendarEntry, CalendarEntry> =
        post("/v1/cluster/forecast/entries", "add_calendar_entry", "Announce a peak of load to the forecast")
            .operator()
            .status(201)
            .special(Special::AddCalendarEntry);

    pub const REMOVE_ENTRY: Endpoint<u64, NoBody, Empty> =
        delete("/v1/cluster/forecast/entries/{entry}", "remove_calendar_entry", "Remove an announced peak")
            .operator()
            .errors(&[NOT_FOUND])
            .special(Special::RemoveCalendarEntry);
);
