#!/usr/bin/env python3
"""record.py PROGRAM NAME [--late-node]: stores what a release writes as NAME.tar.gz, for `tests/process/released.rs`.

The same story is told twice. Snapshots are taken during the first telling, and the second is only in the log.
The archive holds the nodes' directories, a backup if the release can take one, and `expected.json` with calls
and the release's answers. Its keys and tokens belong to this throwaway cluster only, and its certificates end
after ten years.

With --late-node there are three nodes and no snapshots, and the third node starts after the first telling. A release
that serves in format 1 until all its nodes have met then leaves bets of that format in the log.
"""

import json
import subprocess
import sys
import tarfile
import tempfile
import time
import urllib.error
import urllib.request
from pathlib import Path

PORT = 24_700
PASSWORD = "correct horse battery"


class Cluster:
    def __init__(self, program, home, nodes):
        self.program, self.home, self.running, self.retries, self.reads = program, home, [], [], []
        ports = ["--http-port", str(PORT), "--quic-port", str(PORT + 10)]
        made = self.run("init", "--json", "--dir", home, "--nodes", str(nodes), "--cells", "2", *ports)
        self.token = json.loads(made)["operator_token"]

    def run(self, *arguments):
        return subprocess.run([self.program, *arguments], check=True, stdout=subprocess.PIPE, text=True).stdout

    def serve(self, node, snapshot_every):
        settings = {"snapshot-every-entries": snapshot_every, "snapshot-keep-entries": 10, "final-after-days": 0}
        flags = [f"--{name}={value}" for name, value in {**settings, "wal-segment-bytes": 1 << 20}.items()]
        config = self.home / f"n{node}/node.toml"
        self.running.append(subprocess.Popen([self.program, "serve", "--config", config, *flags, "--log-level=error"]))

    def kill(self):
        while self.running:
            process = self.running.pop()
            process.kill()
            process.wait()

    def ask(self, method, path, body=None, token=None):
        """Repeats the call until it has a verdict."""
        data = None if body is None else json.dumps(body).encode()
        headers = {"Authorization": f"Bearer {token or self.token}", "Content-Type": "application/json"}
        for _ in range(300):
            request = urllib.request.Request(f"http://127.0.0.1:{PORT}{path}", data, headers, method=method)
            try:
                with urllib.request.urlopen(request, timeout=20) as response:
                    return response.status, response.read().decode()
            except urllib.error.HTTPError as error:
                if error.code < 500:
                    return error.code, error.read().decode()
            except OSError:
                pass
            time.sleep(0.2)
        sys.exit(f"no verdict for {path}")

    def must(self, method, path, body=None, token=None):
        status, answer = self.ask(method, path, body, token)
        assert status < 300, (path, answer)
        return json.loads(answer or "null")

    def retried(self, path, body, token=None, status=200):
        """A call that a later release must answer in the same way."""
        got, answer = self.ask("POST", path, body, token)
        assert got // 100 == status // 100, (path, answer)
        answer = json.loads(answer)
        kept = {"error": {"code": answer["error"]["code"]}} if got >= 400 else answer
        self.retries.append({"path": path, "body": body, "token": token or self.token, "answer": kept})
        return answer

    def formats(self):
        lines = self.ask("GET", "/metrics")[1].splitlines()
        return {int(line.split()[-1]) for line in lines if line.startswith("stakehold_format{")}


def tell(cluster, first):
    """Two customers bet in two markets, of which one is settled and the other loses a runner."""
    accounts = backer, layer = first, first + 1
    tokens = {}
    for account in accounts:
        tokens[account] = cluster.must("POST", "/v1/accounts", {"account": account, "name": f"Zoë {account}"})["token"]
        cluster.retried(f"/v1/accounts/{account}/deposit", {"amount": 100_000, "reference": "opening"})

    markets = []
    for event in accounts:
        runners = [{"id": runner, "name": f"Runner {runner}"} for runner in (1, 2, 3)]
        definition = {"event": event, "name": "Winner", "runners": runners, "commission_bp": 500}
        market = cluster.must("POST", "/v1/markets", {**definition, "reference": f"market-{event}"})["market"]
        cluster.must("POST", f"/v1/markets/{market}/open", {})
        for account, side, size in ((layer, "LAY", 3_000), (backer, "BACK", 2_000)):
            order = {"runner": 1, "side": side, "price": 400, "size": size, "reference": "bet"}
            cluster.retried(f"/v1/markets/{market}/orders", order, tokens[account])
        markets.append(market)
        cluster.reads += [f"/v1/markets/{market}"]

    settled, still_open = markets
    cluster.must("POST", f"/v1/markets/{settled}/settle", {"winners": [1], "reference": f"result-{first}"})
    removal = {"runner": 3, "factor": 25_000, "reference": f"removal-{first}"}
    cluster.must("POST", f"/v1/markets/{still_open}/remove-runner", removal)
    cluster.must("POST", f"/v1/markets/{still_open}/open", {})
    resting = {"runner": 2, "side": "BACK", "price": 600, "size": 500, "reference": "resting"}
    cluster.retried(f"/v1/markets/{still_open}/orders", resting, tokens[backer])
    cluster.retried(f"/v1/accounts/{backer}/withdraw", {"amount": 900_000, "reference": "much"}, tokens[backer], 422)
    cluster.retried(f"/v1/accounts/{backer}/withdraw", {"amount": 700, "reference": "out"}, tokens[backer])
    login = {"user": f"user-{backer}", "password": PASSWORD}
    has_login = cluster.ask("PUT", f"/v1/accounts/{backer}/login", login, tokens[backer])[0] < 300

    cluster.reads += [f"/v1/markets/{still_open}/book"]
    for account in accounts:
        cluster.reads += [f"/v1/accounts/{account}", f"/v1/accounts/{account}/statement"]
        cluster.reads += [f"/v1/orders?account={account}&market={market}" for market in markets]
    return {"backer": backer, "token": tokens[backer], "open_market": still_open, "login": login if has_login else None}


def record(cluster, has_late_node):
    rarely = 1_000_000
    for node in (1, 2) if has_late_node else (1,):
        cluster.serve(node, rarely if has_late_node else 10)
    cluster.ask("GET", "/readyz")
    time.sleep(3)
    stories, formats = [tell(cluster, 11)], [cluster.formats()]
    time.sleep(3)
    if has_late_node:
        assert formats == [{1}], formats
        cluster.serve(3, rarely)
        time.sleep(10)
    else:
        cluster.kill()
        cluster.serve(1, rarely)
    cluster.ask("GET", "/readyz")
    if "backup" in cluster.run("--help"):
        environment = {"STAKEHOLD_URL": f"http://127.0.0.1:{PORT}", "STAKEHOLD_TOKEN": cluster.token}
        shipper = [cluster.program, "backup", "run", cluster.home / "backup"]
        cluster.running.append(subprocess.Popen(shipper, env=environment))
        time.sleep(5)
    stories.append(tell(cluster, 21))
    time.sleep(5)
    print("formats of the two tellings:", *formats, cluster.formats())

    reads = {path: cluster.must("GET", path) for path in cluster.reads}
    audit = cluster.must("GET", "/v1/audit")
    del audit["ledgers"]
    return {"token": cluster.token, "stories": stories, "reads": reads, "retries": cluster.retries, "audit": audit}


def without_owner(member):
    member.uid, member.gid, member.uname, member.gname = 0, 0, "", ""
    return member


def main(program, name, *flags):
    has_late_node = flags == ("--late-node",)
    with tempfile.TemporaryDirectory() as scratch:
        home = Path(scratch, "cluster")
        cluster = Cluster(program, home, 3 if has_late_node else 1)
        try:
            (home / "expected.json").write_text(json.dumps(record(cluster, has_late_node), indent=1))
        finally:
            cluster.kill()
        with tarfile.open(Path(__file__).with_name(f"{name}.tar.gz"), "w:gz") as archive:
            archive.add(home, ".", filter=without_owner)


if __name__ == "__main__":
    main(*sys.argv[1:])
