"""An account signs in with a password and a second factor, and manages its own login."""

import re
import time

from playwright.sync_api import expect

from exchange import PASSWORD
from screens import act, button, enrol_app, expect_toast, rows, sign_in, submit, tabs, take_secret

# Samples the middle of each module as the browser has drawn it, including the margin.
READ_QR = """svg => {
    const [path, { width }] = [svg.querySelector("path"), svg.viewBox.baseVal];
    const middles = Array.from({ length: width }, (_, index) => index + 0.5);
    return middles.map((y) => middles.map((x) => Number(path.isPointInFill({ x, y }))).join(""));
}"""


def tab_token(page):
    return page.evaluate("sessionStorage.getItem('stakehold.token')")


def expect_signed_in(page):
    expect(page.locator("#balance")).to_have_text("1,000.00")


def give_code(page, code):
    page.get_by_label(re.compile("^Code")).fill(code)
    button(page, "Verify").click()


def test_a_passkey_is_enrolled_and_signs_in(cluster, visit):
    account, user = cluster.new_login()
    page = visit(cluster, "/security", account)
    devtools = page.context.new_cdp_session(page)
    devtools.send("WebAuthn.enable")
    devtools.send("WebAuthn.addVirtualAuthenticator", {"options": {"protocol": "ctap2", "transport": "usb"}})
    button(page, "Add a passkey").click()
    page.get_by_role("dialog", name="Passkeys do not work here").get_by_role("link", name="localhost").click()
    sign_in(page, user, PASSWORD)
    tabs(page).filter(has_text="Security").click()
    act(page, "Add a passkey", "Add passkey", {"Name": "Blue key"})
    assert len(take_secret(page).split()) == 10
    expect(rows(page, "Second factors")).to_contain_text(["Blue key"])

    session = tab_token(page)
    button(page, "Sign out").click()
    sign_in(page, user, PASSWORD)
    assert not cluster.accepts(session)
    button(page, "Use a passkey").click()
    expect_signed_in(page)


def test_an_app_is_enrolled_and_its_codes_and_recovery_codes_sign_in(cluster, visit):
    page = visit(cluster, "/security", cluster.new_account())
    act(page, "Set password", "Save", {"User name": "App-User", "New password": PASSWORD, "Repeat": "another"})
    expect(page.get_by_role("alert")).to_have_text("The two passwords differ.")
    submit(page, "Save", {"Repeat": PASSWORD})
    with page.expect_response(lambda response: response.request.method == "POST") as offer:
        button(page, "Add an app").click()
    modules = [f"0000{row}0000" for row in offer.value.json()["qr"]]
    margin = ["0" * len(modules[0])] * 4
    assert page.get_by_role("img", name="QR code").evaluate(READ_QR) == margin + modules + margin
    button(page, "Close").click()
    app, old_codes = enrol_app(page), take_secret(page).split()
    act(page, "Renew codes", "Renew")
    codes = take_secret(page).split()

    button(page, "Sign out").click()
    sign_in(page, "app-user", "wrong password")
    expect(page.get_by_role("alert")).to_contain_text("not accepted")
    sign_in(page, "app-user", PASSWORD)
    give_code(page, old_codes[0])
    expect(page.get_by_role("alert")).to_contain_text("The code is wrong")
    # The enrolment has used the present code.
    give_code(page, app.at(time.time() + 30))
    button(page, "Sign out").click()
    sign_in(page, "app-user", PASSWORD)
    give_code(page, codes[0])
    tabs(page).filter(has_text="Security").click()
    expect(page.locator("main")).to_contain_text(re.compile("Withdrawals are held.*9 recovery codes left"))
    act(page, "Remove Authenticator app", "Remove")
    expect(page.get_by_text("No second factor.")).to_be_visible()


def test_keys_and_sessions_work_until_they_are_ended(cluster, visit):
    account, user = cluster.new_login()
    other, own = cluster.log_in(user), cluster.log_in(user)
    page = visit(cluster, "/security", own)
    button(page, "New API key").click()
    page.get_by_role("checkbox", name="Trade").check()
    submit(page, "Create key", {"Name": "<b>bot", "Networks": " 127.0.0.0/8, 192.0.2.7", "Expires": "2099-06-01T12:00"})
    token = take_secret(page)
    [key] = cluster.get(f"/accounts/{account.id}/keys")["keys"]
    assert (key["scopes"], key["networks"]) == (["read", "trade"], ["127.0.0.0/8", "192.0.2.7/32"])
    assert key["expires"] == page.evaluate("new Date(2099, 5, 1, 12).getTime()")
    assert cluster.accepts(token)
    act(page, "Revoke <b>bot", "Revoke")
    expect(rows(page, "Keys")).to_have_count(0)
    act(page, "End", "Confirm")
    expect(rows(page, "Sessions")).to_contain_text(["This session"])
    expect(rows(page, "Sessions")).to_have_count(1)
    assert [cluster.accepts(each) for each in (token, other.token, own.token)] == [False, False, True]

    cluster.call("DELETE", f"/accounts/{account.id}/sessions")
    expect(page.get_by_text("Your session has ended.")).to_be_visible()


def test_a_stale_login_is_renewed_for_a_withdrawal_and_an_idle_one_ends(cluster, new_page):
    (account, user), page = cluster.new_login(), new_page()
    page.clock.install()
    page.goto(f"{cluster.urls[1]}/console/#/account")
    sign_in(page, user, PASSWORD)
    expect_signed_in(page)
    old = tab_token(page)
    # The node would say so after five minutes.
    stale = {"error": {"code": "FRESH_LOGIN_REQUIRED", "message": "Log in again."}}
    page.route("**/withdraw", lambda route: route.fulfill(status=403, json=stale), times=1)
    act(page, "Withdraw", "Withdraw", {"Amount": "10"})
    page.get_by_label("Password").fill(PASSWORD)
    button(page, "Sign in").click()
    expect_toast(page, "Withdrew 10.00")
    fresh = tab_token(page)
    assert (cluster.accepts(old), cluster.get(f"/accounts/{account.id}")["available"]) == (False, 99_000)

    for _ in range(2):
        page.clock.fast_forward("20:00")
        page.keyboard.press("Shift")
    expect(page.locator("#balance")).to_be_visible()
    assert cluster.accepts(fresh)
    page.clock.fast_forward("31:00")
    expect(page.get_by_text("signed out after 30 minutes without input")).to_be_visible()
    assert not cluster.accepts(fresh)
