"""One member of a group with the consumer protocol (KIP-848), as a pure state machine.

The coordinator assigns the partitions and says so in its responses to heartbeats
(``modern_heartbeats``). The member reads on meanwhile: it gives back only what is missing in the
new assignment, and says so; then the coordinator assigns that to others, and new partitions to this
member. A member whose epoch was fenced has *lost* its partitions and joins again without any.
"""

from __future__ import annotations

import uuid
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from pegel.cluster.request_splitting import by_key
from pegel.consumer.members.group_protocol import NO_GENERATION
from pegel.consumer.members.member_steps import (
    CommonStep,
    Fail,
    MemberStats,
    Revoke,
    Take,
    UseClassic,
    Wait,
    not_for_consumers,
    without,
)
from pegel.errors import GroupError, PegelError, broker_error, to_error_code
from pegel.protocol.errors import ErrorCode
from pegel.protocol.fixed_texts import is_of_other_type
from pegel.types import TopicPartition

_FENCED = {ErrorCode.FENCED_MEMBER_EPOCH, ErrorCode.UNKNOWN_MEMBER_ID}
# Answers to a member that joins which the classic protocol may get around.
_NOT_HERE = {
    ErrorCode.UNSUPPORTED_VERSION,
    ErrorCode.GROUP_ID_NOT_FOUND,
    ErrorCode.INVALID_REGULAR_EXPRESSION,
}
# An empty assignment counts once it has been confirmed this often, which takes 1.6 s: other members
# may still have to give back partitions, or the coordinator has not assigned them yet.
_CONFIRMATIONS = 9

Assignment = Mapping[uuid.UUID, Sequence[int]]


@dataclass(frozen=True, slots=True)
class Find:
    """Look up the names of these topics; ``None`` for those that are not to be read."""

    topic_ids: tuple[uuid.UUID, ...]


Step = CommonStep | Find | UseClassic


class ModernMembership:
    """The state of one member.

    Args:
        group: its name, for messages.
        may_use_classic: whether the protocol was chosen automatically.

    Attributes:
        attempt: counts how often the member joined; responses to earlier attempts are ignored.
        generation: the member epoch; ``NO_GENERATION`` while it is not a member.
        owned: the partitions that this member may read; ``owned_ids``: as the coordinator names
            them.
    """

    def __init__(self, group: str, *, may_use_classic: bool) -> None:
        self._group, self._may_use_classic = group, may_use_classic
        self.attempt = 1
        self.generation = NO_GENERATION
        self.owned: tuple[TopicPartition, ...] = ()
        self.counts = MemberStats()
        self.owned_ids: dict[uuid.UUID, list[int]] = {}
        self._assigned: Assignment = {}
        self._target: tuple[TopicPartition, ...] = ()
        self._taking: tuple[TopicPartition, ...] = ()  # owned, but not read yet
        self._names: dict[uuid.UUID, str | None] = {}
        self._confirmed = 0
        self._lost = False
        self._error: PegelError | None = None
        self._declined = ""

    def next_step(self) -> Step:
        """What the shell must do now; it reports the result through an ``on_…`` method."""
        if self._lost:
            return Revoke(self.owned, lost=True)
        if self._error is not None:
            return Fail(self._error)
        if self._declined:
            return UseClassic(self._declined)
        if self.generation == NO_GENERATION:
            return Wait(settled=False)
        if self.owned != self._target:
            if gone := without(self.owned, self._target):
                return Revoke(gone, lost=False)
            added = (*self._taking, *without(self._target, self.owned))
            return Take(added, self._target)
        if self._taking:
            return Take(self._taking, self._target)
        if unknown := self._assigned.keys() - self._names.keys():
            return Find(tuple(sorted(unknown)))
        return Wait(settled=bool(self.owned) or self._confirmed >= _CONFIRMATIONS)

    @property
    def failure(self) -> PegelError | None:
        """Why the group permanently rejects this member."""
        return self._error

    @property
    def beats(self) -> bool:
        """Whether to send heartbeats; the first one asks to join."""
        return not (self._lost or self._error or self._declined)

    @property
    def gives_back(self) -> bool:
        """Whether the next step revokes partitions that are being read."""
        step = self.next_step()
        return isinstance(step, Revoke) and bool(step.partitions)

    # -- results

    def on_heartbeat(self, attempt: int, epoch: int, assigned: Assignment | None) -> None:
        """The coordinator accepted a heartbeat; ``assigned`` if it says what to read."""
        if attempt != self.attempt or not self.beats:
            return
        if self.generation == NO_GENERATION:
            self.counts.joins += 1
        if epoch != self.generation:
            self.generation = epoch
            self.counts.generations += 1
        if assigned is None:
            self._confirmed += 1
        else:
            self._assigned, self._confirmed = assigned, 0
            self._compare()

    def on_refused(self, attempt: int, code: int, message: str | None) -> None:
        """The coordinator refused a heartbeat, or a commit made in this attempt."""
        if attempt != self.attempt or not self.beats:
            return
        known = to_error_code(code)
        joined = self.generation != NO_GENERATION
        if known in _FENCED or (joined and known is ErrorCode.GROUP_ID_NOT_FOUND):
            self._lose()
            return
        if known in _NOT_HERE and self._may_use_classic:
            self._declined = message or known.message
        else:
            self._error = _error(self._group, code, message)
        if self.owned:  # by an older coordinator, after a downgrade
            self._lose()

    def on_names(self, names: Mapping[uuid.UUID, str | None]) -> None:
        """The result of ``Find``; topics that are left out are looked up again."""
        self._names.update(names)
        self._compare()

    def on_revoked(self, step: Revoke) -> None:
        """The step's partitions are no longer being read."""
        self.owned = without(self.owned, step.partitions)
        self._taking = without(self._taking, step.partitions)
        if self._lost and step.lost:
            self.owned, self._taking, self._lost = (), (), False
            self.counts.lost += 1
            self.attempt += 1
        self._compare()

    def on_taking(self, step: Take) -> None:
        """The step begins: from now on, the coordinator must not assign these to others."""
        self.owned, self._taking = step.everything, step.added
        self._compare()

    def on_taken(self, step: Take) -> None:
        """The step's partitions are being read from now on."""
        self._taking = without(self._taking, step.added)

    def on_left(self, reason: str) -> None:
        """This member left the group because its reader did not return in time."""
        self.counts.reasons.append(reason)
        if self._error is None and not self._declined:
            self._lose()

    # -- internal

    def _lose(self) -> None:
        self._lost = True
        self.generation = NO_GENERATION
        self._assigned, self._target, self._confirmed = {}, (), 0

    def _compare(self) -> None:
        """After a change: what it should own, and what it does, in the coordinator's terms."""
        self._target = tuple(
            sorted(
                TopicPartition(name, partition)
                for topic, partitions in self._assigned.items()
                if (name := self._names.get(topic)) is not None
                for partition in partitions
            )
        )
        ids = {name: topic for topic, name in self._names.items()}
        ids |= {self._names.get(topic): topic for topic in self._assigned}  # if it was recreated
        self.owned_ids = by_key((ids[name], partition) for name, partition in self.owned)


def _error(group: str, code: int, message: str | None) -> PegelError:
    """The reader's error, with what to do where the broker's text does not say it."""
    if is_of_other_type(message, group, "consumer"):
        return not_for_consumers(group, ErrorCode.GROUP_ID_NOT_FOUND)
    advice = {
        ErrorCode.UNSUPPORTED_VERSION: "the brokers do not offer the consumer protocol (Kafka has "
        'it since 4.0); leave out group_protocol="consumer"',
        ErrorCode.GROUP_ID_NOT_FOUND: "it has members of the classic protocol that cannot be "
        'migrated: leave out group_protocol="consumer"',
        ErrorCode.INVALID_REGULAR_EXPRESSION: "brokers match patterns with RE2, which has no "
        f'lookaround and no back-references; leave out group_protocol="consumer": {message}',
        ErrorCode.FENCED_INSTANCE_ID: "another consumer with the same instance_id took the place "
        "of this one; give each its own",
        ErrorCode.UNRELEASED_INSTANCE_ID: "another consumer with the same instance_id is a member; "
        "give each its own",
    }.get(to_error_code(code))
    if advice is None:
        return broker_error(code, f"group {group!r}", message, needs="read")
    return GroupError(f"group {group!r}: {advice}", to_error_code(code))
