"""A `stakehold dev` cluster for tests with independent clients. STAKEHOLD_BIN names the program."""

import itertools
import json
import os
import signal
import socket
import subprocess
import time
import uuid
from contextlib import ExitStack, contextmanager
from pathlib import Path

import httpx
import pytest
from httpx_sse import connect_sse

from betfair import Betfair, eventually

TIMEOUT_S = 300


class Cluster:
    cells = 4

    def __init__(self, program, data, info):
        self.program = program
        self.data = data
        self.info = info
        self.urls = [node["http"] for node in info["nodes"]]
        self.http = httpx.Client(base_url=info["http"], headers=self.authorization(), timeout=30)
        self.ids = itertools.count(7_000_000)

    def authorization(self, token=None):
        return {"Authorization": f"Bearer {token or self.info['operator_token']}"}

    def post(self, path, **body):
        """Sends an idempotent request as the operator, and retries it during an election."""
        for _ in range(50):
            response = self.http.post(path, json=body)
            if response.status_code not in (503, 504):
                break
            time.sleep(0.2)
        assert response.is_success, response.text
        return response.json()

    def get(self, path):
        response = self.http.get(path)
        assert response.is_success, response.text
        return response.json()

    @contextmanager
    def without(self, node):
        """Stops the node with this id as in a crash, and starts it again afterwards."""
        try:
            self.post(f"/v1/dev/nodes/{node}/stop")
            yield
        finally:
            self.post(f"/v1/dev/nodes/{node}/start")
            eventually(self.check_ready)

    def check_ready(self):
        assert all(self.http.get(f"{url}/readyz").is_success for url in self.urls)

    def new_account(self):
        """The id and token of an account with 1,000,000.00."""
        account = next(self.ids)
        token = self.post("/v1/accounts", account=account, name=f"interop {account}")["token"]
        self.post(f"/v1/accounts/{account}/deposit", amount=100_000_000, reference="funds")
        return account, token

    def new_market(self, **fields):
        """The id of an open market, by default with runners 1 and 2."""
        event, runners = next(self.ids), [{"id": 1, "name": "Home"}, {"id": 2, "name": "Away"}]
        fields = {"event": event, "name": "Winner", "runners": runners, "reference": f"m{event}"} | fields
        market = self.post("/v1/markets", **fields)["market"]
        self.post(f"/v1/markets/{market}/open")
        return market

    def bet(self, account, market, side, size=1000):
        """Places an order on runner 1 at 3.50, and returns its id."""
        order = {"account": account, "runner": 1, "side": side, "price": 350, "size": size}
        return self.post(f"/v1/markets/{market}/orders", reference=uuid.uuid4().hex, **order)["orders"][0]["order"]

    @contextmanager
    def follow(self, path, token=None, node=0, last_id=None):
        """Server-sent events, read with the default settings of httpx and httpx-sse."""
        headers = self.authorization(token) | ({"Last-Event-ID": last_id} if last_id else {})
        with httpx.Client() as client, connect_sse(client, "GET", self.urls[node] + path, headers=headers) as source:
            assert source.response.status_code == 200, source.response.read()
            yield source.iter_sse()

    def log(self, node):
        """What the `serve` process with this index has logged."""
        return (self.data / f"n{node + 1}.log").read_text()

    def command(self, *words):
        """The command line of a subcommand that acts on this cluster."""
        return [self.program, *words, "--data", self.data]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    program = Path(os.environ["STAKEHOLD_BIN"]).resolve()
    directory = tmp_path_factory.mktemp("cluster")
    data, info = directory / "data", directory / "info.json"
    command = [program, "dev", "--data", data, "--info", info, "--cells", str(Cluster.cells)]
    with pytest.MonkeyPatch.context() as patch:
        # The shell may name another cluster, or a proxy.
        for name in [name for name in os.environ if name.startswith("STAKEHOLD_")]:
            patch.delenv(name)
        patch.setenv("no_proxy", "127.0.0.1")
        with subprocess.Popen([*command, "--http-port", "0", "--quic-port", "0"], stdout=subprocess.DEVNULL) as dev:
            try:
                deadline = time.monotonic() + TIMEOUT_S
                while not info.exists():
                    assert dev.poll() is None and time.monotonic() < deadline, "`stakehold dev` did not start"
                    time.sleep(0.1)
                running = Cluster(program, data, json.loads(info.read_text()))
                with running.http:
                    yield running
            finally:
                dev.kill()


def free_ports(count):
    """The first of `count` consecutive ports that are free for TCP and UDP, below the ephemeral range."""
    for first in range(21_000 + os.getpid() % 100 * 20, 25_000, count):
        with ExitStack() as sockets:
            try:
                for port, kind in itertools.product(range(first, first + count), (socket.SOCK_STREAM, socket.SOCK_DGRAM)):
                    sockets.enter_context(socket.socket(type=kind)).bind(("127.0.0.1", port))
            except OSError:
                continue
            return first
    pytest.fail("no ports are free")


@pytest.fixture(scope="session")
def serve_cluster(tmp_path_factory):
    """Starts one `serve` process for each list of flags. `init_flags` are added to those of `init`."""
    program = Path(os.environ["STAKEHOLD_BIN"]).resolve()

    @contextmanager
    def start(flags, init_flags=(), env=()):
        directory, port = tmp_path_factory.mktemp("serve") / "cluster", str(free_ports(len(flags)))
        init = [program, "init", "--json", "--dir", directory, "--nodes", str(len(flags)), "--cells", str(Cluster.cells)]
        init += init_flags
        made = json.loads(subprocess.check_output([*init, "--http-port", port, "--quic-port", port], env={}))
        urls = [f"http://127.0.0.1:{int(port) + at}" for at in range(len(flags))]
        info = {"operator_token": made["operator_token"], "http": urls[0], "nodes": [{"http": url} for url in urls]}
        with ExitStack() as stack:
            stack.enter_context(pytest.MonkeyPatch.context()).setenv("no_proxy", "127.0.0.1")
            for node, more in enumerate(flags, 1):
                serve = [program, "serve", "--config", directory / f"n{node}/node.toml", "--log-format", "json", *more]
                log = stack.enter_context((directory / f"n{node}.log").open("w"))
                stack.callback(stack.enter_context(subprocess.Popen(serve, stderr=log, env=dict(env))).kill)
            running = Cluster(program, directory, info)
            stack.enter_context(running.http)

            def check_ready():
                try:
                    running.check_ready()
                except httpx.TransportError as error:
                    raise AssertionError(running.log(0)) from error

            eventually(check_ready)
            yield running

    return start


@pytest.fixture
def betfair(cluster, monkeypatch):
    with Betfair(cluster.info["exchange_api"], monkeypatch) as clients:
        yield clients


@pytest.fixture(autouse=True)
def watchdog():
    """Heartbeats keep a stream open, so a test that misses an event would wait for ever."""
    signal.signal(signal.SIGALRM, lambda *_: pytest.fail(f"the test did not end within {TIMEOUT_S} s"))
    signal.alarm(TIMEOUT_S)
    yield
    signal.alarm(0)
