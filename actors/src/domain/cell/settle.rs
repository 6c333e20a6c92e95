//! Settlement in bounded steps. Each step is a deadline, so the cell serves other commands in between.

use stakehold_raft::reached;

use super::{
    context::Context,
    money::{TRADING, TransferKinds},
};
use crate::domain::{
    command::Effect,
    corrections::Host as _,
    deadlines::Deadline,
    types::MarketId,
    wallet::transfers::{CollectKind, CreditKind},
};

impl Context<'_> {
    pub(super) fn settlement_step(&mut self, id: MarketId) {
        let Some(slot) = self.markets.slot(id) else { return };
        let paid = slot.market.accounts_paid();
        let kinds = match slot.market.settlement() {
            0 | 1 => TransferKinds { credit: CreditKind::Settlement, collect: CollectKind::Correction },
            _ => TransferKinds { credit: CreditKind::Correction, collect: CollectKind::Correction },
        };
        let step = self.accounts_per_step as usize;
        if kinds.credit == CreditKind::Settlement && self.rules.played_stakes {
            self.on_market(id, TRADING, |market, changes| market.release_unstaked(step, changes));
        }
        let finished = self.on_market(id, kinds, |market, changes| market.settlement_step(step, changes));
        self.base.record_results(self.now, id, paid, step);
        if finished == Some(false) {
            reached!("settle.in_steps");
            return self.base.schedule_step(self.now, Deadline::Settlement(id));
        }
        let Some(slot) = self.markets.slot(id) else { return };
        assert_eq!(slot.market.clearing().0, 0, "I5: what market {id} cleared does not add up to zero");
        let version = slot.market.settlement();
        reached!("settle.paid");
        reached!("settle.corrected", version > 1);
        self.base.record_settled(id, self.now);
        self.emit(Effect::Settled { market: id, version });
        self.release_holds(id, &[]);
    }
}
