"""Limits, time-outs and self-exclusion, as the customer and staff use them."""

import time

import pytest
from playwright.sync_api import expect

from screens import act, best_price, button, fact, fill_slip, go, own_bets, rows, submit

DAY_S = 24 * 3600


def start_bar(page, name, length):
    act(page, f"Start {name}", f"Start {name}", {"Length": length})
    expect(page.get_by_role("alert")).to_have_text("Tick the box to confirm.")
    page.get_by_role("checkbox", name="cannot be undone").check()
    submit(page, f"Start {name}")


def test_a_limit_refuses_a_bet_and_rises_only_after_cooling_off(cluster, visit):
    account, market = cluster.new_account(), cluster.new_market()
    page = visit(cluster, "/limits", account)
    limit = page.get_by_role("group", name="Weekly loss limit")
    act(page, "Set a limit", "Save", {"Kind": "Loss", "Period": "Week (7 days)", "Amount": "£1,000"})
    act(page, "Change", "Save", {"Amount": "50"})
    expect(limit).to_contain_text("50.00 left")
    cluster.bet(account, market, "BACK", 300, 3000)
    expect(limit).to_contain_text("30.00 of 50.00 used")
    go(page, f"/markets/{market}")
    fill_slip(page, "back", "25", price="3")
    button(page, "Place bet").click()
    expect(page.locator(".slip")).to_contain_text("the weekly loss limit of 50.00, which has 20.00 left")

    go(page, "/limits")
    act(page, "Remove", "Request removal")
    expect(limit).to_contain_text("Removal requested")
    button(page, "Keep the limit").click()
    expect(limit).not_to_contain_text("requested")
    act(page, "Change", "Save", {"Amount": "80"})
    expect(limit).to_contain_text("Increase to 80.00 requested")
    expect(button(page, "Confirm")).to_be_disabled()
    # Only the browser's day passes, so the cell still refuses.
    page.clock.set_fixed_time(time.time() + DAY_S + 60)
    act(page, "Confirm", "Confirm")
    expect(page.get_by_role("dialog")).to_contain_text("Weekly loss limit of 50.00: increase to 80.00.")
    expect(page.get_by_role("alert")).to_contain_text("24 hours after it was requested")


def test_a_customer_who_self_excludes_cannot_bet_or_return_early(cluster, visit):
    account, market = cluster.new_account(), cluster.new_market()
    cluster.bet(account, market, "BACK", 300, 1000)
    betting, page = visit(cluster, f"/markets/{market}", account), visit(cluster, "/limits", account)
    expect(own_bets(betting, "Unmatched")).to_have_count(1)
    expect(best_price(betting, "back")).to_be_enabled()
    start_bar(page, "self-exclusion", "1 year")
    expect(button(page, "Request return")).to_be_disabled()
    term_ends = cluster.get(f"/accounts/{account.id}/limits")["exclusion"]["term_ends"] / 1000
    assert round((term_ends - time.time()) / DAY_S) == 12 * 31

    expect(betting.locator("#barred")).to_contain_text("self-excluded, and cannot bet")
    expect(best_price(betting, "back")).to_be_disabled()
    expect(own_bets(betting, "Unmatched")).to_have_count(0)
    page.clock.set_fixed_time(term_ends + 60)
    act(page, "Request return", "Request return")
    expect(page.get_by_role("alert")).to_contain_text("before its term is over")


@pytest.mark.usefixtures("unwatched")
def test_support_only_tightens_and_deposits_are_refused(cluster, visit):
    screen = f"/operator/accounts/{cluster.new_account().id}"
    page, operator = visit(cluster, screen, cluster.new_staff("care", "support")), visit(cluster, screen)
    act(page, "Set a limit", "Save", {"Amount": "1,200"})
    expect(page.get_by_role("group", name="Daily deposit limit").get_by_role("button")).to_have_text(["Lower"])
    act(page, "Lower", "Save", {"Amount": "1,300"})
    expect(page.get_by_role("alert")).to_contain_text("Staff cannot raise a limit.")
    submit(page, "Close")
    act(operator, "Deposit", "Deposit", {"Amount": "300"})
    expect(operator.get_by_role("alert")).to_contain_text("deposit limit of 1,200.00, which has 200.00 left")

    start_bar(page, "time-out", "48 hours")
    expect(fact(page, "Time-out")).to_contain_text("Until")
    submit(operator, "Deposit", {"Amount": "100"})
    expect(operator.get_by_role("alert")).to_contain_text("has a time-out, and cannot bet or deposit until")
    go(operator, screen.replace("accounts", "acts/account"))
    expect(rows(operator, "Acts").locator(".deed")).to_contain_text(["Start time-out", "Set limit 1,200.00"])
