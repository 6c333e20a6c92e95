//! The conservation check, the ledger's balances, and the cell's part in an [audit](crate::domain::ledger::audit).

use std::collections::{BTreeMap, BTreeSet};

use stakehold_raft::{CellId, reached};

use super::context::Context;
use crate::domain::{
    base::Base,
    command::{Effect, Message},
    ledger::{Account, Totals},
    lifecycle::Host as _,
    records::{LINES_MAX, Record},
    sportsbook::HouseTotals,
    state::Subjects,
    types::{Minor, Provider},
};

impl Subjects {
    /// Records this cell's totals and sends its markers, once per audit. Audit numbers increase.
    pub(super) fn start_audit(&mut self, turn: &mut Context<'_>, number: u64) {
        if !turn.ledger.is_new_audit(number) {
            return;
        }
        let others: BTreeSet<CellId> = turn.other_cells().collect();
        for to in &others {
            turn.send(*to, Message::Marker { audit: number });
        }
        // The receiving cell counts money in transit.
        let totals = Totals { transit: 0, ..self.totals(turn) };
        let checkpoint = turn.ledger.checkpoint();
        turn.record(&Record::Cut { audit: number, checkpoint });
        turn.ledger.begin_audit(number, totals, others);
        let house = &mut self.book.house;
        if house.totals != HouseTotals::default() {
            house.at_cuts.insert(number, house.totals);
        }
        house.at_cuts.retain(|audit, _| !turn.ledger.has_forgotten_audit(*audit));
        self.emit_audited(turn, number);
    }

    pub(super) fn marker(&mut self, turn: &mut Context<'_>, from: CellId, number: u64) {
        self.start_audit(turn, number);
        if turn.ledger.end_wait(number, from) {
            self.emit_audited(turn, number);
        }
    }

    fn emit_audited(&self, turn: &mut Context<'_>, number: u64) {
        if let Some(part) = turn.audit(number) {
            reached!("audit.crossed_by_money", part.in_flight != 0);
            turn.emit(Effect::Audited(part));
        }
    }

    pub(crate) fn totals(&self, base: &Base) -> Totals {
        let (measured, house) = (base.ledger.measured, self.book.house.totals);
        Totals {
            wallet: base.wallets.available(),
            owed: -base.wallets.owed(),
            margin: measured.margin + house.stakes,
            rounding: measured.rounding + house.result,
            ..measured
        }
    }

    /// Asserts I1 for this cell: the posted totals equal the measured ones and sum to zero.
    pub(crate) fn assert_books(&self, base: &Base) {
        let books = &base.ledger;
        let found = self.totals(base);
        assert_eq!(books.posted, found, "I1: the books of {} are not what its state holds", base.id);
        assert_eq!(books.posted.sum(), 0, "I1: the books of {} do not add up to zero", base.id);
    }

    /// Starts the journal with the ledger's present state, from which later postings reproduce every balance.
    pub(super) fn open_journal(&self, turn: &mut Context<'_>) {
        turn.record(&Record::Open { checkpoint: turn.ledger.checkpoint(), transit: self.totals(turn).transit });
        let balances: Vec<_> = self.balances(turn).into_iter().collect();
        for chunk in balances.chunks(LINES_MAX) {
            turn.record(&Record::Balances(chunk.to_vec()));
        }
        for id in turn.markets.live_after(None).collect::<Vec<_>>() {
            turn.record_market(id);
        }
    }

    pub(crate) fn balances(&self, base: &Base) -> BTreeMap<Account, i128> {
        let totals = self.totals(base);
        let at_providers: i128 = Provider::ALL.map(|provider| self.payments.balance(provider)).iter().sum();
        let house = [
            (Account::External, totals.external - at_providers),
            (Account::Commission, totals.commission),
            (Account::Rounding, totals.rounding - base.ledger.cross_income() - self.book.house.totals.result),
            (Account::Cross, base.ledger.cross_income()),
            (Account::Book, self.book.house.totals.result),
        ];
        let mut balances: BTreeMap<_, _> = house.into_iter().filter(|(_, balance)| *balance != 0).collect();
        self.payments
            .payment_balances()
            .for_each(|(account, balance)| *balances.entry(account).or_default() += balance);
        let mut add = |account, amount: Minor| {
            if amount != Minor::ZERO {
                *balances.entry(account).or_default() += i128::from(amount.0);
            }
        };
        for (account, wallet) in base.wallets.iter() {
            add(Account::Wallet(account), wallet.available());
            add(Account::Owed(account), -wallet.owed());
        }
        self.book.at_risk().for_each(|ticket| add(ticket.stake_account(), ticket.stake));
        for slot in base.markets.iter() {
            let id = slot.market.id();
            add(Account::Clearing(id), slot.market.clearing());
            slot.market.accounts().for_each(|account| add(Account::Margin(id, account), slot.market.margin(account)));
            slot.funding.holdings().for_each(|(account, held)| add(Account::Held(id, account), held));
        }
        balances
    }
}
