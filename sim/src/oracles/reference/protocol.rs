//! The reference money protocol and cancels (architecture, section 2). An instruction travels to its market with its
//! funding and gets one verdict, and unused money returns.

use std::collections::BTreeMap;

use stakehold_actors::{
    api::{Trade, WhichOrder},
    domain::{
        base::Needed,
        command::{Message, Verdict},
        ordering::instruction::{Action, Admission, Fund, Funded, Instruction, OrderKey},
        types::{AccountId, MarketId, MarketStatus, Minor, OrderId, OrderView, Persistence, Refusal},
        wallet::transfers::{CollectKind, CreditKind},
    },
};
use stakehold_raft::{CellId, machine::Stamp};

use super::{
    cell::{
        ASKS_FOR_LESS, CANCELS_EVERYWHERE, Cell, Due, FUNDED_UNTIL_IT_FITS, FUNDING_OF_NOTHING, KNOWN_OUTCOMES,
        Outcome, PAID_AS_ONE, STAYS_POST_ONLY, Sent, Told, WALLET_TELLS_ITS_MEANS,
    },
    each_once,
    lifecycle::Moves,
    market::{Fill, Held, Market},
    matching::{No, With},
    wallet::MAX_BALANCE,
};

/// The longest that money is held, in milliseconds.
const MAX_PENDING_MS: u64 = 10_000;
/// Means no longer help from this funding on, nor while so many other instructions are held in the market.
const LAST_UNPAID: u8 = 5;
const CROWD: usize = 32;

impl Cell {
    pub fn message(&mut self, message: &Message) {
        match message {
            Message::Funded(funded) => self.arrive(funded, None),
            Message::Unpaid { funded, means } => self.arrive(funded, Some(means.0)),
            Message::FundedAll { .. } => unreachable!("it is taken in one by one"),
            Message::Credits { market, lines } => {
                for line in lines {
                    self.credited(*market, line.account, line.amount.0, line.kind, line.left_market.0);
                }
            }
            Message::Collect { market, lines } => {
                for line in lines {
                    self.charged(*market, line.account, line.amount.0, line.kind);
                }
            }
            Message::CancelAll { account, market } => {
                let _ = self.cancel_all(*account, *market);
            }
            Message::Left { market, accounts } => {
                for account in accounts {
                    if let Ok(wallet) = self.wallet(*account) {
                        wallet.left(*market);
                    }
                }
            }
            Message::CancelTakenIn { account } => self.cancel_taken_in(*account),
            Message::Correction(message) => self.correction_message(message),
            Message::Oversight(_) => self.raise(KNOWN_OUTCOMES),
            Message::Marker { .. }
            | Message::Policy(_)
            | Message::Standing { .. }
            | Message::Barred { .. }
            | Message::Forget { .. }
            | Message::Unverified { .. }
            | Message::Sportsbook(_) => {}
        }
    }

    /// One line of the statement pays for all. If the wallet cannot pay the sum, each order asks for itself.
    pub(super) fn fund_all(&mut self, funds: &[Fund], busy: bool) -> Result<Verdict, Refusal> {
        if self.format < PAID_AS_ONE {
            return Err(Refusal::WrongState);
        }
        let sum = funds.iter().map(|fund| fund.amount.0).sum();
        let has_market = funds[0].instruction.market().cell().is_some_and(|cell| cell < self.cells.count());
        let is_paid = !busy && has_market && self.take(&funds[0], sum).is_ok();
        let mut verdict = Verdict::Funding;
        for (fund, later) in funds.iter().zip((0..funds.len()).rev()) {
            verdict = self.fund(fund, busy, is_paid.then_some(later))?;
            self.report_paid_debts();
        }
        Ok(verdict)
    }

    fn take(&mut self, fund: &Fund, amount: i64) -> Result<(), Refusal> {
        let (stamp, market) = (self.stamp, fund.instruction.market());
        if stamp > fund.admission.good_until {
            return Err(Refusal::Expired);
        }
        if amount != 0 {
            let wallet = self.wallet(fund.instruction.account())?;
            wallet.take_for(market, amount)?;
            wallet.note(stamp, "fund", amount, Some(market), None);
        }
        Ok(())
    }

    /// `later` counts the orders behind it, if all have been paid as one.
    pub(super) fn fund(&mut self, fund: &Fund, busy: bool, later: Option<usize>) -> Result<Verdict, Refusal> {
        let Fund { instruction, admission, attempt, amount } = fund;
        let (account, market) = (instruction.account(), instruction.market());
        if self.wallet_cell(account) != self.id {
            return Err(Refusal::UnknownAccount);
        }
        let to = market.cell().filter(|cell| *cell < self.cells.count()).map(CellId).ok_or(Refusal::UnknownMarket)?;
        let least = if self.format >= FUNDING_OF_NOTHING { 0 } else { 1 };
        if !(least..=MAX_BALANCE).contains(&amount.0) || *attempt == 0 {
            return Err(Refusal::InvalidAmount);
        }
        if busy {
            return Ok(Verdict::Busy);
        }
        let taken = if later.is_some() { Ok(()) } else { self.take(fund, amount.0) };

        let funded = Funded {
            instruction: instruction.clone(),
            admission: *admission,
            attempt: *attempt,
            amount: if taken.is_ok() { *amount } else { Minor::ZERO },
            refusal: taken.err(),
            discount_bp: self.wallets.get(&account).map_or(0, |wallet| wallet.discount),
        };
        let means = match (self.wallets.get(&account), taken) {
            (Some(wallet), Err(refusal)) if self.format >= WALLET_TELLS_ITS_MEANS => wallet.means(market, refusal),
            _ => None,
        };
        match later {
            _ if to != self.id => self.sent.push((to, Sent::Funded(funded, means))),
            Some(later) => self.arrive_with_others(&funded, later),
            None => self.arrive(&funded, means),
        }
        Ok(Verdict::Funding)
    }

    // -- instructions --

    /// The verdict that stands under the reference, if one does: another content is refused.
    pub(super) fn known(&mut self, instruction: &Instruction) -> Option<Outcome> {
        let Some((first, outcome)) = self.verdicts.get_mut(&instruction.key()) else {
            return self.forgotten(instruction.market()).then_some(Err(Refusal::MarketFinal));
        };
        let first = first.get_or_insert_with(|| instruction.clone());
        Some(if first == instruction { outcome.clone() } else { Err(Refusal::ReferenceReused) })
    }

    pub(super) fn held(&self, instruction: &Instruction) -> Option<&Held> {
        self.markets.get(&instruction.market())?.held.get(&instruction.key())
    }

    /// What an instruction needs next, as things stand.
    pub fn needed(&self, instruction: &Instruction) -> Needed {
        let key = instruction.key();
        if let Some((first, outcome)) = self.verdicts.get(&key) {
            let same = first.as_ref().is_none_or(|first| first == instruction);
            return Needed::Verdict(if same { outcome.clone() } else { Err(Refusal::ReferenceReused) });
        }
        if self.forgotten(key.market) {
            return Needed::Verdict(Err(Refusal::MarketFinal));
        }
        let Some(market) = self.markets.get(&key.market) else { return Needed::Funds(Minor::ZERO) };
        if let Some(repeat) = market.repeat_of(instruction) {
            return repeat.map_or_else(|refusal| Needed::Verdict(Err(refusal)), Needed::Delayed);
        }
        if let Some(held) = market.held.get(&key) {
            return match held.instruction == *instruction {
                true => Needed::More { short: Minor(held.short), attempt: held.attempt },
                false => Needed::Verdict(Err(Refusal::ReferenceReused)),
            };
        }
        if self.unmet_terms(market, instruction).or(market.broken_delay_rule(instruction)).is_some() {
            return Needed::Funds(Minor::ZERO);
        }
        if let Some(short) = market.lacks_first(instruction, 0, self.format) {
            return Needed::Funds(Minor(short));
        }
        let after = match instruction.action() {
            Action::Place(order) => market.after_placing(order, self.format),
            Action::Replace(replacement) => market.after_replacing(replacement, self.format).map(|(.., after)| after),
            Action::Batch(batch) => market.after_batch(batch, self.format, false).map_err(|refused| refused.refusal),
            Action::CashOut(call) => {
                let Err(No::Short(short)) = self.try_cash_out(call, self.with(market, key.account, 0)) else {
                    return Needed::Funds(Minor::ZERO);
                };
                Ok(market.margin(key.account) + short)
            }
        };
        Needed::Funds(Minor(
            after.map_or(0, |after| (market.margin_for(key.account, after) - market.margin(key.account)).max(0)),
        ))
    }

    pub(super) fn execute(&mut self, instruction: &Instruction, admission: &Admission) -> Result<Verdict, Refusal> {
        if instruction.market().cell() != Some(self.id.0) {
            return Err(Refusal::UnknownMarket);
        }
        if let Some(outcome) = self.known(instruction) {
            // A caller with another content is refused, and nobody else is told; nor is anybody of nothing.
            if self.verdicts.get(&instruction.key()).is_some_and(|(first, _)| first.as_ref() == Some(instruction)) {
                self.told.push(Told::Decided(instruction.key(), outcome.clone()));
            }
            return outcome.map(Verdict::Accepted);
        }
        if let Some(repeat) = self.markets.get(&instruction.market()).and_then(|market| market.repeat_of(instruction)) {
            return repeat.map(Verdict::Delayed);
        }
        if let Some(held) = self.held(instruction) {
            if held.instruction != *instruction {
                return Err(Refusal::ReferenceReused);
            }
            return Ok(Verdict::Pending { short: Minor(held.short), attempt: held.attempt });
        }
        let outcome = match self.attempt(instruction, admission, 0) {
            Err(No::Short(short)) => return Ok(Verdict::NeedsFunds(Minor(short))),
            Err(No::Refused(refusal)) => Err(refusal),
            Ok(Err(due)) => return Ok(Verdict::Delayed(due)),
            Ok(Ok(view)) => Ok(view),
        };
        self.decide(instruction, outcome.clone());
        outcome.map(Verdict::Accepted)
    }

    /// What the orders of a call release goes back after the last of them.
    pub fn arrive_with_others(&mut self, funded: &Funded, later: usize) {
        self.released.get_or_insert(((funded.instruction.market(), funded.instruction.account()), 0));
        self.arrive(funded, None);
        self.report_paid_debts();
        if let Some(((market, account), released @ 1..)) = self.released.take_if(|_| later == 0) {
            self.credit(market, account, released, CreditKind::Release, released);
        }
    }

    pub(super) fn arrive(&mut self, funded: &Funded, means: Option<i64>) {
        let Funded { instruction, admission, attempt, amount, refusal, discount_bp } = funded;
        let (account, market, key) = (instruction.account(), instruction.market(), instruction.key());
        if amount.is_positive()
            && let Ok(market) = self.market(market)
        {
            market.entered.insert(account);
        }
        if let Some(outcome) = self.known(instruction) {
            self.give_back(market, account, amount.0);
            return self.told.push(Told::Decided(key, outcome));
        }
        if let Some(repeat) = self.markets.get(&market).and_then(|market| market.repeat_of(instruction)) {
            self.give_back(market, account, amount.0);
            let told = repeat
                .map_or_else(|refusal| Told::Decided(key.clone(), Err(refusal)), |due| Told::Delayed(key.clone(), due));
            return self.told.push(told);
        }
        let mut money = amount.0;
        if let Some(held) = self.held(instruction).cloned() {
            if held.instruction != *instruction {
                self.give_back(market, account, amount.0);
                return self.told.push(Told::Decided(key, Err(Refusal::ReferenceReused)));
            }
            if *attempt <= held.attempt {
                self.give_back(market, account, amount.0);
                return self.told.push(Told::Pending(key, Minor(held.short), held.attempt));
            }
            self.release(&key);
            money += held.held;
        }
        // The wallet may have been asked for too much at first.
        let again = *attempt == 1
            && self.format >= ASKS_FOR_LESS
            && matches!(refusal, Some(Refusal::InsufficientFunds | Refusal::AccountCap));
        let mut refusal = if again { &None } else { refusal };
        let mut tried = self.attempt(instruction, admission, money);
        if let (Err(No::Short(short)), Some((_, released))) = (&tried, self.released)
            && released >= *short
        {
            let short = *short;
            if let Ok(taken) = self.attempt(instruction, admission, money + short) {
                self.released = self.released.map(|(of, released)| (of, released - short));
                tried = Ok(taken);
            }
        }
        // The account has enough, though not in its wallet: all goes back, and all is asked for again.
        if let Err(No::Short(short)) = tried
            && means.is_some_and(|means| self.markets[&market].margin(account) + money + short <= means)
            && *attempt < LAST_UNPAID
            && self.markets[&market].held.len() < CROWD
        {
            self.give_back(market, account, money);
            (tried, refusal, money) = (Err(No::Short(short + money)), &None, 0);
        }
        let last = if self.format >= FUNDED_UNTIL_IT_FITS { 255 } else { 3 };
        if let (Ok(_), Ok(market)) = (&tried, self.market(market)) {
            market.stake_mut(account).discount = *discount_bp;
        }
        let outcome = match tried {
            Ok(Err(_)) => return,
            Ok(Ok(view)) => Ok(view),
            Err(No::Refused(refusal)) => Err(refusal),
            Err(No::Short(_)) if refusal.is_some() => Err(refusal.unwrap_or(Refusal::InsufficientFunds)),
            Err(No::Short(_)) if *attempt >= last => Err(Refusal::InsufficientFunds),
            Err(No::Short(short)) => {
                let latest = self.stamp.saturating_add(MAX_PENDING_MS);
                let expires = admission.good_until.min(latest).saturating_add(1);
                self.told.push(Told::Pending(key.clone(), Minor(short), *attempt));
                let held = Held {
                    instruction: instruction.clone(),
                    admission: *admission,
                    attempt: *attempt,
                    held: money,
                    short,
                    expires,
                };
                self.due.insert((expires, Due::Held(key.clone())));
                if let Ok(market) = self.market(market) {
                    market.held.insert(key, held);
                }
                return;
            }
        };
        if outcome.is_err() {
            self.give_back(market, account, money);
        }
        self.decide(instruction, outcome);
    }

    /// The order, or the end of its firm delay.
    pub(super) fn attempt(
        &mut self,
        instruction: &Instruction,
        admission: &Admission,
        money: i64,
    ) -> Result<Result<OrderView, Stamp>, No> {
        let (account, id, stamp) = (instruction.account(), instruction.market(), self.stamp);
        let market = self.markets.get(&id).ok_or(No::Refused(Refusal::UnknownMarket))?;
        let refusal = if stamp > admission.good_until {
            Some(Refusal::Expired)
        } else if admission.cancel_epoch < self.cancels(market, account) {
            Some(Refusal::Cancelled)
        } else if market.status == MarketStatus::Closed {
            Some(Refusal::MarketClosed)
        } else if admission.epoch != market.epoch {
            Some(Refusal::MarketChanged)
        } else {
            self.unmet_terms(market, instruction).or(market.broken_delay_rule(instruction))
        };
        if let Some(refusal) = refusal {
            return Err(No::Refused(refusal));
        }
        if let Some(short) = market.lacks_first(instruction, money, self.format) {
            return Err(No::Short(short));
        }
        let with = self.with(market, account, money);
        if market.is_firm() {
            return self.begin_delay(instruction, *admission, with).map(Err);
        }
        self.carry_out(instruction, with, None).map(Ok)
    }

    pub(super) fn with(&self, market: &Market, account: AccountId, money: i64) -> With {
        let others = match market.definition.event_cap {
            None => vec![],
            Some(_) => self.events.get(&market.definition.event).cloned().unwrap_or_default(),
        };
        let others =
            others.into_iter().filter(|other| *other != market.id).filter_map(|other| self.markets.get(&other));
        let elsewhere = others.map(|other| other.exposure(account)).sum();
        With {
            stamp: self.stamp,
            id: OrderId::new(self.id.0, self.placed + 1),
            money,
            elsewhere,
            stays_post_only: self.format >= STAYS_POST_ONLY,
            format: self.format,
        }
    }

    /// Returns the instruction's first order, and stores the verdicts of any others. `moved` is the size that a replacement
    /// has taken off the book before a firm delay.
    pub(super) fn carry_out(
        &mut self,
        instruction: &Instruction,
        with: With,
        moved: Option<i64>,
    ) -> Result<OrderView, No> {
        let (key, mut culprit) = (instruction.key(), None);
        let mut hedged = None;
        if let Action::CashOut(call) = instruction.action() {
            let (after, answer) = self.try_cash_out(call, with)?;
            self.cash_outs.insert(key.clone(), answer);
            hedged = Some(after);
        }
        let market = self.market(key.market).map_err(No::Refused)?;
        let (fills, orders) = (market.fills.len(), market.orders.len());
        let done = match instruction.action() {
            Action::Place(order) => market.place(order, with),
            Action::Replace(replacement) => match moved {
                Some(size) => market.place_moved(replacement, key.index, size, with),
                None => market.replace(replacement, key.index, with),
            },
            Action::Batch(batch) => market.place_batch(batch, with, &mut culprit),
            Action::CashOut(_) => {
                *market = hedged.expect("it was tried above");
                Ok(())
            }
        };
        if let Err(no) = done {
            self.culprits.extend(culprit.map(|index| (key, index)));
            return Err(no);
        }
        let mut views: Vec<OrderView> = market.orders[orders..].iter().map(|order| market.view(order)).collect();
        let mut fills = market.fills[fills..].to_vec();
        fills.sort_by_key(|fill| market.live.iter().position(|runner| *runner == fill.runner));
        let makers = fills.iter().flat_map(|fill| market.parties(fill)).map(|(account, _)| account);
        let touched = each_once(makers.chain([key.account]));
        let moves = market.released(&touched);
        self.placed += views.len() as u64;
        for Fill { runner, price, stake, .. } in fills {
            self.told.push(Told::Trade(key.market, Trade { runner, price, size: Minor(stake) }));
        }
        self.moved(key.market, &moves, CreditKind::Release, CollectKind::NonRunner);
        for view in views.drain(1..) {
            let key = OrderKey { index: view.index, ..key.clone() };
            self.note(&key);
            self.verdicts.insert(key, (Some(instruction.clone()), Ok(view)));
        }
        Ok(views.remove(0))
    }

    pub(super) fn decide(&mut self, instruction: &Instruction, outcome: Outcome) {
        self.verdicts.insert(instruction.key(), (Some(instruction.clone()), outcome.clone()));
        self.note(&instruction.key());
        self.told.push(Told::Decided(instruction.key(), outcome));
    }

    /// Takes what is held out of its market.
    pub(super) fn release(&mut self, key: &OrderKey) -> Option<Held> {
        let held = self.market(key.market).ok()?.held.remove(key)?;
        self.due.remove(&(held.expires, Due::Held(key.clone())));
        Some(held)
    }

    pub(super) fn end_held(&mut self, key: &OrderKey, refusal: Refusal) -> Option<Held> {
        let held = self.release(key)?;
        self.give_back(key.market, key.account, held.held);
        self.decide(&held.instruction, Err(refusal));
        Some(held)
    }

    pub(super) fn set_persistence(
        &mut self,
        account: AccountId,
        id: MarketId,
        order: OrderId,
        persistence: Persistence,
    ) -> Result<Verdict, Refusal> {
        let market = self.market(id)?;
        if market.status == MarketStatus::Closed {
            return Err(Refusal::MarketClosed);
        }
        let at = market.own_open(account, order)?;
        market.allows(persistence)?;
        let (runner, side, size, price, _) = market.orders[at].unmatched();
        let after = market.exposure_with(account, &[(runner, side, size, price, persistence)], Some(at));
        let is_on_close = [market.orders[at].persistence, persistence].contains(&Persistence::MarketOnClose);
        if is_on_close && market.margin_for(account, after) > market.margin(account) {
            return Err(Refusal::PersistenceNotAllowed);
        }
        market.orders[at].persistence = persistence;
        let (view, moves) = (market.view(&market.orders[at]), market.released(&[account]));
        self.moved(id, &moves, CreditKind::Release, CollectKind::NonRunner);
        Ok(Verdict::Order(view))
    }

    // -- cancels --

    pub(super) fn cancel(
        &mut self,
        account: AccountId,
        id: MarketId,
        which: &WhichOrder,
        reduction: Option<i64>,
        in_funding: bool,
    ) -> Result<Verdict, Refusal> {
        self.market(id)?;
        let order = match which {
            WhichOrder::Id(order) => *order,
            WhichOrder::Reference(reference, index) => {
                let key = OrderKey { account, market: id, reference: reference.clone(), index: *index };
                match self.verdicts.get(&key) {
                    Some((_, outcome)) => outcome.as_ref().map_err(|_| Refusal::OrderDone)?.order,
                    None => return self.cancel_in_funding(&key, reduction, in_funding),
                }
            }
        };
        let format = self.format;
        let market = self.market(id)?;
        let cancelled = market.reduce(account, order, reduction, format)?;
        let moves = market.released(&[account]);
        let released = moves.credits.iter().map(|(_, amount, _)| *amount).sum();
        self.moved(id, &moves, CreditKind::Release, CollectKind::NonRunner);
        Ok(Verdict::Cancelled { order: Some(order), cancelled: Minor(cancelled), released: Minor(released) })
    }

    pub(super) fn cancel_in_funding(
        &mut self,
        key: &OrderKey,
        reduction: Option<i64>,
        in_funding: bool,
    ) -> Result<Verdict, Refusal> {
        if self.forgotten(key.market) {
            return Err(Refusal::MarketFinal);
        }
        if reduction.is_some() {
            return Err(Refusal::InvalidReduction);
        }
        if self.market(key.market)?.cancel_later(key) {
            return Ok(Verdict::Cancelled { order: None, cancelled: Minor::ZERO, released: Minor::ZERO });
        }
        if let Some(held) = self.end_held(key, Refusal::Cancelled) {
            let cancelled = match held.instruction.action() {
                Action::Place(order) => order.size,
                Action::Replace(_) | Action::CashOut(_) => Minor::ZERO,
                Action::Batch(batch) => batch.orders[0].order.size,
            };
            return Ok(Verdict::Cancelled { order: None, cancelled, released: Minor(held.held) });
        }
        if !in_funding {
            return Err(Refusal::UnknownOrder);
        }
        self.verdicts.insert(key.clone(), (None, Err(Refusal::Cancelled)));
        self.note(key);
        self.told.push(Told::Decided(key.clone(), Err(Refusal::Cancelled)));
        Ok(Verdict::Cancelled { order: None, cancelled: Minor::ZERO, released: Minor::ZERO })
    }

    pub(super) fn cancel_all(&mut self, account: AccountId, id: MarketId) -> Result<Verdict, Refusal> {
        let market = self.market(id)?;
        let orders = market.cancel_all(account);
        let moves = if orders.is_empty() { Moves::default() } else { market.released(&[account]) };
        *market.cancel_epochs.entry(account).or_default() += 1;
        let waiting: Vec<OrderKey> = market.held.keys().filter(|key| key.account == account).cloned().collect();
        let mut released: i64 = moves.credits.iter().map(|(_, amount, _)| *amount).sum();
        self.moved(id, &moves, CreditKind::Release, CollectKind::NonRunner);
        for key in waiting {
            released += self.end_held(&key, Refusal::Cancelled).map_or(0, |held| held.held);
        }
        let orders = orders.into_iter().map(|(order, amount)| (order, Minor(amount))).collect();
        Ok(Verdict::CancelledAll { orders, released: Minor(released) })
    }

    /// How often an order of the account in this market was cancelled with all others.
    pub fn cancels(&self, market: &Market, account: AccountId) -> u64 {
        let of = |cancels: &BTreeMap<AccountId, u64>| cancels.get(&account).copied().unwrap_or_default();
        of(&market.cancel_epochs) + of(&self.cancels)
    }

    fn cancel_taken_in(&mut self, account: AccountId) {
        if self.format >= CANCELS_EVERYWHERE {
            *self.cancels.entry(account).or_default() += 1;
        }
    }

    pub(super) fn cancel_everywhere(&mut self, account: AccountId) {
        self.cancel_taken_in(account);
        if self.format >= CANCELS_EVERYWHERE {
            let others = self.cells.all().filter(|cell| *cell != self.id);
            self.sent.extend(others.map(|cell| (cell, Sent::CancelTakenIn(account))));
        }
        let entered: Vec<MarketId> =
            self.wallets.get(&account).map(|wallet| wallet.markets.keys().copied().collect()).unwrap_or_default();
        for market in entered {
            match market.cell().filter(|cell| *cell < self.cells.count()) {
                Some(to) if to == self.id.0 => {
                    let _ = self.cancel_all(account, market);
                }
                Some(to) => self.sent.push((CellId(to), Sent::CancelAll(account, market))),
                None => {}
            }
        }
    }
}
