//! Handicaps and scores as JSON.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};
use stakehold_actors::domain::{
    trading::lines::{Handicap, LineKind},
    types::{RunnerDefinition, RunnerId, Score},
};

use super::{mirror, new_market::number_runners};

/// A handicap or goal line as a number. Quarters are exact in floating point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Line(pub Handicap);

impl Serialize for Line {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_f64(f64::from(self.0.quarters()) / 4.0)
    }
}

impl<'de> Deserialize<'de> for Line {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let quarters = f64::deserialize(deserializer)? * 4.0;
        let handicap = Handicap::from_quarters(quarters as i64).filter(|_| quarters.fract() == 0.0);
        handicap.map(Self).ok_or_else(|| D::Error::custom(format_args!("expected {}", Handicap::RULE)))
    }
}

mirror! {
    /// The goals of the home and the away team.
    #[serde(deny_unknown_fields)]
    Goals = Score { home: u16, away: u16 }
}

/// The runner that an order names. With another line's id and a handicap, it is one that no market has.
pub fn runner_at(runner: RunnerId, handicap: Option<Handicap>) -> RunnerId {
    handicap.map_or(runner, |handicap| runner.at(handicap).unwrap_or(RunnerId(u64::MAX)))
}

/// Numbers and names the runners of a new market. If any has a handicap, they are pairs: those without an id are the
/// selections 1 and 2 in turn, and each name gets its handicap.
///
/// # Errors
/// If an id is too large for a selection.
pub fn define_runners(given: Vec<(Option<RunnerId>, String, Option<Line>)>) -> Result<Vec<RunnerDefinition>, String> {
    let handicaps: Vec<Handicap> = given.iter().map(|(.., line)| line.map_or(Handicap::ZERO, |line| line.0)).collect();
    if handicaps.iter().all(|handicap| *handicap == Handicap::ZERO) {
        return Ok(number_runners(given.into_iter().map(|(id, name, _)| (id, name)).collect()));
    }
    let kind = LineKind::of_pair(handicaps[0], handicaps.get(1).copied().unwrap_or_default());
    let runners = given.into_iter().zip(handicaps).zip([1, 2].into_iter().cycle());
    let runners = runners.map(|(((id, name, _), handicap), selection)| {
        kind.runner(&RunnerDefinition { id: id.unwrap_or(RunnerId(selection)), name }, handicap)
    });
    runners.collect::<Option<_>>().ok_or_else(|| "a runner with a `handicap` needs an `id` below 2^31".into())
}

/// The `winners` of a new market: 0 if it has handicaps and is left at the default of 1.
pub fn winners_of(runners: &[RunnerDefinition], winners: u16) -> u16 {
    let has_handicaps = runners.iter().any(|runner| runner.id.handicap() != Handicap::ZERO);
    if has_handicaps && winners == 1 { 0 } else { winners }
}
