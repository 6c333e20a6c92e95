//! All money movement in a cell.
//!
//! While a command, message or deadline is applied, an [`ApplyContext`] collects its postings and transfers. At the end
//! the transfers are batched by destination cell and market, sent, and counted as in transit. [`Cell::on_market`] turns
//! a market's [`Changes`] into postings, transfers and effects.

use std::{collections::BTreeMap, sync::Arc};

use stakehold_raft::{CellId, Out, limit, machine::Stamp, reached};

use super::Cell;
use crate::domain::{
    command::{Effect, Message},
    ledger::{Account, Posting},
    market::{Changes, Market, MarketAccount},
    markets::funding::Funding,
    reads::views::{Few, MarketDelta},
    types::{AccountId, Actor, MarketId, Minor},
    wallet::{
        Split,
        debts::Debt,
        statement::LineKind,
        transfers::{CollectKind, CollectLine, CreditKind, CreditLine},
    },
};

/// Maximum number of lines per message.
pub(super) fn max_lines() -> usize {
    limit!(1_024, miniature = 2)
}

/// Number of recent messages searched for one that a credit can be merged into.
const MERGE_WITHIN: usize = 32;

/// The time and the accumulated output of one command, message or deadline.
pub(super) struct ApplyContext<'a> {
    pub stamp: Stamp,
    /// The debts that have been paid, and that their markets have still to be told of.
    pub paid: Vec<Debt>,
    pub mandate: Mandate,
    out: &'a mut Out<Cell>,
    quiet: bool,
    postings: Vec<Posting>,
    credits: LineBatches<CreditLine>,
    collects: LineBatches<CollectLine>,
    left: LineBatches<AccountId>,
}

/// What the commands around the running one have said about it.
#[derive(Default)]
pub(super) struct Mandate {
    /// `None` is the operator.
    pub actor: Option<Actor>,
    pub is_approved: bool,
    /// See [`Command::Resting`](crate::domain::command::Command::Resting).
    pub rest_s: Option<u32>,
    /// The markets whose prices a test has found to conflict with the new ones.
    pub conflicts: Option<Vec<MarketId>>,
}

/// Lines grouped by destination cell and market. A sorted vector beats a map here, since a bet typically adds at most
/// one line.
struct LineBatches<L>(Vec<((CellId, MarketId), Vec<L>)>);

impl<L> LineBatches<L> {
    fn add(&mut self, to: CellId, market: MarketId, line: L) {
        match self.0.binary_search_by_key(&(to, market), |(target, _)| *target) {
            Ok(at) => self.0[at].1.push(line),
            Err(at) => self.0.insert(at, ((to, market), vec![line])),
        }
    }

    fn take(&mut self) -> Vec<((CellId, MarketId), Vec<L>)> {
        std::mem::take(&mut self.0)
    }
}

impl<'a> ApplyContext<'a> {
    pub fn new(stamp: Stamp, out: &'a mut Out<Cell>, quiet: bool, postings: Vec<Posting>) -> Self {
        Self {
            stamp,
            paid: Vec::new(),
            mandate: Mandate::default(),
            out,
            quiet,
            postings,
            credits: LineBatches(Vec::new()),
            collects: LineBatches(Vec::new()),
            left: LineBatches(Vec::new()),
        }
    }

    pub fn post(&mut self, debit: Account, credit: Account, amount: Minor) {
        if amount != Minor::ZERO {
            self.postings.push(Posting::new(debit, credit, amount));
        }
    }

    pub fn emit(&mut self, effect: Effect) {
        self.out.tell(effect);
    }

    /// Emits an effect that clients do not need; see [`Cell::for_clients`].
    fn emit_verbose(&mut self, effect: impl FnOnce() -> Effect) {
        if !self.quiet {
            self.out.tell(effect());
        }
    }

    pub fn congested(&self, to: CellId) -> bool {
        self.out.congested(to)
    }
}

/// How a wallet classifies the releases and collections of a market operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TransferKinds {
    pub credit: CreditKind,
    pub collect: CollectKind,
}

/// For all operations other than settlement steps.
pub(super) const TRADING: TransferKinds =
    TransferKinds { credit: CreditKind::Release, collect: CollectKind::NonRunner };

impl Message {
    /// The money in the message, signed: a collection is money that must come back.
    fn money(&self) -> i128 {
        match self {
            Message::Funded(funded) => i128::from(funded.amount.0),
            Message::Credits { lines, .. } => lines.iter().map(|line| i128::from(line.amount.0)).sum(),
            Message::Collect { lines, .. } => -lines.iter().map(|line| i128::from(line.amount.0)).sum::<i128>(),
            Message::Unpaid { .. }
            | Message::CancelAll { .. }
            | Message::Left { .. }
            | Message::Marker { .. }
            | Message::Policy(_)
            | Message::Standing { .. }
            | Message::Barred { .. }
            | Message::Forget { .. }
            | Message::Unverified { .. }
            | Message::Sportsbook(_)
            | Message::Correction(_)
            | Message::Oversight(_)
            | Message::CancelTakenIn { .. } => 0,
        }
    }
}

impl Cell {
    /// Sends to another cell; the money in it is in transit from now on.
    pub(super) fn send(&mut self, ctx: &mut ApplyContext<'_>, to: CellId, message: Message) {
        self.head.books.measured.transit += message.money();
        // One entry may deliver many messages, so merge the credits that go to the same cell. Credits may overtake each
        // other but no other message: a marker defines an audit's cut.
        if let Message::Credits { market, lines } = &message {
            let sent = ctx.out.messages.iter_mut().rev().filter(|(cell, _)| *cell == to).map(|(_, sent)| sent);
            let gathered = sent
                .map_while(|sent| match sent {
                    Message::Credits { market, lines } => Some((*market, lines)),
                    _ => None,
                })
                .take(MERGE_WITHIN)
                .find(|(of, gathered)| of == market && gathered.len() + lines.len() <= max_lines());
            if let Some((_, gathered)) = gathered {
                return gathered.extend_from_slice(lines);
            }
        }
        ctx.out.send(to, message);
    }

    /// Takes a received message's money out of transit, and counts it in any audit whose cut it crossed.
    pub(super) fn record_arrival(&mut self, from: CellId, message: &Message) {
        let money = message.money();
        self.head.books.measured.transit -= money;
        self.head.audits.crossed(from, money);
    }

    pub(super) fn transit_to(&self, to: CellId) -> Account {
        Account::Transit { from: self.head.id, to }
    }

    pub(super) fn transit_from(&self, from: CellId) -> Account {
        Account::Transit { from, to: self.head.id }
    }

    /// Pays a wallet, local or remote, from the ledger account `source`.
    pub(super) fn pay(&mut self, ctx: &mut ApplyContext<'_>, source: Account, market: MarketId, line: CreditLine) {
        let to = self.wallet_cell(line.account);
        if to == self.head.id {
            self.credit_wallet(ctx, source, market, &line);
        } else {
            ctx.post(source, self.transit_to(to), line.amount);
            ctx.credits.add(to, market, line);
        }
    }

    /// Collects from a wallet, local or remote, into the ledger account `target`.
    fn charge(&mut self, ctx: &mut ApplyContext<'_>, target: Account, market: MarketId, line: CollectLine) {
        let to = self.wallet_cell(line.account);
        if to == self.head.id {
            self.charge_wallet(ctx, target, market, &line);
        } else {
            ctx.post(self.transit_to(to), target, line.amount);
            ctx.collects.add(to, market, line);
        }
    }

    /// Tells the accounts' wallets that they have nothing left in the market.
    pub(super) fn notify_left(
        &self,
        ctx: &mut ApplyContext<'_>,
        market: MarketId,
        accounts: impl IntoIterator<Item = AccountId>,
    ) {
        for account in accounts {
            ctx.left.add(self.wallet_cell(account), market, account);
        }
    }

    pub(super) fn credit_wallet(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        source: Account,
        market: MarketId,
        line: &CreditLine,
    ) {
        let (account, stamp) = (line.account, ctx.stamp);
        let kind = match line.kind {
            CreditKind::Release => LineKind::Release,
            CreditKind::Return => LineKind::Return,
            CreditKind::Settlement => LineKind::Settle,
            CreditKind::Correction => LineKind::Correct,
        };
        let (recovered, mut taken) = (self.recover_write_off(market, line), Split::default());
        let split = self.wallets.change(account, |wallet| {
            let split = wallet.credit(line.amount);
            wallet.moved(market, -line.left_market);
            // An account that lost its whole margin still gets a settlement line.
            if line.amount.is_positive() || line.kind == CreditKind::Settlement {
                wallet.note(stamp, kind, line.amount, Some(market), None);
            }
            if recovered.is_positive() {
                taken = wallet.collect(recovered);
                wallet.note(stamp, LineKind::Collect, recovered, Some(market), None);
            }
            split
        });
        let split = split
            .unwrap_or_else(|| panic!("money comes back only to a wallet that gave some, not to account {account}"));
        self.count_credit(stamp, line);
        reached!("money.paid_a_debt", split.owed.is_positive());
        ctx.post(source, Account::Wallet(account), split.available);
        ctx.post(source, Account::Owed(account), split.owed);
        ctx.post(Account::Wallet(account), Account::Commission, taken.available);
        ctx.post(Account::Owed(account), Account::Commission, taken.owed);
        ctx.emit_verbose(|| Effect::Credited { account, market });
    }

    pub(super) fn charge_wallet(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        target: Account,
        market: MarketId,
        line: &CollectLine,
    ) {
        let (account, stamp) = (line.account, ctx.stamp);
        let split = self.wallets.change(account, |wallet| {
            let split = wallet.collect(line.amount);
            if line.kind.is_margin() {
                wallet.moved(market, line.amount);
            }
            wallet.note(stamp, LineKind::Collect, line.amount, Some(market), None);
            split
        });
        let split = split.unwrap_or_else(|| {
            panic!("a market collects only from a wallet that gave some, not from account {account}")
        });
        if !line.kind.is_margin() {
            self.protections.count_result(stamp, account, Minor::ZERO, line.amount);
        }
        if matches!(line.kind, CollectKind::AwaitedMargin | CollectKind::AwaitedLoss) {
            self.open_debt(ctx, market, line, split.owed);
        }
        reached!("money.collected", split.available.is_positive());
        reached!("money.owed", split.owed.is_positive());
        ctx.post(Account::Wallet(account), target, split.available);
        ctx.post(Account::Owed(account), target, split.owed);
        ctx.emit_verbose(|| Effect::Credited { account, market });
    }

    /// Runs a market operation and applies its changes to wallets, feeds and the ledger. Returns `None` for an unknown
    /// market.
    pub(super) fn on_market<R>(
        &mut self,
        ctx: &mut ApplyContext<'_>,
        id: MarketId,
        kinds: TransferKinds,
        act: impl FnOnce(&mut Market, &mut Changes) -> R,
    ) -> Option<R> {
        let slot = self.markets.get_mut(&id)?;
        let market = Arc::make_mut(&mut slot.market);
        let mut changes = std::mem::take(&mut self.changes);
        let before = (market.margins_total(), market.clearing(), market.sequence());
        let version = market.version();
        changes.now = ctx.stamp;
        let result = act(market, &mut changes);
        let measured = &mut self.head.books.measured;
        measured.margin += market.margins_total() - before.0;
        measured.clearing += i128::from(market.clearing().0) - i128::from(before.1.0);
        measured.commission += i128::from(changes.commission.0);
        measured.rounding += i128::from(changes.rounding.0) + i128::from(changes.cross.0);
        self.cross.total += i128::from(changes.cross.0);
        for &order in &changes.orders {
            ctx.emit_verbose(|| {
                let (account, order) = market.changed(order);
                Effect::Order { account, order }
            });
        }
        let is_redefined = market.version() != version;
        if is_redefined {
            ctx.emit(Effect::Redefined(Box::new(market.state())));
        }
        if market.sequence() != before.2 {
            ctx.emit(Effect::Market(MarketDelta {
                market: id,
                sequence: market.sequence(),
                at: ctx.stamp,
                status: market.status(),
                in_play: market.in_play(),
                levels: Few::from(&changes.levels[..]),
                trades: Few::from(&changes.trades[..]),
            }));
        }
        self.record_trading(ctx.stamp, id, &changes);
        if is_redefined {
            self.record_market(ctx.stamp, id);
        }
        self.apply_changes(ctx, id, kinds, &changes);
        changes.clear();
        self.changes = changes;
        Some(result)
    }

    fn apply_changes(&mut self, ctx: &mut ApplyContext<'_>, market: MarketId, kinds: TransferKinds, changes: &Changes) {
        // Net change of each margin from settlement postings, before the payouts below.
        let mut moved: BTreeMap<AccountId, Minor> = BTreeMap::new();
        for posting in &changes.postings {
            let account = |side| match side {
                MarketAccount::Margin(account) => Account::Margin(market, account),
                MarketAccount::Clearing => Account::Clearing(market),
                MarketAccount::Commission => Account::Commission,
                MarketAccount::Rounding => Account::Rounding,
                MarketAccount::Cross => Account::Cross,
            };
            if let MarketAccount::Margin(account) = posting.debit {
                *moved.entry(account).or_default() -= posting.amount;
            }
            if let MarketAccount::Margin(account) = posting.credit {
                *moved.entry(account).or_default() += posting.amount;
            }
            ctx.post(account(posting.debit), account(posting.credit), posting.amount);
        }
        let kind = match kinds.collect {
            CollectKind::NonRunner if changes.awaits_payment => CollectKind::AwaitedMargin,
            CollectKind::Correction if changes.awaits_payment => CollectKind::AwaitedLoss,
            kind => kind,
        };
        for (account, amount) in &changes.collects {
            let line = CollectLine { account: *account, amount: *amount, kind };
            // Any rest of the loss was paid from a held gain.
            moved.entry(*account).and_modify(|change| *change += *amount);
            self.charge(ctx, Account::Margin(market, *account), market, line);
        }
        for (account, amount) in &changes.releases {
            let left_market = *amount - moved.remove(account).unwrap_or_default();
            let line = CreditLine { account: *account, amount: *amount, kind: kinds.credit, left_market };
            self.pay(ctx, Account::Margin(market, *account), market, line);
        }
        // An account that lost its whole margin gets no payout, but its wallet must stop counting that money.
        for (account, change) in moved {
            if change != Minor::ZERO {
                let line = CreditLine { account, amount: Minor::ZERO, kind: kinds.credit, left_market: -change };
                self.pay(ctx, Account::Margin(market, account), market, line);
            }
        }
    }

    /// Changes a market's funding state and updates the held total.
    pub(super) fn on_funding<R>(&mut self, id: MarketId, act: impl FnOnce(&mut Funding) -> R) -> Option<R> {
        let funding = Arc::make_mut(&mut self.markets.get_mut(&id)?.funding);
        let before = funding.held();
        let result = act(funding);
        self.head.books.measured.held += funding.held() - before;
        Some(result)
    }

    /// Sends the accumulated transfers and records the postings.
    pub(super) fn finish(&mut self, mut ctx: ApplyContext<'_>) {
        for ((to, market), lines) in ctx.credits.take() {
            reached!("money.sent_back");
            for chunk in lines.chunks(max_lines()) {
                self.send(&mut ctx, to, Message::Credits { market, lines: chunk.to_vec() });
            }
        }
        for ((to, market), lines) in ctx.collects.take() {
            for chunk in lines.chunks(max_lines()) {
                self.send(&mut ctx, to, Message::Collect { market, lines: chunk.to_vec() });
            }
        }
        for ((to, market), accounts) in ctx.left.take() {
            if to == self.head.id {
                self.left(market, &accounts);
            } else {
                for chunk in accounts.chunks(max_lines()) {
                    self.send(&mut ctx, to, Message::Left { market, accounts: chunk.to_vec() });
                }
            }
        }
        for posting in &ctx.postings {
            self.head.books.posted.post(posting);
            self.head.books.journal.note(posting);
        }
        self.record_postings(ctx.stamp, &ctx.postings);
        let mut postings = std::mem::take(&mut ctx.postings);
        if self.quiet {
            postings.clear();
            self.postings = postings;
        } else if !postings.is_empty() {
            ctx.emit(Effect::Posted(postings));
        }
    }
}
