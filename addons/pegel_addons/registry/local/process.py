"""Runs ``pegel registry`` beside a local cluster, as its administrator."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path
from typing import NamedTuple

import click

from pegel.runtime.networks.free_ports import HOST, Ports
from pegel.runtime.processes.own_programs import module_command
from pegel.text.parsing.addresses import write_address
from pegel_addons.registry.server.extra import missing_extra
from pegel_deploy.local_cluster.layout import (
    ADMIN,
    AUTHORITY_FILE,
    CERTIFICATE_FILE,
    PASSWORD_FILE,
    USERS_FILE,
    Layout,
)
from pegel_tools.cli.shared.login import read_password

DEFAULT_PORT = 8081
# Seconds: for the brokers to answer the registry's first requests, and for it to exit.
_START_TIMEOUT, _STOP_TIMEOUT = 60, 5


class ClusterAccess(NamedTuple):
    """``login``: a user and a password. ``tls``: the files of the CA and of a certificate."""

    bootstrap: str
    login: tuple[str, str] | None
    tls: tuple[Path, Path] | None


def new_registry(
    port: int | None, directory: Path, layout: Layout, ports: Ports
) -> RegistryProcess:
    """Prepare the registry of the cluster in ``directory``. Raises click.ClickException."""
    reserved = reserve_port(port, ports)
    login, tls = None, None
    if (directory / USERS_FILE).exists():
        login = ADMIN, read_password(str(directory / PASSWORD_FILE))
    if (directory / AUTHORITY_FILE).exists():
        tls = directory / AUTHORITY_FILE, directory / f"node-{min(layout.nodes)}" / CERTIFICATE_FILE
    access = ClusterAccess(layout.bootstrap, login, tls)
    return RegistryProcess(reserved, access, directory / "registry.log")


def reserve_port(wanted: int | None, ports: Ports) -> int:
    """0 picks a free one. Raises click.ClickException if no registry can run."""
    if problem := missing_extra():
        raise click.ClickException(problem)
    if wanted == 0:
        return ports.find(1)[0]
    port = wanted or DEFAULT_PORT
    if not ports.hold(port):
        raise click.ClickException(
            f"port {port} is in use, so the schema registry cannot listen on it: choose another "
            "with --registry-port"
        )
    return port


class RegistryProcess:
    """It logs to the file ``log``."""

    def __init__(self, port: int, access: ClusterAccess, log: Path) -> None:
        self._address = write_address(HOST, port)
        self._access, self._log = access, log
        self._process: subprocess.Popen[bytes] | None = None

    @property
    def url(self) -> str:
        return f"http://{self._address}"

    @property
    def user_info(self) -> str:
        """``user:password`` for its clients; "" if they need none."""
        return ":".join(self._access.login or ())

    def start(self, lifeline: int) -> str:
        """Returns when it serves, or with the reason why not. It exits when ``lifeline`` ends."""
        bootstrap, login, tls = self._access
        command = module_command("pegel", "registry", "--json", "--until-eof")
        command += ["--bootstrap", bootstrap, "--listen", self._address]
        command += ["--wait", str(_START_TIMEOUT)]
        # The user's variables may be meant for another cluster.
        environment = {k: v for k, v in os.environ.items() if not k.startswith("PEGEL_")}
        if login is not None:
            environment["PEGEL_USER"], environment["PEGEL_PASSWORD"] = login
        if tls is not None:
            command += ["--tls-ca", str(tls[0]), "--web-certificate", str(tls[1]), "--also-http"]
        with self._log.open("ab") as log:
            self._process = subprocess.Popen(
                command,
                stdin=lifeline,
                stdout=subprocess.PIPE,
                stderr=log,
                env=environment,
                process_group=0,  # only the parent gets Ctrl-C
            )
        assert self._process.stdout is not None
        with self._process.stdout as output:
            if output.readline():
                return ""
        self._process.wait()
        return self.reap()

    def reap(self) -> str:
        """Once after the process has exited by itself, a line that says so; otherwise ""."""
        if self._process is None or self._process.poll() is None:
            return ""
        code, self._process = self._process.returncode, None
        lines = self._log.read_text(errors="replace").splitlines() if code > 0 else []
        return f"the schema registry has exited: {lines[-1] if lines else f'see {self._log}'}"

    def stop(self) -> None:
        if self._process is None:
            return
        process, self._process = self._process, None
        process.terminate()
        try:
            process.wait(_STOP_TIMEOUT)
        except subprocess.TimeoutExpired:
            process.kill()  # it has nothing to save
            process.wait()
