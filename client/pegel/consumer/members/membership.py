"""One member of a classic consumer group, as a pure state machine.

The shell (``group``) calls ``next_step``, carries it out and reports the result; heartbeats and
commits report what the coordinator said about this member. The rules are those of Kafka's own
client (KIP-134, 345, 394, 429, 814):

* with an eager assignor, a member revokes all of its partitions before it joins;
* with a cooperative one, it keeps reading, revokes only what the new assignment takes away, and
  then rejoins, so that those partitions can be assigned to others;
* a member that lost its identity (the coordinator believed it dead) has *lost* its partitions:
  others may be reading them already, so it must not commit their offsets any more.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from enum import Enum

from pegel.consumer.members.assignors import ASSIGNORS, Assignor
from pegel.consumer.members.group_protocol import (
    NO_GENERATION,
    PROTOCOL_TYPE,
    GroupProtocolError,
    MemberSubscription,
    decode_assignment,
    decode_subscription,
    encode_assignment,
    encode_subscription,
)
from pegel.consumer.members.member_steps import (
    CommonStep,
    Fail,
    MemberStats,
    Revoke,
    Take,
    Wait,
    not_for_consumers,
    without,
)
from pegel.errors import GroupError, PegelError, broker_error, to_error_code
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.join_group import (
    JoinGroupRequest,
    JoinGroupRequestProtocol,
    JoinGroupResponse,
)
from pegel.protocol.messages.sync_group import (
    SyncGroupRequest,
    SyncGroupRequestAssignment,
    SyncGroupResponse,
)
from pegel.types import TopicPartition


class Phase(Enum):
    """The member's state; the value says what has to happen next."""

    REJOIN = "give back what may not be kept, then join"
    LOST = "tell that everything owned is lost, then join"
    JOIN = "send JoinGroup"
    BALANCE = "share out the partitions: it leads this generation"
    SYNC = "send SyncGroup"
    REVOKE = "give back what the new assignment takes away"
    TAKE = "take over what the new assignment brings"
    STABLE = "nothing: read, and send heartbeats"
    FAILED = "nothing more: the group refuses this member for good"


_LEGAL = {
    Phase.REJOIN: {Phase.JOIN, Phase.LOST, Phase.FAILED},
    Phase.LOST: {Phase.JOIN, Phase.FAILED},
    Phase.JOIN: {Phase.JOIN, Phase.BALANCE, Phase.SYNC, Phase.LOST, Phase.FAILED},
    Phase.BALANCE: {Phase.SYNC, Phase.LOST, Phase.FAILED},
    Phase.SYNC: {Phase.REVOKE, Phase.TAKE, Phase.REJOIN, Phase.LOST, Phase.FAILED},
    Phase.REVOKE: {Phase.TAKE, Phase.LOST, Phase.FAILED},
    Phase.TAKE: {Phase.STABLE, Phase.REJOIN, Phase.LOST, Phase.FAILED},
    Phase.STABLE: {Phase.REJOIN, Phase.LOST, Phase.FAILED},
    Phase.FAILED: set(),
}
# Phases in which the member is part of a generation.
_IN_GENERATION = {Phase.BALANCE, Phase.SYNC, Phase.REVOKE, Phase.TAKE, Phase.STABLE}


@dataclass(frozen=True, slots=True)
class Join:
    """Send this JoinGroup request."""

    request: JoinGroupRequest


@dataclass(frozen=True, slots=True)
class Balance:
    """Report the number of partitions of each of these topics (0: it does not exist)."""

    topics: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Sync:
    """Send this SyncGroup request."""

    request: SyncGroupRequest


Step = CommonStep | Join | Balance | Sync


@dataclass(frozen=True, slots=True, kw_only=True)
class GroupOptions:
    """What a member tells the group; times in milliseconds, as in the protocol."""

    group: str
    topics: tuple[str, ...]
    assignors: tuple[str, ...]
    session_timeout_ms: int
    rebalance_timeout_ms: int
    instance_id: str | None = None
    rack: str | None = None


class Membership:
    """The state of one member.

    Attributes:
        phase: changed only by ``_go``.
        member_id: assigned by the coordinator; "" before that.
        generation: that it belongs to; ``NO_GENERATION`` if none.
        owned: the partitions that this member may read.
        is_leader: whether it assigned the partitions of this generation.
    """

    _MAX_REASONS = 20

    def __init__(self, options: GroupOptions) -> None:
        unknown = [name for name in options.assignors if name not in ASSIGNORS]
        if unknown or not options.assignors:
            raise ValueError(
                f"assignors must be among {', '.join(ASSIGNORS)}, not {unknown or 'none'}"
            )
        self.options = options
        self._assignors: list[Assignor] = [ASSIGNORS[name] for name in options.assignors]
        # All members must agree on when to revoke, so a single eager assignor makes all of them
        # eager.
        self.cooperative = all(a.cooperative for a in self._assignors)
        self.phase = Phase.REJOIN
        self.member_id = ""
        self.generation = NO_GENERATION
        self.protocol: str | None = None
        self.owned: tuple[TopicPartition, ...] = ()
        self.is_leader = False
        self.counts = MemberStats()
        self._owned_generation = NO_GENERATION
        # The last assignment: an eager sticky assignor needs it although everything was revoked.
        self._last: tuple[TopicPartition, ...] = ()
        self._target: tuple[TopicPartition, ...] = ()
        self._members: dict[str, MemberSubscription] = {}
        self._shares: dict[str, list[TopicPartition]] = {}
        self._joined_for = options.topics  # the topics of the last JoinGroup
        self._again = ""
        self._reason = "the member is new"
        self._error: PegelError | None = None

    # -- steps

    def next_step(self) -> Step:
        """What the shell must do now; it reports the result through an ``on_…`` method."""
        match self.phase:
            case Phase.REJOIN:
                return Revoke(self._may_not_keep(), lost=False)
            case Phase.LOST:
                return Revoke(self.owned, lost=True)
            case Phase.JOIN:
                return Join(self._join_request())
            case Phase.BALANCE:
                topics = {t for member in self._members.values() for t in member.topics}
                return Balance(tuple(sorted(topics)))
            case Phase.SYNC:
                return Sync(self._sync_request())
            case Phase.REVOKE:
                return Revoke(without(self.owned, self._target), lost=False)
            case Phase.TAKE:
                return Take(without(self._target, self.owned), self._target)
            case Phase.STABLE:
                return Wait()
            case Phase.FAILED:
                assert self._error is not None
                return Fail(self._error)

    @property
    def failure(self) -> PegelError | None:
        """Why the group permanently rejects this member."""
        return self._error if self.phase is Phase.FAILED else None

    @property
    def gives_back(self) -> bool:
        """Whether the next step revokes partitions that are being read."""
        match self.phase:
            case Phase.REJOIN:
                return bool(self._may_not_keep())
            case Phase.LOST:
                return bool(self.owned)
            case _:
                return self.phase is Phase.REVOKE

    @property
    def beats(self) -> bool:
        """Whether to send heartbeats; while a JoinGroup is waiting, it keeps the member alive."""
        return self.generation != NO_GENERATION and (
            self.phase in _IN_GENERATION or self.phase is Phase.REJOIN
        )

    # -- results

    def on_revoked(self, step: Revoke) -> None:
        """The step's partitions are no longer being read."""
        self.owned = without(self.owned, step.partitions)
        if self.phase is Phase.LOST:
            if step.lost:  # otherwise they were lost during a revocation
                self.counts.lost += 1
                self._owned_generation = NO_GENERATION
                self._go(Phase.JOIN)
        elif self.phase is Phase.REJOIN:
            self._go(Phase.JOIN)
        elif self.phase is Phase.REVOKE:
            # Revoked partitions are assigned to others only in another rebalance.
            self._again = "partitions were given back"
            self._go(Phase.TAKE)

    def on_join(self, response: JoinGroupResponse, *, is_share_group: bool = False) -> None:
        """The response to JoinGroup. The shell handles errors in finding the coordinator."""
        if self.phase is not Phase.JOIN:
            return
        code = to_error_code(response.error_code)
        if code is ErrorCode.MEMBER_ID_REQUIRED:
            self.member_id = response.member_id
            return
        self.counts.joins += 1
        self.counts.reasons = [*self.counts.reasons[-self._MAX_REASONS + 1 :], self._reason]
        if code is ErrorCode.REBALANCE_IN_PROGRESS:
            return
        if is_share_group:
            self._fail(not_for_consumers(self.options.group, code))
            return
        if code is not ErrorCode.NONE:
            self._on_refused(code)
            return
        self.member_id, self.generation = response.member_id, response.generation_id
        self.protocol = response.protocol_name
        self.is_leader = response.leader == response.member_id
        self.counts.generations += 1
        self._members, self._shares, self._again = {}, {}, ""
        if self._joined_for != self.options.topics:
            self._again = "its topics have changed"
        if not self.is_leader or response.skip_assignment:
            self._go(Phase.SYNC)
            return
        try:
            self._members = {
                m.member_id: decode_subscription(bytes(m.metadata), m.group_instance_id)
                for m in response.members
            }
        except GroupProtocolError as error:
            self._fail(
                GroupError(
                    f"group {self.options.group!r}: a member's subscription is malformed: {error}",
                    ErrorCode.INCONSISTENT_GROUP_PROTOCOL,
                )
            )
            return
        self._go(Phase.BALANCE)

    def on_counts(self, counts: Mapping[str, int]) -> None:
        """The number of partitions of each topic, as requested by ``Balance``."""
        if self.phase is not Phase.BALANCE:
            return
        assignor = ASSIGNORS.get(self.protocol or "")
        if assignor is None:
            self._fail(
                GroupError(
                    f"group {self.options.group!r} uses the assignor {self.protocol!r}, which this "
                    "client does not support"
                )
            )
            return
        known = {topic: count for topic, count in counts.items() if count > 0}
        self._shares = assignor.assign(known, self._members)
        self._go(Phase.SYNC)

    def on_sync(self, response: SyncGroupResponse) -> None:
        """The response to SyncGroup: the new assignment."""
        if self.phase is not Phase.SYNC:
            return
        code = to_error_code(response.error_code)
        if code is ErrorCode.REBALANCE_IN_PROGRESS:
            self._rejoin("the group was rebalanced again")
            return
        if code is not ErrorCode.NONE:
            self._on_refused(code)
            return
        try:
            self._target = tuple(sorted(decode_assignment(bytes(response.assignment))))
        except GroupProtocolError as error:
            self._fail(
                GroupError(
                    f"group {self.options.group!r}: the assignment is malformed: {error}",
                    ErrorCode.INCONSISTENT_GROUP_PROTOCOL,
                )
            )
            return
        self._go(Phase.REVOKE if without(self.owned, self._target) else Phase.TAKE)

    def on_taken(self, step: Take) -> None:
        """The step's partitions are being read from now on."""
        self.owned = self._last = step.everything
        if self.phase is not Phase.TAKE:
            return  # lost in the meantime, including those just added
        self._owned_generation = self.generation
        if self._again:
            self._rejoin(self._again)
        else:
            self._go(Phase.STABLE)

    def on_member_error(self, generation: int, code: ErrorCode) -> None:
        """A heartbeat or commit of ``generation`` was rejected."""
        if generation != self.generation or not self.beats:
            return
        if code is ErrorCode.REBALANCE_IN_PROGRESS:
            self.request_rejoin("the group rebalances")
        else:
            self._on_refused(code)

    def on_left(self, reason: str) -> None:
        """This member left the group because its reader did not return in time."""
        if self.phase is not Phase.FAILED:
            self._reset(forget_id=True)
            self._reason = reason
            self._go_lost()

    def subscribe(self, topics: tuple[str, ...]) -> None:
        """Read these topics from now on; rejoins if they have changed."""
        if topics != self.options.topics:
            self.options = replace(self.options, topics=topics)
            self.request_rejoin("its topics have changed")

    def request_rejoin(self, reason: str) -> None:
        """Rejoin as soon as possible; reading continues until then."""
        if self.phase is Phase.STABLE:
            self._rejoin(reason)
        elif self.phase in _IN_GENERATION:
            self._again = reason

    # -- internal

    def _go(self, phase: Phase) -> None:
        assert phase in _LEGAL[self.phase], f"{self.phase} -> {phase}"
        self.phase = phase

    def _go_lost(self) -> None:
        if self.phase is not Phase.LOST:
            self._go(Phase.LOST)

    def _rejoin(self, reason: str) -> None:
        self._reason, self._again = reason, ""
        self._go(Phase.REJOIN)

    def _fail(self, error: PegelError) -> None:
        self._error = error
        self._go(Phase.FAILED)

    def _reset(self, *, forget_id: bool) -> None:
        if forget_id:
            self.member_id = ""
        self.generation = NO_GENERATION
        self._again = ""

    def _on_refused(self, code: ErrorCode) -> None:
        group = self.options.group
        if code in {ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.ILLEGAL_GENERATION}:
            self._reset(forget_id=code is ErrorCode.UNKNOWN_MEMBER_ID)
            self._reason = f"the coordinator answered {code.name}"
            self._go_lost()
        elif code is ErrorCode.FENCED_INSTANCE_ID:
            self._fail(
                GroupError(
                    f"group {group!r}: another consumer with instance_id "
                    f"{self.options.instance_id!r} took the place of this one; give each its own",
                    code,
                )
            )
        elif code is ErrorCode.INCONSISTENT_GROUP_PROTOCOL:
            self._fail(
                GroupError(
                    f"group {group!r}: its members share none of the assignors "
                    f"{', '.join(self.options.assignors)}; give assignors=(…) one that they use, "
                    "or choose another group",
                    code,
                )
            )
        else:
            self._fail(broker_error(code, f"group {group!r}", needs="read", name=group or ""))

    def _may_not_keep(self) -> tuple[TopicPartition, ...]:
        if not self.cooperative:
            return self.owned
        return tuple(tp for tp in self.owned if tp.topic not in self.options.topics)

    def _join_request(self) -> JoinGroupRequest:
        options = self.options
        self._joined_for = options.topics
        protocols: list[JoinGroupRequestProtocol] = []
        for assignor in self._assignors:
            subscription = MemberSubscription(
                options.topics,
                self.owned,
                self._owned_generation,
                assignor.user_data(self._last, self._owned_generation),
                options.rack,
            )
            protocols.append(
                JoinGroupRequestProtocol(
                    name=assignor.name, metadata=encode_subscription(subscription)
                )
            )
        return JoinGroupRequest(
            group_id=options.group,
            session_timeout_ms=options.session_timeout_ms,
            rebalance_timeout_ms=options.rebalance_timeout_ms,
            member_id=self.member_id,
            group_instance_id=options.instance_id,
            protocol_type=PROTOCOL_TYPE,
            protocols=protocols,
            reason=self._reason,
        )

    def _sync_request(self) -> SyncGroupRequest:
        return SyncGroupRequest(
            group_id=self.options.group,
            generation_id=self.generation,
            member_id=self.member_id,
            group_instance_id=self.options.instance_id,
            protocol_type=PROTOCOL_TYPE,
            protocol_name=self.protocol,
            assignments=[
                SyncGroupRequestAssignment(member_id=m, assignment=encode_assignment(share))
                for m, share in self._shares.items()
            ],
        )
