//! Turns a request that places or replaces orders into its instructions.

use super::MostlyOne;
use crate::{
    api::{NewOrder, Request},
    domain::ordering::instruction::{IndexedReplacement, Instruction, Replacement},
};

pub fn of(request: &Request) -> MostlyOne<Instruction> {
    match *request {
        Request::Place { account, market, ref reference, ref orders } => {
            let place =
                |(order, index)| Instruction::Place(NewOrder::request(order, account, market, reference, index));
            orders.iter().zip(0..).map(place).collect()
        }
        Request::PlaceWith { account, market, ref reference, ref orders, market_version } => {
            let instructions = orders.iter().zip(0..).map(|((order, refs), index)| {
                Instruction::place(
                    NewOrder::request(order, account, market, reference, index),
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
        Request::PlaceBatch(ref batch) => [Instruction::Batch(batch.clone())].into(),
        Request::CashOut(ref call) => [Instruction::CashOut(call.clone())].into(),
        Request::ReplaceAll { account, market, ref reference, nonce, ref orders, market_version } => {
            let instructions = orders.iter().zip(0..).map(|(&(order, price), index)| {
                let replacement = Replacement { account, market, order, price, reference: reference.clone() };
                Instruction::ReplaceAt(Box::new(IndexedReplacement { replacement, index, nonce, market_version }))
            });
            instructions.collect()
        }
        _ => unreachable!("only bets have instructions"),
    }
}
