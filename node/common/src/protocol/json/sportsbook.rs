//! The sportsbook's terms, offers and odds as JSON.

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::sportsbook::BookResponse,
    domain::{
        sportsbook::{
            self, Derivation, EachWay, FeedOdds, HouseTerms, HouseTotals, OddsSource, OddsView, OfferView, Withheld,
        },
        types::{MarketId, MarketStatus, Minor, Reference, RunnerId},
    },
};
use utoipa::ToSchema;

use super::{all, bytes, mirror, named, tickets, time};
use crate::protocol::problem::Problem;

mirror! {
    /// Amounts are in minor units.
    #[serde(deny_unknown_fields)]
    SportsbookTerms = HouseTerms {
        /// Each cell keeps its open risk within this plus its own result so far. 0 refuses all tickets.
        #[schema(value_type = i64, minimum = 0)]
        bankroll: Minor,
        /// The least total stake of a ticket.
        #[schema(value_type = named::Amount)]
        min_stake: Minor,
        /// The most that a ticket may be able to return.
        #[schema(value_type = named::Amount)]
        max_return: Minor,
    }
}

mirror! {
    /// The house's position over all cells.
    SportsbookTotals = HouseTotals {
        /// Tickets that have never been decided.
        open_tickets: u64,
        #[schema(value_type = i64)]
        stakes: i128,
        /// What the house loses if all legs of the open tickets win.
        #[schema(value_type = i64)]
        risk: i128,
        /// The stakes of decided tickets less their returns. It can be negative.
        #[schema(value_type = i64)]
        result: i128,
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Sportsbook {
    pub terms: SportsbookTerms,
    pub totals: SportsbookTotals,
    /// The bankrolls of all cells together.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>)]
    pub total_bankroll: Option<Minor>,
}

/// Amounts are in minor units. Give one of the two bankrolls.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetSportsbookTerms {
    /// The most that the house can lose. It is divided among the cells, rounding down. 0 refuses all tickets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>, minimum = 0)]
    pub total_bankroll: Option<Minor>,
    /// The same for each cell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<i64>, minimum = 0)]
    pub bankroll: Option<Minor>,
    /// The least total stake of a ticket.
    #[schema(value_type = named::Amount)]
    pub min_stake: Minor,
    /// The most that a ticket may be able to return.
    #[schema(value_type = named::Amount)]
    pub max_return: Minor,
}

impl SetSportsbookTerms {
    /// # Errors
    /// Unless exactly one bankroll is given.
    pub fn per_cell(self, cells: i64) -> Result<HouseTerms, &'static str> {
        let bankroll = match (self.total_bankroll, self.bankroll) {
            (Some(total), None) => Minor(total.0.div_euclid(cells)),
            (None, Some(each)) => each,
            _ => return Err("Give `total_bankroll`, or else `bankroll` for each cell."),
        };
        Ok(HouseTerms { bankroll, min_stake: self.min_stake, max_return: self.max_return })
    }
}

mirror! {
    #[serde(deny_unknown_fields)]
    EachWayTerms = EachWay {
        /// The market of the same event that decides the place part. Under standard terms, the market itself.
        #[schema(value_type = u64)]
        place_market: MarketId,
        /// The place part pays the winnings divided by this. An offer names 4 or 5; standard terms give 1 for win only.
        #[schema(minimum = 1, maximum = 5)]
        divisor: u8,
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RunnerPrice {
    #[schema(value_type = u64)]
    pub runner: RunnerId,
    /// In hundredths. It need not be on the exchange's ladder.
    #[schema(minimum = 101, maximum = 100_000)]
    pub price: u32,
}

/// The terms on which the sportsbook takes legs in a market.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Offer {
    /// The most risk on one runner from lines with one leg.
    #[schema(value_type = i64, minimum = 0)]
    pub singles_limit: Minor,
    /// The same for all other lines. Each leg is charged the whole risk of its ticket's.
    #[schema(value_type = i64, minimum = 0)]
    pub multiples_limit: Minor,
    /// Derives the prices from the exchange's book. Without it they come from a feed.
    #[serde(default)]
    pub derived: Option<DerivedOdds>,
    /// A ticket may not have two legs with a common key. The market also has the key `event-ID`, unless one of these
    /// begins with `event-ID-`.
    #[serde(default)]
    #[schema(value_type = Vec<String>, max_items = 8)]
    pub related: Vec<Reference>,
    /// Fixed each-way terms.
    #[serde(default)]
    pub each_way: Option<EachWayTerms>,
    /// Each-way terms that follow the runners at the off. Excludes `each_way`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub standard_each_way: Option<RaceKind>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum RaceKind {
    NonHandicap,
    Handicap,
}

impl RaceKind {
    fn terms(self) -> EachWay {
        if self == Self::Handicap { EachWay::HANDICAP } else { EachWay::STANDARD }
    }
}

/// Why the house takes fewer bets than an offer names.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct WithheldReason {
    #[schema(value_type = String, example = "SURE_PROFIT")]
    pub code: Withheld,
    pub message: String,
}

impl From<Withheld> for WithheldReason {
    fn from(code: Withheld) -> Self {
        Self { code, message: code.to_string() }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct OfferWithheld {
    /// `null` if nothing is withheld.
    pub withheld: Option<WithheldReason>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DerivedOdds {
    /// The stake that each side of the book must offer. The price is the worst met in backing this much.
    #[schema(value_type = named::Amount)]
    pub depth: Minor,
    /// The share of the winnings that the house keeps, in basis points.
    #[schema(maximum = 9_999)]
    pub margin_bp: u32,
    /// The most ticks between the two sides at that depth.
    #[schema(minimum = 1, maximum = 350)]
    pub max_spread: u16,
    /// Each runner's highest price. A runner without one is not offered. They end with the market's epoch.
    pub ceilings: Vec<RunnerPrice>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct MarketOffer {
    #[schema(value_type = u64)]
    pub market: MarketId,
    pub offer: Option<Offer>,
    /// The runners with any risk. A result ends all risk.
    pub risks: Vec<RunnerRisk>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub withheld: Option<WithheldReason>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RunnerRisk {
    pub runner: u64,
    pub singles: i64,
    pub multiples: i64,
}

mirror! {
    /// A feed's prices for a market. They replace all earlier ones.
    #[serde(deny_unknown_fields)]
    SetOdds = FeedOdds {
        /// The market's epoch, with which the prices end.
        epoch: u64,
        /// Odds whose sequence is not above the latest of their epoch are ignored.
        #[schema(minimum = 1)]
        sequence: u64,
        prices: Vec<RunnerPrice> => all,
        #[serde(deserialize_with = "time::required")]
        #[schema(value_type = named::Time)]
        valid_until: u64,
    }
}

/// A market, and the fields of a call on its own odds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MarketOdds {
    #[schema(value_type = u64)]
    pub market: MarketId,
    pub epoch: u64,
    #[schema(minimum = 1)]
    pub sequence: u64,
    pub prices: Vec<RunnerPrice>,
    #[serde(deserialize_with = "time::required")]
    #[schema(value_type = named::Time)]
    pub valid_until: u64,
}

impl From<(MarketId, FeedOdds)> for MarketOdds {
    fn from((market, FeedOdds { epoch, sequence, prices, valid_until }): (MarketId, FeedOdds)) -> Self {
        Self { market, epoch, sequence, prices: all(prices), valid_until }
    }
}

impl From<MarketOdds> for (MarketId, FeedOdds) {
    fn from(MarketOdds { market, epoch, sequence, prices, valid_until }: MarketOdds) -> Self {
        (market, SetOdds { epoch, sequence, prices, valid_until }.into())
    }
}

/// A market's fixed odds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Odds {
    #[schema(value_type = u64)]
    pub market: MarketId,
    #[schema(value_type = named::MarketStatus)]
    pub status: MarketStatus,
    pub epoch: u64,
    /// That of the feed's latest odds in this epoch, or 0.
    pub sequence: u64,
    pub bet_delay_ms: u64,
    pub each_way: Option<EachWayTerms>,
    /// The runners that have not been removed.
    pub runners: Vec<RunnerQuote>,
    #[schema(value_type = Vec<u64>)]
    pub removed: Vec<RunnerId>,
    /// Only in the answer to a feed, if it leaves a runner without a price.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub withheld: Option<WithheldReason>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RunnerQuote {
    #[schema(value_type = u64)]
    pub runner: RunnerId,
    /// `null` if the runner is not on offer at the moment.
    pub price: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AllOdds {
    pub markets: Vec<Odds>,
    /// Pass it as `after` for the next page. `null` at the end.
    #[schema(value_type = Option<u64>)]
    pub next: Option<MarketId>,
}

pub(super) fn encode(response: BookResponse) -> Vec<u8> {
    match response {
        BookResponse::Ticket(ticket) => bytes(&tickets::Ticket::from(ticket)),
        BookResponse::Refused(refused) => bytes(&Problem::of_ticket(refused).body_at(refused.index, "")),
        BookResponse::Tickets(page) => bytes(&tickets::Tickets { tickets: all(page.items), next: page.next }),
        BookResponse::Odds(odds) => bytes(&Odds::from(odds)),
        BookResponse::Offer(view) => bytes(&MarketOffer::from(view)),
        BookResponse::Withheld(reason) => bytes(&OfferWithheld { withheld: reason.map(Into::into) }),
        BookResponse::House(terms, totals) => {
            bytes(&Sportsbook { terms: terms.into(), totals: totals.into(), total_bankroll: None })
        }
        BookResponse::AllOdds(page) => bytes(&AllOdds { markets: all(page.items), next: page.next }),
    }
}

impl From<(RunnerId, u32)> for RunnerPrice {
    fn from((runner, price): (RunnerId, u32)) -> Self {
        Self { runner, price }
    }
}

impl From<RunnerPrice> for (RunnerId, u32) {
    fn from(RunnerPrice { runner, price }: RunnerPrice) -> Self {
        (runner, price)
    }
}

impl From<sportsbook::Offer> for Offer {
    fn from(
        sportsbook::Offer { source, singles_limit, multiples_limit, related, each_way }: sportsbook::Offer,
    ) -> Self {
        let derived = match source {
            OddsSource::Feed => None,
            OddsSource::Derived(Derivation { depth, margin_bp, max_spread, ceilings }) => {
                Some(DerivedOdds { depth, margin_bp, max_spread, ceilings: all(ceilings) })
            }
        };
        let standard_each_way =
            [RaceKind::NonHandicap, RaceKind::Handicap].into_iter().find(|kind| each_way == Some(kind.terms()));
        let each_way = each_way.filter(|_| standard_each_way.is_none()).map(Into::into);
        Self { singles_limit, multiples_limit, derived, related, each_way, standard_each_way }
    }
}

impl From<Offer> for sportsbook::Offer {
    fn from(Offer { singles_limit, multiples_limit, derived, related, each_way, standard_each_way }: Offer) -> Self {
        let source = derived.map_or(OddsSource::Feed, |DerivedOdds { depth, margin_bp, max_spread, ceilings }| {
            OddsSource::Derived(Derivation { depth, margin_bp, max_spread, ceilings: all(ceilings) })
        });
        Self {
            source,
            singles_limit,
            multiples_limit,
            related,
            each_way: each_way.map(Into::into).or(standard_each_way.map(RaceKind::terms)),
        }
    }
}

impl From<OfferView> for MarketOffer {
    fn from(OfferView { market, offer, risks }: OfferView) -> Self {
        let risk = |(RunnerId(runner), risk): (_, sportsbook::RunnerRisk)| RunnerRisk {
            runner,
            singles: risk.singles.0,
            multiples: risk.multiples.0,
        };
        Self { market, offer: offer.map(Into::into), risks: risks.into_iter().map(risk).collect(), withheld: None }
    }
}

impl From<MarketOffer> for OfferView {
    fn from(MarketOffer { market, offer, risks, .. }: MarketOffer) -> Self {
        let risk = |RunnerRisk { runner, singles, multiples }| {
            (RunnerId(runner), sportsbook::RunnerRisk { singles: Minor(singles), multiples: Minor(multiples) })
        };
        Self { market, offer: offer.map(Into::into), risks: risks.into_iter().map(risk).collect() }
    }
}

impl From<OddsView> for Odds {
    fn from(OddsView { market, status, epoch, sequence, bet_delay_ms, each_way, quotes, removed }: OddsView) -> Self {
        let runners = quotes.into_iter().map(|(runner, price)| RunnerQuote { runner, price }).collect();
        Self {
            market,
            status,
            epoch,
            sequence,
            bet_delay_ms,
            each_way: each_way.map(Into::into),
            runners,
            removed,
            withheld: None,
        }
    }
}

impl From<Odds> for OddsView {
    fn from(Odds { market, status, epoch, sequence, bet_delay_ms, each_way, runners, removed, .. }: Odds) -> Self {
        let quotes = runners.into_iter().map(|RunnerQuote { runner, price }| (runner, price)).collect();
        Self { market, status, epoch, sequence, bet_delay_ms, each_way: each_way.map(Into::into), quotes, removed }
    }
}
