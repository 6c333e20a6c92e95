"""Amounts follow the decimals of the cluster's currency, and odds keep two."""

import os
import ssl
import subprocess
from pathlib import Path

import httpx
import pytest

from betfair import eventually
from conftest import free_ports


def run(*words, **env):
    program = Path(os.environ["STAKEHOLD_BIN"]).resolve()
    return subprocess.run([program, *map(str, words)], env=env, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(("code", "typed", "minor", "too_fine"), [("JPY", "500", 500, "1.5"), ("KWD", "5.125", 5125, "1.0005")])
def test_ctl_reports_and_the_betfair_api_count_in_the_currency(serve_cluster, tmp_path, code, typed, minor, too_fine):
    port = free_ports(2) + 1
    with serve_cluster([["--listen-exchange-api", f"127.0.0.1:{port}"]], ["--currency", code]) as node:

        def tool(*words):
            return run(*words, STAKEHOLD_URL=node.urls[0], STAKEHOLD_TOKEN=node.info["operator_token"])

        def check_upgraded():
            assert node.http.put("/v1/catalogue/events/1", json={"name": "Race"}).is_success
            assert node.http.get("/v1/log/0/checkpoint").is_success

        eventually(check_upgraded)
        node.post("/v1/accounts", account=7, name="Payer")
        login = {"user": "payer", "password": "correct horse battery"}
        node.http.put("/v1/accounts/7/login", json=login).raise_for_status()
        token = node.post("/v1/login", **login)["token"]
        key = node.post("/v1/accounts/7/keys", name="Bot")
        assert f"Paid in {typed} " in tool("ctl", "accounts", "deposit", 7, typed).stdout
        refused = tool("ctl", "accounts", "deposit", 7, too_fine)
        assert (refused.returncode, node.get("/v1/accounts/7")["available"]) == (2, minor), refused.stderr
        assert tool("ctl", "policy", "set", "--payment-threshold", typed).returncode == 0
        assert f"payments above {typed}," in tool("ctl", "acts").stdout

        def betfair(operation, **params):
            headers = {"X-Authentication": token, "X-Application": key["app_key"]}
            trust = ssl.create_default_context(cafile=node.data / "ca.pem")
            url = f"https://127.0.0.1:{port}/exchange/{operation}/"
            response = httpx.post(url, json=params, headers=headers, verify=trust)
            assert response.is_success, response.text
            return response.json()

        assert betfair("account/rest/v1.0/getAccountFunds")["availableToBetBalance"] == float(typed)
        market = node.new_market()
        limit = {"size": float(typed), "price": 3.55, "persistenceType": "LAPSE"}
        order = {"selectionId": 1, "side": "BACK", "orderType": "LIMIT", "limitOrder": limit}
        assert betfair("betting/rest/v1.0/placeOrders", marketId=f"1.{market}", instructions=[order])["status"] == "SUCCESS"
        node.post(f"/v1/markets/{market}/orders", account=node.new_account()[0], runner=1, side="LAY", price=355, size=minor)

        assert tool("ctl", "log", "export", tmp_path / "export").returncode == 0
        for source in [(), ("--export", tmp_path / "export")]:
            assert f",3.55,{typed}" in tool("report", "wagers", *source).stdout


def test_a_provider_needs_the_decimals_of_the_currency(tmp_path):
    port = free_ports(1)
    assert run("init", "--dir", tmp_path / "c", "--nodes", 1, "--http-port", port, "--quic-port", port).returncode == 0
    (tmp_path / "c/n1/stripe.secrets").write_text("api_key = sk_test\nwebhook_secret = whsec_c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0\n")
    check = ["serve", "--check", "--config", tmp_path / "c/n1/node.toml", "--currency", "JPY"]
    provider = ["--payments-stripe-url", f"http://127.0.0.1:{port}"]
    assert "`currency_decimals = 0`" in run(*check, *provider).stderr
    assert [run(*check, *more).returncode for more in ([], [*provider, "--currency-decimals", 0])] == [0, 0]
