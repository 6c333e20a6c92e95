//! Parses one line into a request. Pure.

use std::{collections::BTreeSet, ops::RangeInclusive};

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::status::{Code, Failure};
use crate::{
    frontend::exchange_api::wire::{Id, MarketRef, lenient, market::BettingType},
    protocol::cursor::Cursor,
};

pub const LEVELS_MAX: usize = 10;
const LEVELS_DEFAULT: u64 = 3;
const HEARTBEAT_MS: RangeInclusive<u64> = 500..=5_000;
const CONFLATE_MS: RangeInclusive<u64> = 0..=120_000;
/// Every message repeats the id.
const ID_BYTES_MAX: usize = 64;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum RequestId {
    Number(i64),
    Text(String),
}

#[derive(Debug, PartialEq)]
pub enum Request {
    Authentication(Credentials),
    Heartbeat,
    Markets(Terms, Box<MarketFilter>, Projection),
    Orders(Terms, OrderFilter),
}

#[derive(Clone, Debug, PartialEq)]
pub struct Credentials {
    pub app_key: String,
    pub session: String,
}

/// What both kinds of subscription choose.
#[derive(Debug, PartialEq)]
pub struct Terms {
    pub resume: Option<Cursor>,
    pub conflate_ms: u64,
    pub heartbeat_ms: u64,
    pub is_segmented: bool,
}

/// All conditions must hold. An empty list admits everything.
#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(rename = "Closed", rename_all = "camelCase", default, deny_unknown_fields)]
pub struct MarketFilter {
    pub market_ids: BTreeSet<MarketRef>,
    pub event_ids: BTreeSet<Id>,
    pub event_type_ids: BTreeSet<Id>,
    pub market_types: Vec<String>,
    pub venues: Vec<String>,
    pub country_codes: Vec<String>,
    pub race_types: Vec<String>,
    pub betting_types: Vec<BettingType>,
    pub bet_delay_models: Vec<BetDelayModel>,
    pub bsp_market: Option<bool>,
    pub turn_in_play_enabled: Option<bool>,
}

#[derive(Debug, PartialEq, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum BetDelayModel {
    Passive,
    Dynamic,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Field {
    ExBestOffersDisp,
    ExBestOffers,
    ExAllOffers,
    ExTraded,
    ExTradedVol,
    ExLtp,
    ExMarketDef,
    SpTraded,
    SpProjected,
}

/// The market data that a subscription receives.
#[derive(Debug, PartialEq)]
pub struct Projection {
    /// Empty selects all.
    pub fields: BTreeSet<Field>,
    pub levels: usize,
}

impl Projection {
    pub fn has(&self, field: Field) -> bool {
        self.fields.is_empty() || self.fields.contains(&field)
    }
}

#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(rename = "Closed", rename_all = "camelCase", default, deny_unknown_fields)]
pub struct OrderFilter {
    /// True unless given.
    pub include_overall_position: Option<bool>,
    pub partition_matched_by_strategy_ref: bool,
    pub customer_strategy_refs: BTreeSet<String>,
    pub account_ids: Vec<Id>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
enum Op {
    Authentication,
    Heartbeat,
    MarketSubscription,
    OrderSubscription,
}

#[derive(Default, Deserialize)]
#[serde(rename = "Closed", rename_all = "camelCase", default, deny_unknown_fields)]
struct DataFilter {
    fields: BTreeSet<Field>,
    ladder_levels: Option<i64>,
}

/// Read first, so that an error in another member can name the request.
#[derive(Deserialize)]
struct Head<'a> {
    #[serde(borrow)]
    id: Option<&'a RawValue>,
}

/// The members of all requests.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
struct Members {
    op: Option<Op>,
    app_key: String,
    session: String,
    clk: String,
    initial_clk: String,
    conflate_ms: Option<i64>,
    heartbeat_ms: Option<i64>,
    segmentation_enabled: bool,
    market_filter: MarketFilter,
    market_data_filter: DataFilter,
    order_filter: OrderFilter,
}

pub fn parse(line: &str) -> Result<(Option<RequestId>, Request), Failure> {
    let invalid = |message| Code::InvalidInput.because(message);
    let id = lenient::parse::<Head<'_>>(line).map_err(invalid)?.id.map(parse_id).transpose()?;
    match lenient::parse(line).map_err(invalid).and_then(Members::into_request) {
        Ok(request) => Ok((id, request)),
        Err(failure) => Err(failure.of(&id)),
    }
}

fn parse_id(raw: &RawValue) -> Result<RequestId, Failure> {
    let id = Some(raw.get()).filter(|text| text.trim_matches('"').len() <= ID_BYTES_MAX);
    let id =
        id.and_then(|text| serde_json::from_str(text).or_else(|_| lenient::parse(text).map(RequestId::Number)).ok());
    id.ok_or_else(|| Code::InvalidInput.because(format!("id: expected an integer, or up to {ID_BYTES_MAX} characters")))
}

impl Members {
    fn into_request(self) -> Result<Request, Failure> {
        match self.op {
            None => Err(Code::InvalidInput.because("The request has no `op`.")),
            Some(Op::Heartbeat) => Ok(Request::Heartbeat),
            Some(Op::Authentication) => match (self.app_key.trim(), self.session.trim()) {
                ("", _) => Err(Code::NoAppKey.because("The request has no `appKey`.")),
                (_, "") => Err(Code::NoSession.because("The request has no `session`.")),
                (key, session) => {
                    Ok(Request::Authentication(Credentials { app_key: key.into(), session: session.into() }))
                }
            },
            Some(Op::MarketSubscription) => self.into_market_subscription(),
            Some(Op::OrderSubscription) if !self.order_filter.account_ids.is_empty() => {
                Err(Code::InvalidRequest.because("A subscription covers only its own account; omit `accountIds`."))
            }
            Some(Op::OrderSubscription) => Ok(Request::Orders(self.terms()?, self.order_filter)),
        }
    }

    fn into_market_subscription(self) -> Result<Request, Failure> {
        let types = &self.market_filter.betting_types;
        if !types.is_empty() && !types.iter().any(BettingType::is_offered) {
            return Err(Code::InvalidRequest.because(BettingType::OFFERED));
        }
        let (terms, DataFilter { fields, ladder_levels }) = (self.terms()?, self.market_data_filter);
        let levels = clamp(ladder_levels, 1..=LEVELS_MAX as u64).unwrap_or(LEVELS_DEFAULT) as usize;
        Ok(Request::Markets(terms, Box::new(self.market_filter), Projection { fields, levels }))
    }

    fn terms(&self) -> Result<Terms, Failure> {
        let clock =
            |text: &str| Some(text.trim()).filter(|text| !text.is_empty()).map(str::parse::<Cursor>).transpose();
        Ok(Terms {
            resume: clock(&self.clk)?.or(clock(&self.initial_clk)?),
            conflate_ms: clamp(self.conflate_ms, CONFLATE_MS).unwrap_or(0),
            heartbeat_ms: clamp(self.heartbeat_ms, HEARTBEAT_MS).unwrap_or(*HEARTBEAT_MS.end()),
            is_segmented: self.segmentation_enabled,
        })
    }
}

fn clamp(given: Option<i64>, bounds: RangeInclusive<u64>) -> Option<u64> {
    given.map(|value| u64::try_from(value).unwrap_or(0).clamp(*bounds.start(), *bounds.end()))
}
