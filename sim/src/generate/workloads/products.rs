//! Rewrites a plan to use cross-matching, starting prices, batches, amendments, cash-outs and heartbeats that report an
//! expiry.

use std::collections::BTreeMap;

use stakehold_actors::{
    api::{CancelOrder, NewOrder, Request, WhichOrder},
    domain::{
        listing::options::{MarketOptions, NonRunners},
        ordering::{
            batch::{Amendment, Amendments, Batch, BatchOrder},
            cash_out::CashOut,
            order_details::OrderRefs,
            starting_price::OrderType,
        },
        types::{AccountId, MarketId, OrderId, Persistence, Reference},
    },
};
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    generate::profile::Profile,
    plan::{self, Step, What},
    rng::{self, Rng},
};

/// A market is reconciled at most this long before its settlement.
const RECONCILED_BEFORE_MS: u64 = 1_500;

/// A cash-out comes at most this long after one of the account's bets.
const CASHED_OUT_WITHIN_US: u64 = 2_000_000;

/// The first order of each account in each market, by the call that places it.
type FirstOrders = BTreeMap<(AccountId, MarketId), OrderId>;

pub fn add_to(steps: &mut Vec<Step>, profile: &Profile, rng: &mut Rng) {
    let (mut id, mut added, mut first, salt) = (plan::last_call(steps), Vec::new(), FirstOrders::new(), rng.draw());
    for step in steps.iter_mut() {
        let What::Call(call) = &mut step.what else { continue };
        match call.request {
            Request::Place { account, market, .. } => {
                first.entry((account, market)).or_insert(OrderId(call.id));
                if rng.percent(25) {
                    id += 1;
                    let (reference, share_bp) = (
                        Reference::new(&format!("cash{id}")).expect("visible ASCII"),
                        *rng.pick(&[500, 2_500, 10_000]),
                    );
                    let cash_out =
                        CashOut { account, market, reference, share_bp, min_value: None, market_version: None };
                    let mut later = call.clone();
                    (later.id, later.request) = (id, Request::CashOut(Box::new(cash_out)));
                    added.push(Step { at: step.at + rng.below(CASHED_OUT_WITHIN_US), what: What::Call(later) });
                }
            }
            Request::Settle { market, .. } => {
                id += 1;
                let at_ms = (step.at / 1_000).saturating_sub(rng.below(RECONCILED_BEFORE_MS));
                added.push(profile.operators_call(id, at_ms, Request::Reconcile { market }, rng));
            }
            _ => {}
        }
        // Requests with the same reference get the same numbers, so that a repeat stays a repeat.
        let name = call.request.spec().reference.map_or(call.id, |reference| xxh3_64(reference.as_str().as_bytes()));
        let request = successor(call.request.clone(), &first, &mut Rng::new(rng::of(salt, &[name])));
        if let Some(request) = request.filter(|request| request.validate().is_ok()) {
            call.request = request;
        }
    }
    steps.extend(added);
}

fn successor(request: Request, first: &FirstOrders, rng: &mut Rng) -> Option<Request> {
    let nonce = rng.below(1 << 32);
    let reference = Reference::new(&format!("amend{nonce}")).ok().filter(|_| rng.percent(70));
    let amend =
        |account, market, changes| Request::Amend(Box::new(Amendments { account, market, reference, nonce, changes }));
    Some(match request {
        Request::CreateMarket { definition, reference } => {
            let mut options = MarketOptions::default();
            let flags = &mut options.catalogue.flags;
            flags.starting_price = rng.percent(80);
            flags.cross_matching = definition.complete && definition.winners == 1 && rng.percent(60);
            options.non_runners = (!flags.cross_matching && rng.percent(50)).then_some(NonRunners::Covered);
            Request::create_market(*definition, options, reference)
        }
        Request::Place { account, market, reference, orders } if rng.percent(60) => {
            // The last order comes twice, each time with a type of its own.
            let orders = orders.iter().chain(orders.last()).map(|order| typed(order.clone(), rng)).collect();
            Request::PlaceBatch(Box::new(Batch { account, market, reference, nonce, market_version: None, orders }))
        }
        Request::Replace { account, market, order, price, reference } if rng.percent(70) => {
            let second = *rng.pick(&[order, *first.get(&(account, market))?]);
            let orders = vec![(order, price), (second, price)];
            Request::ReplaceAll { account, market, reference, nonce, orders, market_version: None }
        }
        Request::Cancel { account, market, orders } => {
            let by_id = orders.into_iter().filter_map(|CancelOrder { which, reduction }| match which {
                WhichOrder::Id(order) => Some((order, Amendment::Cancel { reduction })),
                WhichOrder::Reference(..) => None,
            });
            amend(account, market, by_id.collect())
        }
        Request::SetPersistence { account, market, order, .. } => {
            amend(account, market, vec![(order, Amendment::SetPersistence(Persistence::MarketOnClose))])
        }
        Request::Heartbeat { account, timeout_ms } => Request::RenewHeartbeat { account, timeout_ms, nonce },
        _ => return None,
    })
}

fn typed(mut order: NewOrder, rng: &mut Rng) -> BatchOrder {
    let mut order_type = OrderType::Limit;
    match rng.below(12) {
        0 => order_type = OrderType::MarketOnClose,
        1 => order_type = OrderType::LimitOnClose,
        2 => order.persistence = Persistence::MarketOnClose,
        _ => {}
    }
    BatchOrder { order, order_type, refs: OrderRefs::default() }
}
