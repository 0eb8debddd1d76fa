"""Moves committed offsets back if they point to records that their partition has lost.

New records get the offsets of lost ones, so the group would skip them. The log's current end proves
nothing, because it may have grown since. Instead, each offset is stored with its partition's leader
epoch. An offset from before an unclean election is *unchecked*, and no client gets it. The
coordinator asks the leader where the log ended at that election, and commits the offset again: no
higher than that end, and with the current epoch.

Running consumers have positions of their own. If the group's offset was lost, its members are
removed, so that their commits are refused and they fetch the corrected offsets. If the offset is
intact, a member may still have read further. That is only a suspicion, which gets an ordinary
rebalance.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from typing import NamedTuple

from pegel.monitoring.reasons import Reason
from pegel.protocol.errors import ErrorCode
from pegel.runtime import Clock
from pegel_broker.coordinator.group.offsets import CommittedOffset
from pegel_broker.coordinator.group.records import OffsetCommitValue
from pegel_broker.coordinator.group.shard import GroupShard, OffsetToCommit
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.coordinator.lost_ends.commits import ANY_POSITION, keep_correction
from pegel_broker.coordinator.lost_ends.corrections import Corrections
from pegel_broker.coordinator.lost_ends.leaders import Question, RollCall, ask_leaders
from pegel_broker.coordinator.lost_ends.members import RunningMembers
from pegel_broker.coordinator.lost_ends.retrying import RetriedCheck
from pegel_broker.coordinator.runtime import steps
from pegel_broker.coordinator.runtime.runtime import CoordinatorRuntime
from pegel_controller.metadata import MetadataImage, PartitionState

# Seconds for which a new coordinator keeps consumers waiting for a partition that is being
# recovered. The wait is limited, because those consumers read none of their partitions meanwhile.
RECOVERY_WAIT = 30.0

# Topics and partitions, each with the offset that a group has committed there, if any.
StoredOffsets = Sequence[tuple[str, int, CommittedOffset | None]]


class _Unchecked(NamedTuple):
    group_id: str
    offset: CommittedOffset
    question: Question


def _epoch_to_check(state: PartitionState, offset: CommittedOffset) -> int | None:
    if offset.log_epoch < 0:  # An earlier release has stored this offset.
        return state.last_epoch_before_loss_since(offset.commit_timestamp)
    return state.last_epoch_before_loss(offset.log_epoch)


def _question(
    image: MetadataImage, topic: str, partition: int, offset: CommittedOffset
) -> Question | None:
    """Return what to ask about an offset; None if it is checked, or there is no leader to ask."""
    state = image.partition(topic, partition)
    if state is None or state.leader < 0 or (epoch := _epoch_to_check(state, offset)) is None:
        return None
    return Question(state.leader, state.leader_epoch, topic, partition, epoch)


class OffsetCheck:
    """Checks the offsets of the groups that this broker coordinates."""

    def __init__(
        self,
        clock: Clock,
        image: Callable[[], MetadataImage],
        groups: CoordinatorRuntime[GroupShard],
        partition_of: Callable[[str], int],
        peers: InterBrokerClient,
        corrections: Corrections,
        has_lost_power: Callable[[], bool],
    ) -> None:
        self._clock = clock
        self._image = image
        self._groups = groups
        self._partition_of = partition_of
        self._peers = peers
        self._corrections = corrections
        self._has_lost_power = has_lost_power
        self._members = RunningMembers(groups)
        self._roll_call = RollCall(image, peers)
        self._loaded_at = clock.monotonic()
        # The leaders' answers in the latest round. An offset that they confirm is given out before
        # it is committed again, because an open transaction can hold that commit up for minutes.
        self._ends: dict[Question, int] = {}
        self.task = RetriedCheck("check offsets", self._check_all)

    def on_loaded(self) -> None:
        """Note that this broker has become the coordinator of further groups."""
        self._loaded_at = self._clock.monotonic()
        if self._has_lost_power():
            self._roll_call.begin()
        self.task.wake()

    async def close(self) -> None:
        await self.task.close()
        await self._roll_call.task.close()

    def must_wait(
        self, shard: GroupShard, group_id: str, stored: StoredOffsets, *, is_tool: bool
    ) -> bool:
        """Whether a client has to ask again, because one of these offsets may yet move back.

        Tools ask for all offsets of a group; they do not wait for an election.
        """
        for topic, partition, offset in stored:
            if offset is not None and self._is_being_checked(topic, partition, offset):
                return True
        if is_tool:
            return False
        recovering = [
            offset is not None and self._is_recovering(topic, partition, offset)
            for topic, partition, offset in stored
        ]
        if not any(recovering):
            return False
        self._roll_call.task.wake()
        # A consumer that is no member cannot be made to ask again later. It loses nothing by
        # waiting if it has nothing else to read.
        if all(recovering) and not shard.groups[group_id].members:
            return True
        return self._clock.monotonic() < self._loaded_at + RECOVERY_WAIT

    def with_epoch(
        self, shard: GroupShard, group_id: str, topic: str, partition: int, offset: CommittedOffset
    ) -> CommittedOffset:
        """Give an offset a leader epoch if its consumer could learn of a loss in no other way.

        That is a consumer without membership, while the partition's host may have lost power. The
        client then checks the offset with the next leader (KIP-320). Nobody else gets this epoch:
        if the records at the offset are older, librdkafka commits nothing until it has passed them.
        """
        state = self._image().partition(topic, partition)
        if state is None or state.leader >= 0 or offset.leader_epoch >= 0:
            return offset
        # A host that refuses connections, or whose broker has stopped cleanly, has lost nothing.
        has_power = state.reason in {Reason.SHUTDOWN, Reason.KILLED, Reason.RESTARTED}
        if has_power or shard.groups[group_id].members:
            return offset
        return offset._replace(leader_epoch=offset.log_epoch)

    def admit(
        self, group_id: str, offsets: Sequence[OffsetToCommit], *, is_transactional: bool = False
    ) -> ErrorCode:
        """Keep a client's commit from undoing corrections; this may lower ``offsets``.

        Returns an error if the client has to try again, because its commit would replace an offset
        that is being checked.
        """
        image = self._image()
        affected = []
        for one in offsets:
            state = image.partition(one.topic, one.partition)
            if state is not None and state.unclean_epochs:
                affected.append((one, state))
        if not affected:
            return ErrorCode.NONE
        number = self._partition_of(group_id)
        if error := self._groups.check(number):
            return error
        shard = self._groups.machine(number)
        for (topic, partition, new), state in affected:
            stored = shard.offset(group_id, topic, partition)
            if stored is None:
                continue
            if self._is_being_checked(topic, partition, stored):
                return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
            keep_correction(state, stored, new)
            # The results of a transaction would be written twice if its offsets were lowered.
            asked = None if is_transactional else _question(image, topic, partition, stored)
            if asked and self._rebalance_if_in_doubt(number, _Unchecked(group_id, stored, asked)):
                # The offset stays unchecked, so that the next coordinator has the same doubt.
                new.offset, new.leader_epoch = min(new.offset, self._ends[asked]), -1
                new.log_epoch = asked.epoch
        return ErrorCode.NONE

    def _rebalance_if_in_doubt(self, number: int, unchecked: _Unchecked) -> bool:
        """Rebalance if a member may be beyond the end; return whether members have yet to join.

        A member that commits leader epochs notices a loss by itself.
        """
        group_id, offset, question = unchecked
        if offset.leader_epoch >= 0 or self._has_lost_nothing(question):
            return False
        return self._members.rebalance(number, group_id, question)

    def _has_lost_nothing(self, question: Question) -> bool:
        """Whether each leader since has proved that it had synced all committed records."""
        state = self._image().partition(question.topic, question.partition)
        return state is not None and state.unproven_epoch <= question.epoch

    def _is_being_checked(self, topic: str, partition: int, offset: CommittedOffset) -> bool:
        """Whether the offset awaits its leader's answer or its correction; if so, hurry those."""
        asked = _question(self._image(), topic, partition, offset)
        if asked is None or (asked in self._ends and offset.offset <= self._ends[asked]):
            return False
        self.task.wake()
        return True

    def _is_recovering(self, topic: str, partition: int, offset: CommittedOffset) -> bool:
        """Whether the partition may have lost its end, and no leader can tell yet."""
        if (topic, partition) in self._roll_call.missing:
            return True
        state = self._image().partition(topic, partition)
        if state is None or state.leader >= 0:
            return False
        return bool(state.last_known_elr) or _epoch_to_check(state, offset) is not None

    async def _check_all(self) -> bool:
        """Check each unchecked offset whose partition has a leader; return True if none is left."""
        topics = {
            name
            for name, topic in self._image().topics_by_name.items()
            if any(state.unclean_epochs for state in topic.partitions)
        }
        is_done = True
        ends: dict[Question, int] = {}
        asked: set[Question] = set()
        for number in self._groups.partitions() if topics else ():
            found = await self._find_unchecked(number, topics)
            is_done = is_done and not found
            questions = {one.question for one in found} - asked
            asked |= questions
            answers = await ask_leaders(self._peers, questions)
            ends |= {question: end for question, end in answers.items() if end >= 0}
            known = [one for one in found if one.question in ends]
            for first in range(0, len(known), steps.GROUPS_PER_STEP):
                some = known[first : first + steps.GROUPS_PER_STEP]
                await asyncio.gather(
                    *(self._commit(number, one, ends[one.question]) for one in some)
                )
        self._ends = ends
        if is_done:
            self._members.forget()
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
                    if asked := _question(self._image(), topic, partition, offset):
                        found.append(_Unchecked(group_id, offset, asked))
            if checks >= steps.CHECKS_PER_STEP:
                checks = 0
                await asyncio.sleep(0)
        return found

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
            stale_up_to=ANY_POSITION if is_lost else -1,
        )
        new = OffsetToCommit(question.topic, question.partition, value)
        if self._groups.check(number):
            return
        if not is_lost and self._rebalance_if_in_doubt(number, unchecked):
            return
        if not self._groups.machine(number).may_replace_offset(group_id, old, new):
            return
        if is_lost:
            self._members.remove(number, group_id)
        answer: asyncio.Future[tuple[ErrorCode]] = self._groups.loop.create_future()
        if self._groups.call(number, lambda s, _now: s.replace_offset(group_id, new, answer)):
            return
        if await answer == (ErrorCode.NONE,) and is_lost:
            self._corrections.add(
                f"{question.topic}-{question.partition}",
                f"group {group_id} was moved back from offset {old.offset} to {end}",
            )
