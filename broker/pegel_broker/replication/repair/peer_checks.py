"""Asks the other replicas of a partition to check their logs."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from pegel.errors import PegelError, UnsupportedVersionError
from pegel.protocol.messages.check_replica import CheckReplicaRequest, CheckReplicaResponse, Verdict
from pegel_broker.replication.leader.without_lease import AskBroker

ASK_TIMEOUT = 2.0


class PeerChecks:
    """The first question to a broker begins a check; later ones ask for that check's result."""

    def __init__(self, ask: AskBroker, topic: str, partition: int) -> None:
        self._ask = ask
        self._topic = topic
        self._partition = partition
        self._begun: set[int] = set()

    async def ask(self, brokers: Sequence[int]) -> dict[int, CheckReplicaResponse]:
        """Return the responses of the brokers that answer."""
        found = zip(brokers, await asyncio.gather(*map(self._ask_one, brokers)), strict=True)
        return {broker: response for broker, response in found if response is not None}

    async def _ask_one(self, broker: int) -> CheckReplicaResponse | None:
        request = CheckReplicaRequest(
            topic=self._topic, partition=self._partition, begin=broker not in self._begun
        )
        try:
            response = await self._ask(broker, request, ASK_TIMEOUT)
        except UnsupportedVersionError:
            return CheckReplicaResponse(verdict=Verdict.UNKNOWN)
        except (PegelError, OSError):
            return None
        assert isinstance(response, CheckReplicaResponse)
        if response.error_code:
            return None
        self._begun.add(broker)
        return response
