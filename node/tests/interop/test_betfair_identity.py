"""Credentials from `ctl accounts` work in betfairlightweight, until they are withdrawn."""

import json
import subprocess

import pytest
from betfairlightweight.exceptions import APIError, LoginError

from betfair import eventually
from logins import Login, next_code

PASSWORD = " pässword & more "


class User:
    def __init__(self, cluster, betfair):
        self.cluster, self.betfair = cluster, betfair
        self.account, self.token = cluster.new_account()
        self.name = f"bot-{self.account}"
        self.ctl("password", "--user", self.name, "--file", "-", input=f"\ufeff{PASSWORD}\r\n".encode())
        self.app_key = self.ctl("key")["app_key"]

    def ctl(self, verb, *words, check=True, **options):
        command = self.cluster.command("ctl", "accounts", verb, str(self.account), *words, "--json")
        return json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=check, **options).stdout)

    def client(self, **options):
        return self.betfair.client(**{"username": self.name, "password": PASSWORD, "app_key": self.app_key} | options)

    def expect_denial(self, **options):
        with pytest.raises(LoginError, match="INVALID_USERNAME_OR_PASSWORD"):
            self.client(**options)


@pytest.fixture
def user(cluster, betfair):
    return User(cluster, betfair)


def test_a_session_works_on_every_node_and_under_v1(cluster, user):
    user.ctl("profile", "--first-name", "Test", "--country", "ie")
    session = user.client(username=user.name.upper()).session_token
    for node in range(3):
        client = user.client(node=node, login=False)
        client.set_session_token(session)
        details = client.account.get_account_details()
        assert (details.first_name, details.country_code) == ("Test", "IE")
    own = cluster.http.get("/v1/accounts/me", headers=cluster.authorization(session))
    assert own.json()["account"] == user.account


def test_failures_on_all_nodes_add_up_to_a_lock_that_a_new_password_lifts(user):
    before = user.client()
    for attempt in range(5):
        user.expect_denial(password="not the password", node=attempt % 3)
    user.expect_denial()
    assert user.ctl("login")["locked_until"]
    assert before.keep_alive().status == "SUCCESS"
    assert user.client(password=user.ctl("password")["password"]).session_token


def test_a_certificate_login_needs_a_registered_certificate(user, tmp_path):
    issued = user.ctl("certificate", "--out", tmp_path)
    assert "exists" in user.ctl("certificate", "--out", tmp_path, check=False)["error"]["message"]
    client = user.client(login=False, cert_files=(issued["certificate"], issued["private_key"]))
    assert client.login().login_status == "SUCCESS"
    user.ctl("login", "--revoke", str(issued["key"]))
    with_foreign_certificate = user.client(login=False)
    for refused in client, with_foreign_certificate:
        with pytest.raises(LoginError):
            refused.login()
    user.ctl("certificate", "--import", issued["certificate"])
    assert client.login().login_status == "SUCCESS"


def test_with_totp_the_password_ends_with_the_code_unless_a_certificate_is_shown(cluster, user, tmp_path):
    issued = user.ctl("certificate", "--out", tmp_path)
    totp = Login(cluster, "accounts", user.name, PASSWORD).enrol_totp()
    code = next_code(totp)
    for wrong in PASSWORD, PASSWORD + totp.at(0), "not the password" + code:
        user.expect_denial(password=wrong)
    assert user.client(password=PASSWORD + code).account.get_account_funds().available_to_bet_balance == 1_000_000
    user.expect_denial(password=PASSWORD + code, node=1)
    client = user.client(login=False, cert_files=(issued["certificate"], issued["private_key"]))
    assert client.login().login_status == "SUCCESS"
    assert client.account.get_account_funds().available_to_bet_balance == 1_000_000


def test_staff_can_neither_log_in_nor_use_their_session(cluster, user):
    staff = Login.of_new_staff(cluster, ["support", "payments"])
    user.expect_denial(username=staff.user, password=staff.password)
    code = next_code(staff.enrol_totp())
    user.expect_denial(username=staff.user, password=staff.password + code)
    # The same credentials are right under `/v1`.
    client = user.client(login=False)
    client.set_session_token(staff.log_in(code=code).json()["token"])
    with pytest.raises(APIError, match="INVALID_SESSION_INFORMATION"):
        client.account.get_account_funds()


@pytest.mark.parametrize(
    ("command", "code"),
    [
        ("password", "INVALID_SESSION_INFORMATION"),
        ("token --only", "INVALID_SESSION_INFORMATION"),
        ("login --disable", "INVALID_SESSION_INFORMATION"),
        ("login --revoke 1", "INVALID_APP_KEY"),
    ],
)
def test_withdrawn_credentials_stop_working_on_another_node(user, command, code):
    client = user.client(node=2)

    def is_refused():
        try:
            answer = client.account.get_account_funds(lightweight=True)
        except APIError as error:
            answer = str(error)
        assert code in answer

    client.account.get_account_funds()
    user.ctl(*command.split())
    eventually(is_refused)


def test_bad_credentials_are_refused_and_change_nothing(cluster, betfair, user):
    path, before = f"/v1/accounts/{user.account}", user.ctl("login")
    for method, route, body, field in [
        ("PUT", "login", {"user": betfair.info["users"][0]["user"], "password": PASSWORD}, "`user`"),
        ("PUT", "login", {"user": "two words", "password": PASSWORD}, "`user`"),
        ("PUT", "login", {"user": "free", "password": "short"}, "`password`"),
        ("POST", "keys", {"name": "key", "certificate": "text"}, "`certificate`"),
        ("POST", "keys", {"name": "key", "app_key": "x"}, "`app_key`"),
        ("PUT", "profile", {"country": "Ireland"}, "`country`"),
    ]:
        response = cluster.http.request(method, f"{path}/{route}", json=body)
        assert (response.status_code, field in response.text) == (400, True), response.text
    own = cluster.authorization(user.token)
    assert cluster.http.delete(f"{path}/login", headers=own).status_code == 403
    assert cluster.http.get("/v1/accounts/1001/login", headers=own).status_code == 403
    assert cluster.http.get(f"{path}/login", headers=own).json() == before
