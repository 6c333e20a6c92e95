"""Fixtures of the deployment tests. STAKEHOLD_BIN names the program, and the other tools are on PATH."""

import os
import signal
from pathlib import Path

import pytest

from local import Processes

TIMEOUT_S = 1200


@pytest.fixture(scope="session")
def program():
    return Path(os.environ["STAKEHOLD_BIN"]).resolve()


@pytest.fixture(scope="session", autouse=True)
def clean_environment():
    """The shell may name another cluster, a cloud account or a proxy."""
    with pytest.MonkeyPatch.context() as patch:
        for name in list(os.environ):
            is_setting = name.startswith(("STAKEHOLD_", "AWS_", "HELM_", "TF_", "KUBE", "NOTIFY_SOCKET"))
            if is_setting and not name.endswith("_BIN"):
                patch.delenv(name)
        patch.setenv("no_proxy", "*")
        patch.setenv("KUBECONFIG", os.devnull)
        yield


@pytest.fixture
def processes(tmp_path):
    with Processes(tmp_path) as processes:
        yield processes


@pytest.fixture(autouse=True)
def watchdog():
    signal.signal(signal.SIGALRM, lambda *_: pytest.fail(f"the test did not end within {TIMEOUT_S} s"))
    signal.alarm(TIMEOUT_S)
    yield
    signal.alarm(0)
