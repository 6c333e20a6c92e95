"""The shipped monitoring against compose.yml, docs/operations/monitoring.md and a node's metrics port."""

import re

import httpx
import yaml

from bettor import status
from local import DOCKER, eventually, init, new_subnet

PAGE = (DOCKER.parent / "docs/operations/monitoring.md").read_text()


def read(name):
    return yaml.safe_load((DOCKER / name).read_text())


def test_prometheus_scrapes_each_nodes_metrics_port_which_is_not_published():
    nodes = [service for service in read("compose.yml")["services"].values() if "hostname" in service]
    targets = []
    for node in nodes:
        port = node["environment"]["STAKEHOLD_LISTEN_METRICS"].split(":")[1]
        assert all(published.startswith("127.0.0.1:") and port not in published for published in node["ports"])
        targets.append(f"{node['hostname']}:{port}")
    [job] = read("monitoring/prometheus.yml")["scrape_configs"]
    assert len(targets) == 3 and job["static_configs"] == [{"targets": targets}]


def test_the_page_lists_every_alert():
    [group] = read("monitoring/alerts.yml")["groups"]
    listed = re.findall(r"^\| `([A-Z][a-z]\w+)` \|", PAGE, re.MULTILINE)
    assert sorted(listed) == sorted(rule["alert"] for rule in group["rules"])


def test_the_page_names_the_business_figures(program, tmp_path, processes):
    host = f"{new_subnet()}.1"
    [node] = init(program, tmp_path / "cluster", "--nodes", "1", "--host", host, "--listen", host)["nodes"]
    config = tmp_path / "cluster/n1/node.toml"
    processes.start("n1", program, "serve", "--config", config, f"--listen-metrics={host}:18091")
    eventually(lambda: status(f"{node['http']}/readyz") == 200)

    def names(url):
        return set(re.findall(r"^# TYPE stakehold_(\w+)", httpx.get(f"{url}/metrics", timeout=60).text, re.MULTILINE))

    business = names(f"http://{host}:18091") - names(node["http"])
    assert {"owed", "staff_unwatched"} <= business
    rows = re.findall(r"^\| \w+ \|(.*)\|(.*)\|$", PAGE.split("\n## Metrics\n")[1], re.MULTILINE)
    for column, is_business in enumerate([False, True]):
        listed = re.findall(r"`([\w*]+)`", " ".join(row[column] for row in rows))
        pattern = "|".join(name.removesuffix("_total").replace("*", ".*") for name in listed)
        matched = {name for name in business if re.fullmatch(pattern, name)}
        assert matched == (business if is_business else set())
