"""The ladder: its figures under load, and trading on it."""

import signal
import subprocess

import pytest
from playwright.sync_api import expect

from exchange import money, program, wait_for
from screens import button, expect_toast, ladder_cell, own_bets

COLUMNS = {"to_back": ".offer.back", "to_lay": ".offer.lay", "traded": ".traded"}
READ_CELLS = "cells => Object.fromEntries(cells.map(cell => [cell.parentElement.dataset.price, cell.title]))"


@pytest.mark.slow
def test_the_ladder_equals_the_book_after_a_replay(cluster, visit, tmp_path):
    recording = tmp_path / "recording.jsonl"
    with recording.open("w") as file:
        program("replay", "--generate", 7, "--markets", 1, "--runners", 4, "--messages", 2500, stdout=file).wait()
    before = cluster.get("/markets")["markets"]
    flags = ["--target", cluster.urls[1], "--speed", 6, "--yes"]
    with program("replay", recording, *flags, token=cluster.token, stdout=subprocess.DEVNULL) as replay:
        try:
            [market] = wait_for(lambda: [m["market"] for m in cluster.get("/markets")["markets"] if m not in before])
            page = visit(cluster, f"/markets/{market}/ladder", cluster.new_account(), node=2)
            expect(page.locator(".ladder tbody tr")).to_have_count(4 * 350)
            expect(page.locator(".loading")).to_have_count(0)
            elements, place = page.locator("*").count(), ladder_cell(page, 300, ".tick", runner_ids(page)[0])
            box, sequence = place.bounding_box(), cluster.get(f"/markets/{market}/book")["sequence"]
            page.wait_for_timeout(30_000)
            replay.send_signal(signal.SIGSTOP)
            book = wait_for(lambda: book_if_shown(cluster, page, market))
        finally:
            replay.kill()
    assert book["sequence"] > sequence + 100
    assert all(any(runner[column] for runner in book["runners"]) for column in COLUMNS)
    assert (page.locator("*").count(), place.bounding_box()) == (elements, box)


def runner_ids(page):
    return page.locator(".ladder").evaluate_all("all => all.map(ladder => ladder.dataset.runner)")


def book_if_shown(cluster, page, market):
    book = cluster.get(f"/markets/{market}/book", traded=True)
    for runner in book["runners"]:
        for column, classes in COLUMNS.items():
            shown = page.locator(f'[data-runner="{runner["runner"]}"] {classes}:not(:empty)').evaluate_all(READ_CELLS)
            if shown != {str(price): money(size) for price, size in runner[column]}:
                return None
    return book


def test_clicks_place_move_and_cancel(cluster, visit):
    account, market = cluster.new_account(), cluster.new_market()
    page = visit(cluster, f"/markets/{market}/ladder", account)
    ladder_cell(page, 204, ".offer.back").click()
    expect(page.locator(".slip").get_by_label("Price")).to_have_value("2.04")
    button(page, "Clear").click()
    page.get_by_label("One-click betting").check()
    ladder_cell(page, 206, ".offer.back").dblclick()
    expect(ladder_cell(page, 206, ".own.back")).to_have_text("5")
    ladder_cell(page, 206, ".own.back").drag_to(ladder_cell(page, 210, ".own.back"))
    expect(ladder_cell(page, 210, ".own.back")).to_have_text("5")

    box = ladder_cell(page, 210, ".tick").bounding_box()
    cluster.post(f"/markets/{market}/suspend")
    expect(page.locator(".banner")).to_contain_text("Suspended")
    assert ladder_cell(page, 210, ".tick").bounding_box() == box
    ladder_cell(page, 210, ".own.back").click()
    expect_toast(page, "Cancelled 5.00")
    assert [(order["price"], order["remaining"]) for order in cluster.orders(account, market)] == [(206, 0), (210, 0)]


def test_keys_place_and_cancel(cluster, visit):
    account, market = cluster.new_account(), cluster.new_market()
    page = visit(cluster, f"/markets/{market}/ladder", account)
    page.get_by_label("One-click betting").check()
    page.get_by_label("Ladder of Home").focus()
    for key in "ArrowUp", "b", "ArrowRight", "ArrowDown", "L":
        page.keyboard.press(key)
    expect(own_bets(page, "Unmatched")).to_have_count(2)
    page.keyboard.press("Escape")
    expect(own_bets(page, "Unmatched")).to_have_count(0)
    orders = {(o["runner"], o["side"], o["price"], o["cancelled"]) for o in cluster.orders(account, market)}
    assert orders == {(1, "BACK", 202, 500), (2, "LAY", 199, 500)}
