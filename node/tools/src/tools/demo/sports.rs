//! The demo's sports and their fictional names.

use stakehold_actors::domain::{
    listing::{
        catalogue::MarketFlags,
        events::{Category, Event},
    },
    types::EventId,
};

#[derive(Debug)]
pub struct Sport {
    id: u64,
    name: &'static str,
    competition: &'static str,
    pub format: Format,
    /// Of its scheduled markets.
    pub flags: MarketFlags,
    pub venues: &'static [&'static str],
    /// Separated by commas.
    pub entrants: &'static str,
}

#[derive(Debug)]
pub enum Format {
    Football,
    HeadToHead,
    Race { titles: &'static [&'static str], has_traps: bool },
}

impl Sport {
    pub fn event(&self, id: EventId, name: &str, venue: &str) -> Event {
        Event {
            sport: Some(Category { id: self.id, name: self.name.into() }),
            competition: Some(Category { id: 900_000 + self.id, name: self.competition.into() }),
            country: Some("GB".into()),
            timezone: Some("Europe/London".into()),
            venue: Some(venue.into()),
            ..Event::named(id, name)
        }
    }
}

const PLAIN: MarketFlags =
    MarketFlags { in_play: true, persistence: true, discount: true, cross_matching: false, starting_price: false };

pub const FOOTBALL: Sport = Sport {
    id: 1,
    name: "Football",
    competition: "Counties Premier Division",
    format: Format::Football,
    flags: MarketFlags { cross_matching: true, ..PLAIN },
    venues: &["Foundry Lane", "Harbour Road", "The Maltings", "Beacon Park"],
    entrants: "Aldmouth City, Brackwell Town, Carrick Vale, Dunmere Athletic, Eastholm, Fenwick Albion, Port Ellery, \
        Kelbrook Wanderers, Marlow Heath, Northgate County, Stanmoor",
};

pub const TENNIS: Sport = Sport {
    id: 2,
    name: "Tennis",
    competition: "Westhaven Open",
    format: Format::HeadToHead,
    flags: MarketFlags { cross_matching: true, ..PLAIN },
    venues: &["Westhaven"],
    entrants: "Lindqvist, Moreau, Takeda, Varga, Castellano, Adeyemi, Brandt, Sorensen, Kowal",
};

pub const CRICKET: Sport = Sport {
    id: 4,
    name: "Cricket",
    competition: "Shires T20 Cup",
    format: Format::HeadToHead,
    flags: PLAIN,
    venues: &["Abbey Meadow", "Millpond Oval", "Orchard Ground"],
    entrants: "Wexshire, Coastal Kestrels, Fenland Herons, Harrowdale, Moorland Stags, Avonmere, Lakeland Otters",
};

pub const HORSES: Sport = Sport {
    id: 7,
    name: "Horse Racing",
    competition: "Flat Series",
    format: Format::Race {
        titles: &["5f Sprint Handicap", "1m Maiden Stakes", "7f Novice Stakes", "1m2f Handicap", "6f Fillies' Stakes"],
        has_traps: false,
    },
    flags: MarketFlags { starting_price: true, ..PLAIN },
    venues: &["Thornbury Park", "Kingsmere", "Elmstead Downs"],
    entrants: "Harbour Lantern, Velvet Almanac, Quiet Rebellion, Saffron Road, Paper Admiral, Winter Orchard, \
        Borrowed Thunder, Marble Finch, Last Tram Home, Amber Signal, Northern Errand, Salt And Silver, \
        Gallant Tailor, Midnight Parcel, Clover Bridge, Second Fiddle, Distant Bugle, Painted Compass, Idle Rumour, \
        Bramble King, Lady Meridian, Slate Runner, Honest Pirate, Morning Ration, Cobalt Sky, Tin Lighthouse, \
        Rambling Duke, Hazel Comet, Spare Umbrella, Frosted Acre, Royal Postscript, Lucky Sextant, Wild Tamarind, \
        Drifting Ember, Chalk Stream, Bold Apprentice",
};

pub const GREYHOUNDS: Sport = Sport {
    id: 4339,
    name: "Greyhound Racing",
    competition: "Graded Series",
    format: Format::Race { titles: &["A3 480m", "D2 275m", "A1 480m", "S2 660m"], has_traps: true },
    flags: PLAIN,
    venues: &["Canal Road"],
    entrants: "Brisk Biscuit, Millbank Flyer, Pepper Dash, Kilbrack Echo, Tidy Rocket, Blue Thimble, Foxglove Jet, \
        Rapid Pebble, Ginger Arrow, Coalyard Star, Nimble Penny, Dusty Zephyr, Little Tempest",
};
