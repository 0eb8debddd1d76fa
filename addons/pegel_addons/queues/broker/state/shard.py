"""The persister of share groups: one partition of ``__share_group_state`` (KIP-932). Pure.

The leader of a partition reads the state of its share partitions here when it begins, and writes
each change. Reading raises the leader epoch that is known for a share partition, so a leader that
was replaced can write no more. The group's coordinator sets where a group begins; that raises the
state epoch, and the leader has to read again.

The records build on each other: a snapshot, then updates. After some of them the next write is a
snapshot again, and what lies before the oldest snapshot may be deleted. One that is far behind is
written anew, so that idle share partitions do not hold back the log.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import NamedTuple
from uuid import UUID

from pegel.protocol.errors import ErrorCode
from pegel_addons.queues.broker.state.records import (
    UNCHANGED,
    SharePartitionKey,
    ShareSnapshotValue,
    ShareUpdateValue,
    SnapshotRecord,
    decoded_batches,
    encoded_batches,
    read_record,
    snapshot_record,
    update_record,
)
from pegel_addons.queues.broker.state.runs import DeliveryState, Runs, StateBatch
from pegel_broker.coordinator.runtime import steps
from pegel_broker.coordinator.runtime.effects import Effects, Handle, Moment, Record, Write
from pegel_broker.coordinator.runtime.topic_index import TopicIndex

# How many records may follow a snapshot before it is written again.
STALE_AFTER = 20_000
# Context of tombstones for the share partitions of deleted topics.
_LEFTOVERS = object()


class StoredState(NamedTuple):
    """The state of a share partition, as a leader needs it. ``start`` is -1 if none was set."""

    state_epoch: int
    leader_epoch: int
    start: int
    completed: int
    batches: tuple[StateBatch, ...]


class StateResult(NamedTuple):
    """The reply to every operation; ``stored`` if it reads, and there is something."""

    error: ErrorCode
    stored: StoredState | None = None


@dataclass(slots=True)
class _LoggedState:
    """What the log says about a share partition. ``updates``: how many since its snapshot."""

    snapshot_epoch: int
    state_epoch: int
    leader_epoch: int
    created_ms: int
    completed: int
    runs: Runs
    updates: int = 0


class _PendingRequest(NamedTuple):
    """A request that waits for a write.

    ``reads``: the reply has what is stored then, which may be thousands of runs.
    """

    handle: Handle
    key: SharePartitionKey
    reads: bool = False


class ShareStateShard:
    """The ``StateMachine`` that stores the state of share partitions.

    ``updates_per_snapshot()`` is the current value of that setting.

    The runtime must not give up writes: what may still be committed counts as pending.
    """

    def __init__(self, updates_per_snapshot: Callable[[], int]) -> None:
        self._updates_per_snapshot = updates_per_snapshot
        self._known: dict[SharePartitionKey, _LoggedState] = {}
        # The offset of each one's last snapshot, the oldest first.
        self._snapshots: dict[SharePartitionKey, int] = {}
        self._end_offset = 0
        # The newest epochs of leaders and of states, including those that are not committed yet:
        # what an older leader sends from now on comes after them in the log.
        self._epochs: dict[SharePartitionKey, tuple[int, int]] = {}
        # Writes that are not committed yet.
        self._pending: Counter[SharePartitionKey] = Counter()
        self._by_topic: TopicIndex[UUID, SharePartitionKey] = TopicIndex()
        # When to remove more of what deleted topics have left; None while a removal is written.
        self._next_removal: float | None = steps.AT_ONCE

    def __len__(self) -> int:
        return len(self._known)

    # -- requests

    def read(
        self, now: Moment, key: SharePartitionKey, leader_epoch: int, handle: Handle
    ) -> Effects:
        """For a leader that begins. It gets everything that was written before this request."""
        effects = Effects()
        known_leader, known_state = self._epochs.get(key, (-1, 0))
        if leader_epoch < known_leader:
            effects.reply(handle, StateResult(ErrorCode.FENCED_LEADER_EPOCH))
            return effects
        self._epochs[key] = leader_epoch, known_state
        value = ShareUpdateValue(leader_epoch=leader_epoch)
        self._write(now, value, _PendingRequest(handle, key, reads=True), effects)
        return effects

    def write(
        self,
        now: Moment,
        key: SharePartitionKey,
        state_epoch: int,
        value: ShareUpdateValue,
        handle: Handle,
    ) -> Effects:
        """What has changed on the leader; its ``snapshot_epoch`` does not matter."""
        effects = Effects()
        known_leader, known_state = self._epochs.get(key, (-1, -1))
        if value.leader_epoch < known_leader:
            effects.reply(handle, StateResult(ErrorCode.FENCED_LEADER_EPOCH))
        elif state_epoch != known_state:  # deleted, if it is not known
            effects.reply(handle, StateResult(ErrorCode.FENCED_STATE_EPOCH))
        else:
            self._epochs[key] = value.leader_epoch, known_state
            self._write(now, value, _PendingRequest(handle, key), effects)
        return effects

    def initialize(
        self,
        now: Moment,
        key: SharePartitionKey,
        state_epoch: int,
        start: int,
        handle: Handle,
        unclean_epoch: int = -1,
    ) -> Effects:
        """Let the group begin at ``start``, or where its settings say (-1); forget the rest.

        ``unclean_epoch`` is that of the partition's latest unclean election. Storing it shows that
        ``start`` does not refer to records that were lost then.
        """
        effects = Effects()
        known_leader, known_state = self._epochs.get(key, (-1, -1))
        if state_epoch < known_state:
            effects.reply(handle, StateResult(ErrorCode.FENCED_STATE_EPOCH))
            return effects
        known_leader = max(known_leader, unclean_epoch)
        self._epochs[key] = known_leader, state_epoch
        known = self._known.get(key)
        value = ShareSnapshotValue(
            snapshot_epoch=0 if known is None else known.snapshot_epoch + 1,
            state_epoch=state_epoch,
            leader_epoch=known_leader,
            start_offset=start,
            delivery_complete_count=0 if start >= 0 else -1,
            create_timestamp=now.wall_ms,
            write_timestamp=now.wall_ms,
        )
        self._append([snapshot_record(key, value)], _PendingRequest(handle, key), effects)
        return effects

    def delete(self, key: SharePartitionKey, handle: Handle) -> Effects:
        effects = Effects()
        self._epochs.pop(key, None)
        self._append([snapshot_record(key, None)], _PendingRequest(handle, key), effects)
        return effects

    def summary(self, key: SharePartitionKey) -> StateResult:
        """What is committed, without raising any epoch."""
        return StateResult(ErrorCode.NONE, self._stored(key))

    def forget_topics(
        self, is_live: Callable[[UUID], bool], deleted: Collection[UUID] | None = None
    ) -> Effects:
        """Delete the state of deleted topics, in steps.

        ``deleted``: the topics that have just been deleted. None: any topic may have been.
        """
        if deleted is None:
            deleted = [topic_id for topic_id in self._by_topic.topics if not is_live(topic_id)]
        elif len(deleted) > len(self._by_topic.topics):  # every shard hears of all topics
            deleted = [topic_id for topic_id in self._by_topic.topics if topic_id in deleted]
        self._by_topic.mark_deleted(deleted)
        return self._remove_leftovers()

    def _remove_leftovers(self) -> Effects:
        effects = Effects()
        if self.next_deadline() is not None:
            keys = [key for _, key in self._by_topic.leftovers(steps.TOMBSTONES_PER_STEP)]
            for key in keys:
                self._epochs.pop(key, None)
            self._next_removal = None
            effects.write([snapshot_record(key, None) for key in keys], _LEFTOVERS)
        return effects

    # -- records

    def _write(
        self, now: Moment, value: ShareUpdateValue, asked: _PendingRequest, effects: Effects
    ) -> None:
        records = []
        key = asked.key
        known = self._known.get(key)
        if known is not None:
            value.snapshot_epoch = known.snapshot_epoch
        elif not self._pending[key]:
            first = ShareSnapshotValue(
                leader_epoch=value.leader_epoch,
                start_offset=UNCHANGED,
                create_timestamp=now.wall_ms,
                write_timestamp=now.wall_ms,
            )
            records.append(snapshot_record(key, first))
        records.append(update_record(key, value))
        self._append(records, asked, effects)

    def _append(self, records: Sequence[Record], asked: _PendingRequest, effects: Effects) -> None:
        self._pending[asked.key] += 1
        if records[-1].value is not None:  # its topic may be deleted before it is committed
            self._by_topic.add(asked.key.topic_id, asked.key)
        effects.write(records, asked)

    def _snapshots_due(self, now: Moment, key: SharePartitionKey) -> list[Record]:
        """Of this share partition, if it was updated often, and of the one that is furthest behind.

        A snapshot has what is committed, so there must be nothing else in the log.
        """
        due = []
        known = self._known.get(key)
        if known is not None and known.updates >= self._updates_per_snapshot():
            due.append(key)
        oldest = next(iter(self._snapshots), key)
        if oldest != key and self._end_offset - self._snapshots[oldest] > STALE_AFTER:
            due.append(oldest)
        return [
            self._snapshot(now, each)
            for each in due
            if not self._pending[each] and not self._by_topic.is_deleted(each.topic_id)
        ]

    def _snapshot(self, now: Moment, key: SharePartitionKey) -> Record:
        known = self._known[key]
        known.updates = 0  # until this one is committed
        return snapshot_record(
            key,
            ShareSnapshotValue(
                snapshot_epoch=known.snapshot_epoch + 1,
                state_epoch=known.state_epoch,
                leader_epoch=known.leader_epoch,
                start_offset=known.runs.start,
                delivery_complete_count=known.completed,
                create_timestamp=known.created_ms,
                write_timestamp=now.wall_ms,
                state_batches=encoded_batches(_batches(known.runs)),
            ),
        )

    def _stored(self, key: SharePartitionKey) -> StoredState | None:
        known = self._known.get(key)
        if known is None:
            return None
        return StoredState(
            known.state_epoch,
            known.leader_epoch,
            known.runs.start,
            known.completed,
            _batches(known.runs),
        )

    # -- the state machine

    def replay(self, record: Record) -> None:
        raise AssertionError("the records of this log build on each other")

    def replay_at(self, offset: int, record: Record) -> None:
        self._end_offset = offset + 1
        found = read_record(record)
        if found is None:
            return
        key = found.key
        if isinstance(found, SnapshotRecord):
            self._snapshots.pop(key, None)
            self._known.pop(key, None)
            if found.value is None:
                self._by_topic.discard(key.topic_id, key)
            else:
                self._by_topic.add(key.topic_id, key)
                self._snapshots[key] = offset
                self._known[key] = _from_snapshot(found.value)
        elif (known := self._known.get(key)) is not None:
            # Of what is older than the first snapshot, a later one has everything that counts.
            _update(known, found.value)

    @property
    def needed_from(self) -> int:
        """Nothing before this offset counts any more."""
        return next(iter(self._snapshots.values()), self._end_offset)

    def on_loaded(self, now: Moment) -> Effects:
        self._epochs = {key: (k.leader_epoch, k.state_epoch) for key, k in self._known.items()}
        return Effects()

    def on_committed(self, now: Moment, write: Write) -> Effects:
        effects = Effects()
        if isinstance(asked := write.context, _PendingRequest):
            key = asked.key
            self._settle(key)
            # It may have been deleted after this request was accepted.
            gone = key not in self._known and write.records[-1].value is not None
            error = ErrorCode.FENCED_STATE_EPOCH if gone else ErrorCode.NONE
            effects.reply(
                asked.handle, StateResult(error, self._stored(key) if asked.reads else None)
            )
            if records := self._snapshots_due(now, key):
                effects.write(records)
        elif write.context is _LEFTOVERS:
            self._next_removal = now.seconds
        return effects

    def on_failed(self, now: Moment, write: Write, error: ErrorCode) -> Effects:
        effects = Effects()
        if isinstance(asked := write.context, _PendingRequest):
            key = asked.key
            self._settle(key)
            if not self._pending[key]:
                self._epochs.pop(key, None)
                if (known := self._known.get(key)) is not None:
                    self._epochs[key] = known.leader_epoch, known.state_epoch
            effects.reply(asked.handle, StateResult(error))
        elif write.context is _LEFTOVERS:
            self._next_removal = now.seconds + steps.STEP_RETRY
        return effects

    def _settle(self, key: SharePartitionKey) -> None:
        self._pending[key] -= 1
        if not self._pending[key]:
            del self._pending[key]

    def next_deadline(self) -> float | None:
        return self._next_removal if self._by_topic.has_leftovers else None

    def on_time(self, now: Moment) -> Effects:
        return self._remove_leftovers()

    def on_unload(self) -> Effects:
        return Effects()


def _batches(runs: Runs) -> tuple[StateBatch, ...]:
    """What somebody has said something about."""
    return tuple(
        StateBatch(run.first, run.last, run.state, run.deliveries)
        for run in runs
        if run.deliveries or run.state is DeliveryState.COMPLETE
    )


def _from_snapshot(value: ShareSnapshotValue) -> _LoggedState:
    runs = Runs(value.start_offset)
    runs.apply(value.start_offset, decoded_batches(value.state_batches))
    return _LoggedState(
        value.snapshot_epoch,
        value.state_epoch,
        value.leader_epoch,
        value.create_timestamp,
        value.delivery_complete_count,
        runs,
    )


def _update(known: _LoggedState, value: ShareUpdateValue) -> None:
    known.leader_epoch = max(known.leader_epoch, value.leader_epoch)
    known.updates += 1
    if value.start_offset != UNCHANGED:
        known.runs.apply(value.start_offset, decoded_batches(value.state_batches))
        known.completed = value.delivery_complete_count
