//! Quoting and executing a [`CashOut`], and its verdicts.
//!
//! The instruction has index 0, and its verdict holds the whole answer. As in a batch, each later hedge also has a
//! verdict under its own index, so that no other order can have the same reference and index.

use stakehold_raft::machine::Stamp;

use super::{
    Cell,
    apply_context::{ApplyContext, TRADING},
    dedup::DedupLookup,
};
use crate::domain::{
    ledger::Account,
    market::{PlaceError, Trial},
    ordering::{
        cash_out::{ANY_VALUE, CashOut, CashOutRecord, CashedOut, Quote, check_share},
        instruction::Instruction,
    },
    records::Record,
    retries::references::{Key, Stored},
    types::{AccountId, MarketId, Minor, OrderView, Reference, Refusal},
};

impl Cell {
    /// What a cash-out of this share would do now.
    ///
    /// # Errors
    /// The refusal that it would get, other than the wallet's.
    pub fn cash_out_quote(
        &self,
        now: Stamp,
        account: AccountId,
        market: MarketId,
        share_bp: u32,
    ) -> Result<Quote, Refusal> {
        self.market(market).ok_or(Refusal::UnknownMarket)?;
        self.admin.standing(account).require_active()?;
        self.require_may_bet(now, account)?;
        let reference = Reference::new("quote").expect("visible ASCII");
        let call = CashOut { account, market, reference, share_bp, min_value: Some(ANY_VALUE), market_version: None };
        self.check_cash_out_terms(&call)?;
        self.try_cash_out(now, &call).map(Trial::quote)
    }

    /// The stored answer. `None` unless this is an accepted cash-out in a market that is not sealed or final.
    pub fn cashed_out(&self, instruction: &Instruction) -> Option<CashedOut> {
        match self.lookup_instruction(instruction.market(), Key::order(instruction), instruction.content()) {
            DedupLookup::Duplicate(Stored::CashedOut(result)) => Some(*result),
            DedupLookup::Duplicate(_) | DedupLookup::New | DedupLookup::Refused(_) => None,
        }
    }

    pub(super) fn check_cash_out_terms(&self, call: &CashOut) -> Result<(), Refusal> {
        self.require_catalogue()?;
        check_share(call.share_bp).map_err(|_| Refusal::InvalidAmount)
    }

    /// The account's margin after the cash-out. No amount depends on the time.
    pub(super) fn exposure_with_cash_out(&self, call: &CashOut) -> Result<Minor, Refusal> {
        Ok(self.try_with_keys(0, call)?.result.exposure)
    }

    /// Executes an admitted cash-out with `money` from [`Account::Held`], and stores its verdicts. Returns the first
    /// hedge. On error nothing changes and the money stays held.
    pub(super) fn cash_out(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        call: &CashOut,
        content: u64,
        money: Minor,
    ) -> Result<OrderView, PlaceError> {
        let CashOut { account, market: id, ref reference, share_bp, .. } = *call;
        let trial = self.try_with_keys(ctx.stamp, call)?;
        if trial.funds_needed > money {
            return Err(PlaceError::Short(trial.funds_needed - money));
        }
        let result = self
            .on_market(ctx, id, TRADING, |market, changes| market.commit_cash_out(trial, money, changes))
            .ok_or(Refusal::UnknownMarket)?;
        ctx.post(Account::Held(id, account), Account::Margin(id, account), money);
        for order in &result.orders {
            self.index_order(order.order, id);
            self.head.orders += 1;
            let verdict = if order.index == 0 {
                Stored::CashedOut(result.clone().into())
            } else {
                Stored::Accepted(order.clone())
            };
            self.remember(id, Key::of_order(account, id, reference, order.index), content, &verdict);
        }
        let (value, orders) = (result.value, result.orders.iter().map(|order| order.order).collect());
        let record = CashOutRecord { account, market: id, reference: reference.clone(), share_bp, value, orders };
        self.record(ctx.stamp, &Record::CashOut(Box::new(record)));
        Ok(result.orders[0].clone())
    }

    /// Only the trial tells how many keys the hedges need.
    fn try_with_keys(&self, now: Stamp, call: &CashOut) -> Result<Trial, Refusal> {
        let trial = self.try_cash_out(now, call)?;
        self.check_later_keys(call.account, call.market, &call.reference, trial.result.orders.len())?;
        Ok(trial)
    }

    fn try_cash_out(&self, now: Stamp, call: &CashOut) -> Result<Trial, Refusal> {
        let market = self.market(call.market).ok_or(Refusal::UnknownMarket)?;
        market.try_cash_out(now, self.next_order(), call, self.event_exposure_others(call.market, call.account))
    }
}
