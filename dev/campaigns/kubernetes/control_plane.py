"""A real Kubernetes control plane without nodes, in a network that has no route out.

No kubelet or kube-proxy runs, because they would change the host. A thread reports the pods as
running instead. No pod is assigned to a node, so the API server connects to none.
"""

from __future__ import annotations

import json
import os
import secrets
import subprocess
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from dev.support.waiting import wait_until
from pegel_bench.chaos.lan import OUTSIDE, Lan
from pegel_broker.security.certificate_authority import new_authority, new_certificate

PROGRAMS = ("etcd", "kube-apiserver", "kube-controller-manager", "kubectl")
_PATIENCE = 300.0
_READY = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}


class ControlPlane:
    """Keeps its files in ``folder``."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._config = folder / "kubeconfig"

    def shell(self, command: str, directory: Path | None = None) -> tuple[int, str]:
        """Run a command line in which `kubectl` uses this cluster; return its code and output."""
        done = subprocess.run(
            ["sh", "-c", command],
            cwd=directory,
            env={
                "PATH": os.environ["PATH"],
                "HOME": str(self._folder),
                "KUBECONFIG": str(self._config),
            },
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=_PATIENCE,
            check=False,
        )
        return done.returncode, done.stdout.strip()

    def must(self, command: str) -> str:
        code, output = self.shell(command)
        assert code == 0, f"{command}: {output}"
        return output

    @contextmanager
    def running(self) -> Iterator[None]:
        address, folder = Lan.enter().address(OUTSIDE), self._folder
        self._write_credentials()
        with ExitStack() as stack:
            self._start(stack, "etcd", f"--data-dir={folder}/etcd", "--unsafe-no-fsync")
            self._start(
                stack,
                "kube-apiserver",
                "--etcd-servers=http://127.0.0.1:2379",
                f"--advertise-address={address}",
                "--service-cluster-ip-range=10.96.0.0/16",
                f"--tls-cert-file={folder}/server.pem",
                f"--tls-private-key-file={folder}/server.pem",
                f"--token-auth-file={folder}/tokens",
                "--authorization-mode=RBAC",
                "--service-account-issuer=https://localhost",
                f"--service-account-key-file={folder}/server.pem",
                f"--service-account-signing-key-file={folder}/server.pem",
            )
            wait_until(
                lambda: self.shell("kubectl get --raw /readyz")[0] == 0,
                "the API server is ready",
                _PATIENCE,
                pause=1.0,
            )
            self._start(
                stack,
                "kube-controller-manager",
                f"--kubeconfig={self._config}",
                "--leader-elect=false",
                "--secure-port=0",
                f"--flex-volume-plugin-dir={folder}/plugins",
            )
            stop = threading.Event()
            reporting = threading.Thread(target=self._report_pods, args=[stop])
            reporting.start()
            stack.callback(reporting.join)
            stack.callback(stop.set)
            yield

    def _write_credentials(self) -> None:
        authority, key = new_authority("Kubernetes")
        token = secrets.token_hex()
        (self._folder / "authority.pem").write_text(authority)
        certificate = new_certificate(authority, key, "kubernetes", ["127.0.0.1"])
        (self._folder / "server.pem").write_text(certificate)
        (self._folder / "tokens").write_text(f"{token},admin,1,system:masters\n")
        cluster = {"server": "https://127.0.0.1:6443", "certificate-authority": "authority.pem"}
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "admin", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}],
            "current-context": "test",
        }
        self._config.write_text(json.dumps(config))

    def _start(self, stack: ExitStack, *command: str) -> None:
        with (self._folder / f"{command[0]}.log").open("w") as log:
            process = subprocess.Popen(command, stdout=log, stderr=log, cwd=self._folder)
        stack.callback(process.wait)
        stack.callback(process.kill)

    def _report_pods(self, stop: threading.Event) -> None:
        """Report each new pod as ready, or as done if it is not to be restarted."""
        pending = "kubectl get pods --all-namespaces --field-selector status.phase=Pending -o json"
        while not stop.wait(1.0):
            code, output = self.shell(pending)
            for pod in [] if code else json.loads(output)["items"]:
                status: object = _READY
                if pod["spec"]["restartPolicy"] == "Never":
                    name, state = pod["spec"]["containers"][0]["name"], {"exitCode": 0}
                    ended = {"name": name, "state": {"terminated": state}}
                    status = {"phase": "Succeeded", "containerStatuses": [ended]}
                where = "{name} --namespace {namespace}".format_map(pod["metadata"])
                patch = json.dumps({"status": status})
                self.shell(f"kubectl patch pod {where} --subresource status --patch '{patch}'")
