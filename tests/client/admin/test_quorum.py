"""Errors about the controllers while none leads, as far as a broker knows."""

from __future__ import annotations

from collections import namedtuple
from collections.abc import Callable, Coroutine
from types import SimpleNamespace

import pytest

from pegel.admin.quorum import QuorumAdmin
from pegel.cluster.network.hedge import ask_hedged
from pegel.errors import NoControllerError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_quorum import (
    DescribeQuorumResponse,
    Listener,
    Node,
    QuorumPartitionData,
    QuorumTopicData,
    ReplicaState,
)

_Broker = namedtuple("_Broker", "host port")


def _answer(leader: int, heard: dict[int, int]) -> DescribeQuorumResponse:
    voters = [ReplicaState(replica_id=i, last_fetch_timestamp=at) for i, at in heard.items()]
    partition = QuorumPartitionData(leader_id=leader, current_voters=voters)
    return DescribeQuorumResponse(
        error_code=ErrorCode.NONE if leader > 0 else ErrorCode.REQUEST_TIMED_OUT,
        topics=[QuorumTopicData(topic_name="__cluster_metadata", partitions=[partition])],
        nodes=[Node(node_id=i, listeners=[Listener(host="h", port=i)]) for i in heard],
    )


class _Cluster:
    """Brokers with one response each; the first is asked first."""

    def __init__(self, *answers: DescribeQuorumResponse) -> None:
        self._answers = answers
        self.options = SimpleNamespace(request_timeout=10.0)
        self.pool = self.metadata = self.view = self
        self.brokers = [_Broker("h", n) for n in range(len(answers))]
        self.suspected = []

    def endpoints(self):
        return self.brokers

    def suspect(self, broker):
        self.suspected.append(broker.port)

    async def ask_any(self, *_: object, **__: object) -> DescribeQuorumResponse:
        return self._answers[0]

    async def ask(self, broker, *_: object, **__: object) -> DescribeQuorumResponse:
        return self._answers[broker.port]

    async def ask_hedged(
        self, ask: Callable[[int], Coroutine[None, None, DescribeQuorumResponse]]
    ) -> DescribeQuorumResponse:
        return await ask_hedged(self.brokers, ask)  # type: ignore[arg-type]


LEADERLESS = _answer(-1, {1: 5, 2: -1, 3: -1})


async def test_the_error_names_unreachable_controllers_and_how_many_are_needed() -> None:
    admin = QuorumAdmin(_Cluster(LEADERLESS, LEADERLESS))  # type: ignore[arg-type]
    with pytest.raises(NoControllerError) as raised:
        await admin.describe_quorum()
    assert raised.value.silent == {2: "h:2", 3: "h:3"}
    assert str(raised.value) == (
        "no controller leads: controllers 2 (h:2) and 3 (h:3) do not answer, and 2 of 3 have to"
    )


async def test_an_isolated_broker_does_not_count_if_another_knows_a_leader() -> None:
    cluster = _Cluster(LEADERLESS, _answer(2, {1: -1, 2: 9, 3: 8}))
    assert (await QuorumAdmin(cluster).describe_quorum()).leader_id == 2
    assert cluster.suspected == [0], "later requests avoid it"
