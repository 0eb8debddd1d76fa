"""A disk is blamed only if its broker is prompt otherwise."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from dev.simulation.cluster.story import story
from pegel.admin.types import BrokerDescription, ClusterDescription
from pegel.errors import RequestTimeoutError, UnsupportedFeatureError
from pegel_tools.health.collecting.disks import DiskState, probe_disks
from pegel_tools.health.judging.problem import Health
from pegel_tools.health.judging.unchecked import Unchecked
from pegel_tools.health.judging.verdict import ClusterFacts, judge

NEVER = 99.0
# The seconds of two responses that need the disk, and of those that do not.
CASES = {
    (0.01, NEVER, NEVER): DiskState.WORKING,
    (NEVER, 0.01, 0.01): DiskState.WORKING,  # one pause
    (0.5, 0.5, 0.4): DiskState.WORKING,  # a busy or distant broker
    (0.5, 0.5, 0.01): DiskState.SLOW,
    (NEVER, NEVER, 0.01): DiskState.STUCK,
    (NEVER, NEVER, 0.5): DiskState.UNKNOWN,
    (NEVER, NEVER, NEVER): DiskState.UNKNOWN,
    # The last number is for the pings during the second wait.
    (0.2, 0.2, 0.001, 0.2): DiskState.WORKING,  # the broker runs in bursts
    (0.2, 0.2, 0.001, 0.06): DiskState.WORKING,  # it waits for a processor at each step
    (0.5, 0.5, 0.001, 0.005): DiskState.SLOW,
    (NEVER, NEVER, 0.001, 0.4): DiskState.UNKNOWN,
    (NEVER, NEVER, 0.001, NEVER): DiskState.UNKNOWN,
    (NEVER, NEVER, 0.001, 0.005): DiskState.STUCK,
}


async def _respond(seconds: float, timeout: float) -> list[object]:
    await asyncio.sleep(min(seconds, timeout))
    if seconds > timeout:
        raise RequestTimeoutError("no answer")
    return []


class _Pegel:
    """A client, and its ``admin``."""

    def __init__(
        self, first: float, second: float, without_disk: float, ping: float = 0.001
    ) -> None:
        self.admin, self._disk, self._without_disk = self, [first, second], without_disk
        self._ping = ping
        metadata = SimpleNamespace(view=SimpleNamespace(brokers={1: "endpoint"}))
        self._cluster = SimpleNamespace(metadata=metadata, pool=self)

    async def ask(self, *_, timeout, **__):
        return await _respond(self._ping, timeout)

    async def describe_log_dirs(self, brokers, timeout):
        return await _respond(self._disk.pop(0), timeout)

    async def levels(self, _broker, timeout):
        return await _respond(self._without_disk, timeout)


class _Kafka(_Pegel):
    async def levels(self, _broker, timeout):
        raise UnsupportedFeatureError("only Pegel has this")

    async def describe_config(self, _type, _name, timeout):
        return await _respond(self._without_disk, timeout)


@pytest.mark.parametrize("kind", [_Pegel, _Kafka])
def test_a_busy_broker_is_told_from_a_bad_disk(kind) -> None:
    with story() as told:
        found = {times: told.run(probe_disks(kind(*times), 1, 0.9, 0.15)).state for times in CASES}
    assert found == CASES


def test_nothing_is_promised_while_the_state_of_a_disk_is_unknown() -> None:
    cluster = ClusterDescription("c", 1, (BrokerDescription(1, "h", 9092, None, False),))
    facts = ClusterFacts(cluster, unchecked=[Unchecked("disks", "no answer")])
    assert (judge(facts).health, facts.can_foresee) == (Health.UNKNOWN, False)
