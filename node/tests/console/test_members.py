"""The operator adds, drains and removes nodes, and the other screens follow."""

from contextlib import ExitStack

import pytest
from playwright.sync_api import expect

from exchange import free_ports, program, wait_for
from screens import button, expect_toast, go, tile


@pytest.fixture
def join(tmp_path):
    """Starts a node with a token, and kills it after the test."""
    with ExitStack() as stack:

        def start(name, token, *flags):
            (file := tmp_path / f"{name}.token").write_text(token)
            address = f"127.0.0.1:{free_ports(1)}"
            line = ["--config", tmp_path / name / "node.toml", "--join-file", file, "--name", name, *flags]
            process = stack.enter_context(program("serve", *line, "--listen-http", address, "--listen-quic", address))
            stack.callback(process.kill)
            return process

        yield start


def member(page, node):
    return page.get_by_role("group", name="Members").locator(f'tr[data-key="{node}"]')


def new_token(page, role, look=lambda: None):
    button(page, "Add a node").click()
    page.get_by_label("Role").select_option(role)
    button(page, "Create token").click()
    token = page.get_by_role("dialog", name="The join token").get_by_role("textbox").input_value()
    look()
    button(page, "Done").click()
    return token


def confirm(page, action, node):
    button(page, f"{action} n{node}").click()
    button(page.get_by_role("dialog"), action).click()


@pytest.mark.slow
def test_a_node_joins_is_drained_and_leaves(dev, visit, join, inspect):
    page = visit(dev, "/operator/members")
    button(page, "Decommission n3").click()
    expect_toast(page, "n3 cannot leave")
    button(page, "Pause moves").click()
    expect(button(page, "Resume moves")).to_be_visible()
    fourth = join("fourth", new_token(page, "storage", lambda: inspect(page, "join-token")), "--zone", "eu/west")
    expect(member(page, 4)).to_contain_text("fourth · eu/west")
    expect(page.locator("main")).to_contain_text("Moves are paused, so no replica")
    expect(tile(page, "Steps left")).not_to_have_text("0")
    button(page, "Resume moves").click()
    wait_for(lambda: dev.get("/cluster/nodes")["settled"])
    expect(tile(page, "Steps left")).to_have_text("0")

    confirm(page, "Drain", 4)
    expect(member(page, 4)).to_contain_text("Drained")
    wait_for(lambda: dev.get("/cluster/nodes")["nodes"][3]["leads"] == 0)
    button(page, "Undrain n4").click()
    expect(member(page, 4)).to_contain_text("Active")

    button(page, "Decommission n4").click()
    inspect(page, "decommission")
    button(page, "Close").click()
    assert dev.get("/cluster/nodes")["nodes"][3]["state"] == "active"
    confirm(page, "Decommission", 4)
    assert fourth.wait(timeout=120) == 0
    expect(member(page, 4)).to_contain_text("Removed")
    expect(tile(page, "Storage nodes")).to_have_text("3")


def test_moves_are_shown_with_their_stages(dev, visit, inspect):
    """Real moves on one machine end within a poll, so these are added to the answer."""
    members = dev.get("/cluster/nodes")
    move = {"kind": "move", "reason": "leaving", "add": [9], "remove": [2], "cells": [], "cancelled": False}
    move |= {"group": "c0", "began_at": 1_700_000_000_000, "stage": "copying to n9: entry 120 of 4096"}
    split = move | {"group": "c1", "kind": "split", "reason": None, "cells": ["c5", "c7"], "stage": "<b>splitting</b>"}
    growth = move | {"group": "meta", "reason": "repair", "add": [9, 8], "remove": [], "cancelled": True, "stage": None}
    members |= {"moves": [move, split, growth], "settled": False, "steps_left": 4, "warnings": ["n8 does not answer."]}
    page = visit(dev, "/operator/members")
    page.route("**/v1/cluster/nodes", lambda route: route.fulfill(json=members))
    rows = page.get_by_role("group", name="Moves").locator("tbody tr")
    expect(rows.locator("td:nth-child(2)")).to_have_text(["n2 to n9Leaving", "Split off c5, c7", "Add n8, n9Repair"])
    expect(rows.locator("td:nth-child(3)")).to_have_text([move["stage"], split["stage"], "Cancelled \N{EN DASH}"])
    inspect(page, "moves")


@pytest.mark.slow
def test_an_edge_has_no_cells_on_the_other_screens(dev, visit, join):
    page = visit(dev, "/operator/members")
    edge = join("paris", new_token(page, "edge"), "--edge")
    expect(tile(page, "Edges")).to_have_text("1")
    node = dev.get("/cluster/nodes")["nodes"][-1]["node"]
    go(page, "/operator/overview")
    expect(page.locator(".health")).to_contain_text("4 of 4 nodes up")
    expect(page.locator(".node-brief").last).to_contain_text("Edge")
    expect(page.locator(".cell-strip")).to_have_count(3)
    go(page, "/operator/nodes")
    edge.kill()
    expect(page.locator(".health")).to_contain_text(f"n{node} does not answer")
    expect(page.locator(".matrix th.replicas")).to_have_text(["n1", "n2", "n3"])
    dev.post(f"/cluster/nodes/{node}/decommission")
    expect(page.locator(".health")).to_contain_text("3 of 3 nodes up")
    expect(page.get_by_role("group", name="Recent changes")).to_contain_text(f"n{node} left")
