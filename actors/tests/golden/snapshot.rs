//! Snapshots of a small cell with every kind of state, and of a meta cell. The same log must produce the same bytes,
//! and older snapshots must restore. A snapshot holds the streams first, then the machine.
//!
//! Add a line for each new format and keep the old ones: nodes write the old format until all support the new one.

use stakehold_actors::{
    api::WhichOrder,
    domain::{
        cell::Cell,
        command::{AdminCommand, Attributed, Command, Effect, Verdict},
        ordering::instruction::{Fund, Instruction},
        past::format,
        types::{
            AccountId, Actor, EventId, MarketDefinition, MarketId, MarketResult, Minor, OrderRequest, Persistence,
            Refusal, RunnerId, Side, WinFraction,
        },
    },
};
use stakehold_raft::{
    CellId, Cells, Machine, NodeId,
    ids::kind,
    meta::{Founding, Member, MetaCommand, MetaOr, MetaVerdict, WithMeta},
    replica::{Applied, Batch, Item, Origin, Outcome, Replica},
};

use crate::golden::{commands::definition, lines::check, reference};

type Node = WithMeta<Cell>;
type Items = Vec<Item<MetaOr<MetaCommand, Command>>>;

const START: u64 = 1_700_000_000_000;
const HERE: CellId = CellId(0);
const THERE: CellId = CellId(1);

fn two() -> Cells {
    Cells::new(2).unwrap()
}

fn empty(cell: CellId) -> Replica<Node> {
    Replica::new(cell, WithMeta::Cell(Cell::new(cell, two())))
}

fn snapshot(replica: &Replica<Node>) -> Vec<u8> {
    replica.freeze().snapshot().flatten().collect()
}

/// Checks that `bytes` restore to the state of `from` and encode to the same bytes again.
fn same(from: &Replica<Node>, bytes: &[u8]) -> Result<(), String> {
    let restored = from.restore(bytes).map_err(|e| format!("cannot be restored: {e}"))?;
    if restored.digest() != from.digest() {
        return Err("restores to a different state".into());
    }
    if snapshot(&restored) != bytes {
        return Err("encodes differently after a restore".into());
    }
    Ok(())
}

/// Two cells; each entry is a millisecond after the one before.
struct Pair {
    replicas: [Replica<Node>; 2],
    now: u64,
}

impl Pair {
    fn apply(&mut self, cell: CellId, items: Items) -> Applied<Node> {
        self.now += 1;
        let batch = Batch { stamp: self.now, origin: Origin::default(), acks: vec![], items };
        self.replicas[usize::from(cell.0)].apply(batch)
    }

    fn run_with_effects(&mut self, cell: CellId, command: Command) -> (Verdict, Vec<Effect>) {
        let mut applied = self.apply(cell, vec![Item::Command(MetaOr::Cell(command))]);
        match applied.outcomes.pop() {
            Some(Outcome::Verdict(MetaOr::Cell(verdict))) => (verdict, applied.effects),
            other => panic!("a command has a verdict, not {other:?}"),
        }
    }

    fn run(&mut self, cell: CellId, command: Command) -> Verdict {
        self.run_with_effects(cell, command).0
    }

    fn account(&mut self, cell: CellId, from: u64, name: &str) -> AccountId {
        let account = AccountId(placed(kind::ACCOUNT, cell, from));
        assert_eq!(self.run(cell, Command::CreateAccount { account, name: name.into() }), Verdict::Done);
        let deposit = Command::Deposit { account, amount: Minor(100_000), reference: reference("opening") };
        assert!(matches!(self.run(cell, deposit), Verdict::Wallet(_)));
        account
    }

    fn market(&mut self, name: &str, definition: MarketDefinition) -> MarketId {
        let create = Command::CreateMarket { definition: Box::new(definition), reference: reference(name) };
        let Verdict::MarketCreated(market) = self.run(HERE, create) else { panic!("no market") };
        assert_eq!(self.run(HERE, Command::Open { market }), Verdict::Done);
        market
    }

    /// Funds an order. If wallet and market share a cell, the same entry decides or holds it.
    fn bet(&mut self, cell: CellId, order: OrderRequest, amount: i64) -> Vec<Effect> {
        let market = self.replicas[0].machine().cell();
        let admission = market.admission(order.account, order.market, self.now + 1_000).unwrap();
        let fund = Fund { instruction: Instruction::Place(order), admission, attempt: 1, amount: Minor(amount) };
        let (verdict, effects) = self.run_with_effects(cell, Command::Fund(fund));
        assert_eq!(verdict, Verdict::Funding);
        effects
    }

    /// Delivers the pending messages without acknowledging them.
    fn carry(&mut self, from: CellId, to: CellId) {
        let replicas = &self.replicas;
        let after = replicas[usize::from(to.0)].acknowledgement(from).through;
        let delivery = replicas[usize::from(from.0)].outgoing(to, after, 100).expect("something waits");
        let applied = self.apply(to, vec![Item::Deliver(delivery)]);
        assert!(matches!(applied.outcomes[0], Outcome::Receipt(receipt) if !receipt.refused));
    }
}

fn placed(kind: u8, cell: CellId, from: u64) -> u64 {
    (from..).find(|key| two().cell_of(kind, *key) == cell).unwrap()
}

fn order(
    account: AccountId,
    market: MarketId,
    (runner, side): (u64, Side),
    price: u32,
    size: i64,
    name: &str,
) -> OrderRequest {
    OrderRequest {
        account,
        market,
        runner: RunnerId(runner),
        side,
        price,
        size: Minor(size),
        persistence: Persistence::Lapse,
        fill_or_kill: false,
        min_fill: None,
        post_only: false,
        reference: reference(name),
        index: 0,
    }
}

fn winner(runner: u64, of: &[u64]) -> MarketResult {
    let fraction = |id| WinFraction { numerator: u32::from(id == runner), denominator: 1 };
    MarketResult::Fractions(of.iter().map(|id| (RunnerId(*id), fraction(*id))).collect())
}

fn accepted(effects: &[Effect]) -> bool {
    effects.iter().any(|effect| matches!(effect, Effect::OrderDecided { outcome: Ok(_), .. }))
}

/// A cell with statement lines of most kinds; a market with resting, matched, reduced and pending orders; one settled
/// after a non-runner; one with a settlement step due; every kind of verdict; a running audit; and streams in both
/// directions.
fn populated() -> Replica<Node> {
    populated_in_format(format::FIRST)
}

/// Like [`populated`], but raised to `format` while still empty.
fn populated_in_format(format: u16) -> Replica<Node> {
    use Side::{Back, Lay};
    let mut pair = Pair { replicas: [empty(HERE), empty(THERE)], now: START };
    if format > format::FIRST {
        for cell in [HERE, THERE] {
            assert_eq!(pair.run(cell, Command::Raise { format }), Verdict::Done);
        }
    }
    let ada = pair.account(HERE, 1, "Ada");
    let ben = pair.account(HERE, ada.0 + 1, "Ben");
    let eve = pair.account(THERE, 1, "Eve");
    if format >= format::CANCELS_EVERYWHERE {
        let zoe = pair.account(HERE, ben.0 + 1, "Zoe");
        assert_eq!(pair.run(HERE, Command::CancelEverywhere { account: zoe }), Verdict::Done);
    }
    for command in [
        Command::SetCap { account: ada, cap: Some(Minor(90_000)), reference: reference("cap") },
        Command::SetDiscount { account: ada, discount_bp: 1_000, reference: reference("discount") },
        Command::Heartbeat { account: ada, timeout_ms: 60_000 },
        Command::Withdraw { account: ben, amount: Minor(1_000), reference: reference("out") },
    ] {
        assert!(!matches!(pair.run(HERE, command), Verdict::Refused(_)));
    }
    let too_much = Command::Withdraw { account: ben, amount: Minor(900_000), reference: reference("too-much") };
    assert_eq!(pair.run(HERE, too_much), Verdict::Refused(Refusal::InsufficientFunds));

    let event = |from| EventId(placed(kind::EVENT, HERE, from));
    let first = event(1);
    let race = pair.market("race", MarketDefinition { event: first, winners: 1, ..definition() });
    let plain = |event| MarketDefinition { event, winners: 1, start: None, market_cap: None, ..definition() };
    let settled = pair.market("settled", plain(first));
    let due = pair.market("due", plain(event(first.0 + 1)));

    assert!(accepted(&pair.bet(HERE, order(ada, race, (301, Back), 350, 2_000, "back"), 2_000)));
    assert!(accepted(&pair.bet(HERE, order(ben, race, (301, Lay), 350, 1_200, "lay"), 3_000)));
    let rest = order(ben, race, (302, Lay), 200, 500, "rest");
    let rest = OrderRequest { post_only: format >= format::STAYS_POST_ONLY, ..rest };
    assert!(accepted(&pair.bet(HERE, rest, 500)));
    let cut = Command::Cancel {
        account: ada,
        market: race,
        which: WhichOrder::Reference(reference("back"), 0),
        reduction: Some(Minor(300)),
        in_funding: false,
    };
    assert!(matches!(pair.run(HERE, cut), Verdict::Cancelled { cancelled: Minor(300), .. }));
    pair.bet(THERE, order(eve, race, (302, Back), 200, 200, "far"), 200);
    pair.bet(THERE, order(eve, race, (301, Back), 1_000, 100, "farther"), 100);
    pair.carry(THERE, HERE);
    assert!(matches!(pair.run(HERE, Command::CancelAll { account: eve, market: race }), Verdict::CancelledAll { .. }));

    for (market, name) in [(settled, "s"), (due, "d")] {
        assert!(accepted(&pair.bet(HERE, order(ada, market, (302, Back), 300, 1_000, &format!("{name}1")), 1_000)));
        assert!(accepted(&pair.bet(HERE, order(ben, market, (302, Lay), 300, 1_000, &format!("{name}2")), 2_000)));
    }
    let remove = Command::RemoveRunner {
        market: settled,
        runner: RunnerId(303),
        factor: 10_000,
        reference: reference("remove"),
    };
    assert_eq!(pair.run(HERE, remove), Verdict::Done);
    let settle = |market, result| Command::Settle { market, result, reference: reference(&format!("settle-{market}")) };
    assert_eq!(pair.run(HERE, settle(settled, winner(302, &[301, 302]))), Verdict::Done);

    if format >= format::KNOWN_OUTCOMES {
        let command = Command::Admin(AdminCommand::DismissNews { market: race }.into());
        pair.run(HERE, Command::By(Attributed { actor: Actor::Operator, reason: String::new(), command }.into()));
        assert_eq!(pair.run(HERE, Command::Open { market: race }), Verdict::Done);
    }

    let waits = pair.bet(HERE, order(ben, race, (303, Back), 500, 30_000, "short"), 1_500);
    assert!(waits.iter().any(|effect| matches!(effect, Effect::OrderPending { .. })));
    let in_advance = Command::Cancel {
        account: ada,
        market: race,
        which: WhichOrder::Reference(reference("never"), 0),
        reduction: None,
        in_funding: true,
    };
    assert!(matches!(pair.run(HERE, in_advance), Verdict::Cancelled { order: None, .. }));
    assert_eq!(pair.run(HERE, Command::Marker { audit: 7 }), Verdict::Done);
    assert_eq!(pair.run(HERE, settle(due, winner(301, &[301, 302, 303]))), Verdict::Done);

    let [replica, _] = pair.replicas;
    let cell = replica.machine().cell();
    assert_eq!(cell.markets().held(ben, race), Minor(1_500));
    assert_eq!(cell.audit(7), None, "a marker is still to come");
    assert_eq!(cell.market_view(settled).unwrap().settlement, 1);
    assert_eq!(cell.next_deadline(), Some(pair.now), "a settlement goes on");
    assert!(replica.outgoing(THERE, 0, 100).is_some() && replica.acknowledgement(THERE).through == 2);
    let lines = |account| cell.statement(account, None, 50).unwrap().into_iter().map(|line| line.kind);
    let mut kinds: Vec<String> = lines(ada).chain(lines(ben)).collect();
    kinds.sort();
    kinds.dedup();
    assert_eq!(kinds, ["deposit", "fund", "release", "settle", "withdraw"]);
    replica
}

fn founded() -> Replica<Node> {
    let mut replica = Replica::new(CellId::META, WithMeta::Meta(Default::default()));
    let member = |weight| Member { incarnation: 3, zone: "north".into(), weight };
    let put = |key| MetaCommand::Put { space: "token".into(), key: vec![key; 2], value: vec![1, 77], expect: None };
    let founding = Founding {
        cluster: "a-cluster".into(),
        cells: two(),
        members: [(NodeId(1), member(100)), (NodeId(2), member(50))].into(),
        placement: [(HERE, vec![NodeId(1), NodeId(2)]), (CellId::META, vec![NodeId(2)])].into(),
    };
    for (stamp, command) in (START..).zip([MetaCommand::Found(founding), put(5), put(6), put(5)]) {
        let items = vec![Item::Command(MetaOr::Meta(command))];
        let applied = replica.apply(Batch { stamp, origin: Origin::default(), acks: vec![], items });
        assert!(matches!(applied.outcomes[..], [Outcome::Verdict(MetaOr::Meta(MetaVerdict::Done(_)))]));
        assert!(applied.effects.is_empty() && applied.sent_to.is_empty());
    }
    replica
}

#[test]
fn snapshots_are_stable_and_restore() {
    check("snapshots.txt", include_str!("snapshots.txt"), |lines| {
        let raised = |format| {
            let mut replica = populated();
            let raise = Item::Command(MetaOr::Cell(Command::Raise { format }));
            replica.apply(Batch { stamp: START, origin: Origin::default(), acks: vec![], items: vec![raise] });
            replica
        };
        // One entry finalises the market, and the next archives its orders.
        let finalised = |entries| {
            let mut replica = populated_in_format(format::ORDERS_ARE_FILED);
            let cell = replica.machine().cell();
            let market = cell.market_ids().find(|id| cell.market(*id).is_some_and(|m| m.settlement() > 0)).unwrap();
            let finalise = Item::Command(MetaOr::Cell(Command::Finalise { market }));
            for item in [finalise, Item::Tick].into_iter().take(entries) {
                replica.apply(Batch { stamp: 2 * START, origin: Origin::default(), acks: vec![], items: vec![item] });
            }
            replica
        };
        let mut filing = populated_in_format(format::FILED_WHEN_SETTLED);
        for stamp in [2 * START, 3 * START] {
            filing.apply(Batch { stamp, origin: Origin::default(), acks: vec![], items: vec![Item::Tick] });
        }
        let cell = filing.machine().cell();
        assert!(cell.markets().files_orders() && cell.market_ids().any(|id| cell.market(id).unwrap().is_filed()));
        let cells = [
            ("cell of format 1", populated()),
            ("cell of format 2", raised(format::NAMES_IN_CHARACTERS)),
            ("cell of format 3 that was raised to it", raised(format::ANSWERS_BY_MARKET)),
            ("cell of format 3", populated_in_format(format::ANSWERS_BY_MARKET)),
            ("cell of format 4", populated_in_format(format::CANCELS_EVERYWHERE)),
            ("cell of format 4 that is to file orders", finalised(1)),
            ("cell of format 4 that has filed them", finalised(2)),
            ("cell of format 5", populated_in_format(format::STAYS_POST_ONLY)),
            ("cell of format 6", populated_in_format(format::NO_GAIN_BY_ROUNDING)),
            ("cell of format 7", populated_in_format(format::NO_WAY_AROUND_ROUNDING)),
            ("cell of format 8", populated_in_format(format::FUNDED_UNTIL_IT_FITS)),
            ("cell of format 9", populated_in_format(format::WALLET_TELLS_ITS_MEANS)),
            ("cell of format 10", populated_in_format(format::DATES_INTERRUPTIONS)),
            ("cell of format 11", populated_in_format(format::MARKET_OPTIONS)),
            ("cell of format 11 with a filed and a sealed market", filing),
            ("cell of format 12", populated_in_format(format::MARKET_SAFEGUARDS)),
            ("cell of format 13", populated_in_format(format::UNPAID_WITHDRAWALS)),
            ("meta cell", founded()),
        ];
        for (name, replica) in cells {
            lines.read(name, &snapshot(&replica), |line| same(&replica, line));
            // Replicas on different releases must compute the same state hash (I7).
            lines.read(&format!("hash of the {name}"), &replica.digest(), |_| Ok(()));
        }
    });
}
