//! Deals a recorded market to honest accounts. A level that grows gets a new order, a trade fills the oldest, and any
//! other decrease cancels the newest.

use std::collections::{BTreeMap, VecDeque};

use stakehold_actors::domain::types::MarketStatus;

use super::{
    dice::Dice,
    script::Script,
    tape::{START_MS, Tape, Trade},
};
use crate::{
    protocol::json::markets::RunnerStatus,
    tools::{
        recording::book::Level,
        watch::{
            DAY_MS, MINUTE_MS,
            event::{LoginKind, Order, PaymentKind},
        },
    },
};

/// The honest accounts, numbered from 1. By Zipf's law, account `n` acts `n` times less often than the first.
#[derive(Debug)]
pub struct Crowd {
    cumulative_weights: Vec<f64>,
}

impl Crowd {
    /// Needs at least two accounts.
    pub fn new(accounts: u32) -> Self {
        let add = |sum: &mut f64, rank| {
            *sum += 1.0 / f64::from(rank);
            Some(*sum)
        };
        Self { cumulative_weights: (1..=accounts).scan(0.0, add).collect() }
    }

    pub fn has(&self, account: u64) -> bool {
        account <= self.cumulative_weights.len() as u64
    }

    pub fn draw(&self, dice: &mut Dice) -> u64 {
        let point = dice.between(0.0, self.cumulative_weights[self.cumulative_weights.len() - 1]);
        self.cumulative_weights.partition_point(|weight| *weight < point) as u64 + 1
    }

    fn draw_other(&self, than: u64, dice: &mut Dice) -> u64 {
        std::iter::repeat_with(|| self.draw(dice)).find(|account| *account != than).expect("an endless iterator")
    }

    /// Opens the accounts, and gives each one visit: a login, and at times a change of credentials or payments.
    pub fn live(&self, script: &mut Script, dice: &mut Dice) {
        for account in 1..=self.cumulative_weights.len() as u64 {
            let (mut balance, mut at) = (dice.scale(2_000.0, 500_000.0).round(), START_MS + dice.whole(0, DAY_MS));
            script.open(account, balance, dice);
            script.login(at, account, LoginKind::Login, dice.chance(0.1));
            at += dice.whole(0, 20 * MINUTE_MS);
            if dice.chance(0.02) {
                script.login(at, account, LoginKind::Credentials, false);
            }
            while dice.chance(0.25) {
                let amount = dice.scale(1_000.0, 200_000.0).round();
                at += dice.whole(MINUTE_MS, 90 * MINUTE_MS);
                balance += amount;
                script.pay(at, account, PaymentKind::Deposit, amount);
            }
            if dice.chance(0.1) {
                let amount = (balance * dice.between(0.1, 1.2).min(1.0)).floor();
                script.pay(at + dice.whole(MINUTE_MS, 90 * MINUTE_MS), account, PaymentKind::Withdrawal, amount);
            }
        }
    }
}

/// `takers` names the taker of some trades, by their index.
pub fn market(tape: &Tape, crowd: &Crowd, takers: &BTreeMap<usize, u64>, script: &mut Script, dice: &mut Dice) {
    let mut runners: BTreeMap<_, _> = tape.runners.iter().map(|runner| (*runner, RunnerStatus::Active)).collect();
    let (mut book, mut state, mut end) = (BTreeMap::<Level, VecDeque<Order>>::new(), None, 0);
    for moment in &tape.moments {
        let (at, now) = (moment.at, (moment.status, moment.in_play));
        for index in moment.trades.clone() {
            let Trade { level, size: mut rest, .. } = tape.trades[index];
            let queue = book.entry(level).or_default();
            let taker = takers.get(&index).copied().unwrap_or_else(|| crowd.draw(dice));
            while rest > 0.0 {
                let Some(oldest) = queue.front_mut() else {
                    script.trade(at, tape.market, [taker, crowd.draw_other(taker, dice)], level, rest);
                    break;
                };
                let taker = if taker == oldest.account { crowd.draw_other(taker, dice) } else { taker };
                let size = rest.min(oldest.remaining);
                script.take(at, taker, oldest, size);
                rest -= size;
                queue.pop_front_if(|order| order.remaining == 0.0);
            }
        }
        for &(level, size) in &moment.levels {
            let queue = book.entry(level).or_default();
            let mut excess = queue.iter().map(|order| order.remaining).sum::<f64>() - size;
            if excess < 0.0 {
                queue.push_back(script.place(at, tape.market, crowd.draw(dice), level, -excess));
            }
            while let Some(newest) = queue.back_mut().filter(|_| excess > 0.0) {
                let size = excess.min(newest.remaining);
                script.cancel(at, newest, size);
                excess -= size;
                queue.pop_back_if(|order| order.remaining == 0.0);
            }
        }
        runners.extend(moment.removed.iter().map(|runner| (*runner, RunnerStatus::Removed)));
        if state.replace(now) != Some(now) || !moment.removed.is_empty() {
            script.define(at, tape.market, now, runners.clone());
        }
        end = at;
    }
    let result = |(runner, status)| match status {
        RunnerStatus::Removed => (runner, status),
        _ if tape.winners.is_empty() => (runner, RunnerStatus::Void),
        _ if tape.winners.contains(&runner) => (runner, RunnerStatus::Winner),
        _ => (runner, RunnerStatus::Loser),
    };
    script.define(end + MINUTE_MS, tape.market, (MarketStatus::Closed, false), runners.into_iter().map(result));
}
