//! The rules that a cell's [format](super::past::format) switches on.
//!
//! Replicas must give every entry the same result, also when they replay the log of an older release. Each change of
//! behaviour or encoding therefore has a flag here, which the affected code checks.

macro_rules! rules {
    ($($(#[$doc:meta])* $flag:ident,)*) => {
        /// What a cell does and stores. A flag that is on stays on in all later formats.
        #[derive(Debug, PartialEq, Eq)]
        pub struct Rules {
            $($(#[$doc])* pub $flag: bool,)*
        }

        impl Rules {
            /// Those of the first format.
            pub const NONE: Self = Self { $($flag: false,)* };
            /// Those of the newest format.
            pub const ALL: Self = Self { $($flag: true,)* };
        }
    };
}

rules! {
    /// Names are limited in characters instead of bytes, and snapshots record their format.
    names_in_characters,
    /// Verdicts of instructions are stored per market, and dropped when the market becomes final.
    answers_by_market,
    /// Cancel-all reaches every market, including those where the account's only order is still in its bet delay.
    cancels_everywhere,
    /// If the wallet cannot pay an order's first funding, the order is retried with its actual shortfall. Concurrent
    /// orders each request their own margin, so the first amount can be too high.
    asks_for_less,
    /// Older statement lines are archived instead of discarded.
    statements_are_filed,
    /// A final market's orders are archived instead of discarded, and settlement times are recorded.
    orders_are_filed,
    /// A post-only order stays post-only when it is replaced.
    stays_post_only,
    /// A new or replaced lay is checked for gains from rounding at its best matching price, as well as at its limit.
    no_gain_by_rounding,
    /// The rounding check also covers the remainder of a reduced lay. It skips the layer's own backs, which would be
    /// cancelled rather than matched and could hide the real price.
    no_way_around_rounding,
    /// Each step of settlement or archiving waits for a later entry. Older formats run a step before every item of an
    /// entry.
    one_step_an_entry,
    /// An order is no longer refused after three short fundings. The account's other orders can change the required
    /// margin while money is in transit, whatever the wallet's balance.
    funded_until_it_fits,
    /// A funding may be zero, so that an order follows the same path as those before it in its batch.
    funding_of_nothing,
    /// A wallet that cannot pay reports the account's total funds for that market. If they suffice, but are in transit
    /// or held for other orders, the funding is retried within limits.
    wallet_tells_its_means,
    /// A cell records the time of recent market changes and cancel-alls, for orders that are retried after a failover.
    dates_interruptions,
    /// A market can be created with options.
    market_options,
    /// In a market with several winners, a non-runner reduces the winnings instead of the whole price.
    place_reduction,
    /// An account's older refusals are evicted.
    bounded_refusals,
    /// A cell remembers which orders self-trade prevention cancelled for each order.
    self_cancels,
    /// A cell keeps a journal of records.
    journal,
    /// A cell keeps events, a catalogue and version for each market, details of orders and cleared markets.
    catalogue,
    /// A cell accepts batches and amendments, remembers expired heartbeats, and offers cross-matching, the starting
    /// price and cash-out.
    betting_products,
    /// A cell keeps logins.
    logins,
    /// A cell keeps staff, approvals, acts and restrictions on accounts.
    admin,
    /// A cell enforces limits, time-outs and exclusions.
    protection,
    /// A cell keeps payments.
    payments,
    /// A cell keeps cases and their holds.
    cases,
    /// A cell keeps the tickets and offers of the sportsbook.
    sportsbook,
    /// A market's orders, trades and verdicts are archived soon after its settlement.
    filed_when_settled,
    /// Stricter rules for payments, and withdrawals that staff pay.
    payment_safeguards,
    /// Stricter rules for approvals and cases.
    oversight_safeguards,
    /// A market has delay rules, remembers a start that it missed, and takes a finishing order. A new covered market
    /// has the smaller reserve.
    market_safeguards,
    /// The sportsbook quotes no sure profit and has standard each-way terms, and a ticket reserves its legs before its
    /// bet delay.
    book_safeguards,
    /// A new password keeps the login's known networks, and a reduction can leave half the minimum stake.
    customer_allowances,
    /// Cross-matching plans only for funded fill-or-kill orders, and for a limited part of a batch. The leader sets the
    /// pace of long jobs.
    bounded_work,
    /// A market can have lines, and takes a score as its result.
    lines,
    /// A cell keeps matches, and takes calls on all markets of an event.
    matches,
    /// A cell knows service keys and the heartbeats of feeds.
    service_keys,
    /// A cell keeps people and their identities, and erases closed accounts.
    people,
    /// A cell takes corrections, and a filed market keeps its matches for them.
    corrections,
    /// A cell remembers whether withdrawals were paid outside the exchange.
    unpaid_withdrawals,
    /// The cluster has replicated settings. No cell of an older cluster is raised to this before they are in force.
    cluster_settings,
    /// Four eyes bind staff by default, and their acts add up over all cells. Winnings rest before a payout.
    staff_safeguards,
    /// An exclusion reaches the person's other accounts, a recovery suspends keys, and notices wait in the cell.
    customer_safeguards,
    /// No offer stands on a known outcome: after the start, on a ruled-out runner, or in a related market. A cash-out
    /// is bounded by the last traded prices.
    known_outcomes,
    /// A withdrawal follows its provider after a return, and one that a restore has lost holds the account's others.
    paid_once,
    /// A result can rest before it pays, and a match can be abandoned or get other teams. A line result can leave lines
    /// void.
    results_rest,
    /// Every act of staff is measured by the most that it can move, and a key needs the role `odds` for prices.
    bounded_acts,
    /// New prices end those in the match's other markets with which they make a sure profit.
    consistent_prices,
    /// A void takes a slice of a cross-match, a span includes its tickets, and holds total at most the debt.
    exact_corrections,
    /// Only a stake that has won or lost plays a deposit.
    played_stakes,
    /// A match with bets that moves far waits for a trader, and a market's commission can change until its first order.
    moved_matches,
    /// The Betfair-compatible API has its own selection ids for a ruled market that is created from this format on.
    selection_ids,
    /// A deposit at Stripe has a checkout only while Stripe offers one.
    checkout_ends,
    /// A wallet pays for the orders of a call as one.
    pooled_funding,
}
