"""Corrections as staff make them, in `dev` under four eyes."""

import json
import re
import subprocess
import time

import pytest
from playwright.sync_api import expect

from exchange import money, program, wait_for
from screens import act, button, go, rows, submit


@pytest.fixture(scope="module")
def staff(dev):
    people = [dev.new_staff(user, "admin", "risk") for user in ("analyst", "checker")]
    dev.set_policy(four_eyes=True)
    return people


def trade(dev, layer, backer, market, price, size=1_000, runner=1):
    dev.bet(layer, market, "LAY", price, size, runner)
    return dev.bet(backer, market, "BACK", price, size, runner)["order"]


def place_ticket(dev, account, market, price):
    """A single of 10.00 on the first runner."""
    dev.call("PUT", f"/markets/{market}/offer", json={"singles_limit": 1_000_000, "multiples_limit": 0})
    odds, prices = dev.get(f"/markets/{market}/odds"), [{"runner": 1, "price": price}]
    feed = {"epoch": odds["epoch"], "sequence": 1, "prices": prices, "valid_until": int(time.time() + 600) * 1000}
    dev.call("PUT", f"/markets/{market}/odds", json=feed)
    legs = [{"market": market, "runner": 1, "price": price}]
    return dev.post("/tickets", account=account.id, legs=legs, unit=1_000, reference="t")["ticket"]


def wallet(dev, account):
    view = dev.get(f"/accounts/{account.id}")
    return view["available"], view["in_markets"], view["owed"]


def ctl(dev, who, *words):
    words = ["ctl", "--url", dev.urls[1], *words]
    process = program(*words, token=who.token, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    return process.communicate(timeout=60)[0].decode()


def propose(page, note="", action="Correct"):
    expect(page.get_by_label("Note to customers")).to_be_visible()
    expect(page.get_by_role("dialog")).to_have_count(1)
    submit(page, action, {"Note to customers": note, "Reason": "Checked"})
    button(page.get_by_role("dialog", name="Waiting for approval"), "Done").click()


def approve(dev, session):
    (waiting,) = dev.get("/approvals")["approvals"]
    assert session.post(f"/approvals/{waiting['approval']}/approve")["status"] == "DONE"


@pytest.mark.slow
def test_a_late_bettor_raises_a_case_and_two_people_void_the_bets(dev, staff, visit, inspect):
    maker, crowd, late = (dev.new_account(funds=900_000) for _ in range(3))
    market = dev.new_market([f"Dog {number}" for number in range(1, 31)], event_name="Late race")
    dev.post(f"/markets/{market}/in-play", bet_delay_s=0)
    dev.post(f"/markets/{market}/open")
    informed, others = range(1, 7), range(7, 31)
    for runner in others:
        trade(dev, maker, crowd, market, 500, 200, runner)
    for runner in informed:
        trade(dev, maker, late, market, 500, runner=runner)
        trade(dev, maker, crowd, market, 400, 200, runner)
    # The watcher marks a bet at the first price after eight seconds.
    time.sleep(8.5)
    for runner in [*others, *informed]:
        trade(dev, maker, crowd, market, 400 if runner in informed else 500, 200, runner)
    wait_for(lambda: any(case["rule"] == "late_betting" for case in dev.get("/cases", account=late.id)["cases"]))

    first = visit(dev, "/operator/inbox", staff[0])
    first.get_by_role("link", name="Late betting").click()
    expect(rows(first, "Cited bets").first).to_contain_text("Back 10.00 at 5.00")
    cited = rows(first, "Cited bets").count()
    first.get_by_role("button", name="Void the cited bets").click()
    expect(first.get_by_role("dialog")).to_contain_text(f"{cited} matched bets over {cited}0.00")
    inspect(first, "correction-preview")
    propose(first, "Matched <b>after</b> the lead changed.")
    assert dev.get(f"/markets/{market}")["status"] == "SUSPENDED"
    assert wallet(dev, late) == (894_000, 6_000, 0)

    # The span's two ends, and the proposal's expiry.
    assert len(re.findall(r"\d\d:\d\d:\d\dZ", ctl(dev, staff[1], "approvals", "list"))) == 3

    second = visit(dev, "/operator/inbox", staff[1])
    button(second, "Approve").click()
    expect(rows(second, "Preview").filter(has_text=f"Account {late.id}")).to_have_count(1)
    submit(second, "Approve")
    wait_for(lambda: wallet(dev, late) == (894_000 + cited * 1_000, 6_000 - cited * 1_000, 0))
    first.reload()
    expect(rows(first, "Cited bets").filter(has_text="10.00 of the order is void")).to_have_count(cited)
    expect(first.get_by_role("button", name="Void the cited bets")).to_have_count(0)

    own = visit(dev, "/account", late)
    line = rows(own, "Statement").filter(has_text="Bets voided")
    for text in "Late race", "Back Dog 1, 10.00 at 5.00", "Matched <b>after</b> the lead changed.":
        expect(line).to_contain_text(text)
    inspect(own, "correction-statement")
    assert dev.get("/audit")["conserved"]


def test_a_debt_holds_the_gain_until_it_is_written_off(dev, staff, visit, inspect):
    layer, third, hedger = dev.new_account(), dev.new_account(), dev.new_account(funds=1_000)
    market = dev.new_market(non_runners="NONE", commission_bp=0)
    back = trade(dev, layer, hedger, market, 1_000)
    dev.bet(third, market, "BACK", 1_000, 1_000)
    dev.bet(hedger, market, "LAY", 1_000, 1_000)
    dev.post(f"/markets/{market}/settle", winners=[1])
    wait_for(lambda: wallet(dev, third)[1] == 0)
    preview = ctl(dev, staff[0], "--json", "corrections", "void-bets", market, "--order", back, "--dry-run")
    assert [(row["least"], row["would_owe"]) for row in json.loads(preview)["accounts"]] == [(-9_000, 8_000), (9_000, 0)]

    page = visit(dev, f"/operator/markets/{market}", staff[0])
    button(page, f"Void order {back}").click()
    expect(page.get_by_role("dialog")).to_contain_text("This leaves 80.00 of debt")
    propose(page)
    approve(dev, staff[1])
    wait_for(lambda: (wallet(dev, hedger), wallet(dev, layer)) == ((0, 0, 8_000), (92_000, 8_000, 0)))
    assert "80.00" in ctl(dev, staff[0], "corrections", "list")

    go(page, "/operator/inbox")
    expect(rows(page, "Debts")).to_contain_text(["80.00"])
    inspect(page, "correction-debts")
    button(page, f"Write off the debt of account {hedger.id}").click()
    propose(page, action="Write off")
    approve(dev, staff[1])
    wait_for(lambda: (wallet(dev, hedger), wallet(dev, layer)) == ((0, 0, 0), (100_000, 0, 0)))
    assert "Debt written off" in ctl(dev, hedger, "accounts", "activity")
    assert dev.get("/audit")["conserved"]


def test_a_debtors_hedge_is_added_to_the_correction(dev, staff, visit, inspect):
    layer, third, hedger = dev.new_account(), dev.new_account(), dev.new_account(funds=1_000)
    market = dev.new_market(non_runners="NONE", commission_bp=0)
    back = trade(dev, layer, hedger, market, 1_000)
    dev.bet(third, market, "BACK", 1_000, 1_000)
    hedge = dev.bet(hedger, market, "LAY", 1_000, 1_000)["order"]

    page = visit(dev, f"/operator/markets/{market}", staff[0])
    button(page, f"Void order {back}").click()
    expect(rows(page, "Hedges")).to_contain_text([f"Order {hedge}Account {third.id}10.00"])
    inspect(page, "correction-hedge")
    button(page, f"Void too: order {hedge}").click()
    expect(page.get_by_role("dialog")).to_contain_text("2 matched bets over 20.00")
    expect(page.get_by_role("dialog")).not_to_contain_text("debt")
    propose(page)
    approve(dev, staff[1])
    wait_for(lambda: [wallet(dev, who) for who in (hedger, layer, third)] == [(1_000, 0, 0), *[(100_000, 0, 0)] * 2])


def test_a_debt_cannot_be_written_off_before_the_result(dev, staff, visit):
    layer, third, hedger = dev.new_account(), dev.new_account(), dev.new_account(funds=1_000)
    market = dev.new_market(non_runners="NONE", commission_bp=0, event_name="Unfinished")
    back = trade(dev, layer, hedger, market, 1_000)
    dev.bet(third, market, "BACK", 1_000, 1_000)
    dev.bet(hedger, market, "LAY", 1_000, 1_000)
    page = visit(dev, f"/operator/markets/{market}", staff[0])
    button(page, f"Void order {back}").click()
    propose(page)
    approve(dev, staff[1])

    go(page, "/operator/cases")
    expect(rows(page, "Debts")).to_contain_text(["Unfinished · Winner"])
    expect(rows(page, "Debts")).to_contain_text(["80.00Awaits the result"])
    go(page, "/operator/inbox")
    expect(page.get_by_text("No debt can be written off.")).to_be_visible()
    dev.post(f"/markets/{market}/settle", winners=[1])
    button(page, f"Write off the debt of account {hedger.id}").click()
    propose(page, action="Write off")
    approve(dev, staff[1])


def test_a_span_of_an_event_voids_bets_and_tickets_in_all_its_markets(dev, staff, visit, inspect):
    layer, backer = dev.new_account(), dev.new_account()
    _, markets = dev.new_match("Spanning", "Elm")
    for market in markets:
        trade(dev, layer, backer, market, 300)
    ticket = place_ticket(dev, backer, markets[1], 200)

    page = visit(dev, f"/operator/markets/{markets[0]}", staff[0])
    ends = [time.strftime("%Y-%m-%dT%H:%M", time.localtime(time.time() + shift)) for shift in (-120, 120)]
    act(page, "Void a span in all markets", "Preview", dict(zip(("First second", "Last second"), ends, strict=True)))
    expect(rows(page, "Tickets")).to_contain_text([f"Ticket {ticket}10.00"])
    expect(page.get_by_role("dialog")).to_contain_text("2 matched bets over 20.00")
    inspect(page, "correction-span")
    propose(page)
    second = visit(dev, "/operator/inbox", staff[1])
    expect(rows(second, "Approvals")).to_contain_text(["Void a span of an eventSpanning v Elm, bets and tickets from "])
    button(second, "Approve").click()
    expect(rows(second, "Tickets")).to_have_count(1)
    submit(second, "Approve")
    wait_for(lambda: wallet(dev, backer) == wallet(dev, layer) == (100_000, 0, 0))


def test_the_preview_shows_what_the_house_bears_of_a_cross_match(dev, staff, visit):
    market = dev.new_market(flags={"cross_matching": True})
    small = dev.bet(dev.new_account(), market, "BACK", 185, 333, runner=2)["order"]
    dev.bet(dev.new_account(), market, "BACK", 185, 10_000, runner=2)
    dev.bet(dev.new_account(), market, "BACK", 216, 5_000)
    fix = {"kind": "void_bets", "market": market, "orders": [small]}
    preview = staff[0].post("/correction-previews", fix=fix)
    assert preview["house_least"] or preview["house_most"]

    page = visit(dev, f"/operator/markets/{market}", staff[0])
    button(page, f"Void order {small}").click()
    expect(page.get_by_role("dialog")).to_contain_text(f"cross-matches: {money(preview['house_least'], signed=True)}")


def test_a_late_non_runner_and_its_factor_are_entered_at_the_runner(dev, staff, visit):
    layer, backer = dev.new_account(), dev.new_account()
    market = dev.new_market(("Ash", "Birch", "Cedar"), commission_bp=0)
    trade(dev, layer, backer, market, 500)
    dev.post(f"/markets/{market}/settle", winners=[1])
    page = visit(dev, f"/operator/markets/{market}", staff[0])
    for opener, factor, winnings in ("Non-runner: Cedar", "25 %", 2_750), ("Correct factor: Cedar", "10", 3_500):
        act(page, opener, "Preview", {"Reduction factor": factor})
        propose(page)
        approve(dev, staff[1])
        expected = ((100_000 + winnings, 0, 0), (100_000 - winnings, 0, 0))
        wait_for(lambda expected=expected: (wallet(dev, backer), wallet(dev, layer)) == expected)


def test_a_ticket_is_repriced_on_its_customers_page(dev, staff, visit):
    account, market = dev.new_account(), dev.new_market()
    ticket = place_ticket(dev, account, market, 2_750)

    page = visit(dev, f"/operator/accounts/{account.id}", staff[0])
    button(page, "Tickets").click()
    act(page, f"Correct ticket {ticket}", "Preview", {"Right odds": "2.75"})
    expect(rows(page, "Preview")).to_contain_text(["247.50"])
    propose(page, "The odds were mistyped.")
    # The ticket outlasts its market while the proposal waits.
    dev.post(f"/markets/{market}/settle", winners=[1])
    wait_for(lambda: wallet(dev, account) == (126_500, 0, 0))
    dev.post(f"/markets/{market}/finalise")
    time.sleep(1)
    approve(dev, staff[1])
    assert wallet(dev, account) == (101_750, 0, 0)
    assert dev.get(f"/accounts/{account.id}/tickets/{ticket}")["status"] == "FINAL"
    statement = ctl(dev, account, "accounts", "activity", "--csv")
    assert "Leg 1 of the ticket now has odds of 2.75." in statement
    assert statement.count("The ticket was settled again") == 1
