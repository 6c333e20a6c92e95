//! Cell formats: versions of the encoding of entries, messages and snapshots, and of the rules for applying them.
//!
//! Replicas must agree on the format at every entry, even during a rolling upgrade. It is therefore replicated state,
//! and changes through [`Command::Raise`](crate::domain::command::Command::Raise), which is proposed only after every node
//! reports support for the new format. Until then a newer release encodes and behaves as the older one does.

use crate::domain::rules::Rules;

/// The format of a new cell.
pub const FIRST: u16 = stakehold_raft::host::formats::FIRST;

/// The format of the previous release. A cell in an older one replays its log, and serves only once it is raised.
pub const OLDEST_SERVED: u16 = 12;

/// The newest format that this release supports.
pub const NEWEST: u16 = 13;

macro_rules! formats {
    ($($number:literal $name:ident $flag:ident,)*) => {
        $(
            #[doc = concat!("The first format with [`Rules::", stringify!($flag), "`].")]
            pub const $name: u16 = $number;
        )*

        const fn flags(format: u16) -> Rules {
            Rules { $($flag: format >= $name,)* }
        }
    };
}

formats! {
    2 NAMES_IN_CHARACTERS names_in_characters,
    3 ANSWERS_BY_MARKET answers_by_market,
    4 CANCELS_EVERYWHERE cancels_everywhere,
    4 ASKS_FOR_LESS asks_for_less,
    4 STATEMENTS_ARE_FILED statements_are_filed,
    4 ORDERS_ARE_FILED orders_are_filed,
    5 STAYS_POST_ONLY stays_post_only,
    6 NO_GAIN_BY_ROUNDING no_gain_by_rounding,
    7 NO_WAY_AROUND_ROUNDING no_way_around_rounding,
    7 ONE_STEP_AN_ENTRY one_step_an_entry,
    8 FUNDED_UNTIL_IT_FITS funded_until_it_fits,
    8 FUNDING_OF_NOTHING funding_of_nothing,
    9 WALLET_TELLS_ITS_MEANS wallet_tells_its_means,
    10 DATES_INTERRUPTIONS dates_interruptions,
    11 MARKET_OPTIONS market_options,
    11 PLACE_REDUCTION place_reduction,
    11 BOUNDED_REFUSALS bounded_refusals,
    11 SELF_CANCELS self_cancels,
    11 JOURNAL journal,
    11 CATALOGUE catalogue,
    11 BETTING_PRODUCTS betting_products,
    11 LOGINS logins,
    11 ADMIN admin,
    11 PROTECTION protection,
    11 PAYMENTS payments,
    11 CASES cases,
    11 SPORTSBOOK sportsbook,
    11 FILED_WHEN_SETTLED filed_when_settled,
    12 PAYMENT_SAFEGUARDS payment_safeguards,
    12 OVERSIGHT_SAFEGUARDS oversight_safeguards,
    12 MARKET_SAFEGUARDS market_safeguards,
    12 BOOK_SAFEGUARDS book_safeguards,
    12 CUSTOMER_ALLOWANCES customer_allowances,
    12 BOUNDED_WORK bounded_work,
    12 LINES lines,
    12 MATCHES matches,
    12 SERVICE_KEYS service_keys,
    12 PEOPLE people,
    12 CORRECTIONS corrections,
    13 UNPAID_WITHDRAWALS unpaid_withdrawals,
    13 CLUSTER_SETTINGS cluster_settings,
    13 STAFF_SAFEGUARDS staff_safeguards,
    13 CUSTOMER_SAFEGUARDS customer_safeguards,
    13 KNOWN_OUTCOMES known_outcomes,
    13 PAID_ONCE paid_once,
    13 RESULTS_REST results_rest,
    13 BOUNDED_ACTS bounded_acts,
    13 CONSISTENT_PRICES consistent_prices,
    13 EXACT_CORRECTIONS exact_corrections,
    13 PLAYED_STAKES played_stakes,
    13 MOVED_MATCHES moved_matches,
    13 SELECTION_IDS selection_ids,
    13 CHECKOUT_ENDS checkout_ends,
    13 POOLED_FUNDING pooled_funding,
}

/// The rules of a format. One that this release does not know has those of the newest.
pub fn rules(format: u16) -> &'static Rules {
    static TABLE: [Rules; NEWEST as usize + 1] = {
        let (mut table, mut format) = ([Rules::NONE; _], FIRST);
        while format <= NEWEST {
            table[format as usize] = flags(format);
            format += 1;
        }
        table
    };
    &TABLE[usize::from(format.min(NEWEST))]
}

/// The first format whose rules allow something, or else the newest.
pub fn first_that(allows: impl Fn(&Rules) -> bool) -> u16 {
    (FIRST..NEWEST).find(|format| allows(rules(*format))).unwrap_or(NEWEST)
}

/// The error message for a format that this node does not support.
pub(crate) fn too_new(format: u16, max_format: u16) -> String {
    format!(
        "this cell has format {format}, and this node knows formats up to {max_format}: run the newer program here, \
         or take `format` out of its configuration"
    )
}
