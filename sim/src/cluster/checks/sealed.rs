//! A sealed market's cell answers cancels and amendments by reference with `MARKET_FINAL`. The client must get the filed
//! answer instead, unless the market has become final.

use stakehold_actors::{
    api::{ApiError, Request, Response, RoutingKey, WhichOrder},
    domain::{
        cell::Cell,
        command::{Command, Verdict},
        ordering::batch::Amendments,
        retries::references::Key,
        types::{AccountId, MarketId, Minor, Reference, Refusal},
    },
};
use stakehold_raft::Machine;

use super::requests::there;
use crate::{books::Books, table::Table};

#[derive(Debug, Default)]
pub struct FiledVerdicts {
    /// The amendments that have used up a reference.
    amendments: Table<(AccountId, MarketId, Reference), (Amendments, Verdict)>,
}

impl FiledVerdicts {
    /// Notes a committed verdict, and returns the one that must replace it, if any.
    pub fn hear(&mut self, command: &Command, verdict: &Verdict, cell: &Cell) -> Option<Verdict> {
        let is_replaced =
            |market| *verdict == Verdict::Refused(Refusal::MarketFinal) && cell.markets().is_sealed(market);
        match *command {
            Command::Cancel {
                account, market, which: WhichOrder::Reference(ref reference, index), reduction, ..
            } if is_replaced(market) => {
                // The reference exchange checks this search.
                let key = Key::of_order(account, market, reference, index);
                let mut search = cell.search_answers(market, &[key])?;
                cell.history()?.give(&mut search);
                Some(Verdict::Refused(search.answers()?.cancel_refusal(key, reduction)))
            }
            Command::Amend(ref call) => {
                let key = (call.account, call.market, call.reference.clone()?);
                if matches!(verdict, Verdict::Amended { outcomes, .. } if outcomes.iter().any(Result::is_ok)) {
                    self.amendments.insert(key.clone(), (Amendments::clone(call), verdict.clone()));
                }
                is_replaced(call.market).then(|| match self.amendments.get(&key) {
                    Some((first, verdict)) if *first == **call => verdict.clone(),
                    Some(_) => Verdict::Refused(Refusal::ReferenceReused),
                    None => Verdict::Amended {
                        outcomes: vec![Err(Refusal::MarketClosed); call.changes.len()],
                        released: Minor::ZERO,
                    },
                })
            }
            _ => None,
        }
    }
}

/// Whether the answer says `MARKET_FINAL` of a market that is only sealed.
pub fn is_final_too_soon(request: &Request, answer: &Result<Response, ApiError>, books: &Books) -> bool {
    let RoutingKey::Market(market) = request.spec().key else { return false };
    let says_final = match answer {
        Ok(Response::Cancelled { reports, .. }) => {
            reports.iter().any(|report| report.outcome == Err(Refusal::MarketFinal))
        }
        _ => *answer == Err(ApiError::Refused(Refusal::MarketFinal)),
    };
    says_final && there(books.cells, market).is_some_and(|cell| books.cell(cell).markets().is_sealed(market))
}
