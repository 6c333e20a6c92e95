//! One node's exchange. Any node answers any call: it finds the cell, asks the cell's leader
//! (itself, or over the mesh, see `routing`), and retries inside the caller's deadline when
//! leadership moves, so that a client sees a slow answer rather than an error.

use std::{collections::BTreeMap, fmt, sync::Arc, time::Duration};

use stakehold_raft::{CellId, Cells, NodeId, host::Host, machine::Stamp, mistake, seam::World, timer};
use tokio::sync::{Mutex, Semaphore, oneshot};

use super::{
    admission::{self, Limits, Permit, Urgency},
    audit::Auditor,
    creation,
    desk::{Desk, ExchangeMachine, MostlyOne},
    feed::{MarketFeed, OUT_OF_TOUCH},
    flights::Landing,
    line::Line,
    market::MarketMessage,
    order::Ticket,
    outages::Outages,
    relay::Relay,
    rights::permitted,
    token_lease::{self, TokenLease},
    wallet::WalletMessage,
    wire::{Failure, encode},
};
use crate::{
    api::{ApiError, Call, CancelReport, Details, PlaceReport, Request, Response},
    domain::{
        command::{Command, Instruction, Replacement, Verdict},
        options::MarketOptions,
        types::{AccountId, MarketDefinition, MarketId, OrderId, OrderRequest, OrderView, Reference, Refusal},
    },
};

/// Between two tries at a cell whose leader is not known or has just changed.
pub(super) const RETRY: Duration = Duration::from_millis(10);
/// How long a cancel of everything waits for the other cells: through lost packets, a slow disk or an election. Not for
/// a cell that is down, which hears of it when it is back.
const EVERYWHERE_WAIT: Duration = Duration::from_secs(1);
/// So many calls at once read what is no longer in memory: each needs whole volumes of a history for it.
const LOOKING_BACK_MAX: usize = 8;

pub struct Exchange {
    pub(super) world: World,
    pub(super) host: Arc<Host<ExchangeMachine>>,
    pub(super) cells: Cells,
    pub(super) limits: Limits,
    pub(super) desks: BTreeMap<CellId, Arc<Desk>>,
    /// For cells without a live replica here.
    relays: BTreeMap<CellId, Arc<Relay>>,
    pub(super) auditor: Auditor,
    pub(super) looking_back: Arc<Semaphore>,
    pub(super) token_lease: TokenLease,
    pub(super) outages: Outages,
    /// Whoever proposes a change of the meta cell's records has this.
    pub(super) meta_turn: Mutex<()>,
}

impl fmt::Debug for Exchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Exchange").field("node", &self.world.node).finish_non_exhaustive()
    }
}

impl Exchange {
    /// Opens the desks of all cells that have a replica here and begins to answer other nodes.
    pub fn start(world: World, host: Arc<Host<ExchangeMachine>>, cells: Cells, limits: Limits) -> Arc<Self> {
        let desks: BTreeMap<CellId, Arc<Desk>> = cells
            .all()
            .filter_map(|cell| host.cell(cell))
            .map(|group| (group.id(), Arc::new(Desk::new(group.clone(), world.clone(), limits.clone()))))
            .collect();
        let exchange = Arc::new(Self {
            world,
            host,
            cells,
            limits,
            desks,
            relays: Relay::all(cells.all()),
            auditor: Auditor::default(),
            looking_back: Arc::new(Semaphore::new(LOOKING_BACK_MAX)),
            token_lease: TokenLease::default(),
            outages: Outages::new(cells),
            meta_turn: Mutex::default(),
        });
        exchange.host.run_vital(token_lease::keep(Arc::downgrade(&exchange)));
        for desk in exchange.desks.values() {
            exchange.host.run_vital(desk.clone().follow());
            exchange.host.run_vital(desk.clone().follow_leadership());
            exchange.host.run_vital(desk.clone().sweep(Arc::downgrade(&exchange.host)));
        }
        let serving = Arc::downgrade(&exchange);
        exchange.host.serve(move |_, body, replier| {
            if let Some(exchange) = serving.upgrade() {
                // In a box: what is spawned is moved several times, and this is large.
                tokio::spawn(Box::pin(async move {
                    let answer = exchange.answer(&body).await;
                    replier.reply_with(|frame| encode(&answer, frame));
                }));
            }
        });
        exchange
    }

    /// Answers a client's call. Returns by the call's `good_until` and its bet delay, shortly after at the latest.
    ///
    /// # Errors
    /// A refusal of the rules, or why there is no answer: see [`ApiError`].
    pub async fn call(self: &Arc<Self>, call: Call) -> Result<Response, ApiError> {
        self.call_detailed(call).await.map(|(response, _)| response)
    }

    /// As [`Exchange::call`], with the response's details.
    ///
    /// # Errors
    /// As for [`Exchange::call`].
    pub async fn call_detailed(self: &Arc<Self>, call: Call) -> Result<(Response, Details), ApiError> {
        permitted(call.principal, &call.request)?;
        // What is rare is in a box, or every bet would take the room for it.
        let response = match &call.request {
            Request::ListMarkets => Box::pin(self.list_markets(&call)).await,
            Request::ListOrders { account, market: None } => {
                let of = |market| Some(Request::ListOrders { account: *account, market: Some(market) });
                Box::pin(self.orders_everywhere(&call, *account, of, |_| {})).await.map(Response::Orders)
            }
            Request::PageOrders { account, market: None, page } => {
                let of = |market| {
                    let request = Request::PageOrders { account: *account, market: Some(market), page: *page };
                    may_have_after(market, page.after).then_some(request)
                };
                let trim = |orders: &mut Vec<OrderView>| {
                    if !mistake!("orders.page_of_one_market_after_the_other") {
                        orders.sort_unstable_by_key(|order| order.order);
                    }
                    orders.truncate(page.limit as usize);
                };
                Box::pin(self.orders_everywhere(&call, *account, of, trim)).await.map(Response::Orders)
            }
            Request::ListAccounts { after, limit } => Box::pin(self.list_accounts(&call, *after, *limit)).await,
            Request::Status => Box::pin(self.status()).await,
            Request::Audit => Box::pin(self.audit(call.good_until)).await,
            _ => {
                let cell = self.cell_of(&call.request)?;
                return self.at_leader_detailed(cell, call).await;
            }
        };
        Ok((response?, Details::default()))
    }

    /// Follows a market: from this node's replica, or, where there is none or it is behind, through another node.
    /// Whether there is such a market is found out when it is looked at.
    ///
    /// # Errors
    /// When there is no such cell, or its replica here has long been cut off from the others.
    pub fn feed(self: &Arc<Self>, market: MarketId) -> Result<MarketFeed, ApiError> {
        let cell = self.market_cell(market)?;
        if let Ok(desk) = self.desk(cell) {
            if self.host.is_cut_off(cell, OUT_OF_TOUCH) {
                return Err(ApiError::Unavailable);
            }
            if !desk.group().is_behind() || mistake!("feed.from_a_replica_far_behind") {
                return MarketFeed::here(self, desk, market);
            }
        }
        let relay = self.relays.get(&cell).ok_or(ApiError::Unavailable)?;
        Ok(MarketFeed::elsewhere(self, relay, market))
    }

    /// Milliseconds since the Unix epoch by which a call without a deadline must have its answer.
    pub fn usual_deadline(&self) -> u64 {
        self.world.clock.now_ms() + self.limits.deadline_ms
    }

    /// Whether a cell of a new cluster still has to be raised to the format that it is founded in.
    pub fn awaits_founding_format(&self) -> bool {
        self.desks.values().any(|desk| desk.awaits_founding_format())
    }

    /// The cell's desk, if there is a live replica here.
    pub(super) fn desk(&self, cell: CellId) -> Result<&Arc<Desk>, Failure> {
        self.desks.get(&cell).filter(|desk| !desk.group().is_halted()).ok_or(Failure::NotLeader(None))
    }

    pub(super) async fn serve(
        self: &Arc<Self>,
        cell: CellId,
        call: &Call,
        came: Option<Stamp>,
    ) -> Result<Response, Failure> {
        let desk = self.desk(cell)?;
        if desk.awaits_founding_format() {
            return Err(ApiError::Unavailable.into());
        }
        let ticket = Ticket { request_id: call.request_id, came, good_until: call.good_until };
        match call.request {
            Request::Place { account, market, ref reference, ref orders } => {
                let instructions = orders.iter().zip(0..).map(|(order, index)| {
                    Instruction::Place(OrderRequest {
                        account,
                        market,
                        runner: order.runner,
                        side: order.side,
                        price: order.price,
                        size: order.size,
                        persistence: order.persistence,
                        fill_or_kill: order.fill_or_kill,
                        min_fill: order.min_fill,
                        post_only: order.post_only,
                        reference: reference.clone(),
                        index,
                    })
                });
                let replies = self.execute(desk, market, instructions.collect(), ticket)?;
                let mut landings = Vec::with_capacity(replies.len());
                for (reply, index) in replies.into_iter().zip(0..) {
                    // A reply that nobody gives: no actor ever took the order out of its mailbox.
                    let landing = reply.await.unwrap_or(Err(Failure::NotLeader(None)));
                    landings.push(landing.map(|outcome| PlaceReport { index, outcome }));
                }
                let reports = if mistake!("place.part_is_nothing") {
                    landings.into_iter().collect::<Result<Vec<_>, _>>()?
                } else {
                    all_or_unknown(landings)?
                };
                Ok(Response::Placed { market, reference: reference.clone(), reports })
            }
            Request::Replace { account, market, order, price, ref reference } => {
                let reference = reference.clone();
                let instruction = Instruction::Replace(Replacement { account, market, order, price, reference });
                let replies = self.execute(desk, market, [instruction].into(), ticket)?;
                let mut outcome = Err(Failure::NotLeader(None));
                for reply in replies {
                    outcome = reply.await.map_err(|_| Failure::NotLeader(None))?;
                }
                outcome?.map(Response::Order).map_err(refused)
            }
            // In a box, or every bet would take the room for it.
            ref request => Box::pin(self.serve_other(desk, request.clone())).await,
        }
    }

    /// Serves what is neither a new order nor a new price for one.
    async fn serve_other(self: &Arc<Self>, desk: &Arc<Desk>, request: Request) -> Result<Response, Failure> {
        match request {
            Request::CreateMarket { definition, reference } => {
                self.create_market(desk, definition, MarketOptions::default(), reference).await
            }
            Request::CreateMarketWith { definition, options, reference } => {
                self.create_market(desk, definition, options, reference).await
            }
            Request::Cancel { account, market, orders } => self.cancel(desk, account, market, orders).await,
            Request::CancelAll { account, market: Some(market) } => {
                match self.market_command(desk, market, Command::CancelAll { account, market }).await? {
                    Verdict::CancelledAll { orders, released } => {
                        let funds_pending = !self.money_is_back(desk, account, released).await;
                        let reports = orders
                            .into_iter()
                            .map(|(order, cancelled)| CancelReport { order: Some(order), outcome: Ok(cancelled) })
                            .collect();
                        Ok(Response::Cancelled { reports, funds_pending })
                    }
                    verdict => plain(verdict),
                }
            }
            request => match self.command_for(&request) {
                Some((Owner::Market(market), command)) => {
                    plain_or_view(self.market_command(desk, market, command).await?, desk, Some(market))
                }
                Some((Owner::Wallet(account), command @ Command::CancelEverywhere { .. })) => {
                    plain(self.wallet_command(desk, account, command).await?)?;
                    // Each market cancels when the word reaches it. Who is answered and bets again would have that
                    // cancelled, too, where the word comes later than the bet.
                    let others = self.cells.all().filter(|cell| *cell != desk.id);
                    let others = others.filter(|_| !mistake!("cancel.answered_before_all_have_heard"));
                    futures::future::join_all(others.map(|cell| hears_within(desk, cell, EVERYWHERE_WAIT))).await;
                    let entered =
                        desk.read(|cell| cell.account_view(account)).is_some_and(|view| !view.markets.is_empty());
                    let funds_pending = entered && !mistake!("cancel.everywhere_finds_no_market");
                    Ok(Response::Cancelled { reports: Vec::new(), funds_pending })
                }
                Some((Owner::Wallet(account), command)) => {
                    let verdict = self.wallet_command(desk, account, command).await?;
                    let shows_account = matches!(
                        (&verdict, &request),
                        (Verdict::Done, Request::CreateAccount { .. })
                            | (Verdict::Wallet(_), Request::SetAccountCap { .. } | Request::SetAccountDiscount { .. })
                    );
                    if shows_account {
                        return Self::look(desk, &Request::GetAccount { account });
                    }
                    plain_or_view(verdict, desk, None)
                }
                None => {
                    if !(matches!(request, Request::ListOrders { .. }) && mistake!("list.without_quorum")) {
                        desk.fresh().await?;
                    }
                    self.look_back(desk, &request).await
                }
            },
        }
    }

    async fn create_market(
        &self,
        desk: &Arc<Desk>,
        definition: Box<MarketDefinition>,
        options: MarketOptions,
        reference: Reference,
    ) -> Result<Response, Failure> {
        let command = creation::command(desk, definition, options, reference).await?;
        // Its number is not known yet; creation is as rare as it is brief.
        plain_or_view(self.market_command(desk, MarketId(0), command).await?, desk, None)
    }

    /// The command that carries out a request which is neither an order, a new market nor a read.
    fn command_for(&self, request: &Request) -> Option<(Owner, Command)> {
        use Request as R;
        Some(match request.clone() {
            R::CreateAccount { account, name } => (Owner::Wallet(account), Command::CreateAccount { account, name }),
            R::Deposit { account, amount, reference } => {
                (Owner::Wallet(account), Command::Deposit { account, amount, reference })
            }
            R::Withdraw { account, amount, reference } => {
                (Owner::Wallet(account), Command::Withdraw { account, amount, reference })
            }
            R::SetAccountCap { account, cap, reference } => {
                (Owner::Wallet(account), Command::SetCap { account, cap, reference })
            }
            R::SetAccountDiscount { account, discount_bp, reference } => {
                (Owner::Wallet(account), Command::SetDiscount { account, discount_bp, reference })
            }
            R::Heartbeat { account, timeout_ms } => {
                (Owner::Wallet(account), Command::Heartbeat { account, timeout_ms })
            }
            R::CancelAll { account, market: None } => (Owner::Wallet(account), Command::CancelEverywhere { account }),
            R::OpenMarket { market } => (Owner::Market(market), Command::Open { market }),
            R::SuspendMarket { market } => (Owner::Market(market), Command::Suspend { market }),
            R::TurnInPlay { market, bet_delay_s } => {
                (Owner::Market(market), Command::TurnInPlay { market, bet_delay_s })
            }
            R::Settle { market, result, reference } => {
                (Owner::Market(market), Command::Settle { market, result, reference })
            }
            R::Resettle { market, result, reference } => {
                (Owner::Market(market), Command::Resettle { market, result, reference })
            }
            R::Finalise { market } => (Owner::Market(market), Command::Finalise { market }),
            R::RemoveRunner { market, runner, factor, reference } => {
                (Owner::Market(market), Command::RemoveRunner { market, runner, factor, reference })
            }
            R::SetPersistence { account, market, order, persistence } => {
                (Owner::Market(market), Command::SetPersistence { account, market, order, persistence })
            }
            _ => return None,
        })
    }

    fn execute(
        self: &Arc<Self>,
        desk: &Arc<Desk>,
        market: MarketId,
        instructions: MostlyOne<Instruction>,
        ticket: Ticket,
    ) -> Result<MostlyOne<oneshot::Receiver<Landing>>, Failure> {
        // An order's first commit may be in its wallet's cell. Without a quorum here that money would be gone until
        // there is one, and as much again with every retry. And who was deposed unawares would send it on with the
        // epochs and the bet delay of his time.
        let group = desk.group();
        let leads = group.holds_lease()
            || (mistake!("order.taken_in_by_a_deposed_leader") && group.can_commit())
            || (mistake!("order.funded_for_a_cell_without_quorum") && group.is_leader());
        if !leads {
            return Err(Failure::NotLeader(self.host.leader_of(desk.id).map(|NodeId(n)| n)));
        }
        self.room_for_orders()?;
        if !desk.admission.may_delay(instructions.len()) && desk.bet_delay_ms(market) > 0 {
            return Err(admission::busy().into());
        }
        let permits = desk.admission.enter_all(Urgency::NewOrder, instructions.len())?;
        let line = Line::form(instructions.len());
        let sent = instructions.into_iter().zip(line).zip(permits).map(|((instruction, line), permit)| {
            let (reply, receiver) = oneshot::channel();
            // What cannot be sent drops its reply, and is seen to have done nothing where it is awaited.
            let _ = desk.to_market(market, |busy| MarketMessage::Execute {
                exchange: self.clone(),
                ticket,
                instruction,
                line,
                reply,
                permit,
                busy,
            });
            receiver
        });
        Ok(sent.collect())
    }

    pub(super) async fn market_command(
        &self,
        desk: &Arc<Desk>,
        market: MarketId,
        command: Command,
    ) -> Result<Verdict, Failure> {
        let permit = desk.admission.enter(Urgency::of(&command))?;
        self.ask_market(desk, market, command, permit).await
    }

    async fn ask_market(
        &self,
        desk: &Arc<Desk>,
        market: MarketId,
        command: Command,
        permit: Permit,
    ) -> Result<Verdict, Failure> {
        if mistake!("disk.full_refuses_cancels") {
            self.room_for_orders()?;
        }
        let (reply, receiver) = oneshot::channel();
        desk.to_market(market, |busy| MarketMessage::Command { command, reply, permit, busy })?;
        receiver.await.map_err(|_| Failure::NotLeader(None))?
    }

    async fn wallet_command(&self, desk: &Arc<Desk>, account: AccountId, command: Command) -> Result<Verdict, Failure> {
        let permit = desk.admission.enter(Urgency::of(&command))?;
        Self::ask_wallet(desk, account, command, permit)?.await
    }

    /// Hands a command to the wallet's actor at once; what is returned waits for its verdict.
    pub(super) fn ask_wallet(
        desk: &Arc<Desk>,
        account: AccountId,
        command: Command,
        permit: Permit,
    ) -> Result<impl Future<Output = Result<Verdict, Failure>> + use<>, Failure> {
        let (reply, receiver) = oneshot::channel();
        desk.to_wallet(account, |busy| WalletMessage { command, reply, permit, busy })?;
        Ok(async { receiver.await.map_err(|_| Failure::NotLeader(None))? })
    }

    async fn cancel(
        &self,
        desk: &Arc<Desk>,
        account: AccountId,
        market: MarketId,
        orders: Vec<crate::api::CancelOrder>,
    ) -> Result<Response, Failure> {
        let mut reports = Vec::with_capacity(orders.len());
        let mut money = crate::domain::types::Minor::ZERO;
        // A reduction cannot be asked for again: with room for only some, its client would not know which were made.
        let permits: MostlyOne<_> = if mistake!("cancel.taken_in_by_halves") {
            orders.iter().map(|_| desk.admission.enter(Urgency::Other)).collect()
        } else {
            desk.admission.enter_all(Urgency::Other, orders.len())?.into_iter().map(Ok).collect()
        };
        let verdicts = futures::future::join_all(orders.into_iter().zip(permits).map(|(order, permit)| async move {
            let command =
                Command::Cancel { account, market, which: order.which, reduction: order.reduction, in_funding: false };
            self.ask_market(desk, market, command, permit?).await
        }))
        .await;
        let verdicts = if mistake!("cancel.part_is_nothing") {
            verdicts.into_iter().collect::<Result<Vec<_>, _>>()?
        } else {
            all_or_unknown(verdicts)?
        };
        for verdict in verdicts {
            reports.push(match verdict {
                Verdict::Cancelled { order, cancelled, released } => {
                    money += released;
                    CancelReport { order, outcome: Ok(cancelled) }
                }
                Verdict::Refused(refusal) => CancelReport { order: None, outcome: Err(refusal) },
                other => unreachable!("a cancel was answered with {other:?}"),
            });
        }
        let funds_pending = !self.money_is_back(desk, account, money).await;
        Ok(Response::Cancelled { reports, funds_pending })
    }

    /// Waits, for a moment, until the wallet's cell has taken in what was released.
    async fn money_is_back(&self, desk: &Arc<Desk>, account: AccountId, released: crate::domain::types::Minor) -> bool {
        let wallet = self.wallet_cell(account);
        if released == crate::domain::types::Minor::ZERO || wallet == desk.id || mistake!("cancel.money_not_awaited") {
            return true;
        }
        self.has_heard(desk, wallet).await && !mistake!("cancel.money_always_pending")
    }

    /// Waits, for a moment, until another cell has taken in all that this one has sent there by now.
    pub(super) async fn has_heard(&self, desk: &Desk, to: CellId) -> bool {
        to == desk.id || hears_within(desk, to, Duration::from_millis(self.limits.cancel_wait_ms)).await
    }
}

/// Whether another cell takes in, within this time, all that this one has sent there by now.
async fn hears_within(desk: &Desk, to: CellId, patience: Duration) -> bool {
    let sent = desk.group().read(|replica| replica.streams().get(&to).map_or(0, |(_, last, _)| *last));
    timer::timeout(patience, desk.group().delivered(to, sent)).await.is_ok_and(|delivered| delivered)
}

/// Whether a market may have orders with greater numbers: those of a cell are greater than those of all cells before.
fn may_have_after(market: MarketId, after: Option<OrderId>) -> bool {
    after < market.cell().map(|cell| OrderId::new(cell + 1, 0))
}

enum Owner {
    Wallet(AccountId),
    Market(MarketId),
}

fn refused(refusal: Refusal) -> Failure {
    Failure::Api(ApiError::Refused(refusal))
}

/// The verdicts on what one call asks for, or why there are none. That nothing has happened, and all may be
/// asked again, is said only where it is so of each: with a part of it done, or perhaps done, the
/// outcome is open.
fn all_or_unknown<T>(verdicts: Vec<Result<T, Failure>>) -> Result<Vec<T>, Failure> {
    let open = Failure::Api(ApiError::Unknown);
    let done = verdicts.iter().any(|verdict| verdict.as_ref().map_or_else(|why| *why == open, |_| true));
    verdicts.into_iter().map(|verdict| verdict.map_err(|why| why.if_open(done))).collect()
}

/// The answer that says no more than the verdict.
fn plain(verdict: Verdict) -> Result<Response, Failure> {
    match verdict {
        Verdict::Done => Ok(Response::Done),
        Verdict::Refused(refusal) => Err(refused(refusal)),
        Verdict::Wallet(receipt) => Ok(Response::Wallet(receipt)),
        Verdict::Order(order) | Verdict::Accepted(order) => Ok(Response::Order(order)),
        other => unreachable!("a plain command was answered with {other:?}"),
    }
}

/// After a change of a market, the answer shows the market.
fn plain_or_view(verdict: Verdict, desk: &Desk, market: Option<MarketId>) -> Result<Response, Failure> {
    let market = match verdict {
        Verdict::MarketCreated(market) => market,
        Verdict::Done => match market {
            Some(market) => market,
            None => return Ok(Response::Done),
        },
        verdict => return plain(verdict),
    };
    desk.read(|cell| cell.market_view(market))
        .map(|view| Response::Market(Box::new(view)))
        .ok_or(refused(Refusal::UnknownMarket))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_market_is_asked_for_later_orders_unless_its_cell_has_none() {
        let market = MarketId::new(2, 7);
        for after in [None, Some(OrderId::new(0, 9)), Some(OrderId::new(2, 0)), Some(OrderId::new(2, 1 << 39))] {
            assert!(may_have_after(market, after), "{after:?}");
        }
        for after in [OrderId::new(3, 0), OrderId::new(3, 1), OrderId::new(9, 1), OrderId(u64::MAX)] {
            assert!(!may_have_after(market, Some(after)), "{after}");
        }
    }

    #[test]
    fn a_call_of_which_a_part_is_done_is_not_one_of_which_nothing_has_happened() {
        let (nowhere, busy) = (Failure::NotLeader(None), Failure::Api(ApiError::Busy { retry_after_ms: 20 }));
        let unknown = Failure::Api(ApiError::Unknown);
        let done = || Ok(Verdict::Done);
        assert_eq!(all_or_unknown(vec![done(), done()]), Ok(vec![Verdict::Done, Verdict::Done]));
        for (verdicts, why) in [
            (vec![done(), Err(busy.clone())], &unknown),
            (vec![Err(nowhere.clone()), done()], &unknown),
            (vec![Err(nowhere.clone()), Err(unknown.clone())], &unknown),
            (vec![Err(nowhere.clone()), Err(busy)], &nowhere),
        ] {
            assert_eq!(all_or_unknown(verdicts).as_ref(), Err(why));
        }
    }
}
