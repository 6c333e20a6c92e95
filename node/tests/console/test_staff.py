"""Staff join, see what their roles allow, and restrict accounts."""

import re
import time

import pytest
from playwright.sync_api import expect

from exchange import PASSWORD, Exchange
from screens import act, button, enrol_app, fact, go, sign_in, submit, tabs, take_secret

TRADER_TABS = ["Inbox", "Markets", "Sportsbook", "Approvals", "Staff", "Exchange"]


def test_an_invited_person_sets_a_password_and_a_factor_and_signs_in(cluster, visit):
    page = visit(cluster, "/operator/staff")
    button(page, "Add a person").click()
    page.get_by_role("checkbox", name="Trader").check()
    submit(page, "Add person", {"User name": "Newcomer"})
    code = take_secret(page)
    button(page, "Sign out").click()
    button(page, "Use a one-time code").click()
    for label, value in ("One-time code", f" {code} "), ("New password", PASSWORD), ("Repeat", PASSWORD):
        page.get_by_label(label).fill(value)
    expect(page.get_by_label("User name")).to_have_value("newcomer")
    button(page, "Set password").click()
    expect(page.get_by_text("Your password is set.")).to_be_visible()
    expect(page.get_by_label("User name")).to_have_value("newcomer")
    sign_in(page, "newcomer", PASSWORD)
    expect(page.get_by_text("Staff need a second factor.")).to_be_visible()
    expect(tabs(page)).to_have_text(["Security", "API"])
    app = enrol_app(page)
    take_secret(page)
    expect(tabs(page)).to_have_text([*TRADER_TABS, "Security", "Cluster", "API"])

    button(page, "Sign out").click()
    sign_in(page, "newcomer", PASSWORD)
    page.get_by_label(re.compile("^Code")).fill(app.at(time.time() + 30))
    button(page, "Verify").click()
    expect(page.get_by_role("heading", level=1)).to_have_text("Inbox")


def test_a_trader_is_offered_nothing_that_the_node_refuses(cluster, visit):
    market, refused = cluster.new_market(), []
    page = visit(cluster, "/security", cluster.new_staff("trader", "trader"))
    page.on("response", lambda response: response.status == 403 and refused.append(response.url))
    for screen, buttons in {
        "/operator/overview": ["1 min", "5 min", "15 min"],
        "/operator/nodes": [],
        "/operator/members": [],
        "/operator/forecast": ["1 hour", "6 hours", "1 day", "1 week", "New entry"],
        f"/operator/markets/{market}": ["Add market", "Suspend", "Turn in play", "Settle", "Void", "Remove", "Remove"]
        + ["Delay rules", "Offer", "Refresh"],
        "/operator/settings": [],
        "/operator/inbox": [],
        "/operator/sportsbook": [],
        "/operator/approvals": [],
        "/operator/staff": [],
    }.items():
        go(page, screen)
        expect(page.locator(".loading")).to_have_count(0)
        expect(page.locator("main button")).to_have_text(buttons)
        expect(page.get_by_role("alert")).to_have_count(0)
    go(page, f"/markets/{market}")
    expect(page.locator(".banner")).to_contain_text("Open")
    for screen in "money", "accounts", "cases", "acts":
        go(page, f"/operator/{screen}")
        expect(page.get_by_role("heading")).to_have_text("Not allowed")
    assert refused == []


@pytest.mark.usefixtures("unwatched")
def test_an_account_is_blocked_reopened_and_reset(cluster, visit):
    account, user = cluster.new_login()
    session, path = cluster.log_in(user), f"/accounts/{account.id}"
    page = visit(cluster, f"/operator{path}", cluster.new_staff("desk", "risk", "support"))
    standing, hold = fact(page, "Account"), fact(page, "Withdrawal hold after a reset")
    expect(page.locator(".heading button")).to_have_text(["Set cap"])
    act(page, "Block account", "Block account")
    expect(standing).to_have_text("Blocked")
    assert not cluster.accepts(session.token)
    act(page, "Reopen account", "Reopen account")
    expect(standing).to_have_text("Active")
    act(page, "Reset login", "Reset")
    assert cluster.post("/login/reset", code=take_secret(page), password=PASSWORD)["user"] == user
    expect(hold).to_contain_text("Until")
    act(page, "Release hold", "Release")
    expect(hold).to_have_text("None")


def test_a_persons_roles_are_changed_and_the_person_is_disabled(cluster, visit):
    session, page = cluster.new_staff("leaver", "trader"), visit(cluster, "/operator/staff")
    page.get_by_role("link", name="leaver").click()
    button(page, "Set roles").click()
    page.get_by_role("checkbox", name="Auditor").check()
    submit(page, "Save")
    expect(page.locator(".heading")).to_contain_text("Trader, Auditor")
    act(page, "Disable", "Disable")
    expect(page.locator(".heading")).to_contain_text("Disabled")
    assert not cluster.accepts(session.token)


def test_a_service_key_is_made_named_in_the_acts_and_revoked(cluster, visit):
    page = visit(cluster, "/operator/staff")
    button(page, "New key").click()
    page.get_by_role("checkbox", name="Trader").check()
    submit(page, "Create key", {"Name": "scores", "Daily threshold": "250,000"})
    key = take_secret(page)
    expect(page.get_by_label("Service keys")).to_contain_text("250,000.00 a day without approval")
    Exchange(cluster.urls, key).new_market(event=1, reference="by-key")
    go(page, "/operator/acts")
    expect(page.locator("tbody tr").first).to_contain_text("Key scores")
    go(page, "/operator/staff")
    act(page, "Revoke scores", "Revoke")
    expect(page.get_by_label("Service keys").locator(".badge")).to_have_text("Revoked")
    assert not cluster.accepts(key)


@pytest.mark.usefixtures("unwatched")
def test_the_role_odds_is_given_to_a_key_and_lets_a_person_feed_prices(cluster, visit):
    page = visit(cluster, "/operator/staff")
    button(page, "New key").click()
    page.get_by_role("checkbox", name=re.compile("^Odds")).check()
    submit(page, "Create key", {"Name": "prices"})
    assert Exchange(cluster.urls, take_secret(page)).get("/me")["roles"] == ["odds"]

    market = cluster.new_market()
    cluster.call("PUT", f"/markets/{market}/offer", json={"singles_limit": 10_000, "multiples_limit": 0})
    page = visit(cluster, f"/operator/markets/{market}", cluster.new_staff("pricer", "odds"))
    expect(page.locator("main button")).to_have_text(["Feed prices"])
    act(page, "Feed prices", "Send prices", {"Home": "1.80"})
    expect(page.get_by_label("Risk by runner")).to_contain_text("1.80")
    expect(page.get_by_role("alert")).to_have_count(0)


def test_the_operator_changes_the_mode_of_four_eyes_and_an_empty_rest_stays(cluster, visit):
    page = visit(cluster, "/operator/staff")
    for mode, for_staff in ("Not required", False), ("Required of staff and keys", True):
        act(page, "Change policy", "Save", {"Second person": mode})
        expect(fact(page, "Second person")).to_have_text(mode)
        policy = cluster.get("/policy")
        assert (policy["four_eyes"], policy["four_eyes_for_staff"], policy["rest_s"]) == (False, for_staff, 120)
