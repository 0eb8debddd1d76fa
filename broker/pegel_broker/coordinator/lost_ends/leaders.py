"""Asks the leaders of partitions where epochs end, and whether they are back after a power cut."""

from __future__ import annotations

import asyncio
import logging
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from typing import NamedTuple

from pegel.errors import PegelError
from pegel.protocol.messages.offset_for_leader_epoch import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderEpochResponse,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.coordinator.lost_ends.retrying import RetriedCheck
from pegel_controller.metadata import MetadataImage

_log = logging.getLogger("pegel.broker")

TIMEOUT = 5.0


class Question(NamedTuple):
    """Asks a partition's leader where ``epoch`` ends."""

    leader: int
    leader_epoch: int
    topic: str
    partition: int
    epoch: int


async def ask_leaders(
    peers: InterBrokerClient, questions: Iterable[Question]
) -> dict[Question, int]:
    """Return the end offsets from the leaders that respond; -1 if a leader cannot tell."""
    # A request may name a partition only once.
    requests: defaultdict[tuple[int, int], list[Question]] = defaultdict(list)
    asked: Counter[tuple[str, int]] = Counter()
    for one in sorted(questions):
        asked[one.topic, one.partition] += 1
        requests[one.leader, asked[one.topic, one.partition]].append(one)
    answers = await asyncio.gather(
        *(_ask_leader(peers, leader, some) for (leader, _), some in requests.items())
    )
    return {question: end for some in answers for question, end in some.items()}


async def _ask_leader(
    peers: InterBrokerClient, leader: int, questions: list[Question]
) -> dict[Question, int]:
    topics: defaultdict[str, list[OffsetForLeaderPartition]] = defaultdict(list)
    for _, leader_epoch, name, number, epoch in questions:
        topics[name].append(
            OffsetForLeaderPartition(
                partition=number, current_leader_epoch=leader_epoch, leader_epoch=epoch
            )
        )
    request = OffsetForLeaderEpochRequest(
        topics=[OffsetForLeaderTopic(topic=name, partitions=some) for name, some in topics.items()]
    )
    try:
        response = await peers.ask(leader, request, TIMEOUT)
    except PegelError as error:
        _log.info("cannot check offsets with broker %d: %s", leader, error)
        return {}
    assert isinstance(response, OffsetForLeaderEpochResponse)
    by_partition = {(one.topic, one.partition): one for one in questions}
    return {
        by_partition[topic.topic, answer.partition]: answer.end_offset
        for topic in response.topics
        for answer in topic.partitions
        if not answer.error_code
    }


class RollCall:
    """Finds out which partitions are back after this broker's host has lost power.

    Other hosts may have lost power too. The metadata lists their brokers as leaders until they are
    fenced, and shows a loss only once they return.

    Attributes:
        missing: the partitions for which no leader has responded yet.
    """

    def __init__(self, image: Callable[[], MetadataImage], peers: InterBrokerClient) -> None:
        self._image = image
        self._peers = peers
        self._has_begun = False
        self.missing: set[tuple[str, int]] = set()
        self.task = RetriedCheck("call leaders", self._call)

    def begin(self) -> None:
        if not self._has_begun:
            self._has_begun = True
            topics = self._image().topics_by_name.values()
            self.missing = {(t.name, n) for t in topics for n in range(len(t.partitions))}
            self.task.wake()

    async def _call(self) -> bool:
        image, questions = self._image(), []
        for key in sorted(self.missing):
            state = image.partition(*key)
            if state is None:
                self.missing.remove(key)
            elif state.leader >= 0:
                epoch = state.leader_epoch
                questions.append(Question(state.leader, epoch, *key, epoch))
        answered = await ask_leaders(self._peers, questions)
        self.missing -= {(one.topic, one.partition) for one in answered}
        return not self.missing
