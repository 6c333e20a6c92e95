//! The wallet's side of the funding protocol: sending money with an instruction, and applying credits and collections
//! from markets.

use stakehold_raft::{CellId, reached};

use super::context::Context;
use crate::domain::{
    command::{Message, Verdict},
    customers::Customers,
    ledger::Account,
    ordering::{
        fundings::Fundings,
        instruction::{Fund, Funded},
    },
    sportsbook::Host as _,
    types::{MarketId, Minor, Refusal},
    wallet::{MAX_BALANCE, statement::LineKind, transfers::CreditLine},
};

impl Context<'_> {
    /// The smallest [`Fund`] amount that this cell accepts. A format upgrade never raises it.
    fn least_funding(&self) -> Minor {
        if self.rules.funding_of_nothing { Minor::ZERO } else { Minor(1) }
    }

    /// The cell that a funding goes to, unless the stream to it is congested.
    fn destination(&self, Fund { instruction, attempt, amount, .. }: &Fund) -> Result<Option<CellId>, Refusal> {
        if !self.holds_wallet(instruction.account()) {
            return Err(Refusal::UnknownAccount);
        }
        let to = self.market_cell(instruction.market()).ok_or(Refusal::UnknownMarket)?;
        if *amount < self.least_funding() || *amount > MAX_BALANCE || *attempt == 0 {
            return Err(Refusal::InvalidAmount);
        }
        reached!("fund.congested", self.congested(to));
        Ok((!self.congested(to)).then_some(to))
    }

    pub(super) fn fund(&mut self, customers: &Customers, fund: Fund) -> Result<Verdict, Refusal> {
        let Some(to) = self.destination(&fund)? else { return Ok(Verdict::Busy) };
        self.send_funding(customers, to, fund);
        Ok(Verdict::Funding)
    }

    /// Debits the wallet once for all, or else leaves each to its own fate.
    pub(super) fn fund_all(&mut self, customers: &Customers, funds: Fundings) -> Result<Verdict, Refusal> {
        if !self.rules.pooled_funding {
            return Err(Refusal::WrongState);
        }
        let (first, total) = (&funds[0], funds.total());
        let Some(to) = self.destination(first)? else { return Ok(Verdict::Busy) };
        let account = first.instruction.account();
        if self.take_for(customers, first, total).is_err() {
            reached!("fund.one_by_one");
            for fund in funds {
                self.send_funding(customers, to, fund);
                self.report_paid_debts();
            }
            return Ok(Verdict::Funding);
        }
        reached!("fund.as_one");
        let discount_bp = self.wallets.get(account).map_or(0, |wallet| wallet.discount_bp);
        if to == self.id {
            self.funded_all(customers, Account::Wallet(account), funds, discount_bp);
        } else {
            self.base.ledger.post(Account::Wallet(account), self.transit_to(to), total);
            self.send(to, Message::FundedAll { funds, discount_bp });
        }
        Ok(Verdict::Funding)
    }

    /// Debits the wallet and sends the money with the instruction. If the wallet cannot pay, the instruction is sent
    /// without money: only the market's cell decides, and the margin there may suffice by then.
    fn send_funding(&mut self, customers: &Customers, to: CellId, fund: Fund) {
        let taken = self.take_for(customers, &fund, fund.amount);
        let Fund { instruction, admission, attempt, amount } = fund;
        let (account, market) = (instruction.account(), instruction.market());
        let (amount, refusal) = match taken {
            Ok(()) => (amount, None),
            Err(refusal) => (Minor::ZERO, Some(refusal)),
        };
        let wallet = self.wallets.get(account);
        let discount_bp = wallet.map_or(0, |wallet| wallet.discount_bp);
        let reports_means = self.rules.wallet_tells_its_means;
        let means = refusal.filter(|_| reports_means).and_then(|refusal| wallet?.means(market, refusal));
        let is_limited = matches!(refusal, Some(Refusal::StakeLimit | Refusal::LossLimit));
        let means = if is_limited { customers.limited_means(self, self.now, account, market) } else { means };
        let funded = Funded { instruction, admission, attempt, amount, refusal, discount_bp };
        reached!("fund.wallet_could_not_pay", refusal.is_some());
        if to == self.id {
            reached!("fund.within_a_cell");
            self.ledger.post(Account::Wallet(account), Account::Held(market, account), amount);
            self.apply_funding(customers, funded, means);
        } else {
            reached!("fund.sent");
            self.base.ledger.post(Account::Wallet(account), self.transit_to(to), amount);
            let message = match means {
                Some(means) => Message::Unpaid { funded, means },
                None => Message::Funded(funded),
            };
            self.send(to, message);
        }
    }

    /// Takes `amount` from the wallet that `fund` names, for its market.
    fn take_for(&mut self, customers: &Customers, fund: &Fund, amount: Minor) -> Result<(), Refusal> {
        if self.now > fund.admission.good_until {
            return Err(Refusal::Expired);
        }
        if amount == Minor::ZERO {
            return Ok(());
        }
        let (account, market) = (fund.instruction.account(), fund.instruction.market());
        customers.check_funding(self, self.now, account, amount)?;
        self.base
            .wallets
            .change(account, |wallet| {
                if wallet.cap.is_some_and(|cap| wallet.in_markets() + amount > cap) {
                    return Err(Refusal::AccountCap);
                }
                wallet.take(amount)?;
                wallet.moved(market, amount);
                wallet.note(self.now, LineKind::Fund, amount, Some(market), None);
                Ok(())
            })
            .ok_or(Refusal::UnknownAccount)?
    }

    /// Applies [`Message::Credits`].
    pub(super) fn credits(&mut self, from: CellId, market: MarketId, lines: &[CreditLine]) {
        for line in lines {
            self.credit_wallet(self.transit_from(from), market, line);
        }
    }
}
