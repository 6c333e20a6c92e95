//! Made-up fraud. Each scheme follows from what the cheat wants, with random habits and some ordinary bets as cover.
//! None uses a detector's code, settings or fair probability, so some slip through.
//!
//! - `betting`: in a recorded market.
//! - `rings`: the same, with three to five accounts.
//! - `elsewhere`: in accounts, and in markets of their own.

mod betting;
mod elsewhere;
mod rings;

use std::collections::BTreeMap;

use stakehold_actors::domain::{customers::cases::Rule, trading::ladder::Tick};

use super::{deal::Crowd, dice::Dice, script::Script, tape::Tape};
use crate::tools::watch::Subject;

/// Multiples of a scheme's basic size, which is the default amount of its rule.
pub const STRENGTHS: [u32; 3] = [1, 2, 4];
/// Per market, rule and strength. More would change the market's own statistics.
const COPIES: usize = 2;
const COVER_BETS_MAX: u64 = 6;

#[derive(Debug)]
pub struct Scheme {
    pub rule: Rule,
    pub strength: u32,
    pub is_ring: bool,
    /// Who or what takes part.
    pub subjects: Vec<Subject>,
}

struct Cheat<'a> {
    tape: &'a Tape,
    crowd: &'a Crowd,
    script: &'a mut Script,
    dice: &'a mut Dice,
    takers: BTreeMap<usize, u64>,
    /// Those of the scheme that is being written.
    subjects: Vec<Subject>,
}

/// Also returns the recorded trades that cheats take as cover, by index.
pub fn inject(tape: &Tape, crowd: &Crowd, script: &mut Script, dice: &mut Dice) -> (Vec<Scheme>, BTreeMap<usize, u64>) {
    let openings = betting::openings(tape);
    let mut cheat = Cheat { tape, crowd, script, dice, takers: BTreeMap::new(), subjects: Vec::new() };
    let mut schemes = Vec::new();
    for rule in Rule::ALL {
        for strength in STRENGTHS.repeat(COPIES) {
            let times = f64::from(strength);
            match rule {
                Rule::Dumping => cheat.dump(20_000.0 * times),
                Rule::Wash => cheat.wash(100_000.0 * times),
                Rule::Spoofing => cheat.spoof(3 * strength),
                Rule::LateBetting => cheat.bet_late(5 * strength, &openings),
                Rule::Velocity => cheat.launder(100_000.0 * times),
                Rule::Takeover => cheat.take_over(5_000.0 * times),
                Rule::Debt => cheat.leave_debt(20_000.0 * times),
                Rule::Odds => cheat.move_odds(0.1 * times),
                Rule::Traffic | Rule::Anomaly | Rule::Chargeback | Rule::Payment | Rule::Exclusion => {}
            }
            // A scheme that the market has no room for opens no account.
            if !cheat.subjects.is_empty() {
                schemes.push(Scheme { rule, strength, is_ring: false, subjects: std::mem::take(&mut cheat.subjects) });
            }
        }
    }
    for strength in STRENGTHS.repeat(COPIES) {
        cheat.dump_in_ring(20_000.0 * f64::from(strength));
        schemes.push(Scheme {
            rule: Rule::Dumping,
            strength,
            is_ring: true,
            subjects: std::mem::take(&mut cheat.subjects),
        });
        cheat.wash_in_ring(100_000.0 * f64::from(strength));
        schemes.push(Scheme {
            rule: Rule::Wash,
            strength,
            is_ring: true,
            subjects: std::mem::take(&mut cheat.subjects),
        });
    }
    (schemes, cheat.takers)
}

impl Cheat<'_> {
    /// An account that also makes some of the market's recorded bets.
    fn bettor(&mut self) -> u64 {
        let account = self.account(100_000.0);
        for _ in 0..self.dice.whole(0, COVER_BETS_MAX) {
            self.takers.insert(self.dice.whole(0, self.tape.trades.len() as u64 - 1) as usize, account);
        }
        account
    }

    fn account(&mut self, balance: f64) -> u64 {
        let account = self.script.new_id();
        self.script.open(account, balance, self.dice);
        self.subjects.push(Subject::Account(account));
        account
    }
}

fn chance_of(price: u32) -> f64 {
    100.0 / f64::from(price)
}

/// The lowest price of the ladder whose chance is at most `chance`, or else the highest.
fn price_of(chance: f64) -> u32 {
    Tick::all().map(Tick::price).find(|price| chance_of(*price) <= chance).unwrap_or(Tick::HIGHEST.price())
}
