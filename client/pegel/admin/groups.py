"""Admin calls for groups of all kinds, and for their offsets and lag."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial

from pegel.admin.base import AdminBase, only_in_pegel, soon_known
from pegel.admin.describe_groups import describe_at
from pegel.admin.group_kinds import GroupKind
from pegel.admin.lag import find_unread, with_losses, with_waits
from pegel.admin.listings import despite_moves, list_on_all_brokers, offline
from pegel.admin.types import (
    CoordinatedList,
    GroupActivity,
    GroupDescription,
    GroupListing,
    MemberActivity,
    PartitionLag,
)
from pegel.arguments.checks import check_names
from pegel.cluster.cluster import Cluster
from pegel.cluster.coordinator import Coordinator, find_coordinators
from pegel.cluster.list_offsets import EARLIEST, LATEST, list_offsets
from pegel.cluster.request_splitting import by_key, in_portions
from pegel.consumer.commits.offsets import commit_offsets, fetch_offsets
from pegel.errors import (
    CommitFailedError,
    GroupNotEmptyError,
    GroupNotFoundError,
    PegelError,
    UnsupportedVersionError,
    broker_error,
    check_result,
    left_out,
    to_error_code,
)
from pegel.monitoring.lag import Watermarks, reads_whole_topics
from pegel.monitoring.leaders import Leader, leaders_in
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.delete_groups import DeleteGroupsRequest, DeleteGroupsResponse
from pegel.protocol.messages.describe_group_activity import (
    DescribeGroupActivityRequest,
    DescribeGroupActivityResponse,
    TopicActivity,
)
from pegel.protocol.messages.list_groups import ListGroupsRequest, ListGroupsResponse
from pegel.protocol.messages.offset_delete import (
    OffsetDeleteRequest,
    OffsetDeleteRequestPartition,
    OffsetDeleteRequestTopic,
    OffsetDeleteResponse,
)
from pegel.runtime.scheduling.steps import listed
from pegel.runtime.scheduling.turns import completed
from pegel.types import CommittedOffset, TopicPartition

# Groups per DescribeGroups request: the response includes the assignment of every member.
_DESCRIBED_AT_ONCE = 200
# A topic that was deleted, or that is hidden from this user, has no lag.
_ABSENT = {ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.TOPIC_AUTHORIZATION_FAILED}


class GroupAdmin(AdminBase):
    """The part of ``Admin`` for groups."""

    def __init__(self, cluster: Cluster, group_kinds: Sequence[GroupKind] = ()) -> None:
        super().__init__(cluster)
        self._group_kinds = {kind.type: kind for kind in group_kinds}

    async def list_groups(
        self, *, states: Sequence[str] = (), timeout: float | None = None
    ) -> CoordinatedList[GroupListing]:
        """Return the groups of all brokers, sorted by name.

        Retries until the time-out while a broker fails, or coordinators move or load. Groups whose
        partition of ``__consumer_offsets`` is offline are missing.

        Args:
            states: only groups in one of these states, such as "Stable" and "Empty".

        Raises:
            PegelError: a broker does not respond, so the list would be incomplete.
        """
        check_names("states", states)
        request = ListGroupsRequest(states_filter=list(states), wants_left_out=True)
        answers = await list_on_all_brokers(
            self._cluster, request, ListGroupsResponse, "groups", self._timeout(timeout)
        )
        found = {
            g.group_id: GroupListing(g.group_id, g.group_state, g.group_type, g.protocol_type)
            for answer in answers.values()
            for g in answer.groups
        }
        return CoordinatedList((found[name] for name in sorted(found)), offline(answers.values()))

    async def describe_group(self, group: str, *, timeout: float | None = None) -> GroupDescription:
        """State, assignor and members of a group, with the partitions of each member.

        Raises:
            GroupNotFoundError, PegelError.
        """
        found = await self.describe_groups([group], timeout=timeout)
        if group not in found:
            raise _no_group(group)
        return found[group]

    async def describe_groups(
        self, groups: Sequence[str], *, timeout: float | None = None
    ) -> dict[str, GroupDescription]:
        """Describe several groups, by name; omits groups that do not exist.

        Raises:
            PegelError: a group cannot be described; errors never cause an omission.
        """
        check_names("groups", groups)
        attempt = partial(self._describe, list(dict.fromkeys(groups)))
        return await despite_moves(self._cluster, attempt, self._timeout(timeout)) if groups else {}

    async def _describe(self, groups: Sequence[str], wait: float) -> dict[str, GroupDescription]:
        where = await find_coordinators(self._cluster, groups, wait)
        by_node = by_key((endpoint, name) for name, endpoint in where.items())
        requests = [
            (endpoint, some)
            for endpoint, names in by_node.items()
            for some in in_portions(names, _DESCRIBED_AT_ONCE)
        ]
        answers = await asyncio.gather(
            *(describe_at(self._cluster, endpoint, names, wait) for endpoint, names in requests)
        )
        found: dict[str, GroupDescription] = {}
        for one in itertools.chain.from_iterable(answers):
            check_result(one, f"group {one.group!r}", needs="describe", name=one.group)
            if one.description is not None:
                found[one.group] = one.description
        return found

    async def group_activity(
        self, group: str, topics: Sequence[str] = (), *, timeout: float | None = None
    ) -> GroupActivity:
        """Return each member's last heartbeat, and how long the offsets have been unchanged.

        Only the offsets of ``topics`` are reported.

        Raises:
            UnsupportedFeatureError: only Pegel's brokers report this. GroupNotFoundError,
                PegelError.
        """
        check_names("topics", topics)
        with only_in_pegel("this cluster does not report the last heartbeats of group members"):
            response = await self._activity(group, topics, self._timeout(timeout))
        if response.error_code == ErrorCode.GROUP_ID_NOT_FOUND:
            raise _no_group(group)
        check_result(response, f"group {group!r}")
        return GroupActivity(
            {
                m.member_id: MemberActivity(
                    m.silent_ms / 1000,
                    None if m.session_left_ms < 0 else m.session_left_ms / 1000,
                    m.heartbeat_interval_ms / 1000,
                    m.is_connected,
                    m.was_heard,
                    None if m.age_ms < 0 else m.age_ms / 1000,
                )
                for m in response.members
            },
            {
                TopicPartition(topic.topic_name, p.partition_index): p.unchanged_ms / 1000
                for topic in response.topics
                for p in topic.partitions
            },
        )

    async def _activity(
        self, group: str, topics: Sequence[str], wait: float
    ) -> DescribeGroupActivityResponse:
        return await Coordinator(self._cluster, group).ask(
            DescribeGroupActivityRequest(group_id=group, topics=sorted(set(topics))),
            DescribeGroupActivityResponse,
            timeout=wait,
        )

    async def delete_group(self, group: str, *, timeout: float | None = None) -> None:
        """Delete a group that has no members, and its offsets.

        Raises:
            GroupNotFoundError, GroupNotEmptyError, PegelError.
        """
        response = await Coordinator(self._cluster, group, needs="delete").ask(
            DeleteGroupsRequest(groups_names=[group]),
            DeleteGroupsResponse,
            lambda answer: answer.results[0].error_code if answer.results else 0,
            timeout=self._timeout(timeout),
        )
        if not response.results:
            raise left_out(f"group {group!r}")
        for result in response.results:
            code = to_error_code(result.error_code)
            if code is ErrorCode.GROUP_ID_NOT_FOUND:
                raise _no_group(group)
            if code is ErrorCode.NON_EMPTY_GROUP:
                raise _has_members(group)
            if code is not ErrorCode.NONE:
                what = f"group {group!r}"
                raise broker_error(result.error_code, what, needs="delete", name=group)

    async def group_offsets(
        self,
        group: str,
        partitions: Sequence[TopicPartition | tuple[str, int]] | None = None,
        *,
        missing_ok: bool = False,
        timeout: float | None = None,
    ) -> dict[TopicPartition, CommittedOffset]:
        """Return a group's committed offsets, all or for ``partitions``.

        In a share group, these are its start offsets: everything before them is done.

        Args:
            missing_ok: a group or partition that does not exist has no offsets, and is no error.

        Raises:
            GroupNotFoundError, TopicNotFoundError, PegelError.
        """
        chosen = None if partitions is None else [TopicPartition(*p) for p in partitions]
        coordinator = Coordinator(self._cluster, group)
        wait = self._timeout(timeout)
        found = await fetch_offsets(coordinator, chosen, timeout=wait, require_stable=False) or {
            tp: CommittedOffset(start)
            for tp, start in (await self._positions_of_other_kinds(group, wait)).items()
            if chosen is None or tp in chosen
        }
        if missing_ok:
            return found
        if not found:
            await self.describe_group(group, timeout=timeout)
        if without := set(chosen or ()).difference(found):
            known, _ = await self._existing(without, wait, whole_topics=False)
            if missing := without.difference(known):
                raise broker_error(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, str(min(missing)))
        return found

    async def _positions_of_other_kinds(
        self, group: str, timeout: float
    ) -> dict[TopicPartition, int]:
        for kind in self._group_kinds.values():
            try:
                if positions := await kind.positions(group, timeout):
                    return {tp: position.start for tp, position in positions.items()}
            except PegelError as error:
                if error.code is not ErrorCode.UNSUPPORTED_VERSION:
                    raise
        return {}

    @soon_known
    async def alter_group_offsets(
        self,
        group: str,
        offsets: Mapping[TopicPartition, int | CommittedOffset]
        | Mapping[tuple[str, int], int | CommittedOffset],
        *,
        timeout: float | None = None,
    ) -> None:
        """Set offsets of a group without members; creates the group if it does not exist.

        Raises:
            GroupNotEmptyError: stop the group's members first. PegelError.
        """
        chosen = {
            TopicPartition(*tp): o if isinstance(o, CommittedOffset) else CommittedOffset(o)
            for tp, o in offsets.items()
        }
        try:
            coordinator = Coordinator(self._cluster, group, needs="read")
            await commit_offsets(coordinator, chosen, None, timeout=self._timeout(timeout))
        except CommitFailedError:
            raise _has_members(group) from None
        except GroupNotFoundError:  # the group is of another kind
            starts = {tp: committed.offset for tp, committed in chosen.items()}
            await self._set_positions_of_other_kind(group, starts, self._timeout(timeout))

    async def _set_positions_of_other_kind(
        self, group: str, starts: Mapping[TopicPartition, int], timeout: float
    ) -> None:
        not_found = _no_group(group)
        for kind in self._group_kinds.values():
            try:
                return await kind.set_positions(group, starts, timeout)
            except GroupNotEmptyError:
                raise _has_members(group) from None
            except GroupNotFoundError as error:
                not_found = error
        raise not_found

    async def delete_group_offsets(
        self,
        group: str,
        partitions: Sequence[TopicPartition | tuple[str, int]],
        *,
        timeout: float | None = None,
    ) -> None:
        """Delete committed offsets of partitions that no member subscribes to (KIP-496).

        A share group must have no members, and loses its offsets in all partitions of these
        topics, so all of them have to be given.

        Raises:
            GroupNotFoundError, GroupNotEmptyError, PegelError.
        """
        wait = self._timeout(timeout)
        try:
            for portion in in_portions(partitions):
                await self._delete_offsets(group, portion, wait)
        except GroupNotFoundError:
            if not await self._delete_positions_of_other_kind(group, partitions, wait):
                raise

    async def _delete_positions_of_other_kind(
        self, group: str, partitions: Sequence[TopicPartition | tuple[str, int]], timeout: float
    ) -> bool:
        """Return False if the group is of no other kind."""
        described = (await self.describe_groups([group], timeout=timeout)).get(group)
        if described is None or (kind := self._group_kinds.get(described.type)) is None:
            return False
        topics = {topic for topic, _ in partitions}
        positions = await kind.positions(group, timeout)
        if others := {tp for tp in positions if tp.topic in topics}.difference(partitions):
            raise PegelError(
                f"{kind.type} group {group!r} can delete only the offsets of whole topics: "
                f"include {min(others)}"
            )
        try:
            await kind.delete_positions(group, sorted(topics), timeout)
        except GroupNotEmptyError:
            raise _has_members(group) from None
        return True

    async def _delete_offsets(
        self, group: str, partitions: Sequence[TopicPartition | tuple[str, int]], timeout: float
    ) -> None:
        topics: dict[str, OffsetDeleteRequestTopic] = {}
        for name, index in partitions:
            topic = topics.setdefault(name, OffsetDeleteRequestTopic(name=name))
            topic.partitions.append(OffsetDeleteRequestPartition(partition_index=index))
        response = await Coordinator(self._cluster, group, needs="delete").ask(
            OffsetDeleteRequest(group_id=group, topics=list(topics.values())),
            OffsetDeleteResponse,
            timeout=timeout,
        )
        codes = [(response.error_code, "delete", group)]
        codes += [(p.error_code, "read", t.name) for t in response.topics for p in t.partitions]
        for number, needs, name in codes:
            code = to_error_code(number)
            if code is ErrorCode.GROUP_ID_NOT_FOUND:
                raise _no_group(group)
            if code is ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC:
                raise GroupNotEmptyError(
                    f"group {group!r} has members that subscribe to {name!r}; stop them first, or "
                    "remove the topic from their subscriptions"
                )
            if code is ErrorCode.NON_EMPTY_GROUP:
                raise _has_members(group)
            if code is not ErrorCode.NONE:
                raise broker_error(number, f"offsets of group {group!r}", needs=needs, name=name)

    async def group_lag(
        self,
        group: str,
        *,
        seconds: bool = False,
        missing_ok: bool = False,
        timeout: float | None = None,
    ) -> list[PartitionLag]:
        """A group's lag, for the partitions that it reads or has committed offsets for.

        A group whose members subscribe reads all partitions of its topics.

        Args:
            seconds: also find the age of the oldest unread record, which requires reading it, and
                for how long it has waited.
            missing_ok: a group that does not exist has no lag, and is no error.

        Raises:
            GroupNotFoundError. PegelError: the offsets cannot be read.
        """
        attempt = partial(self._group_lag, group, seconds)
        lags = await despite_moves(self._cluster, attempt, self._timeout(timeout))
        if not (lags or missing_ok):
            await self.describe_group(group, timeout=timeout)
        return lags

    async def _group_lag(self, group: str, seconds: bool, wait: float) -> list[PartitionLag]:
        committed = await self.group_offsets(group, missing_ok=True, timeout=wait)
        described = (await self.describe_groups([group], timeout=wait)).get(group)
        wanted = set(committed)
        for member in () if described is None else described.members:
            wanted.update(member.partitions)
        is_whole = described is not None and reads_whole_topics(described.protocol_type)
        known, leaders = await self._existing(wanted, wait, whole_topics=is_whole)
        lags = await self._lags(known, leaders, committed, seconds=seconds, wait=wait)
        # Only a partition whose oldest records are gone can have lost any.
        topics = [lag.topic for lag in lags if lag.start_offset or lag.records]
        activity = await self._activity_if_told(group, topics, wait) if seconds and topics else ()
        kind = None if described is None else self._group_kinds.get(described.type)
        if kind is None:
            lags = await completed(listed(with_losses(lags, activity)))
        else:
            lags = await self._with_progress(kind, group, lags, known, wait)
        if not seconds:
            return lags
        return await completed(listed(with_waits(lags, activity)))

    async def _activity_if_told(
        self, group: str, topics: Sequence[str], wait: float
    ) -> Sequence[TopicActivity]:
        try:
            response = await self._activity(group, topics, wait)
        except UnsupportedVersionError:
            return ()
        if response.error_code not in {ErrorCode.NONE, ErrorCode.GROUP_ID_NOT_FOUND}:
            raise broker_error(response.error_code, f"group {group!r}")
        return response.topics

    async def _with_progress(
        self,
        kind: GroupKind,
        group: str,
        lags: Sequence[PartitionLag],
        leaders: Mapping[TopicPartition, int],
        wait: float,
    ) -> list[PartitionLag]:
        """Correct the lags for a kind of group that can finish records after its position."""
        positions, progress = await asyncio.gather(
            kind.positions(group, wait), kind.progress(group, leaders, wait)
        )
        found = []
        for lag in lags:
            tp = TopicPartition(lag.topic, lag.partition)
            # Without a position, the group will get only records that are yet to be written.
            left = positions[tp].left if tp in positions else 0
            if lag.records is None or left is None:
                left = lag.records
            age = 0.0 if left == 0 and lag.seconds is not None else lag.seconds
            found.append(replace(lag, records=left, seconds=age, progress=progress.get(tp)))
        return found

    async def _lags(
        self,
        known: Mapping[TopicPartition, int],
        leaders: Mapping[TopicPartition, Leader],
        committed: Mapping[TopicPartition, CommittedOffset],
        *,
        seconds: bool,
        wait: float,
    ) -> list[PartitionLag]:
        led = [tp for tp, leader in known.items() if leader >= 0]
        starts, ends = await asyncio.gather(
            list_offsets(self._cluster, dict.fromkeys(led, EARLIEST), timeout=wait),
            list_offsets(self._cluster, dict.fromkeys(led, LATEST), timeout=wait),
        )
        watermarks = {tp: Watermarks(starts[tp].offset, ends[tp].offset) for tp in led}
        positions = {tp: one.offset for tp, one in committed.items()}
        unread, error = await find_unread(
            self._cluster, positions, watermarks, leaders, with_ages=seconds, timeout=wait
        )
        now = self._cluster.clock.wall_ms() / 1000

        def lag(tp: TopicPartition) -> PartitionLag:
            of_partition = partial(PartitionLag, tp.topic, tp.partition, committed.get(tp))
            if tp not in watermarks:
                return of_partition(start_offset=None, end_offset=None, records=None, seconds=None)
            age = unread[tp].seconds(now) if seconds else None
            why = error if seconds and age is None else None
            return of_partition(
                starts[tp].offset,
                ends[tp].offset,
                records=unread[tp].records,
                seconds=age,
                error=why,
            )

        return await completed(listed(map(lag, known)))

    async def _existing(
        self, wanted: set[TopicPartition], wait: float, *, whole_topics: bool
    ) -> tuple[dict[TopicPartition, int], dict[TopicPartition, Leader]]:
        """Return the partitions that exist with their leaders' ids, and how to reach the leaders.

        Offsets outlive deleted topics for a while.
        """
        names = sorted({tp.topic for tp in wanted})
        if not names:
            return {}, {}
        response = await self._cluster.metadata.fetch(names, timeout=wait)
        for topic in response.topics:
            if topic.error_code and topic.error_code not in _ABSENT:
                raise broker_error(topic.error_code, f"topic {topic.name!r}")
        leaders = {
            TopicPartition(t.name or "", p.partition_index): p.leader_id
            for t in response.topics
            for p in t.partitions
        }
        known = {tp: leaders[tp] for tp in sorted(leaders) if whole_topics or tp in wanted}
        return known, leaders_in(response)


def _no_group(group: str) -> GroupNotFoundError:
    return GroupNotFoundError(
        f"there is no group {group!r}; `pegel groups list` shows those that exist"
    )


def _has_members(group: str) -> GroupNotEmptyError:
    return GroupNotEmptyError(f"group {group!r} has members; stop them first")
