"""Requests that schemathesis generates from `/openapi.json` get no 5xx, and their responses match that document.

The requests are generated once, with a fixed seed, and sent with each kind of credential. The cluster has one node, so
no election can cause a 503. An operation whose fields depend on each other, such as `place`, mostly answers 400.
"""

import hypothesis
import pytest
import requests
import schemathesis
from hypothesis.configuration import set_hypothesis_home_dir
from schemathesis import GenerationMode
from schemathesis.checks import not_a_server_error
from schemathesis.errors import FailureGroup
from schemathesis.specs.openapi.checks import content_type_conformance, response_schema_conformance

from betfair import eventually
from logins import Login, success

SEED = 1
# Requests per operation that follow its schema, and that break it.
VALID, INVALID = 5, 2
CHECKS = [not_a_server_error, content_type_conformance, response_schema_conformance]
ROLES = ["trader", "payments", "support", "risk", "auditor", "admin"]

EXCLUDED = {
    # These responses never end.
    "feed",
    "events",
    "stream",
    # These would take the only node out of service.
    "drain_node",
    "decommission_node",
    # This would store a generated address for the node.
    "update_node",
    # This would end the caller's session.
    "log_out",
}
# These can end the caller's session, remove its roles or stop its bets, so their path always names someone else.
ONLY_FOR_OTHERS = {
    "end_session",
    "set_standing",
    "set_cap",
    "set_limit",
    "time_out",
    "exclude",
    "staff_end_session",
    "staff_reset_login",
    "disable_staff",
    "set_roles",
}
# These check a credential of their own, so they may answer 401.
PUBLIC = {"log_in", "present_factor", "redeem_reset_code", "prepare_founding", "commit_founding", "identity_webhook"}


@pytest.fixture(scope="module")
def node(serve_cluster):
    # A rate-limited request would not reach its handler.
    with serve_cluster([["--limits-account-burst", "1000000"]]) as cluster:

        def check_formats():
            assert success(cluster.http.get("/v1/acts"))["complete"]

        eventually(check_formats)
        yield cluster


@pytest.fixture(scope="module")
def cases(node, tmp_path_factory):
    """The generated requests, by operation id."""
    set_hypothesis_home_dir(tmp_path_factory.mktemp("hypothesis"))
    schema = schemathesis.openapi.from_dict(node.get("/openapi.json"))
    schema.config.generation.update(with_security_parameters=False)
    operations = {result.ok().definition.raw["operationId"]: result.ok() for result in schema.get_all_operations()}
    assert EXCLUDED | ONLY_FOR_OTHERS <= set(operations)
    return {name: generate(operation) for name, operation in operations.items() if name not in EXCLUDED}


def generate(operation):
    if not (operation.path_parameters or operation.query or operation.body):
        # Only the optional headers can vary, and no value breaks their schema.
        return draw(operation.as_strategy(), 2)
    return draw(operation.as_strategy(), VALID) + draw(operation.as_strategy(GenerationMode.NEGATIVE), INVALID)


def draw(strategy, count):
    drawn = []

    @hypothesis.seed(SEED)
    @hypothesis.settings(
        max_examples=count,
        database=None,
        deadline=None,
        phases=[hypothesis.Phase.generate],
        suppress_health_check=list(hypothesis.HealthCheck),
    )
    @hypothesis.given(strategy)
    def collect(case):
        drawn.append(case)

    collect()
    return drawn


def new_market(node, account):
    """The ids of an open market, its event, and an order of the account that is partly matched."""
    market = node.new_market()
    order = node.bet(account, market, "BACK")
    node.bet(node.new_account()[0], market, "LAY", 400)
    return {"market": market, "event": node.get(f"/v1/markets/{market}")["event"], "order": order}


def with_ids(value, ids):
    if isinstance(value, dict):
        return {name: ids[name] if name in ids else with_ids(inner, ids) for name, inner in value.items()}
    return [with_ids(inner, ids) for inner in value] if isinstance(value, list) else value


def rewrite(case, in_path, elsewhere):
    """A copy with other ids in it."""
    return case.operation.Case(
        path_parameters=with_ids(case.path_parameters, in_path),
        query=with_ids(case.query, elsewhere),
        headers=case.headers,
        body=with_ids(case.body, elsewhere),
        media_type=case.media_type,
    )


@pytest.mark.parametrize(("caller", "successes_min"), [("operator", 70), ("account", 30), ("staff", 55)])
def test_no_request_causes_a_server_error_or_an_undocumented_response(node, cases, caller, successes_min):
    customer, staff = Login.of_new_account(node), Login.of_new_staff(node, ROLES)
    if caller == "staff":
        staff.enrol_totp()
    token = {"operator": None, "account": customer.token, "staff": staff.token}[caller]
    others = {"account": Login.of_new_account(node).id, "staff": Login.of_new_staff(node, []).id}
    ids = {"account": customer.id, "staff": staff.id, "runner": 1, "price": 350, "size": 1000}
    ids |= new_market(node, customer.id)
    statuses, failures = {name: set() for name in cases}, []
    with requests.Session() as session:
        for name, generated in cases.items():
            for at, case in enumerate(generated):
                # Generated ids name nothing, so every other request gets real ones.
                real = ids if at % 2 == 0 else {}
                case = rewrite(case, real | others if name in ONLY_FOR_OTHERS else real, real)
                response = case.call(node.urls[0], session, node.authorization(token), timeout=60)
                statuses[name].add(response.status_code)
                failures += [f"{name}: {failure}" for failure in check(case, response)]
            # The market may now be closed, or delay its bets.
            if "{market}" in case.path and case.method != "GET" and has_success(statuses[name]):
                ids |= new_market(node, customer.id)
    assert not failures, "\n".join(failures)
    # A lost credential or unusable ids would make the run pass without reaching the handlers.
    authenticated = {name for name, seen in statuses.items() if 401 not in seen}
    assert authenticated >= set(cases) - PUBLIC and len(authenticated) >= 110
    assert sum(map(has_success, statuses.values())) >= successes_min


def check(case, response):
    """Describes each failure, with its request."""
    # The HTTP library refuses an overlong URI itself, without a body.
    if response.status_code != 414:
        try:
            case.validate_response(response, checks=CHECKS)
        except FailureGroup as group:
            yield group.message


def has_success(statuses):
    return min(statuses) < 300
