"""Generates a sequence from a seed: its story, and the steps in it."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from functools import partial
from itertools import groupby
from random import Random
from typing import NamedTuple

from dev.conformance.script import NEWEST, Conversation, Step
from dev.conformance.sequences.members import Members
from dev.conformance.sequences.producers import Producers

AREA = "sequences"
LOT = 250


class Story(NamedTuple):
    """``patience``: how many seconds to wait for a response that should come soon.

    Stories that run ``together`` break the cluster, once for a whole group: their weight is that of
    whole groups.
    """

    tell: Callable[[Random], tuple[Step, ...]]
    weight: float = 1
    patience: float = 60.0
    together: bool = False


def _broken(deed: str, random: Random) -> tuple[Step, ...]:
    """At any point except while a member waits for others.

    The group's next coordinator knows only what was synchronized, so a single broker that continues
    is no reference for a rebalance with a new coordinator.
    """
    steps = random.choice((Producers, Members))(random).draw()
    waiting, rebalancing, places = 0, False, []
    for number, step in enumerate(steps):
        if number and not waiting and (deed == "crash" or not rebalancing):
            places.append(number)
        waiting += step.later - (step.api == "answer")
        if step.api in {"JoinGroup", "SyncGroup", "LeaveGroup"}:
            rebalancing = step.api != "SyncGroup"
    at = random.choice(places)
    return (*steps[:at], Step(deed, None), *steps[at:])


def _with_rules(random: Random) -> tuple[Step, ...]:
    return random.choice((Producers, Producers, Members))(random, rules=True).draw()


STORIES: Mapping[str, Story] = {
    "producers": Story(lambda random: Producers(random).draw(), 20),
    # Some transactions never end there, with either of the two.
    "markers": Story(lambda random: Producers(random, markers=True).draw(), 2, 5.0),
    "timeouts": Story(lambda random: Producers(random, timeouts=True).draw(), 2),
    "changes": Story(lambda random: Producers(random, changes=True).draw(), 4, 10.0),
    "rules": Story(_with_rules, 3, 10.0),
    "groups": Story(lambda random: Members(random).draw(), 10, 10.0),
    "laggards": Story(lambda random: Members(random, lagging=True).draw(), 2, 20.0),
    # All brokers are killed and restarted, which takes long with Apache Kafka.
    "crashes": Story(partial(_broken, "crash"), 0.5, together=True),
    # The leader is killed; Apache Kafka has only one broker, and keeps it.
    "failovers": Story(partial(_broken, "failover"), 4, together=True),
}


def stories(only: str) -> list[str]:
    """The stories whose name matches or contains ``only``."""
    return [name for name in STORIES if fnmatchcase(name, only) or only in name]


def lots(seeds: Sequence[int]) -> Iterator[Sequence[int]]:
    """Groups of seeds whose sequences run at the same time."""
    for _, lot in groupby(seeds, key=lambda seed: seed // LOT):
        yield list(lot)


def draw(seed: int, among: Sequence[str]) -> Conversation:
    """Always the same for the same seed and stories."""
    story = _choose(Random(f"lot {seed // LOT}"), among)
    random = Random(seed)
    if not STORIES[story].together:
        story = _choose(random, [name for name in among if not STORIES[name].together])
    return Conversation(AREA, story, f"seed {seed}", STORIES[story].tell(random), (NEWEST,))


def _choose(random: Random, among: Sequence[str]) -> str:
    return random.choices(among, [STORIES[name].weight for name in among])[0]
