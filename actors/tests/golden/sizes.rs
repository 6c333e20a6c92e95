//! Batch sizes per entry and per message. Replicas must agree on them during a rolling upgrade, so changing one needs a
//! new format.

use stakehold_actors::domain::{
    cell::Cell,
    command::{Command, Message, Verdict},
    ordering::instruction::{Fund, Instruction},
    past::format,
    types::{
        AccountId, EventId, MarketDefinition, MarketId, MarketResult, Minor, OrderRequest, Persistence, RunnerId, Side,
        WinFraction,
    },
};
use stakehold_raft::{
    CellId, Cells, Machine,
    ids::kind,
    replica::{Applied, Batch, Item, Origin, Outcome, Replica},
};

use crate::golden::reference;

/// More accounts than fit in one message or in two settlement steps.
const MANY: usize = 1_100;
const MARKETS: CellId = CellId(0);
const WALLETS: CellId = CellId(1);
const NOW: u64 = 1_700_000_000_000;

fn two() -> Cells {
    Cells::new(2).unwrap()
}

fn commit(replica: &mut Replica<Cell>, item: Item<Command>) -> Applied<Cell> {
    replica.apply(Batch { stamp: NOW, origin: Origin::default(), acks: vec![], items: vec![item] })
}

fn run(replica: &mut Replica<Cell>, command: Command) -> Verdict {
    match commit(replica, Item::Command(command)).outcomes.pop() {
        Some(Outcome::Verdict(verdict)) => verdict,
        other => panic!("a command has a verdict, not {other:?}"),
    }
}

fn market(markets: &mut Replica<Cell>, name: &str) -> MarketId {
    let event = (1..).find(|event| two().cell_of(kind::EVENT, *event) == MARKETS).unwrap();
    let definition = MarketDefinition::win(EventId(event), name, (1..=3).map(|n| (n, n.to_string())));
    let create = Command::CreateMarket { definition: Box::new(definition), reference: reference(name) };
    let Verdict::MarketCreated(market) = run(markets, create) else { panic!("no market") };
    assert_eq!(run(markets, Command::Open { market }), Verdict::Done);
    market
}

/// Each account bets 1.00 at evens, on the side that `side` returns for its index.
fn bet(cells: &mut [Replica<Cell>; 2], accounts: &[AccountId], market: MarketId, side: fn(usize) -> Side) {
    let [markets, wallets] = cells;
    for (nth, account) in accounts.iter().enumerate() {
        let order = OrderRequest {
            account: *account,
            market,
            runner: RunnerId(1),
            side: side(nth),
            price: 200,
            size: Minor(100),
            persistence: Persistence::Lapse,
            fill_or_kill: false,
            min_fill: None,
            post_only: false,
            reference: reference("bet"),
            index: 0,
        };
        let admission = markets.machine().admission(*account, market, NOW + 1_000).unwrap();
        let fund = Fund { instruction: Instruction::Place(order), admission, attempt: 1, amount: Minor(100) };
        assert_eq!(run(wallets, Command::Fund(fund)), Verdict::Funding);
    }
    let taken = markets.acknowledgement(WALLETS).through;
    let all = wallets.outgoing(MARKETS, taken, usize::MAX).unwrap();
    commit(markets, Item::Deliver(all));
}

/// Commits `item` and returns the number of lines in each credit message that it sends.
fn sent(markets: &mut Replica<Cell>, item: Item<Command>) -> Vec<usize> {
    let before = markets.streams().get(&WALLETS).map_or(0, |(_, last, _)| *last);
    commit(markets, item);
    let messages = markets.outgoing(WALLETS, before, usize::MAX).map_or(vec![], |delivery| delivery.messages);
    let lines = |body: &bytes::Bytes| match postcard::from_bytes(body).unwrap() {
        Message::Credits { lines, .. } => Some(lines.len()),
        _ => None,
    };
    messages.iter().filter_map(lines).collect()
}

#[test]
fn message_and_settlement_batch_sizes_are_stable() {
    let mut cells = [MARKETS, WALLETS].map(|cell| Replica::new(cell, Cell::new(cell, two())));
    let there = (1..).filter(|account| two().cell_of(kind::ACCOUNT, *account) == WALLETS);
    let accounts: Vec<AccountId> = there.map(AccountId).take(MANY).collect();
    for account in accounts.iter().copied() {
        assert_eq!(run(&mut cells[1], Command::CreateAccount { account, name: "u".into() }), Verdict::Done);
        let deposit = Command::Deposit { account, amount: Minor(1_000), reference: reference("in") };
        assert!(matches!(run(&mut cells[1], deposit), Verdict::Wallet(_)));
    }

    let lapses = market(&mut cells[0], "lapses");
    bet(&mut cells, &accounts, lapses, |_| Side::Back);
    let in_play = Item::Command(Command::TurnInPlay { market: lapses, bet_delay_s: 0 });
    assert_eq!(sent(&mut cells[0], in_play), [1_024, 76], "accounts in a message");

    let settles = market(&mut cells[0], "settles");
    bet(&mut cells, &accounts, settles, |nth| if nth % 2 == 0 { Side::Back } else { Side::Lay });
    let wins = |runner| (RunnerId(runner), WinFraction { numerator: u32::from(runner == 1), denominator: 1 });
    let result = MarketResult::Fractions((1..=3).map(wins).collect());
    let settle = Command::Settle { market: settles, result, reference: reference("settle") };
    assert_eq!(run(&mut cells[0], settle), Verdict::Done);
    let steps = [(); 4].map(|()| sent(&mut cells[0], Item::Tick).iter().sum::<usize>());
    assert_eq!(steps, [500, 500, 100, 0], "accounts that are paid in an entry");
}

#[test]
fn statement_archiving_limits_are_stable() {
    let mut wallets = Replica::new(WALLETS, Cell::new(WALLETS, two()));
    assert_eq!(run(&mut wallets, Command::Raise { format: format::NEWEST }), Verdict::Done);
    let account = (1..).map(AccountId).find(|account| two().cell_of(kind::ACCOUNT, account.0) == WALLETS).unwrap();
    assert_eq!(run(&mut wallets, Command::CreateAccount { account, name: "u".into() }), Verdict::Done);
    let mut deposit = |nth: u32| {
        let reference = reference(&nth.to_string());
        assert!(matches!(
            run(&mut wallets, Command::Deposit { account, amount: Minor(1), reference }),
            Verdict::Wallet(_)
        ));
        let here = wallets.machine().page(account, None, 1_000).expect("an account").lines().len();
        (here, wallets.machine().history().expect("a cell has one").volume(0).map(bytes::Bytes::len))
    };
    let here: Vec<usize> = (1..=77).map(|nth| deposit(nth).0).collect();
    assert!(here[..50].iter().copied().eq(1..=50), "all lines stay with the wallet");
    assert!(here[50..].iter().copied().eq((26..=50).chain([26, 27])), "25 lines are filed at once");
    let volume = (78..100_000).find_map(|nth| deposit(nth).1).expect("a volume is closed");
    assert!((512 << 10..513 << 10).contains(&volume), "a volume has {volume} bytes");
}
