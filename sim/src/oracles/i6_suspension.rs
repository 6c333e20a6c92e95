//! I6: an order admitted before a suspension or an in-play turn is never accepted after it. No order is accepted while
//! its market is suspended, past its deadline or after a later cancel-all. There is one payout per market, account and
//! settlement version (architecture, section 2, steps 1 and 4; exchange rules, section 6).
//!
//! The oracle follows a market item by item, so each order in a batch is checked against the state that it met. It
//! trusts a command's account of when it was admitted; at the cluster level, `i6_calls` verifies that.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::domain::{
    command::{Command, Effect, Message, Verdict},
    ledger::{Account, Posting},
    ordering::{delay::LATENESS_MS_MAX, instruction::Admission, starting_price::Reconciliation},
    past::format,
    types::{AccountId, MarketDefinition, MarketId, MarketResult, MarketStatus, Minor, RunnerId},
};
use stakehold_raft::{
    CellId,
    machine::Stamp,
    replica::{Item, Outcome},
};

use super::{
    Violation, ensure,
    facts::{Delayed, Facts},
};
use crate::books::Books;

#[derive(Debug, Default)]
pub struct Times {
    /// Each cell's time: it never goes back, whoever leads it.
    stamps: BTreeMap<CellId, Stamp>,
    lives: BTreeMap<MarketId, Life>,
    formats: BTreeMap<CellId, u16>,
    /// How often everything of an account was cancelled in all markets of a cell.
    cancels: BTreeMap<(CellId, AccountId), u64>,
    closed: BTreeSet<MarketId>,
    settled: BTreeSet<(MarketId, u32)>,
    /// Who was paid by the settlement after the last one that is finished.
    paid: BTreeSet<(MarketId, AccountId)>,
}

#[derive(Debug)]
struct Life {
    status: MarketStatus,
    in_play: bool,
    epoch: u64,
    /// When it suspends itself, unless that has been.
    start: Option<Stamp>,
    cancel_epochs: BTreeMap<AccountId, u64>,
    /// `None` without a starting price.
    auctions: Option<Reconciliation>,
    /// The status in which it turns in-play when its auctions end.
    turns: Option<MarketStatus>,
    definition: MarketDefinition,
    removed: Vec<RunnerId>,
}

impl Life {
    fn enter(&mut self, status: MarketStatus) {
        self.turns = self.turns.map(|_| status);
        if self.status != status {
            self.status = status;
            self.epoch += 1;
        }
    }

    fn reconcile(&mut self) {
        if self.auctions == Some(Reconciliation::Pending) {
            (self.auctions, self.status) = (Some(Reconciliation::Running), MarketStatus::Suspended);
            self.epoch += 1;
        }
    }

    fn end_auctions(&mut self) {
        self.auctions = Some(Reconciliation::Done);
        if let Some(status) = self.turns.take() {
            self.status = status;
            self.turn_in_play();
        }
    }

    fn turn_in_play(&mut self) {
        if self.auctions.is_some_and(|stage| stage != Reconciliation::Done) {
            self.turns.get_or_insert(self.status);
            self.reconcile();
        } else if !self.in_play {
            (self.in_play, self.epoch) = (true, self.epoch + 1);
        }
    }

    fn cancel_epoch(&self, account: AccountId) -> u64 {
        self.cancel_epochs.get(&account).copied().unwrap_or_default()
    }

    /// Why an order with this admission cannot be accepted, if it cannot, after so many cancels.
    fn obstacle(&self, stamp: Stamp, cancels: u64, admission: &Admission) -> Option<String> {
        let Self { status, epoch, .. } = self;
        if *status != MarketStatus::Open {
            Some(format!("the market is {status:?}"))
        } else if admission.epoch != *epoch {
            Some(format!("it was taken in in epoch {} and this is {epoch}", admission.epoch))
        } else if admission.cancel_epoch < cancels {
            Some(format!("cancel-all number {cancels} came after it"))
        } else if stamp > admission.good_until {
            Some(format!("its time ended at {}", admission.good_until))
        } else {
            None
        }
    }
}

impl Times {
    pub fn entry(&mut self, books: &Books, facts: &Facts<'_>) -> Result<(), Violation> {
        let entry = facts.entry;
        let before = self.stamps.insert(entry.cell, entry.stamp).unwrap_or_default();
        ensure!(before <= entry.stamp, "I6", "the time of {} goes back from {before} to {}", entry.cell, entry.stamp);
        if !entry.items.is_empty() {
            self.start(entry.stamp, facts);
        }
        // Whatever is due is done before anything else.
        for effect in entry.effects {
            if let Effect::HeartbeatExpired { account } = effect {
                self.cancel_taken_in(entry.cell, *account);
            }
            if let Effect::Redefined(state) = effect
                && state.reconciliation == Reconciliation::Done
            {
                self.lives.entry(state.view.summary.market).and_modify(Life::end_auctions);
            }
        }
        // What is known of an accepted instruction: None once an item was found that may have placed it.
        let mut obstacles: Vec<Option<String>> =
            facts.accepted.iter().map(|_| Some("nothing in the entry asks for it".into())).collect();
        // A firm delay ends before the entry's items. No cancel stops it.
        for ((key, _), obstacle) in facts.accepted.iter().zip(&mut obstacles) {
            let delayed = facts.undelayed.iter().find(|delayed| delayed.instruction.key() == *key);
            let Some((Delayed { admission, due, .. }, life)) = delayed.zip(self.lives.get(&key.market)) else {
                continue;
            };
            let admission = Admission { good_until: due + LATENESS_MS_MAX, ..*admission };
            let is_early = (entry.stamp < *due).then(|| format!("its delay ends at {due}"));
            *obstacle = is_early.or(life.obstacle(entry.stamp, 0, &admission));
        }
        // Whose instructions in which market are all ended, when the entry is done.
        let mut ended: BTreeSet<(MarketId, AccountId)> = BTreeSet::new();
        for (number, (item, outcome)) in entry.items.iter().zip(entry.outcomes).enumerate() {
            let format = self.formats.entry(entry.cell).or_default();
            *format = facts.format_by(number).max(*format);
            for (instruction, _) in facts.instructions(number) {
                ended.remove(&(instruction.market(), instruction.account()));
            }
            for ((key, content), obstacle) in facts.accepted.iter().zip(&mut obstacles) {
                let asked = facts
                    .instructions(number)
                    .filter(|(instruction, _)| instruction.key() == *key && instruction.content() == *content);
                for (_, admission) in asked {
                    let Some(life) = self.lives.get(&key.market) else { continue };
                    if obstacle.is_some() {
                        let cancels = life.cancel_epoch(key.account) + self.taken_in(entry.cell, key.account);
                        *obstacle = life.obstacle(entry.stamp, cancels, admission);
                    }
                }
            }
            if let (Item::Command(command), Outcome::Verdict(verdict)) = (item, outcome) {
                self.command(facts, number, command, verdict);
                if let (Command::CancelAll { account, market }, Verdict::CancelledAll { .. }) = (command, verdict) {
                    ended.insert((*market, *account));
                }
            }
            for taken in facts.taken_by(number) {
                match &taken.message {
                    Message::CancelAll { account, market } => {
                        self.cancel_all(*market, *account);
                        ended.insert((*market, *account));
                    }
                    Message::CancelTakenIn { account } => self.cancel_taken_in(entry.cell, *account),
                    Message::Funded(funded) | Message::Unpaid { funded, .. } => {
                        ended.remove(&(funded.instruction.market(), funded.instruction.account()));
                    }
                    _ => {}
                }
            }
        }
        for (market, account) in ended {
            let held = books.cell(entry.cell).markets().held(account, market);
            ensure!(
                held == Minor::ZERO,
                "I6",
                "everything of {account} in {market} was cancelled, and {held} is held for an instruction"
            );
        }
        for ((key, _), obstacle) in facts.accepted.iter().zip(obstacles) {
            if let Some(obstacle) = obstacle {
                return Err(Violation::new("I6", format!("{key:?} was accepted at {}: {obstacle}", entry.stamp)));
            }
        }
        self.follow_events(books, facts);
        self.compare(books, facts)?;
        self.payouts(facts)
    }

    /// Takes over the states that a call on a whole event has left, which the reference exchange checks. Such a call must be
    /// the last item of its entry, and the event must have no starting prices.
    fn follow_events(&mut self, books: &Books, facts: &Facts<'_>) {
        let (cell, stamp) = (books.cell(facts.entry.cell), facts.entry.stamp);
        let Some(Item::Command(Command::Match { call, .. })) = facts.entry.items.last() else { return };
        let rows = cell.match_view(stamp, call.event).map(|view| view.markets).unwrap_or_default();
        for market in rows.iter().filter_map(|row| cell.market(row.market)) {
            let old = self.lives.remove(&market.id());
            let life = Life {
                status: market.status(),
                in_play: market.in_play(),
                epoch: market.epoch(),
                start: market.definition().start.filter(|start| *start > stamp),
                removed: old.as_ref().map(|old| old.removed.clone()).unwrap_or_default(),
                definition: market.definition().clone(),
                cancel_epochs: old.map(|old| old.cancel_epochs).unwrap_or_default(),
                auctions: None,
                turns: None,
            };
            self.lives.insert(market.id(), life);
        }
    }

    /// A market whose start has come suspends itself before anything else of the entry.
    fn start(&mut self, stamp: Stamp, facts: &Facts<'_>) {
        for market in &facts.markets {
            if let Some(life) = self.lives.get_mut(market)
                && life.start.is_some_and(|start| start <= stamp)
            {
                life.start = None;
                if life.status == MarketStatus::Open && !life.in_play {
                    life.enter(MarketStatus::Suspended);
                }
            }
        }
    }

    /// From format 4 on a cell remembers it for all its markets.
    fn cancel_taken_in(&mut self, cell: CellId, account: AccountId) {
        if self.formats.get(&cell).is_some_and(|format| *format >= format::CANCELS_EVERYWHERE) {
            *self.cancels.entry((cell, account)).or_default() += 1;
        }
    }

    fn taken_in(&self, cell: CellId, account: AccountId) -> u64 {
        self.cancels.get(&(cell, account)).copied().unwrap_or_default()
    }

    fn cancel_all(&mut self, market: MarketId, account: AccountId) {
        if let Some(life) = self.lives.get_mut(&market) {
            *life.cancel_epochs.entry(account).or_default() += 1;
        }
    }

    fn command(&mut self, facts: &Facts<'_>, number: usize, command: &Command, verdict: &Verdict) {
        let cell = facts.entry.cell;
        match (command, verdict) {
            (Command::CancelEverywhere { account }, Verdict::Done) => self.cancel_taken_in(cell, *account),
            (
                Command::CreateMarket { definition, .. }
                | Command::CreateMarketWith { definition, .. }
                | Command::CreateFirmMarket { definition, .. },
                Verdict::MarketCreated(market),
            ) if facts.first[number] => {
                let has_sp = matches!(command, Command::CreateMarketWith { options, .. } | Command::CreateFirmMarket { options, .. }
                    if options.catalogue.flags.starting_price);
                let life = Life {
                    status: MarketStatus::Inactive,
                    in_play: false,
                    epoch: 0,
                    start: definition.start.filter(|start| *start > facts.entry.stamp),
                    cancel_epochs: BTreeMap::new(),
                    definition: (**definition).clone(),
                    removed: Vec::new(),
                    auctions: has_sp.then_some(Reconciliation::Pending),
                    turns: None,
                };
                self.lives.insert(*market, life);
            }
            (Command::CancelAll { account, market }, Verdict::CancelledAll { .. }) => {
                self.cancel_all(*market, *account)
            }
            (Command::Open { market }, Verdict::Done) => self.enter(*market, MarketStatus::Open),
            (Command::Suspend { market }, Verdict::Done) => self.enter(*market, MarketStatus::Suspended),
            (Command::TurnInPlay { market, .. }, Verdict::Done) => {
                self.lives.entry(*market).and_modify(Life::turn_in_play);
            }
            (Command::Reconcile { market }, Verdict::Done) => {
                self.lives.entry(*market).and_modify(Life::reconcile);
            }
            (Command::RemoveRunner { market, runner, .. }, Verdict::Done) if facts.first[number] => {
                if let Some(life) = self.lives.get_mut(market) {
                    if life.status == MarketStatus::Open {
                        life.status = MarketStatus::Suspended;
                    }
                    life.epoch += 1;
                    life.removed.push(*runner);
                }
                self.suspend_related(cell, *market, |_, _, shared| shared == *runner);
            }
            (Command::UpdateMarket { market, update, .. }, Verdict::Done) if facts.first[number] => {
                for runner in self.lives.get_mut(market).into_iter().flat_map(|life| &mut life.definition.runners) {
                    update
                        .runner_names
                        .iter()
                        .filter(|(id, _)| **id == runner.id)
                        .for_each(|(_, name)| runner.name.clone_from(name));
                }
                if let (Some(life), Some(start)) = (self.lives.get_mut(market), update.start) {
                    life.start = start.filter(|start| *start > facts.entry.stamp || life.start.is_some());
                    self.start(facts.entry.stamp, facts);
                }
            }
            (Command::Settle { market, result, .. }, Verdict::Done) if facts.first[number] => {
                self.enter(*market, MarketStatus::Closed);
                self.suspend_related(cell, *market, |own, other, _| match result {
                    MarketResult::FinishingOrder(_) => true,
                    MarketResult::Fractions(_) => other.winners.max(1) != own.winners.max(1),
                    MarketResult::Score(_) | MarketResult::Void => false,
                });
            }
            _ => {}
        }
    }

    /// Suspends the event's other markets that still have a runner of this one about which something is known.
    fn suspend_related(
        &mut self,
        cell: CellId,
        id: MarketId,
        is_known: impl Fn(&MarketDefinition, &MarketDefinition, RunnerId) -> bool,
    ) {
        let has_format = self.formats.get(&cell).is_some_and(|format| *format >= format::KNOWN_OUTCOMES);
        let Some(own) = self.lives.get(&id).filter(|_| has_format).map(|life| life.definition.clone()) else { return };
        for (_, life) in
            self.lives.iter_mut().filter(|(other, life)| **other != id && life.definition.event == own.event)
        {
            let mut shared = life.definition.runners.iter().filter(|runner| {
                own.runners.iter().any(|same| same.is_same(runner)) && !life.removed.contains(&runner.id)
            });
            let is_live = matches!(life.status, MarketStatus::Open | MarketStatus::Suspended);
            if is_live && shared.any(|runner| is_known(&own, &life.definition, runner.id)) {
                life.enter(MarketStatus::Suspended);
            }
        }
    }

    fn enter(&mut self, market: MarketId, status: MarketStatus) {
        if let Some(life) = self.lives.get_mut(&market) {
            life.enter(status);
        }
    }

    /// The market's own opinion of its state: what the next orders will be taken in with.
    fn compare(&mut self, books: &Books, facts: &Facts<'_>) -> Result<(), Violation> {
        let cell = books.cell(facts.entry.cell);
        for id in &facts.markets {
            let (Some(market), Some(life)) = (cell.market(*id), self.lives.get(id)) else {
                ensure!(
                    cell.market(*id).is_none() && !self.lives.contains_key(id),
                    "I6",
                    "{id} is there for one and not for the other"
                );
                continue;
            };
            let known = (market.status(), market.in_play(), market.epoch());
            let must = (life.status, life.in_play, life.epoch);
            ensure!(known == must, "I6", "{id} is {known:?} (state, in play, epoch) and must be {must:?}");
        }
        // A wallet in this cell may have cancelled everything in markets that are here too.
        let mut everywhere: BTreeMap<AccountId, u64> = BTreeMap::new();
        for account in facts.entry.effects.iter().filter_map(|effect| match effect {
            Effect::HeartbeatExpired { account } => Some(*account),
            _ => None,
        }) {
            *everywhere.entry(account).or_default() += 1;
        }
        for account in facts.entry.items.iter().filter_map(|item| match item {
            Item::Command(Command::CancelEverywhere { account }) => Some(*account),
            _ => None,
        }) {
            *everywhere.entry(account).or_default() += 1;
        }
        for (account, times) in &everywhere {
            for (id, life) in &mut self.lives {
                let Some(now) = cell.admission(*account, *id, 0) else { continue };
                let (known, here) = (life.cancel_epoch(*account), self.cancels.get(&(facts.entry.cell, *account)));
                let now = now.cancel_epoch.saturating_sub(here.copied().unwrap_or_default());
                if (known..=known + times).contains(&now) && now > 0 {
                    life.cancel_epochs.insert(*account, now);
                }
            }
        }
        for (id, account) in &facts.stakes {
            let (Some(life), Some(now)) = (self.lives.get(id), cell.admission(*account, *id, 0)) else { continue };
            let must = life.cancel_epoch(*account) + self.taken_in(facts.entry.cell, *account);
            ensure!(
                now.cancel_epoch == must,
                "I6",
                "{account} has had {must} cancel-alls in {id}; the market believes {}",
                now.cancel_epoch
            );
        }
        Ok(())
    }

    /// A settlement pays each account once, and there is one of each version.
    fn payouts(&mut self, facts: &Facts<'_>) -> Result<(), Violation> {
        // The postings of a settlement's last step come right after it is told.
        let mut last = None;
        for effect in facts.entry.effects {
            match effect {
                Effect::Market(delta) if delta.status == MarketStatus::Closed => {
                    self.closed.insert(delta.market);
                }
                Effect::Settled { market, version } => {
                    ensure!(self.settled.insert((*market, *version)), "I6", "{market} was settled twice as {version}");
                    let before = *version == 1 || self.settled.contains(&(*market, *version - 1));
                    ensure!(before, "I6", "{market} was settled as {version} and not as the one before");
                    self.finish(last.replace(*market));
                    continue;
                }
                Effect::Posted(postings) => {
                    // What is released before a market closes is no payout; nothing is after.
                    let paid: BTreeSet<_> = postings.iter().filter_map(payout).collect();
                    for (market, account) in paid.into_iter().filter(|(market, _)| self.closed.contains(market)) {
                        let once = self.paid.insert((market, account));
                        ensure!(once, "I6", "{market} paid {account} twice in one settlement");
                    }
                }
                _ => {}
            }
            self.finish(last.take());
        }
        self.finish(last);
        Ok(())
    }

    /// The settlement of the market is finished: the next one may pay everyone again.
    fn finish(&mut self, market: Option<MarketId>) {
        let Some(market) = market else { return };
        let all = (market, AccountId(0))..=(market, AccountId(u64::MAX));
        let paid: Vec<_> = self.paid.range(all).copied().collect();
        for account in paid {
            self.paid.remove(&account);
        }
    }
}

/// Whose money went between a market and a wallet.
fn payout(posting: &Posting) -> Option<(MarketId, AccountId)> {
    let outside = |account| matches!(account, Account::Wallet(_) | Account::Owed(_) | Account::Transit { .. });
    match (posting.debit, posting.credit) {
        (Account::Margin(market, account), other) | (other, Account::Margin(market, account)) if outside(other) => {
            Some((market, account))
        }
        _ => None,
    }
}
