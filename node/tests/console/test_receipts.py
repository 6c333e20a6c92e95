"""A bet's receipt, from the page to the command that checks it."""

import shlex
import subprocess

from playwright.sync_api import expect

from exchange import program
from screens import button, fact, rows


def test_the_receipt_of_a_settled_bet_passes_the_command_on_the_page(cluster, visit, inspect, tmp_path):
    account, other, market = cluster.new_account(), cluster.new_account(), cluster.new_market()
    cluster.bet(other, market, "LAY", 350, 400)
    order = {"account": account.id, "runner": 1, "side": "BACK", "price": 300, "size": 1000}
    cluster.post(f"/markets/{market}/orders", reference="a-b", **order)
    cluster.bet(other, market, "LAY", 300, 600)
    cluster.post(f"/markets/{market}/settle", winners=[1])
    page = visit(cluster, "/account", account)
    rows(page, "Settled markets").get_by_role("link", name="Receipts").click()
    page.get_by_role("link", name="Receipt", exact=True).click()
    expect(fact(page, "Reference")).to_have_text("a-b")
    records = rows(page, "Records")
    for column, texts in enumerate([["Placed", "Matched", "Matched"], ["Back Home"] * 3, ["10.00", "4.00", "6.00"]], 1):
        expect(records.locator(f"td:nth-child({column})")).to_contain_text(texts)
    expect(fact(page, "Log")).to_contain_text("/c0/e")
    with page.expect_download() as started:
        button(page, "Download").click()
    started.value.save_as(tmp_path / started.value.suggested_filename)
    _, *words = shlex.split(page.locator(".command").inner_text())
    with program(*words, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as check:
        assert "6.00" in check.stdout.read()
    assert check.returncode == 0
    inspect(page, "receipt")


def test_a_missing_log_is_explained_and_a_checkpoint_is_awaited(cluster, visit):
    account, market = cluster.new_account(), cluster.new_market()
    cluster.bet(account, market, "BACK", 300, 1000)
    page = visit(cluster, f"/markets/{market}", account)

    def refuse(status, code):
        page.route("**/receipt?*", lambda route: route.fulfill(status=status, json={"error": {"code": code}}))

    refuse(404, "LOG_OFF")
    page.get_by_role("link", name="Receipts").click()
    page.get_by_role("link", name="Receipt", exact=True).click()
    expect(page.locator("main")).to_contain_text("keeps no ledger log")
    refuse(503, "LOG_PENDING")
    page.reload()
    expect(page.locator("main")).to_contain_text("No signed checkpoint covers")
    page.unroute("**/receipt?*")
    expect(rows(page, "Records")).to_contain_text(["Placed"])
    expect(page.locator("main .notice")).to_have_count(0)
