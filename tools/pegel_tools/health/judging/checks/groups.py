"""Checks what holds consumers up: hanging transactions, and groups that do not read. Pure."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass

from pegel.admin.types import (
    HeldBack,
    PartitionLag,
)
from pegel.text.plurals import counted
from pegel.types import TopicPartition
from pegel_tools.health.judging.problem import Health, Problem, first_and_more

# The partitions or topics that a sentence lists by name.
NAMED_MAX = 5


def hanging_problems(held: Iterable[HeldBack]) -> list[Problem]:
    """One problem per topic with a hanging transaction: it blocks ``read_committed`` consumers."""
    topics: dict[str, int] = {}
    for one in held:
        if one.hangs:
            topics[one.partition.topic] = topics.get(one.partition.topic, 0) + 1
    return [
        Problem(
            Health.DEGRADED,
            f"{topic}: {counted(count, 'hanging transaction')}, so read_committed consumers wait",
            f"pegel transactions hanging {topic} --abort",
            "hanging transactions",
            {"topic": topic, "n": count},
        )
        for topic, count in sorted(topics.items())
    ]


# A record that a group has not read for this long: its consumers are stuck, slow or not running.
UNREAD_SECONDS = 300.0


# A rebalance usually takes less; the first one of a group waits 3 s for more members.
REBALANCE_SECONDS = 5.0


@dataclass(frozen=True, slots=True)
class GroupState:
    """A consumer group: how many members it has, and its lag in each partition, with times.

    ``rebalancing``: for how many seconds it has been waiting for members to rejoin, if known.
    """

    group: str
    members: int
    lags: Sequence[PartitionLag]
    state: str = ""
    rebalancing: float = 0.0


def group_problems(groups: Iterable[GroupState]) -> list[Problem]:
    """Groups that do not read. The cluster itself is healthy then, so these come last."""
    found = []
    for state in groups:
        command = f"pegel explain --group {shlex.quote(state.group)}"
        about: dict[str, object]
        for text in lost_records(state.lags):
            about = {"group": state.group, "records": sum(lag.lost for lag in state.lags)}
            problem = Problem(
                Health.HEALTHY,
                f"group {state.group} has {text}",
                command,
                "group lost records",
                about,
            )
            found.append((float("inf"), problem))
        if state.rebalancing >= REBALANCE_SECONDS:
            text = (
                f"group {state.group} is stuck in a rebalance: its consumers wait for a member "
                "that does not rejoin"
            )
            about = {"group": state.group}
            problem = Problem(Health.HEALTHY, text, command, "group rebalancing", about)
            found.append((float("inf"), problem))
            continue
        late = [lag for lag in state.lags if wait_of(lag) >= UNREAD_SECONDS]
        if not late:
            continue
        longest = max(late, key=lambda lag: (lag.waited is not None, wait_of(lag)))
        oldest = wait_of(longest)
        topics = sorted({lag.topic for lag in late})
        why = (
            "no consumer is running"
            if not state.members
            else f"{counted(state.members, 'member')}, stuck or too slow"
        )
        if longest.waited is not None:
            text = (
                f"group {state.group} does not keep up with {first_and_more(topics)}: its oldest "
                f"unread record has waited for {oldest / 60:,.0f} min ({why})"
            )
        else:
            text = (
                f"group {state.group} has unread records in {first_and_more(topics)}: the oldest "
                f"is {oldest / 60:,.0f} min old by its timestamp "
                f"({why}{', unless it is reading a backlog' if state.members else ''})"
            )
        about = {
            "group": state.group,
            "topics": topics,
            "minutes": round(oldest / 60),
            "members": state.members,
            "by_timestamp": longest.waited is None,
        }
        found.append((oldest, Problem(Health.HEALTHY, text, command, "group behind", about)))
    return [problem for _, problem in sorted(found, key=lambda one: -one[0])]


def wait_of(lag: PartitionLag) -> float:
    """For how many seconds the oldest unread record has waited; its age if brokers do not tell."""
    return (lag.seconds or 0.0) if lag.waited is None else lag.waited


def lost_records(lags: Sequence[PartitionLag]) -> Iterable[str]:
    if found := [TopicPartition(lag.topic, lag.partition) for lag in lags if lag.lost]:
        records = counted(sum(lag.lost for lag in lags), "record")
        yield f"lost up to {records} of {listed(found)}, which were deleted unread"


def listed(partitions: Collection[TopicPartition]) -> str:
    first = ", ".join(map(str, sorted(partitions)[:NAMED_MAX]))
    more = len(partitions) - NAMED_MAX
    return f"{first} and {more} more" if more > 0 else first
