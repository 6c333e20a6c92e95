//! The published form of order changes, and the order filter. Pure.

use std::{collections::BTreeMap, ops::Not};

use crate::frontend::exchange_api::wire::Selections;
use serde::{Serialize, Serializer};
use stakehold_actors::domain::{
    ordering::starting_price::{OrderType, SpTerms},
    types::{AccountId, MarketId, Minor, OrderId, Persistence, Reference, RunnerId, Side},
};

use super::order::Order;
use crate::frontend::exchange_api::{
    stream::request::OrderFilter,
    wire::{Decimal, Id, MarketRef, Money, Price, market::hc},
};

/// One price of a ladder of matched stakes.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Rung {
    pub runner: RunnerId,
    pub scope: Scope,
    pub side: Side,
    pub price: u32,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    Overall,
    Strategy(Option<Reference>),
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MarketChange {
    id: MarketRef,
    account_id: AccountId,
    #[serde(skip_serializing_if = "Not::not")]
    full_image: bool,
    #[serde(skip_serializing_if = "Not::not")]
    pub closed: bool,
    #[serde(skip_serializing_if = "BTreeMap::is_empty", serialize_with = "values")]
    orc: BTreeMap<RunnerId, RunnerChange>,
    #[serde(skip)]
    pub is_conflated: bool,
    #[serde(skip)]
    selections: Selections,
}

#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct RunnerChange {
    id: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    hc: Option<Decimal>,
    #[serde(skip_serializing_if = "Not::not")]
    full_image: bool,
    #[serde(skip_serializing_if = "BTreeMap::is_empty", serialize_with = "values")]
    uo: BTreeMap<OrderId, PublishedOrder>,
    #[serde(flatten)]
    overall: Matches,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    smc: BTreeMap<String, Matches>,
}

#[derive(Default, Serialize)]
struct Matches {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    mb: Vec<(Price, Money)>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    ml: Vec<(Price, Money)>,
}

impl MarketChange {
    pub fn new(market: MarketId, selections: Selections, account_id: AccountId) -> Self {
        Self {
            id: MarketRef(market),
            account_id,
            full_image: false,
            closed: false,
            orc: BTreeMap::new(),
            is_conflated: false,
            selections,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.orc.is_empty() && !self.closed && !self.full_image
    }

    pub fn set_image(&mut self, is_image: bool) {
        self.full_image = is_image;
        self.orc.values_mut().for_each(|runner| runner.full_image = is_image);
    }

    pub fn add_order(&mut self, order: &Order, filter: &OrderFilter) {
        if admits(filter, &order.facts.refs.strategy_ref) {
            self.runner(order.view.runner).uo.insert(order.view.order, PublishedOrder::new(order));
        }
    }

    /// The filter's strategies do not restrict the overall position.
    pub fn add_rung(&mut self, rung: &Rung, size: Minor, filter: &OrderFilter) {
        let matches = match &rung.scope {
            Scope::Overall if filter.include_overall_position != Some(false) => &mut self.runner(rung.runner).overall,
            Scope::Strategy(strategy) if filter.partition_matched_by_strategy_ref && admits(filter, strategy) => {
                self.runner(rung.runner).smc.entry(text(strategy).into()).or_default()
            }
            Scope::Overall | Scope::Strategy(_) => return,
        };
        let ladder = if rung.side == Side::Back { &mut matches.mb } else { &mut matches.ml };
        ladder.push((Price(rung.price), Money(size)));
    }

    fn runner(&mut self, id: RunnerId) -> &mut RunnerChange {
        self.orc.entry(id).or_insert_with(|| RunnerChange {
            id: self.selections.id(id),
            hc: hc(id),
            ..RunnerChange::default()
        })
    }
}

/// The names are the published abbreviations: `s…` for sizes, `…d` for dates, `rf…` for the client's references.
#[derive(Serialize)]
struct PublishedOrder {
    id: Id,
    p: Price,
    s: Money,
    side: &'static str,
    status: &'static str,
    pt: &'static str,
    ot: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    bsp: Option<Money>,
    pd: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    md: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cd: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ld: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    avp: Option<Decimal>,
    sm: Money,
    sr: Money,
    sl: Money,
    sc: Money,
    sv: Money,
    /// The regulator's codes, which this exchange does not have.
    rac: &'static str,
    rc: &'static str,
    rfo: String,
    rfs: String,
}

impl PublishedOrder {
    fn new(order: &Order) -> Self {
        let Order { view, facts, .. } = order;
        // An order at the starting price has a liability instead of a size.
        let [s, sr] = if facts.sp.is_some() { [Minor::ZERO; 2] } else { [view.size, view.remaining] }.map(Money);
        Self {
            id: Id(view.order.0),
            p: Price(view.price),
            s,
            side: if view.side == Side::Back { "B" } else { "L" },
            status: if order.is_open() { "E" } else { "EC" },
            pt: match view.persistence {
                Persistence::Lapse => "L",
                Persistence::Persist => "P",
                Persistence::MarketOnClose => "MOC",
            },
            ot: match facts.sp.map_or(OrderType::Limit, SpTerms::order_type) {
                OrderType::Limit => "L",
                OrderType::LimitOnClose => "LOC",
                OrderType::MarketOnClose => "MOC",
            },
            bsp: facts.sp.map(|terms| Money(terms.liability)),
            pd: view.placed,
            md: facts.matched_at,
            cd: facts.cancelled_at,
            ld: facts.lapsed_at,
            avp: view.matched.is_positive().then(|| Decimal::average_price(view.matched_value, view.matched)),
            sm: Money(view.matched),
            sr,
            sl: Money(view.lapsed),
            sc: Money(view.cancelled),
            sv: Money(view.voided),
            rac: "",
            rc: "",
            rfo: text(&facts.refs.order_ref).into(),
            rfs: text(&facts.refs.strategy_ref).into(),
        }
    }
}

fn admits(filter: &OrderFilter, strategy: &Option<Reference>) -> bool {
    filter.customer_strategy_refs.is_empty() || filter.customer_strategy_refs.contains(text(strategy))
}

fn text(reference: &Option<Reference>) -> &str {
    reference.as_ref().map_or("", Reference::as_str)
}

fn values<K, V: Serialize, S: Serializer>(map: &BTreeMap<K, V>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(map.values())
}
