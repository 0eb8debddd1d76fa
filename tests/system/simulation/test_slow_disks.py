"""With slow disks decisions take longer, but nobody loses office and no request fails."""

from __future__ import annotations

import pytest

from dev.simulation.cluster.story import Story, story
from pegel.protocol.messages.create_topics import CreateTopicsRequest
from pegel_broker.handlers.forwarding import ask
from pegel_broker.handlers.request import Request
from pegel_controller.rpc import messages as m

# Maximum extra seconds for one disk job. ``RaftOptions.disk_stall_max`` exceeds two of them.
SLOW = 3.0
CLIENT_TIMEOUT = 25.0  # a client's timeout for administrative calls


def _terms(told: Story) -> set[int]:
    return {node.controller.raft.term for _, node in told.cluster.running() if node.controller}


@pytest.mark.parametrize(
    "slow",
    [
        (1, 2, 3),
        pytest.param((1,), marks=pytest.mark.ci),
        pytest.param((2, 3), marks=pytest.mark.ci),
    ],
    ids=str,
)
def test_slow_disks_depose_no_controller_and_fail_no_request(slow: tuple[int, ...]) -> None:
    with story() as told:
        terms = _terms(told)
        for n in slow:
            told.cluster.nodes[n].disk.slow = SLOW

        async def administer() -> None:
            for number in range(6):
                name = f"u{number}"
                await told.client.create_topic(
                    name, partitions=1, replication=3, timeout=CLIENT_TIMEOUT
                )
                await told.client.admin.grow_topic(name, 2, timeout=CLIENT_TIMEOUT)
                await told.client.delete_topic(name, timeout=CLIENT_TIMEOUT)

        told.cluster.complete(told.loop, administer(), 18 * CLIENT_TIMEOUT)
        assert _terms(told) == terms
        for n in slow:
            told.cluster.nodes[n].disk.slow = 0.0
        told.until_healthy()


def test_a_broker_learns_the_result_of_a_request_after_its_controller_died_with_slow_disks() -> (
    None
):
    """The first attempt is in the others' logs, and the next controller reports its result."""
    with story() as told:
        old = told.cluster.active_controller()
        assert old is not None
        for machine in told.cluster.nodes.values():
            machine.disk.slow = 1.0
        asking = told.cluster.nodes[old % 3 + 1]
        assert asking.node is not None
        assert asking.node.broker is not None
        assert asking.loop is not None
        request = m.CreateTopicsRequest((m.CreatableTopic("u", 3, 2),), timeout_ms=20_000)
        origin = Request(asking.node.broker, CreateTopicsRequest(), 7, None, "client:1")
        answer = asking.loop.start(
            ask(origin, "create_topics", request, 20_000, m.CreateTopicsResponse)
        )
        told.pass_time(0.3)
        told.cluster.nodes[old].down = 1
        told.cluster.nodes[old].kill()
        began = told.cluster.now
        while told.cluster.active_controller() is None:
            assert told.cluster.now < began + 10.0, "an election takes a few syncs"
            told.pass_time(0.02)
        while not answer.done():
            told.pass_time(0.05)
        result = answer.result()
        assert isinstance(result, m.CreateTopicsResponse)
        assert [topic.error for topic in result.topics] == [0]
        for machine in told.cluster.nodes.values():
            machine.disk.slow = 0.0
        told.cluster.nodes[old].release()
        told.until_healthy()
