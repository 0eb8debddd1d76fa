"""The diagnosis of a cluster that responds only in part."""

from __future__ import annotations

from typing import cast
from uuid import UUID

import pytest

from pegel.admin.types import (
    BrokerDescription,
    ClusterDescription,
    PartitionDescription,
    TopicDescription,
)
from pegel.client import AsyncClient
from pegel.errors import PegelError, RequestTimeoutError
from pegel.runtime.clock import RealClock
from pegel_tools.health.collecting.examination import diagnose_group, find_all_problems
from pegel_tools.health.collecting.gaps import Gaps
from pegel_tools.health.collecting.requests import NO_CONTROLLER
from pegel_tools.health.judging.problem import Health


class _LastBroker:
    """A client, and its ``admin``, of a broker without controllers."""

    def __init__(self) -> None:
        self.admin = self._cluster = self
        self.clock = RealClock()

    async def describe_cluster(self, **_: object) -> ClusterDescription:
        return ClusterDescription("c", 1, (BrokerDescription(1, "h", 9092, None, False),))

    async def _silence(self, **_: object) -> None:
        raise PegelError("no answer")

    describe_quorum = events = list_topics = list_reassignments = _silence


async def test_a_broker_without_controllers_is_diagnosed_without_topics() -> None:
    (problem,) = await find_all_problems(cast(AsyncClient, _LastBroker()), 1.0)
    assert problem.health == Health.UNAVAILABLE
    assert problem.text == f"{NO_CONTROLLER}: no answer"


class _Leaderless:
    """A client, and its ``admin``, of a cluster whose internal topic lacks one leader."""

    def __init__(self, partition: int) -> None:
        self.admin, self._lost = self, partition

    async def describe_group(self, _: str, **__: object) -> None:
        raise RequestTimeoutError("no answer")

    async def describe_topic(self, name: str, **_: object) -> TopicDescription:
        partitions = [
            PartitionDescription(n, -1 if n == self._lost else 1, 0, (1,), (1,), ())
            for n in range(50)
        ]
        return TopicDescription(name, UUID(int=0), True, tuple(partitions))


@pytest.mark.parametrize(("lost", "says"), [(12, "no answer"), (9, "__consumer_offsets-9 has no")])
async def test_a_group_has_no_coordinator_if_its_own_partition_has_no_leader(
    lost: int, says: str
) -> None:
    with pytest.raises(PegelError, match=says):
        await diagnose_group(cast(AsyncClient, _Leaderless(lost)), "billing", 1.0, Gaps())
