//! Maps each write request to the orders or the command that execute it.

use std::sync::Arc;

use stakehold_raft::{machine::Stamp, timer};

use super::{
    Leaders, MostlyOne, admin,
    admission::{self, Permit},
    backlog::BacklogPermit,
    cancel,
    cell::CellLeader,
    creation, formats, instructions,
    market::{CallContext, MarketMessage},
    order::{Order, OrderResult},
    payments, reply, sportsbook, verdicts,
};
use crate::{
    api::{Call, PlaceReport, Principal, Request, Response},
    domain::{
        command::Priority,
        command::{Command, Verdict},
        listing::options::MarketOptions,
        matches::MatchAction,
        ordering::{batch::Batch, delay::DelayRules, instruction::Instruction},
        types::{AccountId, EventId, MarketId, Refusal},
    },
    shell::{failure::Failure, router::POLL_PAUSE, trace::Span},
};

/// A market has no id until it is created, so creations and events go through the actor with this key.
const NEW_MARKET: MarketId = MarketId(0);

type Results = reply::Receiver<MostlyOne<OrderResult>>;

pub async fn serve(
    leaders: &Arc<Leaders>,
    leader: &CellLeader,
    call: &Call,
    first_sent: Option<Stamp>,
    reason: Option<&str>,
) -> Result<Response, Failure> {
    let (request_id, span) = (call.request_id, Span::current());
    let context = CallContext { request_id, first_sent, good_until: call.good_until, span };
    match call.request {
        Request::Place { market, ref reference, .. }
        | Request::PlaceWith { market, ref reference, .. }
        | Request::ReplaceAll { market, ref reference, .. } => {
            let (reply, _backlog) = submit(leaders, leader, market, call, context)?;
            let report = |(result, index): (OrderResult, u16)| result.map(|outcome| PlaceReport { index, outcome });
            let results: Vec<_> = reply.await?.into_iter().zip(0..).map(report).collect();

            if matches!(call.request, Request::ReplaceAll { .. })
                && let Some(Ok(PlaceReport { outcome: Err(Refusal::ReferenceReused), .. })) = results.first()
            {
                return Err(Refusal::ReferenceReused.into());
            }
            Ok(Response::Placed { market, reference: reference.clone(), reports: verdicts::all_or_unknown(results)? })
        }
        Request::Replace { market, .. } | Request::ReplaceWith { market, .. } => {
            let (reply, _backlog) = submit(leaders, leader, market, call, context)?;
            Ok(Response::Order(reply.await?.remove(0)??))
        }
        Request::PlaceBatch(ref batch) => {
            let _permits = admit_later_orders(leader, batch)?;
            let (reply, _backlog) = submit(leaders, leader, batch.market, call, context)?;
            verdicts::of_batch(reply.await?.remove(0)?, &leader.replica, batch)
        }
        Request::CashOut(ref cash_out) => {
            let (reply, _backlog) = submit(leaders, leader, cash_out.market, call, context)?;
            reply.await?.remove(0)??;
            verdicts::of_cash_out(&leader.replica, cash_out)
        }
        // Boxed: this rare branch would enlarge the future of every order.
        ref request => Box::pin(serve_command(leaders, leader, request.clone(), call.principal, reason)).await,
    }
}

/// Admits all orders of a call or none, and hands them to the market's actor.
fn submit<'a>(
    leaders: &'a Arc<Leaders>,
    leader: &CellLeader,
    market: MarketId,
    call: &Call,
    context: CallContext,
) -> Result<(Results, Option<BacklogPermit<'a>>), Failure> {
    let instructions = instructions::of(&call.request);
    // An order's first commit may be in the wallet's cell. Without a quorum here, each attempt would strand that money
    // until the quorum returns. A deposed leader would also stamp the order with stale epochs and a stale bet delay.
    let replica = &leader.replica;
    if !replica.group.holds_lease() {
        return Err(Failure::not_leader(leaders.router.host.leader_of(replica.id)));
    }
    leaders.check_disk_space()?;
    let is_delayed = replica.bet_delay_ms(market) > 0;
    if !leader.admission.may_delay(instructions.len()) && is_delayed {
        return Err(admission::busy().into());
    }
    // A delayed call would hold its part of the backlog for seconds without causing work.
    let backlog = if is_delayed {
        None
    } else {
        let orders: usize = instructions.iter().map(Instruction::order_count).sum();
        // The later orders of an atomic batch already have their permits.
        let others = (leader.admission.in_flight() + instructions.len()).saturating_sub(orders);
        Some(leaders.backlog.admit(orders, others)?)
    };
    let mut permits = leader.admission.admit_all(Priority::NewOrder, instructions.len())?;
    let turns = match call.principal {
        Principal::Account(account) => replica.read(|cell| {
            leaders.resting.check(cell, &instructions)?;
            if is_delayed {
                let shares = leaders.resting.delay(cell, &instructions)?;
                permits.iter_mut().zip(shares).for_each(|(permit, share)| permit.share = Some(Box::new(share)));
            }
            leaders.pacing.turns(cell, account, &instructions)
        })?,
        _ => MostlyOne::new(),
    };
    let mut turns = turns.into_iter();
    let order = |(instruction, permit)| Order::new(instruction, Some(permit), turns.next().flatten());
    let (orders, (reply, results)) = (instructions.into_iter().zip(permits).map(order).collect(), reply::channel());
    leader.markets.send(market, MarketMessage::Orders { leaders: leaders.clone(), context, orders, reply });
    Ok((results, backlog))
}

/// A batch is one instruction, but takes the capacity of all its orders.
fn admit_later_orders(leader: &CellLeader, batch: &Batch) -> Result<Vec<Permit>, Failure> {
    let count @ 2.. = batch.orders.len() else { return Ok(Vec::new()) };
    let is_delayed = leader.replica.bet_delay_ms(batch.market) > 0;
    if is_delayed && !leader.admission.may_delay(count) {
        return Err(admission::busy().into());
    }
    let mut permits = Vec::from_iter(leader.admission.admit_all(Priority::NewOrder, count - 1)?);
    if is_delayed {
        permits.iter_mut().for_each(Permit::begin_delay);
    }
    Ok(permits)
}

/// The actor that proposes a command, and what the response shows.
enum Target {
    /// The response shows the market.
    Market(MarketId),
    /// The same, once any reconciliation has ended.
    Reconciled(MarketId),
    /// The response is the wallet's receipt.
    Wallet(AccountId),
    /// The wallet's actor too, but the response shows the account.
    Account(AccountId),
    /// The response shows the event.
    Event(EventId),
    /// The wallet's actor, and the response shows the account's protection.
    Protection(AccountId),
    /// The market's actor, and the response shows these rules.
    Rules(MarketId, DelayRules),
    /// The response shows the event's markets and score.
    Match(EventId),
}

/// Whether the results of a request rest. The operator's token is also what a feed may use, so its scores do.
fn rests(request: &Request, principal: Principal) -> bool {
    let is_staff = matches!(principal, Principal::Staff { .. });
    match request {
        Request::Settle { .. } | Request::Resettle { .. } => is_staff,
        Request::Match(call) => match call.action {
            MatchAction::Score { .. } | MatchAction::Abandon { .. } => true,
            MatchAction::Void { .. } => is_staff,
            _ => false,
        },
        _ => false,
    }
}

async fn serve_command(
    leaders: &Leaders,
    leader: &CellLeader,
    request: Request,
    principal: Principal,
    reason: Option<&str>,
) -> Result<Response, Failure> {
    use Request as R;
    use Target::{Account, Event, Market, Match, Protection, Reconciled, Rules, Wallet};
    let rests = rests(&request, principal);
    let (target, command) = match request {
        R::CreateAccount { account, name } => (Account(account), Command::CreateAccount { account, name }),
        R::Deposit { account, amount, reference } => (Wallet(account), Command::Deposit { account, amount, reference }),
        R::Withdraw { account, amount, reference } => {
            let command = match principal {
                Principal::Account(_) => payments::own_withdrawal(leaders, leader, account, amount, reference).await?,
                Principal::Operator | Principal::Staff { .. } => Command::Withdraw { account, amount, reference },
            };
            (Wallet(account), command)
        }
        R::Payment(request) => return payments::serve(leaders, leader, request, principal, reason).await,
        R::SetAccountCap { account, cap, reference } => (Account(account), Command::SetCap { account, cap, reference }),
        R::SetAccountDiscount { account, discount_bp, reference } => {
            (Account(account), Command::SetDiscount { account, discount_bp, reference })
        }
        R::Heartbeat { account, timeout_ms } => (Wallet(account), Command::Heartbeat { account, timeout_ms }),
        R::CreateMarket { definition, reference } => {
            (Market(NEW_MARKET), creation::command(leader, definition, MarketOptions::default(), reference)?)
        }
        R::CreateMarketWith { definition, options, reference } => {
            (Market(NEW_MARKET), creation::command(leader, definition, options, reference)?)
        }
        R::PutEvent { event, reference } => (Event(event.event), Command::PutEvent { event, reference }),
        R::UpdateMarket { market, update, reference } => {
            (Market(market), Command::UpdateMarket { market, update, reference })
        }
        R::Match(call) | R::ConfirmedMatch(call) => {
            formats::require(&leader.replica, |rules| call.is_allowed(rules), "A call on a whole event").await?;
            // Only a creation needs the settings, and a suspension must not wait for them.
            let is_firm = matches!(call.action, MatchAction::Create(_)) && leader.settings.rules()?.default_firm_delay;
            (Match(call.event), Command::Match { call, is_firm })
        }
        R::OpenMarket { market } => (Market(market), Command::Open { market }),
        R::SuspendMarket { market } => (Market(market), Command::Suspend { market }),
        R::TurnInPlay { market, bet_delay_s } => (Reconciled(market), Command::TurnInPlay { market, bet_delay_s }),
        R::SetDelayRules { market, rules } => (Rules(market, rules), Command::SetDelayRules { market, rules }),
        R::Settle { market, result, reference } => (Market(market), Command::Settle { market, result, reference }),
        R::Resettle { market, result, reference } => (Market(market), Command::Resettle { market, result, reference }),
        R::Finalise { market } => (Market(market), Command::Finalise { market }),
        R::RemoveRunner { market, runner, factor, reference } => {
            (Market(market), Command::RemoveRunner { market, runner, factor, reference })
        }
        R::SetPersistence { account, market, order, persistence } => {
            (Market(market), Command::SetPersistence { account, market, order, persistence })
        }
        R::Cancel { account, market, orders } => return cancel::orders(leaders, leader, account, market, orders).await,
        R::CancelAll { account, market: Some(market) } => {
            return cancel::in_market(leaders, leader, account, market).await;
        }
        R::CancelAll { account, market: None } => return cancel::everywhere(leaders, leader, account).await,
        R::Amend(call) => return cancel::amend(leaders, leader, call).await,
        R::RenewHeartbeat { account, timeout_ms, nonce } => {
            (Wallet(account), Command::RenewHeartbeat { account, timeout_ms, nonce })
        }
        R::Reconcile { market } => (Reconciled(market), Command::Reconcile { market }),
        R::Protect { account, change } => (Protection(account), Command::Protect { account, change }),
        R::Sportsbook(request) => return sportsbook::serve(leaders, leader, *request, principal, reason).await,
        R::PlaceBatch(_)
        | R::CashOut(_)
        | R::QuoteCashOut { .. }
        | R::ReplaceAll { .. }
        | R::Place { .. }
        | R::GetFunds { .. }
        | R::AwaitCredits { .. }
        | R::StartingPrices { .. }
        | R::GetDelayRules { .. }
        | R::GetMatch { .. }
        | R::GetProtection { .. }
        | R::PlaceWith { .. }
        | R::ReplaceWith { .. }
        | R::Replace { .. }
        | R::GetAccount { .. }
        | R::Statement { .. }
        | R::ListAccounts { .. }
        | R::ListMarkets
        | R::GetMarket { .. }
        | R::Book { .. }
        | R::ListOrders { .. }
        | R::PageOrders { .. }
        | R::GetEvent { .. }
        | R::ListEvents { .. }
        | R::GetMarketState { .. }
        | R::FindMarkets { .. }
        | R::Browse(_)
        | R::GetOrder { .. }
        | R::MarketOrders { .. }
        | R::ClearedMarkets { .. }
        | R::GetCleared { .. }
        | R::Position { .. }
        | R::Depth { .. }
        | R::PriceHistory { .. }
        | R::Trades { .. }
        | R::Status
        | R::Audit => unreachable!("orders and reads are dispatched earlier"),
    };
    let command = match reason {
        Some(reason) => admin::attribute(leaders, leader, principal.actor(), reason, command).await?,
        None => command,
    };
    let replica = &leader.replica;
    // The last known setting will do, because a result must stop the betting even while cell 0 is down.
    let command = match rests && formats::allow(replica, |rules| rules.results_rest).await? {
        true => Command::Resting { rest_s: leader.settings.applied().rules.result_rest_s, command: Box::new(command) },
        false => command,
    };
    let _span = Span::start("commit", replica.id);
    match target {
        Event(event) => verdicts::with_event(leader.market_command(NEW_MARKET, command).await?, replica, event),
        Market(market) => verdicts::with_market(leader.market_command(market, command).await?, replica, market),
        Reconciled(market) => {
            verdicts::plain(leader.market_command(market, command).await?)?;
            // The call's deadline ends the wait.
            while replica.read(|cell| cell.market(market).is_some_and(|market| market.reconciling())) {
                timer::sleep(POLL_PAUSE).await;
            }
            verdicts::with_market(Verdict::Done, replica, market)
        }
        Protection(account) => {
            verdicts::plain(leader.wallet_command(account, command).await?)?;
            Ok(Response::Protection(replica.protection(account)?))
        }
        Match(event) => {
            verdicts::plain(leader.market_command(NEW_MARKET, command).await?)?;
            Ok(Response::Match(Box::new(replica.match_view(event)?)))
        }
        Rules(market, rules) => {
            verdicts::plain(leader.market_command(market, command).await?).map(|_| Response::DelayRules(rules))
        }
        Wallet(account) => verdicts::plain(leader.wallet_command(account, command).await?),
        Account(account) => verdicts::with_account(leader.wallet_command(account, command).await?, replica, account),
    }
}
