//! Unit tests of a cell. `tests/examples` and the simulator cover the protocol between cells.

mod options;
mod refusals;

use std::collections::BTreeSet;

use stakehold_raft::ids::kind;

use super::*;
use crate::domain::{
    base::Needed,
    ledger::{Account, Posting, audit::AuditPart},
    ordering::instruction::{Admission, Fund, Funded, Instruction, WhichOrder},
    past::format,
    types::{
        AccountId, EventId, MarketDefinition, MarketId, MarketResult, Minor, OrderRequest, Persistence, Reference,
        Refusal, RunnerId, Side, WinFraction,
    },
};

const NOW: Stamp = 1_000;

/// Applies a command as a replica does, firing due deadlines first.
fn apply(cell: &mut Cell, stamp: Stamp, command: Command) -> (Verdict, Vec<(CellId, Message)>, Vec<Effect>) {
    let mut out = Out::new(BTreeSet::new());
    if cell.next_deadline().is_some_and(|due| due <= stamp) {
        cell.fire(stamp, &mut out);
    }
    let verdict = cell.apply(stamp, command, &mut out);
    (verdict, out.messages, out.effects)
}

fn run(cell: &mut Cell, command: Command) -> Verdict {
    apply(cell, NOW, command).0
}

fn reference(text: impl ToString) -> Reference {
    Reference::new(&text.to_string()).unwrap()
}

fn restored(cell: &Cell) -> Cell {
    cell.restore(&Cell::snapshot(cell).flatten().collect::<Vec<u8>>()).unwrap()
}

fn single_cell() -> Cell {
    Cell::new(CellId(0), Cells::new(1).unwrap())
}

fn account(cell: &mut Cell, account: u64, deposit: i64) -> AccountId {
    let id = AccountId(account);
    assert_eq!(run(cell, Command::CreateAccount { account: id, name: "u".into() }), Verdict::Done);
    let deposit = Command::Deposit { account: id, amount: Minor(deposit), reference: reference("in") };
    assert!(matches!(run(cell, deposit), Verdict::Wallet(_)));
    id
}

fn definition(event: u64) -> MarketDefinition {
    MarketDefinition {
        min_stake: Minor(1),
        ..MarketDefinition::win(EventId(event), "event", (1..=3).map(|n| (n, n.to_string())))
    }
}

fn market(cell: &mut Cell, name: &str, definition: MarketDefinition) -> MarketId {
    let create = Command::CreateMarket { definition: Box::new(definition), reference: reference(name) };
    let Verdict::MarketCreated(market) = run(cell, create.clone()) else { panic!("no market") };
    assert_eq!(run(cell, create), Verdict::MarketCreated(market), "the same reference, the same market");
    assert_eq!(run(cell, Command::Open { market }), Verdict::Done);
    market
}

fn order(account: AccountId, market: MarketId, side: Side, size: i64, name: impl ToString) -> Instruction {
    Instruction::Place(OrderRequest {
        account,
        market,
        runner: RunnerId(1),
        side,
        price: 200,
        size: Minor(size),
        persistence: Persistence::Lapse,
        fill_or_kill: false,
        min_fill: None,
        post_only: false,
        reference: reference(name),
        index: 0,
    })
}

fn fund(cell: &Cell, instruction: Instruction, amount: i64) -> Command {
    let admission = cell.admission(instruction.account(), instruction.market(), NOW + 1_000).unwrap();
    Command::Fund(Fund { instruction, admission, attempt: 1, amount: Minor(amount) })
}

fn outcome(effects: &[Effect]) -> Result<crate::domain::types::OrderView, Refusal> {
    let decided = effects.iter().find_map(|effect| match effect {
        Effect::OrderDecided { outcome, .. } => Some(outcome.clone()),
        _ => None,
    });
    decided.expect("the order has a verdict")
}

#[test]
fn where_wallet_and_market_share_a_cell_it_is_one_apply() {
    let mut cell = single_cell();
    let (u, m) = (account(&mut cell, 1, 500), market(&mut cell, "m", definition(1)));
    let command = fund(&cell, order(u, m, Side::Back, 200, "a"), 200);
    let (verdict, messages, effects) = apply(&mut cell, NOW, command);
    assert_eq!((verdict, messages), (Verdict::Funding, vec![]));
    assert_eq!(outcome(&effects).unwrap().remaining, Minor(200));
    assert_eq!(cell.account_view(u).unwrap().available, Minor(300));
    assert_eq!((cell.totals().margin, cell.totals().external, cell.totals().sum()), (200, -500, 0));
}

#[test]
fn a_cell_for_clients_has_the_same_state_and_fewer_effects() {
    let (mut watched, mut quiet) = (single_cell(), single_cell().for_clients());
    let [(u, v, m), other] = [&mut watched, &mut quiet]
        .map(|cell| (account(cell, 1, 500), account(cell, 2, 500), market(cell, "m", definition(1))));
    assert_eq!((u, v, m), other);
    let commands = [
        fund(&watched, order(u, m, Side::Back, 200, "a"), 200),
        fund(&watched, order(v, m, Side::Lay, 150, "b"), 150),
        Command::CancelAll { account: u, market: m },
        Command::Settle { market: m, result: MarketResult::Void, reference: reference("void") },
        // The settlement step fires before this command.
        Command::Marker { audit: 1 },
    ];
    let mut kept = Vec::new();
    for command in commands {
        let is_for_clients =
            |effect: &Effect| !matches!(effect, Effect::Order { .. } | Effect::Credited { .. } | Effect::Posted(_));
        let (verdict, messages, effects) = apply(&mut watched, NOW, command.clone());
        let (for_clients, others): (Vec<_>, Vec<_>) = effects.into_iter().partition(is_for_clients);
        assert_eq!(apply(&mut quiet, NOW, command), (verdict, messages, for_clients));
        kept.push(others.len());
        assert_eq!(quiet.digest(), watched.digest());
        let snapshot: Vec<u8> = Cell::snapshot(&quiet.freeze()).flatten().collect();
        quiet = quiet.restore(&snapshot).unwrap();
    }
    assert_eq!(kept.iter().filter(|kept| **kept > 0).count(), 4, "{kept:?}");
}

#[test]
fn a_market_is_found_by_its_own_number_only() {
    let mut cell = single_cell();
    let markets = [1, 2].map(|event| market(&mut cell, &event.to_string(), definition(event)));
    assert_eq!(markets, [MarketId::new(0, 1), MarketId::new(0, 2)]);
    assert_eq!(markets.map(|id| cell.market(id).map(Market::id)), markets.map(Some));
    let others = [MarketId::new(0, 0), MarketId::new(0, 3), MarketId::new(1, 1), MarketId(0), MarketId(u64::MAX)];
    assert!(others.iter().all(|id| cell.market(*id).is_none()));
}

#[test]
fn no_money_leaves_for_a_cell_that_is_not_there() {
    let mut cell = single_cell();
    let u = account(&mut cell, 1, 500);
    let instruction = order(u, MarketId::new(1, 1), Side::Back, 200, "a");
    let admission = Admission { epoch: 1, cancel_epoch: 0, good_until: NOW + 1_000 };
    let fund = Command::Fund(Fund { instruction, admission, attempt: 1, amount: Minor(200) });
    assert_eq!(apply(&mut cell, NOW, fund), (Verdict::Refused(Refusal::UnknownMarket), vec![], vec![]));
    assert_eq!(cell.account_view(u).unwrap().available, Minor(500));
}

#[test]
fn a_congested_stream_refuses_funding_and_remembers_nothing() {
    let cells = Cells::new(2).unwrap();
    let mut cell = Cell::new(CellId(0), cells);
    let id = (1..).find(|key| cells.cell_of(kind::ACCOUNT, *key) == CellId(0)).unwrap();
    let u = account(&mut cell, id, 500);
    let instruction = order(u, MarketId::new(1, 1), Side::Back, 200, "a");
    let admission = Admission { epoch: 1, cancel_epoch: 0, good_until: NOW };
    let command = Command::Fund(Fund { instruction, admission, attempt: 1, amount: Minor(200) });
    let (before, mut out) = (cell.digest(), Out::new(BTreeSet::from([CellId(1)])));
    assert_eq!(cell.apply(NOW, command.clone(), &mut out), Verdict::Busy);
    assert_eq!(cell.digest(), before);
    let (verdict, messages, _) = apply(&mut cell, NOW, command);
    assert_eq!((verdict, messages.len()), (Verdict::Funding, 1));
}

#[test]
fn invalid_commands_are_refused_and_change_nothing() {
    let mut cell = Cell::new(CellId(0), Cells::new(2).unwrap());
    let cells = Cells::new(2).unwrap();
    let key = |kind, cell| (1..).find(|key| cells.cell_of(kind, *key) == CellId(cell)).unwrap();
    let mine = account(&mut cell, key(kind::ACCOUNT, 0), 500);
    let elsewhere = AccountId(key(kind::ACCOUNT, 1));
    let event_elsewhere = Box::new(definition(key(kind::EVENT, 1)));
    let unknown = MarketId::new(0, 9);
    let admission = Admission { epoch: 1, cancel_epoch: 0, good_until: NOW };
    let nowhere = order(mine, MarketId(5), Side::Back, 1, "n");
    let bad_fund = |instruction: &Instruction, amount, attempt| {
        let instruction = instruction.clone();
        Command::Fund(Fund { instruction, admission, attempt, amount: Minor(amount) })
    };
    let cases = [
        (Command::CreateAccount { account: elsewhere, name: "u".into() }, Refusal::UnknownAccount),
        (Command::CreateAccount { account: mine, name: "other".into() }, Refusal::AccountExists),
        (Command::CreateAccount { account: AccountId(0), name: "u".into() }, Refusal::UnknownAccount),
        (Command::Heartbeat { account: elsewhere, timeout_ms: 1000 }, Refusal::UnknownAccount),
        (Command::Heartbeat { account: mine, timeout_ms: 1 }, Refusal::InvalidAmount),
        (Command::Heartbeat { account: mine, timeout_ms: u64::MAX }, Refusal::InvalidAmount),
        (Command::CancelEverywhere { account: elsewhere }, Refusal::UnknownAccount),
        (Command::Open { market: unknown }, Refusal::UnknownMarket),
        (Command::CancelAll { account: mine, market: unknown }, Refusal::UnknownMarket),
        (Command::Finalise { market: unknown }, Refusal::UnknownMarket),
        (bad_fund(&nowhere, 5, 1), Refusal::UnknownMarket),
        (bad_fund(&nowhere, 0, 1), Refusal::UnknownMarket),
        (bad_fund(&order(mine, unknown, Side::Back, 1, "x"), 0, 1), Refusal::InvalidAmount),
        (bad_fund(&order(mine, unknown, Side::Back, 1, "x"), i64::MIN, 1), Refusal::InvalidAmount),
        (bad_fund(&order(mine, unknown, Side::Back, 1, "x"), i64::MAX, 1), Refusal::InvalidAmount),
        (bad_fund(&order(mine, unknown, Side::Back, 1, "x"), 5, 0), Refusal::InvalidAmount),
        (Command::Execute { instruction: nowhere.clone(), admission }, Refusal::UnknownMarket),
        (Command::Deposit { account: elsewhere, amount: Minor(1), reference: reference("d") }, Refusal::UnknownAccount),
    ];
    let before = cell.digest();
    for (command, refusal) in cases {
        let text = format!("{command:?}");
        assert_eq!(run(&mut cell, command), Verdict::Refused(refusal), "{text}");
        assert_eq!(cell.digest(), before, "{text}");
    }
    // These refusals are stored under their references, but move no money.
    let amounts = [0, -1, i64::MIN, i64::MAX, Minor::MAX_AMOUNT.0 + 1];
    for (n, amount) in amounts.into_iter().enumerate() {
        for withdraw in [false, true] {
            let (amount, reference) = (Minor(amount), reference(format!("bad{n}{withdraw}")));
            let command = match withdraw {
                false => Command::Deposit { account: mine, amount, reference },
                true => Command::Withdraw { account: mine, amount, reference },
            };
            assert_eq!(run(&mut cell, command), Verdict::Refused(Refusal::InvalidAmount));
        }
    }
    let create = Command::CreateMarket { definition: event_elsewhere, reference: reference("m") };
    assert_eq!(run(&mut cell, create), Verdict::Refused(Refusal::InvalidDefinition));
    assert_eq!(cell.account_view(mine).unwrap().available, Minor(500));
}

#[test]
fn a_wallet_call_has_one_effect_and_one_answer() {
    let mut cell = single_cell();
    let u = account(&mut cell, 1, 500);
    let withdraw = |amount| Command::Withdraw { account: u, amount: Minor(amount), reference: reference("w") };
    let first = run(&mut cell, withdraw(400));
    assert!(matches!(&first, Verdict::Wallet(receipt) if receipt.available == Minor(100)));
    assert_eq!(run(&mut cell, withdraw(400)), first);
    assert_eq!(run(&mut cell, withdraw(401)), Verdict::Refused(Refusal::ReferenceReused));
    let too_much = Command::Withdraw { account: u, amount: Minor(400), reference: reference("w2") };
    assert_eq!(run(&mut cell, too_much.clone()), Verdict::Refused(Refusal::InsufficientFunds));
    let more = Command::Deposit { account: u, amount: Minor(900), reference: reference("d2") };
    run(&mut cell, more);
    assert_eq!(run(&mut cell, too_much), Verdict::Refused(Refusal::InsufficientFunds), "a refusal is remembered");
    assert_eq!(cell.account_view(u).unwrap().available, Minor(1_000));
}

#[test]
fn other_commands_get_in_between_the_steps_of_a_settlement() {
    let mut cell = Cell::with_settlement_step(CellId(0), Cells::new(1).unwrap(), 2);
    let (m, other) = (market(&mut cell, "m", definition(1)), market(&mut cell, "o", definition(2)));
    let accounts: Vec<AccountId> = (1..=5).map(|n| account(&mut cell, n, 100)).collect();
    for u in &accounts {
        let command = fund(&cell, order(*u, m, Side::Back, 60, u), 60);
        run(&mut cell, command);
    }
    // Unmatched orders lapse when the settlement begins, so the steps only return the margins.
    let settle = Command::Settle { market: m, result: MarketResult::Void, reference: reference("s") };
    assert_eq!(run(&mut cell, settle), Verdict::Done);
    let mut settled = 0;
    for n in 0..4 {
        assert!(settled > 0 || cell.next_deadline() == Some(NOW), "the next step is due now");
        let command = fund(&cell, order(accounts[0], other, Side::Back, 10, format!("between{n}")), 10);
        let (_, _, effects) = apply(&mut cell, NOW, command);
        assert!(outcome(&effects).is_ok());
        let paid = Effect::Settled { market: m, version: 1 };
        settled += effects.iter().filter(|effect| **effect == paid).count();
        assert_eq!(settled == 1, n >= 2, "five accounts are three steps of two");
    }
}

#[test]
fn an_entry_takes_one_step_however_many_items_it_has() {
    let mut cell = Cell::with_settlement_step(CellId(0), Cells::new(1).unwrap(), 2);
    run(&mut cell, Command::Raise { format: format::ONE_STEP_AN_ENTRY });
    let m = market(&mut cell, "m", definition(1));
    for n in 1..=5 {
        let u = account(&mut cell, n, 100);
        let command = fund(&cell, order(u, m, Side::Back, 60, u), 60);
        run(&mut cell, command);
    }
    let settle = Command::Settle { market: m, result: MarketResult::Void, reference: reference("s") };
    for (begins, command) in [(NOW, settle), (2 * NOW, Command::Finalise { market: m })] {
        assert_eq!(apply(&mut cell, begins, command).0, Verdict::Done);
        for step in 0..3 {
            assert_eq!(cell.next_deadline(), Some(begins + step), "five are three steps of two");
            for _ in 0..10 {
                apply(&mut cell, begins + step, Command::Heartbeat { account: AccountId(1), timeout_ms: 0 });
            }
        }
        assert_eq!(cell.next_deadline(), None);
    }
}

#[test]
fn a_settlement_steps_when_its_leader_says_so_or_after_a_pause() {
    let mut cell = Cell::with_settlement_step(CellId(0), Cells::new(1).unwrap(), 2);
    assert_eq!(run(&mut cell, Command::Step), Verdict::Refused(Refusal::WrongState));
    run(&mut cell, Command::Raise { format: format::BOUNDED_WORK });
    let m = market(&mut cell, "m", definition(1));
    let accounts: Vec<AccountId> = (1..=7).map(|n| account(&mut cell, n, 100)).collect();
    for u in &accounts {
        let command = fund(&cell, order(*u, m, Side::Back, 60, u), 60);
        run(&mut cell, command);
    }
    let settle = Command::Settle { market: m, result: MarketResult::Void, reference: reference("s") };
    let other = || Command::Heartbeat { account: AccountId(1), timeout_ms: 0 };
    run(&mut cell, settle);
    for (ms, command, expected) in [
        (0, other(), 2),
        (99, other(), 2),
        (100, other(), 4),
        (101, Command::Step, 6),
        (200, other(), 6),
        (201, other(), 7),
    ] {
        apply(&mut cell, NOW + ms, command);
        let paid = accounts.iter().filter(|u| cell.account_view(**u).unwrap().available == Minor(100)).count();
        assert_eq!(paid, expected, "after {ms} ms");
    }
}

#[test]
fn a_total_loss_gets_a_settlement_line() {
    let mut cell = single_cell();
    let m = market(&mut cell, "m", definition(1));
    let [backer, layer, aside] = [1, 2, 3].map(|n| account(&mut cell, n, 500));
    let place = |cell: &mut Cell, instruction| {
        let command = fund(cell, instruction, 200);
        run(cell, command);
    };
    place(&mut cell, order(aside, m, Side::Back, 200, "c"));
    run(&mut cell, Command::CancelAll { account: aside, market: m });
    for instruction in [order(backer, m, Side::Back, 200, "a"), order(layer, m, Side::Lay, 200, "b")] {
        place(&mut cell, instruction);
    }
    let fraction = |id| WinFraction { numerator: u32::from(id == 2), denominator: 1 };
    let result = MarketResult::Fractions((1..=3).map(|id| (RunnerId(id), fraction(id))).collect());
    let settle = Command::Settle { market: m, result, reference: reference("s") };
    assert_eq!(run(&mut cell, settle), Verdict::Done);
    // Any further command fires the settlement step.
    account(&mut cell, 4, 1);
    let settled = |account| {
        let lines = cell.statement(account, None, 50).unwrap();
        lines.into_iter().filter(|line| line.kind == "settle").map(|line| line.amount.0).collect::<Vec<_>>()
    };
    let (lost, won, nothing) = (settled(backer), settled(layer), settled(aside));
    assert_eq!((lost, nothing), (vec![0], vec![]), "a lost margin gets a line, no margin gets none");
    assert!(won.len() == 1 && won[0] > 200, "{won:?}");
}

#[test]
fn a_heartbeat_and_a_start_that_are_due_fire_in_order_before_the_command() {
    let mut cell = single_cell();
    let (u, m) = (
        account(&mut cell, 1, 500),
        market(&mut cell, "m", MarketDefinition { start: Some(NOW + 50), ..definition(1) }),
    );
    run(&mut cell, Command::Heartbeat { account: u, timeout_ms: 500 });
    let command = fund(&cell, order(u, m, Side::Back, 200, "a"), 200);
    let (_, _, effects) = apply(&mut cell, NOW + 50, command);
    assert_eq!(outcome(&effects), Err(Refusal::MarketChanged), "the start came first");
    assert_eq!(cell.account_view(u).unwrap().available, Minor(500));
    let (_, _, effects) = apply(&mut cell, NOW + 500, Command::Marker { audit: 1 });
    assert_eq!(effects[0], Effect::HeartbeatExpired { account: u });
}

#[test]
fn an_events_exposure_is_the_sum_over_its_markets_and_its_cap_counts_them_all() {
    let mut cell = single_cell();
    let u = account(&mut cell, 1, 1_000);
    let capped = || MarketDefinition { event_cap: Some(Minor(300)), ..definition(1) };
    let (a, b) = (market(&mut cell, "a", capped()), market(&mut cell, "b", capped()));
    let elsewhere = market(&mut cell, "c", definition(2));
    let mut place = |market, size, name: &str| {
        let command = fund(&cell, order(u, market, Side::Back, size, name), size);
        outcome(&apply(&mut cell, NOW, command).2)
    };
    assert!(place(a, 200, "1").is_ok());
    assert!(place(elsewhere, 200, "2").is_ok());
    assert_eq!(place(b, 101, "3"), Err(Refusal::EventCap));
    assert!(place(b, 100, "4").is_ok());
    assert_eq!(cell.markets().event_exposure(EventId(1), u), Minor(300));
}

/// Runs an audit over both cells and returns the sum of its parts.
fn audit(cells: &mut [Cell; 2], number: u64) -> i128 {
    let mut parts: Vec<AuditPart> = Vec::new();
    let (_, messages, _) = apply(&mut cells[0], NOW, Command::Marker { audit: number });
    let mut queue: Vec<_> = messages.into_iter().map(|(to, message)| (CellId(0), to, message)).collect();
    while let Some((from, to, message)) = queue.pop() {
        let mut out = Out::new(BTreeSet::new());
        cells[usize::from(to.0)].receive(NOW, from, message, &mut out);
        queue.extend(out.messages.into_iter().map(|(next, message)| (to, next, message)));
        parts.extend(out.effects.into_iter().filter_map(|effect| match effect {
            Effect::Audited(part) => Some(part),
            _ => None,
        }));
    }
    assert_eq!(parts.len(), 2);
    assert_eq!(cells[0].audit(number).as_ref(), parts.iter().find(|part| part.cell == CellId(0)));
    parts.iter().map(AuditPart::sum).sum()
}

#[test]
fn a_penny_from_nowhere_turns_the_audit_non_zero() {
    let two = Cells::new(2).unwrap();
    let mut cells = [CellId(0), CellId(1)].map(|id| Cell::new(id, two));
    let id = (1..).find(|key| two.cell_of(kind::ACCOUNT, *key) == CellId(1)).unwrap();
    let u = account(&mut cells[1], id, 500);
    assert_eq!(audit(&mut cells, 1), 0);
    run(&mut cells[1], Command::Deposit { account: u, amount: Minor(100), reference: reference("right") });
    assert_eq!(audit(&mut cells, 2), 0);

    // Credit a penny that no other cell sent. The cell's own ledger still balances, so only the audit can notice.
    let cell = &mut cells[1];
    cell.state.base.wallets.change(u, |wallet| wallet.credit(Minor(1))).unwrap();
    let posting = Posting::new(Account::Transit { from: CellId(0), to: cell.id() }, Account::Wallet(u), Minor(1));
    cell.state.base.ledger.posted.post(&posting);
    cell.state.base.ledger.measured.transit -= 1;
    assert_eq!(audit(&mut cells, 3), 1);
}

#[test]
#[should_panic(expected = "I1")]
fn a_balance_change_without_a_posting_halts_the_replica() {
    let mut cell = single_cell();
    let u = account(&mut cell, 1, 500);
    cell.state.base.wallets.change(u, |wallet| wallet.credit(Minor(1))).unwrap();
    run(&mut cell, Command::Marker { audit: 1 });
}

#[test]
fn merged_credits_never_overtake_an_audit_marker() {
    let two = Cells::new(2).unwrap();
    let mut cell = Cell::new(CellId(0), two);
    let u = AccountId((1..).find(|key| two.cell_of(kind::ACCOUNT, *key) == CellId(1)).unwrap());
    let funded = |name: &str| {
        let instruction = order(u, MarketId::new(0, 9), Side::Back, 5, name);
        let admission = Admission { epoch: 1, cancel_epoch: 0, good_until: NOW };
        Message::Funded(Funded { instruction, admission, attempt: 1, amount: Minor(5), refusal: None, discount_bp: 0 })
    };
    // The messages of one delivery share an output buffer.
    let mut out = Out::new(BTreeSet::new());
    for message in [funded("a"), funded("b"), Message::Marker { audit: 1 }, funded("c"), funded("d")] {
        cell.receive(NOW, CellId(1), message, &mut out);
    }
    let money: Vec<i64> = out
        .messages
        .iter()
        .filter_map(|(_, message)| match message {
            Message::Credits { lines, .. } => Some(lines.iter().map(|line| line.amount.0).sum()),
            Message::Marker { .. } => Some(-1),
            _ => None,
        })
        .collect();
    assert_eq!(money.iter().filter(|money| **money > 0).sum::<i64>(), 20);
    let marker = money.iter().position(|money| *money == -1).unwrap();
    assert_eq!(money[..marker].iter().sum::<i64>(), 10, "{money:?}");
}

#[test]
fn only_the_last_audits_are_kept_and_a_late_marker_starts_none_again() {
    let mut cell = single_cell();
    for number in 1..=6 {
        run(&mut cell, Command::Marker { audit: number });
    }
    let kept: Vec<u64> = (1..=6).filter(|number| cell.audit(*number).is_some()).collect();
    assert_eq!(kept, [3, 4, 5, 6]);
    let (_, _, effects) = apply(&mut cell, NOW, Command::Marker { audit: 2 });
    assert_eq!((effects, cell.audit(2)), (vec![], None));
}

#[test]
fn a_snapshot_comes_in_bounded_chunks_and_only_into_its_own_cell() {
    let mut cell = single_cell();
    let m = market(&mut cell, "m", definition(1));
    for n in 1..=3_000 {
        let u = account(&mut cell, n, 100);
        let command = fund(&cell, order(u, m, Side::Back, 60, n), 60);
        run(&mut cell, command);
    }
    let frozen = cell.freeze();
    let bytes: Vec<u8> =
        Cell::snapshot(&frozen).inspect(|chunk| assert!(chunk.len() <= 256 * 1024)).flatten().collect();
    let restored = single_cell().restore(&bytes).unwrap();
    assert_eq!((restored.digest(), restored.totals()), (cell.digest(), cell.totals()));
    let other = Cell::new(CellId(1), Cells::new(2).unwrap()).restore(&bytes).unwrap_err();
    assert_eq!(other, "the snapshot is of cell c0 of 1, not c1 of 2");
    for (bytes, complaint) in [
        (&bytes[..bytes.len() - 1], "cannot be read"),
        (&[&bytes[..], b"x"].concat()[..], "1 bytes too many"),
        (&[9], "version 9"),
        (&[], "empty"),
    ] {
        let error = single_cell().restore(bytes).unwrap_err();
        assert!(error.contains(complaint), "{error}");
    }
}

#[test]
fn a_cell_is_raised_to_a_newer_format_once_and_its_snapshots_say_so() {
    let mut cell = single_cell();
    let bytes = |cell: &Cell| Cell::snapshot(cell).flatten().collect::<Vec<u8>>();
    let old = |cell: &Cell| single_cell().knowing(format::FIRST).restore(&bytes(cell));
    // 100 characters, 200 bytes.
    let named = |account| Command::CreateAccount { account: AccountId(account), name: "é".repeat(100) };
    assert_eq!(run(&mut cell, named(1)), Verdict::Refused(Refusal::InvalidDefinition));
    assert_eq!(old(&cell).unwrap().digest(), cell.digest(), "an older program reads what a newer one has written");

    let raise = |format| Command::Raise { format };
    assert_eq!(run(&mut cell, raise(format::NEWEST)), Verdict::Done);
    assert_eq!(run(&mut cell, raise(format::FIRST)), Verdict::Done);
    assert_eq!(cell.format(), format::NEWEST, "a format is never lowered");
    assert_eq!(run(&mut cell, named(1)), Verdict::Done);
    let restored = single_cell().restore(&bytes(&cell)).unwrap();
    assert_eq!((restored.format(), restored.digest()), (cell.format(), cell.digest()));
    let refused = old(&cell).unwrap_err();
    assert!(refused.contains("has format 13") && refused.contains("up to 1: run the newer program"), "{refused}");
}

#[test]
#[should_panic(expected = "has format 14, and this node knows formats up to 13")]
fn a_format_that_is_not_known_halts_the_replica() {
    run(&mut single_cell(), Command::Raise { format: format::NEWEST + 1 });
}

#[test]
fn a_final_market_drops_its_verdicts_and_refuses_retries() {
    for format in [format::NAMES_IN_CHARACTERS, format::ANSWERS_BY_MARKET] {
        let mut cell = single_cell();
        run(&mut cell, Command::Raise { format });
        let (u, m) = (account(&mut cell, 1, 500), market(&mut cell, "m", definition(1)));
        let (bet, late) = (order(u, m, Side::Back, 200, "a"), order(u, m, Side::Back, 100, "late"));
        let (bet, late) = (fund(&cell, bet, 200), fund(&cell, late, 100));
        let first = outcome(&apply(&mut cell, NOW, bet.clone()).2);
        assert!(first.is_ok());
        let settle = Command::Settle { market: m, result: MarketResult::Void, reference: reference("s") };
        for command in [settle.clone(), Command::Finalise { market: m }] {
            // Until the market is final, a retry gets the original verdict and its funding is returned.
            assert_eq!(outcome(&apply(&mut cell, NOW, bet.clone()).2), first);
            assert_eq!(run(&mut cell, command), Verdict::Done);
        }
        let (verdicts, balance) = (cell.sizes().2, cell.account_view(u).unwrap());
        let by_reference = Command::Cancel {
            account: u,
            market: m,
            which: WhichOrder::Reference(reference("a"), 0),
            reduction: None,
            in_funding: true,
        };
        if format == format::NAMES_IN_CHARACTERS {
            assert_eq!(outcome(&apply(&mut cell, NOW, bet).2), first);
            assert_eq!(outcome(&apply(&mut cell, NOW, late).2), Err(Refusal::MarketClosed));
            continue;
        }
        for command in [bet, late] {
            let Command::Fund(Fund { instruction, admission, .. }) = &command else { panic!() };
            assert_eq!(outcome(&apply(&mut cell, NOW, command.clone()).2), Err(Refusal::MarketFinal));
            assert_eq!(cell.needed(instruction), Needed::Verdict(Err(Refusal::MarketFinal)));
            let execute = Command::Execute { instruction: instruction.clone(), admission: *admission };
            assert_eq!(run(&mut cell, execute), Verdict::Refused(Refusal::MarketFinal));
        }
        assert_eq!(run(&mut cell, by_reference), Verdict::Refused(Refusal::MarketFinal));
        assert_eq!(cell.sizes().2, verdicts, "nothing is remembered there any more");
        assert_eq!(cell.account_view(u).unwrap().available, balance.available);
        assert_eq!(run(&mut cell, settle), Verdict::Done, "the operator's calls are the cell's");
    }
}

#[test]
fn verdicts_survive_a_format_upgrade_and_restored_replicas_agree() {
    let mut cell = single_cell();
    let (u, m) = (account(&mut cell, 1, 100_000), market(&mut cell, "m", definition(1)));
    let bet = |cell: &Cell, n: u64| fund(cell, order(u, m, Side::Back, 10, n), 10);
    let mut verdicts = vec![];
    for n in 0..100 {
        let command = bet(&cell, n);
        verdicts.push((command.clone(), outcome(&apply(&mut cell, NOW, command).2)));
    }
    let read = |cell: &Cell| single_cell().restore(&Cell::snapshot(cell).flatten().collect::<Vec<u8>>()).unwrap();
    let mut other = read(&cell);
    for cell in [&mut cell, &mut other] {
        run(cell, Command::Raise { format: format::ANSWERS_BY_MARKET });
    }
    assert_eq!(cell.digest(), other.digest());
    for n in 100..200 {
        let command = bet(&cell, n);
        verdicts.push((command.clone(), outcome(&apply(&mut cell, NOW, command.clone()).2)));
        apply(&mut other, NOW, command);
        if n % 30 == 0 {
            other = read(&other);
        }
    }
    assert_eq!(cell.digest(), other.digest());
    for (command, answer) in verdicts {
        assert_eq!(outcome(&apply(&mut cell, NOW, command).2), answer);
    }
}

#[test]
fn neither_a_reduction_nor_an_own_order_bypasses_the_rounding_check() {
    for (format, refuses) in [(format::NO_GAIN_BY_ROUNDING, false), (format::NO_WAY_AROUND_ROUNDING, true)] {
        let mut cell = single_cell();
        run(&mut cell, Command::Raise { format });
        let (u, v) = (account(&mut cell, 1, 10_000), account(&mut cell, 2, 10_000));
        let market = market(&mut cell, "m", MarketDefinition { min_stake: Minor(100), ..definition(1) });
        let mut place = |account, side, price, size| {
            let Instruction::Place(order) = order(account, market, side, size, price) else { unreachable!() };
            let instruction = Instruction::Place(OrderRequest { price, ..order });
            let funded = fund(&cell, instruction.clone(), 2_000);
            run(&mut cell, funded);
            let Needed::Verdict(outcome) = cell.needed(&instruction) else { panic!("no verdict") };
            outcome
        };
        // The liability is exact at 2.00, but that back is the account's own. At 2.98 it rounds from 1.98 to 1.
        place(v, Side::Back, 298, 100).unwrap();
        place(u, Side::Back, 200, 100).unwrap();
        assert_eq!(place(u, Side::Lay, 100_000, 1).err(), refuses.then_some(Refusal::InvalidProfitRatio));

        let lay = place(u, Side::Lay, 101, 300).unwrap().order;
        let mut is_refused = |by| {
            let (which, reduction) = (WhichOrder::Id(lay), Some(Minor(by)));
            let verdict = run(&mut cell, Command::Cancel { account: u, market, which, reduction, in_funding: false });
            !matches!(verdict, Verdict::Cancelled { .. })
        };
        assert!(!is_refused(100), "2 for 2.00");
        assert_eq!(is_refused(1), refuses, "1 for 1.99");
        assert!(!is_refused(200), "all of it can always be cancelled");
    }
}
