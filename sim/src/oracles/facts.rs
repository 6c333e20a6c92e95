//! Summarises an entry once for all oracles: the messages that it received and sent, and the accounts and markets that
//! it may have touched.

use std::collections::{BTreeMap, BTreeSet};

use stakehold_actors::domain::{
    acts::ActOutcome,
    command::{Approval, Command, Effect, Message, Verdict},
    ledger::Account,
    ordering::{
        batch::Batch,
        cash_out::CashOutRecord,
        instruction::{Admission, Fund, Funded, Instruction, OrderKey},
    },
    past::format::{BOOK_SAFEGUARDS, STAFF_SAFEGUARDS},
    reads::fills::Fill,
    sportsbook::BookMessage,
    types::{AccountId, ApprovalId, MarketId, OrderId, TicketId},
};
use stakehold_raft::{
    CellId,
    machine::Stamp,
    replica::{Item, Outcome},
};

use crate::books::Entry;

/// What a message means: fundings that were paid as one arrive one by one.
pub fn one_by_one(message: Message) -> Vec<Message> {
    let Message::FundedAll { funds, discount_bp } = message else { return vec![message] };
    let funded = |Fund { instruction, admission, attempt, amount }| {
        Message::Funded(Funded { instruction, admission, attempt, amount, refusal: None, discount_bp })
    };
    funds.into_iter().map(funded).collect()
}

/// A message that an item of the entry took in, [one by one](one_by_one).
#[derive(Debug)]
pub struct Taken {
    /// Which item.
    pub item: usize,
    pub message: Message,
    /// If it was paid as one with others: how many of them follow.
    pub later: Option<usize>,
}

/// The messages an entry took in, in order, and sent, stream by stream.
#[derive(Debug, Default)]
pub struct Traffic {
    pub taken: Vec<Taken>,
    pub sent: Vec<(CellId, Message)>,
}

/// An instruction in a firm delay.
#[derive(Clone, Debug)]
pub struct Delayed {
    pub instruction: Instruction,
    pub admission: Admission,
    pub due: Stamp,
}

#[derive(Debug)]
pub struct Facts<'a> {
    pub entry: &'a Entry<'a>,
    pub taken: Vec<Taken>,
    pub sent: Vec<(CellId, Message)>,
    /// For each item: it was a call with a reference, and this is its first answer.
    pub first: Vec<bool>,
    /// Instructions that were accepted in this entry for the first time, with their content.
    pub accepted: Vec<(OrderKey, u64)>,
    /// Whose wallet, in this cell; also of accounts that do not exist.
    pub accounts: Vec<AccountId>,
    /// Whose money in which market of this cell.
    pub stakes: Vec<(MarketId, AccountId)>,
    /// Which markets of this cell; also of markets that do not exist.
    pub markets: Vec<MarketId>,
    /// The tickets whose stake has moved.
    pub tickets: Vec<(TicketId, AccountId)>,
    /// The fills that the entry wrote to the journal, in order.
    pub fills: Vec<Fill>,
    /// The orders at the starting price that it wrote there.
    pub sp_orders: Vec<OrderId>,
    /// The cash-outs that it wrote there.
    pub cash_outs: Vec<CashOutRecord>,
    /// The instructions whose firm delay it ended.
    pub undelayed: Vec<Delayed>,
    /// The proposals that took effect, each with the item that approved it.
    pub approved: Vec<(usize, &'a Approval)>,
}

impl<'a> Facts<'a> {
    /// `decided` has the proposals that earlier entries have approved.
    pub fn new(entry: &'a Entry<'a>, traffic: Traffic, decided: &mut BTreeSet<ApprovalId>) -> Self {
        let mut facts = Self {
            entry,
            taken: traffic.taken,
            sent: traffic.sent,
            first: vec![false; entry.items.len()],
            accepted: vec![],
            accounts: vec![],
            stakes: vec![],
            markets: vec![],
            tickets: vec![],
            fills: vec![],
            sp_orders: vec![],
            cash_outs: vec![],
            undelayed: vec![],
            approved: vec![],
        };
        for item in entry.items {
            if let Item::Command(command) = item {
                facts.command(command);
            }
        }
        for (item, outcome) in entry.outcomes.iter().enumerate() {
            match outcome {
                Outcome::Verdict(Verdict::MarketCreated(market)) => facts.markets.push(*market),
                Outcome::Verdict(Verdict::Decided(approval))
                    if approval.outcome == ActOutcome::Done && decided.insert(approval.id) =>
                {
                    facts.command(&approval.command);
                    facts.approved.push((item, approval));
                }
                _ => {}
            }
        }
        for taken in std::mem::take(&mut facts.taken) {
            facts.message(&taken.message);
            facts.taken.push(taken);
        }
        for effect in entry.effects {
            facts.effect(effect);
        }
        // A wallet's entry may name markets of other cells: nothing of theirs is here.
        facts.stakes.retain(|(market, _)| market.cell() == Some(entry.cell.0));
        facts.markets.extend(facts.stakes.iter().map(|(market, _)| *market));
        facts.accounts.sort_unstable();
        facts.accounts.dedup();
        facts.stakes.sort_unstable();
        facts.stakes.dedup();
        facts.markets.sort_unstable();
        facts.markets.dedup();
        facts
    }

    /// The instructions that an item brought to this cell.
    pub fn instructions(&self, item: usize) -> impl Iterator<Item = (&Instruction, &Admission)> {
        let (told, funds) = match &self.entry.items[item] {
            Item::Command(Command::Execute { instruction, admission }) => (Some((instruction, admission)), &[][..]),
            Item::Command(command) => (None, command.fundings()),
            _ => (None, &[][..]),
        };

        let came = self.taken_by(item).filter_map(|taken| match &taken.message {
            Message::Funded(funded) | Message::Unpaid { funded, .. } => Some((&funded.instruction, &funded.admission)),
            _ => None,
        });
        told.into_iter().chain(funds.iter().map(|fund| (&fund.instruction, &fund.admission))).chain(came)
    }

    /// Updates the instructions that wait in a firm delay, and notes those that have stopped.
    pub fn follow_delays(&mut self, waiting: &mut BTreeMap<(OrderKey, u64), Delayed>) {
        for effect in self.entry.effects {
            match *effect {
                Effect::OrderDelayed { ref key, content, due } => {
                    let mut all = (0..self.entry.items.len()).flat_map(|item| self.instructions(item));
                    if let Some((instruction, &admission)) = all.find(|(came, _)| came.content() == content) {
                        let delayed = Delayed { instruction: instruction.clone(), admission, due };
                        waiting.entry((key.clone(), content)).or_insert(delayed);
                    }
                }
                Effect::OrderDecided { ref key, content, .. } if !waiting.is_empty() => {
                    self.undelayed.extend(waiting.remove(&(key.clone(), content)));
                }
                _ => {}
            }
        }
    }

    /// The instructions that the entry brought to this cell, or took out of a firm delay.
    pub fn all_instructions(&self) -> impl Iterator<Item = &Instruction> {
        let came = (0..self.entry.items.len()).flat_map(|item| self.instructions(item));
        came.map(|(instruction, _)| instruction).chain(self.undelayed.iter().map(|delayed| &delayed.instruction))
    }

    /// The format that an item gives the cell, unless it has a newer one.
    pub fn format_by(&self, item: usize) -> u16 {
        let is_new = |taken: &Taken| {
            matches!(&taken.message, Message::Sportsbook(message)
                if matches!(**message, BookMessage::Ask { .. } | BookMessage::OutcomeWith(..)))
        };
        match self.entry.items[item] {
            Item::Command(Command::Raise { format }) => format,
            _ if self.taken_by(item).any(|taken| matches!(taken.message, Message::Oversight(_))) => STAFF_SAFEGUARDS,
            _ if self.taken_by(item).any(is_new) => BOOK_SAFEGUARDS,
            _ => 0,
        }
    }

    /// The batches among [all instructions](Self::all_instructions), each with the hash of its content.
    pub fn batches(&self) -> impl Iterator<Item = (&Batch, u64)> {
        self.all_instructions().filter_map(|instruction| match instruction {
            Instruction::Batch(batch) => Some((&**batch, instruction.content())),
            _ => None,
        })
    }

    /// The messages that an item took in.
    pub fn taken_by(&self, item: usize) -> impl Iterator<Item = &Taken> {
        let first = self.taken.partition_point(|taken| taken.item < item);
        self.taken[first..].iter().take_while(move |taken| taken.item == item)
    }

    fn stake(&mut self, market: MarketId, account: AccountId) {
        self.stakes.push((market, account));
    }

    fn command(&mut self, command: &Command) {
        match command {
            Command::CreateAccount { account, .. }
            | Command::Deposit { account, .. }
            | Command::Withdraw { account, .. }
            | Command::SetCap { account, .. }
            | Command::SetDiscount { account, .. }
            | Command::Heartbeat { account, .. }
            | Command::RenewHeartbeat { account, .. }
            | Command::Protect { account, .. }
            | Command::CancelEverywhere { account } => self.accounts.push(*account),
            Command::Payment(command) => self.accounts.push(command.account()),
            Command::Fund(_) | Command::FundAll(_) => {
                let first = &command.fundings()[0].instruction;
                self.accounts.push(first.account());
                self.stake(first.market(), first.account());
            }
            Command::Execute { instruction, .. } => self.stake(instruction.market(), instruction.account()),
            Command::Cancel { account, market, .. }
            | Command::CancelAll { account, market }
            | Command::SetPersistence { account, market, .. } => self.stake(*market, *account),
            Command::Correct(correction) => self.markets.extend(correction.fix.market()),
            Command::Resting { command, .. } | Command::Tested { command, .. } => self.command(command),
            Command::Amend(call) => self.stake(call.market, call.account),
            Command::Open { market }
            | Command::Reconcile { market }
            | Command::Suspend { market }
            | Command::TurnInPlay { market, .. }
            | Command::RemoveRunner { market, .. }
            | Command::Settle { market, .. }
            | Command::Resettle { market, .. }
            | Command::UpdateMarket { market, .. }
            | Command::SetDelayRules { market, .. }
            | Command::Finalise { market } => self.markets.push(*market),
            Command::CreateMarket { .. }
            | Command::CreateMarketWith { .. }
            | Command::CreateFirmMarket { .. }
            | Command::Marker { .. }
            | Command::PutEvent { .. }
            | Command::Match { .. }
            | Command::TrimJournal { .. }
            | Command::Step
            | Command::OpenLog { .. }
            | Command::Sportsbook(_)
            | Command::Login(_)
            | Command::By(_)
            | Command::Admin(_)
            | Command::Decide(_)
            | Command::OpenCase { .. }
            | Command::Raise { .. } => {}
        }
    }

    fn message(&mut self, message: &Message) {
        match message {
            Message::Funded(funded) | Message::Unpaid { funded, .. } => {
                self.stake(funded.instruction.market(), funded.instruction.account())
            }
            Message::Credits { lines, .. } => self.accounts.extend(lines.iter().map(|line| line.account)),
            Message::Collect { lines, .. } => self.accounts.extend(lines.iter().map(|line| line.account)),
            Message::CancelAll { account, market } => self.stake(*market, *account),
            Message::Left { accounts, .. } => self.accounts.extend_from_slice(accounts),
            Message::CancelTakenIn { account } => self.accounts.push(*account),
            Message::FundedAll { .. } => unreachable!("it is taken in one by one"),
            Message::Marker { .. }
            | Message::Policy(_)
            | Message::Standing { .. }
            | Message::Barred { .. }
            | Message::Forget { .. }
            | Message::Unverified { .. }
            | Message::Oversight(_)
            | Message::Correction(_)
            | Message::Sportsbook(_) => {}
        }
    }

    fn effect(&mut self, effect: &Effect) {
        match effect {
            Effect::OrderDecided { key, .. } | Effect::OrderPending { key, .. } | Effect::OrderDelayed { key, .. } => {
                self.stake(key.market, key.account);
            }
            Effect::Order { account, order } => self.stake(order.market, *account),
            Effect::Market(delta) => self.markets.push(delta.market),
            Effect::Settled { market, .. } => self.markets.push(*market),
            Effect::Credited { account, .. } | Effect::HeartbeatExpired { account } => self.accounts.push(*account),
            Effect::Posted(postings) => {
                for side in postings.iter().flat_map(|posting| [posting.debit, posting.credit]) {
                    match side {
                        Account::Wallet(account) | Account::Owed(account) | Account::Payout(account) => {
                            self.accounts.push(account);
                        }
                        Account::Ticket(ticket, account) => {
                            self.tickets.push((ticket, account));
                            self.accounts.push(account);
                        }
                        Account::Margin(market, account) | Account::Held(market, account) => {
                            self.stake(market, account);
                        }
                        Account::Clearing(market) => self.markets.push(market),
                        Account::External
                        | Account::Provider(_)
                        | Account::Commission
                        | Account::Rounding
                        | Account::Cross
                        | Account::Book
                        | Account::Transit { .. } => {}
                    }
                }
            }
            Effect::Audited(_) | Effect::Redefined(_) => {}
        }
    }
}

/// The command without the cluster's defaults, which may change before a retry.
pub fn as_asked(command: &Command) -> Command {
    match command.clone() {
        Command::CreateMarketWith { definition, options, reference, .. }
        | Command::CreateFirmMarket { definition, options, reference, .. } => match options == Default::default() {
            true => Command::CreateMarket { definition, reference },
            false => {
                Command::CreateMarketWith { definition, options, default_non_runners: Default::default(), reference }
            }
        },
        Command::Match { call, .. } => Command::Match { call, is_firm: false },
        Command::Resting { command, .. } | Command::Tested { command, .. } => as_asked(&command),
        other => other,
    }
}
