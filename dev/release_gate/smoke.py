"""A short test of the installed wheel, for every system and Python that a wheel is built for.

Run ``python -m dev.release_gate.smoke`` in the wheel's sources, with the Python that has the wheel.
Unlike the gate, this test needs neither Git nor Linux, and no package besides the wheel's own.
"""

from __future__ import annotations

import contextlib
import subprocess
import sys
import sysconfig
from pathlib import Path
from tempfile import TemporaryDirectory

from dev.release_gate.contents import expected_files

ROOT = Path(__file__).resolve().parents[2]
_TOPIC = "orders"
_TIMEOUT_SECONDS = 180


def main() -> None:
    packages = Path(sysconfig.get_path("platlib"))
    if missing := sorted(name for name in expected_files(ROOT) if not (packages / name).exists()):
        sys.exit(f"{packages} lacks {', '.join(missing)}")
    with TemporaryDirectory() as folder, contextlib.chdir(folder):
        _produce_and_consume_across_a_failover()
    print("the wheel is complete, and its brokers kept every record through a failover")


def _produce_and_consume_across_a_failover() -> None:
    from pegel.testing import LocalCluster  # only now, so that a missing module has been named

    before, after = ("".join(f"{word} {n}\n" for n in range(1000)) for word in ("before", "after"))
    with LocalCluster(brokers=3) as cluster:
        address = cluster.bootstrap
        _pegel(address, "topics", "create", _TOPIC, "--partitions", "1")
        _pegel(address, "produce", _TOPIC, lines=before)
        cluster.kill(cluster.leader_of(_TOPIC, 0))
        _pegel(address, "produce", _TOPIC, lines=after)
        consumed = _pegel(address, "consume", _TOPIC, "--from-beginning", "--exit-at-end")
    if consumed != before + after:
        sys.exit(f"the consumed records are not the produced ones:\n{consumed}")


def _pegel(bootstrap: str, *arguments: str, lines: str = "") -> str:
    """Run the installed command, and return what it prints."""
    command = [Path(sysconfig.get_path("scripts"), "pegel"), *arguments, "--bootstrap", bootstrap]
    return subprocess.check_output(command, input=lines, text=True, timeout=_TIMEOUT_SECONDS)


if __name__ == "__main__":
    main()
