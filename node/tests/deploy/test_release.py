"""Runs docker/release.sh with `--program`.

A static build of stakehold takes many minutes, so the script packages a small C program that prints the version.
"""

import json
import os
import tomllib

import pytest
import yaml
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator

from local import DOCKER, attempt, refusal, run

VERSION = tomllib.loads((DOCKER.parent / "Cargo.toml").read_text())["workspace"]["package"]["version"]
IMAGE = f"stakehold-release-test-{os.getpid()}"


@pytest.fixture
def release(tmp_path):
    """The script's command line, without the program."""
    if attempt("sh", "-c", "docker info").returncode != 0:
        pytest.skip("no Docker engine answers")
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / "key")
    yield [DOCKER / "release.sh", "--key", tmp_path / "key", "--out", tmp_path / "dist", "--image", IMAGE]
    attempt("docker", "image", "rm", f"{IMAGE}:{VERSION}")


def compile_program(directory, version, *flags):
    source = f'#include <stdio.h>\nint main(void) {{ puts("stakehold {version}"); }}\n'
    run("cc", *flags, "-x", "c", "-o", directory / "program", "-", input=source)
    return directory / "program"


def test_a_release_is_complete_and_signed(release, tmp_path):
    run(*release, "--tag", f"v{VERSION}", "--program", compile_program(tmp_path, VERSION, "-static"))
    dist, name = tmp_path / "dist", f"stakehold-{VERSION}-{os.uname().machine}-linux"
    files = {name, f"{name}-image.tar.gz", f"{name}.cdx.json", f"stakehold-{VERSION}.tgz"}
    assert {file.name for file in dist.iterdir()} == files | {"SHA256SUMS", "SHA256SUMS.sig"}

    assert set(run("sha256sum", "--check", "SHA256SUMS", cwd=dist).splitlines()) == {f"{file}: OK" for file in files}
    (tmp_path / "signers").write_text(f"stakehold {(tmp_path / 'key.pub').read_text()}")
    verify = ["ssh-keygen", "-Y", "verify", "-f", tmp_path / "signers", "-I", "stakehold", "-n", "stakehold-release"]
    run(*verify, "-s", dist / "SHA256SUMS.sig", input=(dist / "SHA256SUMS").read_text())

    run("docker", "image", "rm", f"{IMAGE}:{VERSION}")
    run("docker", "load", "--input", dist / f"{name}-image.tar.gz")
    assert run("docker", "run", "--rm", "--network=none", f"{IMAGE}:{VERSION}") == run(dist / name)
    declined = "--set=backup.declined=true,encryption.declined=true,ledgerLog.declined=true"
    assert f'image: "stakehold:{VERSION}"' in run("helm", "template", dist / f"stakehold-{VERSION}.tgz", declined)

    text = (dist / f"{name}.cdx.json").read_text()
    assert JsonStrictValidator(SchemaVersion.V1_5).validate_str(text) is None
    sbom = json.loads(text)
    crates = {crate["name"]: crate for crate in sbom["components"]}
    assert sbom["metadata"]["component"]["purl"] == f"pkg:cargo/stakehold@{VERSION}"
    assert "stakehold-raft" in crates and "stakehold-sim" not in crates
    locked = tomllib.loads((DOCKER.parent / "Cargo.lock").read_text())["package"]
    assert [crates["tokio"]["hashes"][0]["content"]] == [
        crate["checksum"] for crate in locked if crate["name"] == "tokio"
    ]


@pytest.mark.parametrize(
    ("version", "linking", "flags", "message"),
    [
        (VERSION, "-pie", [], "linked dynamically"),
        ("0.0.0", "-static", [], '"stakehold 0.0.0", but'),
        (VERSION, "-static", ["--tag", "v0.0.0"], "the tag is v0.0.0"),
        (VERSION, "-static", ["--key", os.devnull], "is not an SSH key"),
    ],
)
def test_a_refused_release_leaves_no_files(release, tmp_path, version, linking, flags, message):
    assert message in refusal(*release, *flags, "--program", compile_program(tmp_path, version, "-fPIE", linking))
    assert {file.name for file in tmp_path.iterdir()} == {"key", "key.pub", "program"}


def test_the_workflow_is_valid_and_calls_the_script():
    workflow = DOCKER.parent / ".github/workflows/release.yml"
    run("actionlint", workflow)
    steps = yaml.safe_load(workflow.read_text())["jobs"]["release"]["steps"]
    assert any("docker/release.sh --key" in step.get("run", "") for step in steps)
