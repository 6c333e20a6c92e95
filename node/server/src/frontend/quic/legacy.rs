//! Keeps answers readable for clients of earlier releases. An unknown variant would cost them the whole frame.

use stakehold_actors::{
    api::{ApiError, Request, Response},
    domain::types::Refusal,
};

/// The variants of [`Request`] that the first release has. Later ones are only ever appended.
const FIRST_REQUESTS: u8 = 29;

/// Whether a plain call may come from a client that predates format 11.
pub(super) fn is_in_first_release(request: &Request) -> bool {
    // The encoding starts with the variant's index. It then fails for lack of space, which saves the rest of the work.
    let mut index = [0];
    let _ = postcard::to_slice(request, &mut index);
    index[0] < FIRST_REQUESTS
}

/// Replaces each refusal that is newer than format 11 by the nearest older one. A call does not say what its client knows.
pub(super) fn use_released_refusals(answer: Result<&mut Response, &mut ApiError>) {
    let replace = |refusal: &mut Refusal| {
        *refusal = match *refusal {
            Refusal::FillOrKillNotAllowed => Refusal::Conflict,
            Refusal::FinishingOrderRequired => Refusal::InvalidResult,
            newer if newer > Refusal::PaymentDecided => Refusal::WrongState,
            released => released,
        }
    };
    match answer {
        Ok(Response::Placed { reports, .. }) => {
            reports.iter_mut().filter_map(|report| report.outcome.as_mut().err()).for_each(replace);
        }
        Ok(Response::Batch(Err(refused))) => replace(&mut refused.refusal),
        Err(ApiError::Refused(refusal)) => replace(refusal),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use stakehold_actors::domain::{options::MarketOptions, types::Reference};

    use super::*;
    use crate::frontend::fake::market_view;

    #[test]
    fn newer_refusals_become_released_ones() {
        let mut batch = Response::Batch(Err(Refusal::FillOrKillNotAllowed.into()));
        use_released_refusals(Ok(&mut batch));
        assert_eq!(batch, Response::Batch(Err(Refusal::Conflict.into())));
        for (given, shown) in
            [(Refusal::CashOutPending, Refusal::WrongState), (Refusal::PaymentDecided, Refusal::PaymentDecided)]
        {
            let mut error = ApiError::Refused(given);
            use_released_refusals(Err(&mut error));
            assert_eq!(error, ApiError::Refused(shown));
        }
    }

    #[test]
    fn the_first_release_ends_with_list_accounts() {
        assert!(is_in_first_release(&Request::ListAccounts { after: None, limit: 1 }));
        assert!(!is_in_first_release(&Request::CreateMarketWith {
            definition: Box::new(market_view().definition),
            options: MarketOptions::default(),
            reference: Reference::new("r").unwrap(),
        }));
    }
}
