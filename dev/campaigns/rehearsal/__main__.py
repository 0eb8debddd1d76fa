"""Goes through the stories in ``steps`` under load; no acknowledged record may be missing."""

from __future__ import annotations

import argparse
import itertools
import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path

import pegel
from dev.campaigns.rehearsal.hosts import TIMEOUT, Hosts, make_base, why_not
from dev.campaigns.rehearsal.steps import ADDED, FIRST, STORIES, Operator
from dev.campaigns.runner import ROOT, until
from dev.campaigns.writer import Batch, Writer
from dev.support.losses import by_partition, read_committed
from pegel_bench.chaos.releases import RELEASES, missing

TOPIC, PARTITIONS = "orders", 3
Step = Callable[[Operator], None]


def build(source: str, folder: Path, wheels: Path) -> Path:
    """The wheel of ``source``. What it needs on the hosts' Python is put into ``wheels``."""
    pip = [sys.executable, "-m", "pip", "--quiet"]
    command = [*pip, "wheel", "--no-deps", "--wheel-dir", folder, source]
    subprocess.run(command, check=True, env=os.environ | {"PEGEL_COMPILE": "0"})
    (wheel,) = folder.iterdir()
    for_hosts = "--python-version=3.11", "--only-binary=:all:"
    subprocess.run([*pip, "download", *for_hosts, "--dest", wheels, wheel], check=True)
    return wheel


def take(step: Step, operator: Operator) -> None:
    print(f"  {step.__name__.replace('_', ' ')}", flush=True)
    step(operator)
    operator.wait_until_healthy()


def numbers() -> Iterator[list[Batch]]:
    """Portions of ten records for each partition."""
    counter = itertools.count()
    while True:
        yield [
            Batch(TOPIC, partition, [b"%d" % next(counter) for _ in range(10)])
            for partition in range(PARTITIONS)
        ]


def connect(operator: Operator) -> pegel.Client:
    password = (operator.folder / "admin.password").read_text().strip()
    return pegel.Client(
        "broker-1:9092,broker-2:9092,broker-3:9092",
        tls=str(operator.folder / "authority.pem"),
        credentials=pegel.Scram512("admin", password),
    )


def under_load(steps: Sequence[Step], operator: Operator, client: pegel.Client) -> None:
    client.admin.create_topic(TOPIC, partitions=PARTITIONS, timeout=TIMEOUT)
    writer = Writer(numbers(), pause=0.02)

    def has_written(goal: int) -> bool:
        check_writer()
        return writer.count(TOPIC) >= goal

    with writer.writing(client) as check_writer:
        for step in steps:
            take(step, operator)
            until(partial(has_written, writer.count(TOPIC) + 100), "writes go on")
    findings = writer.losses(TOPIC, by_partition(read_committed(client, TOPIC)))
    assert not findings, findings
    print(f"  all {writer.count(TOPIC):,} acknowledged records are there, once and in order")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--story", choices=STORIES, help="only this one")
    parser.add_argument("--base", type=Path, default=ROOT / ".tools" / "debian")
    options = parser.parse_args()
    commit = RELEASES["format-3"]
    if reason := why_not() or missing(commit):
        print(f"skipped: it {reason}")
        return
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    print("preparing Debian and the packages; the first time, this takes minutes", flush=True)
    make_base(options.base)
    with tempfile.TemporaryDirectory(prefix="pegel-rehearsal-") as name:
        scratch = Path(name)
        old = build(f"git+{ROOT.as_uri()}@{commit}", scratch / "old", scratch / "wheels")
        new = build(str(ROOT), scratch / "new", scratch / "wheels")
        for story in [options.story] if options.story else STORIES:
            print(f"{story}:", flush=True)
            hosts = Hosts(
                options.base.resolve(), scratch / "wheels", scratch / story, range(1, ADDED + 1)
            )
            try:
                hosts.boot(*FIRST)
                operator = Operator(hosts, scratch / story, old, new)
                first, *others = STORIES[story]
                take(first, operator)
                with connect(operator) as client:
                    under_load(others, operator, client)
            finally:
                hosts.close()


if __name__ == "__main__":
    main()
