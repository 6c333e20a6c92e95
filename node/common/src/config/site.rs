//! The settings for the public: `site.*`, `registration.*`, `mail.*` and `identity.*`. Those that belong to the
//! [cluster](super::cluster) are only checked here.

use std::path::{Path, PathBuf};

use reqwest::Url;
use serde::Deserialize;
use stakehold_actors::domain::customers::person::Gate;

use super::{
    ConfigError,
    payments::{Endpoint, base_url},
};
use crate::sys::cleartext::is_loopback;

const LINE_CHARS_MAX: usize = 100;

/// An empty text turns its feature off.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub struct Site {
    /// Where people reach the console, without a slash at its end.
    pub url: String,
    pub name: String,
    pub logo_file: PathBuf,
    pub colour: String,
    pub bar_colour: String,
    terms_url: String,
    pub help_url: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub struct Registration {
    /// Codes of two capital letters, with commas.
    pub countries: String,
    pub min_age: i16,
    pub terms_version: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub struct Mail {
    pub url: String,
    pub from: String,
    pub user: String,
    pub password_file: PathBuf,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub struct Identity {
    /// [Gates](Gate), with commas.
    required_for: String,
    pub provider_url: String,
    pub provider_secrets_file: PathBuf,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Public {
    pub site: Site,
    pub registration: Registration,
    pub mail: Mail,
    pub identity: Identity,
}

fn require(holds: bool, key: &str, value: &str, expected: &str) -> Result<(), ConfigError> {
    let wrong = || ConfigError::Conflict { key: key.into(), value: format!("{value:?}"), expected: expected.into() };
    if holds { Ok(()) } else { Err(wrong()) }
}

pub(super) fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(|c: char| c == ',' || c.is_whitespace()).filter(|item| !item.is_empty())
}

pub(super) fn gate(word: &str) -> Option<Gate> {
    serde_json::from_value(word.to_lowercase().into()).ok()
}

impl Public {
    /// Tidies the values, and resolves the paths.
    pub(super) fn check(mut self, base: &Path, stripe_checkout: bool) -> Result<Self, ConfigError> {
        let Self { site, registration, mail, identity } = &mut self;
        for path in [&mut site.logo_file, &mut mail.password_file, &mut identity.provider_secrets_file] {
            if !path.as_os_str().is_empty() {
                *path = base.join(&*path);
            }
        }
        for (key, url) in [("site.url", &mut site.url), ("identity.provider_url", &mut identity.provider_url)] {
            *url = if url.trim().is_empty() { String::new() } else { base_url(key, url.trim())? };
        }
        require(site.url.matches('/').count() <= 2, "site.url", &site.url, "an origin without a path")?;
        let has_password = mail.user.is_empty() || !mail.password_file.as_os_str().is_empty();
        require(has_password, "mail.password_file", "", "set, for `mail.user`")?;
        for (key, url) in [("site.terms_url", &site.terms_url), ("site.help_url", &site.help_url)] {
            let is_link = Url::parse(url).is_ok_and(|url| ["https", "http", "mailto"].contains(&url.scheme()));
            require(url.is_empty() || is_link, key, url, "an https, http or mailto URL")?;
        }
        for (key, colour) in [("site.colour", &site.colour), ("site.bar_colour", &site.bar_colour)] {
            let is_hex = |digits: &str| digits.len() == 6 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
            require(
                colour.is_empty() || colour.strip_prefix('#').is_some_and(is_hex),
                key,
                colour,
                "a colour such as #0b6e4f",
            )?;
        }
        for (key, line) in [("site.name", &site.name), ("registration.terms_version", &registration.terms_version)] {
            let is_line = line.chars().count() <= LINE_CHARS_MAX && !line.contains(char::is_control);
            require(is_line, key, line, "one line of at most 100 characters")?;
        }
        registration.countries = Vec::from_iter(items(&registration.countries)).join(",").to_ascii_uppercase();
        for code in registration.countries() {
            let is_code = code.len() == 2 && code.bytes().all(|letter| letter.is_ascii_uppercase()) && code != "UK";
            require(is_code, "registration.countries", code, "ISO 3166 codes of two letters, such as GB")?;
        }
        for word in items(&identity.required_for) {
            require(gate(word).is_some(), "identity.required_for", word, "deposits, bets or withdrawals")?;
        }
        let is_server = mail.url.is_empty() || mail.server().is_some();
        require(is_server, "mail.url", "not shown", "smtp://HOST:PORT or smtps://HOST:PORT, without credentials")?;
        let (registers, mails) = (registration.is_open(), !mail.url.is_empty());
        for (is_needed, key, value, by) in [
            (registers, "site.terms_url", &site.terms_url, "registration"),
            (registers, "registration.terms_version", &registration.terms_version, "registration"),
            (registers || mails, "site.url", &site.url, "the links in mail"),
            (stripe_checkout, "site.url", &site.url, "the return from Stripe Checkout"),
            (mails, "mail.from", &mail.from, "`mail.url`"),
        ] {
            require(!is_needed || !value.trim().is_empty(), key, value, &format!("set, for {by}"))?;
        }
        Ok(self)
    }

    /// Each local setting as a node that joins inherits it. Files get their full path.
    pub fn settings(&self) -> [(&'static str, String); 12] {
        let Self { site, mail, identity, .. } = self;
        let full =
            |path: &PathBuf| std::path::absolute(path).map(|path| path.display().to_string()).unwrap_or_default();
        [
            ("site.url", site.url.clone()),
            ("site.name", site.name.clone()),
            ("site.logo_file", full(&site.logo_file)),
            ("site.colour", site.colour.clone()),
            ("site.bar_colour", site.bar_colour.clone()),
            ("site.help_url", site.help_url.clone()),
            ("mail.url", mail.url.clone()),
            ("mail.from", mail.from.clone()),
            ("mail.user", mail.user.clone()),
            ("mail.password_file", full(&mail.password_file)),
            ("identity.provider_url", identity.provider_url.clone()),
            ("identity.provider_secrets_file", full(&identity.provider_secrets_file)),
        ]
    }
}

impl Registration {
    pub fn is_open(&self) -> bool {
        !self.countries.is_empty()
    }

    pub fn countries(&self) -> impl Iterator<Item = &str> {
        items(&self.countries)
    }
}

/// How a connection to the mail server is protected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protection {
    Tls,
    StartTls,
    /// Only on loopback.
    None,
}

impl Mail {
    /// The server's host and port.
    pub fn server(&self) -> Option<(String, u16, Protection)> {
        let url = Url::parse(self.url.trim()).ok().filter(|_| !self.url.contains(['@', '?']))?;
        let host = url.host_str()?;
        let (port, protection) = match url.scheme() {
            "smtps" => (465, Protection::Tls),
            "smtp" if is_loopback(host) => (25, Protection::None),
            "smtp" => (587, Protection::StartTls),
            _ => return None,
        };
        Some((host.trim_matches(['[', ']']).into(), url.port().unwrap_or(port), protection))
    }
}

impl Identity {
    pub fn provider(&self) -> Endpoint {
        let url = Some(self.provider_url.clone()).filter(|url| !url.is_empty());
        Endpoint { url, secrets_file: self.provider_secrets_file.clone() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_or_missing_setting_is_named() {
        let check = |change: fn(&mut Public)| {
            let mut public = Public::default();
            (public.site.url, public.site.terms_url) = ("https://a.example/".into(), "https://a.example/terms".into());
            (public.registration.countries, public.registration.terms_version) = ("gb, ie".into(), "1".into());
            change(&mut public);
            public.check(Path::new("."), false)
        };
        let good = check(|_| {}).unwrap();
        assert_eq!((&*good.site.url, &*good.registration.countries), ("https://a.example", "GB,IE"));
        type Change = fn(&mut Public);
        let cases: [(Change, &str); _] = [
            (|public| public.site.url = "http://a.example".into(), "site.url"),
            (|public| public.site.url = "https://a.example/bets".into(), "site.url"),
            (|public| public.mail.user = "a".into(), "mail.password_file"),
            (|public| public.site.help_url = "javascript:alert(1)".into(), "site.help_url"),
            (|public| public.site.colour = "red".into(), "site.colour"),
            (|public| public.site.name = "a\nb".into(), "site.name"),
            (|public| public.registration.countries = "UK".into(), "registration.countries"),
            (|public| public.registration.terms_version.clear(), "registration.terms_version"),
            (|public| public.identity.required_for = "bets,payouts".into(), "payouts"),
            (|public| public.mail.url = "smtp://user:hidden@a.example".into(), "mail.url"),
            (|public| public.mail.url = "smtp://a.example".into(), "mail.from"),
        ];
        for (change, named) in cases {
            let error = check(change).unwrap_err().to_string();
            assert!(error.contains(named) && !error.contains("hidden"), "{error}");
        }
    }

    #[test]
    fn only_a_mail_server_on_loopback_goes_without_tls() {
        let server =
            |url: &str| Mail { url: url.into(), ..Mail::default() }.server().map(|server| (server.1, server.2));
        assert_eq!(server("smtp://127.0.0.1:1025"), Some((1025, Protection::None)));
        assert_eq!(server("smtp://127.0.0.1.example"), Some((587, Protection::StartTls)));
        assert_eq!(server("smtps://localhost"), Some((465, Protection::Tls)));
    }
}
