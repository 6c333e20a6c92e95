//! Bounds on a single request, enforced for every front end. They protect memory and keep names safe to display. The
//! exchange's rules are checked separately.

use stakehold_actors::{
    api::{Bounds, Request},
    domain::{
        deadlines::{MAX_HEARTBEAT_MS, MIN_HEARTBEAT_MS},
        listing::catalogue::MarketUpdate,
        matches::MatchAction,
        types::{AccountId, MarketDefinition},
    },
};

use super::json::time::PLAUSIBLE_MS;

/// Maximum orders per call.
pub const ORDERS_MAX: usize = 200;
pub const STATEMENT_LINES_MAX: u32 = 1_000;
/// Maximum accounts per page.
pub const ACCOUNTS_MAX: u32 = 1_000;
/// Maximum orders per page.
const ORDERS_PAGE_MAX: u32 = 1_000;
/// Maximum length of an account, market, event, market type or runner name.
pub const NAME_CHARACTERS_MAX: usize = 100;

/// Checks a request against the bounds.
///
/// # Errors
/// A message that names the offending field.
pub fn check(request: &Request) -> Result<(), String> {
    request.validate().map_err(|invalid| invalid.to_string())?;
    match request.spec().bounds {
        Bounds::Orders(orders) => count(orders),
        Bounds::LabelledOrders(orders) => count(orders.len()),
        Bounds::StatementLines(limit) => page(limit, STATEMENT_LINES_MAX),
        Bounds::Accounts(limit) => page(limit, ACCOUNTS_MAX),
        Bounds::OrdersPage(..=ORDERS_PAGE_MAX) => Ok(()),
        Bounds::OrdersPage(limit) => Err(format!("`limit` is at most {ORDERS_PAGE_MAX}, not {limit}.")),
        Bounds::Heartbeat(timeout_ms) => heartbeat(timeout_ms),
        Bounds::NewAccount(account, name) => new_account(account, name),
        Bounds::NewMarket(definition, options) => {
            new_market(definition).and(time("market_time", options.and_then(|options| options.catalogue.market_time)))
        }
        Bounds::Event(event) => time("open_date", event.open_date),
        Bounds::Update(update) => market_update(update),
        Bounds::Match(call) => match &call.action {
            MatchAction::Create(fixture) => time("start", fixture.event.open_date),
            MatchAction::Schedule { start, .. } => time("start", *start),
            _ => Ok(()),
        },
        Bounds::Unbounded
        | Bounds::Protection(_)
        | Bounds::Result(_)
        | Bounds::Batch(_)
        | Bounds::Changes(_)
        | Bounds::Share(_)
        | Bounds::Ticket(_)
        | Bounds::Odds(_)
        | Bounds::MatchOdds(_)
        | Bounds::Offer(_)
        | Bounds::Terms(_)
        | Bounds::Rows(_)
        | Bounds::Page(_)
        | Bounds::EventSearch(..)
        | Bounds::MarketSearch(..)
        | Bounds::Browse(_)
        | Bounds::Depth(_)
        | Bounds::History(_) => Ok(()),
    }
}

fn page(limit: u32, max: u32) -> Result<(), String> {
    if (1..=max).contains(&limit) { Ok(()) } else { Err(format!("`limit` is between 1 and {max}, not {limit}.")) }
}

fn count(orders: usize) -> Result<(), String> {
    if (1..=ORDERS_MAX).contains(&orders) {
        Ok(())
    } else {
        Err(format!("`orders` holds 1 to {ORDERS_MAX} orders, not {orders}."))
    }
}

/// The cell enforces this bound too, but its refusal does not give the range.
pub fn heartbeat(timeout_ms: u64) -> Result<(), String> {
    if timeout_ms == 0 || (MIN_HEARTBEAT_MS..=MAX_HEARTBEAT_MS).contains(&timeout_ms) {
        Ok(())
    } else {
        let range = format!("{MIN_HEARTBEAT_MS} to {MAX_HEARTBEAT_MS}");
        Err(format!("`timeout_ms` is {range} milliseconds, or 0 to disarm the heartbeat, not {timeout_ms}."))
    }
}

fn new_account(account: AccountId, text: &str) -> Result<(), String> {
    if !account.is_allowed() {
        let max = AccountId::MAX.0;
        return Err(format!("`account` is between 1 and {max}, not {account}; leave it out and one is chosen."));
    }
    name("name", text)
}

/// A market whose start is in the wrong unit would never suspend itself.
pub(super) fn time(field: &str, at: Option<u64>) -> Result<(), String> {
    let Some(ms) = at.filter(|ms| !PLAUSIBLE_MS.contains(ms)) else { return Ok(()) };
    let (when, unit) =
        if ms < PLAUSIBLE_MS.start { ("before 2001-09-09", "seconds") } else { ("after 9999", "a smaller unit") };
    Err(format!("`{field}` is {ms}, which is {when}; give milliseconds since the Unix epoch, not {unit}."))
}

/// An empty update would raise the version, and so refuse the orders that name the present one.
fn market_update(update: &MarketUpdate) -> Result<(), String> {
    if *update == MarketUpdate::default() {
        return Err("The update changes nothing; give a name or a time.".into());
    }
    time("market_time", update.market_time.flatten()).and(time("start", update.start.flatten()))
}

fn new_market(definition: &MarketDefinition) -> Result<(), String> {
    name("name", &definition.name)?;
    name("event_name", &definition.event_name)?;
    name("market_type", &definition.market_type)?;
    time("start", definition.start)?;
    let mut runners = definition.runners.iter().enumerate();
    runners.try_for_each(|(at, runner)| name(&format!("runners[{at}].name"), &runner.name))
}

/// Checks that a name is short enough and has no control characters.
///
/// # Errors
/// A message that names `field` and the defect.
pub fn name(field: &str, text: &str) -> Result<(), String> {
    let length = text.chars().count();
    if length > NAME_CHARACTERS_MAX {
        return Err(format!("`{field}` has {length} characters; shorten it to {NAME_CHARACTERS_MAX}."));
    }
    if text.contains(char::is_control) {
        return Err(format!("`{field}` has a control character in it, such as the end of a line; take it out."));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use stakehold_actors::{api::OrdersPage, domain::types::EventId};

    use super::*;

    fn account(account: u64, name: &str) -> Request {
        Request::CreateAccount { account: AccountId(account), name: name.into() }
    }

    fn market(change: fn(&mut MarketDefinition, String), name: &str) -> Request {
        let runners = [(1, "A".into()), (2, "B".into())];
        let mut definition = MarketDefinition::win(EventId(1), "Race", runners);
        change(&mut definition, name.into());
        let reference = stakehold_actors::domain::types::Reference::new("m").unwrap();
        Request::CreateMarket { definition: Box::new(definition), reference }
    }

    #[test]
    fn account_numbers_are_safe_json_integers() {
        for allowed in [1, 7, (1 << 53) - 1] {
            assert_eq!(check(&account(allowed, "Ada")), Ok(()), "{allowed}");
        }
        for refused in [0, 1 << 53, u64::MAX] {
            let sentence = check(&account(refused, "Ada")).unwrap_err();
            assert!(sentence.starts_with("`account` is between 1 and 9007199254740991, not"), "{sentence}");
        }
    }

    #[test]
    fn order_pages_are_bounded() {
        let page = |limit| {
            let page = OrdersPage { limit, ..OrdersPage::ALL };
            check(&Request::PageOrders { account: AccountId(7), market: None, page })
        };
        assert_eq!((page(1), page(1_000)), (Ok(()), Ok(())));
        assert_eq!(page(1_001), Err("`limit` is at most 1000, not 1001.".into()));
    }

    #[test]
    fn account_pages_are_bounded() {
        let page = |limit| check(&Request::ListAccounts { after: None, limit });
        assert_eq!((page(1), page(1_000)), (Ok(()), Ok(())));
        for refused in [0, 1_001] {
            assert_eq!(page(refused), Err(format!("`limit` is between 1 and 1000, not {refused}.")));
        }
    }

    #[test]
    fn a_bad_heartbeat_timeout_gets_the_valid_range() {
        let heartbeat = |timeout_ms| check(&Request::Heartbeat { account: AccountId(7), timeout_ms });
        for allowed in [0, 500, 5_000, 86_400_000] {
            assert_eq!(heartbeat(allowed), Ok(()), "{allowed}");
        }
        for refused in [1, 499, 86_400_001, u64::MAX] {
            let sentence = heartbeat(refused).unwrap_err();
            assert!(sentence.contains("500 to 86400000 milliseconds, or 0"), "{sentence}");
        }
    }

    #[test]
    fn every_name_is_short_and_on_one_line() {
        type Named = (&'static str, fn(&str) -> Request);
        let requests: [Named; 5] = [
            ("`name`", |name| account(7, name)),
            ("`name`", |name| market(|definition, name| definition.name = name, name)),
            ("`event_name`", |name| market(|definition, name| definition.event_name = name, name)),
            ("`market_type`", |name| market(|definition, name| definition.market_type = name, name)),
            ("`runners[1].name`", |name| market(|definition, name| definition.runners[1].name = name, name)),
        ];
        for (field, request) in requests {
            for good in ["", "Bold Venture", "Zażółć 🐎", &"x".repeat(100)] {
                assert_eq!(check(&request(good)), Ok(()), "{field} {good:?}");
            }
            for bad in ["a\nb", "a\0", "\u{1b}[2J", "\u{7f}", "\u{85}", &"x".repeat(101), &"é".repeat(101)] {
                let sentence = check(&request(bad)).unwrap_err();
                assert!(sentence.starts_with(field) && sentence.ends_with('.'), "{bad:?}: {sentence}");
            }
        }
        assert_eq!(check(&market(|definition, name| definition.name = name, &"é".repeat(100))), Ok(()));
    }
}
