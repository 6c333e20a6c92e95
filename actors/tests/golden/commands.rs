//! Entries of a cell's log: a batch of items, each a command of a cell or of the meta cell, a delivery
//! of messages, or a tick.

use std::collections::BTreeMap;

use stakehold_actors::{
    api::WhichOrder,
    domain::{
        cell::Cell,
        command::{AdminCommand, Attributed, Command, Decision},
        customers::{
            credentials::{Digest, PasswordHash, UserName},
            keys::Grant,
            login::{Asker, Holder, LoginAction, LoginCommand},
            person::{Details, Gate, Gates, Identity, PersonAction, Registration},
        },
        ledger::log::SaltSecret,
        listing::options::{MarketOptions, NonRunners},
        ordering::instruction::Fund,
        sportsbook::{BookCommand, PriceTest},
        types::{
            Actor, ApprovalId, EventId, MarketDefinition, MarketResult, Minor, Persistence, Role, Roles,
            RunnerDefinition, RunnerId, StaffId, WinFraction,
        },
    },
};
use stakehold_raft::{
    CellId, Cells, Machine, NodeId,
    meta::{Founding, Member, MetaCommand, MetaOr, WithMeta},
    replica::{Ack, Batch, Delivery, Item, Origin},
};

use crate::golden::{
    ACCOUNT, DELAY_RULES, MARKET, ORDER, RUNNER, admission,
    lines::{check, variants},
    place, reference, replace, samples,
};

/// The command type in a node's log.
type Logged = <WithMeta<Cell> as Machine>::Command;

pub(crate) fn definition() -> MarketDefinition {
    let runner = |id, name: &str| RunnerDefinition { id: RunnerId(id), name: name.into() };
    MarketDefinition {
        event: EventId(12),
        event_name: "The 3.30".into(),
        name: "to be placed".into(),
        market_type: "PLACE".into(),
        runners: vec![runner(301, "First"), runner(302, "Second"), runner(303, "Third")],
        winners: 2,
        complete: true,
        bet_delay_s: 5,
        min_stake: Minor(100),
        max_stake: Minor(1_000_000),
        commission_bp: 500,
        start: Some(1_700_000_060_000),
        market_cap: Some(Minor(300_000)),
        event_cap: None,
    }
}

pub(crate) fn dead_heat() -> MarketResult {
    let fraction = |id, numerator, denominator| (RunnerId(id), WinFraction { numerator, denominator });
    MarketResult::Fractions(vec![fraction(301, 1, 1), fraction(302, 1, 2), fraction(303, 1, 2)])
}

#[test]
fn command_encoding_is_stable() {
    check("commands.txt", include_str!("commands.txt"), |lines| {
        variants!(lines, Command {
            "create account": Command::CreateAccount { .. } =>
                Command::CreateAccount { account: ACCOUNT, name: "Ada".into() },
            "deposit": Command::Deposit { .. } =>
                Command::Deposit { account: ACCOUNT, amount: Minor(50_000), reference: reference("deposit-1") },
            "withdraw": Command::Withdraw { .. } =>
                Command::Withdraw { account: ACCOUNT, amount: Minor(700), reference: reference("withdraw-1") },
            "set cap": Command::SetCap { .. } =>
                Command::SetCap { account: ACCOUNT, cap: Some(Minor(9_000)), reference: reference("cap-1") },
            "lift cap": Command::SetCap { .. } =>
                Command::SetCap { account: ACCOUNT, cap: None, reference: reference("cap-2") },
            "set discount": Command::SetDiscount { .. } =>
                Command::SetDiscount { account: ACCOUNT, discount_bp: 2_500, reference: reference("discount-1") },
            "fund": Command::Fund(_) =>
                Command::Fund(Fund { instruction: place(), admission: admission(), attempt: 2, amount: Minor(5_000) }),
            "heartbeat": Command::Heartbeat { .. } => Command::Heartbeat { account: ACCOUNT, timeout_ms: 5_000 },
            "cancel everywhere": Command::CancelEverywhere { .. } => Command::CancelEverywhere { account: ACCOUNT },
            "create market with options": Command::CreateMarketWith { .. } => Command::CreateMarketWith {
                definition: Box::new(definition()),
                options: MarketOptions { non_runners: Some(NonRunners::None), catalogue: samples::catalogue() },
                default_non_runners: NonRunners::Covered,
                reference: reference("market-1"),
            },
            "create market": Command::CreateMarket { .. } =>
                Command::CreateMarket { definition: Box::new(definition()), reference: reference("market-1") },
            "open": Command::Open { .. } => Command::Open { market: MARKET },
            "suspend": Command::Suspend { .. } => Command::Suspend { market: MARKET },
            "turn in-play": Command::TurnInPlay { .. } => Command::TurnInPlay { market: MARKET, bet_delay_s: 8 },
            "execute": Command::Execute { .. } =>
                Command::Execute { instruction: place(), admission: admission() },
            "execute a replacement": Command::Execute { .. } =>
                Command::Execute { instruction: replace(), admission: admission() },
            "cancel by id": Command::Cancel { .. } => Command::Cancel {
                account: ACCOUNT,
                market: MARKET,
                which: WhichOrder::Id(ORDER),
                reduction: Some(Minor(400)),
                in_funding: false,
            },
            "cancel by reference": Command::Cancel { .. } => Command::Cancel {
                account: ACCOUNT,
                market: MARKET,
                which: WhichOrder::Reference(reference("place-1"), 3),
                reduction: None,
                in_funding: true,
            },
            "cancel all": Command::CancelAll { .. } => Command::CancelAll { account: ACCOUNT, market: MARKET },
            "set persistence": Command::SetPersistence { .. } => Command::SetPersistence {
                account: ACCOUNT,
                market: MARKET,
                order: ORDER,
                persistence: Persistence::Persist,
            },
            "remove runner": Command::RemoveRunner { .. } => Command::RemoveRunner {
                market: MARKET,
                runner: RUNNER,
                factor: 12_500,
                reference: reference("remove-1"),
            },
            "settle": Command::Settle { .. } =>
                Command::Settle { market: MARKET, result: dead_heat(), reference: reference("settle-1") },
            "resettle": Command::Resettle { .. } =>
                Command::Resettle { market: MARKET, result: MarketResult::Void, reference: reference("resettle-1") },
            "finalise": Command::Finalise { .. } => Command::Finalise { market: MARKET },
            "marker": Command::Marker { .. } => Command::Marker { audit: 300 },
            "raise": Command::Raise { .. } => Command::Raise { format: 2 },
            "trim journal": Command::TrimJournal { .. } => Command::TrimJournal { before: 1_700_000_000_000 },
            "put event": Command::PutEvent { .. } =>
                Command::PutEvent { event: samples::event(), reference: reference("event-1") },
            "update market": Command::UpdateMarket { .. } =>
                Command::UpdateMarket { market: MARKET, update: samples::update(), reference: reference("update-1") },
            "amend": Command::Amend(_) => Command::Amend(samples::amendments()),
            "renew heartbeat": Command::RenewHeartbeat { .. } =>
                Command::RenewHeartbeat { account: ACCOUNT, timeout_ms: 10_000, nonce: 9 },
            "reconcile": Command::Reconcile { .. } => Command::Reconcile { market: MARKET },
            "login": Command::Login(_) =>
                Command::Login(Box::new(LoginCommand {
                    holder: Holder::Account(ACCOUNT),
                    asker: Asker::Token,
                    action: LoginAction::RemoveKey { id: 3 },
                })),
            "by": Command::By(_) => Command::By(Box::new(Attributed {
                actor: Actor::Staff(StaffId(300)),
                reason: "why".into(),
                command: Command::Open { market: MARKET },
            })),
            "admin": Command::Admin(_) => Command::Admin(Box::new(AdminCommand::ReleaseHold { account: ACCOUNT })),
            "decide": Command::Decide(_) => Command::Decide(Box::new(Decision {
                approval: ApprovalId(1_061),
                actor: Actor::Staff(StaffId(300)),
                roles: Roles::of(&Role::ALL[..6]),
                approves: true,
                reason: "why".into(),
            })),
            "payment": Command::Payment(_) => Command::Payment(Box::new(crate::golden::payments::begin())),
            "create firm market": Command::CreateFirmMarket { .. } => Command::CreateFirmMarket {
                definition: Box::new(definition()),
                options: MarketOptions::default(),
                default_non_runners: NonRunners::Covered,
                reference: reference("market-1"),
            },
            "set delay rules": Command::SetDelayRules { .. } => Command::SetDelayRules { market: MARKET, rules: DELAY_RULES },
            "match": Command::Match { .. } => Command::Match { call: crate::golden::matches::call(), is_firm: true },
            "correct": Command::Correct(_) => {
                use stakehold_actors::domain::{corrections::{Correction, Fix}, reads::corrections::Bets};
                let bets = Bets { orders: vec![ORDER], account: Some(ACCOUNT), span: Some((1, 2)) };
                let fix = Fix::VoidBets { market: MARKET, bets };
                Command::Correct(Box::new(Correction { fix, note: "late".into(), reference: reference("fix-1") }))
            },
            "resting": Command::Resting { .. } => Command::Resting { rest_s: 120, command: Box::new(Command::Step) },
            "tested": Command::Tested { .. } => {
                let test = Box::new(PriceTest { state: 7, conflicts: vec![MARKET] });
                Command::Tested { test, command: Box::new(Command::Step) }
            },
            "fund all": Command::FundAll(_) => Command::FundAll(crate::golden::fundings()),
            "step": Command::Step => Command::Step,
            "protect": Command::Protect { .. } => Command::Protect { account: ACCOUNT, change: samples::SET_LIMIT },
            "open case": Command::OpenCase { .. } =>
                Command::OpenCase { actor: Actor::Operator, finding: Box::new(samples::case().finding) },
            "open log": Command::OpenLog { .. } => Command::OpenLog { secret: SaltSecret([7; 32]) },
            "sportsbook": Command::Sportsbook(_) =>
                Command::Sportsbook(Box::new(BookCommand::SetTerms(crate::golden::sportsbook::TERMS))),
        });
        let reopen = AdminCommand::ReopenLog { cell: CellId(37), epoch: 2, abandoned: Some("old".into()) };
        lines.value("reopen log", &Command::Admin(Box::new(reopen)));
        let (key, roles, hash) = (StaffId(1_000_001), Roles::of(&Role::ALL[..6]), Digest([3; 32]));
        let gates = Gates::from_iter([Gate::Bets]);
        let grant = Grant { scopes: vec![], networks: vec![], expires: Some(9) };
        for (name, command) in [
            ("add service key", AdminCommand::AddServiceKey { key, name: "feed".into(), roles, hash, grant }),
            ("revoke service key", AdminCommand::RevokeServiceKey { key }),
            ("feed heartbeat", AdminCommand::FeedHeartbeat { cell: CellId(37), timeout_ms: 500 }),
            (
                "set identity",
                AdminCommand::SetIdentity {
                    account: ACCOUNT,
                    identity: Identity::Rejected,
                    gates: Some(gates),
                    check: Some(2),
                },
            ),
        ] {
            lines.value(name, &Command::Admin(Box::new(command)));
        }
        let details = Details::new(UserName::new("a@b.c").unwrap(), "A B".into(), "1990-12-31".into(), "GB".into());
        let (mark, password) = (details.mark, PasswordHash { memory_kib: 8, passes: 1, salt: [4; 16], output: hash });
        let registration = Box::new(Registration { details, terms: "1".into(), password, deposit_limit: None });
        for (name, action) in [
            ("enlist", PersonAction::Enlist(mark)),
            ("register", PersonAction::Register { registration, gates, namesakes: vec![ACCOUNT], attempt: 5 }),
            ("ask for check", PersonAction::AskForCheck),
            ("begin recovery", PersonAction::BeginRecovery(hash)),
            ("recover password", PersonAction::Recover { code: hash, password }),
            ("erase", PersonAction::Erase { closed_before: 9 }),
        ] {
            let command = LoginCommand {
                holder: Holder::Account(ACCOUNT),
                asker: Asker::Node,
                action: LoginAction::Person(action),
            };
            lines.value(name, &Command::Login(Box::new(command)));
        }
    });
}

fn member(incarnation: u32) -> Member {
    Member { incarnation, zone: "north".into(), weight: 100 }
}

#[test]
fn meta_command_encoding_is_stable() {
    check("meta.txt", include_str!("meta.txt"), |lines| {
        variants!(lines, MetaCommand {
            "found": MetaCommand::Found(_) => MetaCommand::Found(Founding {
                cluster: "a-cluster".into(),
                cells: Cells::new(64).unwrap(),
                members: BTreeMap::from([(NodeId(1), member(0)), (NodeId(300), member(1_700_000_000))]),
                placement: BTreeMap::from([
                    (CellId(0), vec![NodeId(1), NodeId(300)]),
                    (CellId::META, vec![NodeId(300), NodeId(1)]),
                ]),
            }),
            "set member": MetaCommand::SetMember(..) => MetaCommand::SetMember(NodeId(300), member(7)),
            "set placement": MetaCommand::SetPlacement(..) =>
                MetaCommand::SetPlacement(CellId(5), vec![NodeId(300), NodeId(2)]),
            "put": MetaCommand::Put { .. } => MetaCommand::Put {
                space: "token".into(),
                key: vec![1, 2, 3],
                value: vec![1, 77],
                expect: Some(6),
            },
            "put whatever is there": MetaCommand::Put { .. } =>
                MetaCommand::Put { space: "token".into(), key: vec![4], value: vec![], expect: None },
            "remove": MetaCommand::Remove { .. } => MetaCommand::Remove { space: "token".into(), key: vec![1, 2, 3] },
        });
    });
}

#[test]
fn batch_encoding_is_stable() {
    let command = || MetaOr::Cell(Command::Open { market: MARKET });
    let meta = || MetaOr::Meta(MetaCommand::Remove { space: "token".into(), key: vec![1] });
    let delivery = || Delivery {
        from: CellId(37),
        first: 1_000,
        hash: 0x0123_4567_89ab_cdef,
        messages: vec![vec![5, 200, 1].into(), vec![].into(), vec![5, 1].into()],
    };
    check("batches.txt", include_str!("batches.txt"), |lines| {
        variants!(lines, Logged {
            "of a cell": MetaOr::Cell(_) => command(),
            "of the meta cell": MetaOr::Meta(_) => meta(),
        });
        variants!(lines, Item<Logged> {
            "command": Item::Command(_) => Item::Command(command()),
            "delivery": Item::Deliver(_) => Item::Deliver(delivery()),
            "tick": Item::Tick => Item::Tick,
        });
        let items = vec![Item::Command(command()), Item::Deliver(delivery()), Item::Tick, Item::Command(meta())];
        let batch: Batch<Logged> = Batch {
            stamp: 1_700_000_000_000,
            origin: Origin { node: 0xfeed_0000_0000_0001, number: 42 },
            acks: vec![Ack { by: CellId(3), through: 999, hash: u64::MAX }, Ack { by: CellId(4), through: 0, hash: 0 }],
            items,
        };
        lines.value("batch", &batch);
        lines.value(
            "batch of nothing",
            &Batch::<Logged> { stamp: 0, origin: Origin::default(), acks: vec![], items: vec![] },
        );
    });
}
