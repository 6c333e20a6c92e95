//! The sportsbook's position in each local cell.

use std::fmt;

use prometheus_client::metrics::MetricType;
use stakehold_actors::domain::sportsbook::HouseTotals;
use stakehold_raft::CellId;

use super::Encoder;

/// A metric's name, its help, and its value in a cell.
type Gauge = (&'static str, &'static str, fn(&HouseTotals) -> i128);

const GAUGES: [Gauge; 3] = [
    ("tickets_open", "Tickets that have not been decided", |totals| totals.open_tickets.into()),
    ("sportsbook_risk", "What the house can lose on open tickets, in minor units", |totals| totals.risk),
    ("sportsbook_result", "Stakes less returns of decided tickets, in minor units", |totals| totals.result),
];

pub(super) fn encode(to: &mut Encoder<'_>, cells: &[(CellId, HouseTotals)]) -> fmt::Result {
    for (name, help, value) in GAUGES {
        to.family(name, help, MetricType::Gauge, None, &|encoder| {
            for (cell, totals) in cells {
                encoder.encode_family(&[("cell", cell.to_string())])?.encode_gauge(&(value(totals) as i64))?;
            }
            Ok(())
        })?;
    }
    Ok(())
}
