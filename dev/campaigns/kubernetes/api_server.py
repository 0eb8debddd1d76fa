"""Gives the manifests and the manual's `kubectl` commands to a real Kubernetes API server.

Its namespaces enforce the pod security level "restricted". The commands run once for a new
cluster, and once on top of the manifests of an earlier commit. Needs root, and in PATH the programs
of conda-forge's packages etcd, kubernetes-server and kubernetes-client.
"""

from __future__ import annotations

import argparse
import json
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from dev.campaigns.kubernetes.control_plane import PROGRAMS, ControlPlane
from dev.campaigns.runner import ROOT
from dev.support.waiting import wait_until
from pegel_bench.chaos.lan import why_not
from pegel_bench.chaos.releases import COMMITS, PACKAGES, Release, missing

EARLIER = COMMITS["0.5.0.dev1"]
IMAGE = "registry.example/pegel"
_FIRST_PAGE = ROOT / "docs" / "operations" / "deployment.md"
# A command in a code block goes on after a backslash and within quotes. Others are in backticks.
_COMMAND = re.compile(
    r"^(?:\$ )?(kubectl (?:'[^']*'|\\\n|[^\n'])*)|`(kubectl [^`]*)`", re.MULTILINE
)
# The API server has accepted the request, and only lacks a kubelet to pass it on to.
_NEEDS_KUBELET = "does not have a host assigned"


def manual_commands(namespace: str) -> Iterator[str]:
    """Yield the manual's commands, beginning with those that create the cluster."""
    for page in _FIRST_PAGE, *sorted({*(ROOT / "docs").rglob("*.md")} - {_FIRST_PAGE}):
        for in_block, in_text in _COMMAND.findall(page.read_text()):
            command = in_block or in_text.replace("\n", " ")
            command = command.replace("IMAGE", IMAGE).replace("NAMESPACE", namespace)
            yield command.replace("pegel-N", "pegel-1")


def write_manifests(folder: Path, *options: str, release: Release | None = None) -> None:
    program = "from pegel_deploy.command import deploy; deploy()"
    subprocess.run(
        [sys.executable, "-c", program, "kubernetes", *options],
        cwd=folder,
        env=None if release is None else release.environment(),
        stdout=subprocess.DEVNULL,
        check=True,
    )


def enter_restricted(plane: ControlPlane, namespace: str) -> None:
    plane.must(f"kubectl create namespace {namespace}")
    levels = " ".join(f"pod-security.kubernetes.io/{x}=restricted" for x in ("enforce", "warn"))
    plane.must(f"kubectl label namespace {namespace} {levels}")
    plane.must(f"kubectl config set-context --current --namespace {namespace}")
    has_account = "kubectl get serviceaccount default"
    wait_until(lambda: plane.shell(has_account)[0] == 0, "the controllers run", pause=1.0)
    code, output = plane.shell(f"kubectl run unrestricted --image {IMAGE}")
    assert code != 0, "the namespace allows any pod"
    assert "violates PodSecurity" in output, output


def is_accepted(plane: ControlPlane, command: str, folder: Path) -> bool:
    code, output = plane.shell(command, folder)
    needs_kubelet = code != 0 and _NEEDS_KUBELET in output
    accepted = (code == 0 or needs_kubelet) and "Warning:" not in output
    verdict = "REFUSED" if not accepted else "no node" if needs_kubelet else "ok"
    print(f"  {verdict:8}{command.splitlines()[0]:.70}", flush=True)
    if not accepted:
        print(output)
    return accepted


def follow_manual(plane: ControlPlane, folder: Path, earlier: Release | None) -> bool:
    """Whether everything is accepted. The folder's name is the namespace."""
    namespace = folder.name
    folder.mkdir()
    enter_restricted(plane, namespace)
    settled = "kubectl rollout status statefulset/pegel"
    options = f"--namespace={namespace}", "--sync"
    if earlier is not None:
        write_manifests(folder, f"--image={IMAGE}:earlier", *options, release=earlier)
        plane.must(f"kubectl apply --kustomize {folder}/pegel-kubernetes && {settled}")
    write_manifests(folder, f"--image={IMAGE}", "--registry", *options)
    verdicts = []
    for command in manual_commands(namespace):
        if re.search(r" (exec|logs|describe pod|port-forward|delete pod) ", command):
            plane.must(settled)  # an operator would wait for the pod too
        verdicts.append(is_accepted(plane, command, folder))
    plane.must(f"{settled} && kubectl rollout status deployment/pegel-registry")
    pods = json.loads(plane.must("kubectl get pods --output json"))["items"]
    assert {pod["spec"]["containers"][0]["image"] for pod in pods} == {IMAGE}
    service = json.loads(plane.must("kubectl get service pegel --output json"))
    assert not service["spec"].get("publishNotReadyAddresses"), "the Service keeps dead pods"
    return all(verdicts)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--earlier", default=EARLIER, help=f"the commit (default: {EARLIER})")
    options = parser.parse_args()
    lacking = ", ".join(program for program in PROGRAMS if shutil.which(program) is None)
    if reason := why_not() or missing(options.earlier) or (lacking and f"needs {lacking} in PATH"):
        sys.exit(f"this campaign {reason}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="pegel-api-server-") as name:
        scratch = Path(name)
        earlier = Release(options.earlier, scratch / "release", (*PACKAGES, "deploy", "grafana"))
        plane = ControlPlane(scratch)
        with plane.running():
            print(plane.must("kube-apiserver --version"))
            verdicts = []
            for namespace, release in ("new", None), ("upgraded", earlier):
                print(f"{namespace}:", flush=True)
                verdicts.append(follow_manual(plane, scratch / namespace, release))
    sys.exit(0 if all(verdicts) else "the API server has refused commands of the manual")


if __name__ == "__main__":
    main()
