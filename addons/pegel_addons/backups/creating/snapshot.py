"""Asks a cluster for everything but its records: topics, groups, quotas, ACLs and users."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Collection, Mapping
from typing import NamedTuple, TypeVar

from pegel.admin.listings import GROUPS_TOPIC
from pegel.admin.types import (
    GroupListing,
    TopicDescription,
)
from pegel.client import AsyncClient
from pegel.errors import BrokerError, PegelError, UnsupportedVersionError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_credentials import (
    DescribeCredentialsRequest,
    DescribeCredentialsResponse,
)
from pegel.queues.offsets import share_positions
from pegel.security.acl.rules import Operation, Pattern, Permission, Resource, Rule
from pegel.security.scram import Mechanism
from pegel.types import TopicPartition
from pegel_addons.backups.creating.copies import Present
from pegel_addons.backups.storage.format import (
    CredentialBackup,
    Extent,
    GroupOffset,
    QuotaBackup,
    RuleBackup,
)
from pegel_tools.copying.asking import each, settings_of
from pegel_tools.copying.settings import TopicSettings, tombstones_kept_ms
from pegel_tools.health.collecting.listings import leaderless, listed_groups

T = TypeVar("T")


class TopicNow(NamedTuple):
    """A topic of the cluster, without the extent of its partitions."""

    description: TopicDescription
    settings: TopicSettings

    @property
    def partitions(self) -> list[TopicPartition]:
        topic = self.description
        return [TopicPartition(topic.name, one.partition) for one in topic.partitions]

    def present(self, extents: Mapping[TopicPartition, Extent]) -> Present:
        partitions = {tp.partition: extents[tp] for tp in self.partitions if tp in extents}
        kept_ms = tombstones_kept_ms(self.settings.in_effect)
        return Present(str(self.description.topic_id), partitions, kept_ms)


async def topics_of(
    client: AsyncClient, timeout: float, names: Collection[str] | None = None
) -> list[TopicNow]:
    """These topics, or all but Kafka's internal ones; one that is deleted meanwhile is left out."""
    listed = await client.admin.list_topics(timeout=timeout)
    described = [topic for topic in listed if names is None or topic.name in names]
    settings = await settings_of(client, (topic.name for topic in described), timeout)
    return [TopicNow(t, settings[t.name]) for t in described if t.name in settings]


class OffsetsOfGroups(NamedTuple):
    """By group; those without offsets are left out. ``why_incomplete``: groups may be missing."""

    committed: dict[str, tuple[GroupOffset, ...]]
    share: dict[str, tuple[GroupOffset, ...]]
    why_incomplete: str = ""

    def in_topics(self, names: Collection[str]) -> OffsetsOfGroups:
        """Only the offsets in these topics."""

        def only(groups: dict[str, tuple[GroupOffset, ...]]) -> dict[str, tuple[GroupOffset, ...]]:
            return {
                group: wanted
                for group, offsets in groups.items()
                if (wanted := tuple(one for one in offsets if one.topic in names))
            }

        return self._replace(committed=only(self.committed), share=only(self.share))


async def offsets_of_groups(client: AsyncClient, timeout: float) -> OffsetsOfGroups:
    """What each group has committed, and where each share group is, as far as brokers answer."""
    found, reasons = OffsetsOfGroups({}, {}), []

    async def if_available(question: Awaitable[T]) -> T | None:
        try:
            return await question
        except PegelError as error:
            if not error.retriable:
                raise
            reasons.append(str(error))
            return None

    groups, why_incomplete = await if_available(listed_groups(client.admin, timeout)) or ([], "")
    if why_incomplete:
        reasons.append(why_incomplete)
    answers = await each(groups, lambda group: if_available(_offsets_of(client, group, timeout)))
    for group, offsets in zip(groups, answers, strict=True):
        if offsets:
            (found.share if _is_share(group) else found.committed)[group.group] = offsets
    return found._replace(why_incomplete=reasons[0]) if reasons else found


async def wait_for_coordinators(client: AsyncClient, timeout: float) -> str:
    """Wait for elections, so that a failover does not leave a backup without some groups.

    Returns why groups are still unavailable, or "".
    """
    cluster, attempts = client._cluster, 0
    deadline = cluster.clock.monotonic() + timeout
    while waiting := leaderless(
        await client.admin.list_topics(internal=True, timeout=timeout), GROUPS_TOPIC
    ):
        if cluster.clock.monotonic() >= deadline:
            return f"{GROUPS_TOPIC}-{min(waiting)} has no leader"
        await asyncio.sleep(cluster.retry_pause(attempts))
        attempts += 1
    return ""


async def _offsets_of(
    client: AsyncClient, group: GroupListing, timeout: float
) -> tuple[GroupOffset, ...]:
    if _is_share(group):
        positions = await share_positions(client._cluster, group.group, timeout)
        return tuple(GroupOffset(*tp, at.start, "") for tp, at in positions.items())
    found = await client.admin.group_offsets(group.group, missing_ok=True, timeout=timeout)
    return tuple(GroupOffset(*tp, o.offset, o.metadata) for tp, o in sorted(found.items()))


def _is_share(group: GroupListing) -> bool:
    return group.type.lower() == "share"


async def quotas_of(client: AsyncClient, timeout: float) -> tuple[QuotaBackup, ...]:
    quotas = await client.admin.describe_quotas(timeout=timeout)
    return tuple(QuotaBackup(q.limits, q.user, q.client_id, q.address) for q in quotas)


async def rules_of(client: AsyncClient, timeout: float) -> tuple[RuleBackup, ...]:
    """All ACLs; none if the cluster has no authorizer."""
    try:
        return tuple(_named(rule) for rule in await client.admin.rules(timeout=timeout))
    except BrokerError as error:
        if error.code is not ErrorCode.SECURITY_DISABLED:
            raise
        return ()


def _named(rule: Rule) -> RuleBackup:
    return RuleBackup(
        principal=rule.principal,
        host=rule.host,
        permission=Permission(rule.permission).name,
        operation=Operation(rule.operation).name,
        resource=Resource(rule.resource).name,
        pattern=Pattern(rule.pattern).name,
        name=rule.name,
    )


async def users_of(client: AsyncClient, timeout: float) -> tuple[CredentialBackup, ...]:
    """All SCRAM credentials. Apache Kafka only tells that they exist."""
    try:
        response = await client._cluster.ask_any(
            DescribeCredentialsRequest(), DescribeCredentialsResponse, timeout=timeout
        )
    except UnsupportedVersionError:
        users = await client.admin.describe_users(timeout=timeout)
        return tuple(
            CredentialBackup(user.name, one.mechanism, one.iterations, "", "", "")
            for user in users
            for one in user.credentials
        )
    if response.error_code:
        raise PegelError(response.error_message or "the users cannot be read")
    return tuple(
        CredentialBackup(
            one.user,
            Mechanism(one.mechanism).sasl_name,
            one.iterations,
            bytes(one.salt).hex(),
            bytes(one.stored_key).hex(),
            bytes(one.server_key).hex(),
        )
        for one in response.credentials
    )
