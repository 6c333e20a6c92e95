//! The state machine that one Raft group replicates. [`Cell`] describes how to drive it.
//!
//! - Wallet commands: `accounts`, `fund`, `heartbeat`, `logins`, `protection`, `people`, `links`, `notices`.
//! - Payments: `payments`, `payment_postings`, `staff_payouts`, `unpaid_withdrawals`, `unplayed`, `lost_payments`.
//! - Market commands: `orders`, `batch`, `cash_out`, `cancel`, `delay`, `lifecycle`, `settle`, `rests`, `related`.
//! - Calls on a whole event: `matches`, `scores`.
//! - Tickets and fixed odds: `sportsbook`.
//! - Administration: `acts`, `scrutiny`, `approvals`, `tallies`, `admin`, `cases`, `corrections`, `previews`, `debts`.
//! - Moving markets to the history: `filing`, `filed_reads`, `archive`.
//! - Events, searches and reports: `catalogue`, `order_details`, `cleared`.
//! - All money movement: `apply_context`.
//! - Stored verdicts and their eviction: `dedup`, `refusals`.
//! - The record of all changes: `journal`, `ledger_log`.
//! - Reads: [`views`], `audit`, `payouts`, `snapshot`.
//! - After a restore: `recovery`, `lost_withdrawals`.
//! - Memory access: `markets`, `prefetch`.

mod accounts;
mod acts;
mod admin;
mod apply_context;
mod approvals;
mod archive;
mod audit;
mod batch;
mod browse;
mod cancel;
mod cases;
mod cash_out;
mod catalogue;
mod cleared;
mod corrections;
mod debts;
mod dedup;
mod delay;
mod filed_reads;
mod filing;
mod fund;
mod heartbeat;
mod journal;
mod ledger_log;
mod lifecycle;
mod links;
mod logins;
mod lost_payments;
mod lost_withdrawals;
mod markets;
mod matches;
mod moves;
mod notices;
mod order_details;
mod orders;
mod payment_postings;
mod payments;
mod payouts;
mod people;
mod prefetch;
mod previews;
mod protection;
mod recovery;
mod refusals;
mod related;
mod rests;
mod scores;
mod scrutiny;
mod service_keys;
mod settle;
mod snapshot;
mod sportsbook;
mod staff_payouts;
mod steps;
mod tallies;
#[cfg(test)]
mod tests;
mod unpaid_withdrawals;
mod unplayed;
pub mod views;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use stakehold_raft::{
    CellId, Cells, Machine, Out,
    history::History,
    ids::kind,
    journal::Journal,
    machine::{Chunks, Coming, Stamp},
    reached,
};

use self::{
    apply_context::ApplyContext,
    archive::ArchiveState,
    audit::{Audits, CrossIncome},
    dedup::Verdicts,
    filing::FilingState,
    heartbeat::Expiry,
    journal::Recorder,
    markets::Markets,
    related::News,
    rests::Pending,
    settle::ACCOUNTS_PER_STEP,
};
pub use self::{
    archive::Orders,
    heartbeat::{MAX_HEARTBEAT_MS, MIN_HEARTBEAT_MS},
    recovery::Recovered,
};
use crate::domain::{
    archive::{filed_details::DetailTree, filed_results::Results, order_locator::OrderLocator},
    command::{Command, Effect, Message, Verdict},
    containers::{
        buckets::Buckets,
        filing::{Filing, STATEMENT_LINES, Tree},
    },
    customers::{cases::Cases, logins::Logins, protection::Protections},
    deadlines::{Deadline, Deadlines},
    ledger::{self, Checkpoint, Posting, Totals, log::LedgerLog},
    listing::{
        events::Event,
        options::{MarketOptions, NonRunners},
    },
    market::{Changes, Market},
    markets::{
        funding::Funding,
        interruptions::{Interruption, Interruptions},
    },
    matches::Match,
    oversight::AdminState,
    past::format,
    payments::Payments,
    retries::references::References,
    rules::Rules,
    sportsbook::state::Sportsbook,
    types::{AccountId, EventId, MarketId, MarketStatus, Minor, OrderId, Reference, Refusal},
    wallet::Wallets,
};

/// A shard of the exchange: a deterministic state machine that holds many wallets and markets, and their ledger.
///
/// # Driving a cell
///
/// Create it with [`Cell::new`] and wrap it in a [`Replica`](stakehold_raft::replica::Replica), which adds exactly-once
/// streams to other cells. The replica supplies the time and three kinds of input:
///
/// - [`Machine::fire`] runs the deadlines that are due, before any other input.
/// - [`Machine::apply`] runs a [`Command`] and returns its [`Verdict`].
/// - [`Machine::receive`] applies a [`Message`] from another cell, and cannot fail.
///
/// Each may send messages and emit [`Effect`]s. Queries such as [`Cell::book`] and [`Cell::account_view`] change
/// nothing. [`Machine::freeze`] makes a copy-on-write clone for a snapshot.
///
/// # Placing an order
///
/// 1. Get an [admission](Cell::admission) from the market's cell, and wait for any bet delay.
/// 2. Ask that cell what the order [needs](Cell::needed).
/// 3. If it needs no money, propose [`Command::Execute`] there. Otherwise propose [`Command::Fund`] to the wallet's
///    cell, which forwards the order with the money.
/// 4. Wait for [`Effect::OrderDecided`] from the market's cell. On [`Effect::OrderPending`] or [`Verdict::NeedsFunds`],
///    fund the shortfall.
///
/// A [firm delay](crate::domain::ordering::delay) is not waited for in step 1. The cell serves it before the verdict in step 4.
///
/// Proposals can be repeated: the order's reference gets one verdict, and surplus funding is returned. Once the
/// market is [sealed](Cell::is_sealed), these steps give `MARKET_FINAL`, and [`Cell::search_answers`] has the verdict.
///
/// # Invariants
///
/// Bad input produces a refusal, never a panic. After every input the cell asserts that its postings match its balances
/// and sum to zero (I1); a failure halts this replica. Any change of behaviour or encoding needs a new
/// [format](mod@crate::domain::past::format).
#[derive(Clone, Debug)]
pub struct Cell {
    /// See [`format`](mod@crate::domain::past::format).
    format: u16,
    /// Those of the format.
    rules: &'static Rules,
    /// The newest format that this node supports. Not replicated: it differs between replicas during an upgrade.
    max_format: u16,
    /// Omit the effects that clients do not need; see [`Cell::for_clients`]. Not replicated.
    quiet: bool,
    head: Head,
    wallets: Wallets,
    /// Number of cluster-wide cancel-alls per account, from [`cancels_everywhere`](crate::domain::rules::Rules::cancels_everywhere) on; 0 if absent.
    cancels: Buckets<AccountId, u64>,
    interruptions: Arc<Interruptions>,
    /// The immutable archive of older statement lines and of settled markets' bets.
    history: History,
    /// Locations of each account's archived statement lines, oldest first.
    filed: Buckets<AccountId, Vec<Tree>>,
    filing: Filing,
    recorder: Recorder,
    ledger_log: LedgerLog,
    /// The events that have a record. This and the next two are empty before [`catalogue`](crate::domain::rules::Rules::catalogue).
    events: Buckets<EventId, Event>,
    results: Buckets<AccountId, Results>,
    locator: Arc<OrderLocator>,
    matches: Buckets<EventId, Match>,
    logins: Logins,
    payments: Payments,
    has_unpaid_withdrawals: bool,
    /// The withdrawals that a restore has lost, until each is booked again or dismissed.
    lost_withdrawals: Arc<BTreeMap<AccountId, Vec<(Reference, Minor)>>>,
    /// What related markets have revealed about each market.
    news: Arc<BTreeMap<MarketId, Vec<News>>>,
    /// The results that rest.
    pending: Arc<BTreeMap<MarketId, Pending>>,
    /// The markets whose result was reported and then taken back, until they open again.
    revealed: Arc<BTreeSet<MarketId>>,
    /// The stakes of all accepted tickets that depend on each market, until it is final.
    ticket_stakes: Arc<BTreeMap<MarketId, Minor>>,
    /// The matches whose start has changed since they had bets.
    moves: Arc<BTreeMap<EventId, moves::Move>>,
    /// The last market from before [`selection_ids`](crate::domain::rules::Rules::selection_ids).
    last_old_market: Option<MarketId>,
    admin: AdminState,
    protections: Protections,
    cases: Arc<Cases>,
    sportsbook: Sportsbook,
    /// This and the next are empty before [`betting_products`](crate::domain::rules::Rules::betting_products).
    expiries: Buckets<AccountId, Expiry>,
    cross: CrossIncome,
    verdicts: Verdicts,
    markets: Markets,
    /// Scratch buffers, empty between uses.
    changes: Changes,
    postings: Vec<Posting>,
}

/// The replicated state other than the large collections.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Head {
    id: CellId,
    cells: Cells,
    /// Accounts that one settlement step pays.
    accounts_per_step: u32,
    /// The numbers of the last market and the last order, from which new ids are derived.
    markets: u64,
    orders: u64,
    /// The markets of each event, in the order of their creation.
    events: BTreeMap<EventId, Vec<MarketId>>,
    deadlines: Deadlines,
    audits: Audits,
    books: Books,
}

/// A market and the state that the cell keeps for it. Each part is copied on its first write after a freeze.
#[derive(Clone, Debug)]
struct MarketSlot {
    market: Arc<Market>,
    funding: Arc<Funding>,
    verdicts: Arc<References>,
    /// By order, the orders that self-trade prevention cancelled for it. Dropped with the verdicts.
    self_cancelled: Arc<BTreeMap<OrderId, Vec<OrderId>>>,
    archive: ArchiveState,
    details: DetailTree,
    filing: FilingState,
}

/// The ledger totals, tracked twice so that they can be compared: from postings, and from the actual balances.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Books {
    posted: Totals,
    /// Without what [`Wallets`] and the sportsbook measure.
    measured: Totals,
    journal: ledger::Journal,
}

impl Cell {
    /// Creates the empty cell `id` of a cluster with `cells` cells.
    pub fn new(id: CellId, cells: Cells) -> Self {
        Self::with_settlement_step(id, cells, ACCOUNTS_PER_STEP)
    }

    /// Like [`Cell::new`], with a custom settlement step. All replicas of a cell must use the same value.
    pub fn with_settlement_step(id: CellId, cells: Cells, accounts_per_step: u32) -> Self {
        Self {
            format: format::FIRST,
            rules: &Rules::NONE,
            max_format: format::NEWEST,
            quiet: false,
            head: Head {
                id,
                cells,
                accounts_per_step,
                markets: 0,
                orders: 0,
                events: BTreeMap::new(),
                deadlines: Deadlines::default(),
                audits: Audits::default(),
                books: Books::default(),
            },
            wallets: Wallets::default(),
            cancels: Buckets::default(),
            interruptions: Arc::default(),
            history: History::default(),
            filed: Buckets::default(),
            filing: Filing::default(),
            recorder: Recorder::default(),
            ledger_log: LedgerLog::default(),
            events: Buckets::default(),
            results: Buckets::default(),
            locator: Arc::default(),
            matches: Buckets::default(),
            logins: Logins::default(),
            payments: Payments::default(),
            has_unpaid_withdrawals: false,
            lost_withdrawals: Arc::default(),
            news: Arc::default(),
            pending: Arc::default(),
            revealed: Arc::default(),
            moves: Arc::default(),
            last_old_market: None,
            ticket_stakes: Arc::default(),
            admin: AdminState::default(),
            protections: Protections::default(),
            cases: Arc::default(),
            sportsbook: Sportsbook::default(),
            expiries: Buckets::default(),
            cross: CrossIncome::default(),
            verdicts: Verdicts::default(),
            markets: Markets::default(),
            changes: Changes::default(),
            postings: Vec::new(),
        }
    }

    /// Limits the formats that this replica accepts, as if it ran an older release.
    #[must_use]
    pub fn knowing(self, max_format: u16) -> Self {
        Self { max_format, ..self }
    }

    /// Emits only the effects that responses and feeds need. The order, credit and posting effects serve observers of a
    /// whole cell, and cost time on every bet.
    #[must_use]
    pub fn for_clients(self) -> Self {
        Self { quiet: true, ..self }
    }

    /// Sets the archiving limits. All replicas of a cell must use the same values.
    #[must_use]
    pub fn filing(self, filing: Filing) -> Self {
        Self { filing, ..self }
    }

    pub fn id(&self) -> CellId {
        self.head.id
    }

    /// See [`format`](mod@crate::domain::past::format).
    pub fn format(&self) -> u16 {
        self.format
    }

    pub fn rules(&self) -> &'static Rules {
        self.rules
    }

    /// The cell of an account's wallet.
    fn wallet_cell(&self, account: AccountId) -> CellId {
        self.head.cells.cell_of(kind::ACCOUNT, account.0)
    }

    fn holds_wallet(&self, account: AccountId) -> bool {
        self.wallet_cell(account) == self.head.id
    }

    /// The cell of a market, or `None` if the id is impossible in this cluster.
    fn market_cell(&self, market: MarketId) -> Option<CellId> {
        market.cell().filter(|cell| *cell < self.head.cells.count()).map(CellId)
    }

    fn next_order(&self) -> OrderId {
        OrderId::new(self.head.id.0, self.head.orders + 1)
    }

    /// The ledger totals, as measured from the balances.
    pub fn totals(&self) -> Totals {
        let (measured, house) = (self.head.books.measured, self.house_totals());
        Totals {
            wallet: self.wallets.available(),
            owed: -self.wallets.owed(),
            margin: measured.margin + house.stakes,
            rounding: measured.rounding + house.result,
            ..measured
        }
    }

    /// The count and hash of all postings so far.
    pub fn checkpoint(&self) -> Checkpoint {
        self.head.books.journal.checkpoint()
    }

    /// Number of postings so far.
    pub fn postings(&self) -> u64 {
        self.head.books.journal.postings()
    }

    fn dispatch(&mut self, command: Command, ctx: &mut ApplyContext<'_>) -> Result<Verdict, Refusal> {
        match command {
            Command::CreateAccount { account, name } => self.create_account(ctx.stamp, account, &name),
            Command::Deposit { account, amount, reference } => self.deposit(ctx, account, amount, &reference),
            Command::Withdraw { account, amount, reference } => self.withdraw(ctx, account, amount, &reference),
            Command::SetCap { account, cap, reference } => self.set_cap(ctx, account, cap, &reference),
            Command::SetDiscount { account, discount_bp, reference } => {
                self.set_discount(ctx, account, discount_bp, &reference)
            }
            Command::Fund(fund) => self.fund(ctx, fund),
            Command::Heartbeat { account, timeout_ms } => self.heartbeat(ctx, account, timeout_ms),
            Command::CancelEverywhere { account } => self.cancel_everywhere(ctx, account),
            Command::CreateMarket { definition, reference } => self.create_market(
                ctx,
                *definition,
                &MarketOptions::default(),
                NonRunners::Uncovered,
                false,
                &reference,
            ),
            Command::CreateMarketWith { definition, options, default_non_runners, reference } => {
                self.create_market(ctx, *definition, &options, default_non_runners, false, &reference)
            }
            Command::CreateFirmMarket { definition, options, default_non_runners, reference } => {
                self.require_delay_rules()?;
                self.create_market(ctx, *definition, &options, default_non_runners, true, &reference)
            }
            Command::SetDelayRules { market, rules } => self.set_delay_rules(ctx, market, rules),
            Command::PutEvent { event, reference } => self.put_event(ctx.stamp, event, &reference),
            Command::UpdateMarket { market, update, reference } => self.update_market(ctx, market, *update, &reference),
            Command::Match { call, is_firm } => self.match_call(ctx, &call, is_firm),
            Command::Open { market } => self.require_may_open(ctx.stamp, market).and_then(|()| self.open(ctx, market)),
            Command::Suspend { market } => self.suspend(ctx, market),
            Command::TurnInPlay { market, bet_delay_s } => {
                self.require_undecided(market).and_then(|()| self.turn_in_play(ctx, market, bet_delay_s))
            }
            Command::Execute { instruction, admission } => self.execute(ctx, &instruction, admission),
            Command::Cancel { account, market, which, reduction, in_funding } => {
                self.cancel(ctx, account, market, which, reduction, in_funding)
            }
            Command::CancelAll { account, market } => self.cancel_all(ctx, account, market),
            Command::SetPersistence { account, market, order, persistence } => {
                self.set_persistence(ctx, account, market, order, persistence)
            }
            Command::RemoveRunner { market, runner, factor, reference } => {
                self.remove_runner(ctx, market, runner, factor, &reference)
            }
            Command::Settle { market, result, reference } => self.settle(ctx, market, result, &reference),
            Command::Resettle { market, result, reference } => self.resettle(ctx, market, result, &reference),
            Command::Finalise { market } => self.require_no_proposal(market).and_then(|()| self.finalise(ctx, market)),
            Command::Amend(call) => self.amend(ctx, &call),
            Command::RenewHeartbeat { account, timeout_ms, nonce } => {
                self.renew_heartbeat(ctx, account, timeout_ms, nonce)
            }
            Command::Reconcile { market } => {
                self.require_catalogue().and(self.require_no_result(market))?;
                self.begin_reconciliation(ctx, market, Market::reconcile)
            }
            Command::Login(command) => self.change_login(ctx, *command),
            Command::Payment(command) => self.payment_command(ctx, *command),
            Command::By(attributed) => self.attributed(ctx, *attributed),
            Command::Admin(_) => Err(Refusal::WrongState),
            Command::Decide(decision) => self.decide_approval(ctx, *decision),
            Command::Protect { account, change } => self.protect(ctx, account, change),
            Command::OpenCase { actor, finding } => self.open_case(ctx.stamp, actor, *finding),
            Command::Sportsbook(command) => self.book_command(ctx, *command),
            Command::Marker { audit } => {
                self.start_audit(ctx, audit);
                Ok(Verdict::Done)
            }
            Command::TrimJournal { before } => self.trim_journal(before),
            Command::Correct(correction) => self.correct(ctx, &correction),
            Command::Resting { .. } | Command::Tested { .. } if !self.rules.results_rest => Err(Refusal::WrongState),
            Command::Resting { rest_s, command } => {
                ctx.mandate.rest_s = Some(rest_s);
                self.dispatch(*command, ctx)
            }
            Command::Tested { test, command } if self.is_outdated(&test, &command) => Err(Refusal::Busy),
            Command::Tested { test, command } => {
                ctx.mandate.conflicts = Some(test.conflicts);
                self.dispatch(*command, ctx)
            }
            Command::Step => self.step_early(ctx),
            Command::OpenLog { secret } => self.open_log(secret),
            Command::Raise { format } => {
                self.raise(ctx, format);
                Ok(Verdict::Done)
            }
        }
    }

    /// Acts on a deadline that has been removed from the table.
    fn meet(&mut self, ctx: &mut ApplyContext<'_>, due: Stamp, deadline: Deadline) {
        match deadline {
            Deadline::Start(market) => self.start(ctx, market),
            Deadline::Heartbeat(account) => self.heartbeat_expired(ctx, account, due),
            Deadline::Pending(market, key) => {
                reached!("pending.expired");
                self.refuse_pending(ctx, market, key, Refusal::InsufficientFunds);
            }
            Deadline::Settlement(market) => self.settlement_step(ctx, market),
            Deadline::Filing(market) => self.archive_orders(ctx, market),
            Deadline::Refusals(market, account) => self.evict_refusals(ctx, market, account),
            Deadline::Reconciliation(market) => self.reconciliation_step(ctx, market),
            Deadline::Seal(market) => self.seal(ctx, market),
            Deadline::FilingStep => self.filing_step(ctx),
            Deadline::Approval(approval) => self.approval_due(ctx, approval),
            Deadline::Ticket(ticket) => self.ticket_due(ctx, ticket),
            Deadline::TicketStep => self.ticket_step(ctx),
            Deadline::Delay(market) => self.end_delays(ctx, market),
            Deadline::Feed(key) => self.feed_expired(ctx, key),
            Deadline::Rest(market) => self.count_rest(ctx, market, due),
        }
    }

    /// Migrates the cell to `format`, if that is newer.
    ///
    /// # Panics
    /// If this node does not support the format. The replica must halt, since it cannot apply the entries that follow.
    fn raise(&mut self, ctx: &mut ApplyContext<'_>, format: u16) {
        let (stamp, before) = (ctx.stamp, self.format);
        reached!("format.raised", format > self.format);
        if self.format < format::ANSWERS_BY_MARKET && format >= format::ANSWERS_BY_MARKET {
            self.sort_verdicts();
        }
        if self.format < format::ORDERS_ARE_FILED && format >= format::ORDERS_ARE_FILED {
            self.backfill_settled_times(stamp);
        }
        if self.format < format::CATALOGUE && format >= format::CATALOGUE {
            self.extend_markets(stamp);
            self.backfill_results();
            self.backfill_locator();
        }
        if self.format < format::FILED_WHEN_SETTLED && format >= format::FILED_WHEN_SETTLED {
            self.backfill_sealing(stamp);
        }
        if self.format < format::MARKET_SAFEGUARDS && format >= format::MARKET_SAFEGUARDS {
            self.markets.iter_mut().for_each(|slot| Arc::make_mut(&mut slot.market).backfill_factors());
            self.date_ceilings();
        }
        if self.format < format::UNPAID_WITHDRAWALS && format >= format::UNPAID_WITHDRAWALS {
            self.has_unpaid_withdrawals = self.has_unpaid_receipts();
        }
        let had_journal = self.has_journal();
        self.format = self.format.max(format);
        self.rules = format::rules(self.format);
        assert!(self.format <= self.max_format, "{}", snapshot::too_new(self.format, self.max_format));
        if self.has_journal() && !had_journal {
            self.open_journal(stamp);
        }
        let reaches = |new: u16| before < new && format >= new;
        if reaches(format::STAFF_SAFEGUARDS) {
            self.adopt_safeguards(ctx);
        }
        if reaches(format::CUSTOMER_SAFEGUARDS) {
            self.admin.people.mark_all_unlinked();
        }
        if reaches(format::KNOWN_OUTCOMES) {
            self.guard_old_markets(ctx);
        }
        if reaches(format::RESULTS_REST) {
            self.follow_scores_again();
        }
        if reaches(format::BOUNDED_ACTS) {
            self.admin.grant_odds();
            self.report_open_stakes(ctx);
        }
        if reaches(format::SELECTION_IDS) {
            self.last_old_market = self.market_ids().last();
        }
    }

    /// Must be called whenever a market epoch or cancel epoch advances.
    fn record_interruption(&mut self, ctx: &ApplyContext<'_>, interruption: Interruption) {
        if self.rules.dates_interruptions {
            Arc::make_mut(&mut self.interruptions).note(interruption, ctx.stamp);
        }
    }

    /// Runs one command, message or deadline, then sends its transfers, records its postings and checks the ledger.
    fn with_context<R>(
        &mut self,
        stamp: Stamp,
        out: &mut Out<Self>,
        act: impl FnOnce(&mut Self, &mut ApplyContext<'_>) -> R,
    ) -> R {
        let mut ctx = ApplyContext::new(stamp, out, self.quiet, std::mem::take(&mut self.postings));
        let result = act(self, &mut ctx);
        self.report_paid_debts(&mut ctx);
        self.finish(ctx);
        self.archive_statements();
        self.assert_books();
        result
    }

    /// Archives the statement lines beyond each wallet's limit. Older formats discard them.
    fn archive_statements(&mut self) {
        let filed = self.rules.statements_are_filed;
        let most = if filed { self.filing.lines } else { STATEMENT_LINES };
        while let Some(account) = self.wallets.pop_with_new_lines() {
            if self.wallets.get(account).is_none_or(|wallet| wallet.lines() <= most) {
                continue;
            }
            let Some(statement) = self.wallets.statement_mut(account) else { continue };
            if !filed {
                statement.keep_newest(most);
                continue;
            }
            reached!("statement.filed");
            let mut trees = self.filed.get(&account).cloned().unwrap_or_default();
            statement.file_excess(account, &mut trees, &mut self.history, self.filing);
            self.filed.insert(account, trees);
        }
    }

    /// Asserts I1 for this cell: the posted totals equal the measured ones and sum to zero.
    fn assert_books(&self) {
        let books = &self.head.books;
        let found = self.totals();
        assert_eq!(books.posted, found, "I1: the books of {} are not what its state holds", self.head.id);
        assert_eq!(books.posted.sum(), 0, "I1: the books of {} do not add up to zero", self.head.id);
    }
}

impl Machine for Cell {
    type Command = Command;
    type Verdict = Verdict;
    type Message = Message;
    type Effect = Effect;
    type Frozen = Cell;

    fn apply(&mut self, stamp: Stamp, command: Command, out: &mut Out<Self>) -> Verdict {
        self.with_context(stamp, out, |cell, ctx| cell.dispatch(command, ctx).unwrap_or_else(Verdict::Refused))
    }

    fn receive(&mut self, stamp: Stamp, from: CellId, message: Message, out: &mut Out<Self>) {
        self.with_context(stamp, out, |cell, ctx| {
            cell.record_arrival(from, &message);
            match message {
                Message::Funded(funded) => cell.funded(ctx, from, funded),
                Message::Unpaid { funded, means } => cell.apply_funding(ctx, funded, Some(means)),
                Message::Credits { market, lines } => cell.credits(ctx, from, market, &lines),
                Message::Collect { market, lines } => cell.collect(ctx, from, market, &lines),
                Message::CancelAll { account, market } => cell.cancel_all_here(ctx, account, market),
                Message::Left { market, accounts } => cell.left(market, &accounts),
                Message::Marker { audit } => cell.marker(ctx, from, audit),
                Message::CancelTakenIn { account } => cell.cancel_admitted(ctx, account),
                Message::Policy(policy) => cell.learn_policy(policy),
                Message::Standing { account, standing } => cell.learn_standing(account, standing),
                Message::Barred { account, until } => cell.learn_bar(account, until),
                Message::Unverified { account, is_stopped } => cell.admin.people.stop(account, is_stopped),
                Message::Forget { key, account } => cell.forget(key, account),
                Message::Correction(message) => cell.correction_message(ctx, *message),
                Message::Sportsbook(message) => cell.book_message(ctx, from, *message),
                Message::Oversight(message) => cell.oversee(ctx, *message),
            }
        });
    }

    fn look_ahead<'a>(&self, coming: impl Iterator<Item = Coming<'a, Command, Message>>) {
        self.prefetch(coming);
    }

    fn next_deadline(&self) -> Option<Stamp> {
        self.head.deadlines.next()
    }

    fn fire(&mut self, stamp: Stamp, out: &mut Out<Self>) {
        for (due, deadline) in self.head.deadlines.due(stamp) {
            self.with_context(stamp, out, |cell, ctx| cell.meet(ctx, due, deadline));
        }
    }

    fn freeze(&self) -> Cell {
        self.clone()
    }

    fn snapshot(frozen: &Cell) -> Chunks<'_> {
        frozen.chunks()
    }

    fn restore(&self, bytes: &[u8]) -> Result<Self, String> {
        self.read(bytes)
    }

    /// A new leader starts the bet delays again.
    fn avoids_hand_over(&self) -> bool {
        let markets = self.market_ids().filter_map(|id| self.market(id));
        markets.filter(|market| market.status() != MarketStatus::Closed).any(Market::in_play)
    }

    /// BLAKE3 of the snapshot that would be made now.
    fn digest(&self) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new();
        for chunk in self.chunks() {
            hasher.update(&chunk);
        }
        hasher.finalize().into()
    }

    fn history(&self) -> Option<&History> {
        Some(&self.history)
    }

    fn history_mut(&mut self) -> Option<&mut History> {
        Some(&mut self.history)
    }

    fn frozen_history(frozen: &Cell) -> Option<&History> {
        Some(&frozen.history)
    }

    fn journal(&self) -> Option<&Journal> {
        self.has_journal().then_some(&self.recorder.journal)
    }

    fn journal_mut(&mut self) -> Option<&mut Journal> {
        self.has_journal().then_some(&mut self.recorder.journal)
    }

    fn frozen_journal(frozen: &Cell) -> Option<&Journal> {
        frozen.journal()
    }
}
