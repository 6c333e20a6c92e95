//! Follows a debt through the corrected matches to the accounts that have gained it, so that only they are
//! [held](super::holds).

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque, btree_map::Entry},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use super::{Market, correct::Change};
use crate::domain::{
    trading::position::{Position, Positions},
    types::{AccountId, Minor, OrderId, Side},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Node {
    Account(AccountId),
    /// The house's side of the cross-matches of this incoming order.
    Cross(OrderId),
}

/// The most that has moved from each node to each of its neighbours.
type Links = BTreeMap<Node, BTreeMap<Node, Minor>>;

pub(super) type Amounts = BTreeMap<AccountId, Minor>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Trail {
    links: Links,
    /// The accounts whose wallet has not said yet how much of a collection it has paid.
    pub unanswered: BTreeSet<AccountId>,
}

impl Market {
    /// Call this before the changes are made and held.
    pub(super) fn extend_trail(&mut self, changes: &[Change]) {
        if !self.rules.exact_corrections || self.is_holding() && self.trail.is_none() {
            return;
        }
        let (mut trail, net) = (self.trail.take().unwrap_or_default(), self.payoff());
        for change in changes {
            let mut gain = Positions::default();
            change.apply(&mut gain, Side::Back);
            let Position { win, lose, .. } = gain.get(change.old.runner);
            let (least, most) = net.as_ref().map_or((win.min(lose), win.max(lose)), |net| (net(&gain), net(&gain)));
            let [backer, layer] = change.old.parties.map(|party| match party {
                Some((account, _)) => Node::Account(self.accounts[account as usize].id),
                None => Node::Cross(change.old.taker),
            });
            for (from, to, amount) in [(layer, backer, most), (backer, layer, -least)] {
                *Arc::make_mut(&mut trail).links.entry(from).or_default().entry(to).or_default() += amount.or_zero();
            }
        }
        self.trail = Some(trail);
    }
}

impl Trail {
    /// Lays each debt on the nearest `cash`: first as far as the matches have moved money, and then along any of them.
    /// Takes what it lays out of both, and returns the accounts that the remaining debts reach.
    pub fn lay(&self, debts: &mut Amounts, cash: &mut Amounts) -> BTreeSet<Node> {
        let mut unbounded = self.links.clone();
        unbounded.values_mut().flat_map(BTreeMap::values_mut).for_each(|most| *most = Minor(i64::MAX));
        lay_along(self.links.clone(), debts, cash);
        lay_along(unbounded, debts, cash)
    }
}

fn lay_along(mut links: Links, debts: &mut Amounts, cash: &mut Amounts) -> BTreeSet<Node> {
    let mut exhausted = BTreeSet::new();
    for (debtor, debt) in debts {
        while debt.is_positive()
            && let Some((holder, steps)) = nearest(&links, Node::Account(*debtor), cash, &mut exhausted)
        {
            let part = steps.iter().map(|(from, to)| links[from][to]).fold(cash[&holder].min(*debt), Minor::min);
            for (from, to) in steps {
                links.entry(from).or_default().entry(to).and_modify(|most| *most -= part);
            }
            cash.entry(holder).and_modify(|left| *left -= part);
            *debt -= part;
        }
    }
    exhausted
}

/// The first account with cash in a search by breadth, and the steps to it. If there is none, no later search need
/// enter what this one has seen.
fn nearest(
    links: &Links,
    start: Node,
    cash: &Amounts,
    exhausted: &mut BTreeSet<Node>,
) -> Option<(AccountId, Vec<(Node, Node)>)> {
    let holder_at = |node| match node {
        Node::Account(account) => cash.get(&account).is_some_and(|left| left.is_positive()).then_some(account),
        Node::Cross(_) => None,
    };
    let (mut came_from, mut queue) = (BTreeMap::from([(start, None)]), VecDeque::from([start]));
    let mut found = holder_at(start);
    while found.is_none()
        && let Some(from) = queue.pop_front()
    {
        let open =
            links.get(&from).into_iter().flatten().filter(|(to, most)| most.is_positive() && !exhausted.contains(to));
        found = open.into_iter().find_map(|(to, _)| {
            let Entry::Vacant(unseen) = came_from.entry(*to) else { return None };
            unseen.insert(Some(from));
            queue.push_back(*to);
            holder_at(*to)
        });
    }
    let Some(holder) = found else {
        exhausted.extend(came_from.into_keys());
        return None;
    };
    let step_to = |to| Some((came_from[&to]?, to));
    Some((holder, std::iter::successors(step_to(Node::Account(holder)), |(from, _)| step_to(*from)).collect()))
}
