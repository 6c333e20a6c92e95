//! A cell of format 10 is raised.

use std::collections::BTreeMap;

use stakehold_actors::domain::{
    command::{Command, Effect, Verdict},
    listing::{catalogue::Catalogue, events::Event},
    past::format::CATALOGUE,
    reads::market_data::TradesQuery,
    records::Record,
    types::{EventId, Minor, Refusal},
};

use crate::catalogue::rig::{BACKER, LAYER, Rig, shares};

#[test]
fn markets_in_every_state_are_migrated_and_the_journal_reproduces_the_balances() {
    let mut rig = Rig::new(CATALOGUE - 1);
    let markets @ [open, settling, settled, filing, filed] = [(); 5].map(|()| rig.market());
    let orders = markets.map(|market| rig.trade(market, 1, 300, 1_000)[0]);
    for market in [settled, filing, filed] {
        rig.settle(market, shares(&[1, 0, 0]));
    }
    rig.ok(Command::Finalise { market: filed });
    rig.drain();
    rig.ok(Command::Finalise { market: filing });
    rig.ok(Command::Settle { market: settling, result: shares(&[0, 1, 0]), reference: rig.reference() });
    let put = Command::PutEvent { event: Event::named(EventId(1), "e").into(), reference: rig.reference() };
    assert_eq!(rig.run(put.clone()), Verdict::Refused(Refusal::WrongState));
    assert_eq!(rig.detail(orders[0]).facts, Default::default());
    assert!(!rig.effects.iter().any(|effect| matches!(effect, Effect::Redefined(_))));

    let released = |rig: &Rig| {
        (
            rig.cell().totals(),
            rig.cell().checkpoint(),
            markets.map(|id| (rig.state(id).view, rig.cell().orders_of(BACKER, Some(id)))),
        )
    };
    let before = released(&rig);
    rig.ok(Command::Raise { format: CATALOGUE });
    assert!(rig.cell().markets().files_orders() && rig.cell().market(settling).unwrap().settling());
    assert_eq!(released(&rig), before);
    assert!(rig.records().ends_with(&[open, settling, settled].map(|id| Record::Market(rig.state(id).into()))));
    assert!(
        markets
            .map(|id| rig.state(id))
            .iter()
            .all(|state| state.version == 0 && state.catalogue == Catalogue::default())
    );
    rig.ok(put);
    rig.ok(Command::Finalise { market: settled });
    rig.drain();
    for (account, sign) in [(BACKER, 1), (LAYER, -1)] {
        let nets: Vec<_> = rig.cleared(account).iter().map(|c| (c.key.market, c.amounts.net.0 * sign)).collect();
        assert_eq!(nets, [(settling, -1_000), (settled, 2_000)]);
    }
    let detail = rig.detail(orders[2]);
    assert_eq!((detail.fills.len(), detail.facts.cleared.unwrap().profit), (1, Minor(2_000)));
    assert_eq!(rig.cell().orders_of(BACKER, Some(filing))[0].order, orders[3]);

    let sequence = rig.state(open).sequence;
    rig.trade(open, 2, 400, 100);
    for (market, after, expected) in [(open, 0, (1, false)), (open, sequence, (1, true)), (settled, 99, (0, false))] {
        let page =
            rig.cell().market(market).unwrap().trades(TradesQuery { after, through: u64::MAX, resume: None, limit: 9 });
        assert_eq!((page.trades.len(), page.complete), expected);
    }

    let mut balances = BTreeMap::new();
    for record in rig.records() {
        match record {
            Record::Balances(opening) => balances.extend(opening),
            Record::Post(postings) => {
                for posting in postings {
                    *balances.entry(posting.debit).or_default() -= i128::from(posting.amount.0);
                    *balances.entry(posting.credit).or_default() += i128::from(posting.amount.0);
                }
            }
            _ => {}
        }
    }
    balances.retain(|_, balance| *balance != 0);
    assert_eq!(balances, rig.cell().balances());
}
