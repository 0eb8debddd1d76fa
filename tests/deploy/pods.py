"""Runs the pods of `pegel.yaml` like Kubernetes: with their environment, files and names.

Each pod is a network namespace. Prints its observations as JSON. Run it as a separate process,
because it moves to another network and sees other files than the rest of the machine.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import ssl
import subprocess
import sys
import urllib.request
from pathlib import Path

import yaml

import pegel
from dev.support.waiting import wait_until
from pegel_bench.chaos.lan import Lan

NODES, ADDED = (1, 2, 3), 4
PATIENCE = 120.0
# Files in /etc that programs need to start and to resolve names.
_ETC = ("alternatives", "group", "ld.so.cache", "nsswitch.conf", "passwd")
# Only the pod's volume can be written to. It also has /tmp, but has to do without.
_MOUNTS = """
mount --bind "$0" /var/lib
for folder in / /etc /mnt; do mount -o remount,bind,ro "$folder"; done
exec "$@"
"""


class Pods:
    def __init__(self, plan: Path, root: Path) -> None:
        documents = list(yaml.safe_load_all((plan / "pegel.yaml").read_text()))
        (found,) = (one for one in documents if one["kind"] == "StatefulSet")
        self.spec = found["spec"]["template"]["spec"]
        (self.container,) = self.spec["containers"]
        self._root = root
        self._lan = Lan.enter()
        for node in (*NODES, ADDED):
            self._lan.add(node)
            (root / str(node) / "kafka" / "data").mkdir(parents=True)
        etc, mnt = root / "etc", root / "mnt"
        self._copy_secrets(plan, etc / "kafka" / "secrets")
        (mnt / "shared" / "config").mkdir(parents=True)
        shutil.copy(plan / "server.properties", mnt / "shared" / "config")
        for name in _ETC:
            if (source := Path("/etc", name)).is_dir():
                shutil.copytree(source, etc / name, symlinks=True)
            elif source.exists():
                shutil.copy(source, etc)
        self._write_names()
        # Visible only to this process and its children.
        subprocess.run(["mount", "--bind", str(etc), "/etc"], check=True)
        subprocess.run(["mount", "--bind", str(mnt), "/mnt"], check=True)

    def _copy_secrets(self, plan: Path, folder: Path) -> None:
        """Only the files of the Secrets that a pod mounts."""
        generated = yaml.safe_load((plan / "kustomization.yaml").read_text())["secretGenerator"]
        files = {secret["name"]: secret["files"] for secret in generated}
        (volume,) = (one for one in self.spec["volumes"] if one["name"] == "secrets")
        folder.mkdir(parents=True)
        for source in volume["projected"]["sources"]:
            for name in files[source["secret"]["name"]]:
                shutil.copy(plan / name, folder)

    def _write_names(self) -> None:
        """The DNS names of the two services."""
        lines = [
            f"{self._lan.address(node)} pegel-{node}.pegel-nodes.default.svc pegel.default.svc\n"
            for node in NODES
        ]
        lines.append(f"{self._lan.address(ADDED)} pegel-{ADDED}.pegel-nodes.default.svc\n")
        new = self._root / "etc" / "hosts.new"
        new.write_text("".join(["127.0.0.1 localhost\n", *lines]))
        new.replace(self._root / "etc" / "hosts")

    def replace(self, node: int) -> subprocess.Popen[str]:
        """Starts the next pod with this name and volume, which gets another address."""
        self._lan.remove(node)
        self._lan.readdress(node)
        self._lan.add(node)
        self._write_names()
        return self.start(node)

    def environment(self, node: int) -> dict[str, str]:
        fields = {
            "metadata.name": f"pegel-{node}",
            "metadata.labels['apps.kubernetes.io/pod-index']": str(node),
            "metadata.labels['topology.kubernetes.io/zone']": f"zone-{node}",
        }
        found = {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
        for one in self.container["env"]:
            if "valueFrom" in one:
                found[one["name"]] = fields[one["valueFrom"]["fieldRef"]["fieldPath"]]
            else:
                found[one["name"]] = re.sub(r"\$\((\w+)\)", lambda m: found[m[1]], one["value"])
        return found

    def run(self, node: int, command: list[str]) -> subprocess.Popen[str]:
        """Runs ``command`` in the pod; `pegel` is that of this checkout."""
        assert self.container["securityContext"]["readOnlyRootFilesystem"]
        volume = str(self._root / str(node))
        inside = ["unshare", "--mount", "sh", "-ec", _MOUNTS, volume, *command]
        with (self._root / f"{node}.log").open("a") as log:
            return subprocess.Popen(
                self._lan.command(node, inside),
                env=self.environment(node),
                stdout=subprocess.PIPE if command != self.container["command"] else log,
                stderr=log,
                text=True,
            )

    def start(self, node: int) -> subprocess.Popen[str]:
        return self.run(node, self.container["command"])

    def is_ready(self, node: int) -> bool:
        return all(self._passes(node, probe) for probe in ("startupProbe", "readinessProbe"))

    def _passes(self, node: int, name: str) -> bool:
        probe = self.container[name]["httpGet"]
        ports = {one["name"]: one["containerPort"] for one in self.container["ports"]}
        url = f"{probe['scheme'].lower()}://{self._lan.address(node)}:{ports[probe['port']]}"
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # like kubelet
        try:
            with urllib.request.urlopen(url + probe["path"], timeout=5, context=context):
                return True
        except OSError:
            return False


def rolling_restart(pods: Pods) -> dict[str, object]:
    nodes = {node: pods.start(node) for node in NODES}
    try:
        for node in NODES:
            wait_until(lambda node=node: pods.is_ready(node), f"pod {node} is ready", pause=0.1)
        own = pods.environment(1)
        password = Path(own["PEGEL_PASSWORD_FILE"]).read_text().strip()
        exits, in_sync, sent = [], [], 0
        with pegel.Client(
            own["PEGEL_BOOTSTRAP"],
            tls=own["PEGEL_TLS_CA"],
            credentials=pegel.Scram512(own["PEGEL_USER"], password),
        ) as client:
            client.create_topic("orders", partitions=6)
            for node in reversed(NODES):  # the order of a StatefulSet
                nodes[node].terminate()
                for _ in range(100):
                    client.send("orders", b"%d" % sent)
                    sent += 1
                exits.append(nodes[node].wait(pods.spec["terminationGracePeriodSeconds"]))
                client.send("orders", b"%d" % sent)
                sent += 1
                nodes[node] = pods.replace(node)
                wait_until(
                    lambda node=node: pods.is_ready(node), f"pod {node} is ready again", pause=0.1
                )
                topic = client.admin.describe_topic("orders")
                in_sync.append(min(len(one.isr) for one in topic.partitions))
            nodes[ADDED] = pods.start(ADDED)
            wait_until(lambda: pods.is_ready(ADDED), "the added pod is ready", pause=0.1)
            wait_until(
                lambda: len(client.admin.describe_cluster().brokers) > len(NODES),
                "it is known",
                pause=0.1,
            )
            brokers = sorted(one.node_id for one in client.admin.describe_cluster().brokers)
            voters = sorted(one.node_id for one in client.admin.describe_quorum().voters)
            with client.consumer("orders", offset_reset="earliest") as consumer:
                read = {int(record.value) for _, record in zip(range(sent), consumer, strict=False)}
        told = pods.run(1, ["pegel", "cluster", "health"]).communicate(timeout=PATIENCE)[0]
        return {
            "exits": exits,
            "in sync": in_sync,
            "lost": sent - len(read),
            "health": told.strip(),
            "brokers": brokers,
            "voters": voters,
        }
    finally:
        for process in nodes.values():
            process.kill()
            process.wait()


if __name__ == "__main__":
    print(json.dumps(rolling_restart(Pods(Path(sys.argv[1]), Path(sys.argv[2])))))
