"""Tickets, offers and the house's terms, as the customer and staff use them."""

import subprocess
import time

import pytest
from playwright.sync_api import expect

from exchange import money, program, wait_for
from screens import act, button, expect_toast, fact, go, pick, rows, submit, tile

LIMITS = {"singles_limit": 1_000_000, "multiples_limit": 1_000_000}


@pytest.fixture
def house(cluster, unwatched):
    """The cluster with a bankroll, and without the offers of earlier tests."""
    cluster.call("PUT", "/sportsbook", json={"total_bankroll": 10_000_000, "min_stake": 100, "max_return": 10_000_000})
    for odds in cluster.get("/sportsbook/odds")["markets"]:
        cluster.call("DELETE", f"/markets/{odds['market']}/offer")
    return cluster


def feed(house, market, price):
    """Gives the first runner this price, and the second 1.10."""
    path = f"/markets/{market}/odds"
    odds, prices = house.get(path), [{"runner": 1, "price": price}, {"runner": 2, "price": 110}]
    until = int(time.time() + 3600) * 1000
    body = {"epoch": odds["epoch"], "sequence": odds["sequence"] + 1, "prices": prices, "valid_until": until}
    house.call("PUT", path, json=body)


def offered(house, price, **terms):
    market = house.new_market()
    house.call("PUT", f"/markets/{market}/offer", json=LIMITS | terms)
    feed(house, market, price)
    return market


def race(house):
    """A win market and its place market."""
    runners, event = ("Ash", "Birch", "Cedar"), next(house.ids)
    shared = {"event": event, "event_name": "Race"}
    return house.new_market(runners, **shared), house.new_market(runners, name="Placed", winners=2, **shared)


def tickets(house, account):
    return house.get(f"/accounts/{account.id}/tickets")["tickets"]


def test_a_yankee_is_placed_by_keyboard_settles_and_becomes_final(house, visit):
    account, markets = house.new_account(), [offered(house, price) for price in (200, 300, 400, 500)]
    page = visit(house, "/sportsbook", account)
    page.set_viewport_size({"width": 390, "height": 800})
    for market in markets:
        pick(page, market).press("Space")
    page.keyboard.press("s")
    page.keyboard.type("1.50")
    page.keyboard.press("Shift+Tab")
    page.keyboard.press("y")
    expect(page.locator(".ticket-slip dd")).to_have_text(["11", "16.50", "517.50"])
    page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    expect_toast(page, "Yankee: placed for 16.50. It can return 517.50.")
    expect(pick(page, markets[-1])).to_be_focused()

    go(page, "/sportsbook/tickets")
    results = page.locator(".ticket .results")
    house.post(f"/markets/{markets[0]}/settle", winners=[2])
    expect(results).to_have_text(["Lost", "Pending", "Pending", "Pending"])
    for market, result in zip(markets[1:], [{"winners": [1]}, {"winners": [1]}, {"void": True}], strict=True):
        house.post(f"/markets/{market}/settle", **result)
    expect(results).to_have_text(["Lost", "Won", "Won", "Void"])
    # The doubles pay 12, 3 and 4, and the treble 12.
    expect(page.locator(".ticket")).to_contain_text("Returned 46.50")
    expect(page.locator("#balance")).to_have_text("1,030.00")
    go(page, "/account")
    expect(rows(page, "Statement")).to_contain_text(["Ticket return", "Ticket stake", "Deposit"])

    go(page, "/sportsbook/tickets/final")
    expect(page.get_by_text("No ticket is final yet.")).to_be_visible()
    for market in markets:
        house.post(f"/markets/{market}/finalise")
    page.reload()
    expect(page.locator(".ticket .legs .grow b")).to_have_text(["Home"] * 4)
    expect(page.locator(".ticket")).to_contain_text("Returned 46.50")


def test_a_refusal_marks_its_leg_and_a_lost_answer_places_one_ticket(house, visit):
    account, markets = house.new_account(), [offered(house, 300), offered(house, 400)]
    page = visit(house, "/sportsbook", account)
    for market in markets:
        pick(page, market).click()
    page.get_by_label("Unit stake").fill("2")
    feed(house, markets[1], 350)
    button(page, "Place ticket").click()
    expect(page.get_by_role("alert")).to_contain_text("Leg 2:")
    expect(page.locator(".legs li.bad .num")).to_have_text("4.00RefusedNow 3.50")
    assert tickets(house, account) == []

    references = []

    def lose_answer(route):
        references.append(route.request.post_data_json["reference"])
        route.fetch()
        route.abort()

    page.route("**/v1/tickets", lose_answer)
    button(page, "Take the new prices").click()
    button(page, "Place ticket").click()
    expect(button(page, "Checking…")).to_be_visible()
    page.reload()
    expect(page.get_by_role("alert")).to_contain_text("may have been placed")
    page.unroute_all(behavior="ignoreErrors")
    button(page, "Send again").click()
    expect_toast(page, "Accumulator: placed for 2.00. It can return 21.00.")
    assert {ticket["reference"] for ticket in tickets(house, account)} == set(references)
    assert len(set(references)) == 1


@pytest.mark.slow
def test_staff_set_the_terms_offer_a_race_and_see_the_risk_of_an_each_way_ticket(house, visit):
    account, (win, _) = house.new_account(), race(house)
    staff = visit(house, "/operator/sportsbook", house.new_staff("bookmaker", "trader", "risk"))
    act(staff, "Change terms", "Save", {"Bankroll": "5,000"})
    expect(fact(staff, "Bankroll")).to_have_text("5,000.00")
    go(staff, f"/operator/markets/{win}")
    act(staff, "Offer", "Save", {"Singles limit": "500", "Multiples limit": "900", "Place market": "Placed"})
    act(staff, "Feed prices", "Send prices", {"Ash": "1"})
    expect(staff.get_by_role("alert")).to_have_text("The price of Ash must be from 1.01 to 1000.")
    submit(staff, "Send prices", {"Ash": "2.75", "Birch": "4"})

    page = visit(house, "/sportsbook", account)
    expect(page.locator(".offers h3")).to_contain_text("Each-way 1/4, 2 places")
    expect(pick(page, win, runner=3)).to_be_disabled()
    pick(page, win).click()
    page.get_by_label("Unit stake").fill("10")
    page.get_by_role("checkbox", name="Each-way").check()
    expect(page.locator(".ticket-slip dd")).to_have_text(["2", "20.00", "41.87"])
    button(page, "Place ticket").click()
    expect_toast(page, "Single, each-way: placed for 20.00. It can return 41.87.")
    expect(rows(staff, "Risk by runner").first.locator("td")).to_have_text(["Ash", "2.75", "21.87", "0.00"])

    act(staff, "Change offer", "Save", {"Prices from": "The exchange", "Margin": "7.5", "Birch": "6"})
    expect(fact(staff, "Margin")).to_have_text("7.5%")
    offer = house.get(f"/markets/{win}/offer")["offer"]
    assert (offer["derived"]["ceilings"], offer["each_way"]["divisor"]) == ([{"runner": 2, "price": 600}], 4)
    act(staff, "End offer", "End offer")
    expect(page.get_by_text("No market is on offer.")).to_be_visible()

    totals = house.get("/sportsbook")["totals"]
    go(staff, "/operator/sportsbook")
    expect(tile(staff, "Risk")).to_have_text(money(totals["risk"]))
    go(staff, "/operator/money")
    for name, amount in ("Ticket stakes", totals["stakes"]), ("House: sportsbook", totals["result"]), ("Margin", 0):
        expect(staff.locator(f'tr[data-key="{name}"] .num')).to_have_text(money(amount))
    go(staff, f"/operator/acts/market/{win}")
    deeds = ["End fixed-odds offer", "Offer at fixed odds", "Feed fixed odds"]
    expect(rows(staff, "Acts").locator(".deed")).to_contain_text(deeds)


@pytest.mark.slow
def test_staff_offer_standard_terms_learn_of_a_short_book_and_give_a_finishing_order(house, visit):
    account, market = house.new_account(), house.new_market("ABCDE")
    staff = visit(house, f"/operator/markets/{market}", house.new_staff("starter", "trader"))
    act(staff, "Offer", "Save", {"Singles limit": "500", "Multiples limit": "900", "Place market": "Standard terms"})
    button(staff, "Feed prices").click()
    for runner in "ABCDE":
        staff.get_by_label(runner, exact=True).fill("6")
    submit(staff, "Send prices")
    expect(staff.get_by_text("book below 100 %")).to_be_visible()
    feed(house, market, 900)

    page = visit(house, "/sportsbook", account)
    expect(page.locator(".offers h3")).to_contain_text("Each-way 1/4, 2 places")
    pick(page, market).click()
    page.get_by_label("Unit stake").fill("10")
    page.get_by_role("checkbox", name="Each-way").check()
    button(page, "Place ticket").click()
    expect_toast(page, "Single, each-way: placed for 20.00.")

    button(staff, "Delay rules").click()
    staff.get_by_role("checkbox", name="Fill or kill").uncheck()
    submit(staff, "Save")
    wait_for(lambda: house.get(f"/markets/{market}/delay-rules") == {"firm": True, "fill_or_kill": False})
    act(staff, "Settle", "Review", {"B": "Won", "A": "3rd"})
    expect(staff.get_by_role("alert")).to_have_text("No runner can be 3rd behind 1 runner.")
    submit(staff, "Review", {"A": "2nd"})
    expect(staff.get_by_text("In order: B, A.")).to_be_visible()
    submit(staff, "Confirm")
    expect(page.locator(f'.offers > [data-key="{market}"]')).to_contain_text("Winner: B")
    assert tickets(house, account)[0]["paid"] == 0
    house.post(f"/markets/{market}/confirm")
    wait_for(lambda: tickets(house, account)[0]["paid"] == 3000)


def test_a_tickets_receipt_proves_its_acceptance_and_its_return(house, visit, tmp_path):
    account, market = house.new_account(), offered(house, 250)
    legs = [{"market": market, "runner": 1, "price": 250}]
    house.post("/tickets", account=account.id, legs=legs, unit=1_000)
    house.post(f"/markets/{market}/settle", winners=[1])
    page = visit(house, "/sportsbook/tickets", account)
    expect(page.locator(".ticket")).to_contain_text("Returned 25.00")
    with page.expect_download() as saved:
        button(page, "Receipt").click()
    words = ["verify", "receipt", saved.value.path(), "--key", house.get("/log")["cells"][0]["key"]]
    output = program(*words, stdout=subprocess.PIPE, text=True).communicate()[0]
    assert "stake 10.00, paid 0.00" in output
    assert "stake 10.00, paid 25.00" in output
