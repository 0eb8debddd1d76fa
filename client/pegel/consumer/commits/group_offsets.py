"""Keeps one rule: once a group has a position, the program gets every later record at least once.

Every offset that a consumer takes from its group or gives to it passes through ``GroupOffsets``:

* A partition starts at its committed offset. Without one, ``offset_reset`` chooses the start. An
  end is committed, so that the partition's next owner does not choose a later one.
* Only the program's own commits can include a record that the program has not processed.
* An automatic commit waits for the output that the client had accepted before (``OutputGate``).
* What a transaction will commit is not committed outside it.
* Nothing is committed for a revoked partition, because its new owner may have committed more.
* An offset of a deleted topic is not committed for a new topic of the same name.

If the log itself has lost records, ``Positions`` goes on with those that remain, and warns.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

from pegel.cluster.cluster import Cluster
from pegel.cluster.coordinator import Coordinator
from pegel.cluster.ending import ClosingWait, current_ending
from pegel.cluster.list_offsets import EARLIEST, LATEST
from pegel.cluster.patience import SHORT_WAIT
from pegel.config import ConsumerOptions
from pegel.consumer.commits.commit_hold import CommitHold
from pegel.consumer.commits.latest import Ends
from pegel.consumer.commits.offsets import (
    AutoCommit,
    ByHand,
    fetch_offsets,
    not_deleted,
    not_in_time,
)
from pegel.consumer.commits.output_gate import ConsumerResults, OutputGate
from pegel.consumer.commits.quick_commits import QuickCommit, QuickCommits
from pegel.consumer.commits.stored_offsets import StoredOffsets
from pegel.consumer.commits.topic_ids import SendCommit, TopicIds, commit_unless_deleted, is_deleted
from pegel.consumer.fetching.fetcher import Fetcher
from pegel.consumer.members.classic_heartbeats import Identity
from pegel.consumer.reading.progress import Progress, RewindPoint
from pegel.consumer.subscription import UNKNOWN, PartitionState, Subscription
from pegel.errors import NoOffsetError, PegelError, RequestTimeoutError
from pegel.protocol.errors import ErrorCode
from pegel.runtime.logging.limited_log import LimitedLog, some
from pegel.runtime.processes.caller import has_failed, has_finished
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.types import CommittedOffset, TopicPartition

_log = logging.getLogger("pegel.consumer")

_OUTPUT_IS_LATE = (
    "the last records are not committed and will be read again, because the client's producers "
    "have not delivered what was sent before"
)


class GroupOffsets:
    """The committed offsets of the partitions that one consumer reads.

    Args:
        ends: for ``offset_reset="latest"``.
        transaction_wait: see ``CommitHold``.
    """

    def __init__(
        self,
        coordinator: Coordinator,
        send: SendCommit,
        *,
        cluster: Cluster,
        options: ConsumerOptions,
        subscription: Subscription,
        progress: Progress,
        fetcher: Fetcher,
        results: ConsumerResults,
        ends: Ends | None,
        transaction_wait: Callable[[], float],
    ) -> None:
        self._coordinator, self._send = coordinator, send
        self._cluster, self._options, self._subscription = cluster, options, subscription
        self._progress, self._fetcher, self._ends = progress, fetcher, ends
        self._log = LimitedLog(_log, cluster.clock)
        is_automatic = options.commit == "batch"
        self._auto = AutoCommit(self._start_commit, fetcher.fail) if is_automatic else None
        self.gate = OutputGate(cluster, results, coordinator.name, self._commit_soon)
        self._hold = CommitHold(
            transaction_wait, self.gate.add, lambda: has_failed(progress.caller)
        )
        self._stored = StoredOffsets()
        self._quick = QuickCommits(coordinator, self._stored, self._auto, progress)
        self._uses_transactions = False
        self._is_closing = False
        # With commit="manual", starts wait here until the program gives the group a position.
        self._unsaved_starts: dict[TopicPartition, CommittedOffset] = {}
        # Partitions that were revoked at some time; with the committed offset at their return.
        self._given_up: dict[TopicPartition, RewindPoint | None] = {}
        # Partitions of which the program may still have offsets that belong to a deleted topic.
        self._recreated: set[TopicPartition] = set()
        fetcher.deletions.on_recreated = self._on_recreated

    async def committed(
        self, partitions: Sequence[TopicPartition], timeout: float
    ) -> dict[TopicPartition, CommittedOffset]:
        return await fetch_offsets(self._coordinator, partitions, timeout=timeout)

    async def _all_committed(self, timeout: float) -> dict[TopicPartition, CommittedOffset]:
        return await fetch_offsets(self._coordinator, None, timeout=timeout, require_stable=False)

    def has_uncommitted(self) -> bool:
        """Whether the program has got records that a commit has yet to include."""
        partitions = self._subscription.states
        if self._auto is not None:
            return self._progress.busy or any(
                self._hold.holds(tp) or self.gate.holds(tp) for tp in partitions
            )
        return self._options.commit != "none" and any(
            self._progress.uncommitted_from(tp) is not None for tp in partitions
        )

    # -- where reading starts

    async def before_joining(self, timeout: float) -> None:
        """Find out which partitions the group has read before. Raises a retriable PegelError.

        After joining, the starts that the other first members commit would make it look old.
        """
        if self._ends is None or self._options.commit == "none":
            return
        try:
            self._ends.on_earlier_offsets(await self._all_committed(timeout))
        except PegelError as error:
            if error.retriable:  # otherwise joining fails too, and its error says more
                raise

    async def find_positions(self, partitions: Iterable[TopicPartition], timeout: float) -> None:
        """Give a position to those of these partitions that lack one. Raises PegelError."""
        states = self._subscription.states
        unset = [states[tp] for tp in partitions if tp in states and states[tp].needs_start]
        found: dict[TopicPartition, CommittedOffset] = {}
        if unset and self._options.commit != "none":
            wanted = [state.topic_partition for state in unset]
            found = await fetch_offsets(self._coordinator, wanted, timeout=timeout)
        await self.start_at(unset, found, timeout)

    async def start_at(
        self,
        states: Sequence[PartitionState],
        found: Mapping[TopicPartition, CommittedOffset],
        timeout: float,
    ) -> None:
        """Start at the committed offsets in ``found``, and elsewhere as ``offset_reset`` says."""
        self._fetcher.deletions.check()
        chosen: list[tuple[PartitionState, int]] = []
        for state in states:
            tp = state.topic_partition
            if not state.needs_start or self._subscription.states.get(tp) is not state:
                continue  # the program has sought, or the partition is gone
            if (committed := found.get(tp)) is not None:
                _log.debug("%s: reading from the committed offset %d", tp, committed.offset)
                state.seek(committed.offset, committed.leader_epoch)
                if tp in self._given_up:
                    self._given_up[tp] = RewindPoint(state, state.generation, committed.offset)
            elif self._options.offset_reset == "none":
                self._fetcher.stop(state, _no_offset(self._coordinator.name, tp))
            elif (start := self._choose_start(tp)) in {EARLIEST, LATEST}:
                state.request_reset(start)
            else:
                self._save_start(tp, start)
                chosen.append((state, start))
        if chosen:
            listed = some(f"{state.topic_partition} at {start}" for state, start in chosen)
            _log.info("group %r has no offsets yet; starting %s", self._coordinator.name, listed)
            try:
                await self.flush_or_warn(timeout)  # the first record may crash the program
            finally:
                for state, start in chosen:
                    if state.needs_start:
                        state.seek(start)

    def _choose_start(self, tp: TopicPartition) -> int:
        return EARLIEST if self._ends is None else self._ends.start(tp)

    def _save_start(self, tp: TopicPartition, offset: int) -> None:
        self._stored.forget([tp])
        if self._auto is not None:
            self._auto.finished(tp, CommittedOffset(offset))
        elif self._options.commit == "manual":
            self._unsaved_starts[tp] = CommittedOffset(offset)

    def _on_recreated(self, topic: str) -> None:
        partitions = self._subscription.topics[topic]
        if self._auto is not None:
            self._auto.forget(partitions)
        self._forget_waiting(partitions)
        self._progress.on_deleted(partitions)
        self._recreated |= partitions

    def _on_started(self, tp: TopicPartition, offset: int) -> None:
        """A look-up has found the start of a partition without a committed offset."""
        # With "earliest", the next owner starts no later anyway, unless a broker that takes commits
        # only by name has stored an offset of a deleted topic.
        if self._ends is not None or tp in self._recreated:
            self._save_start(tp, offset)

    # -- automatic commits

    def note_processed(self) -> None:
        """Pass what the program has finished of its current batches to ``on_processed``."""
        for tp, position in self._progress.finished().items():
            self.on_processed(tp, position)

    def on_processed(self, tp: TopicPartition, position: CommittedOffset) -> None:
        """The program has processed everything before ``position``."""
        if self._auto is not None and not (
            self._uses_transactions or self._stored.has(tp, position)
        ):
            self._stored.forget([tp])
            self._hold.add(tp, position)

    def on_moved(self, state: PartitionState, before: int) -> None:
        """A position has moved, with no record for the program in between.

        Args:
            before: the earlier position; ``UNKNOWN`` if the partition has just got its start.
        """
        tp, position = state.topic_partition, CommittedOffset(state.position, state.position_epoch)
        if before == UNKNOWN:
            self._on_started(tp, state.position)
        elif not self._progress.pass_over(state, before):
            self.on_processed(tp, position)
        elif self._auto is not None:
            self._stored.forget([tp])
            self.gate.add(tp, position)

    def _commit_soon(self, tp: TopicPartition, position: CommittedOffset) -> None:
        if self._auto is not None:
            self._auto.finished(tp, position)

    def _start_commit(
        self, offsets: Mapping[TopicPartition, CommittedOffset]
    ) -> asyncio.Task[object]:
        known = not_deleted(self._cluster.metadata, offsets)
        timeout = self._cluster.options.request_timeout
        work = self._send_owned(known, timeout, self._subscription.topic_ids)
        return asyncio.get_running_loop().create_task(work)

    async def _send_owned(
        self, offsets: Mapping[TopicPartition, CommittedOffset], timeout: float, ids: TopicIds
    ) -> Mapping[TopicPartition, CommittedOffset]:
        """Commit, and return the offsets that were not left out. Raises PegelError."""
        revoked = self._subscription.revoked
        metadata = self._cluster.metadata
        owned = {
            tp: offset
            for tp, offset in offsets.items()
            if tp not in revoked and not is_deleted(metadata.view, ids, tp.topic)
        }
        return await commit_unless_deleted(metadata, self._send, owned, timeout, ids)

    # -- the program's commits

    async def commit(
        self,
        offsets: Mapping[TopicPartition, CommittedOffset],
        timeout: float,
        *,
        in_hook: bool,
        moved_only: bool,
    ) -> None:
        """Commit what the program asks for, except for outdated offsets. Raises PegelError.

        Args:
            moved_only: leave out the offsets that the group already has.
        """
        ids = self._subscription.topic_ids
        if self._recreated:
            offsets = self._without_deleted(offsets, in_hook=in_hook)
        if not in_hook:  # ``on_assigned`` may commit the offsets at which partitions are to start
            if returned := [tp for tp in offsets if tp in self._given_up]:
                await self.find_positions(returned, timeout)
            self._fetcher.deletions.check()
        if moved_only:
            offsets = self._stored.moved(offsets)
        offsets = self._without_outdated(offsets)
        try:
            async with ByHand(self._auto, offsets, timeout) as left:
                self._forget_waiting(offsets)
                changes = self._stored.changes
                send = self._send_with_starts if self._unsaved_starts else self._send_owned
                stored = await send(offsets, left, ids)
        except BaseException as error:
            self._stored.forget(offsets)
            self._on_failed(error)
            raise
        if not self._uses_transactions:  # a transaction's offsets take effect at an unknown time
            self._stored.on_committed(stored, changes)

    def commit_quickly(
        self,
        offsets: Mapping[TopicPartition, CommittedOffset],
        who: Identity | None,
        wake: Callable[[], object],
        *,
        moved_only: bool,
    ) -> QuickCommit | None:
        """Begin what ``commit`` would do, if only one partition has moved on; else return None.

        The partition's previous commit has passed the checks of ``commit``, so they are not
        repeated. Every event that could change their result calls ``_stored.forget``.
        """
        self._fetcher.deletions.check()
        moved = self._stored.moved(offsets) if moved_only else offsets
        subscription = self._subscription
        if len(moved) != 1 or self._unsaved_starts or self._uses_transactions:
            return None
        (tp,) = moved
        exists = tp.topic in self._cluster.metadata.view.topics
        if not exists or tp in subscription.revoked or tp in self._recreated:
            return None
        return self._quick.send(offsets, moved, who, subscription.topic_ids, wake)

    async def finish(self, quick: QuickCommit, timeout: float, waited: float) -> None:
        """Go on with a quick commit that is slow or has failed, as ``commit`` would.

        Args:
            waited: the seconds of ``timeout`` that have passed.
        """
        now = asyncio.get_running_loop().time
        ends = now() + timeout - waited
        try:
            await quick.wait(timeout, waited)
            if not quick.is_confirmed:
                current = self._without_outdated(quick.sent)
                quick.confirm(await self._send_owned(current, ends - now(), quick.ids))
        except PegelError as error:
            self._on_failed(error)
            raise
        finally:
            quick.end()

    def _on_failed(self, error: BaseException) -> None:
        """Note whether a manual commit has timed out, which shortens the wait of ``close``."""
        if self._auto is not None and isinstance(error, PegelError):
            self._auto.is_overdue |= error.retriable or error.code is ErrorCode.REQUEST_TIMED_OUT

    def _without_outdated(
        self, offsets: Mapping[TopicPartition, CommittedOffset]
    ) -> dict[TopicPartition, CommittedOffset]:
        current = {tp: at for tp, at in offsets.items() if not self._is_outdated(tp, at.offset)}
        if len(current) < len(offsets):
            self._log.warning(
                "group %r: not committing %s, because the group has revoked those partitions since "
                "they were read; commit in on_revoked instead",
                self._coordinator.name,
                some(f"{tp} at {at.offset}" for tp, at in offsets.items() if tp not in current),
            )
        return current

    def _without_deleted(
        self, offsets: Mapping[TopicPartition, CommittedOffset], *, in_hook: bool
    ) -> dict[TopicPartition, CommittedOffset]:
        """Leave out offsets that the program cannot have reached in a topic that is new."""
        kept = dict(offsets)
        for tp in sorted(self._recreated & offsets.keys() & self._subscription.states.keys()):
            state = self._subscription.states[tp]
            chooses_start = in_hook and state.needs_start
            if chooses_start or offsets[tp].offset <= max(0, self._progress.position(state)):
                continue
            self._log.warning(
                "group %r: not committing %s at %d, because the topic was created again and has "
                "not been read that far; to skip records, seek first",
                self._coordinator.name,
                tp,
                kept.pop(tp).offset,
            )
        return kept

    def _is_outdated(self, tp: TopicPartition, offset: int) -> bool:
        """Whether committing ``offset`` could undo what another owner has committed."""
        if tp in self._subscription.revoked:
            return True
        resumed = self._given_up.get(tp)
        if resumed is None or resumed.state.generation != resumed.generation:
            return False  # after a seek, the program goes back on purpose
        return offset < resumed.offset

    async def _send_with_starts(
        self, offsets: Mapping[TopicPartition, CommittedOffset], timeout: float, ids: TopicIds
    ) -> Mapping[TopicPartition, CommittedOffset]:
        starts = not_deleted(self._cluster.metadata, self._unsaved_starts)
        stored = await self._send_owned({**starts, **offsets}, timeout, ids)
        self._forget_waiting(starts)
        return stored

    def begin_transaction(self) -> None:
        """From now on, only transactions commit the records that the program gets."""
        has_committed = self._hold.is_released and not self._uses_transactions
        if has_committed:
            _log.warning(
                "group %r: records that were processed before this consumer's first transaction "
                'are committed already, and an abort does not bring them back; use commit="manual" '
                "if they belong to the transaction",
                self._coordinator.name,
            )
        self._uses_transactions = True
        self._hold.discard()
        self._progress.begin(rest_is_committed=has_committed)

    async def commit_in_transaction(
        self, offsets: Mapping[TopicPartition, CommittedOffset], timeout: float, send: SendCommit
    ) -> None:
        """Add offsets to a transaction with ``send``. Raises PegelError."""
        ids = self._subscription.topic_ids
        async with ByHand(self._auto, offsets, timeout) as left:
            await self._send_with_starts({}, left, ids)
            self._forget_waiting(offsets)
            await commit_unless_deleted(self._cluster.metadata, send, offsets, left, ids)

    # -- giving partitions up

    async def flush(self, timeout: float) -> None:
        """Wait for the automatic commits. Raises PegelError."""
        if self._auto is None:
            return
        try:  # only briefly: a slow producer must not cost a member its place in the group
            async with time_limit(
                min(timeout / 2, SHORT_WAIT, self._options.max_poll_interval / 4)
            ):
                await self.gate.drain()
        except TimeoutError:
            self._log.warning("group %r: %s", self._coordinator.name, _OUTPUT_IS_LATE)
        await self._auto.flush(timeout)

    async def deliver_commits(self, *, is_stopped: bool) -> None:
        """On closing: wait for the automatic commits for as long as that helps.

        Raises:
            CommitFailedError: closing has given them up.
            PegelError: not committed, for another reason than a rebalance.
        """
        auto = self._auto
        if auto is None:
            return
        failure = auto.failure
        if failure is not None and failure is self._fetcher.error:  # No read has reported it.
            raise failure
        what = f"the last commit of group {self._coordinator.name!r}"
        has_output = True
        wait = ClosingWait(
            current_ending(),
            self._cluster.options.request_timeout,
            progress=lambda: (auto.commits, self._cluster.outbox.delivered * has_output),
            is_counted_on=lambda: not (is_stopped or auto.is_overdue),
            describe=lambda: (
                f"{what}: "
                + (
                    "earlier sends are not acknowledged"
                    if has_output
                    else "its coordinator does not respond"
                )
            ),
        )
        is_drained = await wait.until(self.gate.drain)
        has_output = False
        await self.gate.close()
        if not is_drained:
            raise RequestTimeoutError(f"group {self._coordinator.name!r}: {_OUTPUT_IS_LATE}")
        if not await wait.until(auto.deliver):
            await auto.close()
            auto.forget(self._subscription.states)
            raise not_in_time(round(wait.elapsed(), 1)) from auto.failure

    async def flush_or_warn(self, timeout: float) -> None:
        """Wait for the automatic commits; a failure is logged."""
        try:
            await self.flush(timeout)
        except PegelError as error:
            _log.warning("%s", error)

    async def hand_over(self, timeout: float) -> None:
        """Commit what the partitions' next owners need; a failure is logged."""
        await self.flush_or_warn(timeout)
        try:
            if self._unsaved_starts and (
                self._uses_transactions or await self._all_committed(timeout / 2)
            ):
                await self._send_with_starts({}, timeout / 2, self._subscription.topic_ids)
        except PegelError as error:
            _log.warning("%s", error)

    def forget(self, partitions: Sequence[TopicPartition]) -> None:
        """Drop the commits that wait for these partitions, which get new owners."""
        self._warn_of_repeats(partitions)
        if self._auto is not None:
            self._auto.forget(partitions)
        self._forget_waiting(partitions)
        self._given_up |= dict.fromkeys(partitions)

    def _warn_of_repeats(self, partitions: Iterable[TopicPartition]) -> None:
        """Name the records that the program has got, and that wait for a transaction."""
        waiting = [
            f"{tp} from offset {offset}"
            for tp in partitions
            if self._uses_transactions or self._hold.holds(tp)
            if (offset := self._progress.uncommitted_from(tp)) is not None
        ]
        if waiting:
            self._log.warning(
                "group %r will read %s again, because no transaction has committed them; %s",
                self._coordinator.name,
                some(waiting),
                "discard any of these records that the program still holds"
                if self._uses_transactions
                else "if this consumer needs no transactions, give the transactional producer a "
                "client of its own",
            )

    def _forget_waiting(self, partitions: Collection[TopicPartition]) -> None:
        self._stored.forget(partitions)
        self.gate.forget(partitions)
        for tp in partitions:
            self._hold.forget(tp)
            self._unsaved_starts.pop(tp, None)

    def on_closing(self) -> None:
        """No transaction will come, but a reader that was cut short may have been preparing one."""
        if self._is_closing:  # a client asks before it closes its consumers in other tasks
            return
        self._is_closing = True
        if not current_ending().has_exception and has_finished(self._progress.caller):
            self._hold.release()
        else:
            self._warn_of_repeats(self._subscription.states)
            self._hold.abandon()

    async def close(self) -> None:
        self._hold.discard()
        try:
            await self.gate.close()
        finally:
            if self._auto is not None:
                await self._auto.close()


# Creates the ``GroupOffsets`` of a consumer, given its coordinator and its way to commit.
NewOffsets = Callable[[Coordinator, SendCommit], GroupOffsets]


def _no_offset(group: str, tp: TopicPartition) -> NoOffsetError:
    return NoOffsetError(
        f'group {group!r} has no offset for {tp}: call seek(), or set offset_reset to "earliest" '
        'or "latest"'
    )
