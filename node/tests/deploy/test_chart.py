"""What the chart renders and refuses, without a cluster."""

import pytest
import yaml

from local import DOCKER, init, refusal, run

CHART = DOCKER / "helm/stakehold"
S3 = "backup.enabled=true,backup.s3.url=s3://backups/exchange"


def render(values):
    documents = yaml.safe_load_all(run("helm", "template", "stakehold", CHART, "--set-json", values))
    return {(document["kind"], document["metadata"]["name"]): document for document in documents if document}


def test_the_chart_passes_lint():
    run("helm", "lint", "--strict", CHART)


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ("founders=1", "founders"),
        ("storage.replica=5", "replica"),
        ("ports.http=80", "http"),
        ("settings.log.format=json", "log"),
        ("storage.replicas=2", "storage.replicas must be at least founders"),
        ("service.component=edge", "edge.replicas is 0"),
        ("settings.data=/tmp", "settings.data is set by the chart"),
        ("backup.enabled=true", "either backup.claim or backup.s3.url"),
        (f"{S3},backup.claim=disk", "either backup.claim or backup.s3.url"),
        (S3, "either backup.s3.keysSecret or backup.s3.cloudIdentity"),
        (f"{S3},backup.s3.keysSecret=keys", "the image has no CA bundle"),
        ("backup.prune.keep=0d", "keep"),
    ],
)
def test_bad_values_are_refused_by_name(values, message):
    assert message in refusal("helm", "template", "stakehold", CHART, "--set", values)


def test_volumes_are_retained_and_disruptions_are_limited():
    objects = render('backup={"enabled": true, "claim": "disk"}')
    assert objects["Deployment", "stakehold-backup"]["spec"]["strategy"] == {"type": "Recreate"}
    for name in ["stakehold-storage", "stakehold-edge"]:
        nodes, budget = objects["StatefulSet", name]["spec"], objects["PodDisruptionBudget", name]["spec"]
        assert set(nodes["persistentVolumeClaimRetentionPolicy"].values()) == {"Retain"}
        assert budget == {"maxUnavailable": 1, "selector": nodes["selector"]}
        pod = nodes["template"]["spec"]
        assert pod["enableServiceLinks"] is False
        assert pod["topologySpreadConstraints"][0]["labelSelector"] == nodes["selector"]
        assert pod["containers"][0]["readinessProbe"]["httpGet"]["path"] == "/readyz?caught_up=1"


def test_a_large_setting_stays_a_whole_number():
    pod = render("settings.wal_segment_bytes=33554432")["StatefulSet", "stakehold-storage"]["spec"]["template"]["spec"]
    assert {"name": "STAKEHOLD_WAL_SEGMENT_BYTES", "value": "33554432"} in pod["containers"][0]["env"]


def test_the_encryption_keys_reach_every_pod_that_stores_data():
    objects = render('backup={"enabled": true, "claim": "disk"},encryption.secret="my-keys"')
    workloads = [found["spec"] for (kind, _), found in objects.items() if kind in ("StatefulSet", "Deployment", "CronJob")]
    assert len(workloads) == 4
    for workload in workloads:
        pod = workload.get("jobTemplate", {"spec": workload})["spec"]["template"]["spec"]
        container = pod["containers"][0]
        volume = next(volume for volume in pod["volumes"] if volume.get("secret", {}).get("secretName") == "my-keys")
        mount = next(mount for mount in container["volumeMounts"] if mount["name"] == volume["name"])
        file = f"{mount['mountPath']}/encryption.keys"
        assert {"name": "STAKEHOLD_ENCRYPTION_KEY_FILE", "value": file} in container["env"]


def test_the_ledger_logs_key_reaches_only_storage_pods_and_only_if_it_is_named():
    assert "log.key" not in str(render("found=true"))
    objects = render('ledgerLog.secret="my-log"')
    [(name, workload)] = [(name, found) for (_, name), found in objects.items() if "my-log" in str(found)]
    pod = workload["spec"]["template"]["spec"]
    volume = next(volume for volume in pod["volumes"] if volume["secret"]["secretName"] == "my-log")
    mount = next(mount for mount in pod["containers"][0]["volumeMounts"] if mount["name"] == volume["name"])
    assert name.endswith("-storage") and f"--log-key={mount['mountPath']}/log.key" in pod["containers"][0]["args"]


def test_the_keda_example_names_the_charts_workloads_and_never_shrinks_storage():
    edge, storage = [scaler["spec"] for scaler in yaml.safe_load_all((DOCKER / "helm/keda.yaml").read_text())]
    objects = render("found=true")
    for scaler in (edge, storage):
        assert (scaler["scaleTargetRef"]["kind"], scaler["scaleTargetRef"]["name"]) in objects
    assert storage["advanced"]["horizontalPodAutoscalerConfig"]["behavior"]["scaleDown"]["selectPolicy"] == "Disabled"


def test_the_secret_has_no_permit_and_needs_every_file(program, tmp_path):
    cluster = tmp_path / "cluster"
    init(program, cluster)
    keys = yaml.safe_load(run(CHART / "secret.sh", "stakehold", cluster))["data"].keys()
    own = {f"n{node}.node.{kind}" for node in (1, 2, 3) for kind in ("toml", "pem", "key")}
    assert keys == own | {"ca.pem", "ca.key", "founding.json"}
    (cluster / "n2/node.key").unlink()
    assert "n2/node.key" in refusal(CHART / "secret.sh", "stakehold", cluster)
