"""Finds and operates the parts of the console's screens."""

import re

import pyotp
from playwright.sync_api import expect


def button(page, name):
    return page.get_by_role("button", name=name, exact=True)


def submit(page, action, values=None):
    """Fills the open form by its labels, and sends it."""
    form = page.get_by_role("dialog")
    for label, value in (values or {}).items():
        control = form.get_by_label(re.compile(f"^{label}"))
        if control.evaluate("control => control.tagName") == "SELECT":
            control.select_option(label=value)
        else:
            control.fill(value)
    button(form, action).click()


def act(page, opener, action, values=None):
    expect(page.get_by_role("dialog")).to_have_count(0)
    button(page, opener).click()
    submit(page, action, values)


def tabs(page):
    return page.get_by_label("Main").get_by_role("link")


def rows(page, table):
    return page.get_by_role("group", name=table, exact=True).locator("tbody tr")


def take_secret(page):
    """Reads and closes the dialog that shows a secret once."""
    secret = page.locator("dialog .secret").input_value()
    button(page, "Done").click()
    return secret


def sign_in(page, user, password):
    page.get_by_label("User name").fill(user)
    page.get_by_label("Password", exact=True).fill(password)
    button(page, "Sign in").click()


def enrol_app(page):
    """Returns the app that has read the key on the page."""
    button(page, "Add an app").click()
    app = pyotp.TOTP(page.locator("dialog code").inner_text().replace(" ", ""))
    submit(page, "Add app", {"Code": app.now()})
    return app


def best_price(page, side, runner=1):
    return page.locator(f'.grid [data-key="{runner}"] .best.{side}')


def fill_slip(page, side, stake, price=None):
    best_price(page, side).click()
    if price:
        page.locator(".slip").get_by_label("Price").fill(price)
    page.locator(".slip").get_by_label("Stake").fill(stake)


def ladder_cell(page, price, classes, runner=1):
    return page.locator(f"#tick-{runner}-{price} {classes}")


def pick(page, market, runner=1):
    """A price of the sportsbook."""
    return page.locator(f'.offers > [data-key="{market}"] .pick[data-key="{runner}"]')


def own_bets(page, group):
    return page.locator(f'.orders[data-key="{group}"] li')


def tile(page, label):
    return page.locator(f'.tiles [data-key="{label}"] .figure')


def fact(page, name):
    return page.locator(f'.fact[data-key="{name}"] dd')


def expect_toast(page, text):
    expect(page.locator("#toasts")).to_contain_text(text)


def expect_leader(page, cell, node):
    """On the matrix of cells by nodes."""
    expect(page.locator(f'tr[data-key="{cell}"] > *').nth(node)).to_have_text(re.compile("Leader"))


def go(page, screen):
    """Returns once the previous screen is gone."""
    if not page.url.endswith(f"#{screen}"):
        page.evaluate("to => new Promise(done => { onhashchange = () => done(); location.hash = to; })", screen)
