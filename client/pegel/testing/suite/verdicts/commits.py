"""The offsets that groups committed, and which member was entitled to do so. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from pegel.testing.suite.messages.events import (
    Assign,
    Begin,
    Commit,
    End,
    Event,
    Join,
    Leave,
    Place,
    Read,
    Take,
)


def in_effect(events: Iterable[Event]) -> Iterator[Commit]:
    """Successful commits, in the order in which they took effect.

    Those in a transaction take effect when it is committed, and never if it is aborted.
    """
    pending: dict[str, list[Commit]] = defaultdict(list)
    for event in events:
        if isinstance(event, Commit) and event.error is None:
            if event.transaction:
                pending[event.transaction].append(event)
            else:
                yield event
        elif isinstance(event, Take):
            pending.pop(event.transaction, None)
        elif isinstance(event, End) and event.error is None:
            offsets = pending.pop(event.transaction, [])
            yield from offsets if event.committed else []


@dataclass(frozen=True, slots=True)
class CommitRewind:
    """A commit lower than the group's previous one; ``owner`` is the partition's current owner."""

    commit: Commit
    before: int
    owner: str


@dataclass(slots=True)
class _Group:
    generation: int = -1
    owners: dict[Place, str] = field(default_factory=dict)  # member ids


def taken_back(events: Iterable[Event]) -> list[CommitRewind]:
    """Find offsets that a group committed again although it had already passed them.

    Excludes tools that reset offsets, and clients that went back with a seek and read from there.
    """
    events = list(events)
    counted = {id(commit) for commit in in_effect(events)}
    groups: dict[str, _Group] = defaultdict(_Group)
    clients: dict[str, str] = {}  # by member
    reached: dict[tuple[str, Place], int] = {}
    went_to: dict[tuple[str, Place], int] = {}  # by client, since the last commit there
    found = []
    for event in events:
        if isinstance(event, Join):
            clients[event.member] = event.client
            if event.generation > groups[event.group].generation:
                groups[event.group] = _Group(event.generation)
        elif isinstance(event, Assign):
            group = groups[event.group]
            others = {place: who for place, who in group.owners.items() if who != event.member}
            group.owners = others | dict.fromkeys(event.places, event.member)
        elif isinstance(event, Leave):
            group = groups[event.group]
            left = {place for place, who in group.owners.items() if who in event.members}
            group.owners = {place: who for place, who in group.owners.items() if place not in left}
        elif isinstance(event, Read | Begin):
            where = event.client, event.place
            went_to[where] = min(went_to.get(where, event.offset), event.offset)
        elif isinstance(event, Commit) and id(event) in counted:
            key = event.group, event.place
            before, reached[key] = reached.get(key, 0), event.offset
            went_back = went_to.pop((event.client, event.place), before) <= event.offset
            if event.offset < before and event.member:
                owner = groups[event.group].owners.get(event.place, event.member)
                if owner != event.member:
                    found.append(CommitRewind(event, before, clients.get(owner, "another member")))
                elif not went_back:
                    found.append(CommitRewind(event, before, ""))
    return found
