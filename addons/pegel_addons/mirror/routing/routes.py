"""What a route copies, and under which names. Pure.

A copy is named after its origin, and is never copied again. So no record can return.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase

from pegel.consumer.topics import parse_topics
from pegel.errors import PegelError

SITE_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_-]{0,39}")
_POSITIONS_TOPIC = re.compile(rf"__mirror\.({SITE_NAME.pattern})\.positions")
_WILDCARDS = frozenset("*?[^")


class MirrorError(PegelError):
    """Something that only an operator can put right."""


@dataclass(frozen=True, slots=True)
class Route:
    """One direction between two sites.

    Attributes:
        topics, groups: patterns with ``*`` and ``?``.
        same_names: copies have the names of their originals, as a move to another cluster needs.
        rate: bytes per second.
    """

    source: str
    destination: str
    topics: tuple[str, ...] = ("*",)
    groups: tuple[str, ...] = ()
    same_names: bool = False
    rate: float | None = None

    def __str__(self) -> str:
        return f"{self.source} -> {self.destination}"

    @property
    def transactional_id(self) -> str:
        return f"__mirror.{self.source}"

    @property
    def positions_topic(self) -> str:
        return f"__mirror.{self.source}.positions"

    @property
    def offsets_topic(self) -> str:
        return f"__mirror.{self.source}.offsets"

    def reversed(self) -> Route:
        return Route(
            self.destination, self.source, self.topics, self.groups, self.same_names, self.rate
        )

    def copy_name(self, topic: str) -> str:
        return topic if self.same_names else f"{self.source}.{topic}"

    def original_name(self, copy: str) -> str | None:
        """The inverse of ``copy_name``; ``None`` if this route makes no such copy."""
        if self.same_names:
            return copy
        origin, dot, topic = copy.partition(".")
        return topic if dot and origin == self.source else None

    def chosen_topics(self, names: Collection[str]) -> list[str]:
        """Those to copy, out of all topics of the source.

        Topics that begin with ``_`` belong to a cluster's own services; no wildcard matches that.
        """
        known = frozenset(names)
        origins = origins_among(known)
        # With the same names, copies move along too, but not back to where they came from.
        copies = origins & {self.destination} if self.same_names else origins | {self.destination}
        prefixes = ("__", *(f"{site}." for site in copies))

        def has_come_round(name: str) -> bool:
            """Whether it is our own copy, which a route with the same names has brought back."""
            return bool(origins) and not self.same_names and self.original_name(name) in known

        return sorted(
            name
            for name in names
            if self.asks_for(name) and not name.startswith(prefixes) and not has_come_round(name)
        )

    def asks_for(self, topic: str) -> bool:
        return matches(
            topic, (p for p in self.topics if topic[0] != "_" or p.startswith(("_", "^_")))
        )

    def unmatched_topics(self, names: Collection[str], *, wildcards: bool = False) -> list[str]:
        """A sentence for each name that is none of these topics, such as a mistyped one.

        With ``wildcards``, for each pattern instead; a pattern may be meant for later topics. Both
        directions may share their names, so one that has brought a copy here is in use.
        """
        if not self.chosen_topics(names):
            text = f"no topic of {self.source} matches"
            if self.destination in origins_among(names):
                text += f"; it gets copies from {self.destination}, so FROM and TO may be swapped"
            return [] if wildcards else [text]
        back = self.reversed()
        arrived = [] if self.same_names else [o for n in names if (o := back.original_name(n))]
        return [
            f"no topic of {self.source} matches {pattern}"
            for pattern in self.topics
            if _WILDCARDS.isdisjoint(pattern) != wildcards
            and not replace(self, topics=(pattern,)).chosen_topics([*names, *arrived])
        ]


def origins_among(topics: Iterable[str]) -> set[str]:
    """The sites from which a cluster with these topics gets copies.

    A mirror creates its positions before any copy, so no copy is ever taken for an original.
    """
    return {found[1] for name in topics if (found := _POSITIONS_TOPIC.fullmatch(name))}


def matches(name: str, patterns: Iterable[str]) -> bool:
    """A pattern has wildcards, or is a regular expression that begins with ^, as for consumers."""
    return any(
        parse_topics([pattern]).match(name)
        if pattern.startswith("^")
        else fnmatchcase(name, pattern)
        for pattern in patterns
    )
