"""Decides what is true of a route, from what was seen of both clusters. Pure.

``assess`` is the only judge: `status`, `check`, `switch`, the log and the metrics present its
``Verdict``. A position counts only as far as the clusters confirm it.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from enum import Enum
from typing import NamedTuple

from pegel.errors import PegelError
from pegel.protocol.record_batch import BatchHeader
from pegel.text.plurals import counted
from pegel.types import TopicPartition
from pegel_addons.mirror.progress.lag import Lag, lag_of, total
from pegel_addons.mirror.progress.ledger import Owner
from pegel_addons.mirror.progress.positions import (
    WHEREVER_IT_BEGINS,
    Cause,
    Position,
    Problem,
    deleted_text,
)
from pegel_addons.mirror.progress.source import Source, copy_of
from pegel_addons.mirror.routing.routes import Route
from pegel_tools.cli.shared.times import show_seconds
from pegel_tools.copying.proof import Bounds, Proof
from pegel_tools.copying.settings import (
    RETENTION_BYTES,
    TopicSettings,
    keeps_less,
    retention_limit,
)

# A mirror writes every few seconds; the rest allows for clocks that differ.
_SILENT_MS = 30_000
_PRICE = "what others wrote, and the offsets of groups"


class Kind(Enum):
    """What a finding means for the commands."""

    NOTE = "is only said"
    WAITING = "records wait behind an open transaction; `check` and `switch` wait for them"
    UNUSED = "a pattern without topics; stops a switch unless it is forced"
    WARNING = "needs attention, but the copies are right; fails `status`"
    LOSS = "records are missing or will be; fails all commands, unless a switch is forced"
    BROKEN = "a partition is not being copied; fails all commands"


class Finding(NamedTuple):
    """``topic`` is "" if it concerns the whole route."""

    kind: Kind
    text: str
    topic: str = ""


class CopyTopic(NamedTuple):
    """A topic of the destination."""

    topic_id: str
    partitions: int
    settings: TopicSettings


class CopyEnd(NamedTuple):
    """How a partition of the destination ends, compared with its position.

    Attributes:
        has_more: it has records after those of the position.
    """

    bounds: Bounds
    proof: Proof | PegelError
    has_more: bool


@dataclass(slots=True)
class Seen:
    """What was seen of a route. Partitions are those of the source, except in ``positions``.

    Attributes:
        bounds: of the partitions that have a leader; none if the source does not answer.
        oldest: the first batch that is not copied, if it has waited.
        copies: by name of the copy; ``None`` if they were not seen.
        deleted_heads: ``True`` for a copy that has deleted records which have not expired in its
            source, and ``False`` for one of which the offset map cannot tell.
        is_inside: seen by the running mirror. Its session compares the ends of the logs, and stores
            the results in the positions.
        groups: why groups could not continue in the destination.
        hidden: the source's topics that the user may not see; ``None`` if it cannot find out.
    """

    now_ms: int
    source: Source
    owner: Owner | None
    positions: Mapping[TopicPartition, Position]
    bounds: Mapping[TopicPartition, Bounds] = field(default_factory=dict)
    oldest: Mapping[TopicPartition, BatchHeader] = field(default_factory=dict)
    proofs: Mapping[TopicPartition, Proof | PegelError] = field(default_factory=dict)
    copies: Mapping[str, CopyTopic] | None = None
    copy_ends: Mapping[TopicPartition, CopyEnd] = field(default_factory=dict)
    deleted_heads: Mapping[TopicPartition, bool] = field(default_factory=dict)
    groups: Sequence[str] = ()
    is_inside: bool = False
    hidden: frozenset[str] | None = frozenset()

    def known(self, route: Route) -> dict[TopicPartition, Position]:
        """The readable partitions that have a ``position``."""
        return {tp: p for tp in self.source.readable if (p := self.position(route, tp))}

    def position(self, route: Route, tp: TopicPartition) -> Position | None:
        """The position of a chosen partition, if it belongs to the topics that exist now."""
        copy = copy_of(route, tp)
        position = self.positions.get(copy)
        if position is None or position.source_id != self.source.topics[tp.topic].topic_id:
            return None
        if self.copies is None or self.is_inside:  # its positions are younger than its look
            return position
        topic = self.copies.get(copy.topic)
        is_ours = topic is not None and topic.topic_id == position.copy_id
        return position if topic is not None and is_ours and tp[1] < topic.partitions else None

    def contradicted(self, route: Route) -> dict[TopicPartition, Position]:
        """The positions of running partitions whose copy was deleted, cut back or written to."""
        found = {}
        for tp in self.source.readable:
            position, end = self.positions.get(copy := copy_of(route, tp)), self.copy_ends.get(tp)
            if position is None or position.problem:
                continue
            if end is None or copy_problem(route, copy, position, end):
                found[copy] = position
        return found


class TopicStatus(NamedTuple):
    """One topic of a route.

    Attributes:
        lag: ``None`` if it is unknown.
        problems: one for each partition that is not being copied.
        incidents: with their times in ms since 1970.
        is_deleted: the source does not list it any more.
    """

    topic: str
    copy: str
    partitions: int
    lag: Lag | None
    problems: list[str]
    incidents: list[tuple[int, str]]
    is_deleted: bool


class Verdict(NamedTuple):
    """What is true of a route; ``owner`` is ``None`` if it has never run."""

    owner: Owner | None
    topics: list[TopicStatus]
    findings: list[Finding]

    def said(self, *kinds: Kind) -> list[str]:
        return [finding.text for finding in self.findings if finding.kind in kinds]

    @property
    def alarms(self) -> list[str]:
        """Nothing if the route is healthy."""
        return self.said(Kind.WARNING, Kind.LOSS, Kind.BROKEN)

    @property
    def differences(self) -> list[str]:
        """Why the destination cannot stand in for the source, even if the mirror has caught up."""
        return self.said(Kind.LOSS, Kind.BROKEN)

    @property
    def notes(self) -> list[str]:
        return self.said(Kind.NOTE, Kind.WAITING, Kind.UNUSED)


def assess(route: Route, seen: Seen) -> Verdict:
    source = seen.source
    findings = list(_of_route(route, seen))
    counts = {name: topic.partitions for name, topic in source.topics.items()}
    for tp, _ in source.missing(route, seen.positions):
        # Deleting its copy too is how an operator says that a topic is no longer wanted.
        if seen.copies is None or route.copy_name(tp.topic) in seen.copies:
            counts[tp.topic] = max(counts.get(tp.topic, 0), tp.partition + 1)
    topics = [_topic_status(route, seen, name, count) for name, count in sorted(counts.items())]
    for topic in topics:
        findings += (Finding(*found, topic.topic) for found in _of_topic(route, seen, topic))
    return Verdict(seen.owner, topics, findings)


def copy_problem(
    route: Route, copy: TopicPartition, position: Position, end: CopyEnd
) -> Problem | None:
    """Why the mirror must not append to this partition; ``None`` if it may."""
    ours, (topic, _), there = position.end.copy, copy, route.destination
    if isinstance(end.proof, PegelError):
        return Problem(f"the copy cannot be read: {end.proof}")
    # Retention or compaction can remove the evidence of a loss, but does not undo the loss.
    was_cut = position.problem_cause is Cause.COPY_CUT_BACK and position.copy_mark is not None
    if end.proof is Proof.UNKNOWN and was_cut:
        return Problem(position.problem, Cause.COPY_CUT_BACK)
    remedy = (
        f"To copy the topic again, delete {topic} in {there} once you have a verified backup. "
        f"In all its partitions, that loses what {route.source} no longer has, {_PRICE}"
    )
    if end.bounds.end < ours or (end.proof is Proof.DIFFERENT and not end.has_more):
        text = f"the copy has lost records before its offset {ours}. {remedy}"
        return Problem(text, Cause.COPY_CUT_BACK)
    if not end.has_more:
        return None
    if ours:
        text = f"{_unaccounted(ours)}; the mirror cannot tell which. {remedy}"
    else:
        text = (
            f"{topic} in {there} has records that this route did not write, or whose positions are "
            "lost; the mirror cannot tell which, and leaves it as it is. If another program owns "
            "the topic, leave the topic out, or choose other names. Deleting it there would lose "
            f"those records, including {_PRICE}; what {route.source} still has is then copied again"
        )
    return Problem(text, Cause.FOREIGN_RECORDS)


def _unaccounted(offset: int) -> str:
    return (
        f"the copy has records after offset {offset} that this route did not write, or whose "
        "positions are lost"
    )


def _of_route(route: Route, seen: Seen) -> Iterator[Finding]:
    owner, names = seen.owner, seen.source.names
    if owner is None:
        text = f"{route.destination} has no positions for the name {route.source}"
        if seen.copies:
            yield Finding(Kind.WARNING, f"it has never run, or its positions are lost: {text}")
        else:
            yield Finding(Kind.WARNING, f"it has never run: {text}")
    elif not seen.is_inside and seen.now_ms - owner.seen_ms > max(_SILENT_MS, 3 * owner.slowest_ms):
        silence = show_seconds((seen.now_ms - owner.seen_ms) / 1000)
        yield Finding(Kind.WARNING, f"the mirror has not written for {silence}")
    if seen.hidden is None:
        text = (
            f"hidden topics cannot be found: this user may not describe the cluster {route.source}"
        )
        yield Finding(Kind.NOTE, text)
    elif hidden := seen.hidden - seen.source.hidden:
        for name in sorted(hidden.intersection(route.chosen_topics(names | hidden))):
            text = f"{name} is not copied: let this user read it, or name the topics to copy"
            yield Finding(Kind.LOSS, text)
    yield from (Finding(Kind.BROKEN, text) for text in route.unmatched_topics(names))
    yield from (Finding(Kind.UNUSED, t) for t in route.unmatched_topics(names, wildcards=True))
    yield from (Finding(Kind.WARNING, text) for text in seen.groups)
    unproven = {tp for tp, proof in seen.proofs.items() if proof is Proof.UNKNOWN}
    for tp, end in seen.copy_ends.items():
        # Without marks, the source's proof has compared the last records of both sides.
        position = seen.positions[copy_of(route, tp)]
        if end.proof is Proof.UNKNOWN and (position.source_mark or position.copy_mark):
            unproven.add(tp)
    if unproven:
        text = (
            f"not compared: the ends of {counted(len(unproven), 'partition')}, such as "
            f"{min(unproven)}; the last batch is deleted, compacted, damaged or copied by 0.2.0"
        )
        yield Finding(Kind.NOTE, text)


def _topic_status(route: Route, seen: Seen, name: str, count: int) -> TopicStatus:
    partitions = [TopicPartition(name, number) for number in range(count)]
    stored = {tp: p for tp in partitions if (p := seen.positions.get(copy_of(route, tp)))}
    problems = [f"{tp}: {text}" for tp in partitions if (text := _problem(route, seen, tp))]
    incidents = [(p.incident_ms, f"{tp}: {p.incident}") for tp, p in stored.items() if p.incident]
    lag, is_deleted = None, name not in seen.source.topics
    if all(tp in seen.bounds for tp in partitions):
        lag = total(_lag(route, seen, tp) for tp in partitions)
    return TopicStatus(name, route.copy_name(name), count, lag, problems, incidents, is_deleted)


def _problem(route: Route, seen: Seen, tp: TopicPartition) -> str:
    source, copy = seen.source, copy_of(route, tp)
    stored = seen.positions.get(copy)
    if tp.topic in source.hidden:
        return f"this user is no longer authorized to see it in {route.source}, so it is not copied"
    if tp.topic not in source.topics:
        return ""
    if tp in source.leaderless:
        return "it has no leader"
    position, proof = seen.position(route, tp), seen.proofs.get(tp)
    end = seen.copy_ends.get(tp)
    if position is not None and end and (problem := copy_problem(route, copy, position, end)):
        if problem.cause is Cause.FOREIGN_RECORDS and position.problem_cause is Cause.OTHER:
            # Nobody should delete a copy in which the mirror may still find its place.
            text = _unaccounted(position.end.copy)
            text += "; this command cannot tell which, but a running mirror can"
            return position.problem or text
        return problem.text
    there = (seen.copies or {}).get(copy.topic)
    if stored is not None and stored.problem:
        if not seen.is_inside and stored.is_remedied(there.topic_id if there else None):
            return "the copy was deleted, and the mirror has not recreated it yet"
        return stored.problem
    if isinstance(proof, PegelError):
        return f"the source cannot be read: {proof}"
    if proof is Proof.DIFFERENT:
        return "the source was truncated, and the mirror has not caught up with that yet"
    if position is not None or seen.is_inside:  # its next session makes the copy
        return ""
    if stored is None:
        owner = seen.owner
        if owner is not None and owner.topics and not owner.copies(route, tp.topic):
            return (
                "it has no copy: restart the mirror, which was started with other topics or names"
            )
        if there is not None and tp.partition < there.partitions:
            return (
                "its position is lost or not written yet, so this command cannot tell whether "
                f"{copy.topic} in {route.destination} is a copy; a running mirror can"
            )
        return "it has no copy yet"
    if stored.source_id != source.topics[tp.topic].topic_id:
        return "the source topic was created again, and has no copy yet"
    return "the copy was deleted, or this user is no longer authorized to see it"


def waiting_offsets(
    route: Route,
    seen: Seen,
    bounds: Mapping[TopicPartition, Bounds],
    earlier_ends: Mapping[TopicPartition, int],
) -> dict[TopicPartition, int]:
    """The next offset to copy, of the partitions that have not reached an earlier end."""
    offsets = {tp: _next_to_copy(seen.position(route, tp), now) for tp, now in bounds.items()}
    return {
        tp: at for tp, at in offsets.items() if at < min(earlier_ends.get(tp, 0), bounds[tp].end)
    }


def _next_to_copy(position: Position | None, bounds: Bounds) -> int:
    return max(bounds.start, 0 if position is None else position.offset)


def _lag(route: Route, seen: Seen, tp: TopicPartition) -> Lag:
    bounds = seen.bounds[tp]
    records = max(0, bounds.end - _next_to_copy(seen.position(route, tp), bounds))
    if not records or tp not in seen.oldest:
        return Lag(records)
    return lag_of(records, seen.oldest[tp], seen.source.topics[tp.topic].settings, seen.now_ms)


def _of_topic(route: Route, seen: Seen, topic: TopicStatus) -> Iterator[tuple[Kind, str]]:
    name, exists = topic.topic, not topic.is_deleted
    yield from ((Kind.BROKEN, problem) for problem in topic.problems)
    partitions = [TopicPartition(name, number) for number in range(topic.partitions)]
    for tp in partitions:
        if (stored := seen.positions.get(copy_of(route, tp))) is not None and stored.incident:
            text = f"{time_text(stored.incident_ms)}: {tp}: {stored.incident}"
            is_harmless = stored.incident_cause is Cause.COPY_DELETED
            if is_harmless or not stored.has_recent_incident(seen.now_ms):
                yield Kind.NOTE, f"earlier, {text}"
            else:
                yield Kind.LOSS if exists else Kind.WARNING, text
    if not exists:
        first = seen.positions.get(TopicPartition(topic.copy, 0))
        if not topic.problems and first is not None and not first.is_orphan:
            yield Kind.WARNING, f"{name}: the source topic was deleted"
        return
    if topic.lag is not None and topic.lag.is_urgent:
        left = show_seconds(topic.lag.seconds_left)
        text = f"in {left}, the source may delete records that are not copied; raise its retention"
        yield Kind.WARNING, f"{name}: {text}"
    copy = (seen.copies or {}).get(topic.copy)
    if copy is not None and not topic.problems:
        yield from _of_shape(route, seen, topic, copy)
    bounds = {tp: seen.bounds[tp] for tp in partitions if tp in seen.bounds}
    for tp, (start, _, _) in bounds.items():
        position = seen.position(route, tp)
        # A running mirror records this as an incident, unless it has fetched the records in time.
        if not seen.is_inside and position and WHEREVER_IT_BEGINS < position.offset < start:
            yield Kind.LOSS, f"{tp}: {deleted_text(position.offset, start)}"
    if copy is not None:  # one line for a topic, however many partitions it has
        heads = (_of_deleted_head(seen, tp, copy) for tp in partitions if tp in seen.deleted_heads)
        for (kind, text), count in Counter(heads).items():
            yield kind, f"{name}: {text} ({counted(count, 'partition')})"
    if waiting := sum(end - stable for _, stable, end in bounds.values()):
        text = f"{counted(waiting, 'offset')} cannot be copied until an open transaction ends"
        yield Kind.WAITING, f"{name}: {text}"


def _of_shape(
    route: Route, seen: Seen, topic: TopicStatus, copy: CopyTopic
) -> Iterator[tuple[Kind, str]]:
    """Settings and partitions. What the copy has set itself is an operator's choice."""
    name, original, now = topic.topic, seen.source.topics[topic.topic].settings, copy.settings
    for key in keeps_less(now.in_effect, original):
        text = f"{name}: the copy retains fewer records, with {key}={now.in_effect.get(key)}"
        if key in now.own:
            yield Kind.NOTE, f"{text} instead of {original.get(key)}"
        else:
            advice = f"set {original.get(key)} for {topic.copy}, or that value if you want it"
            yield Kind.LOSS, f"{text}, the default of {route.destination}; {advice}"
    if copy.partitions > topic.partitions:
        counts = f"{copy.partitions} partitions instead of {topic.partitions}"
        yield (
            Kind.NOTE,
            f"{name}: the copy has {counts}, so producers there map keys to different partitions",
        )


def _of_deleted_head(seen: Seen, tp: TopicPartition, copy: CopyTopic) -> tuple[Kind, str]:
    original = seen.source.topics[tp.topic].settings
    if not seen.deleted_heads[tp]:
        return Kind.NOTE, "not compared: its oldest records are older than the offset map"
    in_effect = copy.settings.in_effect
    is_expected = (
        any(key in copy.settings.own for key in keeps_less(in_effect, original))
        or retention_limit(in_effect, RETENTION_BYTES) < math.inf
    )
    text = "the copy has deleted old records that the source still has"
    return Kind.NOTE if is_expected else Kind.LOSS, text


def time_text(time_ms: int) -> str:
    return datetime.fromtimestamp(time_ms / 1000, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
