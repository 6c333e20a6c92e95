//! Golden leaves, and the trees and notes as Cloudflare's crates read them.

use signed_note::{Note, StandardVerifier, VerifierList};
use stakehold::protocol::log::{
    checkpoint::Checkpoint,
    leaf::{self, LEAF_BYTES_MAX, LeafError},
    tree::{Hash, LeafTiles, TilePath, Tree},
};
use stakehold_actors::domain::{
    acts::{Act, ActKey, ActOutcome, Deed},
    ledger::{self, Account, Posting, log::SaltSecret},
    ordering::order_details::OrderRefs,
    reads::fills::{Fill, FillKind},
    records::Record,
    types::{AccountId, Actor, MarketId, Minor, OrderId, OrderView, Persistence, Reference, RunnerId, Side},
};
use stakehold_raft::{CellId, journal::Position};
use tlog_tiles::{HashReader, record_hash};

use super::support::log_key;

const AT: u64 = 1_798_866_000_123;
const ACCOUNT: AccountId = AccountId(1001);
const MARKET: MarketId = MarketId(100_000_001);
/// Computed in Python, with the postcard bytes written out by hand.
const ORDER_LEAF: &str = "729803f126bceb81e91794563ad3d109 1798866000123 order 7 1001 100000001 1 back 350 1000 ref-1 0 \
                          A+kHB4HC1y8BAN4C0A8AAADQDwAAAPuxk6atNAVyZWYtMQAAAAAA\n";
const ORDER_HASH: &str = "93T4l13ZZ1iMjbDrGtD080O+/iRtQj1n6LLbpWKuzjs=";

fn render(record: &Record) -> String {
    let stored = postcard::to_vec(record).unwrap();
    leaf::render(&SaltSecret([0; 32]), Position { sequence: 1, at: AT }, &stored).unwrap()
}

fn order() -> Record {
    let order = OrderView {
        order: OrderId(7),
        market: MARKET,
        runner: RunnerId(1),
        side: Side::Back,
        price: 350,
        size: Minor(1_000),
        persistence: Persistence::Lapse,
        matched: Minor(0),
        matched_value: 0,
        remaining: Minor(1_000),
        cancelled: Minor(0),
        lapsed: Minor(0),
        voided: Minor(0),
        placed: AT,
        reference: Reference::new("ref-1").unwrap(),
        index: 0,
    };
    Record::Order { account: ACCOUNT, order, refs: OrderRefs::default(), lapse_reason: None, sp: None }
}

fn act(reason: String) -> Record {
    let (key, deed) = (ActKey { at: AT, cell: CellId(0), number: 1 }, Deed::new("open"));
    let outcome = ActOutcome::Done;
    Record::Act(Box::new(Act { key, actor: Actor::Operator, reason, deed, outcome, approval: None, decider: None }))
}

#[test]
fn leaves_are_stable_and_give_back_their_records() {
    assert_eq!(render(&order()), ORDER_LEAF);
    assert_eq!(record_hash(ORDER_LEAF.as_bytes()).to_string(), ORDER_HASH);
    let (checkpoint, hash) = (ledger::Checkpoint { postings: 600, hash: [0xab; 32] }, "ab".repeat(32));
    let fill = Fill {
        account: ACCOUNT,
        market: MARKET,
        runner: RunnerId(2),
        position: 5,
        order: OrderId(7),
        side: Side::Lay,
        price: 350,
        size: Minor(400),
        taker: false,
        kind: FillKind::Direct,
    };
    let postings = [
        (Account::External, Account::Wallet(ACCOUNT)),
        (Account::Held(MARKET, ACCOUNT), Account::Margin(MARKET, ACCOUNT)),
        (Account::Clearing(MARKET), Account::Transit { from: CellId(1), to: CellId(0) }),
    ];
    let house = [(Account::Owed(ACCOUNT), -6), (Account::Commission, 1), (Account::Rounding, 2), (Account::Cross, 3)];
    for (record, fields) in [
        (Record::Open { checkpoint, transit: -5 }, format!("open 600 {hash} -5")),
        (Record::Cut { audit: 4_096, checkpoint }, format!("cut 4096 600 {hash}")),
        (Record::Fill(fill), "fill 7 1001 100000001 2 lay 350 400 5 maker".into()),
        (Record::Balances(house.into()), "balances owed:1001 -6 commission 1 rounding 2 cross 3".into()),
        (
            Record::Post(postings.map(|(debit, credit)| Posting::new(debit, credit, Minor(9))).into_iter().collect()),
            "post external wallet:1001 9 held:100000001:1001 margin:100000001:1001 9 clearing:100000001 transit:1:0 9"
                .into(),
        ),
        (Record::Account { account: ACCOUNT, cap: None, discount_bp: 0 }, "account".into()),
        (act("é\n".into()), "act".into()),
    ] {
        let line = render(&record);
        assert_eq!(line.rsplit_once(' ').unwrap().0, format!("{} {AT} {fields}", &ORDER_LEAF[..32]));
        assert_eq!(leaf::parse(&line, None), Ok((AT, record)));
    }
    assert_eq!(leaf::parse(&ORDER_LEAF.replace(" 350 ", " 360 "), None), Err(LeafError::OtherFields));
}

#[test]
fn a_leaf_that_would_be_too_long_holds_the_hash_of_its_record() {
    let mut detached = 0;
    for record in (49_070..49_100).map(|length| act("x".repeat(length))) {
        let (line, mut stored) = (render(&record), postcard::to_vec(&record).unwrap());
        assert!(line.len() <= LEAF_BYTES_MAX);
        assert_eq!(leaf::parse(&line, Some(&stored)), Ok((AT, record)));
        if leaf::is_detached(&line) {
            stored[100] = b'y';
            assert_eq!(leaf::parse(&line, Some(&stored)), Err(LeafError::OtherRecord));
            detached += 1;
        }
    }
    assert!((1..30).contains(&detached), "{detached} of the lengths are beyond the limit");
}

/// Every hash of a tree, as `tlog_tiles` stores them.
struct AllHashes(Vec<Hash>);

impl HashReader for AllHashes {
    fn read_hashes(&self, indexes: &[u64]) -> Result<Vec<Hash>, tlog_tiles::Error> {
        Ok(indexes.iter().map(|index| self.0[*index as usize]).collect())
    }
}

#[test]
fn other_crates_accept_checkpoints_and_proofs_around_the_edges_of_tiles() {
    const SIZES: [u64; 6] = [1, 255, 256, 257, 65_536, 70_000];
    let (key, mut tree, mut all, mut leaves) = (log_key(), Tree::default(), AllHashes(Vec::new()), Vec::new());
    let known = VerifierList::new(vec![Box::new(StandardVerifier::new(&key.verifier().to_string()).unwrap())]);
    let mut roots = Vec::new();
    for index in 0..70_000_u64 {
        leaves.push(record_hash(&index.to_le_bytes()));
        let stored = tlog_tiles::stored_hashes(index, &index.to_le_bytes(), &all).unwrap();
        all.0.extend(stored);
        tree.push(leaves[index as usize]);
        roots.extend(SIZES.contains(&tree.size()).then(|| (tree.size(), tree.root())));
    }
    let tiles_of = |indexes: [u64; 2]| -> LeafTiles {
        indexes.map(|index| (index / 256, leaves.chunks(256).nth(index as usize / 256).unwrap().to_vec())).into()
    };
    for &(size, root) in &roots {
        let note = Note::from_bytes(Checkpoint::sign(&key, CellId(3), 1, size, root).to_string().as_bytes()).unwrap();
        assert_eq!(note.verify(&known).unwrap().0.len(), 1);
        let signed = tlog_tiles::Checkpoint::from_bytes(note.text()).unwrap();
        let expected = tlog_tiles::tree_hash(size, &all).unwrap();
        assert_eq!((signed.origin(), signed.size(), *signed.hash()), ("example.org/ledger/c3/e1", size, expected));
        for index in [0, size / 2, size - 1] {
            let proof = tree.prefix(size, &tiles_of([index, size - 1])).prove_inclusion(index).unwrap();
            tlog_tiles::check_record(&proof, size, root, index, leaves[index as usize]).unwrap();
        }
        for &(old_size, old_root) in roots.iter().filter(|(old_size, _)| *old_size <= size) {
            let proof = tree.prefix(size, &tiles_of([old_size - 1, size - 1])).prove_consistency(old_size).unwrap();
            tlog_tiles::check_tree(&proof, size, root, old_size, old_root).unwrap();
        }
    }
    for tile in tlog_tiles::Tile::new_tiles(8, 0, 70_000).into_iter().filter(|tile| tile.level() > 0) {
        let range = TilePath::parse(tile.path().splitn(4, '/').last().unwrap()).unwrap().range();
        let hashes = &tree.level(tile.level().into())[range.start as usize..range.end as usize];
        assert_eq!(Vec::from_iter(hashes.iter().flat_map(|hash| hash.0)), tile.read_data(&all).unwrap());
    }
}

#[test]
fn tile_paths_are_read_in_both_spellings() {
    for (path, number, width) in [("000", 0, 256), ("x001/x234/067.p/9", 1_234_067, 9), ("1234067", 1_234_067, 256)] {
        assert_eq!(TilePath::parse(path), Some(TilePath { number, width }));
    }
    for path in ["", "x001", "001/002", "x01/002", "000.p/0", "000.p/256", "+1", "99999999999999999999"] {
        assert_eq!(TilePath::parse(path), None, "{path}");
    }
}
