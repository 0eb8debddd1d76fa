"""Guides groups, or a whole cluster, from a route's source to its destination.

It waits for each condition in turn and says what it needs. Offsets are committed only when all
conditions hold. It ends with what it cannot see, and the operator has to make sure of.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import replace

from pegel.client import AsyncClient
from pegel.errors import PegelError, UnsupportedFeatureError
from pegel.protocol.errors import ErrorCode
from pegel.text.plurals import counted, joined
from pegel.types import TopicPartition
from pegel_addons.mirror.checking.inspection import Inspection
from pegel_addons.mirror.copying.groups import (
    Accuracy,
    GroupTranslator,
    Offsets,
    Translated,
    to_commit,
    unmatched_groups,
    would_miss,
    would_repeat,
)
from pegel_addons.mirror.progress.source import copy_of
from pegel_addons.mirror.progress.verdict import Kind, Seen, Verdict, assess
from pegel_addons.mirror.routing.routes import MirrorError
from pegel_tools.cli.shared.times import show_seconds
from pegel_tools.copying.settings import TIMESTAMP_TYPE

_POLL = 0.2


class Switch:
    """Of the route's groups, or else of all groups and producers.

    Args:
        wait: seconds to wait for each condition.
        quiet: seconds without new records after which producers count as stopped. Groups are
            watched for twice as long, because consumers usually commit every five seconds.
        force: go on although records are lost, a pattern is unused, or a group is offline or not
            exact.
        say: prints a line for the operator.
    """

    def __init__(
        self,
        seen: Inspection,
        *,
        wait: float,
        quiet: float,
        force: bool,
        say: Callable[[str], None],
    ) -> None:
        self._seen, self._route = seen, seen.route
        self._wait, self._quiet, self._force, self._say = wait, quiet, force, say
        self._translator = GroupTranslator(seen.source, seen.destination, seen.route)
        self._groups: dict[str, Offsets] = {}
        self._missing = ""  # says why these may not be all groups
        self._translated: dict[str, dict[TopicPartition, Translated]] = {}

    async def run(self) -> None:
        """Raises MirrorError if a condition does not come true; no offset is changed then."""
        await (self._move_some() if self._route.groups else self._move_all())

    async def _move_some(self) -> None:
        await self._until_groups_rest()
        read = {tp.topic for found in self._translated.values() for tp in found}
        listed = [topic.name for topic in await self._seen.source.admin.list_topics()]
        if topics := tuple(sorted(read.intersection(self._route.chosen_topics(listed)))):
            narrow = replace(self._route, topics=topics, groups=())
            verdict = await replace(self._seen, route=narrow).status()
            if verdict.owner is not None:  # or else the groups move against the route's direction
                self._require(verdict)
        await self._move_groups()
        self._say(f"start the consumers in {self._route.destination}, with read_committed")

    async def _move_all(self) -> None:
        route, inspection = self._route, self._seen
        await self._until(self._writers)
        source, ends = await inspection.ends()
        seen = await inspection.wait_until_copied(source, ends, self._wait)
        is_complete = self._require(assess(route, seen))
        self._say_compared(seen, is_complete=is_complete)
        await self._until_groups_rest()
        if (await inspection.ends())[1] != ends:
            raise MirrorError(
                f"nothing was switched: a producer has written to {route.source} again; stop it, "
                "and repeat"
            )
        await self._move_groups()
        await self._say_what_is_left(seen)

    def _require(self, verdict: Verdict) -> bool:
        """Return whether the copies are complete; raises if not, unless ``force`` accepts it."""
        # Single groups may be forced to move while the rest stays, but not a whole cluster.
        if (broken := verdict.said(Kind.BROKEN)) and not (self._force and self._route.groups):
            raise MirrorError(f"nothing was switched: {_first(broken)}")
        if (losses := verdict.said(Kind.LOSS, Kind.UNUSED)) and not self._force:
            raise MirrorError(f"nothing was switched: {_first(losses)}; --force accepts that")
        for finding in verdict.findings:
            self._say(f"note: {finding.text}")
        return not verdict.said(Kind.LOSS)

    def _say_compared(self, seen: Seen, *, is_complete: bool) -> None:
        partitions = seen.source.partitions
        counts = [seen.positions[copy_of(self._route, tp)].records for tp in partitions]
        records = "records" if None in counts else counted(sum(filter(None, counts)), "record")
        topics = counted(len(seen.source.topics), "topic")
        despite = "" if is_complete else ", despite the losses above"
        self._say(f"copied: {records} of {topics}{despite}")
        self._say(
            f"compared the ends of {counted(len(partitions), 'partition')}; "
            "`pegel mirror check` reads every record"
        )

    async def _say_what_is_left(self, seen: Seen) -> None:
        route, admin = self._route, self._seen.source.admin
        here, there = route.source, route.destination
        watched = show_seconds(self._quiet)
        steps = [
            (
                f"make sure that all producers in {here} are stopped: the switch watched only "
                f"{watched}"
            ),
            f"make sure that the user may see all groups and topics in {here}",
        ]
        others = seen.source.names - seen.source.topics.keys()
        if behind := sorted(name for name in others if not name.startswith("__")):
            steps.append(f"not copied by this route: {_some(behind)}")
        groups = await admin.list_groups()
        if share := sorted(one.group for one in groups if one.type.lower() == "share"):
            steps.append(f"share groups are not moved: {_some(share)}")
        if self._missing:
            steps.append("set the offsets of the groups that were offline, which were not moved")
        if await _may_use_shared_state(self._seen.source):
            steps.append(
                "if programs use locks or shared values, run `pegel backup create "
                f"--without-topics` in {here} and restore that in {there}, or fencing tokens "
                "may go back"
            )
        steps.append("stop the mirror")
        stamps = await admin.topic_settings(TIMESTAMP_TYPE, list(seen.source.topics))
        steps += [
            f"set {TIMESTAMP_TYPE}={kind} for {route.copy_name(topic)} in {there}"
            for topic, kind in sorted(stamps.items())
            if kind != "CreateTime"
        ]
        steps.append(f"start consumers, with read_committed, and producers in {there}")
        self._say("left to do:")
        for number, step in enumerate(steps, 1):
            self._say(f"{number}. {step}")

    async def _until(self, obstacle: Callable[[], Awaitable[str]]) -> None:
        deadline, said = self._seen.clock.monotonic() + self._wait, ""
        while found := await obstacle():
            if self._seen.clock.monotonic() >= deadline:
                raise MirrorError(f"nothing was switched: {found}")
            if found != said:
                self._say(f"waiting: {found}")
                said = found
            await asyncio.sleep(_POLL)

    async def _writers(self) -> str:
        _, before = await self._seen.ends()
        await asyncio.sleep(self._quiet)
        _, after = await self._seen.ends()
        topics = sorted({tp.topic for tp, end in after.items() if before.get(tp) != end})
        return f"stop the producers of {_some(topics)} in {self._route.source}" if topics else ""

    async def _until_groups_rest(self) -> None:
        """Only their commits show consumers that choose their own partitions, as Flink's do.

        After such a commit, waiting proves nothing: the next pause may be that between two commits.
        """
        await self._until(self._readers)
        if not self._translated:
            return
        before = self._groups
        await asyncio.sleep(2 * self._quiet)
        await self._until(self._readers)
        if moving := sorted(g for g in self._translated if self._groups[g] != before.get(g)):
            raise MirrorError(
                f"nothing was switched: consumers of {_some(moving)} still commit in "
                f"{self._route.source}; stop them, and repeat with a --quiet-for that is longer "
                "than their commit interval"
            )

    async def _readers(self) -> str:
        """Also reads and translates the offsets, which may change while a group has members."""
        route, seen, patterns = self._route, self._seen, self._route.groups or ("*",)
        self._groups, self._missing = await self._translator.read_groups(patterns)
        if self._missing and not self._force:
            return f"{self._missing}; start its brokers, or move only the others with --force"
        translated = await self._translator.translate(self._groups)
        self._translated = {group: found for group, found in translated.items() if found}
        if unmatched := unmatched_groups(route, translated):
            raise MirrorError(self._missing or "; ".join(unmatched))
        for site, client in ((route.source, seen.source), (route.destination, seen.destination)):
            described = await client.admin.describe_groups(list(self._translated))
            if active := sorted(name for name, group in described.items() if group.members):
                return f"stop the consumers of {_some(active)} in {site}"
        # The last member may have committed and left after the offsets were read.
        if await self._translator.read_groups(patterns) != (self._groups, self._missing):
            return f"groups in {route.source} are still committing offsets"
        for group, found in self._translated.items():
            for tp, there in found.items():
                if there.accuracy is Accuracy.NOT_COPIED_YET and not self._force:
                    return f"{group} in {tp}: {there.accuracy.value}; is the mirror running?"
        return ""

    async def _move_groups(self) -> None:
        for group, translated in self._translated.items():
            if not self._force:
                await self._require_exact(group, translated)
        for group, translated in self._translated.items():
            offsets = self._groups[group]
            if moved := to_commit(offsets, translated):
                await self._seen.destination.admin.alter_group_offsets(group, moved)
            self._say(f"moved {group}: {counted(len(moved), 'partition')}")
            if unset := sorted({tp.topic for tp, to in translated.items() if to.offset < 0}):
                self._say(f"{group} got no offsets for {_some(unset)}")
            if left := sorted({tp.topic for tp in offsets.keys() - translated.keys()}):
                self._say(f"{group} also reads {_some(left)}, which this route does not copy")
        if self._missing:
            self._say(f"note: {self._missing}")
        if not self._route.groups:
            found = counted(len(self._groups), "group")
            self._say(f"found {found} in {self._route.source}, and moved {len(self._translated)}")

    async def _require_exact(
        self, group: str, translated: Mapping[TopicPartition, Translated]
    ) -> None:
        now = await self._seen.destination.admin.group_offsets(group, missing_ok=True)
        for tp, there in translated.items():
            committed = now[there.tp].offset if there.tp in now else -1
            if there.accuracy is Accuracy.DELETED:
                loss = would_miss(self._route, group, tp)
                raise MirrorError(f"nothing was switched: {loss}; --force accepts that")
            if there.accuracy is not Accuracy.EXACT:
                reason = there.accuracy.value
            elif committed > there.offset and await self._translator.is_further(there, committed):
                reason = f"its offset is already further ahead in {self._route.destination}"
            else:
                continue
            repeat = would_repeat(group, tp, reason)
            raise MirrorError(f"nothing was switched: {repeat}; --force accepts that")


async def _may_use_shared_state(client: AsyncClient) -> bool:
    try:
        return await client.state._revision() > 0
    except PegelError as error:
        is_missing = isinstance(error, UnsupportedFeatureError)
        return not is_missing and error.code is not ErrorCode.UNSUPPORTED_VERSION


def _first(texts: Sequence[str]) -> str:
    more = f" (and {len(texts) - 1} more, see `pegel mirror status`)" if len(texts) > 1 else ""
    return texts[0] + more


def _some(names: Sequence[str]) -> str:
    return joined(names if len(names) <= 5 else [*names[:4], f"{len(names) - 4} more"])
