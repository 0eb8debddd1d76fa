"""Patroni keeps two PostgreSQL servers with Pegel in the place of etcd: ``make tool NAME=patroni``.

Patroni has its default settings, and is given the address of one broker. The primary has to stay
while each broker is killed in turn, and the replica has to take over once the primary is killed.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import signal
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from dev.campaigns.programs import postgres
from dev.campaigns.runner import Program, bring_back, conduct, http_request, say, until
from pegel.runtime.networks.free_ports import HOST, Ports
from pegel.testing import LocalCluster
from pegel.text.parsing.addresses import write_address


@dataclass(frozen=True, slots=True)
class Member:
    """One Patroni, and the server that it manages."""

    program: Program
    url: str
    data: Path
    database: postgres.Database

    def status(self, role: str) -> Any:
        """Raises OSError unless it has this role: primary or replica."""
        return json.loads(http_request(f"{self.url}/{role}"))

    def wait_for_renewal(self) -> None:
        """Wait until the primary has reached Pegel twice, and so has renewed its lease between."""
        for _ in range(2):
            seen = self._last_seen()
            until(lambda seen=seen: self._last_seen() > seen, "the primary has reached Pegel")  # type: ignore[misc]

    def _last_seen(self) -> int:
        return int(self.status("patroni")["dcs_last_seen"])

    def kill(self) -> None:
        """As if its host had failed: the lease is not given up."""
        server = int((self.data / "postmaster.pid").read_text().split()[0])
        self.program.kill()
        os.kill(server, signal.SIGQUIT)


@contextmanager
def _member(program: str, folder: Path, name: str, etcd: str) -> Iterator[Member]:
    with Ports() as ports:
        api_port, port = ports.find(2)
        api, address = write_address(HOST, api_port), write_address(HOST, port)
        settings = {
            "scope": "shop",
            "name": name,
            "etcd3": {"host": etcd},
            "restapi": {"listen": api, "connect_address": api},
            "bootstrap": {"dcs": {}, "initdb": [{"auth": "trust"}]},
            "postgresql": {
                "listen": address,
                "connect_address": address,
                "data_dir": str(folder / name),
                "bin_dir": str(postgres.programs()),
                "pgpass": str(folder / f"{name}.pgpass"),
                "parameters": {"unix_socket_directories": str(folder)},
                "authentication": {
                    "superuser": {"username": postgres.USER},
                    "replication": {"username": "replicator"},
                },
            },
        }
        file = folder / f"{name}.yml"
        file.write_text(json.dumps(settings))
        log, environment = folder / f"{name}.log", {"PATH": os.defpath, "HOME": str(folder)}
        with Program(
            [program, str(file)],
            log,
            stop_with=signal.SIGINT,
            cwd=folder,
            user=postgres.ACCOUNT,
            env=environment,
        ) as patroni:
            yield Member(patroni, f"http://{api}", folder / name, postgres.Database(port))


def campaign(folder: Path, *, program: str) -> list[str]:
    postgres.hand_over(folder)
    with ExitStack() as stack:
        cluster = stack.enter_context(LocalCluster(brokers=3))
        etcd = cluster.nodes[1].http
        first = stack.enter_context(_member(program, folder, "first", etcd))
        until(partial(first.status, "primary"), "there is a primary")
        second = stack.enter_context(_member(program, folder, "second", etcd))
        first.database.ask("create table kept as select 'row' as content")
        until(partial(second.database.ask, "select * from kept"), "the replica has the row")
        say("the primary and its replica run")
        for node_id in cluster.nodes:
            cluster.kill(node_id)
            say(f"killed broker {node_id}")
            first.wait_for_renewal()
            bring_back(cluster, node_id)
        until(partial(first.status, "primary"), "the primary answers")
        if first.status("primary")["timeline"] != 1:
            return ["the primary stepped down while a broker was away"]
        first.kill()
        say("killed the primary")
        until(partial(second.status, "primary"), "the replica has taken over")
        write = "insert into kept select * from kept returning content"
        until(partial(second.database.ask, write), "it accepts writes")
        version = second.status("primary")["patroni"]["version"]
        say(
            f"Patroni {version}, PostgreSQL {second.database.version()}: the "
            "primary stayed while 3 brokers were killed in turn, and its replica took over from it"
        )
    return []


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="make tool NAME=patroni", description=__doc__)
    parser.add_argument(
        "--patroni", default="patroni", help="the program, if it is not on the PATH"
    )
    found = shutil.which(parser.parse_args().patroni)
    if found is None:
        sys.exit("Patroni is not installed: pip install 'patroni[etcd3,psycopg2-binary]'")
    sys.exit(conduct(partial(campaign, program=os.path.abspath(found))))
