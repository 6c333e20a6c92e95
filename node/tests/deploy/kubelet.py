"""Stands in for the scheduler, the kubelet and the cluster's DNS: runs a namespace's pods as local processes.

Each pod gets its rendered arguments, environment and mounts in a sandbox with a read-only root and no shell. The one
change is that it listens on a loopback address of its own instead of 0.0.0.0.
"""

import base64
import itertools
import re
import threading
from dataclasses import dataclass

from bettor import status
from local import Process, new_subnet, sandbox


@dataclass
class Pod:
    object: dict
    address: str
    process: Process | None = None
    is_ready: bool = False
    reported: dict | None = None
    mounts: list | None = None

    def key_files(self):
        """The paths of the key files that the container can read."""
        return {
            f"{path}/{key.relative_to(source)}" for source, path, _ in self.mounts for key in source.rglob("*.key*")
        }


class Kubelet:
    def __init__(self, namespace, program, directory, processes):
        self.namespace, self.program, self.directory, self.processes = namespace, program, directory, processes
        subnet = new_subnet()
        self.addresses = (f"{subnet}.{number}" for number in itertools.count(1))
        self.pods = {}
        # For each pod that was deleted: its name, and the other pods that were not ready then.
        self.deletions = []
        self.etc = directory / "etc"
        self.etc.mkdir()
        # No lookup leaves the machine.
        (self.etc / "nsswitch.conf").write_text("hosts: files\n")
        self.is_done = threading.Event()
        self.thread = threading.Thread(target=self.run)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.is_done.set()
        self.thread.join()

    def run(self):
        while not self.is_done.wait(0.5):
            listed = {pod["metadata"]["name"]: pod for pod in self.namespace.get("pods")["items"]}
            for name, pod in list(self.pods.items()):
                if name not in listed or listed[name]["metadata"]["uid"] != pod.object["metadata"]["uid"]:
                    del self.pods[name]
                    self.deletions.append((name, [other for other, pod in self.pods.items() if not pod.is_ready]))
                    if pod.process:
                        pod.process.stop()
            for name in listed.keys() - self.pods.keys():
                self.pods[name] = Pod(listed[name], next(self.addresses))
            self.publish_names()
            for pod in self.pods.values():
                self.step(pod)

    def command(self, mounts, *arguments):
        """The command line of the image's program."""
        image = [(self.program, "/stakehold", False), (self.etc, "/etc", False)]
        for _, path, _ in mounts:
            if path.startswith("/etc/"):
                (self.etc / path.removeprefix("/etc/")).mkdir(parents=True, exist_ok=True)
        return sandbox(image + mounts, "/stakehold", *arguments)

    def claim(self, name):
        """The directory of a PersistentVolumeClaim."""
        return self.directory / "claims" / name

    def publish_names(self):
        records = []
        for service in self.namespace.get("services")["items"]:
            name, spec = service["metadata"]["name"], service["spec"]
            domain = f"{name}.{self.namespace.name}.svc.cluster.local"
            for pod in self.pods.values():
                is_selected = spec["selector"].items() <= pod.object["metadata"]["labels"].items()
                if is_selected and (pod.is_ready or spec.get("publishNotReadyAddresses")):
                    records.append(f"{pod.address} {domain}\n")
                    if pod.object["spec"].get("subdomain") == name:
                        records.append(f"{pod.address} {pod.object['spec']['hostname']}.{domain}\n")
        (self.etc / "hosts.new").write_text("".join(records))
        (self.etc / "hosts.new").replace(self.etc / "hosts")

    def step(self, pod):
        """Starts or probes a pod, and reports its status."""
        spec = pod.object["spec"]
        [container] = spec["containers"]
        if pod.process is None:
            self.start(pod, container)
        code = pod.process.poll()
        was_ready, pod.is_ready = pod.is_ready, code is None and self.probe(pod, container)
        if pod.is_ready != was_ready:
            self.publish_names()
        restarts = spec["restartPolicy"] == "Always"
        state = {"running": {}} if code is None else {"terminated": {"exitCode": code}}
        report = {
            "phase": "Running" if code is None or restarts else "Failed" if code else "Succeeded",
            "conditions": [{"type": "Ready", "status": str(pod.is_ready)}],
            "containerStatuses": [{"name": container["name"], "ready": pod.is_ready, "state": state}],
        }
        metadata = pod.object["metadata"]
        patch = {"metadata": {"uid": metadata["uid"]}, "status": report}
        if report != pod.reported and self.namespace.patch(f"pods/{metadata['name']}/status", patch).is_success:
            pod.reported = report
        # Exit code 3 stands for the long back-off of a node that was removed.
        if restarts and code not in (None, 3):
            pod.process = None

    def probe(self, pod, container):
        if "readinessProbe" not in container:
            return True
        get = container["readinessProbe"]["httpGet"]
        [port] = [port["containerPort"] for port in container["ports"] if port["name"] == get["port"]]
        return status(f"{get['scheme'].lower()}://{pod.address}:{port}{get['path']}", verify=False) == 200

    def start(self, pod, container):
        environment = {}
        for source in container.get("envFrom", []):
            environment |= self.secret(source["secretRef"]["name"])
        for variable in container.get("env", []):
            environment[variable["name"]] = self.value(pod, variable).replace("0.0.0.0", pod.address)

        def expand(text):
            return re.sub(r"\$\((\w+)\)", lambda match: environment[match[1]], text)

        volumes = {volume["name"]: volume for volume in pod.object["spec"].get("volumes", [])}
        pod.mounts = []
        for mount in container.get("volumeMounts", []):
            source = self.volume(pod, volumes[mount["name"]]) / expand(mount.get("subPathExpr", ""))
            source.mkdir(exist_ok=True)
            pod.mounts.append((source, mount["mountPath"], not mount.get("readOnly")))
        command = self.command(pod.mounts, *map(expand, container["args"]))
        pod.process = self.processes.start(pod.object["metadata"]["name"], *command, env=environment)

    def value(self, pod, variable):
        match variable.get("valueFrom"):
            case None:
                return variable.get("value", "")
            case {"secretKeyRef": {"name": name, "key": key}}:
                return self.secret(name)[key]
            case {"fieldRef": {"fieldPath": "metadata.name"}}:
                return pod.object["metadata"]["name"]
            case {"fieldRef": {"fieldPath": path}}:
                return pod.object["metadata"]["labels"][re.fullmatch(r"metadata.labels\['(.+)'\]", path)[1]]
        raise NotImplementedError(variable)

    def secret(self, name, is_optional=False):
        secret = self.namespace.get(f"secrets/{name}")
        assert secret or is_optional, f"the Secret {name} is missing"
        return {key: base64.b64decode(value).decode() for key, value in secret["data"].items()} if secret else {}

    def volume(self, pod, volume):
        directory = self.directory / "volumes" / pod.object["metadata"]["uid"] / volume["name"]
        match volume:
            case {"persistentVolumeClaim": {"claimName": name}}:
                directory, files = self.claim(name), {}
            case {"configMap": {"name": name}}:
                files = self.namespace.get(f"configmaps/{name}")["data"]
            case {"secret": source}:
                files = self.secret(source["secretName"], source.get("optional"))
                if "items" in source:
                    files = {item["path"]: files[item["key"]] for item in source["items"]}
            case _:
                raise NotImplementedError(volume)
        directory.mkdir(parents=True, exist_ok=True)
        for name, text in files.items():
            (directory / name).parent.mkdir(exist_ok=True)
            (directory / name).write_text(text)
        return directory
