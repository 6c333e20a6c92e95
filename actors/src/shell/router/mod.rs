//! Finding the leader of what a call is about and asking it, again if leadership moves, until the
//! caller's deadline; and answering other nodes that ask here.

use std::{pin::pin, sync::Arc, time::Duration};

use stakehold_raft::{CellId, NodeId, host::RequestError, ids::kind, machine::Stamp, mistake, reached, seldom, timer};

use super::{
    exchange::{Exchange, RETRY},
    gaps::place_in_line,
    order::VERDICT_GRACE_MS,
    patience::{answered_by, delayed_in, in_time},
    wire::{Answer, Ask, Failure, decode, encode},
};
use crate::{
    api::{ApiError, Call, Details, Request, RequestId, Response},
    domain::{
        cell::Cell,
        command::{Command, Fund, OrderKey, Verdict},
        types::{AccountId, MarketId, Refusal},
    },
};

impl Exchange {
    pub(super) fn cell_of(&self, request: &Request) -> Result<CellId, ApiError> {
        use Request as R;
        let of_account = |account: &AccountId| Ok(self.wallet_cell(*account));
        let of_market = |market: &MarketId| self.market_cell(*market);
        match request {
            R::CreateAccount { account, .. }
            | R::GetAccount { account }
            | R::Deposit { account, .. }
            | R::Withdraw { account, .. }
            | R::SetAccountCap { account, .. }
            | R::SetAccountDiscount { account, .. }
            | R::Statement { account, .. }
            | R::Heartbeat { account, .. }
            | R::CancelAll { account, market: None }
            | R::ListOrders { account, market: None }
            | R::PageOrders { account, market: None, .. } => of_account(account),
            R::CreateMarket { definition, .. } | R::CreateMarketWith { definition, .. } => {
                Ok(self.cells.cell_of(kind::EVENT, definition.event.0))
            }
            R::GetMarket { market }
            | R::Book { market }
            | R::OpenMarket { market }
            | R::SuspendMarket { market }
            | R::TurnInPlay { market, .. }
            | R::Settle { market, .. }
            | R::Resettle { market, .. }
            | R::Finalise { market }
            | R::RemoveRunner { market, .. }
            | R::Place { market, .. }
            | R::Cancel { market, .. }
            | R::CancelAll { market: Some(market), .. }
            | R::Replace { market, .. }
            | R::SetPersistence { market, .. }
            | R::ListOrders { market: Some(market), .. }
            | R::PageOrders { market: Some(market), .. } => of_market(market),
            R::ListMarkets | R::ListAccounts { .. } | R::Status | R::Audit => Err(ApiError::Unavailable),
        }
    }

    pub(super) fn wallet_cell(&self, account: AccountId) -> CellId {
        self.cells.cell_of(kind::ACCOUNT, account.0)
    }

    pub(super) fn market_cell(&self, market: MarketId) -> Result<CellId, ApiError> {
        market
            .cell()
            .filter(|cell| *cell < self.cells.count())
            .map(CellId)
            .ok_or(ApiError::Refused(Refusal::UnknownMarket))
    }

    /// Asks the cell's leader, and again if leadership moves, until the deadline.
    pub(super) async fn at_leader(self: &Arc<Self>, cell: CellId, call: Call) -> Result<Response, ApiError> {
        self.at_leader_detailed(cell, call).await.map(|(response, _)| response)
    }

    pub(super) async fn at_leader_detailed(
        self: &Arc<Self>,
        cell: CellId,
        call: Call,
    ) -> Result<(Response, Details), ApiError> {
        let good_until = call.good_until;
        let (repeatable, reads) = (repeatable(&call.request), call.request.is_read());
        // What was asked before may have been carried out.
        let mut open = false;
        let mut hint = None;
        let mut patience = self.patience(cell);
        let began = delayed_in(&call.request).map(|_| self.world.clock.now_ms());
        // Not said in the first try, so that no order depends on how clocks differ while its leader stays.
        let mut came = None;
        let answer = loop {
            let (mut clueless, mut pause) = (None, RETRY);
            let leader = hint.take().or_else(|| self.host.leader_of(cell));
            let failure = match leader {
                Some(node) if node == self.world.node => match self.serve_in_time(cell, &call, came).await {
                    Ok(response) => {
                        let details = self.details(cell, &call.request, &response);
                        break Ok((response, details));
                    }
                    Err(failure) => failure,
                },
                Some(node) => {
                    let asked = pin!(self.pass_on(node, cell, &call, came));
                    let answer = if repeatable { self.while_leading(cell, node, asked).await } else { asked.await };
                    match answer {
                        Ok(Answer::Response(_) | Answer::Detailed(..))
                            if repeatable && seldom!("gateway.answer_lost") =>
                        {
                            Failure::Api(ApiError::Unknown)
                        }
                        Ok(Answer::Response(response)) => break Ok((response, Details::default())),
                        Ok(Answer::Detailed(response, details)) => break Ok((response, details)),
                        Ok(Answer::Failed(failure)) => failure,
                        Ok(_) => Failure::Api(ApiError::Unavailable),
                        Err(failure) => failure,
                    }
                }
                None => Failure::NotLeader(None),
            };
            match failure {
                Failure::NotLeader(Some(next)) if leader != Some(NodeId(next)) => {
                    self.remember_leader(cell, NodeId(next));
                    hint = Some(NodeId(next));
                }
                Failure::NotLeader(_) | Failure::Api(ApiError::Unavailable) => clueless = leader,
                Failure::Api(ApiError::Unknown) if repeatable => {
                    reached!("gateway.asks_again");
                    open = !reads;
                    pause = patience.was_taken_in(good_until);
                }
                // Nothing was done this time.
                Failure::Api(ApiError::Busy { .. } | ApiError::DiskFull { .. })
                    if open && !mistake!("gateway.forgets_what_it_asked") =>
                {
                    reached!("gateway.busy_when_asked_again");
                    return Err(ApiError::Unknown);
                }
                Failure::WalletDown if open => pause = patience.was_taken_in(good_until),
                // The market's leader has done the waiting.
                Failure::WalletDown => break Err(ApiError::Unavailable),
                // Only this error shows that somebody leads, and so ends an outage.
                Failure::Api(error @ ApiError::Refused(_)) => break Err(error),
                Failure::Api(error) => return Err(error),
            }
            came = began.filter(|_| !mistake!("retry.taken_for_a_new_order"));
            if mistake!("retry.older_than_its_call") {
                came = came.map(|came| came - self.limits.deadline_ms);
            }
            // With the outcome open there may yet be an answer, as long as anybody waits for it.
            let in_vain = !open && (patience.is_over() || mistake!("gateway.gives_up_at_once"));
            reached!("gateway.nobody_leads", in_vain);
            if in_vain || self.world.clock.now_ms() + RETRY.as_millis() as u64 >= good_until {
                if open {
                    reached!("gateway.gave_up_with_the_outcome_open");
                    return Err(ApiError::Unknown);
                }
                return Err(ApiError::Unavailable);
            }
            if let Some(node) = clueless {
                self.host.doubt_leader(cell, node);
            }
            if hint.is_none() {
                timer::sleep(pause).await;
            }
        };
        patience.was_answered();
        answer
    }

    /// Asks another node to serve a call, and tells it when that `came` here unless its program is too old for that.
    async fn pass_on(
        &self,
        node: NodeId,
        cell: CellId,
        call: &Call,
        mut came: Option<Stamp>,
    ) -> Result<Answer, Failure> {
        loop {
            let ask = match came {
                Some(came) => Ask::CallAgain { cell, call: call.clone(), came },
                None => Ask::Call { cell, call: call.clone() },
            };
            match self.ask(node, &ask, answered_by(call)).await? {
                Answer::Failed(failure) if came.is_some() && failure == Failure::question_not_known() => came = None,
                answer => return Ok(answer),
            }
        }
    }

    /// Somebody says who leads the cell: where there is no live replica here, nobody else does.
    pub(super) fn remember_leader(&self, cell: CellId, leader: NodeId) {
        let new = self.host.live_cell(cell).is_none() && self.host.leader_of(cell) != Some(leader);
        if new && !mistake!("audit.asks_who_led_before") {
            self.host.hint_leader(cell, leader);
        }
    }

    /// One question to another node. What the network did to it is told apart: `Unavailable` when
    /// it was never sent, `Unknown` when it may have been carried out.
    pub(super) async fn ask(&self, node: NodeId, ask: &Ask, good_until: u64) -> Result<Answer, Failure> {
        let left = good_until.saturating_sub(self.world.clock.now_ms());
        let deadline = tokio::time::Instant::now() + Duration::from_millis(left);
        match self.host.request(node, |frame| encode(ask, frame), deadline).await {
            Ok(body) => decode(&body).ok_or(Failure::Api(ApiError::Unavailable)),
            Err(RequestError::NotConnected(_) | RequestError::Refused(_)) => Err(Failure::Api(ApiError::Unavailable)),
            Err(RequestError::Busy(_)) => Err(Failure::Api(ApiError::Busy { retry_after_ms: 20 })),
            Err(RequestError::TooLarge(_)) if matches!(ask, Ask::Call { call, .. } if call.request.is_read()) => {
                let sentence =
                    "The answer is too large to pass between nodes; ask for less at once, such as a page of orders.";
                Err(Failure::Api(ApiError::Invalid(sentence.into())))
            }
            // What was done and is asked for again has less to tell.
            Err(RequestError::NoAnswer(_) | RequestError::TooLarge(_)) => Err(Failure::Api(ApiError::Unknown)),
        }
    }

    /// Answers another node. What is rare is in a box, or every bet would take the room for it.
    pub(super) async fn answer(self: &Arc<Self>, body: &[u8]) -> Answer {
        let Some(ask) = &decode(body) else {
            return Answer::Failed(Failure::question_not_known());
        };
        let answer = match *ask {
            Ask::Call { cell, ref call } => {
                let served = self.serve_in_time(cell, call, None).await;
                served.map(|response| self.peer_answer(cell, &call.request, response))
            }
            Ask::CallAgain { cell, ref call, came } => {
                let served = self.serve_in_time(cell, call, Some(came)).await;
                served.map(|response| self.peer_answer(cell, &call.request, response))
            }
            Ask::Fund { cell, ref fund, request_id } => {
                self.fund_here(cell, fund, request_id).await.map(|()| Answer::Funding)
            }
            Ask::Meta(_) | Ask::Revoke { .. } | Ask::MetaIndex => Box::pin(self.meta_here(ask)).await.map(Answer::Meta),
            Ask::Audit { cell, audit, begin } => Box::pin(self.audit_here(cell, audit, begin)).await.map(Answer::Audit),
            Ask::WholeAudit { within_ms } => Box::pin(self.audit_for_all(within_ms)).await.map(Answer::Response),
            Ask::Status => Ok(Answer::Status(self.report())),
            Ask::Follow { cell, after } => Box::pin(self.tell(cell, after)).await.map(Answer::Told),
        };
        answer.unwrap_or_else(Answer::Failed)
    }

    /// Has the wallet's cell send money and order to the market's cell.
    pub(super) async fn fund(self: &Arc<Self>, fund: &Fund, request_id: u64) -> Result<(), Failure> {
        let cell = self.wallet_cell(fund.instruction.account());
        let good_until = fund.admission.good_until;
        // What was asked before may have been carried out.
        let mut open = false;
        let mut hint = None;
        let mut patience = self.patience(cell);
        loop {
            let mut clueless = None;
            let leader = hint.take().or_else(|| self.host.leader_of(cell));
            let failure = match leader {
                Some(node) if node == self.world.node => {
                    let (now, until) = (self.world.clock.now_ms(), good_until.saturating_add(VERDICT_GRACE_MS));
                    match in_time(now, until, pin!(self.fund_here(cell, fund, request_id))).await {
                        Ok(()) => break,
                        Err(failure) => failure,
                    }
                }
                Some(node) => {
                    let ask = Ask::Fund { cell, fund: fund.clone(), request_id };
                    match self.while_leading(cell, node, pin!(self.ask(node, &ask, good_until))).await {
                        Ok(Answer::Funding) if seldom!("fund.answer_lost") => Failure::Api(ApiError::Unknown),
                        Ok(Answer::Funding) => break,
                        Ok(Answer::Failed(failure)) => failure,
                        Ok(_) => Failure::Api(ApiError::Unavailable),
                        Err(failure) => failure,
                    }
                }
                None => Failure::NotLeader(None),
            };
            match failure {
                Failure::NotLeader(Some(next)) if leader != Some(NodeId(next)) => {
                    self.remember_leader(cell, NodeId(next));
                    hint = Some(NodeId(next));
                }
                // Taking the money twice is harmless: what finds its reference decided returns.
                Failure::Api(ApiError::Unknown) => open = true,
                Failure::NotLeader(_) | Failure::Api(ApiError::Unavailable) => clueless = leader,
                failure @ (Failure::Api(_) | Failure::WalletDown) => return Err(failure.if_open(open)),
            }
            if self.world.clock.now_ms() >= good_until {
                return Err(Failure::Api(ApiError::Unavailable).if_open(open));
            }
            if !open && patience.is_over() {
                let blames_the_market = mistake!("outage.of_a_wallet_taken_for_its_markets");
                return Err(if blames_the_market { ApiError::Unavailable.into() } else { Failure::WalletDown });
            }
            if let Some(node) = clueless {
                self.host.doubt_leader(cell, node);
            }
            if hint.is_none() {
                timer::sleep(RETRY).await;
            }
        }
        patience.was_answered();
        Ok(())
    }

    async fn fund_here(&self, cell: CellId, fund: &Fund, request_id: u64) -> Result<(), Failure> {
        let desk = self.desk(cell)?;
        self.room_for_orders()?;
        let permit = desk.admission.enter_funding().await.inspect_err(|_| {
            if let Some(order) = place_in_line(fund) {
                desk.turn_away(order);
            }
        })?;
        // The disk may have filled while it queued.
        self.room_for_orders()?;
        // The market's cell may have been raised before this one. What it does not need comes back.
        let fits_any_format = fund.amount.is_positive() || mistake!("fund.of_nothing_before_its_format");
        let amount = if fits_any_format { fund.amount } else { desk.read(Cell::least_funding) };
        let command = Command::Fund(Fund { amount, ..fund.clone() });
        let verdict = Self::ask_wallet(desk, fund.instruction.account(), command, permit)?;
        match verdict.await? {
            Verdict::Funding => {
                let OrderKey { account, market, reference, index } = fund.instruction.key();
                let request_id = RequestId(request_id);
                tracing::debug!(%request_id, %cell, %account, %market, %reference, index, "fund committed");
                Ok(())
            }
            other => unreachable!("a funding was answered with {other:?}"),
        }
    }
}

/// Whether asking again cannot do more than asking once.
fn repeatable(request: &Request) -> bool {
    match request {
        Request::Cancel { orders, .. } => {
            orders.iter().all(|order| order.reduction.is_none()) || mistake!("gateway.reduces_again")
        }
        // Somebody may have said otherwise in between: a market that was suspended since would be opened
        // again by a call that was made before.
        Request::OpenMarket { .. }
        | Request::SuspendMarket { .. }
        | Request::TurnInPlay { .. }
        | Request::SetPersistence { .. } => mistake!("gateway.says_it_again"),
        Request::Place { .. } | Request::Replace { .. } => !mistake!("gateway.bets_not_asked_again"),
        _ => true,
    }
}
