//! The navigation menu: event types, their competitions as groups, events and markets.

use serde::Serialize;
use stakehold_actors::domain::listing::catalogue::MarketRow;

use super::{
    catalogue::Category,
    common::{NoParams, group},
    search::{MarketFilter, start_time},
};
use crate::frontend::exchange_api::{
    call::Call,
    fault::Fault,
    wire::{Id, MarketRef, Time, market},
};

#[derive(Serialize)]
#[serde(tag = "type", rename_all = "SCREAMING_SNAKE_CASE", rename_all_fields = "camelCase")]
pub enum Node {
    #[serde(rename = "GROUP")]
    Root {
        id: u8,
        name: &'static str,
        children: Vec<Node>,
    },
    EventType {
        id: Id,
        name: String,
        children: Vec<Node>,
    },
    Group {
        id: Id,
        name: String,
        children: Vec<Node>,
    },
    Event {
        id: Id,
        name: String,
        country_code: String,
        children: Vec<Node>,
    },
    Market {
        id: MarketRef,
        name: String,
        exchange_id: Id,
        market_type: String,
        market_start_time: Time,
        number_of_winners: u16,
    },
}

pub async fn menu(call: &Call<'_>, _: NoParams) -> Result<Node, Fault> {
    let sports = group(MarketFilter::default().find(call).await?, |row| Some(market::event_type(&row.event).0));
    Ok(Node::Root { id: 0, name: "ROOT", children: sports.into_values().map(event_type).collect() })
}

fn event_type(rows: Vec<MarketRow>) -> Node {
    let Category { id, name } = Category::event_type(&rows[0]);
    let competitions = group(rows, |row| Some(row.event.competition.as_ref().map(|competition| competition.id)));
    Node::EventType { id, name, children: competitions.into_values().flat_map(competition).collect() }
}

/// Events without a competition stand directly under their event type.
fn competition(rows: Vec<MarketRow>) -> Vec<Node> {
    let competition = Category::competition(&rows[0]);
    let children = group(rows, |row| Some(row.event.event)).into_values().map(event).collect();
    match competition {
        Some(Category { id, name }) => vec![Node::Group { id, name, children }],
        None => children,
    }
}

fn event(rows: Vec<MarketRow>) -> Node {
    let event = rows[0].event.clone();
    let markets = rows.into_iter().map(|row| Node::Market {
        id: MarketRef(row.summary.market),
        exchange_id: Id(1),
        market_start_time: start_time(&row),
        number_of_winners: row.winners,
        name: row.summary.name,
        market_type: row.summary.market_type,
    });
    let country_code = event.country.unwrap_or_default();
    Node::Event { id: Id(event.event.0), name: event.name, country_code, children: markets.collect() }
}
