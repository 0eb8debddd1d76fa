"""Decides which batches may be sent now, to which broker, and in which request.

This module is pure: it reads the queues and the metadata, and changes neither. ``Sender`` carries
out its plans. Each queue decides when its own first batch is due (``PartitionQueue.due``).
"""

from __future__ import annotations

from math import inf
from typing import Final

from pegel.cluster.metadata_cache import ClusterView
from pegel.cluster.network.pool import Endpoint
from pegel.cluster.request_splitting import AT_ONCE
from pegel.producer.accumulator import PartitionQueue

# How many records may be encoded in one iteration of the event loop, unless one batch has more.
ENCODING_BUDGET: Final = 15_000
# Compressing this many bytes takes about as long as encoding one record.
_BYTES_LIKE_A_RECORD: Final = 32


class SendLimits:
    """The producer's options that decide when batches are sent, and how many go together.

    Attributes:
        linger: seconds for which a batch that is not full waits for more records.
        max_in_flight: the most unanswered requests to one broker.
        request_bytes: the largest size of a request, unless one batch is larger.
    """

    __slots__ = ("compresses", "linger", "max_in_flight", "request_bytes")

    def __init__(
        self, *, linger: float, max_in_flight: int, request_bytes: int, compresses: bool
    ) -> None:
        self.linger = linger
        self.max_in_flight = max_in_flight
        self.request_bytes = request_bytes
        self.compresses = compresses

    def without_linger(self) -> SendLimits:
        """Return the limits that apply during a flush."""
        return SendLimits(
            linger=0.0,
            max_in_flight=self.max_in_flight,
            request_bytes=self.request_bytes,
            compresses=self.compresses,
        )


class Plan:
    """What to do with the queues now.

    Attributes:
        by_leader: the queues whose first batch is due, by the leader of their partition.
        leaderless: the queues whose first batch is due, but whose leader is not known.
        next_due: when the first of the other queues is due; ``inf`` if they wait for responses.
    """

    __slots__ = ("by_leader", "leaderless", "next_due")

    def __init__(self) -> None:
        self.by_leader: dict[Endpoint, list[PartitionQueue]] = {}
        self.leaderless: list[PartitionQueue] = []
        self.next_due = inf


def plan_sending(
    queues: list[PartitionQueue], view: ClusterView, limits: SendLimits, now: float
) -> Plan:
    """Sort the queues by what they need now; the plan keeps their order."""
    plan = Plan()
    for queue in queues:
        due = queue.due(now, limits.linger, limits.max_in_flight)
        if due > now:
            plan.next_due = min(plan.next_due, due)
            continue
        leader = view.leader(queue.topic, queue.partition)
        if leader is None:
            plan.leaderless.append(queue)
        else:
            plan.by_leader.setdefault(leader, []).append(queue)
    return plan


def plan_request(
    queues: list[PartitionQueue], limits: SendLimits, now: float, budget: int
) -> tuple[list[PartitionQueue], int]:
    """Choose the queues whose first batches form the next request to their leader.

    Requests are planned one at a time, because each may fill the connection's buffer, or fail.

    Args:
        budget: what is left of ``ENCODING_BUDGET`` in this iteration of the event loop.

    Returns:
        The chosen queues, which may be none, and the budget that is left after their batches.
    """
    chosen: list[PartitionQueue] = []
    size = 0
    for queue in queues:
        if len(chosen) == AT_ONCE or budget <= 0:
            break
        if queue.due(now, limits.linger, limits.max_in_flight) > now:
            continue
        batch = queue.pending[0]
        if size and size + batch.size > limits.request_bytes:
            continue
        chosen.append(queue)
        size += batch.size
        budget -= len(batch) + (batch.size // _BYTES_LIKE_A_RECORD if limits.compresses else 0)
    return chosen, budget
