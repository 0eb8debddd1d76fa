"""Describes what only a running node shows: the versions of Kafka's APIs, and keys in JSON."""

from __future__ import annotations

import json
import socket
import struct
import urllib.request
from collections.abc import Iterator
from tempfile import TemporaryFile
from typing import Any

from click.testing import CliRunner, Result

from dev.public_interface.declared import command_line

# In this order, each with --json. Their output must not depend on timing.
_COMMANDS = (
    "topics create orders --partitions 1",
    "produce orders",
    "consume orders --group billing --from-beginning --max-records 1",
    "topics list",
    "topics describe orders",
    "topics configs orders --all",
    "groups list",
    "groups describe billing",
    "groups reset-offsets billing --to-earliest",
    "cluster describe",
    "cluster quorum",
    "explain orders",
)
_PAGES = ("/v1/node", "/v1/partitions", "/v1/quorum")
_SETTINGS = {
    "broker.session.timeout.ms": "30000",
    "group.initial.rebalance.delay.ms": "0",
    "offsets.topic.num.partitions": "1",
}
_USAGE_ERROR = 2
_TIMEOUT = 120


def describe() -> dict[str, dict[str, Any]]:
    from pegel.testing import LocalCluster

    outputs: dict[str, Any] = {}
    with LocalCluster(brokers=1, settings=_SETTINGS) as cluster:
        for words in _COMMANDS:
            result = _run(words, cluster.bootstrap)
            if result.exit_code == _USAGE_ERROR:  # it came with a later release
                continue
            assert result.exit_code == 0, f"pegel {words}: {result.output} {result.exception!r}"
            outputs[f"pegel {words}"] = _keys(result.stdout)
        (node,) = cluster.nodes.values()
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        for path in _PAGES:
            with direct.open(f"http://{node.http}{path}", timeout=_TIMEOUT) as page:
                outputs[f"GET {path}"] = _keys(page.read().decode())
        return {"JSON keys": outputs, "Kafka APIs": _api_versions(cluster.bootstrap)}


def _run(words: str, bootstrap: str) -> Result:
    arguments = [*words.split(), "--json", "--bootstrap", bootstrap, "--timeout", str(_TIMEOUT)]
    with TemporaryFile() as standard_input:
        standard_input.write(b"a line\n")
        standard_input.seek(0)
        return CliRunner().invoke(command_line(), arguments, input=standard_input)


def _keys(text: str) -> list[str]:
    return sorted(set(_paths(json.loads(text), "")))


def _paths(value: object, prefix: str) -> Iterator[str]:
    if isinstance(value, dict):
        for key, inner in value.items():
            if not key.isdecimal():  # the id of a node is data
                yield prefix + key
                yield from _paths(inner, f"{prefix}{key}.")
    elif isinstance(value, list):
        for inner in value:
            yield from _paths(inner, prefix)


def _api_versions(address: str) -> dict[str, list[int]]:
    """By API key: the versions that the broker offers, from ApiVersions in version 0."""
    host, _, port = address.rpartition(":")
    request = struct.pack(">hhih", 18, 0, 1, -1)
    with socket.create_connection((host, int(port)), _TIMEOUT) as connection:
        connection.sendall(struct.pack(">i", len(request)) + request)
        with connection.makefile("rb") as response:
            *_, count = struct.unpack(">iihi", response.read(14))
            ranges = struct.iter_unpack(">hhh", response.read(6 * count))
    return {str(key): list(range(oldest, newest + 1)) for key, oldest, newest in ranges}
