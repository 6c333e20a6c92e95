"""The operator's screens change and show what the API does."""

import re
import signal
import time

import pytest
from playwright.sync_api import expect

from exchange import money, wait_for
from screens import act, button, expect_toast, go, rows, submit, tile


def expect_actions(page, *names):
    expect(page.locator(".lifecycle button")).to_have_text(list(names))


def confirm(page, words):
    expect(page.get_by_role("dialog", name="Confirm")).to_contain_text(words)
    submit(page, "Confirm")
    expect(page.locator("main")).to_contain_text(words)


def shown_market(cluster, page):
    expect_actions(page, "Void", "Open")
    return cluster.get(f"/markets/{page.url.rsplit('/', 1)[1]}")


def expect_available(cluster, account, amount):
    wait_for(lambda: cluster.get(f"/accounts/{account.id}")["available"] == amount)


def test_markets_are_created_in_new_and_existing_events(cluster, visit):
    rowing = {"id": 77, "name": "Rowing"}
    cluster.call("PUT", "/catalogue/events/5", json={"name": "Heats", "sport": rowing})
    page = visit(cluster, "/operator/markets")
    act(page, "New market", "Create market", {"Event name": " Regatta ", "Sport": "rowing", "Runners": "Ash\nAsh"})
    expect(page.get_by_role("alert")).to_have_text("Ash is listed twice.")
    terms = {"Commission": "2,5 %", "Bet delay": "3", "Start": "2099-06-01T12:00", "Non-runners": "Not allowed"}
    submit(page, "Create market", {"Runners": "Ash\n\n Birch \n"} | terms)
    market = shown_market(cluster, page)
    assert [runner["name"] for runner in market["runners"]] == ["Ash", "Birch"]
    assert (market["commission_bp"], market["bet_delay_s"], market["non_runners"]) == (250, 3, "NONE")
    assert market["start"] == page.evaluate("new Date(2099, 5, 1, 12).getTime()")
    assert cluster.get(f"/catalogue/events/{market['event']}")["sport"] == rowing
    expect(button(page, "Remove Ash")).to_have_count(0)

    act(page, "Add market", "Create market", {"Market name": "Margin", "Runners": "Short\nLong"})
    expect(page.locator(".heading")).to_contain_text("Margin")
    assert shown_market(cluster, page)["event"] == market["event"]
    go(page, "/operator/markets")
    act(page, "New market", "Create market", {"Event(?! name)": "Heats", "Runners": "Ash\nBirch"})
    assert shown_market(cluster, page)["event"] == 5
    button(page, "Void").click()
    confirm(page, "The market is void")

    go(page, "/operator/markets")
    page.get_by_label("Search markets").fill("heats")
    expect(page.get_by_text("No market matches.")).to_be_visible()
    button(page, "Closed").click()
    expect(page.locator("tbody a")).to_have_text(["Heats · Winner"])


def test_a_market_runs_to_a_corrected_dead_heat(cluster, visit):
    market = cluster.new_market(["Ash", "Birch", "Cedar", "Elm"], non_runners="COVERED")
    backer = cluster.new_account()
    cluster.bet(backer, market, "BACK", 500, 1000)
    cluster.bet(cluster.new_account(), market, "LAY", 500, 1000)
    page = visit(cluster, f"/operator/markets/{market}")
    act(page, "Remove Elm", "Remove runner", {"Reduction factor": "20"})
    expect_actions(page, "Turn in play", "Settle", "Void", "Open")
    button(page, "Open").click()
    act(page, "Turn in play", "Turn in play", {"Bet delay": "2"})
    button(page, "Suspend").click()
    expect_actions(page, "Settle", "Void", "Open")
    assert cluster.get(f"/markets/{market}")["bet_delay_s"] == 2

    act(page, "Settle", "Review", {"Ash": "Won", "Birch": "Won"})
    expect(page.get_by_role("alert")).to_contain_text("has 1 winner, and you marked 2")
    submit(page, "Review", {"Ash": "Dead heat", "Birch": "Dead heat"})
    assert cluster.get(f"/markets/{market}")["result"] is None
    confirm(page, "A dead heat pays Ash on 1/2 and Birch on 1/2 of the stake.")
    expect_available(cluster, backer, 101_000)
    act(page, "Correct", "Review", {"Cedar": "Won"})
    confirm(page, "Cedar wins. Every other runner loses.")
    expect_available(cluster, backer, 99_000)
    act(page, "Finalise", "Finalise")
    expect_actions(page)
    assert cluster.get(f"/markets/{market}")["finalised"]


def test_a_dead_heat_shares_the_places_left(cluster, visit):
    page = visit(cluster, f"/operator/markets/{cluster.new_market('ABCDE', winners=3)}")
    act(page, "Settle", "Review", {"A": "Won"} | dict.fromkeys("BCD", "Dead heat"))
    confirm(page, "A wins. A dead heat pays B on 2/3, C on 2/3 and D on 2/3 of the stake.")


def test_an_account_is_created_and_managed(cluster, visit):
    page = visit(cluster, "/operator/accounts")
    act(page, "New account", "Create account", {"Name": "Syndicate"})
    headers = {"Authorization": f"Bearer {page.get_by_label('Token').input_value()}"}
    submit(page, "Open account")
    act(page, "Deposit", "Deposit", {"Amount": "1,250.50"})
    act(page, "Withdraw", "Withdraw", {"Amount": "50"})
    act(page, "Set cap", "Save", {"Cap": "300"})
    act(page, "Set discount", "Save", {"Discount": "12.5%"})
    expect(tile(page, "Discount")).to_have_text("12.5%")
    expect(page.locator("tbody tr")).to_contain_text(["Withdrawal", "Deposit"])
    account = cluster.call("GET", "/accounts/me", headers=headers)
    assert (account["available"], account["cap"], account["discount_bp"]) == (120_050, 30_000, 1250)
    act(page, "Set cap", "Save", {"Cap": ""})
    expect(page.get_by_text("No exposure cap")).to_be_visible()


def test_accounts_are_found_by_name_and_number(cluster, visit):
    for number in range(1, 53):
        cluster.post("/accounts", account=900 + number, name=f"Café {number}")
    page = visit(cluster, "/operator/accounts")
    search, names = page.get_by_role("searchbox"), page.locator("tbody a")
    search.fill("907")
    expect(names).to_have_text(["Café 7"])
    search.fill(" CAFE ")
    expect(names).to_have_count(50)
    button(page, "Next").click()
    expect(names).to_have_text(["Café 51", "Café 52"])


def test_money_equals_the_audit_and_leads_to_debtors(cluster, visit):
    page = visit(cluster, "/operator/money")
    expect(tile(page, "Debts")).to_have_text("0.00")
    market, debtor = cluster.new_market(commission_bp=500), cluster.new_account("Debtor", funds=1000)
    cluster.bet(debtor, market, "BACK", 300, 1000)
    cluster.bet(cluster.new_account(), market, "LAY", 300, 1000)
    cluster.post(f"/markets/{market}/settle", winners=[1])
    expect_available(cluster, debtor, 2900)
    cluster.post(f"/accounts/{debtor.id}/withdraw", amount=2900)
    cluster.post(f"/markets/{market}/resettle", winners=[2])
    wait_for(lambda: cluster.get("/audit")["owed"])
    button(page, "Run audit").click()
    expect(tile(page, "Debts")).to_have_text("29.00")
    expect(rows(page, "Worst case").filter(has_text="Debt").locator("td.num")).to_have_text("29.00")
    audit = cluster.get("/audit")
    classes = ["available", "margin", "held", "in_flight", "clearing", "owed", "commission", "rounding", "cross"]
    amounts = [*(audit[name] for name in classes), -audit["external"], 0]
    others = rows(page, "Ledger classes").filter(has_not_text="sportsbook")
    expect(others.locator("td.num")).to_have_text(list(map(money, amounts)))
    for text in "the ledgers balance", audit["warnings"][0], audit["ledgers"][0]["hash"]:
        expect(page.locator("main")).to_contain_text(text)
    page.get_by_role("link", name="Find the accounts").click()
    button(page, "In debt").click()
    expect(page.locator("tbody a")).to_have_text(["Debtor"])


def test_the_matrix_names_troubles_among_many_cells(cluster, visit):
    status = cluster.get("/cluster")
    replicas = [{"node": node, "applied": 5000, "committed": 5000, "halted": None} for node in (1, 2, 3)]
    cells = [{"cell": f"c{n}", "leader": 1, "term": 1, "replicas": replicas, "outbox": []} for n in range(256)]
    cells[7]["leader"] = None
    cells[9]["group"] = "c0"
    cells[8]["outbox"] = [{"to": "c7", "waiting": 4, "age_ms": 31_000}]
    cells[9]["replicas"] = [replicas[0], replicas[1] | {"halted": "at 9"}, replicas[2] | {"applied": 1}]
    files = [{"key": key, "segments": 2, "snapshots": 1, "volumes": 4} for key in (None, "0123456789abcdef")]
    for node in status["nodes"]:
        node.pop("encryption", None)
    status["nodes"][0]["encryption"] = {"key": "0123456789abcdef", "pending": 7, "files": files}
    page = visit(cluster, "/operator/nodes")
    page.route("**/v1/cluster", lambda route: route.fulfill(json=status | {"cells": cells}))
    troubles = ["No leader in c7.", "over 30 s in c8.", "n2 has halted in c9.", "1,000 entries behind in c9."]
    expect(page.locator(".health li")).to_contain_text(troubles)
    expect(page.locator('[data-key="c9"] td')).to_contain_text(["Leader", "Halted", "lag 4,999", "c0"])
    expect(button(page, "Stop n2")).to_have_count(0)
    expect(rows(page, "Files by key")).to_have_text(["n1Not encrypted Old7", "n10123456789abcdef 7"])


def test_the_settings_name_a_node_that_disagrees(cluster, visit, inspect):
    page = visit(cluster, "/operator/settings")
    expect(rows(page, "Settings").filter(has_text="identity.required_for")).to_contain_text("bets,deposits")
    cluster.kill(3)
    cluster.flags = ["--registration-min-age", 21]
    cluster.start_all()
    cluster.flags = []
    expect(rows(page, "Settings").first.locator("td")).to_have_text(["registration.min_age", "18", "n3 21"])
    inspect(page, "settings-disputed")
    cluster.kill(3)


@pytest.mark.slow
def test_health_is_claimed_only_while_it_is_known(cluster, visit):
    health = visit(cluster, "/operator/overview").locator(".health")
    expect(health).to_contain_text("healthy: 3 of 3 nodes up")
    cluster.kill(3)
    expect(health).to_contain_text("n3 does not answer. Restart it")
    cluster.processes[1].send_signal(signal.SIGSTOP)
    expect(health).to_contain_text("health is unknown")
    cluster.kill(1)


@pytest.mark.slow
def test_dev_stops_and_starts_nodes(dev, visit):
    page = visit(dev, "/operator/nodes")
    button(page, "Stop n2").click()
    expect(page.locator(".health")).to_contain_text(re.compile(r"2 of 3 nodes up, (\d+) of \1 cells"))
    expect(page.get_by_label("Recent changes")).to_contain_text("n2 stopped answering")
    button(page, "Stop n3").click()
    expect_toast(page, re.compile("start", re.IGNORECASE))
    button(page, "Start n2").click()
    expect(page.locator(".health")).to_contain_text("healthy")

    button(page, "Stop n1").click()
    expect(page).to_have_url(f"{dev.urls[2]}/console/#/operator/nodes")
    expect(tile(page, "Audit sum")).to_have_text("0.00")
    expect(tile(page, "Bets a second")).to_have_text(re.compile("[1-9]"))
    button(page, "Start n1").click()
    expect(page.locator(".health")).to_contain_text("3 of 3 nodes up")


@pytest.mark.slow
def test_a_calendar_entry_raises_the_desired_nodes(cluster, visit):
    page = visit(cluster, "/operator/forecast")
    expect(tile(page, "Desired storage nodes")).to_have_text("3")
    start = time.strftime("%Y-%m-%dT%H:%M", time.localtime(time.time() + 600))
    act(page, "New entry", "Add entry", {"Name": "<b>Final</b>", "Start": start})
    expect(page.get_by_role("alert")).to_contain_text("Enter the commands")
    submit(page, "Add entry", {"Commands": "240,000"})
    expect(page.get_by_role("group", name="Expected peaks")).to_contain_text("<b>Final</b>")
    expect(tile(page, "Desired storage nodes")).to_have_text("5")
    act(page, "Remove", "Remove entry")
    expect(page.get_by_text("No peak is announced.")).to_be_visible()
    assert cluster.get("/cluster/forecast")["entries"] == []


def test_a_handicap_market_is_created_and_settled_by_its_score(cluster, visit):
    page = visit(cluster, "/operator/markets")
    lines = {"Kind": "Handicap", "Runners": "Ash\nElm", "First line": "-1", "Last line": "−0,25"}
    act(page, "New market", "Create market", {"Event name": "Ash v Elm"} | lines)
    market = shown_market(cluster, page)
    assert [runner["name"] for runner in market["runners"][:4]] == ["Ash -1", "Elm +1", "Ash -0.75", "Elm +0.75"]
    button(page, "Open").click()
    backer = cluster.new_account()
    expect(button(page, "Suspend")).to_be_visible()
    for account, side in (cluster.new_account(), "LAY"), (backer, "BACK"):
        cluster.bet(account, market["market"], side, 190, 10_000, runner=market["runners"][2]["runner"])
    act(page, "Settle", "Review", {"Home goals": "2", "Away goals": "1"})
    expect(page.get_by_role("dialog", name="Confirm")).to_contain_text("The final score is 2-1.")
    submit(page, "Confirm")
    expect(page.locator("main")).to_contain_text("Ash -0.75 wins half. Ash -1 is a push.")
    expect_available(cluster, backer, 100_000 + 4_500 - 225)


def test_a_goal_shows_and_suspends_and_the_final_score_settles_the_match(cluster, visit):
    markets = [{"rule": "MATCH_ODDS"}, {"rule": "OVER_UNDER", "lines": [0.5]}]
    fixture = {"home": "Ash", "away": "Elm", "start": "2099-06-01T12:00Z", "markets": markets}
    cluster.call("PUT", "/matches/4077", json=fixture)
    market = cluster.get("/matches/4077")["markets"][0]["market"]
    page = visit(cluster, f"/operator/markets/{market}")

    def expect_statuses(*statuses):
        wait_for(lambda: tuple(one["status"] for one in cluster.get("/matches/4077")["markets"]) == statuses)

    button(page, "Open all").click()
    expect_statuses("OPEN", "OPEN")
    act(page, "All in play", "Turn all in play")
    act(page, "Report score", "Review", {"Ash": "1"})
    submit(page, "Confirm")
    expect_statuses("SUSPENDED", "SUSPENDED")
    button(page, "Open all").click()
    expect_statuses("OPEN", "SUSPENDED")
    expect(page.locator("main")).to_contain_text("Market decided")

    go(page, f"/markets/{market}")
    expect(page.locator("#score")).to_have_text("Ash 1-0 Elm")
    go(page, f"/operator/markets/{market}")
    act(page, "Report score", "Review", {"Ash": "1", "Elm": "2", "Period": "Final at full time"})
    submit(page, "Confirm")
    expect(page.locator("main")).to_contain_text("Elm wins.")
    expect_statuses("CLOSED", "CLOSED")
