//! The payouts that a correction could take back.

use stakehold_actors::domain::{
    command::Command,
    ordering::instruction::Instruction,
    oversight::{AdminOutcome, AdminQuery},
    past::format,
    types::{AccountId, OrderRequest, Side},
};

use crate::catalogue::rig::{Rig, shares};

/// The sum, and the number of pages.
fn revocable(rig: &Rig) -> (i64, usize) {
    let page = |after| {
        let AdminOutcome::Payouts(page) = rig.cell().query_admin(&AdminQuery::Payouts(after)) else {
            panic!("no page")
        };
        page
    };
    let pages = Vec::from_iter(std::iter::successors(Some(page(None)), |last| last.next.map(Some).map(page)));
    (pages.iter().flat_map(|page| &page.items).map(|(_, amount)| amount.0).sum(), pages.len())
}

#[test]
fn pages_hold_every_payout_once_until_its_market_is_final() {
    const WINNERS: i64 = 2_100;
    let mut rig = Rig::new(format::NEWEST);
    rig.has_twin = false;
    let [large, open, small] = [(); 3].map(|()| rig.market());
    for account in (10..10 + WINNERS as u64).map(AccountId) {
        rig.add_account(account);
        rig.submit(Instruction::Place(OrderRequest { account, ..rig.order(large, 1, Side::Back, 300, 1_000) }))
            .unwrap();
        rig.bet(large, 1, Side::Lay, 300, 1_000);
    }
    for market in [open, small] {
        rig.trade(market, 1, 300, 1_000);
    }
    rig.settle(large, shares(&[1, 0, 0]));
    rig.settle(small, shares(&[0, 1, 0]));
    // A winner was paid both sides' money, less 5 % of the gain.
    assert_eq!(revocable(&rig), (WINNERS * 2_900 + 2_950, 2));
    rig.ok(Command::Finalise { market: large });
    assert_eq!(revocable(&rig), (2_950, 1));
}
