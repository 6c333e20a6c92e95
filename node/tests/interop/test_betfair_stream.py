"""The Exchange Stream API over TLS, with betfairlightweight's caches and betfair_parser's schemas."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests
from betfair_parser.spec.streaming import stream_decode
from betfairlightweight import StreamListener, filters

from betfair import check_book, check_orders, eventually, place

THREE_RUNNERS = [{"id": runner, "name": f"Runner {runner}"} for runner in (1, 2, 3)]


class Follower(StreamListener):
    """A betfairlightweight stream that is read in the test's own thread."""

    def __init__(self, betfair, client, market, topic, node, **options):
        super().__init__(max_latency=None)
        self.betfair, self.client, self.market, self.topic, self.options = betfair, client, market, topic, options
        self.connect(node)

    def connect(self, node):
        self.messages = []
        self.betfair.stream_from(node)
        self.connection = self.client.streaming.create_stream(unique_id=100, listener=self)
        self.betfair.callback(self.connection.stop)
        subscribe = getattr(self.connection, f"subscribe_to_{self.topic}")
        subscribe(initial_clk=self.initial_clk, clk=self.clk, heartbeat_ms=500, **self.options)
        while not any("initialClk" in message for message in self.messages):
            self.read()

    def on_data(self, raw_data):
        stream_decode(raw_data)
        self.messages.append(json.loads(raw_data))
        return super().on_data(raw_data)

    def read(self):
        for line in self.connection._receive_all().splitlines():
            self.connection._data(line)

    def cached(self):
        """Reads on, and returns the market from the client's cache."""
        self.read()
        found = self.snap([f"1.{self.market}"])
        assert found
        return found[0]

    def until(self, holds):
        def check():
            cached = self.cached()
            assert holds(cached), self.messages[-3:]
            return cached

        return eventually(check)


def follow(betfair, client, market, fields=(), node=0):
    """Followers of the market and of the client's orders."""
    selection = {"market_filter": {"marketIds": [f"1.{market}"]}, "market_data_filter": {"fields": fields}}
    book = Follower(betfair, client, market, "markets", node, **selection)
    return book, Follower(betfair, client, market, "orders", node)


def test_caches_follow_a_market_through_a_non_runner_to_its_result(cluster, betfair):
    market, backer, layer = cluster.new_market(runners=THREE_RUNNERS), betfair.client(0), betfair.client(1)
    place(backer, market, "BACK", 5, 10, customer_strategy_ref="s")
    book, orders = follow(betfair, backer, market)
    place(backer, market, "BACK", 5, 10, runner=3, customer_strategy_ref="s")
    for runner in 1, 3:
        place(layer, market, "LAY", 5, 4, runner=runner)
    steps = [("remove-runner", {"runner": 3, "factor": 20_000}), ("open", {}), ("settle", {"winners": [1]})]
    for action, body in steps:
        cluster.post(f"/v1/markets/{market}/{action}", **body)
        eventually(lambda: check_book(cluster, market, book.cached()))
        eventually(lambda: check_orders(cluster, market, "s", orders.cached().orders))
    assert [runner.status for runner in book.cached().runners] == ["WINNER", "LOSER", "REMOVED"]
    matches = orders.until(lambda cached: cached.streaming_update.get("closed"))._data["matches"]
    assert [runner["matchedBacks"] for runner in matches] == [[{"price": 4, "size": 4}], []]


def test_a_resume_after_the_crash_of_its_node_brings_final_states(cluster, betfair):
    market, backer, layer = cluster.new_market(), betfair.client(0), betfair.client(1)
    place(backer, market, "BACK", 3, 10, customer_strategy_ref="s")
    book, orders = follow(betfair, backer, market, node=1)
    with cluster.without(2):
        place(layer, market, "LAY", 3, 10)
        place(backer, market, "BACK", 4, 10, customer_strategy_ref="s")
        backer.betting.cancel_orders(f"1.{market}")
        for follower in book, orders:
            follower.connect(node=2)
            assert next(message["ct"] for message in follower.messages if "ct" in message) == "RESUB_DELTA"
        check_book(cluster, market, book.cached())
        assert len(eventually(lambda: check_orders(cluster, market, "s", orders.cached().orders))) == 2


def test_displayed_offers_include_virtual_ones(cluster, betfair):
    market, client = cluster.new_market(flags={"cross_matching": True}), betfair.client()
    book, _ = follow(betfair, client, market, ["EX_BEST_OFFERS_DISP", "EX_MARKET_DEF"])
    place(client, market, "BACK", 1.5, 20, runner=2)
    cached = book.until(lambda cached: cached.runners[0].ex.available_to_back)
    assert cached._data["runners"][0]["ex"]["availableToBack"] == [{"price": 3, "size": 10}]


def test_starting_prices_are_projected_and_then_matched(cluster, betfair):
    market, backer, layer = cluster.new_market(flags={"starting_price": True}), betfair.client(0), betfair.client(1)
    book, orders = follow(betfair, backer, market)
    for client, side, liability in (backer, "BACK", 10), (layer, "LAY", 60):
        order = filters.place_instruction("MARKET_ON_CLOSE", 1, side, market_on_close_order={"liability": liability})
        assert client.betting.place_orders(f"1.{market}", [order]).status == "SUCCESS"
    pools = book.until(lambda cached: cached.runners[0].sp.near_price == 7)._data["runners"][0]["sp"]
    assert (pools["backStakeTaken"][0]["size"], pools["layLiabilityTaken"][0]["size"]) == (10, 60)

    def check_listed():
        listed = backer.betting.list_current_orders(market_ids=[f"1.{market}"], lightweight=True)["currentOrders"][0]
        streamed = orders.cached().orders[0]
        assert (streamed.status, streamed.size_remaining) == (listed["status"], listed["sizeRemaining"])
        assert (streamed.order_type, streamed.bsp_liability) == (listed["orderType"], listed["bspLiability"])
        return streamed.average_price_matched

    assert eventually(check_listed) == 0
    cluster.post(f"/v1/markets/{market}/in-play", bet_delay_s=0)
    assert book.until(lambda cached: cached.bsp_reconciled).runners[0].sp.actual_sp == 7
    assert eventually(check_listed) == 7


def test_a_wildcard_receives_later_markets(cluster, betfair):
    connection = betfair.connect(betfair.client())
    assert connection.ask("marketSubscription")["statusCode"] == "SUCCESS"
    assert connection.read()["ct"] == "SUB_IMAGE"
    name = f"1.{cluster.new_market()}"
    message = connection.until(lambda message: any(change["id"] == name for change in message.get("mc", [])))
    assert [change["img"] for change in message["mc"] if change["id"] == name] == [True]


@pytest.mark.slow
def test_an_update_waits_for_its_answer_but_another_orders_does_not(cluster, betfair):
    """The batch's first order is accepted at once. Its answer waits for the second, which is in a bet delay."""
    market, delayed, client = cluster.new_market(), cluster.new_market(), betfair.client()
    cluster.post(f"/v1/markets/{delayed}/in-play", bet_delay_s=10)
    book, orders = follow(betfair, client, market)
    order = filters.place_instruction("LIMIT", 1, "BACK", limit_order=filters.limit_order(price=9, size=2))
    call = {"jsonrpc": "2.0", "method": "SportsAPING/v1.0/placeOrders"}
    batch = [call | {"id": n, "params": {"marketId": f"1.{n}", "instructions": [order]}} for n in (market, delayed)]
    with ThreadPoolExecutor() as pool:
        answer = pool.submit(requests.post, client.betting.url, json=batch, headers=client.request_headers, timeout=60)
        book.until(lambda cached: cached.runners[0].ex.available_to_lay)
        other = place(client, market, "BACK", 3, 2)
        assert [order.bet_id for order in orders.until(lambda cached: cached.orders).orders] == [other]
        assert [one["result"]["status"] for one in answer.result().json()] == ["SUCCESS"] * 2
    orders.until(lambda cached: len(cached.orders) == 2)


@pytest.mark.parametrize(
    ("data", "code"),
    [
        pytest.param(b'{"op":"' + b"x" * 10_000_000 + b'"}\r\n', "INVALID_INPUT", id="10 MB"),
        pytest.param(bytes(range(256)), "INVALID_INPUT", id="binary"),
        pytest.param(b'{"op":"authen', "TIMEOUT", id="half a line"),
        pytest.param(b'{"op":"marketSubscription","id":1}\r\n', "NOT_AUTHORIZED", id="unauthenticated"),
    ],
)
@pytest.mark.slow
def test_the_error_for_bad_input_arrives_before_the_close(betfair, data, code):
    connection = betfair.connect()
    connection.socket.sendall(data)
    assert (connection.status()["errorCode"], connection.read()) == (code, None)


def test_a_logout_ends_a_stream_on_another_node(betfair):
    client = betfair.client()
    connection = betfair.connect(client, node=1)
    assert connection.ask("orderSubscription")["statusCode"] == "SUCCESS"
    client.logout()
    assert (connection.status()["errorCode"], connection.read()) == ("INVALID_SESSION_INFORMATION", None)


def test_a_handicap_bet_is_placed_followed_and_settled(cluster, betfair):
    teams = [(47, "Ash", 1), (48, "Elm", -1)]
    runners = [{"id": n, "name": name, "handicap": sign * line} for line in (-1, -0.75, 0) for n, name, sign in teams]
    market, backer, layer = cluster.new_market(runners=runners), betfair.client(0), betfair.client(1)
    book, orders = follow(betfair, backer, market)
    selected = filters.market_filter(market_ids=[f"1.{market}"], market_betting_types=["ASIAN_HANDICAP_DOUBLE_LINE"])
    [listed] = backer.betting.list_market_catalogue(selected, ["RUNNER_DESCRIPTION", "MARKET_DESCRIPTION"])
    expected = [(runner["id"], runner["name"], runner["handicap"]) for runner in runners]
    assert [(runner.selection_id, runner.runner_name, runner.handicap) for runner in listed.runners] == expected
    assert not backer.betting.list_market_catalogue(selected | {"marketBettingTypes": ["ODDS"]})

    order = filters.limit_order(price=1.9, size=100, persistence_type="LAPSE")
    for client, side in (layer, "LAY"), (backer, "BACK"):
        bets = [filters.place_instruction("LIMIT", 47, side, handicap=line, limit_order=order) for line in (-1, -0.75)]
        assert client.betting.place_orders(f"1.{market}", bets).status == "SUCCESS"
    book.until(lambda cached: [runner.total_matched for runner in cached.runners] == [100, 0, 100, 0, 0, 0])
    orders.until(lambda cached: {(one.selection_id, one.handicap) for one in cached.orders} == {(47, -1), (47, -0.75)})
    [line] = backer.betting.list_runner_book(f"1.{market}", 47, handicap=-0.75)[0].runners
    assert (line.selection_id, line.handicap, line.last_price_traded) == (47, -0.75, 1.9)

    cluster.post(f"/v1/markets/{market}/settle", score={"home": 2, "away": 1})
    statuses = ["REMOVED", "REMOVED", "WINNER", "LOSER", "WINNER", "LOSER"]
    book.until(lambda cached: [runner.status for runner in cached.runners] == statuses)

    def check_cleared():
        cleared = backer.betting.list_cleared_orders(market_ids=[f"1.{market}"]).orders
        assert {(bet.selection_id, bet.handicap, bet.profit) for bet in cleared} == {(47, -1, 0), (47, -0.75, 45)}

    eventually(check_cleared)


def test_a_ruled_market_has_betfairs_ids_for_scores_and_others_that_no_table_has(cluster, betfair):
    event, backer, layer = next(cluster.ids), betfair.client(0), betfair.client(1)
    rules = [{"rule": "CORRECT_SCORE"}, {"rule": "MATCH_ODDS"}]
    fixture = {"home": "Ash", "away": "Elm", "start": "2099-06-01T12:00Z", "markets": rules}
    cluster.http.put(f"/v1/matches/{event}", json=fixture).raise_for_status()
    market, odds = (one["market"] for one in cluster.post(f"/v1/matches/{event}/open")["markets"])
    api, name = backer.betting, f"1.{market}"
    (listed,) = api.list_market_catalogue({"marketIds": [name]}, market_projection=["RUNNER_DESCRIPTION"])
    names = {runner.selection_id: runner.runner_name for runner in listed.runners}
    scores = "0-0 1-0 1-1 0-1 2-0 2-1 2-2 1-2 0-2 3-0 3-1 3-2 3-3 2-3 1-3 0-3"
    assert " ".join(names[selection] for selection in range(1, 17)) == scores
    assert names[2_000_000_017] == "Any other home win"
    instruction = filters.place_instruction("LIMIT", 2, "BACK", limit_order=filters.limit_order(price=3, size=2))
    assert api.place_orders(f"1.{odds}", [instruction]).place_instruction_reports[0].error_code == "INVALID_RUNNER"
    place(backer, odds, "BACK", 3, 2, runner=2_000_000_002)

    book, orders = follow(betfair, backer, market)
    place(layer, market, "LAY", 5, 10, runner=2)
    bet = place(backer, market, "BACK", 5, 12, runner=2)
    assert cluster.get(f"/v1/markets/{market}/orders/{bet}")["runner"] == 5
    book.until(lambda cached: [runner.selection_id for runner in cached.runners if runner.total_matched] == [2])
    orders.until(lambda cached: [(one.selection_id, one.size_matched) for one in cached.orders] == [(2, 10)])
    assert api.list_runner_book(name, 2)[0].runners[0].total_matched == 10
    (profit,) = api.list_market_profit_and_loss([name])
    assert [one.selection_id for one in profit.profit_and_losses if one.if_win > 0] == [2]
    (replaced,) = api.replace_orders(name, [{"betId": bet, "newPrice": 6}], lightweight=True)["instructionReports"]
    assert replaced["placeInstructionReport"]["instruction"]["selectionId"] == 2
    assert {order.selection_id for order in api.list_current_orders(market_ids=[name]).orders} == {2}
    scores = {"half_time": {"home": 0, "away": 0}, "full_time": {"home": 1, "away": 0}}
    cluster.post(f"/v1/matches/{event}/score", confirmed=True, **scores)
    book.until(lambda cached: [runner.selection_id for runner in cached.runners if runner.status == "WINNER"] == [2])

    def check_cleared():
        cleared = api.list_cleared_orders(runner_ids=[{"marketId": name, "selectionId": 2}]).orders
        assert [(order.selection_id, order.profit) for order in cleared] == [(2, 40)]

    eventually(check_cleared)
