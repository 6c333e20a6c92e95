"""Applies the module with OpenTofu, and boots sandboxes from its output."""

import functools
import hashlib
import json
import os
import shutil
import threading
from http.server import HTTPServer, SimpleHTTPRequestHandler

import httpx
import pytest
import yaml

from bettor import Bettor, status, trusting
from local import DOCKER, HTTP_PORT, QUIC_PORT, eventually, init, new_subnet, refusal, run, sandbox
from units import command_of

VALID = {
    "nodes": {"n1": {"role": "founder"}},
    "program_url": "https://example.org/stakehold",
    "program_sha256": "0" * 64,
    "secret_command": 'cat "/secrets/$NODE_NAME"',
}
FOUNDER_FILES = ["node.toml", "ca.pem", "node.pem", "node.key", "founding.json"]


def apply(directory, **variables):
    """The command that applies a root module which calls ours."""
    directory.mkdir()
    module = {"source": os.path.relpath(DOCKER / "terraform", directory)} | VALID | variables
    root = {"module": {"nodes": module}, "output": {"cloud_init": {"value": "${module.nodes.cloud_init}"}}}
    (directory / "main.tf.json").write_text(json.dumps(root))
    run("tofu", f"-chdir={directory}", "init")
    return ["tofu", f"-chdir={directory}", "apply", "-auto-approve", "-no-color"]


def cloud_init(directory, **variables):
    run(*apply(directory, **variables))
    return json.loads(run("tofu", f"-chdir={directory}", "output", "-json", "cloud_init"))


class Machine:
    """Does what cloud-init does with `write_files` and `runcmd`. Its `systemctl` only records the calls."""

    def __init__(self, root, user_data, secrets):
        assert user_data.startswith("#cloud-config\n")
        self.root, self.config = root, yaml.safe_load(user_data)
        assert self.config.keys() == {"write_files", "runcmd"}
        systemctl = {"path": "/usr/local/bin/systemctl", "content": '#!/bin/sh\necho "$*" >>/var/systemctl\n'}
        for file in [*self.config["write_files"], systemctl | {"permissions": "0755"}]:
            path = root / file["path"].lstrip("/")
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(file["content"])
            path.chmod(int(file.get("permissions", "0644"), 8))
        self.mounts = [("/usr", "/usr", False), ("/bin", "/bin", False), (secrets, "/secrets", False)]
        for directory in ["etc", "tmp", "usr/local", "var"]:
            (root / directory).mkdir(exist_ok=True)
            self.mounts.append((root / directory, f"/{directory}", True))

    def install(self):
        [command] = self.config["runcmd"]
        return sandbox(
            self.mounts, "--uid", "0", "--gid", "0", "--setenv", "PATH", "/usr/local/bin:/usr/bin:/bin", *command
        )

    def boot(self, processes):
        run(*self.install(), env={})
        assert "enable --now --no-block stakehold.service" in (self.root / "var/systemctl").read_text()
        assert "stakehold:" in (self.root / "etc/passwd").read_text()
        command, environment = command_of(self.root / "etc/systemd/system/stakehold.service", self.root)
        return processes.start(self.root.name, *sandbox(self.mounts, *command), env=environment)


@pytest.fixture
def download(program, tmp_path):
    """The module's variables for a program on a local web server."""
    served = tmp_path / "served"
    served.mkdir()
    # Each machine gets a copy, and most of a debug build is debug information.
    run("strip", "-o", served / "stakehold", program)
    with HTTPServer(("127.0.0.1", 0), functools.partial(SimpleHTTPRequestHandler, directory=served)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        sha256 = hashlib.sha256((served / "stakehold").read_bytes()).hexdigest()
        yield {"program_url": f"http://127.0.0.1:{server.server_port}/stakehold", "program_sha256": sha256}
        server.shutdown()


def test_a_cluster_starts_from_the_output(program, download, tmp_path, processes):
    subnet, directory, secrets = new_subnet(), tmp_path / "cluster", tmp_path / "secrets"
    cluster = init(program, directory, "--host", f"{subnet}.1", "--listen", f"{subnet}.1", "--tls")
    urls = [node["http"] for node in cluster["nodes"]]
    operator = {"STAKEHOLD_URL": urls[0], "STAKEHOLD_TOKEN": cluster["operator_token"], "STAKEHOLD_CA": cluster["ca"]}
    founders = {name: {"role": "founder"} for name in ["n1", "n2", "n3"]}
    joiners = {
        "extra": {"role": "storage", "host": f"{subnet}.2", "listen": f"{subnet}.2"},
        "paris": {"role": "edge", "host": f"{subnet}.3", "listen": f"{subnet}.3", "zone": "eu/paris"},
    }
    joiners["extra"]["metrics"] = f"{subnet}.2:18091"
    variables = {"http_port": HTTP_PORT, "quic_port": QUIC_PORT, "settings": {"log.format": "json"}}
    user_data = cloud_init(tmp_path / "root", nodes=founders | joiners, **download, **variables)

    secrets.mkdir()
    shutil.copy(directory / "ca.key", directory / "n1")
    for name in founders:
        # With the permit, which must not reach the machine.
        run("tar", "-c", "-f", secrets / name, "-C", directory / name, ".")
        Machine(tmp_path / name, user_data[name], secrets).boot(processes)
    assert "is founded on 3 nodes" in run(program, "found", "--seeds", ",".join(urls), env=operator)
    tls = trusting(cluster["ca"])
    eventually(lambda: all(status(f"{url}/readyz", tls) == 200 for url in urls))
    bettor = Bettor(urls[0], cluster["operator_token"], tls)

    # One secret is a bare token, and the other an archive.
    (secrets / "paris").write_text(run(program, "ctl", "nodes", "token", "--edge", env=operator))
    (directory / "join.token").write_text(run(program, "ctl", "nodes", "token", env=operator))
    run("tar", "-c", "-f", secrets / "extra", "-C", directory, "join.token", "log.key")
    for name in joiners:
        node = Machine(tmp_path / name, user_data[name], secrets).boot(processes)
        bettor.http.base_url = url = f"https://{joiners[name]['host']}:{HTTP_PORT}"
        eventually(lambda url=url: status(f"{url}/readyz", tls) == 200)
        assert json.loads(node.output().splitlines()[0])
        bettor.bet()
    members = bettor.members()
    assert (members["extra"]["role"], members["paris"]["role"]) == ("storage", "edge")
    assert members["paris"]["zone"] == "eu/paris"
    assert "stakehold_business_figures 1" in httpx.get(f"http://{subnet}.2:18091/metrics", timeout=60).text
    bettor.check()

    state = json.loads((tmp_path / "root/terraform.tfstate").read_text())
    assert not state["resources"] and state["outputs"]["cloud_init"]["value"] == user_data


@pytest.mark.parametrize(("settings", "expected"), [({}, "true"), ({"tls.http": "false"}, "false")])
def test_a_node_that_joins_serves_tls_unless_it_is_declined(tmp_path, settings, expected):
    user_data = cloud_init(tmp_path / "root", nodes={"n4": {"role": "edge", "host": "n4"}}, settings=settings)
    machine = Machine(tmp_path / "n4", user_data["n4"], tmp_path)
    _, environment = command_of(machine.root / "etc/systemd/system/stakehold.service", machine.root)
    assert environment["STAKEHOLD_TLS_HTTP"] == expected


def machine_with(files, role, download, directory):
    """A machine whose secret is an archive of these files, which everybody can read and write."""
    for name in files:
        path = directory / "files" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(name)
        path.chmod(0o666)
    run("tar", "-c", "-f", directory / "n1", "-C", directory / "files", ".")
    node = {"role": role} if role == "founder" else {"role": role, "host": "127.0.0.1"}
    user_data = cloud_init(directory / "root", nodes={"n1": node}, **download)
    return Machine(directory / "machine", user_data["n1"], directory)


@pytest.mark.parametrize(("role", "own"), [("founder", FOUNDER_FILES), ("edge", ["join.token"])])
def test_a_node_gets_every_file_of_its_archive_in_private_and_no_permit(download, tmp_path, role, own):
    files = [*own, "stripe.secrets", "generic.secrets", "log.key", "encryption.keys", "otlp headers", "exchange.key"]
    machine = machine_with([*files, "data/permit.json"], role, download, tmp_path)
    run(*machine.install(), env={})
    home = machine.root / "var/lib/stakehold"
    assert {path.name: path.stat().st_mode & 0o777 for path in home.iterdir()} == dict.fromkeys(files, 0o600)
    assert home.stat().st_mode & 0o777 == 0o700


@pytest.mark.parametrize(
    ("role", "files", "message"),
    [
        ("founder", [name for name in FOUNDER_FILES if name != "node.key"], "has no node.key"),
        ("storage", ["generic.secrets"], "has no join.token"),
        ("storage", [*FOUNDER_FILES, "join.token"], "another node's founding.json"),
    ],
)
def test_an_archive_that_does_not_fit_the_role_installs_nothing(download, tmp_path, role, files, message):
    machine = machine_with(files, role, download, tmp_path)
    assert message in refusal(*machine.install(), env={})
    assert not (machine.root / "var/lib/stakehold").exists()


def test_a_machine_does_not_start_with_a_wrong_program_or_without_its_secret(download, tmp_path):
    cases = [({"program_sha256": "0" * 64}, "did NOT match"), ({"secret_command": "true"}, "printed nothing for n1")]
    for number, (variables, message) in enumerate(cases):
        user_data = cloud_init(tmp_path / f"root{number}", **(download | variables))
        machine = Machine(tmp_path / f"machine{number}", user_data["n1"], tmp_path / "served")
        assert message in refusal(*machine.install(), env={})
        assert not (machine.root / "var/systemctl").exists()


@pytest.mark.parametrize(
    ("variables", "message"),
    [
        ({"secret_command": "echo stakehold-join-1.abc"}, "must fetch the secret"),
        ({"program_url": "https://user:password@example.org/stakehold"}, "without credentials"),
        ({"nodes": {"n4": {"role": "storage"}}}, "needs a host"),
        ({"nodes": {"n4": {"role": "gateway", "host": "h"}}}, "founder, storage or edge"),
        ({"nodes": {"n4": {"role": "edge", "host": "h --edge"}}}, "no spaces or quotes"),
        ({"nodes": {"n1": {"role": "founder", "metrics": "0.0.0.0:8091"}}}, "one private address"),
        ({"nodes": {"n1": {"role": "founder", "metrics": "[::]:8091"}}}, "one private address"),
        ({"settings": {"log.level": "info'"}}, "no single quote"),
    ],
)
def test_bad_variables_are_refused(tmp_path, variables, message):
    assert message in refusal(*apply(tmp_path / "root", **variables))
