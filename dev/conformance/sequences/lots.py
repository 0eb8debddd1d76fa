"""Many short conversations with one cluster at once, each with its own names."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Callable, Coroutine, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from dev.conformance.names import Clock, Names
from dev.conformance.play import play
from dev.conformance.schema_data import build
from dev.conformance.script import FOLDER, NEWEST, Conversation, Step, load
from dev.conformance.sequences.draw import STORIES
from dev.conformance.servers import Cluster
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.create_topics import CreateTopicsRequest, CreateTopicsResponse
from pegel.protocol.messages.delete_topics import DeleteTopicsRequest, DeleteTopicState
from pegel.runtime.clock import Clock as Time
from pegel.runtime.clock import RealClock
from pegel.testing import ClusterError

# With more, a busy machine takes longer for each than some timeouts last.
AT_ONCE = 32
_TIMEOUT_MS = 60_000
_EPOCHS = {"leader_epoch", "coordinator_epoch"}


class _Together:
    """A cluster that breaks once for many conversations: when each has come that far."""

    def __init__(self, cluster: Cluster, conversations: int) -> None:
        self.addresses = cluster.addresses
        self.connections = cluster.connections
        self._cluster = cluster
        self._missing = conversations
        self._over = asyncio.Event()

    async def settled(self) -> None:
        await self._cluster.settled()

    async def kill(self, place: int) -> None:
        await self._cluster.kill(place)

    async def restart(self, place: int) -> None:
        await self._cluster.restart(place)

    async def crash(self) -> None:
        await self._once(self._cluster.crash)

    async def failover(self) -> None:
        await self._once(self._cluster.failover)

    async def _once(self, breaks: Callable[[], Coroutine[Any, Any, None]]) -> None:
        self._missing -= 1
        if not self._missing:
            await breaks()
            self._over.set()
        await self._over.wait()


def _ordinary_requests() -> Mapping[str, Any]:
    """Topics have as many replicas as there are brokers, up to three."""
    said = load(FOLDER / "ordinary.yaml")
    return {**said, "CreatableTopic": {**said["CreatableTopic"], "replication_factor": -1}}


@dataclass
class Lots:
    """``hold`` brings the answers of as many conversations as it is given.

    Their names begin with ``run`` and a number: the same with both clusters, for a name decides
    who coordinates it.
    """

    cluster: Cluster
    run: str
    time: Time = field(default_factory=RealClock)
    _ordinary: Mapping[str, Any] = field(default_factory=_ordinary_requests)

    async def hold(self, conversations: Sequence[Conversation], first: int) -> list[list[Any]]:
        """The result of each step of each conversation; they are numbered from ``first``."""
        names = [
            Names(
                f"{self.run}-{number:07}-",
                Clock(self.time.wall_ms()),
                self.cluster.brokers,
                self._ordinary,
            )
            for number, _ in enumerate(conversations, first)
        ]
        created = await self._create_topics(conversations, names)
        breaking = sum(STORIES[c.section].together for c in conversations)
        assert breaking in {0, len(conversations)}, "the others would notice"
        server = _Together(self.cluster, breaking)
        free = asyncio.Semaphore(breaking or AT_ONCE)

        async def one(conversation: Conversation, own: Names) -> list[Any]:
            first, rest = _topics(conversation)
            async with free:
                rest_alone = replace(conversation, steps=rest)
                patience = STORIES[conversation.section].patience
                answers = await play(rest_alone, NEWEST, server, own, patience)
            if conversation.section == "failovers":
                answers = _without_epochs(answers)
            return [*({step.label: "fine"} for step in first), *answers]

        try:
            async with asyncio.TaskGroup() as group:
                tasks = [
                    group.create_task(one(*each)) for each in zip(conversations, names, strict=True)
                ]
            return [task.result() for task in tasks]
        finally:
            states = [DeleteTopicState(name=name) for name in created]
            await self.cluster.ask(DeleteTopicsRequest(topics=states, timeout_ms=_TIMEOUT_MS), 6)

    async def _create_topics(
        self, conversations: Sequence[Conversation], names: Sequence[Names]
    ) -> list[str]:
        """Creates their initial topics with one request, because creating them one by one would
        take longest."""
        whole = CreateTopicsRequest(timeout_ms=_TIMEOUT_MS)
        owners: dict[str, Names] = {}
        for conversation, own in zip(conversations, names, strict=True):
            for step in _topics(conversation)[0]:
                topics = build(CreateTopicsRequest, step.data, 7, own).topics
                whole.topics += topics
                owners.update(dict.fromkeys((topic.name for topic in topics), own))
        answer = await self.cluster.ask(whole, 7)
        assert isinstance(answer, CreateTopicsResponse)
        for topic in answer.topics:
            if topic.error_code:
                error = ErrorCode(topic.error_code).name
                raise ClusterError(f"{self.cluster.name} did not create {topic.name}: {error}")
            owners[topic.name].learn(topic)
        await self.cluster.settled()
        return list(owners)


def _without_epochs(shown: Any) -> Any:
    """Removes the fields that reveal how often the leader has changed."""
    if isinstance(shown, list):
        return [_without_epochs(each) for each in shown]
    if isinstance(shown, Mapping):
        marker = "control" in shown.get("attributes", ())  # its value contains an epoch
        left_out = {*_EPOCHS, "records"} if marker else _EPOCHS
        return {k: _without_epochs(v) for k, v in shown.items() if k not in left_out}
    return shown


def _topics(conversation: Conversation) -> tuple[tuple[Step, ...], tuple[Step, ...]]:
    """Splits the steps into those that only create topics, and the rest."""
    steps = conversation.steps
    first = tuple(
        itertools.takewhile(lambda step: step.api == "CreateTopics" and step.given, steps)
    )
    return first, steps[len(first) :]
