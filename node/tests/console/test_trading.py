"""Betting from the grid and the slip, compared with the API."""

from itertools import pairwise

from playwright.sync_api import expect

from exchange import money, wait_for
from screens import best_price, button, expect_toast, fill_slip, go, own_bets, tile


def test_two_bettors_match_and_the_operator_settles(cluster, visit):
    backer, layer = cluster.new_account(), cluster.new_account()
    market = cluster.new_market(commission_bp=500, non_runners="NONE")
    path = f"/markets/{market}"
    backing, laying = visit(cluster, path, backer, node=1), visit(cluster, path, layer, node=2)
    fill_slip(laying, "lay", "25", price="3.45")
    expect(laying.locator(".summary dd")).to_have_text(["61.25", "25.00"])
    button(laying, "Place bet").click()
    expect(best_price(backing, "back")).to_have_accessible_name("Back Home at 3.45, 25 available")
    fill_slip(backing, "back", "10.01")
    expect(backing.locator(".summary dd")).to_have_text(["10.01", "24.52"])
    button(backing, "Place bet").click()
    expect(own_bets(laying, "Unmatched")).to_contain_text("14.99 at 3.45")

    for page, account in (backing, backer), (laying, layer):
        position = cluster.get(f"{path}/position", account=account.id)
        profits = [money(runner["market_if_win"], signed=True) for runner in position["runners"]]
        expect(own_bets(page, "Matched")).to_contain_text("10.01 at 3.45")
        expect(page.locator(".profit")).to_have_text(profits)
        expect(page.locator("#exposure")).to_have_text(money(position["exposure"]))
        expect(page.locator("#matched")).to_have_text(money(cluster.get(path)["matched"]))
        expect(page.locator("#balance")).to_have_text(money(cluster.get(f"/accounts/{account.id}")["available"]))
        go(page, "/positions")
        expect(page.locator(".holding .profit")).to_have_text(profits)
        go(page, path)

    operator = visit(cluster, f"/operator{path}", node=3)
    button(operator, "Settle").click()
    operator.get_by_role("dialog").get_by_label("Home").select_option("Won")
    button(operator, "Review").click()
    expect(operator.get_by_role("dialog", name="Confirm")).to_contain_text("Home wins")
    assert cluster.get(path)["result"] is None
    button(operator, "Confirm").click()

    for page, account, net in (backing, backer, 2452), (laying, layer, -2452):
        expect(page.locator(".banner")).to_contain_text("Your result")
        cleared = cluster.get(f"/accounts/{account.id}/cleared/{market}")["cleared"]
        assert cleared["net"] == net
        result = net - cleared["commission"]
        expect(page.locator(".banner")).to_contain_text(money(result, signed=True))
        go(page, "/account")
        expect(tile(page, "Available")).to_have_text(money(100_000 + result))
        expect(page.get_by_label("Settled markets")).to_contain_text(money(result, signed=True))
        lines = cluster.get(f"/accounts/{account.id}/statement")["lines"]
        balances = pairwise([line["available"] for line in lines] + [0])
        amounts = [text for after, before in balances for text in (money(after - before, signed=True), money(after))]
        expect(page.get_by_label("Statement").locator("td.num")).to_have_text(amounts)


def test_a_bet_can_be_placed_by_keyboard_alone(cluster, visit):
    account, market = cluster.new_account(), cluster.new_market()
    cluster.bet(cluster.new_account(), market, "LAY", 300, 1000)
    page = visit(cluster, f"/markets/{market}", account)
    expect(best_price(page, "back")).to_be_enabled()
    wait_for(lambda: page.keyboard.press("Tab") or page.locator(".best.back:focus").count())
    for key in "Enter", "7", "Shift+Tab", "Shift+Tab", "ArrowUp", "Enter":
        page.keyboard.press(key)
    expect_toast(page, "7.00 unmatched")
    assert [(order["price"], order["size"]) for order in cluster.orders(account, market)] == [(305, 700)]
    expect(best_price(page, "back")).to_be_focused()


def test_the_slip_reads_amounts_as_people_type_them(cluster, visit):
    account, market = cluster.new_account(), cluster.new_market()
    page = visit(cluster, f"/markets/{market}", account)
    typed = {" 12,5 ": 1250, "£1,000": 100_000, "1\u00a0234,56 €": 123_456, "\uff15": 500, ".29": 29, "8.": 800}
    for text, minor in typed.items():
        fill_slip(page, "back", text, price="2,5")
        expect(page.locator(".summary dd").first).to_have_text(money(minor))
    for stake, price, sentence in [
        ("", "2", "Enter the stake."),
        ("1.000", "2", "at most 2 decimals"),
        ("-5", "2", "positive number"),
        ("9" * 20, "2", "too large"),
        ("5", "3.33", "The nearest are 3.30 and 3.35."),
        ("5", "1", "from 1.01 to 1000"),
    ]:
        fill_slip(page, "back", stake, price)
        button(page, "Place bet").click()
        expect(page.locator(".slip").get_by_role("alert")).to_contain_text(sentence)
    assert cluster.orders(account, market) == []


def test_a_refused_bet_shows_the_refusal_and_can_be_placed_again(cluster, visit):
    account, market = cluster.new_account(funds=500), cluster.new_market()
    page = visit(cluster, f"/markets/{market}", account)
    fill_slip(page, "back", "10", price="2")
    with page.expect_response("**/orders") as refused:
        button(page, "Place bet").click()
    expect(page.locator(".slip").get_by_role("alert")).to_have_text(refused.value.json()["error"]["message"])
    cluster.post(f"/accounts/{account.id}/deposit", amount=500, reference="more")
    button(page, "Place bet").click()
    expect(own_bets(page, "Unmatched")).to_contain_text("10.00 at 2.00")


def test_a_non_runner_changes_the_bets_and_totals_shown(cluster, visit):
    backer, layer = cluster.new_account(), cluster.new_account()
    market = cluster.new_market(("One", "Two", "Three"), non_runners="UNCOVERED")
    path = f"/markets/{market}"
    for runner in 1, 2:
        cluster.bet(layer, market, "LAY", 500, 1000, runner)
        cluster.bet(backer, market, "BACK", 500, 1000, runner)
    page = visit(cluster, path, backer)
    expect(own_bets(page, "Matched")).to_have_count(2)
    cluster.post(f"{path}/remove-runner", runner=2, factor=20_000, reference=f"remove{market}")
    expect(page.locator(".grid")).to_contain_text("Non-runner, 20%")
    expect(own_bets(page, "Matched").locator("b")).to_have_text(["10.00 at 4.00"])
    expect(page.locator("#matched")).to_have_text(money(cluster.get(path)["matched"]))


def test_a_search_leads_to_a_filled_slip(cluster, visit):
    market = cluster.new_market(event_name="Zürich & Genève")
    cluster.new_market()
    cluster.bet(cluster.new_account(), market, "BACK", 420, 1000, runner=2)
    page = visit(cluster, "/markets", cluster.new_account())
    page.get_by_label("Search").fill("no such event")
    expect(page.get_by_text("No market matches.")).to_be_visible()
    page.get_by_label("Search").fill(" zürich & ")
    expect(page.locator(".coupon li")).to_have_count(1)
    page.get_by_role("button", name="Lay Away at 4.20").click()
    expect(page.locator(".slip [data-side=LAY]").get_by_label("Price")).to_have_value("4.20")


def test_a_market_without_an_event_name_shows_the_one_in_the_catalogue(cluster, visit):
    event = next(cluster.ids)
    cluster.call("PUT", f"/catalogue/events/{event}", json={"name": "Greenfield Cup"})
    cluster.new_market(event=event, event_name="")
    page = visit(cluster, "/markets", cluster.new_account())
    page.get_by_label("Search").fill("greenfield")
    page.get_by_role("link", name="Greenfield Cup").click()
    expect(page.get_by_role("heading", level=1)).to_have_text("Greenfield Cup")


def test_final_and_unknown_markets_say_what_they_are(cluster, visit):
    market = cluster.new_market()
    cluster.post(f"/markets/{market}/settle", winners=[2], reference=f"settle{market}")
    wait_for(lambda: cluster.get(f"/markets/{market}").get("settled_at"))
    cluster.post(f"/markets/{market}/finalise")
    page = visit(cluster, f"/markets/{market}", cluster.new_account())
    expect(page.locator(".grid .badge")).to_have_text(["Loser", "Winner"])
    expect(page.get_by_text("No bets in this market")).to_be_visible()
    expect(page.locator(".banner")).to_have_text("Settled")
    go(page, "/markets/5")
    expect(page.get_by_role("alert")).to_contain_text("market")
