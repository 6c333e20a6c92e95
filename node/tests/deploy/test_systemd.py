"""Checks the units with systemd-analyze, and runs their commands in a sandbox like the one that systemd would make."""

import shutil
import socket

import pytest

from bettor import Bettor, status
from local import (
    DOCKER,
    HTTP_PORT,
    PATIENCE_S,
    QUIC_PORT,
    attempt,
    eventually,
    init,
    is_restorable,
    new_subnet,
    run,
    sandbox,
)
from units import command_of, values

UNITS = DOCKER / "systemd"
SERVICES = ["stakehold.service", "stakehold-backup.service", "stakehold-prune.service"]


class Machine:
    """A root directory on which a unit can write only its state directory."""

    def __init__(self, root, program, processes):
        self.root, self.program, self.processes = root, program, processes
        for directory in ["etc/stakehold", "var/lib", "run"]:
            (root / directory).mkdir(parents=True)

    def start(self, name, **variables):
        command, environment = command_of(UNITS / name, self.root)
        state = f"var/lib/{values(UNITS / name, 'StateDirectory')[0]}"
        (self.root / state).mkdir(exist_ok=True)
        mounts = [
            (self.program, "/usr/local/bin/stakehold", False),
            (self.root / "run", "/run", False),
            (self.root / state, f"/{state}", True),
        ]
        log = f"{self.root.name}-{name}"
        return self.processes.start(log, *sandbox(mounts, *command), env=environment | variables)


@pytest.fixture
def founder(program, tmp_path, processes):
    """A machine with the files of a one-node cluster, its URL and the operator's token."""
    host = f"{new_subnet()}.1"
    cluster = init(program, tmp_path / "cluster", "--nodes", "1", "--host", host, "--listen", host)
    machine = Machine(tmp_path / "founder", program, processes)
    shutil.copytree(tmp_path / "cluster/n1", machine.root / "var/lib/stakehold")
    shutil.copy(tmp_path / "cluster/ca.key", machine.root / "var/lib/stakehold")
    return machine, cluster["nodes"][0]["http"], cluster["operator_token"]


def test_the_units_pass_verify(program, tmp_path):
    # `verify` requires that the program exists.
    for unit in UNITS.glob("stakehold*"):
        (tmp_path / unit.name).write_text(unit.read_text().replace("/usr/local/bin/stakehold", str(program)))
    done = attempt("systemd-analyze", "verify", "--man=no", *tmp_path.iterdir())
    # An unknown key is only a warning.
    assert done.returncode == 0 and "stakehold" not in done.stdout + done.stderr, done.stderr


@pytest.mark.parametrize("name", SERVICES)
def test_a_service_is_hardened_and_its_user_is_declared(name):
    run("systemd-analyze", "security", "--offline=true", "--threshold=20", UNITS / name)
    assert f"\nu {values(UNITS / name, 'User')[0]} " in (UNITS / "sysusers.conf").read_text()


def test_a_node_notifies_when_it_listens_and_when_it_stops(founder, monkeypatch):
    machine, url, _ = founder
    # A socket's path has at most 107 bytes.
    monkeypatch.chdir(machine.root / "run")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind("notify")
        manager.settimeout(PATIENCE_S)
        node = machine.start("stakehold.service", NOTIFY_SOCKET="/run/notify")
        assert manager.recv(100).split() == [b"READY=1"]
        assert status(f"{url}/livez") == 200
        assert node.stop() == 0
        assert manager.recv(100).split() == [b"STOPPING=1"]


def test_a_removed_node_exits_with_codes_that_the_unit_does_not_restart(founder, program, tmp_path, processes):
    machine, url, token = founder
    (machine.root / "etc/stakehold/node.env").write_text("STAKEHOLD_TLS_CA_KEY=/var/lib/stakehold/ca.key\n")
    machine.start("stakehold.service")
    eventually(lambda: status(f"{url}/readyz") == 200)
    nodes, operator = [program, "ctl", "nodes"], {"STAKEHOLD_URL": url, "STAKEHOLD_TOKEN": token}

    joiner, host = Machine(tmp_path / "joiner", program, processes), f"{new_subnet()}.1"
    (joiner.root / "run/join.token").write_text(eventually(lambda: attempt(*nodes, "token", env=operator).stdout))
    flags = f"--join-file /run/join.token --listen-http {host}:{HTTP_PORT} --listen-quic {host}:{QUIC_PORT}"
    (joiner.root / "etc/stakehold/node.env").write_text(f'JOIN_FLAGS="{flags}"\n')
    node = joiner.start("stakehold.service")
    eventually(lambda: status(f"http://{host}:{HTTP_PORT}/readyz") == 200)
    run(*nodes, "decommission", "n2", env=operator)

    unit = UNITS / "stakehold.service"
    assert node.wait(PATIENCE_S) == 0 and values(unit, "Restart") == ["on-failure"]
    assert [str(joiner.start(unit.name).wait(PATIENCE_S))] == values(unit, "RestartPreventExitStatus")


def test_the_backup_units_write_and_prune_a_backup(founder, program):
    machine, url, token = founder
    machine.start("stakehold.service")
    eventually(lambda: status(f"{url}/readyz") == 200)
    Bettor(url, token).bet()
    variables = f"BACKUP_URL=/var/lib/stakehold-backup\nSTAKEHOLD_URL={url}\nSTAKEHOLD_TOKEN={token}\n"
    # `backup prune` would refuse this flag.
    variables += "BACKUP_RUN_FLAGS=--unencrypted\n"
    (machine.root / "etc/stakehold/backup.env").write_text(variables)
    shipper, store = machine.start("stakehold-backup.service"), machine.root / "var/lib/stakehold-backup"
    eventually(lambda: is_restorable(program, store))
    prune = machine.start("stakehold-prune.service")
    assert prune.wait(PATIENCE_S) == 0 and "objects were deleted" in prune.output()
    assert shipper.stop() == 0
    run(program, "backup", "verify", store)
