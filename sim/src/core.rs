//! The core level: cells on ideal logs, with the oracles run after every entry.
//!
//! An episode randomly interleaves client retries and duplicates, market actors that lose their state, lost,
//! duplicated, delayed and reordered messages, crashes with replay, clock skew and batched entries.
//!
//! Raft, disks, real actors and timers exist only at the cluster level.

mod approvals;
mod catalogue;
mod clients;
mod corrections;
mod delays;
mod feeds;
mod lines;
mod logins;
mod matches;
mod operator;
mod payments;
pub(crate) mod people;
mod products;
mod protection;
mod records;
mod results;
mod safeguards;
mod sportsbook;
mod world;

use std::{any::Any, collections::VecDeque, ops::Range, panic::AssertUnwindSafe};

use stakehold_actors::domain::{
    cell::Cell,
    command::{Command, Effect, Verdict},
    ordering::instruction::Instruction,
    past::format,
    types::{AccountId, EventId, MarketId, Minor},
};
use stakehold_raft::{
    CellId, Cells,
    ids::kind,
    replica::{Ack, Applied, Batch, Delivery, Item, Origin, Outcome},
};

use self::world::World;
use crate::{
    books::Entry,
    hooks,
    oracles::{Counts, Oracles, Violation},
    rng::{self, Rng},
};

const ACCOUNTS: usize = 8;
const LIVE_MARKETS: usize = 6;
const REMEMBERED: usize = 200;
/// Of so many episodes one has extreme values in it: they get in the way of what is meant.
const ODD_EPISODES: u64 = 4;
/// Of a hundred of its steps, those before which somebody sends one.
const ODD: u64 = 6;
/// One episode in this many has the workload of [`catalogue`].
const CATALOGUE_EPISODES: u64 = 5;
/// One episode in this many has the workloads of [`products`] and [`logins`].
const PRODUCT_EPISODES: u64 = 6;
/// None of the first episodes has either: the museum finds most mutants in those.
const PLAIN_EPISODES: u64 = 15;
/// Names the dice that say whether an episode's clients are exacting.
const EXACTING: u64 = 0x0DDC_11E7;
/// Names the dice of the world with [`payments`].
const PAYMENTS: u64 = 0x9A_1D;
/// Names the dice that say when a cell gets the newest format.
const RAISES: u64 = 0xF0_12A7;
/// Names the dice that say when a message is changed on its way.
const FORGED: u64 = 0xF0_26ED;
/// When an episode begins, in milliseconds.
const START: u64 = 1_000_000;
/// How long instructions are good for, in milliseconds.
const LIFE: Range<u64> = 300..60_300;
/// So often everything is carried and everything due is done, at most, until all is at rest.
const ROUNDS: u32 = 2_000;

/// Something somebody means to do. It may be lost, come late, or come twice.
#[derive(Clone, Debug)]
enum Intent {
    /// A market actor takes the instruction in and does the next thing for it.
    Try(Instruction),
    Propose(CellId, Command),
}

/// When a cell gets which format.
type Raise = (u64, CellId, u16);

/// What an episode came to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Episode {
    /// How often what happened, by the oracles' names and the driver's.
    pub counts: Counts,
    pub entries: u64,
    /// Items that were commands.
    pub commands: u64,
}

impl Episode {
    /// Adds the totals of another world of the same seed.
    fn add(&mut self, other: Self) {
        self.entries += other.entries;
        self.commands += other.commands;
        for (what, times) in other.counts {
            *self.counts.entry(what).or_default() += times;
        }
    }
}

/// An episode in which something was that must never be.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("core episode of seed {seed}, step {step}: {violation}")]
pub struct Failure {
    pub seed: u64,
    /// How many steps were done before; at the number of steps asked for it was at rest.
    pub step: u64,
    pub violation: Violation,
}

/// The same episode with a known mistake in the code (see [`crate::museum`]), which this thread makes
/// until it returns.
///
/// # Errors
/// The first violation: there should be one, in some episode.
///
/// # Panics
/// Unless this is the [overlay build](crate::overlay).
pub fn mistaken(seed: u64, steps: u64, watch: Watch, mistake: &'static str) -> Result<Episode, Failure> {
    hooks::with(seed, Some(mistake), 0, Rng::new(seed), || watched(seed, steps, watch))
}

/// Who looks at the entries of an episode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Watch {
    All,
    /// All but the reference exchange, which sees nearly every mistake first: to learn which invariant
    /// a mistake breaks. What the machine asserts of an invariant is a crash like any other then.
    Invariants,
}

/// Takes so many random steps in a new world, and then brings it to rest. The same seed is the same
/// episode, for ever.
///
/// # Errors
/// The first violation.
pub fn episode(seed: u64, steps: u64) -> Result<Episode, Failure> {
    hooks::with(seed, None, 0, Rng::new(seed), || watched(seed, steps, Watch::All))
}

fn watched(seed: u64, steps: u64, watch: Watch) -> Result<Episode, Failure> {
    if watch == Watch::All {
        records::episode(seed).map_err(|violation| Failure { seed, step: 0, violation })?;
    }
    let run = Run::new(seed, watch);
    if run.has_products && watch == Watch::All {
        logins::episode(seed)
            .and_then(|()| approvals::episode(seed))
            .and_then(|()| feeds::episode(seed))
            .and_then(|()| people::episode(seed))
            .and_then(|()| safeguards::episode(seed))
            .and_then(|()| protection::episode(seed))
            .map_err(|violation| Failure { seed, step: 0, violation })?;
    }
    let has_payments = run.has_products;
    let mut episode = run.run(seed, steps)?;
    // A separate world, so that the first stays as the museum knows it.
    if has_payments {
        let paying = Run { has_payments: true, ..Run::new(rng::of(seed, &[PAYMENTS]), watch) };
        episode.add(paying.run(seed, steps / 2)?);
    }
    let episode = sportsbook::episode(seed, steps, watch, delays::episode(seed, steps, watch, episode)?)?;
    let episode = corrections::episode(seed, steps, watch, lines::episode(seed, steps, watch, episode)?)?;
    results::episode(seed, steps, watch, episode)
}

#[derive(Debug)]
struct Run {
    rng: Rng,
    /// Whether clients do what few would: they come exactly to a cap and to the highest stake, place what they
    /// have cancelled, change whether an order stays in play; and whether the operator numbers runners as it
    /// likes, opens late, and knows only some of the winners. In a part of the episodes: it moves all that follows.
    exacting: bool,
    /// Whether the episode has the workload of [`catalogue`].
    has_catalogue: bool,
    has_products: bool,
    has_tickets: bool,
    has_lines: bool,
    has_matches: bool,
    has_corrections: bool,
    has_rests: bool,
    /// New markets have a firm delay, and soon turn in-play.
    has_delays: bool,
    has_payments: bool,
    outside: payments::Outside,
    world: World,
    watch: Watch,
    oracles: Oracles,
    violation: Option<Violation>,
    episode: Episode,
    now: u64,
    accounts: Vec<AccountId>,
    /// Events by cell, as the operator chose them.
    events: Vec<EventId>,
    markets: Vec<MarketId>,
    intents: VecDeque<Intent>,
    /// Instructions that were ever sent, with their deadline, to be sent again.
    instructions: VecDeque<(Instruction, u64)>,
    /// Calls with a reference, to be sent again.
    calls: VecDeque<(CellId, Command)>,
    deliveries: VecDeque<(CellId, Delivery)>,
    acks: VecDeque<(CellId, Ack)>,
    count: u64,
    audits: u64,
    /// Of what nobody in his right mind would send: numbers of its own, so that all else stays as it is.
    odd: Rng,
    is_odd: bool,
    /// Of messages that are changed on their way: likewise.
    forger: Rng,
    /// When which cell gets the newest format: half have it from the start, some never.
    raises: Vec<Raise>,
    /// What was proposed last, to be sent again with an extreme value.
    said: VecDeque<(CellId, Command)>,
    /// The entry that is being applied.
    applying: Option<(CellId, Batch<Command>)>,
}

impl Run {
    fn run(mut self, seed: u64, steps: u64) -> Result<Episode, Failure> {
        for step in 0..=steps {
            let done = std::panic::catch_unwind(AssertUnwindSafe(|| match step {
                step if step < steps => self.step(),
                _ => self.end(),
            }));
            // What an oracle saw says more than the assertion of the machine that came of it.
            let violation = self.violation.take().or_else(|| done.err().map(|panic| self.crash_of(&*panic)));
            if let Some(violation) = violation {
                return Err(Failure { seed, step, violation });
            }
        }
        for (what, times) in self.oracles.counts() {
            *self.episode.counts.entry(what).or_default() += times;
        }
        Ok(self.episode)
    }

    /// What an assertion says, and of what.
    fn crash_of(&self, panic: &(dyn Any + Send)) -> Violation {
        let mut violation = Violation::of_panic(panic);
        if self.watch == Watch::Invariants {
            violation.oracle = "Crash";
        }
        if let Some((cell, batch)) = &self.applying {
            violation.message += &format!("; {cell} was applying {:?}", batch.items);
        }
        violation
    }

    fn new(seed: u64, watch: Watch) -> Self {
        let mut rng = Rng::new(seed);
        let world = World::new(cells_of(&mut rng));
        let accounts: Vec<AccountId> = (1..=ACCOUNTS as u64).map(AccountId).collect();
        let cells: Vec<CellId> = world.books.cells.all().collect();
        let events = cells.iter().flat_map(|id| {
            let first = world.placed_in(kind::EVENT, *id, 1);
            [first, world.placed_in(kind::EVENT, *id, first + 1)].map(EventId)
        });
        let mut episode = Self {
            events: events.collect(),
            exacting: rng::of(seed, &[EXACTING]).is_multiple_of(3),
            has_catalogue: seed > PLAIN_EPISODES && seed.is_multiple_of(CATALOGUE_EPISODES),
            has_products: seed > PLAIN_EPISODES && seed.is_multiple_of(PRODUCT_EPISODES),
            has_tickets: false,
            has_lines: false,
            has_matches: false,
            has_corrections: false,
            has_rests: false,
            has_delays: false,
            has_payments: false,
            outside: payments::Outside::default(),
            rng,
            watch,
            oracles: match watch {
                Watch::All => Oracles::new(world.books.cells),
                Watch::Invariants => Oracles::invariants(world.books.cells),
            },
            violation: None,
            episode: Episode::default(),
            now: START,
            accounts: accounts.clone(),
            markets: vec![],
            intents: VecDeque::new(),
            instructions: VecDeque::new(),
            calls: VecDeque::new(),
            deliveries: VecDeque::new(),
            acks: VecDeque::new(),
            count: 0,
            audits: 0,
            odd: Rng::new(rng::of(seed, &[0x0DD])),
            is_odd: seed.is_multiple_of(ODD_EPISODES),
            forger: Rng::new(rng::of(seed, &[FORGED])),
            raises: cells.iter().flat_map(|cell| raises(seed, *cell)).collect(),
            said: VecDeque::new(),
            applying: None,
            world,
        };
        episode.raise();
        for account in accounts {
            let cell = episode.world.wallet_cell(account);
            episode.propose(cell, Command::CreateAccount { account, name: "u".into() });
            let amount = Minor(episode.rng.between(200, 3000));
            let reference = episode.reference();
            episode.propose(cell, Command::Deposit { account, amount, reference });
        }
        episode
    }

    fn step(&mut self) {
        self.raise();
        if self.is_odd && self.odd.percent(ODD) {
            self.extreme();
        }
        if self.forger.percent(2) {
            self.forge();
        }
        if self.has_products {
            self.trade_products();
        }
        if self.has_delays {
            self.change_delays();
        }
        if self.has_tickets {
            self.trade_tickets();
        }
        if self.has_matches {
            self.run_matches();
        }
        if self.has_corrections {
            self.make_corrections();
        }
        if self.has_rests {
            self.rest_results();
        }
        if self.has_payments {
            self.make_payments();
        }
        self.now += self.rng.below(8);
        match self.rng.below(1000) {
            0..240 => self.carry(),
            240..300 => self.acknowledge(),
            300..690 => self.act(),
            690..800 => self.order(),
            800..810 => self.crowd(),
            810..850 => self.again(),
            850..875 => self.cash(),
            911..915 if self.exacting => self.persist(),
            875..915 => self.cancel(),
            915..922 => self.cancel_many(),
            922..930 => self.heartbeat(),
            930..950 => self.live(),
            950..953 => self.remove(),
            953..966 => self.settle(),
            966..971 => self.audit(),
            971..973 => self.crash(),
            973..974 => self.now += self.rng.below(15_000),
            974..990 if self.has_catalogue => self.curate(),
            _ => self.tick(),
        }
    }

    /// Cells whose time it is get a newer format.
    fn raise(&mut self) {
        let now = self.now;
        let due: Vec<Raise> = self.raises.extract_if(.., |(at, ..)| *at <= now).collect();
        for (_, cell, format) in due {
            let raise = Command::Raise { format };
            // Whoever is started again just then has a snapshot of the older format, and must come to the same.
            self.world.freeze(cell);
            self.commit_at(cell, now, vec![], vec![Item::Command(raise)]);
            if let Err(violation) = self.world.restart(cell) {
                self.violate(violation);
            }
        }
    }

    // -- what a step commits --

    /// A leader's clock: up to half a second off.
    fn stamp(&mut self) -> u64 {
        self.now - 500 + self.rng.below(1000)
    }

    fn propose(&mut self, cell: CellId, command: Command) -> Verdict {
        self.said.push_front((cell, command.clone()));
        self.said.truncate(REMEMBERED);
        let applied = self.commit(cell, vec![], vec![Item::Command(command)]);
        match applied.outcomes.into_iter().next() {
            Some(Outcome::Verdict(verdict)) => verdict,
            _ => Verdict::Busy,
        }
    }

    /// Commits an entry and has it looked at; whoever is short of money hears of it.
    fn commit(&mut self, cell: CellId, acks: Vec<Ack>, items: Vec<Item<Command>>) -> Applied<Cell> {
        let stamp = self.stamp();
        self.commit_at(cell, stamp, acks, items)
    }

    fn commit_at(&mut self, cell: CellId, stamp: u64, acks: Vec<Ack>, items: Vec<Item<Command>>) -> Applied<Cell> {
        let batch = Batch { stamp, origin: Origin::default(), acks, items };
        let (cell, batch) = self.applying.insert((cell, batch));
        let (index, applied) = self.world.commit(*cell, batch);
        let Some((cell, batch)) = self.applying.take() else { unreachable!("it was put there above") };
        self.episode.entries += 1;
        self.episode.commands += batch.items.iter().filter(|item| matches!(item, Item::Command(_))).count() as u64;
        let entry = Entry {
            cell,
            term: 1,
            index,
            stamp: self.world.books.replica(cell).stamp(),
            acks: &batch.acks,
            items: &batch.items,
            outcomes: &applied.outcomes,
            effects: &applied.effects,
        };
        if let Err(violation) = self.oracles.entry(&self.world.books, &entry) {
            self.violate(violation);
        }
        for effect in &applied.effects {
            if let Effect::OrderPending { key, short, attempt, .. } = effect {
                self.fund_more(key, *short, *attempt);
            }
        }
        for (item, outcome) in batch.items.iter().zip(&applied.outcomes) {
            match (item, outcome) {
                (Item::Command(Command::Execute { instruction, admission }), Outcome::Verdict(verdict)) => {
                    self.executed(instruction, admission.good_until, verdict);
                }
                (Item::Command(Command::Finalise { market }), Outcome::Verdict(Verdict::Done)) => {
                    self.markets.retain(|live| live != market);
                }
                _ => {}
            }
        }
        applied
    }

    /// The first violation counts.
    fn violate(&mut self, violation: Violation) {
        self.violation.get_or_insert(violation);
    }

    fn count(&mut self, what: &'static str) {
        *self.episode.counts.entry(what).or_default() += 1;
    }

    fn look(&mut self, cell: CellId) {
        if let Err(violation) = self.oracles.cell(&self.world.books, cell) {
            self.violate(violation);
        }
    }

    // -- the network and the nodes --

    fn pair(&mut self) -> (CellId, CellId) {
        let count = u64::from(self.world.books.cells.count());
        (CellId(self.rng.below(count) as u16), CellId(self.rng.below(count) as u16))
    }

    /// Some run of messages of some stream arrives: perhaps an old one, one with a gap, or half of it.
    fn carry(&mut self) {
        let late = self.rng.percent(15);
        let old = self.rng.below(self.deliveries.len().max(1) as u64) as usize;
        let (to, delivery) = if late && !self.deliveries.is_empty() {
            if self.rng.percent(50) { self.deliveries[old].clone() } else { self.deliveries.remove(old).unwrap() }
        } else {
            let (from, to) = self.pair();
            let watermark = self.world.books.replica(to).acknowledgement(from).through;
            let after = match self.rng.below(10) {
                0 => watermark + 1,
                1 => watermark.saturating_sub(2),
                _ => watermark,
            };
            let Some(delivery) = self.world.books.replica(from).outgoing(to, after, 1 + self.rng.below(6) as usize)
            else {
                return;
            };
            (to, delivery)
        };
        if self.rng.percent(10) {
            self.deliveries.push_back((to, delivery.clone()));
            self.deliveries.truncate(REMEMBERED);
        }
        if self.rng.percent(10) {
            return;
        }
        self.commit(to, vec![], vec![Item::Deliver(delivery)]);
    }

    /// A run of messages arrives of which one is not what was sent: another, or none at all. It must be
    /// refused (I3 sees to it), and then it was an entry in which nothing happened.
    fn forge(&mut self) {
        let count = u64::from(self.world.books.cells.count());
        let [from, to] = [(); 2].map(|()| CellId(self.forger.below(count) as u16));
        let watermark = self.world.books.replica(to).acknowledgement(from).through;
        let Some(mut delivery) = self.world.books.replica(from).outgoing(to, watermark, 3) else { return };
        let at = self.forger.below(delivery.messages.len() as u64) as usize;
        let mut body = delivery.messages[at].to_vec();
        let byte = self.forger.below(body.len() as u64) as usize;
        body[byte] ^= 1 << self.forger.below(8);
        delivery.messages[at] = body.into();
        self.count("forged");
        self.commit_at(to, 0, vec![], vec![Item::Deliver(delivery)]);
    }

    fn acknowledge(&mut self) {
        let late = self.rng.percent(20);
        let (sender, ack) = match self.acks.pop_front() {
            Some(old) if late => old,
            _ => {
                let (from, by) = self.pair();
                (from, self.world.books.replica(by).acknowledgement(from))
            }
        };
        if self.rng.percent(20) {
            self.acks.push_back((sender, ack));
            self.acks.truncate(REMEMBERED);
        }
        if sender == ack.by || self.rng.percent(10) {
            return;
        }
        self.commit(sender, vec![ack], vec![Item::Tick]);
    }

    fn tick(&mut self) {
        let (cell, _) = self.pair();
        self.commit(cell, vec![], vec![Item::Tick]);
    }

    fn crash(&mut self) {
        let (cell, _) = self.pair();
        match self.rng.below(3) {
            0 => self.world.freeze(cell),
            _ => {
                if let Err(violation) = self.world.restart(cell) {
                    self.violate(violation);
                }
                self.count("restart");
                self.look(cell);
            }
        }
    }

    fn audit(&mut self) {
        self.audits += u64::from(self.rng.percent(70));
        let (cell, _) = self.pair();
        if self.audits > 0 {
            self.propose(cell, Command::Marker { audit: self.audits });
        }
    }

    /// Several things reach a cell at once and share an entry: whatever is meant for it, messages,
    /// and perhaps the operator in between.
    fn crowd(&mut self) {
        let (cell, other) = self.pair();
        let mut items = vec![];
        for _ in 0..2 + self.rng.below(6) {
            match self.rng.below(10) {
                0..6 => items.extend(self.meant_for(cell).map(Item::Command)),
                6..8 => {
                    let watermark = self.world.books.replica(cell).acknowledgement(other).through;
                    let run = 1 + self.rng.below(4) as usize;
                    items.extend(self.world.books.replica(other).outgoing(cell, watermark, run).map(Item::Deliver));
                }
                8 => items.extend(self.interruption(cell).map(Item::Command)),
                _ => items.push(Item::Tick),
            }
        }
        if !items.is_empty() {
            let acks = vec![self.world.books.replica(other).acknowledgement(cell)];
            self.commit(cell, if cell == other { vec![] } else { acks }, items);
        }
    }

    // -- the end --

    /// When faults stop, everything comes to rest (L1), and every penny is accounted for.
    fn end(&mut self) {
        if self.has_payments {
            self.settle_payments();
        }
        // Nobody's instruction waits for money any more.
        self.now += LIFE.end;
        self.drain();
        self.audits += 1;
        let Some(first) = self.world.books.cells.all().next() else { return };
        self.propose(first, Command::Marker { audit: self.audits });
        self.drain();
        for id in self.world.books.cells.all().collect::<Vec<_>>() {
            if let Err(violation) = self.world.restart(id) {
                self.violate(violation);
            }
            let (cell, replica) = (self.world.books.cell(id), self.world.books.replica(id));
            let (held, waiting) = (cell.totals().held, replica.outbox_depths().count());
            if held != 0 || waiting != 0 {
                let message =
                    format!("all is at rest: {id} holds {held} for instructions, and has {waiting} streams to empty");
                self.violate(Violation::new("L1", message));
            }
        }
        if let Err(violation) = self.oracles.at_rest(&self.world.books) {
            self.violate(violation);
        }
    }

    /// Carries everything until nothing is under way and nothing is due.
    fn drain(&mut self) {
        let all: Vec<CellId> = self.world.books.cells.all().collect();
        let (mut quiet, mut rounds) = (false, 0);
        while !quiet && self.violation.is_none() {
            (quiet, rounds) = (true, rounds + 1);
            // Settlements and filing go on only when time does.
            let has_steps = all.iter().any(|id| self.world.books.cell(*id).has_steps());
            self.now += if has_steps { 100 } else { 1 };
            if rounds > ROUNDS {
                return self.violate(Violation::new("L1", format!("no rest after {ROUNDS} rounds without a fault")));
            }
            for to in all.iter().copied() {
                if self.world.due(to, self.now) {
                    quiet = false;
                    self.commit_at(to, self.now, vec![], vec![Item::Tick]);
                }
                for from in all.iter().copied().filter(|from| *from != to) {
                    let watermark = self.world.books.replica(to).acknowledgement(from).through;
                    if let Some(delivery) = self.world.books.replica(from).outgoing(to, watermark, 100) {
                        quiet = false;
                        self.commit_at(to, self.now, vec![], vec![Item::Deliver(delivery)]);
                    }
                    let ack = self.world.books.replica(to).acknowledgement(from);
                    if ack.through > self.world.books.replica(from).acknowledged(to) {
                        self.commit_at(from, self.now, vec![ack], vec![]);
                    }
                }
            }
        }
    }
}

/// Mostly two cells, so that much goes back and forth; four, or one that has everything.
fn cells_of(rng: &mut Rng) -> Cells {
    Cells::new(*rng.pick(&[2, 4, 2, 1])).expect("powers of two")
}

/// When a cell gets the newest format, if it does: from the start, or while much goes on; and then now and then
/// in two steps.
fn raises(seed: u64, cell: CellId) -> Vec<Raise> {
    match rng::of(seed, &[RAISES, u64::from(cell.0)]) {
        dice if dice.is_multiple_of(2) => vec![(START, cell, format::NEWEST)],
        dice if dice % 5 < 3 => {
            let at = START + 1 + dice % 20_000;
            let any = |dice: u64| format::FIRST + 1 + (dice % u64::from(format::NEWEST - format::FIRST - 1)) as u16;
            // Mostly an old one, which leaves the second step something to do.
            let between = any(dice >> 20).min(any(dice >> 40));
            vec![(at / 2 + START / 2, cell, between), (at, cell, format::NEWEST)]
        }
        _ => vec![],
    }
}
