//! Writes the cell's [records](crate::domain::records), and keeps the journal whole for an open ledger log.

use stakehold_raft::machine::Stamp;

use super::context::Context;
use crate::domain::{
    ledger::{Posting, log::SaltSecret},
    market::Changes,
    reads::views::MarketView,
    records::{LINES_MAX, Record},
    types::{MarketId, Refusal, validation::NAME_CHARS_MAX},
};

impl Context<'_> {
    pub(super) fn record(&mut self, record: &Record) {
        if self.rules.journal {
            self.recorder.append(self.now, record);
        }
    }

    /// Also extends the ledger's hash chain.
    pub(super) fn record_postings(&mut self, postings: &[Posting]) {
        let chain = &mut self.base.ledger.journal;
        if !self.base.rules.journal {
            return postings.iter().for_each(|posting| chain.note(posting));
        }
        for chunk in postings.chunks(LINES_MAX) {
            self.recorder.append_postings(self.now, chunk, |posting| chain.note_encoded(posting));
        }
    }

    /// Records the fills and changed orders of one market operation.
    pub(super) fn record_trading(&mut self, id: MarketId, changes: &Changes) {
        let Some(slot) = self.base.markets.slot(id).filter(|_| self.rules.journal) else { return };
        for fill in changes.fills.iter().flat_map(|fill| slot.market.sides_of(*fill)) {
            self.recorder.append(self.now, &Record::Fill(fill));
        }
        for order in &changes.orders {
            let (refs, lapse_reason) = (slot.market.refs_of(*order), slot.market.lapse_reason(*order));
            let sp = slot.market.sp_terms_of(*order);
            let (account, order) = slot.market.changed(*order);
            self.recorder.append(self.now, &Record::Order { account, order, refs, lapse_reason, sp });
        }
    }

    pub(super) fn open_log(&mut self, secret: SaltSecret) -> Result<(), Refusal> {
        if !self.rules.journal || self.recorder.journal.start().sequence > 0 {
            return Err(Refusal::WrongState);
        }
        self.ledger.log.secret.get_or_insert(secret);
        Ok(())
    }

    /// A new replica rebuilds the tree from the records, so an open log needs them all.
    pub(super) fn trim_journal(&mut self, before: Stamp) -> Result<(), Refusal> {
        if self.ledger.log.secret.is_some() {
            return Err(Refusal::WrongState);
        }
        self.recorder.journal.trim(before);
        Ok(())
    }
}

/// Keeps a record under 1 MiB. Front ends limit a definition's names, but the cell accepts any length.
pub(super) fn clip_names(MarketView { summary, definition, runners, .. }: &mut MarketView) {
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
