"""Logins of accounts and staff under `/v1`, for tests."""

import time

import pyotp

from betfair import eventually

PASSWORD = "correct horse battery"


class Login:
    """A user with a session that was opened by the password alone. `kind` is `accounts` or `staff`."""

    def __init__(self, cluster, kind, user, password=PASSWORD):
        self.cluster, self.path, self.user, self.password = cluster, f"/v1/{kind}/me", user, password
        step, self.recovery_codes = success(self.log_in()), []
        self.token, self.id = step["token"], step.get("account") or step["staff"]

    @classmethod
    def of_new_account(cls, cluster):
        account, _ = cluster.new_account()
        body = {"user": f"user-{account}", "password": PASSWORD}
        # The node does not repeat this call after a change of leader.
        eventually(lambda: success(cluster.http.put(f"/v1/accounts/{account}/login", json=body)))
        return cls(cluster, "accounts", body["user"])

    @classmethod
    def of_new_staff(cls, cluster, roles):
        """The roles take effect with a second factor."""
        added = cluster.post("/v1/staff", user=f"staff-{next(cluster.ids)}", roles=roles)
        cluster.post("/v1/login/reset", code=added["code"], password=PASSWORD)
        return cls(cluster, "staff", added["user"])

    def log_in(self, node=0, **fields):
        return self.anonymous(node, "/v1/login", {"user": self.user, "password": self.password} | fields)

    def present(self, ticket, node=0, **factor):
        return self.anonymous(node, "/v1/login/factor", {"ticket": ticket} | factor)

    def anonymous(self, node, path, body):
        request = self.cluster.http.build_request("POST", self.cluster.urls[node] + path, json=body)
        del request.headers["Authorization"]
        return self.cluster.http.send(request)

    def begin_enrolment(self, kind):
        return success(self.post("factors", kind=kind))

    def enrol_totp(self):
        totp = pyotp.parse_uri(self.begin_enrolment("TOTP")["uri"])
        self.recovery_codes = success(self.post("factors/confirm", code=totp.now()))["recovery_codes"]
        return totp

    def post(self, route, **body):
        return self.cluster.http.post(f"{self.path}/{route}", json=body, headers=self.cluster.authorization(self.token))


def next_code(totp):
    """The code of the next time step, since enrolment uses up the present one. It is valid for at least 60 s."""
    return totp.at(int(time.time()) + totp.interval)


def success(response):
    assert response.is_success, response.text
    return response.json()
