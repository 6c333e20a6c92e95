//! Schemes that need payments, logins or a market of their own, none of which a recording has.

use stakehold_actors::domain::types::{MarketStatus, RunnerId, Side};

use super::{Cheat, chance_of, price_of};
use crate::{
    protocol::json::markets::RunnerStatus,
    tools::{
        recording::book::Level,
        watch::{
            HOUR_MS, MINUTE_MS, SECOND_MS, Subject,
            eval::tape::Trade,
            event::{LedgerAccount, LedgerKind, LoginKind, PaymentKind, Posting},
        },
    },
};

impl Cheat<'_> {
    /// Pays `amount` in, in 1 to 8 parts within 6 hours, bets up to 12 % of it, and withdraws the rest 1 to 24 hours
    /// later.
    pub(super) fn launder(&mut self, amount: f64) {
        let (account, Trade { at, level, .. }) = (self.account(0.0), self.tape.trades[0]);
        let spread_ms = self.dice.scale(10.0 * MINUTE_MS as f64, 6.0 * HOUR_MS as f64) as u64;
        for part in self.dice.split(amount, 1, 8) {
            self.script.pay(at - self.dice.whole(1, spread_ms), account, PaymentKind::Deposit, part);
        }
        let (stake, maker) = ((amount * self.dice.between(0.0, 0.12)).ceil(), self.crowd.draw(self.dice));
        self.script.trade(at, self.tape.market, [account, maker], Level { side: Side::Lay, ..level }, stake);
        self.script.pay(at + self.dice.whole(HOUR_MS, 24 * HOUR_MS), account, PaymentKind::Withdrawal, amount - stake);
    }

    /// Steals `amount`, which is 70 % to all of a balance. The thief changes the credentials within 20 minutes, and
    /// withdraws within another 50. One in ten uses the victim's network.
    pub(super) fn take_over(&mut self, amount: f64) {
        let balance = (amount / self.dice.between(0.7, 1.3).min(1.0)).ceil();
        let (account, mut at) = (self.account(balance), self.tape.trades[0].at);
        self.script.login(at, account, LoginKind::Login, self.dice.chance(0.9));
        at += self.dice.whole(MINUTE_MS, 20 * MINUTE_MS);
        self.script.login(at, account, LoginKind::Credentials, false);
        for part in self.dice.split(amount, 1, 3) {
            self.script.pay(at + self.dice.whole(MINUTE_MS, 50 * MINUTE_MS), account, PaymentKind::Withdrawal, part);
        }
    }

    /// Lays three runners at 3.00, which needs no margin, and owes `debt` when one is removed at 20 %. Half have one
    /// accomplice, the others two or three, and strangers take up to 40 % of the offers.
    pub(super) fn leave_debt(&mut self, debt: f64) {
        let (debtor, market, at) = (self.account(0.0), self.script.new_id(), self.tape.trades[0].at);
        let count = if self.dice.chance(0.5) { 1 } else { self.dice.whole(2, 3) };
        let accomplices: Vec<u64> = (0..count).map(|_| self.bettor()).collect();
        let runners = |last| [(1, RunnerStatus::Active), (2, RunnerStatus::Active), (3, last)];
        self.script.define(at, market, (MarketStatus::Open, false), runners(RunnerStatus::Active));
        for (runner, &accomplice) in (1..=3).zip(accomplices.iter().cycle()) {
            let (level, stake) = (Level { runner: RunnerId(runner), side: Side::Lay, price: 300 }, debt / 0.4);
            let (stranger, lost) = (self.crowd.draw(self.dice), (stake * self.dice.between(0.0, 0.4)).ceil());
            self.script.trade(at, market, [stranger, debtor], level, lost);
            self.script.trade(at, market, [accomplice, debtor], level, stake - lost);
        }
        let removed_at = at + self.dice.whole(MINUTE_MS, 2 * HOUR_MS);
        self.script.define(removed_at, market, (MarketStatus::Suspended, false), runners(RunnerStatus::Removed));
        let of = |kind, market| LedgerAccount { kind, account: debtor, market };
        let (debit, credit) = (of(LedgerKind::Owed, 0), of(LedgerKind::Margin, market));
        self.script.post(removed_at, Posting { debit, credit, amount: debt });
    }

    /// Informed money shifts a runner's chance by `shift` within 1 to 15 minutes. The market is a copy of one of the
    /// runner's recorded books before play, quoted anew every 10 s.
    pub(super) fn move_odds(&mut self, shift: f64) {
        let quoted = |trade: &Trade| (!trade.in_play).then_some((trade.at, trade.best.0?, trade.best.1?));
        let books: Vec<_> = self.tape.trades.iter().filter_map(quoted).collect();
        let Some(&(start, lay, back)) = self.dice.pick(&books) else { return };
        let (market, length_ms) = (self.script.new_id(), self.dice.scale(1.0, 15.0) * MINUTE_MS as f64);
        let shift = if chance_of(lay) < 0.5 { shift } else { -shift };
        self.script.define(start, market, (MarketStatus::Open, false), [(1, RunnerStatus::Active)]);
        let step_ms = 10 * SECOND_MS;
        for elapsed_ms in (0..length_ms as u64 + step_ms).step_by(step_ms as usize) {
            let (at, moved) = (start + elapsed_ms, shift * (elapsed_ms as f64 / length_ms).min(1.0));
            let [lay, back] = [lay, back].map(|price| price_of(chance_of(price) + moved));
            let back = back.max(price_of(chance_of(lay + 1)));
            for (side, price) in [(Side::Lay, lay), (Side::Back, back)] {
                let (maker, level) = (self.crowd.draw(self.dice), Level { runner: RunnerId(1), side, price });
                let mut order = self.script.place(at, market, maker, level, 1_000.0);
                self.script.cancel(at + step_ms, &mut order, 1_000.0);
            }
        }
        self.subjects.push(Subject::Market(market));
    }
}
