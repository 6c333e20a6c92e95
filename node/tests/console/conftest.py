"""Fixtures of the browser tests: clusters, and pages that fail their test on a script error or CSP violation."""

import itertools
import os
import shutil
from pathlib import Path

import pytest
from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import expect, sync_playwright

from exchange import Cluster, run_dev

expect.set_options(timeout=30_000)


def pytest_addoption(parser):
    parser.addoption("--one-view", action="store_true", help="inspect each screen only narrow and light")


@pytest.fixture(scope="session")
def browser():
    flags = ["--no-proxy-server", "--host-resolver-rules=MAP localhost 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=shutil.which("chromium"), args=flags)


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("nodes") / "cluster")
    yield cluster
    for node in list(cluster.processes):
        cluster.kill(node)


@pytest.fixture
def cluster(nodes):
    """The module's three processes, all running."""
    nodes.start_all()
    return nodes


@pytest.fixture
def unwatched(cluster):
    """Lets the cluster's staff act without a second person."""
    cluster.set_policy(four_eyes_for_staff=False)


@pytest.fixture(scope="module")
def dev(tmp_path_factory):
    with run_dev(tmp_path_factory.mktemp("dev")) as running:
        yield running


@pytest.fixture
def new_page(browser):
    """Opens a blank page in a browser context of its own."""
    pages, faults = [], []

    def open_page():
        page = browser.new_page(viewport={"width": 1440, "height": 900})
        page.on("pageerror", lambda error: faults.append(error.stack))
        page.on("console", lambda line: "Content Security Policy" in line.text and faults.append(line.text))
        pages.append(page)
        return page

    yield open_page
    for page in pages:
        page.context.close()
    assert not faults


@pytest.fixture
def visit(new_page):
    """Opens a screen as an account, or else as the operator."""

    def open_screen(exchange, screen, account=None, node=1):
        page = new_page()
        page.goto(f"{exchange.urls[node]}/console/#{screen}?token={(account or exchange).token}")
        expect(page.get_by_role("button", name="Sign out")).to_be_visible()
        return page

    return open_screen


@pytest.fixture
def inspect(pytestconfig):
    """Checks that a page is accessible, wide and narrow in both themes. STAKEHOLD_SCREENSHOTS keeps the images."""
    directory = os.environ.get("STAKEHOLD_SCREENSHOTS")
    all_views = list(itertools.product((1440, 390), ("light", "dark")))
    views = [(390, "light")] if pytestconfig.getoption("one_view") else all_views

    def check(page, name):
        expect(page.locator("h1")).to_be_visible()
        expect(page.locator(".loading")).to_have_count(0)
        findings = []
        for width, theme in views:
            page.set_viewport_size({"width": width, "height": 900})
            page.emulate_media(color_scheme=theme, reduced_motion="reduce")
            if directory:
                page.screenshot(path=Path(directory, f"{name}-{width}-{theme}.png"), animations="disabled")
            if page.evaluate("document.documentElement.scrollWidth") > width:
                findings.append((width, theme, "scrolls sideways"))
            # The ladders are alike, and their thousands of empty cells would take minutes.
            skipped = [".ladder + .ladder", ".ladder tbody tr:not(:has(.offer:not(:empty)))"]
            for violation in Axe().run(page, context={"exclude": skipped}).response["violations"]:
                if violation["impact"] in ("serious", "critical"):
                    findings.append((width, theme, violation["id"], violation["nodes"][0]["html"]))
        assert not findings

    return check
