"""Proposals and their approval. The policy stays on, so this module has the cluster to itself."""

import pytest
from playwright.sync_api import expect

from screens import act, button, fact, go, rows, submit, tile


@pytest.fixture(scope="module")
def admins(nodes):
    nodes.start_all()
    return [nodes.new_staff(user, "admin", "payments", "risk", name=f"<i>{user}") for user in ("ann", "bob")]


def test_a_second_person_approves_and_the_act_names_both(cluster, admins, visit, inspect):
    account = cluster.new_account()
    first = visit(cluster, "/operator/staff", admins[0])
    button(first, "Change policy").click()
    expect(fact(first, "Second person")).to_have_text("Required of staff and keys")
    inspect(first, "policy")
    submit(first, "Save", {"Second person": "Required of everyone", "Payment threshold": "2,000", "Winnings rest": "90"})
    button(first, "Done").click()
    # Until now, the operator's token is a second person too.
    act(visit(cluster, "/operator/approvals"), "Approve", "Approve")
    expect(fact(first, "Second person")).to_have_text("Required of everyone")
    expect(fact(first, "Winnings rest")).to_have_text("90 s")
    go(first, f"/operator/accounts/{account.id}")
    act(first, "Deposit", "Deposit", {"Amount": "7,000"})
    button(first, "Done").click()
    act(first, "Deposit", "Deposit", {"Amount": "5,000", "Reason": "50% + naïve <b>"})
    first.get_by_role("dialog", name="Waiting for approval").get_by_role("link").click()
    expect(first.get_by_role("group", name="Approval")).to_contain_text("Deposit 5,000.00")
    expect(first.locator("main button")).to_have_text(["Retract"])

    operator = visit(cluster, "/operator/approvals")
    expect(rows(operator, "Pending")).to_have_count(2)
    expect(operator.locator("main button")).to_have_count(0)

    second = visit(cluster, "/operator/approvals", admins[1])
    button(rows(second, "Pending").filter(has_text="7,000.00"), "Reject").click()
    submit(second, "Reject")
    expect(rows(second, "Decided")).to_contain_text(["Rejected"])
    inspect(second, "approvals")
    act(second, "Approve", "Approve", {"Reason": "Saw the transfer"})
    expect(rows(second, "Pending")).to_have_count(0)
    go(second, f"/operator/accounts/{account.id}")
    expect(tile(second, "Available")).to_have_text("6,000.00")
    second.get_by_role("link", name="View acts").click()
    for text in "<i>ann", "5,000.00", "50% + naïve <b>", "Done", "Approved by <i>bob", "Saw the transfer":
        expect(rows(second, "Acts").first).to_contain_text(text)
    second.get_by_label("Person").select_option(label="<i>bob")
    expect(rows(second, "Acts")).to_have_count(2)


def test_dismissing_a_case_that_holds_waits_for_a_second_person(cluster, admins, visit):
    case = cluster.new_case(cluster.new_account())
    page = visit(cluster, f"/operator/cases/{case}", admins[0])
    act(page, "Dismiss", "Dismiss", {"Reason": "A fair price"})
    button(page, "Done").click()
    expect(page.locator("main")).to_contain_text("<i>ann has proposed to dismiss this case")
    expect(page.locator("main button")).to_have_text(["Confirm"])

    page = visit(cluster, "/operator/approvals", admins[1])
    act(page, "Approve", "Approve")
    rows(page, "Decided").get_by_role("link", name=f"Case {case}").click()
    expect(fact(page, "Status")).to_have_text("Dismissed")
    expect(page.locator("main")).to_contain_text("Note: A fair price")
