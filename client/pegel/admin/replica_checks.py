"""Follows a broker's check of one replica to its end."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from pegel.admin.base import AdminBase, only_in_pegel
from pegel.admin.types import ReplicaCheck
from pegel.errors import check_result
from pegel.protocol.messages.check_replica import CheckReplicaRequest, CheckReplicaResponse, Verdict

# Seconds between two questions. The pause doubles each time.
_PAUSE_MIN, _PAUSE_MAX = 0.01, 0.5


class ReplicaCheckAdmin(AdminBase):
    """The part of ``Admin`` for checks of replicas."""

    async def check_replica(
        self,
        topic: str,
        partition: int,
        broker: int,
        *,
        progress: Callable[[float], None] | None = None,
        timeout: float | None = None,
    ) -> ReplicaCheck:
        """Have a broker read its replica of a partition now. The broker repairs what it finds.

        ``timeout`` limits each request, not the check, which takes as long as the disk needs.
        ``progress`` gets the share of the replica that has been read.

        Raises:
            UnsupportedFeatureError: not a Pegel broker, or one that is too old.
            PegelError: the broker does not respond, or has no such replica.
        """
        wait = self._timeout(timeout)
        begin, pause = True, _PAUSE_MIN
        while True:
            request = CheckReplicaRequest(topic=topic, partition=partition, begin=begin)
            with only_in_pegel(
                f"broker {broker} cannot check its replicas: only Pegel's brokers can"
            ):
                response = await self._ask_broker(broker, request, CheckReplicaResponse, wait)
            what = f"the check of {topic}-{partition} on broker {broker}"
            check_result(response, what, needs="alter")
            if response.finding:
                return ReplicaCheck(topic, partition, broker, "damaged", response.finding)
            if response.verdict == Verdict.INTACT:
                return ReplicaCheck(topic, partition, broker, "intact")
            if progress is not None:
                progress(min(1.0, response.checked_bytes / max(1, response.size_bytes)))
            await asyncio.sleep(pause)
            begin, pause = response.verdict == Verdict.UNKNOWN, min(2 * pause, _PAUSE_MAX)
