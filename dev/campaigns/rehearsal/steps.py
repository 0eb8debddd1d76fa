"""What an operator does according to the deployment page, and the mistakes made on the way."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pegel
from dev.campaigns.rehearsal.hosts import Hosts, until
from dev.support.earlier_release import deploy_of
from pegel_bench.chaos.lan import host_name
from pegel_bench.chaos.releases import COMMITS
from pegel_tools.health.judging.checks.replication_advice import ONE_REPLICA

FIRST, ADDED = (1, 2, 3), 4
SHOP_PASSWORD = "the password of the clients"
COPY = "rm -rf pegel && mkdir pegel && tar -C pegel -x"
INSTALL = f"{COPY} && sh pegel/install.sh"
# Ends install.sh as soon as it has asked systemd for the restart.
INTERRUPTED = f"""{COPY} && {{
    sh pegel/install.sh > said &
    while kill -0 $! && ! grep -q restarting said; do sleep 0.1; done
    kill -KILL $!
}}"""


class Operator:
    """``old``, ``new``: the wheels of the last release and of this checkout."""

    def __init__(self, hosts: Hosts, scratch: Path, old: Path, new: Path) -> None:
        self.hosts, self.scratch, self.old, self.new = hosts, scratch, old, new
        self.folder = scratch / "pegel-hosts"
        self.names: dict[int, str] = {}  # of the hosts that were renamed

    def name(self, host: int) -> str:
        return self.names.get(host, host_name(host))

    @property
    def bootstrap(self) -> str:
        """For clients: the first hosts, by all names that they will have."""
        names = [*map(host_name, FIRST), *map(self.hosts.address, FIRST)]
        return ",".join(f"{name}:9092" for name in names)

    @property
    def login(self) -> dict[str, Any]:
        """The options of the clients of the user ``shop``."""
        return {
            "tls": str(self.folder / "authority.pem"),
            "credentials": pegel.Scram512("shop", SHOP_PASSWORD),
        }

    def add_the_user_of_clients(self) -> None:
        password = self.scratch / "shop.password"
        password.write_text(SHOP_PASSWORD)
        self.do("users", "add", "shop", f"--new-password-file={password}")
        for topic in "orders", "scratch":
            self.do("rights", "allow", "shop", "write", topic)
        self.do("rights", "allow", "shop", "read", "orders", "--group=billing")

    def pegel(self, *words: str) -> subprocess.CompletedProcess[str]:
        script = '[ ! -e pegel-hosts/admin.env ] || . pegel-hosts/admin.env; exec "$@"'
        command = ["sh", "-c", script, "-", sys.executable, "-m", "pegel", *words]
        return subprocess.run(
            command, cwd=self.scratch, capture_output=True, text=True, check=False
        )

    def do(self, *words: str) -> str:
        """The output of a command that has to succeed."""
        done = self.pegel(*words)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def plan(self, *words: str) -> None:
        self.do("deploy", "plan", *words)

    def copy_and_run(self, script: str, host: int, files_of: int = 0) -> tuple[int, str]:
        folder = self.folder / self.name(files_of or host)
        return self.hosts.run(host, script, subprocess.check_output(["tar", "-cC", folder, "."]))

    def install(self, *hosts: int) -> str:
        """What the last one said."""
        for host in hosts:
            code, said = self.copy_and_run(INSTALL, host)
            assert code == 0, said
        return said

    def is_refused(self, why: str, host: int, files_of: int = 0) -> None:
        process = "systemctl show --property=InvocationID,ActiveState pegel"
        before = self.hosts.run(host, process)
        code, said = self.copy_and_run(INSTALL, host, files_of)
        assert code == 1, said
        assert why in said, said
        assert self.hosts.run(host, process) == before

    def add(self, file: str, line: str) -> Callable[[], object]:
        """Adds a line to a file of the plan; returns how to undo that."""
        path = self.folder / file
        before = path.read_text()
        path.write_text(f"{before}{line}\n")
        return lambda: path.write_text(before)

    def wait_until_healthy(self) -> None:
        until(self._is_healthy, "the cluster is healthy")

    def _is_healthy(self) -> bool:
        """Whether the cluster is healthy, or degraded only by the topic `scratch`.

        The story "chores" gives that topic one replica on purpose, to lose that replica.
        """
        done = self.pegel("cluster", "health", "--json")
        if done.returncode != 1 or not done.stdout:
            return done.returncode == 0
        problems = json.loads(done.stdout)["problems"]
        found = [(one["kind"], one["about"]) for one in problems if one["health"] != "healthy"]
        return found == [(ONE_REPLICA, {"topics": ["scratch"]})]

    def runs_everywhere(self, wheel: Path) -> None:
        version = wheel.name.split("-")[1]
        for host in FIRST:
            assert version in self.hosts.run(host, "/opt/pegel/bin/pegel --version")[1]
        assert self.pegel("cluster", "describe").stdout.count(version) >= len(FIRST)


def install_a_new_cluster(operator: Operator) -> None:
    operator.plan(*map(host_name, FIRST), f"--package={operator.new}")
    assert "install there next" in operator.install(3, 3)
    assert "in sync" in operator.install(1, 2)
    assert operator.hosts.run(1, "pegel --version")[0] == 0


def install_the_last_release(operator: Operator) -> None:
    options = f"--output={operator.folder}", f"--package={operator.old}"
    deploy_of(list(COMMITS)[-1], operator.scratch, "plan", *map(host_name, FIRST), *options)
    for host in FIRST:
        operator.add(f"{host_name(host)}/etc/server.properties", "log.retention.hours=-1")
    operator.install(*FIRST)


def upgrade_in_any_order_and_one_host_twice(operator: Operator) -> None:
    operator.plan(f"--package={operator.new}")
    assert "restarting" not in operator.install(2, 3, 1, 1)
    operator.runs_everywhere(operator.new)


def copy_a_typo_and_the_wrong_folder(operator: Operator) -> None:
    undo = operator.add("broker-1/etc/server.properties", "log.retention.hourz=48")
    operator.is_refused("did you mean log.retention.hours?", 1)
    undo()
    operator.is_refused("these files are for broker-1", 2, files_of=1)


def change_a_setting_while_a_host_is_off(operator: Operator) -> None:
    operator.add("cluster.properties", "num.partitions=5")
    operator.plan()
    operator.hosts.cut_power(3)
    until(lambda: operator.pegel("cluster", "health").returncode, "the cluster has noticed")
    operator.is_refused("cannot spare", 1)
    operator.hosts.boot(3)


def interrupt_an_installation_and_go_on(operator: Operator) -> None:
    operator.copy_and_run(INTERRUPTED, 1)
    operator.install(2, 3, 1)


def add_a_host(operator: Operator) -> None:
    operator.plan(*map(host_name, (*FIRST, ADDED)))
    operator.hosts.boot(ADDED)
    operator.install(ADDED, *FIRST)
    assert operator.pegel("cluster", "balance", "--execute").returncode == 0
    assert "log.retention.hours" in operator.pegel("cluster", "configs", str(ADDED)).stdout


def go_back_to_the_last_release(operator: Operator) -> None:
    operator.plan(f"--package={operator.old}")
    operator.install(*FIRST, ADDED)
    operator.runs_everywhere(operator.old)


def replace_a_host(operator: Operator) -> None:
    operator.hosts.replace(2)
    assert "in sync" in operator.install(2)


def cut_the_power_of_all_hosts(operator: Operator) -> None:
    operator.hosts.cut_power(*FIRST)
    operator.hosts.boot(*FIRST)


# Each begins with empty hosts. Clients write during all steps but the first.
STORIES = {
    "new": (
        install_a_new_cluster,
        copy_a_typo_and_the_wrong_folder,
        change_a_setting_while_a_host_is_off,
        interrupt_an_installation_and_go_on,
        replace_a_host,
        cut_the_power_of_all_hosts,
    ),
    "upgrade": (
        install_the_last_release,
        upgrade_in_any_order_and_one_host_twice,
        add_a_host,
        go_back_to_the_last_release,
    ),
}
