"""What an assignor gets and returns. Assignors are pure functions of the members and their topics.

The current target is passed in, so that an assignor can leave partitions where they are.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from types import MappingProxyType
from typing import NamedTuple
from uuid import UUID

# This maps topic ids to partition numbers. Topics without partitions are left out.
Partitions = Mapping[UUID, frozenset[int]]
NO_PARTITIONS: Partitions = {}
# Assignors use this form of ``Partitions``, in which topics are numbered in the order of their ids.
# Numbers are faster: looking up a UUID takes five times as long, and thousands of members may have
# a million subscriptions.
Numbered = Mapping[int, frozenset[int]]


class Subscriber(NamedTuple):
    """A member as its group's assignor sees it.

    Attributes:
        topics: the existing topics that the member subscribes to.
        assigned: the member's partitions in the current target assignment.
        rack: the member's rack, if the member has reported one.
    """

    member_id: str
    instance_id: str | None
    topics: frozenset[int]
    assigned: Numbered = MappingProxyType({})
    rack: str | None = None


# An assignor takes the members and the partition count of each subscribed topic, and returns the
# new target assignment.
Assignor = Callable[[Sequence[Subscriber], Mapping[int, int]], dict[str, Numbered]]


def in_order(members: Sequence[Subscriber]) -> list[Subscriber]:
    """Sort the members as Kafka does.

    Static members come first, sorted by instance id. The other members follow, sorted by member id.

    A static member gets a new member id when it restarts, but must keep its place in the order.
    """
    return sorted(members, key=lambda m: (m.instance_id is None, m.instance_id or "", m.member_id))
