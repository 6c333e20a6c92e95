//! Reads that need several parts of the base.

use super::{Base, WalletCall};
use crate::domain::{
    archive::{filed_answers::AnswerSearch, order_locator::MarketSearch},
    ledger::audit::AuditPart,
    markets::Orders,
    reads::{bet_result::Selection, views::OrdersPage},
    retries::references::{Key, Known, Stored},
    types::{AccountId, MarketId, Minor, OrderId, OrderView, Reference, Refusal, content::ANY_CONTENT},
};

impl Base {
    pub(crate) fn orders_on(&self, account: AccountId, market: MarketId, page: OrdersPage) -> Vec<OrderView> {
        match self.markets.orders_in(account, market, page) {
            Orders::Here(orders) => orders,
            Orders::Filed(mut search) => {
                self.history.give(&mut search);
                search.orders()
            }
        }
    }

    pub(crate) fn audit(&self, number: u64) -> Option<AuditPart> {
        self.ledger.audits.part(self.id, number)
    }

    pub(crate) fn search_answers(&self, market: MarketId, keys: &[Key]) -> Option<AnswerSearch> {
        let slot = self.markets.slot(market).filter(|slot| slot.is_sealed())?;
        let in_memory = |key| slot.answer(&slot.verdicts, key).or_else(|| slot.answer(&self.verdicts.unassigned, key));
        Some(AnswerSearch::new(keys, in_memory, slot.roots().and_then(|roots| roots.answers)))
    }

    pub(crate) fn search_market(&self, order: OrderId) -> MarketSearch {
        if self.rules.catalogue {
            return self.markets.locator.search(order);
        }
        MarketSearch::finished(order, self.markets.live_after(None).find(|id| self.order(*id, order).is_some()))
    }

    pub(crate) fn has_withdrawn(&self, account: AccountId, amount: Minor, reference: &Reference) -> bool {
        self.verdicts.has_receipt(Key::wallet(account, reference), WalletCall::Withdraw(amount).content())
    }

    pub(crate) fn has_deposited(&self, account: AccountId, amount: Minor, reference: &Reference) -> bool {
        self.verdicts.has_receipt(Key::wallet(account, reference), WalletCall::Deposit(amount).content())
    }

    pub(crate) fn has_operator_call(&self, reference: &Reference) -> bool {
        self.verdicts.lookup_call(Key::operator(reference), ANY_CONTENT) != Known::New
    }

    pub(crate) fn verdict_of_withdrawal(
        &self,
        account: AccountId,
        amount: Minor,
        reference: &Reference,
    ) -> Option<Result<(), Refusal>> {
        match self.verdicts.lookup_call(Key::wallet(account, reference), WalletCall::Withdraw(amount).content()) {
            Known::New => None,
            Known::Same(Stored::Wallet { .. }) => Some(Ok(())),
            Known::Same(Stored::Refused(refusal)) => Some(Err(refusal)),
            Known::Same(_) | Known::Reused => Some(Err(Refusal::ReferenceReused)),
        }
    }

    pub(crate) fn orders_of(&self, account: AccountId, market: Option<MarketId>) -> Vec<OrderView> {
        match market {
            Some(market) => self.orders_on(account, market, OrdersPage::ALL),
            None => self.markets.live_after(None).flat_map(|id| self.orders_on(account, id, OrdersPage::ALL)).collect(),
        }
    }

    pub(crate) fn order(&self, market: MarketId, order: OrderId) -> Option<(AccountId, OrderView)> {
        let market = self.markets.get(market)?;
        if market.is_filed() && !market.finalised() {
            let selection = Selection::Ids { ids: vec![order], with_fills: false };
            let mut search = self.markets.search_details(market.id(), selection).ok()?;
            self.history.give(&mut search);
            return search.page().items.pop().map(|detail| (detail.account, detail.order));
        }
        Some((market.owner(order)?, market.order(order)?))
    }
}
