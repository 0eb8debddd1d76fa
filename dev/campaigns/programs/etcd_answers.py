"""Sends the same requests to etcd and to Pegel, and compares the answers.

Revisions are compared by their order, since Pegel's have gaps. Of an error, the status and the code
count, and the text if it is one of etcd's own, because programs compare those.
"""

from __future__ import annotations

import argparse
import base64
import http.client
import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from dev.campaigns.runner import Program, conduct, say, until
from pegel.runtime.networks.free_ports import HOST, Ports
from pegel.testing import LocalCluster
from pegel.text.parsing.addresses import write_address

_BYTES = {"key", "range_end", "value", "name"}
_REVISIONS = {"revision", "create_revision", "mod_revision", "rev", "start_revision"}
_OF_THE_SERVER = {"cluster_id", "member_id", "raft_term"}


class Step(NamedTuple):
    """A request. Its bytes are plain text, and its revisions count those that were seen before.

    ``lines``: how many documents of the response to read. ``differs``: why Pegel's answer may.
    """

    path: str
    body: Mapping[str, Any]
    lines: int = 1
    differs: str = ""


def _put(key: str, value: str = "v", **more: object) -> dict[str, object]:
    return {"key": key, "value": value, **more}


def _keys() -> Iterator[Step]:
    yield Step("kv/put", _put("a", "3"))
    yield Step("kv/put", _put("b", "2"))
    yield Step("kv/put", _put("c", ""))
    yield Step("kv/put", _put("a", "1", prev_kv=True))
    yield Step("kv/put", _put(""))
    yield Step("kv/put", _put("a", lease=99))
    for key in "a", "absent", "":
        yield Step("kv/range", {"key": key})
    for options in (
        {},
        {"range_end": "\0"},
        {"range_end": "a"},
        {"key": "c", "range_end": "a"},
        {"limit": 2},
        {"limit": -1},
        {"keys_only": True},
        {"count_only": True},
        {"count_only": True, "limit": 1},
        {"serializable": True},
        {"sort_order": "DESCEND", "limit": 1},
        {"sort_target": "MOD"},
        {"sort_target": "VALUE", "sort_order": "ASCEND", "keys_only": True},
        {"min_mod_revision": 1, "limit": 1},
        {"revision": -1},
        {"unknown_field": 1},
    ):
        differs = "unknown fields are refused" * ("unknown_field" in options)
        yield Step("kv/range", {"key": "a", "range_end": "d", **options}, differs=differs)
    yield Step("kv/range", {"key": "a", "revision": 1}, differs="old revisions are not kept")
    yield Step("kv/deleterange", {"key": "absent"})
    yield Step("kv/deleterange", {"key": ""})
    yield Step("kv/deleterange", {"key": "b", "range_end": "d", "prev_kv": True})


def _transactions() -> Iterator[Step]:
    read = [{"request_range": {"key": "a"}}]
    yield Step("kv/txn", {})
    for key in "a", "absent":
        for compare in (
            {"target": "CREATE", "create_revision": 0},
            {"target": "MOD", "result": "GREATER", "mod_revision": 1},
            {"target": "VERSION", "result": "LESS", "version": 3},
            {"target": "VALUE", "value": "1"},
            {"target": "VALUE", "result": "NOT_EQUAL", "value": "2"},
            {"target": "LEASE", "lease": 0},
            {},
        ):
            yield Step("kv/txn", {"compare": [{"key": key, **compare}], "failure": read})
    put, delete = {"request_put": _put("t")}, {"request_delete_range": {"key": "t"}}
    yield Step("kv/txn", {"success": [put, {"request_range": {"key": "t"}}]})
    yield Step("kv/txn", {"success": [put, put]}, differs=_OWN_WORDS)
    yield Step("kv/txn", {"success": [put, delete]}, differs=_OWN_WORDS)
    yield Step("kv/txn", {"success": [delete, delete]})
    yield Step("kv/txn", {"success": [{"request_put": _put("t", lease=99)}]})
    yield Step("kv/txn", {"success": read * 129}, differs=_OWN_WORDS)


def _leases() -> Iterator[Step]:
    yield Step("lease/leases", {})
    yield Step("lease/grant", {"ID": 7, "TTL": 600})
    yield Step("lease/grant", {"ID": 7, "TTL": 600})
    yield Step("kv/put", _put("leased", lease=7))
    yield Step("lease/leases", {})
    for lease in 0, 99, -1, 7:
        yield Step("lease/timetolive", {"ID": lease, "keys": True})
        yield Step("lease/keepalive", {"ID": lease})
        yield Step("kv/lease/revoke", {"ID": lease})
    yield Step("kv/range", {"key": "leased"})
    for lease, seconds in enumerate((0, -5), 10):
        yield Step("lease/grant", {"ID": lease, "TTL": seconds}, differs=_SHORTEST)
    yield Step("lease/grant", {"ID": 12, "TTL": 10**10}, differs=_OWN_WORDS)
    yield Step("lease/grant", {"ID": 13, "TTL": 10**6}, differs="a lease lasts at most a day")
    yield Step("lease/grant", {"ID": -3, "TTL": 600}, differs="ids are positive")


def _watches() -> Iterator[Step]:
    for options in {}, {"prev_kv": True, "watch_id": 5}, {"filters": ["NOPUT"]}:
        create = {"key": "a", "range_end": "d", "start_revision": 1, **options}
        yield Step("watch", {"create_request": create}, lines=2)
    yield Step("watch", {"create_request": {"key": "a"}})


def _locks_and_elections() -> Iterator[Step]:
    yield Step("lease/grant", {"ID": 8, "TTL": 600})
    yield Step("lock/lock", {"name": "l", "lease": 8}, differs=_OWN_KEYS)
    yield Step("lock/lock", {"name": "l", "lease": 99}, differs=_OWN_CODE)
    yield Step("lock/unlock", {"key": "absent"})
    yield Step("election/leader", {"name": "e"})
    yield Step("election/campaign", {"name": "e", "lease": 8, "value": "v"}, differs=_OWN_KEYS)
    yield Step("election/leader", {"name": "e"}, differs=_OWN_KEYS)
    former = {"name": "e", "key": "e/9", "rev": 1, "lease": 8}
    for path in "election/proclaim", "election/resign":
        yield Step(path, {}, differs=_OWN_CODE)
        yield Step(path, {"leader": former})


_SHORTEST = "the shortest lease is 1 s; etcd's follows from its election timeout"
_OWN_WORDS = "the error has the same code, but names the key or the limit"
_OWN_CODE = "etcd reports this mistake of the client as an unknown error"
_OWN_KEYS = "the keys are those of Pegel's client, below locks/ and elections/"
STEPS = (*_keys(), *_transactions(), *_watches(), *_leases(), *_locks_and_elections())


class Server:
    """etcd or Pegel, and the revisions that its answers have had so far."""

    def __init__(self, address: str) -> None:
        self._address = address
        self._revisions = [0]

    def ask(self, step: Step) -> tuple[int, list[object]]:
        """The status and the documents of the response, in a form that can be compared."""
        with closing(http.client.HTTPConnection(self._address, timeout=30)) as connection:
            connection.request("POST", f"/v3/{step.path}", json.dumps(self._sent(step.body)))
            response = connection.getresponse()
            documents = [json.loads(response.readline()) for _ in range(step.lines)]
        if response.status != 200:
            (error,) = documents
            is_known = error["message"].startswith(("etcdserver:", "election:"))
            status = 400 if response.status == 412 else response.status  # of Debian's build
            return status, [error["code"], error["message"] if is_known else ""]
        return response.status, [self._received(document) for document in documents]

    def _sent(self, value: Any, name: str = "") -> object:
        if isinstance(value, Mapping):
            return {key: self._sent(inner, key) for key, inner in value.items()}
        if isinstance(value, list):
            return [self._sent(inner) for inner in value]
        if name in _REVISIONS and value > 0:
            return self._revisions[value]
        return base64.b64encode(value.encode()).decode() if name in _BYTES else value

    def _received(self, value: Any, name: str = "") -> object:
        if isinstance(value, Mapping):
            names = sorted(value.keys() - _OF_THE_SERVER)
            found = {key: self._received(value[key], key) for key in names}
            if "grantedTTL" in found:  # some of it has passed
                found["TTL"] = 0 < int(value["TTL"]) <= int(value["grantedTTL"])
            return found
        if isinstance(value, list):
            return [self._received(inner) for inner in value]
        if name in _REVISIONS:
            if int(value) not in self._revisions:
                self._revisions.append(int(value))
            return self._revisions.index(int(value))
        return value


@contextmanager
def running_etcd(program: str, folder: Path) -> Iterator[Server]:
    """One node with etcd's default settings."""
    with Ports() as ports:
        address, peer = (write_address(HOST, port) for port in ports.find(2))
        command = [
            program,
            f"--data-dir={folder / 'etcd'}",
            f"--initial-cluster=default=http://{peer}",
        ]
        command += [f"--{flag}-client-urls=http://{address}" for flag in ("listen", "advertise")]
        command += [f"--{flag}-peer-urls=http://{peer}" for flag in ("listen", "initial-advertise")]
        # etcd would take settings from our environment.
        with Program(command, folder / "etcd.log", env={"PATH": os.defpath}):
            until(lambda: Server(address).ask(Step("lease/leases", {})), "etcd answers")
            yield Server(address)


def compare(program: str, folder: Path) -> list[str]:
    """Print the differences that have a reason, and return the others."""
    explained, unexplained = 0, []
    with running_etcd(program, folder) as etcd, LocalCluster(brokers=1) as cluster:
        pegel = Server(cluster.nodes[1].http)
        for step in STEPS:
            expected, found = etcd.ask(step), pegel.ask(step)
            if found == expected:
                continue
            request = f"{step.path} {json.dumps(step.body):.200}"
            if step.differs:
                explained += 1
                say(f"{request}: {step.differs}")
            else:
                unexplained.append(f"{request}\n    etcd:  {expected}\n    Pegel: {found}")
    version = subprocess.check_output([program, "--version"], text=True).splitlines()[0]
    say(f"{version}; {len(STEPS)} requests, {explained} answers differ for a reason")
    return unexplained


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="python -m dev etcd-answers", description=__doc__)
    parser.add_argument("--etcd", default="etcd", help="the program, if it is not on the PATH")
    found = shutil.which(parser.parse_args().etcd)
    if found is None:
        sys.exit(
            "etcd is not installed: `apt install etcd-server` on Debian and Ubuntu, or unpack a "
            "release from https://github.com/etcd-io/etcd/releases and name its program with --etcd"
        )
    sys.exit(conduct(partial(compare, os.path.abspath(found))))
