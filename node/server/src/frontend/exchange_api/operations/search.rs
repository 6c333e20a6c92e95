//! Finds the open and suspended markets that a `MarketFilter` selects. The cells apply the conditions that they know,
//! to keep the pages few, and this node applies all of them.

use std::collections::BTreeSet;

use stakehold_actors::{
    api::{Request, Response},
    domain::{
        containers::paging::ROWS_MAX,
        listing::{
            catalogue::MarketRow,
            filters::{self, FILTER_VALUES_MAX},
        },
        ordering::order_details::OrderDetail,
        reads::market_data,
        types::{EventId, MarketStatus, validation::NAME_CHARS_MAX},
    },
};

use super::common::{OrderStatus, allows, check_count};
use crate::frontend::exchange_api::{
    call::{Call, Orders, gather, read},
    fault::Fault,
    wire::{
        Id, MarketRef, Time, TimeRange,
        market::{self, BettingType},
    },
};

const MARKET_IDS_MAX: usize = 1_000;
/// Venues, countries, market types and race types together.
const LABELS_MAX: usize = 500;

words! { BetDelayModel { Passive, Dynamic } }

params! {
    #[derive(Default)]
    #[serde(rename = "Closed")]
    MarketFilter {} optional {
        bsp_only: Option<bool>,
        turn_in_play_enabled: Option<bool>,
        in_play_only: Option<bool>,
        text_query: String,
        exchange_ids: BTreeSet<Id>,
        event_type_ids: BTreeSet<Id>,
        event_ids: BTreeSet<Id>,
        competition_ids: BTreeSet<Id>,
        market_ids: BTreeSet<MarketRef>,
        venues: Vec<String>,
        market_countries: Vec<String>,
        market_type_codes: Vec<String>,
        race_types: Vec<String>,
        market_betting_types: BTreeSet<BettingType>,
        bet_delay_models: BTreeSet<BetDelayModel>,
        market_start_time: TimeRange,
        with_orders: BTreeSet<OrderStatus>,
    }
}

pub fn start_time(row: &MarketRow) -> Time {
    row.market_time.map_or(market::UNSCHEDULED, Time)
}

impl MarketFilter {
    /// The markets, by start time and then by id.
    pub async fn find(&self, call: &Call<'_>) -> Result<Vec<MarketRow>, Fault> {
        self.check()?;
        let _scan = call.begin_scan()?;
        let mut events = self.event_ids.clone();
        if (1..=FILTER_VALUES_MAX).contains(&self.market_ids.len()) {
            let states = gather(self.market_ids.iter().map(|id| call.market(id.0))).await?;
            events = states.iter().flatten().map(|state| Id(state.view.summary.event.0)).collect();
            if events.is_empty() {
                return Ok(Vec::new());
            }
        }
        let (filter, mut after, mut rows) = (Box::new(self.for_cells(&events)), None, Vec::new());
        loop {
            let request = Request::FindMarkets { filter: filter.clone(), after, limit: ROWS_MAX };
            let page = read!(call, request, Response::MarketRows(page) => page)?.ok_or_else(Fault::unexpected)?;
            call.keep(page.items.len())?;
            rows.extend(page.items.into_iter().filter(|row| self.matches(row)));
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        rows.sort_by_key(start_time);
        if self.with_orders.is_empty() { Ok(rows) } else { self.keep_with_orders(call, rows).await }
    }

    fn check(&self) -> Result<(), Fault> {
        if !self.market_betting_types.is_empty() && !self.market_betting_types.iter().any(BettingType::is_offered) {
            return Err(Fault::invalid(format!("`marketBettingTypes` selects nothing. {}", BettingType::OFFERED)));
        }
        if self.text_query.chars().count() > NAME_CHARS_MAX {
            return Err(Fault::invalid(format!("`textQuery` may have {NAME_CHARS_MAX} characters.")));
        }
        let labels = [&self.venues, &self.market_countries, &self.market_type_codes, &self.race_types];
        check_count("The filter's lists of names", labels.into_iter().map(Vec::len).sum(), LABELS_MAX)?;
        check_count("`marketIds`", self.market_ids.len(), MARKET_IDS_MAX)
    }

    /// A filter that selects at least these markets. The cells know nothing of the [defaults](market).
    fn for_cells(&self, events: &BTreeSet<Id>) -> filters::MarketFilter {
        fn if_few<T>(values: impl ExactSizeIterator<Item = T>) -> Vec<T> {
            if values.len() <= FILTER_VALUES_MAX { values.collect() } else { Vec::new() }
        }
        let mut filter = filters::MarketFilter {
            events: if_few(events.iter().map(|id| EventId(id.0))),
            competitions: if_few(self.competition_ids.iter().map(|id| id.0)),
            market_types: if_few(self.market_type_codes.iter().cloned()),
            statuses: vec![MarketStatus::Open, MarketStatus::Suspended],
            in_play: self.in_play_only,
            ..filters::MarketFilter::default()
        };
        if !self.event_type_ids.contains(&market::OTHER_SPORTS) {
            filter.sports = if_few(self.event_type_ids.iter().map(|id| id.0));
        }
        if !self.market_start_time.contains(market::UNSCHEDULED.0) {
            let TimeRange { from, to } = self.market_start_time;
            filter.market_time = market_data::TimeRange { from: from.map(|at| at.0), to: to.map(|at| at.0 + 1) };
        }
        filter
    }

    fn matches(&self, row: &MarketRow) -> bool {
        let MarketRow { summary, event, flags, .. } = row;
        let is = |wanted: Option<bool>, actual| wanted.is_none_or(|wanted| wanted == actual);
        let has = |wanted: &[String], label: Option<&String>| {
            wanted.is_empty()
                || label.is_some_and(|label| wanted.iter().any(|one| one.trim().eq_ignore_ascii_case(label)))
        };
        let competition = event.competition.as_ref();
        allows(&self.market_ids, &MarketRef(summary.market))
            && allows(&self.market_betting_types, &BettingType::of(row.winners))
            && allows(&self.exchange_ids, &Id(1))
            && allows(&self.event_ids, &Id(event.event.0))
            && allows(&self.event_type_ids, &market::event_type(event).0)
            && (self.competition_ids.is_empty()
                || competition.is_some_and(|one| self.competition_ids.contains(&Id(one.id))))
            && is(self.bsp_only, flags.starting_price)
            && is(self.turn_in_play_enabled, flags.in_play)
            && is(self.in_play_only, summary.in_play)
            && has(&self.venues, event.venue.as_ref())
            && has(&self.market_countries, event.country.as_ref())
            && has(&self.market_type_codes, Some(&summary.market_type))
            && has(&self.race_types, row.race_type.as_ref())
            && self.bet_delay_models.is_empty()
            && self.market_start_time.contains(start_time(row).0)
            && (self.text_query.is_empty() || self.has_text(row))
    }

    /// Whether one of the market's names contains the query, in which `*` stands for any text.
    fn has_text(&self, MarketRow { summary, event, .. }: &MarketRow) -> bool {
        let query = self.text_query.trim().to_lowercase();
        let categories = event.sport.iter().chain(&event.competition).map(|category| &category.name);
        categories.chain(&event.venue).chain([&event.name, &summary.name]).any(|name| {
            query
                .split('*')
                .try_fold(name.to_lowercase().as_str(), |rest, part| Some(rest.split_once(part)?.1))
                .is_some()
        })
    }

    async fn keep_with_orders(&self, call: &Call<'_>, mut rows: Vec<MarketRow>) -> Result<Vec<MarketRow>, Fault> {
        let entered = BTreeSet::from_iter(call.wallet().await?.markets);
        rows.retain(|row| entered.contains(&row.summary.market));
        let which = if self.with_orders.contains(&OrderStatus::ExecutionComplete) { Orders::All } else { Orders::Open };
        let wanted = |detail: &OrderDetail| self.with_orders.contains(&OrderStatus::of(&detail.order));
        let orders = gather(rows.iter().map(|row| call.orders(row.summary.market, which, wanted))).await?;
        let markets: BTreeSet<_> = orders.iter().flatten().map(|detail| detail.order.market).collect();
        rows.retain(|row| markets.contains(&row.summary.market));
        Ok(rows)
    }
}
