//! The statement with the names of events, markets and runners. A line stores only its market or ticket, so the rest is
//! looked up, at the caller's cost.

use std::collections::BTreeMap;

use stakehold_actors::{
    api::{
        MarketView, OrdersPage, Request, Response, StatementLine,
        sportsbook::{BookRequest, BookResponse},
    },
    domain::{
        containers::paging::ROWS_MAX,
        corrections::{Correction, CorrectionId, Fix},
        types::{AccountId, MarketId, OrderView, RunnerId, Side, TicketId},
    },
};

use super::call;
use crate::{
    frontend::service::RequestContext,
    protocol::{
        endpoints::Input,
        json::people::{AccountActivity, ActivityBet, ActivityLine},
        problem::Problem,
    },
};

/// A page ends with the line that reaches this many look-ups.
const LOOK_UPS_MAX: usize = 40;
const BETS_MAX: usize = 5;
/// How far the time of an order can be from that of its funding: the longest bet delay, and a little more.
const FUNDING_MS: u64 = 35_000;
const SETTLED_AGAIN: &str =
    "The ticket was settled again, because a result, a non-runner or one of its legs was corrected.";

struct Reader<'a, 'b> {
    context: &'a mut RequestContext<'b>,
    account: AccountId,
    markets: BTreeMap<MarketId, MarketView>,
    orders: BTreeMap<MarketId, Vec<OrderView>>,
    look_ups: usize,
}

pub(super) async fn page(context: &mut RequestContext<'_>, input: &Input<'_>) -> Result<AccountActivity, Problem> {
    let (account, range, limit) = (input.account()?, input.query.range(), input.query.limit());
    if !(1..=ROWS_MAX).contains(&limit) {
        return Err(Problem::invalid(format!("`limit` must be from 1 to {ROWS_MAX}.")));
    }
    if range.from.zip(range.to).is_some_and(|(from, to)| from >= to) {
        return Err(Problem::invalid("`to` must be later than `from`."));
    }
    let mut reader = Reader { context, account, markets: BTreeMap::new(), orders: BTreeMap::new(), look_ups: 0 };
    let before = match (input.query.get("before"), range.to) {
        (None, Some(to)) => reader.first_from(to).await?,
        (before, _) => before,
    };
    let mut found = reader.statement(before, limit + 1).await?;
    found.retain(|line| Some(line.at) >= range.from);
    let mut lines = Vec::new();
    for line in found.iter().take(limit as usize) {
        lines.push(reader.explain(line).await?);
        if reader.look_ups >= LOOK_UPS_MAX {
            break;
        }
    }
    Ok(AccountActivity { next: lines.last().filter(|_| lines.len() < found.len()).map(|line| line.number), lines })
}

/// The line's title, and whether its money has left the wallet.
fn entry(kind: &str, is_of_ticket: bool) -> (&str, bool) {
    match (kind, is_of_ticket) {
        ("deposit", _) => ("Deposit", false),
        ("withdraw", _) => ("Withdrawal", true),
        ("reversal", _) => ("Payment reversed", true),
        ("repayment", _) => ("Payment returned", false),
        ("fund", true) => ("Ticket stake", true),
        ("fund", false) => ("Bet", true),
        ("return", true) => ("Ticket refused", false),
        ("release" | "return", _) => ("Unused stake returned", false),
        ("settle", true) => ("Ticket return", false),
        ("settle", false) => ("Settlement", false),
        ("correct", _) => ("Correction", false),
        ("collect", _) => ("Correction", true),
        (other, _) => (other, false),
    }
}

/// The title and text of a correction's line.
fn announce(Correction { fix, note, .. }: &Correction) -> (&'static str, String) {
    const MARKET: &str = "Any difference is collected at once, or paid when the other side has paid.";
    const TICKET: &str = "Any difference in its return has its own line.";
    let (title, what, then) = match *fix {
        Fix::VoidBets { .. } | Fix::VoidSpan { .. } => ("Bets voided", "Bets of yours no longer count.".into(), MARKET),
        Fix::Factor { .. } => {
            ("Odds corrected", "A non-runner's reduction factor was wrong, so your odds have changed.".into(), MARKET)
        }
        Fix::NonRunner { .. } => (
            "Late non-runner",
            "A runner did not run. Bets on it are void, and the others' odds reduced.".into(),
            MARKET,
        ),
        Fix::VoidTicket { leg: None, .. } => ("Ticket voided", "The ticket returns its stake.".into(), TICKET),
        Fix::VoidTicket { leg: Some(leg), .. } => {
            ("Leg voided", format!("Leg {} of the ticket counts as odds of 1.", leg + 1), TICKET)
        }
        Fix::Reprice { leg, price, .. } => {
            let what = format!("Leg {} of the ticket now has odds of {}.{:02}.", leg + 1, price / 100, price % 100);
            ("Odds corrected", what, TICKET)
        }
        Fix::WriteOff { .. } => {
            ("Debt written off", "A correction had left you with this debt.".into(), "It is waived.")
        }
    };
    (title, format!("{what} {then} {note}").trim_end().into())
}

/// The orders that a market's line is about, each with the price and size to show. No line names its order, so a funding
/// is taken to be for those that were placed nearest to it.
fn bets_of<'a>(line: &StatementLine, fix: Option<&Fix>, orders: &'a [OrderView]) -> Vec<(&'a OrderView, u32, i64)> {
    let nearest = orders.iter().map(|order| order.placed).min_by_key(|placed| placed.abs_diff(line.at));
    let bet = |order: &'a OrderView| match &*line.kind {
        "fund" => {
            let is_funded = Some(order.placed) == nearest && order.placed.abs_diff(line.at) <= FUNDING_MS;
            is_funded.then_some((order, order.price, order.size.0))
        }
        "release" | "return" => None,
        _ if matches!(fix, Some(Fix::VoidBets { .. })) => {
            order.voided.is_positive().then_some((order, order.price, order.voided.0))
        }
        _ => Some((order, order.matched_value.checked_div(order.matched.0.into())? as u32, order.matched.0)),
    };
    orders.iter().filter_map(bet).collect()
}

impl Reader<'_, '_> {
    async fn statement(&mut self, before: Option<u64>, limit: u32) -> Result<Vec<StatementLine>, Problem> {
        match self.context.call(Request::Statement { account: self.account, before, limit }).await?.0 {
            Response::Statement { lines } => Ok(lines),
            other => Err(call::unexpected(&other)),
        }
    }

    /// The number of the first line at or after this time, by bisection.
    async fn first_from(&mut self, time: u64) -> Result<Option<u64>, Problem> {
        let Some(last) = self.statement(None, 1).await?.pop().filter(|last| last.at >= time) else { return Ok(None) };
        let (mut low, mut high) = (0, last.number);
        while low < high {
            let middle = low.midpoint(high);
            let is_later = self.statement(Some(middle + 1), 1).await?.pop().is_some_and(|line| line.at >= time);
            (low, high) = if is_later { (low, middle) } else { (middle + 1, high) };
        }
        Ok(Some(low))
    }

    async fn look_up(&mut self, request: Request) -> Result<Response, Problem> {
        self.look_ups += 1;
        Ok(self.context.call(request).await?.0)
    }

    async fn market(&mut self, market: MarketId) -> Result<&MarketView, Problem> {
        if !self.markets.contains_key(&market) {
            let mut view = match self.look_up(Request::GetMarket { market }).await? {
                Response::Market(view) => *view,
                other => return Err(call::unexpected(&other)),
            };
            if view.summary.event_name.is_empty()
                && let Response::Event(event) = self.look_up(Request::GetEvent { event: view.summary.event }).await?
            {
                view.summary.event_name = event.name;
            }
            self.markets.insert(market, view);
        }
        Ok(&self.markets[&market])
    }

    async fn bet(
        &mut self,
        market: MarketId,
        runner: RunnerId,
        side: Side,
        price: u32,
    ) -> Result<ActivityBet, Problem> {
        let MarketView { summary, runners, .. } = self.market(market).await?;
        let runner_name =
            runners.iter().find(|it| it.runner == runner).map_or_else(|| runner.to_string(), |it| it.name.clone());
        let (event_name, market_name) = (summary.event_name.clone(), summary.name.clone());
        Ok(ActivityBet { event_name, market_name, runner_name, side, price, size: None })
    }

    /// The account's first orders in the market.
    async fn orders(&mut self, market: MarketId) -> Result<Vec<OrderView>, Problem> {
        if !self.orders.contains_key(&market) {
            let page = OrdersPage { open: false, after: None, limit: ROWS_MAX };
            let orders = match self.look_up(Request::MarketOrders { account: Some(self.account), market, page }).await?
            {
                Response::OrderDetails(page) => page.items.into_iter().map(|detail| detail.order).collect(),
                other => return Err(call::unexpected(&other)),
            };
            self.orders.insert(market, orders);
        }
        Ok(self.orders[&market].clone())
    }

    async fn explain(&mut self, line: &StatementLine) -> Result<ActivityLine, Problem> {
        let StatementLine { number, at, ref kind, amount, available, owed, market, ref reference } = *line;
        // A customer can give a payment any reference.
        let is_of_bet = ["fund", "return", "settle", "correct", "collect"].contains(&&**kind);
        let reference = reference.as_ref().filter(|_| is_of_bet);
        let mut correction = None;
        if let Some(id) = reference.and_then(CorrectionId::of_reference) {
            self.look_ups += 1;
            correction = self.context.corrected(id).await?.map(|made| made.correction);
        }
        let (fix, announced) = (correction.as_ref().map(|made| &made.fix), correction.as_ref().map(announce));
        let named = || reference?.as_str().strip_prefix("ticket-")?.parse().ok();
        let ticket = fix.and_then(Fix::ticket).map(|ticket| ticket.0).or_else(named);
        let (title, is_debit) = entry(kind, ticket.is_some());
        let (mut bets, mut more_bets, mut names) = (Vec::new(), 0, None);
        if let Some(market) = market {
            let orders = self.orders(market).await?;
            let all = bets_of(line, fix, &orders);
            more_bets = all.len().saturating_sub(BETS_MAX);
            for (order, price, size) in all.into_iter().take(BETS_MAX) {
                bets.push(ActivityBet { size: Some(size), ..self.bet(market, order.runner, order.side, price).await? });
            }
            let summary = &self.market(market).await?.summary;
            names = Some((summary.event_name.clone(), summary.name.clone()));
        }
        if let Some(ticket) = ticket {
            let request = BookRequest::Ticket { account: self.account, ticket: TicketId(ticket) };
            let legs = match self.look_up(request.into()).await {
                Ok(Response::Sportsbook(found)) => {
                    if let BookResponse::Ticket(ticket) = *found {
                        ticket.legs
                    } else {
                        Vec::new()
                    }
                }
                // A refused ticket is forgotten.
                Err(problem) if problem.code != "UNKNOWN_TICKET" => return Err(problem),
                _ => Vec::new(),
            };
            for leg in legs {
                bets.push(self.bet(leg.market, leg.runner, Side::Back, leg.price).await?);
            }
        }
        let (event_name, market_name) = names.unzip();
        let is_settled_again = ticket.is_some() && ["correct", "collect"].contains(&&**kind);
        Ok(ActivityLine {
            number,
            at,
            entry: announced.as_ref().map_or(title, |(title, _)| title).into(),
            note: announced.map(|(_, text)| text).or_else(|| is_settled_again.then(|| SETTLED_AGAIN.into())),
            amount: if is_debit { -amount.0 } else { amount.0 },
            available: available.0,
            owed: owed.0,
            market: market.map(|market| market.0),
            ticket,
            bets,
            more_bets,
            event_name,
            market_name,
        })
    }
}
