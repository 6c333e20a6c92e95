"""Finds and operates the parts of the console's screens."""

import re

from playwright.sync_api import expect


def button(page, name):
    return page.get_by_role("button", name=name, exact=True)


def best_price(page, side, runner=1):
    return page.locator(f'.grid [data-key="{runner}"] .best.{side}')


def fill_slip(page, side, stake, price=None):
    best_price(page, side).click()
    if price:
        page.locator(".slip").get_by_label("Price").fill(price)
    page.locator(".slip").get_by_label("Stake").fill(stake)


def ladder_cell(page, price, classes, runner=1):
    return page.locator(f"#tick-{runner}-{price} {classes}")


def own_bets(page, group):
    return page.locator(f'.orders[data-key="{group}"] li')


def tile(page, label):
    return page.locator(f'.tiles [data-key="{label}"] .figure')


def expect_toast(page, text):
    expect(page.locator("#toasts")).to_contain_text(text)


def expect_leader(page, cell, node):
    """On the matrix of cells by nodes."""
    expect(page.locator(f'tr[data-key="{cell}"] > *').nth(node)).to_have_text(re.compile("Leader"))


def go(page, screen):
    """Returns once the previous screen is gone."""
    if not page.url.endswith(f"#{screen}"):
        page.evaluate("to => new Promise(done => { onhashchange = () => done(); location.hash = to; })", screen)
