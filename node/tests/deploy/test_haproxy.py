"""docker/haproxy/haproxy.cfg in front of a cluster, and in front of mock nodes.

With STAKEHOLD_OLD_BIN, the rolling restart is an upgrade: that program founds the cluster, and each restart switches
one node to STAKEHOLD_BIN.
"""

import csv
import os
import socket
import ssl
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import httpx
import pytest
from httpx_sse import connect_sse

from bettor import Bettor, status, trusting
from local import DOCKER, HTTP_PORT, attempt, eventually, init, new_subnet

NODES = (1, 2, 3)
PUBLIC_PORT = 18443


class Proxy:
    """HAProxy with the shipped configuration, apart from its paths, addresses and user."""

    def __init__(self, cluster, host, processes, changes):
        self.host, self.url, self.tls = host, f"https://{host}:{PUBLIC_PORT}", trusting(cluster / "ca.pem")
        public = cluster / "public.pem"
        public.write_text((cluster / "n1/node.pem").read_text() + (cluster / "n1/node.key").read_text())
        changes = changes | {f"n{node}.example.org:8081": f"{host}:{HTTP_PORT + node - 1}" for node in NODES}
        changes |= {
            "    user haproxy\n    group haproxy\n": "",
            "maxconn 20000": "maxconn 400",
            "/run/haproxy/admin.sock mode 600": f"abns@stakehold-{host}",
            "bind :443": f"bind {host}:{PUBLIC_PORT}",
            "/etc/haproxy/public.pem": str(public),
            "/etc/haproxy/stakehold-ca.pem": str(cluster / "ca.pem"),
        }
        text = (DOCKER / "haproxy/haproxy.cfg").read_text()
        for old, new in changes.items():
            assert old in text
            text = text.replace(old, new)
        (cluster / "haproxy.cfg").write_text(text)
        self.process = processes.start("haproxy", "haproxy", "-dW", "-db", "-f", cluster / "haproxy.cfg")
        eventually(lambda: self.process.poll() is not None or status(f"{self.url}/readyz", self.tls) == 200)
        assert self.process.poll() is None, self.process.output()

    def admin(self, command):
        with socket.socket(socket.AF_UNIX) as admin:
            admin.connect(f"\0stakehold-{self.host}".ljust(108, "\0"))
            admin.sendall(f"{command}\n".encode())
            return admin.makefile().read()

    def server(self, node):
        return next(row for row in csv.DictReader(self.admin("show stat").splitlines()) if row["svname"] == f"n{node}")

    def client(self, source=None):
        transport = httpx.HTTPTransport(verify=self.tls, local_address=source)
        return httpx.Client(base_url=self.url, transport=transport, timeout=60)


def init_on_one_address(program, directory):
    host = f"{new_subnet()}.1"
    return host, init(program, directory, "--host", host, "--listen", host, "--tls")


def test_a_rolling_restart_fails_no_call(program, tmp_path, processes):
    old_program = os.environ.get("STAKEHOLD_OLD_BIN")
    directory = tmp_path / "cluster"
    host, cluster = init_on_one_address(old_program or program, directory)

    def start(node, program):
        config = directory / f"n{node}/node.toml"
        # An older program ignores the variable.
        variables = {"STAKEHOLD_DRAIN_DELAY_MS": "5000"}
        return processes.start(f"n{node}", program, "serve", "--config", config, env=variables)

    def wait_until_caught_up(node):
        health = [program, "health", "--caught-up", "--url", cluster["nodes"][node - 1]["http"], "--ca", cluster["ca"]]
        eventually(lambda: attempt(*health).returncode == 0)

    nodes = {node: start(node, old_program or program) for node in NODES}
    # An older program does not know `caught_up`.
    eventually(lambda: all(status(f"{n['http']}/readyz", trusting(cluster["ca"])) == 200 for n in cluster["nodes"]))
    proxy = Proxy(directory, host, processes, {})
    bettor, is_done = Bettor(proxy.url, cluster["operator_token"], proxy.tls), threading.Event()
    bettor.bet()

    def keep_betting():
        while not is_done.wait(0.05):
            bettor.bet_without_retry()

    with ThreadPoolExecutor() as pool:
        clients = [pool.submit(keep_betting) for _ in range(3)]

        def wait_for_calls(node):
            calls = int(proxy.server(node)["hrsp_2xx"]) + 10
            eventually(lambda: any(c.done() for c in clients) or int(proxy.server(node)["hrsp_2xx"]) >= calls)

        try:
            for node in NODES:
                wait_for_calls(node)
                if old_program:
                    # A program without drain_delay_ms closes its port before a check can fail.
                    proxy.admin(f"set server nodes/n{node} state maint")
                assert nodes[node].stop() == 0
                nodes[node] = start(node, program)
                wait_until_caught_up(node)
                if old_program:
                    proxy.admin(f"set server nodes/n{node} state ready")
                wait_for_calls(node)
            eventually(lambda: bettor.call("GET", "/v1/cluster/nodes")["version"] > 0)
            wait_for_calls(1)
        finally:
            is_done.set()
        for client in clients:
            client.result()

    # Each node was out before it closed its port, so no connection was refused.
    assert [proxy.server(node)["wredis"] for node in NODES] == ["0"] * 3
    bettor.check()
    with connect_sse(bettor.http, "GET", "/v1/events?types=order") as source:
        bettor.bet()
        assert any(event.event == "order" for event in source.iter_sse())
    print(f"{len(bettor.orders)} bets")


class MockNode(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        if self.path != "/readyz":
            self.server.paths.append(self.path)
        beats = 8 if self.path.startswith("/v1/events") else 0
        self.send_response(200)
        self.send_header("Alt-Svc", 'h3=":9081"')
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        for _ in range(beats):
            self.wfile.write(b"c\r\n: heartbeat\n\r\n")
            time.sleep(2)
        self.wfile.write(b"0\r\n\r\n")

    def do_POST(self):
        """Takes the request, and crashes before it answers."""
        self.server.paths.append(self.path)
        self.close_connection = True

    def log_message(self, *_):
        pass


@pytest.fixture
def mocked(program, tmp_path, processes):
    """Starts the proxy in front of mock nodes. Returns it, and the list of the paths that reach them."""
    directory, paths = tmp_path / "cluster", []
    host, _ = init_on_one_address(program, directory)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(directory / "n1/node.pem", directory / "n1/node.key")
    with ExitStack() as stack:
        for node in NODES:
            server = stack.enter_context(ThreadingHTTPServer((host, HTTP_PORT + node - 1), MockNode))
            server.socket, server.paths = tls.wrap_socket(server.socket, server_side=True), paths
            # A health check resets its connection.
            server.handle_error = lambda *_: None
            threading.Thread(target=server.serve_forever, daemon=True).start()
            stack.callback(server.shutdown)
        yield lambda changes=None: (Proxy(directory, host, processes, changes or {}), paths)


def test_internal_routes_do_not_reach_a_node(mocked):
    proxy, paths = mocked()
    internal = ["/metrics", "/metrics?x=1", "/%6detrics", "/metrics/", "/v1/founding/prepare", "/v1//founding/commit"]
    with proxy.client() as client:
        for path in [*internal, "/v1/cluster/backup/pull"]:
            assert (client.get(path).status_code, client.post(path).status_code) == (403, 403), path
        assert "alt-svc" not in client.get("/v1/cluster/backup").raise_for_status().headers
    assert paths == ["/v1/cluster/backup"]


def test_a_request_that_was_sent_is_not_retried(mocked):
    proxy, paths = mocked()
    with proxy.client() as client:
        assert client.post("/v1/markets/1/orders").status_code == 502
    assert paths == ["/v1/markets/1/orders"]


def test_a_stream_outlasts_the_timeouts_and_its_ticket_is_not_logged(mocked):
    proxy, _ = mocked({"timeout client 100s": "timeout client 10s", "timeout server 100s": "timeout server 10s"})
    with proxy.client() as client:
        assert client.get("/v1/events?ticket=hidden").text.count("heartbeat") == 8
    eventually(lambda: "/v1/events" in proxy.process.output())
    assert "hidden" not in proxy.process.output()


def test_requests_and_connections_are_limited_per_address(mocked):
    limits = {"http_req_rate(10s)": "http_req_rate(1h)", "rate gt 20000": "rate gt 5", "cur gt 200": "cur gt 2"}
    proxy, _ = mocked(limits)
    with proxy.client("127.0.0.2") as client:
        responses = [client.get("/v1/markets") for _ in range(6)]
    assert [response.status_code for response in responses] == [200] * 5 + [429]
    assert responses[-1].json()["error"]["code"] == "TOO_MANY_REQUESTS"
    with proxy.client("127.0.0.3") as first, proxy.client("127.0.0.3") as second, proxy.client("127.0.0.3") as third:
        assert first.get("/v1/markets").is_success and second.get("/v1/markets").is_success
        with pytest.raises(httpx.TransportError):
            third.get("/v1/markets")
