"""Which topics and groups the clients use, as their own requests say. Pure.

All names are those of the test.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any
from uuid import UUID

from pegel.consumer.members.group_protocol import GroupProtocolError, decode_subscription
from pegel.protocol.api_keys import ApiKey
from pegel.testing.suite.messages.events import Place

_NEW_HEARTBEATS = (ApiKey.CONSUMER_GROUP_HEARTBEAT, ApiKey.SHARE_GROUP_HEARTBEAT)

# A client id, and the number of the set of stable ports that its clients were sent to, if any.
Identity = tuple[str, int | None]


@dataclass(eq=False, slots=True)
class Peer:
    """The client at one connection."""

    is_lasting: bool  # The client uses the stable address, and has not hung up.
    is_connected: bool = True
    is_kept: bool = False  # The connection is older than the current fixture.
    client_id: str = ""
    port_set: int | None = None
    topics: set[str] = field(default_factory=set)
    groups: set[str] = field(default_factory=set)
    fetched: set[Place] = field(default_factory=set)
    looked_up: set[tuple[str, Place]] = field(default_factory=set)  # offsets of groups
    is_librdkafka: bool = False
    # Existing and missing topics that librdkafka has asked for together, as for a subscription.
    subscriptions: set[tuple[frozenset[str], frozenset[str]]] = field(default_factory=set)

    @property
    def identity(self) -> Identity:
        return self.client_id, self.port_set


@dataclass(eq=False, slots=True)
class Member:
    """A member of a group, from its first attempt to join, whatever ids it gets later."""

    group: str
    peer: Peer
    joins_with: ApiKey
    member_id: str = ""
    topics: frozenset[str] = frozenset()
    pattern: str = ""
    is_kept: bool = False  # The member is older than the current fixture.
    is_expelled: bool = False  # The fixture has removed it, and it has not tried to join since.
    has_left: bool = False


def is_join(request: Any) -> bool:
    if request.api_key in _NEW_HEARTBEATS:
        return bool(request.member_epoch == 0)
    return bool(request.api_key == ApiKey.JOIN_GROUP)


class Clients:
    """The clients of one fixture, including those that it has taken over from earlier ones."""

    def __init__(self) -> None:
        self.peers: set[Peer] = set()
        self.members: list[Member] = []
        self.topic_names: dict[UUID, str] = {}
        self.written: set[str] = set()  # topics, in this fixture
        self.have_met_faults = False

    @property
    def lasting_members(self) -> list[Member]:
        return [one for one in self.members if one.peer.is_lasting and not one.has_left]

    def carry_over(self) -> None:
        """Forget the clients that end with their fixture; the others are kept from now on."""
        self.peers = {peer for peer in self.peers if peer.is_lasting}
        self.members = self.lasting_members
        self.written, self.have_met_faults = set(), False
        for peer in self.peers:
            peer.is_kept = True
        for member in self.members:
            member.is_kept = True

    def kept_readers(self) -> set[tuple[Identity, str]]:
        """Return the kept consumers, with each topic that they read."""
        fetched = {(p.identity, topic) for p in self.peers if p.is_kept for topic, _ in p.fetched}
        kept = [member for member in self.members if member.is_kept]
        return fetched | {(one.peer.identity, topic) for one in kept for topic in one.topics}

    def expected_back(self) -> set[Identity]:
        """Return the consumers that have a reason to use the bootstrap address again."""
        peers = [peer for peer in self.peers if peer.is_lasting or peer.is_kept]
        reads = {(peer.identity, place) for peer in peers for place in peer.fetched}
        if not self.have_met_faults:
            reads -= {(p.identity, place) for p in peers if p.is_connected for place in p.fetched}
        cut_off = {one.peer.identity for one in self.lasting_members if not one.peer.is_connected}
        return cut_off | {identity for identity, _ in reads}

    def consumer_of(self, group: str) -> Peer | None:
        """Return the group's latest member, or else a client that reads from its offsets."""
        members = [one.peer for one in self.members if one.group == group and not one.has_left]
        reading = {peer.identity for peer in self.peers if peer.fetched and peer.is_connected}
        others = (p for p in self.peers if p.identity in reading and group in dict(p.looked_up))
        return members[-1] if members else next(others, None)

    def used_by_kept(self) -> set[str]:
        """Return the topics that any kept client may have in its cache."""
        read = {topic for _, topic in self.kept_readers()}
        return read.union(*(peer.topics for peer in self.peers if peer.is_kept))

    def read_for(self, group: str) -> set[Place]:
        """Return the partitions that a client fetches after asking for the group's offset."""
        fetched = {(peer.identity, place) for peer in self.peers for place in peer.fetched}
        return {
            place
            for peer in self.peers
            for name, place in peer.looked_up
            if name == group and (peer.identity, place) in fetched
        }

    def awaited_by(self, group: str) -> set[str]:
        """Return the topics that members subscribe to, but have left out of their JoinGroup.

        librdkafka leaves out a topic until it has seen that the topic exists. Only its Metadata
        requests show that, and they do not name the group. So this is a guess, which ends when any
        client reads the topic.
        """
        awaited = {
            topic
            for member in self.members
            if member.group == group and member.joins_with == ApiKey.JOIN_GROUP
            for peer in self.peers
            if peer.identity == member.peer.identity and not member.has_left
            for existing, missing in peer.subscriptions
            if member.topics and existing <= member.topics <= existing | missing
            for topic in missing
        }
        fetched = {topic for peer in self.peers for topic, _ in peer.fetched}
        return awaited.difference(fetched, *(member.topics for member in self.members))

    def on_metadata(self, peer: Peer, request: Any, response: Any) -> None:
        """Take note of what may be a subscription; librdkafka's producers ask to create topics."""
        if peer.is_librdkafka and request.topics and not request.allow_auto_topic_creation:
            missing = frozenset(one.name for one in response.topics if one.name and one.error_code)
            existing = frozenset(one.name for one in response.topics if one.name) - missing
            if missing and len(response.topics) > 1:
                peer.subscriptions.add((existing, missing))

    def on_closed(self, peer: Peer, *, by_client: bool) -> None:
        """A client that was cut off is expected back, until it closes a later connection itself."""
        peer.is_connected = False
        if by_client and peer.is_lasting:
            same = [one for one in self.peers if one.is_lasting and one.identity == peer.identity]
            for one in [peer] if any(one.is_connected for one in same) else same:
                one.is_lasting = False
            for one in same:
                if one.is_lasting and not one.is_connected:
                    one.fetched -= peer.fetched
                    one.groups -= peer.groups
        elif not (peer.topics or peer.groups or peer.fetched):
            self.peers.discard(peer)

    def on_request(self, peer: Peer, request: Any) -> Member | None:
        """Take note of a request, and return the member that has sent it, if any."""
        match request.api_key:
            case ApiKey.METADATA:
                peer.topics.update(map(self.name_of, request.topics or ()))
            case ApiKey.PRODUCE:
                peer.topics.update(map(self.name_of, request.topic_data))
                self.written.update(map(self.name_of, request.topic_data))
            case ApiKey.FETCH:
                for topic in request.topics:
                    name = topic.topic or self.topic_names.get(topic.topic_id, "")
                    peer.fetched.update((name, part.partition) for part in topic.partitions)
            case ApiKey.OFFSET_FETCH:
                peer.looked_up.update(
                    (asked.group_id, (topic.name, partition))
                    for asked in request.groups or [request]
                    for topic in asked.topics or ()
                    for partition in topic.partition_indexes
                )
            case ApiKey.LEAVE_GROUP:
                gone = {one.member_id for one in request.members or [request]}
                for member in self.members:
                    member.has_left |= member.member_id in gone
            case _ if getattr(request, "group_id", "") and hasattr(request, "member_id"):
                peer.groups.add(request.group_id)
                return self._on_group_request(peer, request)
        return None

    def on_response(self, member: Member | None, response: Any) -> None:
        if response.api_key in (ApiKey.METADATA, ApiKey.CREATE_TOPICS):
            self.topic_names |= {
                one.topic_id: one.name for one in response.topics if one.name and one.topic_id.int
            }
        elif member is not None and response.api_key == member.joins_with:
            member.member_id = response.member_id or member.member_id

    def name_of(self, topic: Any) -> str:
        return str(topic.name or self.topic_names.get(topic.topic_id, ""))

    def _on_group_request(self, peer: Peer, request: Any) -> Member | None:
        member = self._sender(peer, request)
        if member is None or request.api_key not in (member.joins_with, ApiKey.HEARTBEAT):
            return member
        member.peer = peer
        if is_join(request):
            member.member_id = request.member_id or ""
            member.is_expelled = member.has_left = False
        if request.api_key == ApiKey.JOIN_GROUP and request.protocols:
            with suppress(GroupProtocolError):  # not a group of consumers
                member.topics = frozenset(decode_subscription(request.protocols[0].metadata).topics)
        elif request.api_key in _NEW_HEARTBEATS and request.member_epoch < 0:
            member.has_left = True
        elif request.api_key in _NEW_HEARTBEATS:
            if request.subscribed_topic_names is not None:
                member.topics = frozenset(request.subscribed_topic_names)
            if getattr(request, "subscribed_topic_regex", None) is not None:
                member.pattern = request.subscribed_topic_regex
        return member

    def _sender(self, peer: Peer, request: Any) -> Member | None:
        """Find a member by its id, or by its connection if it has lost its id; add a new one."""
        members = [one for one in self.members if one.group == request.group_id]
        for one in members:
            if request.member_id and one.member_id == request.member_id:
                return one
        if not is_join(request):
            return None
        for one in members:
            if one.peer is peer and not one.has_left and (one.is_expelled or not request.member_id):
                return one
        self.members.append(Member(request.group_id, peer, request.api_key))
        return self.members[-1]
