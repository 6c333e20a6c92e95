//! Once a client has received "no such order", the order in flight must not be accepted, even by a new leader.

use std::collections::BTreeMap;

use stakehold_actors::{
    api::{ApiError, CancelOrder, Request, Response, WhichOrder},
    domain::{ordering::instruction::OrderKey, types::Refusal},
};

use crate::{
    cluster::checks::answers::reports,
    oracles::Violation,
    plan::{Fault, Plan, Tuning},
};

/// An order that was asked for so long ago has reached its market, in virtual microseconds.
const ARRIVED_US: u64 = 300_000;
/// The same where leaders change, and nodes that have only just come back look for them.
const FOUND_US: u64 = 1_000_000;
/// A node that leaves is back by then.
const BACK_US: u64 = 5_000_000;

#[derive(Debug)]
pub struct ByAnswers {
    /// With when somebody asked for the cancel.
    cancelled: BTreeMap<OrderKey, u64>,
    /// In the whole run nothing happens but that nodes leave and come back, one by one.
    one_by_one: bool,
    tuning: Tuning,
}

/// Whether nothing happens but that nodes leave, one by one, and every cell has a quorum all the time: a leader that
/// has lost touch and finds it again knows nothing of what has waited for it elsewhere.
fn one_by_one(plan: &Plan) -> bool {
    let Plan { setup, .. } = plan;
    let quiet = setup.nodes == 3 && setup.is_smooth() && setup.drift == 0 && !setup.net.has_late_frames();
    let leaves = |fault: &Fault| matches!(fault, Fault::Drain { .. });
    let others = plan
        .faults()
        .any(|(_, fault)| fault.is_an_excuse() && !leaves(fault) && !matches!(fault, Fault::Install { .. }));
    let left: Vec<u64> = plan.faults().filter(|(_, fault)| leaves(fault)).map(|(at, _)| at).collect();
    quiet && !others && left.windows(2).all(|pair| pair[1] >= pair[0] + setup.tuning.stretched(BACK_US))
}

impl ByAnswers {
    pub fn new(plan: &Plan) -> Self {
        Self { cancelled: BTreeMap::new(), one_by_one: one_by_one(plan), tuning: plan.setup.tuning }
    }

    /// A client has the answer to what it asked at `at`, once. `calm`: nothing has got in any call's way until now.
    ///
    /// # Errors
    /// When an order is accepted that was on its way when a cancel did not find it, and nothing else was in its way.
    pub fn hear(
        &mut self,
        request: &Request,
        answer: &Result<Response, ApiError>,
        at: u64,
        calm: bool,
    ) -> Result<(), Violation> {
        let arrives_us = match calm {
            true => self.tuning.stretched(ARRIVED_US),
            false if self.one_by_one => self.tuning.stretched(FOUND_US),
            false => return Ok(()),
        };
        match (request, answer) {
            (Request::Cancel { account, market, orders }, Ok(Response::Cancelled { reports, .. })) => {
                for (order, report) in orders.iter().zip(reports) {
                    let CancelOrder { which: WhichOrder::Reference(reference, index), reduction: None } = order else {
                        continue;
                    };
                    if report.outcome == Err(Refusal::UnknownOrder) {
                        let (reference, index) = (reference.clone(), *index);
                        let key = OrderKey { account: *account, market: *market, reference, index };
                        self.cancelled.insert(key, at);
                    }
                }
                Ok(())
            }
            _ => {
                let Some(first) = request.first_order() else { return Ok(()) };
                for (index, _) in reports(answer).into_iter().filter(|(_, outcome)| outcome.is_ok()) {
                    let key = OrderKey { index, ..first.clone() };
                    let cancelled = self.cancelled.get(&key);
                    if let Some(cancelled) = cancelled.filter(|cancelled| **cancelled > at + arrives_us) {
                        let message = format!(
                            "{key:?}, asked for at {at} us, was accepted, and who cancelled it at {cancelled} us was told \
                             that there is no such order"
                        );
                        return Err(Violation::new("Gateway", message));
                    }
                }
                Ok(())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        generate::{self, Scenario, Wish},
        plan::{Step, What},
    };

    #[test]
    fn nothing_else_may_be_in_the_way_of_an_order() {
        let upgrade = generate::plan(Scenario::named("rolling-upgrade").expect("it is one"), 1, &Wish::default());
        assert!(one_by_one(&upgrade));
        let (last, _) = upgrade.faults().last().expect("every node leaves");
        for fault in [Fault::Kill { node: 1 }, Fault::Drain { node: 1 }] {
            let mut plan = upgrade.clone();
            plan.steps.push(Step { at: last + 1_000_000, what: What::Fault(fault) });
            assert!(!one_by_one(&plan));
        }
        let mut larger = upgrade;
        larger.setup.nodes = 4;
        assert!(!one_by_one(&larger));
    }
}
