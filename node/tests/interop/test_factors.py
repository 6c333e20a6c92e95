"""Second factors from independent libraries: TOTP by pyotp, and passkeys by a software authenticator on python-fido2.

Each node allows an address 30 failed logins, and these tests share that budget.
"""

import os
from concurrent.futures import ThreadPoolExecutor
from threading import Barrier

import httpx
import pyotp
import pytest
import zxingcpp
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa
from fido2 import cose, webauthn
from fido2.utils import sha256
from fido2.webauthn import AuthenticatorData, CollectedClientData

from logins import Login, next_code, success

FLAG, TYPE = AuthenticatorData.FLAG, CollectedClientData.TYPE


class Authenticator:
    """One passkey, and the browser in front of it. Keyword arguments make a response differ from a correct one."""

    def __init__(self, login, algorithm=cose.ES256):
        self.login, self.algorithm, self.id = login, algorithm, os.urandom(32)
        self.origin = f"http://localhost:{httpx.URL(login.cluster.urls[0]).port}"
        if algorithm is cose.RS256:
            self.key, self.scheme = rsa.generate_private_key(65537, 2048), (padding.PKCS1v15(), hashes.SHA256())
        else:
            self.key, self.scheme = ec.generate_private_key(ec.SECP256R1()), (ec.ECDSA(hashes.SHA256()),)

    def enrol(self, origin=None, rp_id=None, flags=FLAG.UP):
        offer = self.login.begin_enrolment("PASSKEY")
        options = webauthn.PublicKeyCredentialCreationOptions.from_dict(offer["passkey"])
        assert options.rp.id == "localhost"
        assert self.algorithm.ALGORITHM in [offered.alg for offered in options.pub_key_cred_params]
        public_key = self.algorithm.from_cryptography_key(self.key.public_key())
        credential = webauthn.AttestedCredentialData.create(webauthn.Aaguid.NONE, self.id, public_key)
        data = AuthenticatorData.create(sha256((rp_id or options.rp.id).encode()), flags | FLAG.AT, 0, credential)
        response = webauthn.AuthenticatorAttestationResponse(
            client_data=CollectedClientData.create(TYPE.CREATE, options.challenge, origin or self.origin),
            attestation_object=webauthn.AttestationObject.create("none", data, {}),
        )
        passkey = dict(webauthn.RegistrationResponse(raw_id=self.id, response=response))
        return self.login.post("factors/confirm", passkey=passkey)

    def sign(self, step, counter, origin=None, rp_id=None, flags=FLAG.UP, kind=TYPE.GET, signed_suffix=b""):
        """The response to the challenge in the first step of a login."""
        options = webauthn.PublicKeyCredentialRequestOptions.from_dict(step["passkey"])
        assert [allowed.id for allowed in options.allow_credentials] == [self.id]
        client = CollectedClientData.create(kind, options.challenge, origin or self.origin)
        data = AuthenticatorData.create(sha256((rp_id or options.rp_id).encode()), flags, counter)
        signature = self.key.sign(data + client.hash + signed_suffix, *self.scheme)
        response = webauthn.AuthenticatorAssertionResponse(
            client_data=client, authenticator_data=data, signature=signature
        )
        return dict(webauthn.AuthenticationResponse(raw_id=self.id, response=response))

    def log_in(self, counter, **faults):
        """Sends the password to one node, and the passkey's response to another."""
        step = success(self.login.log_in())
        assert (step["factors"], "token" in step) == (["PASSKEY"], False)
        return self.login.present(step["ticket"], node=1, passkey=self.sign(step, counter, **faults))


@pytest.fixture
def login(cluster):
    return Login.of_new_account(cluster)


@pytest.fixture
def passkey(login):
    authenticator = Authenticator(login)
    success(authenticator.enrol())
    return authenticator


@pytest.fixture(scope="module")
def denial(cluster):
    """What a wrong password gets. Every other failure must look the same."""
    response = Login.of_new_account(cluster).log_in(password="not the password")
    assert response.status_code == 401
    return outline(response)


def outline(response):
    """The status and the error, without the request's id."""
    return response.status_code, response.json().get("error", {}) | {"request_id": None}


def expect_session(login, response):
    headers = login.cluster.authorization(success(response)["token"])
    assert success(login.cluster.http.get("/v1/me", headers=headers))["user"] == login.user


def test_pyotp_enrols_from_the_uri_and_logs_in(login, denial):
    offer = login.begin_enrolment("TOTP")
    totp = pyotp.parse_uri(offer["uri"])
    assert (totp.issuer, totp.name, totp.secret) == ("Stakehold", login.user, offer["secret"])
    first = totp.now()
    success(login.post("factors/confirm", code=first))
    assert outline(login.log_in(code=first)) == denial
    step = success(login.log_in())
    assert (step["factors"], "token" in step) == (["TOTP"], False)
    expect_session(login, login.present(step["ticket"], node=1, code=next_code(totp)))


def test_the_qr_code_holds_the_uri(login):
    offer = login.begin_enrolment("TOTP")
    margin, scale = 4, 3
    blank = ["0" * len(offer["qr"])] * margin
    rows = ["0" * margin + row + "0" * margin for row in blank + offer["qr"] + blank]
    lines = [bytes(255 * (module == "0") for module in row for _ in range(scale)) for row in rows]
    image = memoryview(b"".join(line * scale for line in lines)).cast("B", [len(rows) * scale] * 2)
    assert [code.text for code in zxingcpp.read_barcodes(image)] == [offer["uri"]]


@pytest.mark.parametrize("kind", ["TOTP", "recovery"])
def test_a_code_sent_to_two_nodes_at_once_works_once(login, denial, kind):
    totp = login.enrol_totp()
    code = next_code(totp) if kind == "TOTP" else login.recovery_codes[0]
    # The passwords are checked first, so that only the codes race.
    tickets, barrier = {node: success(login.log_in(node))["ticket"] for node in (1, 2)}, Barrier(2)

    def present(node):
        barrier.wait()
        return login.present(tickets[node], node, code=code)

    with ThreadPoolExecutor(2) as pool:
        winner, loser = sorted(pool.map(present, tickets), key=lambda response: response.status_code)
    expect_session(login, winner)
    assert outline(loser) == denial


@pytest.mark.parametrize("algorithm", [cose.ES256, cose.RS256])
def test_a_passkey_enrols_and_logs_in(login, algorithm):
    passkey = Authenticator(login, algorithm)
    assert len(success(passkey.enrol())["recovery_codes"]) == 10
    expect_session(login, passkey.log_in(counter=1))


def test_a_passkey_enrolled_with_a_pin_works_with_a_touch_and_is_not_enrolled_twice(login):
    passkey = Authenticator(login)
    success(passkey.enrol(flags=FLAG.UP | FLAG.UV))
    response = passkey.log_in(counter=1)
    expect_session(login, response)
    assert response.headers["Cache-Control"] == "no-store"
    options = webauthn.PublicKeyCredentialCreationOptions.from_dict(login.begin_enrolment("PASSKEY")["passkey"])
    assert [known.id for known in options.exclude_credentials] == [passkey.id]
    assert passkey.enrol().status_code == 400


FAULTS = {
    "wrong origin": {"origin": "https://stakehold.example"},
    "origin on a subdomain": {"origin": "http://other.localhost"},
    "wrong RP id": {"rp_id": "stakehold.example"},
    "no user presence": {"flags": FLAG(0)},
}
LOGIN_FAULTS = FAULTS | {
    "wrong type": {"kind": TYPE.CREATE},
    "bad signature": {"signed_suffix": b"x"},
    "same counter": {"counter": 5},
    "lower counter": {"counter": 4},
    "counter back at 0": {"counter": 0},
}


def test_a_faulty_passkey_is_not_enrolled(login):
    passkey = Authenticator(login)
    for name, fault in FAULTS.items():
        response = passkey.enrol(**fault)
        assert (response.status_code, "`passkey` is not accepted" in response.text) == (400, True), name
    expect_session(login, login.log_in())


@pytest.mark.parametrize("fault", LOGIN_FAULTS.values(), ids=LOGIN_FAULTS)
def test_a_faulty_response_is_denied_like_a_wrong_password(login, passkey, denial, fault):
    success(passkey.log_in(counter=5))
    assert outline(passkey.log_in(**{"counter": 6} | fault)) == denial
    expect_session(login, passkey.log_in(counter=6))


def test_a_counter_may_stay_0_but_a_challenge_works_once(login, passkey, denial):
    step = success(login.log_in())
    response = passkey.sign(step, counter=0)
    expect_session(login, login.present(step["ticket"], passkey=response))
    for ticket in step["ticket"], success(login.log_in())["ticket"]:
        assert outline(login.present(ticket, node=2, passkey=response)) == denial
    expect_session(login, passkey.log_in(counter=0))


def test_a_failed_try_uses_up_the_ticket(login, passkey, denial):
    step = success(login.log_in())
    for suffix in b"x", b"":
        response = passkey.sign(step, counter=1, signed_suffix=suffix)
        assert outline(login.present(step["ticket"], passkey=response)) == denial
    expect_session(login, passkey.log_in(counter=1))
