"""Go's `sumdb/tlog` and `note` verify a running cluster's ledger log, and reject it once it is changed."""

import os
import re
import subprocess
from pathlib import Path

import pytest

from betfair import eventually

# Where Debian's golang-golang-x-mod-dev puts its sources.
GO_ENVIRONMENT = {"GO111MODULE": "off", "GOPATH": "/usr/share/gocode", "CGO_ENABLED": "0"}


@pytest.fixture(scope="module")
def logcheck(tmp_path_factory):
    program = tmp_path_factory.mktemp("go") / "logcheck"
    source = Path(__file__).parent / "logcheck/main.go"
    subprocess.run(["go", "build", "-o", program, source], env=os.environ | GO_ENVIRONMENT, check=True)
    return program


def test_go_verifies_tiles_leaves_and_receipts(serve_cluster, logcheck, tmp_path):
    with serve_cluster([[], [], []]) as cluster:

        def fetch(path):
            def attempt():
                response = cluster.http.get(path)
                assert response.is_success, response.text
                return response

            return eventually(attempt)

        (backer, _), (layer, _), market = cluster.new_account(), cluster.new_account(), cluster.new_market()
        cell, old, proof = (market - 100_000_000) % 1024, tmp_path / "old", tmp_path / "proof"
        old.write_bytes(fetch(f"/v1/log/{cell}/checkpoint").content)
        orders = [{"runner": 1, "side": "LAY", "price": 350, "size": 200}] * 200
        for batch in range(3):
            cluster.post(f"/v1/markets/{market}/orders", account=layer, reference=f"b{batch}", orders=orders)
        order = cluster.bet(backer, market, "BACK", 300)
        proofs = fetch(f"/v1/markets/{market}/orders/{order}/receipt").json()["proofs"]
        key = fetch("/v1/log").json()["cells"][cell]["key"]

        def run(text, *flags):
            proof.write_bytes(text.encode())
            command = [logcheck, "-url", f"{cluster.urls[1]}/v1/log/{cell}", "-key", key, "-old", old, *flags, proof]
            environment = {"STAKEHOLD_TOKEN": cluster.info["operator_token"]}
            return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)

        kinds = []
        for text in proofs:
            verified = run(text)
            assert verified.returncode == 0, verified.stderr
            leaf, count = verified.stdout.splitlines()
            assert leaf.split()[3:6] == [str(order), str(backer), str(market)] and int(count.split()[0]) > 600
            kinds.append(leaf.split()[2])
        assert kinds == ["fill", "fill", "order"]

        moved = re.sub(r"index (\d+)", lambda found: f"index {int(found[1]) - 1}", proofs[0])
        for text, flags, part in [
            (moved, [], "proof:"),
            (proofs[0], ["-corrupt", "checkpoint"], "checkpoint:"),
            (proofs[0], ["-corrupt", "tile/0/001"], ("tiles:", "leaves:")),
            (proofs[0], ["-corrupt", "tile/1/"], "tiles:"),
            (proofs[0], ["-corrupt", "tile/entries/001"], "leaves: leaf 256"),
        ]:
            rejected = run(text, *flags)
            assert rejected.returncode == 1 and rejected.stderr.startswith(part), (flags, rejected.stderr)
