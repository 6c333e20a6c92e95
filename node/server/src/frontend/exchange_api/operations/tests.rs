//! Seeded property tests of the request parser, and tables for numbers, times and weights.

use proptest::{prelude::*, sample::Index, test_runner::RngSeed};
use serde_json::{Value, json};
use stakehold_actors::domain::{
    trading::ladder::{TICKS, Tick},
    types::{MarketId, Minor},
};

use super::{book, catalogue, cleared, orders::placing, prices::PriceProjection, search::MarketFilter};
use crate::frontend::exchange_api::{
    fault::{Code, Service},
    rpc::Envelope,
    wire::{Decimal, MarketRef, Money, Time, lenient::parse},
};

/// As a client would write it, through floats.
fn place(price: u32, size: i64) -> Value {
    let limit = json!({"price": f64::from(price) * 0.01, "size": size as f64 * 0.01, "persistenceType": "PERSIST"});
    let instruction = json!({"orderType": "LIMIT", "selectionId": 7, "side": "LAY", "limitOrder": limit});
    json!({"marketId": "1.100001020", "instructions": [instruction], "async": true, "marketVersion": {"version": 3}})
}

fn envelope(params: &Value) -> String {
    json!({"jsonrpc": "2.0", "method": "SportsAPING/v1.0/placeOrders", "params": params, "id": 1}).to_string()
}

/// Another spelling of the same request. Each bit of `choices` decides about one value or name.
fn respell(value: Value, choices: &mut u64) -> Value {
    *choices = choices.rotate_right(1);
    match (value, *choices & 1 == 1) {
        (value @ (Value::Number(_) | Value::Bool(_)), true) => format!(" {value}").into(),
        (Value::String(text), true) => text.parse().unwrap_or_else(|_| text.to_lowercase().into()),
        (Value::Array(mut items), true) => respell(items.remove(0), choices),
        (Value::Array(items), false) => items.into_iter().map(|item| respell(item, choices)).collect(),
        (Value::Object(members), is_changed) => {
            let name = |name: String| if is_changed { name.to_uppercase() } else { name };
            let extra = [("locale".into(), "en".into()), ("minFillSize".into(), Value::Null)];
            let members = members.into_iter().map(|(key, value)| (name(key), respell(value, choices)));
            members.chain(extra.into_iter().filter(|_| is_changed)).collect()
        }
        (value, _) => value,
    }
}

/// Any JSON whose names are those of real requests.
fn any_json() -> impl Strategy<Value = Value> {
    let names =
        "filter|marketIds?|marketStartTime|from|maxResults|betStatus|betIds|priceProjection|instructions|.{0,50}";
    let text = "SETTLED|-?[0-9]{1,45}(\\.[0-9]{0,45})?(e-?[0-9]{1,11})?|[0-9]{4}-0[0-9]-[0-3]1(T00:00Z)?|.{0,200}";
    let leaf = prop_oneof![
        Just(Value::Null),
        any::<i64>().prop_map(Value::from),
        any::<f64>().prop_map(Value::from),
        text.prop_map(Value::from)
    ];
    leaf.prop_recursive(4, 32, 4, move |inner| {
        let object = prop::collection::vec((names, inner.clone()), 0..4).prop_map(Value::from_iter);
        prop_oneof![3 => object, 1 => prop::collection::vec(inner, 0..3).prop_map(Value::from)]
    })
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 1_000,
        rng_seed: RngSeed::Fixed(7),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn every_spelling_gives_the_same_order(tick in 0..TICKS, size in 1..10_000_000_000_i64, choices: u64) {
        let price = Tick::new(tick).unwrap().price();
        let clean: placing::Params = parse(&place(price, size).to_string()).unwrap();
        let order = clean.orders(Default::default()).unwrap().remove(0).order;
        prop_assert_eq!((order.price, order.size), (price, Minor(size)));
        let text = envelope(&respell(place(price, size), &mut { choices }));
        prop_assert_eq!(parse(Envelope::parse(&text).unwrap().params()), Ok(clean));
    }

    #[test]
    fn a_truncated_request_is_not_json(end: Index) {
        let text = envelope(&place(250, 500));
        let fault = Envelope::parse(&text[..end.index(text.len())]).err();
        prop_assert_eq!(fault.map(|fault| fault.code), Some(Code::NotJson));
    }

    #[test]
    fn a_damaged_request_is_refused_or_gives_orders_within_bounds(at: Index, noise in "[-0-9e.\"\\[{,]{1,12}|.") {
        let mut text = envelope(&place(250, 500));
        text.insert_str(at.index(text.len()), &noise);
        let call = Envelope::parse(&text).ok().filter(|call| call.operation(Service::Sports).is_ok());
        let params = call.and_then(|call| parse::<placing::Params>(call.params()).ok());
        for placed in params.and_then(|params| params.orders(Default::default()).ok()).unwrap_or_default() {
            prop_assert!(placed.order.price > 100 && (Minor(1)..=Minor::MAX_AMOUNT).contains(&placed.order.size));
        }
    }

    #[test]
    fn any_json_is_read_or_gets_a_short_message(value in any_json()) {
        let text = value.to_string();
        let errors = [
            parse::<placing::Params>(&text).err(),
            parse::<catalogue::Params>(&text).err(),
            parse::<cleared::Params>(&text).err(),
            parse::<book::Params>(&text).err(),
            parse::<MarketFilter>(&text).err(),
            parse::<Decimal>(&text).err(),
            parse::<Time>(&text).err(),
        ];
        prop_assert!(errors.iter().flatten().all(|error| error.chars().count() < 600), "{errors:?}");
    }

    #[test]
    fn written_values_read_back(minor in -(1_i64 << 46)..1 << 46, ms in 0..253_402_300_800_000_u64, market: u64) {
        let (time, market) = (Time(ms), MarketRef(MarketId(market)));
        let text = serde_json::to_string(&(Money(Minor(minor)), time, market)).unwrap();
        prop_assert_eq!(parse(&text), Ok((Decimal::from_hundredths(minor), time, market)));
    }
}

#[test]
fn values_are_written_in_the_published_form() {
    let amounts = [0, 5, -250, 1_000, i64::MIN].map(|minor| Money(Minor(minor)));
    let text = serde_json::to_string(&(amounts, Decimal::average_price(800, Minor(3)), Time(1_000_000_000_000)));
    assert_eq!(text.unwrap(), r#"[[0.0,0.05,-2.5,10.0,-92233720368547758.08],2.666667,"2001-09-09T01:46:40.000Z"]"#);
}

#[test]
fn times_are_read_as_clients_write_them() {
    for text in ["2030-06-01", "2030-06-01T00:00:00", "2030-06-01 00:00:00.0000000Z", r"2030-06-01T01:00:00\u002B0100"]
    {
        assert_eq!(parse(&format!("\"{text}\"")), Ok(Time(1_906_502_400_000)), "{text}");
    }
    assert_eq!(parse("\"0001-01-01T00:00:00\""), Ok(Time(0)));
    assert!(parse::<Time>("\"01/06/2030\"").is_err() && parse::<Time>("1906502400").is_err());
}

#[test]
fn errors_name_the_field() {
    let deep = format!(r#"{{"filter":{{"eventIds":{}{}}}}}"#, "[".repeat(100_000), "]".repeat(100_000));
    for (text, cause) in [
        (r#"{"filter":{}}"#, "missing field `maxResults`"),
        (r#"{"filter":{},"maxResults":1.5}"#, "maxResults: expected a whole number, not 1.5"),
        (r#"{"filter":{},"maxResults":1,"max_results":2}"#, "duplicate field `maxResults`"),
        (r#"{"filter":{"sport":7},"maxResults":1}"#, "unknown field `sport`"),
        (r#"{"filter":{},"maxResults":1,"marketProjections":[]}"#, "unknown field `marketProjections`"),
        (&deep, "filter.eventIds[0]: expected an id"),
    ] {
        let error = parse::<catalogue::Params>(text).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn projections_have_their_published_weights() {
    for (data, depth, weight) in [
        (&[][..], 0, 2),
        (&["SP_AVAILABLE", "SP_TRADED"], 0, 10),
        (&["EX_BEST_OFFERS"], 0, 5),
        (&["EX_BEST_OFFERS"], 9, 15),
        (&["EX_TRADED"], 0, 17),
        (&["EX_BEST_OFFERS", "EX_TRADED"], 0, 20),
        (&["EX_BEST_OFFERS", "EX_ALL_OFFERS", "EX_TRADED"], 0, 32),
    ] {
        let overrides = json!({"bestPricesDepth": depth, "rollupLiabilityFactor": 0, "rollupLiabilityThreshold": 0});
        let text = json!({"priceData": data, "exBestOffersOverrides": overrides, "rolloverStakes": true}).to_string();
        assert_eq!(parse::<PriceProjection>(&text).unwrap().weight(2), 2 * weight, "{data:?}");
    }
}
