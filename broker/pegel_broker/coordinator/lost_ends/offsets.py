"""Moves committed offsets back if they point to records that their partition has lost.

New records get the offsets of lost ones, so the group would skip them. The log's current end proves
nothing, because it may have grown since. Instead, each offset is stored with its partition's leader
epoch. An offset from before an unclean election is *unchecked*, and no client gets it. The
coordinator asks the leader where the log ended at that election, and commits the offset again: no
higher than that end, and with the current epoch.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from pegel.errors import PegelError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.offset_for_leader_epoch import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderEpochResponse,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)
from pegel.runtime import Clock
from pegel_broker.coordinator.group.offsets import CommittedOffset
from pegel_broker.coordinator.group.records import OffsetCommitValue
from pegel_broker.coordinator.group.shard import GroupShard, OffsetToCommit
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.coordinator.lost_ends.corrections import Corrections
from pegel_broker.coordinator.lost_ends.retrying import RetriedCheck
from pegel_broker.coordinator.runtime import steps
from pegel_broker.coordinator.runtime.runtime import CoordinatorRuntime
from pegel_controller.metadata import MetadataImage, PartitionState

_log = logging.getLogger("pegel.broker")

TIMEOUT = 5.0
# Seconds for which a new coordinator keeps consumers waiting for a partition that is being
# recovered. The wait is limited, because those consumers read none of their partitions meanwhile.
RECOVERY_WAIT = 30.0


class _Question(NamedTuple):
    """Asks a partition's leader where ``epoch`` ends."""

    leader: int
    leader_epoch: int
    topic: str
    partition: int
    epoch: int


class _Unchecked(NamedTuple):
    group_id: str
    offset: CommittedOffset
    question: _Question


def _epoch_to_check(state: PartitionState, offset: CommittedOffset) -> int | None:
    return None if offset.log_epoch < 0 else state.last_epoch_before_loss(offset.log_epoch)


class OffsetCheck:
    """Checks the offsets of the groups that this broker coordinates."""

    def __init__(
        self,
        clock: Clock,
        image: Callable[[], MetadataImage],
        groups: CoordinatorRuntime[GroupShard],
        peers: InterBrokerClient,
        corrections: Corrections,
    ) -> None:
        self._clock = clock
        self._image = image
        self._groups = groups
        self._peers = peers
        self._corrections = corrections
        self._loaded_at = clock.monotonic()
        # The leaders' answers in the latest round. An offset that they confirm is given out before
        # it is committed again, because an open transaction can hold that commit up for minutes.
        self._ends: dict[_Question, int] = {}
        self.task = RetriedCheck("check offsets", self._check_all)

    def on_loaded(self) -> None:
        """Note that this broker has become the coordinator of further groups."""
        self._loaded_at = self._clock.monotonic()
        self.task.wake()

    def must_wait(
        self, shard: GroupShard, group_id: str, wanted: Iterable[tuple[str, Sequence[int]]] | None
    ) -> bool:
        """Whether a client has to ask again, because one of these offsets may yet move back.

        ``wanted`` has the partitions by topic. Tools pass None for all partitions; they do not wait
        for an election.
        """
        awaits_leaders = self._clock.monotonic() < self._loaded_at + RECOVERY_WAIT
        if wanted is None:
            awaits_leaders = False
            wanted = [(topic, [partition]) for topic, partition, _ in shard.all_offsets(group_id)]
        image = self._image()
        for topic, partitions in wanted:
            for partition in partitions:
                state = image.partition(topic, partition)
                if state is None or not (state.unclean_epochs or state.last_known_elr):
                    continue
                if (offset := shard.offset(group_id, topic, partition)) is None:
                    continue
                epoch = _epoch_to_check(state, offset)
                if state.leader >= 0 and epoch is not None:
                    asked = _Question(state.leader, state.leader_epoch, topic, partition, epoch)
                    if asked not in self._ends or offset.offset > self._ends[asked]:
                        self.task.wake()
                        return True
                is_unchecked = epoch is not None
                if state.leader < 0 and awaits_leaders and (is_unchecked or state.last_known_elr):
                    return True
        return False

    async def _check_all(self) -> bool:
        """Check each unchecked offset whose partition has a leader; return True if none is left."""
        topics = {
            name
            for name, topic in self._image().topics_by_name.items()
            if any(state.unclean_epochs for state in topic.partitions)
        }
        is_done = True
        ends: dict[_Question, int] = {}
        silent: set[int] = set()
        for number in self._groups.partitions() if topics else ():
            found = await self._find_unchecked(number, topics)
            is_done = is_done and not found
            await self._ask({one.question for one in found} - ends.keys(), ends, silent)
            known = [one for one in found if one.question in ends]
            for first in range(0, len(known), steps.GROUPS_PER_STEP):
                some = known[first : first + steps.GROUPS_PER_STEP]
                await asyncio.gather(
                    *(self._commit(number, one, ends[one.question]) for one in some)
                )
        self._ends = ends
        return is_done

    async def _find_unchecked(self, number: int, topics: set[str]) -> list[_Unchecked]:
        loaded = self._groups.shard(number)
        if loaded is None or not loaded.ready:
            return []
        found, checks = [], 0
        for group_id, group in list(loaded.machine.groups.items()):
            checks += 1
            for topic in sorted(topics.intersection(group.offsets.topics)):
                for partition, offset in group.offsets.of_topic(topic):
                    checks += 1
                    state = self._image().partition(topic, partition)
                    if state is None or state.leader < 0:
                        continue
                    if (epoch := _epoch_to_check(state, offset)) is not None:
                        asked = _Question(state.leader, state.leader_epoch, topic, partition, epoch)
                        found.append(_Unchecked(group_id, offset, asked))
            if checks >= steps.CHECKS_PER_STEP:
                checks = 0
                await asyncio.sleep(0)
        return found

    async def _ask(
        self, questions: set[_Question], ends: dict[_Question, int], silent: set[int]
    ) -> None:
        """Add the leaders' answers to ``ends``, and the leaders that give none to ``silent``."""
        for question in sorted(questions):
            if question.leader in silent:
                continue
            asked = OffsetForLeaderPartition(
                partition=question.partition,
                current_leader_epoch=question.leader_epoch,
                leader_epoch=question.epoch,
            )
            request = OffsetForLeaderEpochRequest(
                topics=[OffsetForLeaderTopic(topic=question.topic, partitions=[asked])]
            )
            try:
                response = await self._peers.ask(question.leader, request, TIMEOUT)
            except PegelError as error:
                _log.info("cannot check offsets with broker %d: %s", question.leader, error)
                silent.add(question.leader)
                continue
            assert isinstance(response, OffsetForLeaderEpochResponse)
            answer = response.topics[0].partitions[0]
            if not answer.error_code and answer.end_offset >= 0:
                ends[question] = answer.end_offset

    async def _commit(self, number: int, unchecked: _Unchecked, end: int) -> None:
        group_id, old, question = unchecked
        is_lost = old.offset > end
        value = OffsetCommitValue(
            offset=end if is_lost else old.offset,
            leader_epoch=-1 if is_lost else old.leader_epoch,
            metadata=old.metadata,
            commit_timestamp=old.commit_timestamp,
            expire_timestamp=old.expire_timestamp,
            topic_id=old.topic_id,
            log_epoch=question.leader_epoch,
        )
        new = OffsetToCommit(question.topic, question.partition, value)
        answer: asyncio.Future[tuple[ErrorCode]] = self._groups.loop.create_future()
        if self._groups.call(number, lambda s, _now: s.replace_offset(group_id, old, new, answer)):
            return
        if await answer == (ErrorCode.NONE,) and is_lost:
            self._corrections.add(
                f"{question.topic}-{question.partition}",
                f"group {group_id} was moved back from offset {old.offset} to {end}",
            )
