//! I4: a reference has one effect and one answer, across all retries and nodes (architecture, section 2, step 8;
//! exchange rules, section 5).
//!
//! The oracle stores each first answer with its request's content. An entry's effects are ordered, so each is checked
//! against the state just before it. A final market may have dropped its verdicts, and must then report that.

use std::collections::BTreeSet;

use stakehold_actors::domain::{
    command::{Command, Effect, Verdict},
    corrections::Fix,
    ordering::{
        cash_out::HEDGES_MAX,
        instruction::{Instruction, OrderKey},
    },
    past::format::FUNDED_UNTIL_IT_FITS,
    types::{AccountId, MarketId, OrderId, OrderView, Reference, Refusal},
};
use stakehold_raft::{
    CellId, Cells,
    ids::kind,
    replica::{Item, Outcome},
};

use super::{
    Tally, Violation, ensure,
    facts::{Facts, as_asked},
};
use crate::{
    books::Books,
    table::{Set, Table},
};

/// Fundings after which a short instruction is not held but refused.
fn max_attempts(format: u16) -> u8 {
    if format >= FUNDED_UNTIL_IT_FITS { 255 } else { 3 }
}

#[derive(Debug)]
pub struct Answers {
    cells: Cells,
    /// The first verdict of each instruction, and of which content; 0 where that is not known yet.
    verdicts: Table<OrderKey, (u64, Result<OrderView, Refusal>)>,
    orders: Table<OrderId, OrderKey>,
    /// Instructions that were held once.
    held: Set<OrderKey>,
    /// Batches that were refused because the key of a further order was in use.
    overlapping: Set<OrderKey>,
    /// Markets that are sealed or final: they may have forgotten what they answered, and take nothing more.
    finals: BTreeSet<MarketId>,
    /// The first answer of each other call, with the call. Operators' references belong to a cell.
    calls: Table<(CellId, Option<AccountId>, Reference), (Command, Verdict)>,
    /// The references of proposals, whose answer changes with the decision, and whether each has taken effect.
    proposed: Table<(CellId, Option<AccountId>, Reference), bool>,
}

/// Whose reference a call carries, if it is not an instruction.
fn reference(command: &Command) -> Option<(Option<AccountId>, &Reference)> {
    match command {
        Command::Deposit { account, reference, .. }
        | Command::Withdraw { account, reference, .. }
        | Command::SetCap { account, reference, .. }
        | Command::SetDiscount { account, reference, .. } => Some((Some(*account), reference)),
        Command::CreateMarket { reference, .. }
        | Command::CreateMarketWith { reference, .. }
        | Command::CreateFirmMarket { reference, .. }
        | Command::RemoveRunner { reference, .. }
        | Command::PutEvent { reference, .. }
        | Command::UpdateMarket { reference, .. }
        | Command::Settle { reference, .. }
        | Command::Resettle { reference, .. } => Some((None, reference)),
        Command::Correct(correction) => Some((None, &correction.reference)),
        Command::Resting { command, .. } => reference(command),
        _ => None,
    }
}

/// The orders of the batch or cash-out with this content. A refused cash-out may have wanted any number.
fn order_count(facts: &Facts<'_>, content: u64, outcome: &Result<OrderView, Refusal>) -> usize {
    let has_several =
        |instruction: &Instruction| matches!(instruction, Instruction::Batch(_) | Instruction::CashOut(_));
    match (
        facts.all_instructions().find(|instruction| has_several(instruction) && instruction.content() == content),
        outcome,
    ) {
        (Some(Instruction::Batch(batch)), _) => batch.orders.len(),
        (Some(_), Ok(first)) => {
            let record = facts.cash_outs.iter().find(|record| record.orders[0] == first.order);
            record.map_or(0, |record| record.orders.len())
        }
        (Some(_), Err(_)) => HEDGES_MAX,
        (None, _) => 0,
    }
}

impl Answers {
    pub fn new(cells: Cells) -> Self {
        Self {
            cells,
            verdicts: Table::default(),
            orders: Table::default(),
            held: Set::default(),
            overlapping: Set::default(),
            finals: BTreeSet::new(),
            calls: Table::default(),
            proposed: Table::default(),
        }
    }

    pub fn entry(&mut self, books: &Books, facts: &mut Facts<'_>, counts: &mut Tally) -> Result<(), Violation> {
        let entry = facts.entry;
        ensure!(entry.items.len() == entry.outcomes.len(), "I4", "{} did not answer each item once", entry.cell);
        let finalised = entry.items.iter().zip(entry.outcomes).filter_map(|(item, outcome)| match (item, outcome) {
            (Item::Command(Command::Finalise { market }), Outcome::Verdict(Verdict::Done)) => Some(*market),
            _ => None,
        });
        self.finals.extend(finalised);
        // The reference exchange checks when a market is sealed, and the answers that it has filed.
        for (instruction, _) in (0..entry.items.len()).flat_map(|item| facts.instructions(item)) {
            if books.cell(entry.cell).markets().is_sealed(instruction.market()) {
                self.finals.insert(instruction.market());
                *counts.entry("sealed").or_default() += 1;
            }
        }
        if !facts.cash_outs.is_empty() {
            *counts.entry("cashed out").or_default() += facts.cash_outs.len() as u64;
        }
        let new = self.undecided(facts);
        for effect in entry.effects {
            match effect {
                Effect::OrderDecided { key, content, outcome } => {
                    let further = (1..order_count(facts, *content, outcome) as u16)
                        .map(|index| OrderKey { index, ..key.clone() });
                    let is_used = |key| self.verdicts.contains_key(&key) || self.held.contains(&key);
                    if *outcome == Err(Refusal::ReferenceReused) && further.clone().any(is_used) {
                        self.overlapping.insert(key.clone());
                    }
                    let first = self.decided(key, *content, outcome, counts)?;
                    if first && outcome.is_ok() {
                        facts.accepted.push((key.clone(), *content));
                        if facts.undelayed.iter().any(|delayed| delayed.instruction.key() == *key) {
                            *counts.entry("accepted after a firm delay").or_default() += 1;
                        }
                        for key in further {
                            self.batched(&key, *content, entry.effects, counts)?;
                        }
                    }
                }
                Effect::OrderDelayed { key, content, .. } => {
                    ensure!(!self.verdicts.contains_key(key), "I4", "{key:?} has its verdict and is delayed");
                    *counts.entry("in a firm delay").or_default() += 1;
                    // It keeps the keys of all orders that it may place.
                    let count = order_count(facts, *content, &Err(Refusal::Busy)).max(1);
                    self.held.extend((key.index..=u16::MAX).take(count).map(|index| OrderKey { index, ..key.clone() }));
                }
                Effect::OrderPending { key, attempt, .. } => {
                    ensure!(!self.verdicts.contains_key(key), "I4", "{key:?} has its verdict and is held");
                    ensure!(
                        (1..max_attempts(books.cell(entry.cell).format())).contains(attempt),
                        "I4",
                        "{key:?} is held after its funding number {attempt}"
                    );
                    *counts.entry("pending").or_default() += 1;
                    if !self.held.contains(key) {
                        self.held.insert(key.clone());
                    }
                }
                _ => {}
            }
        }
        for (number, (item, outcome)) in entry.items.iter().zip(entry.outcomes).enumerate() {
            let approved = facts.approved.iter().find(|(item, _)| *item == number);
            if let Some((account, name)) = approved.and_then(|(_, approval)| reference(&approval.command)) {
                self.proposed.insert((entry.cell, account, name.clone()), true);
            }
            match (item, outcome) {
                (Item::Command(command), Outcome::Verdict(verdict)) => {
                    facts.first[number] = self.answered(entry.cell, command, verdict, &new, counts)?;
                }
                (Item::Deliver(_), Outcome::Receipt(_)) | (Item::Tick, Outcome::Ticked) => {}
                (item, outcome) => {
                    return Err(Violation::new("I4", format!("the answer to {item:?} is {outcome:?}")));
                }
            }
        }
        Ok(())
    }

    /// The instructions to be executed that have no verdict before this entry.
    fn undecided(&self, facts: &Facts<'_>) -> BTreeSet<OrderKey> {
        let executed = facts.entry.items.iter().filter_map(|item| match item {
            Item::Command(Command::Execute { instruction, .. }) => Some(instruction.key()),
            _ => None,
        });
        executed.filter(|key| !self.verdicts.contains_key(key)).collect()
    }

    /// A further order of an accepted batch is placed by the same entry, under an unused key.
    fn batched(
        &mut self,
        key: &OrderKey,
        content: u64,
        effects: &[Effect],
        counts: &mut Tally,
    ) -> Result<(), Violation> {
        let wanted = (key.account, key.market, &key.reference, key.index);
        let placed = effects.iter().find_map(|effect| match effect {
            Effect::Order { account, order } if (*account, order.market, &order.reference, order.index) == wanted => {
                Some(order)
            }
            _ => None,
        });
        let order = placed.ok_or_else(|| Violation::new("I4", format!("a batch is accepted without {key:?}")))?;
        ensure!(self.decided(key, content, &Ok(order.clone()), counts)?, "I4", "{key:?} is placed twice");
        *counts.entry("batched").or_default() += 1;
        Ok(())
    }

    /// Whether this is the first verdict.
    fn decided(
        &mut self,
        key: &OrderKey,
        content: u64,
        outcome: &Result<OrderView, Refusal>,
        counts: &mut Tally,
    ) -> Result<bool, Violation> {
        let mut count = |what| *counts.entry(what).or_default() += 1;
        if *outcome == Err(Refusal::MarketFinal) {
            count("forgotten");
            ensure!(self.finals.contains(&key.market), "I4", "{key:?} is forgotten in a market that is not final");
            return Ok(false);
        }
        if let Some((first, answer)) = self.verdicts.get_mut(key) {
            if *first == 0 {
                *first = content;
            }
            if *first == content {
                count("repeated");
                ensure!(outcome == answer, "I4", "{key:?} was answered {answer:?} and is now answered {outcome:?}");
            } else {
                count("reused");
                ensure!(
                    *outcome == Err(Refusal::ReferenceReused),
                    "I4",
                    "{key:?} came again with another content, and the answer is {outcome:?}"
                );
            }
            return Ok(false);
        }
        match outcome {
            // Another content is held under the reference: that is not a verdict.
            Err(Refusal::ReferenceReused) => {
                let is_used = self.held.contains(key) || self.overlapping.contains(key);
                ensure!(is_used, "I4", "{key:?} is refused as another's, and is the first");
                count("reused");
                return Ok(false);
            }
            Err(refusal) => count(name(*refusal)),
            Ok(view) => {
                count("accepted");
                if view.matched.is_positive() {
                    count("matched");
                }
                if self.held.contains(key) {
                    count("accepted after pending");
                }
                ensure!(
                    (view.market, &view.reference, view.index) == (key.market, &key.reference, key.index),
                    "I4",
                    "{key:?} is answered with another's order: {view:?}"
                );
                let before = self.orders.insert(view.order, key.clone());
                ensure!(before.is_none(), "I4", "{key:?} is order {}, and so is {before:?}", view.order);
            }
        }
        self.verdicts.insert(key.clone(), (content, outcome.clone()));
        Ok(true)
    }

    /// Whether this is the first answer to a call with a reference.
    fn answered(
        &mut self,
        cell: CellId,
        command: &Command,
        verdict: &Verdict,
        new: &BTreeSet<OrderKey>,
        counts: &mut Tally,
    ) -> Result<bool, Violation> {
        if let Command::Execute { instruction, .. } = command {
            let key = instruction.key();
            if key.market.cell() != Some(cell.0) {
                let refused = *verdict == Verdict::Refused(Refusal::UnknownMarket);
                ensure!(refused, "I4", "{cell} does not have the market of {key:?} and says {verdict:?}");
                return Ok(false);
            }
            self.executed(&key, instruction.content(), verdict, new)?;
            return Ok(false);
        }
        // A format without these commands cannot store their references.
        let is_late = match command {
            Command::PutEvent { .. } | Command::UpdateMarket { .. } | Command::CreateFirmMarket { .. } => true,
            Command::Correct(correction) => matches!(correction.fix, Fix::VoidSpan { .. }),
            _ => false,
        };
        if is_late && *verdict == Verdict::Refused(Refusal::WrongState) {
            return Ok(false);
        }
        let Some((account, reference)) = reference(command) else { return Ok(false) };
        if account.is_some_and(|account| self.cells.cell_of(kind::ACCOUNT, account.0) != cell) {
            let refused = *verdict == Verdict::Refused(Refusal::UnknownAccount);
            ensure!(refused, "I4", "{cell} does not have the wallet of {command:?} and says {verdict:?}");
            return Ok(false);
        }
        let key = (cell, account, reference.clone());
        if matches!(verdict, Verdict::ApprovalRequired(_)) {
            self.proposed.entry(key.clone()).or_default();
        }
        if let Some(is_done) = self.proposed.get_mut(&key) {
            return Ok(matches!(verdict, Verdict::Done | Verdict::Wallet(_)) && !std::mem::replace(is_done, true));
        }
        let reused = Verdict::Refused(Refusal::ReferenceReused);
        let Some((first, answer)) = self.calls.get(&key) else {
            ensure!(*verdict != reused, "I4", "{command:?} is refused as another's, and is the first");
            // A held withdrawal leaves its reference unused.
            if *verdict != Verdict::Refused(Refusal::WithdrawalHeld) {
                self.calls.insert(key, (command.clone(), verdict.clone()));
            }
            return Ok(true);
        };
        if as_asked(first) == as_asked(command) {
            *counts.entry("repeated").or_default() += 1;
            ensure!(verdict == answer, "I4", "{command:?} was answered {answer:?} and is now answered {verdict:?}");
        } else {
            *counts.entry("reused").or_default() += 1;
            ensure!(
                *verdict == reused,
                "I4",
                "{command:?} uses the reference of {first:?} and is answered {verdict:?}"
            );
        }
        Ok(false)
    }

    /// What is known after the entry is what was known when the item was answered, but for verdicts
    /// that came later in the entry.
    fn executed(
        &self,
        key: &OrderKey,
        content: u64,
        verdict: &Verdict,
        new: &BTreeSet<OrderKey>,
    ) -> Result<(), Violation> {
        let known = self.verdicts.get(key);
        let right = match verdict {
            Verdict::NeedsFunds(_) | Verdict::Pending { .. } | Verdict::Delayed(_) => new.contains(key),
            Verdict::Refused(Refusal::MarketFinal) => self.finals.contains(&key.market),
            Verdict::Refused(Refusal::ReferenceReused) => known.is_none_or(|(first, _)| *first != content),
            Verdict::Refused(refusal) => known == Some(&(content, Err(*refusal))),
            Verdict::Accepted(view) => {
                known.is_some_and(|(first, answer)| *first == content && answer.as_ref() == Ok(view))
            }
            _ => false,
        };
        ensure!(right, "I4", "{key:?} with content {content} is answered {verdict:?}; known is {known:?}");
        Ok(())
    }

    /// Accepted orders are there once, and there is no order that was not accepted.
    pub fn at_rest(&self, books: &Books) -> Result<(), Violation> {
        let mut found = BTreeSet::new();
        for cell in books.cells.all().map(|id| books.cell(id)) {
            for market in cell.market_ids() {
                let accounts: Vec<AccountId> = cell.market(market).into_iter().flat_map(|m| m.accounts()).collect();
                for account in accounts {
                    for order in cell.orders_of(account, Some(market)) {
                        let key = OrderKey { account, market, reference: order.reference, index: order.index };
                        let answer = self.verdicts.get(&key).and_then(|(_, outcome)| outcome.as_ref().ok());
                        ensure!(
                            answer.is_some_and(|view| view.order == order.order),
                            "I4",
                            "order {} of {key:?} is there; the answer is {answer:?}",
                            order.order
                        );
                        ensure!(found.insert(key.clone()), "I4", "there are two orders of {key:?}");
                    }
                }
            }
        }
        for (order, key) in &self.orders {
            let market = key.market.cell().and_then(|cell| books.cell(CellId(cell)).market(key.market));
            let gone = market.is_some_and(|market| !market.finalised()) && !found.contains(key);
            ensure!(!gone, "I4", "order {order} of {key:?} was accepted and is gone");
        }
        Ok(())
    }
}

/// How a refusal is counted.
fn name(refusal: Refusal) -> &'static str {
    macro_rules! names {
        ($($variant:ident)*) => {
            match refusal { $(Refusal::$variant => stringify!($variant),)* }
        };
    }
    names!(UnknownAccount UnknownMarket UnknownOrder MarketNotOpen MarketSuspended MarketClosed MarketChanged
        InvalidRunner RunnerRemoved InvalidOdds InvalidSize InvalidMinFill InvalidProfitRatio WouldMatch NotFilled
        Conflict AccountCap MarketCap EventCap InsufficientFunds Cancelled Expired Busy InvalidResult
        InvalidReduction InvalidAmount InvalidDefinition AccountExists ReferenceReused WrongState OrderDone
        InvalidFactor MarketFinal RemovalNotAllowed UnknownEvent InPlayNotAllowed PersistenceNotAllowed
        StartingPriceNotAvailable StartingPriceBinding Reconciling NotReconciled
        UnknownPayment NoProvider TooManyPayments PaymentDecided NotClaimant
        FillOrKillNotAllowed CashOutPending FinishingOrderRequired
        MarketDecided NoStartTime MatchBegun ScoreConflict NotAMatch OtherTeams EventTooLarge NotVerified
        NothingToCorrect CorrectionTooLarge CorrectionUnpaid RelatedMarketChanged ResultPending NamedByRule
        MatchMoved HasOrders
        AccountBlocked AccountClosed WithdrawalHeld ApprovalRejected UnknownApproval ApprovalDecided OwnProposal
        TooManyApprovals UnknownStaff StaffExists TooManyStaff TooFewAdmins ApprovalPending
        DepositLimit StakeLimit LossLimit Excluded CoolingOff NoPendingIncrease ExclusionRunning NotExcluded
        NothingToCashOut ValueTooLow ExposureWouldRise CashOutTooLarge
        UnknownCase TooManyCases
        NotOffered PriceChanged EachWayNotOffered RelatedLegs LiabilityLimit ReturnLimit StakeTooSmall
        TooManyTickets UnknownTicket NoOddsFeed InvalidPlaceMarket)
}
