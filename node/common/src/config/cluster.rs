//! The settings that belong to the cluster. A node's configuration only [votes](stakehold_actors::shell::settings) on them.

use std::collections::BTreeSet;

use reqwest::Url;
use stakehold_actors::{
    domain::{
        customers::person::Gates,
        types::decimals::{Currency, Decimals},
    },
    shell::settings::{Ballot, CURRENCY, DECIMALS, PROVIDERS, SET, Settings},
};
use toml::{Table, Value};

use super::{
    ConfigError, access,
    forecast::Forecast,
    get,
    keys::{KEYS, Key},
    site::{self, Registration},
};

const NAMES: [&str; 16] = [
    CURRENCY,
    DECIMALS,
    "default_non_runners",
    "default_firm_delay",
    "result_rest_s",
    "final_after_days",
    "journal_keep_days",
    "passkey_origin",
    "refuse_common_passwords",
    "payments.approve_above",
    "payments.approve_unplayed",
    "payments.instant_withdrawals",
    "payments.staff_payouts",
    "site.public_markets",
    "site.terms_url",
    "identity.required_for",
];
const TABLES: [&str; 3] = ["forecast.", "privacy.", "registration."];

impl Key {
    /// Whether the cluster decides the value. Of a provider's URL it decides only whether there is one.
    pub fn is_of_cluster(&self) -> bool {
        NAMES.contains(&self.path) || TABLES.iter().any(|table| self.path.starts_with(table))
    }
}

/// `named` has the settings that are not left at their default, and `filed` those of them that only the file gives.
pub(super) fn ballot(merged: &Table, named: &BTreeSet<&str>, filed: &BTreeSet<&str>) -> Result<Ballot, ConfigError> {
    let mut ballot = Ballot::default();
    for key in KEYS.iter().filter(|key| key.is_of_cluster() || PROVIDERS.contains(&key.path)) {
        let text = match get(merged, key.path) {
            Some(Value::String(text)) => text.trim().to_owned(),
            other => other.map(ToString::to_string).unwrap_or_default(),
        };
        ballot.uses.set(key.path, canonical(key.path, text)?);
        ballot.names.extend(named.get(key.path).map(ToString::to_string));
        ballot.inherited.extend(filed.get(key.path).map(ToString::to_string));
    }
    let code = ballot.uses.text(CURRENCY);
    let is_known = |currency| named.contains(DECIMALS) || Decimals::standard(currency).is_some();
    if !Currency::new(code).is_some_and(is_known) {
        let expected = "a code of ISO 4217, such as GBP or JPY, or three other letters with `currency_decimals`".into();
        return Err(ConfigError::Conflict { key: CURRENCY.into(), value: code.into(), expected });
    }
    Ok(ballot)
}

/// Two spellings of one value must not count as a disagreement.
fn canonical(name: &str, text: String) -> Result<String, ConfigError> {
    let list = |text: &str| Vec::from_iter(BTreeSet::from_iter(site::items(text))).join(",");
    Ok(match name {
        CURRENCY | "registration.countries" => list(&text.to_ascii_uppercase()),
        "identity.required_for" => list(&text.to_ascii_lowercase()),
        "passkey_origin" => access::passkey_origin(&text)?.map(String::from).unwrap_or_default(),
        // Only a cluster without settings in force counts with this. An election takes those of ISO 4217.
        DECIMALS if text.is_empty() => "2".into(),
        _ if PROVIDERS.contains(&name) && !text.is_empty() => SET.into(),
        _ => text,
    })
}

/// Reads the settings that the front ends need.
#[derive(Clone, Copy, Debug)]
pub struct Shared<'a>(pub &'a Settings);

impl<'a> Shared<'a> {
    /// The default, if the cluster has no value.
    fn text(self, name: &str) -> &'a str {
        let default = || Key::find(name).and_then(|key| key.default).unwrap_or_default();
        self.0.0.get(name).map_or_else(default, String::as_str)
    }

    fn get<T: std::str::FromStr + Default>(self, name: &str) -> T {
        self.text(name).parse().unwrap_or_default()
    }

    pub fn currency(self) -> &'a str {
        self.text(CURRENCY)
    }

    pub fn decimals(self) -> Decimals {
        self.0.get(DECIMALS).and_then(Decimals::new).unwrap_or(Decimals::TWO)
    }

    pub fn refuses_common_passwords(self) -> bool {
        self.get("refuse_common_passwords")
    }

    /// `None` stands for `localhost` with any port.
    pub fn passkey_origin(self) -> Option<Url> {
        self.text("passkey_origin").parse().ok()
    }

    pub fn has_public_markets(self) -> bool {
        self.get("site.public_markets")
    }

    pub fn terms_url(self) -> &'a str {
        self.text("site.terms_url")
    }

    pub fn registration(self) -> Registration {
        Registration {
            countries: self.get("registration.countries"),
            min_age: self.get("registration.min_age"),
            terms_version: self.get("registration.terms_version"),
        }
    }

    pub fn gates(self) -> Gates {
        site::items(self.text("identity.required_for")).filter_map(site::gate).collect()
    }

    pub fn forecast(self) -> Forecast {
        Forecast {
            lead_s: self.get("forecast.lead_s"),
            quiet_s: self.get("forecast.quiet_s"),
            headroom_percent: self.get("forecast.headroom_percent"),
            storage_min: self.get("forecast.storage_min"),
            storage_commands: self.get("forecast.storage_commands"),
            edge_min: self.get("forecast.edge_min"),
            edge_requests: self.get("forecast.edge_requests"),
            edge_connections: self.get("forecast.edge_connections"),
        }
    }
}
