"""The changes of one request, for groups whose records take effect before they are committed.

A group's records take effect as soon as the coordinator creates them, and the next request builds
on them. If the log refuses the records, their changes are undone. No client learns of a change
before it is committed, because ``CommitOrder`` holds back the responses. That includes the
responses to requests that only saw the change, and changed nothing themselves.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from pegel.protocol.errors import ErrorCode
from pegel_broker.coordinator.group.modern.group import ModernGroup, Undo
from pegel_broker.coordinator.group.modern.records import ModernRecord, encode_record
from pegel_broker.coordinator.runtime.effects import Effects, Handle, Record


class Changes:
    """The records that one request has produced, in order. They are already applied in memory.

    When this object is used as a context manager, it undoes the changes if the block raises any
    exception.
    """

    def __init__(self) -> None:
        self.records: list[Record] = []
        # The number of entries in ``records`` that belong to consumer or share groups. Such records
        # are applied before they are committed.
        self.ahead = 0
        self._undo: list[Undo] = []

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is not None:
            self.undo()

    def write(self, group: ModernGroup[Any], kind: int, value: object, part: str = "") -> None:
        """Write a record for the group. A ``value`` of None writes a tombstone."""
        record = ModernRecord(kind, group.group_id, part, value)
        self.ahead += 1
        self.add(encode_record(record, group.formats), group.undo(record))
        group.apply(record)

    def add(self, record: Record, undo: Undo | None = None) -> None:
        """Add a record that the caller applies itself, and optionally a function that undoes it."""
        self.records.append(record)
        if undo is not None:
            self._undo.append(undo)

    def also(self, undo: Undo) -> None:
        """Register a function that undoes a change for which no record is written."""
        self._undo.append(undo)

    def undo(self) -> None:
        while self._undo:
            self._undo.pop()()
        self.records, self.ahead = [], 0


def deletion(group: ModernGroup[Any], first: Iterable[Record]) -> Changes:
    """Delete the group in memory, and return the changes to write.

    The changes are the records in ``first``, followed by a tombstone for each of the group's
    records.
    """
    changes = Changes()
    for record in first:
        changes.add(record)
    for kind, part in group.stored():
        changes.write(group, kind, None, part)
    return changes


class Reply(NamedTuple):
    """A response that waits for a write.

    If the records cannot be committed, the function ``failed`` is called with the error. It builds
    an error response, which is sent instead of the regular response (``answer``).
    """

    handle: Handle
    answer: object
    failed: Callable[[ErrorCode], object]


@dataclass(slots=True, eq=False)
class GroupWrite:
    """The context of a write by a consumer or share group.

    The attribute ``left`` counts those of the write's records that are not committed yet.
    """

    group_id: str
    changes: Changes
    left: int
    replies: list[Reply] = field(default_factory=list)
    # Whether the waiting requests have already timed out. The write may still be committed.
    late: bool = False


class CommitOrder:
    """Tracks the uncommitted writes of each group, in the order in which they were made."""

    def __init__(self) -> None:
        self._writes: dict[str, deque[GroupWrite]] = {}

    def __contains__(self, group_id: object) -> bool:
        return group_id in self._writes

    def finish(
        self, effects: Effects, group_id: str, changes: Changes, reply: Reply | None = None
    ) -> None:
        """Write the changes, and respond once they are committed.

        The response also waits until the group's earlier writes are committed.
        """
        replies = [] if reply is None else [reply]
        if changes.records:
            write = GroupWrite(group_id, changes, changes.ahead, replies)
            self._writes.setdefault(group_id, deque()).append(write)
            effects.write(changes.records, write)
            return
        waiting = self._writes.get(group_id)
        for handle, answer, failed in replies:
            if not waiting:
                effects.reply(handle, answer)
            elif waiting[-1].late:
                effects.reply(handle, failed(ErrorCode.COORDINATOR_NOT_AVAILABLE))
            else:
                waiting[-1].replies.append(Reply(handle, answer, failed))

    def replayed(self, group_id: str) -> bool:
        """Note that one of the group's records was committed.

        Returns True if this coordinator wrote the record, and so has applied it already. Returns
        False if another coordinator wrote it.
        """
        waiting = self._writes.get(group_id)
        if waiting is None:
            return False
        waiting[0].left -= 1
        if not waiting[0].left:
            waiting.popleft()
            if not waiting:
                del self._writes[group_id]
        return True

    def committed(self, effects: Effects, write: GroupWrite) -> None:
        for handle, answer, _ in write.replies:
            effects.reply(handle, answer)

    def refused(self, effects: Effects, write: GroupWrite, error: ErrorCode) -> None:
        """Undo a write that the log has refused, and fail the requests that wait for the write."""
        write.changes.undo()
        waiting = self._writes[write.group_id]
        waiting.remove(write)
        if not waiting:
            del self._writes[write.group_id]
        self.delayed(effects, write, error)

    def delayed(self, effects: Effects, write: GroupWrite, error: ErrorCode) -> None:
        """Fail the requests that are waiting for a timed-out write.

        The write itself may still be committed.
        """
        write.late = True
        for handle, _, failed in write.replies:
            effects.reply(handle, failed(error))
        write.replies.clear()
