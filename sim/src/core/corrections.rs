//! Staff correct bets, tickets and non-runners, while customers empty their wallets so that debts arise.

use stakehold_actors::domain::{
    command::{Command, Verdict},
    corrections::{Bets, Correction, Fix},
    format,
};

use super::{Episode, Failure, Intent, PLAIN_EPISODES, Run, START, Watch};

/// One seed in this many also has such an episode after its others.
const CORRECTION_EPISODES: u64 = 9;

/// Runs the seed's episode with corrections, if it has one, and adds it to `first`.
pub(super) fn episode(seed: u64, steps: u64, watch: Watch, mut first: Episode) -> Result<Episode, Failure> {
    if seed <= PLAIN_EPISODES || !seed.is_multiple_of(CORRECTION_EPISODES) {
        return Ok(first);
    }
    let (has_tickets, has_delays) = (seed.is_multiple_of(2), seed.is_multiple_of(5));
    let plain = Run { is_odd: false, has_catalogue: false, ..Run::new(seed, watch) };
    let mut run = Run { has_corrections: true, has_products: !has_tickets, has_tickets, has_delays, ..plain };
    run.raises.extend(run.world.books.cells.all().map(|cell| (START, cell, format::CORRECTIONS)));
    run.oracles.allow_corrections();
    first.add(run.run(seed, steps)?);
    Ok(first)
}

impl Run {
    pub(super) fn make_corrections(&mut self) {
        let (account, dice) = (*self.rng.pick(&self.accounts), self.rng.below(1_000));
        if dice >= 70 || self.markets.is_empty() {
            return;
        }
        let (market, runner, reference) = (*self.rng.pick(&self.markets), self.some_runner(), self.reference());
        let (factor, home) = (*self.rng.pick(&[0, 2_000, 20_000, 55_555]), self.world.wallet_cell(account));
        let (books, rng) = (&self.world.books, &mut self.rng);
        let Some(cell) = Fix::Factor { market, runner, factor }.cell(books.cells) else { return };
        let is_filed = books.cell(cell).market(market).is_some_and(|market| market.is_filed());
        let tickets = books.cell(home).tickets(account, None, 3).items;
        let (what, fix) = match dice {
            0..12 => {
                let mut orders = books.cell(cell).orders_of(account, Some(market));
                orders.retain(|order| order.matched.is_positive() && rng.percent(60));
                let orders = orders.iter().map(|order| order.order).collect();
                ("bets voided", Fix::VoidBets { market, bets: Bets { orders, ..Bets::default() } })
            }
            12..22 => {
                let from = self.now - rng.below(if is_filed { 60_000 } else { 6_000 });
                let span = Some((from, from + rng.below(if is_filed { 30_000 } else { 3_000 })));
                let bets = Bets { span, account: rng.percent(50).then_some(account), orders: Vec::new() };
                ("span voided", Fix::VoidBets { market, bets })
            }
            22..36 => ("factor corrected", Fix::Factor { market, runner, factor }),
            36..50 => ("late non-runner", Fix::NonRunner { market, runner, factor }),
            50..60 if !tickets.is_empty() => {
                let (ticket, leg) = (rng.pick(&tickets).ticket, rng.below(3) as u8);
                match rng.below(4) {
                    0 => ("ticket voided", Fix::VoidTicket { ticket, leg: None }),
                    1 => ("leg voided", Fix::VoidTicket { ticket, leg: Some(leg) }),
                    _ => ("leg repriced", Fix::Reprice { ticket, leg, price: *rng.pick(&[101, 275, 2_750, 100_000]) }),
                }
            }
            60..66 => {
                let Some(debt) = books.cell(home).debts().pop() else { return };
                ("debt written off", Fix::WriteOff { account: debt.account, market: debt.market })
            }
            66..70 => {
                let amount = books.cell(home).wallet(account).map(|wallet| wallet.available()).unwrap_or_default();
                return drop(self.call(home, Command::Withdraw { account, amount, reference }));
            }
            _ => return,
        };
        let (to, is_of_market) = (fix.cell(books.cells).expect("its subject exists"), fix.market().is_some());
        if self.call(to, Command::Correct(Correction { fix, note: String::new(), reference }.into())) == Verdict::Done {
            self.count(what);
            if is_of_market && is_filed {
                self.count("corrected when filed");
            }
            self.intents.push_front(Intent::Propose(cell, Command::Open { market }));
        }
    }
}
