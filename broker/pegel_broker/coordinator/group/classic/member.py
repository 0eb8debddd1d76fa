"""A member of a classic group, and its protocol metadata."""

from __future__ import annotations

import struct
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from pegel_broker.coordinator.group.records import MemberMetadata
from pegel_broker.coordinator.runtime.effects import Handle

CONSUMER_PROTOCOL_TYPE = "consumer"
_TOPICS = struct.Struct(">hi")


class PendingRequest(NamedTuple):
    """A request that is waiting for its response."""

    handle: Handle
    version: int


@dataclass(slots=True)
class Member:
    """A member of a classic group.

    At most one of the member's requests is waiting for a response: either a JoinGroup request
    (``joining``) or a SyncGroup request (``syncing``).
    """

    member_id: str
    instance_id: str | None
    client_id: str
    client_host: str
    session_timeout_ms: int
    rebalance_timeout_ms: int
    # The member's protocols in order of preference. Each entry is a pair of a protocol's name and
    # the member's metadata for that protocol.
    protocols: tuple[tuple[str, bytes], ...]
    assignment: bytes = b""
    joining: PendingRequest | None = None
    syncing: PendingRequest | None = None
    # Whether the member has joined for the first time, and is not part of a generation yet.
    is_new: bool = False

    @property
    def is_waiting(self) -> bool:
        """Whether the member is waiting for a response, for example during a rebalance."""
        return self.joining is not None or self.syncing is not None

    def metadata(self, protocol: str | None) -> bytes:
        """Return the member's metadata for ``protocol``, or empty bytes if it has none."""
        return next((data for name, data in self.protocols if name == protocol), b"")

    @property
    def size(self) -> int:
        return sum(len(data) for _, data in self.protocols)

    def vote(self, candidates: set[str]) -> str:
        """Return this member's first choice among the protocols that all members support."""
        return next(name for name, _ in self.protocols if name in candidates)

    def record(self, protocol: str | None, assignment: bytes) -> MemberMetadata:
        return MemberMetadata(
            member_id=self.member_id,
            group_instance_id=self.instance_id,
            client_id=self.client_id,
            client_host=self.client_host,
            rebalance_timeout=self.rebalance_timeout_ms,
            session_timeout=self.session_timeout_ms,
            subscription=self.metadata(protocol),
            assignment=assignment,
        )

    @classmethod
    def from_record(cls, record: MemberMetadata, protocol: str | None) -> Member:
        return cls(
            member_id=record.member_id,
            instance_id=record.group_instance_id,
            client_id=record.client_id,
            client_host=record.client_host,
            session_timeout_ms=record.session_timeout,
            # Version 0 of the record has no rebalance timeout.
            rebalance_timeout_ms=record.rebalance_timeout or record.session_timeout,
            protocols=((protocol or "", bytes(record.subscription)),),
            assignment=bytes(record.assignment),
        )


def subscribed_topics(subscriptions: Sequence[bytes]) -> set[str] | None:
    """Return the topics in the consumers' subscriptions; None if a subscription is invalid."""
    topics: set[str] = set()
    for data in subscriptions:
        try:
            _, count = _TOPICS.unpack_from(data)
            position = 6
            if not 0 <= count <= len(data):
                return None
            for _ in range(count):
                end = position + 2 + int.from_bytes(data[position : position + 2], "big")
                if end > len(data):
                    return None
                topics.add(data[position + 2 : end].decode())
                position = end
        except (struct.error, UnicodeDecodeError):
            return None
    return topics
