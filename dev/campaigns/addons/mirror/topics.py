"""The topics that the campaigns write and mirror, and the checks of their copies."""

from __future__ import annotations

import itertools
import subprocess
from collections.abc import Iterator, Sequence
from random import Random

import pegel
from dev.campaigns.runner import say
from dev.support.losses import by_partition, grouped, read_committed
from dev.support.writer import Record, Writer

PARTITIONS = 3
EVENTS, STATE = "events", "state"
_COMPACT_SOON = {"cleanup.policy": "compact", "segment.ms": 5000, "min.cleanable.dirty.ratio": 0.01}
SETTINGS = {
    "offsets.topic.num.partitions": "2",
    "transaction.state.log.num.partitions": "2",
    "log.cleaner.backoff.ms": "2000",
    "group.initial.rebalance.delay.ms": "0",
}


def create_topics(client: pegel.Client) -> None:
    client.create_topic(EVENTS, partitions=PARTITIONS)
    client.create_topic(STATE, partitions=PARTITIONS, config=_COMPACT_SOON)


def new_writer(seed: int) -> Writer:
    """It writes rising numbers to both topics, in transactions of which a quarter is aborted."""
    rng, numbers = Random(seed), itertools.count()

    def portion() -> Iterator[Record]:
        for partition in range(PARTITIONS):
            for value in (b"%d" % next(numbers) for _ in range(rng.randint(1, 20))):
                yield Record(EVENTS, partition, value)
                key = b"%d" % rng.randrange(300)
                yield Record(STATE, partition, value if rng.random() < 0.9 else None, key)

    return Writer(
        (list(portion()) for _ in itertools.count()),
        pause=0.2,
        aborts=lambda: rng.random() < 0.25,
        goes_on=True,
        transactional_id="writer",
        compression="lz4",
    )


def check_copies(
    writer: Writer, source: pegel.Client, destination: pegel.Client, prefix: str
) -> list[str]:
    """Return what is wrong with the copies of both topics. Uses nothing of the mirror."""
    ours, theirs = read_committed(source, EVENTS), read_committed(destination, prefix + EVENTS)
    state, copy = read_committed(source, STATE), read_committed(destination, prefix + STATE)
    findings = writer.losses(EVENTS, by_partition(theirs))
    findings += writer.losses(STATE, by_partition(copy), is_compacted=True)
    if _with_timestamps(ours) != _with_timestamps(theirs):
        findings.append(f"{EVENTS} differs from its original")
    if _last_values(state) != _last_values(copy):
        findings.append(f"{STATE} has other last values than its original")
    say(f"{prefix}{EVENTS} has {len(theirs):,} records; {STATE} is compacted to {len(state):,}")
    return [prefix + finding for finding in findings]


def _with_timestamps(records: Sequence[pegel.ConsumerRecord]) -> object:
    return grouped((record.partition, (record.value, record.timestamp)) for record in records)


def _last_values(records: Sequence[pegel.ConsumerRecord]) -> dict[object, bytes]:
    last = {(record.partition, record.key): record.value for record in records}
    return {key: value for key, value in last.items() if value is not None}


def check_command(command: Sequence[str]) -> list[str]:
    """Run a command of the mirror with our output; its failure is a finding."""
    code = subprocess.run(command, check=False).returncode
    return [f"`{' '.join(command)}` has exited with {code}"] if code else []
