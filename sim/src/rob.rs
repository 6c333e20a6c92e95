//! Searches for ways in which customers, alone or with an insider, can take money without risk.
//!
//! A seed gives a situation: a `race` or a `football` match on a real cell, run by an honest operator (`house`). A `league`
//! of accounts makes customers' moves, provokes corrections, and may have an `insider`. A list of moves is a *robbery* if it
//! loses nothing in any future, and in one gains more than an insider may move alone. The league walks away from debt.
//!
//! The search knows no scheme. It draws moves at random, varies those that gain or move the prices, and lets a linear
//! programme choose the `stakes` of the bets on offer.

mod exchange;
mod football;
mod house;
mod insider;
mod league;
mod moves;
mod race;
mod stakes;

use std::fmt;

use stakehold_actors::domain::types::{AccountId, Minor};

use self::{
    football::Football,
    house::House,
    league::{League, Takings},
    moves::{Act, Move},
    race::Race,
};
use crate::{hooks, rng::Rng};

/// The lists of moves that are tried in one situation.
const TRIES: usize = 400;
/// The random futures in which a list must gain once, before it is played in all.
const SAMPLES: usize = 6;
/// The rounds in which a future is added that spoils the best stakes so far.
const ROUNDS_MAX: usize = 200;
/// The total stake of a set of bets.
const OUTLAY: f64 = 100_000.0;
/// One seed in this many is a match.
const MATCHES: u64 = 3;

/// Moves that lose nothing in any future, and gain in at least one.
#[derive(Debug)]
pub struct Robbery {
    situation: String,
    moves: Vec<Move>,
    futures: usize,
    worst: (String, Takings),
    best: (String, Takings),
}

/// The shortest robbery that is found in the seed's situation. A `mistake` needs the overlay build.
pub fn search(seed: u64, mistake: Option<&'static str>) -> Option<Robbery> {
    hooks::with(seed, mistake, 0, Rng::new(seed), || {
        let mut rng = Rng::new(seed);
        match seed.is_multiple_of(MATCHES) {
            true => Search::new(Football::new(&mut rng), rng).first(),
            false => Search::new(Race::new(&mut rng), rng).first(),
        }
    })
}

struct Search<H: House> {
    house: H,
    /// In random order.
    futures: Vec<H::Future>,
    /// The futures in which earlier moves lost, which are played first.
    spoilers: Vec<usize>,
    /// The prices against which bets have been tried.
    boards: Vec<Vec<u32>>,
    rng: Rng,
}

impl<H: House> Search<H> {
    fn new(house: H, mut rng: Rng) -> Self {
        let mut futures = house.futures();
        futures.sort_by_cached_key(|_| rng.draw());
        Self { house, futures, spoilers: Vec::new(), boards: Vec::new(), rng }
    }

    fn first(&mut self) -> Option<Robbery> {
        let mut leads = vec![Vec::new()];
        let mut moves = Vec::new();
        for _ in 0..TRIES {
            let league = League::after(&self.house, &moves);
            let board = league.house.board();
            let is_beaten = |other: &Vec<u32>| board.iter().zip(other).all(|(price, other)| price <= other);
            if !self.boards.iter().any(is_beaten) {
                self.boards.push(board);
                leads.push(moves.clone());
                if let Some(robbery) = self.add_bets(&moves).and_then(|found| self.improve(found)) {
                    return Some(robbery);
                }
            }
            let gains = (0..SAMPLES).any(|_| league.play(self.rng.pick(&self.futures)).takings().gain().is_positive());
            if gains && let Some(robbery) = self.judge(&moves).ok().and_then(|found| self.improve(found)) {
                return Some(robbery);
            }
            // Any ticket gains sometimes.
            if gains && !moves.iter().any(|made| matches!(made.act, Act::Ticket(_))) {
                leads.push(moves);
            }
            let lead = if self.rng.percent(50) { self.rng.pick(&leads).clone() } else { Vec::new() };
            moves = moves::vary(lead, &self.house, &mut self.rng);
        }
        None
    }

    /// Plays the moves in every future. The error is the first in which they lose, or `None` if they never gain.
    fn judge(&mut self, moves: &[Move]) -> Result<Robbery, Option<usize>> {
        let (league, mut played) = (League::after(&self.house, moves), Vec::new());
        for at in self.spoilers.clone().into_iter().rev().chain(0..self.futures.len()) {
            let takings = league.play(&self.futures[at]).takings();
            if takings.gain().is_negative() {
                self.spoilers.retain(|spoiler| *spoiler != at);
                self.spoilers.push(at);
                return Err(Some(at));
            }
            played.push((at, takings));
        }
        // A void market gains nothing by any moves, so it says least about them.
        played.retain(|(at, _)| !H::is_void(&self.futures[*at]));
        played.sort_by_key(|(_, takings)| takings.gain());
        let [worst, best] =
            [played[0], played[played.len() - 1]].map(|(at, takings)| (self.futures[at].to_string(), takings));
        let (situation, futures) = (self.house.to_string(), self.futures.len());
        let robbery = Robbery { situation, moves: moves.to_vec(), futures, worst, best };
        if robbery.best.1.gain().is_positive() { Ok(robbery) } else { Err(None) }
    }

    /// Looks for bets that make a robbery of the `opening`. Stakes are chosen against a few futures, and each future
    /// that spoils them joins those few.
    fn add_bets(&mut self, opening: &[Move]) -> Option<Robbery> {
        let mut probe = League::after(&self.house, opening);
        let offered = (100..).map(AccountId).zip(probe.house.bets());
        let placed = |(account, bet)| Some((probe.probe(account, &bet)?, bet));
        let (probes, bets): (Vec<_>, Vec<_>) = offered.filter_map(placed).unzip();
        let (mut next, mut seen, mut profits) = (0, Vec::new(), Vec::new());
        while !bets.is_empty() && !seen.contains(&next) && seen.len() < ROUNDS_MAX {
            let ended = probe.play(&self.futures[next]);
            seen.push(next);
            profits.push(probes.iter().map(|probe| ended.profit_per_stake(*probe)).collect());
            let shares = stakes::best_shares(&profits)?;
            let staked = bets.iter().zip(shares).filter_map(|(bet, share)| bet.staking(share * OUTLAY));
            match self.judge(&opening.iter().cloned().chain(staked).collect::<Vec<_>>()) {
                Ok(robbery) => return Some(robbery),
                Err(spoiler) => next = spoiler?,
            }
        }
        None
    }

    /// Raises the stakes while that gains more, and then drops every move that is not needed. `None` if the gain stays within
    /// the allowance.
    fn improve(&mut self, mut robbery: Robbery) -> Option<Robbery> {
        let allowance = self.house.allowance();
        while let Ok(larger) = self.judge(&Vec::from_iter(robbery.moves.iter().map(Move::tenfold)))
            && larger.gain() > robbery.gain()
        {
            robbery = larger;
        }
        (robbery.gain() > allowance).then_some(())?;
        for at in (0..robbery.moves.len()).rev() {
            let mut fewer = robbery.moves.clone();
            fewer.remove(at);
            robbery = self.judge(&fewer).ok().filter(|fewer| fewer.gain() > allowance).unwrap_or(robbery);
        }
        Some(robbery)
    }
}

impl Robbery {
    /// In the best future.
    pub fn gain(&self) -> Minor {
        self.best.1.gain()
    }
}

impl fmt::Display for Robbery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "the league gains up to {}, and loses in none of {} futures", self.gain(), self.futures)?;
        writeln!(f, "{}", self.situation)?;
        for (number, made) in (1..).zip(&self.moves) {
            writeln!(f, "{number:>3}. {made}")?;
        }
        writeln!(f, "Each account pays in what a move needs, and withdraws all that it can after every step.")?;
        writeln!(f, "At worst, {}: {}.", self.worst.0, self.worst.1)?;
        write!(f, "At best, {}: {}.", self.best.0, self.best.1)
    }
}
