"""The hand-over of partitions between a group and the program, as a pure state machine.

A partition changes hands only while the program is at rest: it has come back for more records, so
it has processed the earlier ones, and they can be committed. The state has four parts: ``Stage``,
``Program``, ``Callback`` and ``Gathered``. ``TRANSITIONS`` lists every legal change of each part.
``HandOverRunner`` does the waiting, runs the rebalance callbacks and sends the commits.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from enum import StrEnum, auto
from typing import Literal, TypeAlias, TypeVar

from pegel.consumer.members.member_steps import without
from pegel.types import TopicPartition


class Stage(StrEnum):
    """How far the current hand-over has got."""

    NONE = auto()  # No partitions are changing hands.
    GRACE_PERIOD = auto()  # An open transaction may read on, and has some time to commit.
    DRAINING = auto()  # The program gets no more records, and finishes those that it has.
    AT_REST = auto()  # Offsets are committed, the callback runs, and the partitions change hands.


class Program(StrEnum):
    """Whether the program has records that it may not have processed yet."""

    RESTING = auto()
    PROCESSING = auto()


class Callback(StrEnum):
    """Whether a rebalance callback is running."""

    IDLE = auto()
    RUNNING = auto()


class Gathered(StrEnum):
    """What has become of the records that the program gathers in order to store them later.

    Such a program collects the records of several reads, and stores them in ``on_revoked``. If that
    callback or ``on_lost`` fails or is cancelled, it may have dropped records of any partition.
    """

    INTACT = auto()
    # The program has received an error. If it reads on, it is trusted to have handled its records.
    IN_DOUBT = auto()
    # The callback was cancelled, as by ``asyncio.wait_for``. To the program, that may look like a
    # read without records, so its next read has to raise an error.
    IN_DOUBT_UNREPORTED = auto()


class Event(StrEnum):
    """What can happen to one part of the state."""

    HAND_OVER_BEGAN = auto()
    GRACE_PERIOD_ENDED = auto()
    DRAINED = auto()
    HAND_OVER_ENDED = auto()  # also if closing cuts it short
    CAME_BACK = auto()
    GOT_RECORDS = auto()
    CALLBACK_BEGAN = auto()
    CALLBACK_ENDED = auto()
    CALLBACK_FAILED = auto()
    CALLBACK_CANCELLED = auto()


State: TypeAlias = Stage | Program | Callback | Gathered
CallbackName: TypeAlias = Literal["on_assigned", "on_revoked", "on_lost"]
_State = TypeVar("_State", Stage, Program, Callback, Gathered)

TRANSITIONS: Mapping[State, Mapping[Event, State]] = {
    Stage.NONE: {Event.HAND_OVER_BEGAN: Stage.GRACE_PERIOD},
    Stage.GRACE_PERIOD: {
        Event.GRACE_PERIOD_ENDED: Stage.DRAINING,
        Event.HAND_OVER_ENDED: Stage.NONE,
    },
    Stage.DRAINING: {Event.DRAINED: Stage.AT_REST, Event.HAND_OVER_ENDED: Stage.NONE},
    Stage.AT_REST: {Event.HAND_OVER_ENDED: Stage.NONE},
    # Several tasks may take turns at reading, so both events are legal in both states.
    Program.RESTING: {Event.CAME_BACK: Program.RESTING, Event.GOT_RECORDS: Program.PROCESSING},
    Program.PROCESSING: {Event.CAME_BACK: Program.RESTING, Event.GOT_RECORDS: Program.PROCESSING},
    Callback.IDLE: {Event.CALLBACK_BEGAN: Callback.RUNNING},
    Callback.RUNNING: {Event.CALLBACK_ENDED: Callback.IDLE},
    Gathered.INTACT: {
        Event.CAME_BACK: Gathered.INTACT,
        Event.CALLBACK_FAILED: Gathered.IN_DOUBT,
        Event.CALLBACK_CANCELLED: Gathered.IN_DOUBT_UNREPORTED,
    },
    Gathered.IN_DOUBT: {
        Event.CAME_BACK: Gathered.INTACT,
        Event.CALLBACK_FAILED: Gathered.IN_DOUBT,
        Event.CALLBACK_CANCELLED: Gathered.IN_DOUBT_UNREPORTED,
    },
    Gathered.IN_DOUBT_UNREPORTED: {
        Event.CAME_BACK: Gathered.IN_DOUBT,  # That read fails, which reports the cancellation.
        Event.CALLBACK_FAILED: Gathered.IN_DOUBT,
        Event.CALLBACK_CANCELLED: Gathered.IN_DOUBT_UNREPORTED,
    },
}


def after(state: _State, event: Event) -> _State:
    """Return the next state. Raises AssertionError if ``TRANSITIONS`` does not allow the event."""
    try:
        return TRANSITIONS[state][event]  # type: ignore[return-value]  # of the same machine
    except KeyError:
        raise AssertionError(f"{event!r} is not legal in {state!r}") from None


class HandOver:
    """Decides when the program may read, when partitions may move, and what may be committed.

    Args:
        transaction_has_reads: returns whether an open transaction has read records, and can still
            commit them.

    Attributes:
        is_revocation_due: the member's next step revokes partitions. Reading stops at once, even if
            the member is still busy with an earlier step.
        unannounced: the partitions that are assigned, but still wait for ``on_assigned``.
    """

    def __init__(self, transaction_has_reads: Callable[[], bool]) -> None:
        self._transaction_has_reads = transaction_has_reads
        self.stage = Stage.NONE
        self.program = Program.RESTING
        self.callback = Callback.IDLE
        self.gathered = Gathered.INTACT
        self.is_revocation_due = False
        self.unannounced: list[TopicPartition] = []

    # -- decisions

    @property
    def may_read(self) -> bool:
        """Whether the program may get more records."""
        if self.stage is Stage.NONE and not self.is_revocation_due:
            return True
        return self._waits_for_transaction

    @property
    def must_wait(self) -> bool:
        """Whether the hand-over has to wait for the program."""
        return self.program is Program.PROCESSING or self._waits_for_transaction

    @property
    def _waits_for_transaction(self) -> bool:
        return self.stage in (Stage.NONE, Stage.GRACE_PERIOD) and self._transaction_has_reads()

    @property
    def is_in_callback(self) -> bool:
        """Whether a commit comes from a callback, and so has to leave out unfinished records."""
        return self.callback is Callback.RUNNING

    @property
    def may_commit_positions(self) -> bool:
        """False while the program may have dropped records without knowing it."""
        return self.gathered is not Gathered.IN_DOUBT_UNREPORTED

    def last_callback(
        self, assigned: Iterable[TopicPartition], *, is_member: bool
    ) -> tuple[CallbackName, tuple[TopicPartition, ...]] | None:
        """Return the callback that closing has to run, with its partitions."""
        partitions = without(tuple(assigned), self.unannounced)
        if not partitions or self.is_in_callback:
            return None
        # A second ``on_revoked`` would commit the records that a failed one has dropped.
        may_commit = is_member and self.gathered is Gathered.INTACT
        return "on_revoked" if may_commit else "on_lost", partitions

    # -- the program

    def on_came_back(self) -> bool:
        """The program asks for records. Returns False if the read has to report a cancellation."""
        self.gathered = after(self.gathered, Event.CAME_BACK)
        if self.gathered is not Gathered.INTACT:
            return False
        self.program = after(self.program, Event.CAME_BACK)
        return True

    def on_got_records(self) -> None:
        self.program = after(self.program, Event.GOT_RECORDS)

    # -- the stages

    def on_began(self) -> None:
        self.stage = after(self.stage, Event.HAND_OVER_BEGAN)

    def on_grace_period_ended(self) -> None:
        """The time is up, or there is nothing left to wait for."""
        self.stage = after(self.stage, Event.GRACE_PERIOD_ENDED)

    def on_drained(self) -> None:
        assert not self.must_wait
        self.stage = after(self.stage, Event.DRAINED)

    def on_ended(self) -> None:
        self.stage = after(self.stage, Event.HAND_OVER_ENDED)

    # -- the callbacks

    def on_callback_began(self) -> None:
        self.callback = after(self.callback, Event.CALLBACK_BEGAN)

    def on_callback_ended(self) -> None:
        self.callback = after(self.callback, Event.CALLBACK_ENDED)

    def on_revocation_failed(self, *, was_cancelled: bool, commits_others: bool) -> None:
        """``on_revoked`` or ``on_lost`` has ended early.

        Args:
            commits_others: the program keeps other partitions, and commits their offsets itself.
                Only then could it commit dropped records, and has to be told of a cancellation.
        """
        if commits_others:
            event = Event.CALLBACK_CANCELLED if was_cancelled else Event.CALLBACK_FAILED
            self.gathered = after(self.gathered, event)
        elif self.gathered is Gathered.INTACT:
            self.gathered = after(self.gathered, Event.CALLBACK_FAILED)
