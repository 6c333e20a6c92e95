"""Every screen of the demo, wide and narrow, in both themes. STAKEHOLD_SCREENSHOTS names a directory for the images."""

import re

import pytest
from playwright.sync_api import expect

from exchange import wait_for
from screens import button, expect_toast, fill_slip, go, pick

SCREENS = {
    "markets": "/markets",
    "grid": "/markets/{market}",
    "slip": "/markets/{market}",
    "positions": "/positions",
    "account": "/account",
    "receipts": "/markets/{market}/receipts",
    "limits": "/limits",
    "security": "/security",
    "nodes": "/operator/nodes",
    "members": "/operator/members",
    "forecast": "/operator/forecast",
    "settings": "/operator/settings",
    "money": "/operator/money",
    "operator-markets": "/operator/markets",
    "operator-market": "/operator/markets/{market}",
    "operator-sportsbook": "/operator/sportsbook",
    "settle": "/operator/markets/{market}",
    "accounts": "/operator/accounts",
    "operator-account": "/operator/accounts/1001",
    "cases": "/operator/cases",
    "case": "/operator/cases/{case}",
    "staff": "/operator/staff",
    "ladder": "/markets/{market}/ladder",
    "chart": "/markets/{market}/chart",
    "overview": "/operator/overview",
}


@pytest.fixture(scope="module")
def market(dev):
    """The demo's standing race, in which the first account has matched and unmatched bets."""
    race = dev.get("/markets", events=2)["markets"][0]["market"]
    for runner in dev.get(f"/markets/{race}/book")["runners"][:3]:
        dev.bet(dev.accounts[0], race, "BACK", runner["to_back"][1][0], 500 * runner["runner"], runner["runner"])
        side, levels = ("BACK", "to_lay") if runner["runner"] % 2 else ("LAY", "to_back")
        dev.bet(dev.accounts[0], race, side, runner[levels][-1][0], 1000, runner["runner"])
    return race


@pytest.fixture(scope="module")
def case(dev):
    """A case about the first account, which also gets a limit with a pending increase."""
    first, second = dev.accounts[:2]
    for amount in 100_000_000, 200_000_000:
        dev.call("PUT", f"/accounts/{first.id}/limits", json={"kind": "LOSS", "period": "WEEK", "amount": amount})
    figures = [{"name": "Net gain in 7 days", "value": "400.00", "threshold": "200.00"}]
    return dev.new_case(first, figures=figures, related=[second.id], leaves=[{"cell": 0, "sequence": 7}])


def test_the_links_of_dev_sign_in(dev, new_page):
    page = new_page()
    links = wait_for(lambda: re.findall(r"http\S+#token=\S+", dev.banner.read_text()))
    for link, name in zip(links, ["Alice", "Operator"], strict=True):
        page.goto(link)
        expect(page.locator(".bar .name")).to_have_text(name)


@pytest.mark.parametrize(("name", "path"), [("sign-in", "/console/"), ("reference", "/docs")])
def test_a_public_page_is_accessible(dev, new_page, inspect, name, path):
    page = new_page()
    page.goto(dev.urls[1] + path)
    inspect(page, name)


@pytest.mark.parametrize(("name", "screen"), SCREENS.items(), ids=list(SCREENS))
@pytest.mark.slow
def test_a_screen_is_accessible(dev, market, case, visit, inspect, name, screen):
    account = None if screen.startswith("/operator") else dev.accounts[0]
    page = visit(dev, screen.format(market=market, case=case), account)
    if name == "slip":
        fill_slip(page, "lay", "10")
    elif name == "settle":
        button(page, "Settle").click()
    inspect(page, name)


@pytest.mark.slow
def test_the_demo_takes_a_yankee_on_accessible_screens(dev, visit, inspect):
    offers = dev.get("/sportsbook/odds")["markets"]
    page = visit(dev, "/sportsbook", dev.accounts[0])
    # Standing markets and the last to start are not suspended during the test.
    markets = dev.get("/markets", statuses="open", in_play=False)["markets"]
    markets = [row for row in markets if row["market"] in {odds["market"] for odds in offers}]
    for row in sorted(markets, key=lambda row: row["market_time"])[-4:]:
        pick(page, row["market"]).click()
    page.keyboard.press("s")
    page.keyboard.type("1")
    page.get_by_label("System").select_option("Yankee")
    page.get_by_label("Price changes").select_option("ANY")
    inspect(page, "sportsbook")

    def place():
        """A price can still fall in the moment between its reading and its reservation."""
        with page.expect_response("**/v1/tickets") as answer:
            button(page, "Place ticket").click()
        assert answer.value.ok or answer.value.json()["error"]["code"] == "PRICE_CHANGED"
        return answer.value.ok

    wait_for(place)
    expect_toast(page, "Yankee: placed for 11.00.")
    go(page, "/sportsbook/tickets")
    expect(page.locator(".ticket .legs li")).to_have_count(4)
    inspect(page, "tickets")
    assert any(odds["each_way"] for odds in offers)


@pytest.mark.parametrize("view", ["", "/ladder"])
@pytest.mark.slow
def test_the_virtual_offers_of_the_demo_are_accessible(dev, visit, inspect, view):
    game = next(row for row in dev.get("/markets", statuses="open")["markets"] if row["flags"]["cross_matching"])
    page = visit(dev, f"/markets/{game['market']}{view}", dev.accounts[0])
    expect(page.locator(".virtual").first).to_be_attached()
    inspect(page, "virtual" + view.replace("/", "-"))


@pytest.mark.slow
def test_the_starting_prices_of_the_demo_are_accessible(dev, visit, inspect):
    races = [row for row in dev.get("/markets", statuses="open")["markets"] if row["flags"]["starting_price"]]
    path = f"/markets/{max(races, key=lambda race: race.get('market_time', 0))['market']}"
    assert all(runner["far"] for runner in dev.get(f"{path}/starting-prices")["runners"])
    lay = {"runner": 2, "side": "LAY", "type": "LIMIT_ON_CLOSE", "price": 1200, "liability": 2500}
    dev.post(f"{path}/orders/batch", account=dev.accounts[0].id, orders=[lay])
    page = visit(dev, path, dev.accounts[0])
    page.locator("button.sp").first.click()
    inspect(page, "starting-price")
    inspect(visit(dev, "/positions", dev.accounts[0]), "starting-price-positions")
