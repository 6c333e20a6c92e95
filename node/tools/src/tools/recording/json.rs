//! Parses the lines of a recording into messages. Fields that a replay does not need are ignored, since they vary with
//! the recording's age and sport.

use serde::{
    Deserialize, Deserializer,
    de::{Error as _, IgnoredAny},
};
use serde_json::value::RawValue;
use stakehold_actors::domain::types::RunnerId;

use super::{
    decimal::{Micros, whole},
    message::{
        Definition, MarketChange, Message, Ranked, RunnerChange, RunnerEntry, RunnerStatus, Sides, Status, Traded,
    },
};

/// The largest runner id that the exchange accepts.
const RUNNER_MAX: u64 = (1 << 31) - 1;

/// One top-level JSON object of a recording.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Object {
    Message(Message),
    /// An operation without market changes, such as `connection`, `status` or `ocm`.
    Other(String),
}

/// A human-readable reason why a line could not be parsed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct LineError(String);

/// Parses the objects on a line. Usually there is one, but some recorders write empty lines or no line breaks. After
/// invalid JSON, the rest of the line is lost.
pub fn objects(line: &[u8]) -> impl Iterator<Item = Result<Object, LineError>> {
    let (text, foreign) = match std::str::from_utf8(line) {
        Ok(text) => (text, None),
        Err(_) => ("", Some(Err(LineError("is not UTF-8 text".into())))),
    };
    let objects = serde_json::Deserializer::from_str(text).into_iter::<RawObject<'_>>();
    let read = |raw: serde_json::Result<RawObject<'_>>| raw.map_err(|error| not_a_message(&error))?.read();
    foreign.into_iter().chain(objects.map(read))
}

/// The parser counts lines from the start of the message, not of the file.
fn not_a_message(error: &serde_json::Error) -> LineError {
    let why = error.to_string().replace(" at line 1 column ", " at column ").replace(" at line ", " at its line ");
    LineError(format!("is not a message: {why}"))
}

/// Whether this line is the end of a truncated recording.
pub(crate) fn ends_within_a_message(line: &[u8]) -> bool {
    let mut objects = serde_json::Deserializer::from_slice(line).into_iter::<IgnoredAny>();
    !line.ends_with(b"\n") && objects.any(|object| object.is_err_and(|error| error.is_eof()))
}

/// An integer, also as data frames and spreadsheets write it: `7.0`, `7e0` or `"7"`.
struct Whole<T>(T);

impl<'de, T: TryFrom<i128>> Deserialize<'de> for Whole<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = <&RawValue>::deserialize(deserializer)?.get();
        let number = whole(text).ok_or_else(|| D::Error::custom(format!("{text:.40} is not a whole number")))?;
        T::try_from(number).map(Whole).map_err(|_| D::Error::custom(format!("{number} is out of range")))
    }
}

/// Normalises a keyword's case and whitespace.
fn keyword(text: String) -> String {
    text.trim().to_ascii_uppercase()
}

#[derive(Deserialize)]
#[serde(expecting = "a JSON object")]
struct RawObject<'a> {
    op: String,
    pt: Option<Whole<u64>>,
    #[serde(borrow)]
    mc: Option<Vec<RawChange<'a>>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a JSON object")]
struct RawChange<'a> {
    id: String,
    img: Option<bool>,
    #[serde(borrow)]
    market_definition: Option<RawDefinition<'a>>,
    #[serde(borrow)]
    rc: Option<Vec<RawRunnerChange<'a>>>,
}

type RawLevels<'a> = Option<Vec<(&'a RawValue, &'a RawValue)>>;
type RawRanks<'a> = Option<Vec<(&'a RawValue, &'a RawValue, &'a RawValue)>>;

#[derive(Deserialize)]
#[serde(expecting = "a JSON object")]
struct RawRunnerChange<'a> {
    id: Whole<i64>,
    #[serde(borrow)]
    hc: Option<&'a RawValue>,
    #[serde(borrow)]
    atb: RawLevels<'a>,
    #[serde(borrow)]
    atl: RawLevels<'a>,
    #[serde(borrow)]
    trd: RawLevels<'a>,
    #[serde(borrow)]
    batb: RawRanks<'a>,
    #[serde(borrow)]
    batl: RawRanks<'a>,
    #[serde(borrow)]
    bdatb: RawRanks<'a>,
    #[serde(borrow)]
    bdatl: RawRanks<'a>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a JSON object")]
struct RawDefinition<'a> {
    status: String,
    in_play: Option<bool>,
    betting_type: Option<String>,
    market_type: Option<String>,
    price_ladder_definition: Option<RawLadder>,
    number_of_winners: Option<Whole<u16>>,
    complete: Option<bool>,
    #[serde(borrow)]
    event_id: Option<&'a RawValue>,
    event_name: Option<String>,
    name: Option<String>,
    #[serde(borrow)]
    market_base_rate: Option<&'a RawValue>,
    #[serde(borrow)]
    runners: Option<Vec<RawRunner<'a>>>,
}

#[derive(Deserialize)]
#[serde(expecting = "a JSON object")]
struct RawLadder {
    #[serde(rename = "type")]
    kind: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a JSON object")]
struct RawRunner<'a> {
    id: Whole<i64>,
    status: Option<String>,
    #[serde(borrow)]
    hc: Option<&'a RawValue>,
    #[serde(borrow)]
    adjustment_factor: Option<&'a RawValue>,
    name: Option<String>,
}

/// A runner's id, hashed into range if the exchange would not accept it.
fn runner(id: i64) -> u64 {
    let taken = u64::try_from(id).ok().filter(|id| *id <= RUNNER_MAX);
    taken.unwrap_or_else(|| xxhash_rust::xxh3::xxh3_64(&id.to_le_bytes()) & RUNNER_MAX)
}

fn number(raw: &RawValue) -> Result<Micros, LineError> {
    Micros::parse(raw.get()).map_err(|error| LineError(format!("holds a number that cannot be used: {error}")))
}

fn number_or_zero(raw: Option<&RawValue>) -> Result<Micros, LineError> {
    raw.map_or(Ok(Micros(0)), number)
}

/// Parses a price and its size. An entry that removes a level may have the price zero.
fn offer(price: &RawValue, size: &RawValue) -> Result<(Micros, Micros), LineError> {
    let (price, size) = (number(price)?, number(size)?);
    if price.0 < 0 || size.0 < 0 || (price.0 == 0 && size.0 > 0) {
        return Err(LineError(format!("offers {size} at {price}, which cannot be")));
    }
    Ok((price, size))
}

fn levels(raw: RawLevels<'_>) -> Result<Vec<(Micros, Micros)>, LineError> {
    raw.unwrap_or_default().into_iter().map(|(price, size)| offer(price, size)).collect()
}

fn ranks(raw: RawRanks<'_>) -> Result<Vec<Ranked>, LineError> {
    let ranked = |(rank, price, size)| {
        let (price, size) = offer(price, size)?;
        Ok(Ranked { rank: number(rank)?, price, size })
    };
    raw.unwrap_or_default().into_iter().map(ranked).collect()
}

impl RawObject<'_> {
    fn read(self) -> Result<Object, LineError> {
        if !self.op.trim().eq_ignore_ascii_case("mcm") {
            if self.mc.is_some_and(|changes| !changes.is_empty()) {
                return Err(LineError(format!("has market changes, but its `op` is `{:.40}`, not `mcm`", self.op)));
            }
            return Ok(Object::Other(self.op));
        }
        let Whole(published) = self.pt.ok_or_else(|| LineError("has no publishing time `pt`".into()))?;
        let changes = self.mc.unwrap_or_default().into_iter().map(RawChange::read).collect::<Result<_, _>>()?;
        Ok(Object::Message(Message { published, changes }))
    }
}

impl RawChange<'_> {
    fn read(self) -> Result<MarketChange, LineError> {
        Ok(MarketChange {
            market: self.id.trim().to_owned(),
            image: self.img.unwrap_or(false),
            definition: self.market_definition.map(RawDefinition::read).transpose()?,
            runners: self.rc.unwrap_or_default().into_iter().map(RawRunnerChange::read).collect::<Result<_, _>>()?,
        })
    }
}

impl RawRunnerChange<'_> {
    fn read(self) -> Result<RunnerChange, LineError> {
        Ok(RunnerChange {
            runner: runner(self.id.0),
            handicap: number_or_zero(self.hc)?,
            ladders: Sides { to_back: levels(self.atb)?, to_lay: levels(self.atl)? },
            best: Sides { to_back: ranks(self.batb)?, to_lay: ranks(self.batl)? },
            display: Sides { to_back: ranks(self.bdatb)?, to_lay: ranks(self.bdatl)? },
            traded: match self.trd {
                None => Traded::Unchanged,
                Some(list) if list.is_empty() => Traded::Cleared,
                list => Traded::Levels(levels(list)?),
            },
        })
    }
}

impl RawDefinition<'_> {
    fn read(self) -> Result<Definition, LineError> {
        let status = match keyword(self.status).as_str() {
            "INACTIVE" => Status::Inactive,
            "OPEN" => Status::Open,
            "SUSPENDED" => Status::Suspended,
            "CLOSED" => Status::Closed,
            other => return Err(LineError(format!("holds a market with the unknown status `{other}`"))),
        };
        // Converted below from millionths of a percent to basis points.
        let base_rate = number_or_zero(self.market_base_rate)?;
        let defaults = Definition::default();
        Ok(Definition {
            status,
            in_play: self.in_play.unwrap_or(defaults.in_play),
            betting_type: self.betting_type.map_or(defaults.betting_type, keyword),
            market_type: self.market_type.map_or(defaults.market_type, keyword),
            price_ladder: self.price_ladder_definition.and_then(|ladder| ladder.kind).map(keyword),
            winners: self.number_of_winners.map_or(defaults.winners, |winners| winners.0),
            complete: self.complete.unwrap_or(defaults.complete),
            event: self.event_id.map(|raw| raw.get().trim_matches('"').to_owned()).unwrap_or_default(),
            event_name: self.event_name,
            name: self.name,
            base_rate_bp: (base_rate.0.clamp(0, 100 * Micros::ONE) / 10_000) as u32,
            runners: self.runners.unwrap_or_default().into_iter().map(RawRunner::read).collect::<Result<_, _>>()?,
        })
    }
}

impl RawRunner<'_> {
    fn read(self) -> Result<RunnerEntry, LineError> {
        let status = match self.status.map(keyword).as_deref() {
            None | Some("ACTIVE" | "HIDDEN") => RunnerStatus::Active,
            Some("WINNER") => RunnerStatus::Winner,
            Some("LOSER") => RunnerStatus::Loser,
            Some("PLACED") => RunnerStatus::Placed,
            Some("REMOVED" | "REMOVED_VACANT") => RunnerStatus::Removed,
            Some(other) => return Err(LineError(format!("holds a runner with the unknown status `{other}`"))),
        };
        // Round millionths of a percent to thousandths.
        let reduction = (number_or_zero(self.adjustment_factor)?.0 + 500) / 1_000;
        Ok(RunnerEntry {
            runner: RunnerId(runner(self.id.0)),
            handicap: number_or_zero(self.hc)?,
            status,
            reduction: reduction.clamp(0, 99_999) as u32,
            name: self.name,
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::tools::recording::generate::{Shape, generate};

    fn all(text: &[u8]) -> Vec<Result<Object, LineError>> {
        objects(text).collect()
    }

    fn message(text: &str) -> Message {
        match all(text.as_bytes()).as_slice() {
            [Ok(Object::Message(message))] => message.clone(),
            other => panic!("{text}: {other:?}"),
        }
    }

    #[test]
    fn a_message_is_parsed_and_unknown_fields_are_ignored() {
        let text = concat!(
            r#"{"op":"mcm","id":2,"clk":"AAA","pt":1471370159007,"ct":"SUB_IMAGE","mc":[{"id":"1.2","img":true,"tv":1.5,"#,
            r#""rc":[{"id":7,"hc":-1.5,"atb":[[1.02,0.21]],"atl":[["3.5",1E+1]],"trd":[],"batb":[[0,2.5,7]],"ltp":2.6},"#,
            r#"{"id":8,"trd":[[8.18,2]]},{"id":9,"atb":null}]}]}"#,
            "\r\n"
        );
        let message = message(text);
        let change = &message.changes[0];
        assert_eq!((message.published, change.market.as_str(), change.image), (1_471_370_159_007, "1.2", true));
        let [first, second, third] = &change.runners[..] else { panic!("three entries") };
        let micros = |text| Micros::parse(text).unwrap();
        assert_eq!((first.runner, first.handicap), (7, micros("-1.5")));
        assert_eq!(first.ladders.to_back, [(micros("1.02"), micros("0.21"))]);
        assert_eq!(first.ladders.to_lay, [(micros("3.5"), micros("10"))]);
        assert_eq!(first.best.to_back, [Ranked { rank: micros("0"), price: micros("2.5"), size: micros("7") }]);
        assert_eq!(first.traded, Traded::Cleared);
        assert_eq!(second.traded, Traded::Levels(vec![(micros("8.18"), micros("2"))]));
        assert_eq!(third, &RunnerChange { runner: 9, ..RunnerChange::default() });
    }

    #[test]
    fn a_definition_is_read_with_defaults_for_what_is_missing() {
        let text = r#"{"op":"mcm","pt":1,"mc":[{"id":"1","marketDefinition":{"status":"OPEN","marketBaseRate":2.5,"eventId":31,
            "runners":[{"id":1},{"id":2,"status":"REMOVED","adjustmentFactor":20.8335},{"id":3,"status":"HIDDEN","adjustmentFactor":250}]}}]}"#;
        let message = message(text);
        let definition = message.changes[0].definition.as_ref().unwrap();
        assert_eq!((definition.status, definition.betting_type.as_str()), (Status::Open, "ODDS"));
        assert_eq!((definition.winners, definition.complete, definition.base_rate_bp), (1, true, 250));
        assert_eq!((definition.event.as_str(), definition.price_ladder.as_ref()), ("31", None));
        let runners: Vec<_> = definition.runners.iter().map(|entry| (entry.status, entry.reduction)).collect();
        assert_eq!(
            runners,
            [(RunnerStatus::Active, 0), (RunnerStatus::Removed, 20_834), (RunnerStatus::Active, 99_999)]
        );
    }

    #[test]
    fn a_line_may_hold_several_messages_or_none() {
        let heartbeat = |published| Ok(Object::Message(Message { published, changes: Vec::new() }));
        assert!(all(b" \r\n").is_empty());
        assert_eq!(all(br#"{"op":"mcm","pt":1}{"op":"mcm","pt":2} {"op":"mcm","pt":3}"#), [1, 2, 3].map(heartbeat));
        let cut_short = all(br#"{"op":"mcm","pt":1}{"op":"mcm","#);
        assert!(cut_short.len() == 2 && cut_short[0] == heartbeat(1) && cut_short[1].is_err(), "{cut_short:?}");
    }

    #[test]
    fn out_of_range_runner_ids_are_hashed_into_range() {
        for (id, kept) in [(0, true), (2_147_483_647, true), (2_147_483_648, false), (-7, false)] {
            let text = r#"{"op":"mcm","pt":1,"mc":[{"id":"1","marketDefinition":{"status":"OPEN","runners":[{"id":ID}]},"rc":[{"id":ID}]}]}"#;
            let change = message(&text.replace("ID", &id.to_string())).changes.remove(0);
            let runner = change.runners[0].runner;
            assert_eq!((runner <= RUNNER_MAX, i64::try_from(runner) == Ok(id)), (true, kept), "{id}");
            assert_eq!(change.definition.unwrap().runners[0].runner, RunnerId(runner), "{id}");
        }
    }

    #[test]
    fn truncated_and_malformed_lines_are_distinguished() {
        let whole = r#"{"op":"mcm","pt":1,"mc":[{"id":"é"}]}"#.as_bytes();
        for cut in 1..whole.len() {
            assert!(ends_within_a_message(&whole[..cut]), "{cut}");
        }
        for other in [whole, b"", b"not json", b"{}}", b"{\"op\":\n"] {
            assert!(!ends_within_a_message(other), "{}", String::from_utf8_lossy(other));
        }
    }

    #[test]
    fn invalid_messages_get_specific_errors() {
        assert_eq!(all(br#"{"op":"status","id":1}"#), [Ok(Object::Other("status".into()))]);
        for (text, why) in [
            (&b"\xff\xfe"[..], "UTF-8"),
            (b"{", "not a message"),
            (b"[]", "not a message"),
            (b"{}", "op"),
            (br#"{"op":"mcm",}"#, "trailing comma at column 13"),
            (br#"{"op":"mcm"}"#, "publishing time"),
            (br#"{"op":"mcm","pt":-1}"#, "not a message"),
            (br#"{"op":"mcm","pt":1,"mc":{}}"#, "not a message"),
            (br#"{"op":"mcm","pt":1,"mc":[{"id":1}]}"#, "not a message"),
            (br#"{"op":"mcm","pt":1,"mc":[{"id":"1","rc":[{}]}]}"#, "id"),
            (br#"{"op":"mcm","pt":1,"mc":[{"id":"1","rc":[{"id":1,"atb":[[1]]}]}]}"#, "not a message"),
            (br#"{"op":"mcm","pt":1,"mc":[{"id":"1","rc":[{"id":1,"atb":[[true,1]]}]}]}"#, "number"),
            (br#"{"op":"mcm","pt":1,"mc":[{"id":"1","rc":[{"id":1,"atb":[[1e300,1]]}]}]}"#, "too large"),
            (br#"{"op":"mcm","pt":1,"mc":[{"id":"1","rc":[{"id":1,"atb":[[0,1]]}]}]}"#, "cannot be"),
            (br#"{"op":"mcm","pt":1,"mc":[{"id":"1","marketDefinition":{}}]}"#, "status"),
            (br#"{"op":"mcm","pt":1,"mc":[{"id":"1","marketDefinition":{"status":"ODD"}}]}"#, "ODD"),
            (
                br#"{"op":"mcm","pt":1,"mc":[{"id":"1","marketDefinition":{"status":"OPEN","runners":[{"id":1,"status":"LAME"}]}}]}"#,
                "LAME",
            ),
        ] {
            let error = all(text).remove(0).unwrap_err().to_string();
            assert!(error.contains(why), "{}: {error}", String::from_utf8_lossy(text));
        }
    }

    proptest! {
        #[test]
        fn corrupt_lines_never_panic(seed in 0_u64..50, at in any::<prop::sample::Index>(), byte in any::<u8>()) {
            let mut text = Vec::new();
            let shape = Shape { seed, messages: 10, markets: 1, runners: 4, best_only: seed % 2 == 1 };
            generate(shape, &mut text).unwrap();
            let at = at.index(text.len());
            text[at] = byte;
            for line in text.split(|b| *b == b'\n') {
                let _ = all(line);
                let _ = all(&line[..line.len() / 2]);
            }
        }
    }
}
