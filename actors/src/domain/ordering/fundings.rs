//! The fundings of one call, which the wallet pays as one.
//!
//! They are stored in the log. Only append variants, and never add a field.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use super::instruction::{Fund, Instruction};
use crate::domain::types::{Minor, OrderRequest, RunnerId, Side};

/// The most fundings that are paid as one. Their sum cannot overflow.
const MOST: usize = 1_000;

/// Several first fundings of one account for one market, under one admission.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fundings(Vec<Fund>);

impl Fundings {
    /// `None` if they do not belong together, or an amount is out of range.
    pub fn new(funds: Vec<Fund>) -> Option<Self> {
        let terms = |fund: &Fund| (fund.instruction.account(), fund.instruction.market(), fund.admission);
        let shared = terms(funds.first()?);
        let fits = |fund: &Fund| {
            terms(fund) == shared && fund.attempt == 1 && (Minor::ZERO..=Minor::MAX_AMOUNT).contains(&fund.amount)
        };
        ((2..=MOST).contains(&funds.len()) && funds.iter().all(fits)).then_some(Self(funds))
    }

    pub fn total(&self) -> Minor {
        self.0.iter().map(|fund| fund.amount).sum()
    }
}

impl std::ops::Deref for Fundings {
    type Target = [Fund];

    fn deref(&self) -> &[Fund] {
        &self.0
    }
}

impl IntoIterator for Fundings {
    type Item = Fund;
    type IntoIter = std::vec::IntoIter<Fund>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

/// How a funding is encoded.
#[derive(Serialize, Deserialize)]
enum Step<F> {
    Whole(F),
    Next(Next),
}

/// A funding for the order with the next index. All else is as in the one before it.
#[derive(Serialize, Deserialize)]
struct Next {
    runner: RunnerId,
    side: Side,
    price: u32,
    size: Minor,
    amount: Minor,
}

impl Next {
    fn between(before: &Fund, fund: &Fund) -> Option<Self> {
        let Instruction::Place(OrderRequest { runner, side, price, size, .. }) = fund.instruction else { return None };
        let next = Self { runner, side, price, size, amount: fund.amount };
        (next.after(before)? == *fund).then_some(next)
    }

    fn after(&self, before: &Fund) -> Option<Fund> {
        let Instruction::Place(order) = &before.instruction else { return None };
        let Self { runner, side, price, size, amount } = *self;
        let order = OrderRequest { runner, side, price, size, index: order.index.checked_add(1)?, ..order.clone() };
        Some(Fund { instruction: Instruction::Place(order), amount, ..*before })
    }
}

impl Serialize for Fundings {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter().enumerate().map(|(at, fund)| {
            let next = self[..at].last().and_then(|before| Next::between(before, fund));
            next.map_or(Step::Whole(fund), Step::Next)
        }))
    }
}

impl<'de> Deserialize<'de> for Fundings {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let steps: Vec<Step<Box<Fund>>> = Vec::deserialize(deserializer)?;
        let invalid = || D::Error::custom("fundings that do not belong together");
        let mut funds = Vec::with_capacity(steps.len().min(MOST));
        for step in steps {
            funds.push(match step {
                Step::Whole(fund) => *fund,
                Step::Next(next) => funds.last().and_then(|before| next.after(before)).ok_or_else(invalid)?,
            });
        }
        Self::new(funds).ok_or_else(invalid)
    }
}

#[cfg(test)]
mod tests {
    use stakehold_raft::plain;

    use super::*;
    use crate::domain::{
        ordering::instruction::Admission,
        types::{AccountId, MarketId, Persistence, Reference},
    };

    fn fund(index: u16, change: impl FnOnce(&mut OrderRequest)) -> Fund {
        let mut order = OrderRequest {
            account: AccountId(7),
            market: MarketId(9),
            runner: RunnerId(1 + u64::from(index)),
            side: Side::Back,
            price: 200,
            size: Minor(100),
            persistence: Persistence::Lapse,
            fill_or_kill: false,
            min_fill: None,
            post_only: false,
            reference: Reference::new("ladder").unwrap(),
            index,
        };
        change(&mut order);
        let admission = Admission { epoch: 1, cancel_epoch: 0, good_until: 1_700_000_000_000 };
        Fund { instruction: Instruction::Place(order), admission, attempt: 1, amount: Minor(i64::from(index)) }
    }

    #[test]
    fn gaps_and_other_terms_survive_the_encoding() {
        let funds = vec![
            fund(0, |_| ()),
            fund(1, |order| order.side = Side::Lay),
            fund(3, |_| ()),
            fund(4, |order| order.post_only = true),
            fund(5, |order| order.post_only = true),
            fund(u16::MAX, |_| ()),
            fund(0, |_| ()),
        ];
        let bytes = plain::write(&Fundings::new(funds.clone()).unwrap(), Vec::new());
        assert_eq!(*postcard::from_bytes::<Fundings>(&bytes).unwrap(), funds);
        assert!(bytes.len() < plain::write(&funds, Vec::new()).len());
    }

    #[test]
    fn fundings_that_do_not_belong_together_are_neither_made_nor_read() {
        let strangers = [
            fund(1, |order| order.account = AccountId(8)),
            fund(1, |order| order.market = MarketId(8)),
            Fund { attempt: 2, ..fund(1, |_| ()) },
            Fund { amount: Minor(-1), ..fund(1, |_| ()) },
            Fund { amount: Minor::MAX_AMOUNT + Minor(1), ..fund(1, |_| ()) },
        ];
        for stranger in strangers {
            let funds = vec![fund(0, |_| ()), stranger];
            let bytes = plain::write(&Fundings(funds.clone()), Vec::new());
            assert!(postcard::from_bytes::<Fundings>(&bytes).is_err(), "{funds:?}");
            assert_eq!(Fundings::new(funds), None);
        }
    }
}
