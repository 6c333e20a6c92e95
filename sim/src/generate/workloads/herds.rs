//! Thundering herds: many identical requests at once through all nodes, as from scheduled jobs or reconnecting back
//! offices. All request types are equally likely, because the code for rare ones tends to overlook concurrency.

use std::mem::discriminant;

use stakehold_actors::{api::Request, domain::types::AccountId};

use crate::{
    generate::profile::Profile,
    plan::{self, PlannedCall, Step, What},
    rng::Rng,
};

/// So many in a plan.
const HERDS: usize = 8;
const SIZES: [u64; 3] = [6, 12, 24];
/// All of one come within so many microseconds: in one entry, or while the first are served.
const WITHIN_US: [u64; 3] = [1_000, 20_000, 200_000];

/// The herds that follow some of what is to be asked.
pub fn steps(profile: &Profile, planned: &[Step], rng: &mut Rng) -> Vec<Step> {
    let calls: Vec<(u64, &PlannedCall)> = plan::calls(planned).collect();
    let kinds = by_kind(&calls);
    let mut id = plan::last_call(planned);
    let mut steps = Vec::new();
    for _ in 0..HERDS.min(calls.len()) {
        let (at, first) = if rng.percent(30) {
            let (at, call) = *rng.pick(&calls);
            (at, PlannedCall { operator: true, request: of_the_whole(profile, rng), ..call.clone() })
        } else {
            let kind = rng.pick(&kinds);
            let (at, call) = *rng.pick(kind);
            (at, call.clone())
        };
        let within = *rng.pick(&WITHIN_US);
        for _ in 0..*rng.pick(&SIZES) {
            id += 1;
            let client = rng.below(u64::from(profile.clients)) as u16;
            let node = 1 + rng.below(u64::from(profile.nodes)) as u16;
            let call = PlannedCall { id, client, node, ..first.clone() };
            steps.push(Step { at: at + rng.below(within), what: What::Call(call) });
        }
    }
    steps
}

fn by_kind<'a>(calls: &[(u64, &'a PlannedCall)]) -> Vec<Vec<(u64, &'a PlannedCall)>> {
    let mut kinds: Vec<Vec<(u64, &PlannedCall)>> = Vec::new();
    for &(at, call) in calls {
        match kinds.iter_mut().find(|kind| discriminant(&kind[0].1.request) == discriminant(&call.request)) {
            Some(kind) => kind.push((at, call)),
            None => kinds.push(vec![(at, call)]),
        }
    }
    kinds
}

/// What a back office asks of all cells or all nodes.
pub(super) fn of_the_whole(profile: &Profile, rng: &mut Rng) -> Request {
    match rng.below(5) {
        0 => Request::Status,
        1 | 2 => Request::Audit,
        _ => Request::ListAccounts {
            after: rng.percent(50).then(|| AccountId(rng.below(profile.accounts + 1))),
            limit: 1 + rng.below(profile.accounts + 2) as u32,
        },
    }
}
