//! Argument parsers for amounts, prices, percentages and times. Decimals are parsed exactly, without floating point.

use std::{cell::Cell, time::Duration};

use jiff::{Span, SpanRelativeTo};
use stakehold_actors::domain::{
    customers::keys::Scope,
    listing::events::Category,
    types::{
        AccountId, MarketId, MarketStatus, Minor, OrderId, Reference, Role, Roles, RunnerId, WinFraction,
        decimals::Decimals,
    },
};

use super::show;
use crate::protocol::json::{
    lenient,
    time::{self, PLAUSIBLE_MS},
};

thread_local! {
    /// Set during [`provisionally`]: whether an amount was met.
    static PROVISIONAL: Cell<Option<bool>> = const { Cell::new(None) };
}

/// Parses a command line before the currency's decimals are known. Also returns whether it has an amount, in which case
/// that is a placeholder, and the line must be parsed again.
pub fn provisionally<T>(parse: impl FnOnce() -> T) -> (T, bool) {
    PROVISIONAL.set(Some(false));
    (parse(), PROVISIONAL.take() == Some(true))
}

/// Parses a decimal with at most `places` fractional digits, scaled by 10^`places`.
fn decimal(text: &str, places: u32) -> Result<u64, String> {
    let example = "12.3456"[..3 + places as usize].trim_end_matches('.');
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let digits = |part: &str| part.bytes().all(|b| b.is_ascii_digit());
    if whole.is_empty() || !digits(whole) || !digits(fraction) || text.ends_with('.') {
        return Err(format!("{text:?} is not a number like {example}"));
    }
    if places == 0 && !fraction.is_empty() {
        return Err(format!("{text:?} is not a whole number, and the currency has no decimals"));
    }
    if fraction.len() > places as usize {
        return Err(format!("{text:?} has more than {places} digits after the point"));
    }
    let padded = format!("{whole}{fraction:0<width$}", width = places as usize);
    padded.parse().map_err(|_| format!("{text:?} is too large"))
}

/// With two decimals, `10.00` is 1000 minor units.
pub fn amount(text: &str) -> Result<Minor, String> {
    if PROVISIONAL.get().is_some() {
        PROVISIONAL.set(Some(true));
        let places = text.split_once('.').map_or(0, |(_, fraction)| fraction.len() as u32);
        let digits = decimal(text, places.clamp(2, Decimals::MAX.places().into()))?;
        return Ok(if digits == 0 { Minor::ZERO } else { Minor::MAX_AMOUNT });
    }
    let minor = decimal(text, Decimals::shown().places().into())?;
    match i64::try_from(minor) {
        Ok(minor) if Minor(minor) <= Minor::MAX_AMOUNT => Ok(Minor(minor)),
        _ => Err(format!("{text:?} is more than the {} that one call may move", Minor::MAX_AMOUNT)),
    }
}

/// An amount above zero. A minus sign is recognised only to give a better error.
pub fn positive(text: &str) -> Result<Minor, String> {
    let below = text.strip_prefix('-');
    let amount = amount(below.unwrap_or(text))?;
    if below.is_none() && amount.is_positive() {
        Ok(amount)
    } else {
        Err(format!("it has to be more than {}", Minor::ZERO))
    }
}

/// The decimals of a currency.
pub fn decimals(text: &str) -> Result<Decimals, String> {
    text.parse().ok().and_then(Decimals::new).ok_or_else(|| format!("choose from 0 to {}", Decimals::MAX.places()))
}

/// `3.50` is 350 hundredths. The exchange checks that the price is on the ladder.
pub fn price(text: &str) -> Result<u32, String> {
    decimal(text, 2)?.try_into().map_err(|_| format!("{text:?} is no price: they end at 1000"))
}

/// `5` per cent is 500 basis points.
pub fn basis_points(text: &str) -> Result<u32, String> {
    match u32::try_from(decimal(text.strip_suffix('%').unwrap_or(text), 2)?) {
        Ok(points @ 0..=10_000) => Ok(points),
        _ => Err("it has to be from 0 to 100 per cent".into()),
    }
}

/// `20` per cent is 20000 thousandths.
pub fn thousandths(text: &str) -> Result<u32, String> {
    let text = text.strip_suffix('%').unwrap_or(text);
    decimal(text, 3)?.try_into().map_err(|_| format!("{text:?} per cent is too large"))
}

/// A market's start in milliseconds since the Unix epoch, from that number or from a date and time.
pub fn start(text: &str) -> Result<u64, String> {
    let like = "write it like 2026-12-31T15:00Z";
    match text.parse::<u64>().ok().or_else(|| time::parse(text)) {
        None => Err(format!("it is no time; {like}")),
        Some(ms) if ms < PLAUSIBLE_MS.start => Err(format!("that was {}; {like}, or in milliseconds", show::time(ms))),
        Some(ms) if ms >= PLAUSIBLE_MS.end => Err(format!("that is after 9999; {like}, or in milliseconds")),
        Some(ms) => Ok(ms),
    }
}

/// Whole seconds from 1 to 365 days, written as `90s`, `1h30m`, `7d` or a number of seconds.
pub fn duration(text: &str) -> Result<Duration, String> {
    let of_span = |span: Span| span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.try_into().ok();
    let text = text.trim();
    let time = text.parse().ok().map(Duration::from_secs).or_else(|| of_span(text.parse().ok()?));
    time.filter(|time| time.subsec_nanos() == 0 && (1..=365 * 86_400).contains(&time.as_secs()))
        .ok_or_else(|| "expected whole seconds from 1s to 365d, such as 90s, 10m, 1h30m or 7d".into())
}

fn number(text: &str, what: &str) -> Result<u64, String> {
    text.parse().map_err(|_| format!("{text:?} is not the number of {what}"))
}

pub fn account(text: &str) -> Result<AccountId, String> {
    number(text, "an account").map(AccountId)
}

pub fn market(text: &str) -> Result<MarketId, String> {
    number(text, "a market").map(MarketId)
}

/// A number, or a selection with its signed handicap, such as `1-0.25`.
pub fn runner(text: &str) -> Result<RunnerId, String> {
    let Some(sign) = text.trim_end().rfind(['+', '-']).filter(|at| *at > 0) else {
        return number(text, "a runner").map(RunnerId);
    };
    let selection = RunnerId(number(text[..sign].trim(), "a runner")?);
    selection.at(text[sign..].parse()?).ok_or_else(|| "expected a selection before the handicap, such as 1-0.25".into())
}

pub fn order(text: &str) -> Result<OrderId, String> {
    number(text, "an order").map(OrderId)
}

pub fn reference(text: &str) -> Result<Reference, String> {
    Reference::new(text)
}

/// `NAME`, or `NUMBER=NAME`.
pub fn named_runner(text: &str) -> Result<(Option<RunnerId>, String), String> {
    let (id, name) = match text.split_once('=') {
        Some((id, name)) => (Some(runner(id)?), name),
        None => (None, text),
    };
    if name.trim().is_empty() { Err("a runner needs a name".into()) } else { Ok((id, name.trim().to_owned())) }
}

/// `RUNNER=NUMERATOR/DENOMINATOR`, such as `3=1/2`.
pub fn fraction(text: &str) -> Result<(RunnerId, WinFraction), String> {
    let wrong = || format!("{text:?} is not like 3=1/2");
    let (id, share) = text.split_once('=').ok_or_else(wrong)?;
    let (numerator, denominator) = share.split_once('/').unwrap_or((share, "1"));
    let part = |text: &str| text.parse().map_err(|_| wrong());
    Ok((runner(id)?, WinFraction { numerator: part(numerator)?, denominator: part(denominator)? }))
}

/// One end of a time range.
pub fn bound(text: &str) -> Result<u64, String> {
    time::bound(text).ok_or_else(|| format!("expected {}", time::BOUND_FORMS))
}

pub fn id(text: &str) -> Result<u64, String> {
    text.trim().parse().map_err(|_| format!("{text:?} is not a whole number"))
}

pub fn role(text: &str) -> Result<Role, String> {
    lenient::word(text.trim()).map_err(|_| format!("choose from {}", Roles::ALL))
}

pub fn scope(text: &str) -> Result<Scope, String> {
    lenient::word(text.trim()).map_err(|_| "choose from read, trade, withdraw".into())
}

pub fn status(text: &str) -> Result<MarketStatus, String> {
    lenient::word(text).map_err(|error| error.to_string())
}

/// The trimmed parts around the first `separator`.
fn pair<'a>(text: &'a str, separator: char, example: &str) -> Result<(&'a str, &'a str), String> {
    let (left, right) = text.split_once(separator).ok_or_else(|| format!("{text:?} is not like {example}"))?;
    Ok((left.trim(), right.trim()))
}

pub fn category(text: &str) -> Result<Category, String> {
    let (number, name) = pair(text, '=', "1=Soccer")?;
    Ok(Category { id: id(number)?, name: name.into() })
}

pub fn runner_name(text: &str) -> Result<(RunnerId, String), String> {
    let (number, name) = pair(text, '=', "3=Omaha")?;
    Ok((runner(number)?, name.into()))
}

pub fn runner_factor(text: &str) -> Result<(RunnerId, u32), String> {
    let (number, factor) = pair(text, '=', "3=16.2")?;
    Ok((runner(number)?, thousandths(factor)?))
}

pub fn runner_metadata(text: &str) -> Result<(RunnerId, String, String), String> {
    let (number, entry) = pair(text, ':', "3:draw=5")?;
    let (key, value) = pair(entry, '=', "draw=5")?;
    Ok((runner(number)?, key.into(), value.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimals_are_exact() {
        for (text, minor) in [("10", 1000), ("10.0", 1000), ("10.05", 1005), ("0.01", 1), ("0", 0), ("007.5", 750)] {
            assert_eq!(amount(text), Ok(Minor(minor)), "{text}");
        }
        assert_eq!(amount("10000000000.00"), Ok(Minor::MAX_AMOUNT));
        assert_eq!((price("3.50"), price("3.5"), price("1000")), (Ok(350), Ok(350), Ok(100_000)));
        assert_eq!((basis_points("5"), basis_points("2.5%")), (Ok(500), Ok(250)));
        assert_eq!((thousandths("20"), thousandths("16.225%")), (Ok(20_000), Ok(16_225)));
    }

    #[test]
    fn malformed_amounts_are_refused() {
        for bad in
            ["", ".", "1.", ".5", "-1", "+1", "1,5", "1e3", "1.005", "ten", "10000000000.01", "99999999999999999999"]
        {
            assert!(amount(bad).is_err(), "{bad}");
        }
        assert!(price("42949672.96").is_err());
    }

    #[test]
    fn stakes_and_commissions_have_bounds() {
        assert_eq!((positive("0.01"), basis_points("100")), (Ok(Minor(1)), Ok(10_000)));
        for bad in ["0", "0.00", "-0", "-10"] {
            assert_eq!(positive(bad), Err("it has to be more than 0.00".into()), "{bad}");
        }
        assert!(positive("--10").is_err());
        for bad in ["100.01", "500", "99999999999"] {
            assert_eq!(basis_points(bad), Err("it has to be from 0 to 100 per cent".into()), "{bad}");
        }
    }

    #[test]
    fn a_start_must_be_a_plausible_timestamp() {
        let ms = 1_798_729_200_000;
        for text in ["1798729200000", "2026-12-31T15:00Z", "2026-12-31T15:00:00.0Z", "2026-12-31T16:30+01:30"] {
            assert_eq!(start(text), Ok(ms), "{text}");
        }
        for bad in ["", "soon", "2026-12-31", "2026-12-31T15:00", "15:00", "2026-02-29T15:00Z", "1798729200", "-1"] {
            assert!(start(bad).is_err(), "{bad}");
        }
        assert!(start("1798729200000000").unwrap_err().contains("milliseconds"));
        for day in 11_600..48_000 {
            let ms = (day * 86_400 + 54_321) * 1000;
            assert_eq!(start(&show::time(ms)), Ok(ms));
        }
    }

    #[test]
    fn runners_and_fractions() {
        assert_eq!(named_runner("Omaha"), Ok((None, "Omaha".into())));
        assert_eq!(named_runner("7=Bold Venture"), Ok((Some(RunnerId(7)), "Bold Venture".into())));
        assert!(named_runner("7=").is_err() && named_runner("x=A").is_err());
        assert_eq!(fraction("3=1/2"), Ok((RunnerId(3), WinFraction { numerator: 1, denominator: 2 })));
        assert_eq!(fraction("3=0"), Ok((RunnerId(3), WinFraction { numerator: 0, denominator: 1 })));
        assert!(fraction("3").is_err() && fraction("3=1/x").is_err());
    }
}
