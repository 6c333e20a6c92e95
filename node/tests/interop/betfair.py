"""Points Betfair's clients at the test cluster, and checks what it answers against betfair_parser's strict schemas."""

import json
import socket
import ssl
import time
from contextlib import ExitStack

import requests
from betfair_parser.spec import accounts, betting, heartbeat, identity
from betfair_parser.spec.common import decode
from betfair_parser.spec.streaming import stream_decode
from betfairlightweight import APIClient, filters
from betfairlightweight.streaming.betfairstream import BetfairStream

SERVICES = {"SportsAPING": betting, "AccountAPING": accounts, "HeartbeatAPING": heartbeat}
IDENTITY = {
    "/api/login": identity.Login,
    "/api/certlogin": identity.CertLogin,
    "/api/keepAlive": identity.KeepAlive,
    "/api/logout": identity.Logout,
}


def check_schema(response, **_):
    """Raises if the answer to an identity or JSON-RPC request has an unknown, missing or mistyped field."""
    request = response.request
    operation = IDENTITY.get(request.path_url)
    if "/json-rpc/" in request.path_url:
        service, _, name = json.loads(request.body)["method"].split("/")
        operation = getattr(SERVICES[service], name[0].upper() + name[1:], None)
    if operation:
        decode(response.content, type=operation.return_type)
    return response


def eventually(check, seconds=60):
    """Repeats `check` until its assertions hold, and returns its result."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return check()
        except AssertionError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.1)


def place(client, market, side, price, size, runner=1, **options):
    """Places a limit order in the market with this `/v1` id, and returns its bet id."""
    order = filters.limit_order(price=price, size=size, persistence_type="LAPSE")
    instruction = filters.place_instruction("LIMIT", runner, side, limit_order=order)
    report = client.betting.place_orders(f"1.{market}", [instruction], lightweight=True, **options)
    assert report["status"] == "SUCCESS", report
    return report["instructionReports"][0]["betId"]


def levels(rungs):
    """Pairs of price and size. Importing flumine makes betfairlightweight return dictionaries instead of objects."""
    return [(rung["price"], rung["size"]) if isinstance(rung, dict) else (rung.price, rung.size) for rung in rungs]


def check_book(cluster, market, cached):
    """Asserts that a client's market book equals `/v1`'s."""

    def ladder(rungs):
        return [[round(price * 100), round(size * 100)] for price, size in levels(rungs)]

    book, traded = (cluster.get(f"/v1/markets/{market}/{part}") for part in ("book", "traded"))
    assert (cached.status, cached.inplay) == (book["status"], book["in_play"])
    for runner, offers, trades in zip(cached.runners, book["runners"], traded["runners"], strict=True):
        assert ladder(runner.ex.available_to_back) == offers["to_back"]
        assert ladder(runner.ex.available_to_lay) == offers["to_lay"]
        assert ladder(runner.ex.traded_volume) == trades["traded"]
        assert runner.total_matched == trades["matched"] / 100
        assert runner.last_price_traded == (trades["last_price"] and trades["last_price"] / 100)


def check_orders(cluster, market, strategy, cached):
    """Asserts that a client's orders equal `/v1`'s with this strategy reference, and returns those."""
    page = cluster.get(f"/v1/markets/{market}/orders?limit=1000")
    orders = {str(order["order"]): order for order in page["orders"] if order.get("strategy_ref") == strategy}
    assert "next" not in page and {order.bet_id for order in cached} == set(orders)
    for seen in cached:
        order = orders[seen.bet_id]
        assert (seen.selection_id, seen.side) == (order["runner"], order["side"])
        assert abs(seen.average_price_matched - order["matched_value"] / max(order["matched"], 1) / 100) < 1e-6
        for size in "matched", "remaining", "cancelled", "lapsed", "voided":
            assert getattr(seen, f"size_{size}") == order[size] / 100, (size, order)
    return orders


class Betfair(ExitStack):
    """Makes clients and closes them. `user` and `node` index the lists of dev's info file."""

    def __init__(self, info, patch):
        super().__init__()
        self.info = info
        patch.setenv("REQUESTS_CA_BUNDLE", info["ca"])
        patch.setenv("no_proxy", "*")
        # Never restored, because a client's thread can outlive its test and reconnect.
        BetfairStream.HOSTS[None] = loopback(info["host"])
        self.stream_from(0)
        # The clients default to Betfair's own host names. Neither a look-up nor a connection may leave the machine.
        resolve, connect = socket.getaddrinfo, socket.socket.connect
        patch.setattr(socket, "getaddrinfo", lambda host, *rest, **named: resolve(loopback(host), *rest, **named))
        patch.setattr(socket.socket, "connect", lambda self, to: connect(self, (loopback(to[0]), *to[1:])))

    def url(self, node=0):
        return f"https://{self.info['host']}:{self.info['nodes'][node]['port']}"

    def stream_from(self, node):
        """Chooses the node for betfairlightweight's next streams."""
        BetfairStream._BetfairStream__port = self.info["nodes"][node]["stream_port"]

    def client(self, user=0, node=0, login=True, **overrides):
        """A betfairlightweight client. `overrides` replace `username`, `password`, `app_key` or `cert_files`."""
        known = self.info["users"][user]
        session = self.enter_context(requests.Session())
        session.hooks["response"].append(check_schema)
        credentials = {"username": known["user"], "password": known["password"], "app_key": known["app_key"]}
        client = APIClient(session=session, **credentials | {"cert_files": (known["cert"], known["key"])} | overrides)
        client.identity_uri = client.identity_cert_uri = self.url(node) + "/api/"
        client.api_uri = self.url(node) + "/exchange/"
        client.navigation_uri = client.api_uri + "betting/rest/v1/en/navigation/menu.json"
        if login:
            client.login_interactive()
        return client

    def connect(self, client=None, node=0):
        """A bare connection to the stream, authenticated if a client is given."""
        host, port = self.info["host"], self.info["nodes"][node]["stream_port"]
        tls = ssl.create_default_context(cafile=self.info["ca"])
        connection = Connection(tls.wrap_socket(socket.create_connection((host, port), 60), server_hostname=host))
        self.callback(connection.close)
        assert connection.read()["op"] == "connection"
        if client:
            status = connection.ask("authentication", appKey=client.app_key, session=client.session_token)
            assert status["statusCode"] == "SUCCESS", status
        return connection


def loopback(host):
    assert host in ("127.0.0.1", "::1", "localhost"), f"a client tried to reach {host}"
    return host


class Connection:
    def __init__(self, tls):
        self.socket, self.lines = tls, tls.makefile("rb")

    def read(self):
        """The next message, or None at the end."""
        line = self.lines.readline()
        if not line:
            return None
        stream_decode(line)
        return json.loads(line)

    def until(self, is_wanted):
        return next(filter(is_wanted, iter(self.read, None)))

    def status(self):
        return self.until(lambda message: message["op"] == "status")

    def ask(self, op, **fields):
        self.socket.sendall(json.dumps({"op": op, "id": 1, **fields}).encode() + b"\r\n")
        return self.status()

    def close(self):
        self.lines.close()
        self.socket.close()
