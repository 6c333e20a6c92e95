//! Generates a plan from a seed. This is a run's only source of randomness.
//!
//! - [`scenarios`]: the named kinds of run, each of which yields a [`Profile`].
//! - `workloads`: the requests of clients and operators.
//! - `features`: those that a plan has beside orders.
//! - `faults`: the faults and their repairs.

mod faults;
mod features;
mod profile;
pub mod scenarios;
mod workloads;

use std::num::NonZeroU32;

pub use faults::{KINDS, Kind, fixed::Promise, upgrades::Upgrade};
pub use features::Features;
pub use profile::Profile;
pub use scenarios::{SCENARIOS, Scenario};
pub use workloads::rushes::Rush;

use stakehold_actors::{api::Request, domain::market::BET_DELAY_MAX_S};

use self::{
    faults::{absences, crash_loops, decay, fixed, operations, slow_reads},
    workloads::{
        acts, base, bookmakers, catalogue, delay_changes, duplicates, herds, ladders, pollers, products, rushes,
        sportsbook, stale_reads,
    },
};
use crate::{
    plan::{Net, Plan, PlannedCall, Setup, Step, What},
    rng::{self, Rng},
};

/// By so many thousandths timers may be off: far more than those of any machine that works, and less than elections
/// leave room for.
const DRIFT: u32 = 100;

/// Of a hundred tries of calls, so many may end with the client going away.
const HANG_UPS: u32 = 20;

/// Of a thousand frames, so many are lost, duplicated or reordered, where that is asked for.
const HARMED: u32 = 100;

/// A day that is wished longer than this, and longer than its scenario's own, is [thinned](Setup::thinned).
const LONG_DAY_MS: u64 = 120_000;

/// The most lines that are asked of a statement at once on a thinned day, and at the end of one with thin links.
pub(crate) const SHORT_STATEMENT: u32 = 64;

/// Begins the references of payments through the provider.
pub(crate) const PAYMENT_PREFIX: &str = "pay";

/// What a person asked for; None leaves it to the scenario and the seed.
#[derive(Clone, Debug, Default)]
pub struct Wish {
    pub nodes: Option<u16>,
    pub cells: Option<u16>,
    pub clients: Option<u16>,
    pub until_ms: Option<u64>,
    pub rate: Option<u64>,
    pub faults: Option<Vec<Kind>>,
}

/// The plan of a seed.
pub fn plan(scenario: &Scenario, seed: u64, wish: &Wish) -> Plan {
    plan_of(scenario, seed, wish, |_, _| ())
}

/// The same, with something changed before anything is made of it.
pub(crate) fn plan_of(
    scenario: &Scenario,
    seed: u64,
    wish: &Wish,
    change: impl FnOnce(&mut Profile, &mut Rng),
) -> Plan {
    let mut rng = Rng::new(seed);
    let mut profile = (scenario.make)(&mut rng);
    change(&mut profile, &mut rng);
    if let Some(faults) = &wish.faults {
        profile.faults = faults.clone();
        profile.promise = None;
        profile.upgrade = Some(Upgrade::Over);
        profile.no_surprises();
    }
    let mut site = Rng::new(rng::of(seed, &[0x517E]));
    if site.percent(profile.far_apart) {
        profile.spread_over_regions();
    } else if site.percent(profile.hasty) {
        profile.hurry_elections();
    }
    profile.nodes = wish.nodes.unwrap_or(profile.nodes);
    profile.founders = profile.founders.map(|founders| founders.min(profile.nodes));
    profile.cells = wish.cells.unwrap_or(profile.cells);
    if let Some(groups) = &mut profile.groups {
        *groups = profile.cells.min(*groups);
    }
    profile.clients = wish.clients.unwrap_or(profile.clients);
    let long_ms = profile.until_ms.max(LONG_DAY_MS);
    profile.until_ms = wish.until_ms.unwrap_or(profile.until_ms);
    profile.rate = wish.rate.unwrap_or(profile.rate);
    if profile.nodes == 1 {
        profile.faults.retain(|kind| !kind.needs_peers());
        profile.short_handed = 0;
    }
    let mut absent = Rng::new(rng::of(seed, &[0xAB5E]));
    let short_handed = absent.percent(profile.short_handed);
    if short_handed {
        profile.nothing_else_is_wrong();
    }
    let mut mix = Rng::new(rng::of(seed, &[0xFEA7]));
    if mix.percent(profile.mixing) {
        profile.mix(&mut mix);
    }
    let hang_up =
        profile.faults.contains(&Kind::HangUp) || Rng::new(rng::of(seed, &[0x4A16])).percent(profile.hanging_up);
    let Net { lost, duplicated, reordered, .. } = &mut profile.net;
    for (kind, frames) in [(Kind::Loss, lost), (Kind::Duplication, duplicated), (Kind::Reordering, reordered)] {
        if profile.faults.contains(&kind) {
            *frames = HARMED;
        }
    }
    let mut rot = Rng::new(rng::of(seed, &[0xDECA]));
    let decays = profile.faults.contains(&Kind::Decay) || rot.percent(profile.decaying);
    let mut stall = Rng::new(rng::of(seed, &[0x57A1]));
    let stalls = profile.faults.contains(&Kind::SlowReads) || stall.percent(profile.reads_stall);
    profile.faults.retain(|kind| !kind.lasts_all_day());
    let base::Work { mut steps, surge } = base::work(&profile, &mut Rng::new(rng.draw()));
    let random = faults::steps(&profile, &mut Rng::new(rng.draw()));
    let fixed = fixed::steps(&profile, &surge, &random, &mut Rng::new(rng::of(seed, &[0xF1D0])));
    let fixed = match short_handed {
        true if Rng::new(rng::of(seed, &[0x114C])).percent(profile.broken_links) => {
            absences::links(&profile, &mut absent)
        }
        true if Rng::new(rng::of(seed, &[0xA115])).percent(profile.ailing) => absences::ailment(&profile, &mut absent),
        true if Rng::new(rng::of(seed, &[0xD0C3])).percent(profile.outages) => absences::outage(&profile, &mut absent),
        true => absences::steps(&profile, &mut absent),
        false => fixed,
    };
    let mut dice = Rng::new(rng::of(seed, &[0x1257]));
    let upgrade = profile.upgrade.unwrap_or_else(|| Upgrade::drawn(&mut dice));
    steps.extend(upgrade.steps(&profile, &fixed, &mut dice));
    steps.extend(fixed);
    steps.extend(random);
    steps.extend(operations::steps(&profile, &mut Rng::new(rng::of(seed, &[0xE1A5]))));
    let mut relapse = Rng::new(rng::of(seed, &[0x2E1A]));
    if relapse.percent(profile.relapsing) {
        steps.extend(crash_loops::steps(&profile, &steps, &mut relapse));
    }
    let looks = stale_reads::steps(&profile, &steps, &mut Rng::new(rng::of(seed, &[0x0B5E])));
    steps.extend(looks);
    let twice = duplicates::steps(&profile, &steps, &mut Rng::new(rng::of(seed, &[0xEC40])));
    steps.extend(twice);
    let mut herd = Rng::new(rng::of(seed, &[0x4E2D]));
    if herd.percent(profile.herding) {
        steps.extend(herds::steps(&profile, &steps, &mut herd));
    }
    let mut poll = Rng::new(rng::of(seed, &[0x9011]));
    if poll.percent(profile.polling) {
        steps.extend(pollers::steps(&profile, &steps, &mut poll));
    }
    if let Some(rush) = profile.rush {
        steps.extend(rushes::steps(rush, &profile, &steps, &mut Rng::new(rng::of(seed, &[0x60A1]))));
    }
    steps.extend(ladders::steps(&profile, &steps, &mut Rng::new(rng::of(seed, &[0x1ADD]))));
    steps.extend(bookmakers::steps(&profile, &steps, &mut Rng::new(rng::of(seed, &[0xB00C]))));
    steps.extend(delay_changes::steps(&profile, &steps, &mut Rng::new(rng::of(seed, &[0x3A7E]))));
    if profile.tuning.journal.is_some() {
        catalogue::add_to(&mut steps, &profile, &mut Rng::new(rng::of(seed, &[0xCA7A])));
    }
    if profile.features.products {
        products::add_to(&mut steps, &profile, &mut Rng::new(rng::of(seed, &[0x920D])));
    }
    if profile.features.tickets {
        steps.extend(sportsbook::steps(&profile, &steps, &mut Rng::new(rng::of(seed, &[0x71C7]))));
    }
    acts::add_to(&mut steps, &profile, &mut mix);
    if decays {
        profile.tuning.scrub_ms = Some(*rot.pick(&decay::SCRUB_MS));
        steps.extend(decay::steps(&profile, &steps, &mut rot));
    }
    if stalls {
        steps.extend(slow_reads::steps(&profile, &steps, &mut stall));
    }
    steps.sort_by_key(|step| step.at);
    let mut setup = Setup { knows: upgrade.knows(), ..profile.setup(scenario.name, seed, rng.draw()) };
    if Rng::new(rng::of(seed, &[0xD21F])).percent(profile.drifting) {
        setup.drift = DRIFT;
    }
    setup.tuning.miniature |= setup.seldom > 0 && Rng::new(rng::of(seed, &[0x3141])).percent(profile.miniatures);
    if setup.tuning.miniature {
        steps.extend(duplicates::around_filing(&profile, &steps, &mut Rng::new(rng::of(seed, &[0xF11E]))));
        steps.sort_by_key(|step| step.at);
    }
    let mut reads = Rng::new(rng::of(seed, &[0x2EAD]));
    if reads.percent(profile.reads_take_time) {
        setup.disk.read_us = (0, *reads.pick(&[1_000, 4_000, 10_000]));
    }
    if profile.until_ms > long_ms {
        thin_out(&mut setup, &mut steps, profile.until_ms.div_ceil(long_ms) as u32);
    }
    if hang_up {
        setup.hang_ups = HANG_UPS;
    }
    // It is served anew where nobody knows what came of the bet.
    setup.rest_ms += longest_bet_delay_ms(&steps);
    Plan { setup, steps }
}

/// Cells grow all day: what goes through all of one is done so many `times` more seldom, or a day twice as long would
/// take four times the time. Statements are kept short: L1 allows no time for reading them from many tiny volumes.
fn thin_out(setup: &mut Setup, steps: &mut [Step], times: u32) {
    setup.thinned = NonZeroU32::new(times);
    setup.tuning.snapshot_every *= u64::from(times);
    for step in steps {
        if let What::Call(PlannedCall { request: Request::Statement { limit, .. }, .. }) = &mut step.what {
            *limit = SHORT_STATEMENT.min(*limit);
        }
    }
}

/// The longest that a market of this day may ask a bet to wait.
fn longest_bet_delay_ms(steps: &[Step]) -> u64 {
    let delays = steps.iter().filter_map(|step| {
        let What::Call(call) = &step.what else { return None };
        match &call.request {
            Request::TurnInPlay { bet_delay_s, .. } => Some(*bet_delay_s),
            Request::CreateMarket { definition, .. } | Request::CreateMarketWith { definition, .. } => {
                Some(definition.bet_delay_s)
            }
            _ => None,
        }
    });
    delays.map(|delay| u64::from(delay.min(BET_DELAY_MAX_S)) * 1_000).max().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_day_that_is_wished_longer_is_thinned() {
        let setup = |scenario, seed, until_ms| {
            let wish = Wish { until_ms, rate: Some(1), ..Wish::default() };
            plan(Scenario::named(scenario).expect("it is one"), seed, &wish).setup
        };
        let slow = (1..=30).map(|seed| setup("new-timers", seed, None)).find(|setup| setup.until_ms > LONG_DAY_MS);
        assert_eq!(slow.expect("slow timers make long days").thinned, None);
        let [usual, long] = [1, 3].map(|times| setup("quiet-day", 1, Some(times * LONG_DAY_MS)));
        assert_eq!((usual.thinned, long.thinned), (None, NonZeroU32::new(3)));
        assert_eq!(long.tuning.snapshot_every, 3 * usual.tuning.snapshot_every);
    }

    #[test]
    fn clients_hang_up_on_some_days_and_where_that_is_asked_for_and_nothing_else_changes_by_it() {
        let plan = |seed: u64, faults: Option<Vec<Kind>>| {
            plan(Scenario::named("swarm").expect("it is one"), seed, &Wish { faults, ..Wish::default() })
        };
        let days = (1..=100).filter(|seed| plan(*seed, None).setup.hang_ups > 0).count();
        assert!((10..45).contains(&days), "on {days} of 100 days");
        let (with, without) = (plan(1, Some(vec![Kind::Cut, Kind::HangUp])), plan(1, Some(vec![Kind::Cut])));
        assert_eq!((with.setup.hang_ups, without.setup.hang_ups), (HANG_UPS, 0));
        assert_eq!(with.steps, without.steps);
    }

    #[test]
    fn frames_are_harmed_where_that_is_asked_for_and_nothing_else_changes_by_it() {
        let plan = |faults: &[Kind]| {
            let wish = Wish { faults: Some(faults.to_vec()), ..Wish::default() };
            plan(Scenario::named("quiet-day").expect("it is one"), 1, &wish)
        };
        let without = plan(&[Kind::Cut]);
        let clean = without.setup.net;
        assert_eq!(clean, Net::clean(clean.least_us, clean.most_us));
        for (kind, net) in [
            (Kind::Loss, Net { lost: HARMED, ..clean }),
            (Kind::Duplication, Net { duplicated: HARMED, ..clean }),
            (Kind::Reordering, Net { reordered: HARMED, ..clean }),
        ] {
            let with = plan(&[Kind::Cut, kind]);
            assert_eq!((with.setup.net, &with.steps), (net, &without.steps));
        }
    }
}
