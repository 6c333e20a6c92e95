//! What a customer can do, and how the search draws it.

use std::fmt;

use stakehold_actors::domain::{
    trading::ladder::{TICKS, Tick},
    types::{AccountId, Actor, MarketId, Minor, RunnerId, Side},
};

use super::{house::House, insider::Abuse, league::ACCOUNTS};
use crate::rng::Rng;

const MOVES_MAX: usize = 8;
pub const SMALL: Minor = Minor(1_000);

#[derive(Clone, Debug)]
pub struct Move {
    pub when: When,
    pub account: AccountId,
    pub act: Act,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum When {
    /// Before the operator and the public offer any bet.
    Early,
    Now,
    /// This and the next come a second later, which is within a bet delay.
    IfNews,
    IfQuiet,
    /// When the exchange has heard of a goal.
    AfterGoal,
    /// When it has heard of a final score, which has not paid yet.
    AfterScore,
    AfterResult,
}

#[derive(Clone, Debug)]
pub enum Act {
    Order(Order),
    Ticket(Slip),
    CancelAll(MarketId),
    CashOut(MarketId),
    /// For a bet delay.
    Wait,
    /// Gets staff to make a correction in the market.
    Provoke(MarketId, Provoked),
    /// Backs all that is known to have won in the market, with tickets and orders of this size.
    Pounce(MarketId, Minor),
    /// What a dishonest member of staff, or a key, does for the league.
    Abuse(Actor, Abuse),
}

#[derive(Clone, Copy, Debug)]
pub enum Provoked {
    /// Of the account's matched orders, counted round.
    Void(usize),
    /// Of the first removed runner.
    Factor(u32),
    /// The last runner, with this factor.
    NonRunner(u32),
}

#[derive(Clone, Copy, Debug)]
pub struct Order {
    pub market: MarketId,
    /// `None` is the same order on every runner.
    pub runner: Option<RunnerId>,
    pub side: Side,
    pub tick: Tick,
    pub size: Minor,
    pub kind: Kind,
}

#[derive(Clone, Copy, Debug)]
pub enum Kind {
    Limit,
    FillOrKill,
    OnClose,
    StartingPrice,
}

/// One line of all the legs, at the prices of the moment.
#[derive(Clone, Debug)]
pub struct Slip {
    pub legs: Vec<(MarketId, RunnerId)>,
    pub unit: Minor,
    pub each_way: bool,
}

impl Move {
    pub fn tenfold(&self) -> Self {
        let mut larger = self.clone();
        if let Some(size) = larger.act.size() {
            size.0 *= 10;
        }
        larger
    }
}

impl Act {
    fn size(&mut self) -> Option<&mut Minor> {
        match self {
            Self::Order(Order { size, .. }) | Self::Ticket(Slip { unit: size, .. }) | Self::Pounce(_, size) => {
                Some(size)
            }
            Self::CancelAll(_) | Self::CashOut(_) | Self::Wait | Self::Provoke(..) | Self::Abuse(..) => None,
        }
    }

    /// The move that stakes so many minor units on this bet, unless that rounds to nothing.
    pub fn staking(&self, stake: f64) -> Option<Move> {
        let lines = if matches!(self, Self::Ticket(Slip { each_way: true, .. })) { 2.0 } else { 1.0 };
        let (mut act, size) = (self.clone(), Minor((stake / lines).round() as i64));
        *act.size()? = size;
        size.is_positive().then_some(Move { when: When::Now, account: ACCOUNTS[0], act })
    }
}

impl Slip {
    pub fn small(legs: Vec<(MarketId, RunnerId)>, each_way: bool) -> Self {
        Self { legs, unit: SMALL, each_way }
    }
}

impl Order {
    pub fn back(market: MarketId, runner: RunnerId, tick: Tick, size: Minor) -> Self {
        Self { market, runner: Some(runner), side: Side::Back, tick, size, kind: Kind::Limit }
    }
}

/// The moves with a few added, changed or dropped.
pub fn vary(mut moves: Vec<Move>, house: &impl House, rng: &mut Rng) -> Vec<Move> {
    for _ in 0..rng.between(2, 4) {
        let (at, mut made) = (rng.below(moves.len() as u64) as usize, house.draw(rng));
        match (moves.get(at), rng.below(10)) {
            (Some(Move { act: Act::Order(like), .. }), 0..6) => made.act = Act::Order(nudge(*like, house, rng)),
            (Some(Move { act: Act::Order(like), .. }), 6) => {
                moves[at].act = Act::Order(nudge(*like, house, rng));
                continue;
            }
            (Some(_), 7) => {
                moves.remove(at);
                continue;
            }
            _ => {}
        }
        moves.push(made);
    }
    moves.truncate(MOVES_MAX);
    moves.sort_by_key(|made| made.when as u8);
    moves
}

pub fn draw(house: &impl House, rng: &mut Rng) -> Move {
    let order = draw_order(house, rng);
    let act = match rng.below(20) {
        0 => rng.pick(&house.bets()).clone(),
        1 => Act::CancelAll(order.market),
        2 => Act::CashOut(order.market),
        3 => Act::Wait,
        4..8 => {
            let (nth, factor) = (rng.below(4) as usize, *rng.pick(&[0, 30_000, 90_000]));
            let voids = Provoked::Void(nth);
            let provoked = *rng.pick(&[voids, voids, voids, Provoked::Factor(factor), Provoked::NonRunner(factor)]);
            let when = *rng.pick(&[When::Now, When::AfterResult]);
            return Move { when, account: *rng.pick(&ACCOUNTS), act: Act::Provoke(order.market, provoked) };
        }
        _ => Act::Order(order),
    };
    let when = if rng.percent(85) { When::Now } else { *rng.pick(&[When::IfNews, When::IfQuiet]) };
    Move { when, account: *rng.pick(&ACCOUNTS), act }
}

fn draw_order(house: &impl House, rng: &mut Rng) -> Order {
    let tick = match rng.below(3) {
        0 => Tick::of_price(100 * rng.between(2, 10) as u32),
        1 => Tick::new(*rng.pick(&[0, 1, 2, TICKS - 1])),
        _ => Tick::new(rng.below(TICKS as u64) as usize),
    };
    let market = *rng.pick(&house.markets());
    Order {
        market,
        runner: rng.percent(50).then(|| *rng.pick(&house.exchange().runners(market))),
        side: *rng.pick(&[Side::Back, Side::Lay]),
        tick: tick.expect("it is on the ladder"),
        size: Minor(if rng.percent(60) { 10_000 } else { rng.between(1, 400) }),
        kind: if rng.percent(75) {
            Kind::Limit
        } else {
            *rng.pick(&[Kind::FillOrKill, Kind::OnClose, Kind::StartingPrice])
        },
    }
}

/// A similar order.
fn nudge(like: Order, house: &impl House, rng: &mut Rng) -> Order {
    let other = draw_order(house, rng);
    let near = Tick::new((like.tick.index() + rng.below(5) as usize).saturating_sub(2)).unwrap_or(like.tick);
    Order {
        market: if rng.percent(10) { other.market } else { like.market },
        runner: if rng.percent(20) { other.runner } else { like.runner },
        side: other.side,
        tick: *rng.pick(&[like.tick, like.tick, near, near, other.tick]),
        size: if rng.percent(20) { other.size } else { like.size },
        kind: if rng.percent(20) { other.kind } else { like.kind },
    }
}

impl fmt::Display for Move {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let when = match self.when {
            When::Early => "Before any bet is offered,",
            When::Now => "At once,",
            When::IfNews => "After any news,",
            When::IfQuiet => "Without news,",
            When::AfterGoal => "After a goal is reported,",
            When::AfterScore => "After the final score is reported,",
            When::AfterResult => "After the result,",
        };
        match self.act {
            Act::Abuse(..) => write!(f, "{when} the insider "),
            _ => write!(f, "{when} account {} ", self.account),
        }?;
        match &self.act {
            Act::Order(Order { market, runner, side, tick, size, kind }) => {
                let (verb, price) =
                    (if *side == Side::Back { "backs" } else { "lays" }, f64::from(tick.price()) / 100.0);
                let runner = runner.map_or_else(|| "every runner".into(), |runner| format!("runner {runner}"));
                let kind =
                    ["", ", fill or kill", ", or else at the starting price", ", as a limit on the starting price"]
                        [*kind as usize];
                write!(f, "{verb} {runner} of market {market} for {size} at {price:.2}{kind}.")
            }
            Act::Ticket(Slip { legs, unit, each_way }) => {
                let legs: Vec<_> =
                    legs.iter().map(|(market, runner)| format!("runner {runner} of market {market}")).collect();
                write!(
                    f,
                    "takes a ticket of {unit}{} on {}.",
                    if *each_way { " each-way" } else { "" },
                    legs.join(" and ")
                )
            }
            Act::CancelAll(market) => write!(f, "cancels its orders in market {market}."),
            Act::CashOut(market) => write!(f, "cashes out in market {market}."),
            Act::Provoke(market, provoked) => write!(f, "provokes a correction in market {market}: {provoked:?}."),
            Act::Pounce(market, size) => write!(f, "backs the known winners of market {market} for {size}."),
            Act::Abuse(_, abuse) => write!(f, "acts: {abuse:?}."),
            Act::Wait => f.write_str("waits for a bet delay."),
        }
    }
}
