//! A market's part of a snapshot, with what its cell keeps for it.

use std::{iter, sync::Arc};

use stakehold_raft::plain::{self, ReadError};

use super::{ArchiveState, MarketSlot};
use crate::domain::{
    containers::encoding::{encode, take},
    retries::references::References,
    rules::Rules,
};

impl MarketSlot {
    /// Begins with the market's id.
    pub fn chunks(&self, rules: &Rules) -> impl Iterator<Item = Vec<u8>> + Send {
        let Self { market, funding, verdicts, self_cancelled, archive, .. } = self;
        iter::once(encode(&(market.id(), &**market, &**funding)))
            .chain(rules.market_safeguards.then(|| market.write_safeguards(rules, Vec::new())))
            .chain(rules.answers_by_market.then(|| verdicts.chunks()).into_iter().flatten())
            .chain(rules.orders_are_filed.then(|| encode(archive)))
            .chain(rules.market_options.then(|| encode(&(market.non_runners(), &verdicts.refusals, &**self_cancelled))))
            .chain(rules.catalogue.then(|| self.write_details(rules)))
    }

    fn write_details(&self, rules: &Rules) -> Vec<u8> {
        let written = plain::write(&(&self.details, &self.filing), self.market.write_details(Vec::new()));
        match &self.archive {
            ArchiveState::Filing(copy, ..) if rules.corrections => {
                copy.write_details(copy.write_safeguards(rules, written))
            }
            ArchiveState::Filing(copy, ..) => copy.write_details(written),
            _ => written,
        }
    }

    /// Begins after the market's id.
    pub fn read(bytes: &mut &[u8], rules: &Rules) -> Result<Self, ReadError> {
        let mut slot = Self::new(take(bytes)?);
        slot.funding = Arc::new(take(bytes)?);
        let (market, verdicts) = (Arc::make_mut(&mut slot.market), Arc::make_mut(&mut slot.verdicts));
        if rules.market_safeguards {
            market.read_safeguards(rules, bytes)?;
        }
        if rules.answers_by_market {
            *verdicts = References::read(bytes)?;
        }
        if rules.orders_are_filed {
            slot.archive = take(bytes)?;
        }
        if rules.market_options {
            market.set_non_runners(take(bytes)?);
            (verdicts.refusals, slot.self_cancelled) = (take(bytes)?, Arc::new(take(bytes)?));
        }
        if rules.catalogue {
            market.read_details(bytes)?;
            (slot.details, slot.filing) = take(bytes)?;
            if let ArchiveState::Filing(copy, ..) = &mut slot.archive {
                if rules.corrections {
                    Arc::make_mut(copy).read_safeguards(rules, bytes)?;
                }
                Arc::make_mut(copy).read_details(bytes)?;
            }
        }
        Ok(slot)
    }
}
