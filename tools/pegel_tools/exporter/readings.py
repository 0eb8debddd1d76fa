"""Converts the collected state of a cluster to the declared metrics."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from operator import itemgetter

from pegel.metrics import Point, Reading
from pegel.monitoring.lag import known_part
from pegel_tools.exporter import declared as d
from pegel_tools.exporter.collect import GroupLag, PartitionFacts, Snapshot


def readings(found: Snapshot) -> Iterator[Reading]:
    """All metrics except those about the exporter itself."""
    yield d.brokers, [((), len(found.brokers))]
    yield d.broker_info, [((str(i), address), 1) for i, address in sorted(found.brokers.items())]
    yield d.partitions, [((topic,), len(facts)) for topic, facts in found.topics.items()]
    for metric, read in (
        (d.current_offset, lambda p: p.newest),
        (d.oldest_offset, lambda p: p.oldest),
        (d.leader, lambda p: None if p.leader < 0 else p.leader),
        (d.replicas, lambda p: len(p.replicas)),
        (d.in_sync, lambda p: len(p.in_sync)),
        (d.preferred, lambda p: int(p.leader == p.replicas[0] if p.replicas else False)),
        (d.under_replicated, lambda p: int(len(p.in_sync) < len(p.replicas))),
    ):
        yield (
            metric,
            [
                ((topic, str(number)), value)
                for topic, number, facts in _partitions(found)
                if (value := read(facts)) is not None
            ],
        )
    yield d.write_rate, [((topic,), rate) for topic, rate in found.write_rates.items()]
    yield from _groups(found)
    yield from _shares(found)


def _partitions(found: Snapshot) -> Iterator[tuple[str, int, PartitionFacts]]:
    for topic, facts in found.topics.items():
        for number, one in facts.items():
            yield topic, number, one


def _lags(found: Snapshot) -> Iterator[tuple[tuple[str, str, str], GroupLag]]:
    for (group, topic), lags in sorted(found.lags.items()):
        for number, lag in lags.items():
            yield (group, topic, str(number)), lag


def _groups(found: Snapshot) -> Iterator[Reading]:
    yield d.members, [((group,), count) for group, count in sorted(found.members.items())]
    yield d.group_offset, [(labels, lag.committed) for labels, lag in _lags(found)]
    yield (
        d.group_lag,
        [(labels, lag.lag) for labels, lag in _lags(found) if lag.lag is not None],
    )
    sums = sorted(found.lags.items())
    yield (
        d.group_offset_sum,
        [(key, sum(one.committed for one in lags.values())) for key, lags in sums],
    )
    committed = {key: [x.lag for x in lags.values() if x.committed >= 0] for key, lags in sums}
    yield d.group_lag_sum, _over_partitions(committed, sum)
    yield d.read_rate, sorted(found.read_rates.items())
    unread = sorted(found.unread.items())
    yield (
        d.group_lag_records,
        [
            ((*key, str(number)), records)
            for key, partitions in unread
            for number, records in partitions.items()
            if records is not None
        ],
    )
    yield d.group_lag_records_sum, _over_partitions({key: x.values() for key, x in unread}, sum)
    yield (
        d.group_lag_seconds,
        [(labels, lag.seconds) for labels, lag in _lags(found) if lag.seconds is not None],
    )
    ages = {key: [found.lags[key][n].seconds for n in partitions] for key, partitions in unread}
    yield d.group_lag_seconds_max, _over_partitions(ages, max)
    yield d.group_catch_up, sorted(found.catch_up.items())


def _over_partitions(
    by_topic: Mapping[tuple[str, str], Collection[float | None]],
    combine: Callable[[list[float]], float],
) -> Iterator[Point]:
    """One value per group and topic, from those of its partitions."""
    for key, values in by_topic.items():
        known = [value for value in values if value is not None]
        if known:
            told = known_part(combine(known), complete=len(known) == len(values))
            if told is not None:
                yield key, told


def _shares(found: Snapshot) -> Iterator[Reading]:
    for metric, name in (
        (d.in_flight, "in_flight"),
        (d.redelivered, "redelivered"),
        (d.rejected, "rejected"),
        (d.given_up, "given_up"),
    ):
        yield (
            metric,
            [
                ((group, tp.topic, str(tp.partition)), getattr(progress, name))
                for (group, tp), progress in sorted(found.progress.items(), key=itemgetter(0))
            ],
        )
