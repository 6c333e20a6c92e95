//! Checks the heartbeats of feeds against a plain model: two service keys and a trader run events, the keys fall silent,
//! and the cell crashes.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::domain::{
    command::{AdminCommand, Command, Verdict},
    matches::{MatchAction, MatchCall},
    past::format,
    types::{Actor, EventId, HOME, MarketDefinition, MarketStatus, Reference, StaffId},
};
use stakehold_raft::{Cells, machine::Stamp};

use super::{approvals::by, world::World};
use crate::{
    oracles::{Violation, ensure},
    rng::{self, Rng},
};

const STEPS: u64 = 120;
/// Names the random stream.
const FEEDS: u64 = 0xfeed;
const KEYS: [Actor; 2] = [Actor::Staff(StaffId(1_000_001)), Actor::Staff(StaffId(123_456_001))];
const TRADER: Actor = Actor::Staff(StaffId(123_456));

#[derive(Debug, Default)]
struct Event {
    is_open: bool,
    in_play: bool,
    actors: BTreeSet<Actor>,
}

#[derive(Debug, Default)]
struct Model {
    events: Vec<Event>,
    due: BTreeMap<Actor, Stamp>,
    expired: BTreeMap<Actor, Stamp>,
    timeouts: BTreeMap<Actor, u64>,
}

impl Model {
    fn expire(&mut self, now: Stamp) {
        for (key, _) in self.due.extract_if(.., |_, due| *due <= now) {
            self.expired.insert(key, now);
            self.events.iter_mut().for_each(|event| event.is_open &= !(event.in_play && event.actors.contains(&key)));
        }
    }

    /// A feed that acts after its heartbeat has expired is watched again.
    fn acted(&mut self, now: Stamp, actor: Actor) {
        if let Some(timeout_ms) = self.timeouts.get(&actor).filter(|timeout_ms| **timeout_ms > 0) {
            self.due.entry(actor).or_insert(now + timeout_ms);
        }
    }

    fn heartbeat(&mut self, now: Stamp, actor: Actor, timeout_ms: u64) -> Verdict {
        if actor == TRADER {
            return Verdict::Forbidden;
        }
        self.due.remove(&actor);
        self.timeouts.insert(actor, timeout_ms);
        self.due.extend((timeout_ms > 0).then_some((actor, now + timeout_ms)));
        Verdict::Heartbeat { expired_at: self.expired.get(&actor).copied() }
    }
}

/// The feeds of this seed's episode.
///
/// # Errors
/// The first violation.
pub(super) fn episode(seed: u64) -> Result<(), Violation> {
    let mut rng = Rng::new(rng::of(seed, &[FEEDS]));
    let (mut world, mut model, mut now) = (World::new(Cells::new(1).expect("a power of two")), Model::default(), 1);
    let mut markets = Vec::new();
    world.command(HOME, now, Command::Raise { format: format::NEWEST });
    for step in 0..STEPS {
        now += rng.below(400);
        model.expire(now);
        let actor = *rng.pick(&[KEYS[0], KEYS[1], TRADER]);
        if markets.is_empty() || rng.percent(15) {
            let definition =
                MarketDefinition::win(EventId(markets.len() as u64), "", [1, 2].map(|id| (id, id.to_string())));
            let reference = Reference::new(&format!("m{step}")).expect("visible ASCII");
            let created = world.command(HOME, now, Command::CreateMarket { definition: definition.into(), reference });
            let Some(Verdict::MarketCreated(market)) = created else { unreachable!("the definition is valid") };
            world.command(HOME, now, by(actor, Command::Open { market }));
            markets.push(market);
            model.events.push(Event { is_open: true, in_play: false, actors: [actor].into() });
            model.acted(now, actor);
        } else if rng.percent(50) {
            let timeout_ms = *rng.pick(&[0, 500, 1_000, 3_000]);
            let beat = Command::Admin(Box::new(AdminCommand::FeedHeartbeat { cell: HOME, timeout_ms }));
            let (is, must) = (world.command(HOME, now, by(actor, beat)), model.heartbeat(now, actor, timeout_ms));
            ensure!(is.as_ref() == Some(&must), "Reference", "a heartbeat at {now} gets {is:?} and must get {must:?}");
        } else {
            let (at, turns) = (markets.len().saturating_sub(1 + rng.below(3) as usize), rng.percent(40));
            let action = if turns { MatchAction::TurnInPlay { bet_delay_s: Some(1) } } else { MatchAction::Open };
            let call = Box::new(MatchCall { event: EventId(at as u64), action });
            world.command(HOME, now, by(actor, Command::Match { call, is_firm: false }));
            let event = &mut model.events[at];
            *(if turns { &mut event.in_play } else { &mut event.is_open }) = true;
            event.actors.insert(actor);
            model.acted(now, actor);
        }
        if rng.percent(5) {
            world.restart(HOME)?;
        }
        for (id, event) in markets.iter().zip(&model.events) {
            let is = world.books.cell(HOME).market(*id).map(|market| market.status());
            let must = if event.is_open { MarketStatus::Open } else { MarketStatus::Suspended };
            ensure!(is == Some(must), "Reference", "at {now} market {id} is {is:?} and must be {must:?}: {event:?}");
        }
    }
    Ok(())
}
