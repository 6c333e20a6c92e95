"""What the chart renders and refuses, without a cluster."""

import json
import re

import pytest
import yaml

from local import DOCKER, init, refusal, run

CHART = DOCKER / "helm/stakehold"
TEMPLATE = ["helm", "template", "stakehold", CHART]
DECLINED = "backup.declined=true,encryption.declined=true,ledgerLog.declined=true"
# These suit both --set and --set-json.
BACKUP = "backup.declined=false,backup.enabled=true"
ENCRYPTED = 'encryption.declined=false,encryption.secret="my-keys"'
CLAIM = f'{BACKUP},backup.claim="disk"'
WATCH = 'watch.enabled=true,watch.tokenSecret="my-risk"'
S3 = f"{BACKUP},backup.s3.url=s3://backups/exchange"
REACHABLE_S3 = f"{S3},backup.s3.keysSecret=keys,caConfigMap=bundle"


def render(values, flag="--set-json"):
    documents = yaml.safe_load_all(run(*TEMPLATE, flag, f"{DECLINED},{values}"))
    return {(document["kind"], document["metadata"]["name"]): document for document in documents if document}


def pods(objects):
    """The pod of each workload, by its component."""
    specs = {name: found["spec"].get("jobTemplate", found)["spec"] for (_, name), found in objects.items()}
    return {name.split("-")[1]: spec["template"]["spec"] for name, spec in specs.items() if "template" in spec}


def holders(objects, text):
    return {component for component, pod in pods(objects).items() if text in str(pod)}


def test_the_chart_passes_lint():
    run("helm", "lint", "--strict", CHART, "--set", DECLINED)


def test_the_default_values_are_refused_with_every_open_choice():
    message = refusal(*TEMPLATE)
    assert re.findall(r"(\w+)\.declined", message) == ["backup", "encryption", "ledgerLog"]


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
        ("settings.listen_metrics=:1", "settings.listen_metrics is set by the chart"),
        ("backup.declined=false", "backup.declined"),
        ("backup.enabled=true,backup.claim=disk", "backup.declined"),
        ("encryption.declined=false", "encryption.declined"),
        ("encryption.secret=keys", "encryption.declined"),
        ("ledgerLog.declined=false", "ledgerLog.declined"),
        (REACHABLE_S3, "backup.encryptionSecret or backup.s3.unencrypted"),
        (f"{REACHABLE_S3},{ENCRYPTED},backup.s3.unencrypted=true", "remove backup.s3.unencrypted"),
        (f"{REACHABLE_S3},{ENCRYPTED},backup.s3.endpoint=http://s3", "backup.s3.allowPlain"),
        ("tls=false,settings.site_url=https://example.org", "settings.trusted_proxies"),
        ("settings.payments_stripe_url=https://example.org", "no CA bundle for settings.payments_stripe_url"),
        ("settings.mail_url=smtps://example.org:465", "no CA bundle for settings.mail_url"),
        ("metrics.enabled=true", "metrics.from"),
        ("edge.autoscaled=true", "set admitNodes"),
        ("watch.enabled=true", "watch.tokenSecret"),
        (BACKUP, "either backup.claim or backup.s3.url"),
        (f"{S3},backup.claim=disk", "either backup.claim or backup.s3.url"),
        (S3, "either backup.s3.keysSecret or backup.s3.cloudIdentity"),
        (f"{S3},backup.s3.keysSecret=keys", "the image has no CA bundle"),
        ("backup.prune.keep=0d", "keep"),
        ("payments.secret=s,settings.payments_stripe_secrets_file=/s", "is set by payments.secret"),
        ("exchangeApi.enabled=true,settings.listen_exchange_api=:1", "is set by exchangeApi"),
        ("exchangeApi.port=443", "port"),
        ("extraEnv[0].value=1", "extraEnv"),
        ("watch.volume.size=big", "size"),
    ],
)
def test_bad_values_are_refused_by_name(values, message):
    assert message in refusal(*TEMPLATE, "--set", f"{DECLINED},{values}")


def test_volumes_are_retained_and_disruptions_are_limited():
    objects = render(CLAIM)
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
    objects = render(f"{CLAIM},{ENCRYPTED}")
    workloads = [
        found["spec"] for (kind, _), found in objects.items() if kind in ("StatefulSet", "Deployment", "CronJob")
    ]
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
    objects = render('ledgerLog.declined=false,ledgerLog.secret="my-log"')
    [(name, workload)] = [(name, found) for (_, name), found in objects.items() if "my-log" in str(found)]
    pod = workload["spec"]["template"]["spec"]
    volume = next(volume for volume in pod["volumes"] if volume["secret"]["secretName"] == "my-log")
    mount = next(mount for mount in pod["containers"][0]["volumeMounts"] if mount["name"] == volume["name"])
    assert name.endswith("-storage") and f"--log-key={mount['mountPath']}/log.key" in pod["containers"][0]["args"]


def test_values_that_reuse_values_leaves_out_change_nothing():
    optional = ["payments", "caConfigMap", "extraEnv", "extraVolumes", "extraVolumeMounts", "exchangeApi", "watch"]
    optional += ["metrics", "backup.declined", "backup.encryptionSecret", "backup.s3.unencrypted"]
    assert render(",".join([CLAIM, *(f"{name}=null" for name in optional)])) == render(CLAIM)


def test_each_secret_reaches_only_the_pods_that_need_it():
    objects = render(f'payments.secret="my-providers",{WATCH},{CLAIM},{ENCRYPTED},backup.encryptionSecret="my-own"')
    assert holders(objects, "my-providers") == holders(objects, "my-keys") == {"storage", "edge"}
    assert holders(objects, "my-own") == {"backup", "prune"}
    assert holders(objects, "stakehold-operator") == {"found", "backup"}
    assert holders(objects, "my-risk") == {"watch"}
    assert holders(objects, "node.key") == {"storage"}
    assert not holders(objects, "ca.key")
    assert holders(render(f"{WATCH},{CLAIM},admitNodes=true"), "ca.key") == {"storage"}


def test_nothing_is_sent_in_the_clear_unless_the_values_say_so():
    objects = render(f"{REACHABLE_S3},{WATCH},backup.encryptionSecret=keys", "--set")
    assert not re.search("(?i)allow.plain|unencrypted|http://", str(objects))
    objects = render(f"{CLAIM},{WATCH},tls=false")
    assert holders(objects, "STAKEHOLD_ALLOW_PLAIN") == {"found", "backup", "watch"}
    plain = "backup.s3.endpoint=http://s3,backup.s3.allowPlain=true,backup.s3.unencrypted=true"
    objects = render(f"{REACHABLE_S3},{plain}", "--set")
    assert (holders(objects, "--allow-plain"), holders(objects, "--unencrypted")) == ({"backup", "prune"}, {"backup"})


def test_the_metrics_port_is_open_only_to_those_who_are_named():
    assert "metrics" not in str(render("found=true")).lower()
    peers = [{"podSelector": {"matchLabels": {"app": "prometheus"}}}]
    values = f'metrics.enabled=true,metrics.from={json.dumps(peers)},exchangeApi.enabled=true,service.type="NodePort"'
    objects = render(values)
    services = [found["spec"] for (kind, _), found in objects.items() if kind == "Service"]
    assert [service.get("clusterIP") for service in services if "metrics" in str(service)] == ["None", "None"]
    assert objects["Service", "stakehold"]["spec"]["externalTrafficPolicy"] == "Local"
    for component in ["storage", "edge"]:
        policy = objects["NetworkPolicy", f"stakehold-{component}"]["spec"]
        assert policy["podSelector"] == objects["StatefulSet", f"stakehold-{component}"]["spec"]["selector"]
        declared = pods(objects)[component]["containers"][0]["ports"]
        ports = {port["name"]: {"port": port["containerPort"], "protocol": port["protocol"]} for port in declared}
        assert policy["ingress"] == [{"from": peers, "ports": [ports.pop("metrics")]}, {"ports": [*ports.values()]}]
    assert "NetworkPolicy" not in str(render("metrics.enabled=true,metrics.networkPolicy=false"))


@pytest.mark.parametrize(("own", "expected"), [("", "shared"), ("own", "own")])
def test_the_backup_takes_the_shared_bundle_unless_it_has_its_own(own, expected):
    s3 = {"url": "s3://backups/exchange", "keysSecret": "keys", "caConfigMap": own, "unencrypted": True}
    objects = render(f'caConfigMap="shared",{BACKUP},backup.s3={json.dumps(s3)}')
    pod = objects["Deployment", "stakehold-backup"]["spec"]["template"]["spec"]
    assert pod["volumes"] == [{"name": "bundle", "configMap": {"name": expected}}]
    assert "SSL_CERT_FILE" in [variable["name"] for variable in pod["containers"][0]["env"]]


def test_the_watcher_names_every_node():
    objects = render(f"{WATCH},storage.replicas=4,edge.replicas=2")
    arguments = objects["StatefulSet", "stakehold-watch"]["spec"]["template"]["spec"]["containers"][0]["args"]
    hosts = re.findall(r"https://stakehold-([\w-]+)\.stakehold-(\w+)\.", " ".join(arguments))
    counts = {"storage": 4, "edge": 2}
    assert hosts == [(f"{role}-{pod + 1}", role) for role, count in counts.items() for pod in range(count)]


def test_the_keda_example_names_the_charts_workloads_and_never_shrinks_storage():
    edge, storage = [scaler["spec"] for scaler in yaml.safe_load_all((DOCKER / "helm/keda.yaml").read_text())]
    objects = render("found=true")
    for scaler in (edge, storage):
        assert (scaler["scaleTargetRef"]["kind"], scaler["scaleTargetRef"]["name"]) in objects
    assert storage["advanced"]["horizontalPodAutoscalerConfig"]["behavior"]["scaleDown"]["selectPolicy"] == "Disabled"


def test_the_secret_has_no_permit_or_ca_key_and_needs_every_file(program, tmp_path):
    cluster = tmp_path / "cluster"
    init(program, cluster)
    keys = yaml.safe_load(run(CHART / "secret.sh", "stakehold", cluster))["data"].keys()
    own = {f"n{node}.node.{kind}" for node in (1, 2, 3) for kind in ("toml", "pem", "key")}
    assert keys == own | {"ca.pem", "founding.json"}
    (cluster / "n2/node.key").unlink()
    assert "n2/node.key" in refusal(CHART / "secret.sh", "stakehold", cluster)
