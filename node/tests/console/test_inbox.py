"""The inbox, and the bets of a customer, of a market and of a case."""

import json
import re
import subprocess
import time

import pytest
from playwright.sync_api import expect

from exchange import program
from screens import act, button, go, rows, submit, tabs


def test_staff_go_from_the_inbox_to_a_cases_bets_its_customer_and_its_market(cluster, visit, inspect):
    (account, user), layer = cluster.new_login(), cluster.new_account()
    began = int(time.time() * 1000) - 4 * 3_600_000
    market = cluster.new_market(event_name="Ash v Elm", market_time=began)
    for price in (300, 250):
        cluster.bet(layer, market, "LAY", price, 1_000)
        cluster.bet(account, market, "BACK", price, 1_000)
    cluster.log_in(user).post("/accounts/me/withdraw", amount=4_321)
    words = ["ctl", "--url", cluster.urls[1], "--json", "events", "--cursor", "start", "--types", "fill", "--limit", 4]
    output = program(*words, token=cluster.token, stdout=subprocess.PIPE).communicate(timeout=60)[0]
    fills = [json.loads(line) for line in output.splitlines()]
    leaves = [{key: fill[key] for key in ("cell", "sequence")} for fill in fills if fill["data"]["account"] == account.id]
    cluster.new_case(account, rule="late_betting", leaves=leaves)

    page = visit(cluster, "/", cluster.new_staff("analyst", "risk", "payments", "trader"))
    expect(rows(page, "Payments")).to_contain_text(["43.21"])
    expect(rows(page, "Overdue markets")).to_contain_text(["Ash v Elm"])
    for title in "Requested payments 1", "Open cases 1", "Overdue for a result 1":
        expect(page.get_by_role("heading", name=title, exact=True)).to_be_visible()
    inspect(page, "inbox")
    page.get_by_role("link", name="Late betting").click()
    expect(rows(page, "Cited bets")).to_contain_text(["Back 10.00 at 3.00", "Back 10.00 at 2.50"])
    expect(page.locator(".legend")).to_contain_text("Cited backs")
    inspect(page, "case-bets")
    rows(page, "Cited bets").get_by_role("link", name="Ash v Elm").first.click()
    expect(rows(page, "Bets")).to_contain_text([f"Account {who.id}" for who in (layer, account, layer, account)])

    go(page, "/operator/accounts")
    page.get_by_label("Search by").fill(f" {user.upper()} ")
    expect(rows(page, "Accounts")).to_have_count(1)
    rows(page, "Accounts").get_by_role("link").click()
    expect(rows(page, "Bets")).to_contain_text(["10.00 at 3.00", "10.00 at 2.50"])
    expect(rows(page, "Payments")).to_contain_text(["43.21"])
    button(page, "Settled orders").click()
    expect(page.get_by_text("No bets.")).to_be_visible()
    cluster.post(f"/markets/{market}/settle", winners=[1])
    button(page, "Settled orders").click()
    expect(rows(page, "Bets")).to_have_count(2)

    tabs(page).filter(has_text="Cluster").click()
    page.set_viewport_size({"width": 1440, "height": 900})
    expect(tabs(page)).to_have_text(["Overview", "Nodes", "Members", "Forecast", "Settings", "Business", "API"])


@pytest.mark.parametrize(
    ("role", "titles"),
    [
        ("auditor", []),
        ("trader", ["Overdue for a result"]),
        ("risk", ["Open cases", "Debts from corrections"]),
        ("payments", ["Withdrawals to approve", "Requested payments", "Withdrawals being sent"]),
    ],
)
def test_the_inbox_has_only_the_queues_that_a_role_decides(cluster, visit, role, titles):
    page = visit(cluster, "/operator/inbox", cluster.new_staff(f"only-{role}", role))
    expect(page.locator("main h2")).to_have_text([re.compile(f"^{title}") for title in ("Approvals", *titles)])
    expect(page.get_by_role("alert")).to_have_count(0)


def test_a_trader_confirms_a_round_and_decides_on_the_matches_that_have_moved(cluster, visit, inspect):
    backer, layer, moved = cluster.new_account(), cluster.new_account(), []
    for home in "<b>Fir", "Oak":
        event, (market, _) = cluster.new_match(home)
        cluster.bet(layer, market, "LAY", 300, 1_000)
        cluster.bet(backer, market, "BACK", 300, 1_000)
        cluster.post(f"/matches/{event}/postpone", start="2099-09-01T12:00Z")
        moved.append(event)
    week = [next(cluster.ids) for _ in range(2)]
    for event in week:
        fixture = {"home": f"Box {event}", "away": "Yew", "start": int(time.time() * 1000) + 86_400_000}
        fixture |= {"competition": {"id": 1, "name": "<i>League"}, "markets": [{"rule": "MATCH_ODDS"}]}
        cluster.call("PUT", f"/matches/{event}", json=fixture)

    page = visit(cluster, "/", cluster.new_staff("scheduler", "trader"))
    page.get_by_role("link", name="Inbox").click()
    expect(rows(page, "Moved matches")).to_contain_text(["<b>Fir v Elm", "Oak v Elm"])
    expect(rows(page, "Matches of <i>League")).to_have_count(2)
    inspect(page, "inbox-matches")
    act(page, "Confirm the round", "Open")
    expect(rows(page, "Matches of <i>League")).to_have_count(0)
    act(page, "Void <b>Fir v Elm", "Confirm")
    act(page, "Keep Oak v Elm", "Confirm")
    expect(rows(page, "Moved matches")).to_have_count(0)
    markets = [cluster.get(f"/matches/{event}")["markets"][0] for event in [*moved, *week]]
    states = [(market["status"], market["shut"]) for market in markets]
    assert states == [("SUSPENDED", "RESULT_PENDING"), ("SUSPENDED", None), ("OPEN", None), ("OPEN", None)]

    page = visit(cluster, f"/operator/markets/{markets[2]['market']}")
    button(page, "Commission").click()
    submit(page, "Save", {"Commission": "2.5"})
    expect(page.get_by_role("dialog")).to_have_count(0)
    assert cluster.get(f"/markets/{markets[2]['market']}")["commission_bp"] == 250
