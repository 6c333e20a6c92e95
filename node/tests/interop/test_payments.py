"""The Stripe adapter against localstripe, and both webhook routes against the official signers. All is on loopback."""

import base64
import itertools
import json
import re
import socket
import subprocess
import sys
import time
from datetime import UTC, datetime
from pathlib import Path

import httpx
import pytest
import standardwebhooks
import stripe

from betfair import eventually

API_KEY = "sk_test_loopback"
SECRETS = [f"whsec_{base64.b64encode(word * 6).decode()}" for word in (b"old!", b"new!")]
WRONG_SECRET = f"whsec_{base64.b64encode(b'bad!' * 6).decode()}"


@pytest.fixture(scope="module")
def provider():
    """The URL of localstripe, to which every address of the `stripe` library then points."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    url = f"http://127.0.0.1:{port}"
    command = [sys.executable, Path(__file__).with_name("local_stripe.py"), str(port)]
    with pytest.MonkeyPatch.context() as patch, subprocess.Popen(command, env={}) as process:
        patch.setenv("no_proxy", "127.0.0.1")
        patch.setattr(stripe, "api_key", API_KEY)
        for name in [name for name in vars(stripe) if name.endswith("api_base")]:
            patch.setattr(stripe, name, url)

        def check_listening():
            with socket.socket() as client:
                assert client.connect_ex(("127.0.0.1", port)) == 0

        try:
            eventually(check_listening)
            yield url
        finally:
            process.kill()


@pytest.fixture(scope="module")
def node(serve_cluster, provider, tmp_path_factory):
    """Its generic provider is localstripe too, which knows no such payment: that is enough for signatures."""
    secrets = tmp_path_factory.mktemp("secrets") / "provider.secrets"
    secrets.write_text(f"api_key = {API_KEY}\n" + "".join(f"webhook_secret = {secret}\n" for secret in SECRETS))
    flags = []
    for name in ("stripe", "generic"):
        flags += [f"--payments-{name}-url", provider, f"--payments-{name}-secrets-file", secrets]
    with serve_cluster([flags]) as cluster:
        hook = {"url": f"{cluster.urls[0]}/v1/payments/webhooks/stripe", "secret": SECRETS[1]}
        httpx.post(f"{provider}/_config/webhooks/exchange", json=hook).raise_for_status()

        # After the first hourly reconciliation, only the tests reveal a change of a captured deposit.
        def check_reconciled():
            assert (cluster.get("/v1/payments/reconciliation")["reconciliation"] or {}).get("finished")

        eventually(check_reconciled)
        yield cluster


class Deposit:
    """50.00 that a new account has begun to deposit."""

    def __init__(self, node):
        self.node, self.account = node, f"/v1/accounts/{next(node.ids)}"
        node.post("/v1/accounts", account=int(self.account.rpartition("/")[2]), name="Payer")
        eventually(self.begin)

    def begin(self):
        self.payment = self.node.post(f"{self.account}/payments/deposits", amount=5000, reference="in")
        self.intent = self.payment["provider_id"]
        assert self.payment["status"] == "OPEN"

    def pay(self):
        card = {"number": "4242424242424242", "exp_month": 12, "exp_year": 2099, "cvc": "123"}
        stripe.PaymentIntent.modify(self.intent, payment_method=stripe.PaymentMethod.create(type="card", card=card).id)
        stripe.PaymentIntent.confirm(self.intent)

        def check_captured():
            assert self.available() == 5000

        eventually(check_captured)

    def available(self):
        return self.node.get(self.account)["available"]

    def event(self, kind):
        return json.dumps({"id": "evt_1", "data": {"object": {"object": kind, "payment_intent": self.intent}}})


def stripe_headers(body, secret, at):
    return {"Stripe-Signature": f"t={at},v1={stripe.WebhookSignature._compute_signature(f'{at}.{body}', secret)}"}


def standard_headers(body, secret, at):
    signature = standardwebhooks.Webhook(secret).sign("msg_1", datetime.fromtimestamp(at, UTC), body)
    return {"webhook-id": "msg_1", "webhook-timestamp": str(at), "webhook-signature": signature}


def send(node, name, body, secret=SECRETS[0], age_s=0, sent=None):
    headers = {"stripe": stripe_headers, "generic": standard_headers}[name](body, secret, int(time.time()) - age_s)
    return httpx.post(f"{node.urls[0]}/v1/payments/webhooks/{name}", content=sent or body, headers=headers).status_code


def assert_forgeries_are_refused(node, name, body):
    for forgery in ({"secret": WRONG_SECRET}, {"age_s": 301}, {"sent": body.replace(":", ": ", 1)}):
        assert send(node, name, body, **forgery) == 401, forgery


def test_a_deposit_and_its_refunds(node):
    deposit = Deposit(node)
    intent = stripe.PaymentIntent.retrieve(deposit.intent)
    assert (intent.amount, intent.currency, intent.client_secret) == (5000, "gbp", deposit.payment["checkout"])
    deposit.pay()

    def check_own_webhook():
        assert "stakehold_payment_webhooks_accepted_total 1\n" in node.http.get("/metrics").text

    eventually(check_own_webhook)
    stripe.Refund.create(payment_intent=deposit.intent, amount=1000)
    assert_forgeries_are_refused(node, "stripe", deposit.event("charge"))
    assert deposit.available() == 5000
    for secret in SECRETS:
        assert (send(node, "stripe", deposit.event("charge"), secret), deposit.available()) == (200, 4000)

    stripe.Refund.create(payment_intent=deposit.intent, amount=500)
    report = node.post("/v1/payments/reconciliation")
    assert (report["compared"], report["mismatched"], deposit.available()) == (1, 0, 3500)
    assert not any(secret in node.log(0) for secret in [API_KEY, *SECRETS, intent.client_secret])


def test_a_dispute_takes_what_stripe_has_withdrawn_whatever_its_status(node, provider):
    deposit = Deposit(node)
    deposit.pay()
    for status, moves, available in [
        ("warning_needs_response", [], 5000),
        ("prevented", [-4000], 1000),
        ("lost", [-4000, 1500], 2500),
        ("won", [-4000, 4000], 5000),
    ]:
        dispute = {"id": "dp_1", "payment_intent": deposit.intent, "amount": 4000, "status": status}
        dispute["balance_transactions"] = [{"amount": amount, "currency": "gbp"} for amount in moves]
        httpx.post(f"{provider}/_config/disputes", json=dispute).raise_for_status()
        assert (send(node, "stripe", deposit.event("dispute")), deposit.available()) == (200, available)
    assert [case["rule"] for case in node.get("/v1/cases")["cases"]] == ["chargeback"]


@pytest.mark.parametrize(
    ("amount", "logged"), [(10, ["amount_too_small", "invalid_request_error", "req_1"]), (500, ['"status":500'])]
)
def test_a_refusal_or_a_stored_error_fails_the_deposit_and_is_logged(node, amount, logged):
    path = f"{Deposit(node).account}/payments/deposits"

    def check_failed():
        payment = node.post(path, amount=amount, reference="odd")
        assert payment["status"] == "FAILED"
        assert any(all(word in line for word in [payment["id"], *logged]) for line in node.log(0).splitlines())

    eventually(check_failed)


def test_a_long_reconciliation_needs_no_events(node, provider):
    deposit = Deposit(node)
    deposit.pay()
    httpx.post(f"{provider}/_config/settings", json={"is_all_old": True}).raise_for_status()
    stripe.Refund.create(payment_intent=deposit.intent, amount=500)
    node.post("/v1/payments/reconciliation", days=2)
    assert deposit.available() == 5000
    node.post("/v1/payments/reconciliation", days=60)
    assert deposit.available() == 4500


def test_a_time_out_cancels_the_payment_intent(node):
    deposit = Deposit(node)
    node.post(f"{deposit.account}/time-out", hours=24)

    def check_failed():
        assert node.get(f"{deposit.account}/payments/{deposit.payment['payment']}")["status"] == "FAILED"

    eventually(check_failed)
    assert stripe.PaymentIntent.retrieve(deposit.intent).status == "canceled"


def test_the_standard_webhooks_signer_is_accepted(node):
    body = json.dumps({"type": "payment.updated", "data": {"reference": "unknown", "note": "é"}}, ensure_ascii=False)
    assert [send(node, "generic", body, secret) for secret in SECRETS] == [200, 200]
    assert_forgeries_are_refused(node, "generic", body)


def test_customers_keep_the_instant_withdrawal_in_dev(cluster):
    assert cluster.get("/v1/payments/providers")["withdrawals"] == "generic"
    created = cluster.post("/v1/accounts", account=next(cluster.ids), name="Payer")
    path, headers = f"/v1/accounts/{created['account']}", cluster.authorization(created["token"])
    cluster.post(f"{path}/deposit", amount=500, reference="in")
    cluster.http.post(f"{path}/withdraw", json={"amount": 200, "reference": "out"}, headers=headers).raise_for_status()
    assert cluster.get(path)["available"] == 300


def test_checkout_is_paid_on_its_page_refunded_disputed_or_expired(serve_cluster, provider, tmp_path):
    secrets = tmp_path / "stripe.secrets"
    secrets.write_text(f"api_key = {API_KEY}\nwebhook_secret = {SECRETS[0]}\n")
    httpx.post(f"{provider}/_config/settings", json={"is_all_old": False}).raise_for_status()
    flags = ["--payments-stripe-url", provider, "--payments-stripe-secrets-file", secrets]
    flags += ["--payments-stripe-checkout", "true", "--site-url", "https://a.example", "--trusted-proxies", "127.0.0.1"]
    with serve_cluster([flags]) as node:
        # The provider also has the deposits of the module's other cluster, which name its accounts.
        node.ids = itertools.count(8_000_000)
        paid, unpaid = Deposit(node), Deposit(node)
        assert httpx.post(paid.payment["checkout"]).headers["location"] == "https://a.example/console/#/payments"
        session = json.dumps({"id": "evt_1", "data": {"object": {"object": "checkout.session", "id": paid.intent}}})

        def check_captured():
            assert (send(node, "stripe", session), paid.available()) == (200, 5000)

        eventually(check_captured)
        paid.intent = stripe.checkout.Session.retrieve(paid.intent).payment_intent
        stripe.Refund.create(payment_intent=paid.intent, amount=1000)
        assert (send(node, "stripe", paid.event("charge")), paid.available()) == (200, 4000)
        dispute = {"id": "dp_2", "payment_intent": paid.intent, "amount": 500, "status": "lost"}
        dispute["balance_transactions"] = [{"amount": -500, "currency": "gbp"}]
        httpx.post(f"{provider}/_config/disputes", json=dispute).raise_for_status()
        stripe.Refund.create(payment_intent=paid.intent, amount=200)
        node.post("/v1/payments/reconciliation")
        assert paid.available() == 3300
        cases = node.get(f"/v1/cases?account={paid.payment['account']}")["cases"]
        assert [case["rule"] for case in cases] == ["chargeback"]

        debit = Deposit(node)
        httpx.post(f"{provider}/_config/pay/{debit.intent}?debit")

        def check_pending():
            send(node, "stripe", session.replace(paid.payment["provider_id"], debit.intent))
            payment = node.get(f"{debit.account}/payments/{debit.payment['payment']}")
            assert (payment["status"], payment["checkout"], debit.available()) == ("OPEN", None, 0)

        eventually(check_pending)
        node.post(f"{unpaid.account}/time-out", hours=24)

        def check_failed():
            assert node.get(f"{unpaid.account}/payments/{unpaid.payment['payment']}")["status"] == "FAILED"

        eventually(check_failed)
        assert stripe.checkout.Session.retrieve(unpaid.intent).status == "expired"


def test_the_fields_that_the_adapter_reads_are_in_the_types_of_its_api_version():
    directory = Path(__file__).parents[2] / "server/src/server/payments"
    source = "".join((directory / name).read_text() for name in ("stripe.rs", "checkout.rs"))
    kinds = {"Intent": stripe.PaymentIntent, "Session": stripe.checkout.Session}
    kinds |= {name: getattr(stripe, name) for name in ("Charge", "Dispute", "BalanceTransaction")}
    for name, kind in kinds.items():
        body = re.search(rf"struct {name} {{(.*?)\n}}", source, re.DOTALL)[1]
        fields = set(re.findall(r"^ +(?:pub )?(\w+): ", body, re.MULTILINE)) - {"own_id"}
        assert fields
        assert fields <= set(kind.__annotations__), name


def test_the_fake_provider_serves_a_cluster_from_init(node, serve_cluster, tmp_path):
    command = [node.program, "fake-provider", "--dir", tmp_path / "new", "--port", "0"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env={}) as fake:
        try:
            printed = itertools.islice((line.strip() for line in fake.stdout if line.startswith("STAKEHOLD_")), 2)
            settings = [line.removeprefix("STAKEHOLD_").partition("=") for line in printed]
            with serve_cluster([[f"--{name.lower().replace('_', '-')}={value}" for name, _, value in settings]]) as trial:
                deposit = Deposit(trial)
                httpx.post(f"{deposit.payment['checkout']}/pay")

                def check_captured():
                    assert deposit.available() == 5000

                eventually(check_captured)
        finally:
            fake.kill()
