"""Tokens, roles and users' text."""

from playwright.sync_api import expect

from screens import act, button, expect_toast, fill_slip, go, tabs, take_secret

MARKUP = "<img src=x onerror=alert(1)>"


def test_names_stay_text(cluster, visit):
    account, market = cluster.new_account(MARKUP), cluster.new_market((MARKUP, "B"), event_name=MARKUP, rules=MARKUP)
    path = f"/markets/{market}"
    bettor, operator = visit(cluster, path, account), visit(cluster, "/")
    fill_slip(bettor, "back", "5", price="2")
    button(bettor, "Place bet").click()
    expect_toast(bettor, MARKUP)
    for page, screens in (
        (bettor, [path, f"{path}/ladder", f"{path}/chart", "/markets", "/positions", "/account"]),
        (operator, ["/operator/markets", f"/operator{path}", "/operator/accounts", f"/operator/accounts/{account.id}"]),
    ):
        for screen in screens:
            go(page, screen)
            expect(page.locator("main")).to_contain_text(MARKUP)
            assert page.locator("img[src=x]").count() == 0


def test_an_account_gets_no_operator_data(cluster, visit):
    account, other = cluster.new_account(), cluster.new_account()
    page = visit(cluster, "/", account)
    names = ["Exchange", "Sportsbook", "Positions", "Account", "Payments", "Limits", "Security", "API"]
    expect(tabs(page)).to_have_text(names)
    screens = "overview", "nodes", "money", "markets", "accounts", f"accounts/{other.id}", "cases", "approvals", "staff"
    for screen in screens:
        go(page, f"/operator/{screen}")
        expect(page.get_by_role("heading")).to_have_text("Not allowed")
    headers = {"Authorization": f"Bearer {account.token}"}
    for path in "cluster", "cluster/stats", "audit", "accounts", f"accounts/{other.id}", "dev/nodes":
        assert cluster.http.get(f"{cluster.urls[1]}/v1/{path}", headers=headers).status_code == 403


def test_a_link_leaves_its_token_only_in_the_tab(cluster, visit):
    page = visit(cluster, "/account", cluster.new_account())
    assert page.url.endswith("/console/#/account")
    assert page.context.storage_state() == {"cookies": [], "origins": []}
    page.goto(f"{cluster.urls[1]}/console/#token={cluster.token}")
    expect(page).to_have_url(f"{cluster.urls[1]}/console/#/operator/overview")
    button(page, "Sign out").click()
    expect(page.get_by_label("Token")).to_be_empty()


def test_the_form_signs_in_until_the_token_is_revoked(cluster, new_page):
    account, page = cluster.new_account(), new_page()
    page.goto(cluster.urls[3])
    page.get_by_label("Token").fill("wrong")
    button(page, "Sign in with a token").click()
    expect(page.get_by_role("alert")).to_contain_text("wrong or has been revoked")
    page.get_by_label("Token").fill(f' "Bearer {account.token}" ')
    button(page, "Sign in with a token").click()
    expect(page.locator("#balance")).to_have_text("1,000.00")
    cluster.call("DELETE", f"/accounts/{account.id}/tokens")
    expect(page.get_by_text("has been revoked")).to_be_visible()
    expect(page.locator("#balance")).to_have_count(0)


def test_the_operator_sets_up_and_withdraws_a_login(cluster, visit):
    account = cluster.new_account()
    page = visit(cluster, f"/operator/accounts/{account.id}")
    act(page, "Set password", "Save", {"User name": "Bot-1", "New password": "long enough", "Repeat": "long enough"})
    act(page, "New application key", "Create key")
    assert take_secret(page).startswith("sh_app_")
    login = cluster.get(f"/accounts/{account.id}/login")
    assert (login["user"], len(login["keys"])) == ("bot-1", 1)
    act(page, "Disable login", "Disable")
    expect(page.get_by_text("No password")).to_be_visible()
