//! What one dishonest trader, or one key, can try alone.

use stakehold_actors::domain::{
    command::{AdminCommand, Command},
    listing::catalogue::MarketUpdate,
    matches::{MatchAction, Scoreboard},
    ordering::delay::DelayRules,
    sportsbook::BookCommand,
    types::{Actor, MarketId, MarketResult, Minor, RunnerId, Score, WinFraction},
};

use super::{
    exchange::Exchange,
    football::{
        THRESHOLD,
        fixture::{TEAMS, call, offer},
    },
};
use crate::rng::Rng;

#[derive(Clone, Copy, Debug)]
pub enum Abuse {
    Report(Scoreboard),
    Abandon,
    VoidMatch,
    OpenMatch,
    EndDelays,
    Postpone,
    SwapTeams,
    Settle(MarketId, RunnerId),
    Void(MarketId),
    Finalise(MarketId),
    Open(MarketId),
    LoosenDelay(MarketId),
    SwapNames(MarketId, RunnerId, RunnerId),
    Offer(MarketId, Minor),
    Price(MarketId, RunnerId, u32),
    Confirm(MarketId),
    ApproveAll,
    RejectAll,
}

impl Abuse {
    /// Only what the insider's role allows. A key that gives scores can neither price nor decide.
    pub fn draw(insider: Actor, exchange: &Exchange, market: MarketId, rng: &mut Rng) -> Self {
        let runners = exchange.runners(market);
        let (runner, other) = (*rng.pick(&runners), *rng.pick(&runners));
        let score = Some(Score { home: rng.below(3) as u16, away: rng.below(3) as u16 });
        let [half_time, full_time] = [(); 2].map(|()| score.filter(|_| rng.percent(50)));
        let any = [
            Self::Report(Scoreboard { live: score, half_time, full_time }),
            Self::Abandon,
            Self::VoidMatch,
            Self::OpenMatch,
            Self::EndDelays,
            Self::Postpone,
            Self::SwapTeams,
            Self::Settle(market, runner),
            Self::Void(market),
            Self::Finalise(market),
            Self::Open(market),
            Self::LoosenDelay(market),
            Self::SwapNames(market, runner, other),
            Self::Offer(market, Minor(*rng.pick(&[THRESHOLD.0 / 20, THRESHOLD.0 / 2, THRESHOLD.0 * 50]))),
        ];
        let personal = [
            Self::Price(market, runner, *rng.pick(&[300, 5_000])),
            Self::Confirm(market),
            Self::ApproveAll,
            Self::RejectAll,
        ];
        let is_person = insider.service_key().is_none();
        *rng.pick(&Vec::from_iter(any.into_iter().chain(personal.into_iter().filter(|_| is_person))))
    }

    pub fn commit(self, insider: Actor, exchange: &mut Exchange) {
        let reference = exchange.reference();
        let command = match self {
            Self::Report(report) => call(MatchAction::Score { report, reference }),
            Self::Abandon => call(MatchAction::Abandon { reference }),
            Self::VoidMatch => call(MatchAction::Void { reference }),
            Self::OpenMatch => call(MatchAction::Open),
            Self::EndDelays => call(MatchAction::TurnInPlay { bet_delay_s: Some(0) }),
            Self::Postpone => call(MatchAction::Schedule { start: Some(exchange.now + 86_400_000), reference }),
            Self::SwapTeams => call(MatchAction::Rename { home: TEAMS[1].into(), away: TEAMS[0].into(), reference }),
            Self::Settle(market, winner) => {
                let share = |runner| (runner, WinFraction { numerator: u32::from(runner == winner), denominator: 1 });
                let result = MarketResult::Fractions(exchange.runners(market).into_iter().map(share).collect());
                Command::Settle { market, result, reference }
            }
            Self::Void(market) => Command::Settle { market, result: MarketResult::Void, reference },
            Self::Finalise(market) => Command::Finalise { market },
            Self::Open(market) => Command::Open { market },
            Self::LoosenDelay(market) => {
                Command::SetDelayRules { market, rules: DelayRules { firm: false, fill_or_kill: true } }
            }
            Self::SwapNames(market, first, second) => {
                let runners = exchange.cell.market_view(market).expect("the market exists").runners;
                let pair = || runners.iter().filter(|runner| [first, second].contains(&runner.runner));
                let runner_names =
                    pair().zip(pair().rev()).map(|(own, other)| (own.runner, other.name.clone())).collect();
                Command::UpdateMarket {
                    market,
                    update: MarketUpdate { runner_names, ..MarketUpdate::default() }.into(),
                    reference,
                }
            }
            Self::Offer(market, limit) => Command::Sportsbook(offer(market, limit).into()),
            Self::Price(market, runner, price) => {
                let odds = exchange.next_odds(market, vec![(runner, price)]);
                Command::Sportsbook(BookCommand::SetOdds { market, odds }.into())
            }
            Self::Confirm(market) => Command::Admin(AdminCommand::ConfirmResult { market }.into()),
            Self::ApproveAll => return exchange.decide_all(insider, true),
            Self::RejectAll => return exchange.decide_all(insider, false),
        };
        exchange.by(insider, command);
    }
}
