"""Runs the pods of `pegel.yaml` like Kubernetes: with their environment, files and names.

Each pod is a network namespace. Use this in a separate process, because it moves to another
network and sees other files than the rest of the machine.
"""

from __future__ import annotations

import os
import re
import shutil
import ssl
import subprocess
import sys
import urllib.request
from pathlib import Path

import yaml

from pegel_bench.chaos.lan import OUTSIDE, Lan

NODES, ADDED = (1, 2, 3), 4
SERVICE = "pegel.default.svc:9092"
# Files in /etc that programs need to start and to resolve names.
_ETC = ("alternatives", "group", "ld.so.cache", "nsswitch.conf", "passwd")
# Only the pod's volume can be written to. It also has /tmp, but has to do without.
_MOUNTS = """
mount --bind "$0" /var/lib
for folder in / /etc /mnt; do mount -o remount,bind,ro "$folder"; done
exec "$@"
"""


class Pods:
    """``plan``: the folder of `pegel deploy kubernetes`. ``root`` gets volumes and logs."""

    def __init__(self, plan: Path, root: Path) -> None:
        documents = list(yaml.safe_load_all((plan / "pegel.yaml").read_text()))
        (found,) = (one for one in documents if one["kind"] == "StatefulSet")
        self.stateful_set = found["spec"]
        self.spec = self.stateful_set["template"]["spec"]
        (self.container,) = self.spec["containers"]
        self._root = root
        self._gone: list[str] = []  # the addresses of deleted pods
        self._lan = Lan.enter()
        for node in (*NODES, ADDED):
            self._lan.add(node)
            (root / str(node) / "kafka" / "data").mkdir(parents=True)
        self._published = {node: self._lan.address(node) for node in (*NODES, ADDED)}
        etc, mnt = root / "etc", root / "mnt"
        self._copy_secrets(plan, etc / "kafka" / "secrets")
        (mnt / "shared" / "config").mkdir(parents=True)
        shutil.copy(plan / "server.properties", mnt / "shared" / "config")
        for name in _ETC:
            if (source := Path("/etc", name)).is_dir():
                shutil.copytree(source, etc / name, symlinks=True)
            elif source.exists():
                shutil.copy(source, etc)
        (etc / "host.conf").write_text("multi on\n")  # a name may have several addresses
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
        """The DNS names of the two services. The clients' Service always knows its pods."""
        lines = [
            f"{address} pegel-{node}.pegel-nodes.default.svc pegel-nodes.default.svc\n"
            for node, address in self._published.items()
        ]
        lines += [f"{self._lan.address(node)} pegel.default.svc\n" for node in NODES]
        new = self._root / "etc" / "hosts.new"
        new.write_text("".join(["127.0.0.1 localhost\n", *lines]))
        new.replace(self._root / "etc" / "hosts")

    def replace(self, node: int) -> subprocess.Popen[str]:
        """Starts the next pod with this name and volume, which gets another address.

        Packets to the old address vanish. The pod's name has that address until ``publish``.
        """
        self._lan.remove(node)
        self._gone.append(self._lan.address(node))
        self._lan.readdress(node)
        self._lan.add(node)
        for host in OUTSIDE, *self._published:
            for address in self._gone:
                self._lan.silence(host, address)
        self._write_names()
        return self.start(node)

    def publish(self, node: int) -> None:
        """From now on, the pod's name has its present address."""
        self._published[node] = self._lan.address(node)
        self._write_names()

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
                start_new_session=True,  # Linux then gives each pod its own share of the processors
            )

    def start(self, node: int) -> subprocess.Popen[str]:
        return self.run(node, self.container["command"])

    def before_stop(self, node: int) -> subprocess.Popen[str]:
        """Starts the preStop hook. The kubelet sends SIGTERM when the hook has ended."""
        return self.run(node, self.container["lifecycle"]["preStop"]["exec"]["command"])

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
