"""What is made of the answers of clusters that do not tell their levels."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any, cast
from uuid import UUID

from pegel.admin.types import (
    BrokerDescription,
    ClusterDescription,
    LogDir,
    LogDirReplica,
    PartitionDescription,
    TopicDescription,
)
from pegel.client import AsyncClient
from pegel.cluster.list_offsets import EARLIEST
from pegel.errors import PegelError, UnsupportedFeatureError, UnsupportedVersionError
from pegel.types import TopicPartition
from pegel_addons.page.site.poller import ClusterPoller


class _Kafka:
    """Broker 1 leads t-0, which 2 follows; nobody leads t-1. ``admin`` of a client, and itself."""

    def __init__(self, leader: int | PegelError) -> None:
        self.admin = self
        self._leader = leader

    async def describe_cluster(self, **_: object) -> ClusterDescription:
        brokers = tuple([BrokerDescription(n, "h", 9091 + n, None, False) for n in (1, 2, 3)])
        return ClusterDescription("c", 3, brokers)

    async def list_topics(self, **_: object) -> list[TopicDescription]:
        partitions = (
            PartitionDescription(0, 1, 7, (1, 2), (1, 2), ()),
            PartitionDescription(1, -1, 7, (1, 2), (), ()),
        )
        return [TopicDescription("t", UUID(int=1), False, partitions)]

    async def levels(self, *_: object, **__: object) -> None:
        raise UnsupportedFeatureError("no levels")

    async def list_offsets(self, wanted: dict[TopicPartition, int], **_: object) -> dict[Any, Any]:
        assert set(wanted) == {TopicPartition("t", 0)}
        return {tp: SimpleNamespace(offset=5 if at == EARLIEST else 9) for tp, at in wanted.items()}

    async def describe_log_dirs(self, **_: object) -> list[LogDir]:
        return [LogDir(n, "/", None, 0, 0, (LogDirReplica("t", 0, 100 * n, 0),)) for n in (1, 2)]

    async def describe_quorum(self, **_: object) -> SimpleNamespace:
        if isinstance(self._leader, PegelError):
            raise self._leader
        return SimpleNamespace(leader_id=self._leader)


async def test_what_it_tells_is_shown_from_the_first_look_on() -> None:
    look = ClusterPoller(cast(AsyncClient, _Kafka(2)))
    await look.at_cluster()
    assert look.view.controller == 2  # 3 is whom the brokers named
    led, lost = look.view.topics["t"].values()
    assert (led.log_start, led.high_watermark, led.ends, led.size_bytes) == (5, 9, (9, 9), 100)
    assert (lost.log_start, lost.high_watermark, lost.ends) == (-1, -1, (-1, -1))


async def test_the_controller_is_whom_brokers_name_only_where_that_is_right() -> None:
    for answer, shown in ((UnsupportedVersionError("ZooKeeper"), 3), (PegelError("denied"), -1)):
        look = ClusterPoller(cast(AsyncClient, _Kafka(answer)))
        await look.at_cluster()
        assert look.view.controller == shown
