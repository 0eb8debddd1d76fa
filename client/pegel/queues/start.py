"""Gives a share group Pegel's defaults: it begins with the oldest job, and skips aborted ones.

Brokers have Kafka's defaults, so a worker changes the settings that nobody has chosen. They also
hold for the group's other workers, and for topics that come later.
"""

from __future__ import annotations

import asyncio
import logging
import shlex
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from pegel.admin.admin import Admin
from pegel.admin.types import ConfigResourceType, ConfigSource
from pegel.cluster.cluster import Cluster
from pegel.cluster.list_offsets import EARLIEST
from pegel.cluster.network.pool import Endpoint
from pegel.errors import BrokerError, GroupError, PegelError
from pegel.queues.configs import group_config
from pegel.queues.offsets import set_start_offsets, share_positions
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.types import TopicPartition

_log = logging.getLogger("pegel.consumer")

_RESET, _ISOLATION = "share.auto.offset.reset", "share.isolation.level"
_DEFAULTS = {_RESET: "earliest", _ISOLATION: "read_committed"}
_BROKERS_LETTERS = "errors.deadletterqueue.topic.name"
# Seconds for each broker to learn of a changed config, and between two questions to it.
_SPREADS, _ASK_AGAIN = 10.0, 0.02


class GroupChoices(NamedTuple):
    """What the group's settings mean for a worker."""

    read_committed: bool
    brokers_write_letters: bool


async def apply_defaults(
    admin: Admin, cluster: Cluster, group: str, topics: Sequence[str]
) -> GroupChoices:
    """Call this before the group is joined. Raises PegelError."""
    partitions = [
        TopicPartition(topic, number)
        for topic in topics
        for number in range(len((await cluster.metadata.topic(topic, needs="read")).partitions))
    ]
    chosen: dict[str, str | None] = {}
    try:
        entries = await admin.describe_config(ConfigResourceType.GROUP, group)
        chosen = {e.name: e.value for e in entries if e.source is not ConfigSource.DEFAULT}
        if missing := {name: value for name, value in _DEFAULTS.items() if name not in chosen}:
            await admin.alter_config(ConfigResourceType.GROUP, group, missing)
    except BrokerError as error:
        if error.retriable:
            raise
        _log.info("the settings of share group %r were not changed: %s", group, error)
        if _RESET not in chosen:
            await _set_missing_offsets(admin, cluster, group, partitions)
    else:  # another worker may have set them a moment ago
        ours = {n: value for n, value in _DEFAULTS.items() if chosen.get(n, value) == value}
        brokers = cluster.metadata.view.brokers.values()
        await asyncio.gather(*(_until_known(cluster, group, ours, broker) for broker in brokers))
    return GroupChoices(
        read_committed=chosen.get(_ISOLATION) != "read_uncommitted",
        brokers_write_letters=bool(chosen.get(_BROKERS_LETTERS)),
    )


async def _until_known(
    cluster: Cluster, group: str, settings: Mapping[str, str], broker: Endpoint
) -> None:
    """A leader that is asked for jobs before it knows the config begins at the end, for good."""
    with suppress(PegelError, TimeoutError):  # a broker that is down learns it before it leads
        async with time_limit(_SPREADS):
            for name, value in settings.items():
                while await group_config(cluster, group, name, _SPREADS, broker) != value:  # noqa: ASYNC110
                    await asyncio.sleep(_ASK_AGAIN)


async def _set_missing_offsets(
    admin: Admin, cluster: Cluster, group: str, partitions: Sequence[TopicPartition]
) -> None:
    """A user who may not change settings may set the offsets, while the group has no members."""
    timeout = cluster.options.request_timeout
    begun = await share_positions(cluster, group, timeout, partitions)
    missing = [tp for tp in partitions if tp not in begun]
    if not missing:
        return
    oldest = await admin.list_offsets(dict.fromkeys(missing, EARLIEST))
    try:
        await set_start_offsets(
            cluster, group, {tp: at.offset for tp, at in oldest.items()}, timeout
        )
    except GroupError:
        begun = await share_positions(cluster, group, timeout, partitions)
        # In a partition that was added to one of its topics, a group begins with the first job.
        new = {tp.topic for tp in missing} - {tp.topic for tp in begun}
        if new:
            raise GroupError(
                f"share group {group!r} would skip the jobs that wait in {min(new)!r}; stop its "
                "other workers first, or give this user describe-configs on the group and run "
                f"`pegel groups configs {shlex.quote(group)} --set {_RESET}=earliest`"
            ) from None
