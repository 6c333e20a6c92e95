"""A cluster with the settings of the guide "Launching", and its mail server, Stripe and identity checks on loopback."""

import base64
import email
import email.policy
import json
import re
import shlex
import subprocess
import sys
import threading
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import httpx
import standardwebhooks
from aiosmtpd.controller import Controller

from exchange import PASSWORD, Cluster, free_ports, wait_for

TESTS = Path(__file__).parents[1]
SECRET = f"whsec_{base64.b64encode(b'site' * 6).decode()}"


class Mailbox:
    def __init__(self):
        self.mail, self.is_down = [], False

    async def handle_DATA(self, _server, _session, envelope):
        if self.is_down:
            return "451 Try again later"
        self.mail.append(email.message_from_bytes(envelope.content, policy=email.policy.default))
        return "250 OK"

    def take(self, to, subject):
        found = wait_for(lambda: [one for one in self.mail if one["To"] == to and subject in one["Subject"]])[0]
        self.mail.remove(found)
        return found.get_content()

    def link(self, to, subject):
        return re.search(r"http\S+/console/\S+", self.take(to, subject))[0]


class Checks(BaseHTTPRequestHandler):
    """A provider of identity checks. `server.checks` has the bodies that began them, each with a `status`."""

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.answer(self.server.checks.setdefault(body["reference"], body | {"status": "PENDING"}))

    def do_GET(self):
        self.answer(self.server.checks[self.path.rpartition("/")[2]])

    def answer(self, check):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"status": check["status"], "url": "https://checks.invalid/page"}).encode())

    def log_message(self, *_):
        pass


class Site(Cluster):
    def anonymously(self, path, node=1, **body):
        return httpx.post(f"{self.urls[node]}/v1{path}", json=body, timeout=30, trust_env=False)

    def register(self, address, node=1, **fields):
        body = {"email": address, "password": PASSWORD, "name": f"{address.partition('@')[0]} Doe", "country": "GB"}
        body |= {"date_of_birth": "1990-12-31", "terms_version": self.get("/site")["registration"]["terms_version"]}
        return self.anonymously("/registrations", node, **body | fields)

    def confirm(self, address, node=1, **fields):
        """Registers, and returns the answer to the confirmation."""
        assert self.register(address, node, **fields).status_code == 202
        link = self.mailbox.link(address, "confirm")
        return self.anonymously("/registrations/confirm", node, link=link, password=PASSWORD)

    def report_check(self, reference, status, secret=SECRET):
        self.checks[reference]["status"] = status
        body, now = json.dumps({"data": {"reference": reference}}), datetime.now(UTC)
        headers = {"webhook-id": "1", "webhook-timestamp": str(int(now.timestamp()))}
        headers["webhook-signature"] = standardwebhooks.Webhook(secret).sign("1", now, body)
        return httpx.post(f"{self.urls[2]}/v1/identities/webhook", content=body, headers=headers, trust_env=False)


@contextmanager
def run_site(directory):
    site, port = Site(directory, cells=4), free_ports(2)
    stripe = f"http://127.0.0.1:{port + 1}"
    with ExitStack() as stack:
        site.mailbox = Mailbox()
        smtp = Controller(site.mailbox, hostname="127.0.0.1", port=port)
        smtp.start()
        stack.callback(smtp.stop)
        command = [sys.executable, TESTS / "interop/local_stripe.py", str(port + 1)]
        stack.callback(stack.enter_context(subprocess.Popen(command, env={})).kill)
        provider = stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Checks))
        site.checks = provider.checks = {}
        threading.Thread(target=provider.serve_forever, daemon=True).start()
        stack.callback(provider.shutdown)

        guide = (TESTS.parents[1] / "docs/operations/launching.md").read_text()
        settings = re.search(r"<<'END'\n(.*?)\nEND", guide, re.DOTALL)[1]
        settings = settings.replace("http://127.0.0.1:8081", site.urls[1]).replace(":1025", f":{port}")
        for setting in shlex.split(settings):
            name, _, value = setting.removeprefix("STAKEHOLD_").partition("=")
            site.flags += [f"--{name.lower().replace('_', '-')}", value]
        secrets = directory / "provider.secrets"
        secrets.write_text(f"api_key = sk_test_loopback\nwebhook_secret = {SECRET}\n")
        for name, url in [("payments-stripe", stripe), ("identity-provider", f"http://127.0.0.1:{provider.server_port}")]:
            site.flags += [f"--{name}-url", url, f"--{name}-secrets-file", secrets]
        site.flags += ["--payments-stripe-checkout", "true"]
        stack.callback(lambda: [site.kill(node) for node in list(site.processes)])
        site.start_all()
        hook = {"url": f"{site.urls[1]}/v1/payments/webhooks/stripe", "secret": SECRET}

        def add_webhook():
            try:
                return httpx.post(f"{stripe}/_config/webhooks/exchange", json=hook, trust_env=False).is_success
            except httpx.TransportError:
                return False

        wait_for(add_webhook)
        yield site
