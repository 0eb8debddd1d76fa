"""Finds lost, duplicated and reordered records, by comparing what was read with expectations."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import TypeVar

import pegel
from pegel_bench.demo.verdict import compare

K = TypeVar("K", int, bytes, str)
T = TypeVar("T")

# The values of each partition or key, in order.
Values = Mapping[K, Sequence[bytes]]


def read_committed(client: pegel.Client, topic: str) -> list[pegel.ConsumerRecord]:
    """Read a topic from its start to its present end, as an ordinary consumer does."""
    partitions = [(topic, one.partition) for one in client.admin.describe_topic(topic).partitions]
    records: list[pegel.ConsumerRecord] = []
    with client.consumer(
        partitions=partitions, offset_reset="earliest", isolation="read_committed"
    ) as consumer:
        ends = consumer.end_offsets()
        while not consumer.reached(ends):
            records += consumer.next_batch(timeout=0.1) or ()
    return records


def offsets_if_any(
    client: pegel.Client, group: str
) -> dict[pegel.TopicPartition, pegel.CommittedOffset]:
    """A group's offsets; none while the group does not exist."""
    try:
        return client.admin.group_offsets(group)
    except pegel.GroupNotFoundError:
        return {}


def grouped(pairs: Iterable[tuple[K, T]]) -> dict[K, list[T]]:
    groups: dict[K, list[T]] = defaultdict(list)
    for key, value in pairs:
        groups[key].append(value)
    return dict(groups)


def by_partition(records: Iterable[pegel.ConsumerRecord]) -> Values[int]:
    """Leaves out tombstones."""
    return grouped((one.partition, one.value) for one in records if one.value is not None)


def losses(topic: str, expected: Values[K], found: Values[K]) -> list[str]:
    """Return a finding for each partition or key whose values are not exactly the expected ones."""
    findings = []
    for key in sorted({*expected, *found}):
        wanted, got = list(expected.get(key, ())), list(found.get(key, ()))
        if got != wanted:
            verdict = compare({b"": wanted}, {b"": got})
            at = next(n for n in range(len(got) + 1) if got[n : n + 1] != wanted[n : n + 1])
            findings.append(
                f"{topic}, {key!r}: {verdict.lost} lost, {verdict.doubled} duplicated or "
                f"unexpected, {verdict.out_of_order} out of order; from position {at} on "
                f"{got[at : at + 3]}, not {wanted[at : at + 3]}"
            )
    return findings
