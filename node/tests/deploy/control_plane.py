"""A real etcd, kube-apiserver and kube-controller-manager on one loopback address."""

import json
import secrets

import httpx

from bettor import status, trusting
from local import eventually, new_subnet, run

CONTROLLERS = "statefulset,job,deployment,replicaset,garbagecollector,serviceaccount,disruption"


class ControlPlane:
    def __init__(self, directory, processes):
        address, token = f"{new_subnet()}.1", secrets.token_hex()
        key, cert, tokens = directory / "api.key", directory / "api.pem", directory / "tokens.csv"
        self_signed(key, cert, address)
        tokens.write_text(f"{token},admin,admin,system:masters\n")
        url, etcd, peer = f"https://{address}:16443", f"http://{address}:12379", f"http://{address}:12380"
        processes.start(
            "etcd",
            "etcd",
            f"--data-dir={directory}/etcd",
            "--unsafe-no-fsync",
            f"--listen-client-urls={etcd}",
            f"--advertise-client-urls={etcd}",
            f"--listen-peer-urls={peer}",
            f"--initial-advertise-peer-urls={peer}",
            f"--initial-cluster=default={peer}",
        )
        eventually(lambda: status(f"{etcd}/health") == 200)
        server = processes.start(
            "kube-apiserver",
            "kube-apiserver",
            f"--etcd-servers={etcd}",
            f"--bind-address={address}",
            f"--advertise-address={address}",
            "--secure-port=16443",
            "--endpoint-reconciler-type=none",
            "--service-cluster-ip-range=10.0.0.0/24",
            f"--tls-cert-file={cert}",
            f"--tls-private-key-file={key}",
            f"--token-auth-file={tokens}",
            f"--service-account-issuer={url}",
            f"--service-account-key-file={key}",
            f"--service-account-signing-key-file={key}",
        )
        eventually(lambda: server.poll() is not None or status(f"{url}/readyz", trusting(cert)))
        assert server.poll() is None, server.output()
        headers = {"Authorization": f"Bearer {token}"}
        self.http = httpx.Client(base_url=url, headers=headers, verify=trusting(cert), timeout=60)
        eventually(lambda: self.http.get("/readyz").is_success)
        self.kubeconfig = directory / "kubeconfig"
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": url, "certificate-authority": str(cert)}}],
            "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        }
        self.kubeconfig.touch(0o600)
        self.kubeconfig.write_text(json.dumps(config))
        flags = ["--secure-port=0", "--leader-elect=false", f"--controllers={CONTROLLERS}"]
        processes.start("controllers", "kube-controller-manager", f"--kubeconfig={self.kubeconfig}", *flags)


class Namespace:
    """A new namespace that admits only pods of the `restricted` security standard."""

    GROUPS = (("apis/apps/v1", "statefulsets deployments"), ("apis/batch/v1", "jobs cronjobs"))

    def __init__(self, control_plane):
        self.name = f"test-{secrets.token_hex(3)}"
        self.http = control_plane.http
        self.kubeconfig = control_plane.kubeconfig
        metadata = {"name": self.name, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}
        self.http.post("/api/v1/namespaces", json={"metadata": metadata}).raise_for_status()

    def path(self, resource):
        """The API's path of `pods`, `pods/NAME` or `pods/NAME/status`, or the like."""
        group = next((group for group, kinds in self.GROUPS if resource.split("/")[0] in kinds.split()), "api/v1")
        return f"/{group}/namespaces/{self.name}/{resource}"

    def get(self, resource):
        """None if it does not exist."""
        response = self.http.get(self.path(resource))
        return None if response.status_code == 404 else response.raise_for_status().json()

    def create(self, resource, body):
        response = self.http.post(self.path(resource), json=body)
        assert response.is_success, response.text

    def create_secret(self, name, **data):
        self.create("secrets", {"metadata": {"name": name}, "stringData": data})

    def patch(self, resource, body):
        return self.http.patch(self.path(resource), json=body, headers={"Content-Type": "application/merge-patch+json"})


def self_signed(key, cert, address):
    extensions = ["-addext", f"subjectAltName=IP:{address}", "-addext", "basicConstraints=critical,CA:FALSE"]
    files = ["-keyout", key, "-out", cert]
    run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=test", *extensions, *files)
