"""The queue of cases, and their review."""

import pytest
from playwright.sync_api import expect

from screens import act, button, fact, go, rows, submit

MARKUP = "<img src=x onerror=alert(1)>"


@pytest.mark.usefixtures("unwatched")
def test_a_case_holds_a_withdrawal_until_it_is_dismissed(cluster, visit):
    account, giver = cluster.new_account(), cluster.new_account()
    figures = [{"name": "Net gain", "value": "400.00", "threshold": "200.00"}, {"name": MARKUP, "value": MARKUP}]
    case = cluster.new_case(account, summary=MARKUP, figures=figures, related=[giver.id])
    customer = visit(cluster, "/account", account)
    act(customer, "Withdraw", "Withdraw", {"Amount": "10"})
    expect(customer.get_by_role("alert")).to_contain_text("held for a security check")

    page = visit(cluster, "/operator/overview", cluster.new_staff("analyst", "risk"))
    page.get_by_role("link", name="1 open case").click()
    expect(rows(page, "Cases")).to_contain_text([MARKUP])
    page.get_by_role("link", name="Dumping").click()
    expect(rows(page, "Figures").locator("td")).to_have_text(["Net gain", "400.00", "200.00", MARKUP, MARKUP, "–"])
    assert page.locator("main img").count() == 0
    act(page, "Confirm", "Confirm", {"Reason": "Same household"})
    expect(fact(page, "Hold on withdrawals")).to_have_text("Until dismissed")
    expect(page.locator("main")).to_contain_text("Note: Same household")
    page.get_by_role("link", name=f"Account {giver.id}").click()
    expect(rows(page, "Cases")).to_contain_text(["Confirmed"])
    go(page, f"/operator/cases/{case}")
    act(page, "Dismiss", "Dismiss")
    expect(fact(page, "Status")).to_have_text("Dismissed")
    submit(customer, "Withdraw")
    expect(customer.locator("#balance")).to_have_text("990.00")


def test_an_auditor_pages_and_filters_the_queue_but_cannot_review(cluster, visit):
    account = cluster.new_account()
    cases = [cluster.new_case(account, rule="wash", hold=False, at=day * 86_400_000) for day in range(1, 28)]
    cluster.post(f"/cases/{cases[-1]}/confirm")
    page = visit(cluster, "/operator/cases", cluster.new_staff("reader", "auditor"))
    expect(rows(page, "Cases")).to_have_count(25)
    button(page, "Next").click()
    expect(rows(page, "Cases")).to_have_count(1)
    button(page, "Confirmed").click()
    rows(page, "Cases").filter(has_text="Confirmed").get_by_role("link", name="Wash").click()
    expect(page.get_by_role("heading", level=1)).to_have_text(f"Case {cases[-1]}: Wash")
    expect(page.locator("main button")).to_have_count(0)
