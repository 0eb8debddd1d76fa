"""A newcomer's ``pegel up`` and ``pegel monitor``, beside the services of Debian's packages.

``python first_start.py PEGEL`` needs a network of its own, and nothing from the checkout.
"""

from __future__ import annotations

import json
import os
import re
import socket
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

# Prometheus, Alertmanager with its cluster, and the node exporter.
TAKEN = (9090, 9093, 9094, 9100)


@contextmanager
def running(*command: str) -> Iterator[str]:
    """Yields what the command prints until it is ready."""
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            said = ""
            while "Ctrl-C" not in said:
                line = process.stdout.readline()
                assert line, f"{command} has ended: {said}"
                said += line
            print(said)
            yield said
        finally:
            process.terminate()
            process.communicate()
    assert process.returncode == 0


def value_of(prometheus: str, query: str) -> list[str]:
    with urllib.request.urlopen(f"{prometheus}api/v1/query?query={query}", timeout=60) as page:
        return [one["value"][1] for one in json.load(page)["data"]["result"]]


def main(pegel: str) -> None:
    assert os.geteuid() != 0
    with ExitStack() as stack:
        for port in TAKEN:
            stack.enter_context(socket.create_server(("", port)))
        stack.enter_context(running(pegel, "up"))
        said = stack.enter_context(running(pegel, "monitor"))
        (prometheus,) = re.findall(r"^Prometheus +(\S+)", said, re.MULTILINE)
        assert ":9308/" in said
        subprocess.run([pegel, "topics", "create", "orders"], check=True)
        deadline = time.monotonic() + 120
        for query in "count(pegel_node_info)", "kafka_brokers", "cluster:pegel_targets:count1d":
            while value_of(prometheus, query) != ["3"]:
                assert time.monotonic() < deadline, query
                time.sleep(0.5)


if __name__ == "__main__":
    main(sys.argv[1])
