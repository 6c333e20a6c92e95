"""Each bet is placed once, and stale prices are marked, whatever happens to the nodes or the page."""

import signal

import pytest
from playwright.sync_api import expect

from screens import best_price, button, expect_leader, expect_toast, fill_slip, own_bets

SET_HIDDEN = """hidden => {
    Object.defineProperty(document, "hidden", { value: hidden, configurable: true });
    document.dispatchEvent(new Event("visibilitychange"));
}"""


class FilledSlip:
    """A bet that is ready to place, on a page of a node that does not lead the market."""

    def __init__(self, cluster, visit):
        self.cluster, self.account, self.market = cluster, cluster.new_account(), cluster.new_market()
        cluster.post(f"/markets/{self.market}/in-play", bet_delay_s=3)
        self.node = cluster.cell()["leader"] % 3 + 1
        self.page = visit(cluster, f"/markets/{self.market}", self.account, self.node)
        fill_slip(self.page, "back", "10", price="2")

    def place(self):
        button(self.page, "Place bet").click()
        expect(self.page.locator(".pending")).to_be_visible()

    def expect_one_order(self):
        expect_toast(self.page, "10.00 unmatched")
        expect(self.page.locator(".pending")).to_have_count(0)
        expect(own_bets(self.page, "Unmatched")).to_have_count(1)
        assert len(self.cluster.orders(self.account, self.market)) == 1


@pytest.fixture
def slip(cluster, visit):
    return FilledSlip(cluster, visit)


def test_a_double_click_places_one_order(slip):
    button(slip.page, "Place bet").dblclick()
    expect(slip.page.locator(".pending")).to_contain_text("Bet delay")
    slip.expect_one_order()


def test_a_reload_while_placing_places_one_order(slip):
    slip.page.reload()
    slip.place()
    slip.page.reload()
    slip.expect_one_order()


@pytest.mark.slow
def test_a_504_shows_checking_until_the_verdict_is_known(slip):
    def lose_answer(route):
        route.fetch()
        route.fulfill(status=504, body="Gateway Timeout")

    slip.page.route("**/orders", lose_answer, times=4)
    slip.place()
    expect(slip.page.locator(".pending")).to_contain_text("Checking")
    slip.expect_one_order()


@pytest.mark.slow
def test_an_old_bet_is_sent_again_only_on_request(cluster, slip):
    slip.page.route("**/orders", lambda route: route.abort())
    slip.place()
    slip.page.evaluate("() => { const { now } = Date; Date.now = () => now() + 60000; }")
    expect(slip.page.locator(".pending")).to_contain_text("No answer")
    slip.page.unroute("**/orders")
    assert cluster.orders(slip.account, slip.market) == []
    button(slip.page, "Send again").click()
    slip.expect_one_order()


@pytest.mark.slow
def test_killing_the_leader_during_a_bet_places_one_order(cluster, visit):
    cluster.wait_for_steady_leader()
    slip = FilledSlip(cluster, visit)
    matrix, cell = visit(cluster, "/operator/nodes", node=slip.node), cluster.cell()
    expect_leader(matrix, cell["cell"], cell["leader"])
    slip.place()
    cluster.kill(cell["leader"])
    slip.expect_one_order()
    assert cluster.cell()["leader"] != cell["leader"]
    expect_leader(matrix, cell["cell"], cluster.cell()["leader"])


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "frozen"])
@pytest.mark.slow
def test_prices_are_grey_while_the_own_node_is_down(cluster, slip, fault):
    page, price = slip.page, best_price(slip.page, "back")
    cluster.bet(slip.account, slip.market, "BACK", 500, 1000)
    expect(own_bets(page, "Unmatched")).to_have_count(1)
    colour = price.evaluate("element => getComputedStyle(element).backgroundColor")
    cluster.processes[slip.node].send_signal(fault)
    try:
        expect(price).not_to_have_css("background-color", colour)
        expect(button(page, "Place bet")).to_be_disabled()
        expect(button(page, "Cancel")).to_be_enabled()
    finally:
        cluster.kill(slip.node)
    cluster.bet(cluster.new_account(), slip.market, "LAY", 500, 1500)
    cluster.start_all()
    expect(price).to_have_accessible_name("Back Home at 5.00, 5 available")
    expect(price).to_have_css("background-color", colour)
    expect(own_bets(page, "Matched")).to_contain_text("10.00 at 5.00")
    expect(button(page, "Place bet")).to_be_enabled()


def test_a_hidden_tab_closes_its_stream_and_catches_up(cluster, slip):
    with slip.page.expect_event("requestfailed", lambda request: "/v1/stream" in request.url):
        slip.page.evaluate(SET_HIDDEN, True)
    cluster.bet(slip.account, slip.market, "BACK", 500, 1000)
    slip.page.evaluate(SET_HIDDEN, False)
    expect(own_bets(slip.page, "Unmatched")).to_contain_text("10.00 at 5.00")
