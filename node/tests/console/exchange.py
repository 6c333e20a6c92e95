"""Clusters for the browser tests, and the API's view of them. STAKEHOLD_BIN names the program."""

import itertools
import json
import os
import random
import socket
import subprocess
import time
import uuid
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import httpx
import pyotp

PATIENCE_S = 60
PASSWORD = "correct horse battery"


def program(*words, token=None, **options):
    """Starts the program without the shell's settings, which may name another cluster."""
    env = {name: value for name, value in os.environ.items() if not name.startswith("STAKEHOLD_")}
    env |= {"STAKEHOLD_TOKEN": token} if token else {}
    return subprocess.Popen([Path(os.environ["STAKEHOLD_BIN"]).resolve(), *map(str, words)], env=env, **options)


def wait_for(condition):
    deadline = time.monotonic() + PATIENCE_S
    while not (value := condition()):
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.1)
    return value


def money(minor, signed=False):
    """An amount as the console shows it."""
    sign = "\N{MINUS SIGN}" if minor < 0 else "+" if signed and minor else ""
    return f"{sign}{abs(minor) // 100:,}.{abs(minor) % 100:02}"


@dataclass
class Account:
    id: int
    token: str


class Exchange:
    """Calls the API as the operator, at any node that answers. `urls` maps node numbers to addresses."""

    def __init__(self, urls, token):
        self.urls, self.token = urls, token
        self.http = httpx.Client(headers={"Authorization": f"Bearer {token}"}, timeout=30, trust_env=False)
        self.ids = itertools.count(7_000_000)

    def call(self, method, path, **options):
        urls = itertools.cycle(self.urls.values())

        def attempt():
            try:
                response = self.http.request(method, f"{next(urls)}/v1{path}", **options)
            except httpx.TransportError:
                return None
            return None if response.status_code in (503, 504) else response

        response = wait_for(attempt)
        assert response.is_success, response.text
        return response.json() if response.content else None

    def get(self, path, **query):
        return self.call("GET", path, params=query)

    def post(self, path, **body):
        return self.call("POST", path, json=body)

    def new_account(self, name="Bettor", funds=100_000):
        number = next(self.ids)
        token = self.post("/accounts", account=number, name=name)["token"]
        self.post(f"/accounts/{number}/deposit", amount=funds, reference="funds")
        return Account(number, token)

    def new_login(self):
        """A new account, and the user name under which it has `PASSWORD`."""
        account = self.new_account()
        user = f"user-{account.id}"
        self.call("PUT", f"/accounts/{account.id}/login", json={"user": user, "password": PASSWORD})
        return account, user

    def log_in(self, user):
        """The API as a new session sees it."""
        return Exchange(self.urls, self.post("/login", user=user, password=PASSWORD)["token"])

    def new_staff(self, user, *roles, name=None):
        """The session of a new member of staff who has a second factor."""
        code = self.post("/staff", user=user, name=name, roles=roles)["code"]
        self.post("/login/reset", code=code, password=PASSWORD)
        session = self.log_in(user)
        secret = session.post("/staff/me/factors", kind="TOTP")["secret"]
        session.post("/staff/me/factors/confirm", code=pyotp.TOTP(secret).now())
        return session

    def set_policy(self, **fields):
        # Writing `rest_s` back would make it bind instant withdrawals too.
        self.call("PUT", "/policy", json=self.get("/policy") | {"rest_s": None} | fields)

    def accepts(self, token):
        """Whether the first node, which serves the pages, knows the token."""
        status = self.http.get(f"{self.urls[1]}/v1/me", headers={"Authorization": f"Bearer {token}"}).status_code
        assert status in (200, 401)
        return status == 200

    def new_market(self, runners=("Home", "Away"), **fields):
        """The id of an open market whose runners are numbered from 1."""
        event = next(self.ids)
        body = {"event": event, "event_name": f"Match {event}", "name": "Winner", "reference": f"m{event}"} | fields
        market = self.post("/markets", runners=[{"name": name} for name in runners], **body)["market"]
        self.post(f"/markets/{market}/open")
        return market

    def new_match(self, home="Ash", away="Elm"):
        """The event of an open match, and its markets: the match odds, and over/under 1.5 goals."""
        event, rules = next(self.ids), [{"rule": "MATCH_ODDS"}, {"rule": "OVER_UNDER", "lines": [1.5]}]
        fixture = {"home": home, "away": away, "start": "2099-06-01T12:00Z", "markets": rules}
        self.call("PUT", f"/matches/{event}", json=fixture)
        return event, [market["market"] for market in self.post(f"/matches/{event}/open")["markets"]]

    def bet(self, account, market, side, price, size, runner=1):
        order = {"account": account.id, "runner": runner, "side": side, "price": price, "size": size}
        return self.post(f"/markets/{market}/orders", reference=uuid.uuid4().hex, **order)["orders"][0]

    def new_case(self, account, **fields):
        """The id of a case that holds the account's withdrawals."""
        finding = {"rule": "dumping", "at": int(time.time() * 1000), "summary": "Money was dumped.", "hold": True}
        return self.post("/cases", account=account.id, **finding | fields)["case"]

    def orders(self, account, market):
        return self.get(f"/markets/{market}/orders", account=account.id)["orders"]


class Cluster(Exchange):
    """Three `serve` processes, by default with one cell for all markets and wallets."""

    def __init__(self, directory, cells=1):
        port = free_ports(3)
        flags = ["--dir", directory, "--cells", cells, "--http-port", port, "--quic-port", port, "--json"]
        made = json.loads(program("init", *flags, stdout=subprocess.PIPE).communicate()[0])
        super().__init__({node: f"http://127.0.0.1:{port + node - 1}" for node in (1, 2, 3)}, made["operator_token"])
        self.directory = directory
        self.processes, self.flags = {}, []

    def start_all(self):
        for node in self.urls.keys() - self.processes.keys():
            with open(self.directory / f"n{node}.log", "a") as log:
                config = self.directory / f"n{node}" / "node.toml"
                self.processes[node] = program("serve", "--config", config, *self.flags, stdout=log, stderr=log)
        wait_for(lambda: all(node["reachable"] for node in self.get("/cluster")["nodes"]))
        self.get("/markets", limit=1)

    def kill(self, node):
        with self.processes.pop(node) as process:
            process.kill()

    def cell(self):
        """The status of the markets' cell, once it has a leader."""
        return wait_for(lambda: [c for c in self.get("/cluster")["cells"] if c["cell"] != "meta" and c["leader"]])[0]

    def wait_for_steady_leader(self):
        """A cell moves to its preferred node a few seconds after that node has started."""
        term = None
        while term != (term := self.cell()["term"]):
            time.sleep(5)


def free_ports(count):
    """The first of consecutive ports below the ephemeral range, so that a restarted node finds its own free."""

    def attempt():
        first = random.randrange(18_000, 21_000)
        try:
            for port, kind in itertools.product(range(first, first + count), (socket.SOCK_STREAM, socket.SOCK_DGRAM)):
                with socket.socket(type=kind) as probe:
                    probe.bind(("127.0.0.1", port))
        except OSError:
            return None
        return first

    return wait_for(attempt)


@contextmanager
def run_dev(directory):
    """`stakehold dev` with its demo. The result also has `accounts`, and the path of the `banner`."""
    info, banner = directory / "info.json", directory / "banner"
    flags = ["--data", directory / "data", "--info", info, "--http-port", 0, "--quic-port", 0]
    with banner.open("w") as output, program("dev", *flags, stdout=output) as process:
        try:
            wait_for(info.exists)
            facts = json.loads(info.read_text())
            dev = Exchange({node["id"]: node["http"] for node in facts["nodes"]}, facts["operator_token"])
            dev.accounts = [Account(account["id"], account["token"]) for account in facts["accounts"]]
            dev.banner = banner
            yield dev
        finally:
            process.kill()
