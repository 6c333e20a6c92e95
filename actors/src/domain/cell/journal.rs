//! Writes the cell's [records](crate::domain::records).

use std::collections::BTreeMap;

use stakehold_raft::{journal::Journal, machine::Stamp};

use super::Cell;
use crate::domain::{
    ledger::{Account, Posting},
    market::Changes,
    reads::views::{Few, MarketView},
    records::{LINES_MAX, Record},
    types::{AccountId, MarketId, Minor, Provider, validation::NAME_CHARS_MAX},
};

/// A volume and its last record must fit in one mesh frame, which can be set as low as 3 MiB.
const VOLUME_BYTES: usize = 2 << 20;

/// A journal and the size at which its volumes close.
#[derive(Clone, Debug)]
pub(super) struct Recorder {
    pub journal: Journal,
    pub volume_bytes: usize,
}

impl Default for Recorder {
    fn default() -> Self {
        Self { journal: Journal::default(), volume_bytes: VOLUME_BYTES }
    }
}

impl Recorder {
    fn append(&mut self, at: Stamp, record: &Record) {
        self.journal.append(at, record, self.volume_bytes);
    }
}

impl Cell {
    /// Sets the size of the journal's volumes. All replicas of a cell must use the same value.
    #[must_use]
    pub fn journal_volume_bytes(mut self, volume_bytes: usize) -> Self {
        self.recorder.volume_bytes = volume_bytes;
        self
    }

    pub(super) fn has_journal(&self) -> bool {
        self.rules.journal
    }

    pub(super) fn record(&mut self, at: Stamp, record: &Record) {
        if self.has_journal() {
            self.recorder.append(at, record);
        }
    }

    /// Starts the journal with the ledger's present state, from which later postings reproduce every balance.
    pub(super) fn open_journal(&mut self, at: Stamp) {
        self.record(at, &Record::Open { checkpoint: self.checkpoint(), transit: self.totals().transit });
        let balances: Vec<_> = self.balances().into_iter().collect();
        for chunk in balances.chunks(LINES_MAX) {
            self.record(at, &Record::Balances(chunk.to_vec()));
        }
        for id in self.markets.live_after(None).collect::<Vec<_>>() {
            self.record_market(at, id);
        }
    }

    /// Every ledger balance that is not zero, except those of the transit accounts.
    pub fn balances(&self) -> BTreeMap<Account, i128> {
        let totals = self.totals();
        let at_providers: i128 = Provider::ALL.map(|provider| self.payments.balance(provider)).iter().sum();
        let house = [
            (Account::External, totals.external - at_providers),
            (Account::Commission, totals.commission),
            (Account::Rounding, totals.rounding - self.cross_income() - self.house_totals().result),
            (Account::Cross, self.cross_income()),
            (Account::Book, self.house_totals().result),
        ];
        let mut balances: BTreeMap<_, _> = house.into_iter().filter(|(_, balance)| *balance != 0).collect();
        self.payment_balances().for_each(|(account, balance)| *balances.entry(account).or_default() += balance);
        let mut add = |account, amount: Minor| {
            if amount != Minor::ZERO {
                *balances.entry(account).or_default() += i128::from(amount.0);
            }
        };
        for (account, wallet) in self.wallets.iter() {
            add(Account::Wallet(account), wallet.available());
            add(Account::Owed(account), -wallet.owed());
        }
        self.sportsbook.at_risk().for_each(|ticket| add(ticket.stake_account(), ticket.stake));
        for slot in self.markets.iter() {
            let id = slot.market.id();
            add(Account::Clearing(id), slot.market.clearing());
            slot.market.accounts().for_each(|account| add(Account::Margin(id, account), slot.market.margin(account)));
            slot.funding.holdings().for_each(|(account, held)| add(Account::Held(id, account), held));
        }
        balances
    }

    pub(super) fn record_postings(&mut self, at: Stamp, postings: &[Posting]) {
        for chunk in postings.chunks(LINES_MAX) {
            self.record(at, &Record::Post(Few::from(chunk)));
        }
    }

    /// Records the fills and changed orders of one market operation.
    pub(super) fn record_trading(&mut self, at: Stamp, id: MarketId, changes: &Changes) {
        let Some(slot) = self.markets.get(&id).filter(|_| self.has_journal()) else { return };
        for fill in changes.fills.iter().flat_map(|fill| slot.market.sides_of(*fill)) {
            self.recorder.append(at, &Record::Fill(fill));
        }
        for order in &changes.orders {
            let (refs, lapse_reason) = (slot.market.refs_of(*order), slot.market.lapse_reason(*order));
            let sp = slot.market.sp_terms_of(*order);
            let (account, order) = slot.market.changed(*order);
            self.recorder.append(at, &Record::Order { account, order, refs, lapse_reason, sp });
        }
    }

    pub(super) fn record_market(&mut self, at: Stamp, id: MarketId) {
        if self.has_journal()
            && let Some(mut state) = self.market_state(id)
        {
            clip_names(&mut state.view);
            self.record(at, &Record::Market(Box::new(state)));
        }
    }

    pub(super) fn record_account(&mut self, at: Stamp, account: AccountId) {
        if let Some(wallet) = self.wallets.get(account) {
            self.record(at, &Record::Account { account, cap: wallet.cap, discount_bp: wallet.discount_bp });
        }
    }
}

/// Keeps a record under 1 MiB. Front ends limit a definition's names, but the cell accepts any length.
fn clip_names(MarketView { summary, definition, runners, .. }: &mut MarketView) {
    let names = [&mut summary.name, &mut summary.event_name, &mut summary.market_type]
        .into_iter()
        .chain([&mut definition.name, &mut definition.event_name, &mut definition.market_type])
        .chain(definition.runners.iter_mut().map(|runner| &mut runner.name))
        .chain(runners.iter_mut().map(|runner| &mut runner.name));
    for name in names {
        if let Some((end, _)) = name.char_indices().nth(NAME_CHARS_MAX) {
            name.truncate(end);
        }
    }
}
