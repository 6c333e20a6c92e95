//! What the demo lists: endless series of events. An event follows from its series and round alone, so that creating
//! it again after a restart finds the same markets.

use std::{cmp::Ordering, ops::Range};

use stakehold_actors::domain::{
    listing::{events::Event, options::MarketOptions},
    types::{EventId, MarketDefinition, Minor},
};

use super::{
    odds::Odds,
    sports::{CRICKET, FOOTBALL, Format, GREYHOUNDS, HORSES, Sport, TENNIS},
};
use crate::tools::bots::noise::Seed;

/// The ids of scheduled events. The last digit is the series, and those before it count the rounds. Readers of
/// Betfair's data need ids of 32 bits.
pub const EVENTS: Range<u64> = 1_700_000_000..1_800_000_000;
const _: () = assert!(EVENTS.end <= i32::MAX as u64);
pub const STRIDE: u64 = 10;
pub const BET_DELAY_S: u16 = 1;
const RACE_RUNNERS: usize = 6;
const RACES_PER_CARD: u64 = 12;

/// Has one event at a time.
#[derive(Clone, Copy, Debug)]
pub enum Series {
    Standing(&'static Standing),
    Scheduled(&'static Scheduled),
}

/// A market that stays open before play. Scripts rely on its id, and data directories on its exact definition.
#[derive(Debug)]
pub struct Standing {
    event: u64,
    sport: &'static Sport,
    name: &'static str,
    venue: &'static str,
    /// Name and type.
    market: (&'static str, &'static str),
    /// Names and prices, which are scaled to a book of 100 %.
    runners: &'static [(&'static str, u32)],
    /// A price below any that the first runner drifts to.
    pub takeable: u32,
}

#[derive(Debug)]
pub struct Scheduled {
    number: u64,
    sport: &'static Sport,
    /// From listing to the off: when the demo starts, and later.
    pub first_lead_s: u64,
    pub lead_s: u64,
    /// From the off to the finish.
    pub length_s: u64,
}

const MATCH_ODDS: (&str, &str) = ("Match odds", "MATCH_ODDS");

pub static STANDING: [Standing; 3] = [
    Standing {
        event: 1,
        sport: &FOOTBALL,
        name: "Rovers v United",
        venue: "Station Road",
        market: MATCH_ODDS,
        runners: &[("Rovers", 240), ("United", 320), ("The draw", 345)],
        takeable: 224,
    },
    Standing {
        event: 2,
        sport: &HORSES,
        name: "15:30 at Ashford",
        venue: "Ashford",
        market: ("To win", "WIN"),
        runners: &[
            ("Copper Kettle", 380),
            ("Night Ferry", 460),
            ("Old Ledger", 660),
            ("Sixpence", 900),
            ("Tall Order", 1100),
        ],
        takeable: 280,
    },
    Standing {
        event: 3,
        sport: &TENNIS,
        name: "Hart v Okafor",
        venue: "Westhaven",
        market: MATCH_ODDS,
        runners: &[("Hart", 166), ("Okafor", 250)],
        takeable: 158,
    },
];

pub static SCHEDULED: [Scheduled; 7] = [
    Scheduled { number: 0, sport: &HORSES, first_lead_s: 25, lead_s: 240, length_s: 26 },
    Scheduled { number: 1, sport: &HORSES, first_lead_s: 115, lead_s: 240, length_s: 26 },
    Scheduled { number: 2, sport: &HORSES, first_lead_s: 205, lead_s: 240, length_s: 26 },
    Scheduled { number: 3, sport: &GREYHOUNDS, first_lead_s: 75, lead_s: 158, length_s: 18 },
    Scheduled { number: 4, sport: &FOOTBALL, first_lead_s: 0, lead_s: 60, length_s: 900 },
    Scheduled { number: 5, sport: &TENNIS, first_lead_s: 420, lead_s: 300, length_s: 600 },
    Scheduled { number: 6, sport: &CRICKET, first_lead_s: 1_200, lead_s: 900, length_s: 900 },
];

/// An event with its markets.
#[derive(Debug)]
pub struct Fixture {
    pub event: Event,
    pub markets: Vec<Listing>,
}

#[derive(Debug)]
pub struct Listing {
    pub reference: String,
    pub definition: MarketDefinition,
    pub odds: Odds,
}

impl Series {
    pub fn options(self) -> MarketOptions {
        let mut options = MarketOptions::default();
        if let Self::Scheduled(scheduled) = self {
            options.catalogue.flags = scheduled.sport.flags;
        }
        options
    }

    pub fn fixture(self, round: u64) -> Fixture {
        match self {
            Self::Standing(standing) => standing.fixture(round),
            Self::Scheduled(scheduled) => scheduled.fixture(round),
        }
    }
}

impl Standing {
    fn fixture(&self, round: u64) -> Fixture {
        let event = self.sport.event(EventId(self.event), self.name, self.venue);
        let (names, strengths): (Vec<_>, _) =
            self.runners.iter().map(|&(name, price)| (name, 100.0 / f64::from(price))).unzip();
        let mut market = listing(&event, self.market, &names, Odds::Contest(strengths));
        market.definition.bet_delay_s = 5;
        market.reference = match round {
            0 => format!("dev-market-{}", self.event),
            _ => format!("dev-market-{}-{}", self.event, round + 1),
        };
        Fixture { event, markets: vec![market] }
    }
}

impl Scheduled {
    /// The event's round, if it belongs to this series.
    pub fn round_of(&self, EventId(id): EventId) -> Option<u64> {
        (EVENTS.contains(&id) && id % STRIDE == self.number).then(|| (id - EVENTS.start) / STRIDE)
    }

    fn fixture(&self, round: u64) -> Fixture {
        let (sport, id) = (self.sport, EventId(EVENTS.start + round * STRIDE + self.number));
        let seed = Seed(!id.0);
        let strengths =
            |runners: usize| Vec::from_iter((0..runners as u64).map(|n| 0.15_f64.powf(seed.with(n).unit())));
        if let Format::Race { titles, has_traps } = sport.format {
            let venue = cycle(sport.venues, self.number);
            let event = sport.event(id, &format!("{venue}, race {}", round % RACES_PER_CARD + 1), venue);
            let label = |(name, trap): (&str, u32)| if has_traps { format!("{trap}. {name}") } else { name.into() };
            let names: Vec<String> = self.entrants(round, RACE_RUNNERS).into_iter().zip(1..).map(label).collect();
            let title = cycle(titles, round + self.number);
            let win = listing(&event, (title, "WIN"), &names, Odds::Contest(strengths(RACE_RUNNERS)));
            let place = listing(&event, ("To be placed", "PLACE"), &names, Odds::FirstTwo(strengths(RACE_RUNNERS)));
            return Fixture { event, markets: vec![win, place] };
        }
        let sides = self.entrants(round, 2);
        let event = sport.event(id, &sides.join(" v "), cycle(sport.venues, round));
        let markets = match sport.format {
            Format::Football => football_markets(&event, sides[0], sides[1]),
            _ => vec![listing(&event, MATCH_ODDS, &sides, Odds::Contest(strengths(2)))],
        };
        Fixture { event, markets }
    }

    /// The series of one sport divide its entrants, so that none is in two events at once.
    fn entrants(&self, round: u64, count: usize) -> Vec<&'static str> {
        let series = SCHEDULED.iter().filter(|other| other.sport.entrants == self.sport.entrants).count();
        let own: Vec<_> = self.sport.entrants.split(", ").skip(self.number as usize % series).step_by(series).collect();
        (0..count as u64).map(|n| cycle(&own, round * count as u64 + n)).collect()
    }
}

fn football_markets(event: &Event, home: &str, away: &str) -> Vec<Listing> {
    let result = Odds::Goals(|home, away| match home.cmp(&away) {
        Ordering::Greater => 0,
        Ordering::Less => 1,
        Ordering::Equal => 2,
    });
    let total = Odds::Goals(|home, away| usize::from(home + away > 2));
    let both = Odds::Goals(|home, away| usize::from(home == 0 || away == 0));
    vec![
        listing(event, MATCH_ODDS, &[home, away, "The draw"], result),
        listing(event, ("Over/under 2.5 goals", "OVER_UNDER_25"), &["Under 2.5 goals", "Over 2.5 goals"], total),
        listing(event, ("Both teams to score", "BOTH_TEAMS_TO_SCORE"), &["Yes", "No"], both),
    ]
}

fn listing(event: &Event, (name, market_type): (&str, &str), runners: &[impl ToString], odds: Odds) -> Listing {
    let definition = MarketDefinition {
        name: name.into(),
        market_type: market_type.into(),
        winners: odds.winners().into(),
        bet_delay_s: BET_DELAY_S,
        max_stake: Minor(1_000_000),
        ..MarketDefinition::win(event.event, &event.name, (1..).zip(runners.iter().map(ToString::to_string)))
    };
    Listing { reference: format!("dev-market-{}-{market_type}", event.event), definition, odds }
}

fn cycle(names: &[&'static str], n: u64) -> &'static str {
    names[n as usize % names.len()]
}
