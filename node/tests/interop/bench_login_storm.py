"""Measures what logins cost a `dev` cluster. Run it by hand: `STAKEHOLD_BIN=... python bench_login_storm.py`.

It prints the meta cell's applied index before and after many successful logins. It then runs `stakehold bench` in
pairs, with and without a storm of wrong logins, and prints the median ratio of the two rates.
"""

import argparse
import asyncio
import ipaddress
import itertools
import json
import os
import resource
import signal
import statistics
import subprocess
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

PASSWORD = "correct horse battery"
FIRST_ACCOUNT = 7_000_000
# Named only in X-Forwarded-For. Each address fails so rarely that its budget lets the login through to the hasher.
CLIENTS = ipaddress.IPv4Network("198.18.0.0/15")
# A login can wait for 10 s in a node's queue, and holds a connection meanwhile. Further ones are counted as unsent.
IN_FLIGHT_MAX = 6_000
START_TIMEOUT_S = 300


class Node:
    """A minimal HTTP/1.1 client with a pool of connections, so that the storm takes little CPU from the cluster."""

    def __init__(self, url: str) -> None:
        self.address = urlsplit(url)
        self.idle: list[tuple[asyncio.StreamReader, asyncio.StreamWriter]] = []

    async def send(self, method: str, path: str, header: str, body: object = None) -> tuple[int, bytes]:
        address, content = self.address, b"" if body is None else json.dumps(body).encode()
        reader, writer = self.idle.pop() if self.idle else await asyncio.open_connection(address.hostname, address.port)
        head = [f"{method} {path} HTTP/1.1", f"Host: {address.netloc}", header, f"Content-Length: {len(content)}"]
        try:
            writer.write("\r\n".join([*head, "", ""]).encode() + content)
            lines = (await reader.readuntil(b"\r\n\r\n")).lower()
            answer = await reader.readexactly(int(lines.split(b"content-length:")[1].split()[0]))
        except BaseException:
            writer.close()
            raise
        self.idle.append((reader, writer))
        return int(lines.split()[1]), answer

    def close(self) -> None:
        while self.idle:
            self.idle.pop()[1].close()


class Cluster:
    def __init__(self, program: Path, data: Path, info: dict[str, Any]) -> None:
        self.program, self.data, self.token = program, data, info["operator_token"]
        self.nodes = [Node(node["http"]) for node in info["nodes"]]
        self.users: list[str] = []
        self.logins = itertools.count()

    async def operate(self, method: str, path: str, body: object = None) -> Any:
        """Sends a request as the operator, and retries it during an election."""
        for _ in range(50):
            status, answer = await self.nodes[0].send(method, path, f"Authorization: Bearer {self.token}", body)
            if status not in (503, 504):
                break
            await asyncio.sleep(0.2)
        if status >= 300:
            raise SystemExit(f"{method} {path}: {answer.decode()}")
        return json.loads(answer)

    async def add_users(self, count: int) -> None:
        for account in range(FIRST_ACCOUNT, FIRST_ACCOUNT + count):
            user = f"user-{account}"
            await self.operate("POST", "/v1/accounts", {"account": account, "name": user})
            await self.operate("PUT", f"/v1/accounts/{account}/login", {"user": user, "password": PASSWORD})
            self.users.append(user)

    async def log_in(self, user: str, password: str) -> int:
        """Each login comes from another address, and goes to the next node."""
        number = next(self.logins)
        header = f"X-Forwarded-For: {CLIENTS[number % CLIENTS.num_addresses]}"
        node = self.nodes[number % len(self.nodes)]
        status, _ = await node.send("POST", "/v1/login", header, {"user": user, "password": password})
        return status

    async def meta_index(self) -> int:
        (meta,) = (cell for cell in (await self.operate("GET", "/v1/cluster"))["cells"] if cell["cell"] == "meta")
        return max(int(replica["applied"]) for replica in meta["replicas"])

    async def bench(self, seconds: float) -> float:
        """Bets per second."""
        load = ["--wallets", "200", "--markets", "20", "--duration", milliseconds(seconds)]
        command = ["bench", "--json", "--data", str(self.data), *load, "--warm-up", milliseconds(seconds / 4)]
        bench = await asyncio.create_subprocess_exec(self.program, *command, stdout=subprocess.PIPE, env={})
        try:
            report, _ = await bench.communicate()
        finally:
            if bench.returncode is None:
                bench.kill()
        if bench.returncode:
            raise SystemExit(f"`stakehold bench` failed: {report.decode()}")
        return float(json.loads(report)["bets_per_second"])

    def disconnect(self) -> None:
        """The nodes would close idle connections before the next phase uses them."""
        for node in self.nodes:
            node.close()


def milliseconds(seconds: float) -> str:
    return f"{round(seconds * 1000)}ms"


@contextmanager
def dev_cluster(program: Path) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory() as directory:
        data, info = Path(directory, "data"), Path(directory, "info.json")
        command = [str(program), "dev", f"--data={data}", f"--info={info}", "--http-port=0", "--quic-port=0"]
        environment = {"STAKEHOLD_TRUSTED_PROXIES": "127.0.0.1"}
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, env=environment) as dev:
            try:
                deadline = time.monotonic() + START_TIMEOUT_S
                while not info.exists():
                    if dev.poll() is not None or time.monotonic() > deadline:
                        raise SystemExit("`stakehold dev` did not start")
                    time.sleep(0.1)
                yield Cluster(program, data, json.loads(info.read_text()))
            finally:
                dev.kill()


async def count_meta_entries(cluster: Cluster, logins: int) -> None:
    users = itertools.islice(itertools.cycle(cluster.users), logins)
    statuses: Counter[int] = Counter()

    async def work() -> None:
        for user in users:
            status = await cluster.log_in(user, PASSWORD)
            statuses[status] += 1

    before, start = await cluster.meta_index(), time.monotonic()
    await asyncio.gather(*(work() for _ in cluster.nodes))
    seconds, after = time.monotonic() - start, await cluster.meta_index()
    print(f"{logins} logins in {seconds:.1f} s, by status: {dict(statuses)}", flush=True)
    # The nodes also write to the meta cell by themselves.
    cluster.disconnect()
    await asyncio.sleep(seconds)
    idle = await cluster.meta_index()
    cluster.disconnect()
    print(f"the meta cell's applied index: {before} before, {after} after, {idle} after as long without logins")


async def storm(cluster: Cluster, rate: int, stop: asyncio.Event) -> str:
    """Sends wrong logins in an open loop, half of them for unknown names. Returns a summary."""
    outcomes: Counter[str] = Counter()
    in_flight: set[asyncio.Task[None]] = set()

    async def fail(number: int) -> None:
        user = cluster.users[number // 2 % len(cluster.users)] if number % 2 else f"nobody-{number}"
        try:
            outcome = str(await cluster.log_in(user, "not the password"))
        except (OSError, EOFError):
            outcome = "disconnected"
        outcomes[outcome] += 1

    start, due = time.monotonic(), 0
    while not stop.is_set():
        await asyncio.sleep(0.01)
        first, due = due, int((time.monotonic() - start) * rate)
        for number in range(first, due):
            if len(in_flight) >= IN_FLIGHT_MAX:
                outcomes["unsent"] += 1
                continue
            task = asyncio.create_task(fail(number))
            in_flight.add(task)
            task.add_done_callback(in_flight.discard)
    seconds = time.monotonic() - start
    await asyncio.gather(*in_flight)
    cluster.disconnect()
    return ", ".join(f"{outcome}: {count / seconds:.0f}/s" for outcome, count in sorted(outcomes.items()))


async def compare(cluster: Cluster, pairs: int, seconds: float, rate: int) -> None:
    ratios = []
    for pair in range(1, pairs + 1):
        rates = {}
        # The order alternates, because the cluster's state grows with each run.
        for has_storm in (False, True) if pair % 2 else (True, False):
            stop = asyncio.Event()
            logins = asyncio.create_task(storm(cluster, rate, stop)) if has_storm else None
            rates[has_storm] = await cluster.bench(seconds)
            stop.set()
            load = f"wrong logins ({await logins})" if logins else "no logins"
            print(f"pair {pair}: {rates[has_storm]:.0f} bets/s with {load}", flush=True)
        ratios.append(rates[True] / rates[False])
    print(f"ratios: {', '.join(f'{ratio:.2f}' for ratio in ratios)}; median {statistics.median(ratios):.2f}")


async def measure(cluster: Cluster, options: argparse.Namespace) -> None:
    await cluster.add_users(options.users)
    await count_meta_entries(cluster, options.logins)
    await compare(cluster, options.pairs, options.duration, options.rate)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--duration", type=float, default=20, help="seconds of each measurement")
    parser.add_argument("--pairs", type=int, default=3, help="pairs of measurements")
    parser.add_argument("--rate", type=int, default=500, help="wrong logins per second")
    parser.add_argument("--logins", type=int, default=1000, help="successful logins")
    parser.add_argument("--users", type=int, default=200, help="accounts that have a login")
    options = parser.parse_args()
    if min(vars(options).values()) <= 0:
        parser.error("every option must be above 0")
    if "STAKEHOLD_BIN" not in os.environ:
        parser.error("set STAKEHOLD_BIN to the path of the program")
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    # As Ctrl-C does, this stops the cluster too.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with dev_cluster(Path(os.environ["STAKEHOLD_BIN"]).resolve()) as cluster:
        asyncio.run(measure(cluster, options))


if __name__ == "__main__":
    main()
