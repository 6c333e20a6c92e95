"""A flumine strategy trades live for a minute while the leader of one of its markets crashes."""

import itertools
import logging
import threading
import time
from collections import Counter, defaultdict
from contextlib import contextmanager

import pytest
import requests
from betfair_parser.spec.streaming import stream_decode
from betfairlightweight import StreamListener
from flumine import BaseStrategy, Flumine
from flumine.clients import BetfairClient
from flumine.events.events import TerminationEvent
from flumine.order.order import OrderStatus
from flumine.order.ordertype import LimitOrder
from flumine.order.trade import Trade
from flumine.streams.betfairmarketstream import BetfairMarketStream

from betfair import check_book, check_orders, check_schema, eventually

PHASE_S = 20
STRATEGY = "cycle"
# The node that serves flumine and the test.
GATEWAY = 1


class Cycle(BaseStrategy):
    """In each market, backs at 5.00, moves the order to 3.50, and cancels what is left after a match."""

    def __init__(self, markets):
        stream = BetfairMarketStream(market_filter={"marketIds": [f"1.{m}" for m in markets]}, streaming_timeout=0.2)
        super().__init__(stream=stream, max_selection_exposure=None, max_live_trade_count=1_000)
        self.is_trading = True
        self.cycles = Counter()

    def check_market_book(self, market, market_book):
        return self.is_trading and market_book.status == "OPEN"

    def process_market_book(self, market, market_book):
        live = [order for order in market.blotter if not order.complete]
        if not live:
            order = Trade(market.market_id, 1, 0, self).create_order("BACK", LimitOrder(5.0, 4.0))
            market.place_order(order, customer_strategy_ref=STRATEGY)
        for order in [order for order in live if order.status == OrderStatus.EXECUTABLE]:
            if order.order_type.price == 5:
                market.replace_order(order, 3.5)
            elif order.size_matched and order.size_remaining:
                market.cancel_order(order)
                self.cycles[market.market_id] += 1


@pytest.fixture
def traffic(monkeypatch):
    """Records all answers and stream messages. Flumine makes its own HTTP sessions and listeners."""
    seen, send, on_data = defaultdict(list), requests.Session.send, StreamListener.on_data

    def record(kind, item):
        seen[kind].append(item)
        return item

    monkeypatch.setattr(requests.Session, "send", lambda *given, **named: record("answers", send(*given, **named)))
    monkeypatch.setattr(StreamListener, "on_data", lambda self, line: on_data(self, record("lines", line)))
    return seen


@contextmanager
def running(client, strategy):
    framework = Flumine(client=BetfairClient(client))
    framework.add_strategy(strategy)
    thread = threading.Thread(target=framework.run, daemon=True)
    thread.start()
    try:
        yield framework
    finally:
        framework.handler_queue.put(TerminationEvent(framework))
        thread.join()


def market_in_each_cell(cluster):
    markets = {}
    while len(markets) < cluster.cells:
        market = cluster.new_market()
        markets[f"c{(market - 100_000_000) % 1024}"] = market
    return markets


@pytest.mark.filterwarnings("error::pytest.PytestUnhandledThreadExceptionWarning")
@pytest.mark.slow
def test_a_strategy_trades_through_the_loss_of_a_leader(cluster, betfair, traffic, caplog):
    markets, (layer, _) = market_in_each_cell(cluster), cluster.new_account()
    strategy = Cycle(markets.values())

    def trade():
        """Lays against the strategy for one phase, and until it has completed two more cycles in every market."""
        end, before = time.monotonic() + PHASE_S, strategy.cycles.copy()
        for market in itertools.cycle(markets.values()):
            cluster.bet(layer, market, "LAY", size=100)
            time.sleep(0.2)
            if time.monotonic() > end and all((strategy.cycles - before)[f"1.{m}"] >= 2 for m in markets.values()):
                return

    def other_leader():
        leaders = {cell["leader"] for cell in cluster.get("/v1/cluster")["cells"] if cell["cell"] in markets}
        assert leaders - {GATEWAY, None}
        return min(leaders - {GATEWAY, None})

    def check_views():
        for market in markets.values():
            seen = framework.markets.markets[f"1.{market}"]
            check_book(cluster, market, seen.market_book)
            orders = check_orders(cluster, market, STRATEGY, list(seen.blotter))
            assert all(order.complete == (orders[order.bet_id]["remaining"] == 0) for order in seen.blotter)

    with running(betfair.client(login=False), strategy) as framework:
        trade()
        with cluster.without(eventually(other_leader)):
            trade()
        trade()
        strategy.is_trading = False
        eventually(check_views)

    assert [record.getMessage() for record in caplog.records if record.levelno >= logging.ERROR] == []
    kinds = Counter(type(stream_decode(line)).__name__ for line in traffic["lines"])
    assert kinds["Connection"] == 2 and kinds["MCM"] and kinds["OCM"]
    requested = "".join(str(check_schema(answer).request.body) for answer in traffic["answers"])
    for operation in "placeOrders", "replaceOrders", "cancelOrders", "listMarketCatalogue", "getAccountFunds":
        assert operation in requested
