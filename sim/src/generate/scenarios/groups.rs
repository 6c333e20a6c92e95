//! The scenario in which cells share Raft groups.

use super::{ailing_node, cells_down, journal, lemon, long_histories, one_node, products, short_logs, swarm};
use crate::{generate::Profile, rng::Rng};

pub(super) fn shared_groups(rng: &mut Rng) -> Profile {
    let special = [journal, long_histories, short_logs, lemon, ailing_node, cells_down, products, one_node];
    let profile = if rng.percent(30) { swarm(rng) } else { rng.pick(&special)(rng) };
    let cells: u16 = *rng.pick(&[2, 4, 4, 4, 8, 8, 16]);
    // Three groups are always uneven. With four cells, two of them have a single cell.
    let groups = *rng.pick(&[1, 2, 3, profile.nodes]);
    Profile { cells, groups: Some(groups.min(cells - 1)), ..profile }
}

#[cfg(test)]
mod tests {
    use crate::{
        cluster::run::kept,
        generate::{self, Scenario, Wish},
        plan::{Fault, Plan, Step, What},
        trace::Event,
    };

    #[test]
    fn uneven_groups_deliver_within_an_entry_and_survive_a_halt() {
        let wish = Wish { until_ms: Some(4_000), ..Wish::default() };
        let quiet = Scenario::named("quiet-day").unwrap();
        let mut plan = generate::plan_of(quiet, 1, &wish, |profile, _| profile.groups = Some(3));
        plan.steps.push(Step { at: 3_000_000, what: What::Fault(Fault::Halt { node: 2, cell: 3 }) });
        let (outcome, events) = kept(&Plan::parse(&plan.to_string()).unwrap());
        assert_eq!(outcome.violation, None);
        let of = |kind, cell| events.iter().filter(move |event| event.kind == kind && event.numbers[0] == cell);
        assert_eq!((of("apply", 3).count(), of("halt", 0).count()), (0, 1), "c3 is in the group of c0");
        let is_internal = |event: &Event| event.text.contains("Deliver { from: c0");
        assert!(of("entry", 3).any(is_internal));
    }
}
