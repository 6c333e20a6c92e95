//! Golden tests that pin the bytes of logs, snapshots and messages. Rolling upgrades require every node to read what
//! older releases wrote. See `lines` for how to handle a failure.
//!
//! Spell out every field of a pinned value, without `..`, so that a new field breaks the build.

#[path = "../../../raft/tests/golden/lines.rs"]
mod lines;

mod api;
mod commands;
mod enums;
mod matches;
mod messages;
mod payments;
mod records;
mod samples;
mod sizes;
mod snapshot;
mod spec;
mod sportsbook;

use stakehold_actors::domain::{
    ordering::{
        delay::DelayRules,
        fundings::Fundings,
        instruction::{Admission, Fund, Instruction, Replacement},
    },
    types::{AccountId, MarketId, Minor, OrderId, OrderRequest, Persistence, Reference, RunnerId, Side},
};

const ACCOUNT: AccountId = AccountId(77);
const MARKET: MarketId = MarketId(100_005_157);
const ORDER: OrderId = OrderId(38 << 40 | 9);
const RUNNER: RunnerId = RunnerId(301);
const DELAY_RULES: DelayRules = DelayRules { firm: true, fill_or_kill: false };

fn reference(text: &str) -> Reference {
    Reference::new(text).unwrap()
}

fn place() -> Instruction {
    Instruction::Place(OrderRequest {
        account: ACCOUNT,
        market: MARKET,
        runner: RUNNER,
        side: Side::Lay,
        price: 350,
        size: Minor(2_000),
        persistence: Persistence::Persist,
        fill_or_kill: true,
        min_fill: Some(Minor(1_500)),
        post_only: false,
        reference: reference("place-1"),
        index: 3,
    })
}

/// The second is encoded as the next order, and the third whole.
fn fundings() -> Fundings {
    let Instruction::Place(first) = place() else { unreachable!() };
    let fund = |index| {
        let instruction = Instruction::Place(OrderRequest { index, ..first.clone() });
        Fund { instruction, admission: admission(), attempt: 1, amount: Minor(5_000) }
    };
    Fundings::new([3, 4, 6].map(fund).to_vec()).unwrap()
}

fn replace() -> Instruction {
    Instruction::Replace(Replacement {
        account: ACCOUNT,
        market: MARKET,
        order: ORDER,
        price: 360,
        reference: reference("replace-1"),
    })
}

fn admission() -> Admission {
    Admission { epoch: 4, cancel_epoch: 2, good_until: 1_700_000_005_000 }
}
