"""A client that places bets, and checks afterwards that the cluster has them all."""

import ssl
import uuid

import httpx

from local import eventually


def trusting(ca):
    """Checks the certificate but not the name, because tests reach nodes by any loopback address."""
    context = ssl.create_default_context(cafile=ca)
    context.check_hostname = False
    return context


def status(url, verify=True):
    """The status of a GET, or None without an answer."""
    try:
        return httpx.get(url, verify=verify, timeout=10).status_code
    except httpx.TransportError:
        return None


class Bettor:
    """Two accounts that bet against each other in one market."""

    def __init__(self, url, token, verify=True):
        self.http = httpx.Client(base_url=url, headers={"Authorization": f"Bearer {token}"}, verify=verify, timeout=100)
        self.orders = []
        for account in (1, 2):
            self.call("POST", "/v1/accounts", account=account, name=f"Bettor {account}")
            self.call("POST", f"/v1/accounts/{account}/deposit", amount=100_000_000, reference="funds")
        runners = [{"id": 1, "name": "Home"}, {"id": 2, "name": "Away"}]
        self.market = self.call("POST", "/v1/markets", event=1, name="Winner", runners=runners, reference="m")["market"]
        self.call("POST", f"/v1/markets/{self.market}/open")

    def call(self, method, path, **body):
        """Sends an idempotent request, and retries it during an election."""

        def answer():
            response = self.http.request(method, path, json=body if method == "POST" else None)
            return response.status_code not in (503, 504) and response

        response = eventually(answer)
        assert response.is_success, response.text
        return response.json()

    def next_order(self):
        account, side = [(1, "BACK"), (2, "LAY")][len(self.orders) % 2]
        return {"account": account, "runner": 1, "side": side, "price": 200, "size": 200, "reference": uuid.uuid4().hex}

    def bet(self):
        placed = self.call("POST", f"/v1/markets/{self.market}/orders", **self.next_order())
        self.orders.append(placed["orders"][0]["order"])

    def bet_without_retry(self):
        response = self.http.post(f"/v1/markets/{self.market}/orders", json=self.next_order())
        assert response.is_success, response.text
        self.orders.append(response.json()["orders"][0]["order"])

    def members(self):
        return {node["name"]: node for node in self.call("GET", "/v1/cluster/nodes")["nodes"]}

    def check(self):
        """Every acknowledged bet exists, and the ledger adds up."""
        assert self.orders
        for order in self.orders:
            self.call("GET", f"/v1/markets/{self.market}/orders/{order}")
        assert self.call("GET", "/v1/audit")["sum"] == 0
