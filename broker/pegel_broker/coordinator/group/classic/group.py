"""One group with the classic protocol, as a pure state machine: members, generations, rebalances.

It implements KIP-134 (initial delay), KIP-345 (static members), KIP-394 (member ids before joining)
and KIP-814 (a static leader that returns). Cooperative rebalancing (KIP-429) is up to the clients.

A generation's assignment takes effect only once its record is committed: the leader's assignment
becomes a ``GroupAssignment`` write, and members get their parts in ``on_assignment_committed``. The
waiting requests and their deadlines are kept only in memory.
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.join_group import JoinGroupResponse, JoinGroupResponseMember
from pegel.protocol.messages.sync_group import SyncGroupResponse
from pegel_broker.coordinator.group.classic.member import Member, PendingRequest
from pegel_broker.coordinator.group.classic.roster import Roster
from pegel_broker.coordinator.group.classic.states import (
    LEGAL_TRANSITIONS,
    GroupAssignment,
    State,
    join_refused,
)
from pegel_broker.coordinator.group.counters import GroupCounters
from pegel_broker.coordinator.group.offsets import OffsetTable
from pegel_broker.coordinator.group.options import GroupOptions
from pegel_broker.coordinator.group.records import GroupMetadataValue, group_record
from pegel_broker.coordinator.group.timer_keys import TimerKey, TimerKind
from pegel_broker.coordinator.runtime.effects import Effects, Moment
from pegel_broker.coordinator.runtime.timers import Timers


class ClassicGroup:
    """A group whose members compute the assignment themselves.

    The module ``states`` lists the legal state transitions. Only the methods ``_become`` and
    ``restore`` change the state.
    """

    def __init__(
        self,
        group_id: str,
        options: GroupOptions,
        initial_rebalance_delay: Callable[[], float],
        timers: Timers[TimerKey],
        random: Random,
        counters: GroupCounters,
    ) -> None:
        self.group_id = group_id
        self.options = options
        self._initial_rebalance_delay = initial_rebalance_delay
        self.timers = timers
        self.random = random
        self.counters = counters
        self.state = State.EMPTY
        self.state_since_ms = -1
        self.generation = 0
        self.protocol_name: str | None = None
        self.leader_id: str | None = None
        self.roster = Roster()
        # The member ids that were given to clients (KIP-394) but have not been used to join yet.
        self.pending: dict[str, None] = {}
        # Members of this generation that have not requested their assignment yet.
        self.pending_sync: set[str] = set()
        self.offsets = OffsetTable()
        # The group's latest committed record. This is None if the group has no such record, or if
        # the record is a tombstone.
        self.persisted: GroupMetadataValue | None = None
        self._joining = 0
        # Whether the group was empty when the rebalance began. If so, the rebalance waits for more
        # members.
        self._initial = False
        # ``_initial_delay`` is the initial rebalance delay, as configured when the rebalance began.
        # ``_initial_left`` is how much longer the group may wait if new members keep arriving. Both
        # are in seconds.
        self._initial_delay = 0.0
        self._initial_left = 0.0
        self._rebalance_began = 0.0
        self._newcomer = False
        # The generation whose assignment is being written.
        self._assigning: int | None = None
        # The number of this group's uncommitted writes. The group must not be forgotten until these
        # writes are committed.
        self._writing = 0

    # -- queries

    @property
    def is_vacant(self) -> bool:
        """Whether the group has neither members nor data, so that it can be forgotten."""
        return (
            not self.members
            and not self.pending
            and not len(self.offsets)
            and not self.offsets.has_open
            and self.persisted is None
            and not self._writing
            and self.state in {State.EMPTY, State.DEAD}
        )

    @property
    def members(self) -> dict[str, Member]:
        return self.roster.members

    @property
    def protocol_type(self) -> str | None:
        return self.roster.protocol_type

    @property
    def joined(self) -> int:
        """The number of members that are waiting for the rebalance to complete."""
        return self._joining

    # -- members

    def add(self, now: Moment, member: Member, protocol_type: str) -> None:
        """Add a new member and start a rebalance, which the member then waits for."""
        assert member.joining is not None
        self.pending.pop(member.member_id, None)
        if not self.members:
            self.roster.protocol_type = protocol_type
        if self.leader_id is None:
            self.leader_id = member.member_id
        if self.state is State.PREPARING_REBALANCE and self._initial:
            self._newcomer = True
        member.is_new = True
        self.roster.add(member)
        self._joining += 1
        self.keep_alive(now, member)

    def remove(self, member: Member, effects: Effects, error: ErrorCode) -> None:
        """Remove a member, and answer the member's waiting request with ``error``."""
        self.answer_join(member, effects, error)
        self.answer_sync(member, effects, error)
        self.roster.remove(member)
        self.pending_sync.discard(member.member_id)
        self.timers.cancel(self.member_key(member.member_id))
        if self.leader_id == member.member_id:
            self.leader_id = next(iter(self.members), None)

    def replace(self, member: Member, member_id: str, effects: Effects) -> None:
        """Give a static member a new member id, and fence the client that used the old id."""
        self.answer_join(member, effects, ErrorCode.FENCED_INSTANCE_ID)
        self.answer_sync(member, effects, ErrorCode.FENCED_INSTANCE_ID)
        old_id = member.member_id
        self.timers.cancel(self.member_key(old_id))
        self.roster.rename(member, member_id)
        if self.leader_id == old_id:
            self.leader_id = member_id
        if old_id in self.pending_sync:
            self.pending_sync.discard(old_id)
            self.pending_sync.add(member_id)

    def forget_pending(self, now: Moment, member_id: str, effects: Effects) -> None:
        """Stop waiting for a client that was given a member id but will not use it to join."""
        del self.pending[member_id]
        self.timers.cancel(self.member_key(member_id))
        if self.state is State.PREPARING_REBALANCE:
            self._try_complete(now, effects)

    def member_key(self, member_id: str) -> TimerKey:
        return TimerKey(TimerKind.MEMBER, self.group_id, member_id)

    def keep_alive(self, now: Moment, member: Member) -> None:
        """Restart the member's session timeout.

        A member that is waiting for a response has no session timeout. The exception is a new
        member, which gets ``new_member_timeout``.
        """
        key = self.member_key(member.member_id)
        if member.is_new:
            self.timers.set(key, now.seconds + self.options.new_member_timeout)
        elif not member.is_waiting:
            self.timers.set(key, now.seconds + member.session_timeout_ms / 1000)
        else:
            self.timers.cancel(key)

    # -- answers

    def wait_join(
        self, now: Moment, member: Member, waiting: PendingRequest, effects: Effects
    ) -> None:
        """Hold this JoinGroup request until the join phase ends.

        If an earlier request of the member is still waiting, that request fails.
        """
        self.answer_join(member, effects, ErrorCode.REBALANCE_IN_PROGRESS)
        self.answer_sync(member, effects, ErrorCode.REBALANCE_IN_PROGRESS)
        member.joining = waiting
        self._joining += 1
        self.keep_alive(now, member)

    def answer_join(self, member: Member, effects: Effects, error: ErrorCode) -> None:
        """Respond to a waiting JoinGroup request, if there is one."""
        if member.joining is None:
            return
        if error:
            response = join_refused(error, member.member_id, member.joining.version)
        else:
            response = self.join_response(member)
        self.answer_join_with(member, effects, response)

    def answer_join_with(
        self, member: Member, effects: Effects, response: JoinGroupResponse
    ) -> None:
        waiting, member.joining = member.joining, None
        assert waiting is not None
        self._joining -= 1
        effects.reply(waiting.handle, response)

    def join_response(self, member: Member) -> JoinGroupResponse:
        """Build a member's JoinGroup response for this generation.

        Only the response to the leader lists the members.
        """
        leads = member.member_id == self.leader_id
        return JoinGroupResponse(
            generation_id=self.generation,
            protocol_type=self.protocol_type,
            protocol_name=self.protocol_name,
            leader=self.leader_id or "",
            member_id=member.member_id,
            members=self.members_for_leader() if leads else [],
        )

    def members_for_leader(self) -> list[JoinGroupResponseMember]:
        return [
            JoinGroupResponseMember(
                member_id=m.member_id,
                group_instance_id=m.instance_id,
                metadata=m.metadata(self.protocol_name),
            )
            for m in self.members.values()
        ]

    def answer_sync(self, member: Member, effects: Effects, error: ErrorCode) -> None:
        """Respond to a waiting SyncGroup request, if there is one."""
        waiting, member.syncing = member.syncing, None
        if waiting is not None:
            effects.reply(waiting.handle, self.sync_response(member, error))

    def sync_response(self, member: Member, error: ErrorCode) -> SyncGroupResponse:
        if error:
            return SyncGroupResponse(error_code=error)
        return SyncGroupResponse(
            protocol_type=self.protocol_type,
            protocol_name=self.protocol_name,
            assignment=member.assignment,
        )

    def fail_waiting(self, effects: Effects, error: ErrorCode) -> None:
        for member in list(self.members.values()):
            self.answer_join(member, effects, error)
            self.answer_sync(member, effects, error)

    # -- transitions

    def _become(self, now: Moment, state: State) -> None:
        assert state in LEGAL_TRANSITIONS[self.state], f"{self.group_id}: {self.state} to {state}"
        self.counters.move(self.state.value, state.value)
        self.state = state
        self.state_since_ms = now.wall_ms

    def die(self, now: Moment) -> None:
        """Move the group to the state Dead, so that code with a stale reference cannot use it."""
        self._become(now, State.DEAD)
        for kind in (TimerKind.JOIN, TimerKind.SYNC):
            self.timers.cancel(TimerKey(kind, self.group_id))

    def rebalance_or_complete(self, now: Moment, effects: Effects) -> None:
        """Start a rebalance after a membership change.

        If a rebalance is already under way, complete its join phase if all members have rejoined.
        """
        if self.state is State.PREPARING_REBALANCE:
            self._try_complete(now, effects)
        elif self.state is not State.DEAD:
            self.prepare_rebalance(now, effects)

    def after_removal(self, now: Moment, effects: Effects) -> None:
        if self.state is not State.EMPTY:
            self.rebalance_or_complete(now, effects)

    def prepare_rebalance(self, now: Moment, effects: Effects) -> None:
        if self.state is State.COMPLETING_REBALANCE:
            for member in self.members.values():
                member.assignment = b""
                self.answer_sync(member, effects, ErrorCode.REBALANCE_IN_PROGRESS)
                self.keep_alive(now, member)
        self._initial = self.state is State.EMPTY
        self._newcomer = False
        self._assigning = None
        self.pending_sync.clear()
        self.timers.cancel(TimerKey(TimerKind.SYNC, self.group_id))
        if self.state is not State.COMPLETING_REBALANCE:
            self._rebalance_began = now.seconds
        self._become(now, State.PREPARING_REBALANCE)
        self.counters.rebalances += 1
        delay = self.roster.rebalance_timeout
        if self._initial:
            delay = self._initial_delay = self._initial_rebalance_delay()
            self._initial_left = max(self.roster.rebalance_timeout - delay, 0.0)
        self.timers.set(TimerKey(TimerKind.JOIN, self.group_id), now.seconds + delay)
        if self._initial and delay <= 0:
            self.complete_join(now, effects)
        else:
            self._try_complete(now, effects)

    def _try_complete(self, now: Moment, effects: Effects) -> None:
        if not self._initial and self._joining == len(self.members) and not self.pending:
            self.complete_join(now, effects)

    def on_join_timer(self, now: Moment, effects: Effects) -> None:
        """End the join phase, or extend the initial delay if members keep arriving (KIP-134)."""
        if self.state is not State.PREPARING_REBALANCE:
            return
        if self._initial and self._newcomer and self._initial_left > 0:
            delay = min(self._initial_delay, self._initial_left)
            self._initial_left -= delay
            self._newcomer = False
            self.timers.set(TimerKey(TimerKind.JOIN, self.group_id), now.seconds + delay)
        else:
            self.complete_join(now, effects)

    def complete_join(self, now: Moment, effects: Effects) -> None:
        """End the join phase and start the next generation with the members that joined."""
        assert self.state is State.PREPARING_REBALANCE
        for member in list(self.members.values()):
            if member.joining is None and member.instance_id is None:
                self.counters.evicted += 1
                self.remove(member, effects, ErrorCode.UNKNOWN_MEMBER_ID)
        join_key = TimerKey(TimerKind.JOIN, self.group_id)
        if self.members and not self._elect_leader():
            # Only static members are left, and none of them has rejoined. Wait until they rejoin or
            # their sessions expire.
            self.timers.set(join_key, now.seconds + self.roster.rebalance_timeout)
            return
        self.timers.cancel(join_key)
        self.generation += 1
        self._initial = False
        if not self.members:
            self.protocol_name = self.leader_id = None
            self._become(now, State.EMPTY)
            self._write(effects, {})
            return
        self.protocol_name = self.roster.select_protocol()
        self._become(now, State.COMPLETING_REBALANCE)
        for member in self.members.values():
            member.is_new = False
            if member.joining is not None:
                self.pending_sync.add(member.member_id)
                self.answer_join(member, effects, ErrorCode.NONE)
                self.keep_alive(now, member)
        sync_key = TimerKey(TimerKind.SYNC, self.group_id)
        self.timers.set(sync_key, now.seconds + self.roster.rebalance_timeout)

    def _elect_leader(self) -> bool:
        leader = self.members.get(self.leader_id or "")
        if leader is None or leader.joining is None:
            leader = next((m for m in self.members.values() if m.joining is not None), None)
            if leader is None:
                return False
            self.leader_id = leader.member_id
        return True

    # -- assignment

    def record(self, assignments: dict[str, bytes]) -> GroupMetadataValue:
        return GroupMetadataValue(
            protocol_type=self.protocol_type or "",
            generation=self.generation,
            protocol=self.protocol_name,
            leader=self.leader_id,
            current_state_timestamp=self.state_since_ms,
            members=[
                m.record(self.protocol_name, assignments.get(m.member_id, b""))
                for m in self.members.values()
            ],
        )

    def _write(self, effects: Effects, assignments: dict[str, bytes]) -> None:
        self._writing += 1
        record = group_record(self.group_id, self.record(assignments))
        effects.write([record], GroupAssignment(self.group_id, self.generation))

    def assign(self, effects: Effects, assignments: dict[str, bytes]) -> None:
        """Write the leader's assignment, unless this generation's write has already begun."""
        if self._assigning != self.generation:
            self._assigning = self.generation
            self._write(effects, assignments)

    def on_assignment_committed(self, now: Moment, generation: int, effects: Effects) -> None:
        """Send the committed assignment to the members, unless a new rebalance has begun."""
        self._writing -= 1
        if self.state is not State.COMPLETING_REBALANCE or self.generation != generation:
            return
        persisted = self.persisted
        assert persisted is not None
        assert persisted.generation == generation
        self._assigning = None
        shares = {m.member_id: bytes(m.assignment) for m in persisted.members}
        self._become(now, State.STABLE)
        self.counters.rebalance_duration.observe(now.seconds - self._rebalance_began)
        for member in self.members.values():
            member.assignment = shares.get(member.member_id, b"")
            if member.syncing is not None:
                self.answer_sync(member, effects, ErrorCode.NONE)
                self.keep_alive(now, member)

    def on_assignment_failed(
        self, now: Moment, generation: int, error: ErrorCode, effects: Effects
    ) -> None:
        self._writing -= 1
        if self.state is not State.COMPLETING_REBALANCE or self.generation != generation:
            return
        for member in self.members.values():
            self.answer_sync(member, effects, error)
            self.keep_alive(now, member)
        self.prepare_rebalance(now, effects)

    def synced(self, member: Member) -> None:
        """Note that the member has requested its assignment."""
        self.pending_sync.discard(member.member_id)
        if not self.pending_sync:
            self.timers.cancel(TimerKey(TimerKind.SYNC, self.group_id))

    def on_sync_timer(self, now: Moment, effects: Effects) -> None:
        """Remove the members that never requested their assignment, and start a rebalance."""
        if self.state not in {State.COMPLETING_REBALANCE, State.STABLE} or not self.pending_sync:
            return
        for member_id in sorted(self.pending_sync):
            self.counters.evicted += 1
            self.remove(self.members[member_id], effects, ErrorCode.UNKNOWN_MEMBER_ID)
        self.prepare_rebalance(now, effects)

    def on_member_timer(self, now: Moment, member_id: str, effects: Effects) -> None:
        """Remove a member, or a pending member id, whose session has timed out."""
        if member_id in self.pending:
            self.forget_pending(now, member_id, effects)
            return
        member = self.members.get(member_id)
        if member is not None:
            self.counters.heartbeat_expirations += 1
            self.remove(member, effects, ErrorCode.UNKNOWN_MEMBER_ID)
            self.after_removal(now, effects)

    # -- a new coordinator

    def restore(self, now: Moment, effects: Effects) -> None:
        """Restore the committed state. Members get their full session timeout."""
        persisted = self.persisted
        if persisted is None:
            return
        self.generation = persisted.generation
        self.roster.protocol_type = persisted.protocol_type or None
        self.protocol_name = persisted.protocol
        self.leader_id = persisted.leader
        for record in persisted.members:
            member = Member.from_record(record, persisted.protocol)
            self.roster.add(member)
            self.keep_alive(now, member)
        if self.members:
            self.counters.move(self.state.value, State.STABLE.value)
            self.state = State.STABLE
        self.state_since_ms = persisted.current_state_timestamp
        if len(self.members) > self.options.max_size:
            self.prepare_rebalance(now, effects)
