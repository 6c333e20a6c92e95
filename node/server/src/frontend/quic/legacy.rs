//! Tells which plain calls may come from clients that predate format 11. An unknown variant in the answer would cost
//! them the whole frame.

use stakehold_actors::api::Request;

/// The variants of [`Request`] that the first release has. Later ones are only ever appended.
const FIRST_REQUESTS: u8 = 29;

pub(super) fn is_in_first_release(request: &Request) -> bool {
    // The encoding starts with the variant's index. It then fails for lack of space, which saves the rest of the work.
    let mut index = [0];
    let _ = postcard::to_slice(request, &mut index);
    index[0] < FIRST_REQUESTS
}

#[cfg(test)]
mod tests {
    use stakehold_actors::domain::{options::MarketOptions, types::Reference};

    use super::*;
    use crate::frontend::fake::market_view;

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
