//! The page at which a visitor pays a deposit with play money, and can take it back.

use stakehold_actors::domain::types::{
    Flow, Minor,
    decimals::{Currency, Decimals},
};

use super::Books;
use crate::protocol::payments::generic::{Record, Status};

/// Applies a button of the page. `None` for an unknown deposit or button.
pub(super) fn press(books: &mut Books, now: u64, reference: &str, button: &str) -> Option<Record> {
    books.get(reference).filter(|record| record.flow == Flow::Deposit)?;
    match button {
        "pay" => books.end(now, reference, Status::Succeeded),
        "decline" => books.end(now, reference, Status::Failed),
        "refund" | "dispute" => books.reverse(now, reference, Minor::MAX_AMOUNT, button == "dispute"),
        _ => None,
    }
}

/// The record's reference must need no escaping.
pub(super) fn page(record: &Record) -> String {
    let (state, buttons): (_, &[_]) = match record.status {
        Status::Pending => ("No card is needed.", &[("pay", "Pay"), ("decline", "Decline")]),
        Status::Succeeded if Books::net(record).is_positive() => (
            "Paid. You can close this tab, or try what happens when the money is taken back.",
            &[("refund", "Refund"), ("dispute", "Charge back")],
        ),
        Status::Succeeded | Status::Returned => ("The money was taken back.", &[]),
        Status::Failed => ("This deposit was declined or cancelled.", &[]),
    };
    let Record { reference, amount, currency, .. } = record;
    let amount = Currency::new(currency).map_or(Decimals::TWO, Decimals::of).format(amount.0);
    let button = |(action, label): &(&str, &str)| {
        format!(r#"<button formaction="/checkout/{reference}/{action}">{label}</button> "#)
    };
    let buttons: String = buttons.iter().map(button).collect();
    format!(
        r#"<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Play money checkout</title>
<link rel="icon" href="data:,">
<style>
:root {{ color-scheme: light dark; font: 16px/1.5 system-ui, sans-serif; }}
main {{ max-width: 26rem; margin: 15vh auto; padding: 0 1rem; }}
button {{ font: inherit; padding: .5rem 1.25rem; }}
</style>
<main>
<p>The fake payment provider of <code>stakehold dev</code></p>
<h1>Deposit {amount} in play money</h1>
<p role="status">{state}</p>
<form method="post">{buttons}</form>
</main>
</html>
"#
    )
}
