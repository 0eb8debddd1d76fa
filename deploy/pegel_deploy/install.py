"""Installs or upgrades Pegel on this host from the files beside it, and starts it.

Nothing that runs is touched until all checks have passed. The exit code is 0 when the next host may
stop, or when a new node waits for its vote or for hosts that have yet to be installed. It may be
interrupted at any point, and run again.
"""

# Hosts run this file before they have Pegel, and also to go back to an earlier release. So it uses
# only the standard library, and the command `pegel`.

from __future__ import annotations

import argparse
import fcntl
import hashlib
import json
import os
import re
import shlex
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

USER = "pegel"
REGISTRY, MIRROR = "pegel-registry.service", "pegel-mirror.service"
# Seconds for the schema registry to start, once the cluster works.
REGISTRY_TIMEOUT = 120
# Seconds for which a restarted mirror has to keep running.
MIRROR_TRIAL = 5
# Seconds: for the cluster to be able to spare a node, and for a node to catch up after its start.
SPARE_TIMEOUT, CATCH_UP_TIMEOUT = 60, 1800
# A node without data that is not ready after this many seconds waits for the other new hosts.
FORMING_TIMEOUT = 10
POLL_INTERVAL = 0.5
_CERTIFICATE_EXPIRED = 10  # OpenSSL's X509_V_ERR_CERT_HAS_EXPIRED
_ALIVE = ("start", "running")  # of the sub-states of a service
_SETTING = re.compile(r"^[ \t]*([^#!\s=:]+)[ \t]*[=: \t](.*)", re.MULTILINE)
_PRIVATE = re.compile(r"password|secret|jaas|\.key$|user\.info")
# In the output of `pegel --version`: a release that does not work together with later ones.
_TOO_OLD = re.compile(r"version (0\.[0-8]\.\S+)")


class InstallError(Exception):
    """The text says what to do."""


def read_text(file: Path) -> str:
    try:
        return file.read_text("utf-8-sig")
    except UnicodeDecodeError:
        raise InstallError(f"{file} is not UTF-8 text: save it as UTF-8") from None


def read_settings(file: Path) -> dict[str, str]:
    """A properties file, without resolving its escapes; empty if there is none."""
    text = read_text(file).replace("\\\n", "") if file.exists() else ""
    return {key: value.strip() for key, value in _SETTING.findall(text)}


@dataclass(frozen=True)
class Node:
    """One process of this host, with the settings that it is about to get."""

    file: str
    settings: Mapping[str, str]

    def __str__(self) -> str:
        return f"node {self.node_id}"

    @property
    def unit(self) -> str:
        place = self.file.removeprefix("broker-").removesuffix(".properties")
        return f"pegel@{place}" if place.isdigit() else "pegel"

    @property
    def node_id(self) -> int:
        return int(self.settings["node.id"])

    @property
    def host(self) -> str:
        address = self.settings["advertised.listeners"].split(",")[0].rpartition("/")[2]
        return urlsplit(f"//{address}").hostname or ""

    @property
    def pages(self) -> str:
        return self.settings["http.listener"].rstrip("/").replace("//0.0.0.0", "//127.0.0.1")

    @property
    def controllers(self) -> dict[int, tuple[str, int]]:
        found = [urlsplit(f"//{one.strip()}") for one in self.settings["controllers"].split(",")]
        return {int(one.username or ""): (one.hostname or "", one.port or 0) for one in found}

    @property
    def voter(self) -> str:
        """Its own ID@HOST:PORT among the controllers; "" if it is not one of them."""
        entries = (one.strip() for one in self.settings["controllers"].split(","))
        return next((one for one in entries if one.startswith(f"{self.node_id}@")), "")


class System:
    """The programs, the network and the clock of the host."""

    def run(
        self, *command: str | Path, check: bool = True, **options: Any
    ) -> subprocess.CompletedProcess[str]:
        """Raises InstallError with the program's output, if it fails and ``check`` is set."""
        words = list(map(str, command))
        done = subprocess.run(words, capture_output=True, text=True, check=False, **options)
        if check and done.returncode:
            raise InstallError(f"`{shlex.join(words)}` failed:\n{done.stdout}{done.stderr}".strip())
        return done

    def has(self, program: str) -> bool:
        return shutil.which(program) is not None

    def give_to_service(self, path: Path) -> None:
        shutil.chown(path, group=USER)

    def is_own(self, name: str) -> bool:
        """Whether the name stands for an address of this host."""
        with suppress(OSError):
            for family, kind, _, _, address in socket.getaddrinfo(name, 0, type=socket.SOCK_DGRAM):
                with socket.socket(family, kind) as probe, suppress(OSError):
                    probe.connect((address[0], 9))  # sends nothing, but chooses our own address
                    if probe.getsockname()[0] == address[0] or str(address[0]).startswith("127."):
                        return True
        return False

    def listens(self, address: tuple[str, int]) -> bool:
        try:
            socket.create_connection(address, timeout=2).close()
        except OSError:
            return False
        return True

    def why_not_ready(self, url: str) -> str | None:
        """What a page of this host says: "" if the node is ready, None if it does not respond."""
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
        )
        try:
            try:
                opener.open(url, timeout=5).close()
            except urllib.error.HTTPError as refusal:
                return str(json.load(refusal).get("reason") or refusal.reason)
        except (OSError, ValueError):
            return None
        return ""

    def polls(self, seconds: float) -> Iterator[float]:
        """Yields the seconds that have passed, at least once, until the time is up."""
        began = time.monotonic()
        yield 0
        while (passed := time.monotonic() - began) < seconds:
            time.sleep(POLL_INTERVAL)
            yield passed

    def say(self, text: str) -> None:
        with suppress(OSError):  # if the ssh connection has broken, it is better to finish
            print(text, flush=True)


def trusts(authorities: Path, node: Path) -> bool:
    """Whether one of these authorities signed the node's certificate, according to a handshake."""
    showing = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    showing.load_cert_chain(node)
    checking = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    checking.check_hostname = False
    checking.load_verify_locations(authorities)
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = checking.wrap_bio(back, there)
    try:
        for side in client, showing.wrap_bio(there, back, server_side=True), client:
            with suppress(ssl.SSLWantReadError):
                side.do_handshake()
    except ssl.SSLCertVerificationError as error:
        return error.verify_code == _CERTIFICATE_EXPIRED
    return True


def changes(before: Mapping[str, str], after: Mapping[str, str]) -> Iterator[str]:
    for key in sorted({*before, *after}):
        old, new = (settings.get(key, "not set") for settings in (before, after))
        if old != new:
            yield f"{key} changes" if _PRIVATE.search(key) else f"{key}: {old} -> {new}"


def can_spare(node: Node, health: Mapping[str, Any]) -> bool:
    """``health``: from `pegel cluster health --json`, which lists the nodes that are relied on."""
    is_known = health.get("spare") is not None
    return is_known and bool(_sparing(node, health).get("can_spare", True))


def _sparing(node: Node, health: Mapping[str, Any]) -> Mapping[str, Any]:
    return next((one for one in health.get("spare") or () if one["node"] == node.node_id), {})


class Installer:
    """Installs the files in ``folder`` below ``root``. Its methods raise InstallError.

    Each package gets a virtual environment of its own, to which /opt/pegel links. So the new
    release can check its settings while the old one still runs, and is not changed under it.

    Args:
        now: stop nodes even if the cluster needs them.
        discard_edits: overwrite settings that were changed on this host.
    """

    def __init__(
        self, folder: Path, root: Path, system: System, *, now: bool, discard_edits: bool
    ) -> None:
        self._folder, self._root, self._system = folder, root, system
        self._now, self._discard_edits = now, discard_edits
        self._etc = root / "etc/pegel"
        # Copies of the settings as they were installed, and which process each unit has with them.
        self._record = self._etc / ".installed"
        self._current = root / "opt/pegel"
        self._releases = root / "opt/pegel-releases"
        self._requirement = read_text(folder / "requirements.txt").strip()
        package = [folder / "requirements.txt"]
        if self._requirement.startswith("./"):
            package.append(folder / self._requirement.partition("[")[0])
        self._release = self._releases / _digest(package)
        self._files = sorted(file for file in (folder / "etc").iterdir() if file.is_file())
        self._units = sorted(folder.glob("*.service"))
        self._version = _digest([*package, *self._files, *self._units])
        further = sorted(file.name for file in (folder / "etc").glob("broker-*.properties"))
        self._nodes = [
            Node(name, read_settings(folder / "etc" / name))
            for name in ("server.properties", *further)
        ]

    def install(self) -> None:
        stale = self._check()
        self._put_in_place()
        if stale:
            self._mark_services()
        absent = ""
        for node in self._nodes:
            if node in stale:
                if node is not stale[0]:
                    self._wait_until_spared(node)
                self._restart(node)
            if not (absent := self._wait_until_in_sync(node)):
                self._system.say(f"{node} is ready, and its replicas are in sync")
            else:
                self._system.say(f"{node} runs, and waits for {absent}")
        self._update_registry(can_serve=not absent)
        self._update_mirror()
        self._remove_old_releases()

    # -- checks, which change nothing that runs

    def _check(self) -> list[Node]:
        """Returns the nodes that have to be started or restarted."""
        try:
            self._check_host()
            for node in self._nodes:
                self._check_data(node)
                self._check_edits(node)
            self._check_certificates()
            self._prepare_release()
            self._check_releases()
            self._check_settings()
            stale = [node for node in self._nodes if not self._is_up_to_date(node)]
            if stale:
                self._wait_until_spared(stale[0])
        except InstallError as error:
            raise InstallError(f"{error}\nNothing was stopped or changed.") from None
        return stale

    def _check_host(self) -> None:
        """Behind NAT, a host does not know its own name. So only that of another host counts."""
        first = self._nodes[0]
        if self._system.is_own(first.host):
            return
        names = {urlsplit(f"//{one}").hostname or "" for one in self._brokers().split(",")}
        names |= {host for host, _ in first.controllers.values()}  # an arbiter is no broker
        for name in sorted(filter(self._system.is_own, names)):
            raise InstallError(f"these files are for {first.host}, and this is {name}")

    def _identity(self, settings: Mapping[str, str]) -> dict[str, str]:
        """Of the data that a node with these settings would find; empty if there is none."""
        directory = settings.get("data.dir", "").lstrip("/")
        return read_settings(self._root / directory / "log/meta.properties") if directory else {}

    def _stored(self, settings: Mapping[str, str]) -> set[str]:
        """The kinds of data that a node would find: a broker's, a controller's, or both."""
        directory = settings.get("data.dir", "").lstrip("/")
        patterns = ("log/meta.properties", "raft/*.wal") if directory else ()
        return {pattern for pattern in patterns if any((self._root / directory).glob(pattern))}

    def _check_data(self, node: Node) -> None:
        directory, found = node.settings["data.dir"], self._identity(node.settings)
        installed, stored = read_settings(self._etc / node.file), self._stored(node.settings)
        if stored and not found:
            found = installed  # an arbiter has no file with its identity
        for key, advice in {
            "cluster.id": "plan in the folder with which this cluster was installed",
            "node.id": "copy the folder that has this host's name",
        }.items():
            if found and found.get(key) != node.settings[key]:
                raise InstallError(
                    f"{directory} has the data of {key}={found.get(key)}, and these files are "
                    f"for {node.settings[key]}: {advice}"
                )
        if self._stored(installed) - stored:
            raise InstallError(
                f"the data of {node} is in {installed['data.dir']}, and it would start "
                f"empty: run `systemctl stop {node.unit}`, and move the data to {directory} first"
            )

    def _check_edits(self, node: Node) -> None:
        """A setting that quietly goes back, such as the retention, can cost records."""
        installed, copy = read_settings(self._etc / node.file), self._record / node.file
        # Earlier releases left no copy. Then it is only certain that a setting would be lost.
        written = (
            read_settings(copy)
            if copy.exists()
            else {key: value for key, value in installed.items() if key in node.settings}
        )
        edited = [
            key
            for key, value in installed.items()
            if value not in {written.get(key), node.settings.get(key)}
        ]
        if edited and not self._discard_edits:
            raise InstallError(
                f"/etc/pegel/{node.file} has values for {', '.join(edited)} that the plan lacks: "
                "add them to its cluster.properties and plan again, or use --discard-edits"
            )

    def _check_certificates(self) -> None:
        """Finds a step of replacing the authority that was planned, but never installed."""
        if self._now or not self._is_active(self._nodes[0]):
            return
        new = self._folder / "etc"
        for trusting, shown, missed in (
            (self._etc, new, "authority.pem"),
            (new, self._etc, "node.pem"),
        ):
            if not trusts(trusting / "authority.pem", shown / "node.pem"):
                raise InstallError(
                    "a step of --authority was not installed, so the hosts would not trust each "
                    f"other. Repeat it on all hosts: copy etc/{missed} of the host's folder over "
                    f"/etc/pegel/{missed}, which nodes reload within seconds"
                )

    def _prepare_release(self) -> None:
        run = self._system.run
        if run("id", USER, check=False).returncode:
            home = "--home-dir=/var/lib/pegel"
            run("useradd", "--system", home, "--shell=/usr/sbin/nologin", USER)
        pip, complete = self._release / "bin/pip", self._release / "complete"
        wanted = [self._requirement]
        if not complete.exists():
            self._system.say(f"installing {self._requirement}")
            wanted += self._added_packages()
            run(sys.executable, "-m", "venv", "--clear", self._release)
        # Also if it is complete: an earlier install.sh replaces the package in place.
        run(pip, "install", "--quiet", *wanted, cwd=self._folder)
        complete.touch()

    def _added_packages(self) -> list[str]:
        """What the operator has installed beside the current release, such as `obstore`.

        A package from a file or a repository comes from there again. On the index, its name may
        be somebody else's.
        """
        pip = self._current / "bin/pip"
        if not pip.exists():
            return []
        listed = self._system.run(pip, "list", "--not-required", "--format=json", check=False)
        names = {package["name"] for package in json.loads(listed.stdout or "[]")}
        frozen = self._system.run(pip, "freeze", check=False).stdout.splitlines()
        origins = {line.partition(" @ ")[0]: line for line in frozen if " @ " in line}
        return [origins.get(name, name) for name in sorted(names - {"pegel", "pip", "setuptools"})]

    def _check_settings(self) -> None:
        """Lets the new release read them as the service's user, in a copy of /etc/pegel."""
        trial = self._etc.with_name("pegel.check")
        shutil.rmtree(trial, ignore_errors=True)
        try:
            if self._etc.exists():  # it may have further files that the settings name
                self._system.run("cp", "--archive", "--dereference", self._etc, trial)
            self._copy_files(trial)
            for node in self._nodes:
                text = read_text(trial / node.file).replace("/etc/pegel/", f"{trial}/")
                (trial / node.file).write_text(text, "utf-8")
                if problems := self._problems(trial / node.file).replace(str(trial), "/etc/pegel"):
                    raise InstallError(f"{node} would not start:\n{problems}")
        finally:
            shutil.rmtree(trial, ignore_errors=True)

    def _problems(self, file: Path) -> str:
        command = self._release / "bin/pegel", "server", "--config", file, "--check"
        done = self._system.run(
            *command, check=False, user=USER, group=USER, extra_groups=[], cwd="/"
        )
        problems = done.stderr.rpartition("Error: ")[2].strip() or f"exit code {done.returncode}"
        return problems if done.returncode else ""

    def _check_releases(self) -> None:
        if old := self._too_old(self._release):
            raise InstallError(
                f"these files cannot install Pegel {old}: plan again with a --package of 0.9.0 or "
                "later"
            )
        if any(map(self._is_active, self._nodes)) and (old := self._too_old(self._current)):
            raise InstallError(
                f"this host runs Pegel {old}, which does not work together with the new release: "
                "upgrade all hosts to 0.9.0 first, or stop Pegel on all hosts "
                "(`systemctl stop 'pegel*'`) and then install on each"
            )

    def _too_old(self, release: Path) -> str:
        """The version in this virtual environment if it is older than 0.9.0, else ""."""
        found = _TOO_OLD.search(
            self._system.run(release / "bin/pegel", "--version", check=False).stdout
        )
        return found[1] if found else ""

    def _is_up_to_date(self, node: Node) -> bool:
        """Only a process that was started here is known to have these files."""
        started, state = self._record / node.unit, self._state(node)
        return (
            started.exists()
            and started.read_text() == f"{self._version} {state['InvocationID']}"
            and read_settings(self._etc / node.file) == node.settings
            and state["SubState"] in _ALIVE
        )

    def _wait_until_spared(self, node: Node) -> None:
        if self._now or not self._is_active(node):
            return
        if node.node_id in node.controllers and len(node.controllers) <= 2:
            self._system.say("without a third controller, the cluster pauses during the restart")
            return
        told = ""
        for _ in self._system.polls(SPARE_TIMEOUT):
            health = self._ask("health")
            answer = _sparing(node, health)
            if can_spare(node, health):
                if answer.get("why"):
                    self._system.say(f"the restart of {node} interrupts clients: {answer['why']}")
                return
            if "refused" in health:
                raise InstallError(
                    f"cannot find out whether {node} may stop: {health['refused']}. Write the "
                    "password of admin into admin.password and plan again, or use --now"
                )
            texts = [problem["text"] for problem in health.get("problems", ())]
            problems = "; ".join(filter(None, [*texts, answer.get("why"), answer.get("remedy")]))
            if not told:
                self._system.say(f"waiting until the cluster can spare {node}: {problems}")
            told = problems or "`pegel cluster health` does not work"
        raise InstallError(
            f"the cluster cannot spare {node} now: {told}. Repair that first, or use --now to "
            "restart it anyway"
        )

    def _brokers(self) -> str:
        words = shlex.split(read_text(self._folder / "etc/admin.env"))
        return next(word for word in words if word.startswith("PEGEL_BOOTSTRAP=")).partition("=")[2]

    def _ask(self, what: str) -> dict[str, Any]:
        """The output of this command of `pegel cluster`; empty if there is none."""
        user, _, password = read_text(self._folder / "etc/users").split("\n")[0].partition(":")
        environment = {
            "PEGEL_BOOTSTRAP": self._brokers(),
            "PEGEL_USER": user,
            "PEGEL_PASSWORD": password,
            "PEGEL_TLS_CA": str(self._folder / "etc/authority.pem"),
        }
        command = self._release / "bin/pegel", "cluster", what, "--json"
        with suppress(ValueError):
            return dict(json.loads(self._system.run(*command, check=False, env=environment).stdout))
        return {}

    # -- changes

    def _copy_files(self, target: Path) -> None:
        target.mkdir(parents=True, exist_ok=True)
        target.chmod(0o750)
        self._system.give_to_service(target)
        for file in self._files:
            self._copy(file, target / file.name, 0o640)

    def _copy(self, source: Path, target: Path, mode: int) -> None:
        """Atomically: running nodes reload certificates and tokens, and the power may fail."""
        target.parent.mkdir(parents=True, exist_ok=True)
        aside = target.with_name(f".{target.name}.new")
        with open(os.open(aside, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode), "wb") as file:
            file.write(source.read_bytes())
            file.flush()
            os.fsync(file.fileno())
        if not mode & 0o004:
            self._system.give_to_service(aside)
        aside.replace(target)

    def _put_in_place(self) -> None:
        run = self._system.run
        for node in self._nodes:
            if installed := read_settings(self._etc / node.file):
                for change in changes(installed, node.settings):
                    self._system.say(f"{node}: {change}")
        run("sync", "--file-system", self._release)
        self._copy_files(self._etc)
        for node in self._nodes:
            self._copy(self._etc / node.file, self._record / node.file, 0o600)
        if self._current.is_dir() and not self._current.is_symlink():  # as earlier releases left it
            self._current.rename(self._releases / "earlier")
        _link(self._current, self._release)
        _link(self._root / "usr/local/bin/pegel", self._current / "bin/pegel")
        for unit in self._units:
            self._copy(unit, self._root / "etc/systemd/system" / unit.name, 0o644)
        self._open_ports()
        run("systemctl", "daemon-reload")
        run("systemctl", "enable", "--quiet", *(node.unit for node in self._nodes))

    def _open_ports(self) -> None:
        run, etc = self._system.run, self._root / "etc"
        if self._system.has("ufw"):
            self._copy(self._folder / "ufw.profile", etc / "ufw/applications.d/pegel", 0o644)
            run("ufw", "app", "update", "Pegel")  # the ports of further brokers
            run("ufw", "allow", "Pegel")
        elif (
            self._system.has("firewall-cmd")
            and run("firewall-cmd", "--state", check=False).returncode == 0
        ):
            self._copy(self._folder / "firewalld.xml", etc / "firewalld/services/pegel.xml", 0o644)
            run("firewall-cmd", "--reload")
            run("firewall-cmd", "--permanent", "--add-service=pegel")
            run("firewall-cmd", "--reload")

    def _state(self, node: Node) -> dict[str, str]:
        wanted = "--property=ActiveState,SubState,InvocationID"
        shown = self._system.run("systemctl", "show", wanted, node.unit).stdout
        return dict(line.split("=", 1) for line in shown.splitlines())

    def _is_active(self, node: Node) -> bool:
        return self._state(node)["ActiveState"] in {"active", "reloading"}

    def _restart(self, node: Node) -> None:
        """Returns when the new process exists. If we are interrupted, systemd finishes this."""
        before = self._state(node)["InvocationID"]
        self._system.say(f"{'restarting' if before else 'starting'} {node}")
        self._system.run("systemctl", "restart", "--no-block", node.unit)
        for _ in self._system.polls(CATCH_UP_TIMEOUT):
            if (process := self._state(node)["InvocationID"]) not in {before, ""}:
                (self._record / node.unit).write_text(f"{self._version} {process}")
                return
        raise InstallError(f"{node} was not started: see `systemctl status {node.unit}`")

    def _wait_until_in_sync(self, node: Node) -> str:
        """Returns what it cannot get there without, and what to do; "" once it is in sync."""
        process, told, told_at = self._state(node)["InvocationID"], None, 0.0
        responds_since, asked_at = None, 0.0
        for passed in self._system.polls(CATCH_UP_TIMEOUT):
            missing = self._system.why_not_ready(f"{node.pages}/readyz?replicas=in-sync")
            state = self._state(node)
            if state["InvocationID"] != process or state["SubState"] in {"auto-restart", "failed"}:
                log = self._system.run(
                    "journalctl", "--unit", node.unit, "--lines=10", "--output=cat", check=False
                )
                raise InstallError(
                    f"{node} failed; do not continue with other hosts:\n{log.stdout}"
                )
            if missing is None or state["SubState"] not in _ALIVE:
                continue
            if not missing:
                return ""
            responds_since = passed if responds_since is None else responds_since
            if state["ActiveState"] != "active" and (
                absent := self._waits_for(node, passed - responds_since)
            ):
                return f"{absent}: install there next"
            if passed - max(responds_since, asked_at) >= FORMING_TIMEOUT:
                asked_at = passed
                if self._lacks_vote(node):
                    return (
                        f"a vote: run `pegel cluster quorum add {node.voter}`, or `pegel cluster "
                        f"replace --voter {node.voter}` if a voter is lost"
                    )
            if missing != told and passed - told_at >= 2:
                self._system.say(f"waiting for {node}: {missing}")
                told, told_at = missing, passed
        raise InstallError(
            f"{node} is not ready yet ({told or 'it does not respond'}), so no other host may "
            "stop. Run this again to keep waiting"
        )

    def _waits_for(self, node: Node, seconds: float) -> str:
        """The hosts that have to be started before this node can be ready."""
        others = [address for one, address in node.controllers.items() if one != node.node_id]
        absent = [address[0] for address in others if not self._system.listens(address)]
        no_majority = 2 * len(absent) >= len(node.controllers)
        is_forming = seconds >= FORMING_TIMEOUT and not self._has_joined(node)
        return ", ".join(absent) if no_majority or is_forming else ""

    def _lacks_vote(self, node: Node) -> bool:
        """Whether the plan counts it among the controllers, but the running cluster does not."""
        if not node.voter:
            return False
        voters = [voter["id"] for voter in self._ask("quorum").get("voters", ())]
        return bool(voters) and node.node_id not in voters

    def _has_joined(self, node: Node) -> bool:
        """Not by its identity: a broker stores that while it still waits for its first cluster."""
        log = self._root / node.settings["data.dir"].lstrip("/") / "log"
        return (log / "metadata-log-id").exists() or any(p.is_dir() for p in log.glob("*-*"))

    def _mark(self, service: str) -> Path:
        """Exists until the service has been restarted, so that a second run goes on with that."""
        return self._record / f"{service}.outdated"

    def _mark_services(self) -> None:
        if (self._folder / REGISTRY).exists():
            self._mark(REGISTRY).touch()
        if self._mirror("is-active"):
            self._mark(MIRROR).touch()

    def _mirror(self, question: str) -> bool:
        """What systemd says; False if this host has no routes."""
        command = "systemctl", question, "--quiet", MIRROR
        has_routes = (self._etc / "mirror.toml").exists()
        return has_routes and self._system.run(*command, check=False).returncode == 0

    def _update_registry(self, *, can_serve: bool) -> None:
        """Starts or removes this host's copy of the schema registry, as the plan says."""
        run, unit = self._system.run, self._root / "etc/systemd/system" / REGISTRY
        if not (self._folder / REGISTRY).exists():
            if unit.exists():
                run("systemctl", "disable", "--quiet", "--now", REGISTRY)
                for file in *self._etc.glob("registry.*"), unit:
                    file.unlink()
                run("systemctl", "daemon-reload")
            return
        run("systemctl", "enable", "--quiet", REGISTRY)
        run("systemctl", "restart" if self._mark(REGISTRY).exists() else "start", REGISTRY)
        self._mark(REGISTRY).unlink(missing_ok=True)
        if not can_serve:
            return
        for _ in self._system.polls(REGISTRY_TIMEOUT):
            if self._system.why_not_ready("https://127.0.0.1:8081/healthz") == "":
                self._system.say("the schema registry is ready")
                return
        raise InstallError(f"the schema registry is not ready: see `journalctl --unit {REGISTRY}`")

    def _update_mirror(self) -> None:
        """Restarts a mirror that ran before. Another release may refuse its routes.

        A stopped mirror is never started: it would take over from one on another host.
        """
        mark = self._mark(MIRROR)
        if mark.exists() and (self._mirror("is-active") or self._mirror("is-enabled")):
            self._system.run("systemctl", "try-restart", MIRROR)
            if not all(self._mirror("is-active") for _ in self._system.polls(MIRROR_TRIAL)):
                raise InstallError(
                    f"the mirror has stopped: see `journalctl --unit {MIRROR}`. Start it again, "
                    f"or run `systemctl disable --now {MIRROR}`"
                )
        elif self._mirror("is-enabled") and not self._mirror("is-active"):
            self._system.say("the mirror is enabled, but was not running, and stays stopped")
        mark.unlink(missing_ok=True)

    def _remove_old_releases(self) -> None:
        """Keeps the one before the current one: commands may still be running from it."""
        os.utime(self._release)
        by_age = sorted(self._releases.iterdir(), key=lambda release: release.stat().st_mtime)
        for release in [one for one in by_age if one != self._release][:-1]:
            shutil.rmtree(release)


def _digest(files: Sequence[Path]) -> str:
    digest = hashlib.sha256()
    for file in files:
        digest.update(file.name.encode() + hashlib.sha256(file.read_bytes()).digest())
    return digest.hexdigest()[:16]


def _link(link: Path, target: Path) -> None:
    link.parent.mkdir(parents=True, exist_ok=True)
    aside = link.with_name(f".{link.name}.new")
    aside.unlink(missing_ok=True)
    aside.symlink_to(target)
    aside.replace(link)


def main() -> None:
    parser = argparse.ArgumentParser(prog="install.sh", description=__doc__)
    parser.add_argument(
        "--now", action="store_true", help="restart even if the cluster cannot spare this host"
    )
    parser.add_argument(
        "--discard-edits", action="store_true", help="overwrite settings changed in /etc/pegel"
    )
    options = parser.parse_args()
    if sys.version_info < (3, 11):  # noqa: UP036 (the host chooses the interpreter)
        sys.exit("Pegel needs Python 3.11 or newer: name one with PYTHON=python3.11 sh install.sh")
    if os.geteuid() != 0:
        sys.exit("run install.sh as root")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    os.umask(0o022)  # the service's user has to read what is installed
    try:
        with open("/run/pegel-install.lock", "w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                System().say("waiting for another install.sh on this host")
                fcntl.flock(lock, fcntl.LOCK_EX)
            folder = Path(__file__).resolve().parent
            Installer(folder, Path("/"), System(), **vars(options)).install()
    except (InstallError, OSError) as error:
        sys.exit(f"Error on {socket.gethostname()}: {error}")
    except (KeyError, ValueError) as error:
        sys.exit(f"Error: a setting is missing or invalid ({error}): run `pegel deploy plan` again")
    except KeyboardInterrupt:
        sys.exit("interrupted: run it again before you go on to another host")


if __name__ == "__main__":
    main()
