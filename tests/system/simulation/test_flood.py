"""Elections of partitions come first, however much programs change shared state."""

from __future__ import annotations

import asyncio
from random import Random

import pytest

from dev.simulation.cluster.locks import Caller
from dev.simulation.cluster.story import Story, story
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import state_transaction as t
from pegel.protocol.shared_state import OperationKind
from pegel_controller.rpc.links import BACK_OFF_MAX

CLIENTS = 30


def _failover(told: Story) -> float:
    """Seconds until each live broker knows another leader than the one that is killed."""
    told.write(b"before")
    cluster, old = told.cluster, told.leader
    machine, killed_at = cluster.nodes[old], cluster.now
    machine.down = 1
    machine.kill()

    def known() -> list[int]:
        images = [node.broker.image for _, node in cluster.running() if node.broker is not None]
        return [image.topics_by_name["t"].partitions[0].leader for image in images]

    while old in known() or -1 in known():
        assert cluster.now < killed_at + 10.0
        cluster.scheduler.run_until(cluster.now + 0.001)
    took = cluster.now - killed_at
    machine.release()
    told.until_healthy()
    return took


def _longest_failovers(told: Story, each: int) -> dict[bool, float]:
    """The longest of at least ``each`` failovers, by whether the active controller died too."""
    times: dict[bool, list[float]] = {False: [], True: []}
    while min(map(len, times.values())) < each:
        assert sum(map(len, times.values())) < 10 * each, times
        # Until the controllers have reconnected to the last victim, an election needs its timeout.
        told.pass_time(2 * BACK_OFF_MAX)
        times[told.leader == told.cluster.active_controller()].append(_failover(told))
    return {with_controller: max(seconds) for with_controller, seconds in times.items()}


@pytest.mark.nightly
def test_an_election_takes_as_long_while_everybody_changes_shared_state() -> None:
    with story() as told:
        quiet = _longest_failovers(told, 4)
        answers: dict[int, int] = dict.fromkeys((0, ErrorCode.THROTTLING_QUOTA_EXCEEDED), 0)
        ends = False

        async def flood(number: int) -> None:
            """Without regard for the time that it is told to wait."""
            caller = Caller(told.client, f"flood-{number}", Random(number))
            while not ends:
                put = t.StateOperation(
                    kind=OperationKind.PUT, key=f"k{number}", value=bytes(20_000), keys_only=True
                )
                code = (await caller.transact([put])).error_code
                answers[code] = answers.get(code, 0) + 1
                await asyncio.sleep(0.005)

        tasks = [told.loop.start(flood(number)) for number in range(CLIENTS)]
        while not answers[ErrorCode.THROTTLING_QUOTA_EXCEEDED]:
            told.pass_time(0.05)
        flooded = _longest_failovers(told, 2)
        ends = True
        while not all(task.done() for task in tasks):
            told.pass_time(0.1)
        assert answers[0] > 200
        for kind, seconds in flooded.items():
            assert seconds < 1.5 * quiet[kind] + 0.005, (quiet, flooded, answers)
