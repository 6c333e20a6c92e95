//! What the public sees and sends, as JSON: the site, markets and registrations.

use serde::{Deserialize, Serialize};
use stakehold_actors::{
    api::RunnerBook,
    domain::{customers::protection::Period, types::Minor},
};
use utoipa::ToSchema;

use super::{
    browse::{FoundMarket, MarketGroup},
    named,
};

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Site {
    pub name: String,
    /// Where the public reaches the console.
    pub url: Option<String>,
    /// Whether `/console/logo` has one.
    pub has_logo: bool,
    pub colour: Option<String>,
    pub bar_colour: Option<String>,
    pub terms_url: Option<String>,
    pub help_url: Option<String>,
    pub public_markets: bool,
    /// `null` while registration is off.
    pub registration: Option<RegistrationRules>,
    /// Whether a password can be recovered by mail.
    pub has_mail: bool,
    /// Whether this is `stakehold dev`.
    pub is_dev: bool,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RegistrationRules {
    pub countries: Vec<String>,
    pub min_age: i16,
    pub terms_version: String,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct PublicMarkets {
    pub markets: Vec<PublicMarket>,
    /// The cursor of the next page.
    pub next: Option<String>,
    /// All open and suspended markets, whatever the query.
    pub groups: Vec<MarketGroup>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct PublicMarket {
    #[serde(flatten)]
    pub found: FoundMarket,
    /// The first 3, or 40 with `event`. Empty while the node has no prices for the market.
    pub runners: Vec<PublicRunner>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct PublicRunner {
    pub runner: u64,
    pub name: String,
    /// The best offer to back.
    pub back: Option<BestOffer>,
    pub lay: Option<BestOffer>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct BestOffer {
    pub price: u32,
    pub size: i64,
}

impl PublicRunner {
    pub fn new(name: String, book: &RunnerBook) -> Self {
        let best = |levels: &[(u32, Minor)]| levels.first().map(|&(price, size)| BestOffer { price, size: size.0 });
        Self { runner: book.runner.0, name, back: best(&book.to_back), lay: best(&book.to_lay) }
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Register {
    /// It becomes the user name.
    #[schema(max_length = 100)]
    pub email: String,
    #[schema(min_length = 8, max_length = 128)]
    pub password: String,
    /// The full name, as in the person's documents.
    #[schema(max_length = 100)]
    pub name: String,
    #[schema(example = "1990-12-31")]
    pub date_of_birth: String,
    /// The ISO 3166 code of the country of residence.
    #[schema(example = "GB")]
    pub country: String,
    /// The version of the terms that the person accepts. `GET /v1/site` has the present one.
    pub terms_version: String,
    pub deposit_limit: Option<FirstLimit>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FirstLimit {
    #[schema(value_type = named::Period)]
    pub period: Period,
    #[schema(value_type = i64, minimum = 0)]
    pub amount: Minor,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfirmRegistration {
    /// The link in the mail, or its last part.
    pub link: String,
    /// The one that was given at registration.
    pub password: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Registered {
    pub account: u64,
    /// The name to log in with.
    pub user: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AskForRecovery {
    #[schema(max_length = 100)]
    pub email: String,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct Letter {
    pub to: String,
    pub subject: String,
    pub text: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Letters {
    /// Newest first.
    pub mail: Vec<Letter>,
}
