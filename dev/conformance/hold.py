"""Runs many conversations with one cluster, several at a time."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterable
from typing import Any

from dev.conformance.names import Clock, Names
from dev.conformance.play import play
from dev.conformance.script import FOLDER, Conversation, load
from dev.conformance.servers import Cluster
from pegel.testing import ClusterError

# By conversation and version: the result of each step.
Answers = dict[tuple[str, int | str], list[Any]]
AT_ONCE = 8


async def hold(
    wanted: Iterable[Conversation],
    cluster: Cluster,
    told: Callable[[str], None] = lambda name: None,
) -> Answers:
    """Runs each conversation in each of its versions. ``told`` is called for each completed one.

    Raises ClusterError if one did not reset its changes of broker settings.
    """
    ordinary = load(FOLDER / "ordinary.yaml")
    answers: Answers = {}
    numbers = iter(range(1, 10_000))
    free = asyncio.Semaphore(AT_ONCE)

    async def one(conversation: Conversation, version: int | str) -> None:
        async with free:
            prefix = f"{cluster.run}-{next(numbers):04}-"
            clock = Clock(int(time.time() * 1000))
            names = Names(prefix, clock, cluster.brokers, ordinary)
            answers[conversation.name, version] = await play(conversation, version, cluster, names)
            told(conversation.name)

    await cluster.prepare()
    settings = await cluster.changed_settings()

    async def see_settings_taken_back(conversation: str) -> None:
        if changed := settings ^ await cluster.changed_settings():
            names = ", ".join(sorted(changed))
            raise ClusterError(f"{conversation} changes settings for those after it: {names}")

    runs = [(c, v) for c in wanted for v in c.versions]
    async with asyncio.TaskGroup() as group:
        for conversation, version in runs:
            if not conversation.alone:
                group.create_task(one(conversation, version))
    await see_settings_taken_back("a conversation that is not `alone`")
    for conversation, version in runs:
        if conversation.alone:
            await one(conversation, version)
            await see_settings_taken_back(conversation.name)
    return answers
