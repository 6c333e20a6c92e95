"""Results that rest before they pay, and the acts on a match that need a second trader."""

import re

import pytest
from playwright.sync_api import expect

from exchange import wait_for
from screens import act, button, expect_toast, go, rows, submit

COUNTDOWN = re.compile(r"Pays in about \d+\ss")


@pytest.fixture(scope="module")
def traders(nodes):
    nodes.start_all()
    return [nodes.new_staff(user, "trader", name=f"<i>{user}") for user in ("ann", "bob")]


def back(cluster, *markets):
    """An account that has backed each market's first runner with 10.00 at 3.00."""
    backer, layer = cluster.new_account(), cluster.new_account()
    for market in markets:
        cluster.bet(layer, market, "LAY", 300, 1_000)
        cluster.bet(backer, market, "BACK", 300, 1_000)
    return backer


def expect_available(cluster, account, amount):
    wait_for(lambda: cluster.get(f"/accounts/{account.id}")["available"] == amount)


def proposal(page):
    """Closes the message about a new proposal, and returns its number."""
    message = page.get_by_role("dialog", name="Waiting for approval")
    number = int(message.get_by_role("link").inner_text().split()[1])
    button(message, "Done").click()
    return number


def test_a_customer_follows_a_result_through_a_review_to_its_payout(cluster, traders, visit, inspect):
    market = cluster.new_market(("<b>Ash", "Elm"), commission_bp=0, event_name="Final")
    backer = back(cluster, market)
    customer = visit(cluster, f"/markets/{market}", backer)
    giver = visit(cluster, f"/operator/markets/{market}", traders[0])
    act(giver, "Settle", "Review", {"<b>Ash": "Won"})
    expect(giver.get_by_role("dialog", name="Confirm")).to_contain_text("paid after the result's rest")
    submit(giver, "Confirm")
    banner = customer.locator(".banner")
    expect(banner).to_contain_text("Result pendingWinner: <b>Ash")
    expect(banner).to_contain_text(COUNTDOWN)
    inspect(customer, "pending-result")
    expect(giver.locator(".lifecycle")).to_contain_text(COUNTDOWN)
    expect(giver.locator(".lifecycle button")).to_have_text(["Correct", "Void"])
    expect(button(giver, "Confirm")).to_have_count(0)
    for screen in "/markets", "/positions":
        go(customer, screen)
        expect(customer.locator("main")).to_contain_text(re.compile(f"{COUNTDOWN.pattern} · Winner: <b>Ash"))
        inspect(customer, f"pending-{screen[1:]}")
    go(customer, f"/markets/{market}")

    act(giver, "Correct", "Review", {"Elm": "Won"})
    submit(giver, "Confirm")
    other = proposal(giver)
    expect(banner).to_contain_text("Payout stopped for a review")
    second = visit(cluster, "/operator/inbox", traders[1])
    expect(rows(second, "Approvals")).to_contain_text(["Final · Winner · winners: #2 Elm"])
    expect(rows(second, "Pending results")).to_have_count(0)
    traders[1].post(f"/approvals/{other}/reject")
    expect(banner).to_contain_text(COUNTDOWN)
    expect(rows(second, "Pending results")).to_contain_text(["Final · WinnerBy <i>ann"])

    go(second, f"/operator/markets/{market}")
    expect(second.locator("main")).to_contain_text("<b>Ash wins.")
    expect_available(cluster, backer, 99_000)
    act(second, "Confirm", "Confirm and pay")
    expect(banner).to_have_text("SettledYour result after commission: +20.00")


@pytest.mark.parametrize("screen", ["inbox", "match"])
def test_a_second_trader_confirms_all_results_of_a_match(cluster, traders, visit, inspect, screen):
    event, markets = cluster.new_match()
    back(cluster, *markets)
    traders[0].post(f"/matches/{event}/score", full_time={"home": 2, "away": 0})
    page = visit(cluster, "/operator/inbox" if screen == "inbox" else f"/operator/markets/{markets[0]}", traders[1])
    expect(rows(page, "Pending results" if screen == "inbox" else "Markets of the event")).to_contain_text(
        ["Winner: Ash", "Winner: Over"]
    )
    inspect(page, f"confirm-{screen}")
    act(page, "Confirm all 2" if screen == "inbox" else "Confirm all results", "Confirm and pay")
    expect_toast(page, "Confirmed.")
    assert [market["status"] for market in cluster.get(f"/matches/{event}")["markets"]] == ["CLOSED"] * 2


def test_a_result_that_was_replaced_behind_the_form_is_not_confirmed(cluster, traders, visit):
    event, markets = cluster.new_match()
    back(cluster, markets[0])
    cluster.post(f"/matches/{event}/score", full_time={"home": 1, "away": 0})
    page = visit(cluster, "/operator/markets", traders[1])
    button(page, "Result pending").click()
    button(page, "Confirm").click()
    expect(page.get_by_role("dialog")).to_contain_text("Winner: Ash")
    cluster.post(f"/matches/{event}/score", full_time={"home": 0, "away": 1})
    submit(page, "Confirm and pay")
    expect(page.get_by_role("alert")).to_contain_text("has another result now")
    assert cluster.get(f"/markets/{markets[0]}")["pending_result"]["winners"] == ["Elm"]
    cluster.post(f"/markets/{markets[0]}/confirm")


@pytest.mark.parametrize("verb", ["score", "abandon"])
def test_the_operator_pays_at_once(cluster, visit, verb):
    event, markets = cluster.new_match()
    backer = back(cluster, *markets)
    cluster.post(f"/matches/{event}/score", live={"home": 0, "away": 1})
    page = visit(cluster, f"/operator/markets/{markets[0]}")
    if verb == "score":
        act(page, "Report score", "Review", {"Period": "Final at full time"})
    else:
        button(page, "Abandon").click()
    expect(page.get_by_role("dialog", name="Confirm")).to_contain_text("Ash 0-1 Elm")
    page.get_by_label("Pay at once").check()
    submit(page, "Confirm")
    expect(rows(page, "Markets of the event")).to_contain_text(["Closed", "Closed"])
    if verb == "abandon":
        expect_available(cluster, backer, 100_000)


def test_a_traders_abandonment_rests_and_keeps_what_the_score_has_decided(cluster, traders, visit):
    event, markets = cluster.new_match()
    back(cluster, *markets)
    cluster.post(f"/matches/{event}/score", live={"home": 2, "away": 0})
    page = visit(cluster, f"/operator/markets/{markets[0]}", traders[0])
    button(page, "Abandon").click()
    expect(page.get_by_role("dialog")).to_contain_text("Abandoned: Ash 2-0 Elm.")
    expect(page.get_by_label("Pay at once")).to_have_count(0)
    submit(page, "Confirm")
    support = visit(cluster, f"/operator/markets/{markets[0]}", cluster.new_staff("desk", "support"))
    for reader in page, support:
        expect(rows(reader, "Markets of the event")).to_contain_text(["s · Void", "s · Winner: Over"])
    expect(page.get_by_role("button", name=re.compile("Confirm|Teams|Open"))).to_have_count(0)
    for market in markets:
        cluster.post(f"/markets/{market}/confirm")


def test_proposals_are_named_and_approved_in_one_step(cluster, traders, visit, inspect):
    event, markets = cluster.new_match()
    settled = [cluster.new_market(event_name=name) for name in ("Early", "Late")]
    first = visit(cluster, f"/operator/markets/{markets[0]}", traders[0])
    act(first, "Teams", "Rename", {"Home": "<u>Oak"})
    numbers = [proposal(first)]
    for market in settled:
        cluster.post(f"/markets/{market}/settle", winners=[1])
        go(first, f"/operator/markets/{market}")
        act(first, "Finalise", "Finalise")
        numbers.append(proposal(first))
    go(first, "/operator/inbox")
    expect(first.get_by_role("link", name="3 proposals for others")).to_be_visible()
    expect(rows(first, "Approvals")).to_have_count(0)

    second = visit(cluster, "/operator/inbox", traders[1])
    expect(second.get_by_role("heading", name="Approvals 3")).to_be_visible()
    for text in "Rename teamsAsh v Elm: <u>Oak v Elm", "Make result finalEarly · Winner", "<i>ann":
        expect(second.get_by_role("group", name="Approvals")).to_contain_text(text)
    second.get_by_role("checkbox", name=f"Select proposal {numbers[0]}", exact=True).click()
    expect(button(second, "Approve 1 selected")).to_be_enabled()
    inspect(second, "inbox-selection")
    button(second, "Select all").click()
    button(second, "Approve 3 selected").click()
    traders[0].post(f"/approvals/{numbers[2]}/reject")
    submit(second, "Approve")
    expect(second.get_by_role("dialog", name="2 of 3 approved")).to_contain_text(f"Proposal {numbers[2]}: ")
    assert cluster.get(f"/matches/{event}")["name"] == "<u>Oak v Elm"
    assert [cluster.get(f"/markets/{market}")["finalised"] for market in settled] == [True, False]


def test_reopening_a_market_whose_outcome_was_reported_waits_for_approval(cluster, traders, visit):
    event, markets = cluster.new_match()
    rich = [cluster.new_account(funds=10**8) for _ in range(2)]
    for account, side in zip(rich, ("LAY", "BACK"), strict=True):
        cluster.bet(account, markets[1], side, 200, cluster.get("/policy")["market_threshold"])
    cluster.post(f"/matches/{event}/in-play")
    for goals in 2, 1:
        cluster.post(f"/matches/{event}/score", live={"home": goals, "away": 0})
    page = visit(cluster, f"/operator/markets/{markets[1]}", traders[0])
    for opener in "Open", "Open all":
        button(page, opener).click()
        traders[1].post(f"/approvals/{proposal(page)}/reject")
    expect(rows(page, "Markets of the event")).to_contain_text(["In play", "Suspended"])


def test_the_inbox_lists_wrong_results_and_those_that_a_restore_has_stopped(cluster, traders, new_page):
    """Only an upgrade and a restore leave these, so the list is made up."""
    market = cluster.new_market()
    names = {"market": market, "event": 1, "event_name": "<b>Old", "name": "Winner"}
    result = {"void": False, "fractions": [{"runner": 2, "numerator": 1, "denominator": 1}]}
    pending = {"result": result, "winners": ["Away"], "given": 1, "seconds_left": None, "stopped": False}
    row = names | {"pending_result": pending, "giver": {"kind": "operator"}, "at_stake": 100, "can_confirm": True}
    answer = {"results": [row], "wrong": [names | {"due": result, "winners": ["Away"]}], "complete": True}
    page = new_page()
    page.route("**/v1/pending-results", lambda route: route.fulfill(json=answer))
    page.goto(f"{cluster.urls[1]}/console/#/operator/inbox?token={traders[0].token}")
    expect(rows(page, "Pending results")).to_contain_text(["Winner: AwayWaits for confirmation"])
    expect(rows(page, "Wrong results")).to_have_text(["<b>Old · WinnerWinner: Away"])
    rows(page, "Wrong results").get_by_role("link").click()
    expect(page).to_have_url(re.compile(f"/operator/markets/{market}$"))
