//! L1 at the end of a run: once faults stop, the cluster must quiesce ("come to rest") within a bounded virtual time.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::Ordering,
};

use stakehold_actors::{
    api::{OrdersPage, Principal, Request},
    domain::{
        cell::Cell,
        market::Market,
        types::{AccountId, MarketId, OrderId},
    },
    shell::CellGauge,
};
use stakehold_raft::{
    CellId, NodeId,
    host::{CellStatus, HostStatus, Role},
    ids::RaftId,
};

use super::{Run, TOKEN_HASH, l1_work::STAGE_US, majority_loss};
use crate::{
    cluster::{EPOCH_MS, checks::requests::FINAL_AFTER_MS, node::SimNode, provider::is_payer},
    generate::SHORT_STATEMENT,
    oracles::Violation,
    plan::{Fault, PlannedCall},
};

/// The calls that audit everything at the end, through each node: this less the node's number.
const AUDITS: u64 = u64::MAX;
/// As many calls that ask for the state of the whole cluster.
pub(super) const STATUSES: u64 = AUDITS - 64;
/// As many that ask for somebody's whole statement.
const STATEMENTS: u64 = STATUSES - 64;
/// As many that ask for somebody's orders in a market that is final.
const ORDERS: u64 = STATEMENTS - 64;
/// As many that ask for the first accounts: for that a node has to find every cell.
const ACCOUNTS: u64 = ORDERS - 64;
/// So long they wait for an answer, in virtual milliseconds.
const PATIENCE_MS: u64 = 10_000;
/// They begin when all else is at rest, be it in the last moment: by then they are answered, or given up.
const AUDIT_US: u64 = PATIENCE_MS * 1_000 + 1_000_000;

/// So many segments a log that has nothing to do may have besides those that nobody hurries to let go: the newest,
/// and what those end in that do.
const SEGMENTS: u64 = 4;

/// Nodes look every two seconds for markets that are to be final; their clocks are not quite right.
const FINAL_WITHIN_MS: u64 = 4_000;

/// For so long after its disk was full a node may still hand over because of that, in virtual microseconds.
const NEARLY_FULL_US: u64 = 9_000_000;

/// By so many milliseconds any leader's clock may be ahead, and so the time of his cells.
const AHEAD_MS: u64 = 500;

/// A node that cannot serve, says of a cell or of its clock what is no longer so, still has something to do for a
/// client, keeps awake what has nothing to do, or on its disk what nobody needs.
fn busy(id: NodeId, node: &SimNode, voting: &BTreeSet<NodeId>) -> Option<String> {
    let kernel = node.kernel()?;
    let exchange = &kernel.exchange;
    // By the node's own clock.
    let _inside = node.enter();
    if let Err(why) = exchange.ready() {
        return Some(format!("{id} cannot serve: {why}"));
    }
    let missing = |cell| kernel.host.missing_volume(cell).map(|volume| (cell, volume));
    if let Some((cell, volume)) = kernel.host.replicas().find_map(|group| missing(group.id())) {
        return Some(format!("{id} lacks volume {volume} of the history of {cell}"));
    }
    if let Some((cell, told)) = kernel.host.notices().into_iter().next() {
        return Some(format!("{id} says of {cell}, where every replica votes: {told}"));
    }
    let load = exchange.load();
    if load.calls > 0 {
        return Some(format!("{id} has {} calls under way that nobody waits for", load.calls));
    }
    if load.delayed > 0 {
        return Some(format!("{id} has {} orders in a bet delay that nobody waits for", load.delayed));
    }
    if load.delay_shares > 0 {
        return Some(format!("{id} counts {} orders against limits, and none is in a bet delay", load.delay_shares));
    }
    let quiet = |gauge: &CellGauge| gauge.outbox_depth == 0 && gauge.outbox_age_ms > 0;
    if let Some(gauge) = exchange.cell_gauges().into_iter().find(quiet) {
        return Some(format!(
            "{id} says that messages of {} wait for {} ms, and there are none",
            gauge.cell, gauge.outbox_age_ms
        ));
    }
    let HostStatus { clock_ahead_ms, starved, unreached, log, .. } = kernel.host.status();
    if let Some(ms) = clock_ahead_ms {
        return Some(format!("{id} says that its clock is {ms} ms ahead, and by now it is right"));
    }
    if let Some(ms) = kernel.host.clock_behind_ms() {
        return Some(format!("{id} says that its clock is {ms} ms behind, and by now it is right"));
    }
    if let Some(ms) = kernel.host.cells_ahead_ms() {
        return Some(format!("{id} says that its cells are {ms} ms ahead of its clock"));
    }
    if starved {
        return Some(format!("{id} says that it gets too little processor time, and it gets all it needs"));
    }
    if !unreached.is_empty() {
        return Some(format!("{id} says that it does not reach {unreached:?}, and by now it does"));
    }
    // It may yet give way for that.
    if usize::from(kernel.host.reaches()) < voting.iter().filter(|peer| **peer != id).count() {
        return Some(format!("{id} does not trust all of its links, and by now they are well"));
    }
    if log.slow {
        return Some(format!("{id} says that its disk is slow, and it is as quick as ever"));
    }
    if log.full || log.nearly_full {
        return Some(format!("{id} says that its disk is full, and there is room"));
    }
    let unfinished = |name: &String| name.starts_with("snapshots/") && name.ends_with(".tmp");
    if let Some(name) = node.disk.names().into_iter().find(unfinished) {
        return Some(format!("{id} still has {name}, a snapshot that was never finished"));
    }
    if log.segments > log.segments_kept as u64 + SEGMENTS {
        return Some(format!("the log of {id} still has {} segments", log.segments));
    }
    let awake = load.markets + load.wallets;
    (awake > 0).then(|| format!("{id} keeps {awake} actors awake that have nothing to do"))
}

impl Run {
    /// Faults stop, and everything must come to rest.
    pub(super) fn rest(&mut self) {
        self.resting = true;
        self.rest_until = (self.setup.until_ms + self.setup.rest_ms) * 1_000;
        self.watch.note("rest", None, &[], String::new);
        self.clients.close();
        self.watch.faults_end();
        self.wires.heal_all(self.now);
        // Some late answers in a row are a reason to hand a cell over: while they can come, no rest lasts.
        self.wires.harm_no_more();
        self.cut_off.clear();
        self.throttle_nobody();
        self.excuse_elections(&Fault::HealAll);
        self.moved();
        self.watch.halted().into_iter().for_each(|(id, _)| self.end(id, false));
        let dead = self.leave_one_dead();
        for id in self.nodes.keys().copied().filter(|id| Some(*id) != dead).collect::<Vec<_>>() {
            self.nodes[&id].ahead_ms.store(0, Ordering::Relaxed);
            self.disk(id.0, |_| ());
            self.resume(id);
            self.start(id);
        }
    }

    fn all_told(&self) -> bool {
        self.watch.books(|books| self.feeds.all_told(books))
    }

    /// True when everything has come to rest and has worked again since, or the time for that is over.
    pub(super) fn rested(&mut self) -> bool {
        if self.ruin.cells() > 0 {
            return self.refused();
        }
        self.wait_for_final();
        let until = self.work_until().unwrap_or(self.rest_until);
        let over = self.now >= until;
        if self.works() && !over {
            if self.answered() {
                self.work_on();
            }
            return false;
        }
        match self
            .check_payments()
            .or_else(|| self.unrest())
            .or_else(|| self.check_journals())
            .or_else(|| self.check_backup())
        {
            // Whoever follows is told of the last change in one of the next windows.
            None if self.audited.len() == self.nodes.len() && !self.all_told() && !over => false,
            None if self.audited.len() < self.nodes.len() => {
                self.audit();
                false
            }
            None if !self.worked() => {
                if self.work_until().is_none() {
                    self.compare_all();
                }
                self.work_on();
                false
            }
            None => {
                self.compare_replicas(None);
                self.compare_feeds();
                self.watch.at_rest();
                true
            }
            Some(why) if over => {
                let message = match self.work_until() {
                    None => format!("{} ms after the last fault {why}", self.now / 1_000 - self.setup.until_ms),
                    Some(_) => format!(
                        "all was at rest, and then, {} s after there was work again, {why}",
                        self.setup.tuning.stretched(STAGE_US) / 1_000_000
                    ),
                };
                self.watch.violated(Violation::new("L1", message));
                true
            }
            Some(_) => false,
        }
    }

    /// All is at rest: whatever can be held against something else.
    fn compare_all(&mut self) {
        let asked = [
            (AUDITS, "an audit"),
            (STATEMENTS, "a statement"),
            (ORDERS, "a list of orders"),
            (ACCOUNTS, "a list of accounts"),
        ];
        for (calls, what) in asked {
            if let Some(id) = self.audited.iter().find(|id| self.clients.gave_up(calls - u64::from(id.0))) {
                let message = format!("all is at rest, and {what} through {id} had no answer in 10 s");
                self.watch.violated(Violation::new("L1", message));
            }
        }
        self.compare_replicas(None);
        self.compare_records();
        self.compare_tokens();
        self.compare_statuses();
        self.compare_feeds();
        self.check_history();
        self.watch.at_rest();
    }

    fn compare_feeds(&self) {
        if let Err(violation) = self.watch.books(|books| self.feeds.at_rest(books)) {
            self.watch.violated(violation);
        }
    }

    /// Where most is lost there is no rest: the cells that are whole must go on. True when that was looked
    /// at for long enough.
    fn refused(&mut self) -> bool {
        let over = self.now >= (self.setup.until_ms + self.setup.rest_ms.min(majority_loss::LOOK_MS)) * 1_000;
        if over && let Some(why) = self.beside_the_ruins() {
            self.watch.violated(Violation::new("L1", format!("some cells have lost most replicas, and {why}")));
        }
        if over {
            self.compare_replicas(None);
            self.check_history();
        }
        over
    }

    fn check_history(&mut self) {
        match self.clients.history().check() {
            Ok(undecided) => self.undecided = undecided.len(),
            Err(violation) => self.watch.violated(violation),
        }
    }

    /// A market that should have become final by itself.
    fn overdue_final(&self) -> Option<MarketId> {
        let long_ago = (EPOCH_MS + self.now / 1_000).saturating_sub(FINAL_AFTER_MS + FINAL_WITHIN_MS);
        self.watch.not_final(long_ago)
    }

    /// A cell that clocks have taken along while nobody could tell that they were ahead: its time stands still.
    fn in_the_future(&self) -> Option<CellId> {
        let latest = EPOCH_MS + self.now / 1_000 + AHEAD_MS;
        self.watch.books(|books| books.cells.all().find(|id| books.replica(*id).stamp() > latest))
    }

    /// The nodes that must have a replica of the cell. Members that do not vote in the meta cell learn it.
    pub(super) fn holders(&self, cell: CellId) -> BTreeSet<NodeId> {
        self.nodes.keys().copied().filter(|id| cell == CellId::META || self.placement[&cell].contains(id)).collect()
    }

    /// What is not at rest yet, in a sentence.
    fn unrest(&self) -> Option<String> {
        if let Some((cell, known)) = self.programs.behind(self.formats().into_iter()) {
            return Some(format!("{cell} has an older format than {known}, which all nodes know"));
        }
        if self.watch.was_last_full(|at| self.now < at + NEARLY_FULL_US) {
            return Some("a log has only just found no room".into());
        }
        if self.clients.open() > 0 {
            let first: Vec<String> =
                self.clients.unanswered().take(3).map(|call| format!("{:?}", call.request)).collect();
            return Some(format!("{} calls have no answer: {}", self.clients.open(), first.join("; ")));
        }
        if let Some(why) = self.unfinished_act().or_else(|| self.unfinished_change()) {
            return Some(why);
        }
        let mut statuses: BTreeMap<CellId, Vec<(NodeId, CellStatus)>> = BTreeMap::new();
        for (id, node) in &self.nodes {
            let Some(kernel) = node.kernel() else {
                return Some(format!("{id} does not run"));
            };
            if node.life.as_ref().is_some_and(|life| life.leaves) {
                return Some(format!("{id} leaves"));
            }
            for group in kernel.host.replicas() {
                statuses.entry(group.id()).or_default().push((*id, group.status()));
            }
        }
        for (&cell, replicas) in &self.placement {
            let here = statuses.remove(&cell).unwrap_or_default();
            let (nodes, holders) = (here.iter().map(|(id, _)| *id).collect::<BTreeSet<_>>(), self.holders(cell));
            if nodes != holders {
                return Some(format!("{cell} has replicas on {nodes:?}, not on {holders:?}"));
            }
            if let Some((id, status)) = here.iter().find(|(_, status)| status.halted.is_some()) {
                return Some(format!("{id} has halted {cell}: {:?}", status.halted));
            }
            let Some((leader, _)) = here.iter().find(|(_, status)| status.role == Role::Leader) else {
                return Some(format!("{cell} has no leader"));
            };
            if replicas.first() != Some(leader) {
                return Some(format!("{cell} is led by {leader}, and its place is on {:?}", replicas.first()));
            }
            let applied = here[0].1.applied;
            let (voters, learners): (BTreeSet<RaftId>, BTreeSet<RaftId>) =
                here.iter().map(|(_, status)| status.id).partition(|id| replicas.contains(&id.node()));
            for (id, status) in &here {
                if status.role == Role::Learner && voters.contains(&status.id) {
                    return Some(format!("{id} does not vote in {cell} again"));
                }
                // No change of members is left half done, and nobody learns who will never vote.
                if !status.voters.iter().eq(&voters) || !status.learners.iter().eq(&learners) {
                    return Some(format!(
                        "{id} knows {:?} as voters of {cell} and {:?} as learners; they should be {voters:?} and {learners:?}",
                        status.voters, status.learners
                    ));
                }
                if status.applied != applied || status.last_log != applied {
                    return Some(format!(
                        "{id} has applied {} of {} in {cell}, another {applied}",
                        status.applied, status.last_log
                    ));
                }
                if let Some((to, waiting)) = status.outbox.iter().next() {
                    let (sent, taken) = self.watch.books(|books| {
                        let sent = books.replica(cell).streams().get(to).map_or(0, |stream| stream.1);
                        (sent, books.replica(*to).acknowledgement(cell).through)
                    });
                    return Some(format!(
                        "{waiting} messages of {cell} to {to} are not acknowledged ({sent} sent, {taken} taken in; {id} is {:?} \
                         with {} waiting and {} under way)",
                        status.role, status.waiting, status.in_flight
                    ));
                }
            }
        }
        if let Some(cell) = self.in_the_future() {
            return Some(format!("the time of {cell} is still ahead of the clocks"));
        }
        let voting = self.placement.values().flatten().copied().collect();
        if let Some(why) = self.nodes.iter().find_map(|(id, node)| busy(*id, node, &voting)) {
            return Some(why);
        }
        if let Some(why) = self.unfollowed() {
            return Some(why);
        }
        // Timers that run too slowly are behind, and what has to fire while there is work has less time for that.
        if let Some(overdue) = self.overdue().filter(|_| self.work_until().is_none()) {
            return Some(overdue);
        }
        if let Some(market) = self.overdue_final() {
            return Some(format!("{market} was settled long ago and is not final"));
        }
        let held = self.watch.books(|books| {
            books.cells.all().find(|id| {
                let cell = books.cell(*id);
                cell.totals().held != 0
                    || cell.market_ids().any(|market| cell.market(market).is_some_and(|market| market.settling()))
                    || cell.markets().files_orders()
            })
        });
        held.map(|cell| format!("{cell} still holds money, settles, or files the orders of a market that is final"))
            .or_else(|| self.unmended_volume())
            .or_else(|| self.unmended())
            .or_else(|| self.unrotated())
            .or_else(|| self.disagreement())
    }

    /// Every node knows whose the operator's token is and what the cluster was founded with.
    fn compare_records(&self) {
        let record = self.record();
        for (id, node) in &self.nodes {
            let Some(kernel) = node.kernel() else { continue };
            if let Some(whose) = kernel.exchange.principal(&[7; 32]) {
                let message = format!("{id} takes a token that nobody made for one of {whose:?}");
                self.watch.violated(Violation::new("Gateway", message));
            }
            let meta = kernel.host.cell(CellId::META);
            let founding = meta.and_then(|meta| meta.read(|replica| replica.machine().meta().founding().cloned()));
            let founded = founding.is_some_and(|founding| {
                let zones = founding.members.iter().map(|(node, member)| (*node, member.zone.clone()));
                founding.cluster == record.cluster
                    && founding.cells == self.config.cells
                    && zones.collect::<BTreeMap<_, _>>() == record.members
            });
            let wrong = match kernel.exchange.principal(&TOKEN_HASH) {
                Some(Principal::Operator) if founded => continue,
                Some(Principal::Operator) => "has another record of the founding".to_owned(),
                whose => format!("takes the operator's token for one of {whose:?}"),
            };
            self.watch.violated(Violation::new("Gateway", format!("{id} {wrong}")));
        }
    }

    /// The books, summed by the cluster itself, and whatever else is read at the end, through the next node.
    fn audit(&mut self) {
        let Some(id) = self.nodes.keys().copied().find(|id| !self.audited.contains(id)) else { return };
        if self.audited.is_empty() {
            self.audited_topology = self.topology().map(|topology| topology.version);
        }
        self.audited.insert(id);
        self.rest_until = self.rest_until.max(self.now + AUDIT_US);
        let mut accounts: Vec<AccountId> =
            self.watch.books(|books| books.cells.all().flat_map(|cell| books.cell(cell).accounts()).collect());
        accounts.retain(|account| !is_payer(*account));
        let account = accounts.get(id.0 as usize * 7 % accounts.len().max(1)).copied();
        // On a thin link a long one would hold up the status that is asked for beside it.
        let is_short = self.setup.thinned.is_some() || self.setup.net.kb_per_s.is_some();
        let limit = if is_short { SHORT_STATEMENT } else { 1_000 };
        let statement = account.map(|account| Request::Statement { account, before: None, limit });
        let past: Vec<(AccountId, MarketId, OrderId)> = self.watch.books(|books| {
            let finals = books.cells.all().map(|cell| books.cell(cell)).flat_map(|cell| {
                let finals = cell.market_ids().filter(|id| cell.market(*id).is_some_and(Market::finalised));
                finals.map(move |market| (cell, market))
            });
            let pairs = finals.flat_map(|(cell, market)| accounts.iter().map(move |account| (cell, *account, market)));
            let first = |(cell, account, market): (&Cell, AccountId, MarketId)| {
                let orders = cell.orders_of(account, Some(market));
                orders.first().map(|first| (account, market, first.order))
            };
            pairs.filter_map(first).collect()
        });
        let orders = past.get(id.0 as usize * 5 % past.len().max(1));
        let orders = orders.map(|(account, market, first)| {
            let (account, market) = (*account, Some(*market));
            // Every other node is asked for those after the first.
            let page = OrdersPage { after: Some(*first), ..OrdersPage::ALL };
            match id.0 % 2 {
                0 => Request::PageOrders { account, market, page },
                _ => Request::ListOrders { account, market },
            }
        });
        let requests = [
            (AUDITS, Some(Request::Audit)),
            (STATUSES, Some(Request::Status)),
            (STATEMENTS, statement),
            (ORDERS, orders),
            (ACCOUNTS, Some(Request::ListAccounts { after: None, limit: 100 })),
        ];
        for (calls, request) in requests.into_iter().filter_map(|(calls, request)| Some((calls, request?))) {
            let call = PlannedCall {
                id: calls - u64::from(id.0),
                client: 0,
                node: id.0,
                operator: true,
                patience_ms: PATIENCE_MS,
                request,
            };
            self.clients.plan(self.now, call);
        }
    }
}
