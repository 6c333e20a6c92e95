//! Routes for the traffic forecast and its calendar.

use hyper::Method;

use super::{Act, Route, Special, route};
use crate::protocol::json::forecast::{CalendarEntry, Forecast, NewCalendarEntry};

pub(super) const SHOW: Route = route(
    Method::GET,
    "/v1/cluster/forecast",
    "forecast",
    "Desired nodes, actual and forecast load by the minute, and the calendar",
    Act::Special(Special::Forecast),
)
.operator()
.query(&[("minutes", "Past minutes to include, from 0 to 10080. The default is 180.")])
.answer::<Forecast>();

pub(super) const ADD_ENTRY: Route = route(
    Method::POST,
    "/v1/cluster/forecast/entries",
    "add_calendar_entry",
    "Announce a peak of load to the forecast",
    Act::Special(Special::AddCalendarEntry),
)
.operator()
.body::<NewCalendarEntry>()
.created::<CalendarEntry>();

pub(super) const REMOVE_ENTRY: Route = route(
    Method::DELETE,
    "/v1/cluster/forecast/entries/{entry}",
    "remove_calendar_entry",
    "Remove an announced peak",
    Act::Special(Special::RemoveCalendarEntry),
)
.operator();
