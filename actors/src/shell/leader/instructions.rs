//! Turns a request that places or replaces orders into its instructions.

use super::MostlyOne;
use crate::{
    api::{NewOrder, Request},
    domain::{
        command::{Instruction, Replacement},
        types::{AccountId, MarketId, OrderRequest, Reference},
    },
};

pub fn of(request: &Request) -> MostlyOne<Instruction> {
    match *request {
        Request::Place { account, market, ref reference, ref orders } => {
            let place = |(order, index)| Instruction::Place(order_request(account, market, reference, order, index));
            orders.iter().zip(0..).map(place).collect()
        }
        Request::PlaceWith { account, market, ref reference, ref orders, market_version } => {
            let instructions = orders.iter().zip(0..).map(|((order, refs), index)| {
                Instruction::place(
                    order_request(account, market, reference, order, index),
                    refs.clone(),
                    market_version,
                )
            });
            instructions.collect()
        }
        Request::Replace { account, market, order, price, ref reference } => {
            [Instruction::Replace(Replacement { account, market, order, price, reference: reference.clone() })].into()
        }
        Request::ReplaceWith { account, market, order, price, ref reference, market_version } => {
            let replacement = Replacement { account, market, order, price, reference: reference.clone() };
            [Instruction::ReplaceWith { replacement, market_version }].into()
        }
        _ => unreachable!("only bets have instructions"),
    }
}

fn order_request(
    account: AccountId,
    market: MarketId,
    reference: &Reference,
    order: &NewOrder,
    index: u16,
) -> OrderRequest {
    let NewOrder { runner, side, price, size, persistence, fill_or_kill, min_fill, post_only } = *order;
    OrderRequest {
        account,
        market,
        runner,
        side,
        price,
        size,
        persistence,
        fill_or_kill,
        min_fill,
        post_only,
        reference: reference.clone(),
        index,
    }
}
