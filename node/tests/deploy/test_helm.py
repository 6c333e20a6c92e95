"""Installs the chart on a real control plane, and runs its pods as local processes."""

import json
import re
import shutil
import socket
import ssl
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer

import httpx
import pytest
import yaml

from bettor import Bettor, status, trusting
from control_plane import ControlPlane, Namespace, self_signed
from kubelet import Kubelet
from local import DOCKER, HTTP_PORT, QUIC_PORT, Processes, eventually, init, is_restorable, refusal, run

CHART = DOCKER / "helm/stakehold"
FOUNDERS = [f"bets-storage-{node}" for node in (1, 2, 3)]
BACKUP = "backup.declined=false,backup.enabled=true"
SHARED_KEYS = {"/etc/stakehold/keys/encryption.keys", "/etc/stakehold/log/log.key"}


class Release:
    """The release `bets`, with the Secrets that docs/operations/kubernetes.md describes."""

    def __init__(self, kubelet, directory, tls):
        self.kubelet, self.namespace = kubelet, kubelet.namespace
        domain = f"{self.namespace.name}.svc.cluster.local"
        names = ["--host", f"bets-storage-{{node}}.bets-storage.{domain}", "--san", f"bets.{domain}"]
        flags = ["--listen", "0.0.0.0", "--same-ports", "--encrypt", *([] if tls else ["--no-tls"])]
        self.token = init(kubelet.program, directory, *names, *flags)["operator_token"]
        self.directory, self.ca, self.scheme = directory, directory / "ca.pem", "https" if tls else "http"
        self.service = f"{self.scheme}://bets.{domain}:{HTTP_PORT}"
        self.namespace.create("secrets", yaml.safe_load(run(CHART / "secret.sh", "bets", directory)))
        self.namespace.create_secret("bets-operator", token=self.token)
        self.store("bets-keys", "encryption.keys", "log.key")

    def store(self, secret, *files):
        self.namespace.create_secret(secret, **{name: (self.directory / name).read_text() for name in files})

    def helm(self, verb, *words):
        return ["helm", verb, "bets", *words, "--kubeconfig", self.namespace.kubeconfig, "-n", self.namespace.name]

    def install(self, *flags):
        choices = "--set=backup.declined=true,encryption.secret=bets-keys,ledgerLog.secret=bets-keys"
        return self.helm("install", CHART, f"--set=ports.http={HTTP_PORT},ports.quic={QUIC_PORT}", choices, *flags)

    def upgrade(self, values):
        return self.helm("upgrade", CHART, "--reuse-values", f"--set={values}")

    def ctl(self, *words):
        """Runs `stakehold ctl` as a pod would, through the clients' Service."""
        variables = {"STAKEHOLD_URL": self.service, "STAKEHOLD_TOKEN": self.token, "STAKEHOLD_CA": self.ca.read_text()}
        return run(*self.kubelet.command([], "ctl", *words), env=variables)

    def wait_for(self, component, replicas):
        """Waits for what `kubectl rollout status` does."""

        def is_rolled_out():
            nodes = self.namespace.get(f"statefulsets/bets-{component}")
            wanted = dict.fromkeys(["replicas", "readyReplicas", "updatedReplicas"], replicas)
            return (wanted | {"observedGeneration": nodes["metadata"]["generation"]}).items() <= nodes["status"].items()

        eventually(is_rolled_out)

    def url(self, pod):
        return f"{self.scheme}://{eventually(lambda: self.kubelet.pods.get(pod)).address}:{HTTP_PORT}"

    def bettor(self):
        self.wait_for("storage", 3)
        return Bettor(self.url(FOUNDERS[0]), self.token, trusting(self.ca))

    def founding_logs(self):
        return {log: log.read_text() for log in self.kubelet.processes.logs.glob("bets-found-*.log")}

    def log(self, prefix):
        return "".join(log.read_text() for log in self.kubelet.processes.logs.glob(f"{prefix}*.log"))

    def uninstall(self):
        run(*self.helm("uninstall"))
        eventually(lambda: not self.kubelet.pods and all(p.poll() is not None for p in self.kubelet.processes.started))

    def prune(self):
        """Runs the CronJob now."""
        job = self.namespace.get("cronjobs/bets-prune")["spec"]["jobTemplate"]
        self.namespace.create("jobs", job | {"metadata": {"name": "prune-now"}})


@contextmanager
def serving_https(handler, namespace, directory):
    """Yields the URL of a server on loopback. Its certificate is in the ConfigMap `bundle`."""
    key, cert = directory / "server.key", directory / "server.pem"
    self_signed(key, cert, "127.0.0.1")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(cert, key)
    namespace.create("configmaps", {"metadata": {"name": "bundle"}, "data": {"ca-certificates.crt": cert.read_text()}})
    with HTTPServer(("127.0.0.1", 0), handler) as server:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"https://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


@pytest.fixture(scope="module")
def control_plane(tmp_path_factory):
    directory = tmp_path_factory.mktemp("control-plane")
    with Processes(directory) as processes:
        yield ControlPlane(directory, processes)


@pytest.fixture
def tls():
    return True


@pytest.fixture
def release(control_plane, program, tmp_path, processes, tls):
    with Kubelet(Namespace(control_plane), program, tmp_path, processes) as kubelet:
        yield Release(kubelet, tmp_path / "cluster", tls)


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ("tls=false", "`stakehold init` recorded https://"),
        ("founders=5,storage.replicas=5", "Check its --host, --nodes"),
        ("ports.quic=9999", "ports.quic is 9999"),
        ("admitNodes=true", "Create the Secret bets-ca with the key ca.key"),
        ("ledgerLog.secret=bets-operator", "Create the Secret bets-operator with the key log.key"),
        ("storage.replicas=4", "bets-storage-4 has to join"),
        ("edge.replicas=1", "bets-edge-1 has to join"),
    ],
)
def test_values_that_contradict_init_or_lack_a_secret_are_refused(release, values, message):
    assert message in refusal(*release.install(f"--set={values}"))


def test_an_install_founds_a_cluster_and_an_upgrade_restarts_one_pod_at_a_time(release):
    run(*release.install())
    assert "is founded on 3 nodes" in release.log("bets-found")
    bettor = release.bettor()
    bettor.bet()
    for node, pod in enumerate(FOUNDERS, 1):
        assert release.kubelet.pods[pod].key_files() == SHARED_KEYS | {f"/node/n{node}/node.key"}

    # This pod is the first to restart, and has to be rebuilt before the rollout may continue.
    process = release.kubelet.pods[FOUNDERS[2]].process
    release.kubelet.claim(f"node-{FOUNDERS[2]}").rename(release.kubelet.claim("lost"))
    run(*release.upgrade("settings.final_after_days=9,metrics.enabled=true,metrics.from[0].ipBlock.cidr=10.0.0.0/8"))
    release.wait_for("storage", 3)
    assert process.returncode == 0
    deletions = [deletion for deletion in release.kubelet.deletions if deletion[0] in FOUNDERS]
    assert deletions == [(pod, []) for pod in reversed(FOUNDERS)]
    assert "no setting" not in release.log("bets-storage")
    eventually(lambda: re.search(r"final_after_days +9\b", release.ctl("cluster", "settings")))
    scraped = httpx.get(f"http://{release.kubelet.pods[FOUNDERS[0]].address}:8090/metrics", timeout=60).text
    assert "stakehold_business_figures 1" in scraped
    public = httpx.get(f"{release.url(FOUNDERS[0])}/metrics", verify=trusting(release.ca), timeout=60)
    assert "stakehold_business_figures 0" in public.text

    bettor.http.base_url = release.url(FOUNDERS[2])
    bettor.bet()
    bettor.check()


def test_wiped_volumes_found_nothing(release):
    run(*release.install())
    release.bettor().bet()
    release.uninstall()
    claims = [release.kubelet.claim(f"node-{pod}") for pod in FOUNDERS]
    assert all(release.namespace.get(f"persistentvolumeclaims/{claim.name}") for claim in claims)

    def check_that_nothing_serves():
        for url in map(release.url, FOUNDERS):
            assert eventually(lambda url=url: status(f"{url}/readyz", trusting(release.ca))) == 503

    # Without the record of the founding, a new install runs `found` again.
    for claim in claims[:2]:
        shutil.rmtree(claim)
    release.namespace.http.delete(release.namespace.path("configmaps/bets-founded")).raise_for_status()
    run(*release.install())
    assert "exists already: n3 has its data" in release.log("bets-found")
    check_that_nothing_serves()
    release.uninstall()

    for claim in claims:
        shutil.rmtree(claim)
    before = release.founding_logs()
    assert "founded before" in run(*release.install())
    run(*release.upgrade("storage.volume.className="))
    run(*release.helm("rollback", "1"))
    check_that_nothing_serves()
    assert release.founding_logs() == before and not release.namespace.get("jobs")["items"]


def test_pods_join_with_pool_tokens_and_storage_shrinks_only_after_a_decommission(release):
    run(*release.install())
    bettor = release.bettor()
    bettor.bet()
    # A release from an older chart has no record of its founding.
    release.namespace.http.delete(release.namespace.path("configmaps/bets-founded")).raise_for_status()
    release.store("bets-ca", "ca.key")
    assert "in an upgrade that adds no pod" in refusal(*release.upgrade("admitNodes=true,storage.replicas=4"))
    run(*release.upgrade("admitNodes=true"))
    assert release.namespace.get("configmaps/bets-founded")
    release.wait_for("storage", 3)
    release.kubelet.deletions.clear()
    bettor.http.base_url = release.url(FOUNDERS[0])
    release.namespace.create_secret("bets-join-edge", token=release.ctl("nodes", "token", "--edge", "--pool", "5"))
    release.namespace.create_secret("bets-join-storage", token=release.ctl("nodes", "token", "--pool", "5"))
    run(*release.upgrade("edge.replicas=1,service.component=edge,storage.autoscaled=true"))
    # As an autoscaler does. An upgrade must not undo it.
    release.namespace.patch("statefulsets/bets-storage/scale", {"spec": {"replicas": 4}}).raise_for_status()
    run(*release.upgrade("backup.prune.keep=8d"))
    release.wait_for("storage", 4)
    release.wait_for("edge", 1)
    members = bettor.members()
    assert (members["bets-storage-4"]["role"], members["bets-edge-1"]["role"]) == ("storage", "edge")
    assert not [name for name, _ in release.kubelet.deletions if name in FOUNDERS]
    own = {"/etc/stakehold/ca/ca.key", "/node/n4/node.key"}
    assert release.kubelet.pods["bets-storage-4"].key_files() == SHARED_KEYS | own

    shrink = [*release.upgrade("storage.autoscaled=false,storage.replicas=3"), "--force-conflicts"]
    assert "decommission bets-storage-4" in refusal(*shrink)
    release.ctl("nodes", "decommission", "bets-storage-4")
    pod = "pods/bets-storage-4"
    state = {"terminated": {"exitCode": 3, "startedAt": None, "finishedAt": None}}
    eventually(lambda: release.namespace.get(pod)["status"]["containerStatuses"][0]["state"] == state)
    run(*shrink)
    release.wait_for("storage", 3)

    bettor.http.base_url = release.url("bets-edge-1")
    bettor.bet()
    bettor.check()


@pytest.mark.parametrize("tls", [True, False])
def test_the_backup_is_written_to_a_claim_and_pruned(release, program, tls, monkeypatch):
    run(*release.install(f"--set={BACKUP},backup.claim=disk,tls={json.dumps(tls)}"))
    release.bettor().bet()
    monkeypatch.setenv("STAKEHOLD_ENCRYPTION_KEY_FILE", str(release.directory / "encryption.keys"))
    store = release.kubelet.claim("disk") / "store"
    eventually(lambda: is_restorable(program, store))
    release.prune()
    eventually(lambda: release.namespace.get("jobs/prune-now")["status"].get("succeeded"))
    assert "objects were deleted" in release.log("prune-now")
    run(program, "backup", "verify", store)
    monkeypatch.delenv("STAKEHOLD_ENCRYPTION_KEY_FILE")
    assert "key" in refusal(program, "backup", "verify", store)


def test_a_backup_pod_reaches_s3_over_https_with_its_keys_and_bundle(release, tmp_path):
    requests = []

    class Bucket(BaseHTTPRequestHandler):
        def do_GET(self):
            requests.append((self.path, self.headers["Authorization"]))
            self.send_error(403)

    release.namespace.create_secret("keys", AWS_ACCESS_KEY_ID="test-id", AWS_SECRET_ACCESS_KEY="test-secret")
    with serving_https(Bucket, release.namespace, tmp_path) as url:
        s3 = {"url": "s3://backups/bets", "region": "north", "keysSecret": "keys", "caConfigMap": "bundle"}
        s3["endpoint"] = url
        run(*release.install(f"--set=found=false,{BACKUP}", f"--set-json=backup.s3={json.dumps(s3)}"))
        release.prune()
        path, authorization = eventually(lambda: requests)[0]
    assert path.startswith("/backups") and "Credential=test-id/" in authorization and "/north/" in authorization


def test_founders_and_a_pod_that_joins_take_deposits_through_a_provider_over_https(release, tmp_path):
    authorizations = set()

    class Provider(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_error(404)

        def do_POST(self):
            authorizations.add(self.headers["Authorization"])
            payment = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            record = json.dumps(payment | {"id": payment["reference"], "status": "SUCCEEDED"}).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(record)))
            self.end_headers()
            self.wfile.write(record)

    secrets = f"api_key = test-key\nwebhook_secret = whsec_{'A' * 32}\n"
    release.namespace.create_secret("providers", **{"generic.secrets": secrets})
    with serving_https(Provider, release.namespace, tmp_path) as url:
        release.store("bets-ca", "ca.key")
        values = f"admitNodes=true,payments.secret=providers,caConfigMap=bundle,settings.payments_generic_url={url}"
        run(*release.install(f"--set={values}"))
        bettor = release.bettor()
        release.namespace.create_secret("bets-join-edge", token=release.ctl("nodes", "token", "--edge"))
        run(*release.upgrade("edge.replicas=1"))
        release.wait_for("edge", 1)
        for pod in [FOUNDERS[0], "bets-edge-1"]:
            bettor.http.base_url = release.url(pod)
            providers = bettor.call("GET", "/v1/payments/providers")
            assert (providers["deposits"], providers["withdrawals"]) == ("generic", "generic")
        release.ctl("payments", "deposit", "1", "50.00")
        eventually(lambda: "CAPTURED" in release.ctl("payments", "list", "--json"))
    assert authorizations == {"Bearer test-key"}


def test_the_betfair_ports_serve_a_certificate_from_an_extra_volume(release, tmp_path):
    key, cert = tmp_path / "public.key", tmp_path / "public.pem"
    self_signed(key, cert, "127.0.0.1")
    release.namespace.create_secret("public", **{"tls.crt": cert.read_text(), "tls.key": key.read_text()})
    values = {
        "exchangeApi": {"enabled": True, "port": 18441, "streamPort": 19441, "serviceType": "LoadBalancer"},
        "extraVolumes": [{"name": "public", "secret": {"secretName": "public"}}],
        "extraVolumeMounts": [{"name": "public", "mountPath": "/etc/public", "readOnly": True}],
        "extraEnv": [
            {"name": "STAKEHOLD_TLS_EXCHANGE_CERT", "value": "/etc/public/tls.crt"},
            {"name": "STAKEHOLD_TLS_EXCHANGE_KEY", "value": "/etc/public/tls.key"},
        ],
    }
    run(*release.install("--values=-"), input=json.dumps(values))
    release.wait_for("storage", 3)

    service, pod = release.namespace.get("services/bets-exchange")["spec"], release.kubelet.pods[FOUNDERS[0]]
    assert service["selector"].items() <= pod.object["metadata"]["labels"].items()
    assert service["externalTrafficPolicy"] == "Local"
    ports = {port["name"]: port["containerPort"] for port in pod.object["spec"]["containers"][0]["ports"]}
    targets = {port["port"]: ports[port["targetPort"]] for port in service["ports"]}
    login = {"username": "nobody", "password": "wrong"}
    url = f"https://{pod.address}:{targets[18441]}/api/login"
    assert httpx.post(url, data=login, verify=trusting(cert), timeout=60).json()["status"] == "FAIL"
    with trusting(cert).wrap_socket(socket.create_connection((pod.address, targets[19441]), timeout=60)) as stream:
        assert json.loads(stream.makefile().readline())["op"] == "connection"


def test_the_watcher_opens_a_case_by_its_settings_and_keeps_its_state(release):
    rules = {"metadata": {"name": "rules"}, "data": {"watch.toml": "velocity_deposits = 2\n"}}
    release.namespace.create("configmaps", rules)
    release.store("bets-ca", "ca.key")
    run(*release.install("--set=admitNodes=true"))
    bettor = release.bettor()
    key = re.search(r"sh_\S+", release.ctl("service-keys", "create", "watcher", "--role", "risk"))[0]
    release.namespace.create_secret("risk", token=key)
    # The edge has no token, so one of the watcher's targets never answers.
    run(*release.upgrade("watch.enabled=true,watch.tokenSecret=risk,watch.settingsConfigMap=rules,edge.replicas=1"))
    bettor.call("POST", "/v1/accounts/1/deposit", amount=100, reference="second")
    eventually(lambda: "velocity" in str(bettor.call("GET", "/v1/cases")).lower())
    run(*release.upgrade("watch.enabled=false"))
    eventually((release.kubelet.claim("state-bets-watch-0") / "watch.state").exists)
