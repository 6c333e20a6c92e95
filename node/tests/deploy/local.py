"""Processes, addresses and sandboxes on this machine."""

import json
import os
import random
import signal
import subprocess
import time
from pathlib import Path

DOCKER = Path(__file__).resolve().parents[3] / "docker"
# Below the ephemeral range and the ports that the Rust tests reserve. Each test has its own addresses.
HTTP_PORT, QUIC_PORT = 18081, 19081
PATIENCE_S = 180


def eventually(check):
    """Repeats `check` until it returns a true value, and returns that."""
    deadline = time.monotonic() + PATIENCE_S
    while not (result := check()):
        assert time.monotonic() < deadline, f"the condition did not hold within {PATIENCE_S} s"
        time.sleep(0.25)
    return result


def attempt(*command, **options):
    return subprocess.run(command, capture_output=True, text=True, timeout=2 * PATIENCE_S, check=False, **options)


def run(*command, **options):
    """The output of a command that must succeed."""
    done = attempt(*command, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def refusal(*command, **options):
    """The error message of a command that must fail, on one line."""
    done = attempt(*command, **options)
    assert done.returncode != 0, done.stdout
    return " ".join(done.stderr.split())


def new_subnet():
    """The first three numbers of some loopback addresses."""
    return f"127.{random.randrange(1, 255)}.{random.randrange(256)}"


def init(program, directory, *flags):
    """Runs `stakehold init`, and returns its result."""
    ports = ["--http-port", str(HTTP_PORT), "--quic-port", str(QUIC_PORT)]
    return json.loads(run(program, "init", "--dir", directory, "--cells", "4", "--json", *ports, *flags))


def is_restorable(program, store):
    return json.loads(attempt(program, "backup", "list", store, "--json").stdout or "{}").get("periods")


def sandbox(mounts, *command):
    """A command line that sees only `mounts`, a list of (source, path, is_writable), and the shared libraries."""
    line = ["bwrap", "--unshare-user", "--die-with-parent", "--bind", "/proc", "/proc", "--dev", "/dev"]
    for directory in ["/lib", "/lib64", "/usr/lib"]:
        line += ["--ro-bind-try", directory, directory]
    for source, path, is_writable in mounts:
        line += ["--bind" if is_writable else "--ro-bind", source, path]
    return [*line, "--remount-ro", "/", "--chdir", "/", *command]


class Process(subprocess.Popen):
    """A background process whose output goes to a file."""

    def __init__(self, log, command, **options):
        self.log = log
        with log.open("ab") as output:
            super().__init__(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, **options)

    def output(self):
        return self.log.read_text(errors="replace")

    def stop(self):
        """Sends SIGTERM, and returns the exit code."""
        if self.poll() is None and self.args[0] == "bwrap":
            # bwrap does not pass signals on.
            for child in Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text().split():
                os.kill(int(child), signal.SIGTERM)
        else:
            self.terminate()
        return self.wait(PATIENCE_S)


class Processes:
    """Starts processes, and kills those that are left at the end."""

    def __init__(self, logs):
        self.logs = logs
        self.started = []

    def start(self, name, *command, **options):
        self.started.append(Process(self.logs / f"{name}.log", command, **options))
        return self.started[-1]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in reversed(self.started):
            process.kill()
            process.wait()
        # pytest shows this if the test failed.
        for log in sorted({process.log for process in self.started}):
            print(f"--- {log}", *log.read_text(errors="replace").splitlines()[-12:], sep="\n")
