"""Mail through aiosmtpd on loopback, with TLS and a password."""

import email
import ipaddress
import socket
import ssl
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta

import pytest
from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from betfair import eventually

# A node speaks plain text to `localhost` and to loopback addresses, so STARTTLS needs another name for them.
NAME = socket.gethostname()


def write_certificate(path):
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.now(UTC)
    name = x509.Name.from_rfc4514_string("CN=mail")
    addresses = [x509.IPAddress(ipaddress.ip_address("127.0.0.1")), x509.DNSName(NAME)]
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now - timedelta(1), now + timedelta(1))
    certificate = builder.add_extension(x509.SubjectAlternativeName(addresses), critical=False).sign(key, hashes.SHA256())
    pem = serialization.Encoding.PEM
    secret = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    path.write_bytes(certificate.public_bytes(pem) + secret)
    return path


class Relay:
    """Refuses the first login, puts the first mail off, and has no mailbox for nobody@."""

    def __init__(self):
        self.logins, self.mails = [], []

    def authenticate(self, _server, session, _envelope, _mechanism, given):
        self.logins.append((session.host_name, given.login, given.password.decode()))
        return AuthResult(success=len(self.logins) > 1, handled=False)

    async def handle_DATA(self, _server, _session, envelope):
        if envelope.rcpt_tos == ["nobody@example.org"]:
            return "554 No such mailbox"
        self.mails.append(email.message_from_bytes(envelope.content)["Message-ID"])
        return "250 OK" if len(self.mails) > 1 else "451 Try again later"


@contextmanager
def site(serve_cluster, directory, url, trusted):
    address = socket.gethostbyname(url.partition("//")[2])
    if not ipaddress.ip_address(address).is_loopback:
        pytest.skip("this machine's name does not lead to loopback")
    with socket.create_server((address, 0)) as probe:
        port = probe.getsockname()[1]
    relay, tls = Relay(), ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain(write_certificate(directory / "server.pem"))
    write_certificate(directory / "other.pem")
    # aiosmtpd counts only STARTTLS as TLS.
    protection = {"ssl_context": tls, "auth_require_tls": False} if "smtps" in url else {"tls_context": tls}
    server = Controller(relay, hostname=address, port=port, authenticator=relay.authenticate, **protection)
    (directory / "password").write_text("pä ss\r\n")
    flags = ["--mail-url", f"{url}:{port}", "--mail-from", "desk@example.org", "--mail-user", "desk"]
    flags += ["--mail-password-file", directory / "password", "--trusted-proxies", "127.0.0.1"]
    flags += ["--site-url", "https://bets.example", "--site-terms-url", "https://bets.example/terms"]
    flags += ["--registration-countries", "GB", "--registration-terms-version", "1"]
    server.start()
    try:
        with serve_cluster([flags], env={"SSL_CERT_FILE": directory / trusted}) as node:
            yield node, relay
    finally:
        server.stop()


def register(node, address):
    person = {"email": address, "password": "seven plums in a bowl", "name": "Ada Doe", "date_of_birth": "1990-12-10"}
    eventually(lambda: node.post("/v1/registrations", country="GB", terms_version="1", **person))


def wait_for_count(node, name):
    def check():
        assert f"stakehold_mails_{name}_total 1\n" in node.http.get("/metrics").text, node.log(0)

    eventually(check)


@pytest.mark.parametrize("url", ["smtps://127.0.0.1", f"smtp://{NAME}"])
def test_a_mail_outlasts_a_refused_password_and_keeps_its_id(serve_cluster, tmp_path, url):
    with site(serve_cluster, tmp_path, url, "server.pem") as (node, relay):
        register(node, "ada@example.org")
        wait_for_count(node, "sent")
        assert relay.logins == [("bets.example", b"desk", "pä ss")] * 3
        assert relay.mails == [relay.mails[0]] * 2
        register(node, "nobody@example.org")
        wait_for_count(node, "failed")


def test_a_server_with_an_unknown_certificate_gets_no_password(serve_cluster, tmp_path):
    with site(serve_cluster, tmp_path, f"smtp://{NAME}", "other.pem") as (node, relay):
        register(node, "ada@example.org")

        def check_refused():
            assert "invalid peer certificate" in node.log(0)

        eventually(check_refused)
        assert relay.logins == []
