//! What can be seen of wallets and markets: one cell's views on its leader, and what has to be
//! gathered from several cells or nodes.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use stakehold_raft::{
    CellId, NodeId,
    history::{self, Gather},
    limit, mistake, reached, seldom, timer,
};

use super::{
    desk::Desk,
    exchange::Exchange,
    wire::{Answer, Ask, CellReport, Failure, NodeReport},
};
use crate::{
    api::{
        AccountSummary, ApiError, Call, CellView, ClusterStatus, MarketSummary, NodeView, OrdersPage, ReplicaView,
        Request, Response,
    },
    domain::{
        cell::Orders,
        types::{AccountId, MarketId, OrderView, Refusal},
    },
};

/// Wallets, references or tokens above which a status leaves a cell's digest out: so many take about ten
/// milliseconds to hash. A market takes as long as some of them.
const DIGEST_ENTRIES_MAX: u64 = 20_000;
const DIGEST_ENTRIES_PER_MARKET: u64 = 20;
/// A cell that has changed is not hashed again before so many milliseconds have passed: whoever asks for a
/// status every moment must not slow down a cell that is busy.
const DIGEST_EVERY_MS: u64 = 1_000;
/// How long a node may take to tell how it is, before it counts as unreachable.
const STATUS_PATIENCE_MS: u64 = 500;
/// A cell is asked for so many accounts more than its part of a page: some have more than others.
const MORE_ACCOUNTS: u32 = 32;
/// So many markets are asked for an account's orders at a time: each may have a full page.
const MARKETS_AT_ONCE: usize = 256;
/// Nobody gives a volume of the history just now. That is no fault of the leader's: nobody need look for another.
const VOLUME_MISSING: Failure = Failure::Api(ApiError::Busy { retry_after_ms: 1_000 });

impl Exchange {
    /// Answers a read from what this leader has applied.
    pub(super) fn look(desk: &Desk, request: &Request) -> Result<Response, Failure> {
        let refused = |refusal| Failure::Api(ApiError::Refused(refusal));
        desk.read(|cell| match request {
            Request::GetAccount { account } => {
                cell.account_view(*account).map(Response::Account).ok_or(refused(Refusal::UnknownAccount))
            }
            Request::GetMarket { market } => cell
                .market_view(*market)
                .map(|view| Response::Market(Box::new(view)))
                .ok_or(refused(Refusal::UnknownMarket)),
            Request::Book { market } => cell.book(*market).map(Response::Book).ok_or(refused(Refusal::UnknownMarket)),
            Request::ListMarkets => Ok(Response::Markets(cell.market_summaries())),
            Request::ListAccounts { after, limit } => {
                Ok(Response::Accounts(cell.account_summaries(*after, *limit as usize)))
            }
            _ => Err(Failure::Api(ApiError::Unavailable)),
        })
    }

    /// Answers a read of which some may be in the cell's history.
    pub(super) async fn look_back(&self, desk: &Desk, request: &Request) -> Result<Response, Failure> {
        match *request {
            Request::Statement { account, before, limit } => {
                let limit = if mistake!("statement.limit_ignored") { usize::MAX } else { limit as usize };
                let page = desk.read(|cell| cell.page(account, before, limit));
                let mut page = page.ok_or(Failure::Api(ApiError::Refused(Refusal::UnknownAccount)))?;
                let from_disk = self.gather(desk, &mut page).await?;
                reached!("statement.read_from_disk", from_disk);
                Ok(Response::Statement { lines: page.lines() })
            }
            Request::ListOrders { account, market: Some(market) } => {
                self.orders(desk, account, market, OrdersPage::ALL).await
            }
            Request::PageOrders { account, market: Some(market), page } => {
                self.orders(desk, account, market, page).await
            }
            _ => Self::look(desk, request),
        }
    }

    async fn orders(
        &self,
        desk: &Desk,
        account: AccountId,
        market: MarketId,
        page: OrdersPage,
    ) -> Result<Response, Failure> {
        Ok(Response::Orders(match desk.read(|cell| cell.orders_in(account, market, page)) {
            Orders::Here(orders) => orders,
            Orders::Filed(mut search) => {
                let from_disk = self.gather(desk, &mut search).await?;
                reached!("orders.read_from_disk", from_disk);
                search.orders()
            }
        }))
    }

    /// Gives what is wanted of the cell's history, from memory or from the volumes that are not there any more.
    /// Returns whether there were such.
    async fn gather(&self, desk: &Desk, gather: &mut impl Gather) -> Result<bool, Failure> {
        // What is wanted next is often in the same volume.
        let mut volume = None;
        let mut permit = None;
        while let Some(place) = gather.wants() {
            if let Some(entry) = desk.read(|cell| cell.filed(place)) {
                gather.take(entry);
                continue;
            }
            if volume.as_ref().is_none_or(|(number, _)| *number != place.volume) {
                if permit.is_none() {
                    permit = self.looking_back.clone().acquire_owned().await.ok();
                }
                // The disk goes on when whoever asked has gone: so long the place is taken, and an error is heard.
                let (host, cell, number, held) = (self.host.clone(), desk.id, place.volume, permit.take());
                let read = tokio::spawn(async move { (host.volume(cell, number).await, held) });
                let (body, held) = read.await.map_err(|_| VOLUME_MISSING)?;
                permit = held;
                volume = Some((number, body.ok_or(VOLUME_MISSING)?));
            }
            let entry = volume.as_ref().and_then(|(_, volume)| history::entry(volume, place));
            gather.take(entry.ok_or(VOLUME_MISSING)?);
        }
        Ok(volume.is_some())
    }

    /// The markets of all cells, by number.
    pub(super) async fn list_markets(self: &Arc<Self>, call: &Call) -> Result<Response, ApiError> {
        let asked = self.cells.all().map(|cell| self.at_leader(cell, call.clone()));
        let answers = futures::future::join_all(asked).await.into_iter();
        let answers: Vec<Response> = if mistake!("list.leaves_out_a_cell") {
            answers.flatten().collect()
        } else {
            answers.collect::<Result<_, _>>()?
        };
        let mut markets: Vec<MarketSummary> = answers
            .into_iter()
            .flat_map(|answer| match answer {
                Response::Markets(markets) => markets,
                _ => Vec::new(),
            })
            .collect();
        if !mistake!("list.unsorted") {
            markets.sort_by_key(|market| market.market);
        }
        Ok(Response::Markets(markets))
    }

    /// A page of the accounts of all cells, by number. They are spread over the cells, so each cell is asked for little
    /// more than its part. One that has told as many may have more: up to its last number all are known, and those
    /// behind it are asked for again.
    pub(super) async fn list_accounts(
        self: &Arc<Self>,
        call: &Call,
        mut after: Option<AccountId>,
        limit: u32,
    ) -> Result<Response, ApiError> {
        let share = limit / u32::from(self.cells.count());
        let few = seldom!("accounts.asked_for_few");
        let part = limit.min(if few { share / 2 + 1 } else { share.saturating_add(MORE_ACCOUNTS) });
        let mut page: Vec<AccountSummary> = Vec::new();
        while page.len() < limit as usize {
            let call = Call { request: Request::ListAccounts { after, limit: part }, ..call.clone() };
            let asked = self.cells.all().map(|cell| self.at_leader(cell, call.clone()));
            let answers = futures::future::try_join_all(asked).await?.into_iter();
            let told: Vec<Vec<AccountSummary>> = answers
                .filter_map(|answer| if let Response::Accounts(accounts) = answer { Some(accounts) } else { None })
                .collect();
            let full = told.iter().filter(|accounts| accounts.len() >= part as usize);
            let known = full.filter_map(|accounts| accounts.last()).map(|last| last.account).min();
            page.extend(told.into_iter().flatten().filter(|one| known.is_none_or(|known| one.account <= known)));
            if known.is_none() || mistake!("accounts.asked_for_once") {
                break;
            }
            reached!("accounts.asked_for_again", page.len() < limit as usize);
            after = known;
        }
        page.sort_unstable_by_key(|one| one.account);
        page.truncate(limit as usize);
        Ok(Response::Accounts(page))
    }

    /// The account's orders in every market it has entered, as `of` asks for them there, if it does. `trim` takes out
    /// what is not wanted of those that have come.
    pub(super) async fn orders_everywhere(
        self: &Arc<Self>,
        call: &Call,
        account: AccountId,
        of: impl Fn(MarketId) -> Option<Request>,
        trim: impl Fn(&mut Vec<OrderView>),
    ) -> Result<Vec<OrderView>, ApiError> {
        let wallet = Call { request: Request::GetAccount { account }, ..call.clone() };
        let Response::Account(view) = self.at_leader(self.wallet_cell(account), wallet).await? else {
            return Err(ApiError::Unavailable);
        };
        let mut orders = Vec::new();
        for markets in view.markets.chunks(limit!(MARKETS_AT_ONCE, miniature = view.markets.len() / 2 + 1)) {
            if mistake!("orders.only_of_the_last_markets") {
                orders.clear();
            }
            let asked =
                markets.iter().skip(usize::from(mistake!("orders.of_a_market_left_out"))).filter_map(|market| {
                    let (cell, request) = (CellId(market.cell()?), of(*market)?);
                    Some(self.at_leader(cell, Call { request, ..call.clone() }))
                });
            for answer in futures::future::try_join_all(asked).await? {
                if let Response::Orders(more) = answer {
                    orders.extend(more);
                }
            }
            trim(&mut orders);
        }
        Ok(orders)
    }

    /// What this node knows of itself.
    pub(super) fn report(&self) -> NodeReport {
        let status = self.host.status();
        let cells: Vec<CellReport> = status
            .cells
            .iter()
            .map(|(cell, here)| CellReport {
                cell: *cell,
                leader: here.leader.filter(|_| self.is_led(*cell)).map(|NodeId(n)| n),
                term: here.term,
                replica: ReplicaView {
                    node: self.world.node.0,
                    applied: here.applied,
                    committed: here.committed,
                    digest: self.digest(*cell, here.applied),
                    halted: here.halted.as_ref().map(|h| format!("at {} of term {}: {}", h.index, h.term, h.message)),
                },
                outbox: here.outbox.iter().map(|(to, waiting)| (*to, *waiting as u64)).collect(),
            })
            .collect();
        let own = |cell: &&CellReport| {
            cell.leader == Some(self.world.node.0)
                || (cell.leader.is_some() && mistake!("status.followed_counts_as_led"))
        };
        let leads = cells.iter().filter(own).count() as u32;
        // One sentence is enough to send someone to the node's log, which has them all.
        let told = status.notices.iter().next();
        let full =
            "the log's disk is full: make room; others lead its cells meanwhile, and where none can, bets are refused";
        let nearly_full = "the log's disk was full a short while ago: make room, if you have not; others lead its cells until it has had some for a while";
        let slow = "the log's disk takes a heartbeat or more for each sync: give it less to do, or replace it; nodes with quicker ones lead its cells meanwhile";
        let starved = "it gets too little processor time: raise its container's limit, or give its machine less to do; others lead its cells meanwhile";
        let ahead =
            |ms: u64| format!("its clock is {ms} ms ahead of the others': it leads nothing until that is right");
        let behind =
            |ms: u64| format!("its clock is {ms} ms behind the others': others lead its cells until that is right");
        let clock = status.clock_ahead_ms.map(ahead).or_else(|| self.host.clock_behind_ms().map(behind));
        let set_back = |ms: u64| {
            format!(
                "its clock was set back, and is {ms} ms behind cells that it leads: for so long their deadlines do not fire, and bets may be refused as expired"
            )
        };
        let clock = clock.or_else(|| self.host.cells_ahead_ms().map(set_back));
        let note = match (clock, told) {
            (Some(clock), _) => Some(clock),
            (None, Some((cell, sentence))) => Some(format!("{cell}: {sentence}")),
            (None, None) if status.log.full => Some(full.to_owned()),
            (None, None) if status.starved => Some(starved.to_owned()),
            (None, None) if status.log.slow => Some(slow.to_owned()),
            (None, None) if status.log.nearly_full => Some(nearly_full.to_owned()),
            (None, None) => (!status.unreached.is_empty()).then(|| {
                let nodes: Vec<String> = status.unreached.iter().map(ToString::to_string).collect();
                format!("it does not reach {}, or too slowly: repair the network between them; nodes that reach more lead its cells meanwhile", nodes.join(", "))
            }),
        };
        let node = NodeView {
            node: self.world.node.0,
            incarnation: self.host.cells().map(|group| group.raft_id().incarnation()).max().unwrap_or_default(),
            reachable: true,
            leads,
            fsyncs: status.log.syncs,
            log_bytes: status.log.bytes,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            note,
        };
        NodeReport { node, cells }
    }

    /// The first bytes of the state's hash, in hexadecimal; empty where the state is so large, or changes so
    /// fast, that hashing it would hold the node up.
    fn digest(&self, cell: CellId, applied: u64) -> String {
        let Some(group) = self.host.cell(cell) else { return String::new() };
        let hash = || {
            let digest = group.read(stakehold_raft::replica::Replica::digest);
            digest.iter().take(8).map(|byte| format!("{byte:02x}")).collect()
        };
        let Some(desk) = self.desks.get(&cell) else {
            // The meta cell, which holds every token.
            let records = group.read(|replica| replica.machine().meta().count());
            return if records > DIGEST_ENTRIES_MAX { String::new() } else { hash() };
        };
        let (wallets, markets, references) = desk.read(|cell| cell.sizes());
        if wallets + references + DIGEST_ENTRIES_PER_MARKET * markets > DIGEST_ENTRIES_MAX {
            return String::new();
        }
        desk.hashed.at(applied, desk.steady_ms(), DIGEST_EVERY_MS, hash)
    }

    /// Every node and every cell, as each node sees itself.
    pub(super) async fn status(self: &Arc<Self>) -> Result<Response, ApiError> {
        let nodes: Vec<NodeId> = self.host.config().members.iter().map(|member| member.node).collect();
        let deadline = self.world.clock.now_ms() + STATUS_PATIENCE_MS;
        let reports = futures::future::join_all(nodes.iter().map(|node| async move {
            if *node == self.world.node {
                return Some(self.report());
            }
            match self.ask(*node, &Ask::Status, deadline).await {
                Ok(Answer::Status(report)) => Some(report),
                _ => None,
            }
        }))
        .await;

        let mut views = Vec::new();
        let mut cells: BTreeMap<CellId, CellView> = BTreeMap::new();
        for (node, report) in nodes.iter().zip(reports) {
            let Some(report) = report else {
                views.push(NodeView {
                    node: node.0,
                    incarnation: 0,
                    reachable: false,
                    leads: 0,
                    fsyncs: 0,
                    log_bytes: 0,
                    version: String::new(),
                    note: Some("no answer".to_owned()),
                });
                continue;
            };
            for here in report.cells {
                let view = cells.entry(here.cell).or_insert_with(|| CellView {
                    cell: here.cell.to_string(),
                    leader: None,
                    term: 0,
                    replicas: Vec::new(),
                    outbox: Vec::new(),
                });
                if here.term > view.term || (here.term == view.term && view.leader.is_none()) {
                    (view.term, view.leader) = (here.term, here.leader);
                }
                if here.leader == Some(node.0) {
                    view.outbox = here.outbox.iter().map(|(to, waiting)| (to.to_string(), *waiting)).collect();
                }
                if !mistake!("status.followers_left_out") || here.leader == Some(node.0) {
                    view.replicas.push(here.replica);
                }
            }
            views.push(report.node);
        }
        let cluster = self.cluster_name();
        Ok(Response::Status(Box::new(ClusterStatus { cluster, nodes: views, cells: cells.into_values().collect() })))
    }

    /// Whether this node has applied what it knows the meta cell to have committed. Before that, a
    /// token that is unknown here may be a good one. A leader that is only remembered has told it nothing yet, and
    /// neither has one who has committed nothing.
    pub fn knows_tokens(&self) -> bool {
        let Some(meta) = self.host.cell(CellId::META) else { return false };
        let status = meta.status();
        let founded = meta.read(|replica| replica.machine().meta().founding().is_some());
        let keeps_up = meta.is_up_to_date() || (mistake!("tokens.known_while_behind") && meta.is_led());
        let up_to_date = keeps_up && status.applied >= status.committed;
        founded && (up_to_date || mistake!("tokens.known_too_soon"))
    }

    /// Whether this node can serve: it knows the tokens, and every cell is led, but for those that have lost most of
    /// their nodes. If those counted, no node might be ready, and a balancer would take all other cells down too.
    ///
    /// # Errors
    /// A sentence naming what is missing, and what to do if that is known.
    pub fn ready(&self) -> Result<(), String> {
        if self.host.is_draining() {
            return Err("this node is leaving: ask another".into());
        }
        let mut waiting: Vec<CellId> = self.cells.all().filter(|cell| !self.is_led(*cell)).collect();
        if !self.is_led(CellId::META) {
            waiting.push(CellId::META);
        } else if !mistake!("ready.only_with_every_cell") {
            waiting.retain(|cell| !self.host.is_down(*cell, self.several_elections()));
        }
        let mut notices = self.host.notices();
        if let Some(told) = waiting.iter().find_map(|cell| notices.remove(cell)) {
            return Err(told);
        }
        // Before the tokens: without a leader they are in doubt too, and that is not what the operator has to mend.
        if !waiting.is_empty() {
            let names: Vec<String> = waiting.iter().map(CellId::to_string).collect();
            return Err(format!("no leader for {}", names.join(", ")));
        }
        if !self.knows_tokens() {
            return Err("the meta cell's records are not here yet".into());
        }
        if self.has_token_lease() {
            Ok(())
        } else {
            Err("no majority has confirmed lately which tokens are good".into())
        }
    }

    /// Of a cell without a live replica here it is known only who is said to lead it.
    fn is_led(&self, cell: CellId) -> bool {
        match self.host.live_cell(cell) {
            Some(group) => group.is_led() && !self.desks.get(&cell).is_some_and(|desk| desk.awaits_founding_format()),
            None => self.host.leader_of(cell).is_some(),
        }
    }

    fn cluster_name(&self) -> String {
        let meta = self.host.cell(CellId::META);
        meta.and_then(|group| {
            group.read(|replica| replica.machine().meta().founding().map(|founding| founding.cluster.clone()))
        })
        .unwrap_or_default()
    }

    pub(super) async fn breathe(&self) {
        timer::sleep(Duration::from_millis(2)).await;
    }
}
