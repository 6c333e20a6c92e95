//! Staff correct bets, tickets and non-runners, while customers empty their wallets so that debts arise.

use stakehold_actors::domain::{
    command::{Command, Verdict},
    corrections::{Correction, Fix},
    past::format,
    reads::corrections::Bets,
    types::{AccountId, Minor},
};

use super::{ACCOUNTS, Episode, Failure, Intent, PLAIN_EPISODES, Run, START, Watch};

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
    first.add(run.run(seed, steps)?);
    Ok(first)
}

impl Run {
    pub(super) fn make_corrections(&mut self) {
        let (account, dice) = (*self.rng.pick(&self.accounts), self.rng.below(400));
        if dice >= 70 || self.markets.is_empty() {
            return;
        }
        let (market, runner, reference) = (*self.rng.pick(&self.markets), self.some_runner(), self.reference());
        let (factor, home) = (*self.rng.pick(&[0, 2_000, 20_000, 55_555]), self.world.wallet_cell(account));
        let (books, rng) = (&self.world.books, &mut self.rng);
        let Some(cell) = Fix::Factor { market, runner, factor }.cell(books.cells) else { return };
        let is_filed = books.cell(cell).market(market).is_some_and(|market| market.is_filed());
        let tickets = books.cell(home).sportsbook().tickets(account, None, 3).items;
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
                match books.cell(cell).market(market).filter(|_| self.has_rests && rng.percent(50)).zip(span) {
                    Some((market, span)) => {
                        ("span voided", Fix::VoidSpan { event: market.definition().event, account: bets.account, span })
                    }
                    None => ("bets voided", Fix::VoidBets { market, bets }),
                }
            }
            22..36 => ("non-runner corrected", Fix::Factor { market, runner, factor }),
            36..50 => ("non-runner corrected", Fix::NonRunner { market, runner, factor }),
            50..60 if !tickets.is_empty() => {
                let (ticket, leg) = (rng.pick(&tickets).ticket, rng.below(3) as u8);
                match rng.below(4) {
                    0 => ("ticket amended", Fix::VoidTicket { ticket, leg: None }),
                    1 => ("ticket amended", Fix::VoidTicket { ticket, leg: Some(leg) }),
                    _ => {
                        ("ticket amended", Fix::Reprice { ticket, leg, price: *rng.pick(&[101, 275, 2_750, 100_000]) })
                    }
                }
            }
            60..70 => {
                let Some(debt) = books.cells.all().find_map(|cell| books.cell(cell).debts().largest().pop()) else {
                    return;
                };
                ("debt written off", Fix::WriteOff { account: debt.account, market: debt.market })
            }
            _ => return,
        };
        let (to, is_of_market) = (fix.cell(books.cells).expect("its subject exists"), fix.market().is_some());
        let correction = Correction { fix, note: String::new(), reference };
        let preview = books.cell(to).preview_correction(&correction).unwrap_or_default();
        let collects = preview.accounts.iter().any(|impact| impact.collected.is_positive());
        // All take out their money first, and pay it in again later.
        let emptied = if collects { self.empty_wallets() } else { Vec::new() };
        if self.call(to, Command::Correct(correction.into())) == Verdict::Done {
            self.count(what);
            if is_of_market && is_filed {
                self.count("corrected when filed");
            }
            self.intents.push_front(Intent::Propose(cell, Command::Open { market }));
        }
        for (account, amount) in emptied {
            let deposit = Command::Deposit { account, amount, reference: self.reference() };
            self.intents.push_back(Intent::Propose(self.world.wallet_cell(account), deposit));
        }
    }

    fn empty_wallets(&mut self) -> Vec<(AccountId, Minor)> {
        let empty = |account| {
            let (cell, reference) = (self.world.wallet_cell(account), self.reference());
            let amount = self.world.books.cell(cell).wallet(account)?.available();
            self.propose(cell, Command::Withdraw { account, amount, reference });
            Some((account, amount))
        };
        (1..=ACCOUNTS as u64).map(AccountId).filter_map(empty).collect()
    }
}
