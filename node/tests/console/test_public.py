"""Visitors, registration, identities and recovery, on three nodes with a mail server."""

import csv
import json
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import httpx
import pyotp
import pytest
from playwright.sync_api import expect

from exchange import PASSWORD, Account, program, wait_for
from public_site import SECRET, run_site
from screens import act, button, fact, fill_slip, go, rows, sign_in

PHONE = {"width": 390, "height": 844}
NEW_PASSWORD = "another long phrase"


@pytest.fixture(scope="module")
def launched(tmp_path_factory):
    with run_site(tmp_path_factory.mktemp("site") / "cluster") as running:
        yield running


@pytest.fixture
def site(launched):
    launched.start_all()
    return launched


def ctl(site, *words):
    process = program("ctl", "--url", site.urls[1], *words, token=site.token, stdout=subprocess.PIPE, text=True)
    output = process.communicate()[0]
    assert process.returncode == 0
    return output


def refusal(session, path, **body):
    response = session.http.post(f"{session.urls[1]}/v1{path}", json=body)
    return response.json().get("error", {}).get("code")


def test_a_visitor_becomes_a_customer_on_a_phone(site, new_page, visit, inspect):
    market, layer = site.new_market(event_name="=Ash v Elm"), site.new_account()
    site.bet(layer, market, "LAY", 250, 5_000)
    page, address = new_page(), "ada@example.org"

    def look(name):
        inspect(page, name)
        page.set_viewport_size(PHONE)

    page.goto(f"{site.urls[1]}/console/")
    expect(page.get_by_label("Back Home at 2.50")).to_be_visible()
    expect(page).to_have_title("Example Bets")
    look("visitor")
    page.get_by_label("Odds format").select_option("Fractional")
    expect(page.get_by_label("Back Home at 3/2")).to_be_visible()

    page.get_by_role("link", name="Register").click()
    typed = {"E-mail": " Ada@Example.org", "Password": PASSWORD, "Full name": "Ada <b>Byron", "Deposit limit": "£500"}
    for label, text in (typed | {"Date of birth": time.strftime("%Y-01-01")}).items():
        page.get_by_label(label).fill(text)
    page.get_by_label("Country").select_option(label="Ireland")
    page.get_by_label("I accept").check()
    button(page, "Register").click()
    expect(page.get_by_role("alert")).to_have_text("The date of birth must be at least 18 years ago.")
    expect(page.get_by_label("Date of birth")).to_be_focused()
    look("register")
    page.get_by_label("Date of birth").fill("1990-12-10")
    button(page, "Register").click()
    page.goto(site.mailbox.link(address, "confirm"))
    page.get_by_label("Password").fill(PASSWORD)
    button(page, "Open my account").click()
    expect(fact(page, "Name")).to_have_text("Ada <b>Byron")

    go(page, "/payments")
    act(page, "Deposit", "Deposit", {"Amount": "100"})
    expect(page.get_by_role("alert")).to_contain_text("verified identity")
    button(page, "Close").click()
    go(page, "/account")
    button(page, "Verify my identity").click()
    button(page, "Done").click()
    operator = visit(site, "/operator/inbox")
    rows(operator, "Identities to check").get_by_role("link").click()
    act(operator, "Verify", "Verify")
    expect(fact(page, "Status")).to_have_text("Verified")

    go(page, "/payments")
    act(page, "Deposit", "Deposit", {"Amount": "600"})
    expect(page.get_by_role("alert")).to_contain_text("limit")
    page.get_by_label("Amount").fill("100")
    button(page.get_by_role("dialog"), "Deposit").click()
    with page.expect_popup() as opened:
        page.get_by_role("link", name="Pay 100.00").click()
    button(opened.value, "Pay").click()
    # The new tab is signed in too.
    expect(opened.value.locator("#balance")).to_have_text("100.00")
    page.bring_to_front()

    go(page, f"/markets/{market}")
    fill_slip(page, "back", "10")
    expect(page.locator(".slip").get_by_label("Price")).to_have_value("2.50")
    page.locator(".slip").get_by_label("Stake").press("Enter")
    expect(page.locator("#balance")).to_have_text("90.00")
    site.post(f"/markets/{market}/settle", winners=[1])
    go(page, "/account")
    expect(rows(page, "Statement")).to_contain_text(["Settlement=Ash v Elm · WinnerBack Home, 10.00 at 3/2", "Bet", "Deposit"])
    look("statement")
    with page.expect_download() as saved:
        button(page, "CSV").click()
    lines = list(csv.DictReader(saved.value.path().read_text("utf-8-sig").splitlines()))
    assert [(line["event"], line["bets"], line["amount"]) for line in lines[1:]] == [
        ("'=Ash v Elm", "Back Home, 10.00 at 2.50", "-10.00"),
        ("", "", "100.00"),
    ]
    with page.expect_download() as saved:
        button(page, "Export data").click()
    data = json.loads(saved.value.path().read_text())
    assert (data["person"]["date_of_birth"], len(data["payments"]), len(data["activity"])) == ("1990-12-10", 1, 3)
    account = data["account"]["account"]
    by_ctl = list(csv.DictReader(ctl(site, "accounts", "activity", account, "--csv").splitlines()))
    assert [line["amount"] for line in by_ctl] == [line["amount"] for line in lines]
    page.get_by_label("Last day").fill("2020-01-01")
    expect(page.get_by_text("No money has moved.")).to_be_visible()

    button(page, "Sign out").click()
    expect(opened.value.locator("#balance")).to_have_count(0)
    page.get_by_role("link", name="Sign in").click()
    page.get_by_role("link", name="Forgot your password?").click()
    expect(page.locator("h1")).to_have_text("Forgot your password?")
    page.get_by_label("E-mail").fill(address)
    button(page, "Send a link").click()
    page.goto(site.mailbox.link(address, "new password"))
    expect(page.locator("form [autocomplete=username]")).to_have_value(address)
    for label in ("New password", "Repeat the password"):
        page.get_by_label(label).fill(NEW_PASSWORD)
    button(page, "Set password").click()
    expect(page.get_by_text("Your password is set.")).to_be_visible()
    sign_in(page, address, NEW_PASSWORD)
    site.mailbox.take(address, "password was changed")
    expect(page.locator("#balance")).to_be_visible()

    go(page, "/payments")
    act(page, "Withdraw", "Withdraw", {"Amount": "20"})
    expect(page.get_by_role("alert")).to_contain_text("held")
    ctl(site, "accounts", "release", account)
    button(page.get_by_role("dialog"), "Withdraw").click()
    expect(rows(page, "Payments").first).to_contain_text("Requested")
    assert "20.00 GBP" in site.mailbox.take(address, "withdrawal")

    ctl(site, "log", "export", site.directory / "export")
    files = [*site.directory.glob("n?.log"), *(path for path in (site.directory / "export").rglob("*") if path.is_file())]
    texts = [path.read_text("latin-1") for path in files]
    texts += [site.http.get(f"{site.urls[1]}{path}").text for path in ("/metrics", "/v1/acts")]
    assert any(f" {account} " in text for text in texts)
    assert not [text for text in texts if re.search("ada@|Byron|1990-12-10", text, re.IGNORECASE)]


@pytest.mark.parametrize("victim", [1, 2, 3])
def test_two_registrations_of_one_address_give_one_account_though_a_node_dies(site, victim):
    address, name, others = f"twice{victim}@example.org", f"Twice{victim} Over", sorted(site.urls.keys() - {victim})
    assert [site.register(address, node, name=name).status_code for node in (victim, others[0])] == [202, 202]
    links = [site.mailbox.link(address, "confirm") for _ in range(2)]

    def confirm(link, nodes):
        for attempt in range(60):
            try:
                node = nodes[min(attempt, 1)]
                status = site.anonymously("/registrations/confirm", node, link=link, password=PASSWORD).status_code
            except httpx.TransportError:
                continue
            if status < 500:
                return status
            time.sleep(0.5)
        return None

    with ThreadPoolExecutor() as pool:
        answers = pool.map(confirm, links, [(victim, others[1]), others])
        time.sleep(0.02 * victim)
        site.kill(victim)
        # The dead node may have taken the answer to the confirmation that succeeded.
        assert sorted(answers) in ([201, 400], [400, 400])
    accounts = [row["account"] for row in site.get("/accounts")["accounts"] if row["name"] == name]
    assert accounts == [site.log_in(address).get("/me")["account"]]
    assert site.get(f"/accounts/{accounts[0]}/identity")["namesakes"] == []


def test_no_answer_reveals_an_address_and_nothing_is_stored_before_it_is_confirmed(site):
    assert site.confirm("known@example.org", 2).status_code == 201
    before = site.get("/accounts")["accounts"]
    for ask in (site.register, lambda address, node: site.anonymously("/login/recovery", node, email=address)):
        known, unknown = (ask(address, 2) for address in ("known@example.org", "unknown@example.org"))
        assert (known.status_code, known.text) == (unknown.status_code, unknown.text) == (202, "{}")
    assert "confirm/" not in site.mailbox.take("known@example.org", "has an account")
    link = site.mailbox.link("unknown@example.org", "confirm")
    assert site.anonymously("/registrations/confirm", link=link, password="not the same one").status_code == 401
    assert site.anonymously("/registrations/confirm", link=link[:-2], password=PASSWORD).status_code == 400
    assert site.get("/accounts")["accounts"] == before


def test_an_excluded_person_cannot_return_and_a_namesake_needs_staff(site, visit):
    first = site.confirm("eve@example.org", 3, name="Eve O'Neil").json()["account"]
    second = site.confirm("eve2@example.org", 3, name="Eve O'Neil").json()["account"]
    assert site.get(f"/accounts/{second}/identity")["namesakes"] == [first]
    assert "check_url" not in site.log_in("eve2@example.org").post("/accounts/me/identity/check")
    site.post(f"/accounts/{first}/exclusion", months=6)
    assert site.confirm("eve3@example.org", 3, name="ONEIL, Ms Ève Mary").status_code == 400
    (case,) = wait_for(lambda: site.get("/cases", account=second)["cases"])
    expect(visit(site, f"/operator/cases/{case['case']}").locator(".heading")).to_contain_text("excluded or timed out")
    assert "VERIFIED" in ctl(site, "accounts", "identity", second, "--set", "verified").upper()


def test_a_provider_decides_and_only_what_it_says_counts(site):
    account = site.confirm("checked@example.org", 2).json()["account"]
    session, market = site.log_in("checked@example.org"), site.new_market()
    order = {"runner": 1, "side": "BACK", "price": 200, "size": 200}
    assert "NOT_VERIFIED" in session.http.post(f"{site.urls[1]}/v1/markets/{market}/orders", json=order).text
    assert session.post("/accounts/me/identity/check")["check_url"] == "https://checks.invalid/page"
    reference = f"{account}-1"
    assert site.checks[reference]["date_of_birth"] == "1990-12-31"
    for status, secret, answer, identity in [
        ("PENDING", SECRET, 200, "PENDING"),
        ("VERIFIED", "whsec_d3Jvbmd3cm9uZ3dyb25nd3Jvbmd3cm9uZw==", 401, "PENDING"),
        ("VERIFIED", SECRET, 200, "VERIFIED"),
        ("REJECTED", SECRET, 200, "VERIFIED"),
    ]:
        assert site.report_check(reference, status, secret).status_code == answer
        assert session.get("/accounts/me/identity")["identity"] == identity
    site.post(f"/accounts/{account}/deposit", amount=1_000)
    markets, layer = [site.new_market() for _ in range(4)], site.new_account()
    for market in markets:
        site.bet(layer, market, "LAY", 200, 200)
        site.bet(Account(account, ""), market, "BACK", 200, 200)
    site.bet(Account(account, ""), market, "BACK", 200, 200)
    site.call("PUT", f"/accounts/{account}/identity", json={"identity": "REJECTED"})
    wait_for(lambda: site.get(f"/accounts/{account}")["available"] == 200)

    def hedge(market):
        return session.http.post(f"{site.urls[1]}/v1/markets/{market}/orders", json=order | {"side": "LAY"}).text

    # A hedge needs no money, and the markets are in several cells.
    assert all("NOT_VERIFIED" in hedge(market) for market in markets)
    assert refusal(session, "/accounts/me/payments/withdrawals", amount=100) == "NOT_VERIFIED"
    assert json.loads(ctl(site, "accounts", "export", account))["person"]["identity"] == "REJECTED"
    site.call("PUT", f"/accounts/{account}/identity", json={"identity": "VERIFIED"})
    wait_for(lambda: "NOT_VERIFIED" not in hedge(markets[0]))


def test_recovery_works_once_keeps_the_second_factor_and_outlasts_a_mail_server_that_is_down(site):
    address = "factor@example.org"
    assert site.confirm(address, 3).status_code == 201
    session = site.log_in(address)
    app = pyotp.TOTP(session.post("/accounts/me/factors", kind="TOTP")["secret"])
    session.post("/accounts/me/factors/confirm", code=app.now())
    site.mailbox.take(address, "sign-in was changed")
    site.mailbox.is_down = True
    assert site.anonymously("/login/recovery", 3, email=address).status_code == 202
    wait_for(lambda: "sent again later" in (site.directory / "n3.log").read_text())
    site.mailbox.is_down = False
    code = site.mailbox.link(address, "new password").rpartition("/")[2]
    attempts = [site.anonymously("/login/reset", code=code, password=new) for new in (NEW_PASSWORD, "a third phrase")]
    assert [attempt.status_code for attempt in attempts] == [200, 401]
    step = site.anonymously("/login", user=address, password=NEW_PASSWORD).json()
    assert (step.get("token"), step["factors"][0]) == (None, "TOTP")


def test_a_recovery_suspends_an_api_key_until_its_owner_confirms_it(site, visit, inspect):
    address = "keys@example.org"
    assert site.confirm(address, 2).status_code == 201
    key = site.log_in(address).post("/accounts/me/keys", name="bot", scopes=["read"])["token"]
    assert site.anonymously("/login/recovery", 2, email=address).status_code == 202
    code = site.mailbox.link(address, "new password").rpartition("/")[2]
    assert site.anonymously("/login/reset", code=code, password=NEW_PASSWORD).status_code == 200
    page = visit(site, "/security", Account(0, site.post("/login", user=address, password=NEW_PASSWORD)["token"]))
    expect(rows(page, "Keys")).to_contain_text(["Suspended"])
    assert not site.accepts(key)
    inspect(page, "suspended-key")
    act(page, "Confirm bot", "Confirm")
    expect(rows(page, "Keys")).to_contain_text(["Never"])
    wait_for(lambda: site.accepts(key))


def test_public_markets_have_etags_and_a_limit_per_address(site):
    site.new_market()
    url = f"{site.urls[3]}/v1/public/markets"
    with httpx.Client(trust_env=False) as http:

        def is_revalidated():
            time.sleep(0.5)
            return http.get(url, headers={"If-None-Match": http.get(url).headers.get("etag", "")}).status_code == 304

        wait_for(is_revalidated)
        assert {http.get(url).status_code for _ in range(200)} == {200, 429}


def test_dev_shows_its_mail(dev, new_page):
    body = {"email": "a@example.org", "password": PASSWORD, "name": "A B", "date_of_birth": "1990-01-01"}
    dev.post("/registrations", country="GB", terms_version="demo", **body)
    page = new_page()
    page.goto(f"{dev.urls[1]}/console/#/mail")
    page.get_by_role("link", name="#/confirm/").click()
    page.get_by_label("Password").fill(PASSWORD)
    button(page, "Open my account").click()
    expect(fact(page, "Status")).to_have_text("Unverified")
