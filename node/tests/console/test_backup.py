"""The overview shows the backup's age, and resumes a restored exchange. The inbox has what that has lost."""

import json
import subprocess
import time
from contextlib import contextmanager

from playwright.sync_api import expect

from exchange import Exchange, free_ports, program, wait_for
from screens import act, button, rows, submit, tile


@contextmanager
def one_node(directory, *command):
    """Runs the node that `init` or `restore` writes."""
    port = free_ports(1)
    flags = ["--dir", directory, "--nodes", 1, "--http-port", port, "--quic-port", port, "--json"]
    made = json.loads(program(*command, *flags, stdout=subprocess.PIPE).communicate()[0])
    with program("serve", "--config", made["nodes"][0]["config"]) as process:
        try:
            exchange = Exchange({1: made["nodes"][0]["http"]}, made["operator_token"])
            wait_for(lambda: exchange.get("/cluster")["cluster"])
            yield exchange, made["cluster"]
        finally:
            process.kill()


def test_a_backup_ages_and_its_restore_is_resumed(tmp_path, visit, inspect):
    with one_node(tmp_path / "old", "init", "--cells", 2) as (exchange, old):
        page = visit(exchange, "/operator/overview")
        expect(page.get_by_text("No backup has reported")).to_be_visible()
        line = ["backup", "run", tmp_path / "backup", "--once", "--target", exchange.urls[1]]
        assert program(*line, token=exchange.token).wait() == 0
        expect(tile(page, "Age of the last restorable point")).to_contain_text(" s")
        exchange.post("/cluster/backup", restorable_at=int(time.time() - 600) * 1000)
        expect(page.get_by_text("The last restorable point is 10 min old.")).to_be_visible()

    with one_node(tmp_path / "new", "restore", tmp_path / "backup") as (exchange, _):
        page = visit(exchange, "/operator/overview")
        expect(page.get_by_text("Withdrawals and settlement are on hold")).to_be_visible()
        inspect(page, "restored")
        button(page, "Resume payouts").click()
        dialog = page.get_by_role("dialog")
        dialog.get_by_label("Id of the stopped cluster").fill("another")
        button(dialog, "Resume").click()
        expect(dialog.get_by_role("alert")).to_contain_text("stop that for good")
        dialog.get_by_label("Id of the stopped cluster").fill(old)
        button(dialog, "Resume").click()
        expect(page.get_by_text("The cluster is healthy")).to_be_visible()
        assert "hold" not in exchange.get("/cluster")


def test_a_lost_withdrawal_is_booked_again_or_dismissed(tmp_path, visit, inspect):
    with one_node(tmp_path / "old", "init", "--cells", 2) as (exchange, _):
        account = exchange.new_account()
        line = ["backup", "run", tmp_path / "backup", "--once", "--target", exchange.urls[1]]
        assert program(*line, token=exchange.token).wait() == 0
        time.sleep(1)
        at = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        for amount in 1_100, 2_200:
            exchange.post(f"/accounts/{account.id}/withdraw", amount=amount, reference=f"out-{amount}")
        assert program(*line, token=exchange.token).wait() == 0

    with one_node(tmp_path / "new", "restore", tmp_path / "backup", "--at", at) as (exchange, _):
        page = visit(exchange, "/operator/inbox")
        lost = rows(page, "Lost withdrawals")
        expect(lost).to_contain_text(["11.00", "22.00"])
        inspect(page, "lost-withdrawals")
        button(lost.first, "Book again").click()
        submit(page, "Book again")
        expect(lost).to_have_count(1)
        act(page, "Dismiss", "Dismiss")
        expect(lost).to_have_count(0)
        assert exchange.get(f"/accounts/{account.id}")["available"] == 98_900
