"""The Python client of docs/api.md, exactly as printed."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

HERE = Path(__file__).parent


@pytest.fixture
def script(tmp_path):
    page = (HERE.parents[2] / "docs/api.md").read_text(encoding="utf-8")
    path = tmp_path / "bet.py"
    path.write_text(re.search(r"## Python client\n.*?```python\n(.*?)```", page, re.DOTALL)[1])
    return path


@pytest.mark.parametrize("check", [["mypy", "--strict"], ["ruff", "check", "--config", HERE.parent / "ruff.toml"]])
def test_it_passes_the_linters(script, check):
    subprocess.run([sys.executable, "-m", *check, script], cwd=script.parent, check=True)


def test_it_reports_an_immediate_and_a_later_fill(cluster, script):
    (_, token), (layer, _), market = cluster.new_account(), cluster.new_account(), cluster.new_market()
    cluster.bet(layer, market, "LAY", 400)
    environment = os.environ | {"STAKEHOLD_URL": cluster.urls[0], "STAKEHOLD_TOKEN": token}
    command = [sys.executable, "-u", script, str(market), "bet-17"]
    client = subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True)
    try:
        assert client.stdout.readline() == "matched 400 at 350\n"
        cluster.bet(layer, market, "LAY", 600)
        assert (client.stdout.read(), client.wait()) == ("matched 600 at 350\n", 0)
    finally:
        client.kill()
