"""Follows a broker's check of one replica to its end."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

from pegel.admin.types import ReplicaCheck
from pegel.errors import UnsupportedFeatureError, UnsupportedVersionError, broker_error
from pegel.protocol.messages.check_replica import CheckReplicaRequest, CheckReplicaResponse, Verdict

# Seconds between two questions. The pause doubles each time.
_PAUSE_MIN, _PAUSE_MAX = 0.01, 0.5


async def follow_check(
    ask: Callable[[CheckReplicaRequest], Awaitable[CheckReplicaResponse]],
    topic: str,
    partition: int,
    broker: int,
    progress: Callable[[float], None] | None,
) -> ReplicaCheck:
    """Begin a check and return its result; see ``Admin.check_replica``."""
    begin, pause = True, _PAUSE_MIN
    while True:
        try:
            response = await ask(CheckReplicaRequest(topic=topic, partition=partition, begin=begin))
        except UnsupportedVersionError:
            raise UnsupportedFeatureError(
                f"broker {broker} cannot check its replicas: only Pegel's brokers can"
            ) from None
        if response.error_code:
            what = f"the check of {topic}-{partition} on broker {broker}"
            raise broker_error(response.error_code, what, needs="alter")
        if response.finding:
            return ReplicaCheck(topic, partition, broker, "damaged", response.finding)
        if response.verdict == Verdict.INTACT:
            return ReplicaCheck(topic, partition, broker, "intact")
        if progress is not None:
            progress(min(1.0, response.checked_bytes / max(1, response.size_bytes)))
        await asyncio.sleep(pause)
        begin, pause = response.verdict == Verdict.UNKNOWN, min(2 * pause, _PAUSE_MAX)
