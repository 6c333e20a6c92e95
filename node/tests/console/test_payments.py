"""Deposits and withdrawals through the fake provider of `dev`."""

from playwright.sync_api import expect

from exchange import Account
from screens import act, button, rows, tabs


def test_a_new_customer_deposits_and_withdraws_and_the_operator_approves_and_reconciles(dev, visit, inspect):
    created = dev.post("/accounts", name="Newcomer")
    page = visit(dev, "/account", Account(created["account"], created["token"]))
    # The button leads to the provider's withdrawal.
    button(page, "Withdraw").click()
    act(page, "Deposit", "Deposit", {"Amount": "2000"})
    with page.expect_popup() as opened:
        page.get_by_role("link", name="Pay 2,000.00").click()
    button(opened.value, "Pay").click()
    expect(opened.value.get_by_role("status")).to_contain_text("Paid.")
    page.bring_to_front()
    expect(page.locator("#balance")).to_have_text("2,000.00")
    # Unlike the deposit, this money needs no approval.
    dev.post(f"/accounts/{created['account']}/deposit", amount=10_000)
    act(page, "Withdraw", "Withdraw", {"Amount": "100"})
    expect(rows(page, "Payments")).to_contain_text(["Paid", "Captured"])
    act(page, "Withdraw", "Withdraw", {"Amount": "1500"})
    expect(rows(page, "Payments").first).to_contain_text("Awaiting approval")
    expect(page.locator("#balance")).to_have_text("500.00")

    operator = visit(dev, "/operator/payments")
    button(operator, "Reconcile").click()
    expect(operator.get_by_text("2 records compared, and all agree.")).to_be_visible()
    inspect(operator, "operator-payments")
    act(operator, "Approve", "Approve")
    expect(rows(page, "Payments")).to_contain_text(["Paid", "Paid", "Captured"])

    button(opened.value, "Charge back").click()
    expect(rows(page, "Payments").last).to_contain_text("2,000.00 charged back")
    tabs(page).filter(has_text="Account").click()
    expect(rows(page, "Statement").first).to_contain_text("Payment reversed")
    tabs(page).filter(has_text="Payments").click()
    inspect(page, "payments")
    assert dev.get(f"/accounts/{created['account']}")["owed"] == 150_000


def test_amounts_are_typed_and_shown_in_the_decimals_of_the_currency(dev, new_page):
    created = dev.post("/accounts", name="Yen")
    page = new_page()
    page.route("**/v1/currency", lambda route: route.fulfill(json={"currency": "JPY", "decimals": 0}))
    page.goto(f"{dev.urls[1]}/console/#/payments?token={created['token']}")
    act(page, "Deposit", "Deposit", {"Amount": "¥1,500"})
    expect(page.get_by_role("link", name="Pay 1,500", exact=True)).to_be_visible()
    assert dev.get(f"/accounts/{created['account']}/payments")["payments"][0]["amount"] == 1500


def test_without_a_provider_the_operator_claims_a_withdrawal_and_marks_it_paid(cluster, visit):
    created = cluster.post("/accounts", name="Payee")
    cluster.post(f"/accounts/{created['account']}/deposit", amount=50_000)
    page = visit(cluster, "/payments", Account(created["account"], created["token"]))
    act(page, "Withdraw", "Withdraw", {"Amount": "432.17"})
    operator = visit(cluster, "/operator/payments")
    expect(rows(operator, "Payments")).to_contain_text(["432.17"])
    act(operator, "Claim", "Claim")
    act(operator, "Mark paid", "Mark paid")
    expect(rows(page, "Payments")).to_contain_text(["Paid"])
