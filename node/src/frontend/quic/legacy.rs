//! Keeps plain answers readable for clients from before format 11. An unknown variant would cost them the whole frame.

use stakehold_actors::{
    api::{ApiError, Response},
    domain::types::Refusal,
};

/// Replaces the refusals by a market's flags.
pub(super) fn downgrade(outcome: Result<&mut Response, &mut ApiError>) {
    let replace = |refusal: &mut Refusal| {
        if matches!(refusal, Refusal::InPlayNotAllowed | Refusal::PersistenceNotAllowed) {
            *refusal = Refusal::WrongState;
        }
    };
    match outcome {
        Err(ApiError::Refused(refusal)) => replace(refusal),
        Ok(Response::Placed { reports, .. }) => {
            reports.iter_mut().filter_map(|report| report.outcome.as_mut().err()).for_each(replace)
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use stakehold_actors::{
        api::PlaceReport,
        domain::types::{MarketId, Reference},
    };

    use super::*;

    #[test]
    fn only_newer_refusals_are_replaced_in_errors_and_reports() {
        let placed = |refusal| Response::Placed {
            market: MarketId(1),
            reference: Reference::new("r").unwrap(),
            reports: vec![PlaceReport { index: 0, outcome: Err(refusal) }],
        };
        for (given, sent) in
            [(Refusal::PersistenceNotAllowed, Refusal::WrongState), (Refusal::Expired, Refusal::Expired)]
        {
            let mut outcomes = [Ok(placed(given)), Err(ApiError::Refused(given))];
            outcomes.iter_mut().for_each(|outcome| downgrade(outcome.as_mut()));
            assert_eq!(outcomes, [Ok(placed(sent)), Err(ApiError::Refused(sent))]);
        }
    }
}
