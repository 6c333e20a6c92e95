//! Handlers for callers without a login: the site's description, its markets, registration and recovery.

use hyper::StatusCode;
use jiff::{Timestamp, civil::Date, tz::Offset};
use stakehold_actors::domain::{
    customers::{credentials::UserName, person::Details, protection::Period},
    listing::browse::Browse,
    types::{EventId, Minor},
};
use unicode_normalization::UnicodeNormalization;

use super::{console::File, reply::Reply, special::Client};
use crate::{
    config::site::Registration,
    frontend::service::{Api, CallError, login::LoginError, mail::DevOutbox, public_markets::PAGE_ROWS},
    protocol::{
        endpoints::{Input, site::SiteRoute},
        json::{
            Empty, browse,
            site::{AskForRecovery, ConfirmRegistration, Letters, Register, Registered, RegistrationRules, Site},
        },
        problem::Problem,
    },
};

const NAME_CHARS_MAX: usize = 100;
const AGE_MAX: i16 = 120;

pub(super) async fn serve(
    api: &Api,
    route: SiteRoute,
    input: &Input<'_>,
    Client { headers, address }: Client<'_>,
) -> Result<Reply, Problem> {
    let (site, is_dev) = (api.site(), api.node_control.get().is_some());
    let rules = &registration(api);
    let require = |is_on: bool, what: &str| {
        let off = || Problem::new(StatusCode::NOT_FOUND, "NOT_FOUND", format!("This exchange has no {what}."));
        if is_on { Ok(()) } else { Err(off()) }
    };
    Ok(match route {
        SiteRoute::Show => Reply::json(200, &describe(api, is_dev)),
        SiteRoute::Markets => {
            require(api.settings(|settings| settings.has_public_markets()), "public markets")?;
            api.admit_visitor(address).map_err(Problem::too_often)?;
            File::of("application/json", api.public_markets(&search(input)?).await?).reply(headers)
        }
        SiteRoute::Register => {
            let given: Register = input.json()?;
            require(rules.is_open(), "registration")?;
            let checked = check(&given, rules, api.clock.now_ms())?;
            api.begin_registration(checked, &given.password, address).await.map_err(problem)?;
            Reply::json(202, &Empty {})
        }
        SiteRoute::Confirm => {
            let ConfirmRegistration { link, password } = input.json()?;
            require(rules.is_open(), "registration")?;
            let (account, user) = api.confirm_registration(&link, &password, address).await.map_err(problem)?;
            Reply::json(201, &Registered { account: account.0, user: user.as_str().into() })
        }
        SiteRoute::Recover => {
            let given: AskForRecovery = input.json()?;
            require(site.has_mail(), "recovery by mail")?;
            api.begin_recovery(email(&given.email)?, address).map_err(problem)?;
            Reply::json(202, &Empty {})
        }
        SiteRoute::Webhook => api.identity_webhook(headers, input.body).await.map(|()| Reply::json(200, &Empty {}))?,
        SiteRoute::DevMail => {
            require(is_dev, "page of mail")?;
            Reply::json(200, &Letters { mail: DevOutbox::letters().iter().cloned().collect() })
        }
    })
}

fn problem(error: LoginError) -> Problem {
    match error {
        LoginError::Denied => Problem::unauthorized("`password` is not the one that was given at registration."),
        LoginError::TooManyAttempts => {
            let message = "There have been too many attempts from this address; wait a minute.";
            Problem { message: message.into(), ..Problem::too_often(60_000) }
        }
        other => CallError::from(other).into(),
    }
}

/// A node that cannot mail a link takes no registrations.
fn registration(api: &Api) -> Registration {
    let can_mail = api.site().has_mail() && !api.site().settings.site.url.is_empty();
    if can_mail { api.settings(|settings| settings.registration()) } else { Registration::default() }
}

fn describe(api: &Api, is_dev: bool) -> Site {
    let given = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
    let (site, rules) = (&api.site().settings.site, registration(api));
    Site {
        name: site.name.clone(),
        url: given(&site.url),
        has_logo: api.site().logo.is_some(),
        colour: given(&site.colour),
        bar_colour: given(&site.bar_colour),
        terms_url: api.settings(|settings| given(settings.terms_url())),
        help_url: given(&site.help_url),
        public_markets: api.settings(|settings| settings.has_public_markets()),
        registration: rules.is_open().then(|| RegistrationRules {
            countries: rules.countries().map(String::from).collect(),
            min_age: rules.min_age,
            terms_version: rules.terms_version.clone(),
        }),
        has_mail: api.site().has_mail(),
        is_dev,
    }
}

fn search(Input { query, .. }: &Input<'_>) -> Result<Browse, Problem> {
    Ok(Browse {
        sport: query.get("sport"),
        competition: query.get("competition"),
        event: query.get("event").map(EventId),
        in_play: query.get("in_play").map(|flag| flag == 1),
        text: query.text("text").unwrap_or_default(),
        after: query.cursor(browse::parse_cursor)?,
        limit: PAGE_ROWS,
        ..Browse::default()
    })
}

/// Each message begins with its field, and quotes nothing.
fn require(holds: bool, field: &str, problem: &str) -> Result<(), Problem> {
    if holds { Ok(()) } else { Err(Problem::invalid(format!("`{field}` {problem}."))) }
}

fn email(text: &str) -> Result<UserName, Problem> {
    let is_address = |user: &UserName| {
        let (local, domain) = user.as_str().split_once('@').unwrap_or_default();
        let is_label = |label: &str| !label.is_empty() && label.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-');
        local.split('.').all(|part| !part.is_empty()) && domain.contains('.') && domain.split('.').all(is_label)
    };
    let problem =
        "`email` must be an address such as name@example.org, of at most 100 ASCII letters, digits and `._+-'`.";
    UserName::new(&String::from_iter(text.nfkc())).ok().filter(is_address).ok_or_else(|| Problem::invalid(problem))
}

/// The details, the accepted terms and the deposit limit.
type Checked = (Details, String, Option<(Period, Minor)>);

fn check(given: &Register, rules: &Registration, now_ms: u64) -> Result<Checked, Problem> {
    let address = email(&given.email)?;
    let name = Vec::from_iter(String::from_iter(given.name.nfc()).split_whitespace()).join(" ");
    let is_hidden = |c: char| {
        c.is_control() || matches!(c, '\u{200b}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}')
    };
    require(
        name.contains(char::is_alphabetic) && !name.contains(is_hidden),
        "name",
        "must have letters, and no hidden characters",
    )?;
    require(name.chars().count() <= NAME_CHARS_MAX, "name", "must have at most 100 characters")?;

    // A country can span several time zones, so the day is the one that has begun everywhere.
    let now = Timestamp::from_millisecond(now_ms as i64).unwrap_or_default();
    let today = Offset::constant(-12).to_datetime(now).date();
    let age =
        |born: &Date| today.year() - born.year() - i16::from((today.month(), today.day()) < (born.month(), born.day()));
    let born =
        Date::strptime("%Y-%m-%d", given.date_of_birth.trim()).ok().filter(|born| (0..=AGE_MAX).contains(&age(born)));
    let born = born.ok_or_else(|| {
        Problem::invalid("`date_of_birth` must be a past date with the year first, such as 1990-12-31.")
    })?;
    require(age(&born) >= rules.min_age, "date_of_birth", &format!("must be at least {} years ago", rules.min_age))?;

    let country = given.country.trim().to_ascii_uppercase();
    let served = format!("must be one that is served: {}", rules.countries.replace(',', ", "));
    require(rules.countries().any(|code| code == country), "country", &served)?;
    let is_current = given.terms_version.trim() == rules.terms_version.trim();
    require(is_current, "terms_version", "is not that of the present terms; read and accept those")?;
    let limit = given.deposit_limit.as_ref().map(|limit| (limit.period, limit.amount));
    let is_amount = limit.is_none_or(|(_, amount)| (Minor::ZERO..=Minor::MAX_AMOUNT).contains(&amount));
    require(is_amount, "deposit_limit", "must have an amount from 0 to the largest deposit")?;
    Ok((Details::new(address, name, born.to_string(), country), rules.terms_version.clone(), limit))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Noon UTC on 28 February 2030, when that day begins in the last time zone.
    const NOW_MS: u64 = 1_898_510_400_000;

    fn checked(field: &str, value: Value) -> Result<Details, String> {
        checked_at(NOW_MS, field, value)
    }

    fn checked_at(now_ms: u64, field: &str, value: Value) -> Result<Details, String> {
        let rules = Registration { countries: "GB,IE".into(), min_age: 18, terms_version: "2".into() };
        let mut body = json!({
            "email": "ada@example.org", "password": "", "name": "Ada Byron", "date_of_birth": "1990-12-10", "country": "GB",
            "terms_version": "2",
        });
        body[field] = value;
        let outcome = check(&serde_json::from_value(body).unwrap(), &rules, now_ms);
        outcome.map(|(details, ..)| details).map_err(|problem| problem.message.into())
    }

    #[test]
    fn input_as_people_type_it_gives_the_same_details() {
        let clean = checked("country", "GB".into()).unwrap();
        for (field, typed) in [
            ("email", " Ada@Example.ORG\u{a0}"),
            ("name", " Ada \t Byron\n"),
            ("date_of_birth", "1990-12-10 "),
            ("country", "gb"),
        ] {
            assert_eq!(checked(field, typed.into()).unwrap(), clean, "{field}");
        }
        for name in ["BYRON, Ada", "Byron, Ada King", "Mrs Ada Byron, Jr.", "Áda King Byron", "Ada-Mary By’ron"] {
            assert_eq!(checked("name", name.into()).unwrap().mark, clean.mark, "{name}");
        }
        assert_ne!(checked("date_of_birth", "1990-12-11".into()).unwrap().mark, clean.mark);
        assert!(checked("date_of_birth", "2012-02-28".into()).and(checked("email", "o'neil+x@a.ie".into())).is_ok());
    }

    #[test]
    fn a_birthday_counts_only_once_it_has_begun_in_every_time_zone() {
        let is_of_age = |now_ms| checked_at(now_ms, "date_of_birth", "2012-02-28".into()).is_ok();
        assert_eq!([NOW_MS - 1, NOW_MS].map(is_of_age), [false, true]);
    }

    #[test]
    fn each_fault_is_named_at_its_field() {
        for (field, values) in [
            (
                "email",
                &["ada", "ada@example", "a@b@example.org", ".ada@example.org", "ada@example.org\r\nBcc: x@y.z"][..],
            ),
            ("name", &["", "1234", "Ada\u{202e}", &"a".repeat(101)]),
            ("date_of_birth", &["2012-02-29", "2031-01-01", "10/12/1990", "90-12-10", "1990-02-30"]),
            ("country", &["US", "", "GB,IE"]),
            ("terms_version", &["1"]),
        ] {
            for value in values {
                assert!(checked(field, (*value).into()).unwrap_err().starts_with(&format!("`{field}`")), "{value}");
            }
        }
        assert!(checked("deposit_limit", json!({"period": "DAY", "amount": -1})).is_err());
    }
}
