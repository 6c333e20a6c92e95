//! Generates recordings in the exchange-stream format. The same seed gives the same bytes.
//!
//! They cover what a replay must handle: several markets, initial and repeated images, heartbeats, several runners and
//! entries per message, trades on both sides, one-penny sizes, virtual ladders to ignore, traded prices off the ladder,
//! a suspension, the in-play turn, a non-runner and a dead heat.

use std::{
    collections::BTreeMap,
    fmt::Write as _,
    io::{self, Write},
};

use stakehold_actors::domain::trading::ladder::{TICKS, Tick};

/// What to generate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shape {
    pub seed: u64,
    /// Approximate number of messages. Each market's final suspension and close are extra.
    pub messages: u32,
    pub markets: u32,
    pub runners: u32,
    /// Record only the best three offers per side, by rank, as many recorders do.
    pub best_only: bool,
}

impl Default for Shape {
    fn default() -> Self {
        Self { seed: 1, messages: 1_000, markets: 2, runners: 6, best_only: false }
    }
}

/// Writes a whole recording.
///
/// # Errors
/// When the output cannot be written.
pub fn generate(shape: Shape, output: &mut dyn Write) -> io::Result<()> {
    let mut rng = SplitMix64(shape.seed);
    let mut clock = 1_700_000_000_000 + shape.seed % 1_000_000 * 1_000;
    let mut markets: Vec<Market> = (0..shape.markets.max(1)).map(|n| Market::new(n, shape, &mut rng)).collect();
    let mut serial = 0_u64;
    let mut line = |clock: u64, changes: &[String]| {
        serial += 1;
        writeln!(output, r#"{{"op":"mcm","id":2,"clk":"{serial:08}","pt":{clock},"mc":[{}]}}"#, changes.join(","))
    };
    for n in 0..shape.messages.max(10) {
        clock += 20 + rng.below(400);
        let permille = n * 1000 / shape.messages.max(10);
        if rng.one_in(60) {
            line(clock, &[])?;
            continue;
        }
        let mut changes = Vec::new();
        let both = rng.one_in(8);
        let first = rng.below(markets.len() as u64) as usize;
        for (index, market) in markets.iter_mut().enumerate() {
            if both || index == first {
                changes.extend(market.step(permille, &mut rng));
            }
        }
        line(clock, &changes)?;
    }
    for market in &mut markets {
        clock += 20_000;
        line(clock, &[market.suspend()])?;
        clock += 60_000;
        line(clock, &[market.close(&mut rng)])?;
    }
    Ok(())
}

/// Implemented here because a library's generator may change its output between versions.
struct SplitMix64(u64);

impl SplitMix64 {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    fn below(&mut self, n: u64) -> u64 {
        self.next() % n
    }

    fn one_in(&mut self, n: u64) -> bool {
        self.below(n) == 0
    }

    /// A size in pennies: a whole number of currency units about half the time, and occasionally tiny.
    fn size(&mut self) -> u64 {
        match self.below(12) {
            0 => 1 + self.below(40),
            1..=5 => 100 * (2 + self.below(60)),
            _ => 200 + self.below(40_000),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    NotStarted,
    Open,
    Suspended,
    InPlay,
}

struct Market {
    name: String,
    number: u32,
    phase: Phase,
    in_play: bool,
    runners: Vec<Runner>,
    /// When the market suspends to turn in play, and when a runner is removed, in thousandths of the recording.
    turn: u32,
    removal: Option<u32>,
    places: usize,
    suspended_for: u32,
    best_only: bool,
}

#[derive(Default)]
struct Runner {
    id: u64,
    removed: bool,
    /// Sizes in pennies by tick. Lays rest below `mid`, backs at or above it.
    lays: BTreeMap<usize, u64>,
    backs: BTreeMap<usize, u64>,
    traded: BTreeMap<u32, u64>,
    mid: usize,
}

impl Market {
    fn new(number: u32, shape: Shape, rng: &mut SplitMix64) -> Self {
        let runners = (0..shape.runners.max(2))
            .map(|n| Runner {
                id: 40_000_000 + u64::from(number) * 1_000 + u64::from(n),
                mid: 20 + rng.below(TICKS as u64 - 40) as usize,
                ..Runner::default()
            })
            .collect::<Vec<_>>();
        let removal = (runners.len() > 3 && rng.one_in(2)).then(|| 200 + rng.below(300) as u32);
        let places = if runners.len() > 4 && number % 2 == 1 { 2 } else { 1 };
        Self {
            name: format!("1.{}", 900_000_001 + number),
            number,
            phase: Phase::NotStarted,
            in_play: false,
            runners,
            turn: 550 + rng.below(250) as u32,
            removal,
            places,
            suspended_for: 0,
            best_only: shape.best_only,
        }
    }

    /// The market's changes in the next message.
    fn step(&mut self, permille: u32, rng: &mut SplitMix64) -> Vec<String> {
        match self.phase {
            Phase::NotStarted => {
                self.phase = Phase::Open;
                for runner in &mut self.runners {
                    (0..10).for_each(|_| runner.add(rng));
                }
                vec![self.image()]
            }
            Phase::Open if self.removal.is_some_and(|at| permille >= at) => {
                self.removal = None;
                vec![self.remove(rng)]
            }
            Phase::Open if permille >= self.turn => vec![self.suspend()],
            Phase::Suspended => {
                self.suspended_for += 1;
                if self.suspended_for < 3 {
                    // While suspended, offers can only shrink.
                    let before = self.snapshot();
                    self.runners.iter_mut().for_each(|runner| runner.take(rng));
                    return vec![self.delta(&before, None)];
                }
                self.suspended_for = 0;
                let before = self.snapshot();
                let turns = permille >= self.turn;
                self.phase = if turns { Phase::InPlay } else { Phase::Open };
                self.in_play |= turns;
                if turns {
                    // Half of the offers lapse at the turn.
                    for runner in &mut self.runners {
                        runner.lays.retain(|_, _| !rng.one_in(2));
                        runner.backs.retain(|_, _| !rng.one_in(2));
                    }
                }
                let definition = self.definition();
                vec![self.delta(&before, Some(definition))]
            }
            Phase::Open | Phase::InPlay => {
                if rng.one_in(150) {
                    return vec![self.image()];
                }
                let before = self.snapshot();
                for _ in 0..1 + rng.below(6) {
                    let n = rng.below(self.runners.len() as u64) as usize;
                    self.runners[n].act(rng);
                }
                let change = self.delta(&before, None);
                if rng.one_in(100) {
                    // Some recorders split one message's changes of a market in two.
                    return vec![
                        format!(r#"{{"id":"{}","marketDefinition":{}}}"#, self.name, self.definition()),
                        change,
                    ];
                }
                vec![change]
            }
        }
    }

    fn suspend(&mut self) -> String {
        self.phase = Phase::Suspended;
        format!(r#"{{"id":"{}","marketDefinition":{}}}"#, self.name, self.definition())
    }

    /// Removes a runner, which cancels its offers and the lays on all other runners.
    fn remove(&mut self, rng: &mut SplitMix64) -> String {
        let before = self.snapshot();
        let n = rng.below(self.runners.len() as u64) as usize;
        self.runners[n].removed = true;
        self.runners[n].backs.clear();
        self.runners.iter_mut().for_each(|runner| runner.lays.clear());
        self.phase = Phase::Suspended;
        let definition = self.definition();
        self.delta(&before, Some(definition))
    }

    fn close(&mut self, rng: &mut SplitMix64) -> String {
        let before = self.snapshot();
        for runner in &mut self.runners {
            runner.lays.clear();
            runner.backs.clear();
        }
        let live: Vec<usize> = (0..self.runners.len()).filter(|&n| !self.runners[n].removed).collect();
        let winners = self.places + usize::from(rng.one_in(4));
        let first = rng.below(live.len() as u64) as usize;
        let won: Vec<usize> = (0..winners.min(live.len())).map(|n| live[(first + n) % live.len()]).collect();
        let definition = self.defined("CLOSED", |n| if won.contains(&n) { "WINNER" } else { "LOSER" });
        self.delta(&before, Some(definition))
    }

    fn definition(&self) -> String {
        self.defined(if self.phase == Phase::Suspended { "SUSPENDED" } else { "OPEN" }, |_| "ACTIVE")
    }

    fn defined(&self, status: &str, of: impl Fn(usize) -> &'static str) -> String {
        let mut runners = String::new();
        for (n, runner) in self.runners.iter().enumerate() {
            let comma = if n > 0 { "," } else { "" };
            let status = if runner.removed { "REMOVED" } else { of(n) };
            let factor = 2 + n;
            let _ = write!(
                runners,
                r#"{comma}{{"adjustmentFactor":{factor}.125,"status":"{status}","sortPriority":{},"id":{}}}"#,
                n + 1,
                runner.id,
            );
        }
        let live = self.runners.iter().filter(|runner| !runner.removed).count();
        format!(
            concat!(
                r#"{{"bspMarket":false,"turnInPlayEnabled":true,"marketBaseRate":5,"eventId":"{}","eventTypeId":"7","#,
                r#""numberOfWinners":{},"bettingType":"ODDS","marketType":"{}","complete":true,"inPlay":{},"#,
                r#""numberOfActiveRunners":{},"betDelay":{},"status":"{}","priceLadderDefinition":{{"type":"CLASSIC"}},"#,
                r#""runners":[{}]}}"#
            ),
            33_000_000 + self.number / 2,
            self.places,
            if self.places == 1 { "WIN" } else { "PLACE" },
            self.in_play,
            live,
            u8::from(self.in_play),
            status,
            runners,
        )
    }

    fn snapshot(&self) -> Vec<[BTreeMap<u32, u64>; 3]> {
        self.runners.iter().map(Runner::ladders).collect()
    }

    fn image(&self) -> String {
        let nothing = vec![Default::default(); self.runners.len()];
        format!(
            r#"{{"id":"{}","img":true,"marketDefinition":{},"rc":[{}]}}"#,
            self.name,
            self.definition(),
            self.changes(&nothing)
        )
    }

    fn delta(&self, before: &[[BTreeMap<u32, u64>; 3]], definition: Option<String>) -> String {
        let definition =
            definition.map(|definition| format!(r#""marketDefinition":{definition},"#)).unwrap_or_default();
        format!(r#"{{"id":"{}",{definition}"rc":[{}],"con":true}}"#, self.name, self.changes(before))
    }

    fn changes(&self, before: &[[BTreeMap<u32, u64>; 3]]) -> String {
        let mut entries = Vec::new();
        for (runner, before) in self.runners.iter().zip(before) {
            let now = runner.ladders();
            let mut entry = String::new();
            for ((name, before), now) in ["atb", "atl", "trd"].iter().zip(before).zip(&now) {
                let (name, levels) = match *name {
                    "atb" if self.best_only => ("batb", ranks(before.iter().rev(), now.iter().rev())),
                    "atl" if self.best_only => ("batl", ranks(before.iter(), now.iter())),
                    name => (name, differences(before, now)),
                };
                if !levels.is_empty() {
                    let _ = write!(entry, r#""{name}":[{}],"#, levels.join(","));
                }
            }
            if !entry.is_empty() {
                // The virtual best offers that some recordings carry beside the real ones.
                entries.push(format!(r#"{{{entry}"bdatb":[[0,1.01,1.5]],"id":{}}}"#, runner.id));
            }
        }
        entries.join(",")
    }
}

fn differences(before: &BTreeMap<u32, u64>, now: &BTreeMap<u32, u64>) -> Vec<String> {
    let gone = before.keys().filter(|price| !now.contains_key(price)).map(|&price| (price, 0));
    let set = now.iter().filter(|(price, size)| before.get(price) != Some(size)).map(|(&price, &size)| (price, size));
    gone.chain(set).map(|(price, size)| format!("[{},{}]", decimal(u64::from(price)), decimal(size))).collect()
}

/// The changed entries of a table of the best three offers.
fn ranks<'a>(
    before: impl Iterator<Item = (&'a u32, &'a u64)>,
    now: impl Iterator<Item = (&'a u32, &'a u64)>,
) -> Vec<String> {
    let (before, now): (Vec<_>, Vec<_>) = (before.take(3).collect(), now.take(3).collect());
    let changed = (0..3).filter(|&rank| before.get(rank) != now.get(rank));
    let entry = |rank| {
        let (&price, &size) = now.get(rank).copied().unwrap_or((&0, &0));
        format!("[{rank},{},{}]", decimal(u64::from(price)), decimal(size))
    };
    changed.map(entry).collect()
}

/// Hundredths as the shortest decimal.
fn decimal(hundredths: u64) -> String {
    match (hundredths / 100, hundredths % 100) {
        (whole, 0) => format!("{whole}"),
        (whole, rest) if rest % 10 == 0 => format!("{whole}.{}", rest / 10),
        (whole, rest) => format!("{whole}.{rest:02}"),
    }
}

fn price_of(tick: usize) -> u32 {
    Tick::new(tick).map(Tick::price).expect("ticks stay on the ladder")
}

impl Runner {
    /// The sizes available to back, available to lay and traded, by price in hundredths.
    fn ladders(&self) -> [BTreeMap<u32, u64>; 3] {
        let by_price = |side: &BTreeMap<usize, u64>| side.iter().map(|(&tick, &size)| (price_of(tick), size)).collect();
        [by_price(&self.lays), by_price(&self.backs), self.traded.clone()]
    }

    fn act(&mut self, rng: &mut SplitMix64) {
        if self.removed {
            return;
        }
        match rng.below(10) {
            0..=3 => self.add(rng),
            4..=5 => self.take(rng),
            6..=7 => self.trade(rng),
            8 => self.drift(rng),
            _ => {
                // A cross-runner match: traded volume grows, but no offer shrinks.
                let off = price_of(self.mid) * 100 / 103;
                *self.traded.entry(off).or_default() += rng.size();
            }
        }
    }

    fn add(&mut self, rng: &mut SplitMix64) {
        let away = (rng.below(8) * (1 + rng.below(4))) as usize;
        if rng.one_in(2) {
            if let Some(tick) = self.mid.checked_sub(1 + away) {
                *self.lays.entry(tick).or_default() += rng.size();
            }
        } else if self.mid + away < TICKS {
            *self.backs.entry(self.mid + away).or_default() += rng.size();
        }
    }

    /// Cancels part or all of a random level.
    fn take(&mut self, rng: &mut SplitMix64) {
        let side = if rng.one_in(2) { &mut self.lays } else { &mut self.backs };
        if side.is_empty() {
            return;
        }
        let n = rng.below(side.len() as u64) as usize;
        let (&tick, &size) = side.iter().nth(n).expect("n is below the length");
        let left = if rng.one_in(2) { 0 } else { rng.below(size) };
        if left == 0 {
            side.remove(&tick)
        } else {
            side.insert(tick, left)
        };
    }

    /// Matches against the best offers, sometimes through several levels.
    fn trade(&mut self, rng: &mut SplitMix64) {
        for _ in 0..1 + rng.below(3) {
            let (side, tick) = if rng.one_in(2) {
                let tick = self.lays.keys().next_back().copied();
                (&mut self.lays, tick)
            } else {
                let tick = self.backs.keys().next().copied();
                (&mut self.backs, tick)
            };
            let Some(tick) = tick else { continue };
            let size = side[&tick];
            let taken = if rng.one_in(2) { size } else { 1 + rng.below(size) };
            if taken == size {
                side.remove(&tick)
            } else {
                side.insert(tick, size - taken)
            };
            *self.traded.entry(price_of(tick)).or_default() += taken;
        }
    }

    /// Moves the odds and removes the offers that are now on the wrong side.
    fn drift(&mut self, rng: &mut SplitMix64) {
        let step = 1 + rng.below(3) as usize;
        self.mid = if rng.one_in(2) { self.mid + step } else { self.mid.saturating_sub(step) };
        self.mid = self.mid.clamp(2, TICKS - 3);
        self.lays.retain(|&tick, _| tick < self.mid);
        self.backs.retain(|&tick, _| tick >= self.mid);
    }
}
