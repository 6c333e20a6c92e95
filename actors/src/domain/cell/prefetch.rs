//! Prefetches the state that the next commands and messages will touch.

use smallvec::SmallVec;
use stakehold_raft::machine::{Coming, LOOK_AHEAD};

use super::Cell;
use crate::domain::{
    base::Bet,
    command::{Command, Message},
    market,
    types::AccountId,
};

impl Cell {
    pub(crate) fn prefetch<'a>(&self, coming: impl Iterator<Item = Coming<'a, Command, Message>>) {
        if self.state.base.is_small() {
            return;
        }
        let mut wallets: SmallVec<AccountId, LOOK_AHEAD> = SmallVec::new();
        let mut bets: SmallVec<Bet<'_>, LOOK_AHEAD> = SmallVec::new();
        for next in coming {
            let (wallet, instruction) = match next {
                Coming::Command(Command::Fund(fund)) => (Some(fund.instruction.account()), Some(&fund.instruction)),
                Coming::Command(Command::Execute { instruction, .. }) => (None, Some(instruction)),
                Coming::Message(Message::Funded(funded)) => (None, Some(&funded.instruction)),
                Coming::Message(Message::Credits { lines, .. }) => (lines.first().map(|line| line.account), None),
                _ => (None, None),
            };
            wallets.extend(wallet);
            bets.extend(instruction.and_then(|instruction| self.state.base.bet(instruction)));
        }
        for depth in 0..=market::PREFETCH_DEPTH {
            wallets.iter().for_each(|account| self.state.base.wallets.prefetch(*account, depth));
            bets.iter().for_each(|bet| bet.prefetch(&self.state.base, depth));
        }
    }
}
