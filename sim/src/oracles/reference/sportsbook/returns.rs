//! A ticket's stake and return. Every line is listed and multiplied out.

use num_bigint::BigInt;
use stakehold_actors::domain::{
    sportsbook::{Leg, LegResult, LegTerms, Ticket},
    types::{MarketId, MarketResult, Minor, RunnerId, WinFraction},
};

use super::{super::rules::share, Standing, board};

/// The prices from which the deduction is another five points less than 90 %. It is none from 15.01 on.
const RULE_4_FROM: [u32; 18] =
    [112, 120, 128, 133, 144, 157, 166, 183, 200, 225, 260, 280, 340, 420, 550, 700, 1_100, 1_501];

/// The deduction in percent for a reduction factor in thousandths of a percent.
pub fn rule_4(factor: u32) -> u32 {
    let reached = RULE_4_FROM.iter().filter(|from| u64::from(**from) * u64::from(factor) <= 10_000_000);
    90 - 5 * reached.count() as u32
}

/// Applies the removals that are not among the `earlier` ones. Only a booked leg has `terms`.
pub fn deduct(leg: &mut Leg, earlier: &[(RunnerId, u32)], terms: Option<LegTerms>, market: &Standing) {
    let removals = if terms.is_some() { &market.removals } else { &market.removed };
    let mut later: Vec<u32> = removals
        .iter()
        .filter(|(runner, _)| earlier.iter().all(|(other, _)| other != runner))
        .map(|(_, factor)| *factor)
        .collect();
    if let Some(terms) = terms {
        for at in 0..later.len() {
            later[at] = (u64::from(later[at]) * u64::from(100_000 - later[..at].iter().sum::<u32>()) / 100_000) as u32;
        }
        if let Some(each_way) = leg.each_way.as_mut().filter(|each_way| each_way.place_market == leg.market) {
            each_way.divisor = board::terms(usize::from(terms.runners) - later.len(), terms.is_handicap).1;
        }
    }
    leg.deduction = later.into_iter().map(rule_4).sum::<u32>().min(90) as u8;
}

/// Sets a leg's results.
pub fn judge(leg: &mut Leg, standing: impl Fn(MarketId) -> Standing) {
    let win = standing(leg.market);
    leg.win = result(&win, leg.runner);
    leg.place = match leg.each_way {
        None => None,
        Some(_) if leg.win == Some(LegResult::Void) => leg.win,
        Some(terms) if terms.place_market == leg.market && terms.divisor > 1 => match &win.result {
            Some(MarketResult::Fractions(runners)) => {
                // In a field in which it matters, only a handicap pays a quarter.
                let (places, _) = board::terms(runners.len(), terms.divisor == 4);
                Some(LegResult::Ran(share(&win.order, places, leg.runner)))
            }
            _ => None,
        },
        Some(terms) => result(&standing(terms.place_market), leg.runner),
    };
}

fn result(market: &Standing, runner: RunnerId) -> Option<LegResult> {
    if market.removed.iter().any(|(removed, _)| *removed == runner) {
        return Some(LegResult::Void);
    }
    match market.result.as_ref()? {
        MarketResult::Void => Some(LegResult::Void),
        MarketResult::Fractions(shares) => shares.iter().find(|(id, _)| *id == runner).map(|s| LegResult::Ran(s.1)),
        MarketResult::FinishingOrder(_) | MarketResult::Score(_) => unreachable!("a market stores fractions"),
    }
}

/// Each line's legs, and whether it is a place line.
pub fn lines(ticket: &Ticket) -> Vec<(Vec<&Leg>, bool)> {
    let mut lines = Vec::new();
    for chosen in (0..1_u32 << ticket.legs.len()).filter(|legs| ticket.sizes.contains(&(legs.count_ones() as u8))) {
        let legs = ticket.legs.iter().enumerate().filter(|(at, _)| chosen >> at & 1 == 1);
        let legs: Vec<&Leg> = legs.map(|(_, leg)| leg).collect();
        lines.extend(ticket.each_way.then(|| (legs.clone(), true)));
        lines.push((legs, false));
    }
    lines
}

/// `None` while the ticket is undecided.
pub fn due(ticket: &Ticket) -> Option<Minor> {
    let result = |leg: &Leg, is_place: bool| if is_place { leg.place } else { leg.win };
    let is_lost = |(legs, is_place): &(Vec<&Leg>, bool)| {
        legs.iter().any(|leg| matches!(result(leg, *is_place), Some(LegResult::Ran(share)) if share.numerator == 0 && !is_half(leg, share)))
    };
    if lines(ticket).iter().all(is_lost) { Some(Minor::ZERO) } else { total(ticket, result) }
}

/// `None` if it is no amount any more.
pub fn greatest(ticket: &Ticket) -> Option<Minor> {
    total(ticket, |_, _| Some(LegResult::Ran(WinFraction { numerator: 1, denominator: 1 })))
}

/// Whether half of a leg on a quarter line has pushed.
fn is_half(leg: &Leg, share: WinFraction) -> bool {
    leg.runner.handicap().quarters() % 2 != 0 && share.denominator == 2
}

fn total(ticket: &Ticket, result: impl Fn(&Leg, bool) -> Option<LegResult>) -> Option<Minor> {
    let (mut sum, mut sum_over) = (BigInt::from(0), BigInt::from(1));
    for (legs, is_place) in lines(ticket) {
        let (mut line, mut over) = (BigInt::from(ticket.unit.0), BigInt::from(1));
        for leg in legs {
            let LegResult::Ran(share) = result(leg, is_place)? else { continue };
            let divisor = leg.each_way.filter(|_| is_place).map_or(1, |terms| i64::from(terms.divisor));
            let winnings = (i64::from(leg.price) - 100) * (100 - i64::from(leg.deduction));
            let returned = if is_half(leg, share) { 10_000 } else { 0 };
            line *= i64::from(share.numerator) * (10_000 * divisor + winnings) + returned;
            over = over * share.denominator * (10_000 * divisor);
        }
        (sum, sum_over) = (sum * &over + line * &sum_over, sum_over * over);
    }
    i64::try_from(sum / sum_over).ok().map(Minor)
}
