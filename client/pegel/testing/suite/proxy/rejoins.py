"""Keeps kafka-python from losing its assignment. Pure.

kafka-python 3.0 rejoins its group when the partitions of a topic have changed. That includes the
time just after it has started, as it often joins before it knows any partitions. If ``poll()``
times out between the responses to JoinGroup and SyncGroup of such a rejoin, the client ignores its
new assignment, and reads nothing from then on; this happens with Apache Kafka as well. It does not
happen when the coordinator has asked for the rejoin. So the first SyncGroup after a rejoin that
nobody asked for gets the response REBALANCE_IN_PROGRESS, which coordinators send when another
member joins at that moment.
"""

from __future__ import annotations

from pegel.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from pegel.protocol.messages.join_group import JoinGroupRequest
from pegel.protocol.messages.sync_group import SyncGroupRequest, SyncGroupResponse
from pegel.protocol.schema import Message

SOFTWARE = "kafka-python"  # the client_software_name of its ApiVersions requests


class Rejoins:
    """Members of this client, by their ids."""

    def __init__(self) -> None:
        self._stable: set[str] = set()  # have an assignment, and know of no rebalance
        self._rejoining: set[str] = set()  # though no broker has asked for it

    def refuses(self, request: Message) -> bool:
        """Whether to answer this request of the client with REBALANCE_IN_PROGRESS."""
        if isinstance(request, JoinGroupRequest) and request.member_id in self._stable:
            self._stable.remove(request.member_id)
            self._rejoining.add(request.member_id)
        elif isinstance(request, SyncGroupRequest) and request.member_id in self._rejoining:
            self._rejoining.remove(request.member_id)
            return True
        return False

    def on_answer(self, request: Message, answer: Message | None) -> None:
        """The client gets this response."""
        match request, answer:
            case SyncGroupRequest(), SyncGroupResponse(error_code=0):
                self._stable.add(request.member_id)
            case HeartbeatRequest(), HeartbeatResponse(error_code=code) if code:
                self._stable.discard(request.member_id)
