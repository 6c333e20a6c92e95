"""The API reference at /docs shows the OpenAPI document, and its examples work."""

import json
import os
import subprocess

import pytest
from playwright.sync_api import expect

from screens import button, go


@pytest.fixture
def document(cluster):
    return cluster.http.get(f"{cluster.urls[1]}/openapi.json").json()


@pytest.fixture
def page(cluster, new_page):
    page = new_page()
    page.goto(f"{cluster.urls[1]}/docs#deposit")
    expect(page.locator(".path")).to_have_text("/v1/accounts/{account}/deposit")
    return page


@pytest.mark.slow
def test_every_operation_has_its_parameters_and_errors(page, document):
    for path, methods in document["paths"].items():
        for operation in methods.values():
            go(page, operation["operationId"])
            text = page.locator("article").inner_text()
            names = [parameter["name"] for parameter in operation["parameters"] if "name" in parameter]
            codes = [code for response in operation["responses"].values() for code in response.get("x-error-codes", [])]
            assert [part for part in [path, *names, *codes] if part not in text] == []
            assert "undefined" not in text and "[object" not in text, path


def test_the_filter_leads_to_access_and_limits(page):
    expect(page.locator("article")).to_contain_text("Operator or staff")
    page.get_by_label("Filter operations").fill(" REPLACE post orders ")
    expect(page.locator("nav a")).to_contain_text(["Introduction", "Replace"])
    page.locator("nav a").last.click()
    for text in "Any token", "min 101 · max 100000":
        expect(page.locator("article")).to_contain_text(text)
    page.get_by_label("Filter operations").fill("no such thing")
    expect(page.locator("nav")).to_contain_text("No operation matches.")


def test_the_examples_run_a_market(page, cluster):
    env = {"PATH": os.environ["PATH"]}

    def run(operation, token=cluster.token):
        go(page, operation)
        command = page.locator("pre").inner_text()
        answer = json.loads(subprocess.check_output(["sh", "-c", command], env=env | {"TOKEN": token}, timeout=60))
        assert "error" not in answer, command
        return answer

    account = run("create_account")
    env |= {"ACCOUNT": str(account["account"]), "MARKET": str(run("create_market")["market"])}
    for operation in "deposit", "set_cap", "update_market", "open":
        run(operation)
    run("place", account["token"])
    assert run("cancel", account["token"])["orders"][0]["cancelled"] == 1000
    assert run("settle")["status"] == "CLOSED"


def test_a_recursive_schema_opens_level_by_level(page, document):
    schemas = document["components"]["schemas"]
    extra = {"required": ["again"], "properties": {"again": {"$ref": "#/components/schemas/MoveMoney"}}}
    schemas["MoveMoney"] = {"allOf": [schemas["MoveMoney"], extra]}
    page.route("**/openapi.json", lambda route: route.fulfill(json=document))
    page.reload()
    for level in 1, 2, 3:
        expect(page.get_by_text("again", exact=True)).to_have_count(level)
        page.get_by_text("Fields", exact=True).last.click()


def test_a_failed_load_can_be_repeated(page):
    page.route("**/openapi.json", lambda route: route.fulfill(status=502), times=1)
    page.reload()
    expect(page.get_by_role("alert")).to_contain_text("status 502")
    button(page, "Try again").click()
    expect(page.locator(".path")).to_be_visible()
