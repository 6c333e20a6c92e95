"""Cross-matching and the starting price, from the operator's form to the result, compared with the API."""

import random
import re

import pytest
from playwright.sync_api import expect

from exchange import money, wait_for
from screens import best_price, button, fill_slip, go, ladder_cell, own_bets


def create_market(page, option):
    button(page, "New market").click()
    page.get_by_label("Event name").fill("Final")
    page.get_by_label(re.compile("^Runners")).fill("Home\nAway")
    page.get_by_label(option).check()
    button(page, "Create market").click()
    button(page.locator(".lifecycle"), "Open").click()
    expect(button(page, "Suspend")).to_be_visible()
    return int(page.url.rsplit("/", 1)[1])


def test_a_virtual_offer_is_taken_and_the_house_keeps_the_surplus(cluster, visit):
    operator = visit(cluster, "/operator/markets")
    market = create_market(operator, "Cross-matching")
    page = visit(cluster, f"/markets/{market}", cluster.new_account())
    cluster.bet(cluster.new_account(), market, "BACK", 185, 10_000, runner=2)
    expect(best_price(page, "back")).to_have_accessible_name("Back Home at 2.16, 85 available")
    expect(best_price(page, "back")).to_have_accessible_description("85.64 available, 85.64 virtual")
    assert page.locator(".virtual").evaluate("size => getComputedStyle(size, '::after').content") == '"*"'
    fill_slip(page, "back", "10")
    button(page, "Place bet").click()
    expect(own_bets(page, "Matched")).to_contain_text("10.00 at 2.16")

    cluster.post(f"/markets/{market}/settle", winners=[1])
    wait_for(lambda: cluster.get("/audit")["cross"])
    go(operator, "/operator/money")
    for name, amount in ("cross-matching", "0.08"), ("rounding", "0.00"):
        expect(operator.locator(f'[data-key="House: {name}"] .num')).to_have_text(amount)


def test_the_ladders_follow_the_virtual_offers_of_the_api(cluster, visit):
    market = cluster.new_market(runners=("Home", "Away", "Draw"), flags={"cross_matching": True})
    page = visit(cluster, f"/markets/{market}/ladder", cluster.new_account())
    prices = {"BACK": [296, 300, 305, 320, 345, 400, 1000], "LAY": [305, 300, 296, 280, 262, 200, 101]}
    read = """cells => cells.map(cell =>
        [Number(cell.parentElement.dataset.price), cell.title, cell.classList.contains("virtual")])"""
    draw, marked = random.Random(1), 0
    for _ in range(5):
        account = cluster.new_account(funds=10**7)
        for side in draw.choices(list(prices), k=12):
            cluster.bet(account, market, side, draw.choice(prices[side]), draw.randint(500, 9999), draw.randint(1, 3))
        for runner in cluster.get(f"/markets/{market}/book", virtual=True)["runners"]:
            for side in "back", "lay":
                virtual = dict(runner[f"virtual_to_{side}"])
                levels = [[price, money(size), price in virtual] for price, size in sorted(runner[f"to_{side}"])]
                cells = page.locator(f'[data-runner="{runner["runner"]}"] .offer.{side}:is(.virtual, :not(:empty))')
                wait_for(lambda cells=cells, levels=levels: sorted(cells.evaluate_all(read)) == levels)
                marked += len(virtual)
    assert marked > 50


@pytest.mark.slow
def test_bets_at_the_starting_price_wait_and_are_reconciled(cluster, visit):
    operator = visit(cluster, "/operator/markets")
    market = create_market(operator, "SP betting")
    path = f"/markets/{market}"
    backing, laying = (visit(cluster, path, cluster.new_account()) for _ in range(2))
    backing.locator(".sp").first.click()
    backing.keyboard.type("10\n")
    expect(own_bets(backing, "Starting price")).to_contain_text("10.00 at SP")
    fill_slip(laying, "lay", "9", price="8")
    laying.get_by_label("Bet at SP").check()
    button(laying, "Place bet").click()
    expect(laying.get_by_role("alert")).to_have_text("The liability must be at least 10.00.")
    laying.get_by_label("Liability").fill("60")
    button(laying, "Place bet").click()
    expect(own_bets(laying, "Starting price")).to_contain_text("60.00 liability at SP ≤ 8.00")
    expect(backing.locator(".sp").first).to_have_text("Near SP 7.00")
    expect(laying.get_by_role("button", name="Cancel")).to_have_count(0)
    go(laying, f"{path}/ladder")
    expect(own_bets(laying, "Starting price")).to_have_count(1)
    expect(ladder_cell(laying, 800, ".own.lay")).to_be_empty()
    go(laying, "/positions")
    row = laying.get_by_label("Bets", exact=True).locator("td.num")
    expect(row).to_have_text(["SP ≤ 8.00", "60.00 liability", "Near SP 7.00"])

    fill_slip(backing, "back", "5", price="20")
    backing.get_by_label("Take SP").check()
    button(backing, "Place bet").click()
    expect(own_bets(backing, "Unmatched")).to_contain_text("Takes SP")
    expect(row.last).to_have_text("Near SP 5.00")
    button(operator, "Reconcile").click()
    button(operator.get_by_role("dialog"), "Reconcile").click()
    expect(operator.get_by_label("Runners")).to_contain_text("SP 5.00")
    expect(backing.locator(".sp")).to_have_text("SP 5.00")
    expect(own_bets(backing, "Matched")).to_contain_text(["5.00 at 5.00", "10.00 at 5.00"])
    expect(row).to_contain_text(["5.00", "Matched"])
    assert cluster.get(f"{path}/starting-prices")["runners"][0]["actual"] == 500
